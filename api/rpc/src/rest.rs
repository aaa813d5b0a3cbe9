//! Answers to plain GET requests.

use crate::{
    chain::Chain,
    commitment::Commitment,
    methods::{circulating_supply, providers::jito::tips::tip_floor},
};
use serde_json::{Value, json};
use sundog_types::{
    Sol,
    health::{Health, Readiness},
    vote::is_simple_vote,
};

/// Where a node says whether it follows its cluster.
pub const READY_PATH: &str = "/ready";
/// Where a node serves its [`PeerList`](sundog_types::peer_list::PeerList).
pub const PEERS_PATH: &str = "/api/v1/node/peers";

/// How the paths of the files that nodes fetch from each other begin.
const FILE_PREFIXES: [&str; 4] = ["/genesis.tar.bz2", "/snapshot", "/incremental-snapshot", "/roots"];
/// Agave's response for a path that has no page. Scripts take it as the sign that the validator is up.
const METHOD_NOT_ALLOWED: &str = "Used HTTP Method is not allowed. POST or OPTIONS is required\n";

/// An answer to a GET: an HTTP status and a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The HTTP status.
    pub status: u16,
    pub body: String,
}

impl Page {
    /// The response of [`READY_PATH`] (protocol/rpc.md#readiness).
    #[must_use]
    pub fn of_readiness(readiness: Readiness) -> Self {
        Self {
            status: if readiness.is_ready() { 200 } else { 503 },
            body: format!("{readiness}\n"),
        }
    }

    /// The media type of its body.
    #[must_use]
    pub fn media_type(&self) -> &'static str {
        if self.body.starts_with(['{', '[']) {
            "application/json; charset=utf-8"
        } else {
            "text/plain; charset=utf-8"
        }
    }
}

/// Answers a GET of `path` (protocol/rpc.md#http). Health is always status 200: load balancers read the word.
#[must_use]
pub fn get(chain: &dyn Chain, path: &str) -> Page {
    let body = match path.trim_end_matches('/') {
        "/health" => health(chain).to_owned(),
        READY_PATH => return Page::of_readiness(chain.readiness()),
        "/api/v1/openapi.json" => include_str!("openapi.json").to_owned(),
        "/api/v1/node/info" => node_info(chain).to_string(),
        PEERS_PATH => json!(chain.peer_list()).to_string(),
        "/api/v1/blocks/latest" => match latest_block(chain) {
            Some(block) => block.to_string(),
            None => return refusal(503, "this node has no confirmed block yet; try again in a moment"),
        },
        "/api/v1/bundles/tip_floor" => match tip_floor(chain) {
            Ok(Some(floor)) => floor.to_string(),
            Ok(None) => return refusal(404, "this node accepts no bundles"),
            Err(error) => return refusal(503, &error.message),
        },
        "/api/v1/bundles/tip_stream" => return refusal(404, "tips are not streamed; poll /api/v1/bundles/tip_floor"),
        path if path.starts_with("/api") => {
            return refusal(404, "unknown path; /api/v1/openapi.json lists the available paths");
        }
        "/v0/circulating-supply" => match circulating_supply(&*chain.bank(Commitment::Finalized)) {
            Ok(lamports) => lamports_as_sol(lamports),
            Err(expired) => return refusal(503, &expired.to_string()),
        },
        "/v0/total-supply" => lamports_as_sol(chain.bank(Commitment::Finalized).capitalization()),
        path if FILE_PREFIXES.iter().any(|prefix| path.starts_with(prefix)) => {
            return Page {
                status: 404,
                body: "Not Found".to_owned(),
            };
        }
        _ => {
            return Page {
                status: 405,
                body: METHOD_NOT_ALLOWED.to_owned(),
            };
        }
    };
    Page { status: 200, body }
}

fn refusal(status: u16, why: &str) -> Page {
    Page {
        status,
        body: json!({ "error": why }).to_string(),
    }
}

fn health(chain: &dyn Chain) -> &'static str {
    match chain.health() {
        Health::Ok => "ok",
        Health::Behind(_) => "behind",
        Health::Unknown | Health::Leaderless(_) | Health::Waiting { .. } => "unknown",
    }
}

fn node_info(chain: &dyn Chain) -> Value {
    let node = chain.node();
    // The oldest first, so that they are in order although the node goes on meanwhile.
    let [finalized, confirmed, processed] =
        [Commitment::Finalized, Commitment::Confirmed, Commitment::Processed].map(|level| chain.bank(level).slot());
    json!({
        "identity": chain.identity().to_string(),
        "voteAccount": chain.tower().vote_account,
        "version": node.version,
        "genesisHash": node.genesis_hash.to_string(),
        "shredVersion": node.shred_version,
        "health": health(chain),
        "epoch": chain.leaders().epoch(processed).get(),
        "processedSlot": processed.get(),
        "confirmedSlot": confirmed.get(),
        "finalizedSlot": finalized.get(),
    })
}

fn latest_block(chain: &dyn Chain) -> Option<Value> {
    let slot = chain.bank(Commitment::Confirmed).slot();
    let block = chain.history().stored_block(slot).ok()??;
    Some(json!({
        "slot": slot.get(),
        "parentSlot": block.meta.parent.get(),
        "leader": chain.leaders().leader(chain.timeline().ledger_slot_from(slot)).map(|leader| leader.to_string()),
        "blockHeight": block.meta.block_height,
        "blockTime": block.meta.block_time,
        "blockhash": block.meta.blockhash.to_string(),
        "previousBlockhash": block.meta.previous_blockhash.to_string(),
        "transactions": block.transactions.len(),
        "votes": block.transactions.iter().filter(|executed| is_simple_vote(&executed.transaction)).count(),
    }))
}

/// Lamports as a decimal number of SOL, exactly.
fn lamports_as_sol(lamports: u64) -> String {
    format!("{:#}", Sol::from_lamports(lamports))
}
