//! Answers the nodes from the fork's source or from its cache. Each account and scan is fetched once in a run.

use super::{
    Deadline,
    cache::{Cache, Key, Line},
    provider::Provider,
    reworded,
};
use crate::genesis::accounts::{
    download::{BATCH_MAX, Download, context_slot, decode_remote},
    remote::{Failure, Recovery, Remote, is_unreachable},
};
use anyhow::{anyhow, bail, ensure};
use serde_json::{Map, Value, json};
use solana_account::Account;
use solana_address::Address;
use solana_rpc_client_types::config::RpcTokenAccountsFilter;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};
use sundog_client::fork::{Fetched, Forked, Lookup, Rule, Upstream};
use sundog_rpc::fork::Scan;
use sundog_types::lock;

/// The most account data in one request: what a transaction can load.
const REQUEST_BYTES_MAX: usize = 64 << 20;
/// The most accounts and data that one scan imports. All of it passes through consensus.
const SCAN_ACCOUNTS_MAX: usize = 10_000;
const SCAN_BYTES_MAX: usize = 16 << 20;
/// Addresses that are marked offline. Further ones are refused.
const OFFLINE_MAX: usize = 65_536;

/// Why the source gave no answer.
enum Unanswered {
    /// Nothing responded, for this reason. The cache may stand in for the source.
    Down(String),
    Failed(anyhow::Error),
}

/// The source of a running fork.
pub(crate) struct Source {
    /// `None` with `--fork cache`: the cache is then the whole source, and what it lacks does not exist.
    provider: Option<Arc<Provider>>,
    cache: Mutex<Cache>,
    /// Whether the cache is to be opened for writing once the source responds, because it was down at the start.
    awaits_source: Mutex<bool>,
    /// The most addresses that the provider takes in one call. Held while the source is asked, so that nodes that need
    /// the same account cause one call. Cached accounts do not wait for it.
    batch_limit: Mutex<usize>,
    /// Whether each offline address includes the accounts that it owns.
    offline: Mutex<BTreeMap<Address, bool>>,
}

impl Source {
    pub(super) const fn new(provider: Option<Arc<Provider>>, cache: Cache, awaits_source: bool) -> Self {
        Self {
            provider,
            cache: Mutex::new(cache),
            awaits_source: Mutex::new(awaits_source),
            batch_limit: Mutex::new(BATCH_MAX),
            offline: Mutex::new(BTreeMap::new()),
        }
    }

    /// Sends requests to the source, and notes when it has gone down.
    fn ask<T>(
        &self,
        provider: &Arc<Provider>,
        send: impl FnOnce(Remote<'_>) -> anyhow::Result<T>,
    ) -> Result<T, Unanswered> {
        let connection = provider.connect().map_err(Unanswered::Down)?;
        if std::mem::take(&mut *lock(&self.awaits_source)) {
            let mut cache = lock(&self.cache);
            let recorded = cache.source();
            cache.start_writing(recorded).map_err(Unanswered::Failed)?;
        }

        match send(Remote::over(connection, &Deadline::from_now())) {
            Ok(answer) => Ok(answer),
            Err(error) if is_unreachable(&error) => Err(Unanswered::Down(provider.note_outage(&error))),
            Err(error) => Err(Unanswered::Failed(error)),
        }
    }

    /// Downloads accounts, and keeps the batch limit that the source turns out to have.
    fn download(
        &self,
        provider: &Arc<Provider>,
        batch_limit: &mut usize,
        addresses: &[Address],
    ) -> Result<BTreeMap<Address, Fetched>, Unanswered> {
        self.ask(provider, |remote| {
            let mut download = Download::new(remote, REQUEST_BYTES_MAX);
            download.batch_limit = *batch_limit;
            download.fetch(addresses)?;
            *batch_limit = download.batch_limit;

            let mut fetched = BTreeMap::new();
            for (address, slot) in download.slots {
                fetched.insert(
                    address,
                    Fetched::new(slot, download.accounts.remove(&address).as_ref().map(forked)),
                );
            }
            Ok(fetched)
        })
    }

    /// Fetches the addresses that the cache has no current entry for.
    fn refresh(&self, addresses: &[Address]) -> Result<BTreeMap<Address, Fetched>, Unanswered> {
        let outdated = || {
            let cache = lock(&self.cache);
            Vec::from_iter(
                addresses
                    .iter()
                    .copied()
                    .filter(|address| !cache.is_current(&Key::Account(*address))),
            )
        };
        let Some(provider) = self.provider.as_ref().filter(|_| !outdated().is_empty()) else {
            return Ok(BTreeMap::new());
        };

        let mut batch_limit = lock(&self.batch_limit);
        let fetched = self.download(provider, &mut batch_limit, &outdated())?;
        let mut cache = lock(&self.cache);
        for (address, found) in &fetched {
            cache
                .put(&Line::account(address, found))
                .map_err(|why| Unanswered::Failed(anyhow!(why)))?;
        }
        Ok(fetched)
    }

    /// What the source or the cache has at each address, whether or not it is marked offline.
    fn look_up(&self, addresses: &[Address]) -> Result<BTreeMap<Address, Lookup>, String> {
        let (fetched, uncached) = match self.refresh(addresses) {
            Ok(fetched) if self.provider.is_none() => (fetched, Lookup::Fetched(Fetched::default())),
            Ok(fetched) => (
                fetched,
                Lookup::NotFetched("the cache was reset during the request".to_owned()),
            ),
            Err(Unanswered::Down(reason)) => (BTreeMap::new(), Lookup::NotFetched(reason)),
            Err(Unanswered::Failed(why)) => {
                return Err(format!(
                    "An account could not be fetched from the fork's source: {}",
                    reworded(&why)
                ));
            }
        };

        let mut found = BTreeMap::new();
        let mut bytes = 0;
        for address in addresses {
            let entry = match fetched.get(address) {
                Some(entry) => Some(entry.clone()),
                None => lock(&self.cache).account(address)?,
            };
            let account = entry.as_ref().and_then(|entry| entry.account.as_ref());
            bytes += account.map_or(0, |account| account.data.len() / 4 * 3);
            if bytes > REQUEST_BYTES_MAX {
                return Err(format!(
                    "One call imports at most {} MiB; name fewer accounts",
                    REQUEST_BYTES_MAX >> 20
                ));
            }
            found.insert(*address, entry.map_or_else(|| uncached.clone(), Lookup::Fetched));
        }
        Ok(found)
    }

    /// Whether the source is known to have no account at an address.
    fn lacks(&self, address: Address) -> Result<bool, String> {
        Ok(matches!(
            self.look_up(&[address])?.get(&address),
            Some(Lookup::Fetched(Fetched { account: None, .. }))
        ))
    }

    fn online(&self, addresses: &[Address]) -> Vec<Address> {
        let offline = lock(&self.offline);
        addresses
            .iter()
            .copied()
            .filter(|address| !offline.contains_key(address))
            .collect()
    }

    /// What to tell a node about each address, given the offline marks. Only offline addresses are missing from `found`.
    fn unless_offline(&self, addresses: &[Address], found: &BTreeMap<Address, Lookup>) -> Vec<Lookup> {
        let offline = lock(&self.offline);
        let has_offline_owner = |lookup: &Lookup| {
            let Lookup::Fetched(Fetched {
                account: Some(account), ..
            }) = lookup
            else {
                return false;
            };
            account
                .owner
                .parse::<Address>()
                .is_ok_and(|owner| offline.get(&owner) == Some(&true))
        };

        let mut lookups = Vec::new();
        for address in addresses {
            let lookup = found.get(address).filter(|lookup| !has_offline_owner(lookup));
            lookups.push(lookup.cloned().unwrap_or(Lookup::Fetched(Fetched::default())));
        }
        lookups
    }

    /// Whether a scan can find nothing at the source, so that asking would only spend quota.
    fn is_pointless(&self, scan: &Scan) -> Result<bool, String> {
        Ok(match scan {
            // Its accounts describe this chain, and the supervisor scans them regularly.
            Scan::ProgramAccounts { program, .. } if *program == sundog_cheats::PROGRAM => true,
            Scan::ProgramAccounts { program, .. } => lock(&self.offline).get(program) == Some(&true),
            Scan::TokenLargestAccounts { mint } => lock(&self.offline).contains_key(mint) || self.lacks(*mint)?,
            _ => false,
        })
    }

    /// Runs a scan at the source, and caches what it finds.
    fn search(&self, provider: &Arc<Provider>, scan: &Scan, key: &Key) -> Result<Vec<Address>, String> {
        let config = [("encoding", "base64+zstd"), ("commitment", "confirmed")];
        let (method, params) = scan.to_call(Map::from_iter(
            config.map(|(key, value)| (key.to_owned(), json!(value))),
        ));
        let answer = self.ask(provider, |remote| {
            parse_rows(remote.call(method, &params)?).map_err(|why| anyhow!(remote.quote(&why.to_string())))
        });
        let failed = |why: &anyhow::Error| format!("The fork's source could not serve {method}: {}", reworded(why));

        let rows = match answer {
            Ok(rows) => rows,
            Err(Unanswered::Down(reason)) => {
                let cached = lock(&self.cache).addresses(key)?;
                let error = format!("This {method} call is not in the fork's cache, and {reason}");
                return cached.map_or_else(|| self.empty_if_local(scan, error), Ok);
            }
            Err(Unanswered::Failed(why)) => match why.downcast_ref::<Failure>() {
                Some(failure) if failure.recovery == Recovery::SmallerBatch => return Err(failed(&too_large())),
                // The source does not know a mint that was created here.
                Some(failure) if failure.lacks_token() => Vec::new(),
                // A refusal says nothing about the accounts, so it is not cached.
                Some(failure) if failure.refuses_scan() => {
                    let error = format!(
                        "The fork's source refuses this {method} call ({}); narrow the scan, or fork from another provider",
                        failure.reason()
                    );
                    return self.empty_if_local(scan, error);
                }
                _ => return Err(failed(&why)),
            },
        };

        let addresses: Vec<Address> = rows.iter().map(|(address, _)| *address).collect();
        let mut cache = lock(&self.cache);
        for (address, fetched) in rows.iter().filter(|(_, fetched)| fetched.account.is_some()) {
            cache.put(&Line::account(address, fetched))?;
        }
        cache.put(&Line::scan(key, &addresses))?;
        Ok(addresses)
    }

    /// Runs a scan on a cache that is the whole source. A recorded result would not do: it lacks the accounts that were
    /// cached later, and a read by address would add those to the next scan.
    fn search_cache(&self, scan: &Scan) -> Result<Vec<Address>, String> {
        let finds = scan.matcher().map_err(|error| error.message)?;
        let candidates = lock(&self.cache).owned_by(scan.programs())?;

        let mut found = Vec::new();
        let mut bytes = 0;
        for address in candidates {
            let cached = lock(&self.cache).account(&address)?.and_then(|fetched| fetched.account);
            let Some(forked) = cached else { continue };
            let Some((owner, data)) = forked.decode() else { continue };

            let length = data.len();
            let account = Account {
                data,
                ..Account::empty(forked.lamports, &owner)
            };
            if finds(&account.into()) {
                found.push(address);
                bytes += length;
            }
            if found.len() > SCAN_ACCOUNTS_MAX || bytes > SCAN_BYTES_MAX {
                return Err(format!("The fork's cache cannot serve this scan: {}", too_large()));
            }
        }
        Ok(found)
    }

    /// The result of a scan that the source has not served: nothing if its program or mint exists only on this chain,
    /// and otherwise the error.
    fn empty_if_local(&self, scan: &Scan, error: String) -> Result<Vec<Address>, String> {
        let subject = match scan {
            Scan::ProgramAccounts { program, .. } => Some(*program),
            Scan::TokenAccountsByOwner {
                filter: RpcTokenAccountsFilter::Mint(mint),
                ..
            }
            | Scan::TokenAccountsByDelegate {
                filter: RpcTokenAccountsFilter::Mint(mint),
                ..
            } => mint.parse().ok(),
            _ => None,
        };
        if subject.is_some_and(|subject| self.lacks(subject) == Ok(true)) {
            Ok(Vec::new())
        } else {
            Err(error)
        }
    }
}

impl Upstream for Source {
    fn accounts(&self, addresses: &[Address]) -> Result<Vec<Lookup>, String> {
        Ok(self.unless_offline(addresses, &self.look_up(&self.online(addresses))?))
    }

    fn latest(&self, addresses: &[Address]) -> Result<Vec<Lookup>, String> {
        let not_fetched = |reason: String| Ok(vec![Lookup::NotFetched(reason); addresses.len()]);
        let Some(provider) = &self.provider else {
            return not_fetched("the fork has only its cache".to_owned());
        };

        let online = self.online(addresses);
        let downloaded = self.download(provider, &mut lock(&self.batch_limit), &online);
        match downloaded {
            Ok(fetched) => {
                let found = fetched
                    .into_iter()
                    .map(|(address, fetched)| (address, Lookup::Fetched(fetched)));
                Ok(self.unless_offline(addresses, &found.collect()))
            }
            Err(Unanswered::Down(reason)) => not_fetched(reason),
            Err(Unanswered::Failed(why)) => {
                Err(format!("A streamed account could not be refreshed: {}", reworded(&why)))
            }
        }
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Address>, String> {
        if self.is_pointless(scan)? {
            return Ok(Vec::new());
        }
        let Some(provider) = &self.provider else {
            return self.search_cache(scan);
        };
        let key = Key::of_scan(scan);
        if lock(&self.cache).is_current(&key) {
            return Ok(lock(&self.cache).addresses(&key)?.unwrap_or_default());
        }
        self.search(provider, scan, &key)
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
    anyhow!(
        "a fork's scan is limited to {SCAN_ACCOUNTS_MAX} accounts and {} MiB; add filters",
        SCAN_BYTES_MAX >> 20
    )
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
        let address = row["pubkey"]
            .as_str()
            .or(row["address"].as_str())
            .and_then(|text| text.parse().ok());
        let Some(address) = address else {
            bail!("its result has an entry without an address; use another --url")
        };
        let account = row
            .get_mut("account")
            .map(|value| decode_remote(value.take()))
            .transpose();
        let account = account.map_err(|why| anyhow!("account {address} is invalid: {why}"))?;
        bytes += account.as_ref().map_or(0, |account| account.data.len());
        ensure!(bytes <= SCAN_BYTES_MAX, too_large());
        found.push((address, Fetched::new(slot, account.as_ref().map(forked))));
    }
    Ok(found)
}
