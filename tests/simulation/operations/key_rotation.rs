//! A validator changes its identity, as Agave's guide says.

use crate::support::{holds_under, run_to_root};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_node::failover::{Incumbent, SavedVotes};
use sundog_sim::{
    Setup, World, WorldConfig,
    stress::{self, Disruption, Plan},
};
use sundog_types::alpenglow::Scheme;

/// Rotates the first validator. The search's rules require that it votes again, and that the old identity's slots are filled.
#[track_caller]
fn rotate(stakes: &[u64], alpenglow: bool, slots_per_epoch: u64) {
    sundog_shell::log_to_stderr("off");
    let temporary = stakes.len();
    let mut plan = Plan::calm(122);
    plan.stakes = [stakes, &[0]].concat();
    plan.minority = vec![temporary];
    plan.alpenglow = alpenglow;
    plan.slots_per_epoch = slots_per_epoch;
    plan.add(
        4,
        if slots_per_epoch == 32 { 200 } else { 20 },
        Disruption::Rotation { host: 0, temporary },
    );

    let outcome = stress::run(&plan);
    assert_eq!(outcome.violations, [], "{plan}");
    assert!(outcome.paths["new identity"], "{plan}");
}

#[test]
fn a_small_validator_votes_under_its_new_identity() {
    for alpenglow in [false, true] {
        rotate(&[200, 1_000, 800], alpenglow, 8_192);
    }
}

#[test]
fn a_cluster_goes_on_after_a_validator_that_it_needs_has_changed_its_identity() {
    for alpenglow in [false, true] {
        rotate(&[900, 600, 500], alpenglow, 8_192);
    }
}

#[test]
fn the_only_validator_can_change_its_identity() {
    for alpenglow in [false, true] {
        rotate(&[1_000], alpenglow, 8_192);
    }
}

#[test]
fn the_new_identity_takes_over_when_the_epochs_of_the_old_one_have_passed() {
    for alpenglow in [false, true] {
        rotate(&[900, 1_100], alpenglow, 32);
    }
}

#[test]
fn a_validator_inherits_only_an_intact_and_newer_tower_of_its_own_vote_account() {
    for setup in [Setup::default(), Setup::alpenglow(Scheme::StandIn)] {
        let mut world = World::new(WorldConfig {
            seed: 123,
            setup,
            ..WorldConfig::default()
        });
        run_to_root(&mut world, 2);
        let earlier = world.hosts[0].tower.clone().expect("it has voted");
        let root = world.rooted_everywhere().get();
        run_to_root(&mut world, root + 4);

        let host = &world.hosts[0];
        let file = |host: usize| SavedVotes {
            identity: world.hosts[host].identity.pubkey(),
            bytes: world.hosts[host].tower.clone().expect("it has voted"),
        };
        let voter = sundog_node::Voter {
            account: host.vote.pubkey(),
            keys: vec![Arc::clone(&host.vote)],
        };
        let node = Incumbent(host.node.as_ref().expect("it runs"));
        let inherit = |own: Option<&[u8]>, other| node.inherit_tower(&host.identity, &voter, own, &[other]);

        assert_eq!(inherit(Some(&earlier), file(0)), Some(file(0)));
        assert_eq!(
            inherit(
                Some(&file(0).bytes),
                SavedVotes {
                    bytes: earlier.clone(),
                    ..file(0)
                }
            ),
            None,
            "older"
        );
        assert_eq!(inherit(None, file(1)), None, "another validator's");
        assert_eq!(
            inherit(
                None,
                SavedVotes {
                    bytes: earlier[..20].to_vec(),
                    ..file(0)
                }
            ),
            None,
            "damaged"
        );
        assert_eq!(inherit(Some(&earlier[..20]), file(0)), None, "ours is damaged");
        assert_eq!(
            node.inherit_tower(&Keypair::new(), &voter, None, &[file(0)]),
            None,
            "a hot spare"
        );
        holds_under(setup, &world);
    }
}
