//! Downloads accounts in batches, each account once.

use super::{
    dump,
    remote::{Failure, Recovery, Remote},
};
use anyhow::{anyhow, ensure};
use serde_json::{Value, json};
use solana_account::Account;
use solana_address::Address;
use std::collections::{BTreeMap, BTreeSet};

/// The most accounts that public clusters return in one response.
const BATCH_MAX: usize = 100;

/// The accounts downloaded so far.
pub struct Download<'a> {
    remote: Remote<'a>,
    requested: BTreeSet<Address>,
    /// The requested accounts that exist.
    pub accounts: BTreeMap<Address, Account>,
    batch_size: usize,
    bytes: usize,
    bytes_max: usize,
}

impl<'a> Download<'a> {
    /// A download that fails once it holds more than `bytes_max` of account data.
    pub fn new(remote: Remote<'a>, bytes_max: usize) -> Self {
        Self {
            remote,
            requested: BTreeSet::new(),
            accounts: BTreeMap::new(),
            batch_size: BATCH_MAX,
            bytes: 0,
            bytes_max,
        }
    }

    /// Downloads the accounts that were not requested before.
    pub fn fetch(&mut self, addresses: &[Address]) -> anyhow::Result<()> {
        let new: Vec<Address> = addresses.iter().copied().filter(|address| self.requested.insert(*address)).collect();
        let total = self.requested.len();
        let mut pending = new.as_slice();
        while !pending.is_empty() {
            let (batch, rest) = pending.split_at(pending.len().min(self.batch_size));
            let first = total - pending.len() + 1;
            let last = total - rest.len();
            let line = format!("cloning accounts {first} to {last} of {total} from {}", self.remote.endpoint);
            self.remote.progress.step(&line);
            match self.fetch_batch(batch) {
                Ok(()) => pending = rest,
                Err(error) if batch.len() > 1 && is_too_large(&error) => self.batch_size = batch.len() / 2,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// A downloaded account that `flag` needs.
    pub fn required(&self, flag: &str, address: &Address) -> anyhow::Result<&Account> {
        let absent = || anyhow!("{flag} {address}: that cluster has no such account; check the address and --url");
        self.accounts.get(address).ok_or_else(absent)
    }

    fn fetch_batch(&mut self, batch: &[Address]) -> anyhow::Result<()> {
        let names: Vec<String> = batch.iter().map(ToString::to_string).collect();
        let config = json!({"encoding": "base64+zstd", "commitment": "confirmed"});
        let mut result = self.remote.call("getMultipleAccounts", &json!([names, config]))?;
        let values = result.get_mut("value").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default();
        ensure!(
            values.len() == batch.len(),
            "{} returned {} accounts instead of {}; use another --url",
            self.remote.endpoint,
            values.len(),
            batch.len()
        );
        for (address, value) in batch.iter().zip(values).filter(|(_, value)| !value.is_null()) {
            let account = dump::decode(value)
                .map_err(|why| anyhow!("account {address} cannot be cloned: {}", self.remote.quote(&why)))?;
            self.bytes += account.data.len();
            ensure!(
                self.bytes <= self.bytes_max,
                "the cloned accounts exceed the {} MiB that a genesis can hold; clone fewer",
                self.bytes_max >> 20
            );
            self.accounts.insert(*address, account);
        }
        Ok(())
    }
}

fn is_too_large(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Failure>().is_some_and(|failure| failure.recovery == Recovery::SmallerBatch)
}
