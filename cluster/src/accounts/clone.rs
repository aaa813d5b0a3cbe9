//! Accounts that are copied from a running cluster.

use super::{address, dump};
use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use serde_json::{Value, json};
use solana_account::Account;
use solana_address::Address;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_os::net::client::Client;
use sundog_runtime::genesis::{FEATURE_GATES, GenesisConfig, MAX_FIRST_SLOT, code_address, is_active_gate};

/// The most accounts that public clusters give in one answer.
const ACCOUNTS_MAX: usize = 100;
/// How long an answer may take: programs have megabytes.
const PATIENCE: Duration = Duration::from_secs(60);
/// The names of public clusters, and their first letters, as in Solana's tools.
const CLUSTERS: [(&str, &str, &str); 4] = [
    ("mainnet-beta", "m", "https://api.mainnet-beta.solana.com"),
    ("testnet", "t", "https://api.testnet.solana.com"),
    ("devnet", "d", "https://api.devnet.solana.com"),
    ("localhost", "l", "http://127.0.0.1:8899"),
];

/// The program that owns address lookup tables.
const TABLES: Address = Address::from_str_const("AddressLookupTab1e1111111111111111111111111");
/// Bytes of a lookup table before its addresses.
const TABLE_HEADER: usize = 56;

/// What to copy from which cluster.
#[derive(Args, Clone, Debug, Default)]
pub struct CloneArgs {
    /// The cluster to copy from: a URL, or `mainnet-beta`, `testnet`, `devnet`, `localhost`, or their first letters.
    #[arg(long, short, value_name = "URL")]
    url: Option<String>,
    /// Copy these accounts. Repeat for more.
    #[arg(long = "clone", short = 'c', num_args = 1.., value_name = "ADDRESS", requires = "url")]
    accounts: Vec<String>,
    /// Copy these accounts if they exist. Repeat for more.
    #[arg(long, num_args = 1.., value_name = "ADDRESS", requires = "url")]
    maybe_clone: Vec<String>,
    /// Copy these programs with their code. Repeat for more.
    #[arg(long, num_args = 1.., value_name = "ADDRESS", requires = "url")]
    clone_upgradeable_program: Vec<String>,
    /// Copy these address lookup tables, and those of the accounts in them that exist. Repeat for more.
    #[arg(long = "deep-clone-address-lookup-table", num_args = 1.., value_name = "ADDRESS", requires = "url")]
    tables: Vec<String>,
    /// Start without the feature gates that are not active on that cluster.
    #[arg(long, requires = "url")]
    clone_feature_set: bool,
    /// Begin at this slot instead of 0. Without a slot: at the one that the cluster of --url has reached.
    #[arg(long, short, value_name = "SLOT", num_args = 0..=1, value_parser = slot)]
    warp_slot: Option<Option<u64>>,
}

/// Parses the slot at which a chain begins.
fn slot(text: &str) -> Result<u64, String> {
    let slot = text.trim().replace('_', "").parse().ok().filter(|slot| *slot <= MAX_FIRST_SLOT);
    slot.ok_or_else(|| format!("a chain can begin at slot 0 to {MAX_FIRST_SLOT}; give one of these"))
}

impl CloneArgs {
    /// The copies, and the gates that are not active there.
    pub fn fetch(&self) -> anyhow::Result<(BTreeMap<Address, Account>, BTreeSet<Address>)> {
        let (mut copies, mut inactive) = (BTreeMap::new(), BTreeSet::new());
        let Some(url) = &self.url else { return Ok((copies, inactive)) };
        let cluster = Cluster(Client::patient(&located(url), PATIENCE));
        copies.extend(cluster.existing("--clone", &addresses(&self.accounts)?)?);
        copies.extend(cluster.accounts(&addresses(&self.maybe_clone)?)?.into_iter().filter_map(found));
        let programs = cluster.existing("--clone-upgradeable-program", &addresses(&self.clone_upgradeable_program)?)?;
        for (address, program) in &programs {
            let code = code_address(program);
            let code = code.ok_or_else(|| {
                anyhow!("--clone-upgradeable-program {address}: it is not an upgradeable program; copy it with --clone")
            })?;
            copies.extend(cluster.existing("--clone-upgradeable-program", &[code])?);
        }
        copies.extend(programs);
        for (address, table) in cluster.existing("--deep-clone-address-lookup-table", &addresses(&self.tables)?)? {
            let listed = listed(&table);
            let listed = listed.ok_or_else(|| anyhow!("{address} is no address lookup table; copy it with --clone"))?;
            copies.extend(cluster.accounts(&listed)?.into_iter().filter_map(found));
            copies.insert(address, table);
        }
        if self.clone_feature_set {
            let gates: Vec<Address> = FEATURE_GATES.iter().map(|gate| gate.id).collect();
            let gates = cluster.accounts(&gates)?.into_iter();
            inactive.extend(gates.filter(|(_, gate)| !gate.as_ref().is_some_and(is_active_gate)).map(|(id, _)| id));
        }
        Ok((copies, inactive))
    }

    /// The slot at which the chain is to begin, if it was given. Without a number the cluster is asked.
    pub fn first_slot(&self) -> anyhow::Result<Option<u64>> {
        match (self.warp_slot, &self.url) {
            (Some(None), Some(url)) => {
                let reached = Client::patient(&located(url), PATIENCE).slot("finalized").context("--url")?;
                Ok(Some(reached))
            }
            (Some(None), None) => {
                bail!("--warp-slot without a slot takes that of another cluster; give its --url, or a slot")
            }
            (given, _) => Ok(given.flatten()),
        }
    }

    /// The flags that ask for an account or a first slot that an existing genesis does not have.
    pub fn unmet(&self, genesis: &GenesisConfig) -> anyhow::Result<Vec<String>> {
        let parts = [
            ("--clone", &self.accounts),
            ("--clone-upgradeable-program", &self.clone_upgradeable_program),
            ("--deep-clone-address-lookup-table", &self.tables),
        ];
        let mut unmet = Vec::new();
        for (flag, given) in parts {
            if !addresses(given)?.iter().all(|address| genesis.accounts.contains_key(address)) {
                unmet.push(flag.to_owned());
            }
        }
        let begins_as_asked =
            |asked: Option<u64>| asked.map_or(genesis.first_slot > 0, |slot| slot == genesis.first_slot);
        unmet.extend(self.warp_slot.filter(|asked| !begins_as_asked(*asked)).map(|_| "--warp-slot".to_owned()));
        Ok(unmet)
    }
}

fn addresses(given: &[String]) -> anyhow::Result<Vec<Address>> {
    given.iter().map(|text| address(text)).collect()
}

/// The addresses in a lookup table, if the account is one.
fn listed(table: &Account) -> Option<Vec<Address>> {
    let addresses = table.data.get(TABLE_HEADER..).filter(|_| table.owner == TABLES)?;
    Some(addresses.as_chunks().0.iter().map(|bytes| Address::new_from_array(*bytes)).collect())
}

fn found((address, account): (Address, Option<Account>)) -> Option<(Address, Account)> {
    Some((address, account?))
}

/// The URL that a name or an address without `http://` stands for.
fn located(url: &str) -> String {
    let url = url.trim();
    let known = CLUSTERS.iter().find(|(name, letter, _)| url == *name || url == *letter);
    match known {
        Some((_, _, known)) => (*known).to_owned(),
        None if url.contains("://") => url.to_owned(),
        None => format!("http://{url}"),
    }
}

/// A cluster that is asked for accounts.
struct Cluster(Client);

impl Cluster {
    /// Accounts, with `None` for those that do not exist.
    fn accounts(&self, addresses: &[Address]) -> anyhow::Result<Vec<(Address, Option<Account>)>> {
        let mut accounts = Vec::with_capacity(addresses.len());
        for some in addresses.chunks(ACCOUNTS_MAX) {
            let names: Vec<String> = some.iter().map(ToString::to_string).collect();
            let how = json!({"encoding": "base64+zstd", "commitment": "confirmed"});
            let mut answer = self.0.call("getMultipleAccounts", &json!([names, how])).context("--url")?;
            let Value::Array(values) = answer["value"].take() else { bail!("--url: its answer has no accounts") };
            if values.len() != some.len() {
                bail!("--url: it answers with {} accounts, and was asked for {}", values.len(), some.len());
            }
            for (address, value) in some.iter().zip(values) {
                let account = if value.is_null() { None } else { Some(dump::decode(value)) };
                let account =
                    account.transpose().map_err(|why| anyhow!("account {address} cannot be copied: {why}"))?;
                accounts.push((*address, account));
            }
        }
        Ok(accounts)
    }

    /// Accounts that have to exist.
    fn existing(&self, flag: &str, addresses: &[Address]) -> anyhow::Result<Vec<(Address, Account)>> {
        let all = self.accounts(addresses)?.into_iter();
        let exists = |(address, account): (Address, Option<Account>)| {
            let absent = || anyhow!("{flag} {address}: that cluster has no such account; check address and --url");
            Ok((address, account.ok_or_else(absent)?))
        };
        all.map(exists).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lookup_table_names_its_addresses_after_its_header() {
        let address = Address::new_from_array([9; 32]);
        let data = [&[1; TABLE_HEADER][..], address.as_ref(), address.as_ref()].concat();
        let table = Account { data, owner: TABLES, ..Account::default() };
        assert_eq!(listed(&table), Some(vec![address, address]));
        assert_eq!(listed(&Account { owner: address, ..table }), None);
    }

    #[test]
    fn a_cluster_is_named_as_in_solanas_tools() {
        for (given, url) in [
            ("m", "https://api.mainnet-beta.solana.com"),
            ("devnet", "https://api.devnet.solana.com"),
            ("localhost", "http://127.0.0.1:8899"),
            (" http://10.0.0.1:8899 ", "http://10.0.0.1:8899"),
            ("127.0.0.1:8909", "http://127.0.0.1:8909"),
        ] {
            assert_eq!(located(given), url);
        }
    }
}
