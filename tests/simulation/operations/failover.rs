//! A staked identity moves to a hot spare. Node 2 is the primary, and node 3 the spare.

use crate::support::{PATIENCE, holds, identity, run_for, run_to_root};
use solana_signer::Signer as _;
use std::{sync::Arc, time::Duration};
use sundog_node::{
    Effect, Event, Voter,
    failover::{Candidate, Continuity, Incumbent, Refusal, Takeover},
};
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{alpenglow::Scheme, store::Store as _};

const PRIMARY: usize = 2;
const SPARE: usize = 3;

/// One world for each protocol.
fn worlds(seed: u64) -> [World; 2] {
    sundog_shell::log_to_stderr("off");
    let config = WorldConfig {
        seed,
        stakes: vec![1_000, 600, 400, 0],
        ..WorldConfig::default()
    };
    let mut worlds = [
        World::new(config.clone()),
        World::new(WorldConfig {
            setup: Setup::alpenglow(Scheme::StandIn),
            ..config
        }),
    ];
    worlds.iter_mut().for_each(|world| run_to_root(world, 4));
    worlds
}

fn node(world: &World, host: usize) -> Incumbent<'_> {
    Incumbent(world.hosts[host].node.as_ref().expect("it runs"))
}

fn voter(world: &World) -> Voter {
    let key = Arc::clone(&world.hosts[PRIMARY].vote);
    Voter {
        account: key.pubkey(),
        keys: vec![key],
    }
}

/// The primary's identity, offered as in the right procedure.
fn candidate<'a>(world: &'a World, voter: &'a Voter) -> Candidate<'a> {
    let (identity, tower) = (identity(world, PRIMARY), world.hosts[PRIMARY].tower.as_deref());
    Candidate {
        identity,
        voter: Some(voter),
        tower,
        last_led: None,
        require_tower: true,
        require_vote_history: true,
    }
}

/// Boots the staked identity from the spare's ledger. The invariant checker follows hosts, so the ledger moves to the
/// identity, and the new votes are checked against the primary's.
fn take_over(world: &mut World, takeover: &Takeover) {
    let mut batch = node(world, SPARE).root_batch();
    sundog_ledger::put_led(&mut batch, takeover.led_through.expect("it votes"));
    world.kill(SPARE);
    world.hosts[PRIMARY].store = std::mem::take(&mut world.hosts[SPARE].store);
    world.hosts[PRIMARY]
        .store
        .commit(&batch, true)
        .expect("memory does not fail");
    world.hosts[PRIMARY].tower_policy = takeover.tower_policy;
    world.start(PRIMARY);
}

#[test]
fn a_takeover_within_a_leader_window_keeps_lockouts_and_repeats_no_slot() {
    for (mut world, has_lockouts) in worlds(690).into_iter().zip([true, false]) {
        let before = node(&world, PRIMARY).last_led();
        assert!(world.run_until(PATIENCE, |world| node(world, PRIMARY).last_led() > before));
        let last_led = node(&world, PRIMARY).last_led();
        world.kill(PRIMARY);

        // No shred of that block has reached the spare.
        let voter = voter(&world);
        let recorded = node(&world, SPARE)
            .check(Candidate {
                last_led,
                ..candidate(&world, &voter)
            })
            .expect("accepted");
        let guessed = node(&world, SPARE).check(candidate(&world, &voter)).expect("accepted");
        assert!(
            recorded.led_through == last_led && guessed.led_through >= last_led,
            "{guessed:?}"
        );

        take_over(&mut world, &recorded);
        assert!(
            world.run_until(PATIENCE, |world| node(world, PRIMARY).last_led() > last_led),
            "it leads"
        );
        let led = node(&world, PRIMARY).last_led().expect("it has stake");
        run_to_root(&mut world, led.get());
        assert!(
            world.hosts[PRIMARY]
                .observed
                .view
                .as_ref()
                .expect("it runs")
                .counters
                .votes
                > 0
        );
        assert!(world.violation().is_none() && world.signed_twice().is_empty());
        if has_lockouts {
            holds(&world);
        }
    }
}

#[test]
fn a_spare_refuses_an_identity_that_it_could_not_vote_for_safely() {
    for (mut world, has_lockouts) in worlds(691).into_iter().zip([true, false]) {
        let early_copy = world.hosts[PRIMARY].tower.clone();
        run_for(&mut world, Duration::from_secs(6));
        let voter = voter(&world);
        let right = candidate(&world, &voter);
        let refusal = |candidate| node(&world, SPARE).check(candidate).err();

        assert_eq!(refusal(right), None);
        assert_eq!(node(&world, 0).check(right), Err(Refusal::BothStaked));
        assert_eq!(
            refusal(Candidate { tower: None, ..right }),
            Some(Refusal::NoTower(right.identity))
        );
        assert!(matches!(
            refusal(Candidate {
                tower: early_copy.as_deref(),
                ..right
            }),
            Some(Refusal::Stale { .. })
        ));
        for tower in [world.hosts[0].tower.as_deref(), right.tower.map(|bytes| &bytes[..20])] {
            assert_eq!(
                refusal(Candidate {
                    tower,
                    require_tower: false,
                    ..right
                }),
                Some(Refusal::Damaged(right.identity))
            );
        }
        assert_eq!(
            refusal(Candidate { voter: None, ..right }),
            Some(Refusal::VoteAccount(voter.account))
        );
        let keyless = Voter {
            keys: Vec::new(),
            ..voter
        };
        assert_eq!(
            refusal(Candidate {
                voter: Some(&keyless),
                ..right
            }),
            Some(Refusal::AuthorizedVoter(voter.account))
        );

        let lost = Candidate {
            tower: None,
            require_tower: false,
            ..right
        };
        assert_eq!(
            refusal(lost),
            (!has_lockouts).then_some(Refusal::NoVoteHistory(right.identity))
        );
        let forced = node(&world, SPARE)
            .check(Candidate {
                require_vote_history: false,
                ..lost
            })
            .expect("accepted");
        assert!(
            forced.lost_vote.is_some() && forced.tower_policy.vote_without == has_lockouts,
            "{forced:?}"
        );
    }
}

#[test]
fn a_hot_spare_has_the_authorized_voter_but_never_votes() {
    let mut world = World::new(WorldConfig {
        seed: 692,
        stakes: vec![1_000, 600, 400, 0],
        ..WorldConfig::default()
    });
    world.kill(SPARE);
    world.hosts[SPARE].vote = Arc::clone(&world.hosts[PRIMARY].vote);
    world.hosts[SPARE].is_voter = true;
    world.start(SPARE);
    run_to_root(&mut world, 4);
    assert!(world.hosts[SPARE].observed.voted.is_empty() && world.hosts[SPARE].tower.is_none());
    assert_eq!([PRIMARY, SPARE].map(|host| node(&world, host).votes()), [true, false]);
    holds(&world);
}

#[test]
fn clients_see_no_commitment_level_go_back_while_the_successor_replays() {
    for mut world in worlds(693) {
        let levels =
            |view: &sundog_node::View| [&view.processed, &view.confirmed, &view.finalized].map(|bank| bank.slot());
        let before = levels(world.hosts[SPARE].observed.view.as_ref().expect("it runs"));
        let mut continuity = Continuity::default();
        continuity.retire(node(&world, SPARE).0);
        world.kill(SPARE);
        world.start(SPARE);

        assert!(!continuity.admit(&mut Effect::Event(Event::Confirmed { slot: before[1] })));
        assert!(continuity.admit(&mut Effect::Event(Event::Confirmed { slot: before[1].next() })));
        let mut was_behind = false;
        let has_moved_on = world.run_until(PATIENCE, |world| {
            let view = world.hosts[SPARE].observed.view.clone().expect("it runs");
            was_behind |= levels(&view) < before;
            let mut effect = Effect::Publish(view);
            continuity.admit(&mut effect);
            let Effect::Publish(shown) = effect else { unreachable!() };
            assert!(
                levels(&shown).iter().zip(before).all(|(now, before)| *now >= before),
                "{shown:?}"
            );
            shown.finalized.slot() > before[2]
        });
        assert!(was_behind && has_moved_on);
    }
}
