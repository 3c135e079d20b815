use super::*;

#[test]
fn each_change_is_told_once() {
    let (mut told, peer) = (Told::default(), NodeId(2));
    for (memory_used, answers, news) in [
        (100, true, &[][..]),
        (101, false, &[News::Silent(peer), News::Full]),
        (99, false, &[]),
        (101, true, &[News::Back(peer)]),
        (95, true, &[News::Room]),
        (99, true, &[]),
    ] {
        let vitals = Vitals {
            memory_used,
            memory_limit: 100,
            answering: vec![(peer, answers)],
            ..Vitals::default()
        };
        assert_eq!(told.news(&vitals), news, "at {memory_used}");
    }
    assert_eq!(told.news(&Vitals { memory_used: 1, ..Vitals::default() }), [], "no ceiling");
}
