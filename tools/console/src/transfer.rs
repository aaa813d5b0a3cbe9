//! Transfers from the faucet: airdrops, and the one that `sundog trace` sends so that there is something to watch.

use crate::{
    Layout,
    cluster::{Cluster, ClusterNode},
    nodes::none_awake,
};
use anyhow::{Context as _, bail, ensure};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{cmp::Reverse, path::Path, time::Duration};
use sundog_client::{Client, Preflight, RequestError};
use sundog_faults::Fault;
use sundog_os::clock::unix_ms;
use sundog_rpc::Commitment;
use sundog_storage::files;
use sundog_types::{Pubkey, Signature, Slot, payments, transaction::encode_transaction};

/// A node that leads within this many slots would keep the transfer, and there would be no forward to show.
const LEADS_SOON_SLOTS: u64 = 4;
/// A node is current if it is within this many slots of the others, which are asked a moment earlier or later.
const CURRENT_SLOTS: u64 = 4;
/// A node that takes longer to name its slot counts as behind.
const SLOT_TIMEOUT: Duration = Duration::from_secs(2);
/// About as long as a blockhash is valid.
const FUNDING_TIMEOUT: Duration = Duration::from_secs(60);
/// More compute units than a transfer needs.
const TRANSFER_UNITS: u32 = 10_000;

/// Pays a new address its minimum balance from the faucet. Returns the signature, and the node that got the transfer.
///
/// # Errors
/// If no Sundog node is running, or the node refuses the transfer.
pub fn send(layout: &Layout, cluster: &Cluster, node: Option<&ClusterNode>) -> anyhow::Result<(Signature, String)> {
    let node = node.or_else(|| entry_node(cluster));
    let node = node.context("no Sundog node is running; `sundog status` shows how to start one")?;
    ensure!(
        node.client.is_none(),
        "{} runs Agave, which records no trace; choose another node",
        node.name
    );

    let client = Client::new(&node.rpc);
    let lamports = client.rent_minimum(0)?;
    let recipient = Keypair::new().pubkey();
    if cluster.faucet.is_empty() {
        return Ok((
            airdrop(cluster, &client, &recipient, lamports.max(1))?.parse()?,
            node.name.clone(),
        ));
    }

    let blockhash = client.latest_blockhash()?.value.blockhash;
    let faucet = files::read_keypair(&layout.dir.join(&cluster.faucet))?;
    let transfer = payments::transfer(&faucet, &recipient, lamports.max(1), blockhash);

    // Preflight would refuse it on a node that is behind, which is when a trace is most useful.
    match client.send_transaction(&encode_transaction(&transfer), Preflight::Skip, None) {
        // With --confirm-sends, a halted cluster never responds. The trace shows whether the transfer arrived.
        Ok(_) | Err(RequestError::Unreachable(_)) => Ok((transfer.signatures[0], node.name.clone())),
        Err(error) => Err(error.into()),
    }
}

/// Sends an airdrop through one of a cluster's nodes, and returns its signature. A console that has a faucet signs it,
/// because its nodes may have none.
///
/// # Errors
/// If nobody has a faucet, or the node refuses.
pub fn airdrop(cluster: &Cluster, client: &Client, recipient: &Pubkey, lamports: u64) -> anyhow::Result<String> {
    if !cluster.nodes.iter().any(ClusterNode::is_remote) {
        return Ok(client.request_airdrop(recipient, lamports)?);
    }
    if cluster.faucet.is_empty() {
        let remedy = "a node signed no airdrop; give `sundog console` a --faucet";
        return client.request_airdrop(recipient, lamports).context(remedy);
    }

    // Two equal airdrops under one blockhash would be one transaction, so each asks for its own compute unit limit.
    let faucet = files::read_keypair(Path::new(&cluster.faucet))?;
    let mut instructions = payments::budget(TRANSFER_UNITS + (unix_ms() % 100_000) as u32, 0).to_vec();
    instructions.push(solana_system_interface::instruction::transfer(
        &faucet.pubkey(),
        recipient,
        lamports,
    ));
    let transfer = payments::signed(&faucet, &instructions, client.latest_blockhash()?.value.blockhash);
    Ok(client.send_transaction(&encode_transaction(&transfer), Preflight::Confirmed, None)?)
}

/// Airdrops to an account, and waits until that is confirmed.
///
/// # Errors
/// If no node takes the airdrop, or it does not succeed in time.
pub fn fund(cluster: &Cluster, recipient: &Pubkey, lamports: u64) -> anyhow::Result<()> {
    let client = Client::new(&cluster.own_awake().next().with_context(|| none_awake(cluster))?.rpc);
    let signature = airdrop(cluster, &client, recipient, lamports)?;
    let status = client.confirm(&signature, FUNDING_TIMEOUT)?;
    let status = status
        .context("the airdrop was not confirmed; `sundog localnet status` shows whether the cluster has halted")?;
    match status.err {
        Some(error) => bail!("the airdrop failed with {error}; check the faucet's balance"),
        None => Ok(()),
    }
}

/// A node that could take the transfer.
#[derive(Clone, Copy, Default)]
struct Candidate {
    number: usize,
    /// Its side of any partition, and the running stake on that side.
    side: Option<usize>,
    side_stake: u128,
    /// Its processed slot, if it responds.
    slot: Option<u64>,
    /// Whether a fault holds it back, which its slot does not show at first.
    is_lagged: bool,
    is_staked: bool,
    leads_soon: bool,
}

fn entry_node(cluster: &Cluster) -> Option<&ClusterNode> {
    let awake = || (0..cluster.nodes.len()).filter_map(|number| Some((number, cluster.awake(number)?)));
    let side_stake = |number| {
        let side = awake().filter(|(other, _)| cluster.network.group_of(*other) == cluster.network.group_of(number));
        side.map(|(_, node)| u128::from(node.stake)).sum::<u128>()
    };

    let mut candidates = Vec::new();
    for (number, node) in awake().filter(|(_, node)| node.client.is_none()) {
        let mut faults = cluster.network.faults.iter().filter(|set| set.node == number);
        candidates.push(Candidate {
            number,
            side: cluster.network.group_of(number),
            side_stake: side_stake(number),
            slot: Client::with_timeout(&node.rpc, SLOT_TIMEOUT)
                .ledger_slot(Commitment::Processed)
                .ok()
                .map(Slot::get),
            is_lagged: cluster.lags_on_purpose(number) || faults.any(|set| matches!(set.fault, Fault::Lag { .. })),
            is_staked: node.stake > 0,
            leads_soon: false,
        });
    }

    let leaders = upcoming_leaders(&cluster.nodes[best(&candidates)?]).unwrap_or_default();
    for candidate in &mut candidates {
        candidate.leads_soon = leaders.contains(&cluster.nodes[candidate.number].identity);
    }
    cluster.nodes.get(best(&candidates)?)
}

/// A current validator on the heaviest side of any partition, and if possible one that does not lead soon. A node that
/// is behind would sign with an old blockhash, and forward to leaders whose slots are over.
fn best(candidates: &[Candidate]) -> Option<usize> {
    let rank = |node: &&Candidate| {
        let tip = candidates
            .iter()
            .filter(|other| other.side == node.side)
            .filter_map(|other| other.slot)
            .max();
        let behind = node
            .slot
            .zip(tip)
            .map_or(u64::MAX, |(slot, tip)| (tip - slot).saturating_sub(CURRENT_SLOTS));
        (
            node.side_stake,
            Reverse(behind),
            !node.is_lagged,
            node.is_staked,
            !node.leads_soon,
        )
    };
    candidates.iter().max_by_key(rank).map(|node| node.number)
}

fn upcoming_leaders(node: &ClusterNode) -> Result<Vec<String>, RequestError> {
    let client = Client::new(&node.rpc);
    let next = client.ledger_slot(Commitment::Processed)?.saturating_add(1);
    Ok(client
        .slot_leaders(next, LEADS_SOON_SLOTS)?
        .iter()
        .map(ToString::to_string)
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_leads_soon_is_chosen_only_over_one_that_is_behind() {
        let leader = Candidate {
            slot: Some(32),
            leads_soon: true,
            ..Candidate::default()
        };
        let choice = |slot, is_lagged| {
            best(&[
                leader,
                Candidate {
                    number: 1,
                    slot,
                    is_lagged,
                    ..Candidate::default()
                },
            ])
        };
        assert_eq!(choice(Some(31), false), Some(1));
        assert_eq!(
            [choice(Some(12), false), choice(Some(32), true), choice(None, false)],
            [Some(0); 3]
        );
    }
}
