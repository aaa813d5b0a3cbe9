//! When to resend a vote that has not landed: Agave's `maybe_refresh_last_vote` and `LastVoteRefreshTime`.
//!
//! Fork choice only counts landed votes, so a dropped vote can stall a partitioned cluster. A refresh sends the same
//! lockouts with a newer blockhash (protocol/tower.md#casting). Unlike Agave, we also refresh our very first vote.

use super::progress_map::ProgressMap;
use crate::fork_choice::BlockKey;
use std::time::Duration;
use sundog_types::{Now, Slot};

/// The length of the SlotHashes sysvar. The vote program rejects a vote for a block that has dropped out of it.
pub(super) const SLOT_HASHES_MAX: u64 = 512;

/// A vote transaction is presumed dropped once its blockhash is this many blocks old: four leaders have passed it up.
const REFRESH_VOTE_BLOCKHEIGHT: u64 = 16;

/// The refresh timer of our last vote.
#[derive(Default)]
pub(super) struct VoteRefresh {
    interval: Duration,
    /// The time of the last refresh, or of the first poll until there has been one.
    last_refresh: Option<Now>,
    /// Set while a refresh is waiting only for the interval to pass.
    deadline: Option<Now>,
    /// The block whose blockhash our last vote transaction used. After a restart it is `None`, and we resend even if no
    /// block has followed: the vote may have reached nobody, and nothing else would tell the cluster about its fork.
    blockhash_slot: Option<Slot>,
}

impl VoteRefresh {
    pub(super) fn new(interval: Duration) -> Self {
        Self {
            interval,
            ..Self::default()
        }
    }

    pub(super) fn deadline(&self) -> Option<Now> {
        self.deadline
    }

    pub(super) fn on_sent(&mut self, blockhash_slot: Slot) {
        self.blockhash_slot = Some(blockhash_slot);
    }

    /// If the vote for `voted` must be resent now, counts it as sent and returns the block whose blockhash to use.
    pub(super) fn poll(&mut self, now: Now, voted: Option<BlockKey>, progress: &ProgressMap) -> Option<Slot> {
        let last_refresh = *self.last_refresh.get_or_insert(now);
        self.deadline = None;
        let tip = self.tip_missing_vote(voted?, progress)?;

        let due = last_refresh.after(self.interval);
        if !now.reached(due) {
            self.deadline = Some(due);
            return None;
        }

        self.last_refresh = Some(now);
        self.on_sent(tip);
        Some(tip)
    }

    /// The tip of the voted fork, if our vote was dropped and could still land there.
    fn tip_missing_vote(&self, voted @ (slot, _): BlockKey, progress: &ProgressMap) -> Option<Slot> {
        // Look at our fork, not the heaviest. Everybody may be locked out of that one, and then only votes that land
        // here can break the deadlock.
        let fork = progress.fork_choice().get(&voted)?;
        let (tip, _) = if fork.is_candidate() { fork.best } else { fork.deepest };

        let has_landed = progress.my_latest_landed_vote(tip) >= Some(slot);
        let is_in_flight = self.blockhash_slot.is_some_and(|sent| {
            progress.forks().is_on_fork(sent, tip) && progress.blocks_between(sent, tip) <= REFRESH_VOTE_BLOCKHEIGHT
        });
        (!has_landed && !is_in_flight && progress.blocks_between(slot, tip) <= SLOT_HASHES_MAX).then_some(tip)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{T0, account, block, chain, key, slot};

    fn poll_vote_for_slot_1(progress: &ProgressMap) -> Option<u64> {
        let mut refresh = VoteRefresh::new(Duration::ZERO);
        refresh.on_sent(slot(1));
        refresh.poll(T0, Some(key(1)), progress).map(Slot::get)
    }

    #[test]
    fn a_vote_is_refreshed_after_16_blocks_until_it_leaves_slot_hashes() {
        assert_eq!(
            [17, 18, 513, 514].map(|tip| poll_vote_for_slot_1(&chain(tip))),
            [None, Some(18), Some(513), None]
        );
    }

    #[test]
    fn a_landed_vote_is_not_refreshed() {
        let mut progress = chain(20);
        let mut tip = block(21, 20);
        tip.votes[0].lockouts = vec![(1, 1)];
        progress.insert(T0, &tip, Some(account(0)));
        assert_eq!(poll_vote_for_slot_1(&progress), None);
    }

    #[test]
    fn after_a_restart_a_vote_waits_only_for_the_interval() {
        let interval = Duration::from_secs(5);
        let mut refresh = VoteRefresh::new(interval);
        assert_eq!(refresh.poll(T0, Some(key(1)), &chain(1)), None);
        assert_eq!(refresh.deadline(), Some(T0.after(interval)));

        assert_eq!(refresh.poll(T0.after(interval), Some(key(1)), &chain(1)), Some(slot(1)));
        assert_eq!(refresh.deadline(), None);
    }
}
