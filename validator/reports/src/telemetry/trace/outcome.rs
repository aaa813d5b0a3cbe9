//! The one outcome of a transaction, which `sundog trace`, `sundog explain` and the dashboard all show.

use super::report::{BlockReport, Fate, Mark, MarkKind, NodeReport, marks};
use crate::queries::{
    Reply,
    transaction::{Rejection, TransactionReport},
};
use std::cmp::Reverse;

/// What became of a transaction, as far as some nodes can tell.
#[derive(Clone, Copy, Debug)]
pub enum Outcome<'a> {
    /// It is in a block that has not been abandoned.
    Landed(&'a BlockReport),
    /// Its block has been purged, or undone by a network reset.
    Purged,
    /// Every block that holds it was abandoned. This is the newest, with why a retry was dropped if one was.
    RolledBack(&'a BlockReport, Option<Reported<'a, Mark>>),
    /// RPC refused it, and no node has taken it since.
    Rejected(Reported<'a, Rejection>),
    /// A node discarded it. A retry may still land it.
    Dropped(Reported<'a, Mark>),
    /// A node has taken it, and nothing has gone wrong.
    Pending,
    /// None of these nodes has a record of it, which does not prove that it was never sent.
    Unknown,
}

/// A record, and the name of the node that keeps it.
type Reported<'a, T> = (&'a str, &'a T);

impl<'a> Outcome<'a> {
    /// Weighs the reports of any number of nodes.
    #[must_use]
    pub fn of(nodes: &'a [Reply<TransactionReport>]) -> Self {
        let blocks = Vec::from_iter(nodes.iter().flat_map(|report| &report.blocks));

        // A node that is cut off still takes a block for open after the others have abandoned it.
        let is_abandoned = |block: &BlockReport| {
            let says_abandoned = |copy: &&BlockReport| copy.slot == block.slot && copy.fate == Fate::Abandoned;
            block.fate < Fate::Confirmed && blocks.iter().any(says_abandoned)
        };
        let standing = blocks.iter().filter(|block| !is_abandoned(block));
        if let Some(block) = standing.max_by_key(|block| (block.fate, block.slot)) {
            return Self::Landed(block);
        }
        if nodes.iter().any(|report| report.is_purged) {
            return Self::Purged;
        }

        let dropped = best_drop(nodes);
        if let Some(block) = blocks.iter().max_by_key(|block| (block.slot, block.fate)) {
            return Self::RolledBack(block, dropped);
        }

        // A client may send it again without preflight, or to a node with a different state. And whatever a client
        // retries for long enough is rejected as expired, which says less than why it was dropped.
        if let Some((name, rejection)) = best_rejection(nodes)
            && marks(nodes).all(|(_, mark)| mark.at <= rejection.at)
            && !(rejection.is_expiry && dropped.is_some())
        {
            return Self::Rejected((name, rejection));
        }

        match dropped {
            Some(dropped) => Self::Dropped(dropped),
            None if marks(nodes).next().is_some() => Self::Pending,
            None => Self::Unknown,
        }
    }

    /// The last time that a leader had no room for the transaction.
    #[must_use]
    pub fn latest_outbid(nodes: &'a [Reply<TransactionReport>]) -> Option<Reported<'a, Mark>> {
        let outbids = marks(nodes).filter(|(_, mark)| mark.kind == MarkKind::Outbid);
        let (report, mark) = outbids.max_by_key(|(_, mark)| mark.at)?;
        Some((&report.name, mark))
    }
}

/// Among equally good reasons, the later ones come from retries.
fn best_drop(nodes: &[NodeReport]) -> Option<Reported<'_, Mark>> {
    let drops = marks(nodes).filter(|(_, mark)| mark.blame > 0);
    let (report, mark) = drops.max_by_key(|(_, mark)| (mark.blame, Reverse(mark.at)))?;
    Some((&report.name, mark))
}

/// The newest rejection, and if possible one that says more than that the blockhash is too old.
fn best_rejection(nodes: &[NodeReport]) -> Option<Reported<'_, Rejection>> {
    let rejections = nodes
        .iter()
        .filter_map(|report| Some((report.name.as_str(), report.rejection.as_ref()?)));
    rejections.max_by_key(|(_, rejection)| (!rejection.is_expiry, rejection.at))
}
