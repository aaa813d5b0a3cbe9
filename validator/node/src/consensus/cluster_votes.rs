//! How far the cluster's votes have come, and whether a node that trails them is still catching up.
//!
//! A node that is catching up skips its leader slots and does not send stale votes. But the votes ahead may be on a fork
//! that it can never replay, and then the cluster needs its blocks. So the wait lasts only while the gap shrinks, or
//! while a supermajority makes progress without this node.

use super::chain_view::ChainView;
use crate::replay::bank_forks::BankForks;
use std::{collections::BTreeMap, time::Duration};
use sundog_marks::Mark;
use sundog_types::{
    Epoch, Now, Pubkey, Slot, StakeThreshold,
    schedule::{LEADER_WINDOW_SLOTS, Leaders},
};

/// A node is behind when more than a third of the stake votes this far beyond its highest replayed block.
const BEHIND_SLOTS: u64 = 32;
/// The gap must shrink at least once in this many slots.
const TIMEOUT_SLOTS: u32 = 16;
/// Repair and bulk sync need this long to deliver their first block, however short slots are.
const TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// A claim lapses unless a peer repeats it within this time. A halted cluster resends its votes every ten seconds.
const CLAIM_LIFETIME: Duration = Duration::from_secs(30);
/// How far a leader's blocks may be ahead of the votes: the two windows that it reserves at a time.
const UNVOTED_SLOTS: u64 = 2 * LEADER_WINDOW_SLOTS;

/// A node's progress in closing the gap to the cluster's votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum CatchUp {
    #[default]
    NotBehind,
    /// The smallest gap so far, in slots, and when it was reached.
    Closing { gap: u64, at: Now },
    /// The gap stopped shrinking. This lasts until the gap is closed, since our own new blocks shrink it too.
    TimedOut,
}

impl CatchUp {
    fn next(self, gap: u64, now: Now, timeout: Duration) -> Self {
        if gap <= BEHIND_SLOTS {
            return Self::NotBehind;
        }
        match self {
            Self::NotBehind => Self::Closing { gap, at: now },
            Self::Closing { gap: smallest, .. } if gap < smallest => Self::Closing { gap, at: now },
            Self::Closing { at, .. } if now.since(at) >= timeout => Self::TimedOut,
            Self::Closing { .. } | Self::TimedOut => self,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lag {
    None,
    /// The node is catching up, and is this many slots behind.
    Behind(u64),
    /// The node has stopped waiting for the fork ahead, and works on the forks that it has.
    GaveUp,
}

#[derive(Clone, Copy)]
struct Claim {
    slot: Slot,
    heard: Now,
}

#[derive(Default)]
pub(crate) struct ClusterVotes {
    /// The slot of the latest vote of each vote account that has stake in the root's epoch or a later one.
    pub(crate) latest: BTreeMap<Pubkey, Slot>,
    /// The highest slot that the votes show to exist.
    pub(crate) highest_seen: Slot,
    /// Under Alpenglow, the highest slot with a finalization certificate, whether or not this node has its block.
    pub(super) finalized: Slot,
    /// Under Alpenglow, the highest slot that a temporary node has heard of, without any proof.
    claimed: Option<Claim>,
    /// Under Alpenglow, when a peer last sent a vote or a certificate, even one that was of no use.
    pub(super) last_message: Option<Now>,
    /// The highest slot of each staked vote account's votes of any kind, until `first_voted` is known.
    heard: BTreeMap<Pubkey, Slot>,
    /// Where over a third of the stake was when this node had first heard the votes of over two thirds.
    first_voted: Option<Slot>,
    catch_up: CatchUp,
    /// The root's epoch when the accounts without stake were last forgotten.
    pruned_in: Epoch,
}

impl ClusterVotes {
    /// Notes a vote for a block. Returns whether it is newer than every earlier vote of the account.
    pub(super) fn add(&mut self, account: Pubkey, slot: Slot) -> bool {
        self.hear(account, slot);
        let latest = self.latest.entry(account).or_default();
        let is_newer = slot > *latest;
        *latest = slot.max(*latest);
        is_newer
    }

    /// Notes a vote that need not be for a block, such as a skip vote. It still shows which slot its sender is in.
    pub(super) fn hear(&mut self, account: Pubkey, slot: Slot) {
        if self.first_voted.is_none() {
            let heard = self.heard.entry(account).or_default();
            *heard = slot.max(*heard);
        }
    }

    /// The highest slot that this much stake has voted for or beyond, whether or not this node has it.
    pub(crate) fn reached_by(&self, threshold: StakeThreshold, forks: &BankForks) -> Option<Slot> {
        self.reached_without(None, threshold, forks)
    }

    /// The highest slot that an honest validator has provably voted for. A node that has missed a key rotation cannot
    /// attribute the new identity's votes, but it can still verify certificates.
    fn proven_tip(&self, forks: &BankForks) -> Slot {
        let voted = self.reached_by(StakeThreshold::OverOneThird, forks).unwrap_or_default();
        if self.finalized > voted.max(forks.highest()).saturating_add(BEHIND_SLOTS) {
            Mark::CertificateLeadsSync.hit();
        }
        voted.max(self.finalized)
    }

    /// The slot that bulk sync tries to reach. A temporary node that starts epochs behind can verify no certificate, and
    /// may know under a third of the voters. The cluster may be waiting for its blocks, so it follows a mere claim. What
    /// it fetches is verified all the same.
    pub(crate) fn sync_target(&self, forks: &BankForks, leaders: &Leaders) -> Slot {
        let proven = self.proven_tip(forks);
        match self.claimed {
            Some(claim) if claim.slot >= leaders.known_end() && claim.slot > proven => {
                Mark::ClaimLeadsSync.hit();
                claim.slot
            }
            _ => proven,
        }
    }

    /// Notes a slot that a peer has named without proof.
    pub(super) fn claim(&mut self, now: Now, slot: Slot) {
        if self.claimed.is_none_or(|claim| slot >= claim.slot) {
            self.claimed = Some(Claim { slot, heard: now });
        }
    }

    /// Forgets a lapsed claim, and once in each epoch, the vote accounts that have lost their stake.
    fn forget_stale(&mut self, now: Now, forks: &BankForks) {
        self.claimed.take_if(|claim| now.since(claim.heard) > CLAIM_LIFETIME);

        let root = forks.root_bank();
        if root.epoch() == self.pruned_in {
            return;
        }
        self.pruned_in = root.epoch();

        let epochs = std::iter::successors(Some(root.epoch()), |epoch| Some(epoch.next()));
        let fixed = Vec::from_iter(epochs.map_while(|epoch| root.epoch_stakes(epoch)));
        for votes in [&mut self.latest, &mut self.heard] {
            votes.retain(|account, _| fixed.iter().any(|stakes| stakes.of_vote_account(account) > 0));
        }
    }

    /// Like [`Self::reached_by`], but ignores the votes of one account.
    pub(super) fn reached_without(
        &self,
        excluded: Option<Pubkey>,
        threshold: StakeThreshold,
        forks: &BankForks,
    ) -> Option<Slot> {
        let stakes = forks.root_bank().current_epoch_stakes();
        let voters = self.latest.iter().filter(|(account, _)| Some(**account) != excluded);
        let votes = voters
            .map(|(account, slot)| (*slot, stakes.of_vote_account(account)))
            .collect();
        highest_slot_of(votes, threshold, stakes.total())
    }

    /// Whether a node without a vote account may be about to repeat a block. It usually has the old identity of a
    /// validator, and a new ledger, whose clock begins in slots that the validator has led. Only the cluster's votes show
    /// which slots are still to come.
    pub(super) fn may_repeat_block(&self, slot: Slot, chain: &ChainView<'_>) -> bool {
        if chain.config.voter.is_some() || chain.producer.last_begun().is_some() {
            return false;
        }

        let is_new = self.first_voted.is_some_and(|first_voted| {
            slot > first_voted.saturating_add(UNVOTED_SLOTS)
                && self.reached_by(StakeThreshold::OverOneThird, chain.forks) < Some(slot)
        });
        if !is_new {
            Mark::TemporaryNodeSkipsOldSlot.hit();
        }
        !is_new
    }

    /// Sets `first_voted` once enough stake was heard, and checks whether the gap to the cluster is still shrinking.
    pub(super) fn track_lag(&mut self, now: Now, slot_time: Duration, forks: &BankForks) {
        self.forget_stale(now, forks);

        if self.first_voted.is_none() {
            let stakes = forks.root_bank().current_epoch_stakes();
            let heard: Vec<_> = self
                .heard
                .iter()
                .map(|(account, slot)| (*slot, stakes.of_vote_account(account)))
                .collect();
            // The first voters to be heard may be the ones that lag, and the validator whose identity we have is
            // probably still restarting.
            let heard_stake: u128 = heard.iter().map(|(_, stake)| u128::from(*stake)).sum();
            if StakeThreshold::OverTwoThirds.is_met(heard_stake, stakes.total()) {
                self.first_voted = highest_slot_of(heard, StakeThreshold::OverOneThird, stakes.total());
            }
        }

        let timeout = TIMEOUT_MIN.max(slot_time * TIMEOUT_SLOTS);
        self.catch_up = self.catch_up.next(self.gap(forks), now, timeout);
    }

    /// Whether the node is behind. Unless it `may_give_up`, it stays behind even if the gap has stopped shrinking.
    pub(super) fn lag(&self, forks: &BankForks, may_give_up: bool) -> Lag {
        let gap = self.gap(forks);
        if may_give_up && self.catch_up == CatchUp::TimedOut {
            Lag::GaveUp
        } else if gap > BEHIND_SLOTS {
            Lag::Behind(gap)
        } else {
            Lag::None
        }
    }

    /// How many slots the votes of over a third of the stake are ahead of us. The gap starts at the highest frozen
    /// block, not at our tip, because lockouts may keep us on a shorter fork.
    fn gap(&self, forks: &BankForks) -> u64 {
        let voted = self.reached_by(StakeThreshold::OverOneThird, forks).unwrap_or_default();
        voted.get().saturating_sub(forks.highest().get())
    }
}

/// The highest slot that enough stake has reached, given each validator's slot and stake.
pub(crate) fn highest_slot_of(mut progress: Vec<(Slot, u64)>, threshold: StakeThreshold, total: u64) -> Option<Slot> {
    progress.sort_unstable();
    let mut reached = 0;
    for (slot, stake) in progress.into_iter().rev() {
        reached += u128::from(stake);
        if threshold.is_met(reached, total) {
            return Some(slot);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    #[test]
    fn a_claim_sets_the_sync_target_only_while_a_peer_repeats_it() {
        let fixture = Fixture::alpenglow(&[1_000]);
        let [real, false_claim] = [1, 2].map(|more| fixture.schedules.leaders.known_end().saturating_add(more * 1_000));
        let mut votes = ClusterVotes::default();
        let mut target_at = |second, claimed| {
            let now = Now::default().after(Duration::from_secs(second));
            votes.track_lag(now, Duration::from_millis(400), &fixture.forks);
            votes.claim(now, claimed);
            votes.sync_target(&fixture.forks, &fixture.schedules.leaders)
        };

        assert_eq!(target_at(0, false_claim), false_claim);
        assert_eq!(target_at(25, false_claim), false_claim);
        assert_eq!(target_at(50, real), false_claim);
        assert_eq!(target_at(60, real), real);
        assert_eq!(target_at(100, Slot::ZERO), Slot::ZERO);
    }

    #[test]
    fn accounts_without_stake_are_forgotten_in_the_next_epoch() {
        let fixture = Fixture::new(&[1_000]);
        let stakes = fixture.forks.root_bank().current_epoch_stakes();
        let staked = *stakes.by_vote_account.keys().next().unwrap();
        let mut votes = ClusterVotes {
            pruned_in: fixture.forks.root_bank().epoch().next(),
            ..ClusterVotes::default()
        };
        for account in (0..=255).map(|byte| Pubkey::new_from_array([byte; 32])).chain([staked]) {
            votes.add(account, Slot::new(1));
        }

        votes.track_lag(Now::default(), Duration::from_millis(400), &fixture.forks);
        assert!(votes.latest.keys().eq([&staked]) && votes.heard.keys().eq([&staked]));
    }

    /// Feeds one gap a second, with a timeout of three.
    fn times_out(gaps: &[u64]) -> bool {
        let step = |state: CatchUp, (second, gap): (u64, &u64)| {
            state.next(*gap, Now::default().after(Duration::from_secs(second)), TIMEOUT_MIN)
        };
        (0..).zip(gaps).fold(CatchUp::default(), step) == CatchUp::TimedOut
    }

    #[test]
    fn the_wait_lasts_only_while_the_gap_shrinks() {
        assert!(!times_out(&[900, 900, 900, 800, 800, 800, 700]));
        assert!(times_out(&[40, 40, 40, 40]));
        assert!(times_out(&[40, 50, 45, 41]), "it never got below its first value");
    }

    #[test]
    fn a_new_wait_starts_only_after_the_gap_was_closed() {
        assert!(times_out(&[90, 90, 90, 90, 80, 33]));
        assert!(!times_out(&[90, 90, 90, 90, 32, 90]));
    }
}
