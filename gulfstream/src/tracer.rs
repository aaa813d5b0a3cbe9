//! A trace of what happened to each transaction on this node, to explain why one did not land. No decision depends on it.
//!
//! A *mark* is one entry of that trace. A step *loses* a transaction if the node gives up on it there.

use crate::{DropReason, Source};
use bytes::Bytes;
use sundog_types::{Pubkey, Signature, Slot, transaction::first_signature};

/// The most marks that wait to be taken: one second of a flood. When full, new marks are dropped.
pub const MARKS_MAX: usize = 65_536;

/// Something that happened to a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Our RPC submitted it.
    Submitted,
    /// It arrived from the network.
    Received(Source),
    /// It was sent to this leader.
    Forwarded(Pubkey),
    /// It waits for a block of this node.
    Held,
    /// It went into this node's block.
    Executed(Slot),
    /// The bank did not let it into that block, for this reason.
    Rejected(Box<str>),
    /// Gulf Stream dropped it.
    Dropped(DropReason),
}

/// One entry of a trace: a step of one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// A short hash of the signature.
    tag: u64,
    /// The whole signature, kept only if this step lost the transaction.
    lost: Option<Box<Signature>>,
    is_expiry: bool,
    pub unix_ms: u64,
    pub step: Step,
}

impl Step {
    /// Whether the node gave up on a transaction. Duplicates, and transactions left to other leaders, do not count.
    const fn is_loss(&self) -> bool {
        match self {
            Self::Dropped(why) => !matches!(
                why,
                DropReason::Duplicate | DropReason::Stale | DropReason::NotLeadingSoon
            ),
            Self::Rejected(_) => true,
            _ => false,
        }
    }
}

impl Mark {
    /// The transaction's signature, if this step lost it.
    #[must_use]
    pub fn lost(&self) -> Option<&Signature> {
        self.lost.as_deref()
    }

    /// Whether the transaction was lost because its blockhash was too old.
    #[must_use]
    pub const fn is_expiry(&self) -> bool {
        self.is_expiry
    }

    /// Whether it is about the transaction with this signature.
    #[must_use]
    pub fn is_of(&self, signature: &Signature) -> bool {
        self.tag == tag(signature)
    }
}

/// Hashes a signature to eight bytes. Every byte counts, so that a corrupted copy gets a different tag.
fn tag(signature: &Signature) -> u64 {
    let (words, _) = signature.as_ref().as_chunks();
    let mut tag: u64 = 0;
    for word in words {
        tag = tag.wrapping_mul(31).wrapping_add(u64::from_le_bytes(*word));
    }
    tag
}

/// The marks that were made since they were last taken.
#[derive(Default)]
pub struct TransactionTracer {
    /// The time that new marks get. The node sets it.
    pub unix_ms: u64,
    marks: Vec<Mark>,
}

impl TransactionTracer {
    /// Notes a step. A packet without a signature leaves no mark.
    pub fn mark(&mut self, signature: impl Into<Option<Signature>>, step: Step) {
        let is_expiry = step == Step::Dropped(DropReason::Expired);
        self.push(signature.into(), step, is_expiry);
    }

    /// Notes a step that lost a transaction because its blockhash was too old, such as the bank's rejection.
    pub fn mark_expiry(&mut self, signature: impl Into<Option<Signature>>, step: Step) {
        self.push(signature.into(), step, true);
    }

    fn push(&mut self, signature: Option<Signature>, step: Step, is_expiry: bool) {
        let Some(signature) = signature else { return };
        if self.marks.len() >= MARKS_MAX {
            return;
        }

        let lost = if step.is_loss() {
            Some(Box::new(signature))
        } else {
            None
        };
        self.marks.push(Mark {
            tag: tag(&signature),
            lost,
            is_expiry,
            unix_ms: self.unix_ms,
            step,
        });
    }

    /// Notes a step of each transaction in a bundle, and returns how many have a signature.
    pub fn mark_bundle(&mut self, packets: &[Bytes], step: &Step) -> usize {
        let mut count = 0;
        for signature in packets.iter().filter_map(|packet| first_signature(packet)) {
            self.mark(signature, step.clone());
            count += 1;
        }
        count
    }

    /// Takes all marks.
    pub fn take(&mut self) -> Vec<Mark> {
        std::mem::take(&mut self.marks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expiry_is_flagged_explicitly_and_not_inferred_from_the_message() {
        let mut tracer = TransactionTracer::default();
        let signature = Signature::default();
        tracer.mark(signature, Step::Dropped(DropReason::Expired));
        tracer.mark_expiry(signature, Step::Rejected("too old".into()));
        tracer.mark(signature, Step::Dropped(DropReason::Stale));
        tracer.mark(signature, Step::Rejected("Blockhash not found".into()));
        let expiries: Vec<bool> = tracer.take().iter().map(Mark::is_expiry).collect();
        assert_eq!(expiries, [true, true, false, false]);
    }

    #[test]
    fn a_full_trail_makes_no_marks_until_they_are_taken() {
        let mut tracer = TransactionTracer::default();
        let signature = Signature::from([1; 64]);
        for _ in 0..=MARKS_MAX {
            tracer.mark(signature, Step::Held);
        }
        assert_eq!(tracer.take().len(), MARKS_MAX);
        tracer.mark(signature, Step::Held);
        assert!(matches!(&tracer.take()[..], [mark] if mark.is_of(&signature) && !mark.is_of(&[2; 64].into())));
    }
}
