//! `--fork`, against a second localnet and against a mock on loopback, and the `surfpool` link that Anchor starts.

use crate::support::{
    fork_source::{mock_source, owned_by_program},
    integer, program,
    rpc::{SOL, account, address, call, faucet, post, program_error, signed},
    start, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_message::{AddressLookupTableAccount, VersionedMessage, v0};
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::BTreeMap,
    process::{Command, Stdio},
    sync::{Arc, Mutex, mpsc},
    time::Duration,
};
use sundog_cheats::to_hex;
use sundog_net::client::Client;
use sundog_storage::files::write_keypair;
use sundog_tests::programs::sbpf_v3;
use sundog_types::{Pubkey, transaction::encode_transaction};

/// An active lookup table with one address, last extended in a slot that the fork has not reached.
fn table(entry: &Pubkey) -> String {
    let mut data = bincode::serialize(&(1_u32, u64::MAX, 30_u64)).expect("numbers");
    data.resize(56, 0);
    to_hex([&data[..], entry.as_ref()].concat())
}

#[test]
fn a_fork_imports_programs_and_tables_keeps_local_changes_and_runs_offline_from_its_cache() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut source = start(&directory.path().join("source"), &["--cheatcodes", "--validators", "1"]);
    let wallet = Keypair::new();
    let [payee, lookup] = [3, 4].map(|number| Pubkey::new_from_array([number; 32]));
    let owner = "AddressLookupTab1e1111111111111111111111111";
    std::thread::scope(|scope| {
        let source_url = format!("http://{}", source.bound(0).rpc);
        for (method, params) in [
            ("setAccount", json!([wallet.pubkey().to_string(), {"lamports": 3 * SOL}])),
            ("setAccount", json!([payee.to_string(), {"lamports": 5 * SOL}])),
            ("setAccount", json!([lookup.to_string(), {"lamports": SOL, "owner": owner, "data": table(&payee)}])),
            ("writeProgram", json!([address(2), to_hex(sbpf_v3(9)) + &"00".repeat(20_000), 0])),
        ] {
            let client = Client::patient(&source_url, Duration::from_secs(300));
            scope.spawn(move || client.call(&format!("surfnet_{method}"), &params).expect("a cheat"));
        }
    });
    let flags = ["--fork", &format!("http://{}", source.bound(0).rpc), "--validators", "2", "--reset"];
    let mut fork = start(&directory.path().join("fork"), &flags);
    assert_eq!(program_error(&fork, 1, &address(2)), json!({"InstructionError": [0, {"Custom": 9}]}));

    // The wallet sends all that it has to an account that only the table names.
    let latest = call(&fork, 0, "getLatestBlockhash", json!([{"commitment": "confirmed"}])).expect("a blockhash");
    let blockhash = latest["value"]["blockhash"].as_str().expect("a hash").parse().expect("base58");
    let tables = [AddressLookupTableAccount { key: lookup, addresses: vec![payee] }];
    let everything = [transfer(&wallet.pubkey(), &payee, 3 * SOL - 5_000)];
    let message = v0::Message::try_compile(&wallet.pubkey(), &everything, &tables, blockhash).expect("a message");
    let transaction = VersionedTransaction::try_new(VersionedMessage::V0(message), &[&wallet]).expect("signed");
    let config = json!({"encoding": "base64", "preflightCommitment": "confirmed"});
    call(&fork, 0, "sendTransaction", json!([BASE64_STANDARD.encode(encode_transaction(&transaction)), config]))
        .expect("it is sent");
    let lamports = |fork, address: Pubkey| account(fork, 1, &address.to_string(), "confirmed")["lamports"].as_u64();
    until("the payment lands", || lamports(&fork, payee) == Some(8 * SOL - 5_000));
    assert_eq!(lamports(&fork, wallet.pubkey()), None, "a closed account stays closed");
    call(&fork, 1, "surfnet_resetAccount", json!([wallet.pubkey().to_string()])).expect("a reset");
    assert_eq!(lamports(&fork, wallet.pubkey()), Some(3 * SOL));

    fork.down();
    source.down();
    let offline = start(&directory.path().join("fork"), &flags);
    assert_eq!(account(&offline, 0, &payee.to_string(), "finalized")["lamports"], 5 * SOL);
    call(&offline, 0, "requestAirdrop", json!([address(77), SOL])).expect("a new keypair needs no source");
}

#[test]
fn a_fork_continues_its_source_merges_scans_follows_streams_and_fetches_nothing_for_a_foreign_page() {
    let accounts = Arc::new(Mutex::new(BTreeMap::from([1, 2, 3].map(|number| (address(number), SOL)))));
    let served = Arc::clone(&accounts);
    let url = mock_source(move |method, first| {
        let served = served.lock().expect("a map");
        if method == "getProgramAccounts" {
            let row = |(key, lamports): (&String, &u64)| json!({"pubkey": key, "account": owned_by_program(*lamports)});
            return Some(served.iter().map(row).collect());
        }
        let find = |key: &Value| served.get(key.as_str()?).copied().map(owned_by_program);
        Some(json!({"value": Vec::from_iter(first.as_array()?.iter().map(find))}))
    });
    let directory = tempfile::tempdir().expect("a directory");
    let fork = start(directory.path(), &["--fork", &url, "--instant", "--validators", "2"]);
    let ask = |node, method, params| call(&fork, node, method, params).expect(method);
    assert_eq!(ask(0, "getEpochInfo", json!([]))["epoch"], 925);
    let foreign = post(&fork, Some("https://example.com"), "getBalance", json!([address(1)]));
    assert_eq!(foreign["result"]["value"], 0);

    ask(0, "surfnet_setAccount", json!([address(2), {"lamports": 5 * SOL}]));
    ask(0, "surfnet_offlineAccount", json!([address(3)]));
    let scanned = ask(1, "getProgramAccounts", json!([address(9)]));
    let balances: Vec<_> = scanned.as_array().expect("a list").iter().map(|row| &row["account"]["lamports"]).collect();
    assert_eq!(balances, [SOL, 5 * SOL]);

    accounts.lock().expect("a map").values_mut().for_each(|lamports| *lamports = 2 * SOL);
    let lamports = |number| account(&fork, 0, &address(number), "finalized")["lamports"].as_u64();
    assert_eq!(lamports(1), Some(SOL));
    ask(0, "surfnet_streamAccounts", json!([[{"pubkey": address(1)}]]));
    ask(0, "surfnet_resetAccount", json!([address(3)]));
    assert_eq!([1, 2, 3].map(lamports), [2 * SOL, 5 * SOL, 2 * SOL].map(Some));
    let streamed = json!({"accounts": [{"pubkey": address(1), "includeOwnedAccounts": false}]});
    assert_eq!(ask(0, "surfnet_getStreamedAccounts", json!([]))["value"], streamed);
}

#[test]
fn a_source_is_asked_once_and_a_failing_or_hanging_one_fails_only_that_request() {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&requests);
    let (release, released) = mpsc::sync_channel::<()>(0);
    let url = mock_source(move |_, first| {
        let addresses: Vec<String> = serde_json::from_value(first.clone()).ok()?;
        seen.lock().expect("a list").extend(addresses.clone());
        let value: Vec<_> =
            addresses.iter().map(|asked| (*asked == address(1)).then(|| owned_by_program(SOL))).collect();
        let fails = addresses == [address(3)] || (addresses == [address(4)] && released.recv().is_err());
        (!fails).then(|| json!({ "value": value }))
    });
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = start(directory.path(), &["--fork", &url]);
    let times = |number| requests.lock().expect("a list").iter().filter(|asked| **asked == address(number)).count();
    for node in 0..3 {
        assert_eq!(account(&localnet, node, &address(1), "confirmed")["lamports"], SOL);
        assert_eq!(account(&localnet, node, &address(2), "confirmed"), Value::Null);
    }
    assert_eq!([times(1), times(2)], [1, 1]);
    let refused = call(&localnet, 0, "getBalance", json!([address(3)])).expect_err("the source refuses");
    assert!(refused.contains("401") && !refused.contains("SECRETKEY"), "{refused}");

    let rpc = format!("http://{}", localnet.bound(0).rpc);
    let read = move || Client::patient(&rpc, Duration::from_secs(300)).call("getBalance", &json!([address(4)]));
    let hanging = [read.clone(), read.clone(), read].map(std::thread::spawn);
    until("the source hangs", || times(4) > 0);
    let payer = faucet(&localnet);
    let (params, signature) =
        signed(&localnet, 0, &payer, &[transfer(&payer.pubkey(), &address(2).parse().expect("base58"), SOL)], false);
    call(&localnet, 0, "sendTransaction", params).expect("it needs nothing from the source");
    let status =
        || call(&localnet, 0, "getSignatureStatuses", json!([[signature]])).expect("a status")["value"][0].take();
    until("it is finalized", || status()["confirmationStatus"] == "finalized");
    drop(release);
    assert!(hanging.into_iter().all(|read| read.join().expect("no panic").is_err()));
    let names =
        std::fs::read_dir(directory.path()).expect("a directory").map(|entry| entry.expect("an entry").file_name());
    assert!(!format!("{:?}{:?}", names.collect::<Vec<_>>(), localnet.log(0)).contains("SECRETKEY"));
}

#[test]
fn a_daemon_forks_its_source_with_no_key_on_its_command_line_until_surfpool_stop() {
    let url = mock_source(|_, _| Some(json!({"value": [owned_by_program(SOL)]})));
    let directory = tempfile::tempdir().expect("a directory");
    let root = directory.path();
    let surfpool = |line: &str| {
        let mut command = Command::new(program());
        command.arg("surfpool").args(line.split(' ')).current_dir(root).stdin(Stdio::null());
        command.output().expect("it starts")
    };
    let started =
        surfpool(&format!("start -p 0 -u {url} -b transaction --daemon --ci --db a -a {} -q 7000000", address(2)));
    let notices = String::from_utf8_lossy(&started.stderr);
    assert!(started.status.success(), "{notices}");
    // Nothing may fail from here until the daemon is stopped.
    let read = |name: &str| std::fs::read(root.join(".anchor/sundog").join(name)).unwrap_or_default();
    let [cluster, control] =
        ["cluster.json", "control.json"].map(|name| serde_json::from_slice::<Value>(&read(name)).unwrap_or_default());
    let client = Client::patient(cluster["nodes"][0]["rpc"].as_str().unwrap_or_default(), Duration::from_secs(300));
    let balances =
        [1, 2].map(|number| client.call("getBalance", &json!([address(number)])).unwrap_or_default()["value"].take());
    let command_line = std::fs::read_to_string(format!("/proc/{}/cmdline", control["pid"])).unwrap_or_default();
    assert!(surfpool("stop").status.success());

    assert_eq!(balances, [SOL, 7_000_000]);
    assert_eq!(notices.matches("--db").count(), 1, "{notices}");
    if cfg!(target_os = "linux") {
        assert!(command_line.contains("--daemon") && !command_line.contains("SECRETKEY"), "{command_line}");
    }
}

#[test]
fn anchor_starts_a_link_named_surfpool_which_loads_the_workspace_and_ends_with_a_kill() {
    let directory = tempfile::tempdir().expect("a directory");
    let root = directory.path();
    let wallet = Keypair::new();
    write_keypair(&root.join("id.json"), &wallet, true).expect("a file");
    std::fs::create_dir_all(root.join("target/deploy")).expect("a directory");
    std::fs::write(root.join("target/deploy/vault.so"), sbpf_v3(0)).expect("a file");
    let manifest = format!("[programs.localnet]\nvault = '{}'\n[provider]\nwallet = 'id.json'\n", address(2));
    std::fs::write(root.join("Anchor.toml"), manifest).expect("a file");
    // The shell stands in for Anchor, and runs the command line that Anchor does.
    std::os::unix::fs::symlink("/bin/sh", root.join("anchor")).expect("a link");
    let line = "exec surfpool start --port 0 --offline --block-production-mode transaction --log-level none --no-tui \
        --genesis-hash 5eykt4UsFv8P8NJdTREpY1vzqKqZKvdpKuc147dw2N9d \
        --disable-instruction-profiling --max-profiles 1 --no-studio --legacy-anchor-compatibility \
        --anchor-test-config-path Anchor.toml";
    let mut command = Command::new(program());
    sundog_platform::kernel::parent::end_with_parent(&mut command);
    command.args(["anchor", "-c", line]).current_dir(root).env("PATH", root).stdin(Stdio::null());
    // The variable that placed our own build would also move this workspace's `target`.
    let mut child = command.env_remove("CARGO_TARGET_DIR").spawn().expect("it starts");

    let cluster =
        || serde_json::from_slice::<Value>(&std::fs::read(root.join(".anchor/sundog/cluster.json")).ok()?).ok();
    until("it runs", || cluster().is_some() || child.try_wait().expect("it is ours").is_some());
    let cluster = cluster().expect("it has not ended");
    let client = Client::new(cluster["nodes"][0]["rpc"].as_str().expect("a URL"));
    until("no runbook is unfinished", || {
        client.call("surfnet_getSurfnetInfo", &Value::Null).is_ok_and(|info| {
            info["value"]["runbookExecutions"] == json!([]) && info["value"]["startup"]["phase"] == "ready"
        })
    });
    let get = |address: String| {
        client.call("getAccountInfo", &json!([address, {"commitment": "confirmed"}])).expect("a response")
    };
    assert_eq!(get(address(2))["value"]["executable"], true);
    assert_eq!(get(wallet.pubkey().to_string())["value"]["lamports"], 500_000_000 * SOL);
    assert_eq!(client.call("getMinimumBalanceForRentExemption", &json!([0])).expect("a response"), 650_240);
    let hash = |client: Client| client.call("getGenesisHash", &json!([])).expect("a response");
    assert_eq!(hash(client.clone().as_app()), "5eykt4UsFv8P8NJdTREpY1vzqKqZKvdpKuc147dw2N9d");
    assert_eq!(hash(client), cluster["genesis_hash"]);
    let genesis = sundog_storage::files::read_genesis(&root.join(".anchor/sundog/genesis.bin")).expect("a genesis");
    assert_eq!(genesis.slot_duration(), Duration::from_millis(250));
    child.kill().and_then(|()| child.wait()).expect("it is ours");
    let pids = cluster["nodes"].as_array().expect("nodes").iter().map(|node| integer(&node["pid"]));
    until("its nodes end", || !pids.clone().any(|pid| sundog_platform::kernel::process::is_running(pid as u32)));
}
