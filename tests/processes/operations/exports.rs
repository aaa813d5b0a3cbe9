//! Exports of a chain whose slot numbers are reused.

use crate::support::{Localnet, run, until};
use serde_json::json;

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_export_fails_unless_the_destination_gets_the_requested_blocks() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = ["--cheatcodes", "--validators", "1", "--alpenglow", "--slot-ms", "50"];
    let mut localnet = Localnet::start(&directory.path().join("net"), &flags);
    localnet.wait_until_ready();
    let export = |name: &str, last: u64| {
        let destination = directory.path().join(name).display().to_string();
        let ended = run(&localnet.beside(&["export", &destination, "--to-slot", &last.to_string()]));
        if ended.status.success() {
            Ok(())
        } else {
            Err(ended.stderr)
        }
    };
    let fails = |name, last, why: &str| {
        let stderr = export(name, last).expect_err(why);
        assert!(stderr.contains(why), "{stderr}");
    };

    let traveled = localnet.slot(0, "processed") + 300;
    localnet
        .call(0, "surfnet_timeTravel", &json!([{"absoluteSlot": traveled}]))
        .expect("it travels");
    assert_eq!(export("old", traveled), Ok(()));
    assert_eq!(export("old", traveled), Ok(()), "a complete export can be repeated");

    localnet.call(0, "surfnet_resetNetwork", &json!([])).expect("it resets");
    until("the chain reuses the exported slot", || {
        localnet.slot(0, "finalized") > traveled
    });
    fails("old", traveled, "a different chain");
    fails("old", traveled + 2, "a different chain");
    fails("new", 1, "the node's oldest block");
    assert_eq!(export("new", traveled), Ok(()));
    assert_eq!(export("new", traveled + 2), Ok(()));
    fails("new", 1, "the destination starts at");
    localnet.down();
}
