//! The notes that the page shows of a simulation.

use crate::support::three;
use std::time::Duration;
use sundog_reports::telemetry::{Glance, NoteKind};
use sundog_sim::votes::{self, VotesConfig};

#[test]
fn a_recording_describes_a_fork_and_does_not_change_the_history() {
    let [unwatched, mut world] = [false, true].map(|is_watched| {
        let mut world = three(7);
        is_watched.then(|| world.start_journal());
        for (groups, seconds) in [(&[][..], 3), (&[&[1][..]], 3), (&[], 20)] {
            world.part(groups);
            world.run_until(Duration::from_secs(seconds), |_| false);
        }
        world
    });
    assert_eq!(unwatched.history(), world.history());
    let mut glance = Glance::default();
    glance.take(world.end_journal(None));
    let mut events = glance.events.iter().map(|(_, words)| words);
    for words in [
        "the network is partitioned: 0,2 | 1",
        "skipping",
        "the partition is healed",
        "node-1 switched away from the fork",
    ] {
        assert!(
            events.any(|event| event.contains(words)),
            "{words}: {:#?}",
            glance.events
        );
    }
    for (place, host) in world.hosts.iter().enumerate() {
        let vote = glance.row(place).vote.as_ref().expect("a vote");
        assert_eq!(Some(vote.block.0), host.observed.voted.last().map(|slot| slot.get()));
    }
}

#[test]
fn recording_consensus_alone_notes_every_block_and_keeps_the_outcome() {
    for config in (0..5).map(|seed| VotesConfig {
        seed,
        ..VotesConfig::default()
    }) {
        let (outcome, batch) = votes::play_with_journal(&votes::scenario(&config));
        assert_eq!(outcome, votes::run(&config));
        assert_eq!(
            batch
                .notes
                .iter()
                .filter(|note| matches!(note.what, NoteKind::Block { .. }))
                .count() as u64,
            outcome.blocks
        );
    }
}
