#[test]
fn a_run_with_threads_is_not_charged_for_the_wait_until_its_next_tick() {
    let told = "SET: rps=0.0 (overall: -nan) avg_msec=-nan (overall: -nan)\r\
        SET: rps=880000.0 (overall: 885354.6) avg_msec=0.834 (overall: 0.834)\r
        multi-thread: yes
        throughput summary: 598802.44 requests per second
          avg       min       p50       p95       p99       max
        0.841     0.072     0.647     2.175     5.047     8.503";
    let read = |told: &str| {
        let sample = super::summary(told).unwrap();
        format!("{:.0} {:.0} {:.0}", sample.per_second, sample.p50, sample.p99)
    };
    assert_eq!(read(told), "885355 647 5047");
    assert_eq!(read(&told.replace("yes", "no")), "598802 647 5047");
}

#[test]
fn stolen_ticks_are_the_eighth_kind() {
    assert_eq!(super::ticks("cpu  100 0 20 800 3 0 7 70 50 0\ncpu0 1 2 3"), (70.0, 1000.0));
}
