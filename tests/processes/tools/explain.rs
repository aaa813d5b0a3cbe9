//! `sundog explain` names errors, accounts and amounts, and keeps the real reason after a blockhash expires.

use crate::support::{
    Localnet,
    rpc::{address, call, faucet, signed},
    run, start, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_tests::programs::sbpf_v3;
use sundog_types::{Hash, Pubkey, payments, transaction::encode_transaction};

const PAYEE: Pubkey = Pubkey::new_from_array([8; 32]);

/// The newest blockhash, and the last block height at which it is valid.
fn blockhash(localnet: &Localnet) -> (Hash, u64) {
    let latest = call(localnet, 0, "getLatestBlockhash", json!([{"commitment": "confirmed"}])).expect("a response");
    let hash = latest["value"]["blockhash"].as_str().and_then(|text| text.parse().ok());
    hash.zip(latest["value"]["lastValidBlockHeight"].as_u64())
        .expect("a blockhash")
}

/// Sends a transfer, and returns its signature.
fn send(localnet: &Localnet, payer: &Keypair, (lamports, hash): (u64, Hash), skips_preflight: bool) -> String {
    let transfer = payments::transfer(payer, &PAYEE, lamports, hash);
    let config = json!({"encoding": "base64", "skipPreflight": skips_preflight, "preflightCommitment": "confirmed"});
    let sent = call(
        localnet,
        0,
        "sendTransaction",
        json!([BASE64_STANDARD.encode(encode_transaction(&transfer)), config]),
    );
    assert_eq!(sent.is_ok(), skips_preflight, "{sent:?}");
    transfer.signatures[0].to_string()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn errors_about_funds_name_account_and_amount_even_after_the_blockhash_expires() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--validators", "1", "--fast"]);
    localnet.wait_until_ready();
    let url = localnet.cluster()["nodes"][0]["rpc"]
        .as_str()
        .expect("a URL")
        .to_owned();
    let explain = |words: &[&str]| {
        let line: Vec<String> = ["explain", "--url", &url]
            .iter()
            .chain(words)
            .map(|word| (*word).to_owned())
            .collect();
        let ended = run(&line);
        assert!(ended.status.success(), "{}", ended.stderr);
        ended.stdout
    };
    let (rich, poor) = (faucet(&localnet), Keypair::new());
    let (hash, last_valid) = blockhash(&localnet);
    let unfunded = format!("the fee payer {} has no lamports, and the fee is 5000", poor.pubkey());
    let below_rent = |lamports| format!("{PAYEE} would have {lamports} lamports, and needs 890880 to be rent-exempt");
    let cases = [
        (&poor, 1, true, unfunded.clone()),
        (&poor, 2, false, unfunded),
        (&rich, 880, false, format!("{} (890000 missing)", below_rent(880))),
        (
            &rich,
            u64::MAX,
            false,
            format!("instruction 1: ResultWithNegativeLamports (1): {} has ", rich.pubkey()),
        ),
    ];
    let failed = send(&localnet, &rich, (80, hash), true);
    let signatures = cases
        .each_ref()
        .map(|(payer, lamports, skips, _)| send(&localnet, payer, (*lamports, hash), *skips));
    until("the blockhash has expired", || {
        let height = call(&localnet, 0, "getBlockHeight", json!([{"commitment": "confirmed"}])).expect("a response");
        height.as_u64() > Some(last_valid + 8)
    });
    for ((payer, lamports, skips, reason), signature) in cases.iter().zip(&signatures) {
        send(&localnet, payer, (*lamports, hash), *skips);
        let (story, list) = (explain(&[signature]), explain(&[]));
        assert!(
            story.contains(reason) && !story.contains("Blockhash") && !story.contains("\nfee"),
            "{story}"
        );
        assert!(
            list.lines()
                .any(|line| line.contains(signature) && line.contains(reason)),
            "{list}"
        );
    }
    let story = explain(&[&failed]);
    assert!(
        story.contains(&below_rent(80)) && story.contains("\nfee: 5000"),
        "{story}"
    );
    localnet.down();
}

#[test]
fn explain_names_the_error_of_a_failed_a_rejected_and_a_dropped_transaction() {
    let directory = tempfile::tempdir().expect("a directory");
    let [elf, idl] = ["vault.so", "vault.json"].map(|name| directory.path().join(name).to_string_lossy().into_owned());
    std::fs::write(&elf, sbpf_v3(7)).expect("a file");
    let errors = json!([{"code": 7, "name": "Locked", "msg": "Not yet\u{1b}[2J"}]);
    let instructions = json!([{"name": "open", "discriminator": [1]}]);
    let text =
        json!({"address": address(2), "metadata": {"name": "vault"}, "errors": errors, "instructions": instructions});
    std::fs::write(&idl, text.to_string()).expect("a file");
    let localnet = start(&directory.path().join("net"), &["--bpf-program", &address(2), &elf]);
    let explain = |words: &[&str]| run(&localnet.beside(&[&["explain", "--idl", &idl], words].concat()));
    let send = |payer: &Keypair, instruction: Instruction, skips| {
        let (params, signature) = signed(&localnet, 1, payer, &[instruction], skips);
        assert_eq!(call(&localnet, 1, "sendTransaction", params).is_ok(), skips);
        until("it is listed", || explain(&[]).stdout.contains(&signature));
        explain(&[&signature]).stdout
    };
    let payer = faucet(&localnet);
    let open = Instruction::new_with_bytes(address(2).parse().expect("an address"), &[1], Vec::new());
    let failed = send(&payer, open.clone(), true);
    for part in [
        "failed in slot",
        "error: instruction 1: Locked (7): Not yet [2J",
        "1 vault: open   <-- failed here",
        "fee: 5000",
        " -> ",
        "invoke [1]",
    ] {
        assert!(failed.contains(part), "{part}: {failed}");
    }
    let too_much = solana_system_interface::instruction::transfer(&payer.pubkey(), &Keypair::new().pubkey(), u64::MAX);
    let rejected = send(&payer, too_much, false);
    assert!(
        rejected.starts_with("rejected by the preflight of node-1") && rejected.contains("ResultWithNegativeLamports"),
        "{rejected}"
    );
    let dropped = send(&Keypair::new(), open, true);
    assert!(
        dropped.starts_with("dropped: ") && dropped.contains("no record of a prior credit"),
        "{dropped}"
    );
    assert!(
        explain(&[&payer.sign_message(b"never sent").to_string()])
            .stderr
            .contains("no running node knows")
    );
}
