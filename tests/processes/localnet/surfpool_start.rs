//! `surfpool start`, as a daemon and as the link that Anchor starts.

use crate::support::{
    fork_source::{mock_source, owned_by_program},
    integer, program,
    rpc::{SOL, address},
    until,
};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    process::{Child, Command, Stdio},
    time::Duration,
};
use sundog_client::Client;
use sundog_storage::files::write_keypair;
use sundog_tests::programs::sbpf_v3;
use tempfile::TempDir;

#[test]
fn a_daemon_forks_its_source_with_no_key_on_its_command_line_until_surfpool_stop() {
    let url = mock_source(|_, _| Some(json!({"value": [owned_by_program(SOL)]})));
    let directory = tempfile::tempdir().expect("a directory");
    let root = directory.path();
    let surfpool = |line: &str| {
        let mut command = Command::new(program());
        command
            .arg("surfpool")
            .args(line.split(' '))
            .current_dir(root)
            .stdin(Stdio::null());
        command.output().expect("it starts")
    };

    let started = surfpool(&format!(
        "start -p 0 -u {url} -b transaction --daemon --ci --log-path a -a {} -q 7000000",
        address(2)
    ));
    let notices = String::from_utf8_lossy(&started.stderr);
    assert!(started.status.success(), "{notices}");

    // Nothing may fail from here until the daemon is stopped.
    let read = |name: &str| std::fs::read(root.join(".anchor/sundog").join(name)).unwrap_or_default();
    let [cluster, control] =
        ["cluster.json", "control.json"].map(|name| serde_json::from_slice::<Value>(&read(name)).unwrap_or_default());
    let client = Client::with_timeout(
        cluster["nodes"][0]["rpc"].as_str().unwrap_or_default(),
        Duration::from_secs(300),
    );
    let balances =
        [1, 2].map(|number| client.call("getBalance", &json!([address(number)])).unwrap_or_default()["value"].take());
    let command_line = std::fs::read_to_string(format!("/proc/{}/cmdline", control["pid"])).unwrap_or_default();
    assert!(surfpool("stop").status.success());

    assert_eq!(balances, [SOL, 7_000_000]);
    assert_eq!(notices.matches("--log-path").count(), 1, "{notices}");
    if cfg!(target_os = "linux") {
        assert!(
            command_line.contains("--daemon") && !command_line.contains("SECRETKEY"),
            "{command_line}"
        );
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_new_chain_keeps_the_saves_of_the_last_one() {
    let directory = tempfile::tempdir().expect("a directory");
    let sundog = |line: &str| {
        let mut command = Command::new(program());
        command
            .args(line.split(' '))
            .current_dir(directory.path())
            .stdin(Stdio::null());
        let output = command.output().expect("it starts");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.success(), said)
    };
    let start = format!("surfpool start -p 0 --offline --daemon --no-tui -a {} -q", address(2));
    let earlier = "localnet --dir .anchor/sundog/earlier-chain-1";

    // Nothing may fail while a daemon runs.
    let mut steps = Vec::from(
        [
            &format!("{start} 7000000"),
            "localnet --dir .anchor/sundog save funded",
            "surfpool stop",
            &format!("{start} 8000000"),
            "surfpool stop",
            &format!("{earlier} start --rpc-port 0"),
            &format!("{earlier} restore funded"),
        ]
        .map(sundog),
    );
    let cluster =
        sundog_console::cluster::Cluster::read(&directory.path().join(".anchor/sundog/earlier-chain-1/cluster.json"));
    let balance = cluster.map(|cluster| Client::new(&cluster.nodes[0].rpc).call("getBalance", &json!([address(2)])));
    steps.push(sundog(&format!("{earlier} stop")));

    assert!(steps.iter().all(|(is_success, _)| *is_success), "{steps:#?}");
    assert!(steps[3].1.contains("earlier-chain-1"), "{}", steps[3].1);
    assert_eq!(balance.unwrap().unwrap()["value"], 7_000_000);
}

/// The localnet that Anchor starts through the link, in a workspace with one program.
struct AnchorLocalnet {
    directory: TempDir,
    wallet: Keypair,
    child: Child,
    cluster: Value,
    client: Client,
}

impl AnchorLocalnet {
    /// Returns once Anchor would run its tests.
    fn start() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path();
        let wallet = Keypair::new();
        write_keypair(&root.join("id.json"), &wallet, true).expect("a file");
        std::fs::create_dir_all(root.join("target/deploy")).expect("a directory");
        std::fs::write(root.join("target/deploy/vault.so"), sbpf_v3(0)).expect("a file");
        let manifest = format!(
            "[programs.localnet]\nvault = '{}'\n[provider]\nwallet = 'id.json'\n",
            address(2)
        );
        std::fs::write(root.join("Anchor.toml"), manifest).expect("a file");

        // The shell stands in for Anchor, and runs the command line that Anchor does.
        std::os::unix::fs::symlink("/bin/sh", root.join("anchor")).expect("a link");
        let line = "exec surfpool start --port 0 --offline --block-production-mode transaction --log-level none --no-tui \
        --genesis-hash 5eykt4UsFv8P8NJdTREpY1vzqKqZKvdpKuc147dw2N9d \
        --disable-instruction-profiling --max-profiles 1 --no-studio --legacy-anchor-compatibility \
        --anchor-test-config-path Anchor.toml";
        let mut command = Command::new(program());
        sundog_os::kernel::parent::end_with_parent(&mut command);
        command
            .args(["anchor", "-c", line])
            .current_dir(root)
            .env("PATH", root)
            .stdin(Stdio::null());
        // The variable that placed our own build would also move this workspace's `target`.
        let mut child = command.env_remove("CARGO_TARGET_DIR").spawn().expect("it starts");

        let cluster =
            || serde_json::from_slice::<Value>(&std::fs::read(root.join(".anchor/sundog/cluster.json")).ok()?).ok();
        until("it runs", || {
            cluster().is_some() || child.try_wait().expect("it is ours").is_some()
        });
        let cluster = cluster().expect("it has not ended");
        let client = Client::new(cluster["nodes"][0]["rpc"].as_str().expect("a URL"));
        until("no runbook is unfinished", || {
            client.call("surfnet_getSurfnetInfo", &Value::Null).is_ok_and(|info| {
                info["value"]["runbookExecutions"] == json!([]) && info["value"]["startup"]["phase"] == "ready"
            })
        });
        Self {
            directory,
            wallet,
            child,
            cluster,
            client,
        }
    }

    /// Kills the process as Anchor does, and waits until its nodes have ended.
    fn kill(mut self) {
        self.child.kill().and_then(|()| self.child.wait()).expect("it is ours");
        let pids = self.cluster["nodes"]
            .as_array()
            .expect("nodes")
            .iter()
            .map(|node| integer(&node["pid"]));
        until("its nodes end", || {
            !pids
                .clone()
                .any(|pid| sundog_os::kernel::process::is_running(pid as u32))
        });
    }
}

#[test]
fn anchors_localnet_loads_the_workspace_and_ends_with_a_kill() {
    let localnet = AnchorLocalnet::start();
    let AnchorLocalnet { client, wallet, .. } = &localnet;

    let get = |address: String| {
        client
            .call("getAccountInfo", &json!([address, {"commitment": "confirmed"}]))
            .expect("a response")
    };
    assert_eq!(get(address(2))["value"]["executable"], true);
    assert_eq!(get(wallet.pubkey().to_string())["value"]["lamports"], 500_000_000 * SOL);
    localnet.kill();
}

#[test]
fn anchors_localnet_has_surfpools_rent_and_slot_time_and_the_given_genesis_hash() {
    let localnet = AnchorLocalnet::start();
    let AnchorLocalnet {
        client,
        cluster,
        directory,
        ..
    } = &localnet;
    assert_eq!(
        client
            .call("getMinimumBalanceForRentExemption", &json!([0]))
            .expect("a response"),
        650_240
    );

    let hash = |client: Client| client.call("getGenesisHash", &json!([])).expect("a response");
    assert_eq!(
        hash(client.clone().as_app()),
        "5eykt4UsFv8P8NJdTREpY1vzqKqZKvdpKuc147dw2N9d"
    );
    assert_eq!(hash(client.clone()), cluster["genesis_hash"]);

    let genesis =
        sundog_storage::files::read_genesis(&directory.path().join(".anchor/sundog/genesis.bin")).expect("a genesis");
    assert_eq!(genesis.slot_duration(), Duration::from_millis(250));
    localnet.kill();
}
