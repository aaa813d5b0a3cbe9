//! `sundog compare`, with the example vault on real clusters.

use crate::support::{program, rpc::address, run};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
};
use sundog_client::Client;
use sundog_types::{
    payments,
    sbpf::{self, Op},
    transaction::encode_transaction,
};
use tempfile::TempDir;

const VAULT: &[u8] = include_bytes!("../../../docs/examples/vault/vault.so");
const DEPOSIT: u8 = 0;
const WITHDRAW: u8 = 1;

fn payer() -> Keypair {
    Keypair::new_from_array([1; 32])
}

/// A workspace that has built the vault, and has `old.so` in which `old` takes the place of `new` and what follows.
fn workspace(new: Op, old: &[Op]) -> TempDir {
    let mut elf = VAULT.to_vec();
    let at = elf.windows(8).position(|instruction| instruction == new).unwrap();
    elf[at..at + old.len() * 8].copy_from_slice(old.as_flattened());

    let data = [&BASE64_STANDARD.encode([0; 8]), "base64"];
    let account =
        json!({"lamports": 10_000_000, "data": data, "owner": address(2), "executable": false, "rentEpoch": 0});
    let account = json!({"pubkey": address(3), "account": account}).to_string();
    let root = tempfile::tempdir().unwrap();
    for (file, bytes) in [
        (
            "src/vault.rs",
            &include_bytes!("../../../docs/examples/vault/src/vault.rs")[..],
        ),
        ("target/deploy/vault.so", VAULT),
        ("old.so", &elf),
        ("safe.json", account.as_bytes()),
    ] {
        fs::create_dir_all(root.path().join(file).parent().unwrap()).unwrap();
        fs::write(root.path().join(file), bytes).unwrap();
    }
    root
}

/// Its old build deposits 7, whatever the amount.
fn with_other_deposit() -> TempDir {
    workspace(sbpf::op(0x0f, 1, 3, 0, 0), &[sbpf::add(1, 7)])
}

fn simulate(client: &Client, tag: u8, amount: u64, is_writable: bool) {
    let latest = client
        .call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))
        .unwrap();
    let blockhash = latest["value"]["blockhash"].as_str().unwrap().parse().unwrap();
    let accounts = vec![AccountMeta {
        pubkey: address(3).parse().unwrap(),
        is_signer: false,
        is_writable,
    }];
    let instruction = Instruction::new_with_bincode(address(2).parse().unwrap(), &(tag, amount), accounts);
    let transaction = encode_transaction(&payments::signed(&payer(), &[instruction], blockhash));
    let config = json!({"encoding": "base64", "commitment": "confirmed"});
    client
        .call(
            "simulateTransaction",
            &json!([BASE64_STANDARD.encode(transaction), config]),
        )
        .unwrap();
}

fn suite(client: &Client) {
    simulate(client, DEPOSIT, 5, true);
    simulate(client, WITHDRAW, 0, false);
}

/// Runs `sundog compare` on a command that waits for `tests`, and then exits with `code`. Returns Sundog's exit code,
/// report and messages.
fn compare(root: &Path, options: &str, code: u8, tests: fn(&Client)) -> (Option<i32>, String, String) {
    let cluster = format!(
        "--validators 1 --fast --instant --account - safe.json --mint {}",
        payer().pubkey()
    );
    let mut command = Command::new(program());
    sundog_os::kernel::parent::end_with_parent(&mut command);
    command.args(
        format!(
            "compare {options} {cluster} --bpf-program {} target/deploy/vault.so",
            address(2)
        )
        .split(' '),
    );
    command.args([
        "--",
        "sh",
        "-c",
        "mkfifo done; echo $SOLANA_RPC_URL; read code <done; rm done; exit $code",
    ]);
    command.current_dir(root).env_remove("CARGO_TARGET_DIR");

    // The tests print to either stream, depending on the report's format.
    let is_plain = !options.contains("--json") && !options.contains("--markdown");
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let echo: Box<dyn std::io::Read> = if is_plain {
        Box::new(child.stdout.take().unwrap())
    } else {
        Box::new(child.stderr.take().unwrap())
    };
    let mut echoed = String::new();
    for line in BufReader::new(echo).lines().map(Result::unwrap) {
        if line.starts_with("http://") {
            tests(&Client::new(&line));
            fs::write(root.join("done"), format!("{code}\n")).unwrap();
        }
        echoed += &(line + "\n");
    }

    let output = child.wait_with_output().unwrap();
    let other = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if is_plain {
        (output.status.code(), echoed, other)
    } else {
        (output.status.code(), other, echoed)
    }
}

#[test]
fn an_upcoming_gate_that_breaks_a_transaction_is_named_with_the_line() {
    let (code, report, said) = compare(
        with_other_deposit().path(),
        "--deactivate-feature=virtual_address_space_adjustments --upcoming",
        0,
        suite,
    );
    assert_eq!(code, Some(1), "{report}{said}");
    for text in [
        "1 of 2 transactions changed under the upcoming feature gates",
        "1. vault 0x01 at src/vault.rs:35, in 1 transaction\n  gate      virtual_address_space_adjustments\n",
        "  line      *self.balance -= amount;\n  result    success -> ",
        "Not tried: alpenglow_fast_leader_handover, block_revenue_sharing (",
        "does not carry over",
    ] {
        assert!(report.contains(text), "{text}\n{report}");
    }
}

#[test]
fn a_silent_change_is_reported_as_json_and_as_markdown() {
    let root = with_other_deposit();
    let (code, report, said) = compare(root.path(), "--program old.so --json", 0, suite);
    let report: Value = serde_json::from_str(&report).expect(&said);
    assert_eq!(
        (code, &report["changed"], &report["incomplete"]),
        (Some(1), &json!(1), &json!([])),
        "{said}"
    );
    assert_eq!(report["program"], json!({"address": address(2), "name": "vault"}));
    let fields = json!([{"field": "data[0..1]", "before": "0x07", "after": "0x05"}]);
    assert_eq!(report["causes"][0]["transactions"][0]["accounts"][0]["fields"], fields);

    let (code, report, said) = compare(root.path(), "--program old.so --markdown", 0, suite);
    let row = format!(
        "| vault 0x00 | 1 | account {} data at byte 0: 0x07 -> 0x05 | src/vault.rs:19 |\n",
        address(3)
    );
    assert!(
        code == Some(1) && report.starts_with("### 1 of 2 ") && report.contains(&row),
        "{report}{said}"
    );
}

#[test]
fn compute_units_fail_only_above_the_limit() {
    // The old build's deposit jumps over its log message, which costs 100 units.
    let root = workspace(sbpf::op(0x18, 1, 0, 0, 0x2f), &[sbpf::op(0x05, 0, 0, 3, 0), sbpf::EXIT]);
    for (limit, expected) in [("1000", 0), ("5%", 1)] {
        let (code, report, said) = compare(root.path(), &format!("--program old.so --max-growth {limit}"), 0, suite);
        assert!(
            code == Some(expected) && report.contains("0 of 2 transactions changed"),
            "{report}{said}"
        );
        assert_eq!(report.contains(", over the limit"), expected == 1, "{report}");
        assert_eq!(
            said.contains("more than --max-growth 5 in vault 0x00\n"),
            expected == 1,
            "{said}"
        );
    }
}

#[test]
fn failed_tests_or_nothing_to_compare_are_incomplete() {
    let root = with_other_deposit();
    let (code, report, said) = compare(root.path(), "--program old.so --markdown", 7, suite);
    assert!(
        code == Some(2) && report.contains("incomplete:** the tests failed"),
        "{report}{said}"
    );
    assert!(report.contains("0x07 -> 0x05"), "{report}");

    let (code, _, said) = compare(root.path(), "--upcoming", 0, |_| ());
    assert!(
        code == Some(2) && said.contains("no transaction called a deployed program"),
        "{said}"
    );

    let (code, _, said) = compare(
        root.path(),
        &format!("--program old.so --program-id {}", address(9)),
        0,
        suite,
    );
    assert!(
        code == Some(2) && said.contains(&format!("the suite never ran {}", address(9))),
        "{said}"
    );
}

#[test]
fn wrong_arguments_are_refused_before_the_tests_run() {
    let root = with_other_deposit();
    let path = |file: &str| root.path().join(file).display().to_string();
    for (options, error) in [
        (vec!["--program", &path("missing.so")], "missing.so"),
        (
            vec!["--program", &path("safe.json")],
            "safe.json is not a usable program",
        ),
        (vec!["--program", &path("old.so"), "--upcoming"], "cannot be used with"),
        (vec!["--upcoming", "--program-id", &address(2)], "cannot be used with"),
        (vec!["--upcoming", "--max-growth", "NaN"], "pass a number"),
        (vec![], "--upcoming"),
    ] {
        let ran = path("ran");
        let words = [&["compare"], &options[..], &["--", "touch", &ran]].concat();
        let ended = run(&Vec::from_iter(words.into_iter().map(str::to_owned)));
        assert!(
            ended.status.code() == Some(2) && ended.stderr.contains(error),
            "{options:?}: {}",
            ended.stderr
        );
        assert!(!Path::new(&ran).exists());
    }
}
