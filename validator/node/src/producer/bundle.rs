//! Decides whether an executed bundle goes into our block (protocol/gulfstream.md#execution).
//!
//! A bundle is a batch of its own, and so becomes one entry. The recorder takes or refuses an entry whole, which keeps a
//! bundle atomic at the end of a slot under either consensus protocol.

use super::ports::ExecutedBatch;
use crate::fee_payer::fee_payer_problem;
use solana_transaction_error::TransactionError;
use sundog_gulfstream::bundles::{Auction, Candidate};
use sundog_runtime::Bank;
use sundog_runtime::bank::bundle::{self, Failure, TIP_LAMPORTS_MIN};
use sundog_types::{Pubkey, RpcSlot};

/// A bundle that succeeded, and waits for its entry.
pub(super) struct ExecutedBundle {
    pub(super) candidate: Candidate,
    pub(super) written: Vec<Pubkey>,
}

/// Returns the bundle if it is to be recorded. Otherwise the auction gets it back, or reports its failure.
pub(super) fn settle(mut candidate: Candidate, batch: &ExecutedBatch, auction: &mut Auction) -> Option<ExecutedBundle> {
    let slot = batch.bank.slot();
    // The bundle exceeded this block's cost limits, and a part of it must not land alone.
    if !batch.left.is_empty() {
        auction.requeue(candidate, slot.next());
        return None;
    }

    let may_be_behind = candidate.is_early_in(slot);
    let success = match bundle::outcome(&batch.bank, &batch.executed) {
        Ok(success) => success,
        Err(failure) if may_be_behind && failure.error == TransactionError::BlockhashNotFound => {
            auction.requeue(candidate, slot.next());
            return None;
        }
        Err(failure) => {
            report(&candidate, batch, &failure, auction);
            return None;
        }
    };

    // The bid is only the sender's claim. A bundle that pays less must compete with what it does pay.
    let paid = success.tip_lamports;
    if paid >= candidate.bid.tip_lamports {
        return Some(ExecutedBundle {
            candidate,
            written: success.written,
        });
    }
    if paid < TIP_LAMPORTS_MIN {
        let slot = rpc_slot(&batch.bank);
        let reason = format!("it tipped {paid} lamports in slot {slot}, and the minimum is {TIP_LAMPORTS_MIN}");
        auction.reject(&candidate, reason, &[]);
    } else {
        candidate.bid.tip_lamports = paid;
        auction.requeue(candidate, slot);
    }
    None
}

fn report(candidate: &Candidate, batch: &ExecutedBatch, failure: &Failure, auction: &mut Auction) {
    // A bundle is offered until it is confirmed, so it may be in an ancestor of our block. That fork can still lose.
    let bank = &batch.bank;
    let has_landed = candidate
        .transactions
        .iter()
        .all(|transaction| bank.signature_status(&transaction.signature()).is_some());
    if has_landed {
        return;
    }

    // The bank has the right balances only for the first transaction.
    let detailed = if failure.index == 0
        && let Some(first) = candidate.transactions.first()
    {
        fee_payer_problem(bank, first.transaction(), &failure.error)
    } else {
        None
    };
    let error = detailed.unwrap_or_else(|| failure.error.to_string());
    let reason = format!(
        "transaction {} failed in slot {}: {error}",
        failure.index + 1,
        rpc_slot(bank)
    );

    let blockhash = candidate.transactions[failure.index]
        .transaction()
        .message
        .recent_blockhash();
    if failure.error == TransactionError::BlockhashNotFound && bank.last_valid_block_height(blockhash).is_none() {
        auction.reject_for_blockhash(candidate, reason);
    } else {
        auction.reject(candidate, reason, &failure.accounts);
    }
}

/// The bank's slot as RPC clients see it, because the reason for a rejection goes to the app that sent the bundle.
fn rpc_slot(bank: &Bank) -> RpcSlot {
    let timeline = bank.cheats().timeline().cloned().unwrap_or_default();
    timeline.rpc_slot(bank.slot())
}
