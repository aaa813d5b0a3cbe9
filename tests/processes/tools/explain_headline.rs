//! What `sundog explain` prints first, for a program whose project is only known from `--bpf-program`.

use crate::support::{
    Localnet, program,
    rpc::{call, faucet},
    until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use solana_instruction::Instruction;
use std::{fs, path::Path, process::Command};
use sundog_types::{Pubkey, payments, transaction::encode_transaction};

const SHOP: &str = "Shop111111111111111111111111111111111111111";
const ELF: &[u8] = include_bytes!("../../../tools/debug/tests/shop/shop.so");
const SOURCE: &str = include_str!("../../../tools/debug/tests/shop/shop.rs");
const BUILD: &str = "target/deploy/shop.so";
const FILE: &str = "programs/shop/src/lib.rs";

fn write(file: &Path, bytes: &[u8]) {
    fs::create_dir_all(file.parent().expect("a directory"))
        .and_then(|()| fs::write(file, bytes))
        .expect("written");
}

/// Has preflight reject a call with these words, and explains it in the directory `app`.
fn explain(localnet: &Localnet, app: &Path, words: &[u64]) -> String {
    let data = Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
    let instruction = Instruction::new_with_bytes(Pubkey::from_str_const(SHOP), &data, Vec::new());
    let latest = call(localnet, 0, "getLatestBlockhash", json!([])).expect("a response");
    let blockhash = latest["value"]["blockhash"]
        .as_str()
        .and_then(|text| text.parse().ok())
        .expect("a blockhash");
    let transaction = payments::signed(&faucet(localnet), &[instruction], blockhash);
    let params = json!([BASE64_STANDARD.encode(encode_transaction(&transaction)), {"encoding": "base64"}]);
    assert!(call(localnet, 0, "sendTransaction", params).is_err());

    let mut command = Command::new(program());
    command
        .args(localnet.beside(&["explain"]))
        .arg(transaction.signatures[0].to_string());
    let output = command
        .current_dir(app)
        .env_remove("CARGO_TARGET_DIR")
        .output()
        .expect("it starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("it prints UTF-8")
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_headline_has_the_line_or_else_the_users_function_and_dependencies_are_marked() {
    let directory = tempfile::tempdir().expect("a directory");
    let [app, project] = ["app", "chain"].map(|name| directory.path().join(name));
    write(&app.join("package.json"), b"{}");
    for (file, bytes) in [
        ("Cargo.toml", &b"[workspace]"[..]),
        (FILE, SOURCE.as_bytes()),
        (BUILD, ELF),
    ] {
        write(&project.join(file), bytes);
    }
    // What is deployed has no sections, and so no symbols.
    let stripped = [&ELF[..40], &[0; 8], &ELF[48..60], &[0; 4], &ELF[64..]].concat();
    write(&project.join("target/stripped.so"), &stripped);
    let file = project.join("target/stripped.so").display().to_string();
    let mut localnet = Localnet::start(
        &directory.path().join("net"),
        &["--instant", "--bpf-program", SHOP, &file],
    );
    localnet.wait_until_ready();
    until("preflight can call the program", || localnet.slot(0, "finalized") > 0);
    let underflow = [0, 1, 100, 1, 971, u64::MAX];
    let shows = |words: &[u64], expected: &[&str]| {
        let text = explain(&localnet, &app, words);
        assert!(
            expected.iter().all(|part| text.contains(part)),
            "{expected:?} in {text}"
        );
    };

    let own = format!("chain/{FILE}:97\n");
    shows(
        &underflow,
        &[
            &own,
            "entrypoint at src/lib.rs:54 (dependency)\n",
            "  1 shop   <-- failed here\n",
        ],
    );

    let mut plain = ELF.to_vec();
    for at in (0..ELF.len()).filter(|at| ELF[*at..].starts_with(b".debug_")) {
        plain[at + 1] = b'_';
    }
    write(&project.join(BUILD), &plain);
    shows(
        &[2, 0],
        &[
            "shop returned the error at /",
            &format!("chain/{FILE}:119\n"),
            "> 119 |",
        ],
    );
    shows(&[3, 0], &["Wrong key\n  account: cash_box\n"]);

    fs::remove_file(project.join(FILE)).expect("it was there");
    shows(&underflow, &["shop panicked in shop::apply_coupon\n"]);
    localnet.down();
}
