//! The commands, flags and fields that the manual shows still exist. `tests/fixtures/documented.json` lists them.

use super::released_data::{app, documented, keys, missing, open, released};
use crate::support::{Localnet, integer, metric_page, program, rpc::address, run, until};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    collections::BTreeSet, fs, os::unix::process::CommandExt as _, path::Path, process::Command, time::Duration,
};
use sundog_client::{Client, Preflight};
use sundog_os::kernel::process::{Signal, signal};
use sundog_types::{Pubkey, payments, sbpf, transaction::encode_transaction};

/// The release whose localnet the commands read.
const RELEASE: &str = "e25bbc3b";

#[test]
fn every_documented_command_and_flag_is_taken() {
    let commands = lines("commands");
    assert!(commands.len() > 100);
    for command in commands {
        // `--help` ends the command after all arguments before it were parsed.
        let ended = run(&command
            .split(' ')
            .chain(["--help"])
            .map(str::to_owned)
            .collect::<Vec<_>>());
        assert!(ended.status.success(), "sundog {command}: {}", ended.stderr);
    }
}

#[test]
fn every_documented_flag_is_taken_under_the_name_agave_validator() {
    let lines = lines("agave-validator");
    assert!(lines.len() > 20);
    for line in lines {
        let mut command = Command::new(program());
        let output = command
            .arg0("agave-validator")
            .args(line.split(' '))
            .arg("--help")
            .output()
            .expect("it starts");
        assert!(
            output.status.success(),
            "agave-validator {line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

fn lines(section: &str) -> Vec<String> {
    serde_json::from_value(documented()[section].take()).expect("a list of command lines")
}

#[test]
fn commands_files_and_pages_have_their_documented_fields() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open(RELEASE, "localnet", directory.path());
    answers_every_key(&localnet);

    let promised = documented();
    let address = Pubkey::new_from_array([9; 32]).to_string();
    let signature = localnet
        .call(0, "requestAirdrop", &json!([address, 1_000_000_000]))
        .expect("the faucet pays");
    let variables = [
        ("$DIR", directory.path().display().to_string()),
        ("$RELEASE", released(RELEASE, "").display().to_string()),
        ("$ADDRESS", address),
        ("$SIGNATURE", signature.as_str().expect("base58").to_owned()),
    ];
    prints_every_key(&promised["while running"], &variables);
    serves_every_route(&localnet, &promised["routes"]);

    localnet.down();
    prints_every_key(&promised["when stopped"], &variables);
}

#[test]
fn every_documented_cheatcode_is_known() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = open(RELEASE, "cheats", directory.path());
    knows_every_method(&localnet, &documented()["cheat methods"]);
    localnet.down();
}

/// The example vault's instructions.
const DEPOSIT: u8 = 0;
const WITHDRAW: u8 = 1;

fn vault_payer() -> Keypair {
    Keypair::new_from_array([1; 32])
}

/// Makes a workspace that has built the example vault, and returns the flags that load it with an empty safe.
fn vault_workspace(root: &Path) -> Vec<String> {
    const ELF: &str = "target/deploy/vault.so";
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples/vault");
    for (from, to) in [
        ("src/lib.rs", "src/lib.rs"),
        ("src/vault.rs", "src/vault.rs"),
        ("vault.so", ELF),
    ] {
        fs::create_dir_all(root.join(to).parent().expect("a parent")).expect("a directory");
        fs::copy(example.join(from), root.join(to)).expect("a copy");
    }
    let data = ["AAAAAAAAAAA=", "base64"];
    let safe = json!({"lamports": 10_000_000, "data": data, "owner": address(2), "executable": false, "rentEpoch": 0});
    fs::write(
        root.join("safe.json"),
        json!({"pubkey": address(3), "account": safe}).to_string(),
    )
    .expect("a file");

    let [safe, elf] = ["safe.json", ELF].map(|name| root.join(name).display().to_string());
    let (payer, vault) = (vault_payer().pubkey().to_string(), address(2));
    [
        "--fast",
        "--mint",
        &payer,
        "--account",
        "-",
        &safe,
        "--bpf-program",
        &vault,
        &elf,
    ]
    .map(str::to_owned)
    .to_vec()
}

/// Calls the vault with an amount of 5, and returns the signature once the call has landed, even as a failure.
fn call_vault(client: &Client, tag: u8) -> String {
    let accounts = vec![AccountMeta::new(address(3).parse().expect("an address"), false)];
    let instruction = Instruction::new_with_bincode(address(2).parse().expect("an address"), &(tag, 5_u64), accounts);
    let blockhash = client.latest_blockhash().expect("a blockhash").value.blockhash;
    let transaction = encode_transaction(&payments::signed(&vault_payer(), &[instruction], blockhash));
    let signature = client
        .send_transaction(&transaction, Preflight::Skip, None)
        .expect("it is accepted");
    assert!(
        client
            .confirm(&signature, Duration::from_secs(120))
            .expect("a status")
            .is_some(),
        "it is confirmed"
    );
    signature
}

#[test]
fn peers_and_failures_have_their_documented_fields() {
    let project = tempfile::tempdir().expect("a directory");
    let (flags, directory) = (vault_workspace(project.path()), project.path().join("localnet"));
    let flags: Vec<&str> = flags
        .iter()
        .map(String::as_str)
        .chain(["--stakes", "900,100"])
        .collect();
    let mut localnet = Localnet::start(&directory, &flags);
    localnet.wait_until_ready();

    // The safe is empty, so the program fails.
    let signature = call_vault(&app(&localnet, 0), WITHDRAW);
    let promised = documented();
    let variables = [("$DIR", directory.display().to_string()), ("$SIGNATURE", signature)];
    prints_every_key(&promised["after a failure"], &variables);

    // `failed` appears only after a node has ended without being asked to.
    let pid = u32::try_from(integer(&localnet.cluster()["nodes"][1]["pid"])).expect("a process id");
    signal(pid, Signal::KILL).expect("it runs");
    until("cluster.json lists the crashed node", || {
        localnet.cluster()["failed"] == json!([1])
    });
    localnet.down();
}

#[test]
fn comparisons_and_coverage_have_their_documented_fields() {
    const NAME: &str = "operations::documented_names::comparisons_and_coverage_have_their_documented_fields";
    const IS_SUITE: &str = "DOCUMENTED_TEST_IS_SUITE";
    // The suite is this test, so nothing else needs to be installed.
    if std::env::var_os(IS_SUITE).is_some() {
        call_vault(
            &Client::new(&std::env::var("SOLANA_RPC_URL").expect("the runner sets it")),
            DEPOSIT,
        );
        return;
    }

    let project = tempfile::tempdir().expect("a directory");
    let flags = vault_workspace(project.path());
    // The earlier build does nothing, so the deposit is a difference.
    fs::write(project.path().join("old.so"), sbpf::elf(&[sbpf::set(0, 0), sbpf::EXIT])).expect("a file");

    for promised in documented()["with a suite"].as_array().expect("a list") {
        let line = promised["command"].as_str().expect("text");
        let mut command = Command::new(program());
        command
            .args(line.split(' '))
            .args("--json --rpc-port 0 --validators 1 --instant".split(' '))
            .args(&flags);
        command
            .arg("--")
            .arg(std::env::current_exe().expect("a file"))
            .args(["--exact", NAME]);
        command
            .current_dir(project.path())
            .env(IS_SUITE, "1")
            .env_remove("CARGO_TARGET_DIR");
        let output = command.output().expect("it starts");

        // A comparison that finds a difference exits with 1.
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(matches!(output.status.code(), Some(0 | 1)), "{line}: {said}");
        let printed = keys(&serde_json::from_slice(&output.stdout).expect(&said), "");
        assert_eq!(
            missing(&promised["keys"], &printed),
            [""; 0],
            "{line} no longer prints these: {said}"
        );
    }
}

fn substitute(text: &str, variables: &[(&str, String)]) -> String {
    variables
        .iter()
        .fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
}

/// Asserts that each command succeeds with `--json` and prints its documented keys.
fn prints_every_key(commands: &Value, variables: &[(&str, String)]) {
    for promised in commands.as_array().expect("a list") {
        let command = promised["command"].as_str().expect("text");
        let words = command
            .split(' ')
            .chain(["--json"])
            .map(|word| substitute(word, variables));
        let ended = run(&words.collect::<Vec<_>>());
        assert!(ended.status.success(), "{command}: {}{}", ended.stdout, ended.stderr);
        let printed = keys(&serde_json::from_str(&ended.stdout).expect("JSON"), "");
        assert_eq!(
            missing(&promised["keys"], &printed),
            [""; 0],
            "{command} no longer prints these"
        );
    }
}

fn serves_every_route(localnet: &Localnet, routes: &Value) {
    let variables = [
        ("$RPC", format!("http://{}", localnet.bound(0).rpc)),
        ("$METRICS", format!("http://{}", localnet.bound(0).metrics)),
        ("$SLOT", localnet.slot(0, "confirmed").to_string()),
    ];
    for (route, promised) in routes.as_object().expect("by URL") {
        let url = substitute(route, &variables);
        // A slot's pages appear shortly after its block.
        until(route, || matches!(Client::new(&url).page(&url), Ok((200, _))));
        let served = keys(&serde_json::from_str(&metric_page(&url)).unwrap_or_default(), "");
        assert_eq!(missing(promised, &served), [""; 0], "{route} no longer has these");
    }
}

/// Asserts that files, `--json` output, metrics and RPC methods have their documented names.
fn answers_every_key(localnet: &Localnet) {
    let promised = documented();
    let holds = |what: &str, there: &BTreeSet<String>| {
        assert_eq!(missing(&promised[what], there), [""; 0], "{what} no longer has these");
    };
    let cluster = localnet.cluster();
    holds("cluster.json", &keys(&cluster, ""));
    let bound = fs::read(localnet.ledger(0).with_file_name("addresses.json")).expect("a file");
    holds(
        "addresses.json",
        &keys(&serde_json::from_slice(&bound).expect("JSON"), ""),
    );
    holds(
        "localnet status",
        &keys(&localnet.ask_json(&["status", "--json", "--measure", "1"]), ""),
    );
    let shreds = localnet
        .shreds(0, localnet.slot(0, "finalized"))
        .expect("a rooted slot has a timeline");
    holds("ledger shreds", &keys(&shreds, ""));
    for viewer in [&["tower"][..], &["forks"], &["gossip", "--num", "3"]] {
        let ended = run(&localnet.beside(&[viewer, &["--json"]].concat()));
        assert!(ended.status.success(), "{viewer:?}: {}", ended.stderr);
        holds(
            viewer[0],
            &keys(&serde_json::from_str(&ended.stdout).expect("JSON"), ""),
        );
    }
    let metrics = cluster["nodes"][0]["metrics"].as_str().expect("an address");
    let name = |line: &str| line.split(['{', ' ']).next().unwrap_or_default().to_owned();
    holds("metrics", &metric_page(metrics).lines().map(name).collect());
    let page = metric_page(&metrics.replace("/metrics", "/gossip"));
    holds("gossip page", &keys(&serde_json::from_str(&page).expect("JSON"), ""));
    knows_every_method(localnet, &promised["methods"]);
}

fn knows_every_method(localnet: &Localnet, methods: &Value) {
    for method in methods.as_array().expect("a list") {
        let method = method.as_str().expect("a name");
        assert!(localnet.knows_method(0, method), "the RPC no longer has {method}");
    }
}
