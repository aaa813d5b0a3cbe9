//! The accounts that belong to an address: a wallet's tokens, a mint's holders, or a program's accounts.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use solana_account::{AccountSharedData, ReadableAccount as _};
use spl_token_2022_interface::{extension::StateWithExtensions, state::Account};
use std::cmp::Reverse;
use sundog_cheats::token::{TOKEN, TOKEN_2022};
use sundog_reports::queries::pages::{HoldingsPage, OwnedAccount, TokenAccount};
use sundog_rpc::{BankView, Expired, decode};
use sundog_types::{Pubkey, compact::CompactSort};

/// The most accounts of one program that a request reads. Beyond that, the answer says that it is partial.
const SCAN_MAX: usize = 20_000;
/// The most accounts that are listed.
const LISTED_MAX: usize = 50;
/// The length of Anchor's discriminator, by which an IDL tells an account's type.
const HEAD_BYTES: usize = 8;

/// For a program, lists the first accounts that it owns. For a wallet or a mint, lists its largest token accounts.
pub(super) fn describe(bank: &dyn BankView, address: &Pubkey) -> Result<HoldingsPage, Expired> {
    if bank.account(address)?.is_some_and(|account| account.executable()) {
        program_accounts(bank, address)
    } else {
        token_accounts(bank, address)
    }
}

/// Visits a program's accounts. Returns whether some were left out.
fn scan(
    bank: &dyn BankView,
    program: &Pubkey,
    mut visit: impl FnMut(&Pubkey, &AccountSharedData),
) -> Result<bool, Expired> {
    let mut count = 0;
    bank.accounts_of(program, &mut |address, account| {
        count += 1;
        if count <= SCAN_MAX && account.lamports() > 0 {
            visit(address, account);
        }
        count <= SCAN_MAX
    })?;
    Ok(count > SCAN_MAX)
}

fn program_accounts(bank: &dyn BankView, program: &Pubkey) -> Result<HoldingsPage, Expired> {
    let mut owned = Vec::new();
    let mut count = 0;
    let is_partial = scan(bank, program, |address, account| {
        count += 1;
        if owned.len() < LISTED_MAX {
            let data = account.data();
            owned.push(OwnedAccount {
                address: address.to_string(),
                owner: program.to_string(),
                lamports: account.lamports(),
                space: data.len(),
                data: STANDARD.encode(&data[..data.len().min(HEAD_BYTES)]),
                decoded: None,
            });
        }
    })?;
    Ok(HoldingsPage {
        owned: Some(owned),
        token_accounts: None,
        count,
        is_partial,
    })
}

fn token_accounts(bank: &dyn BankView, wallet_or_mint: &Pubkey) -> Result<HoldingsPage, Expired> {
    let mut found = Vec::new();
    let mut is_partial = false;
    for program in [TOKEN, TOKEN_2022] {
        is_partial |= scan(bank, &program, |address, account| {
            if let Ok(StateWithExtensions { base: token, .. }) = StateWithExtensions::<Account>::unpack(account.data())
                && (token.owner == *wallet_or_mint || token.mint == *wallet_or_mint)
            {
                found.push((Reverse(token.amount), *address, token.owner, token.mint));
            }
        })?;
    }

    found.compact_sort();
    let mut listed = Vec::new();
    for (Reverse(amount), address, owner, mint) in found.iter().take(LISTED_MAX) {
        listed.push(TokenAccount {
            address: address.to_string(),
            owner: owner.to_string(),
            mint: mint.to_string(),
            amount: *amount,
            tokens: decode::token_amount(bank, &bank.account(address)?.unwrap_or_default())?,
        });
    }
    Ok(HoldingsPage {
        owned: None,
        token_accounts: Some(listed),
        count: found.len(),
        is_partial,
    })
}
