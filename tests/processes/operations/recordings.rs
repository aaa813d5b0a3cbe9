//! `sundog replay` opens the recordings of every release, and those of this build.

use crate::support::{Ended, integer, run, start, until};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
};
use sundog_storage::files::read_genesis;

/// What `--list` shows besides the inputs that a replay counts.
const SURROUNDINGS: [&str; 8] = [
    "start",
    "faults",
    "diversion",
    "pause",
    "clock",
    "entrypoints",
    "timing",
    "full",
];

/// A recording in `tests/fixtures/released/`.
struct Fixture {
    commit: String,
    file: PathBuf,
    /// The result of its replay by the build that made it.
    replayed: Value,
}

fn fixtures() -> Vec<Fixture> {
    let mut fixtures = Vec::new();
    for release in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/released")).expect("a folder") {
        let release = release.expect("an entry");
        for name in ["recording", "recording-alpenglow"] {
            let file = release.path().join(format!("{name}.bin"));
            if !file.exists() {
                continue;
            }
            let data: Value = serde_json::from_slice(&fs::read(release.path().join("data.json")).unwrap()).unwrap();
            let commit = release.file_name().into_string().expect("a commit");
            fixtures.push(Fixture {
                commit,
                file,
                replayed: data[name].clone(),
            });
        }
    }
    assert!(fixtures.len() >= 12, "only {} recordings were found", fixtures.len());
    fixtures
}

fn replay(path: &Path, flags: &[&str]) -> Ended {
    let words = [&["replay", path.to_str().expect("UTF-8")], flags].concat();
    run(&Vec::from_iter(words.into_iter().map(str::to_owned)))
}

fn json_of(ended: &Ended) -> Value {
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

fn extract(recording: &Path, directory: &Path) -> Ended {
    replay(recording, &["--json", "--extract", directory.to_str().expect("UTF-8")])
}

#[test]
fn every_input_of_every_release_is_listed() {
    for Fixture { commit, file, replayed } in fixtures() {
        let ended = replay(&file, &["--list", "--json"]);
        assert!(ended.status.success(), "{}", ended.stderr);

        let lines: Vec<Value> = ended
            .stdout
            .lines()
            .map(|line| serde_json::from_str(line).expect(line))
            .collect();
        assert!(
            lines[0]["details"].as_str().expect("text").contains(&commit),
            "{}",
            lines[0]
        );
        let inputs = lines
            .iter()
            .filter(|line| !SURROUNDINGS.iter().any(|kind| line["kind"] == *kind));
        assert_eq!(replayed["inputs"], inputs.count(), "{}", file.display());

        // The table has two lines of headings.
        assert_eq!(replay(&file, &["--list"]).stdout.lines().count(), lines.len() + 2);
    }
}

#[test]
fn the_starting_ledger_of_every_release_is_extracted() {
    for Fixture { file, .. } in fixtures() {
        let directory = tempfile::tempdir().expect("a directory");
        // Each of these nodes started from genesis.
        assert_eq!(json_of(&extract(&file, directory.path())), json!({"root": null}));
        read_genesis(&directory.path().join("genesis.bin")).expect("a genesis");

        let again = extract(&file, directory.path());
        assert!(
            !again.status.success() && again.stderr.contains("is not empty"),
            "{}",
            again.stderr
        );
    }
}

#[test]
fn a_recording_of_another_build_replays_exactly_or_names_that_build() {
    let mut differences = 0;
    for Fixture { commit, file, replayed } in fixtures() {
        let ended = replay(&file, &["--json"]);
        let played = &json_of(&ended)[0];
        if ended.status.success() {
            for (key, value) in replayed.as_object().expect("by name") {
                assert_eq!(played[key], *value, "{key} of {}", file.display());
            }
            continue;
        }

        differences += 1;
        let said = &ended.stderr;
        assert_eq!(
            (ended.status.code(), &played["ending"]),
            (Some(2), &json!("differs")),
            "{said}"
        );
        assert!(
            said.contains(&format!("in slot {}.", integer(&played["clock_slot"]))),
            "{said}"
        );
        assert!(
            said.contains(&format!("--rev {commit} ")) && !said.contains("report"),
            "{said}"
        );
    }
    assert!(
        differences > 0,
        "the node has changed its decisions since the oldest recordings"
    );
}

#[test]
fn a_difference_is_an_error_only_in_a_recording_of_this_build() {
    let oldest = fixtures()
        .into_iter()
        .find(|fixture| fixture.commit == "d02fcc5")
        .expect("a fixture");
    let recording = fs::read(oldest.file).expect("a file");
    let records = recording.strip_prefix(b"sundog inputs 2\n").expect("a header");

    let directory = tempfile::tempdir().expect("a directory");
    let replay_as = |build: &str| {
        let file = directory.path().join("1.inputs");
        fs::write(
            &file,
            [format!("sundog inputs 9\n{build}\n").as_bytes(), records].concat(),
        )
        .expect("it is written");
        replay(&file, &[])
    };

    let version = run(&["--version".to_owned()]).stdout;
    let ours = replay_as(version.trim().strip_prefix("sundog ").expect("a version"));
    assert!(
        ours.status.code() == Some(1) && ours.stderr.contains("this build made"),
        "{}",
        ours.stderr
    );

    let theirs = replay_as("0.0.1");
    assert!(
        theirs.status.code() == Some(2) && theirs.stderr.contains("by Sundog 0.0.1,"),
        "{}",
        theirs.stderr
    );
}

#[test]
fn a_resumed_node_records_its_build_and_a_ledger_that_verifies() {
    let directory = tempfile::tempdir().expect("a directory");
    let net = directory.path().join("net");
    for _ in 0..2 {
        let mut localnet = start(&net, &["--validators", "1", "--record"]);
        // The root is written every 16 blocks. A stop writes it too, but not while the next root is being computed.
        until("a root is on disk", || localnet.slot(0, "finalized") > 20);
        localnet.down();
    }
    let recording = net.join("node-0/ledger/recordings/2.inputs");

    let played = &json_of(&replay(&recording, &["--json"]))[0];
    let version = run(&["--version".to_owned()]).stdout;
    assert_eq!(
        played["build"],
        version.trim().strip_prefix("sundog ").expect("a version")
    );
    assert_eq!(played["ending"], "end");

    let ledger = directory.path().join("extracted");
    assert!(extract(&net, &ledger).stderr.contains("there are 2 recordings"));
    let root = integer(&json_of(&extract(&recording, &ledger))["root"]);
    let verified = run(&["ledger", "verify", "--json", ledger.to_str().expect("UTF-8")].map(str::to_owned));
    assert!(root > 0 && verified.status.success(), "{}", verified.stderr);
    assert_eq!(json_of(&verified)["root"], root);
}
