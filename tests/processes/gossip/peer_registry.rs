//! The peer registry as REST and `sundog gossip` show it, and clusters whose nodes limit their peers.

use crate::support::{Localnet, Validator, run, until};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{net::SocketAddr, path::Path};
use sundog_client::Client;
use sundog_rpc::{Commitment, rest::PEERS_PATH};
use sundog_storage::files::write_keypair;
use sundog_types::peer_list::PeerList;

/// The registry of a node, which must respond and must be within its limit.
#[track_caller]
fn registry(rpc: SocketAddr) -> PeerList {
    let url = format!("http://{rpc}{PEERS_PATH}");
    let text = Client::new(&url).get(&url).expect("the node responds");
    let list: PeerList = serde_json::from_str(&text).expect("a list of peers");
    assert!(list.max_peers.is_none_or(|max| list.connected_count <= max), "{text}");
    list
}

fn is_connected(list: &PeerList, identity: &str) -> bool {
    list.peers
        .iter()
        .any(|peer| peer.identity == identity && peer.connected)
}

fn identity(localnet: &Localnet, node: usize) -> String {
    localnet.cluster()["nodes"][node]["identity"]
        .as_str()
        .expect("an identity")
        .to_owned()
}

fn sent(localnet: &Localnet, node: usize, protocol: &str, transport: &str) -> u64 {
    let labels = format!(r#"protocol="{protocol}",transport="{transport}",direction="out""#);
    localnet.metric(node, &format!("sundog_transport_messages_total{{{labels}}}"))
}

#[test]
fn the_registry_has_live_facts_and_notices_a_lost_peer() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast"]);
    localnet.wait_until_ready();
    let (rpc, lost) = (localnet.bound(0).rpc, identity(&localnet, 2));

    let slot = localnet.slot(0, "processed");
    until("both peers are connected, and vote", || {
        let list = registry(rpc);
        list.connected_count == 2 && list.peers.iter().all(|peer| peer.latest_slot > Some(slot))
    });
    let list = registry(rpc);
    assert_eq!((list.count, list.max_peers), (2, None));
    assert!(
        list.peers
            .iter()
            .any(|peer| peer.identity == lost && peer.stake == "400000000000"),
        "{list:?}"
    );

    until("`sundog gossip` shows the connections of node 0", || {
        let listed = run(&localnet.beside(&["gossip", "--num", "3", "--timeout", "100", "--json"]));
        let seen: Value = serde_json::from_str(&listed.stdout).expect("it prints JSON");
        let connected = seen["nodes"]
            .as_array()
            .expect("a list")
            .iter()
            .filter(|node| node["connected"] == true);
        seen["registry"]["identity"] == identity(&localnet, 0) && connected.count() == 2
    });

    localnet.ask(&["kill", "2"]);
    until("the lost peer is listed as silent and unconnected", || {
        let peers = registry(rpc).peers;
        peers
            .iter()
            .any(|peer| peer.identity == lost && !peer.connected && peer.last_heard_ms_ago > Some(1_000))
    });
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_limited_to_one_peer_keeps_its_entrypoint_and_disconnects_the_rest() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(&directory.path().join("localnet"), &[]);
    localnet.wait_until_ready();

    // Its entrypoint has the least stake.
    let (keypair, config) = (Keypair::new(), directory.path().join("validator.toml"));
    write_keypair(&directory.path().join("identity.json"), &keypair, false).expect("a file");
    let files = "identity = 'identity.json'\nledger = 'ledger'\ngenesis = 'localnet/genesis.bin'";
    let text = format!("{files}\nentrypoints = ['{}']\nmax-peers = 1", localnet.bound(2).gossip);
    std::fs::write(&config, text).expect("a file");
    let limited = Validator::new(
        directory.path(),
        vec!["--config".to_owned(), config.display().to_string()],
    );

    // The other ends of its connections must agree, so this does not rest on the node's own count.
    until("it is connected to its entrypoint alone", || {
        let ours = registry(limited.bound().rpc);
        let theirs =
            [0, 1, 2].map(|node| is_connected(&registry(localnet.bound(node).rpc), &keypair.pubkey().to_string()));
        ours.count == 3 && is_connected(&ours, &identity(&localnet, 2)) && theirs == [false, false, true]
    });

    let slot = localnet.slot(0, "confirmed");
    let client = Client::new(&format!("http://{}", limited.bound().rpc));
    until("it follows the chain", || {
        client
            .ledger_slot(Commitment::Confirmed)
            .is_ok_and(|confirmed| confirmed.get() > slot + 12)
    });
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn seven_validators_with_max_peers_of_two_keep_finalizing_and_never_exceed_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let stakes = ["--stakes", "130,120,110,100,100,100,100"];
    let mut localnet = Localnet::start_with(directory.path(), &stakes, &[("SUNDOG_MAX_PEERS", Path::new("2"))]);
    localnet.wait_until_ready();

    // Every look at a registry checks its limit.
    let registries = || Vec::from_iter((0..7).map(|node| registry(localnet.bound(node).rpc)));
    until("every node knows the six others", || {
        registries().iter().all(|list| list.count == 6)
    });
    assert!(registries().iter().all(|list| list.max_peers == Some(2)));

    // Most leaders have no connection with the node that takes a transaction, so Gulf Stream needs UDP too.
    let total = |protocol, transport| {
        (0..7)
            .map(|node| sent(&localnet, node, protocol, transport))
            .sum::<u64>()
    };
    let recipients = [(); 7].map(|()| Keypair::new().pubkey().to_string());
    for (node, recipient) in recipients.iter().enumerate() {
        until("the node takes an airdrop", || {
            localnet
                .call(node, "requestAirdrop", &json!([recipient, 1_000_000_000]))
                .is_some()
        });
    }

    let first = localnet.slot(0, "processed");
    until("every node finalizes the airdrops, and 32 more slots", || {
        registries();
        let is_paid = |node: usize| {
            let balance = localnet
                .call(node, "getBalance", &json!([recipients[node]]))
                .expect("it responds");
            balance["value"].as_u64() > Some(0)
        };
        (0..7).all(|node| localnet.slot(node, "finalized") > first + 32 && is_paid(node))
    });
    assert!(total("turbine", "quic") > 0 && total("turbine", "udp") > 0 && total("tpu", "udp") > 0);

    until("the peers of each node confirm its limit", || {
        let lists = registries();
        let peers_of = |node| {
            lists
                .iter()
                .filter(|list| is_connected(list, &identity(&localnet, node)))
                .count()
        };
        peers_of(0) == 2 && (1..7).all(|node| peers_of(node) <= 2)
    });
    localnet.down();
}
