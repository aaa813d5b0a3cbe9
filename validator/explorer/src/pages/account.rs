//! One address: its account at each commitment, and its transactions.

use super::row::{PAGE_ROWS, Row, RowBlock};
use crate::forks::Forks;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use solana_account::{Account, AccountSharedData, ReadableAccount as _};
use sundog_backend::{BankFacts, view::bank_at};
use sundog_ledger::{LedgerError, Page};
use sundog_node::View;
use sundog_rpc::{BankView, Commitment, decode};
use sundog_types::{Hash, Pubkey, Signature};

/// The most bytes of an account's data that are parsed and sent. The hash covers all of them.
const DATA_BYTES_MAX: usize = 128 << 10;

/// The account at all three commitments. They usually agree, so each distinct state is sent once, in `states`, and each
/// entry of `levels` has the index of its state.
pub(super) fn describe(view: &View, address: &Pubkey) -> Value {
    let mut seen = Vec::new();
    let mut states = Vec::new();
    let mut levels = Vec::new();
    for commitment in Commitment::ALL {
        let bank = BankFacts::numbered(bank_at(view, commitment));
        let account = bank.account(address);
        let program_data = account.as_ref().and_then(|account| program_data(&bank, address, account));
        let found = (account, program_data);

        let index = seen.iter().position(|earlier| *earlier == found).unwrap_or(seen.len());
        if index == seen.len() {
            let (account, program_data) = &found;
            let mut described = account.as_ref().map_or(Value::Null, |account| state(&bank, address, account));
            if let Some((data_address, data_account)) = program_data {
                // The hash is enough to show an upgrade, so leave out the code itself.
                described["program_data"] = state(&bank, data_address, data_account);
                described["program_data"]["data"] = Value::Null;
            }
            states.push(described);
            seen.push(found);
        }
        levels.push(json!({"slot": bank.slot().get(), "state": index}));
    }

    json!({
        "address": address.to_string(),
        "levels": levels,
        "states": states,
        "reads_latest": view.confirmed.cheats().reads_latest(),
        "idl": null,
    })
}

/// The account with an upgradeable program's code, which is all that an upgrade changes.
fn program_data(
    bank: &BankFacts,
    address: &Pubkey,
    account: &AccountSharedData,
) -> Option<(Pubkey, AccountSharedData)> {
    if !account.executable() || *account.owner() != solana_sdk_ids::bpf_loader_upgradeable::ID {
        return None;
    }
    let address = decode::account(bank, address, account)?["fields"]["programData"].as_str()?.parse().ok()?;
    Some((address, bank.account(&address)?))
}

fn state(bank: &BankFacts, address: &Pubkey, account: &AccountSharedData) -> Value {
    let data = account.data();
    let head = &data[..data.len().min(DATA_BYTES_MAX)];
    let shortened = Account { data: head.to_vec(), owner: *account.owner(), ..Account::default() };
    json!({
        "lamports": account.lamports(),
        "owner": account.owner().to_string(),
        "executable": account.executable(),
        "space": data.len(),
        "data_hash": Hash::new_from_array(Sha256::digest(data).into()).to_string(),
        "data": STANDARD.encode(head),
        "decoded": decode::account(bank, address, &shortened.into()),
    })
}

/// A page of the transactions that name an address, newest first.
pub(super) fn history(
    forks: &Forks<'_>,
    address: &Pubkey,
    before: Option<Signature>,
    commitment: Commitment,
) -> Result<Value, LedgerError> {
    let is_listed = |slot| {
        slot >= forks.timeline.first_slot()
            && forks.standing(slot).is_ok_and(|standing| standing.is_listed_at(commitment))
    };

    // One extra record tells whether there is another page.
    let page = Page { before, until: None, limit: PAGE_ROWS + 1 };
    let records = forks.ledger.signatures_for_address(address, &page, &is_listed)?;

    let mut rows = Vec::new();
    for record in records.iter().take(PAGE_ROWS) {
        let Some(executed) = forks.ledger.transaction_at(record.slot, record.index)? else { continue };
        let standing = forks.standing(record.slot)?;
        let block =
            RowBlock { number: forks.number(record.slot), standing, time: record.block_time.unwrap_or_default() };
        rows.push(Row::new(block, record.index, &executed, Some(address)));
    }
    Ok(json!({"rows": rows, "has_older": records.len() > PAGE_ROWS}))
}
