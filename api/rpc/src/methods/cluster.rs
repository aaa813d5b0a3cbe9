//! Methods about the node and its peers.

use super::to_json;
use crate::{chain::Chain, error::RpcError, params::Params};
use serde_json::{Value, json};
use solana_rpc_client_types::response::{RpcContactInfo, RpcPerfSample, RpcVersionInfo};
use sundog_types::{
    alpenglow,
    read::{ReadError, Reader},
};
use sundog_types::{health::Health, peer::Peer};

/// The most performance samples returned.
const PERFORMANCE_SAMPLES_MAX: usize = 720;
/// The clients that have an assigned id, in the order of their ids.
const CLIENTS: [&str; 14] = [
    "SolanaLabs",
    "JitoLabs",
    "Frankendancer",
    "Agave",
    "AgavePaladin",
    "Firedancer",
    "AgaveBam",
    "Sig",
    "Rakurai",
    "HarmonicFiredancer",
    "HarmonicAgave",
    "HarmonicFrankendancer",
    "FireBAM",
    "Raiku",
];

/// `getHealth`
pub(super) fn get_health(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    healthy(chain)?;
    Ok(json!("ok"))
}

/// Refuses if the node does not keep up.
pub(super) fn healthy(chain: &dyn Chain) -> Result<(), RpcError> {
    match chain.health() {
        Health::Ok => Ok(()),
        Health::Behind(slots) => Err(RpcError::unhealthy(Some(slots))),
        Health::Unknown => Err(RpcError::unhealthy(None)),
        Health::Leaderless(leaderless) => Err(RpcError::leaderless(leaderless)),
        Health::Waiting { slot, percent } => Err(RpcError::waiting(slot, percent)),
    }
}

/// `getVersion`
pub(crate) fn get_version(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let node = chain.node();
    let mut version = to_json(RpcVersionInfo {
        solana_core: node.version.clone(),
        feature_set: Some(node.feature_set),
    })?;
    if chain.cheater().is_some() {
        // Test suites look for this key before they use cheatcodes.
        version["surfnet-version"] = crate::SURFNET_VERSION.into();
    }
    Ok(version)
}

/// `getAgGenesisCert`: clients detect Alpenglow by this certificate, and a Tower BFT chain has none.
pub(super) fn get_ag_genesis_cert(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let address = alpenglow::address_of(alpenglow::GENESIS_CERTIFICATE_SEED);
    let account = solana_account::Account::from(
        chain
            .bank(crate::Commitment::Finalized)
            .account(&address)?
            .unwrap_or_default(),
    );
    Ok(genesis_certificate(&mut Reader::new(&account.data)).unwrap_or_default())
}

fn genesis_certificate(reader: &mut Reader<'_>) -> Result<Value, ReadError> {
    let block = json!({ "slot": reader.u64()?, "blockId": reader.bytes(32)? });
    let signature = reader.bytes(192)?;
    reader.u64()?;
    Ok(json!({ "block": block, "signature": { "signature": signature, "bitmap": reader.rest() } }))
}

/// `getIdentity`
pub(super) fn get_identity(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!({ "identity": chain.identity().to_string() }))
}

/// `sundog_getMetricsPort`
pub(super) fn get_metrics_port(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!(chain.metrics_port()))
}

/// `getGenesisHash`
pub(super) fn get_genesis_hash(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let alias = crate::genesis_alias::of(chain)?;
    Ok(json!(alias.as_ref().unwrap_or(&chain.node().genesis_hash).to_string()))
}

/// `getClusterNodes`
pub(super) fn get_cluster_nodes(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    let ours = chain.node().shred_version;
    let peers = chain.peers();
    let nodes = peers
        .iter()
        .filter(|peer| peer.shred_version == ours)
        .map(|peer| contact_info(peer, chain));
    to_json(nodes.collect::<Vec<_>>())
}

/// The name that Agave 4 gives a client id.
fn client_name(id: u16) -> String {
    CLIENTS
        .get(usize::from(id))
        .map_or_else(|| format!("Unknown({id})"), |name| (*name).to_owned())
}

fn contact_info(peer: &Peer, chain: &dyn Chain) -> RpcContactInfo {
    // Agave 4 takes transactions only over QUIC, and advertises a dummy port for UDP.
    let is_3_1 = chain.node().follows_3_1();
    let at = &peer.addresses;
    let [major, minor, patch] = peer.version.number;
    RpcContactInfo {
        pubkey: peer.identity.to_string(),
        gossip: at.gossip,
        tvu: at.tvu,
        tpu: at.tpu.filter(|_| is_3_1),
        tpu_quic: at.tpu_quic,
        tpu_forwards: at.tpu_forwards.filter(|_| is_3_1),
        tpu_forwards_quic: at.tpu_forwards_quic,
        tpu_vote: at.tpu_vote,
        serve_repair: at.serve_repair,
        rpc: at.rpc,
        pubsub: at.rpc_pubsub,
        version: Some(format!("{major}.{minor}.{patch}")),
        client_id: Some(if is_3_1 {
            peer.version.client.to_string()
        } else {
            client_name(peer.version.client)
        }),
        feature_set: Some(peer.version.feature_set),
        shred_version: Some(peer.shred_version),
    }
}

/// `getRecentPerformanceSamples`
pub(super) fn get_recent_performance_samples(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let limit = params.take::<Option<usize>>(0)?.unwrap_or(PERFORMANCE_SAMPLES_MAX);
    if limit > PERFORMANCE_SAMPLES_MAX {
        return Err(RpcError::invalid_params(format!(
            "Invalid limit; max {PERFORMANCE_SAMPLES_MAX}"
        )));
    }
    let samples = chain.performance_samples(limit);
    let samples = samples.iter().take(limit).map(|sample| RpcPerfSample {
        slot: sample.slot.get(),
        num_transactions: sample.transactions,
        num_non_vote_transactions: Some(sample.non_vote_transactions),
        num_slots: sample.slots,
        sample_period_secs: sample.seconds,
    });
    to_json(samples.collect::<Vec<_>>())
}

/// `getMaxRetransmitSlot`
pub(super) fn get_max_retransmit_slot(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!(chain.heights().retransmitted.get()))
}

/// `getMaxShredInsertSlot`
pub(super) fn get_max_shred_insert_slot(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    Ok(json!(chain.heights().stored.get()))
}
