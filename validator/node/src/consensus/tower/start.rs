//! Restores the tower from its file. Without a file, decides when the node would have seen an earlier run's votes.

pub(crate) use sundog_tower::SavedError;

use crate::consensus::{
    chain_view::{ChainView, ConsensusInit},
    cluster_votes::ClusterVotes,
};
use std::{sync::Arc, time::Duration};
use sundog_runtime::Bank;
use sundog_tower::{Consensus, ConsensusConfig, RootFork, SavedTower, Start};
use sundog_types::{HardForks, Pubkey, Slot, StakeThreshold, sign::Sign};

/// A chain with no votes or shreds further than this from its first slot is new: nobody can have rooted any of it.
const NEW_CHAIN_SLOTS: u64 = 31;
/// Within this time of its genesis, a chain without known activity counts as new at once. Later, the node first listens
/// for [`LISTEN_FOR`].
const NEW_CHAIN_FOR: Duration = Duration::from_secs(60);
/// How long gossip pulls eagerly: after that, this node has the values in its peers' tables.
const LISTEN_FOR: Duration = Duration::from_secs(5);
/// A node has caught up when it is this near to what more than a third of the stake votes for.
const NEAR_SLOTS: u64 = 32;
/// A node that has heard of no votes at all for this long concludes that nobody is voting.
const SILENCE: Duration = Duration::from_secs(60);

/// The slots of a tower file's root and votes, ascending. `None` if it is not this identity's tower.
pub(crate) fn saved_votes(saved: &[u8], identity: &Pubkey) -> Option<Vec<Slot>> {
    let lockouts = SavedTower::decode(saved, identity).ok()?.lockouts;
    let votes = lockouts.votes().iter().map(|vote| vote.slot);
    Some(lockouts.root().into_iter().chain(votes).collect())
}

/// The tower file of `owner`, signed by another identity. `None` if it is not that owner's tower.
pub(crate) fn sign_tower_as(saved: &[u8], owner: &Pubkey, signer: &dyn Sign) -> Option<Vec<u8>> {
    Some(SavedTower::decode(saved, owner).ok()?.encode(signer))
}

pub(super) struct Restored {
    pub(super) tower: Consensus,
    pub(super) last_vote: Option<Slot>,
    pub(super) is_listening: bool,
}

pub(super) fn restore(init: &ConsensusInit<'_>) -> Result<Restored, SavedError> {
    let config = init.config;
    let mut start = Start {
        permitted: init.may_vote_without,
        reexecute: init.is_replaying_ledger,
        ..Start::default()
    };

    let decoded = init
        .saved
        .map(|bytes| SavedTower::decode(bytes, &config.identity))
        .transpose();
    let saved = if init.are_votes_void {
        // Void votes lock nothing out, so an unreadable file is no error here.
        let last_void = decoded.ok().flatten().and_then(|tower| tower.lockouts.last_voted());
        start.known_to = last_void.max(Some(init.root.slot()));
        None
    } else {
        start.listen = init.saved.is_none() && config.voter.is_some();
        decoded?
    };

    let root = root_fork(init.root, saved.as_ref(), &init.restarts.forks);
    let last_vote = saved.as_ref().and_then(|tower| tower.lockouts.last_voted());
    let settings = ConsensusConfig {
        start,
        ..ConsensusConfig::default()
    };
    let tower = Consensus::new(settings, config.vote_account(), root, saved, Arc::clone(&config.signer));
    Ok(Restored {
        tower,
        last_vote,
        is_listening: start.listen,
    })
}

/// Whether a node that builds on `tip` would have seen the votes of an earlier run by now.
pub(super) fn has_listened(votes: &ClusterVotes, tip: Slot, chain: &ChainView<'_>) -> bool {
    let uptime = chain.now.since(chain.config.started);
    let has_peers = chain.cluster.saw_supermajority;
    let first = chain.config.first_slot;
    let highest_seen = votes.highest_seen.max(chain.cluster.highest_shred);
    let is_new_chain = chain.forks.root() == first && highest_seen <= first.saturating_add(NEW_CHAIN_SLOTS);
    let is_young = chain.now.unix_ms.abs_diff(chain.config.genesis_ms) <= NEW_CHAIN_FOR.as_millis() as u64;
    if has_peers && is_new_chain && (is_young || uptime >= LISTEN_FOR) {
        return true;
    }

    match votes.reached_by(StakeThreshold::OverOneThird, chain.forks) {
        Some(voted) => has_peers && uptime >= LISTEN_FOR && voted <= tip.saturating_add(NEAR_SLOTS),
        None => uptime >= SILENCE,
    }
}

/// The root and its ancestors, by which the tower tells its rooted votes from those that still lock it out.
fn root_fork(root: &Bank, tower: Option<&SavedTower>, forks: &HardForks) -> RootFork {
    let key = (root.slot(), root.hash());
    // A node that missed a restart and joins by a snapshot may bring a void tower. Its deep votes above the hard fork
    // are on no fork any more, and would lock the node out for years.
    let may_be_void = tower.is_some_and(|tower| forks.last().is_some_and(|fork| tower.lockouts.root() <= Some(fork)));
    if may_be_void {
        key.into()
    } else {
        RootFork::new(key, root.slot_history())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_harness::TestHarness;
    use sundog_tower::{Lockouts, Tower};

    #[test]
    fn the_tower_gets_the_roots_ancestors_unless_a_hard_fork_may_have_voided_it() {
        let mut harness = TestHarness::new(&[1_000_000, 1]);
        harness.execute(0, [1, 2, 5, 9]);
        let root = &harness
            .node
            .bank_forks()
            .get(Slot::new(9))
            .expect("it is executed")
            .bank;
        let tower = SavedTower::of(&Tower::restore(Lockouts::from_parts(&[(3, 10)], Some(2)), None, 0));
        let fork_after = |forks: &[Slot]| root_fork(root, Some(&tower), &HardForks::new(forks));
        let key = (root.slot(), root.hash());
        let whole = RootFork::new(key, [5, 2, 1, 0].map(Slot::new));
        assert_eq!((fork_after(&[]), fork_after(&[Slot::new(1)])), (whole.clone(), whole));
        assert_eq!(
            (fork_after(&[Slot::new(2)]), fork_after(&[Slot::new(5)])),
            (key.into(), key.into())
        );
    }
}
