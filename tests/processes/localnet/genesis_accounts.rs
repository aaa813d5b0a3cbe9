//! Accounts and programs that people bring along: there from the first block, on every node, and after a restart.

use crate::support::{Localnet, integer, run, until};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::path::Path;
use sundog_runtime::genesis::{GenesisValidator, LocalnetGenesis};
use sundog_storage::files::write_keypair;
use sundog_types::Pubkey;

/// A program that every localnet has, here brought along at another address.
const MEMO: Pubkey = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");

/// Writes the memo program as a compiled file.
fn write_program(path: &Path) {
    let [identity, vote, stake] = [1, 2, 3].map(|byte| Pubkey::new_from_array([byte; 32]));
    let (identity_lamports, vote_lamports, vote_authority, delegated) = (1, 0, vote, 1);
    let validator = GenesisValidator {
        identity,
        identity_lamports,
        vote,
        vote_authority,
        vote_lamports,
        stake,
        delegated,
    };
    let genesis = LocalnetGenesis::new(0, Pubkey::default(), vec![validator])
        .build(&sundog_runtime::genesis::GenesisRules::new(sundog_runtime::Rules::V3_1))
        .expect("a genesis");
    std::fs::write(path, &genesis.accounts[&MEMO].data).expect("a file");
}

/// What a node says of an account.
fn account(localnet: &Localnet, node: usize, address: &str) -> Value {
    let answer = localnet.call(node, "getAccountInfo", &json!([address, {"encoding": "base64"}]));
    answer.expect("it answers")["value"].take()
}

/// The logs of a call to a program, which a node only tries.
fn logs_of_call(localnet: &Localnet, node: usize, (program, payer): (Pubkey, Pubkey)) -> String {
    let instruction = Instruction {
        program_id: program,
        accounts: Vec::new(),
        data: b"brought along".to_vec(),
    };
    let message = VersionedMessage::Legacy(Message::new(&[instruction], Some(&payer)));
    let transaction = VersionedTransaction {
        signatures: vec![Default::default()],
        message,
    };
    let bytes = bincode::serialize(&transaction).expect("it encodes");
    // A program runs from the slot after its deployment on, and that was slot 0.
    let how = json!({"encoding": "base64", "replaceRecentBlockhash": true, "commitment": "confirmed"});
    let answer = localnet.call(
        node,
        "simulateTransaction",
        &json!([BASE64_STANDARD.encode(bytes), how]),
    );
    answer.expect("it answers")["value"]["logs"].to_string()
}

/// Everything that was brought is there and works.
fn holds(localnet: &Localnet, program: &Keypair, (someone, mint): (&str, Pubkey)) {
    for node in 0..3 {
        until("the node has confirmed a block", || {
            localnet.slot(node, "confirmed") > 0
        });
        let found = account(localnet, node, &program.pubkey().to_string());
        assert_eq!(found["executable"], json!(true), "node {node}: {found}");
        let minimum = localnet
            .call(node, "getMinimumBalanceForRentExemption", &json!([36]))
            .expect("it answers");
        assert!(integer(&found["lamports"]) >= integer(&minimum), "node {node}: {found}");
        let logs = logs_of_call(localnet, node, (program.pubkey(), mint));
        assert!(
            logs.contains("brought along") && logs.contains("success"),
            "node {node}: {logs}"
        );
        let found = account(localnet, node, someone);
        assert_eq!(
            (&found["lamports"], &found["data"][0]),
            (&json!(5_000_000), &json!("aGVsbG8=")),
            "node {node}"
        );
        let found = account(localnet, node, &mint.to_string());
        assert_eq!(found["lamports"], json!(500_000_000_000_000_000_u64), "node {node}");
    }
}

/// Another localnet copies a program and an account.
fn copies(from: &Localnet, directory: &Path, (program, someone): (&str, &str)) {
    let url = from.cluster()["nodes"][1]["rpc"]
        .as_str()
        .expect("an address")
        .to_owned();
    let what = [
        "--clone",
        someone,
        "--clone-upgradeable-program",
        program,
        "--clone-feature-set",
    ];
    let mut copy = Localnet::start(directory, &[&["--validators", "1", "--url", &url], &what[..]].concat());
    copy.wait_until_ready();
    for address in [program, someone] {
        assert_eq!(account(&copy, 0, address), account(from, 0, address));
    }
    copy.down();
}

#[test]
fn programs_and_accounts_are_there_on_every_node_from_the_start_and_after_a_restart() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = |name: &str| directory.path().join(name).to_str().expect("UTF-8").to_owned();
    let (program, mint, someone) = (
        Keypair::new(),
        Keypair::new().pubkey(),
        Keypair::new().pubkey().to_string(),
    );
    write_program(Path::new(&file("memo.so")));
    write_keypair(Path::new(&file("memo-keypair.json")), &program, false).expect("a file");
    let dump = json!({"pubkey": someone, "account": {
        "lamports": 5_000_000, "data": ["aGVsbG8=", "base64"], "owner": MEMO.to_string(),
        "executable": false, "rentEpoch": u64::MAX, "space": 5,
    }});
    std::fs::write(file("someone.json"), dump.to_string()).expect("a file");

    let (keypair, elf, dump, mint_text) = (
        file("memo-keypair.json"),
        file("memo.so"),
        file("someone.json"),
        mint.to_string(),
    );
    let flags = [
        "--fast",
        "--bpf-program",
        &keypair,
        &elf,
        "--account",
        "-",
        &dump,
        "--mint",
        &mint_text,
        "--enable-scheduler-bindings",
    ];
    let at = directory.path().join("net");
    let mut localnet = Localnet::start(&at, &flags);
    localnet.wait_for_line("--enable-scheduler-bindings has no effect here");
    localnet.wait_until_ready();
    holds(&localnet, &program, (&someone, mint));
    copies(
        &localnet,
        &directory.path().join("copy"),
        (&program.pubkey().to_string(), &someone),
    );
    localnet.down();

    let mut localnet = Localnet::start(&at, &["--faucet-sol", "7"]);
    let said = localnet.wait_for_line(at.to_str().expect("UTF-8"));
    assert!(said.contains("ignored: --faucet-sol; pass --reset"), "{said}");
    localnet.wait_until_ready();
    holds(&localnet, &program, (&someone, mint));
    localnet.down();

    let whole = std::fs::read(&elf).expect("a file");
    std::fs::write(&elf, &whole[..whole.len() / 2]).expect("a file");
    let refused = run(&localnet.arguments(&["--reset", "--bpf-program", &keypair, &elf]));
    assert!(
        !refused.status.success() && refused.stderr.contains("memo.so cannot be loaded"),
        "{}",
        refused.stderr
    );
    let refused = run(&localnet.arguments(&["--reset", "--bpf-program", &mint_text, &dump]));
    assert!(
        !refused.status.success() && refused.stderr.contains("is not a compiled Solana program"),
        "{}",
        refused.stderr
    );
    assert!(
        at.join("genesis.bin").exists(),
        "nothing was removed for a start that cannot be"
    );
}
