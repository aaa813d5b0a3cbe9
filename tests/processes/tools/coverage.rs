//! `sundog coverage` and `SBF_TRACE_DIR`, with the example vault on real clusters.

use crate::support::{
    Localnet, program,
    rpc::{address, url},
    until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
};
use sundog_cheats::to_hex;
use sundog_client::Client;
use sundog_tests::programs::sbpf_v3;
use sundog_types::{payments, transaction::encode_transaction};
use tempfile::TempDir;

const DEPOSIT: u8 = 0;
const WITHDRAW: u8 = 1;
const CHARGE_FEE: u8 = 2;
const ACCRUE: u8 = 4;
const ELF: &str = "target/deploy/vault.so";

fn payer() -> Keypair {
    Keypair::new_from_array([1; 32])
}

fn workspace() -> TempDir {
    let root = tempfile::tempdir().unwrap();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples/vault");
    for (from, to) in [
        ("src/lib.rs", "src/lib.rs"),
        ("src/vault.rs", "src/vault.rs"),
        ("vault.so", ELF),
    ] {
        fs::create_dir_all(root.path().join(to).parent().unwrap()).unwrap();
        fs::write(root.path().join(to), fs::read(example.join(from)).unwrap()).unwrap();
    }
    let data = [&BASE64_STANDARD.encode([0; 8]), "base64"];
    let account =
        json!({"lamports": 10_000_000, "data": data, "owner": address(2), "executable": false, "rentEpoch": 0});
    fs::write(
        root.path().join("safe.json"),
        json!({"pubkey": address(3), "account": account}).to_string(),
    )
    .unwrap();
    root
}

fn flags() -> String {
    format!(
        "--fast --instant --bpf-program {} {ELF} --account - safe.json --mint {}",
        address(2),
        payer().pubkey()
    )
}

/// The parameters that send or simulate an instruction of the vault.
fn params(client: &Client, tag: u8, amount: u64) -> Value {
    let latest = client
        .call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))
        .unwrap();
    let blockhash = latest["value"]["blockhash"].as_str().unwrap().parse().unwrap();
    let accounts = vec![AccountMeta::new(address(3).parse().unwrap(), false)];
    let instruction = Instruction::new_with_bincode(address(2).parse().unwrap(), &(tag, amount), accounts);
    let transaction = encode_transaction(&payments::signed(&payer(), &[instruction], blockhash));
    let config = json!({"encoding": "base64", "commitment": "confirmed", "preflightCommitment": "confirmed"});
    json!([BASE64_STANDARD.encode(transaction), config])
}

/// One transaction of each kind: landed, rejected, only simulated, and sent without preflight or a wait.
fn suite(client: &Client) {
    let deposit = params(client, DEPOSIT, 5);
    client.call("simulateTransaction", &deposit).unwrap();
    client.call("sendTransaction", &deposit).unwrap();

    let overdraft = params(client, WITHDRAW, 99);
    for _ in 0..2 {
        assert!(
            client
                .call("sendTransaction", &overdraft)
                .unwrap_err()
                .to_string()
                .contains("0x1771")
        );
    }
    client.call("simulateTransaction", &params(client, ACCRUE, 3)).unwrap();

    let mut panicking = params(client, CHARGE_FEE, 7);
    panicking[1]["skipPreflight"] = true.into();
    client.call("sendTransaction", &panicking).unwrap();
}

/// Runs `sundog coverage --json` on a command that waits for `tests`, and then exits with `code`. Returns Sundog's exit
/// code, summary and messages.
fn cover(root: &Path, options: &str, code: u8, tests: fn(&Client)) -> (Option<i32>, Value, String) {
    let mut command = Command::new(program());
    sundog_os::kernel::parent::end_with_parent(&mut command);
    command.args(format!("coverage --json {} {options}", flags()).split_whitespace());
    command.args([
        "--",
        "sh",
        "-c",
        "mkfifo done; echo $SOLANA_RPC_URL; read code <done; rm done; exit $code",
    ]);
    command
        .current_dir(root)
        .env_remove("CARGO_TARGET_DIR")
        .env("SBF_TRACE_DIR", "traces");
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();

    let mut said = String::new();
    for line in BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap) {
        if line.starts_with("http://") {
            tests(&Client::new(&line));
            fs::write(root.join("done"), format!("{code}\n")).unwrap();
        }
        said += &(line + "\n");
    }
    let output = child.wait_with_output().unwrap();
    (
        output.status.code(),
        serde_json::from_slice(&output.stdout).expect(&said),
        said,
    )
}

/// What the LCOV file says of the line with this text.
fn hits(root: &Path, file: &str, text: &str) -> Option<u64> {
    let line = 1 + fs::read_to_string(root.join(file))
        .unwrap()
        .lines()
        .position(|line| line.contains(text))
        .unwrap();
    let lcov = fs::read_to_string(root.join("target/coverage/lcov.info")).unwrap();
    let record = lcov
        .split("end_of_record")
        .find(|record| record.contains(&format!("SF:{file}\n")))
        .unwrap();
    record
        .lines()
        .find_map(|row| row.strip_prefix(&format!("DA:{line},"))?.parse().ok())
}

/// Checks that the files of each trace fit together, and returns how many traces there are.
fn count_traces(root: &Path) -> usize {
    let mut files = Vec::from_iter(
        fs::read_dir(root.join("traces"))
            .unwrap()
            .map(|entry| entry.unwrap().path()),
    );
    files.retain(|file| file.extension().unwrap() == "regs");
    let elf = fs::read(root.join(ELF)).unwrap();
    for file in &files {
        let read = |extension| fs::read(file.with_extension(extension)).unwrap();
        assert_eq!(file.file_stem().unwrap(), &to_hex(Sha256::digest(read("regs")))[..16]);
        assert_eq!(read("regs").len(), 12 * read("insns").len());
        let first = &read("insns")[..8];
        assert!(elf.windows(8).any(|instruction| instruction == first));
        assert_eq!(read("program_id"), address(2).as_bytes());
        assert_eq!(read("exec.sha256"), to_hex(Sha256::digest(&elf)).as_bytes());
    }
    files.len()
}

#[test]
fn every_kind_of_transaction_counts_once_although_three_nodes_run_it() {
    let directory = workspace();
    let root = directory.path();
    let (code, summary, said) = cover(root, "--fail-under 20.5 --fail-under-branches 10", 0, suite);
    assert_eq!(
        (code, &summary["transactions"], &summary["warnings"]),
        (Some(0), &json!(4), &json!([])),
        "{said}"
    );

    assert_eq!(hits(root, "src/lib.rs", "match tag"), Some(4));
    for text in ["\"deposited\"", "amount > *self.balance", "\"accrued\"", "FEES[tier"] {
        assert_eq!(hits(root, "src/vault.rs", text), Some(1), "{text}");
    }
    assert_eq!(hits(root, "src/vault.rs", "\"withdrawn\""), Some(0));
    assert_eq!(hits(root, "src/vault.rs", "pub struct"), None);
    assert_eq!(count_traces(root), 4);

    // The deposit did not overflow, the withdrawal was refused, and the fee was never debited.
    let vault = &summary["files"][1];
    assert_eq!(
        (&summary["complete"], &vault["path"]),
        (&json!(true), &json!("src/vault.rs"))
    );
    assert!(
        [19, 32]
            .iter()
            .all(|line| vault["partial"].as_array().unwrap().contains(&json!(line))),
        "{vault}"
    );
}

#[test]
fn the_exit_code_is_that_of_failed_tests_or_says_that_too_little_ran() {
    let directory = workspace();
    for (given, expected) in [(7, 7), (0, 1)] {
        let options = "--validators 1 --fail-under 100 --fail-under-branches 99";
        let (code, summary, said) = cover(directory.path(), options, given, suite);
        assert_eq!(
            (code, summary["failure"].is_null()),
            (Some(expected), given == 0),
            "{said}"
        );
        assert!(
            said.contains("below --fail-under 100") && said.contains("below --fail-under-branches 99"),
            "{said}"
        );
    }
}

#[test]
fn a_threshold_is_not_checked_while_a_program_is_left_out() {
    let directory = workspace();
    let root = directory.path();
    fs::write(root.join("target/deploy/other.so"), sbpf_v3(0)).unwrap();
    let (code, summary, said) = cover(root, "--validators 1 --fail-under 1 --fail-under-branches 1", 0, suite);
    assert_eq!((code, &summary["complete"]), (Some(2), &json!(false)), "{said}");
    assert!(
        said.contains("--fail-under cannot be") && said.contains("--fail-under-branches cannot be"),
        "{said}"
    );

    // The command prints its URL first.
    assert!(
        said.split("http://")
            .next()
            .unwrap()
            .contains("unless the tests build other again"),
        "{said}"
    );
}

#[test]
fn a_run_that_measured_nothing_fails_with_the_remedy() {
    let directory = workspace();
    let root = directory.path();
    let (code, _, said) = cover(root, "--validators 1", 0, |_| ());
    assert!(code == Some(2) && said.contains("use SOLANA_RPC_URL"), "{said}");
    assert_eq!(hits(root, "src/lib.rs", "match tag"), Some(0));

    // The only symbols are those of an earlier build.
    fs::create_dir_all(root.join("target/sbpfv3-solana-solana/release")).unwrap();
    fs::rename(
        root.join(ELF),
        root.join("target/sbpfv3-solana-solana/release/vault.so"),
    )
    .unwrap();
    fs::write(root.join(ELF), sbpf_v3(0)).unwrap();
    let (code, _, said) = cover(root, "--validators 1", 0, |_| ());
    assert!(
        code == Some(2) && said.contains("vault.so is stale") && said.contains("RELEASE_DEBUG=2"),
        "{said}"
    );
    assert_eq!(fs::read(root.join("target/coverage/lcov.info")).unwrap(), b"");
}

#[test]
fn a_localnet_writes_traces_across_a_restart_and_up_to_its_stop() {
    let directory = workspace();
    let root = directory.path();
    let environment = [("SUNDOG_CALLED_IN", root), ("SBF_TRACE_DIR", Path::new("traces"))];
    let mut localnet = Localnet::start_with(&root.join("net"), &Vec::from_iter(flags().split(' ')), &environment);
    localnet.wait_until_ready();
    let simulate = |days| {
        let client = Client::new(&url(&localnet, 2));
        until("the node is ready", || client.is_ready(&payer().pubkey().to_string()));
        client
            .call("simulateTransaction", &params(&client, ACCRUE, days))
            .unwrap();
    };

    simulate(1);
    until("the first trace is written", || count_traces(root) == 1);
    localnet.ask(&["restart", "2"]);
    simulate(2);
    localnet.down();
    assert_eq!(count_traces(root), 2);
}
