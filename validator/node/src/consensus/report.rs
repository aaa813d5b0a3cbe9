//! The state of consensus as RPC clients see it. It is copied as it is, and turned into text only on request.

use super::{alpenglow::report::AlpenglowReport, tower::report::TowerReport};
use crate::activity::Activity;
use sundog_telemetry::Hold;
use sundog_types::{Pubkey, Slot, health::Readiness};

/// A node's votes and forks at one moment.
#[derive(Clone)]
pub struct VoteView {
    pub(crate) identity: Pubkey,
    pub(crate) account: Option<Pubkey>,
    pub(crate) holds: Vec<Hold>,
    pub(crate) report: Report,
    /// It travels here because the released `View` cannot gain a field.
    pub(crate) bundles: std::sync::Arc<sundog_gulfstream::bundles::Statuses>,
    pub(crate) confirmed_fork: Vec<Slot>,
    /// Whether the node may have confirmed a later block before it restarted.
    pub(crate) is_reconfirming: bool,
    pub(crate) activity: Activity,
    pub(crate) last_busy_slot: Slot,
    pub(crate) overtaking_priority: Option<u64>,
    pub(crate) queue: sundog_telemetry::trace::LeaderQueue,
    pub(crate) readiness: Readiness,
    pub(crate) online_peers: usize,
}

#[derive(Clone)]
pub(crate) enum Report {
    Tower(Box<TowerReport>),
    Alpenglow(AlpenglowReport),
}

impl VoteView {
    /// The highest slot, on any fork, in which this run has executed a transaction that is not a vote.
    #[must_use]
    pub const fn last_busy_slot(&self) -> Slot {
        self.last_busy_slot
    }

    pub(crate) fn tower(&self) -> Option<&TowerReport> {
        if let Report::Tower(report) = &self.report { Some(report) } else { None }
    }
}
