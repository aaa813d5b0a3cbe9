//! Estimates how far the cluster has come (protocol/rpc.md#health).
//!
//! Votes are the best evidence, but their signatures wait for the worker pool, so an overloaded node hears none. The
//! first shred of a block needs one signature check, and shows that its leader has reached that slot.

use super::{
    chain_view::ChainView,
    cluster_votes::{ClusterVotes, highest_slot_of},
};
use crate::cluster_slot::ClusterSlot;
use sundog_types::Slot;

/// `others_reached` is a recent result of [`reached_by_others`].
pub(crate) fn estimate_cluster_slot(votes: &ClusterVotes, others_reached: Slot, chain: &ChainView<'_>) -> ClusterSlot {
    let quorum = chain.forks.root_bank().consensus().quorum();
    let voted = votes.reached_by(quorum, chain.forks);
    let replayed = highest_shared_block(votes, chain);

    // A node that is far behind may not know who votes, since identities and stakes change. A certificate still verifies.
    let reached = others_reached.max(votes.finalized);
    ClusterSlot {
        voted,
        unreplayed_slots: reached.get().saturating_sub(replayed.get()),
    }
}

/// The highest slot that the other validators have voted for or made blocks in, with more stake than can be Byzantine.
pub(crate) fn reached_by_others(votes: &ClusterVotes, chain: &ChainView<'_>) -> Slot {
    let root = chain.forks.root_bank();
    let stakes = root.current_epoch_stakes();
    let ours = chain.config.active_vote_account(chain.forks.newest_bank());

    let mut progress = Vec::new();
    for (account, validator) in &stakes.by_vote_account {
        if Some(*account) != ours && validator.node != chain.config.identity {
            let voted = votes.latest.get(account).copied().unwrap_or_default();
            let led = chain.cluster.begun_blocks.reached(&validator.node);
            progress.push((voted.max(led), validator.stake));
        }
    }
    highest_slot_of(progress, root.consensus().byzantine_limit(), stakes.total()).unwrap_or_default()
}

/// The highest replayed block that another validator has made or voted for. A node that has fallen behind still leads,
/// on a fork of its own, and those blocks bring it no closer.
fn highest_shared_block(votes: &ClusterVotes, chain: &ChainView<'_>) -> Slot {
    let mut blocks = chain.forks.iter().rev();
    let replayed = blocks.find(|(_, frozen)| !frozen.mine).map(|(slot, _)| slot);
    let mut highest = replayed.unwrap_or_default().max(chain.confirmed);

    let ours = chain.config.vote_account();
    for (account, slot) in &votes.latest {
        if *slot > highest && Some(*account) != ours && chain.forks.get(*slot).is_some() {
            highest = *slot;
        }
    }
    highest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;
    use solana_signer::Signer as _;

    /// The fixture's node is the last validator.
    fn reached(fixture: &mut Fixture, blocks: &[(usize, u64)]) -> u64 {
        for (leader, slot) in blocks {
            fixture
                .cluster
                .begun_blocks
                .add(fixture.keys[*leader].0.pubkey(), Slot::new(*slot));
        }
        reached_by_others(&ClusterVotes::default(), &fixture.chain()).get()
    }

    #[test]
    fn a_single_block_does_not_count_as_cluster_progress() {
        let mut fixture = Fixture::new(&[1_000, 600, 400]);
        assert_eq!(reached(&mut fixture, &[(0, 8), (0, 79), (0, 79)]), 8);
        assert_eq!(reached(&mut fixture, &[(0, 78)]), 78);
    }

    #[test]
    fn a_finalization_certificate_shows_that_a_node_is_behind_without_any_votes() {
        let fixture = Fixture::alpenglow(&[1_000, 600, 400]);
        let mut votes = ClusterVotes::default();
        votes.finalized = Slot::new(167);
        let estimate = estimate_cluster_slot(&votes, Slot::ZERO, &fixture.chain());
        assert_eq!(estimate.slots_behind(Slot::ZERO), 167);
    }

    #[test]
    fn blocks_count_only_when_their_stake_exceeds_the_byzantine_limit() {
        let blocks = [(1, 90), (1, 91), (2, 92), (2, 93)];
        assert_eq!(
            reached(&mut Fixture::new(&[1_000, 600, 400]), &blocks),
            0,
            "ours do not count"
        );
        assert_eq!(reached(&mut Fixture::alpenglow(&[1_000, 600, 400]), &blocks), 90);
    }
}
