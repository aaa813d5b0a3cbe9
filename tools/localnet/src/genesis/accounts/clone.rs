//! Accounts that are copied from a running cluster.

use super::{
    download::Download,
    lookup_table,
    remote::{Progress, Remote},
};
use crate::flags::cluster_url::resolved;
use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use serde_json::json;
use solana_account::Account;
use solana_address::Address;
use std::collections::{BTreeMap, BTreeSet};
use sundog_console::address;
use sundog_runtime::{
    Rules,
    genesis::{GenesisConfig, MAX_FIRST_SLOT, MAX_GENESIS_BYTES, code_address, is_active_gate},
};

/// What to clone, and from which cluster.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct CloneArgs {
    /// The cluster to clone from: a URL, or `mainnet-beta`, `testnet`, `devnet`, `localhost`, or the first letter of
    /// one. `env:NAME` reads the URL from that environment variable, which keeps an API key out of `ps`.
    #[arg(long, short, visible_alias = "clone-from", value_name = "URL")]
    url: Option<String>,
    /// Clone these accounts. Can be repeated.
    #[arg(long = "clone", short = 'c', num_args = 1.., value_name = "ADDRESS", requires = "url")]
    accounts: Vec<String>,
    /// Clone these accounts if they exist. Can be repeated.
    #[arg(long, num_args = 1.., value_name = "ADDRESS", requires = "url")]
    maybe_clone: Vec<String>,
    /// Clone these upgradeable programs and their program data. Can be repeated.
    #[arg(long, num_args = 1.., value_name = "ADDRESS", requires = "url")]
    clone_upgradeable_program: Vec<String>,
    /// Clone these accounts, and the program data of those that are upgradeable programs. Can be repeated.
    #[arg(long, num_args = 1.., value_name = "ADDRESS", requires = "url")]
    clone_with_data: Vec<String>,
    /// Clone these address lookup tables and the accounts they reference, skipping any that do not exist. Can be
    /// repeated.
    #[arg(long = "deep-clone-address-lookup-table", num_args = 1.., value_name = "ADDRESS", requires = "url")]
    tables: Vec<String>,
    /// Use the feature gates that are active on the --url cluster, and name any that must be left out.
    #[arg(long, requires = "url")]
    clone_feature_set: bool,
    /// Start at this slot instead of 0. With no value, start at the current slot of the --url cluster.
    #[arg(long, short, value_name = "SLOT", num_args = 0..=1, value_parser = slot)]
    warp_slot: Option<Option<u64>>,
}

/// Parses the slot at which a chain begins.
fn slot(text: &str) -> Result<u64, String> {
    let slot = text
        .trim()
        .replace('_', "")
        .parse()
        .ok()
        .filter(|slot| *slot <= MAX_FIRST_SLOT);
    slot.ok_or_else(|| format!("the first slot must be between 0 and {MAX_FIRST_SLOT}"))
}

type Cloned = (BTreeMap<Address, Account>, Option<BTreeSet<Address>>);

impl CloneArgs {
    /// The copies, and with --clone-feature-set the gates that are active there.
    pub(crate) fn fetch(&self, rules: Rules, progress: &dyn Progress) -> anyhow::Result<Cloned> {
        let Some(url) = &self.url else {
            return Ok(Default::default());
        };
        let accounts = addresses(&self.accounts)?;
        let programs = addresses(&self.clone_upgradeable_program)?;
        let with_data = addresses(&self.clone_with_data)?;
        let tables = addresses(&self.tables)?;
        let named = [
            &accounts[..],
            &programs,
            &with_data,
            &tables,
            &addresses(&self.maybe_clone)?,
        ]
        .concat();
        let known = rules
            .gates()
            .iter()
            .chain(Rules::default().gates())
            .chain(sundog_runtime::rules::newer_gates())
            .filter(|_| self.clone_feature_set);
        let gates = Vec::from_iter(known.map(|gate| gate.id).collect::<BTreeSet<Address>>());
        if named.is_empty() && gates.is_empty() {
            return Ok(Default::default());
        }

        // Rate limits count calls, so all flags share two rounds: the named accounts, then the ones they refer to.
        let mut download = Download::new(Remote::new(&resolved(url)?, progress)?, MAX_GENESIS_BYTES);
        download.fetch(&[&named[..], &gates].concat())?;
        for address in &accounts {
            download.required("--clone", address)?;
        }
        let mut referenced = Vec::new();
        for address in &programs {
            let code = code_address(download.required("--clone-upgradeable-program", address)?);
            referenced.push(code.ok_or_else(|| {
                anyhow!(
                    "--clone-upgradeable-program {address}: the account is not an upgradeable program; use --clone \
                     instead"
                )
            })?);
        }
        for address in &with_data {
            referenced.extend(code_address(download.required("--clone-with-data", address)?));
        }
        let codes = referenced.len();
        for address in &tables {
            let entries = lookup_table::entries(download.required("--deep-clone-address-lookup-table", address)?);
            referenced.extend(
                entries.ok_or_else(|| anyhow!("{address} is not an address lookup table; use --clone instead"))?,
            );
        }
        download.fetch(&referenced)?;
        for code in &referenced[..codes] {
            download.required("--clone-upgradeable-program", code)?;
        }

        let mut found = download.accounts;
        let active = gates
            .into_iter()
            .filter(|id| found.get(id).is_some_and(is_active_gate))
            .collect();
        let copies = named
            .iter()
            .chain(&referenced)
            .filter_map(|address| found.remove_entry(address))
            .collect();
        Ok((copies, self.clone_feature_set.then_some(active)))
    }

    /// The slot at which the chain is to begin, if it was given or a cluster is `forked` there. Without a number the
    /// cluster is asked.
    pub(crate) fn first_slot(&self, forked: Option<u64>, progress: &dyn Progress) -> anyhow::Result<Option<u64>> {
        match (self.warp_slot, &self.url) {
            (None, _) | (Some(None), None) if forked.is_some() => Ok(forked),
            (Some(None), Some(url)) => {
                let reached =
                    Remote::new(&resolved(url)?, progress)?.call("getSlot", &json!([{"commitment": "finalized"}]))?;
                reached
                    .as_u64()
                    .map(Some)
                    .context("the cluster at --url returned no slot; pass a slot to --warp-slot")
            }
            (Some(None), None) => {
                bail!(
                    "--warp-slot with no value uses another cluster's current slot; pass that cluster's --url, or a \
                     slot"
                )
            }
            (given, _) => Ok(given.flatten()),
        }
    }

    /// The flags that ask for an account or a first slot that an existing genesis does not have.
    pub(crate) fn unmet(&self, genesis: &GenesisConfig) -> anyhow::Result<Vec<String>> {
        let parts = [
            ("--clone", &self.accounts),
            ("--clone-upgradeable-program", &self.clone_upgradeable_program),
            ("--clone-with-data", &self.clone_with_data),
            ("--deep-clone-address-lookup-table", &self.tables),
        ];
        let mut unmet = Vec::new();
        for (flag, given) in parts {
            if !addresses(given)?
                .iter()
                .all(|address| genesis.accounts.contains_key(address))
            {
                unmet.push(flag.to_owned());
            }
        }
        let begins_as_asked =
            |asked: Option<u64>| asked.map_or(genesis.first_slot > 0, |slot| slot == genesis.first_slot);
        unmet.extend(
            self.warp_slot
                .filter(|asked| !begins_as_asked(*asked))
                .map(|_| "--warp-slot".to_owned()),
        );
        Ok(unmet)
    }
}

fn addresses(given: &[String]) -> anyhow::Result<Vec<Address>> {
    given.iter().map(|text| address(text)).collect()
}
