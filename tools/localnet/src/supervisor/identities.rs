//! Moves identities between a localnet's nodes, so that no two nodes ever have the same one.

use super::registry::Registry;
use crate::{
    directory::{
        gateway,
        roster::{self, Roster},
    },
    staking::Registration,
};
use anyhow::ensure;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_client::admin::{AdminClient, Scope, SecretKey, SetIdentity};
use sundog_console::{events::node_down, staking::has_supermajority};
use sundog_storage::files;

/// Undoes unfinished failovers if the localnet could not start without their stake. No node may be running.
pub(super) fn recover(registry: &mut Registry, notify: &dyn Fn(&str)) -> anyhow::Result<()> {
    let (layout, nodes) = (&registry.layout, registry.count());
    let vacant = Roster::read(layout, nodes)?.vacant();
    // Added stake may or may not be active, so it counts only when it is missing.
    let online = registry.cluster.nodes.iter().map(|node| node.stake).sum();
    let mut offline = 0;
    for (home, _) in &vacant {
        let added = Registration::read(layout, *home)?.map_or(0, |registration| registration.sol);
        offline += registry.plan.stakes.get(*home).unwrap_or(&added);
    }

    for (home, identity) in vacant.iter().filter(|_| !has_supermajority(online, offline)) {
        let Some(node) = Roster::read(layout, nodes)?.last_holder(identity) else {
            continue;
        };
        roster::assign(
            layout,
            node,
            &files::read_keypair(&layout.of_node(*home, roster::IDENTITY))?,
        )?;
        notify(&format!(
            "a failover was not finished, and the cluster needs its stake, so node-{node} is {identity} again"
        ));
    }
    Roster::read(layout, nodes)?
        .vacancies()
        .iter()
        .for_each(|line| notify(line));
    registry.refresh_identities(&[])
}

/// Gives a running node another identity, and with it that identity's vote account.
pub(super) fn set(registry: &mut Registry, node: usize, request: &SetIdentity) -> anyhow::Result<String> {
    let layout = &registry.layout;
    registry.check_exists(node)?;
    ensure!(registry.is_running(node), node_down(node));
    ensure!(
        !gateway::owns_node(layout, node),
        "node-{node} serves --conditions; `sundog localnet add` adds a spare"
    );

    let (roster, keypair) = (Roster::read(layout, registry.count())?, request.identity.keypair());
    let vote_key = roster
        .vote_account(&keypair.pubkey())
        .map(|path| files::read_keypair(&path))
        .transpose()?;
    let scope = Scope::Localnet {
        vote_account: vote_key.as_ref().map(SecretKey::of),
    };

    roster.mark_last_holder(node)?;

    // A holder that is down loses the identity first, so that a crash leaves it with one node at most.
    let holder = roster.holder(&keypair.pubkey(), node);
    if let Some(holder) = holder {
        ensure!(
            !registry.is_agave(holder),
            "that identity belongs to node-{holder}, which runs Agave; choose another"
        );
        ensure!(
            !registry.is_running(holder),
            "node-{holder} is running with that identity; create an unstaked one with `sundog keygen unstaked.json`, \
             and run `sundog localnet set-identity {holder} unstaked.json` first"
        );
        roster.mark_last_holder(holder)?;
        roster::assign(layout, holder, &Keypair::new())?;
    }

    let ledger = layout.of_node(node, "ledger");
    let response = AdminClient::connect(&ledger).and_then(|client| {
        client.set_identity(&SetIdentity {
            scope,
            ..request.clone()
        })
    });
    // Without a response, the node may yet take the identity.
    if let (Some(holder), Ok(Err(_))) = (holder, &response) {
        roster::assign(layout, holder, &keypair)?;
    }
    registry.refresh_identities(&[])?;

    let report = response?.map_err(anyhow::Error::msg)?;
    let displaced =
        holder.map(|holder| format!("\nnode-{holder} is down, and will restart with a new unstaked identity"));
    Ok(format!("node-{node}: {report}{}", displaced.unwrap_or_default()))
}
