//! Whole runs, checked against figures that are known from elsewhere.

use crate::{Cluster, Outcome, Plan, Protocol, Validator, mainnet};

fn run(plan: Plan, cluster: &Cluster) -> Outcome {
    crate::run(&plan, cluster, &|_, _| {})
}

fn small(protocol: Protocol) -> Plan {
    Plan {
        protocol,
        slots: 12,
        block_shreds: 4,
        erasure: "4:4".parse().unwrap(),
        ..Plan::default()
    }
}

/// Ten equal validators, 50 ms apart.
fn even(offline_percent: f64) -> Cluster {
    let mut cluster = Cluster::new(vec![Validator::new(100); 10], mainnet::uniform_geography(100.0));
    cluster.stop_stake(offline_percent, 1);
    cluster
}

fn medians(outcome: &Outcome) -> [Option<u32>; 3] {
    [&outcome.received, &outcome.confirmed, &outcome.finalized].map(|stage| stage[49].median_ms)
}

#[test]
fn tower_confirms_one_hop_after_turbines_two_and_finalizes_32_blocks_later() {
    let outcome = run(small(Protocol::Tower), &even(0.0));
    let times = medians(&outcome);
    // Up to eight handovers each add the 100 ms that the next leader waits for its parent.
    assert!(
        matches!(times, [Some(100), Some(151..=154), Some(12_900..=13_700)]),
        "{times:?}"
    );
    assert_eq!((outcome.skipped_slots, outcome.stalled), (0, false));
}

#[test]
fn alpenglow_takes_one_round_with_80_percent_online_and_two_with_less() {
    let plan = Plan {
        erasure: "4:28".parse().unwrap(),
        replay_ms: 20,
        ..small(Protocol::Alpenglow)
    };
    let [fast, slow] = [20.0, 30.0].map(|offline| run(plan, &even(offline)));
    assert!(matches!(medians(&fast)[2], Some(171..=174)), "{:?}", medians(&fast));
    assert!(matches!(medians(&slow)[2], Some(222..=228)), "{:?}", medians(&slow));
    assert_eq!(
        [fast.fast_finalized_percent, slow.fast_finalized_percent],
        [Some(100.0), Some(0.0)]
    );
}

#[test]
fn each_protocol_stalls_beyond_its_threshold_and_the_run_still_ends() {
    for (protocol, tolerated) in [(Protocol::Tower, 30.0), (Protocol::Alpenglow, 40.0)] {
        let [live, stalled] = [tolerated, tolerated + 10.0].map(|offline| run(small(protocol), &even(offline)));
        assert!(!live.stalled && stalled.stalled, "{protocol:?}");
        assert_eq!(medians(&stalled)[1..], [None, None]);
    }
}

#[test]
fn deferring_votors_counting_changes_no_time() {
    let mut cluster = Cluster::new(mainnet::validators(30), mainnet::geography());
    cluster.stop_stake(10.0, 1);
    // The slow replay makes distant validators time out, so that slots are contested.
    for replay_ms in [0, 380] {
        let plan = Plan {
            replay_ms,
            bandwidth_mbps: 1_000_000,
            ..small(Protocol::Alpenglow)
        };
        let [deferred, exact] = [false, true].map(|exact_votes| run(Plan { exact_votes, ..plan }, &cluster));
        assert_eq!(deferred.skipped_slots, exact.skipped_slots);
        assert_eq!(
            (deferred.confirmed, deferred.finalized),
            (exact.confirmed, exact.finalized),
            "{replay_ms}"
        );
    }
}

#[test]
fn the_offline_stake_comes_close_to_its_target_even_in_a_small_cluster() {
    for seed in 0..20 {
        let mut cluster = Cluster::new(mainnet::validators(20), mainnet::geography());
        cluster.stop_stake(50.0, seed);
        assert_eq!(cluster.online_stake() / (cluster.total_stake() / 100), 50);
    }
}

#[test]
fn the_slots_of_offline_leaders_are_skipped() {
    let skipped = |protocol| {
        run(
            Plan {
                slots: 40,
                ..small(protocol)
            },
            &even(20.0),
        )
        .skipped_slots
    };
    let leaderless = skipped(Protocol::TurbineOnly);
    assert!(leaderless > 0);
    assert_eq!([Protocol::Tower, Protocol::Alpenglow].map(skipped), [leaderless; 2]);
}

#[test]
fn every_follower_receives_each_shred_once_and_the_next_leader_a_copy() {
    for relay_recovered in [true, false] {
        let outcome = run(
            Plan {
                fanout: 2,
                relay_recovered,
                ..small(Protocol::TurbineOnly)
            },
            &even(0.0),
        );
        let per_slot = 9 * 8 * (1_228 + 28);
        let (once, received) = (
            per_slot * 1_000 / 400 / 10,
            outcome.received_bytes_per_second.mean_turbine,
        );
        // One of the nine may get each shred a second time.
        assert!(received > once && received <= once * 10 / 9, "{received}");
    }
}

#[test]
fn repair_completes_what_turbine_loses_and_unrepaired_sets_expire() {
    let lossy = |repair| {
        run(
            Plan {
                loss_percent: 40.0,
                repair,
                ..small(Protocol::TurbineOnly)
            },
            &even(0.0),
        )
    };
    let (with, without) = (lossy(true), lossy(false));
    assert!(with.received[99].median_ms > Some(400) && with.sent_bytes_per_second.mean_repair > 0);
    assert_eq!(
        (
            without.received[99].median_ms,
            without.sent_bytes_per_second.mean_repair
        ),
        (None, 0)
    );
}

#[test]
fn a_seed_gives_one_outcome_even_on_a_network_bad_enough_to_fork() {
    for protocol in [Protocol::Tower, Protocol::Alpenglow] {
        let outcome = |seed| {
            run(
                Plan {
                    seed,
                    loss_percent: 45.0,
                    jitter_ms: 400,
                    ..small(protocol)
                },
                &even(0.0),
            )
        };
        assert_eq!(outcome(1), outcome(1));
        assert_ne!(outcome(1), outcome(2));
    }
}

#[test]
fn the_slot_time_sets_towers_finality_and_the_traffic_but_not_alpenglows_finality() {
    let both = |protocol| {
        [400, 200].map(|slot_ms| {
            run(
                Plan {
                    slot_ms,
                    ..small(protocol)
                },
                &even(0.0),
            )
        })
    };
    let [slow, fast] = both(Protocol::Tower).map(|outcome| medians(&outcome)[2].unwrap());
    assert!((slow - fast).abs_diff(32 * 200) < 10, "{slow} and {fast}");

    let [slow, fast] = both(Protocol::Alpenglow);
    assert!(medians(&slow)[2].unwrap().abs_diff(medians(&fast)[2].unwrap()) < 4);
    assert!(fast.virtual_ms < slow.virtual_ms * 2 / 3);

    let [slow, fast] = both(Protocol::TurbineOnly).map(|outcome| outcome.sent_bytes_per_second.mean);
    assert_eq!(fast / 2, slow);
}

#[test]
fn very_short_or_long_slots_are_not_mistaken_for_a_stall() {
    for protocol in [Protocol::Tower, Protocol::Alpenglow] {
        for slot_ms in [20, 10_000] {
            let cluster = Cluster::new(vec![Validator::new(100); 4], mainnet::uniform_geography(10.0));
            assert!(
                !run(
                    Plan {
                        slot_ms,
                        ..small(protocol)
                    },
                    &cluster
                )
                .stalled,
                "{protocol} at {slot_ms} ms"
            );
        }
    }
}
