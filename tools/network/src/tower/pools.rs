//! The vote accounts that every Tower tracks.
//!
//! A Tower holds about 9 kB for each vote account, so a thousand Towers with a thousand accounts each would need 9 GB.
//! In a large cluster, small validators of one region therefore share an account. Each still decides its own votes, and
//! the pool votes for a block when over half of its stake has.

use crate::{Cluster, calendar::Ms, cluster::key_of, world::World};
use std::collections::{BTreeMap, VecDeque};
use sundog_tower::VoterState;
use sundog_types::{Slot, vote::VoteOnWire};

/// Validators share a pool only while it has at most this fraction of the stake.
const POOL_STAKE_DIVISOR: u64 = 100;
/// The votes of a pool that leaders can still land. When full, the oldest is evicted.
const SENT_MAX: usize = 8;

struct SentVote {
    slot: Slot,
    vote: VoteOnWire,
    /// By node.
    arrivals: Vec<Ms>,
}

#[derive(Default)]
pub(super) struct Pool {
    /// The number of its vote account: that of its only member, or else one that no node has.
    pub(super) account: usize,
    pub(super) largest_member: usize,
    pub(super) stake: u64,
    voted_stake: BTreeMap<Slot, u64>,
    sent: VecDeque<SentVote>,
}

/// Returns the pools, and the pool of each node. Unless `shared`, each node has its own.
pub(super) fn assign(cluster: &Cluster, shared: bool) -> (Vec<Pool>, Vec<usize>) {
    let stake_max = if shared {
        cluster.total_stake() / POOL_STAKE_DIVISOR
    } else {
        0
    };
    let kind = |node: usize| (cluster.regions[node], cluster.online[node]);
    let (mut pools, mut pool_of) = (Vec::<Pool>::new(), Vec::new());
    for (node, &stake) in cluster.stakes.iter().enumerate() {
        let newest = pools.iter().rposition(|pool| kind(pool.largest_member) == kind(node));
        if let Some(index) = newest.filter(|index| pools[*index].stake + stake <= stake_max) {
            pools[index].stake += stake;
            pools[index].account = cluster.nodes() + index;
            pool_of.push(index);
        } else {
            pool_of.push(pools.len());
            pools.push(Pool {
                account: node,
                largest_member: node,
                stake,
                ..Pool::default()
            });
        }
    }
    (pools, pool_of)
}

/// A vote account that has not voted.
pub(super) fn new_account(account: usize, stake: u64) -> VoterState {
    VoterState {
        vote_account: key_of(account),
        stake,
        lockouts: Vec::new(),
        root: None,
        last_timestamp: 0,
    }
}

impl Pool {
    /// Counts a member's vote. Returns whether it is the one that makes a majority.
    pub(super) fn count(&mut self, slot: Slot, stake: u64) -> bool {
        let voted = self.voted_stake.entry(slot).or_default();
        let had_majority = *voted > self.stake / 2;
        *voted += stake;
        !had_majority && *voted > self.stake / 2
    }

    pub(super) fn record(&mut self, slot: Slot, vote: VoteOnWire, arrivals: Vec<Ms>) {
        if self.sent.len() == SENT_MAX {
            self.sent.pop_front();
        }
        self.sent.push_back(SentVote { slot, vote, arrivals });
    }

    /// Applies the newest vote for the fork of `slot` that has reached its leader.
    pub(super) fn land(&self, account: &mut VoterState, slot: Slot, world: &World<'_>) {
        let leader = world.blocks.get(slot).leader;
        let landed = Slot::new(account.lockouts.last().map_or(0, |(voted, _)| *voted));
        let lands = |sent: &&SentVote| {
            sent.slot > landed && sent.arrivals[leader] <= world.now() && world.blocks.is_on_fork(sent.slot, slot)
        };
        if let Some(sent) = self.sent.iter().rfind(lands) {
            account.lockouts.clone_from(&sent.vote.slots);
            account.root = account.root.max(sent.vote.root);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mainnet;
    use sundog_tower::{Tower, tower::Ballot};
    use sundog_types::Hash;

    #[test]
    fn a_shared_pool_has_at_most_one_percent_and_never_mixes_regions_or_offline_stake() {
        let mut cluster = Cluster::new(mainnet::validators(1_000), mainnet::geography());
        cluster.stop_stake(20.0, 1);
        let (pools, pool_of) = assign(&cluster, true);
        assert_eq!(pools.iter().map(|pool| pool.stake).sum::<u64>(), cluster.total_stake());
        for (node, pool) in pool_of.iter().map(|index| &pools[*index]).enumerate() {
            assert!(pool.account == node || pool.stake <= cluster.total_stake() / 100);
            assert_eq!(cluster.regions[node], cluster.regions[pool.largest_member]);
            assert_eq!(cluster.online[node], cluster.online[pool.largest_member]);
        }
        assert_eq!(assign(&cluster, false).0.len(), 1_000);
    }

    #[test]
    fn a_pool_votes_once_with_its_majority_and_keeps_its_newest_votes() {
        let mut pool = Pool {
            stake: 10,
            ..Pool::default()
        };
        let mut tower = Tower::new(Slot::ZERO);
        for slot in (1..=20).map(Slot::new) {
            assert_eq!([5, 1, 4].map(|stake| pool.count(slot, stake)), [false, true, false]);
            tower.cast(
                key_of(0),
                Ballot {
                    slot,
                    hash: Hash::default(),
                    block_id: Hash::default(),
                    switch: false,
                },
                0,
            );
            pool.record(slot, tower.last_vote().unwrap().clone(), Vec::new());
        }
        assert!(pool.sent.iter().map(|sent| sent.slot.get()).eq(13..=20));
    }
}
