//! A localnet keeps finalizing while its disk answers no flush.

use crate::support::{Localnet, until};
use std::{fs, process::Command};

#[test]
fn a_localnet_finalizes_on_a_stalled_disk_and_logs_the_stall() {
    let directory = tempfile::tempdir().expect("a directory");
    let shim = directory.path().join("stall.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/processes/recovery/stalled_disk.c");
    let built = Command::new("cc")
        .args(["-shared", "-fPIC", source, "-o"])
        .arg(&shim)
        .status();
    assert!(built.expect("there is a C compiler").success());
    let marker = directory.path().join("stalled");
    let environment = [("LD_PRELOAD", shim.as_path()), ("STALL_FILE", marker.as_path())];
    let mut localnet = Localnet::start_with(&directory.path().join("net"), &["--fast"], &environment);
    localnet.wait_until_ready();

    fs::write(&marker, "").expect("a file");
    let warned = |node| {
        localnet
            .log(node)
            .iter()
            .any(|line| line.contains("a power failure now would lose"))
    };
    until("every node notices the stall", || (0..3).all(warned));
    let tip = localnet.slot(0, "processed");
    until("blocks made during the stall are finalized", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > tip)
    });

    fs::remove_file(&marker).expect("it is there");
    localnet.down();
}
