//! Changes the build and the settings of single nodes.

use super::{launcher::Boot, localnet::Localnet, registry::Registry};
use crate::{
    binary,
    directory::setups::{self, BINARY_VARIABLE},
};
use anyhow::{Context as _, bail, ensure};
use std::path::Path;
use sundog_console::cluster::setup::{NodeSetup, SetupChange};
use sundog_faults::Region;

/// Checks the remembered setups before a start, and gives every node `binary` if there is one.
pub(super) fn prepare(localnet: &mut Localnet, binary: Option<&Path>) -> anyhow::Result<()> {
    let registry = &mut localnet.registry;
    if let Some(binary) = binary {
        binary::check(binary, &[]).with_context(|| format!("{BINARY_VARIABLE} is invalid"))?;
        for node in registry.nodes() {
            if !registry.is_agave(node) {
                give_binary(registry, node, binary)?;
            }
        }
    }

    let file = registry.layout.dir.join(setups::FILE);
    for node in registry.nodes() {
        if let Some(binary) = registry.setups.of(node).binary.filter(|binary| !binary.is_file()) {
            let (binary, file) = (binary.display(), file.display());
            bail!(
                "node-{node} runs {binary}, which is gone; put it back, or delete {file} to run this build on all nodes"
            );
        }
    }
    Ok(())
}

fn give_binary(registry: &mut Registry, node: usize, binary: &Path) -> anyhow::Result<()> {
    // A new chain has this build's empty ledgers, which an older build may not read. It creates its own.
    let ledger = registry.layout.of_node(node, "ledger");
    if registry.plan.untried && ledger.is_dir() {
        sundog_storage::ledger_files::ownership::erase(&ledger)
            .with_context(|| format!("{} cannot be removed", ledger.display()))?;
    }
    registry.write_setup(
        node,
        NodeSetup {
            binary: Some(binary.to_owned()),
            ..registry.setups.of(node)
        },
    )
}

/// Restarts a node with a changed setup. If it cannot start with that, it gets its old one back.
pub(super) fn restart(
    localnet: &mut Localnet,
    node: usize,
    boot: Boot,
    change: &SetupChange,
) -> anyhow::Result<String> {
    localnet.registry.check_exists(node)?;
    ensure!(
        !localnet.registry.is_agave(node),
        "node-{node} runs Agave, whose build and settings cannot be changed"
    );
    let (old, was_running) = (localnet.registry.setups.of(node), localnet.registry.is_running(node));
    let new = checked(localnet, node, change)?;

    localnet.registry.write_setup(node, new)?;
    if let Err(error) = localnet.restart(node, boot) {
        localnet.registry.write_setup(node, old)?;
        let is_back = was_running && localnet.restart(node, boot).is_ok();
        let state = if is_back {
            "runs as before"
        } else {
            "keeps its former build and settings"
        };
        return Err(error.context(format!(
            "node-{node} {state}, because it did not start with the new ones"
        )));
    }

    let build = localnet.registry.cluster.builds[node]
        .name()
        .unwrap_or_else(|| "this build".to_owned());
    Ok(format!("node-{node} has started with {build}, and will catch up"))
}

/// Adds a node with a setup of its own, and returns its number.
pub(super) fn add(
    localnet: &mut Localnet,
    stake: Option<u64>,
    region: Option<Region>,
    change: &SetupChange,
) -> anyhow::Result<usize> {
    let node = localnet.registry.count();
    let (old, new) = (localnet.registry.setups.of(node), checked(localnet, node, change)?);

    localnet.registry.write_setup(node, new)?;
    let added = localnet.add(stake, region);
    if added.is_err() {
        // Otherwise the next resume would fail on it, or the next node would inherit it.
        localnet.registry.write_setup(node, old)?;
    }
    added
}

/// A node's setup after a change, once its binary has accepted it.
fn checked(localnet: &Localnet, node: usize, change: &SetupChange) -> anyhow::Result<NodeSetup> {
    let mut setup = setups::changed(&localnet.registry.setups.of(node), change)?;
    let own = localnet.launcher.program();
    setup
        .binary
        .take_if(|binary| binary.canonicalize().is_ok_and(|file| file == own));
    binary::check(
        setup.binary.as_deref().unwrap_or(own),
        &Vec::from_iter(setups::flags(&setup)),
    )?;
    Ok(setup)
}
