//! The `strangers` fault: a third party's transactions show up in an app's blocks and account histories.

use super::{
    FINALITY_WAIT_BLOCKS, confirm,
    third_party::{FUNDS_LAMPORTS, SendMode},
};
use crate::{Commitment, call::Call, fault::HISTORY, shared::Shared};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use std::sync::Arc;
use sundog_types::Pubkey;

/// More than the third party ever has, so that a transfer of it fails.
const UNCOVERED_LAMPORTS: u64 = 5 * FUNDS_LAMPORTS;

/// The most accounts of one request whose histories the third party appears in. They fit into one transaction.
const ACCOUNTS_MAX: usize = 16;

/// For how many further blocks the spam continues when an app follows blocks, because the app may only sample them.
const STAY_BLOCKS: u32 = 16;

/// Puts the third party's transactions into these accounts' histories, and waits for them. Returns the last account.
pub(super) fn spam_accounts(shared: &Shared, accounts: &[String]) -> Option<String> {
    // Signers come first, and the recipients, whose histories apps watch, come last.
    let keys: Vec<Pubkey> = accounts
        .iter()
        .rev()
        .filter_map(|key| key.parse().ok())
        .take(ACCOUNTS_MAX)
        .collect();
    let last = keys.first()?.to_string();

    for signature in send_spam(shared, &keys)? {
        if !confirm(&shared.pool, &shared.clock, &signature) {
            break;
        }
    }
    Some(last)
}

/// Spams the account that a read or a subscription is about, or an unrelated account if the call names none.
pub(super) fn spam_subject_of(shared: &Arc<Shared>, call: &Call) -> Option<String> {
    let mut subjects = call
        .subjects()
        .into_iter()
        .chain(call.param(0)["mentionsAccountOrProgram"].as_str());
    if let Some(account) = subjects.find(|subject| subject.parse::<Pubkey>().is_ok()) {
        let account = spam_accounts(shared, &[account.to_owned()])?;
        if call.method == HISTORY && call.commitment() == Commitment::Finalized {
            // The history lists our transactions only once they are finalized.
            let slot = shared.pool.ledger_slot(shared.pool.primary, Commitment::Confirmed);
            let is_listed = || shared.pool.ledger_slot(shared.pool.primary, Commitment::Finalized) >= slot;
            shared.clock.wait_until(FINALITY_WAIT_BLOCKS, is_listed);
        }
        return Some(account);
    }

    // The app follows whole blocks, so the spam goes on in the background for a while.
    let shared = Arc::clone(shared);
    let unrelated = Keypair::new().pubkey();
    let account = spam_accounts(&shared, &[unrelated.to_string()])?;
    let end_height = shared.clock.deadline(STAY_BLOCKS);
    tokio::task::spawn_blocking(move || {
        while !shared.clock.has_reached(end_height) && send_spam(&shared, &[unrelated]).is_some() {
            shared.clock.sleep_blocks(1);
        }
    });
    Some(account)
}

/// Sends these accounts dust in every transaction version that the chain allows, and a transfer that fails. None of it
/// moves a lamport. Returns the signatures, or `None` if the node accepted nothing.
fn send_spam(shared: &Shared, accounts: &[Pubkey]) -> Option<Vec<String>> {
    let Shared {
        third_party,
        pool,
        clock,
        market,
        ..
    } = shared;
    let address = third_party.funded_address(pool, clock)?;

    let mut signatures = Vec::new();
    let sends = [
        (0, SendMode::Version0),
        (0, SendMode::Version1),
        (UNCOVERED_LAMPORTS, SendMode::Legacy),
        (0, SendMode::Legacy),
    ];
    for (lamports, mode) in sends {
        let transfers = accounts
            .iter()
            .map(|account| transfer(&address, account, lamports))
            .collect();
        signatures.extend(third_party.send(pool, market, transfers, mode));
    }

    if signatures.is_empty() {
        return None;
    }
    Some(signatures)
}
