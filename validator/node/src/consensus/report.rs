//! The state of consensus as RPC clients see it. It is copied as it is, and turned into text only on request.

use super::{alpenglow::report::AlpenglowReport, tower::report::TowerReport};
use sundog_types::Pubkey;

/// A node's votes and forks at one moment.
pub struct VoteView {
    pub(crate) account: Option<Pubkey>,
    pub(crate) report: Report,
}

pub(crate) enum Report {
    Tower(Box<TowerReport>),
    Alpenglow(AlpenglowReport),
}

impl VoteView {
    pub(crate) fn tower(&self) -> Option<&TowerReport> {
        if let Report::Tower(report) = &self.report {
            Some(report)
        } else {
            None
        }
    }
}
