//! A trace of what happened to each transaction on this node, to explain why one did not land. No decision depends on it.
//!
//! A *mark* is one entry of that trace. A step *loses* a transaction if the node gives up on it there.

use crate::price::{unit_price, unit_price_to_beat};
use crate::{DropReason, Source, VerifiedTransaction};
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
    /// The bank did not let it into that block. The text gives the reason.
    Rejected(Rejection, Box<str>),
    /// Transactions that pay more took its place.
    Outbid(Box<Outbid>),
    /// Gulf Stream dropped it.
    Dropped(DropReason),
}

/// What kept a transaction out of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// Its blockhash is too old, or unknown on the leader's fork.
    Blockhash,
    /// Its fee payer does not exist, or cannot pay.
    FeePayer,
    /// Anything else.
    Invalid,
}

/// What a transaction paid, and what it should have paid. Both are in micro-lamports per compute unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outbid {
    pub contest: Contest,
    pub price: u64,
    pub winning_price: u64,
}

/// What a transaction competed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contest {
    /// An entry in our queue.
    Queue,
    /// The compute units of our block for this slot.
    Block(Slot),
    /// The compute units that may write one account in that block.
    Account(Slot, Pubkey),
}

/// One entry of a trace: a step of one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// A short hash of the signature.
    tag: u64,
    retained: Retained,
    pub unix_ms: u64,
    /// The slot that the node was in.
    pub slot: Slot,
    pub step: Step,
}

/// What a mark keeps of its transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Retained {
    Nothing,
    /// The step lost the transaction.
    Signature(Box<Signature>),
    /// The transaction arrived. A report decodes the packet when somebody asks.
    Packet(Bytes),
}

impl Step {
    /// Whether the node gave up on a transaction. Duplicates, and transactions left to other leaders, do not count.
    const fn is_loss(&self) -> bool {
        match self {
            Self::Dropped(why) => !matches!(
                why,
                DropReason::Duplicate | DropReason::Stale | DropReason::NotLeadingSoon
            ),
            Self::Rejected(..) => true,
            _ => false,
        }
    }
}

impl Mark {
    /// The transaction's signature, if this step lost it.
    #[must_use]
    pub fn lost(&self) -> Option<&Signature> {
        match &self.retained {
            Retained::Signature(signature) => Some(signature),
            Retained::Nothing | Retained::Packet(_) => None,
        }
    }

    /// The transaction as it arrived, if this step is its arrival outside a bundle.
    #[must_use]
    pub const fn packet(&self) -> Option<&Bytes> {
        match &self.retained {
            Retained::Packet(packet) => Some(packet),
            Retained::Nothing | Retained::Signature(_) => None,
        }
    }

    /// Whether the transaction was lost because its blockhash was too old.
    #[must_use]
    pub const fn is_expiry(&self) -> bool {
        matches!(
            self.step,
            Step::Dropped(DropReason::Expired) | Step::Rejected(Rejection::Blockhash, _)
        )
    }

    /// A number that the marks of one transaction share.
    #[must_use]
    pub const fn tag(&self) -> u64 {
        self.tag
    }

    /// About how much memory it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.packet().map_or(0, Bytes::len)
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
    /// The slot that new marks get.
    pub(crate) slot: Slot,
    marks: Vec<Mark>,
}

impl TransactionTracer {
    /// Notes a step. A transaction without a signature leaves no mark.
    pub fn mark(&mut self, signature: impl Into<Option<Signature>>, step: Step) {
        let Some(signature) = signature.into() else { return };
        let retained = if step.is_loss() {
            Retained::Signature(Box::new(signature))
        } else {
            Retained::Nothing
        };
        self.push(&signature, retained, step);
    }

    /// Notes that a packet has arrived, and keeps it.
    pub fn mark_arrival(&mut self, signature: Option<Signature>, packet: &Bytes, step: Step) {
        if let Some(signature) = signature {
            self.push(&signature, Retained::Packet(packet.clone()), step);
        }
    }

    /// Notes that a transaction lost to others, and would have had to rank above this priority.
    pub fn mark_outbid(&mut self, loser: &VerifiedTransaction, contest: Contest, priority: u64) {
        let Some(signature) = loser.traced_signature() else {
            return;
        };
        let outbid = Outbid {
            contest,
            price: unit_price(loser.transaction()),
            winning_price: unit_price_to_beat(loser.transaction(), priority),
        };
        self.mark(signature, Step::Outbid(Box::new(outbid)));
    }

    fn push(&mut self, signature: &Signature, retained: Retained, step: Step) {
        if self.marks.len() < MARKS_MAX {
            self.marks.push(Mark {
                tag: tag(signature),
                retained,
                unix_ms: self.unix_ms,
                slot: self.slot,
                step,
            });
        }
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
        tracer.mark(signature, Step::Rejected(Rejection::Blockhash, "too old".into()));
        tracer.mark(signature, Step::Dropped(DropReason::Stale));
        tracer.mark(
            signature,
            Step::Rejected(Rejection::Invalid, "Blockhash not found".into()),
        );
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
