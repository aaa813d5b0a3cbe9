//! The circulating supply: everything except stake accounts whose lockup is in force.

use super::{clock, write_with_context};
use crate::{
    chain::{BankView, Chain},
    commitment::Commitment,
    error::{Expired, RpcError},
    params::Params,
    text::Writer,
};
use serde_json::json;
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_clock::Clock;
use solana_rpc_client_types::config::RpcSupplyConfig;
use solana_sdk_ids::stake;
use solana_stake_interface::state::StakeStateV2;
use sundog_types::Pubkey;

/// Whether an account is a stake account with a lockup in force.
pub(super) fn is_locked(account: &AccountSharedData, clock: &Clock) -> bool {
    let lockup = || bincode::deserialize::<StakeStateV2>(account.data()).ok()?.lockup();
    stake::check_id(account.owner()) && lockup().is_some_and(|lockup| lockup.is_in_force(clock, None))
}

/// Adds up the locked accounts, and calls `visit` with each until it returns `false`.
fn locked_lamports(bank: &dyn BankView, mut visit: impl FnMut(&Pubkey) -> bool) -> Result<u64, Expired> {
    let clock = clock(bank)?.unwrap_or_default();
    let mut lamports = 0_u64;
    bank.accounts_of(&stake::ID, &mut |address, account| {
        if !is_locked(account, &clock) {
            return true;
        }
        lamports = lamports.saturating_add(account.lamports());
        visit(address)
    })?;
    Ok(lamports)
}

/// The circulating supply in lamports.
pub(crate) fn circulating_supply(bank: &dyn BankView) -> Result<u64, Expired> {
    Ok(bank.capitalization().saturating_sub(locked_lamports(bank, |_| true)?))
}

/// `getSupply`. Addresses go straight into the response, so the client's memory budget bounds them.
pub(super) fn get_supply(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(0, 1)?;
    let config: RpcSupplyConfig = params.config(0)?;
    let bank = chain.bank(Commitment::of(config.commitment));
    write_with_context(chain, bank.slot().get(), text, |text| {
        text.raw(r#"{"nonCirculatingAccounts":["#)?;
        let mut written = Ok(());
        let mut separator = "";
        let locked = locked_lamports(&*bank, |address| {
            if !config.exclude_non_circulating_accounts_list {
                written = text.raw(&format!(r#"{separator}"{address}""#));
                separator = ",";
            }
            written.is_ok()
        })?;
        written?;
        text.raw("],")?;
        let total = bank.capitalization();
        text.fields(&json!({ "total": total, "circulating": total.saturating_sub(locked), "nonCirculating": locked }))?;
        text.raw("}")
    })
}
