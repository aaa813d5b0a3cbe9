//! A validator starts from the snapshot archives that lie where Agave would look.

use crate::support::{
    standalone::{Hosts, validator},
    until,
};
use serde_json::json;
use solana_keypair::Keypair;
use std::{
    fs,
    path::{Path, PathBuf},
};
use sundog_client::Client;
use sundog_os::kernel::process::Signal;
use sundog_storage::{files, snapshots::Name, store::FjallStore};

/// A chain of one validator, which has stopped, and two of its archives, the older first.
fn chain_with_archives() -> (Hosts, [PathBuf; 2]) {
    let hosts = Hosts::with(1, &["--alpenglow"]);
    let mut node = hosts.start(0, &mut validator(&[]), "--snapshot-interval-slots 10");
    let directory = hosts.file("0/ledger/snapshots");
    let mut kept = Vec::new();
    until("it has taken two snapshots", || {
        let newest = Name::all_in(&directory).last().map(ToString::to_string);
        if let Some(name) = newest.filter(|name| !kept.contains(&hosts.file(name))) {
            fs::hard_link(directory.join(&name), hosts.file(&name)).unwrap();
            kept.push(hosts.file(&name));
        }
        kept.len() == 2
    });
    assert!(node.end(Signal::TERM).success());
    (hosts, kept.try_into().unwrap())
}

fn slot_of(archive: &Path) -> u64 {
    Name::parse(archive.file_name().unwrap().to_str().unwrap())
        .unwrap()
        .slot
}

/// Makes host 1 an RPC node, and puts a file into a directory of its ledger under an archive's name.
fn give(hosts: &Hosts, directory: &str, archive: &Path) -> PathBuf {
    let directory = hosts.file("1/ledger").join(directory);
    fs::create_dir_all(&directory).unwrap();
    for key in ["identity.json", "vote.json"] {
        let _ = files::write_keypair(&hosts.file("1").join(key), &Keypair::new(), false);
    }
    let given = directory.join(archive.file_name().unwrap());
    fs::copy(archive, &given).unwrap();
    given
}

fn root_at_start(hosts: &Hosts) -> u64 {
    let _ = fs::remove_file(hosts.file("1/addresses.json"));
    let node = hosts.start(1, &mut validator(&[]), "");
    Client::new(&format!("http://{}", node.bound().rpc))
        .request("getSlot", &json!([]))
        .unwrap()
}

fn refusal(hosts: &Hosts, genesis: &Path) -> String {
    let mut command = validator(&[]);
    command
        .args([
            "--identity",
            "identity.json",
            "--ledger",
            "ledger",
            "--stop-with-stdin",
            "--genesis",
        ])
        .arg(genesis);
    let output = command.current_dir(hosts.file("1")).output().unwrap();
    assert!(!output.status.success() && !FjallStore::is_at(&hosts.file("1/ledger")));
    String::from_utf8(output.stderr).unwrap()
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_starts_from_the_newest_archive_and_never_from_genesis_beside_one() {
    let (hosts, [older, newer]) = chain_with_archives();
    for directory in ["", "remote", "snapshots"] {
        let _ = fs::remove_dir_all(hosts.file("1/ledger"));
        give(&hosts, directory, &older);
        assert_eq!(root_at_start(&hosts), slot_of(&older), "{directory}");
    }

    // An existing ledger is moved aside once, and both archives stay.
    let given = [give(&hosts, "", &older), give(&hosts, "", &newer)];
    assert_eq!([root_at_start(&hosts), root_at_start(&hosts)], [slot_of(&newer); 2]);
    assert!(hosts.file("1/ledger/aside-1").exists() && !hosts.file("1/ledger/aside-2").exists());
    assert!(given.iter().all(|archive| archive.exists()));

    // The archive that a node once started from does not win over the node's own newer one.
    fs::remove_dir_all(hosts.file("1/ledger")).unwrap();
    let kept = [give(&hosts, "", &older), give(&hosts, "snapshots", &newer)];
    assert_eq!(root_at_start(&hosts), slot_of(&newer));
    assert!(kept.iter().all(|archive| archive.exists()));

    fs::remove_dir_all(hosts.file("1/ledger")).unwrap();
    let (given, genesis) = (give(&hosts, "", &newer), hosts.file("genesis.bin"));
    let mut other = files::read_genesis(&genesis).unwrap();
    other.creation_time += 1;
    fs::write(hosts.file("other.bin"), other.encode()).unwrap();
    assert!(refusal(&hosts, &hosts.file("other.bin")).contains("another genesis"));

    fs::write(&given, &fs::read(&newer).unwrap()[..2_000]).unwrap();
    assert!(refusal(&hosts, &genesis).contains("cannot start from ledger/snapshot-"));

    let name = given.file_name().unwrap().to_str().unwrap();
    let [other_format, incremental] = [
        name.replace("zst", "lz4"),
        name.replace("snapshot", "incremental-snapshot-1"),
    ];
    fs::rename(&given, given.with_file_name(&other_format)).unwrap();
    assert!(refusal(&hosts, &genesis).contains("only .tar.zst"));
    fs::rename(given.with_file_name(other_format), given.with_file_name(incremental)).unwrap();
    assert!(refusal(&hosts, &genesis).contains("the full snapshot of slot 1"));
}
