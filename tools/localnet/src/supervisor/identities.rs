//! Moves identities between a localnet's nodes, so that no two nodes ever have the same one.

use super::nodes::{Localnet, node_down};
use crate::{
    directory::{
        gateway,
        roster::{self, Roster},
    },
    genesis::outside_stake::has_supermajority,
    staking::Registration,
};
use anyhow::ensure;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_net::admin::{AdminClient, Scope, SecretKey, SetIdentity};
use sundog_storage::files;

/// Lists each node with the identity that its directory gives it, and with that identity's vote account and stake.
pub(super) fn refresh(localnet: &mut Localnet<'_>, starting: &[usize]) -> anyhow::Result<()> {
    let mut roster = Roster::read(localnet.layout, localnet.running.len())?;
    for node in starting {
        roster.avoid_duplicate(*node)?;
    }
    for (listed, identity) in localnet.cluster.nodes.iter_mut().zip(&roster.current) {
        let vote_key = roster.vote_account(identity).map(|path| files::read_keypair(&path)).transpose()?;
        let stake_of = |home| localnet.plan.stakes.get(home).or(localnet.added_stakes.get(&home)).copied();
        listed.identity = identity.to_string();
        listed.vote_account = vote_key.map(|key| key.pubkey().to_string());
        listed.stake = roster.home(identity).and_then(stake_of).unwrap_or_default();
    }
    Ok(())
}

/// Undoes unfinished failovers if the localnet could not start without their stake. No node may be running.
pub(super) fn recover(localnet: &mut Localnet<'_>, notify: &dyn Fn(&str)) -> anyhow::Result<()> {
    let (layout, nodes) = (localnet.layout, localnet.running.len());
    let vacant = Roster::read(layout, nodes)?.vacant();
    // Added stake may or may not be active, so it counts only when it is missing.
    let online = localnet.cluster.nodes.iter().map(|node| node.stake).sum();
    let mut offline = 0;
    for (home, _) in &vacant {
        let added = Registration::read(layout, *home)?.map_or(0, |registration| registration.sol);
        offline += localnet.plan.stakes.get(*home).unwrap_or(&added);
    }

    for (home, identity) in vacant.iter().filter(|_| !has_supermajority(online, offline)) {
        let Some(node) = Roster::read(layout, nodes)?.last_holder(identity) else { continue };
        roster::assign(layout, node, &files::read_keypair(&layout.of_node(*home, roster::IDENTITY))?)?;
        notify(&format!(
            "a failover was not finished, and the cluster needs its stake, so node-{node} is {identity} again"
        ));
    }
    Roster::read(layout, nodes)?.vacancies().iter().for_each(|line| notify(line));
    refresh(localnet, &[])
}

/// Gives a running node another identity, and with it that identity's vote account.
pub(super) fn set(localnet: &mut Localnet<'_>, node: usize, request: &SetIdentity) -> anyhow::Result<String> {
    let layout = localnet.layout;
    localnet.exists(node)?;
    ensure!(localnet.running[node].process.is_some(), node_down(node));
    ensure!(!gateway::owns_node(layout, node), "node-{node} serves --conditions; `sundog localnet add` adds a spare");

    let (roster, keypair) = (Roster::read(layout, localnet.running.len())?, request.identity.keypair());
    let vote_key = roster.vote_account(&keypair.pubkey()).map(|path| files::read_keypair(&path)).transpose()?;
    let scope = Scope::Localnet { vote_account: vote_key.as_ref().map(SecretKey::of) };

    roster.mark_last_holder(node)?;

    // A holder that is down loses the identity first, so that a crash leaves it with one node at most.
    let holder = roster.holder(&keypair.pubkey(), node);
    if let Some(holder) = holder {
        ensure!(!localnet.is_agave(holder), "that identity belongs to node-{holder}, which runs Agave; choose another");
        ensure!(
            localnet.running[holder].process.is_none(),
            "node-{holder} is running with that identity; create an unstaked one with `sundog keygen unstaked.json`, \
             and run `sundog localnet set-identity {holder} unstaked.json` first"
        );
        roster.mark_last_holder(holder)?;
        roster::assign(layout, holder, &Keypair::new())?;
    }

    let ledger = layout.of_node(node, "ledger");
    let response =
        AdminClient::connect(&ledger).and_then(|client| client.set_identity(&SetIdentity { scope, ..request.clone() }));
    // Without a response, the node may yet take the identity.
    if let (Some(holder), Ok(Err(_))) = (holder, &response) {
        roster::assign(layout, holder, &keypair)?;
    }
    refresh(localnet, &[])?;

    let report = response?.map_err(anyhow::Error::msg)?;
    localnet.running[node].old_tower = localnet.tower_file(node)?.load().ok().flatten();
    localnet.spread_addresses()?;
    let displaced =
        holder.map(|holder| format!("\nnode-{holder} is down, and will restart with a new unstaked identity"));
    Ok(format!("node-{node}: {report}{}", displaced.unwrap_or_default()))
}
