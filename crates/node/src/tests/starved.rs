//! A leader whose machine does not let it run: under a quota of processor time it stands still in each period.

use super::leaders::{Cluster, planted};
use super::*;
use crate::{DEFAULT_GROUP, Event, Slowness};
use stdx::Mutant;

/// The third of three nodes, which leads three keyspaces of nine.
fn cluster(bug: Planted) -> Cluster {
    let mut cluster = Cluster::new(3, planted(bug));
    cluster.worked = vec![0; 3];
    (0..8).for_each(|group| cluster.run(0, &format!("KEYSPACE CREATE k{group}")));
    cluster.pass(20_000);
    assert_eq!(led(&cluster), 3);
    cluster
}

fn led(cluster: &Cluster) -> usize {
    cluster.leaders().into_iter().filter(|(id, by)| *id >= DEFAULT_GROUP && *by == 2).count()
}

/// For so many periods of 70 ms it gets no turn for `stands` ms, of which it `works` so many. Longer stalls than a
/// heartbeat may make it slow as well, if its peers happen to speak when they begin.
fn periods(cluster: &mut Cluster, count: u64, stands: u64, works: u64) {
    for _ in 0..count {
        cluster.stands = Some(2);
        cluster.pass(stands);
        cluster.stands = None;
        cluster.worked[2] += works;
        cluster.pass(70 - stands);
    }
}

fn verdicts(cluster: &Cluster) -> Vec<(usize, Option<Slowness>)> {
    let verdict = |(n, told): &(usize, Output)| match told {
        Output::Event(Event::Slowness { is, .. }) => Some((*n, *is)),
        _ => None,
    };
    cluster.told.iter().filter_map(verdict).collect()
}

/// On the real binary a leader with a twentieth of a core stayed, and the cluster did a fourteenth of its writes.
#[test]
fn a_starved_node_lets_others_lead_and_says_so() {
    for phase in 0..5 {
        let mut cluster = cluster(Planted::NONE);
        cluster.pass(14 * phase);
        periods(&mut cluster, 90, 49, 0);
        assert_eq!(led(&cluster), 0, "phase {phase}");
        let vitals = cluster.core(2).vitals(cluster.time());
        assert!(vitals.slowness == Some(Slowness::Starved) && vitals.delay.as_millis() > 10);
        cluster.pass(30_000);
        assert_eq!(led(&cluster), 3);
        assert_eq!(verdicts(&cluster), [(2, Some(Slowness::Starved)), (2, None)]);
    }
    let mut cluster = cluster(Planted::one(Mutant::IgnoreStarvation));
    periods(&mut cluster, 200, 49, 0);
    assert_eq!(led(&cluster), 3);
}

#[test]
fn long_turns_short_stalls_and_one_pause_starve_nobody() {
    let mut cluster = cluster(Planted::NONE);
    periods(&mut cluster, 200, 49, 49);
    periods(&mut cluster, 200, 20, 0);
    periods(&mut cluster, 5, 70, 0);
    cluster.pass(10_000);
    assert_eq!((led(&cluster), verdicts(&cluster)), (3, vec![]));
}

#[test]
fn a_starved_node_keeps_what_it_was_chosen_for() {
    let mut cluster = cluster(Planted::NONE);
    cluster.does("KEYSPACE LEADER k0 TO 3");
    periods(&mut cluster, 200, 49, 0);
    assert_eq!(led(&cluster), 1);
}

#[test]
fn a_node_that_starves_only_while_it_leads_is_tried_ever_more_seldom() {
    let tries = |bug| {
        let mut cluster = cluster(bug);
        for _ in 0..4_300 {
            let stands = if led(&cluster) > 0 { 49 } else { 0 };
            periods(&mut cluster, 1, stands, 0);
        }
        verdicts(&cluster).iter().filter(|(_, is)| is.is_some()).count()
    };
    let tries = [Planted::NONE, Planted::one(Mutant::ForgetRelapses)].map(tries);
    assert!(tries[0] == 5 && tries[1] > 12, "{tries:?}");
}

/// Under equal quotas, all would go to whoever has rested.
#[test]
fn a_busy_node_does_not_compare_itself_with_idle_ones() {
    let starves = |bug| {
        let mut cluster = cluster(bug);
        (0..8).for_each(|group| cluster.does(&format!("KEYSPACE LEADER k{group} TO 3")));
        cluster.pass(5_000);
        periods(&mut cluster, 200, 49, 0);
        !verdicts(&cluster).is_empty()
    };
    assert_eq!([Planted::NONE, Planted::one(Mutant::EnvyIdlePeers)].map(starves), [false, true]);
}
