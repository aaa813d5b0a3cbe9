//! The faults of single nodes as commands, and the replay of what a localnet has recorded.

use crate::support::{Localnet, run, until};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{self, Message};

fn start(dir: &tempfile::TempDir, flags: &[&str]) -> Localnet {
    let mut localnet = Localnet::start(dir.path(), flags);
    localnet.wait_until_ready();
    localnet
}

#[test]
fn without_faults_a_localnet_refuses_them_and_its_nodes_record_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut localnet = start(&dir, &["--fast", "--validators", "1"]);
    for line in
        "equivocate 0,skip 0,withhold 0,flood,skew 0 -5,slow-disk 0,slow-cpu 0,full-disk 0,corrupt 0,lag 0,lose 0 tower"
            .split(',')
    {
        let ended = run(&localnet.arguments(&line.split(' ').collect::<Vec<_>>()));
        assert!(
            !ended.status.success() && ended.stderr.contains("--faults"),
            "{line}: {}",
            ended.stderr
        );
    }
    localnet.down();
    assert!(
        run(&["replay".to_owned(), dir.path().display().to_string()])
            .stderr
            .contains("--record")
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn faults_are_shown_and_end_and_their_recording_replays_to_the_same_state() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut localnet = start(&dir, &["--fast", "--faults", "--record"]);
    let ask = |line: &str| localnet.ask(&line.split(' ').collect::<Vec<_>>());
    let (mut socket, _) = tungstenite::connect(localnet.cluster()["nodes"][1]["websocket"].as_str().expect("a URL"))
        .expect("it connects");
    let _ = [
        "hang-up 1 --for 1h",
        "skew 1 -2s",
        "equivocate 2 --for 20 slots",
        "flood --rate 100 --for 1s",
    ]
    .map(ask);
    assert!(matches!(socket.read(), Ok(Message::Close(Some(frame))) if frame.reason.contains("hang-up")));
    until("two faults end by themselves", || {
        localnet.cluster()["timers"]
            .as_array()
            .is_some_and(|timers| timers.len() == 1)
    });
    let status = ask("status --measure 1");
    assert!(
        status.contains("node-1 has a clock that is off by -2000 ms") && status.contains("`hang-up 1` ends in"),
        "{status}"
    );
    assert!(!status.contains("floods"), "{status}");
    let _ = ["stop 2", "corrupt 2", "heal", "restart 2"].map(ask);
    assert_eq!(
        (&localnet.cluster()["network"], &localnet.cluster()["timers"]),
        (&Value::Null, &Value::Null)
    );
    let slot = localnet.slot(0, "processed");
    until("all go on", || {
        (0..3).all(|node| localnet.slot(node, "finalized") > slot)
    });
    ask("kill 1");
    localnet.down();

    let replay = |path: &std::path::Path| run(&["replay".to_owned(), "--json".to_owned(), path.display().to_string()]);
    let ended = replay(dir.path());
    let played: Vec<Value> = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    assert_eq!(
        played.iter().map(|one| &one["ending"]).collect::<Vec<_>>(),
        [&json!("end"); 4],
        "{}",
        ended.stderr
    );
    for (node, played) in [(0, &played[0]), (2, &played[3])] {
        let last = localnet
            .log(node)
            .into_iter()
            .rfind(|line| line.contains("block complete"))
            .expect("a block");
        assert!(
            last.ends_with(played["bank_hash"].as_str().expect("a hash")) && played["root"].as_u64() > Some(slot),
            "{last} {played}"
        );
    }
    // A recording that is cut off plays as far as it goes, and one that is damaged is never taken for the same.
    let (file, copy) = (played[0]["file"].as_str().expect("a path"), dir.path().join("copy"));
    let mut bytes = std::fs::read(file).expect("it is there");
    let late = bytes.len() * 9 / 10;
    std::fs::write(&copy, &bytes[..late]).expect("it is written");
    assert!(replay(&copy).status.success());
    bytes[late..].fill(0xff);
    std::fs::write(&copy, bytes).expect("it is written");
    assert_eq!(replay(&copy).status.code(), Some(1));
}
