//! Consensus as one value: Tower BFT or Alpenglow, with only that protocol's state.
//!
//! ```text
//!   blocks, votes --> Input --> Consensus --> Effect --> save, confirm, root, dump
//!                                  |  +--> LeaderStep --> the slot clock, the producer
//!                              ChainView (read-only)
//! ```
//!
//! Each protocol has a module, which alone may name its crate. The rest of the node replays, stores and broadcasts
//! blocks without knowing which protocol decides on them.

pub(crate) mod alpenglow;
pub(crate) mod chain_view;
pub(crate) mod cluster_progress;
pub(crate) mod cluster_votes;
mod eligibility;
pub(crate) mod obstacle;
pub(crate) mod ports;
pub(crate) mod report;
#[cfg(test)]
mod tests;
pub(crate) mod tower;

use crate::slot_clock::{
    SlotClock,
    lap::{ClockAnchor, ROTATION_SLOTS},
    view::Expected,
};
use alpenglow::Alpenglow;
use chain_view::ChainView;
use cluster_votes::{ClusterVotes, Lag};
use obstacle::Obstacle;
use ports::{Input, LeaderStep, Out};
use report::Report;
use std::time::Duration;
use sundog_cheats::Timeline;
use sundog_reports::telemetry::Cause;
use sundog_runtime::Bank;
use sundog_types::{Now, Slot, StakeThreshold, alpenglow::Footer, compact::CompactSort, health::Leaderless};
use tower::TowerBft;

pub(crate) enum Consensus {
    Tower(Box<TowerBft>),
    Alpenglow(Box<Alpenglow>),
}

/// Evaluates an expression that both protocols support.
macro_rules! either {
    ($consensus:expr, $protocol:ident => $expression:expr) => {
        match $consensus {
            Consensus::Tower($protocol) => $expression,
            Consensus::Alpenglow($protocol) => $expression,
        }
    };
}

impl Consensus {
    pub(crate) fn handle(&mut self, input: Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        either!(self, protocol => protocol.handle_common(input, chain, out));
    }

    /// Runs after each of the node's inputs, once everything else that the input has caused is done.
    pub(crate) fn end_input(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        either!(self, protocol => protocol.end_input(chain, out));
    }

    pub(crate) fn poll_leader(&mut self, chain: &ChainView<'_>, out: &mut Out) -> Option<LeaderStep> {
        either!(self, protocol => protocol.poll_leader(chain, out))
    }

    /// The slot clock of a node that starts from `root`.
    pub(crate) fn first_clock(&self, root: Slot, now: Now, slot_time: Duration) -> SlotClock {
        let (slot, limit) = match self {
            Self::Tower(_) => (root.next(), None),
            Self::Alpenglow(alpenglow) => (alpenglow.votor.current(), Some(alpenglow.clock_limit())),
        };
        SlotClock::new(ClockAnchor { slot, at: now }, limit, slot_time)
    }

    /// The block that consensus expects next, from which the slot clock decides whether to wait.
    pub(crate) fn expected(&self, chain: &ChainView<'_>) -> Expected<'_> {
        either!(self, protocol => protocol.expected(chain))
    }

    /// Our slot and the time when it was due, if it waits only for the PoH recorder.
    pub(crate) fn slot_awaiting_hashes(&self, chain: &ChainView<'_>) -> Option<(Slot, Now)> {
        match self {
            Self::Tower(tower) => tower.leader.planned_slot().zip(tower.leader.awaits_hashes_since(chain)),
            Self::Alpenglow(_) => None,
        }
    }

    /// Whether our finished block must wait before it joins the forks, so that we do not vote for it before we have seen
    /// its rival. Alpenglow's votes lock nothing out, so it never waits.
    pub(crate) fn defers_our_block(&self, slot: Slot, chain: &ChainView<'_>) -> bool {
        match self {
            Self::Tower(tower) => tower.is_overtaken(slot, chain),
            Self::Alpenglow(_) => false,
        }
    }

    /// The footer that ends our block, if the protocol's blocks have one.
    pub(crate) fn footer(&self, bank: &Bank, now: Now) -> Option<Box<Footer>> {
        match self {
            Self::Tower(_) => None,
            Self::Alpenglow(alpenglow) => Some(alpenglow.footer(bank, now)),
        }
    }

    /// Checks a replayed block before it joins the forks. The error says why it is dead.
    pub(crate) fn verify(&mut self, bank: &Bank, chain: &ChainView<'_>) -> Result<(), String> {
        match self {
            Self::Tower(_) => Ok(()),
            Self::Alpenglow(alpenglow) => alpenglow.blocks.verify(bank, chain),
        }
    }

    /// When [`Input::Timeout`] has work.
    pub(crate) fn poll_timeout(&self, chain: &ChainView<'_>) -> Option<Now> {
        either!(self, protocol => protocol.poll_timeout(chain))
    }

    pub(crate) fn check_invariants(&self, chain: &ChainView<'_>) {
        either!(self, protocol => protocol.check_invariants(chain));
    }

    /// The slot of the block that RPC calls `processed`.
    pub(crate) fn processed(&self, chain: &ChainView<'_>) -> Slot {
        match self {
            Self::Tower(tower) => tower.processed(chain),
            Self::Alpenglow(alpenglow) => alpenglow.tip(chain),
        }
    }

    /// The slot of the block that this node builds on.
    pub(crate) fn tip(&self, chain: &ChainView<'_>) -> Slot {
        either!(self, protocol => protocol.tip(chain))
    }

    /// Our blocks above this slot may hold only votes.
    pub(crate) fn vote_only_above(&self, root: Slot) -> Slot {
        match self {
            Self::Tower(_) => tower::leader_rules::vote_only_above(root),
            Self::Alpenglow(_) => Slot::new(u64::MAX),
        }
    }

    pub(crate) fn votes(&self) -> &ClusterVotes {
        either!(self, protocol => protocol.votes())
    }

    /// Whether this node would get the votes of the peers that it hears in gossip. Alpenglow's votes do not travel by
    /// gossip, but even a halted cluster repeats them every ten seconds.
    pub(crate) fn is_receiving_votes(&self, now: Now, within: Duration) -> bool {
        match self {
            Self::Tower(_) => true,
            Self::Alpenglow(_) => self.votes().last_message.is_some_and(|at| now.since(at) <= within),
        }
    }

    pub(crate) fn lag(&self, chain: &ChainView<'_>) -> Lag {
        either!(self, protocol => protocol.lag(chain))
    }

    /// Detects a chain that has stood still since `last_block` at the end of the known leader schedule. If others vote
    /// beyond that end, this node is only behind.
    pub(crate) fn leaderless(&self, last_block: Now, chain: &ChainView<'_>) -> Option<Leaderless> {
        let from = chain.leaders.known_end();
        let used_up = match self {
            Self::Tower(_) => chain.forks.highest().saturating_add(ROTATION_SLOTS),
            // Skip certificates use up slots for good, however far back the last block is.
            Self::Alpenglow(alpenglow) => alpenglow.votor.current(),
        };
        let is_stalled = chain.now.since(last_block) > chain.clock.slot_time() * ROTATION_SLOTS as u32;
        let voted = self.votes().reached_by(StakeThreshold::OverOneThird, chain.forks);
        if is_stalled && used_up >= from && voted < Some(from) {
            Some(Leaderless { from, root: chain.root })
        } else {
            None
        }
    }

    /// The obstacles that keep this node from voting or leading, at most one for each cause.
    ///
    /// The `timeline` numbers the slots in their text. The log keeps the ledger's slots, and passes the default.
    pub(crate) fn obstacles(&self, chain: &ChainView<'_>, timeline: &Timeline) -> Vec<Obstacle> {
        let mut obstacles = Vec::new();
        // This comes first, because the protocols see only its symptoms.
        obstacles.extend(eligibility::obstacle(chain.config, chain.forks.newest_bank()));
        obstacles.extend(either!(self, protocol => protocol.obstacles(chain, timeline)));
        if let Some(Leaderless { from, root }) = chain.cluster.leaderless {
            let from = timeline.rpc_slot(from);
            let root = timeline.rpc_slot(root);
            let why = format!("has no leader schedule from slot {from} on: its root is stuck at {root}");
            obstacles.push(Obstacle::observed(Cause::NoLeaderSchedule, why));
        }

        obstacles.compact_sort_by_key(|obstacle| obstacle.cause);
        obstacles.dedup_by_key(|obstacle| obstacle.cause);
        obstacles
    }

    /// The protocol's state, for RPC clients.
    pub(crate) fn report(&self, chain: &ChainView<'_>) -> Report {
        either!(self, protocol => protocol.report(chain))
    }
}
