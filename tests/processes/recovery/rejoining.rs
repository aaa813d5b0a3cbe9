//! Nodes that were down for longer than their peers keep blocks.

use crate::support::{Localnet, Validator, integer, until};
use serde_json::json;
use std::path::Path;

const ABSENT: usize = 1;

/// A localnet whose small validator has voted, was killed, and cannot get its next block any more.
fn left_behind(directory: &Path, flags: &[&str]) -> Localnet {
    let cluster = [
        "--stakes",
        "900,100",
        "--slot-ms",
        "50",
        "--slots-per-epoch",
        "128",
        "--ledger-slots",
        "512",
    ];
    let mut localnet = Localnet::start(directory, &[&cluster, flags].concat());
    localnet.wait_until_ready();
    until("it has a root", || localnet.slot(ABSENT, "finalized") > 0);
    localnet.ask(&["kill", "1"]);

    let missed = localnet.slot(0, "processed") + 40;
    for slot in (missed..).step_by(64) {
        until("the other node goes on", || localnet.slot(0, "finalized") > slot);
        if integer(&localnet.call(0, "minimumLedgerSlot", &json!([])).expect("it responds")) > missed {
            break;
        }
    }
    localnet
}

/// A node that had lost its tower file would find its earlier votes on the chain, and refuse to vote.
fn votes_again(localnet: &Localnet) {
    let now = localnet.slot(0, "confirmed");
    let filter =
        json!([{"commitment": "confirmed", "votePubkey": localnet.cluster()["nodes"][ABSENT]["vote_account"]}]);
    until("its votes land again", || {
        let accounts = localnet.call(0, "getVoteAccounts", &filter).expect("it responds");
        assert!(accounts["current"][1].is_null(), "the filter has no effect: {filter}");
        accounts["current"][0]["lastVote"].as_u64() > Some(now)
    });
    assert!(
        localnet.ledger(ABSENT).join("aside-1").is_dir(),
        "the old ledger is kept"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_localnet_resumes_with_a_stranded_node_and_brings_it_back() {
    let directory = tempfile::tempdir().expect("a directory");
    left_behind(directory.path(), &[]).down();

    let mut localnet = Localnet::start(directory.path(), &[]);
    localnet.wait_until_ready();
    votes_again(&localnet);
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_restarted_node_rejoins_under_alpenglow() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = left_behind(directory.path(), &["--alpenglow"]);
    localnet.ask(&["restart", "1"]);
    votes_again(&localnet);
    localnet.down();
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_standalone_validator_rejoins_without_a_checkpoint() {
    let directory = tempfile::tempdir().expect("a directory");
    let localnet = left_behind(directory.path(), &[]);
    let validator = Validator::of(&localnet, (ABSENT, &[]));
    votes_again(&localnet);
    assert!(
        validator
            .log()
            .iter()
            .any(|line| line.contains("restarting to fetch a recent state"))
    );
}
