//! Cheatcodes, with the names and shapes of Surfpool's methods (guides/cheatcodes.md).

pub(super) mod address_history;
pub(super) mod clone;
mod export;
pub(crate) mod fork;
pub(super) mod idls;
pub(super) mod profiles;
pub(super) mod signatures;
pub(super) mod source;

pub(super) use export::export_snapshot;

use super::{clock, with_context};
use crate::{Chain, Commitment, RpcError, cheater::Cheater, params::Params};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_account::ReadableAccount as _;
use sundog_cheats::{AccountChange, Cheat, Destination, TokenChange, token};
use sundog_types::{Pubkey, Slot};

/// How the names of these methods begin.
pub(crate) const PREFIX: &str = "surfnet_";
/// The Surfpool release whose responses these match.
pub(super) const SURFNET_VERSION: &str = "1.5.0";
/// The most accounts that one `resetAccount` removes.
const RESETS_MAX: usize = 100_000;
/// The block height at which every node of a new cluster has voted.
const STARTED_HEIGHT: u64 = 2;

fn cheater(chain: &dyn Chain) -> Result<&dyn Cheater, RpcError> {
    let hint = "Method not found: cheatcodes need a chain created with `sundog localnet --cheatcodes --reset`";
    chain.cheater().ok_or_else(|| RpcError::new(crate::error::METHOD_NOT_FOUND, hint))
}

fn address(text: &str) -> Result<Pubkey, RpcError> {
    text.parse().map_err(|_| {
        let quoted: String = text.chars().take(64).collect();
        RpcError::invalid_params(format!("Invalid pubkey '{quoted}'"))
    })
}

fn take_address(params: &mut Params, index: usize) -> Result<Pubkey, RpcError> {
    address(&params.take::<String>(index)?)
}

fn optional_address(text: Option<String>) -> Result<Option<Pubkey>, RpcError> {
    text.as_deref().map(address).transpose()
}

/// An optional authority, which the string "null" clears.
fn clearable(text: Option<String>) -> Result<Option<Option<Pubkey>>, RpcError> {
    text.map(|text| optional_address(Some(text).filter(|text| text != "null"))).transpose()
}

fn hex(text: &str) -> Result<Vec<u8>, RpcError> {
    sundog_cheats::from_hex(text).map_err(|why| RpcError::invalid_params(format!("Invalid hex data provided: {why}")))
}

/// Applies cheats on top of a fork's copies of the accounts that they change in part.
fn apply(chain: &dyn Chain, needed: &[Pubkey], cheats: Vec<Cheat>) -> Result<Value, RpcError> {
    let cheater = cheater(chain)?;
    fork::import_missing(cheater, needed, Commitment::Confirmed)?;
    cheater.apply(cheats)?;
    with_context(chain, chain.bank(Commitment::Finalized).slot().get(), Value::Null)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AccountUpdate {
    lamports: Option<u64>,
    data: Option<String>,
    owner: Option<String>,
    executable: Option<bool>,
    rent_epoch: Option<u64>,
}

/// `surfnet_setAccount`
pub(super) fn set_account(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(2, 2)?;
    let address = take_address(&mut params, 0)?;
    let AccountUpdate { lamports, data, owner, executable, rent_epoch } = params.take(1)?;
    let data = data.as_deref().map(hex).transpose()?;
    let change = AccountChange { lamports, data, owner: optional_address(owner)?, executable, rent_epoch };
    let is_whole = lamports == Some(0) || (lamports.is_some() && change.data.is_some() && change.owner.is_some());
    apply(chain, (!is_whole).then_some(address).as_slice(), vec![Cheat::SetAccount { address, change }])
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TokenUpdate {
    amount: Option<u64>,
    state: Option<String>,
    delegate: Option<String>,
    delegated_amount: Option<u64>,
    close_authority: Option<String>,
}

/// `surfnet_setTokenAccount`
pub(super) fn set_token_account(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(3, 4)?;
    let owner = take_address(&mut params, 0)?;
    let mint = take_address(&mut params, 1)?;
    let update: TokenUpdate = params.take(2)?;
    let program = optional_address(params.take(3)?)?.unwrap_or(token::TOKEN);
    let state = |name: String| {
        let number = token::STATES.iter().position(|state| *state == name);
        number
            .map(|number| number as u8)
            .ok_or_else(|| RpcError::invalid_params(format!("Invalid token account state {name}")))
    };
    let change = TokenChange {
        amount: update.amount,
        state: update.state.map(state).transpose()?,
        delegate: clearable(update.delegate)?,
        delegated_amount: update.delegated_amount,
        close_authority: clearable(update.close_authority)?,
    };
    let needed = [mint, token::associated_address(&owner, &mint, &program)];
    apply(chain, &needed, vec![Cheat::SetTokenAccount { owner, mint, program, change }])
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ResetConfig {
    include_owned_accounts: Option<bool>,
}

/// `surfnet_resetAccount`
pub(super) fn reset_account(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    let cheater = cheater(chain)?;
    params.arity(1, 2)?;
    let address = take_address(&mut params, 0)?;
    let mut cheats = vec![Cheat::ResetAccount(address)];
    let includes_owned = params.config::<ResetConfig>(1)?.include_owned_accounts == Some(true);
    if includes_owned {
        chain.bank(Commitment::Processed).accounts_of(&address, &mut |owned, account| {
            cheats.extend((!cheater.is_protected(owned, account.owner())).then_some(Cheat::ResetAccount(*owned)));
            cheats.len() <= RESETS_MAX
        });
    }
    if cheats.len() > RESETS_MAX {
        return Err(RpcError::too_many(RESETS_MAX));
    }
    fork::forget(chain, address, includes_owned)?;
    apply(chain, &[], cheats)
}

/// `surfnet_writeProgram`
pub(super) fn write_program(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(3, 4)?;
    let program = take_address(&mut params, 0)?;
    let bytes = hex(&params.take::<String>(1)?)?;
    let offset = params.take(2)?;
    let authority = optional_address(params.take(3)?)?;
    apply(chain, &[program], vec![Cheat::WriteProgram { program, offset, bytes, authority }])
}

/// `surfnet_setProgramAuthority`
pub(super) fn set_program_authority(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let program = take_address(&mut params, 0)?;
    let authority = optional_address(params.take(1)?)?;
    apply(chain, &[program], vec![Cheat::SetProgramAuthority { program, authority }])
}

#[derive(Deserialize)]
enum Travel {
    /// In milliseconds.
    #[serde(rename = "absoluteTimestamp")]
    Timestamp(u64),
    #[serde(rename = "absoluteSlot")]
    Slot(u64),
    #[serde(rename = "absoluteEpoch")]
    Epoch(u64),
}

/// `surfnet_timeTravel`
pub(super) fn time_travel(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(0, 1)?;
    let now = clock(&*chain.bank(Commitment::Processed)).unwrap_or_default();
    let now_ms = now.unix_timestamp.cast_unsigned().saturating_mul(1_000);
    let (what, target, current, destination) = match params.take(0)? {
        Some(Travel::Timestamp(ms)) => ("timestamp", ms, now_ms, Destination::Timestamp((ms / 1_000).cast_signed())),
        Some(Travel::Slot(slot)) => ("slot", slot, now.slot, Destination::Slot(slot)),
        Some(Travel::Epoch(epoch)) => ("epoch", epoch, now.epoch, Destination::Epoch(epoch)),
        None => ("slot", now.slot, now.slot, Destination::Slot(now.slot)),
    };
    if target < current {
        let why = format!("Cannot travel to past {what}: target={target}, current={current}");
        return Err(RpcError::internal("Internal error").with_data(json!(why)));
    }
    change_clock(chain, Cheat::TimeTravel(destination))
}

/// `surfnet_pauseClock`
pub(super) fn pause_clock(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    change_clock(chain, Cheat::PauseClock)
}

/// `surfnet_resumeClock`
pub(super) fn resume_clock(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    change_clock(chain, Cheat::ResumeClock)
}

/// Responds like `getEpochInfo`, with the slot that the Clock sysvar had when the cheat took effect.
fn change_clock(chain: &dyn Chain, cheat: Cheat) -> Result<Value, RpcError> {
    let slot: Slot = cheater(chain)?.apply(vec![cheat])?;
    let bank = chain.bank(Commitment::Finalized);
    let leaders = chain.leaders();
    let (epoch, index) = leaders.epoch_schedule().get_epoch_and_slot_index(slot.get());
    Ok(json!({
        "absoluteSlot": slot.get(),
        "blockHeight": bank.block_height(),
        "epoch": epoch,
        "slotIndex": index,
        "slotsInEpoch": leaders.epoch_schedule().get_slots_in_epoch(epoch),
        "transactionCount": bank.transaction_count(),
    }))
}

/// `surfnet_getSurfnetInfo`. Anchor waits until no runbook is unfinished, so the start of the cluster counts as one.
pub(super) fn get_surfnet_info(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(0, 0)?;
    let bank = chain.bank(Commitment::Confirmed);
    let startup = json!({"runbookId": "startup", "startedAt": 0, "completedAt": null, "errors": null});
    let unfinished = (bank.block_height() < STARTED_HEIGHT).then_some(startup);
    with_context(chain, bank.slot().get(), json!({ "runbookExecutions": unfinished.as_slice() }))
}
