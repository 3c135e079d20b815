use super::*;

#[test]
fn the_busiest_comes_first_and_advice_below() {
    let bulk = |text: &str| Reply::Bulk(text.as_bytes().into());
    let partition = |name: &str, writes: i64, hot: Vec<(Reply, Reply)>, advice: Reply| {
        let rows = [
            ("partition", bulk(name)),
            ("reads", Reply::Int(5)),
            ("writes", Reply::Int(writes)),
            ("hot", Reply::Map(hot)),
            ("advice", advice),
        ];
        Reply::Map(rows.into_iter().map(|(name, value)| (bulk(name), value)).collect())
    };
    let rows = vec![
        Row::of("1", partition("a/0", 7, Vec::new(), Reply::Null)).unwrap(),
        Row::of(
            "2",
            partition("a/1", 900, vec![(bulk("k\x1b[2J\n"), Reply::Int(34))], bulk("split it")),
        )
        .unwrap(),
    ];
    assert_eq!(
        lines(rows),
        [
            "partition  node  reads/s  writes/s  hot keys",
            "a/1        2     5        900       k\\u{1b}[2J\\n 34 %",
            "a/0        1     5        7",
            "a/1: split it",
        ]
    );
}

#[test]
fn partitions_are_named_whether_they_have_a_leader_or_not() {
    let info =
        "node:1\r\nkeyspace_catalog:group=0,leader=1\r\nkeyspace_a/0:group=2,leader=none\r\n";
    assert_eq!(held(info), ["a/0"]);
}
