//! Downloads accounts in batches, each account once.

use super::{
    ACCOUNT_BYTES_MAX,
    remote::{Failure, Recovery, Remote},
};
use anyhow::{anyhow, ensure};
use serde_json::{Value, json};
use solana_account::Account;
use solana_address::Address;
use std::collections::{BTreeMap, BTreeSet};
use sundog_runtime::genesis::MAX_FIRST_SLOT;
use sundog_storage::account_files;

/// The most accounts that public clusters return in one response.
pub(crate) const BATCH_MAX: usize = 100;

/// The accounts downloaded so far.
pub(crate) struct Download<'a> {
    remote: Remote<'a>,
    requested: BTreeSet<Address>,
    /// The requested accounts that exist.
    pub accounts: BTreeMap<Address, Account>,
    /// The context slot of each requested address's response.
    pub slots: BTreeMap<Address, u64>,
    /// The most addresses that the provider takes in one call, as far as is known.
    pub batch_limit: usize,
    /// The most addresses whose accounts fit one response, as far as is known.
    batch_size: usize,
    bytes: usize,
    bytes_max: usize,
}

impl<'a> Download<'a> {
    /// A download that fails once it holds more than `bytes_max` of account data.
    pub(crate) fn new(remote: Remote<'a>, bytes_max: usize) -> Self {
        Self {
            remote,
            requested: BTreeSet::new(),
            accounts: BTreeMap::new(),
            slots: BTreeMap::new(),
            batch_limit: BATCH_MAX,
            batch_size: BATCH_MAX,
            bytes: 0,
            bytes_max,
        }
    }

    /// Downloads the accounts that were not requested before.
    pub(crate) fn fetch(&mut self, addresses: &[Address]) -> anyhow::Result<()> {
        let new: Vec<Address> = addresses
            .iter()
            .copied()
            .filter(|address| self.requested.insert(*address))
            .collect();
        let total = self.requested.len();
        let mut pending = new.as_slice();
        while !pending.is_empty() {
            let (batch, rest) = pending.split_at(pending.len().min(self.batch_size).min(self.batch_limit));
            let first = total - pending.len() + 1;
            let last = total - rest.len();
            let line = format!(
                "cloning accounts {first} to {last} of {total} from {}",
                self.remote.endpoint
            );
            self.remote.progress.step(&line);
            let Err(error) = self.fetch_batch(batch) else {
                pending = rest;
                continue;
            };
            let failure = error.downcast_ref::<Failure>();
            if let Some(limit) = failure.and_then(|failure| failure.batch_limit(batch.len())) {
                self.batch_limit = limit;
            } else if batch.len() > 1 && failure.is_some_and(|failure| failure.recovery == Recovery::SmallerBatch) {
                self.batch_size = batch.len() / 2;
            } else {
                return Err(error);
            }
        }
        Ok(())
    }

    /// A downloaded account that `flag` needs.
    pub(crate) fn required(&self, flag: &str, address: &Address) -> anyhow::Result<&Account> {
        let absent = || anyhow!("{flag} {address}: that cluster has no such account; check the address and --url");
        self.accounts.get(address).ok_or_else(absent)
    }

    fn fetch_batch(&mut self, batch: &[Address]) -> anyhow::Result<()> {
        let names: Vec<String> = batch.iter().map(ToString::to_string).collect();
        let config = json!({"encoding": "base64+zstd", "commitment": "confirmed"});
        let mut result = self.remote.call("getMultipleAccounts", &json!([names, config]))?;
        let values = result
            .get_mut("value")
            .and_then(Value::as_array_mut)
            .map(std::mem::take)
            .unwrap_or_default();
        ensure!(
            values.len() == batch.len(),
            "{} returned {} accounts instead of {}; use another --url",
            self.remote.endpoint,
            values.len(),
            batch.len()
        );
        let slot = context_slot(&result);
        self.slots.extend(batch.iter().map(|address| (*address, slot)));
        for (address, value) in batch.iter().zip(values).filter(|(_, value)| !value.is_null()) {
            let account = decode_remote(value)
                .map_err(|why| anyhow!("account {address} is invalid: {}", self.remote.quote(&why)))?;
            self.bytes += account.data.len();
            ensure!(
                self.bytes <= self.bytes_max,
                "these accounts exceed the limit of {} MiB; fetch or clone fewer",
                self.bytes_max >> 20
            );
            self.accounts.insert(*address, account);
        }
        Ok(())
    }
}

/// The slot in a result's context, or 0 if it has none that a chain can reach.
pub(crate) fn context_slot(result: &Value) -> u64 {
    result["context"]["slot"]
        .as_u64()
        .filter(|slot| *slot <= MAX_FIRST_SLOT)
        .unwrap_or_default()
}

/// An account in another cluster's response.
pub(crate) fn decode_remote(value: Value) -> Result<Account, String> {
    // Decoding base58 takes quadratic time, and no call asks for it.
    if !matches!(value["data"][1].as_str(), Some("base64" | "base64+zstd")) {
        return Err("its data is not in base64; use another --url".to_owned());
    }
    let account = account_files::decode(value)?;
    if account.data.len() > ACCOUNT_BYTES_MAX {
        return Err(account_files::too_large());
    }
    Ok(account)
}
