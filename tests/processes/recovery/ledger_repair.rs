//! `sundog ledger` on the directory of a stopped node, sound and damaged.

use crate::support::{Localnet, integer, run, until};
use serde_json::Value;
use sundog_storage::store::FjallStore;
use sundog_types::{
    Pubkey, Slot,
    store::{Batch, Space, Store as _},
};

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn ledger_damage_is_found_and_repaired_and_the_node_resumes() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--slot-ms", "50", "--stakes", "900,100"]);
    localnet.wait_until_ready();
    let path = localnet.ledger(1);
    let ledger = |verb: &str, more: &[&str]| {
        let words = [&["ledger", verb, path.to_str().expect("UTF-8"), "--json"], more].concat();
        let ended = run(&words.into_iter().map(str::to_owned).collect::<Vec<_>>());
        (
            ended.status.success(),
            serde_json::Deserializer::from_str(&ended.stdout)
                .into_iter()
                .collect::<Result<Vec<Value>, _>>()
                .expect("JSON"),
        )
    };
    let damage = |change: &dyn Fn(&mut Batch)| {
        let mut batch = Batch::default();
        change(&mut batch);
        FjallStore::open(&path)
            .expect("it is stopped")
            .commit(&batch, true)
            .expect("room");
    };
    let runs_a_while = || {
        let from = localnet.slot(0, "finalized");
        until("it finalizes", || localnet.slot(1, "finalized") > from + 40);
        assert_eq!(ledger("repair", &[]), (false, Vec::new()), "it is in use");
        localnet.ask(&["stop", "1"]);
        assert!(ledger("verify", &[]).0);
    };
    runs_a_while();
    let (report, blocks) = (ledger("repair", &[]).1.remove(0), ledger("list", &["--from", "1"]).1);
    let rooted: Vec<&Value> = blocks.iter().filter(|block| block["state"] == "rooted").collect();
    assert!(
        report.get("repair") == Some(&Value::Null) && report["blocks"] == rooted.len(),
        "{report}"
    );
    assert_eq!(report["accounts"], ledger("accounts", &[]).1.len());
    assert_eq!(
        ledger("accounts", &["--owner", "Vote111111111111111111111111111111111111111"])
            .1
            .len(),
        2
    );
    let listed = rooted
        .iter()
        .find(|block| integer(&block["transactions"]) > 0)
        .expect("votes have landed");
    let (slot, block) = (
        listed["slot"].as_u64().expect("a slot"),
        ledger("block", &[&listed["slot"].to_string()]).1.remove(0),
    );
    assert!(
        block["bank_hash"] == listed["bank_hash"] && block["transactions"][0]["is_vote"] == true,
        "{block}"
    );

    damage(&|batch| sundog_ledger::put_transactions(batch, Slot::new(slot), &[]));
    let (is_sound, found) = ledger("verify", &[]);
    assert!(!is_sound && found[0]["damaged_slot"] == slot, "{found:?}");
    assert!(ledger("repair", &[]).0 && ledger("list", &[]).1[0]["slot"].as_u64() > Some(slot));
    localnet.ask(&["restart", "1"]);
    runs_a_while();

    damage(&|batch| batch.delete(Space::Accounts, Pubkey::default().to_bytes().to_vec()));
    assert!(!ledger("verify", &[]).0 && ledger("repair", &[]).0 && path.join("aside-2").is_dir());
    localnet.ask(&["restart", "1"]);
    runs_a_while();
    localnet.down();
}
