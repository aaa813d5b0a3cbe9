//! A genesis as Agave's own tools make it: inflation is on, and the identities vote.

use crate::support::{Validator, run, until};
use serde_json::{Value, json};
use solana_epoch_schedule::EpochSchedule;
use solana_keypair::Keypair;
use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use sundog_client::Client;
use sundog_runtime::GenesisConfig;
use sundog_storage::files::write_keypair;
use sundog_types::Pubkey;

fn vectors() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/vectors")
}

/// The genesis with a pace for tests: slots of 100 ms, and epochs long enough to root blocks in.
fn genesis(directory: &Path) -> PathBuf {
    let bytes = std::fs::read(vectors().join("bank/genesis-rewards.bin")).expect("the genesis is there");
    let mut genesis = GenesisConfig::decode(&bytes).expect("it is a genesis");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    genesis.creation_time = i64::try_from(now.as_secs()).expect("it is not far after");
    genesis.epoch_schedule = EpochSchedule::custom(128, 128, false);
    genesis.poh_config.target_tick_duration = Duration::from_millis(100) / 64;
    let path = directory.join("genesis.bin");
    std::fs::write(&path, genesis.encode()).expect("a file");
    path
}

/// The flags of one of the validators that the genesis names.
fn flags(directory: &Path, genesis: &Path, validator: &Value) -> Vec<String> {
    std::fs::create_dir_all(directory).expect("a directory");
    // 32 bytes in base58, as addresses are written.
    let secret: Pubkey = validator["identity"]["secret"]
        .as_str()
        .and_then(|text| text.parse().ok())
        .expect("a key");
    let identity = directory.join("identity.json");
    write_keypair(&identity, &Keypair::new_from_array(secret.to_bytes()), false).expect("a file");
    let text = |path: &Path| path.to_str().expect("UTF-8").to_owned();
    vec![
        "--identity".to_owned(),
        text(&identity),
        "--vote-account".to_owned(),
        validator["vote"]["pubkey"].as_str().expect("an address").to_owned(),
        "--ledger".to_owned(),
        text(&directory.join("ledger")),
        "--genesis".to_owned(),
        text(genesis),
    ]
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn identities_vote_on_an_agave_genesis_and_earn_inflation_rewards() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = std::fs::read(vectors().join("epochs.json")).expect("the vectors are there");
    let file: Value = serde_json::from_slice(&file).expect("the vectors are JSON");
    let listed = file["genesis"]["validators"].as_array().expect("a list");
    let genesis = genesis(directory.path());
    let mut nodes: Vec<Validator> = Vec::new();
    for (number, validator) in listed.iter().enumerate() {
        let own = directory.path().join(format!("node-{number}"));
        let mut flags = flags(&own, &genesis, validator);
        let first = nodes.first().map(|node| node.bound().gossip.to_string());
        flags.extend(
            first
                .into_iter()
                .flat_map(|address| ["--entrypoint".to_owned(), address]),
        );
        nodes.push(Validator::new(&own, flags));
    }
    let ask = |node: &Validator, method: &str, params: Value| {
        Client::new(&format!("http://{}", node.bound().rpc))
            .call(method, &params)
            .ok()
    };
    let finalized = |node: &Validator| ask(node, "getSlot", json!([{ "commitment": "finalized" }]));
    until("all finalize the first blocks of the second epoch", || {
        nodes
            .iter()
            .all(|node| finalized(node).and_then(|slot| slot.as_u64()) > Some(140))
    });
    let accounts: Vec<&str> = listed
        .iter()
        .filter_map(|validator| validator["vote"]["pubkey"].as_str())
        .collect();
    for node in &nodes {
        let rewards = ask(node, "getInflationReward", json!([accounts, { "epoch": 0 }])).expect("it answers");
        // The commissions are 0, 10 and 100 percent.
        let amounts: Vec<_> = (0..3).map(|number| rewards[number]["amount"].as_u64()).collect();
        assert_eq!(amounts[0], Some(0), "{rewards}");
        assert!(amounts[1] > Some(0) && amounts[2] > amounts[1], "{rewards}");
        let first = rewards[0]["effectiveSlot"].as_u64().expect("the slot that paid");
        let blocks = ask(node, "getBlocksWithLimit", json!([first, 2])).expect("it answers");
        let partitions = |index: usize| {
            let block = ask(
                node,
                "getBlock",
                json!([blocks[index], { "transactionDetails": "none" }]),
            );
            block.expect("it is finalized")["numRewardPartitions"].as_u64()
        };
        assert_eq!([partitions(0), partitions(1)], [Some(1), None]);
        let rate = ask(node, "getInflationRate", json!([])).expect("it answers");
        assert!(rate["total"].as_f64() > Some(0.07), "{rate}");
    }
}

#[test]
fn a_vote_account_that_is_neither_file_nor_address_is_named() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = std::fs::read(vectors().join("epochs.json")).expect("the vectors are there");
    let file: Value = serde_json::from_slice(&file).expect("the vectors are JSON");
    let mut flags = flags(
        directory.path(),
        &genesis(directory.path()),
        &file["genesis"]["validators"][0],
    );
    let place = flags
        .iter()
        .position(|flag| flag == "--vote-account")
        .expect("it is given");
    flags[place + 1] = "no-such-file.json".to_owned();
    let ended = run(&std::iter::once("validator".to_owned()).chain(flags).collect::<Vec<_>>());
    assert!(
        !ended.status.success() && ended.stderr.contains("no-such-file.json"),
        "{}",
        ended.stderr
    );
}
