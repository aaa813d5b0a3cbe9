//! `sundog console` and `sundog stake` on validators that no supervisor runs.

use crate::support::{
    Ended, integer, metric, program,
    standalone::{Hosts, Node, validator},
    until,
};
use serde_json::Value;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    fs::{self, File},
    net::TcpListener,
    process::{Child, Command, Stdio},
};
use sundog_client::Client;
use sundog_os::kernel::process::{self, Signal};
use sundog_rpc::Commitment;
use sundog_storage::files;

/// Equal validators that accept one operator's faults. None has the faucet's key.
struct Cluster {
    nodes: Vec<Node>,
    operator: String,
    hosts: Hosts,
}

impl Cluster {
    fn start(validators: usize, genesis_flags: &[&str]) -> Self {
        let (hosts, key) = (Hosts::with(validators, genesis_flags), Keypair::new());
        files::write_keypair(&hosts.file("operator.json"), &key, false).unwrap();
        let mut cluster = Self {
            nodes: Vec::new(),
            operator: key.pubkey().to_string(),
            hosts,
        };
        for host in 0..validators {
            let node = cluster.start_node(host, "");
            cluster.nodes.push(node);
        }
        cluster
    }

    fn start_node(&self, host: usize, flags: &str) -> Node {
        let entrypoint = self
            .nodes
            .first()
            .map(|node| format!("--entrypoint {}", node.bound().gossip))
            .unwrap_or_default();
        let flags = format!(
            "{flags} {entrypoint} --operator {} --faults true --shared-machine true",
            self.operator
        );
        self.hosts.start(host, &mut validator(&[]), &flags)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        command
            .args(line.split_whitespace())
            .current_dir(self.hosts.file(""))
            .stdin(Stdio::null());
        command
    }

    fn run(&self, line: &str) -> Ended {
        let output = self.command(line).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Ended {
            status: output.status,
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }

    fn ask(&self, line: &str) -> String {
        let ended = self.run(line);
        assert!(ended.status.success(), "{line}: {}{}", ended.stdout, ended.stderr);
        ended.stdout
    }

    fn refusal(&self, line: &str) -> String {
        let ended = self.run(line);
        assert!(!ended.status.success(), "{line}: {}", ended.stdout);
        ended.stderr
    }

    /// Starts a console in `dir`, and waits until it lists every node with its stake.
    fn console(&self, dir: &str, flags: &str) -> Console {
        let line = format!(
            "console --dir {dir} --dashboard-port 0 --entrypoint {} {flags}",
            self.nodes[0].bound().gossip
        );
        let log = File::create(self.hosts.file(&format!("{dir}.log"))).unwrap();
        let console = Console(
            self.command(&line)
                .stdout(log.try_clone().unwrap())
                .stderr(log)
                .spawn()
                .unwrap(),
        );
        until("the console lists every node", || {
            let nodes = self.listed(dir)["nodes"].as_array().cloned().unwrap_or_default();
            nodes.len() == self.nodes.len()
                && nodes
                    .iter()
                    .all(|node| node["ended"].is_null() && node["stake"] == 1_000)
        });
        console
    }

    fn listed(&self, dir: &str) -> Value {
        serde_json::from_slice(&fs::read(self.hosts.file(dir).join("cluster.json")).unwrap_or_default())
            .unwrap_or_default()
    }

    /// One of the URLs of the node with this number.
    fn url(&self, number: usize, service: &str) -> String {
        self.listed("localnet")["nodes"][number][service]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn slot(&self, number: usize, commitment: Commitment) -> u64 {
        Client::new(&self.url(number, "rpc"))
            .ledger_slot(commitment)
            .unwrap()
            .get()
    }

    fn wait_for_new_block(&self, number: usize) {
        let newest = (0..self.nodes.len())
            .map(|node| self.slot(node, Commitment::Processed))
            .max()
            .unwrap();
        until("a new block is confirmed", || {
            self.slot(number, Commitment::Confirmed) > newest
        });
    }

    /// The packets that a node's faults have kept it from sending.
    fn blocked(&self, number: usize) -> u64 {
        metric(&self.url(number, "metrics"), "sundog_faults_total{what=\"blocked\"}")
    }
}

struct Console(Child);

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

const COMMANDING: &str = "--operator-key operator.json --faucet faucet.json";

#[test]
fn a_console_finds_the_nodes_sets_faults_and_leaves_their_processes_to_the_engine() {
    let cluster = Cluster::start(2, &[]);
    let mut console = cluster.console("localnet", COMMANDING);
    assert!(cluster.listed("localnet")["nodes"][1]["pid"].is_null());

    for command in [
        "kill 1",
        "restart 0",
        "full-disk 1",
        "add",
        "stop",
        "logs 0",
        "save one",
    ] {
        let refusal = cluster.refusal(&format!("localnet {command}"));
        assert!(
            refusal.contains("engine owns") && !refusal.contains("warning"),
            "{command}: {refusal}"
        );
    }
    assert!(
        cluster
            .refusal("scenario run rpc-node-behind --on cluster")
            .contains("its step `add` needs the nodes' processes")
    );
    for command in ["localnet --rpc-port 0", "localnet start"] {
        assert!(cluster.refusal(command).contains("a console is already running"));
    }

    // Both nodes run on this machine.
    let host = cluster.listed("localnet")["console"]["hosts"][0]["name"]
        .as_str()
        .unwrap()
        .to_owned();
    for command in [
        format!("localnet skip {host} --dir localnet"),
        format!("tower --node {host}"),
    ] {
        assert!(
            cluster
                .refusal(&command)
                .contains(&format!("the nodes 0,1 all run on {host}")),
            "{command}"
        );
    }

    assert!(cluster.ask("localnet partition 0 1").starts_with("partitioned: 0 | 1"));
    until("both nodes block packets", || {
        cluster.blocked(0) > 0 && cluster.blocked(1) > 0
    });

    // A console that is told to stop takes its faults with it.
    let metrics = cluster.url(0, "metrics");
    let order = metric(&metrics, "sundog_fault_order");
    process::signal(console.0.id(), Signal::TERM).unwrap();
    assert!(console.0.wait().unwrap().success());
    assert!(metric(&metrics, "sundog_fault_order") > order);
    assert!(cluster.listed("localnet").is_null());
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_localnets_tools_work_through_a_console_which_follows_a_node_to_new_ports() {
    let mut cluster = Cluster::start(4, &[]);
    let _console = cluster.console("localnet", COMMANDING);
    cluster.wait_for_new_block(0);

    let wallet = Keypair::new().pubkey();
    cluster.ask(&format!("airdrop 1 {wallet}"));
    assert!(
        cluster
            .ask(&format!("airdrop 1 {wallet}"))
            .contains("which now has 2 SOL")
    );
    let trace = cluster.ask("trace --until confirmed");
    assert!(
        ["Gulf Stream", "Turbine", "is confirmed"]
            .iter()
            .all(|words| trace.contains(words)),
        "{trace}"
    );
    for view in [
        "gulfstream",
        "poh",
        "turbine",
        "tower --node 3",
        "forks",
        "explain",
        "gossip",
    ] {
        cluster.ask(view);
    }

    cluster.ask("localnet partition 0,1 2,3");
    until("status says why it has halted", || {
        let status: Value = serde_json::from_str(&cluster.ask("status --json --measure 1")).unwrap();
        assert!(status[3]["memory_mib"].as_f64() > Some(1.0), "{status}");
        status[0]["cluster"]["state"] == "halted"
            && status[0]["cluster"]["fix"] == serde_json::json!(["sundog localnet heal"])
    });
    cluster.ask("localnet heal");
    cluster.wait_for_new_block(3);

    // The node returns under the fault that it had.
    let gossip = cluster.nodes[3].bound().gossip.to_string();
    let number = (0..4).find(|number| cluster.url(*number, "gossip") == gossip).unwrap();
    cluster.ask(&format!("localnet partition {number}"));
    cluster.nodes[3].end(Signal::KILL);
    until("it is listed as down", || {
        cluster.listed("localnet")["nodes"][number]["ended"].is_string()
    });
    assert!(
        cluster
            .ask("status --measure 1")
            .contains(&format!("node-{number} is down: it does not respond"))
    );

    fs::remove_file(cluster.hosts.file("3/addresses.json")).unwrap();
    cluster.nodes[3] = cluster.start_node(3, "");
    until("it is listed at its new ports", || {
        cluster.url(number, "gossip") == cluster.nodes[3].bound().gossip.to_string()
    });
    until("it is partitioned again", || cluster.blocked(number) > 0);
    cluster.ask("localnet heal");
    cluster.wait_for_new_block(number);

    // A second run finds the first one's accounts and counters on the chain.
    for _ in 0..2 {
        cluster.ask("scenario run sent-twice --on cluster");
        assert!(cluster.listed("localnet")["network"].is_null());
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn only_the_operators_console_is_obeyed_and_its_faults_expire_when_it_is_killed() {
    let cluster = Cluster::start(2, &[]);
    let console = cluster.console("localnet", COMMANDING);
    let _watcher = cluster.console("watcher", "");
    let _validator = cluster.console("validator", "--operator-key 0/identity.json");
    let _second = cluster.console("second", "--operator-key operator.json");
    assert!(
        cluster
            .refusal("localnet skip 0 --dir watcher")
            .contains("without --operator-key")
    );
    assert!(
        cluster
            .refusal("localnet skip 0 --dir validator")
            .contains("does not accept this key")
    );

    let rpc = Client::new(&cluster.url(0, "rpc"));
    cluster.ask("localnet partition 0 1");
    assert!(
        cluster
            .refusal("localnet heal --dir second")
            .contains("has faults from another console")
    );

    // The refused order has changed nothing in what the second console reports.
    for console in ["watcher", "second"] {
        let status = cluster.ask(&format!("status --measure 2 --dir {console}"));
        assert!(status.contains("node-0 has faults from another console"), "{status}");
    }

    drop(console);
    assert!(cluster.refusal("status").contains("has ended, so its faults expire"));
    until("the faults expire", || {
        cluster
            .nodes
            .iter()
            .all(|node| node.read("stderr").contains("faults have expired"))
    });
    let newest = rpc.ledger_slot(Commitment::Processed).unwrap();
    until("the cluster confirms again", || {
        rpc.ledger_slot(Commitment::Confirmed).unwrap() > newest
    });
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_validator_gets_stake_and_a_founder_leaves_without_halting_the_chain() {
    let faucet_port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let mut cluster = Cluster::start(2, &["--slots-per-epoch=32", "--stake-authority=faucet.json"]);
    let _console = cluster.console("localnet", &format!("{COMMANDING} --faucet-port {faucet_port}"));
    for name in ["identity", "vote"] {
        cluster.ask(&format!("keygen 2/{name}.json"));
    }
    let url = format!("http://{}", cluster.nodes[0].bound().rpc);
    let stake = |flags: &str, stakes: &[(usize, u64)]| {
        let validators = stakes
            .iter()
            .map(|(host, sol)| format!(" --validator {host}/identity.json,{host}/vote.json,{sol}"));
        format!(
            "stake --url {url} --faucet faucet.json {flags}{}",
            String::from_iter(validators)
        )
    };

    assert!(
        cluster
            .refusal(&stake("--timeout 1", &[(2, 100)]))
            .contains("is not in gossip")
    );
    assert!(
        cluster
            .refusal(&stake("", &[(0, 0), (1, 0)]))
            .contains("would remove all stake")
    );

    let joined = cluster.start_node(2, &format!("--faucet-address localhost:{faucet_port}"));
    assert!(
        cluster
            .ask(&stake("", &[(1, 100), (2, 3_000)]))
            .contains("delegated 500 SOL"),
        "a fifth comes first"
    );
    assert!(
        !cluster.ask(&stake("", &[(1, 100), (2, 3_000)])).contains("SOL to"),
        "a second run changes nothing"
    );
    cluster.ask(&stake("", &[(1, 0)]));
    cluster.nodes[1].end(Signal::TERM);

    let rpc = Client::new(&format!("http://{}", joined.bound().rpc));
    let airdrop = rpc.request_airdrop(&Keypair::new().pubkey(), 1_000_000_000).unwrap();
    until("the airdrop is finalized", || {
        let status = rpc.signature_statuses(&[&airdrop], true).unwrap().remove(0);
        status.is_some_and(|status| status.commitment() == Commitment::Finalized)
    });
    let stakes = Vec::from_iter((0..3).map(|number| integer(&cluster.listed("localnet")["nodes"][number]["stake"])));
    assert!(
        stakes.contains(&0) && stakes.contains(&1_000) && stakes.iter().sum::<u64>() > 1_000,
        "{stakes:?}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn stake_is_not_removed_just_after_another_validator_has_died() {
    let mut cluster = Cluster::start(4, &["--slots-per-epoch=32", "--stake-authority=faucet.json"]);
    let url = format!("http://{}", cluster.nodes[0].bound().rpc);
    let rpc = Client::new(&url);
    until("every validator votes", || {
        rpc.vote_accounts(Commitment::Confirmed, false)
            .is_ok_and(|accounts| accounts.current.len() == 4)
    });

    cluster.nodes[1].end(Signal::KILL);
    let refusal = cluster.refusal(&format!(
        "stake --url {url} --faucet faucet.json --validator 3/identity.json,3/vote.json,0"
    ));
    assert!(
        refusal.contains("1000 of the remaining 3000 SOL is with validators that do not vote"),
        "{refusal}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_scenario_without_stakes_fits_a_small_cluster_and_the_remedy_for_a_refused_cheat_works() {
    let mut cluster = Cluster::start(2, &["--cheatcodes"]);
    let _console = cluster.console("localnet", COMMANDING);
    let write = |text: &str| fs::write(cluster.hosts.file("mine.toml"), text).unwrap();

    write(r#"step = [{ do = "run wallet", expect = "wallet prints 'now has 1001 SOL'" }, { do = "status" }]"#);
    let script = format!("'{}' airdrop 1 \"$ANCHOR_WALLET\"", program().display());
    fs::write(cluster.hosts.file("wallet.sh"), script).unwrap();
    let ended = cluster.run("scenario run mine.toml --on cluster -- sh wallet.sh");
    assert!(
        ended.status.success() && !ended.stderr.contains("stakes"),
        "{}{}",
        ended.stdout,
        ended.stderr
    );
    write("step = [{ do = 'skip 2' }]");
    assert!(
        cluster
            .refusal("scenario run mine.toml --on cluster")
            .contains("nodes are 0 to 1")
    );

    let cheat = format!("localnet set-account {} --lamports 1000000", Keypair::new().pubkey());
    assert!(cluster.refusal(&cheat).contains("validator --faucet FILE"));
    drop(cluster.nodes.pop());
    fs::remove_file(cluster.hosts.file("1/addresses.json")).unwrap();
    let node = cluster.start_node(1, "--faucet ../faucet.json");
    let gossip = node.bound().gossip.to_string();
    cluster.nodes.push(node);
    until("the console follows the restarted node", || {
        let listed = cluster.listed("localnet");
        let is_back = |node: &Value| node["gossip"] == gossip && node["ended"].is_null();
        listed["nodes"].as_array().unwrap().iter().any(is_back)
    });
    (0..2).for_each(|number| cluster.wait_for_new_block(number));
    cluster.ask(&cheat);
}
