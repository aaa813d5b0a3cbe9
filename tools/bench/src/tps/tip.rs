//! What a sender must know of the chain: a blockhash, and the leaders.

use anyhow::Context as _;
use serde_json::json;
use std::net::SocketAddr;
use sundog_net::client::Client;
use sundog_types::{Hash, Pubkey};

/// Number of slots to whose leaders transactions are sent.
const SLOTS_AHEAD: u64 = 2;

/// The newest end of the chain.
#[derive(Clone)]
pub(super) struct Tip {
    /// The newest confirmed slot.
    pub slot: u64,
    pub blockhash: Hash,
    /// The last block height at which a transaction with the blockhash can land.
    pub last_valid: u64,
    /// The leader of the current slot, and the next one if it takes over soon, with their addresses for transactions.
    pub leaders: Vec<(Pubkey, SocketAddr)>,
}

impl Tip {
    pub(super) fn ask(client: &Client) -> anyhow::Result<Self> {
        let tip = Self::without_leaders(client)?;
        Ok(Self { leaders: leaders(client)?, ..tip })
    }

    pub(super) fn without_leaders(client: &Client) -> anyhow::Result<Self> {
        let latest = client.call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))?;
        let blockhash = latest["value"]["blockhash"].as_str().and_then(|text| text.parse().ok());
        Ok(Self {
            slot: latest["context"]["slot"].as_u64().context("no slot in the response")?,
            blockhash: blockhash.context("no blockhash in the response")?,
            last_valid: latest["value"]["lastValidBlockHeight"].as_u64().context("no block height in the response")?,
            leaders: Vec::new(),
        })
    }
}

fn leaders(client: &Client) -> anyhow::Result<Vec<(Pubkey, SocketAddr)>> {
    let upcoming = client.call("getSlotLeaders", &json!([client.slot("processed")? + 1, SLOTS_AHEAD]))?;
    let nodes = client.call("getClusterNodes", &json!([]))?;
    let leads = |node: &&serde_json::Value| upcoming.as_array().is_some_and(|all| all.contains(&node["pubkey"]));
    let leaders = nodes.as_array().into_iter().flatten().filter(leads);
    Ok(leaders
        .filter_map(|node| Some((node["pubkey"].as_str()?.parse().ok()?, node["tpuQuic"].as_str()?.parse().ok()?)))
        .collect())
}
