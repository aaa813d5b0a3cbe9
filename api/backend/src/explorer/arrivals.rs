//! Works out what became of each transaction that reached this node, from Gulf Stream's marks and the chain.

use crate::explorer::{forks::Forks, questions::unreadable, trace::expiry};
use std::collections::{HashMap, VecDeque};
use sundog_gulfstream::{DropReason, Mark, Rejection, Source, Step, signature_of};
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_reports::queries::{
    Unanswered,
    arrivals::{ARRIVALS_MAX, Arrival, Arrivals, End, Loss},
    forks::Standing,
};
use sundog_types::{
    Pubkey, Signature, Slot,
    transaction::{decode_whole_transaction, fee_payer},
};

// How well a reason explains a loss. A sender tries several nodes, and most of them only fail to help.
const BLAME_UNEXPLAINED: u8 = 0;
const BLAME_NOT_DELIVERED: u8 = 1;
const BLAME_NO_BLOCK: u8 = 2;
const BLAME_LOST_BLOCK: u8 = 3;
const BLAME_CERTAIN: u8 = 4;

/// The newest `limit` transactions among a node's marks. `has_evicted` says that older marks are gone.
///
/// # Errors
/// If the ledger cannot be read.
pub fn describe(
    marks: &VecDeque<Mark>,
    has_evicted: bool,
    limit: usize,
    ledger: &Ledger,
    view: &View,
) -> Result<Arrivals, Unanswered> {
    let mut order = Vec::new();
    let mut by_transaction = HashMap::<u64, Vec<&Mark>>::new();
    for mark in marks {
        // Steps before a transaction's first packet belong to a bundle, or to an arrival that was evicted.
        if mark.packet().is_some() && !by_transaction.contains_key(&mark.tag()) {
            by_transaction.insert(mark.tag(), Vec::new());
            order.push(mark);
        }
        if let Some(own) = by_transaction.get_mut(&mark.tag()) {
            own.push(mark);
        }
    }

    let newest = &order[order.len().saturating_sub(limit.min(ARRIVALS_MAX))..];
    let is_partial = has_evicted || newest.len() < order.len();
    let mut writer = Writer {
        forks: Forks::new(ledger, view).map_err(unreadable)?,
        words: Vec::new(),
        indexes: HashMap::new(),
    };
    let mut transactions = Vec::with_capacity(newest.len());
    for first in newest {
        transactions.push(writer.arrival(&by_transaction[&first.tag()]).map_err(unreadable)?);
    }

    let first_slot = newest.first().filter(|_| is_partial).map(|first| first.slot.next());
    Ok(Arrivals {
        slot: writer.forks.number(view.clock_slot),
        first_slot: first_slot.map(|slot| writer.forks.number(slot)),
        words: writer.words,
        transactions,
    })
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Word {
    Address(Pubkey),
    Code(&'static str),
}

struct Writer<'a> {
    forks: Forks<'a>,
    words: Vec<String>,
    indexes: HashMap<Word, usize>,
}

/// Why this node did not land a transaction.
#[derive(Clone, Copy)]
struct Cause {
    code: &'static str,
    blame: u8,
    /// The leader that it was forwarded to, if it was not lost here.
    leader: Option<Pubkey>,
    winning_price: Option<u64>,
}

impl Cause {
    const fn new(code: &'static str, blame: u8) -> Self {
        Self {
            code,
            blame,
            leader: None,
            winning_price: None,
        }
    }
}

impl Writer<'_> {
    /// `marks` are those of one transaction, and start with its first packet.
    fn arrival(&mut self, marks: &[&Mark]) -> Result<Arrival, LedgerError> {
        let is_forwarded = |mark: &Mark| matches!(mark.step, Step::Received(source) if source.is_forwarded());
        let from_client = marks.iter().find(|mark| mark.packet().is_some() && !is_forwarded(mark));
        let origin = from_client.unwrap_or(&marks[0]);
        let packet = origin.packet().expect("an arrival has its packet");

        let sender = match origin.step {
            Step::Received(
                Source::Client(Some(identity)) | Source::Staked { identity, .. } | Source::Forwarded(identity),
            ) => Word::Address(identity),
            Step::Received(_) => Word::Code("udp"),
            _ => Word::Code("rpc"),
        };
        Ok(Arrival {
            id: origin.tag(),
            slot: self.forks.number(marks[0].slot),
            sender: self.index_of(sender),
            payer: self.index_of(fee_payer(packet).map_or(Word::Code("unknown"), Word::Address)),
            is_forwarded: from_client.is_none(),
            end: self.end(packet, marks)?,
        })
    }

    fn end(&mut self, packet: &[u8], marks: &[&Mark]) -> Result<End, LedgerError> {
        if let Some(signature) = signature_of(packet)
            && let Some(slot) = self.confirmed_slot(&signature)?
        {
            return Ok(End::Landed(self.forks.number(slot)));
        }

        let mut is_queued = false;
        let mut is_retried = false;
        let mut cause = Cause::new("expired", BLAME_UNEXPLAINED);
        for mark in marks {
            match mark.step {
                Step::Submitted => is_retried = true,
                Step::Held => is_queued = true,
                Step::Executed(slot) => is_queued = self.forks.standing(slot)? != Standing::RolledBack,
                Step::Dropped(DropReason::Duplicate) => {}
                // RPC keeps retrying through whatever happens to one copy in the queue.
                Step::Rejected(..)
                | Step::Dropped(DropReason::NotLeadingSoon | DropReason::Stale | DropReason::Outbid) => {
                    is_queued = false
                }
                Step::Dropped(_) => {
                    is_queued = false;
                    is_retried = false;
                }
                Step::Received(_) | Step::Forwarded(_) | Step::Outbid(_) => {}
            }
            // Among equals, the first counts, unless it was only queued then.
            if let Some(later) = cause_in(&mark.step)
                && (later.blame > cause.blame || (later.blame == cause.blame && cause.code == "expired"))
            {
                cause = later;
            }
        }

        let view = self.forks.view;
        let is_expired = decode_whole_transaction(packet)
            .is_ok_and(|decoded| expiry::is_past(&decoded.transaction, marks[0].slot, view));
        // Without a cause, it is still being verified.
        if !is_expired && (is_queued || is_retried || cause.blame == BLAME_UNEXPLAINED) {
            return Ok(End::Waiting);
        }

        let loss = Loss {
            reason: self.index_of(Word::Code(cause.code)),
            leader: self.index_of(Word::Address(cause.leader.unwrap_or(view.identity))),
            blame: cause.blame,
            winning_price: cause.winning_price,
        };
        Ok(if is_expired {
            End::Expired(loss)
        } else {
            End::Left(loss)
        })
    }

    fn confirmed_slot(&self, signature: &Signature) -> Result<Option<Slot>, LedgerError> {
        if let Some((slot, _)) = self.forks.view.confirmed.signature_status(signature) {
            return Ok(Some(Slot::new(slot)));
        }
        for (slot, _) in self.forks.ledger.positions(signature)? {
            if self.forks.standing(slot)? >= Standing::Confirmed {
                return Ok(Some(slot));
            }
        }
        Ok(None)
    }

    fn index_of(&mut self, word: Word) -> usize {
        *self.indexes.entry(word).or_insert_with(|| {
            self.words.push(match word {
                Word::Address(address) => address.to_string(),
                Word::Code(code) => code.to_owned(),
            });
            self.words.len() - 1
        })
    }
}

/// What a step would say about a loss, if nothing else happened to the transaction.
fn cause_in(step: &Step) -> Option<Cause> {
    Some(match step {
        Step::Submitted | Step::Received(_) | Step::Dropped(DropReason::Duplicate) => return None,
        Step::Forwarded(leader) => Cause {
            leader: Some(*leader),
            ..Cause::new("not_delivered", BLAME_NOT_DELIVERED)
        },
        Step::Dropped(DropReason::Expired) => Cause::new("expired", BLAME_UNEXPLAINED),
        Step::Held | Step::Rejected(Rejection::Blockhash, _) => Cause::new("expired", BLAME_NO_BLOCK),
        Step::Dropped(why @ (DropReason::NotLeadingSoon | DropReason::Stale)) => Cause::new(why.name(), BLAME_NO_BLOCK),
        Step::Executed(_) => Cause::new("abandoned_block", BLAME_LOST_BLOCK),
        Step::Outbid(outbid) => Cause {
            winning_price: Some(outbid.winning_price),
            ..Cause::new("outbid", BLAME_LOST_BLOCK)
        },
        Step::Dropped(DropReason::Outbid) => Cause::new("outbid", BLAME_LOST_BLOCK),
        Step::Rejected(Rejection::FeePayer, _) => Cause::new("fee_payer", BLAME_CERTAIN),
        Step::Rejected(Rejection::Invalid, _) => Cause::new("invalid", BLAME_CERTAIN),
        Step::Dropped(why) => Cause::new(why.name(), BLAME_CERTAIN),
    })
}
