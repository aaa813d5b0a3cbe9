//! The transfer that `sundog trace` sends when it is given no signature.

use crate::query::member;
use anyhow::{Context as _, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_localnet::{Cluster, ClusterNode, Layout};
use sundog_net::client::{CallError, Client};
use sundog_storage::files;
use sundog_types::{Signature, payments, transaction::encode_transaction};

/// A node that leads within this many slots would keep the transfer, and there would be no forward to show.
const LEADS_SOON_SLOTS: u64 = 4;

/// Pays a new address its minimum balance from the faucet. Returns the signature, and the node that got the transfer.
pub(super) fn send(layout: &Layout, node: Option<&str>) -> anyhow::Result<(Signature, String)> {
    let cluster = Cluster::read(&layout.cluster())?;
    let node = match node {
        Some(node) => member::awake(&cluster, &layout.dir, node)?,
        None => entry_node(&cluster).context("no Sundog node is running; `sundog status` shows how to start one")?,
    };
    ensure!(node.client.is_none(), "{} runs Agave, which records no trace; choose another --node", node.name);

    let client = Client::new(&node.rpc);
    let lamports: u64 = client.call_as("getMinimumBalanceForRentExemption", &json!([0]))?;
    let latest = client.call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))?;
    let blockhash = latest["value"]["blockhash"].as_str().and_then(|text| text.parse().ok());
    let blockhash = blockhash.context("the node has no blockhash yet; try again in a moment")?;
    let faucet = files::read_keypair(&layout.faucet())?;
    let transfer = payments::transfer(&faucet, &Keypair::new().pubkey(), lamports.max(1), blockhash);

    // Preflight would refuse it on a node that is behind, which is when a trace is most useful.
    let options = json!({"encoding": "base64", "skipPreflight": true});
    match client.call("sendTransaction", &json!([BASE64_STANDARD.encode(encode_transaction(&transfer)), options])) {
        // With --confirm-sends, a halted cluster never responds. The trace shows whether the transfer arrived.
        Ok(_) | Err(CallError::Unreachable { .. }) => Ok((transfer.signatures[0], node.name.clone())),
        Err(error) => Err(error.into()),
    }
}

/// A validator on the heaviest side of any partition, and if possible one that does not lead soon.
fn entry_node(cluster: &Cluster) -> Option<&ClusterNode> {
    let awake = || (0..cluster.nodes.len()).filter_map(|number| Some((number, cluster.awake(number)?)));
    let side_stake = |number| {
        let side = awake().filter(|(other, _)| cluster.network.group_of(*other) == cluster.network.group_of(number));
        side.map(|(_, node)| u128::from(node.stake)).sum::<u128>()
    };

    let leaders = upcoming_leaders(cluster.own_awake().next()?).unwrap_or_default();
    let candidates = awake().filter(|(_, node)| node.client.is_none());
    let best = candidates
        .max_by_key(|(number, node)| (side_stake(*number), node.stake > 0, !leaders.contains(&node.identity)));
    best.map(|(_, node)| node)
}

fn upcoming_leaders(node: &ClusterNode) -> Result<Vec<String>, CallError> {
    let client = Client::new(&node.rpc);
    client.call_as("getSlotLeaders", &json!([client.slot("processed")?.saturating_add(1), LEADS_SOON_SLOTS]))
}
