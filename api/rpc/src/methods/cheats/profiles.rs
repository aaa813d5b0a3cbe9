//! Methods that profile transactions.

use super::cheater;
use crate::{
    BankView, Chain, Commitment, Origin, RpcError,
    cheater::Landing,
    encoding::{accounts::show_account, wire::decode_transaction},
    fork::Footprint,
    methods::{
        send::{newest, preflight_bank, sanitize},
        write_with_context,
    },
    params::Params,
    profiles::{Change, Profile, Profiles, Step, Subject},
    text::Writer,
};
use serde::Deserialize;
use serde_json::json;
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_rpc_client_types::config::{UiAccountEncoding, UiTransactionEncoding};
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_types::{Pubkey, Signature};

#[derive(Default, Deserialize)]
struct Config {
    encoding: Option<UiAccountEncoding>,
    depth: Option<Depth>,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
enum Depth {
    Transaction,
    Instruction,
}

/// `surfnet_profileTransaction`
pub(in crate::methods) fn profile_transaction(
    chain: &dyn Chain,
    profiles: &Profiles,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    let has_instructions = cheater(chain)?.landing().is_none_or(Landing::profiles_instructions);
    params.arity(1, 3)?;
    let encoded: String = params.take(0)?;
    let tag: Option<String> = params.take(1)?;
    let config: Config = params.config(2)?;
    let transaction = decode_transaction(chain.node(), &encoded, UiTransactionEncoding::Base64)?.transaction;
    if transaction.sanitize().is_ok() {
        Footprint::at(Commitment::Confirmed)
            .executing([transaction.message.clone()])
            .fetch(chain, Origin::Local)?;
    }

    let bank = preflight_bank(chain, &transaction, newest(chain), None)?;
    let (_, loaded) = sanitize(&*bank, &transaction)?;
    let refuse = |error| RpcError::internal("Internal error").with_data(json!(format!("Transaction error: {error}")));
    if !chain.is_signed(&transaction) {
        return Err(refuse(TransactionError::SignatureFailure));
    }
    let simulation = bank.simulate(&transaction)?;
    if simulation.outcome == Err(TransactionError::AlreadyProcessed) {
        return Err(refuse(TransactionError::AlreadyProcessed));
    }
    let key = profiles.new_key(&chain.node().identity, &transaction);
    let subject = Subject {
        bank: &*bank,
        transaction: &transaction,
        loaded: &loaded,
        has_instructions,
    };
    let profile = Arc::new(Profile::new(key, subject, &simulation)?);
    profiles.keep_simulated(tag, Arc::clone(&profile));
    write_with_context(chain, profile.slot, text, |text| {
        Printer::new(&*bank, &config, text).profile(&profile)
    })
}

/// `surfnet_getTransactionProfile`
pub(in crate::methods) fn get_transaction_profile(
    chain: &dyn Chain,
    profiles: &Profiles,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let key: String = params.take(0)?;
    let config: Config = params.config(1)?;
    let profile = match key.parse() {
        Ok(signature) => landed(chain, profiles, &signature)?,
        Err(_) if is_uuid(&key) => profiles.simulated(&key.to_ascii_lowercase()),
        Err(_) => {
            return Err(RpcError::invalid_params(
                "Invalid params: expected a Uuid or a valid Solana Signature.",
            ));
        }
    };
    let bank = chain.bank(newest(chain));
    let Some(profile) = profile else {
        return write_with_context(chain, bank.slot().get(), text, |text| text.raw("null"));
    };
    write_with_context(chain, profile.slot, text, |text| {
        Printer::new(&*bank, &config, text).profile(&profile)
    })
}

/// `surfnet_getProfileResultsByTag`. As in Surfpool, a profile without a tag has its key as the tag.
pub(in crate::methods) fn get_profile_results_by_tag(
    chain: &dyn Chain,
    profiles: &Profiles,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let tag: String = params.take(0)?;
    let config: Config = params.config(1)?;
    let mut found = profiles.tagged(&tag);
    if let Ok(signature) = tag.parse() {
        found.extend(landed(chain, profiles, &signature)?);
    }
    let bank = chain.bank(newest(chain));
    write_with_context(chain, bank.slot().get(), text, |text| {
        if found.is_empty() {
            return text.raw("null");
        }
        text.list(found, |text, profile| {
            Printer::new(&*bank, &config, text).profile(&profile)
        })
    })
}

fn is_uuid(text: &str) -> bool {
    let is_hex = text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    is_hex && text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}

/// The profile of a transaction that is in a block.
fn landed(chain: &dyn Chain, profiles: &Profiles, signature: &Signature) -> Result<Option<Arc<Profile>>, RpcError> {
    let located = chain.history().transaction(signature, crate::Commitment::Processed)?;
    Ok(located.map(|located| Arc::new(Profile::of_landed(&located, profiles.sent(signature).as_deref()))))
}

/// Writes profiles one account at a time, so that the response's budget counts them.
struct Printer<'a> {
    bank: &'a dyn BankView,
    config: &'a Config,
    text: &'a mut Writer,
}

impl<'a> Printer<'a> {
    fn new(bank: &'a dyn BankView, config: &'a Config, text: &'a mut Writer) -> Self {
        Self { bank, config, text }
    }

    fn profile(&mut self, profile: &Profile) -> Result<(), RpcError> {
        self.text
            .raw(&format!(r#"{{"slot":{},"key":"{}","#, profile.slot, profile.key))?;
        if !profile.instructions.is_empty() && self.config.depth != Some(Depth::Transaction) {
            self.text.raw(r#""instructionProfiles":["#)?;
            for (index, step) in profile.instructions.iter().enumerate() {
                self.separate(index)?;
                self.step(profile, step)?;
            }
            self.text.raw("],")?;
        }
        self.text.raw(r#""transactionProfile":"#)?;
        self.step(profile, &profile.transaction)?;
        self.text.raw(r#","readonlyAccountStates":{"#)?;
        for (index, (address, account)) in profile.readonly.iter().enumerate() {
            self.separate(index)?;
            self.text.raw(&format!(r#""{address}":"#))?;
            self.account(address, account)?;
        }
        self.text.raw("}}")
    }

    fn step(&mut self, profile: &Profile, step: &Step) -> Result<(), RpcError> {
        self.text.raw(r#"{"accountStates":{"#)?;
        for (index, (address, change)) in step.changes.iter().enumerate() {
            self.separate(index)?;
            self.text.raw(&format!(r#""{address}":"#))?;
            if profile.readonly.contains_key(address) {
                self.text.raw(r#"{"type":"readonly"}"#)?;
            } else {
                self.change(address, change)?;
            }
        }
        self.text.raw(&format!(
            r#"}},"computeUnitsConsumed":{},"logMessages":"#,
            step.compute_units
        ))?;
        self.text.json(&step.logs)?;
        self.text.raw(r#","errorMessage":"#)?;
        self.text.json(&step.error.as_ref().map(ToString::to_string))?;
        self.text.raw("}")
    }

    fn change(&mut self, address: &Pubkey, Change { before, after }: &Change) -> Result<(), RpcError> {
        let kind = match (before, after) {
            _ if before == after => "unchanged",
            (None, _) => "create",
            (_, None) => "delete",
            _ => "update",
        };
        self.text.raw(&format!(
            r#"{{"type":"writable","accountChange":{{"type":"{kind}","data":"#
        ))?;
        match (before, after) {
            (None, None) => self.text.raw("null")?,
            (Some(before), Some(after)) if before != after => {
                self.text.raw("[")?;
                self.account(address, before)?;
                self.text.raw(",")?;
                self.account(address, after)?;
                self.text.raw("]")?;
            }
            (Some(account), _) | (_, Some(account)) => self.account(address, account)?,
        }
        self.text.raw("}}")
    }

    fn account(&mut self, address: &Pubkey, account: &AccountSharedData) -> Result<(), RpcError> {
        let encoding = self.config.encoding.unwrap_or(UiAccountEncoding::JsonParsed);
        let _held = self.text.borrow(account.data().len())?;
        show_account(self.bank, (address, account), encoding, None)?.write(self.text)
    }

    fn separate(&mut self, index: usize) -> Result<(), RpcError> {
        if index == 0 { Ok(()) } else { self.text.raw(",") }
    }
}
