//! Texts written at one moment, shared by all subscribers that want the same.

use super::blocks::BlockFilter;
use crate::{
    budget::Purse,
    chain::{BankView, Chain},
    encoding::accounts::absent_account,
    error::{Expired, RpcError},
    methods::View,
    text::{Text, Writer},
};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_rpc_client_types::response::RpcLogsResponse;
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::FrozenBlock;
use sundog_types::{Pubkey, Signature, Slot, executed::ExecutedTransaction};

/// A hash that identifies the state of an account; `None` if the account is gone.
pub(super) type State = Option<[u8; 32]>;

/// An account, and what its text depends on.
type Shown = (Pubkey, (u8, Option<(usize, usize)>));

/// Texts that subscribers share, and the states of accounts, each made once.
pub(super) struct Written<'a> {
    purse: &'a Arc<Purse>,
    /// Lives as long as the subscriptions, so that their texts always count as wanted.
    alive: &'a Arc<()>,
    states: BTreeMap<Pubkey, State>,
    accounts: BTreeMap<Shown, Text>,
    logs: BTreeMap<Signature, Text>,
    /// Each block as it was written last. Its subscribers mostly want the same.
    blocks: BTreeMap<Slot, (BlockFilter, Text)>,
    /// How often there was no memory for a text.
    pub(super) refused: u64,
}

impl<'a> Written<'a> {
    /// No texts yet. What is written is charged to the purse.
    pub(super) fn new(purse: &'a Arc<Purse>, alive: &'a Arc<()>) -> Self {
        let (states, accounts, logs, blocks) = Default::default();
        Self {
            purse,
            alive,
            states,
            accounts,
            logs,
            blocks,
            refused: 0,
        }
    }

    /// The state that an account is in.
    pub(super) fn state(&mut self, bank: &dyn BankView, address: &Pubkey) -> Result<State, Expired> {
        if let Some(known) = self.states.get(address) {
            return Ok(*known);
        }
        let state = state(bank.account(address)?.as_ref());
        self.states.insert(*address, state);
        Ok(state)
    }

    /// The account as a subscriber wants it; in base64 if it has become too long for base58. `None` if there is no
    /// memory, or the bank has expired.
    pub(super) fn account(&mut self, bank: &dyn BankView, address: &Pubkey, view: View) -> Option<Text> {
        let key = (*address, view.key());
        if let Some(text) = self.accounts.get(&key) {
            return Some(text.clone());
        }
        let account = bank.account(address).ok()?.unwrap_or_else(absent_account);
        let text = self.write(|text| {
            view.write(text, bank, (address, &account)).or_else(|_| {
                text.rewind(0);
                view.in_base64().write(text, bank, (address, &account))
            })
        })?;
        self.accounts.insert(key, text.clone());
        Some(text)
    }

    /// What a transaction logged. `None` if there is no memory.
    pub(super) fn logs(&mut self, executed: &ExecutedTransaction) -> Option<Text> {
        let signature = executed.signature();
        if let Some(text) = self.logs.get(&signature) {
            return Some(text.clone());
        }
        let text = self.write(|text| {
            text.json(&RpcLogsResponse {
                signature: signature.to_string(),
                err: executed.meta.status.clone().err().map(Into::into),
                logs: executed.meta.logs.clone().unwrap_or_default(),
            })
        })?;
        self.logs.insert(signature, text.clone());
        Some(text)
    }

    /// A block as a subscriber wants it. `None` if there is no memory.
    pub(super) fn block(&mut self, chain: &dyn Chain, block: &FrozenBlock, filter: &BlockFilter) -> Option<Text> {
        if let Some((_, text)) = self.blocks.get(&block.slot).filter(|(last, _)| last == filter) {
            return Some(text.clone());
        }
        let text = self.write(|text| filter.write(chain, text, block))?;
        self.blocks.insert(block.slot, (*filter, text.clone()));
        Some(text)
    }

    /// Writes a text that is charged to the purse. `None` if there is no memory.
    pub(super) fn write(&mut self, write: impl FnOnce(&mut Writer) -> Result<(), RpcError>) -> Option<Text> {
        let mut text = Writer::new(self.purse, Arc::downgrade(self.alive));
        let written = write(&mut text).ok().map(|()| text.finish());
        self.refused += u64::from(written.is_none());
        written
    }
}

/// Identifies the state of an account by a hash: the account itself may take 10 MiB.
pub(super) fn state(account: Option<&AccountSharedData>) -> State {
    let account = account?;
    let mut hasher = blake3::Hasher::new();
    hasher.update(&account.lamports().to_le_bytes());
    hasher.update(&account.rent_epoch().to_le_bytes());
    hasher.update(&[u8::from(account.executable())]);
    hasher.update(account.owner().as_ref());
    hasher.update(account.data());
    Some(*hasher.finalize().as_bytes())
}
