//! A halted localnet says so, and the commands that it names bring it back.

use crate::support::{Localnet, run, until};
use serde_json::{Value, json};

fn start(dir: &tempfile::TempDir) -> Localnet {
    let mut localnet = Localnet::start(dir.path(), &["--fast", "--faults"]);
    localnet.wait_until_ready();
    localnet
}

fn diagnosis(localnet: &Localnet) -> Value {
    localnet.ask_json(&["status", "--json", "--measure", "1"])[0]["cluster"].take()
}

#[test]
fn status_wait_and_monitor_report_the_same_halt() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut localnet = start(&dir);
    localnet.ask(&["kill", "0"]);
    let status = localnet.ask(&["status", "--measure", "1"]);
    let waited = run(&localnet.arguments(&["--wait", "1"]));
    let monitor = run(&localnet.beside(&["monitor"])).stdout;
    assert!(!waited.status.success(), "{}", waited.stdout);
    for text in [status, waited.stderr, monitor] {
        let words = [
            "the cluster is halted since slot",
            "stake offline: node-0 is down",
            "restart 0",
        ];
        assert!(
            words.iter().all(|words| text.contains(words)) && !text.contains(" ok "),
            "{text}"
        );
    }
    assert_eq!(diagnosis(&localnet)["fix"][0], json!("sundog localnet restart 0"));
    localnet.ask(&["restart", "0"]);
    until("the cluster is healthy", || diagnosis(&localnet)["state"] == "healthy");
    localnet.down();
}

#[test]
fn status_does_not_connect_to_a_node_that_is_known_to_be_down() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut localnet = start(&dir);
    localnet.ask(&["kill", "2"]);

    // This port never responds, like a closed one under WSL's mirrored networking.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let mut cluster = localnet.cluster();
    cluster["nodes"][2]["rpc"] = json!(format!("http://{}", silent.local_addr().expect("it is bound")));
    std::fs::write(dir.path().join("cluster.json"), cluster.to_string()).expect("it is ours");

    assert_eq!(
        localnet.ask_json(&["status", "--json", "--measure", "1"])[2]["health"],
        "down"
    );
    silent.set_nonblocking(true).expect("a socket");
    assert!(silent.accept().is_err(), "status connected to it");
    localnet.down();
}

#[test]
fn a_hard_fork_ends_an_even_split_between_duplicate_blocks() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut localnet = start(&dir);
    let ordered = run(&localnet.arguments(&["equivocate", "0", "--to", "1,2"]));
    assert!(
        ordered.status.success() && ordered.stderr.contains("can halt the cluster permanently"),
        "{}",
        ordered.stderr
    );
    until("the cluster halts", || diagnosis(&localnet)["state"] == "halted");
    localnet.ask(&["heal"]);
    assert!(
        localnet
            .ask(&["restart", "--hard-fork"])
            .contains("all nodes are rooting blocks again")
    );
    localnet.down();
}

#[test]
fn restarting_the_diverged_half_of_the_stake_ends_the_halt() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut localnet = start(&dir);
    localnet.ask(&["diverge", "0"]);
    until("a node sees the mismatch", || {
        diagnosis(&localnet)["causes"][0]["cause"] == "bank_hash_mismatch"
    });
    localnet.ask(&["heal"]);
    localnet.ask(&["restart", "0"]);
    let tip = localnet.slot(1, "processed");
    until("a new block is confirmed", || {
        (0..3).all(|node| localnet.slot(node, "confirmed") > tip)
    });
    localnet.down();
}
