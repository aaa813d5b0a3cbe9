//! Decides which node creates the genesis.
//!
//! The first validator does, but only if every other node reports that its volume is empty. A node that is down reports
//! nothing, so a lost volume cannot start a second chain.

use super::release::{PEER_TIMEOUT, RPC_PORT, Release};
use anyhow::Context as _;
use serde_json::json;
use solana_address::Address;
use std::{
    io::{self, Read as _, Write as _},
    net::{TcpListener, TcpStream, ToSocketAddrs as _},
};
use sundog_client::Client;
use sundog_types::Hash;

pub(super) const CREATOR: &str = "validator-0";
/// A node that waits for a genesis sends its identity to whoever connects to this port.
pub(super) const EMPTY_PORT: u16 = 8_904;
/// This holds an identity or a hash, with the JSON around it.
const RESPONSE_BYTES_MAX: u64 = 1_024;

/// What one node reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Report {
    /// It runs the chain with this genesis hash.
    Chain(Hash),
    Empty,
    Silent,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Join {
        peer: String,
        genesis_hash: Hash,
    },
    Create,
    AwaitCreator,
    /// These nodes may have a chain on their volumes.
    AwaitReports(Vec<String>),
}

/// Another node of the release.
struct Peer {
    identity: Address,
    rpc_url: String,
    empty_address: String,
}

/// What a node without a genesis does, given the reports of all other nodes.
pub(super) fn decide(node: &str, reports: &[(String, Report)]) -> Outcome {
    let mut silent = Vec::new();
    for (peer, report) in reports {
        match report {
            Report::Chain(genesis_hash) => {
                return Outcome::Join {
                    peer: peer.clone(),
                    genesis_hash: *genesis_hash,
                };
            }
            Report::Silent => silent.push(peer.clone()),
            Report::Empty => {}
        }
    }

    if node != CREATOR {
        Outcome::AwaitCreator
    } else if silent.is_empty() {
        Outcome::Create
    } else {
        Outcome::AwaitReports(silent)
    }
}

/// Asks the release's nodes other than `node`, until one of them has a chain.
pub(super) fn collect_reports(release: &Release, node: &str) -> anyhow::Result<Vec<(String, Report)>> {
    // A missing list must not look like a cluster of one node.
    let nodes = release
        .entry("nodes")?
        .context("the list of nodes is missing; mount the ConfigMap of the chain")?;

    let mut reports = Vec::new();
    for name in nodes.lines().filter(|name| *name != node) {
        let host = release.host(name);
        let peer = Peer {
            identity: release.address(&format!("{name}/identity"))?,
            rpc_url: format!("http://{host}:{RPC_PORT}"),
            empty_address: format!("{host}:{EMPTY_PORT}"),
        };
        let report = peer.report();
        reports.push((name.to_owned(), report));
        if matches!(report, Report::Chain(_)) {
            break;
        }
    }
    Ok(reports)
}

/// Tells every caller that this node's volume is empty, until the process ends.
pub(super) fn report_empty(listener: TcpListener, identity: Address) -> io::Result<()> {
    std::thread::Builder::new().name("report-empty".into()).spawn(move || {
        for mut caller in listener.incoming().flatten() {
            // A caller that has hung up asks again.
            let _ = caller.write_all(identity.to_string().as_bytes());
        }
    })?;
    Ok(())
}

/// Connects to `HOST:PORT`. Reads time out too.
pub(super) fn connect(address: &str) -> io::Result<TcpStream> {
    let address = address.to_socket_addrs()?.next().ok_or(io::ErrorKind::NotFound)?;
    let stream = TcpStream::connect_timeout(&address, PEER_TIMEOUT)?;
    stream.set_read_timeout(Some(PEER_TIMEOUT))?;
    Ok(stream)
}

impl Peer {
    /// DNS may still have an address that now belongs to another cluster's pod, so a response must name the right key.
    fn report(&self) -> Report {
        if let Some(genesis_hash) = self.genesis_hash() {
            return Report::Chain(genesis_hash);
        }
        match self.empty_report() {
            Ok(identity) if identity == self.identity.to_string() => Report::Empty,
            _ => Report::Silent,
        }
    }

    fn genesis_hash(&self) -> Option<Hash> {
        let client = Client::untrusted(&self.rpc_url, PEER_TIMEOUT, RESPONSE_BYTES_MAX);
        if client.identity().ok()?.to_string() != self.identity.to_string() {
            return None;
        }
        client
            .request::<String>("getGenesisHash", &json!([]))
            .ok()?
            .parse()
            .ok()
    }

    fn empty_report(&self) -> io::Result<String> {
        io::read_to_string(connect(&self.empty_address)?.take(RESPONSE_BYTES_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::{super::mock, *};

    fn decision(node: &str, reports: &[Report]) -> Outcome {
        let named = reports
            .iter()
            .enumerate()
            .map(|(number, report)| (format!("rpc-{number}"), *report));
        decide(node, &named.collect::<Vec<_>>())
    }

    #[test]
    fn only_the_first_validator_creates_a_genesis_and_only_if_all_volumes_are_empty() {
        assert_eq!(decision(CREATOR, &[]), Outcome::Create);
        assert_eq!(decision(CREATOR, &[Report::Empty, Report::Empty]), Outcome::Create);
        assert_eq!(
            decision("validator-1", &[Report::Empty, Report::Empty]),
            Outcome::AwaitCreator
        );
        assert_eq!(
            decision(CREATOR, &[Report::Empty, Report::Silent]),
            Outcome::AwaitReports(vec!["rpc-1".into()])
        );
    }

    #[test]
    fn every_node_joins_a_chain_that_runs_even_if_others_are_down() {
        let genesis_hash = Hash::default();
        for node in [CREATOR, "validator-1"] {
            let outcome = decision(node, &[Report::Silent, Report::Empty, Report::Chain(genesis_hash)]);
            assert_eq!(
                outcome,
                Outcome::Join {
                    peer: "rpc-2".into(),
                    genesis_hash
                }
            );
        }
    }

    #[test]
    fn a_report_counts_only_if_it_has_the_expected_identity() {
        let [running, empty, other] = [1, 2, 3].map(|byte| Address::new_from_array([byte; 32]));
        let rpc_url = mock::rpc(move |method| match method {
            "getIdentity" => json!({"identity": running.to_string()}),
            _ => json!(Hash::default().to_string()),
        });
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let empty_address = listener.local_addr().unwrap().to_string();
        report_empty(listener, empty).unwrap();

        let report = |identity| {
            Peer {
                identity,
                rpc_url: rpc_url.clone(),
                empty_address: empty_address.clone(),
            }
            .report()
        };
        assert_eq!(report(running), Report::Chain(Hash::default()));
        assert_eq!(report(empty), Report::Empty);
        assert_eq!(report(other), Report::Silent);
    }
}
