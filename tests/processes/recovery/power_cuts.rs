//! A localnet resumes from what a power cut can leave: ledgers and towers that each end at a different moment.
//!
//! A save is a copy of running nodes, so mixing saves gives such a directory without root privileges.

use crate::support::{Localnet, until};
use serde_json::json;
use std::{fs, path::Path};
use sundog_storage::{ledger_files::dirty, tower_file::TowerFile};
use sundog_types::Pubkey;

const LAMPORTS: u64 = 7_000_000_000;

fn resumes_with_its_payment(flags: &[&str]) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), flags);
    localnet.wait_until_ready();
    let key = Pubkey::new_from_array([66; 32]).to_string();
    let is_paid = |localnet: &Localnet, node| {
        let balance = localnet.call(node, "getBalance", &json!([key, {"commitment": "confirmed"}]));
        balance.is_some_and(|balance| balance["value"] == LAMPORTS)
    };
    let advance = |localnet: &Localnet, commitment| {
        let tip = localnet.slot(0, "processed");
        until("the chain advances", || {
            (0..3).all(|node| localnet.slot(node, commitment) > tip + 4)
        });
    };

    advance(&localnet, "confirmed");
    localnet.ask(&["save", "early"]);
    let signature = localnet
        .call(0, "requestAirdrop", &json!([key, LAMPORTS]))
        .expect("a signature");
    until("it is confirmed", || is_paid(&localnet, 0));
    advance(&localnet, "confirmed");
    localnet.ask(&["save", "late"]);
    advance(&localnet, "confirmed");
    let ledgers = [0, 1, 2].map(|node| localnet.ledger(node));
    localnet.ask(&["kill", "2"]);
    localnet.down();
    assert!(
        !ledgers.iter().any(|ledger| dirty::is_marked(ledger)),
        "a clean stop also flushes a killed node"
    );

    // Node 0's tower is behind its ledger, node 1's names blocks that nobody has, and node 2's is empty.
    let saved = |name: &str, node: usize| directory.path().join(format!("saved-states/{name}/node-{node}"));
    let tower = |ledger: &Path| TowerFile::in_directory(ledger).expect("a directory").remove(0).1;
    let read = |ledger: &Path| fs::read(tower(ledger)).expect("a tower");
    let cut = [
        ("late", read(&saved("early", 0))),
        ("early", read(&ledgers[1])),
        ("early", Vec::new()),
    ];
    for (node, (name, bytes)) in cut.into_iter().enumerate() {
        fs::remove_dir_all(&ledgers[node]).expect("removed");
        fs::rename(saved(name, node), &ledgers[node]).expect("moved");
        fs::write(tower(&ledgers[node]), bytes).expect("written");
    }
    fs::remove_file(ledgers[2].join("version")).expect("node 2 needs a full copy");

    let mut localnet = Localnet::start(directory.path(), &[]);
    localnet.wait_until_ready();
    advance(&localnet, "finalized");
    for (node, ledger) in ledgers.iter().enumerate() {
        let transaction = localnet.call(node, "getTransaction", &json!([signature, {"commitment": "finalized"}]));
        assert!(
            is_paid(&localnet, node) && transaction.is_some_and(|found| !found.is_null()),
            "node {node}"
        );
        assert_eq!(ledger.join("aside-1").exists(), node == 2);
    }
    localnet.down();
}

#[test]
fn tower_bft_resumes_after_a_power_cut() {
    resumes_with_its_payment(&["--slot-ms", "50"]);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn alpenglow_and_instant_slots_resume_after_a_power_cut() {
    resumes_with_its_payment(&["--fast", "--alpenglow"]);
    resumes_with_its_payment(&["--fast", "--instant"]);
}
