use super::*;

fn me() -> Identity {
    Identity::new("blue", NodeId(2))
}

fn hello() -> (String, NodeId, NodeId, u32) {
    ("blue".to_owned(), NodeId(1), NodeId(2), LINK_VERSION)
}

fn admit((cluster, from, to, version): (String, NodeId, NodeId, u32)) -> Result<NodeId, Refusal> {
    me().admit(Greeting::Hello { cluster, from, to, version }, |n| {
        if n.0 <= 3 { Known::Peer } else { Known::Nobody }
    })
}

#[test]
fn golden_bytes() {
    let all = [
        (Identity::new("blue", NodeId(1)).hello(NodeId(2)), {
            &b"\x01\x01\x04blue\x01\x02\x01"[..]
        }),
        (Greeting::Welcome, b"\x02\x01"),
        (Greeting::Refused { reason: "no".to_owned() }, b"\x03\x01\x02no"),
        (Greeting::Dismissed, b"\x04\x01"),
        (Greeting::Unwanted, b"\x05\x01"),
        (Greeting::Former, b"\x06\x01"),
    ];
    for (greeting, bytes) in all {
        assert_eq!(wire::encode(&greeting), bytes);
        assert_eq!(wire::decode_all::<Greeting>(bytes), Ok(greeting));
    }
}

#[test]
fn each_mismatch_is_refused_with_its_own_reason() {
    assert_eq!(admit(hello()), Ok(NodeId(1)));
    let (theirs, ours) = ("red".to_owned(), "blue".to_owned());
    assert_eq!(
        admit((theirs.clone(), NodeId(1), NodeId(2), 1)),
        Err(Refusal::OtherCluster { theirs, ours })
    );
    let other = Refusal::OtherNode { wanted: NodeId(3), here: NodeId(2) };
    assert_eq!(admit(("blue".to_owned(), NodeId(1), NodeId(3), 1)), Err(other));
    let stranger = admit(("blue".to_owned(), NodeId(9), NodeId(2), 1));
    assert_eq!(stranger, Err(Refusal::Stranger(NodeId(9))));
    let oneself = admit(("blue".to_owned(), NodeId(2), NodeId(2), 1));
    assert_eq!(oneself, Err(Refusal::Stranger(NodeId(2))));
    assert_eq!(admit(("blue".to_owned(), NodeId(1), NodeId(2), 7)), Err(Refusal::OtherVersion(7)));
    assert_eq!(me().admit(Greeting::Welcome, |_| Known::Peer), Err(Refusal::NotAHello));
}

#[test]
fn clusters_of_one_name_are_told_apart_once_they_have_numbers() {
    let with = |id| {
        let identity = Identity::new("blue", NodeId(2));
        identity.learn(id);
        identity
    };
    let greets = |theirs, ours| {
        let from = Identity::new("blue", NodeId(1));
        from.learn(theirs);
        with(ours).admit(from.hello(NodeId(2)), |_| Known::Peer)
    };
    // Who has not heard the number is let in, and hears it.
    for (theirs, ours) in [(None, None), (Some(7), Some(7)), (None, Some(7)), (Some(7), None)] {
        assert_eq!(greets(theirs, ours), Ok(NodeId(1)));
    }
    let refused = greets(Some(8), Some(7)).unwrap_err().to_string();
    assert!(
        refused.contains("\"blue#0000000000000008\", this node of \"blue#0000000000000007\""),
        "{refused}"
    );
}

#[test]
fn who_was_struck_out_hears_so_from_its_own_cluster_only() {
    let ours = Identity::new("blue", NodeId(2));
    let greets = |id| {
        let from = Identity::new("blue", NodeId(1));
        from.learn(id);
        ours.admit(from.hello(NodeId(2)), |_| Known::Struck)
    };
    assert_eq!(greets(None), Err(Refusal::Stranger(NodeId(1))));
    ours.learn(Some(7));
    assert_eq!(greets(None), Err(Refusal::Former(NodeId(1))));
    assert_eq!(greets(Some(7)), Err(Refusal::Struck(NodeId(1))));
    let to_another = Identity::new("blue", NodeId(1)).hello(NodeId(3));
    assert_eq!(ours.admit(to_another, |_| Known::Struck), Err(Refusal::Former(NodeId(1))));
}

#[test]
fn an_unknown_number_is_let_in_if_it_names_the_clusters_own() {
    let [ours, from] = [2, 9].map(|node| Identity::new("blue", NodeId(node)));
    let greets = || ours.admit(from.hello(NodeId(2)), |_| Known::Nobody);
    ours.learn(Some(7));
    assert_eq!(greets(), Err(Refusal::Stranger(NodeId(9))));
    from.learn(Some(7));
    assert_eq!(greets(), Ok(NodeId(9)));
}
