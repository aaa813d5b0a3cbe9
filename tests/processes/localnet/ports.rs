//! Localnets beside other servers and beside each other. Each test has a loopback address of its own, so that it can use
//! the usual ports.

use crate::support::{program, run, until};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::{
    fs,
    io::{Read as _, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    process::Command,
};
use sundog_client::Client;

/// Each of our names, with its line for a start in the background, and its flags for the address and the RPC port.
const NAMES: [[&str; 4]; 3] = [
    ["sundog", "localnet start --wait 120", "--bind-address", "--rpc-port"],
    ["solana-test-validator", "--wait 120", "--bind-address", "--rpc-port"],
    ["surfpool", "start --offline --daemon", "--host", "--port"],
];

fn own_address(test: u8) -> Ipv4Addr {
    let [.., high, low] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, test, high, low)
}

/// A project directory whose localnet is stopped at the end.
struct Project(tempfile::TempDir);

impl Project {
    /// Returns what a failed start printed.
    fn start([name, line, address, _]: [&str; 4], ip: Ipv4Addr, flags: &str) -> Result<Self, String> {
        let project = Self(tempfile::tempdir().expect("a directory"));
        let link = project.0.path().join(name);
        std::os::unix::fs::symlink(program(), &link).expect("a link");
        let line = format!("{line} {address} {ip} --dashboard-bind-address {ip} {flags}");
        let ended = Command::new(link)
            .args(line.split_whitespace())
            .current_dir(&project.0)
            .output()
            .expect("it starts");
        if ended.status.success() {
            Ok(project)
        } else {
            Err(String::from_utf8_lossy(&ended.stderr).into_owned())
        }
    }

    fn cluster(&self) -> Value {
        let read = |dir| fs::read(self.0.path().join(dir).join("cluster.json")).ok();
        let text = ["localnet", "test-ledger", ".anchor/sundog"]
            .into_iter()
            .find_map(read)
            .expect("it runs");
        serde_json::from_slice(&text).expect("JSON")
    }

    #[track_caller]
    fn is_served_at(&self, url: &str) {
        assert_eq!(
            Client::new(url).call("getGenesisHash", &json!([])).expect(url),
            self.cluster()["genesis_hash"]
        );
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let _ = Command::new(program()).arg("stop").current_dir(&self.0).output();
    }
}

#[test]
fn a_localnet_starts_under_each_name_whichever_of_its_usual_ports_are_busy() {
    for (seed, name) in (10..).zip(NAMES) {
        let ip = own_address(seed);
        let mut rng = ChaCha8Rng::seed_from_u64(seed.into());
        let mut held = Vec::new();
        for port in (8_000..8_030).chain(8_901..8_930) {
            let tcp = (port == 8_000 || rng.gen_bool(0.4)).then(|| TcpListener::bind((ip, port)));
            held.push((tcp, rng.gen_bool(0.3).then(|| UdpSocket::bind((ip, port)))));
        }

        let project = Project::start(name, ip, "").unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        project.is_served_at(&format!("http://{ip}:8899"));
        for node in project.cluster()["nodes"].as_array().expect("nodes") {
            project.is_served_at(node["rpc"].as_str().expect("a URL"));
        }
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn eight_localnets_start_at_once_on_rpc_ports_two_apart() {
    // In one range, their nodes also race for the other ports.
    const FLAGS: &str = "--stakes 3,1 --dynamic-port-range 9800-9999";
    let ip = own_address(20);
    std::thread::scope(|scope| {
        let mut starts = Vec::new();
        for (port, name) in (9_700..9_716).step_by(2).zip(NAMES.into_iter().cycle()) {
            starts.push(scope.spawn(move || (port, Project::start(name, ip, &format!("{} {port} {FLAGS}", name[3])))));
        }
        for (port, project) in Vec::from_iter(starts.into_iter().map(|start| start.join().expect("no panic"))) {
            project.expect("it starts").is_served_at(&format!("http://{ip}:{port}"));
        }
    });
}

#[test]
fn the_flag_that_a_busy_port_advises_works_under_each_name() {
    let ip = own_address(30);
    let _busy = TcpListener::bind((ip, 8_900));
    for name in NAMES {
        let refusal = Project::start(name, ip, "")
            .err()
            .expect("the WebSocket's port is fixed");
        let advised = refusal.split_whitespace().last().expect("an error");
        let project = Project::start(name, ip, &format!("{advised} 9750 --stakes 1")).expect(&refusal);
        project.is_served_at(&format!("http://{ip}:9750"));
    }
}

#[test]
fn agaves_port_flags_take_effect() {
    let ip = own_address(40);
    let flags =
        "--stakes 1 --instant --rpc-port 9760 --gossip-port 9763 --faucet-port 9764 --dynamic-port-range 9770-9780";
    let project = Project::start(NAMES[1], ip, flags).expect("it starts");
    let client = Client::new(&format!("http://{ip}:9760"));
    let call = |method, params: Value| client.call(method, &params).expect(method);
    let node = &call("getClusterNodes", json!([]))[0];
    assert_eq!(node["gossip"], format!("{ip}:9763"));
    assert!(node["tpuQuic"].as_str().expect("an address").contains(":977"), "{node}");

    let latest = call("getLatestBlockhash", json!([{"commitment": "confirmed"}]));
    let blockhash: sundog_types::Hash = latest["value"]["blockhash"]
        .as_str()
        .expect("a hash")
        .parse()
        .expect("base58");
    let wallet = sundog_types::Pubkey::new_from_array([7; 32]);
    let mut faucet = TcpStream::connect((ip, 9_764)).expect("the faucet listens");
    faucet
        .write_all(&bincode::serialize(&(0_u32, 1_000_000_000_u64, wallet, blockhash)).expect("bytes"))
        .expect("sent");
    let mut response = [0; 2 + 215];
    faucet.read_exact(&mut response).expect("a length and a transfer");
    let transfer = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, &response[2..]);
    call(
        "sendTransaction",
        json!([transfer, {"encoding": "base64", "preflightCommitment": "confirmed"}]),
    );
    until("the wallet is funded", || {
        call("getBalance", json!([wallet.to_string()]))["value"] == 1_000_000_000
    });

    let dir = format!("--dir={}/test-ledger", project.0.path().display());
    let status = run(&["status", "--measure=1", &dir].map(str::to_owned)).stdout;
    assert!(
        status.contains("chain: new, with 400 ms slots; mode: instant\nhistory: each node keeps"),
        "{status}"
    );
}
