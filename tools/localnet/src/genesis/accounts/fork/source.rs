//! Answers the nodes from the fork's source or from its cache. Each account and scan is fetched once in a run.

use super::{
    Deadline,
    cache::{Cache, Key, Line},
    refusals::Refusals,
    reworded,
};
use crate::genesis::accounts::{
    download::{BATCH_MAX, Download, context_slot, decode_remote},
    remote::{Connection, Failure, Recovery, Remote, is_unreachable},
};
use anyhow::{anyhow, bail, ensure};
use serde_json::{Map, Value, json};
use solana_account::Account;
use solana_address::Address;
use std::{collections::BTreeMap, sync::Mutex};
use sundog_net::fork::{Fetched, Forked, Rule, Upstream};
use sundog_platform::lock;
use sundog_rpc::fork_source::Scan;
use sundog_terminal::tell;

/// The most account data in one request: what a transaction can load.
const REQUEST_BYTES_MAX: usize = 64 << 20;
/// The most accounts and data that one scan imports. All of it passes through consensus.
const SCAN_ACCOUNTS_MAX: usize = 10_000;
const SCAN_BYTES_MAX: usize = 16 << 20;
/// Addresses that are marked offline. Further ones are refused.
const OFFLINE_MAX: usize = 65_536;

/// The source of a running fork.
pub struct Source {
    /// `None` if the whole run is offline.
    connection: Option<Connection>,
    cache: Mutex<Cache>,
    /// The most addresses that the provider takes in one call. Held while the source is asked, so that nodes that need
    /// the same account cause one call. Cached accounts do not wait for it.
    batch_limit: Mutex<usize>,
    /// Whether each offline address includes the accounts that it owns.
    offline: Mutex<BTreeMap<Address, bool>>,
    refusals: Mutex<Refusals>,
}

impl Source {
    pub(super) const fn new(connection: Option<Connection>, cache: Cache) -> Self {
        Self {
            connection,
            cache: Mutex::new(cache),
            batch_limit: Mutex::new(BATCH_MAX),
            offline: Mutex::new(BTreeMap::new()),
            refusals: Mutex::new(Refusals::new()),
        }
    }

    /// Asks the source, and keeps the batch limit that it turns out to have.
    fn download(
        remote: Remote<'_>,
        batch_limit: &mut usize,
        addresses: &[Address],
    ) -> anyhow::Result<BTreeMap<Address, Fetched>> {
        let mut download = Download::new(remote, REQUEST_BYTES_MAX);
        download.batch_limit = *batch_limit;
        download.fetch(addresses)?;
        *batch_limit = download.batch_limit;
        let mut fetched = BTreeMap::new();
        for (address, slot) in download.slots {
            fetched.insert(address, Fetched::new(slot, download.accounts.remove(&address).as_ref().map(forked)));
        }
        Ok(fetched)
    }

    /// Fetches the addresses that the cache has no current entry for.
    fn refresh(&self, addresses: &[Address]) -> Result<BTreeMap<Address, Fetched>, String> {
        let outdated = || {
            let cache = lock(&self.cache);
            Vec::from_iter(addresses.iter().copied().filter(|address| !cache.is_current(&Key::Account(*address))))
        };
        let Some(connection) = self.connection.as_ref().filter(|_| !outdated().is_empty()) else {
            return Ok(BTreeMap::new());
        };
        let deadline = Deadline::from_now();
        let mut batch_limit = lock(&self.batch_limit);
        let wanted = outdated();
        let result = Self::download(Remote::over(connection, &deadline), &mut batch_limit, &wanted);
        let mut cache = lock(&self.cache);
        match result {
            Ok(fetched) => {
                for (address, found) in &fetched {
                    cache.put(&Line::account(address, found))?;
                }
                Ok(fetched)
            }
            // The source went away during this run. A guess that an unknown account is absent could hide a real one.
            Err(why) if is_unreachable(&why) && wanted.iter().all(|address| cache.has(&Key::Account(*address))) => {
                Ok(BTreeMap::new())
            }
            Err(why) => Err(format!("An account could not be fetched from the fork's source: {}", reworded(&why))),
        }
    }

    fn online(&self, addresses: &[Address]) -> Vec<Address> {
        let offline = lock(&self.offline);
        addresses.iter().copied().filter(|address| !offline.contains_key(address)).collect()
    }

    /// What to tell a node about an account, given the offline marks.
    fn unless_offline(&self, address: &Address, fetched: Fetched) -> Fetched {
        let owner = fetched.account.as_ref().and_then(|account| account.owner.parse::<Address>().ok());
        let offline = lock(&self.offline);
        let is_offline = offline.contains_key(address) || owner.is_some_and(|owner| offline.get(&owner) == Some(&true));
        if is_offline { Fetched::default() } else { fetched }
    }

    /// Whether a scan can find nothing at the source, so that asking would only spend quota.
    fn is_pointless(&self, scan: &Scan) -> Result<bool, String> {
        Ok(match scan {
            // Its accounts describe this chain, and the supervisor scans them regularly.
            Scan::ProgramAccounts { program, .. } if *program == sundog_cheats::PROGRAM => true,
            Scan::ProgramAccounts { program, .. } => lock(&self.offline).get(program) == Some(&true),
            Scan::TokenLargestAccounts { mint } => self.accounts(&[*mint])?[0].account.is_none(),
            _ => false,
        })
    }

    /// Runs a scan at the source, and caches what it finds.
    fn search(&self, connection: &Connection, scan: &Scan, key: &Key) -> Result<Vec<Address>, String> {
        let deadline = Deadline::from_now();
        let remote = Remote::over(connection, &deadline);
        let config = [("encoding", "base64+zstd"), ("commitment", "confirmed")];
        let (method, params) = scan.to_call(Map::from_iter(config.map(|(key, value)| (key.to_owned(), json!(value)))));
        let failed = |why: &anyhow::Error| format!("The fork's source could not serve {method}: {}", reworded(why));
        let rows = match remote.call(method, &params) {
            Ok(result) => parse_rows(result).map_err(|why| remote.quote(&why.to_string())),
            Err(why) => match why.downcast_ref::<Failure>() {
                Some(failure) if failure.recovery == Recovery::SmallerBatch => Err(too_large().to_string()),
                // The source does not know a mint that was created here.
                Some(failure) if failure.lacks_token() => Ok(Vec::new()),
                // A refusal says nothing about the accounts, so it is not cached.
                Some(failure) if failure.refuses_scan() => {
                    lock(&self.refusals).warning(scan, &failure.reason()).into_iter().for_each(tell);
                    return lock(&self.cache).addresses(key);
                }
                _ if is_unreachable(&why) && lock(&self.cache).has(key) => return lock(&self.cache).addresses(key),
                _ => return Err(failed(&why)),
            },
        };
        let rows = rows.map_err(|why| failed(&anyhow!(why)))?;
        let addresses: Vec<Address> = rows.iter().map(|(address, _)| *address).collect();
        let mut cache = lock(&self.cache);
        for (address, fetched) in rows.iter().filter(|(_, fetched)| fetched.account.is_some()) {
            cache.put(&Line::account(address, fetched))?;
        }
        cache.put(&Line::scan(key, &addresses))?;
        Ok(addresses)
    }
}

impl Upstream for Source {
    fn accounts(&self, addresses: &[Address]) -> Result<Vec<Fetched>, String> {
        let online = self.online(addresses);
        let fetched = self.refresh(&online)?;
        let mut found = Vec::new();
        let mut bytes = 0;
        for address in addresses {
            let entry = match fetched.get(address) {
                Some(entry) => entry.clone(),
                None if online.contains(address) => lock(&self.cache).account(address)?,
                None => Fetched::default(),
            };
            bytes += entry.account.as_ref().map_or(0, |account| account.data.len() / 4 * 3);
            if bytes > REQUEST_BYTES_MAX {
                return Err(format!("One call imports at most {} MiB; name fewer accounts", REQUEST_BYTES_MAX >> 20));
            }
            found.push(self.unless_offline(address, entry));
        }
        Ok(found)
    }

    fn latest(&self, addresses: &[Address]) -> Result<Vec<Fetched>, String> {
        let mut fetched = BTreeMap::new();
        if let Some(connection) = &self.connection {
            let deadline = Deadline::from_now();
            let online = self.online(addresses);
            match Self::download(Remote::over(connection, &deadline), &mut lock(&self.batch_limit), &online) {
                Ok(found) => fetched = found,
                Err(why) if is_unreachable(&why) => {}
                Err(why) => return Err(format!("A streamed account could not be refreshed: {}", reworded(&why))),
            }
        }
        let entry = |address| self.unless_offline(address, fetched.remove(address).unwrap_or_default());
        Ok(addresses.iter().map(entry).collect())
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Address>, String> {
        if self.is_pointless(scan)? {
            return Ok(Vec::new());
        }
        let key = Key::of_scan(scan);
        let is_current = lock(&self.cache).is_current(&key);
        match &self.connection {
            Some(connection) if !is_current => self.search(connection, scan, &key),
            _ => lock(&self.cache).addresses(&key),
        }
    }

    fn apply(&self, rule: Rule) -> Result<(), String> {
        let mut offline = lock(&self.offline);
        match rule {
            Rule::Offline(selection) => {
                if offline.len() >= OFFLINE_MAX && !offline.contains_key(&selection.address) {
                    return Err(format!(
                        "At most {OFFLINE_MAX} addresses can be offline; name their program with includeOwnedAccounts"
                    ));
                }
                offline.insert(selection.address, selection.includes_owned);
            }
            Rule::Forget(selection) => {
                offline.remove(&selection.address);
                lock(&self.cache).outdate(selection);
            }
            Rule::StartOver => {
                offline.clear();
                lock(&self.cache).start_over();
            }
        }
        Ok(())
    }
}

fn forked(account: &Account) -> Forked {
    Forked::new(account.lamports, &account.owner, account.executable, &account.data)
}

fn too_large() -> anyhow::Error {
    anyhow!("a fork's scan is limited to {SCAN_ACCOUNTS_MAX} accounts and {} MiB; add filters", SCAN_BYTES_MAX >> 20)
}

/// The result of a scan, with or without a context. `getTokenLargestAccounts` has addresses and no accounts.
fn parse_rows(mut result: Value) -> anyhow::Result<Vec<(Address, Fetched)>> {
    let slot = context_slot(&result);
    let Value::Array(rows) = result.get_mut("value").map(Value::take).unwrap_or(result) else {
        bail!("its result is not a list of accounts; use another --url")
    };
    ensure!(rows.len() <= SCAN_ACCOUNTS_MAX, too_large());
    let mut found = Vec::new();
    let mut bytes = 0;
    for mut row in rows {
        let address = row["pubkey"].as_str().or(row["address"].as_str()).and_then(|text| text.parse().ok());
        let Some(address) = address else { bail!("its result has an entry without an address; use another --url") };
        let account = row.get_mut("account").map(|value| decode_remote(value.take())).transpose();
        let account = account.map_err(|why| anyhow!("account {address} is invalid: {why}"))?;
        bytes += account.as_ref().map_or(0, |account| account.data.len());
        ensure!(bytes <= SCAN_BYTES_MAX, too_large());
        found.push((address, Fetched::new(slot, account.as_ref().map(forked))));
    }
    Ok(found)
}
