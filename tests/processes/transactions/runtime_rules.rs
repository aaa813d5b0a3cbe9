//! Current programs and transactions on a localnet, and the flags that choose its rules.

use crate::support::{Localnet, integer, joining::light, run, until};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use parquet::{file::reader::SerializedFileReader, record::RowAccessor as _};
use serde_json::{Value, json};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use std::{fs::File, path::Path};
use sundog_client::Client;
use sundog_storage::files::read_keypair;
use sundog_tests::programs::{Deployment, sbpf_v3, version_1};
use sundog_types::{Pubkey, transaction::encode_transaction};
use yellowstone_grpc_proto::{prelude::SubscribeUpdateTransactionInfo, prost::Message as _};

const MEMO: Pubkey = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");

fn client(localnet: &Localnet, node: usize) -> Client {
    Client::new(&format!("http://{}", localnet.bound(node).rpc))
}

fn faucet(localnet: &Localnet) -> Keypair {
    read_keypair(&localnet.ledger(0).join("../../faucet.json")).expect("a faucet")
}

fn ask(localnet: &Localnet, node: usize, method: &str, params: Value) -> Value {
    client(localnet, node)
        .call(method, &params)
        .unwrap_or_else(|error| panic!("{method}: {error}"))
}

/// A version 1 transaction that the faucet pays for, in base64.
fn signed(localnet: &Localnet, instructions: &[Instruction], others: &[&Keypair]) -> String {
    let faucet = faucet(localnet);
    let latest = ask(localnet, 0, "getLatestBlockhash", json!([{"commitment": "confirmed"}]));
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .expect("a hash")
        .parse()
        .expect("base58");
    BASE64_STANDARD.encode(encode_transaction(&version_1(
        instructions,
        &[&[&faucet], others].concat(),
        blockhash,
    )))
}

/// Sends a transaction to a node, and returns it parsed once every node has confirmed it.
fn land(localnet: &Localnet, node: usize, text: &str) -> Value {
    let signature = ask(
        localnet,
        node,
        "sendTransaction",
        json!([text, {"encoding": "base64", "skipPreflight": true}]),
    );
    let get = |node, encoding| {
        let config = json!({"encoding": encoding, "commitment": "confirmed", "maxSupportedTransactionVersion": 1});
        ask(localnet, node, "getTransaction", json!([signature, config]))
    };
    until("every node has the transaction", || {
        (0..3).all(|node| get(node, "base64")["transaction"][0] == text)
    });
    get(node, "jsonParsed")
}

#[test]
fn an_sbpf_v3_program_is_deployed_called_and_upgraded_by_version_1_transactions() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--like", "mainnet"]);
    localnet.wait_until_ready();
    assert_eq!(ask(&localnet, 0, "getVersion", json!([]))["solana-core"], "4.4.0");
    assert_eq!(
        ask(&localnet, 0, "getMinimumBalanceForRentExemption", json!([0])),
        128 * 2_575
    );

    for node in 0..3 {
        let memo = Instruction::new_with_bytes(MEMO, &[b'a' + node as u8; 2_500], Vec::new());
        let landed = land(&localnet, node, &signed(&localnet, &[memo], &[]));
        assert_eq!(
            (&landed["version"], &landed["meta"]["fee"]),
            (&json!(1), &json!(5_100)),
            "{landed}"
        );
        assert_eq!(
            landed["transaction"]["message"]["transactionConfig"]["priorityFee"],
            100
        );
    }

    let payer = faucet(&localnet).pubkey();
    let (program, buffer) = (Keypair::new(), Keypair::new());
    let deployment = Deployment {
        payer,
        program: program.pubkey(),
        buffer: buffer.pubkey(),
    };
    let error = |instructions: &[Instruction], signers: &[&Keypair]| {
        let landed = land(&localnet, 0, &signed(&localnet, instructions, signers));
        // A program can be called and upgraded only from the slot after its deployment.
        until("a later slot is confirmed", || {
            localnet.slot(0, "confirmed") > integer(&landed["slot"])
        });
        landed["meta"]["err"].clone()
    };
    let call = [Instruction::new_with_bytes(program.pubkey(), &[], Vec::new())];
    assert_eq!(
        error(&deployment.deploy(&sbpf_v3(0)), &[&program, &buffer]),
        Value::Null
    );
    assert_eq!(error(&call, &[]), Value::Null);
    assert_eq!(error(&deployment.upgrade(&sbpf_v3(7)), &[&buffer]), Value::Null);
    assert_eq!(error(&call, &[]), json!({"InstructionError": [0, {"Custom": 7}]}));
}

/// The transactions in a Parquet export, as the gRPC stream sent them.
fn exported(directory: &Path) -> Vec<SubscribeUpdateTransactionInfo> {
    let parts = directory
        .read_dir()
        .expect("an export")
        .map(|part| part.expect("an entry").path());
    let files = parts.filter_map(|part| File::open(part.join("transactions.parquet")).ok());
    let rows = files.flat_map(|file| SerializedFileReader::new(file).expect("Parquet"));
    rows.map(|row| {
        let row = row.expect("a row");
        let protobuf = row.get_bytes(row.len() - 1).expect("the last column is binary");
        SubscribeUpdateTransactionInfo::decode(protobuf.data()).expect("protobuf")
    })
    .collect()
}

#[test]
fn a_large_version_1_transaction_is_proven_explained_streamed_and_exported() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(&directory.path().join("net"), &["--fast"]);
    localnet.wait_until_ready();
    let memo = Instruction::new_with_bytes(MEMO, &[b'm'; 2_500], Vec::new());
    let transfer = transfer(&faucet(&localnet).pubkey(), &Pubkey::new_from_array([9; 32]), 7_000_000);
    let landed = land(&localnet, 1, &signed(&localnet, &[memo.clone(), transfer], &[]));
    let signature = landed["transaction"]["signatures"][0].as_str().expect("base58");

    assert_eq!(
        light(&localnet, &["prove", signature, "--finalized"])["transfers"][0]["lamports"],
        7_000_000
    );
    let explained = run(&localnet.beside(&["explain", signature])).stdout;
    assert!(
        explained.contains("2 system: transfer") && explained.contains("fee: 5100 lamports"),
        "{explained}"
    );
    assert!(
        explained.contains("lamports = 7000000") && explained.contains("destination: "),
        "{explained}"
    );

    let out = directory.path().join("parquet");
    let slot = landed["slot"].to_string();
    let ended = run(&localnet.beside(&["export", out.to_str().expect("UTF-8"), "--to-slot", &slot]));
    assert!(ended.status.success(), "{}", ended.stderr);
    let messages = exported(&out).into_iter().filter_map(|info| info.transaction?.message);
    let version_1: Vec<_> = messages
        .filter_map(|message| Some((message.config?, message.instructions)))
        .collect();
    let [(config, instructions)] = &version_1[..] else {
        panic!("{version_1:?}")
    };
    assert_eq!((config.priority_fee, &instructions[0].data), (Some(100), &memo.data));
}

#[test]
fn a_localnet_keeps_the_3_1_rules_and_names_what_they_cannot_run() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("v3.so").to_string_lossy().into_owned();
    std::fs::write(&file, sbpf_v3(0)).expect("a file");
    let net = directory.path().join("net");
    let refusal = |more: &[&str]| {
        let line = [
            &[
                "localnet",
                "--rpc-port",
                "0",
                "--seconds",
                "1",
                "--dir",
                net.to_str().expect("UTF-8"),
            ],
            more,
        ];
        let ended = run(&line.concat().into_iter().map(String::from).collect::<Vec<_>>());
        assert!(!ended.status.success(), "{more:?}");
        ended.stderr
    };
    assert!(refusal(&["--rules", "3.1", "--bpf-program", &MEMO.to_string(), &file]).contains("SBPF v3"));

    for flags in [&["--rules", "3.1", "--validators", "1"][..], &[]] {
        let mut localnet = Localnet::start(&net, flags);
        localnet.wait_until_ready();
        assert_eq!(ask(&localnet, 0, "getVersion", json!([]))["solana-core"], "3.1.12");
        let text = signed(&localnet, &[Instruction::new_with_bytes(MEMO, b"hi", Vec::new())], &[]);
        let refused = client(&localnet, 0).call("sendTransaction", &json!([text, {"encoding": "base64"}]));
        assert!(refused.is_err_and(|error| error.to_string().contains("version 1 transactions are not supported")));
        localnet.down();
    }
    assert!(refusal(&["--rules", "4.4"]).contains("different genesis"));
}
