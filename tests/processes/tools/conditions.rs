//! `sundog test` from end to end. The app is this test binary, so nothing else needs to be installed.

use crate::support::{program, run, runner::node_pids, until};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::Transaction;
use std::{process::Command, time::Duration};
use sundog_client::{Client, Preflight};
use sundog_os::kernel::process::{Signal, is_running, signal};
use sundog_rpc::Commitment;
use sundog_storage::files::{read_keypair, write_keypair};
use sundog_types::transaction::encode_transaction;

const NAME: &str = "tools::conditions::a_failure_under_conditions_is_reduced_reported_and_repeated";
const IS_APP: &str = "CONDITIONS_TEST_IS_APP";

/// An app that does not retry.
fn app() {
    let client = Client::new(&std::env::var("SOLANA_RPC_URL").expect("the runner sets it"));
    for _ in 0..8 {
        // Every call is made, so that there are several faults to reduce.
        let _ = client.call("getSlot", &json!([]));
    }
    client.call("getVersion", &json!([])).expect("a version");
}

#[test]
fn a_failure_under_conditions_is_reduced_reported_and_repeated() {
    if std::env::var_os(IS_APP).is_some() {
        return app();
    }
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("flaky.toml"), "faults.bad-gateway.percent = 90").expect("written");
    let mut test = Command::new(program());
    test.args(
        "test --validators 1 --fast --conditions flaky.toml --seeds 0..2 --shard 1/2 --report reports".split(' '),
    );
    test.args(["--rpc-port", "0", "--reduce-seconds", "600", "--"])
        .arg(std::env::current_exe().expect("a file"))
        .args(["--exact", NAME]);
    let output = test
        .env(IS_APP, "1")
        .current_dir(directory.path())
        .output()
        .expect("it starts");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();

    assert_eq!(output.status.code(), Some(1), "{said}");
    let expected = [
        "calm     passed",
        "seed 0 fails because of 1 fault of",
        "(reproduced 3 of 3 times)",
        "told     HTTP 502",
        " test --inject bad-gateway@getVersion:0.1 --rpc-port 0 --validators=1 --fast -- ",
    ];
    for line in expected {
        assert!(said.contains(line), "`{line}` is missing from:\n{said}");
    }
    let merged = run(&[
        "merge".to_owned(),
        directory.path().join("reports").display().to_string(),
    ]);
    assert!(
        merged.stdout.contains("seed 0 FAILED") && merged.stderr.contains("did not finish: 2/2"),
        "{}",
        merged.stderr
    );
}

#[test]
fn tests_that_fail_without_faults_exit_with_code_2() {
    let ended = run(&[
        "test",
        "--validators",
        "1",
        "--fast",
        "--rpc-port=0",
        "--",
        "sh",
        "-c",
        "echo broken; exit 7",
    ]
    .map(str::to_owned));
    assert_eq!(ended.status.code(), Some(2), "{}", ended.stderr);
    assert!(
        ended.stdout.contains("exit code 7\n  | broken") && !ended.stdout.contains("seed 0"),
        "{}",
        ended.stdout
    );
}

/// An app whose first two transactions are dropped, and whose third is delayed by 40 blocks.
fn diverted_app() {
    let client = Client::new(&std::env::var("SOLANA_RPC_URL").expect("the runner sets it"));
    let landed = |signature: &Value| {
        let status = client
            .call("getSignatureStatuses", &json!([[signature]]))
            .expect("a status")["value"][0]
            .take();
        status["slot"]
            .as_u64()
            .filter(|_| status["confirmationStatus"] != "processed")
    };
    let payer = Keypair::new();
    let airdrop = client
        .call("requestAirdrop", &json!([payer.pubkey().to_string(), 10_u64 << 30]))
        .expect("funds");
    until("the airdrop lands", || landed(&airdrop).is_some());
    let latest = client
        .call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))
        .expect("a blockhash");
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .and_then(|text| text.parse().ok())
        .expect("a hash");
    let send = |lamports, retries: Option<u64>| {
        let transfer = [solana_system_interface::instruction::transfer(
            &payer.pubkey(),
            &payer.pubkey(),
            lamports,
        )];
        let signed = Transaction::new_signed_with_payer(&transfer, Some(&payer.pubkey()), &[&payer], blockhash);
        let config = json!({"encoding": "base64", "skipPreflight": true, "maxRetries": retries});
        let encoded = BASE64_STANDARD.encode(encode_transaction(&signed.into()));
        client
            .call("sendTransaction", &json!([encoded, config]))
            .expect("it is accepted")
    };

    let (retried, sent_once, delayed) = (send(1, None), send(2, Some(0)), send(3, None));
    until("the delayed transaction lands", || landed(&delayed).is_some());
    // The gateway's clock can be a few blocks behind.
    assert!(landed(&delayed) > landed(&airdrop).map(|slot| slot + 20));
    assert_eq!(
        [landed(&retried), landed(&sent_once)],
        [None, None],
        "the node's own retries are lost too"
    );
    until("the app's resends land", || {
        landed(&send(1, None)).and(landed(&send(2, Some(0)))).is_some()
    });
}

#[test]
fn dropped_and_delayed_sends_are_accepted_and_only_a_resend_lands_a_dropped_one() {
    if std::env::var_os(IS_APP).is_some() {
        return diverted_app();
    }
    let name = "tools::conditions::dropped_and_delayed_sends_are_accepted_and_only_a_resend_lands_a_dropped_one";
    let faults = "drop@sendTransaction:1,drop@sendTransaction:2,delay-40@sendTransaction:3";
    let mut test = Command::new(program());
    test.args(["test", "--validators", "2", "--rpc-port=0", "--inject", faults, "--"])
        .arg(std::env::current_exe().expect("a file"));
    let output = test
        .args(["--exact", name])
        .env(IS_APP, "1")
        .output()
        .expect("it starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
    );
}

/// An app whose first transfer fails on chain. Another wallet pays the fee, so only a new owner can stop the sender.
fn spoiled_app() {
    const FUNDS: u64 = 1 << 30;
    const FEE: u64 = 10_000;
    let client = Client::new(&std::env::var("SOLANA_RPC_URL").expect("the runner sets it"));
    let error_of = |signature: String| {
        client
            .confirm(&signature, Duration::from_secs(120))
            .expect("a status")
            .expect("it is confirmed")
            .err
    };
    let [payer, sender] = [Keypair::new(), Keypair::new()];
    for wallet in [&payer, &sender] {
        assert_eq!(
            error_of(client.request_airdrop(&wallet.pubkey(), FUNDS).expect("funds")),
            None
        );
    }
    let send = |lamports| {
        let transfer = [solana_system_interface::instruction::transfer(
            &sender.pubkey(),
            &payer.pubkey(),
            lamports,
        )];
        let blockhash = client.latest_blockhash().expect("a blockhash").value.blockhash;
        let signed =
            Transaction::new_signed_with_payer(&transfer, Some(&payer.pubkey()), &[&payer, &sender], blockhash);
        let sent = client.send_transaction(&encode_transaction(&signed.into()), Preflight::Confirmed, None);
        error_of(sent.expect("it passes preflight"))
    };

    assert_eq!(
        send(1),
        Some(json!({"InstructionError": [0, "ExternalAccountLamportSpend"]}))
    );
    assert_eq!(
        client
            .balance(&payer.pubkey(), Commitment::Confirmed)
            .expect("a balance"),
        FUNDS - FEE
    );
    assert_eq!(send(2), None);
}

#[test]
fn a_transaction_that_is_made_to_fail_on_chain_costs_only_its_fee() {
    if std::env::var_os(IS_APP).is_some() {
        return spoiled_app();
    }
    let name = "tools::conditions::a_transaction_that_is_made_to_fail_on_chain_costs_only_its_fee";
    let mut test = Command::new(program());
    test.args("test --validators 1 --fast --rpc-port=0 --inject fail-on-chain@sendTransaction:1 --".split(' '))
        .arg(std::env::current_exe().expect("a file"));
    let output = test
        .args(["--exact", name])
        .env(IS_APP, "1")
        .output()
        .expect("it starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
    );
}

#[test]
fn an_anchor_workspace_gets_its_wallet_and_ctrl_c_leaves_no_process_or_directory() {
    let directory = tempfile::tempdir().expect("a directory");
    let (root, temporary) = (directory.path(), directory.path().join("tmp"));
    std::fs::create_dir(&temporary).expect("a directory");
    let wallet = Keypair::new();
    write_keypair(&root.join("wallet.json"), &wallet, false).expect("written");
    std::fs::write(root.join("Anchor.toml"), "[provider]\nwallet = 'wallet.json'").expect("written");
    let script = r#"trap 'touch cleaned; exit' INT
        sleep 9999 & echo "$! $ANCHOR_PROVIDER_URL $ANCHOR_WALLET" >part; mv part started; wait"#;
    let mut test = Command::new(program());
    test.args([
        "test",
        "--validators",
        "1",
        "--fast",
        "--rpc-port=0",
        "--",
        "sh",
        "-c",
        script,
    ])
    .current_dir(root);
    let mut runner = test
        .env("TMPDIR", &temporary)
        .env_remove("ANCHOR_WALLET")
        .stderr(std::process::Stdio::null())
        .spawn()
        .expect("it starts");
    until("the app starts", || root.join("started").exists());

    let started = std::fs::read_to_string(root.join("started")).expect("written");
    let [sleeper, url, path] = started.trim().splitn(3, ' ').collect::<Vec<_>>()[..] else {
        panic!("{started}")
    };
    let params = json!([wallet.pubkey().to_string(), {"commitment": "confirmed"}]);
    let balance = Client::new(url).call("getBalance", &params);
    let nodes = node_pids(&temporary);
    signal(runner.id(), Signal::INT).expect("it runs");

    assert_eq!(runner.wait().expect("it ends").code(), Some(130));
    assert!(balance.expect("a balance")["value"].as_u64() > Some(0));
    assert_eq!(
        read_keypair(&root.join(path)).expect("the wallet").pubkey(),
        wallet.pubkey()
    );
    for pid in [sleeper.parse().expect("a process id"), nodes[0]] {
        until("the process ends", || !is_running(pid));
    }
    assert!(std::fs::read_dir(&temporary).expect("a directory").count() == 0 && root.join("cleaned").exists());
}
