//! An account at each commitment.

use crate::{BankFacts, view::bank_at};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use sha2::{Digest as _, Sha256};
use solana_account::{Account, AccountSharedData, ReadableAccount as _};
use sundog_cheats::program::data_address;
use sundog_node::View;
use sundog_reports::queries::pages::{AccountPage, AccountState, Level};
use sundog_rpc::{BankView, Commitment, Expired, decode};
use sundog_types::{Hash, Pubkey, RpcSlot};

/// The most bytes of an account's data that are parsed and sent. The hash covers all of them.
const DATA_BYTES_MAX: usize = 128 << 10;

/// The account at all three commitments.
pub(super) fn describe(view: &View, address: &Pubkey, may_import: bool) -> Result<AccountPage, Expired> {
    let mut seen = Vec::new();
    let mut states = Vec::new();
    let mut levels = Vec::new();
    for commitment in Commitment::ALL {
        let bank = BankFacts::numbered(bank_at(view, commitment));
        let account = bank.account(address)?;
        let (program_data, tokens) = match &account {
            // Interest or a new multiplier changes the amount of an account that is otherwise the same.
            Some(account) => (program_data(&bank, account)?, decode::token_amount(&bank, account)?),
            None => (None, None),
        };
        let found = (account, program_data, tokens);

        let index = seen.iter().position(|earlier| *earlier == found).unwrap_or(seen.len());
        if index == seen.len() {
            let (account, program_data, tokens) = &found;
            // The hash is enough to show an upgrade, so leave out the code itself.
            let code = program_data.as_ref().map(|(address, code)| state(&bank, address, code));
            let code = code.transpose()?.map(|code| AccountState { data: None, ..code });
            let own = account
                .as_ref()
                .map(|account| state(&bank, address, account))
                .transpose()?;
            states.push(own.map(|own| AccountState {
                program_data: code.map(Box::new),
                tokens: tokens.clone(),
                ..own
            }));
            seen.push(found);
        }
        levels.push(Level {
            slot: RpcSlot::new(bank.slot().get()),
            state: index,
        });
    }

    Ok(AccountPage {
        address: address.to_string(),
        levels,
        states,
        reads_latest: view.confirmed.cheats().reads_latest(),
        may_import,
        idl: None,
    })
}

/// The account with an upgradeable program's code, which is all that an upgrade changes.
fn program_data(bank: &BankFacts, account: &AccountSharedData) -> Result<Option<(Pubkey, AccountSharedData)>, Expired> {
    let Some(address) = data_address(account).filter(|_| account.executable()) else {
        return Ok(None);
    };
    Ok(bank.account(&address)?.map(|data| (address, data)))
}

fn state(bank: &BankFacts, address: &Pubkey, account: &AccountSharedData) -> Result<AccountState, Expired> {
    let data = account.data();
    let head = &data[..data.len().min(DATA_BYTES_MAX)];
    let shortened = Account {
        data: head.to_vec(),
        owner: *account.owner(),
        ..Account::default()
    };
    Ok(AccountState {
        lamports: account.lamports(),
        owner: account.owner().to_string(),
        executable: account.executable(),
        space: data.len(),
        data_hash: Hash::new_from_array(Sha256::digest(data).into()).to_string(),
        data: Some(STANDARD.encode(head)),
        tokens: None,
        program_data: None,
        decoded: decode::account(bank, address, &shortened.into())?,
    })
}
