//! A machine that cannot hash as fast as its chain asks.

use crate::support::{Localnet, run, until};

#[test]
fn too_many_hashes_cause_a_warning_and_longer_slots_that_still_replay() {
    let directory = tempfile::tempdir().expect("a directory");
    // No core makes 6.4 million hashes in 50 ms.
    let flags = [
        "--validators",
        "1",
        "--slot-ms",
        "50",
        "--hashes-per-tick",
        "100000",
        "--record",
    ];
    let mut localnet = Localnet::start(directory.path(), &flags);
    localnet.wait_until_ready();

    let log = localnet.log(0).join("\n");
    assert!(
        log.contains("this chain asks for 128.0 million hashes a second, and this machine manages"),
        "{log}"
    );
    until("status names the hashes", || {
        let status = run(&localnet.beside(&["status"])).stdout;
        status.contains("slow slots: node-0 needs") && status.contains("for the hashes of a 50 ms slot")
    });

    localnet.down();
    let recording = localnet.ledger(0).join("recordings/1.inputs").display().to_string();
    let replayed = run(&["replay".to_owned(), recording]);
    assert!(replayed.status.success(), "{}", replayed.stderr);
}
