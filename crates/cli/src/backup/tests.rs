//! Files and manifests: every damaged byte is found, and named by where it is.

use super::chunks::{Kind, Reader, Writer, Written};
use super::manifest::{File, Manifest};
use stdx::{Mutant, Planted, Prng};

fn file() -> (Vec<u8>, Written) {
    let mut writer = Writer::new(Vec::new(), Kind::Full).unwrap();
    for chunk in [&b"the head"[..], b"", &[7; 300], b"the last"] {
        writer.put(chunk).unwrap();
    }
    writer.finish().unwrap()
}

/// Reads all; the offset of the damage, if there is any.
fn damage(bytes: &[u8], expected: Written, planted: Planted) -> Option<u64> {
    let mut reader = match Reader::new(bytes, Kind::Full, expected, planted) {
        Ok(reader) => reader,
        Err(damage) => return Some(damage.offset),
    };
    loop {
        match reader.next() {
            Ok(Some(_)) => {}
            Ok(None) => return None,
            Err(damage) => return Some(damage.offset),
        }
    }
}

/// Where each chunk begins.
const STARTS: [u64; 4] = [10, 30, 42, 354];

#[test]
fn every_damaged_byte_is_found_and_named() {
    let (bytes, written) = file();
    assert_eq!(damage(&bytes, written, Planted::NONE), None);
    assert_eq!(bytes.len() as u64, written.bytes);
    let mut unseen = 0;
    for at in 0..bytes.len() {
        for bit in 0..8 {
            let mut bad = bytes.clone();
            bad[at] ^= 1 << bit;
            let found = damage(&bad, written, Planted::NONE).expect("damage is found");
            let chunk = STARTS.iter().rev().find(|start| **start <= at as u64);
            assert_eq!(found, chunk.copied().unwrap_or(at as u64), "byte {at} bit {bit}");
            unseen +=
                u64::from(damage(&bad, written, Planted::one(Mutant::BackupUnchecked)).is_none());
        }
        assert!(damage(&bytes[..at], written, Planted::NONE).is_some(), "cut off at {at}");
    }
    assert!(unseen > 1_000, "the checks were not what found it: {unseen}");
    assert!(damage(&[&bytes[..], b"x"].concat(), written, Planted::NONE).is_some());
    // A chunk lost with its frame, and a whole file in the place of another.
    let lost = [&bytes[..42], &bytes[354..]].concat();
    assert!(damage(&lost, written, Planted::NONE).is_some());
    let other = Written { sum: written.sum ^ 1, ..written };
    assert!(damage(&bytes, other, Planted::NONE).is_some());
}

fn entry(kind: Kind, after: u64, index: u64) -> File {
    let (name, tail) = (format!("file-{index}"), String::from("7"));
    let (term, time, keys, bytes, chunks) = (1, 2, 3, 4, 5);
    let checksum = "00000000000000ff".into();
    File { name, kind, after, index, term, tail, time, keys, bytes, chunks, checksum, state: None }
}

fn manifest() -> Manifest {
    let mut manifest =
        Manifest::new("c".into(), "account".into(), "CONSISTENCY linearizable".into());
    manifest.files = vec![
        entry(Kind::Full, 0, 10),
        entry(Kind::Log, 10, 20),
        entry(Kind::Full, 0, 50),
        entry(Kind::Log, 50, 60),
        entry(Kind::Log, 60, 70),
    ];
    manifest
}

#[test]
fn every_damaged_byte_of_a_manifest_is_found() {
    let text = manifest().text().unwrap();
    assert_eq!(Manifest::parse(&text), Ok(manifest()));
    let mut prng = Prng::new(5);
    for at in 0..text.len() {
        let mut bad = text.clone().into_bytes();
        bad[at] ^= 1 << prng.below(7);
        let bad = String::from_utf8(bad).unwrap();
        let said = Manifest::parse(&bad).unwrap_err();
        assert!(said.starts_with("MANIFEST"), "byte {at}: {said}");
        assert!(Manifest::parse(&text[..at]).is_err(), "cut off at {at}");
    }
}

#[test]
fn a_later_format_is_refused_by_name() {
    let body = manifest().text().unwrap().replace("\"format\": 1", "\"format\": 9");
    let body = &body[..body.rfind("xxh3").unwrap()];
    let text = format!("{body}xxh3 {:016x}\n", storage::hash_of(body.as_bytes()));
    let said = Manifest::parse(&text).unwrap_err();
    assert_eq!(said, "MANIFEST: format 9, this release reads 1");
    let mut newer = file().0;
    newer[9] = 2;
    let refused = Reader::new(&newer[..], Kind::Full, file().1, Planted::NONE).err().unwrap();
    assert_eq!(refused.to_string(), "offset 9: version 2, this release reads 1");
}

#[test]
fn a_position_is_reached_without_a_gap_or_not_at_all() {
    let manifest = manifest();
    let names =
        |at| manifest.chain(at).map(|files| files.iter().map(|f| f.index).collect::<Vec<_>>());
    assert_eq!(names(10), Ok(vec![10]));
    assert_eq!(names(15), Ok(vec![10, 20]));
    assert_eq!(names(20), Ok(vec![10, 20]));
    assert_eq!(names(50), Ok(vec![50]));
    assert_eq!(names(61), Ok(vec![50, 60, 70]));
    assert!(names(9).unwrap_err().contains("before the oldest full state, at 10"));
    assert!(names(30).unwrap_err().contains("goes up to 20 there"));
    assert!(names(71).unwrap_err().contains("goes up to 70"));
}

#[test]
fn a_difference_is_a_doubt_from_the_full_state_on_until_the_sums_agree_again() {
    let doubts = |served: [Option<u64>; 3]| {
        let mut sums = super::sums::Sums::default();
        for (index, served) in [10, 20, 30].into_iter().zip(served) {
            let state = served.map(|it| format!("{it:016x}"));
            sums.note(&File { state, ..entry(Kind::Log, 0, index) }, 7);
        }
        [10, 20, 25, 30].map(|at| sums.doubt(at).is_some())
    };
    assert_eq!(doubts([Some(7), None, Some(7)]), [false; 4]);
    assert_eq!(doubts([Some(7), Some(8), None]), [true; 4]);
    assert_eq!(doubts([Some(7), Some(7), Some(8)]), [true; 4]);
    assert_eq!(doubts([Some(7), Some(8), Some(7)]), [true, true, true, false]);
}

#[test]
fn a_moment_is_where_two_collects_agree() {
    // The second partition is written between the first two; keys of the first expire all the time.
    let mut said = [[(5, 5), (7, 7)], [(6, 5), (8, 8)], [(7, 5), (8, 8)]].into_iter();
    assert_eq!(super::moment::still(|| Ok(said.next().unwrap().into())), Ok(Some(vec![6, 8])));
    let mut busy = (1..).map(|index| vec![(1, 1), (index, index)]);
    assert_eq!(super::moment::still(|| Ok(busy.next().unwrap())), Ok(None));
}

#[test]
fn a_full_state_never_takes_the_name_of_another() {
    let mut manifest = Manifest::new("dev".into(), "a".into(), String::new());
    manifest.files.push(entry(Kind::Full, 0, 5));
    let admitted = |manifest: &Manifest| [4, 5, 6].map(|at| manifest.admits("dev", at).is_ok());
    assert_eq!(admitted(&manifest), [false, false, true]);
    manifest.files.push(entry(Kind::Log, 5, 6));
    assert_eq!(admitted(&manifest), [false, false, true]);
    assert!(manifest.admits("another", 7).is_err());
}

#[test]
fn a_cluster_is_known_again_whichever_nodes_have_come_and_gone() {
    let origin = |text: &str| {
        let marks = text.split(' ').filter_map(|it| it.split_once('='));
        super::Origin(marks.map(|(name, it)| (name.into(), it.into())).collect())
    };
    for (earlier, now, differs) in [
        ("1=a 2=b", "2=b 3=c", false),
        ("1=a", "4=d id=d", false),
        ("4=d id=d", "7=g id=d", false),
        ("1=a id=d", "1=a", false),
        ("", "1=a", false),
        ("1=a id=d", "", false),
        ("1=a", "4=x", true),
        ("1=a 2=b", "1=x 2=y", true),
        ("4=d id=d", "1=x", true),
        ("4=d id=d", "1=x id=x", true),
    ] {
        assert_eq!(origin(now).differs_from(&origin(earlier)), differs, "{earlier}, then {now}");
    }
}

#[test]
fn bounds_and_zones_that_look_like_clauses_do_not_end_the_cut() {
    for bound in ["m", "TABLE_c", "PARTITIONS_"] {
        let cut = format!("PARTITIONS 2 PARTITION BY range AT {bound}");
        let clauses = format!("REPLICATION raft N=3 WITNESS=PARTITIONS {cut} ZONE TABLE_");
        let contract = node::contract::parse(&clauses.split(' ').collect::<Vec<_>>(), 3).unwrap();
        assert_eq!(super::parts::cut_of(&contract.to_string()), cut);
    }
}
