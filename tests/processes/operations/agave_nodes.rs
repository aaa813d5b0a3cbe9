//! What a localnet says of an Agave node that does not start. A small script stands in for Agave.

use crate::support::{Localnet, until};
use std::{fs, os::unix::fs::PermissionsExt as _};

/// Writes what Agave logs where the system does not allow enough open files, and fails like it.
const REFUSED: &str = "#!/bin/sh
[ \"$1\" = --version ] && exec echo agave-validator 4.4.0
while [ \"$1\" != --log ]; do shift; done
echo 'ERROR unable to increase the nofile limit to 1000000 from 1024; setrlimit() error: -1' >> \"$2\"
exit 1
";

#[test]
fn an_agave_node_that_cannot_start_is_reported_and_the_others_keep_running() {
    let directory = tempfile::tempdir().expect("a directory");
    let script = directory.path().join("agave-validator");
    fs::write(&script, REFUSED).expect("written");
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).expect("it may be run");
    let agave = script.to_str().expect("UTF-8");
    let mut localnet = Localnet::start(&directory.path().join("net"), &["--fast", "--agave", agave]);
    let said = localnet.wait_for_line("node-2 exited unexpectedly");
    assert!(
        said.contains("1,000,000 open files") && said.contains("prlimit"),
        "{said}"
    );
    until("the other two root blocks", || {
        (0..2).all(|node| localnet.try_slot(node, "finalized") > Some(5))
    });
    let status = localnet.ask_json(&["status", "--json"]);
    assert_eq!(status[2]["health"], "down", "{status}");
    localnet.down();
}
