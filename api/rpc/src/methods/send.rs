//! Methods that send and simulate transactions.

use super::{cluster::healthy, to_json, write_with_context};
use crate::{
    budget::Charge,
    chain::{AirdropRefusal, BankView, Chain, Simulation, Submission},
    cheater::{Cheater, Landing},
    commitment::Commitment,
    encoding::{
        accounts::encode_account,
        tokens::token_balance,
        transactions::recorded,
        wire::{DecodedTransaction, decode_transaction},
    },
    error::{self, Expired, RpcError},
    params::{Params, bank_at, parse_addresses, parse_hash},
    profiles::{Profiles, Subject},
    text::Writer,
};
use serde_json::{Value, json};
use solana_account::ReadableAccount;
use solana_message::{AccountKeys, v0::LoadedAddresses};
use solana_rpc_client_types::{
    config::{
        RpcRequestAirdropConfig, RpcSendTransactionConfig, RpcSimulateTransactionAccountsConfig,
        RpcSimulateTransactionConfig, UiAccountEncoding, UiTransactionEncoding,
    },
    response::{RpcBlockhash, RpcSimulateTransactionResult, UiAccount},
};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use solana_transaction_status::{InnerInstructions, parse_ui_inner_instructions};
use std::{fmt::Display, sync::Arc};
use sundog_types::{Signature, executed::StatusMeta};

/// What lands transactions, on a chain whose clients read the latest state.
pub(super) fn landing(chain: &dyn Chain) -> Option<&dyn Landing> {
    if chain.reads_latest() {
        chain.cheater()?.landing()
    } else {
        None
    }
}

/// Whether a method may wait for the cluster on this chain.
pub(crate) fn may_wait(chain: &dyn Chain, method: &str) -> bool {
    matches!(
        method,
        "sendTransaction" | "simulateTransaction" | "sendBundle" | "simulateBundle" | "requestAirdrop"
    ) && landing(chain).is_some()
}

/// The bank that a transaction is simulated on.
pub(super) fn preflight_bank(
    chain: &dyn Chain,
    transaction: &VersionedTransaction,
    requested: Commitment,
    min_context_slot: Option<u64>,
) -> Result<Arc<dyn BankView>, RpcError> {
    let Some(landing) = landing(chain) else {
        return bank_at(chain, requested, min_context_slot);
    };
    landing.prepare_preflight(transaction);
    bank_at(chain, newest(chain), min_context_slot)
}

/// The commitment of the newest bank that includes every confirmed block.
pub(super) fn newest(chain: &dyn Chain) -> Commitment {
    if chain.builds_on_confirmed() {
        Commitment::Processed
    } else {
        Commitment::Confirmed
    }
}

/// Turns `skipSigVerify` on in a call that does not name it, if that is the chain's default.
pub(crate) fn apply_default_signing(chain: &dyn Chain, method: &str, params: &mut Option<Value>) {
    let ("sendTransaction" | "sendBundle", Some(Value::Array(params))) = (method, params) else {
        return;
    };
    if params.is_empty()
        || !chain
            .cheater()
            .and_then(Cheater::landing)
            .is_some_and(Landing::skips_signatures)
    {
        return;
    }
    params.resize(params.len().max(2), Value::Null);
    if (params[1].is_null() || params[1].is_object()) && params[1]["skipSigVerify"].is_null() {
        params[1]["skipSigVerify"] = true.into();
    }
}

/// Signs for the signers that a transaction lacks. A chain without cheatcodes ignores the option, as Agave does.
pub(super) fn impersonate(chain: &dyn Chain, decoded: &mut DecodedTransaction) -> Result<(), RpcError> {
    if let Some(landing) = chain.cheater().and_then(Cheater::landing) {
        landing.impersonate(&mut decoded.transaction)?;
        decoded.bytes = sundog_types::transaction::encode_transaction(&decoded.transaction);
    }
    Ok(())
}

/// `sendTransaction`
pub(super) fn send_transaction(
    chain: &dyn Chain,
    profiles: &Profiles,
    params: Params,
    answer: &mut Writer,
) -> Result<(), RpcError> {
    SendRequest::read(chain, params)?.finish(chain, profiles, answer)
}

/// A `sendTransaction` call whose transaction is decoded and sanitized.
pub(crate) struct SendRequest {
    pub(crate) decoded: DecodedTransaction,
    pub(crate) config: RpcSendTransactionConfig,
    pub(crate) bank: Arc<dyn BankView>,
    /// Set by a batch that has verified and simulated the transaction.
    pub(crate) would_succeed: Option<bool>,
    signature: Signature,
    loaded: LoadedAddresses,
}

impl SendRequest {
    pub(crate) fn read(chain: &dyn Chain, mut params: Params) -> Result<Self, RpcError> {
        params.arity(1, 2)?;
        let text: String = params.take(0)?;
        let skips_signatures = params.field::<Value>(1, "skipSigVerify")? == Some(Value::Bool(true));
        let config: RpcSendTransactionConfig = params.config(1)?;
        let mut decoded = decode_transaction(
            chain.node(),
            &text,
            config.encoding.unwrap_or(UiTransactionEncoding::Base58),
        )?;
        if skips_signatures {
            impersonate(chain, &mut decoded)?;
        }

        let commitment = match config.preflight_commitment {
            _ if config.skip_preflight => Commitment::Processed,
            Some(level) => level.into(),
            None => Commitment::default(),
        };
        let refused = |why: &RpcError| chain.refused(&decoded.transaction, why);
        let bank =
            preflight_bank(chain, &decoded.transaction, commitment, config.min_context_slot).inspect_err(refused)?;
        let (signature, loaded) = sanitize(&*bank, &decoded.transaction).inspect_err(refused)?;
        Ok(Self {
            decoded,
            config,
            bank,
            would_succeed: None,
            signature,
            loaded,
        })
    }

    /// Runs what is left of preflight, submits the transaction, and writes its signature.
    pub(crate) fn finish(self, chain: &dyn Chain, profiles: &Profiles, answer: &mut Writer) -> Result<(), RpcError> {
        let simulated = if self.config.skip_preflight {
            None
        } else {
            self.preflight(chain)?
        };
        let Self {
            decoded,
            config,
            bank,
            signature,
            loaded,
            ..
        } = self;
        // A transaction that no block can hold is not waited for.
        let mut confirms = landing(chain).filter(|landing| landing.confirms_sends());
        if confirms.is_some() && config.skip_preflight {
            let can_land = chain.is_signed(&decoded.transaction)
                && bank.simulate_internally(&decoded.transaction)?.outcome.is_ok();
            confirms = confirms.filter(|_| can_land);
        }

        let submission = Submission {
            last_valid_block_height: bank.last_valid_block_height(decoded.transaction.message.recent_blockhash()),
            bytes: decoded.bytes,
            signature,
            retries_max: config.max_retries,
        };
        chain
            .submit(submission)
            .map_err(|refusal| RpcError::busy(refusal.to_string()))
            .inspect_err(|why| chain.refused(&decoded.transaction, why))?;

        if let Some(cheater) = chain.cheater() {
            let has_instructions = cheater.landing().is_none_or(Landing::profiles_instructions);
            let subject = Subject {
                bank: &*bank,
                transaction: &decoded.transaction,
                loaded: &loaded,
                has_instructions,
            };
            // The transaction is on its way, so the call must not fail. Without this, its profile comes from the ledger.
            let _ = profiles.keep_sent(subject, simulated);
        }
        // A bank that is held during the wait would keep every block that is rooted meanwhile.
        drop(bank);
        if let Some(landing) = confirms {
            landing.await_confirmation(&signature);
        }
        answer.json(&signature.to_string())
    }

    /// Refuses a transaction that would fail if it landed now. Returns its simulation on a chain that keeps profiles.
    fn preflight(&self, chain: &dyn Chain) -> Result<Option<Simulation>, RpcError> {
        let transaction = &self.decoded.transaction;
        let simulation = if self.would_succeed.is_some() || chain.is_signed(transaction) {
            healthy(chain).inspect_err(|why| chain.refused(transaction, why))?;
            // Nobody reads the logs of a success, so only a failure runs again to record them.
            if chain.cheater().is_none() {
                let would_succeed = match self.would_succeed {
                    Some(known) => Some(known),
                    None => self.bank.would_succeed(std::slice::from_ref(transaction))?[0],
                };
                if would_succeed == Some(true) {
                    return Ok(None);
                }
            }
            self.bank.simulate(transaction)?
        } else {
            Simulation::refused(TransactionError::SignatureFailure)
        };
        require_success(chain, &simulation, &self.decoded).inspect_err(|_| chain.rejected(transaction, &simulation))?;
        Ok(Some(simulation))
    }
}

/// Checks that the parts of a transaction agree with each other and that its lookup tables are there. Returns the
/// signature that identifies it, and the addresses from the tables.
pub(super) fn sanitize(
    bank: &dyn BankView,
    transaction: &VersionedTransaction,
) -> Result<(Signature, LoadedAddresses), RpcError> {
    let invalid = |why: &dyn Display| RpcError::invalid_params(format!("invalid transaction: {why}"));
    transaction.sanitize().map_err(|error| invalid(&error))?;
    let signature = transaction
        .signatures
        .first()
        .copied()
        .ok_or_else(|| invalid(&"it has no signature"))?;
    let lookups = transaction
        .message
        .address_table_lookups()
        .filter(|lookups| !lookups.is_empty());
    let loaded = lookups.map(|lookups| bank.load_addresses(lookups)).transpose()?;
    let loaded = loaded
        .transpose()
        .map_err(|error| invalid(&TransactionError::from(error)))?;
    Ok((signature, loaded.unwrap_or_default()))
}

/// Turns a failed simulation into the error of `sendTransaction`.
fn require_success(chain: &dyn Chain, simulation: &Simulation, decoded: &DecodedTransaction) -> Result<(), RpcError> {
    let Some(err) = simulation.error() else {
        return Ok(());
    };
    let mut message = format!("Transaction simulation failed: {err}");
    let logs = simulation
        .outcome
        .as_ref()
        .ok()
        .and_then(|meta| meta.logs.as_deref())
        .unwrap_or_default();
    // Tests written for Surfpool look for a program's error in the message, where it puts the logs.
    if !logs.is_empty() && landing(chain).is_some_and(Landing::confirms_sends) {
        message = format!("{message}: {} log messages:\n{}", logs.len(), logs.join("\n"));
    } else if let Some(note) = Simulation::note_in(logs) {
        message = format!("{message}: {note}");
    }
    let data = RpcSimulateTransactionResult {
        pre_balances: None,
        post_balances: None,
        pre_token_balances: None,
        post_token_balances: None,
        loaded_addresses: None,
        ..simulation_result(simulation, decoded, None)
    };
    Err(RpcError::new(error::PREFLIGHT_FAILURE, message).with_data(to_json(data)?))
}

/// A simulation in its wire format. It has inner instructions only if they are given an encoding.
pub(super) fn simulation_result(
    simulation: &Simulation,
    decoded: &DecodedTransaction,
    inner_encoding: Option<UiTransactionEncoding>,
) -> RpcSimulateTransactionResult {
    let ran = simulation.outcome.is_ok();
    let refused = |error: &TransactionError| StatusMeta {
        status: Err(error.clone()),
        ..StatusMeta::default()
    };
    let meta = recorded(&simulation.outcome.clone().unwrap_or_else(|error| refused(&error)));
    let keys = AccountKeys::new(
        decoded.transaction.message.static_account_keys(),
        Some(&meta.loaded_addresses),
    );
    let groups = inner_encoding.map(|_| meta.inner_instructions.unwrap_or_default());
    let encode = |group: InnerInstructions| match inner_encoding {
        Some(UiTransactionEncoding::Json) => group.into(),
        _ => parse_ui_inner_instructions(group, &keys),
    };
    let encode_all = |groups: Vec<_>| groups.into_iter().map(encode).collect();
    let balances = |balances: Vec<_>| balances.into_iter().map(Into::into).collect();
    RpcSimulateTransactionResult {
        err: meta.status.err().map(Into::into),
        logs: Some(meta.log_messages.unwrap_or_default()),
        accounts: None,
        units_consumed: Some(meta.compute_units_consumed.unwrap_or(0)),
        loaded_accounts_data_size: Some(simulation.loaded_accounts_data_size),
        return_data: meta.return_data.map(Into::into),
        inner_instructions: groups.map(encode_all),
        replacement_blockhash: None,
        fee: ran.then_some(meta.fee),
        pre_balances: ran.then_some(meta.pre_balances),
        post_balances: ran.then_some(meta.post_balances),
        pre_token_balances: meta.pre_token_balances.filter(|_| ran).map(balances),
        post_token_balances: meta.post_token_balances.filter(|_| ran).map(balances),
        loaded_addresses: Some((&meta.loaded_addresses).into()),
    }
}

/// `simulateTransaction`
pub(super) fn simulate_transaction(chain: &dyn Chain, mut params: Params, answer: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let text: String = params.take(0)?;
    let inner_encoding = inner_instructions_encoding(&params)?;
    let config: RpcSimulateTransactionConfig = params.config(1)?;
    if config.sig_verify && config.replace_recent_blockhash {
        return Err(RpcError::invalid_params(
            "sigVerify may not be used with replaceRecentBlockhash",
        ));
    }
    let mut decoded = decode_transaction(
        chain.node(),
        &text,
        config.encoding.unwrap_or(UiTransactionEncoding::Base58),
    )?;
    let bank = preflight_bank(
        chain,
        &decoded.transaction,
        Commitment::of(config.commitment),
        config.min_context_slot,
    )?;
    let mut replacement = None;
    if config.replace_recent_blockhash {
        let latest = bank.latest_blockhash();
        decoded.transaction.message.set_recent_blockhash(latest.hash);
        replacement = Some(RpcBlockhash {
            blockhash: latest.hash.to_string(),
            last_valid_block_height: latest.last_valid_block_height,
        });
    }
    let (_, loaded) = sanitize(&*bank, &decoded.transaction)?;
    let simulation = if config.sig_verify && !chain.is_signed(&decoded.transaction) {
        Simulation::refused(TransactionError::SignatureFailure)
    } else {
        bank.simulate(&decoded.transaction)?
    };
    let mut held = answer.borrow(0)?;
    let mut result = simulation_result(
        &simulation,
        &decoded,
        config.inner_instructions.then_some(inner_encoding),
    );
    result.replacement_blockhash = replacement;
    if simulation
        .outcome
        .as_ref()
        .is_err_and(|error| *error != TransactionError::SignatureFailure)
    {
        let keys = AccountKeys::new(decoded.transaction.message.static_account_keys(), Some(&loaded));
        show_balances(&*bank, &keys, &mut result)?;
    }
    if let Some(wanted) = config.accounts {
        let message = &decoded.transaction.message;
        let lookups = message.address_table_lookups().unwrap_or_default().iter();
        let loaded: usize = lookups
            .map(|table| table.writable_indexes.len() + table.readonly_indexes.len())
            .sum();
        let keys = message.static_account_keys().len() + loaded;
        result.accounts = Some(accounts_after(&*bank, &simulation, &wanted, keys, &mut held)?);
    }
    write_with_context(chain, bank.slot().get(), answer, |answer| answer.json(&result))
}

/// An option of Agave 4.5, which the published client types predate.
fn inner_instructions_encoding(params: &Params) -> Result<UiTransactionEncoding, RpcError> {
    let encoding = params.field(1, "innerInstructionsEncoding")?;
    match encoding.unwrap_or(UiTransactionEncoding::JsonParsed) {
        encoding @ (UiTransactionEncoding::Json | UiTransactionEncoding::JsonParsed) => Ok(encoding),
        other => Err(RpcError::invalid_params(format!(
            "unsupported inner instructions encoding: {other}. Supported encodings: json, jsonParsed"
        ))),
    }
}

/// Shows what the accounts of a transaction have that was refused before it ran.
fn show_balances(
    bank: &dyn BankView,
    keys: &AccountKeys<'_>,
    result: &mut RpcSimulateTransactionResult,
) -> Result<(), Expired> {
    let mut lamports = Vec::new();
    let mut tokens = Vec::new();
    for (place, key) in keys.iter().enumerate() {
        let account = bank.account(key)?.unwrap_or_default();
        lamports.push(account.lamports());
        tokens.extend(token_balance(bank, place, &account)?);
    }
    (result.pre_balances, result.post_balances) = (Some(lamports.clone()), Some(lamports));
    (result.pre_token_balances, result.post_token_balances) = (Some(tokens.clone()), Some(tokens));
    Ok(())
}

/// The requested accounts as they are after the transaction, also those that it does not name: at most `max`, and their memory is charged.
fn accounts_after(
    bank: &dyn BankView,
    simulation: &Simulation,
    wanted: &RpcSimulateTransactionAccountsConfig,
    max: usize,
    held: &mut Charge,
) -> Result<Vec<Option<UiAccount>>, RpcError> {
    let encoding = wanted.encoding.unwrap_or(UiAccountEncoding::Base64);
    if matches!(encoding, UiAccountEncoding::Binary | UiAccountEncoding::Base58) {
        return Err(RpcError::invalid_params("base58 encoding not supported"));
    }
    if wanted.addresses.len() > max {
        return Err(RpcError::invalid_params(format!(
            "Too many accounts provided; max {max}"
        )));
    }
    let addresses = parse_addresses(&wanted.addresses, max)?;
    if simulation.error().is_some() {
        return Ok(vec![None; addresses.len()]);
    }
    let shown = addresses.iter().map(|address| {
        let after = simulation.accounts.iter().find(|(key, _)| key == address);
        let account = match after {
            Some((_, account)) => Some(account.clone()),
            None => bank.account(address)?,
        };
        let Some(account) = account else {
            return Ok(None);
        };
        // In base64 it is a third longer.
        if !held.grow(account.data().len().div_ceil(3) * 4) {
            return Err(RpcError::over_budget());
        }
        encode_account(bank, (address, &account), encoding).map(Some)
    });
    shown.collect()
}

/// `requestAirdrop`
pub(super) fn request_airdrop(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(2, 3)?;
    let (to, lamports) = (params.address(0)?, params.take::<u64>(1)?);
    let config: RpcRequestAirdropConfig = params.config(2)?;
    let blockhash = config.recent_blockhash.as_deref().map(parse_hash).transpose()?;
    let signature = chain
        .airdrop(&to, lamports, blockhash)
        .map_err(|refusal| match refusal {
            AirdropRefusal::NoFaucet => RpcError::invalid_request(refusal.to_string()),
            AirdropRefusal::Refused(why) => RpcError::internal(why),
            AirdropRefusal::Busy(refusal) => RpcError::busy(refusal.to_string()),
        })?;
    if let Some(landing) = landing(chain) {
        landing.await_confirmation(&signature);
    }
    Ok(json!(signature.to_string()))
}
