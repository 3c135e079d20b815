use super::*;

#[test]
fn what_is_not_configured_follows_from_the_limit() {
    for (memory, snapshot_bytes, limit, expected) in [
        (None, None, None, [0, 128, 128]),
        (None, None, Some(256), [85, 16, 16]),
        (None, None, Some(8192), [2730, 128, 128]),
        (None, None, Some(8), [16, 1, 1]),
        (Some(0), None, Some(256), [0, 16, 16]),
        (Some(200), Some(512), Some(256), [200, 512, 16]),
        (None, Some(512), None, [0, 512, 128]),
    ] {
        let bytes = |it: Option<u64>| it.map(|it| it * MIB);
        let it = Budget::new(bytes(memory), bytes(snapshot_bytes), bytes(limit));
        assert_eq!([it.memory, it.snapshot_bytes, it.touched], expected.map(|it| it * MIB));
    }
    let cache = |memory, limit| Budget::new(memory, None, Some(limit * MIB)).cache / MIB;
    assert_eq!(
        [cache(None, 300), cache(None, 8192), cache(Some(2048 * MIB), 8192)],
        [50, 256, 1024]
    );
    let is_risky = |memory| Budget::new(memory, None, Some(256 * MIB)).is_risky(256 * MIB);
    assert_eq!([None, Some(0), Some(200 * MIB)].map(is_risky), [false, true, true]);
}

#[test]
fn the_lowest_limit_on_the_way_up_counts() {
    let root = tempfile::tempdir().unwrap();
    let write = |path: &str, text: &str| {
        let path = root.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    };
    let limit = |own| limit_among(own, root.path());
    write("a/b/memory.max", "max\n");
    assert_eq!(limit("0::/a/b\n"), None);
    write("a/memory.max", "900\n");
    write("other/memory.max", "1\n");
    assert_eq!(limit("0::/a/b\n"), Some(900));
    write("a/b/memory.high", "800\n");
    assert_eq!(limit("0::/a/b\n"), Some(800));

    write("memory/memory.limit_in_bytes", "9223372036854771712\n");
    assert_eq!(limit("4:memory:/\n1:cpu:/other\n0::/\n"), None);
    // In a container of version 1 the path is the host's.
    write("memory/memory.limit_in_bytes", "700\n");
    assert_eq!(limit("4:memory:/docker/f00\n0::/\n"), Some(700));
    assert_eq!(limit("nonsense"), None);
}
