use super::*;
use node::ReplicaStatus;
use stdx::NodeId;

fn replica(keyspace: &str, leader: Option<u64>, damaged: Option<&str>) -> ReplicaStatus {
    ReplicaStatus {
        keyspace: keyspace.to_owned(),
        term: 4,
        leader: leader.map(NodeId),
        damaged: damaged.map(str::to_owned),
        applied: 17,
        ..ReplicaStatus::default()
    }
}

#[test]
fn readiness_names_each_replica_that_is_missing_something() {
    let replicas = vec![
        replica("catalog", Some(1), None),
        replica("default", None, None),
        replica("account", Some(2), Some("log-3:512")),
    ];
    let (code, text) = readiness(&Status { replicas, ..Status::default() }, false);
    assert_eq!(code, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(
        text,
        "keyspace default: no leader known in term 4\nkeyspace account: log damaged at log-3:512\n"
    );
    let ready = Status { ready: true, ..Status::default() };
    assert_eq!(readiness(&ready, false).0, StatusCode::OK);
    assert_eq!(readiness(&ready, true).0, StatusCode::SERVICE_UNAVAILABLE);
}

#[test]
fn metrics_have_base_units_and_totals() {
    let log = LogMetrics::default();
    log.wrote(Duration::from_micros(150), 4096);
    let peers = vec![PeerMetrics { peer: NodeId(2), up: true, dropped: 3, sent: 9 }];
    let status = Status {
        replicas: vec![replica("default", Some(1), None)],
        commands: 12,
        no_quorum: 2,
        level: 1,
        speaks: 2,
        ..Status::default()
    };
    let text =
        render(&status, Machine { clients: 5, refused: 1, polled: 0.5, peers, log, tls: None });
    for line in [
        "atoll_commands_total 12",
        "atoll_clients 5",
        "atoll_feature_level 1",
        "atoll_feature_level_spoken 2",
        "atoll_clients_refused_total 1",
        "atoll_errors_total{kind=\"no_quorum\"} 2",
        "atoll_errors_total{kind=\"unknown\"} 0",
        "atoll_raft_term{keyspace=\"default\"} 4",
        "atoll_raft_applied_index{keyspace=\"default\"} 17",
        "atoll_raft_leader{keyspace=\"default\"} 0",
        "atoll_busy_poll_seconds_total 0.5",
        "atoll_log_syncs_total 1",
        "atoll_log_sync_seconds_count 1",
        "atoll_peer_up{peer=\"2\"} 1",
        "atoll_peer_dropped_total{peer=\"2\"} 3",
        "# EOF",
    ] {
        assert!(text.lines().any(|l| l == line), "{line} is missing from\n{text}");
    }
}

#[test]
fn a_damaged_replica_lacks_a_leader_unless_it_is_one_over_quorums() {
    for is_leaderless in [false, true] {
        let replicas =
            vec![ReplicaStatus { is_leaderless, ..replica("a", None, Some("log-3:512")) }];
        let (log, peers) = (LogMetrics::default(), Vec::new());
        let machine = Machine { clients: 0, refused: 0, polled: 0.0, peers, log, tls: None };
        let text = render(&Status { replicas, ..Status::default() }, machine);
        assert!(text.contains("atoll_damaged{keyspace=\"a\"} 1"));
        assert_eq!(text.contains("atoll_raft_leader{"), !is_leaderless);
    }
}

#[test]
fn top_names_keys_only_where_any_client_may_see_them() {
    let hot = vec![(Bytes::from(&b"secret"[..]), 90)];
    let traffic =
        vec![Traffic { hot, advice: Some("split at secret".into()), ..Traffic::default() }];
    let status = |is_public| Status { traffic: traffic.clone(), is_public, ..Status::default() };
    assert!(top(&status(true), false).contains("secret"));
    assert!(!top(&status(false), false).contains("secret"));
    assert!(!top(&status(true), true).contains("secret"));
}

#[test]
fn the_metrics_of_all_alerts_exist() {
    let peer =
        node::PeerStatus { node: NodeId(2), suspicion: 0.0, silence: Duration::ZERO, via: None };
    let status = Status {
        replicas: vec![replica("default", Some(1), None)],
        peers: vec![peer],
        headroom: Some((node::Shortage::Nothing, 1)),
        vitals: node::Vitals { answering: vec![(NodeId(2), true)], ..node::Vitals::default() },
        ..Status::default()
    };
    let (peers, log) = (Vec::new(), LogMetrics::default());
    let tls = Some(crate::tls::Outlook { end: Some(1), is_spoiled: false });
    let text = render(&status, Machine { clients: 0, refused: 0, polled: 0.0, peers, log, tls });
    let rules = include_str!("../../../../deploy/prometheus/alerts.yml");
    for name in rules.split([' ', '(', ')', '[', '\n']).filter(|it| it.starts_with("atoll_")) {
        assert!(text.lines().any(|line| line.split([' ', '{']).next() == Some(name)), "{name}");
    }
}
