//! The start scripts of a private cluster, under the name `agave-validator`.

use crate::support::{program, run, until};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use sundog_client::Client;
use sundog_net::{bound::Bound, port_claim::PortClaim};
use sundog_os::kernel::process::is_running;
use sundog_runtime::{GenesisConfig, Rules, genesis::ALPENGLOW_GATE};
use sundog_storage::{files, tower_file::TowerFile};
use sundog_types::{Hash, Pubkey, payments::transfer};

/// What nearly every such script passes to every node.
const USUAL_FLAGS: &str = "--identity identity.json --ledger ledger --init-complete-file started --require-tower \
    --full-rpc-api --allow-private-addr --no-poh-speed-test --no-os-network-limits-test --no-incremental-snapshots \
    --enable-rpc-transaction-history --limit-ledger-size --no-xdp --stop-with-stdin";

/// A node's directory, with its keys and a link to the program.
struct Host {
    directory: PathBuf,
    identity: Pubkey,
    vote_account: Pubkey,
    process: Option<Child>,
}

impl Host {
    fn new(directory: PathBuf) -> Self {
        fs::create_dir_all(directory.join("ledger/rocksdb")).expect("a directory");
        std::os::unix::fs::symlink(program(), directory.join("agave-validator")).expect("a link");
        let [identity, vote_account] = ["identity.json", "vote.json"].map(|name| {
            let keypair = Keypair::new();
            files::write_keypair(&directory.join(name), &keypair, false).expect("a file");
            keypair.pubkey()
        });
        Self {
            directory,
            identity,
            vote_account,
            process: None,
        }
    }

    fn spawn(&mut self, flags: &str) -> &mut Child {
        let mut command = Command::new(self.directory.join("agave-validator"));
        command.args(USUAL_FLAGS.split(' ')).args(flags.split(' '));
        command.args(["--vote-account", &self.vote_account.to_string()]);
        let stderr = File::create(self.directory.join("stderr")).expect("a file");
        command
            .current_dir(&self.directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(stderr);
        self.process.insert(command.spawn().expect("the program starts"))
    }

    /// Starts the node, and waits for it as a script does.
    fn start(&mut self, flags: &str) -> Bound {
        let [started, stderr] = ["started", "stderr"].map(|name| self.directory.join(name));
        let process = self.spawn(flags);
        until("it has started", || {
            assert!(
                process.try_wait().expect("it is ours").is_none(),
                "{:?}",
                fs::read_to_string(&stderr)
            );
            started.exists()
        });
        serde_json::from_str(&self.read("addresses.json")).expect("its addresses")
    }

    fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // Waiting closes standard input, which ends the node.
            let _ = process.wait();
        }
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.directory.join(name)).expect(name)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Gives the first host a genesis like that of `solana-genesis`: identities vote, and all gates but Alpenglow are active.
fn share_genesis(top: &Path, hosts: &[Host], faucet: &Keypair) -> GenesisConfig {
    let text = |path: PathBuf| path.to_str().expect("UTF-8").to_owned();
    files::write_keypair(&top.join("faucet.json"), faucet, false).expect("a file");
    let mut line = Vec::from(["genesis", "--authorized-voter", "identity", "--slot-ms", "100"].map(str::to_owned));
    line.extend(["--faucet".to_owned(), text(top.join("faucet.json"))]);
    line.extend(["--out".to_owned(), text(top.join("genesis.bin"))]);
    for host in hosts {
        let [identity, vote] = ["identity.json", "vote.json"].map(|name| text(host.directory.join(name)));
        line.extend(["--validator".to_owned(), format!("{identity},{vote},1000")]);
    }
    let made = run(&line);
    assert!(made.status.success(), "{}", made.stderr);

    let mut genesis = files::read_genesis(&top.join("genesis.bin")).expect("a genesis");
    let active = genesis.accounts[&Rules::MARKER].clone();
    for gate in Rules::V4_4.gates().iter().filter(|gate| gate.id != ALPENGLOW_GATE) {
        genesis.accounts.insert(gate.id, active.clone());
    }
    fs::write(hosts[0].directory.join("ledger/genesis.bin"), genesis.encode()).expect("a file");
    genesis
}

/// Answers one request as `solana-faucet` does.
fn serve_one_airdrop(faucet: Keypair) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let address = listener.local_addr().expect("bound");
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a connection");
        let mut request = [0; 76];
        stream.read_exact(&mut request).expect("a request");
        let (_, lamports, to, blockhash): (u32, u64, Pubkey, Hash) =
            bincode::deserialize(&request).expect("its fields");
        let transaction = bincode::serialize(&transfer(&faucet, &to, lamports, blockhash)).expect("a transaction");
        let length = u16::try_from(transaction.len()).expect("it is short").to_le_bytes();
        stream
            .write_all(&[&length[..], &transaction].concat())
            .expect("a response");
    });
    address
}

fn call(node: &Bound, method: &str, params: &Value) -> Value {
    Client::new(&format!("http://{}", node.rpc))
        .call(method, params)
        .expect(method)
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn two_validators_finalize_with_agaves_flags_and_a_ledger_of_solana_genesis() {
    let top = tempfile::tempdir().expect("a directory");
    let mut hosts = ["first", "second"].map(|name| Host::new(top.path().join(name)));
    let faucet = Keypair::new();
    let genesis = share_genesis(top.path(), &hosts, &faucet);
    let claims = PortClaim::take_consecutive(900, 2).expect("free ports");
    let range = |claim: &PortClaim| format!("--dynamic-port-range {}-{}", claim.port(2), claim.port(11));

    let (rpc_port, faucet) = (claims[0].port(0), serve_one_airdrop(faucet));
    let first = hosts[0].start(&format!(
        "{} --rpc-port {rpc_port} --rpc-faucet-address {faucet} --log -",
        range(&claims[0])
    ));
    let joining = format!(
        "{} --entrypoint {} --known-validator {} --only-known-rpc --expected-genesis-hash {} --log node.log",
        range(&claims[1]),
        first.gossip,
        hosts[0].identity,
        genesis.hash()
    );
    let second = hosts[1].start(&joining);
    assert!(
        second
            .between_nodes()
            .iter()
            .all(|at| (claims[1].port(2)..claims[1].port(11)).contains(&at.port()))
    );

    // Each has half of the stake, so both must vote.
    let payee = Keypair::new().pubkey().to_string();
    let slot = |node, commitment| call(node, "getSlot", &json!([{ "commitment": commitment }])).as_u64();
    until("a block is confirmed", || slot(&first, "confirmed") > Some(0));
    call(&first, "requestAirdrop", &json!([payee, 1_000_000_000]));
    until("the airdrop is finalized", || {
        call(&second, "getBalance", &json!([payee]))["value"] == 1_000_000_000
    });
    until("votes are finalized", || slot(&second, "finalized") > Some(16));

    // Only the node with `--rpc-port` advertises one. The list also has the spy that fetched the genesis.
    let nodes = call(&first, "getClusterNodes", &json!([]));
    for (host, has_rpc) in hosts.iter().zip([true, false]) {
        let node = nodes
            .as_array()
            .expect("a list")
            .iter()
            .find(|node| node["pubkey"] == host.identity.to_string());
        assert_eq!(node.map(|node| node["rpc"].is_string()), Some(has_rpc), "{nodes}");
    }

    let printed = hosts[0].read("stderr");
    assert!(
        ["--no-xdp", "genesis-sundog.bin", "validator started"]
            .iter()
            .all(|text| printed.contains(text))
    );
    assert!(!hosts[0].directory.join("-").exists() && hosts[1].read("node.log").contains("validator started"));

    // `--require-tower` let it start for the first time, but it has voted since.
    let exit = Command::new(hosts[1].directory.join("agave-validator"))
        .args(["--ledger", "ledger", "exit", "--force"])
        .current_dir(&hosts[1].directory)
        .output()
        .expect("the program starts");
    assert!(exit.status.success(), "{exit:?}");
    assert!(
        !is_running(hosts[1].process.as_ref().expect("it was started").id()),
        "`exit` waits for it"
    );
    hosts[1].stop();
    for (_, tower) in TowerFile::in_directory(&hosts[1].directory.join("ledger")).expect("a ledger") {
        fs::remove_file(tower).expect("removed");
    }
    let process = hosts[1].spawn(&joining);
    until("it refuses to start", || {
        process.try_wait().expect("it is ours").is_some()
    });
    assert!(hosts[1].read("node.log").contains("--require-tower is set"));
}
