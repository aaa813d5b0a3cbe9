//! What happened to each transaction here, for whoever asks why one did not land. Nothing is decided by it.

use crate::{DropReason, Source, bundles};
use bytes::Bytes;
use sundog_types::{Pubkey, Signature, Slot};

/// Marks that wait to be taken: a second of a flood. Further ones are not made.
pub const MARKS_MAX: usize = 65_536;

/// Something that happened to a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// RPC handed it in.
    Submitted,
    /// It came from outside.
    Received(Source),
    /// It was sent to this leader.
    Forwarded(Pubkey),
    /// It waits for a block of this node.
    Held,
    /// It went into this node's block.
    Executed(Slot),
    /// The bank did not let it into that block, for this reason.
    Rejected(Box<str>),
    /// Gulf Stream let it go.
    Dropped(DropReason),
}

/// A step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    tag: u64,
    /// The whole signature, kept only for a step that ends the transaction's way.
    lost: Option<Box<Signature>>,
    is_expiry: bool,
    pub unix_ms: u64,
    pub step: Step,
}

impl Step {
    /// Whether the node gave up on a transaction, other than as a copy or in favor of other leaders.
    const fn is_loss(&self) -> bool {
        match self {
            Self::Dropped(why) => !matches!(
                why,
                DropReason::Duplicate | DropReason::Stale | DropReason::NotLeadingSoon
            ),
            step => matches!(step, Self::Rejected(_)),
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

/// Eight bytes that stand for a signature. A copy with a damaged byte has others.
fn tag(signature: &Signature) -> u64 {
    signature.as_ref().as_chunks().0.iter().fold(0, |tag: u64, word| {
        tag.wrapping_mul(31).wrapping_add(u64::from_le_bytes(*word))
    })
}

/// The marks that were made since they were last taken.
#[derive(Default)]
pub struct Trail {
    /// The time that new marks get. The node sets it.
    pub unix_ms: u64,
    marks: Vec<Mark>,
}

impl Trail {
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
        if let Some(signature) = signature.filter(|_| self.marks.len() < MARKS_MAX) {
            let lost = step.is_loss().then(|| Box::new(signature));
            self.marks.push(Mark {
                tag: tag(&signature),
                lost,
                is_expiry,
                unix_ms: self.unix_ms,
                step,
            });
        }
    }

    /// Notes a step of each transaction in a bundle's message, and returns their number.
    pub fn mark_bundle(&mut self, message: &Bytes, step: &Step) -> usize {
        let signatures = bundles::signatures_in(message);
        for signature in &signatures {
            self.mark(*signature, step.clone());
        }
        signatures.len()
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
    fn a_mark_is_an_expiry_by_its_cause_and_not_by_its_words() {
        let (mut trail, signature) = (Trail::default(), Signature::default());
        trail.mark(signature, Step::Dropped(DropReason::Expired));
        trail.mark_expiry(signature, Step::Rejected("too old".into()));
        trail.mark(signature, Step::Dropped(DropReason::Stale));
        trail.mark(signature, Step::Rejected("Blockhash not found".into()));
        assert_eq!(
            Vec::from_iter(trail.take().iter().map(Mark::is_expiry)),
            [true, true, false, false]
        );
    }

    #[test]
    fn a_full_trail_makes_no_marks_until_they_are_taken() {
        let (mut trail, signature) = (Trail::default(), Signature::from([1; 64]));
        (0..=MARKS_MAX).for_each(|_| trail.mark(signature, Step::Held));
        assert_eq!(trail.take().len(), MARKS_MAX);
        trail.mark(signature, Step::Held);
        assert!(matches!(&trail.take()[..], [mark] if mark.is_of(&signature) && !mark.is_of(&[2; 64].into())));
    }
}
