//! What a sender must know of the chain: a blockhash, and the leaders.

use std::net::SocketAddr;
use sundog_client::{Client, LatestBlockhash};
use sundog_rpc::Commitment;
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
        let latest = client.latest_blockhash()?;
        let LatestBlockhash {
            blockhash,
            last_valid_block_height,
            ..
        } = latest.value;
        Ok(Self {
            slot: latest.slot(),
            blockhash,
            last_valid: last_valid_block_height,
            leaders: leaders(client)?,
        })
    }
}

fn leaders(client: &Client) -> anyhow::Result<Vec<(Pubkey, SocketAddr)>> {
    let upcoming = client.slot_leaders(client.ledger_slot(Commitment::Processed)?.next(), SLOTS_AHEAD)?;
    let mut leaders = Vec::new();
    for node in client.cluster_nodes()? {
        let identity = node.pubkey.parse().ok().filter(|identity| upcoming.contains(identity));
        leaders.extend(identity.zip(node.tpu_quic));
    }
    Ok(leaders)
}
