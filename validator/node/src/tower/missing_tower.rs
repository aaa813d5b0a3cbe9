//! A start without a tower file: when this node would have seen its votes of an earlier run.

use crate::Node;
use std::time::Duration;
use sundog_tower::Abstain;
use sundog_types::Slot;

/// A chain with no votes or shreds further than this from its first slot is new: nobody can have rooted any of it.
const NEW_CHAIN_SLOTS: u64 = 31;
/// Within this time after its genesis was made, a chain of which nothing is heard counts as new at once; later, only
/// after [`LISTEN_FOR`].
const NEW_CHAIN_FOR: Duration = Duration::from_secs(60);
/// How long gossip pulls eagerly: after that, this node has the values in its peers' tables.
const LISTEN_FOR: Duration = Duration::from_secs(5);
/// A node has caught up when it is this near to what more than a third of the stake votes for.
const NEAR_SLOTS: u64 = 32;
/// A node that has heard of no votes at all for this long goes on: nobody votes.
const SILENCE: Duration = Duration::from_secs(60);

impl Node {
    /// Tells the tower, once, that votes of an earlier run would have been seen by now.
    pub(super) fn tell_caught_up(&mut self) {
        if self.tower.listens && (self.is_new_chain() || self.would_have_seen()) {
            self.tower.listens = false;
            self.consensus(sundog_tower::Input::CaughtUp);
        }
    }

    fn is_new_chain(&self) -> bool {
        let young = self.now.unix_ms.abs_diff(self.startup.genesis_ms) <= NEW_CHAIN_FOR.as_millis() as u64;
        let first = self.config.first_slot;
        self.slots.root() == first
            && self.cluster.highest_seen <= first.saturating_add(NEW_CHAIN_SLOTS)
            && self.cluster.saw_supermajority
            && (young || self.now.since(self.startup.started) >= LISTEN_FOR)
    }

    fn would_have_seen(&self) -> bool {
        let here = self.now.since(self.startup.started);
        let tip = self.tower.timeline.reset.map_or(self.slots.root(), |reset| reset.slot);
        let caught_up =
            |voted| self.cluster.saw_supermajority && here >= LISTEN_FOR && voted <= tip.saturating_add(NEAR_SLOTS);
        self.voted_beyond(1).map_or(here >= SILENCE, caught_up)
    }

    /// Counts a refusal to vote, and logs what to do when an earlier run is the reason.
    pub(super) fn abstained(&mut self, slot: Slot, why: Abstain) {
        *self.counters.abstained.entry(why.name()).or_default() += 1;
        let before = self.tower.abstained.replace((slot, why));
        if before.is_some_and(|(_, before)| before.name() == why.name()) {
            return;
        }
        match why {
            Abstain::Forgotten { last } => tracing::error!(
                %last,
                "this node does not vote: its vote account has a vote that is not in its tower file, so the file is \
                 missing or stale, or another instance is voting; restore the latest tower file to the ledger \
                 directory and restart, or, if it is permanently lost and no other instance is running, start with \
                 --vote-without-tower true, which waits for all known lockouts to expire"
            ),
            Abstain::Waiting { until } => {
                tracing::warn!(%slot, %until, "this node will vote without its tower file once all known lockouts have expired");
            }
            Abstain::Listening => {
                tracing::info!(%slot, "there is no tower file: checking for votes from an earlier run before voting");
            }
            _ => {}
        }
    }
}
