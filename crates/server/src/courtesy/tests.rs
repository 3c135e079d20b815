use super::*;

/// Which part of a minute is lost if giving way takes so many microseconds in turn, and whether it ever paused.
fn lost(takes: &[u64]) -> (f64, bool) {
    let (mut courtesy, mut now, mut lost) = (Courtesy::default(), Instant(0), Duration::ZERO);
    let minute = Duration::from_secs(60);
    for took in takes.iter().cycle().map(|micros| Duration::from_micros(*micros)) {
        now = now.max(courtesy.paused_until);
        if now >= Instant(0) + minute {
            break;
        }
        courtesy.took(now, now + took);
        (now, lost) = (now + took, lost + took);
    }
    (lost.div_duration_f64(minute), courtesy.paused_until > Instant(0))
}

#[test]
fn it_goes_on_beside_those_who_give_the_core_back_even_if_the_machine_stands_still() {
    let mut takes = vec![130; 500];
    takes.push(50_000);
    assert!(!lost(&takes).1);
}

#[test]
fn beside_a_program_that_only_computes_little_is_lost() {
    let (lost, _) = lost(&[300, 4_000]);
    assert!(lost < 0.02, "{lost}");
}
