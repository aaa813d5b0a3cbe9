//! The nodes of a cluster that serve JSON-RPC, and the files that they have whatever client they run.

use super::{archives::ArchiveName, error::FetchError, new_ledger};
use crate::bootstrap::spy::{Spy, SpyError};
use serde_json::json;
use std::{
    io::{self, Read},
    net::SocketAddr,
    path::Path,
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_runtime::{
    GenesisConfig, destaking_blockhash,
    genesis::{GenesisError, MAX_GENESIS_BYTES},
    snapshot::Import,
};
use sundog_storage::snapshots::archive;
use sundog_types::{Slot, compact::CompactSort, peer::CLIENT_ID};

/// How long others are waited for once one is found.
const SETTLE: Duration = Duration::from_secs(1);
/// Nodes that are asked for a snapshot.
const ASKED_MAX: usize = 16;
/// How long one of them may take to begin its answer.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long a node that responds may take to compress its genesis, which it does before it answers the first request
/// for it. The largest genesis needs minutes of CPU time, on a thread that yields to consensus.
const COMPRESSION_TIMEOUT: Duration = Duration::from_secs(600);

/// Why one node's answer is of no use.
#[derive(Debug, thiserror::Error)]
enum Useless {
    #[error("{0}")]
    Unreachable(#[from] ureq::Error),
    #[error("it responded with status {0}")]
    Status(u16),
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Genesis(#[from] GenesisError),
    #[error("its genesis hash is {0}, which is not the expected one")]
    Foreign(sundog_types::Hash),
}

/// The nodes of a cluster that serve JSON-RPC.
pub(super) struct Nodes {
    agent: ureq::Agent,
    found: Vec<SocketAddr>,
    /// Those of them that run Sundog, and so serve their state in parts.
    pub(super) own: Vec<SocketAddr>,
    pub(super) shred_version: u16,
}

impl Nodes {
    /// Asks gossip for them, for at most as long as `search`. The entrypoints come first.
    pub(super) fn find(entrypoints: &[SocketAddr], search: Duration) -> Result<Self, FetchError> {
        let mut spy = Spy::join(entrypoints)?;
        if let Some(hint) = spy.bind_hint() {
            tracing::warn!("no entrypoint responds yet; {hint}");
        }

        let deadline = Instant::now() + search;
        let (mut found, mut own) = (Vec::new(), Vec::new());
        while found.is_empty() && Instant::now() < deadline {
            spy.listen(SETTLE);
            let reasons: Option<Vec<_>> = entrypoints
                .iter()
                .map(|entrypoint| spy.misadvertised(*entrypoint))
                .collect();
            if let Some(why) = reasons.and_then(|reasons| reasons.into_iter().next()) {
                return Err(SpyError::Route {
                    entrypoint: entrypoints[0],
                    source: io::Error::other(why),
                }
                .into());
            }

            let mut sightings = spy.sightings();
            // So that newcomers do not all ask the same few.
            rand::seq::SliceRandom::shuffle(&mut sightings[..], &mut rand::thread_rng());
            sightings.compact_sort_by_key(|node| !node.addresses.gossip.is_some_and(|at| entrypoints.contains(&at)));
            found = sightings
                .iter()
                .filter_map(|node| node.addresses.rpc)
                .take(ASKED_MAX)
                .collect();
            sightings.retain(|node| node.version.client == CLIENT_ID);
            own = sightings
                .iter()
                .filter_map(|node| node.addresses.rpc)
                .take(ASKED_MAX)
                .collect();
        }
        if found.is_empty() {
            let entrypoints = entrypoints
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", ");
            return Err(FetchError::Nobody {
                entrypoints,
                silence: spy.silence(),
            });
        }
        let config = ureq::Agent::config_builder()
            .timeout_connect(Some(PATIENCE))
            .timeout_recv_response(Some(PATIENCE));
        let config = config
            .http_status_as_error(false)
            .max_redirects(0)
            .max_redirects_will_error(false);
        Ok(Self {
            agent: config.build().into(),
            found,
            own,
            shred_version: spy.shred_version(),
        })
    }

    /// Whether the nodes that answer have all removed the first blocks of the chain.
    pub(super) fn lack_first_blocks(&self, genesis: &GenesisConfig) -> bool {
        self.lack_blocks_after(genesis.first_slot)
    }

    /// Whether they have all removed the blocks that follow a slot.
    pub(super) fn lack_blocks_after(&self, slot: u64) -> bool {
        let first = |node| {
            Client::new(&format!("http://{node}"))
                .request::<u64>("getFirstAvailableBlock", &json!([]))
                .ok()
        };
        let mut answers = self.found.iter().filter_map(first).peekable();
        answers.peek().is_some() && answers.all(|first| first > slot.saturating_add(1))
    }

    /// The newest of these hard forks whose block removes stake. That block has no shreds, so replay cannot get past it.
    pub(super) fn last_destake(&self, hard_forks: &[u64]) -> Option<Slot> {
        let is_destake = |node, slot| -> Option<bool> {
            let client = Client::new(&format!("http://{node}"));
            let options = json!({"commitment": "confirmed", "transactionDetails": "none", "rewards": false});
            let block = client
                .call("getBlock", &json!([client.numbering().ok()?.rpc_slot(slot), options]))
                .ok()?;
            let hash = |field: &str| block[field].as_str()?.parse().ok();
            Some(hash("blockhash")? == destaking_blockhash(&hash("previousBlockhash")?))
        };

        let slots = hard_forks.iter().copied().map(Slot::new);
        slots
            .filter(|slot| self.found.iter().find_map(|node| is_destake(node, *slot)) == Some(true))
            .max()
    }

    pub(super) fn genesis(&self, expected: Option<&str>) -> Result<GenesisConfig, FetchError> {
        let mut why = Vec::new();
        for node in &self.found {
            match self.genesis_of(*node, expected) {
                Ok(genesis) => return Ok(genesis),
                Err(error) => why.push(format!("{}: {error}", named(*node))),
            }
        }
        Err(FetchError::NoGenesis(why.join("; ")))
    }

    fn request(&self, node: SocketAddr, path: &str) -> Result<ureq::http::Response<ureq::Body>, ureq::Error> {
        let url = format!("http://{node}{path}");
        sundog_client::proxy::get(&self.agent, &url).call()
    }

    fn genesis_of(&self, node: SocketAddr, expected: Option<&str>) -> Result<GenesisConfig, Useless> {
        // Only a request that costs nothing tells a silent node from one that is compressing. Any status will do.
        self.request(node, "/health")?;

        let mut packed = Vec::new();
        let body = self.genesis_archive(node)?;
        // Compressed, it is at least as small as it is unpacked.
        body.take(MAX_GENESIS_BYTES as u64).read_to_end(&mut packed)?;
        let genesis = GenesisConfig::decode(&archive::unpack_genesis(&packed)?)?;
        match expected {
            Some(expected) if genesis.hash().to_string() != expected => Err(Useless::Foreign(genesis.hash())),
            _ => Ok(genesis),
        }
    }

    fn genesis_archive(&self, node: SocketAddr) -> Result<impl Read + use<>, Useless> {
        let request = sundog_client::proxy::get(&self.agent, &format!("http://{node}/genesis.tar.bz2"));
        content(
            request
                .config()
                .timeout_recv_response(Some(COMPRESSION_TIMEOUT))
                .build()
                .call()?,
        )
    }

    /// The content at an address.
    fn get(&self, node: SocketAddr, path: &str) -> Result<impl Read + use<>, Useless> {
        content(self.request(node, path)?)
    }

    /// Where a node has its newest archive of a kind. `None` if it has none.
    fn newest(&self, node: SocketAddr, path: &str) -> Option<(String, ArchiveName)> {
        let response = self.request(node, path).ok()?;
        let to = response.headers().get("location")?.to_str().ok()?;
        Some((
            format!("/{}", to.trim_start_matches('/')),
            ArchiveName::parse(to.rsplit('/').next()?)?,
        ))
    }

    /// What the nodes offer, the newest first.
    fn offers(&self) -> Vec<Offer> {
        let offer = |node: &SocketAddr| {
            let (full, base) = self.newest(*node, "/snapshot.tar.bz2")?;
            let newer = self.newest(*node, "/incremental-snapshot.tar.bz2");
            let (newer, name) = newer.filter(|(_, name)| name.base == Some(base.slot)).unzip();
            Some(Offer {
                node: *node,
                full,
                newer,
                slot: name.unwrap_or(base).slot,
            })
        };
        let mut offers: Vec<Offer> = self.found.iter().filter_map(offer).collect();
        offers.compact_sort_by_key(|offer| std::cmp::Reverse(offer.slot));
        offers
    }

    /// Fills an empty ledger from the newest snapshot that is usable. If nobody has one, as in a young cluster, the ledger
    /// stays empty, and the node starts from genesis. The accounts must add up to the bank hash that the snapshot states.
    pub(super) fn snapshot(&self, ledger: &Path, genesis: &GenesisConfig) {
        for Offer {
            node,
            full,
            newer,
            slot,
        } in self.offers()
        {
            tracing::info!(%node, slot, path = full, "fetching a snapshot");
            let made = new_ledger::make(ledger, |store| {
                let mut import = Import::of_genesis(store, genesis);
                for path in [full].into_iter().chain(newer) {
                    archive::unpack(self.get(node, &path)?, &mut import)?;
                }
                Ok(import.finish()?)
            });
            match made {
                Ok(()) => {
                    return tracing::warn!(%node, slot, "starting from a snapshot; no peer runs Sundog, so it cannot be verified against votes");
                }
                Err(error) => tracing::warn!(node = %named(node), %error, "this node's snapshot cannot be used"),
            }
        }
        tracing::info!("no node has a usable snapshot; starting from genesis");
    }
}

/// A node as a message names it, with the proxy that requests to it go through.
pub(super) fn named(node: SocketAddr) -> String {
    format!("{node}{}", sundog_client::proxy::route(&format!("http://{node}")))
}

fn content(response: ureq::http::Response<ureq::Body>) -> Result<impl Read + use<>, Useless> {
    match response.status().as_u16() {
        200 => Ok(response.into_body().into_reader()),
        status => Err(Useless::Status(status)),
    }
}

/// The newest snapshot of a node.
struct Offer {
    node: SocketAddr,
    full: String,
    /// The changes since the full one.
    newer: Option<String>,
    slot: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead as _, BufReader, Write as _},
        net::TcpListener,
    };

    /// A listener, and a client that gives an ordinary response ten milliseconds.
    fn impatient() -> (TcpListener, SocketAddr, Nodes) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let node = listener.local_addr().unwrap();
        let agent = ureq::Agent::config_builder()
            .timeout_recv_response(Some(Duration::from_millis(10)))
            .build()
            .into();
        (
            listener,
            node,
            Nodes {
                agent,
                found: vec![node],
                own: Vec::new(),
                shred_version: 0,
            },
        )
    }

    #[test]
    fn a_node_may_compress_its_genesis_for_longer_than_other_responses_may_take() {
        let (listener, node, nodes) = impatient();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .find(String::is_empty);
            std::thread::sleep(Duration::from_millis(200));
            stream
                .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 7\r\n\r\narchive")
                .unwrap();
        });
        assert_eq!(
            io::read_to_string(nodes.genesis_archive(node).unwrap()).unwrap(),
            "archive"
        );
    }

    #[test]
    fn a_silent_node_is_not_given_time_to_compress() {
        let (_listener, node, nodes) = impatient();
        let started = Instant::now();
        assert!(matches!(
            nodes.genesis_of(node, None),
            Err(Useless::Unreachable(ureq::Error::Timeout(_)))
        ));
        assert!(started.elapsed() < COMPRESSION_TIMEOUT);
    }
}
