//! Registered IDLs. A program's IDLs are in one account that a cheat writes, so every node has the same ones.
//!
//! An IDL may be from Anchor 0.29 or later, and up to 2 MiB. A program keeps eight, by the slot from which each applies,
//! and an account is decoded by the newest one that fits its data.

use super::{IDL_BYTES_MAX, Idl};
use crate::error::Expired;
use crate::{BankView, RpcError};
use convert_case::{Case, Casing as _};
use serde_json::Value;
use solana_account::{Account, AccountSharedData, ReadableAccount as _};
use solana_account_decoder::parse_account_data::ParsedAccount;
use std::{
    collections::{BTreeMap, VecDeque},
    io::Read as _,
    sync::{Arc, Mutex},
};
use sundog_cheats::Cheat;
use sundog_types::{Pubkey, lock};

/// The owner of the accounts that hold IDLs. No program has this address.
const OWNER: Pubkey = Pubkey::from_str_const("SundogSchemas111111111111111111111111111111");
/// The most IDLs of one program. Registering another drops the one with the lowest slot.
const VERSIONS_MAX: usize = 8;
/// The most bytes of JSON for all IDLs of one program.
const JSON_BYTES_MAX: usize = 2 * IDL_BYTES_MAX;
/// The programs whose IDLs stay parsed. The one that was parsed first is evicted.
const CACHED_MAX: usize = 16;

/// A program's IDLs, by the slot from which each applies.
#[derive(Clone, Debug, Default)]
pub(crate) struct Versions(BTreeMap<u64, Arc<Idl>>);

/// Parsed accounts by the hash of their data. Without it, a scan would parse the IDL again for each account.
static CACHE: Mutex<VecDeque<(blake3::Hash, Versions)>> = Mutex::new(VecDeque::new());

impl Versions {
    /// The IDLs that are registered for a program.
    pub(crate) fn of(bank: &dyn BankView, program: &Pubkey) -> Result<Self, Expired> {
        Ok(match bank.account(&address_of(program))? {
            Some(account) if *account.owner() == OWNER => Self::cached(account.data()),
            _ => Self::default(),
        })
    }

    fn cached(data: &[u8]) -> Self {
        let hash = blake3::hash(data);
        let mut cache = lock(&CACHE);
        if let Some((_, versions)) = cache.iter().find(|(known, _)| *known == hash) {
            return versions.clone();
        }
        let versions = Self::decode(data).unwrap_or_default();
        cache.truncate(CACHED_MAX - 1);
        cache.push_front((hash, versions.clone()));
        versions
    }

    /// Reads an account's data: `[[slot, IDL], ...]` in JSON, compressed with zstd. `setAccount` can write anything there.
    fn decode(data: &[u8]) -> Option<Self> {
        let mut json = Vec::new();
        zstd::Decoder::new(data)
            .ok()?
            .take(JSON_BYTES_MAX as u64)
            .read_to_end(&mut json)
            .ok()?;
        let listed: Vec<(u64, Value)> = serde_json::from_slice(&json).ok()?;
        let mut versions = Self::default();
        for (slot, idl) in listed {
            versions.insert(slot, Idl::parse(idl).ok()?);
        }
        Some(versions)
    }

    /// Adds an IDL, or replaces the one of the same slot.
    pub(crate) fn insert(&mut self, slot: u64, idl: Idl) {
        self.0.remove(&slot);
        if self.0.len() == VERSIONS_MAX {
            self.0.pop_first();
        }
        self.0.insert(slot, Arc::new(idl));
    }

    /// The IDLs that apply at a slot, newest first.
    pub(crate) fn active(&self, slot: u64) -> impl Iterator<Item = &Idl> {
        self.0.range(..=slot).rev().map(|(_, idl)| &**idl)
    }

    /// The newest IDL that applies at a slot.
    pub(crate) fn newest(&self, slot: u64) -> Option<Arc<Idl>> {
        self.0.range(..=slot).next_back().map(|(_, idl)| Arc::clone(idl))
    }

    /// The cheat that stores these IDLs as a program's. If they are too large together, it drops the lowest slots, but
    /// never `keep`.
    pub(crate) fn store(&self, bank: &dyn BankView, program: &Pubkey, keep: u64) -> Result<Cheat, RpcError> {
        let mut entries: Vec<_> = self
            .0
            .iter()
            .map(|(slot, idl)| (*slot, format!("[{slot},{}]", idl.to_json())))
            .collect();
        while entries.iter().map(|(_, entry)| entry.len() + 1).sum::<usize>() >= JSON_BYTES_MAX {
            let oldest = entries.iter().position(|(slot, _)| *slot != keep);
            entries
                .remove(oldest.ok_or_else(|| RpcError::invalid_params(crate::idl::ParseError::TooLarge.to_string()))?);
        }
        let entries: Vec<String> = entries.into_iter().map(|(_, entry)| entry).collect();
        let data = zstd::encode_all(format!("[{}]", entries.join(",")).as_bytes(), 0)
            .map_err(|why| RpcError::internal(format!("The IDL could not be compressed: {why}")))?;
        if Self::decode(&data).is_none() {
            return Err(RpcError::invalid_params(
                "The IDL is too large or too deeply nested in the format of Anchor 0.30",
            ));
        }
        let lamports = bank.minimum_balance(data.len()).max(1);
        let account = Account {
            lamports,
            data,
            owner: OWNER,
            executable: false,
            rent_epoch: u64::MAX,
        };
        Ok(Cheat::SetAccount {
            address: address_of(program),
            change: account.into(),
        })
    }
}

/// The account with a program's IDLs. Nobody has its private key, so only a cheat or a genesis can write it.
fn address_of(program: &Pubkey) -> Pubkey {
    Pubkey::new_from_array(*blake3::keyed_hash(OWNER.as_array(), program.as_ref()).as_bytes())
}

/// An account as `jsonParsed` shows it, by the newest IDL of its owner that accounts for all of its data.
pub(crate) fn parse_account(
    bank: &dyn BankView,
    account: &AccountSharedData,
) -> Result<Option<ParsedAccount>, Expired> {
    if account.data().is_empty() {
        return Ok(None);
    }
    for idl in Versions::of(bank, account.owner())?.active(bank.slot().get()) {
        let Ok(decoded) = idl.decode_account(account.data()) else {
            continue;
        };
        if decoded.rest.iter().all(|byte| *byte == 0) {
            let program = idl.name().to_case(Case::Kebab);
            return Ok(Some(ParsedAccount {
                program,
                parsed: decoded.value,
                space: account.data().len() as u64,
            }));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_more_idl_than_the_limit_drops_the_lowest_slot() {
        let idl = |slot: u64| {
            let old = serde_json::json!({"name": slot.to_string(), "version": "1", "instructions": [], "address": ""});
            Idl::parse(old).expect("an IDL")
        };
        let mut versions = Versions::default();
        for slot in (0..=VERSIONS_MAX as u64).chain([2]) {
            versions.insert(slot, idl(slot));
        }
        assert_eq!(versions.0.len(), VERSIONS_MAX);
        assert_eq!(versions.active(3).map(Idl::name).collect::<Vec<_>>(), ["3", "2", "1"]);
    }

    #[test]
    fn damaged_data_holds_no_idl_and_the_cache_stays_bounded() {
        for number in 0..2 * CACHED_MAX {
            assert!(Versions::cached(&number.to_le_bytes()).0.is_empty());
        }
        assert_eq!(CACHE.lock().expect("no panic").len(), CACHED_MAX);
        let endless = zstd::encode_all(&vec![b' '; 2 * JSON_BYTES_MAX][..], 0).expect("it compresses");
        assert!(Versions::decode(&endless).is_none());
    }
}
