use super::*;

#[test]
fn requests_are_commands() {
    let said = |method, named: &[&'static str], explains, body| {
        command(&method, named, explains, body).map(|words| words.join(" "))
    };
    for (method, named, explains, body, expected) in [
        (Method::GET, &[][..], false, "", "KEYSPACE LIST"),
        (Method::GET, &["a"], false, "ignored", "KEYSPACE SHOW a"),
        (Method::GET, &["a", "1,2|3"], true, "", "KEYSPACE EXPLAIN a 1,2|3"),
        (
            Method::PUT,
            &["a"],
            false,
            "PARTITIONS 8\nTABLE disk",
            "KEYSPACE CREATE a PARTITIONS 8 TABLE disk",
        ),
        (Method::PATCH, &["a"], false, "ZONE eu", "KEYSPACE ALTER a ZONE eu"),
        (Method::DELETE, &["a"], false, "", "KEYSPACE DROP a"),
    ] {
        assert_eq!(said(method, named, explains, body).as_deref(), Some(expected));
    }
    assert_eq!(said(Method::POST, &["a"], false, ""), None);
    assert_eq!(said(Method::DELETE, &[], false, ""), None);
}

#[test]
fn who_may_ask() {
    let (near, far) = (IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V4(Ipv4Addr::new(10, 0, 0, 9)));
    let (none, mut page) = (HeaderMap::new(), HeaderMap::new());
    page.insert(header::ORIGIN, header::HeaderValue::from_static("http://evil.example"));
    assert!(admit(false, near, &none).is_ok());
    assert!(admit(false, IpAddr::V6(Ipv4Addr::LOCALHOST.to_ipv6_mapped()), &none).is_ok());
    assert!(admit(false, far, &none).is_err());
    assert!(admit(true, near, &none).is_err());
    assert!(admit(false, near, &page).is_err());
    for (host, is_served) in
        [("localhost:7201", true), ("[::1]:7201", true), ("evil.example", false)]
    {
        let named = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
        assert_eq!(admit(false, near, &named).is_ok(), is_served, "{host}");
    }
}

#[test]
fn answers_are_json_and_errors_have_codes() {
    let pair = |name: &str, text: &str| (Reply::bulk(name), Reply::bulk(text));
    let notes = Reply::Map(vec![pair("note", "a"), pair("cap", "CP"), pair("note", "b")]);
    assert_eq!(value(&notes), json!({ "note": ["a", "b"], "cap": "CP" }));
    for (error, expected) in [
        ("NOAUTH Authentication required.", 401),
        ("ERR no such keyspace: x", 404),
        ("ERR invalid REPLICATION: ...", 400),
        ("CLUSTERDOWN no quorum: keyspace catalog has 1 of 3, needs 2", 503),
    ] {
        assert_eq!(code(error).as_u16(), expected, "{error}");
    }
}
