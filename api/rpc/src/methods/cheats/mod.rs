//! Cheatcodes, with the names and shapes of Surfpool's methods (reference/cheatcodes.md).
//!
//! The faucet signs and pays for each cheat. A write of up to 10 MiB takes effect atomically, and a new account without
//! `lamports` gets the rent-exempt minimum. If the cluster confirms nothing for 10 seconds and 25 slots, the call fails,
//! although its cheat may still land after a recovery. `resetNetwork` hides the blocks before it.

pub(super) mod address_history;
pub(crate) mod batch;
pub(super) mod clone;
pub(super) mod confidential;
pub(crate) mod export;
pub(super) mod idls;
pub(super) mod mint;
pub(super) mod profiles;
pub(crate) mod signatures;
pub(super) mod source;
pub(crate) mod switches;
mod time;

pub(super) use time::{pause_clock, resume_clock, time_travel};

use super::{send::newest, with_context};
use crate::{
    Chain, Commitment, Origin, RpcError,
    cheater::Cheater,
    fork::{Footprint, Selection},
    params::Params,
};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_account::ReadableAccount as _;
use solana_sdk_ids::sysvar;
use sundog_cheats::{AccountChange, Cheat, TokenChange, token};
use sundog_types::Pubkey;

/// How the names of Surfpool's methods begin.
const PREFIX: &str = "surfnet_";
/// The one cheatcode that Surfpool lacks.
const ACTIVATE_FEATURE: &str = "sundog_activateFeature";
/// The most accounts that one `resetAccount` removes.
const RESETS_MAX: usize = 100_000;
/// The block height at which every node of a new cluster has voted.
const STARTED_HEIGHT: u64 = 2;

pub(crate) fn is_cheatcode(method: &str) -> bool {
    method.starts_with(PREFIX) || method == ACTIVATE_FEATURE
}

fn cheater(chain: &dyn Chain) -> Result<&dyn Cheater, RpcError> {
    let hint = "Method not found: cheatcodes need a chain created with `sundog localnet --cheatcodes --reset`, or \
                with `sundog genesis --cheatcodes` and a node that has its --faucet";
    chain
        .cheater()
        .ok_or_else(|| RpcError::new(crate::error::METHOD_NOT_FOUND, hint))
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
    text.map(|text| optional_address(Some(text).filter(|text| text != "null")))
        .transpose()
}

fn hex(text: impl AsRef<[u8]>) -> Result<Vec<u8>, RpcError> {
    sundog_cheats::from_hex(text).map_err(|why| RpcError::invalid_params(format!("Invalid hex data provided: {why}")))
}

/// Fetches the accounts that a cheatcode reads from a fork's source. Only local callers get as far as a cheatcode.
fn fetch(chain: &dyn Chain, read: &[Pubkey]) -> Result<(), RpcError> {
    Footprint::at(Commitment::Confirmed)
        .reading(read.iter().copied())
        .fetch(chain, Origin::Local)
}

/// The same for an account that a cheatcode changes in part. Setting a balance also works without the source.
fn fetch_changed(chain: &dyn Chain, address: Pubkey, sets_balance: bool) -> Result<(), RpcError> {
    if !sets_balance {
        return fetch(chain, &[address]);
    }
    Footprint::at(Commitment::Confirmed)
        .funding([address])
        .fetch(chain, Origin::Local)
}

/// Applies cheats together, and responds once reads show them.
pub(crate) fn apply(chain: &dyn Chain, cheats: Vec<Cheat>) -> Result<Value, RpcError> {
    cheater(chain)?.apply(cheats)?;
    applied(chain)
}

/// The response to a write that has landed.
fn applied(chain: &dyn Chain) -> Result<Value, RpcError> {
    with_context(chain, chain.bank(Commitment::Finalized).slot().get(), Value::Null)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AccountUpdate {
    lamports: Option<u64>,
    data: Option<HexData>,
    owner: Option<String>,
    executable: Option<bool>,
    rent_epoch: Option<serde_json::Number>,
}

/// Hex digits, as a string or as a list of their character codes. Scripts send an empty list for no data.
#[derive(Deserialize)]
#[serde(untagged, expecting = "data must be a string of hex digits")]
enum HexData {
    Text(String),
    Codes(Vec<u8>),
}

impl HexData {
    fn decode(self) -> Result<Vec<u8>, RpcError> {
        match self {
            Self::Text(text) => hex(text),
            Self::Codes(codes) => hex(codes),
        }
    }
}

/// JavaScript rounds the rent epoch of a rent-exempt account up to 2^64 when it reads it, and writes that back.
fn rent_epoch(number: &serde_json::Number) -> Result<u64, RpcError> {
    let rounded = number
        .as_f64()
        .filter(|number| *number == u64::MAX as f64)
        .map(|_| u64::MAX);
    let invalid = || RpcError::invalid_params(format!("Invalid params: invalid rentEpoch {number}, expected u64."));
    number.as_u64().or(rounded).ok_or_else(invalid)
}

/// `surfnet_setAccount`
pub(super) fn set_account(chain: &dyn Chain, mut params: Params) -> Result<Vec<Cheat>, RpcError> {
    cheater(chain)?;
    params.arity(2, 2)?;
    let address = take_address(&mut params, 0)?;
    let update: AccountUpdate = params.take(1)?;
    let change = AccountChange {
        lamports: update.lamports,
        data: update.data.map(HexData::decode).transpose()?,
        owner: optional_address(update.owner)?,
        executable: update.executable,
        rent_epoch: update.rent_epoch.as_ref().map(rent_epoch).transpose()?,
    };
    if let (sysvar::clock::ID, Some(data)) = (address, &change.data) {
        return Ok(time::with_hold(chain, time::set_clock(chain, data)?));
    }
    if !change.is_whole() {
        fetch_changed(chain, address, change.lamports.is_some())?;
    }
    Ok(vec![Cheat::PutAccount { address, change }])
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TokenUpdate {
    amount: Option<u64>,
    state: Option<String>,
    delegate: Option<String>,
    delegated_amount: Option<u64>,
    close_authority: Option<String>,
    confidential: Option<Value>,
}

/// `surfnet_setTokenAccount`
pub(super) fn set_token_account(chain: &dyn Chain, mut params: Params) -> Result<Vec<Cheat>, RpcError> {
    cheater(chain)?;
    params.arity(3, 4)?;
    let owner = take_address(&mut params, 0)?;
    let mint = take_address(&mut params, 1)?;
    let update: TokenUpdate = params.take(2)?;
    if update.confidential.is_some() {
        let why = "Invalid params: `confidential` is not supported; write the account with surfnet_setAccount";
        return Err(RpcError::invalid_params(why));
    }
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
    fetch_changed(
        chain,
        token::associated_address(&owner, &mint, &program),
        change.amount.is_some(),
    )?;
    fetch(chain, &[mint])?;
    Ok(vec![Cheat::SetTokenAccount {
        owner,
        mint,
        program,
        change,
    }])
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ResetConfig {
    include_owned_accounts: Option<bool>,
}

/// `surfnet_resetAccount`
pub(super) fn reset_account(chain: &dyn Chain, mut params: Params) -> Result<Vec<Cheat>, RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let address = take_address(&mut params, 0)?;
    let mut cheats = vec![Cheat::ResetAccount(address)];
    let includes_owned = params.config::<ResetConfig>(1)?.include_owned_accounts == Some(true);
    if includes_owned {
        let bank = chain.bank(newest(chain));
        bank.accounts_of(&address, &mut |owned, account| {
            // If the bank has expired, the search fails too.
            if bank.is_protected(owned, account.owner()) == Ok(false) {
                cheats.push(Cheat::ResetAccount(*owned));
            }
            cheats.len() <= RESETS_MAX
        })?;
    }
    if cheats.len() > RESETS_MAX {
        return Err(RpcError::too_many(RESETS_MAX));
    }
    forget(chain, Selection::new(address, includes_owned))?;
    Ok(cheats)
}

/// Makes the next import of an account, and of its program data, ask the fork's source again.
fn forget(chain: &dyn Chain, selection: Selection) -> Result<(), RpcError> {
    let Some(source) = chain.cheater().and_then(Cheater::fork_source) else {
        return Ok(());
    };
    let account = chain.bank(Commitment::Processed).account(&selection.address)?;
    if let Some(data) = account.as_ref().and_then(sundog_cheats::program::data_address) {
        source.forget(Selection::new(data, false))?;
    }
    Ok(source.forget(selection)?)
}

/// `surfnet_writeProgram`
pub(super) fn write_program(chain: &dyn Chain, mut params: Params) -> Result<Vec<Cheat>, RpcError> {
    cheater(chain)?;
    params.arity(3, 4)?;
    let program = take_address(&mut params, 0)?;
    let bytes = hex(params.take::<String>(1)?)?;
    let offset = params.take(2)?;
    let authority = optional_address(params.take(3)?)?;
    fetch(chain, &[program])?;
    Ok(vec![Cheat::WriteProgram {
        program,
        offset,
        bytes,
        authority,
    }])
}

/// `surfnet_setProgramAuthority`
pub(super) fn set_program_authority(chain: &dyn Chain, mut params: Params) -> Result<Vec<Cheat>, RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let program = take_address(&mut params, 0)?;
    let authority = optional_address(params.take(1)?)?;
    fetch(chain, &[program])?;
    Ok(vec![Cheat::SetProgramAuthority { program, authority }])
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ActivationConfig {
    travel: bool,
}

/// `sundog_activateFeature`
pub(super) fn activate_feature(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    let cheater = cheater(chain)?;
    params.arity(1, 2)?;
    let gate = cheater
        .gate_address(&params.take::<String>(0)?)
        .map_err(RpcError::invalid_params)?;
    let ActivationConfig { travel } = params.config(1)?;
    apply(chain, vec![Cheat::ActivateFeature { gate, travel }])
}

/// `surfnet_resetNetwork`
pub(super) fn reset_network(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    let cheater = cheater(chain)?;
    params.arity(0, 0)?;
    let mut groups = cheater.network_reset()?;
    let last = groups.pop().ok_or_else(RpcError::method_not_found)?;
    if let Some(source) = cheater.fork_source() {
        source.start_over()?;
    }
    for group in groups {
        cheater.apply(group)?;
    }
    apply(chain, last)
}

/// `surfnet_getSurfnetInfo`. Anchor waits until no runbook is unfinished, so the start of the cluster counts as one.
/// Clients of Surfpool 1.6 and later wait for the `startup` phase instead.
pub(super) fn get_surfnet_info(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(0, 0)?;
    let bank = chain.bank(Commitment::Confirmed);
    let is_ready = bank.block_height() >= STARTED_HEIGHT;
    let runbook = json!({"runbookId": "startup", "startedAt": 0, "completedAt": null, "errors": null});
    let (phase, runbooks) = if is_ready {
        ("ready", Vec::new())
    } else {
        ("planning", vec![runbook])
    };
    let startup = json!({"phase": phase, "planSealed": is_ready, "tasks": [], "error": null});
    with_context(
        chain,
        bank.slot().get(),
        json!({"runbookExecutions": runbooks, "startup": startup}),
    )
}
