//! Clients that overload a node: repeated requests for large accounts, unread answers, silent connections.

use crate::support::{Localnet, until};
use serde_json::{Value, json};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer;
use solana_system_interface::instruction;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    time::Duration,
};
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_storage::files::read_keypair;
use sundog_types::Pubkey;
use tokio_tungstenite::tungstenite::{self, Message as Text, WebSocket};

/// The largest possible account.
const LARGE: u64 = 10 << 20;
/// The most memory that a node may use while answers are made and queued: its own, and 128 MiB for the answers.
const PEAK_MIB_MAX: u64 = 300;

/// A node with a large account, and a client to query it.
struct Node {
    client: Client,
    pid: u64,
    faucet: Keypair,
    large: Pubkey,
}

impl Node {
    fn of(localnet: &Localnet, directory: &std::path::Path) -> Self {
        let node = &localnet.cluster()["nodes"][0];
        // Readers give way to everything else, so on a busy machine 10 MiB take their time.
        let client = Client::with_timeout(node["rpc"].as_str().expect("an address"), Duration::from_secs(60));
        let faucet = read_keypair(&directory.join("faucet.json")).expect("a localnet has one");
        let account = Keypair::new();
        let (pid, large) = (node["pid"].as_u64().expect("it runs"), account.pubkey());
        let node = Self {
            client,
            pid,
            faucet,
            large,
        };
        let rent = node
            .client
            .call("getMinimumBalanceForRentExemption", &json!([LARGE]))
            .expect("a number");
        let rent = rent.as_u64().expect("a number");
        let (from, owner) = (node.faucet.pubkey(), Pubkey::new_from_array([7; 32]));
        node.send(
            &instruction::create_account(&from, &large, rent, LARGE, &owner),
            &[&node.faucet, &account],
        );
        let space = || {
            node.client.call(
                "getAccountInfo",
                &json!([large.to_string(), {"encoding": "base64", "dataSlice": {"offset": 0, "length": 0}}]),
            )
        };
        until("the account is there", || {
            space().is_ok_and(|answer| answer["value"]["space"] == json!(LARGE))
        });
        node
    }

    fn send(&self, instruction: &Instruction, signers: &[&dyn Signer]) {
        let latest = self.client.call("getLatestBlockhash", &json!([])).expect("one");
        let blockhash = latest["value"]["blockhash"]
            .as_str()
            .expect("one")
            .parse()
            .expect("a hash");
        let message = Message::new_with_blockhash(
            std::slice::from_ref(instruction),
            Some(&self.faucet.pubkey()),
            &blockhash,
        );
        let signed = VersionedTransaction::try_new(VersionedMessage::Legacy(message), signers).expect("all sign");
        let bytes = bincode::serialize(&signed).expect("a transaction serialises");
        let encoded = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, bytes);
        self.client
            .call("sendTransaction", &json!([encoded, {"encoding": "base64"}]))
            .expect("it is taken");
    }

    /// The peak memory of the process since the last call, in MiB.
    /// Only Linux can reset the peak, so other systems report current memory.
    fn peak_mib(&self) -> u64 {
        if !cfg!(target_os = "linux") {
            return sundog_os::usage::memory_bytes(self.pid as u32).expect("it runs") >> 20;
        }
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid)).expect("it runs");
        let peak = status.lines().find_map(|line| {
            line.strip_prefix("VmHWM:")?
                .trim()
                .strip_suffix(" kB")?
                .parse::<u64>()
                .ok()
        });
        fs::write(format!("/proc/{}/clear_refs", self.pid), "5").expect("it is ours");
        peak.expect("Linux has it") >> 10
    }

    /// Asserts that memory stayed within its bound, and that a client with a small request is answered.
    #[track_caller]
    fn is_well(&self, what: &str) {
        assert!(
            self.client.ledger_slot(Commitment::Confirmed).is_ok(),
            "{what}: others are not answered"
        );
        let peak = self.peak_mib();
        assert!(peak < PEAK_MIB_MAX, "{what}: {peak} MiB");
    }
}

fn subscriber(localnet: &Localnet) -> WebSocket<TcpStream> {
    let address = localnet.bound(0).websocket;
    let stream = TcpStream::connect(address).expect("connects");
    tungstenite::client(format!("ws://{address}"), stream)
        .expect("a WebSocket")
        .0
}

fn read(socket: &mut WebSocket<TcpStream>) -> Value {
    serde_json::from_str(socket.read().expect("it is open").to_text().expect("text")).expect("JSON")
}

/// Sends a call and leaves the answer unread.
fn ask(address: SocketAddr, body: &Value) -> TcpStream {
    let body = body.to_string();
    let mut stream = TcpStream::connect(address).expect("connects");
    write!(
        stream,
        "POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
    .expect("sent");
    stream
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn unread_responses_take_bounded_memory_and_lock_no_client_out() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast", "--validators", "1"]);
    localnet.wait_until_ready();
    let node = Node::of(&localnet, directory.path());
    node.is_well("an account of 10 MiB");

    let (large, config) = (node.large.to_string(), json!({"encoding": "base64"}));
    let refused = node
        .client
        .call("getMultipleAccounts", &json!([vec![&large; 40], config]))
        .expect_err("too much");
    assert!(refused.to_string().contains("request less data"), "{refused}");
    node.is_well("the account 40 times in one answer");

    let mut socket = subscriber(&localnet);
    let config = json!({"encoding": "base64", "commitment": "confirmed"});
    for id in 0..100 {
        let call = json!({"jsonrpc": "2.0", "id": id, "method": "accountSubscribe", "params": [large, config]});
        socket.send(Text::text(call.to_string())).expect("sent");
        assert_eq!(read(&mut socket)["id"], json!(id));
    }
    node.send(
        &instruction::transfer(&node.faucet.pubkey(), &node.large, 1),
        &[&node.faucet],
    );
    let told = read(&mut socket);
    assert_eq!(told["params"]["result"]["value"]["space"], json!(LARGE));
    node.is_well("100 subscriptions to the account");

    let call = json!({"jsonrpc": "2.0", "id": 1, "method": "getAccountInfo", "params": [large, config]});
    let rpc = localnet.bound(0).rpc;
    let mut unread: Vec<TcpStream> = (0..12).map(|_| ask(rpc, &call)).collect();
    // Each client has started to receive an answer, or an error.
    unread
        .iter_mut()
        .for_each(|stream| stream.read_exact(&mut [0; 12]).expect("an answer"));
    node.is_well("12 clients that do not read");
    drop((unread, socket));

    let silent: Vec<TcpStream> = (0..500).map(|_| TcpStream::connect(rpc).expect("connects")).collect();
    for _ in 0..10 {
        Client::new(&format!("http://{rpc}"))
            .ledger_slot(Commitment::Confirmed)
            .expect("strangers who say nothing give way");
    }
    drop(silent);
    node.is_well("500 silent connections");
    localnet.down();
}
