//! Accounts that are copied from a running cluster.

use super::{
    address,
    download::Download,
    lookup_table,
    remote::{Progress, Remote},
};
use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use serde_json::json;
use solana_account::Account;
use solana_address::Address;
use std::collections::{BTreeMap, BTreeSet};
use sundog_runtime::genesis::{
    FEATURE_GATES, GenesisConfig, MAX_FIRST_SLOT, MAX_GENESIS_BYTES, code_address, is_active_gate,
};

/// The names of public clusters, and their first letters, as in Solana's tools.
const CLUSTERS: [(&str, &str, &str); 4] = [
    ("mainnet-beta", "m", "https://api.mainnet-beta.solana.com"),
    ("testnet", "t", "https://api.testnet.solana.com"),
    ("devnet", "d", "https://api.devnet.solana.com"),
    ("localhost", "l", "http://127.0.0.1:8899"),
];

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
    pub fn fetch(&self, progress: &dyn Progress) -> anyhow::Result<(BTreeMap<Address, Account>, BTreeSet<Address>)> {
        let Some(url) = &self.url else { return Ok(Default::default()) };
        let accounts = addresses(&self.accounts)?;
        let programs = addresses(&self.clone_upgradeable_program)?;
        let tables = addresses(&self.tables)?;
        let named = [&accounts[..], &programs, &tables, &addresses(&self.maybe_clone)?].concat();
        let gates: Vec<Address> = FEATURE_GATES.iter().filter(|_| self.clone_feature_set).map(|gate| gate.id).collect();
        if named.is_empty() && gates.is_empty() {
            return Ok(Default::default());
        }

        // Rate limits count calls, so all flags share two rounds: the named accounts, then the ones they refer to.
        let mut download = Download::new(Remote::new(&located(url), progress)?, MAX_GENESIS_BYTES);
        download.fetch(&[&named[..], &gates].concat())?;
        for address in &accounts {
            download.required("--clone", address)?;
        }
        let mut referenced = Vec::new();
        for address in &programs {
            let code = code_address(download.required("--clone-upgradeable-program", address)?);
            referenced.push(code.ok_or_else(|| {
                anyhow!("--clone-upgradeable-program {address}: it is not an upgradeable program; copy it with --clone")
            })?);
        }
        for address in &tables {
            let entries = lookup_table::entries(download.required("--deep-clone-address-lookup-table", address)?);
            referenced
                .extend(entries.ok_or_else(|| anyhow!("{address} is no address lookup table; copy it with --clone"))?);
        }
        download.fetch(&referenced)?;
        for code in &referenced[..programs.len()] {
            download.required("--clone-upgradeable-program", code)?;
        }

        let mut found = download.accounts;
        let inactive = gates.into_iter().filter(|id| !found.get(id).is_some_and(is_active_gate)).collect();
        let copies = named.iter().chain(&referenced).filter_map(|address| found.remove_entry(address)).collect();
        Ok((copies, inactive))
    }

    /// The slot at which the chain is to begin, if it was given. Without a number the cluster is asked.
    pub fn first_slot(&self, progress: &dyn Progress) -> anyhow::Result<Option<u64>> {
        match (self.warp_slot, &self.url) {
            (Some(None), Some(url)) => {
                let reached =
                    Remote::new(&located(url), progress)?.call("getSlot", &json!([{"commitment": "finalized"}]))?;
                reached.as_u64().map(Some).context("the cluster at --url returned no slot; give --warp-slot a number")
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

#[cfg(test)]
mod tests {
    use super::*;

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
