//! A node refuses a chain with a feature gate that it does not implement.

use crate::support::{
    standalone::{Hosts, validator},
    until,
};
use solana_account::Account;
use solana_sdk_ids::feature;
use sundog_runtime::rules::newer_gates;
use sundog_storage::files;

const GATE: &str = "loaderv3_programdata_size_floor";

/// One validator whose genesis has the gate's account, as a later release of Agave would write it.
fn with_gate(activated: Option<u64>) -> Hosts {
    let hosts = Hosts::with(1, &["--alpenglow", "--slots-per-epoch=32"]);
    let gate = newer_gates().iter().find(|gate| gate.name == GATE).unwrap();
    let mut data = bincode::serialize(&activated).unwrap();
    data.resize(9, 0);

    let mut genesis = files::read_genesis(&hosts.file("genesis.bin")).unwrap();
    genesis
        .accounts
        .insert(gate.id, Account::new_with_data(1_000_000_000, data, &feature::ID));
    files::write_whole(&hosts.file("genesis.bin"), &genesis.encode()).unwrap();
    hosts
}

#[test]
fn a_genesis_with_an_unimplemented_gate_is_refused_by_name() {
    let hosts = with_gate(Some(0));
    let flags = "--identity identity.json --vote-account vote.json --genesis ../genesis.bin --ledger ledger";
    let ended = validator(&[])
        .args(flags.split(' '))
        .current_dir(hosts.file("0"))
        .output()
        .unwrap();

    let stderr = String::from_utf8(ended.stderr).unwrap();
    assert!(
        !ended.status.success() && stderr.contains(&format!("{GATE} (a program's data account")),
        "{stderr}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_stops_at_the_epoch_in_which_its_cluster_activates_an_unimplemented_gate() {
    let hosts = with_gate(None);
    let mut node = hosts.start(0, &mut validator(&[]), "");
    until("the node stops", || node.process.try_wait().unwrap().is_some());

    let stderr = node.read("stderr");
    assert!(!node.process.wait().unwrap().success());
    assert!(
        stderr.contains(&format!("the cluster activates the feature gate {GATE}")),
        "{stderr}"
    );
}
