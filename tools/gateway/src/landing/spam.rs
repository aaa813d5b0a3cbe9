//! The `strangers` fault: somebody else's transactions show up in an app's blocks and account histories.

use super::{
    FINALITY_WAIT_BLOCKS, confirm,
    stranger::{FUNDS_LAMPORTS, Manner},
};
use crate::{Commitment, call::Call, fault::HISTORY, shared::Shared};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use std::sync::Arc;
use sundog_types::Pubkey;

/// More than the stranger ever has.
const UNCOVERED_LAMPORTS: u64 = 5 * FUNDS_LAMPORTS;

/// The most accounts of one request whose histories the stranger appears in. They fit into one transaction.
const ACCOUNTS_MAX: usize = 16;

/// For how many further blocks the spam continues when an app follows blocks, because the app may only sample them.
const STAY_BLOCKS: u32 = 16;

/// Puts the stranger's transactions into these accounts' histories, and waits for that. Returns the last account.
pub(super) fn visit(shared: &Shared, accounts: &[String]) -> Option<String> {
    // Signers come first, and the recipients, whose histories apps watch, come last.
    let keys: Vec<Pubkey> = accounts
        .iter()
        .rev()
        .filter_map(|key| key.parse().ok())
        .take(ACCOUNTS_MAX)
        .collect();
    let last = keys.first()?.to_string();
    for signature in spam(shared, &keys)? {
        if !confirm(&shared.pool, &shared.clock, &signature) {
            break;
        }
    }
    Some(last)
}

/// The same for the account that a read or a subscription is about. If it has none, they go to an unrelated one.
pub(super) fn visit_reader(shared: &Arc<Shared>, call: &Call) -> Option<String> {
    let mut subjects = call
        .subjects()
        .into_iter()
        .chain(call.param(0)["mentionsAccountOrProgram"].as_str());
    if let Some(account) = subjects.find(|subject| subject.parse::<Pubkey>().is_ok()) {
        let account = visit(shared, &[account.to_owned()])?;
        if call.method == HISTORY && call.commitment() == Commitment::Finalized {
            // Otherwise only an instant chain would list them.
            let slot = shared.pool.ledger_slot(shared.pool.primary, Commitment::Confirmed);
            let is_listed = || shared.pool.ledger_slot(shared.pool.primary, Commitment::Finalized) >= slot;
            shared.clock.wait_until(FINALITY_WAIT_BLOCKS, is_listed);
        }
        return Some(account);
    }

    let shared = Arc::clone(shared);
    let unrelated = Keypair::new().pubkey();
    let account = visit(&shared, &[unrelated.to_string()])?;
    let end_height = shared.clock.deadline(STAY_BLOCKS);
    tokio::task::spawn_blocking(move || {
        while !shared.clock.has_reached(end_height) && spam(&shared, &[unrelated]).is_some() {
            shared.clock.wait_until(1, || false);
        }
    });
    Some(account)
}

/// Sends these accounts dust in every version that the chain allows, and a transfer that fails. None of it moves a lamport.
fn spam(
    Shared {
        stranger,
        pool,
        clock,
        market,
        ..
    }: &Shared,
    accounts: &[Pubkey],
) -> Option<Vec<String>> {
    let address = stranger.funded(pool, clock)?;
    let mut signatures = Vec::new();
    let sends = [
        (0, Manner::Version0),
        (0, Manner::Version1),
        (UNCOVERED_LAMPORTS, Manner::Legacy),
        (0, Manner::Legacy),
    ];
    for (lamports, manner) in sends {
        let transfers = accounts
            .iter()
            .map(|account| transfer(&address, account, lamports))
            .collect();
        signatures.extend(stranger.send(pool, market, transfers, manner));
    }
    (!signatures.is_empty()).then_some(signatures)
}
