use super::*;

#[test]
fn what_is_written_is_read_listed_and_removed() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("a/b");
    let mut disk = FileDisk::open(&folder).unwrap();
    disk.write_at("2", 4, b"tail").unwrap();
    disk.write_at("1", 0, b"x").unwrap();
    disk.sync("2").unwrap();
    disk.sync_folder().unwrap();
    assert_eq!(disk.list().unwrap(), [("1".to_owned(), 1), ("2".to_owned(), 8)]);
    let mut into = [9; 8];
    disk.read_at("2", 0, &mut into).unwrap();
    assert_eq!(&into, b"\0\0\0\0tail");
    disk.remove("2").unwrap();
    assert_eq!(disk.list().unwrap().len(), 1);
}

#[test]
fn errors_name_verb_file_and_reason() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap();
    let missing = disk.read_at("no", 0, &mut [0]).unwrap_err();
    assert_eq!(missing.verb, "read");
    assert!(missing.file.ends_with("/no"), "{missing}");
    disk.write_at("short", 0, b"abc").unwrap();
    assert!(disk.read_at("short", 1, &mut [0; 3]).is_err(), "a short file is an error");
    assert!(disk.sync("never").is_err(), "a sync does not create");
}

#[test]
fn two_owners_of_one_folder_are_refused_with_path_and_pid() {
    let dir = tempfile::tempdir().unwrap();
    let first = FileDisk::open(dir.path()).unwrap();
    let text = FileDisk::open(dir.path()).unwrap_err().to_string();
    assert!(text.contains(&dir.path().display().to_string()), "{text}");
    assert!(text.contains(&format!("process {}", std::process::id())), "{text}");
    std::fs::remove_file(dir.path().join(LOCK)).unwrap();
    assert!(Untouched::open(dir.path()).is_err() && FileDisk::open(dir.path()).is_err());
    drop(first);
    FileDisk::open(dir.path()).unwrap();
}

#[test]
fn past_the_page_cache_or_not_the_bytes_are_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap().direct();
    let memory: Vec<u8> = (0..4 * PAGE).map(|at| (at / 7) as u8).collect();
    let page = memory.as_ptr().align_offset(PAGE);
    // Whole sectors from a whole page, from elsewhere, a part of a sector, and over what was written the other way.
    for (offset, from, len) in [
        (0, page, 2 * PAGE),
        (2 * SECTOR, page + 1, PAGE),
        (3 * SECTOR + 5, page, 10),
        (3 * SECTOR, page, SECTOR),
    ] {
        let bytes = &memory[from..from + len];
        disk.write_at("wal", offset as u64, bytes).unwrap();
        let mut into = vec![0; len];
        disk.read_at("wal", offset as u64, &mut into).unwrap();
        assert_eq!(into, bytes, "{len} bytes at {offset}");
    }
    disk.sync("wal").unwrap();
    disk.remove("wal").unwrap();
    disk.write_at("wal", 0, &memory[page..page + SECTOR]).unwrap();
    assert_eq!(disk.list().unwrap(), [("wal".to_owned(), SECTOR as u64)]);
}

/// A file of two slices and a byte, and a handle that sees what becomes of it.
fn large(disk: &mut FileDisk, name: &str) -> File {
    disk.write_at(name, 2 * trash::SLICE, b"x").unwrap();
    OpenOptions::new().write(true).open(disk.folder.join(name)).unwrap()
}

fn len(file: &File) -> u64 {
    file.metadata().unwrap().len()
}

#[test]
fn a_large_file_loses_its_name_at_once_and_its_blocks_afterwards() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap();
    let watched = large(&mut disk, "table");
    disk.remove("table").unwrap();
    assert_eq!(disk.list().unwrap(), []);
    disk.write_at("table", 0, b"new").unwrap();
    assert!(disk.trash.is_in_use());
    while len(&watched) > 0 {
        std::thread::yield_now();
    }
    assert_eq!(disk.list().unwrap(), [("table".to_owned(), 3)], "the name is another file's");
}

#[test]
fn what_an_earlier_life_left_is_freed_at_once_since_the_disk_may_be_full() {
    let dir = tempfile::tempdir().unwrap();
    large(&mut FileDisk::open(dir.path()).unwrap(), "table");
    let mut disk = FileDisk::open(dir.path()).unwrap();
    disk.remove("table").unwrap();
    assert!(!disk.trash.is_in_use());
}

#[test]
fn a_file_is_cut_slice_by_slice_unless_it_has_another_name() {
    let dir = tempfile::tempdir().unwrap();
    let file = large(&mut FileDisk::open(dir.path()).unwrap(), "wal");
    let lengths = || {
        let mut seen = Vec::new();
        trash::cut(dir.path(), &file, |_| seen.push(len(&file))).unwrap();
        seen
    };
    std::fs::hard_link(dir.path().join("wal"), dir.path().join("copy")).unwrap();
    std::fs::remove_file(dir.path().join("wal")).unwrap();
    assert_eq!((lengths(), len(&file)), (vec![], 2 * trash::SLICE + 1));
    std::fs::remove_file(dir.path().join("copy")).unwrap();
    assert_eq!(lengths(), [2 * trash::SLICE, trash::SLICE, 0]);
}

#[test]
fn a_file_is_not_cut_before_its_name_is_gone_for_good() {
    let dir = tempfile::tempdir().unwrap();
    let file = large(&mut FileDisk::open(dir.path()).unwrap(), "wal");
    std::fs::remove_file(dir.path().join("wal")).unwrap();
    trash::cut(&dir.path().join("cannot be synced"), &file, |_| ()).unwrap_err();
    assert_eq!(len(&file), 2 * trash::SLICE + 1);
}

/// How often a write is tried that always fails so, while one file is freed in two slices.
fn tries(kind: io::ErrorKind) -> usize {
    let (backlog, (failed, failures)) = (trash::Backlog::new(), std::sync::mpsc::channel());
    let (backlog, mut tries) = (&backlog, 0);
    backlog.add();
    std::thread::scope(|scope| {
        scope.spawn(move || failures.iter().zip([0, 1]).for_each(|((), gone)| backlog.freed(gone)));
        let write = || {
            tries += 1;
            let _ = failed.send(());
            Err(kind.into())
        };
        assert_eq!(backlog.with_room(write).unwrap_err().kind(), kind);
        drop(failed);
    });
    tries
}

#[test]
fn a_disk_is_full_only_when_no_room_comes_back() {
    assert_eq!(tries(io::ErrorKind::StorageFull), 3);
    assert_eq!(tries(io::ErrorKind::PermissionDenied), 1);
}

#[test]
fn a_sector_that_cannot_be_read_costs_no_other() {
    let read = |into: &mut [u8], at: u64| {
        into.fill(7);
        let is_bad = (at..at + into.len() as u64).contains(&1024);
        if is_bad { Err(rustix::io::Errno::IO.into()) } else { Ok(()) }
    };
    let mut bytes = [1; 1536];
    assert_eq!(untouched::read_around(read, 512, &mut bytes).unwrap(), [1024]);
    assert_eq!(bytes[..], [[7; 512], [0; 512], [7; 512]].concat());
    let short = |_: &mut [u8], _| Err(io::ErrorKind::UnexpectedEof.into());
    untouched::read_around(short, 0, &mut bytes).unwrap_err();
}

#[test]
fn a_file_behind_a_link_is_listed_and_a_link_to_nothing_is_named() {
    let (dir, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut disk = FileDisk::open(dir.path()).unwrap();
    std::os::unix::fs::symlink(elsewhere.path().join("moved"), dir.path().join("wal-000001"))
        .unwrap();
    assert!(disk.list().unwrap_err().reason.contains("/wal-000001: "));
    std::fs::write(elsewhere.path().join("moved"), b"abc").unwrap();
    assert_eq!(disk.list().unwrap(), [("wal-000001".to_owned(), 3)]);
}

#[test]
fn an_anchor_that_cannot_be_looked_at_is_not_taken_for_none() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap();
    std::os::unix::fs::symlink("nowhere", dir.path().join("anchor")).unwrap();
    assert!(disk.list().unwrap_err().reason.contains("/anchor: "));
}

#[test]
fn a_file_in_use_is_missed_though_a_copy_has_its_name() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap();
    disk.write_at("wal", 0, b"abc").unwrap();
    std::fs::write(dir.path().join("copy"), b"abc").unwrap();
    std::fs::rename(dir.path().join("copy"), dir.path().join("wal")).unwrap();
    assert_eq!(disk.list().unwrap(), []);
    disk.remove("wal").unwrap();
    assert!(dir.path().join("wal").exists(), "it is somebody else's");
}

#[test]
fn nothing_is_written_into_a_folder_that_has_taken_the_name() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("data");
    let mut disk = FileDisk::open(&folder).unwrap();
    std::fs::rename(&folder, dir.path().join("old")).and(std::fs::create_dir(&folder)).unwrap();
    assert!(disk.write_at("wal", 0, b"abc").unwrap_err().reason.contains("replaced"));
}

fn open(disk: &FileDisk) -> Vec<u8> {
    (0..20).filter(|n: &u8| disk.handles.open(&n.to_string()).is_some()).collect()
}

#[test]
fn a_file_is_closed_only_once_it_is_synced_and_no_other_is_taken_for_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap().direct().sparing(3);
    for n in 0..10 {
        disk.write_at(&n.to_string(), 0, &[n]).unwrap();
        if n != 2 {
            disk.sync(&n.to_string()).unwrap();
        }
        disk.read_at("0", 0, &mut [0]).unwrap();
    }
    assert_eq!(open(&disk), [0, 2, 9]);
    std::fs::remove_file(dir.path().join("1")).unwrap();
    assert!(disk.write_at("1", 0, &[1]).is_err());
    disk.remove("1").unwrap();
    disk.write_at("1", 0, &[1]).unwrap();

    std::fs::rename(dir.path().join("4"), dir.path().join("3")).unwrap();
    assert!(disk.list().unwrap().iter().all(|(name, _)| name != "3"), "it is another");
    assert!(disk.read_at("3", 0, &mut [0]).is_err());
    disk.remove("3").unwrap();
    assert!(dir.path().join("3").exists());
}

#[test]
fn many_files_are_used_with_few_descriptors() {
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap().scratch().sparing(6);
    let readers: Vec<_> = (0..20).filter_map(|n| disk.reader(&n.to_string())).collect();
    (0..20).for_each(|n| disk.write_at(&n.to_string(), 0, &[n]).unwrap());
    assert_eq!((readers.len(), open(&disk).len()), (3, 6));
    for n in 0..20 {
        let mut into = [0xff];
        disk.read_at(&n.to_string(), 0, &mut into).unwrap();
        assert_eq!(into, [n]);
    }
    (0..20).for_each(|n| disk.remove(&n.to_string()).unwrap());
    assert_eq!(disk.list().unwrap(), []);
}

/// Else every roll call would fail from then on, and so would the next start.
#[test]
fn a_segment_whose_link_leads_nowhere_now_is_missed_and_removed() {
    for is_closed in [false, true] {
        let (dir, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (link, file) = (dir.path().join("wal-000001"), elsewhere.path().join("moved"));
        std::fs::write(&file, b"abc").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        let mut disk = FileDisk::open(dir.path()).unwrap().sparing(2);
        disk.read_at("wal-000001", 0, &mut [0]).unwrap();
        for other in ["a", "b"].into_iter().filter(|_| is_closed) {
            disk.write_at(other, 0, b"x").unwrap();
        }
        assert_eq!(disk.handles.has_closed("wal-000001"), is_closed);
        std::fs::remove_file(&file).unwrap();
        assert!(disk.list().unwrap().iter().all(|(name, _)| name != "wal-000001"));
        disk.remove("wal-000001").unwrap();
        assert!(!link.is_symlink());
    }
}

#[test]
fn a_file_that_cannot_be_opened_any_more_is_removed_all_the_same() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let mut disk = FileDisk::open(dir.path()).unwrap().scratch().sparing(2);
    (0..3).for_each(|n| disk.write_at(&n.to_string(), 0, &[n]).unwrap());
    assert_eq!(open(&disk), [1, 2]);
    // That does not stop root, for whom this test shows nothing.
    std::fs::set_permissions(dir.path().join("0"), PermissionsExt::from_mode(0o0)).unwrap();
    disk.remove("0").unwrap();
    assert!(!dir.path().join("0").exists());
}
