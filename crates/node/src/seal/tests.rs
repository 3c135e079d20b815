//! Every bit of what is sealed is guarded, and release 0.1 reads what is sealed here.

use super::*;
use crate::proposal::{Body, Item, Operation, Session};
use stdx::{Edition, NodeId, Prng};

const NONE: Planted = Planted::NONE;

fn proposal(prng: &mut Prng) -> Proposal {
    let value = vec![b'v'; prng.index(400)];
    let args = [&b"SET"[..], b"key", &value].into_iter().collect();
    let session = Session { node: NodeId(2), life: 3, sequence: prng.below(400), low_water: 2 };
    let operation = match prng.below(3) {
        0 => Operation::Tick,
        _ => Operation::Batch(vec![Item::Command(args)]),
    };
    let body = Body { session: prng.chance(1, 2).then_some(session), epoch: 4, operation };
    let (stamp, seed) = (WallClock(prng.next_u64() >> prng.below(64)), prng.next_u64());
    Proposal { stamp, seed, limit: 1 << prng.below(34), edition: Edition::First, body }
}

#[test]
fn a_sealed_command_is_read_as_any_other() {
    for seed in 0..300 {
        let prng = &mut Prng::new(seed);
        let (given, group) = (proposal(prng), prng.below(1_000));
        let sealed = command(group, &given, &mut Vec::new());
        let read = open(group, &sealed, NONE).expect("just sealed");
        // This is what release 0.1 does with it.
        assert_eq!(wire::decode_all::<Proposal>(&sealed), Ok(read.clone()), "seed {seed}");
        assert_eq!(read.seed >> 32, given.seed >> 32, "seed {seed}");
        assert_eq!(Proposal { seed: given.seed, ..read }, given, "seed {seed}");
        assert!(open(group + 1, &sealed, NONE).is_err(), "seed {seed}: another group's");
        // And what release 0.1 wrote is taken as it is.
        assert_eq!(open(group, &Bytes::from(wire::encode(&given)), NONE), Ok(given), "seed {seed}");
    }
}

#[test]
fn every_bit_of_a_command_is_guarded() {
    for seed in 0..12 {
        let prng = &mut Prng::new(seed);
        let sealed = command(7, &proposal(prng), &mut Vec::new());
        for bit in 0..sealed.len() * 8 {
            let mut bytes = sealed.to_vec();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(intact(7, &bytes, NONE).is_err(), "seed {seed}: bit {bit} flipped unseen");
        }
        for len in 0..sealed.len() {
            assert!(intact(7, &sealed[..len], NONE).is_err(), "seed {seed}: cut at {len} unseen");
        }
    }
}

fn chunks(count: usize) -> Vec<Bytes> {
    let mut sealing = Chunks::new(7, 100, NONE);
    let content = |n: usize| vec![n as u8; 20 + n];
    (0..count).map(|n| sealing.seal(&content(n), n + 1 == count)).collect()
}

fn opened<'a>(chunks: impl IntoIterator<Item = &'a [u8]>) -> Result<bool, Broken> {
    let mut opening = Chunks::new(7, 100, NONE);
    for chunk in chunks {
        opening.open(chunk)?;
    }
    Ok(opening.complete())
}

#[test]
fn a_snapshot_is_whole_or_it_is_none() {
    for count in 1..6 {
        let all = chunks(count);
        let bytes: Vec<&[u8]> = all.iter().map(|chunk| &chunk[..]).collect();
        assert_eq!(opened(bytes.iter().copied()), Ok(true));
        for without in 0..count {
            let rest = bytes.iter().enumerate().filter(|(n, _)| *n != without).map(|(_, b)| *b);
            assert_ne!(opened(rest), Ok(true), "chunk {without} of {count} is missing unseen");
        }
        for (one, other) in (0..count).flat_map(|a| (0..a).map(move |b| (a, b))) {
            let mut mixed = bytes.clone();
            mixed.swap(one, other);
            assert!(opened(mixed).is_err(), "chunks {one} and {other} of {count} exchanged unseen");
        }
        let longer: Vec<&[u8]> = bytes.iter().copied().chain([bytes[count - 1]]).collect();
        assert!(opened(longer).is_err(), "a chunk after the last");
    }
}

#[test]
fn every_bit_of_a_chunk_is_guarded() {
    let all = chunks(3);
    for (n, chunk) in all.iter().enumerate() {
        for bit in 0..chunk.len() * 8 {
            let mut damaged: Vec<Vec<u8>> = all.iter().map(|chunk| chunk.to_vec()).collect();
            damaged[n][bit / 8] ^= 1 << (bit % 8);
            let read = opened(damaged.iter().map(|chunk| &chunk[..]));
            // In the kind of the first: it is unsealed then, and of a kind that no release knows.
            let unknown = n == 0 && bit < 8 && !PLAIN.contains(&damaged[0][0]);
            assert!(read.is_err() || unknown, "bit {bit} of chunk {n} flipped unseen");
        }
    }
}

#[test]
fn a_snapshot_of_release_0_1_is_taken_as_it_is() {
    let plain: [&[u8]; 3] = [&[2, 1, 7], &[2, 1, 8], &[2, 1, 9]];
    assert_eq!(opened(plain), Ok(true));
    let sealed = chunks(2);
    assert_eq!(opened([plain[0], &sealed[1][..]]), Err(Broken::Mixed));
    assert_eq!(opened([&sealed[0][..], plain[1]]), Err(Broken::Mixed));
}

#[test]
fn a_strict_command_is_no_longer() {
    let old = proposal(&mut Prng::new(1));
    let new = Proposal { edition: Edition::Second, limit: 3, ..old.clone() };
    assert_eq!(new.limits(), 0x4000_0000_0000_0003, "logs have it so");
    let sealed = command(7, &new, &mut Vec::new());
    assert_eq!(sealed.len(), command(7, &old, &mut Vec::new()).len());
    assert_eq!(Proposal { seed: new.seed, ..open(7, &sealed, NONE).unwrap() }, new);
}

#[test]
fn each_level_writes_the_edition_that_its_nodes_read() {
    for (level, mark) in [
        (16, 0),
        (17, 0x40),
        (18, 0x41),
        (19, 0x42),
        (22, 0x42),
        (23, 0x43),
        (24, 0x44),
        (25, 0x45),
        (26, 0x45),
        (27, 0x46),
        (28, 0x47),
        (29, 0x48),
        (30, 0x49),
        (31, 0x4a),
        (32, 0x4b),
        (33, 0x4c),
        (36, 0x4c),
        (37, 0x4d),
    ] {
        let edition = crate::level::edition(level);
        let one = Proposal { edition, limit: 3, ..proposal(&mut Prng::new(1)) };
        assert_eq!(one.limits(), mark << 56 | 3, "logs have it so");
        assert_eq!(wire::decode_all(&wire::encode(&one)), Ok(one));
    }
}
