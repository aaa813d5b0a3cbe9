//! The ledger directory that `solana-genesis` makes.
//!
//! For a development cluster, that program activates every feature gate, including some that Sundog cannot follow. To
//! run such a genesis unchanged would be to claim rules that we do not apply. So we run a copy without those gates.
//! Every Sundog node derives the same copy, and its different hash keeps Agave's nodes, which would diverge, apart.

use anyhow::ensure;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
use sundog_runtime::{
    GenesisConfig, Rules,
    genesis::is_active_gate,
    rules::{Support, UnimplementedGate, newer_gates},
};
use sundog_startup::{
    bootstrap::fetch,
    config::{Settings, genesis_in},
};
use sundog_storage::{files, store::FjallStore};
use sundog_types::Pubkey;

/// The copy's name in the ledger directory. The original stays as it is.
const COPY: &str = "genesis-sundog.bin";
/// This gate works only with `block_revenue_sharing`, which we lack. `solana create-vote-account` checks it alone, and would
/// then send an instruction that fails.
const DEPENDENT_GATES: [&str; 1] = ["vote_account_initialize_v2"];
/// Each further gate doubles the time that it takes to refuse a foreign genesis.
const RESTORED_GATES_MAX: usize = 12;

/// The genesis in a ledger directory. A script may have copied only the archive there.
pub(super) fn find(ledger: &Path) -> Option<PathBuf> {
    [genesis_in(ledger), ledger.join("genesis.tar.bz2")]
        .into_iter()
        .find(|file| file.exists())
}

/// The gates that a copy of this genesis must not have, whether or not it has them.
fn unusable_gates(genesis: &GenesisConfig) -> BTreeSet<Pubkey> {
    // The one unsupported gate of the 3.1 rules selects another consensus protocol, which must not be dropped quietly.
    let rules = Rules::of(genesis);
    if rules == Rules::V3_1 {
        return BTreeSet::new();
    }

    let mut unusable = BTreeSet::from_iter(UnimplementedGate::in_genesis(genesis).map(|gate| gate.0));
    for gate in rules.gates() {
        if gate.support == Support::Unsupported || DEPENDENT_GATES.contains(&gate.name) {
            unusable.insert(gate.id);
        }
    }

    // A later 4.4 release knows the gates that mainnet has activated since 4.4.0.
    unusable.extend(
        newer_gates()
            .iter()
            .filter(|gate| gate.mainnet_slot.is_some())
            .map(|gate| gate.id),
    );
    unusable
}

/// Stores the original genesis for a joiner that knows only its hash or shred version, while the cluster serves the copy.
pub(super) fn fetch_original(settings: &Settings) -> anyhow::Result<()> {
    let Some(ledger) = settings.ledger.as_ref().filter(|ledger| find(ledger).is_none()) else {
        return Ok(());
    };
    let has_expectation = settings.expected_genesis_hash.is_some() || settings.expected_shred_version.is_some();
    if settings.genesis.is_some() || settings.entrypoint_addresses().is_empty() || !has_expectation {
        return Ok(());
    }

    if let Some(original) = original_of(fetch::unverified_genesis(settings)?, settings) {
        files::make_directory(ledger)?;
        files::write_whole(&genesis_in(ledger), &original.encode())?;
    }
    Ok(())
}

/// Puts dropped gates back until the genesis is the expected one, which also proves the copy.
pub(super) fn original_of(mut genesis: GenesisConfig, settings: &Settings) -> Option<GenesisConfig> {
    let is_expected = |genesis: &GenesisConfig| match &settings.expected_genesis_hash {
        Some(hash) => genesis.hash().to_string() == *hash,
        None => settings.expected_shred_version == Some(genesis.shred_version()),
    };
    if is_expected(&genesis) {
        return None;
    }

    let active = genesis.accounts.get(&Rules::MARKER)?.clone();
    let mut gates = unusable_gates(&genesis);
    gates.retain(|gate| !genesis.accounts.contains_key(gate));
    assert!(
        gates.len() <= RESTORED_GATES_MAX,
        "there are too many combinations of gates to try"
    );

    // The usual original has them all, so that comes first.
    for combination in (1..1_u32 << gates.len()).rev() {
        for (bit, gate) in gates.iter().enumerate() {
            if combination >> bit & 1 == 1 {
                genesis.accounts.insert(*gate, active.clone());
            } else {
                genesis.accounts.remove(gate);
            }
        }
        if is_expected(&genesis) {
            return Some(genesis);
        }
    }
    None
}

/// The gates that an existing copy lacks.
fn dropped_earlier(original: &GenesisConfig, copy: &Path) -> anyhow::Result<BTreeSet<Pubkey>> {
    let mut dropped = BTreeSet::new();
    if copy.exists() {
        let copy = files::read_genesis(copy)?;
        for (address, account) in &original.accounts {
            if is_active_gate(account) && !copy.accounts.contains_key(address) {
                dropped.insert(*address);
            }
        }
    }
    Ok(dropped)
}

/// Points the settings at a copy of the genesis if the original has unsupported gates, and returns a notice of that.
pub(super) fn drop_unsupported_gates(settings: &mut Settings) -> anyhow::Result<Option<String>> {
    let Some(ledger) = settings.ledger.clone() else {
        return Ok(None);
    };
    let Some(original) = settings.genesis.clone().or_else(|| find(&ledger)) else {
        return Ok(None);
    };
    let mut genesis = files::read_genesis(&original)?;
    let (old_hash, old_version) = (genesis.hash().to_string(), genesis.shred_version());

    // A chain keeps the genesis that it began with, although another release supports other gates.
    let copy = ledger.join(COPY);
    let mut dropped = unusable_gates(&genesis);
    if FjallStore::is_at(&ledger) {
        dropped = dropped_earlier(&genesis, &copy)?;
    }
    dropped.retain(|gate| genesis.accounts.remove(gate).is_some());
    if dropped.is_empty() {
        return Ok(None);
    }

    // A script knows the hash and the shred version that `solana-genesis` printed, or those that a node reports.
    let (hash, version) = (genesis.hash().to_string(), genesis.shred_version());
    if let Some(expected) = settings.expected_genesis_hash.replace(hash.clone()) {
        ensure!(
            expected == old_hash || expected == hash,
            "{} has the hash {old_hash}, not {expected}; use that cluster's genesis, or correct \
             --expected-genesis-hash",
            original.display()
        );
    }
    if settings.expected_shred_version == Some(old_version) {
        settings.expected_shred_version = Some(version);
    }

    files::make_directory(&ledger)?;
    files::write_whole(&copy, &genesis.encode())?;

    let name = |gate: &Pubkey| {
        UnimplementedGate(*gate)
            .known()
            .map_or_else(|| gate.to_string(), |known| known.name.to_owned())
    };
    let names = Vec::from_iter(dropped.iter().map(name)).join(", ");
    let addresses = Vec::from_iter(dropped.iter().map(ToString::to_string)).join(" ");
    let notice = format!(
        "Sundog does not support the feature gates {names}, so it runs {}, a copy of the genesis without them. The \
         genesis hash is now {hash} and the shred version {version}, so Agave nodes cannot join. To avoid that, create \
         the genesis with `solana-genesis --deactivate-feature {addresses}`",
        copy.display()
    );
    settings.genesis = Some(copy);
    Ok(Some(notice))
}
