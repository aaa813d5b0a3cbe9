//! The ledger directory that `solana-genesis` makes.
//!
//! For a development cluster, that program activates every feature gate, including some that Sundog cannot follow. To
//! run such a genesis unchanged would be to claim rules that we do not apply. So we run a copy without those gates.
//! Every Sundog node derives the same copy, and its different hash keeps Agave's nodes, which would diverge, apart.

use anyhow::ensure;
use std::path::{Path, PathBuf};
use sundog_config::{Settings, genesis_in};
use sundog_runtime::{Rules, rules::Support};
use sundog_storage::files;

/// The copy's name in the ledger directory. The original stays as it is.
const COPY: &str = "genesis-sundog.bin";

/// The genesis in a ledger directory. A script may have copied only the archive there.
pub(super) fn find(ledger: &Path) -> Option<PathBuf> {
    [genesis_in(ledger), ledger.join("genesis.tar.bz2")].into_iter().find(|file| file.exists())
}

/// Points the settings at a copy of the genesis if the original has unsupported gates, and returns a notice of that.
pub(super) fn drop_unsupported_gates(settings: &mut Settings) -> anyhow::Result<Option<String>> {
    let Some(ledger) = settings.ledger.clone() else { return Ok(None) };
    let Some(original) = settings.genesis.clone().or_else(|| find(&ledger)) else { return Ok(None) };
    let mut genesis = files::read_genesis(&original)?;
    let (old_hash, old_version) = (genesis.hash().to_string(), genesis.shred_version());

    // The one unsupported gate of the 3.1 rules selects another consensus protocol, which must not be dropped quietly.
    let rules = Rules::of(&genesis);
    let mut dropped = Vec::new();
    for gate in rules.gates() {
        if rules != Rules::V3_1 && gate.support == Support::Unsupported && genesis.accounts.remove(&gate.id).is_some() {
            dropped.push(gate);
        }
    }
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

    let copy = ledger.join(COPY);
    files::make_directory(&ledger)?;
    files::write_whole(&copy, &genesis.encode())?;

    let names = Vec::from_iter(dropped.iter().map(|gate| gate.name)).join(", ");
    let addresses = Vec::from_iter(dropped.iter().map(|gate| gate.id.to_string())).join(" ");
    let notice = format!(
        "Sundog does not support the feature gates {names}, so it runs {}, a copy of the genesis without them. The \
         genesis hash is now {hash} and the shred version {version}, so Agave nodes cannot join. To avoid that, create \
         the genesis with `solana-genesis --deactivate-feature {addresses}`",
        copy.display()
    );
    settings.genesis = Some(copy);
    Ok(Some(notice))
}
