//! The rules for responses that show blocks and transactions.
//!
//! A node may lack the blocks below its first available one, and those above what it has promised. It must have all
//! blocks in between, whole.

use super::{Context, Rule, Verdict, broken};
use crate::answer::{BlockFacts, CLEANED_UP, Landing, Refusal, Status};
use std::{fmt::Debug, ops::RangeInclusive};
use sundog_rpc::Commitment;
use sundog_types::{Pubkey, Signature};

// Agave's error codes, repeated here so that a wrong constant in the RPC does not pass.
const NOT_AVAILABLE: i64 = -32_004;
const SKIPPED: i64 = -32_007;
const TRANSACTION_NOT_FOUND: i64 = -32_020;

/// A blockhash is valid for at least this many slots. Until then its transactions are in every node's status cache, even
/// in that of a node which has just started from a snapshot.
const VALID_SLOTS: u64 = 150;

impl Context<'_> {
    const fn is_purged(&self, slot: u64) -> bool {
        slot < self.first_available
    }

    /// Whether the node must have this block of the kept fork.
    const fn owes(&self, slot: u64) -> bool {
        !self.is_purged(slot) && self.promised.includes(self.commitment, slot)
    }

    /// A status must be at least as certain as what the node has promised for its slot.
    fn judge_commitment(&self, signature: &Signature, slot: u64, reported: Option<Commitment>) -> Verdict {
        for promised in [Commitment::Finalized, Commitment::Confirmed] {
            if self.promised.includes(promised, slot) && reported < Some(promised) {
                let detail = format!("{signature} is {reported:?}, but its slot {slot} had been {promised:?}");
                return broken(Rule::Confirmed, detail);
            }
        }
        Ok(())
    }
}

pub(super) fn block(context: &Context<'_>, slot: u64, facts: &BlockFacts) -> Verdict {
    let Some(kept) = context.kept.blocks.get(&slot) else {
        return broken(Rule::Confirmed, format!("the cluster did not keep slot {slot}"));
    };

    let expected = &kept.facts;
    if facts.transactions.len() != expected.transactions.len() {
        let shown = facts.transactions.len();
        let all = expected.transactions.len();
        return broken(Rule::History, format!("it shows {shown} of {all} transactions"));
    }
    if facts != expected {
        return broken(Rule::History, format!("it shows {facts:?} instead of {expected:?}"));
    }
    Ok(())
}

/// As in Agave, the time of a block on any fork will do.
pub(super) fn block_time(context: &Context<'_>, slot: u64, time: i64) -> Verdict {
    let mut versions = context.model.versions(slot).iter();
    if versions.any(|block| block.facts.time == time) || context.model.may_lack(slot) {
        return Ok(());
    }
    broken(Rule::History, format!("no block of that slot has the time {time}"))
}

pub(super) fn missing_block(context: &Context<'_>, slot: u64, refusal: &Refusal) -> Verdict {
    let exists = context.kept.blocks.contains_key(&slot);
    let (rule, is_right) = match refusal.code {
        CLEANED_UP => (Rule::History, context.is_purged(slot)),
        SKIPPED => (Rule::History, !exists),
        NOT_AVAILABLE => (
            Rule::Confirmed,
            !exists || !context.promised.includes(context.commitment, slot),
        ),
        _ => (Rule::Failure, false),
    };

    if is_right {
        return Ok(());
    }
    let first = context.first_available;
    broken(rule, format!("\"{}\", with blocks from {first} on", refusal.message))
}

/// Whether a call may fail because it names this transaction.
pub(super) fn may_refuse(context: &Context<'_>, signature: &Signature, refusal: &Refusal) -> bool {
    let slot = context.kept.landings.get(signature).map(|landing| landing.slot);
    match refusal.code {
        CLEANED_UP => slot.is_some_and(|slot| context.is_purged(slot)),
        TRANSACTION_NOT_FOUND => !slot.is_some_and(|slot| context.owes(slot)),
        _ => false,
    }
}

pub(super) fn slots(context: &Context<'_>, range: RangeInclusive<u64>, listed: &[u64]) -> Verdict {
    let all = Vec::from_iter(context.kept.blocks.range(range).map(|(slot, _)| *slot));
    has_no_gaps(context, &all, listed, |slot| *slot, false)
}

pub(super) fn transaction(context: &Context<'_>, signature: &Signature, found: Option<Landing>) -> Verdict {
    let expected = context.kept.landings.get(signature).copied();
    let may_be_missing = found.is_none() && !expected.is_some_and(|landing| context.owes(landing.slot));
    if found == expected || may_be_missing {
        return Ok(());
    }
    broken(Rule::History, format!("it shows {found:?} instead of {expected:?}"))
}

/// Checks one status of a response from slot `newest`. The call `searches` the ledger, or only the status cache.
pub(super) fn status(
    context: &Context<'_>,
    newest: u64,
    signature: &Signature,
    searches: bool,
    status: Option<Status>,
) -> Verdict {
    let kept = context.kept.landings.get(signature);
    if let Some(status) = status {
        let matches = |landing: &Landing| {
            landing.signature == *signature && landing.slot == status.slot && landing.is_ok == status.is_ok
        };
        let is_true = if status.commitment == Commitment::Processed {
            let mut versions = context.model.versions(status.slot).iter();
            versions.any(|block| block.landings().any(|(landing, _)| matches(&landing)))
                || context.model.may_lack(status.slot)
        } else {
            kept.is_some_and(matches)
        };
        if !is_true {
            return broken(Rule::History, format!("{signature} is {status:?} instead of {kept:?}"));
        }
    }

    let Some(kept) = kept else { return Ok(()) };
    let is_findable =
        context.kept.signed_at[signature] + VALID_SLOTS > newest || (searches && !context.is_purged(kept.slot));
    if status.is_none() && !is_findable {
        return Ok(());
    }
    context.judge_commitment(signature, kept.slot, status.map(|status| status.commitment))
}

pub(super) fn of_address(
    context: &Context<'_>,
    address: &Pubkey,
    before: Option<&Signature>,
    limit: usize,
    lines: &[(Landing, Commitment)],
) -> Verdict {
    for (landing, commitment) in lines {
        context.judge_commitment(&landing.signature, landing.slot, Some(*commitment))?;
    }

    let transactions = context.kept.blocks.values().flat_map(|block| block.landings());
    let earlier = transactions.take_while(|(landing, _)| Some(&landing.signature) != before);
    let mentioning = earlier.filter(|(_, mentions)| mentions.contains(address));
    let all = Vec::from_iter(mentioning.map(|(landing, _)| landing));

    let listed = Vec::from_iter(lines.iter().rev().map(|(landing, _)| *landing));
    has_no_gaps(context, &all, &listed, |landing| landing.slot, lines.len() == limit)
}

/// `listed` must be a stretch of `all` that leaves out nothing that the node owes, and has all or nothing of each block.
/// Both are oldest first. A list that `is_full` may leave out any older items.
fn has_no_gaps<T: PartialEq + Debug>(
    context: &Context<'_>,
    all: &[T],
    listed: &[T],
    slot_of: fn(&T) -> u64,
    is_full: bool,
) -> Verdict {
    let start = match listed.first() {
        Some(first) => all.iter().position(|item| item == first),
        None => Some(0),
    };
    let Some(start) = start.filter(|start| all[*start..].starts_with(listed)) else {
        return broken(Rule::History, format!("{listed:?} is no stretch of {all:?}"));
    };

    let older = if is_full { &[] } else { &all[..start] };
    let newer = &all[start + listed.len()..];
    let listed_slots = [listed.first(), listed.last()].map(|item| item.map(slot_of));
    let is_missing = |item: &&T| context.owes(slot_of(item)) || listed_slots.contains(&Some(slot_of(item)));

    // A block that is not purged exists on the node if a later one does, whatever the node had promised.
    let skipped = older.iter().find(|item| !context.is_purged(slot_of(item)));
    match skipped.or_else(|| older.iter().chain(newer).find(is_missing)) {
        Some(item) => {
            let first = context.first_available;
            broken(Rule::History, format!("it lacks {item:?}, with blocks from {first} on"))
        }
        None => Ok(()),
    }
}
