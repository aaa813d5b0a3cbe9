use super::{resume::Resumed, *};
use crate::{
    directory,
    flags::environment::Environment,
    genesis::plan::{Plan, tests::parsed},
};
use std::fs;
use sundog_console::Layout;

/// A localnet's directory with nothing but its plan.
struct Directory(tempfile::TempDir);

impl Directory {
    fn started_with(line: &str) -> Self {
        let directory = Self(tempfile::tempdir().expect("a directory"));
        directory.start(line);
        directory
    }

    fn layout(&self) -> Layout {
        Layout::new(self.0.path())
    }

    /// Returns the start's flags with the kept ones.
    fn complete(&self, line: &str) -> anyhow::Result<(StartArgs, Resumed)> {
        let mut args = args(line);
        args.dir = Some(self.0.path().into());
        let resumed = resume::complete(&mut args)?;

        let kept = directory::kept_plan(&self.layout()).filter(|_| !args.reset);
        self.store(&Plan {
            untried: false,
            ..Plan::of(&args, kept.as_ref()).expect(line)
        });
        Ok((args, resumed))
    }

    fn start(&self, line: &str) -> StartArgs {
        self.complete(line).expect(line).0
    }

    fn refusal(&self, line: &str) -> String {
        self.complete(line).err().expect("the start is refused").to_string()
    }

    fn store(&self, plan: &Plan) {
        fs::write(self.layout().plan(), serde_json::to_vec(plan).expect("JSON")).expect("written");
    }

    fn notices(&self, line: &str) -> String {
        self.complete(line).expect(line).1.notices(false).join("\n")
    }
}

fn args(line: &str) -> StartArgs {
    parsed(&Vec::from_iter(line.split_whitespace())).expect(line)
}

const KEPT: [&str; 7] = [
    "--tpu-rules agave",
    "--shared-machine false",
    "--fork http://127.0.0.1:9",
    "--conditions outage",
    "--faults",
    "--fanout 2",
    "--limit-ledger-size 9",
];
const NAMED: [&str; 5] = [
    "--rpc-port 21300",
    "--websocket-port 21400",
    "--tpu-quic-port 21500",
    "--bind-address 0.0.0.0",
    "--record 9",
];

#[test]
fn a_flag_is_kept_until_it_is_forgotten_or_the_ledger_is_reset() {
    for line in KEPT {
        let forget = format!("--forget {}", line[2..].split(' ').next().expect("a flag"));
        for end in [&forget, "--reset"] {
            let directory = Directory::started_with(line);
            for _ in 0..2 {
                assert!(
                    directory.notices("").starts_with(&format!("resuming with {line};")),
                    "{line}"
                );
            }
            assert_eq!(
                [line, end, ""].map(|line| directory.notices(line)),
                ["", "", ""],
                "{line}, then {end}"
            );
        }
        let both = Environment::default().complete(args(&format!("{line} {forget}")));
        assert!(
            both.is_err_and(|why| why.to_string().contains("pass only one")),
            "{line}"
        );
    }
}

#[test]
fn a_new_value_replaces_only_its_own_flag() {
    let directory = Directory::started_with(&KEPT.join(" "));
    for line in ["--conditions calm", ""] {
        let run = directory.start(line);
        assert_eq!((run.conditions.as_deref(), run.faults), (Some("calm"), true));
        assert_eq!(run.fork.fork.as_deref(), Some("http://127.0.0.1:9"));
        assert!(directory.complete(line).unwrap().1.notices(true).is_empty());
    }
}

#[test]
fn a_flag_for_one_run_is_named_by_the_next_start() {
    for line in NAMED {
        let directory = Directory::started_with(line);
        assert_eq!(directory.notices(line), "");
        assert!(
            directory.notices("").contains(&format!("resuming without {line}:")),
            "{line}"
        );
        assert_eq!(directory.notices(""), "");
    }
}

#[test]
fn a_url_that_may_hold_a_key_is_not_stored_and_a_resume_needs_it_again() {
    let urls = "http://127.0.0.1:9/?api-key=secret http://127.0.0.1:9/v2/secret http://secret@127.0.0.1:9 \
        http://:secret@127.0.0.1:9 http://127.0.0.1:9#secret https://secret.rpc.invalid secret";
    for url in urls.split(' ') {
        let directory = Directory::started_with(&format!("--fork {url}"));
        assert!(
            !fs::read_to_string(directory.layout().plan())
                .expect("a plan")
                .contains("secret"),
            "{url}"
        );
        assert!(directory.refusal("").contains("pass --fork again"), "{url}");
        for line in [&format!("--fork {url}"), "--forget fork", ""] {
            assert_eq!(directory.notices(line), "");
        }
    }
}

#[test]
fn a_source_without_a_key_is_stored() {
    for (given, stored) in [
        ("d", "devnet"),
        ("cache", "cache"),
        ("[::1]:9", "http://[::1]:9"),
        ("source:8899", "http://source:8899"),
    ] {
        assert_eq!(
            Directory::started_with(&format!("--fork {given}"))
                .start("")
                .fork
                .fork
                .as_deref(),
            Some(stored)
        );
    }
}

#[test]
fn files_are_kept_and_a_resume_without_one_is_refused() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let line = format!(
        "--fork 127.0.0.1:9 --fork-cache {0} --conditions {0}",
        file.path().display()
    );
    let directory = Directory::started_with(&line);
    for line in ["", "--fork http://127.0.0.1:10"] {
        let run = directory.start(line);
        assert_eq!(run.fork.fork_cache.as_deref(), Some(file.path()));
        assert_eq!(run.conditions.as_deref(), file.path().to_str());
    }
    assert!(
        !Directory::started_with(&line)
            .notices("--forget fork-cache")
            .contains("--fork-cache")
    );

    drop(file);
    assert!(directory.refusal("").contains("--forget fork-cache"));
    assert!(directory.refusal("--forget fork-cache").contains("--forget conditions"));
    assert_eq!(
        directory.start("--forget fork-cache --forget conditions").conditions,
        None
    );
}

#[test]
fn a_fork_of_an_earlier_release_is_recognized_by_its_cache() {
    let directory = Directory::started_with("");
    fs::write(directory.0.path().join("fork-0a1b2c3d.jsonl"), "").expect("written");
    assert_eq!(directory.notices(""), "", "a cache outlives --reset");
    directory.store(&Plan {
        remembered: None,
        ..directory::kept_plan(&directory.layout()).expect("a plan")
    });
    assert!(directory.refusal("").contains("pass --fork again"));
}

#[test]
fn the_flags_that_an_earlier_release_stored_are_kept() {
    let stored = serde_json::json!({
        "conditions": "outage",
        "faults": true,
        "last_run": {"--tpu-rules": "agave", "--shred-receiver-address": "127.0.0.1:7 127.0.0.1:8", "--rpc-port": "9000"},
    });
    let directory = Directory::started_with("");
    directory.store(&Plan {
        remembered: Some(serde_json::from_value(stored).unwrap()),
        ..directory::kept_plan(&directory.layout()).unwrap()
    });

    let said = directory.notices("");
    for part in [
        "without --rpc-port 9000",
        "--conditions outage",
        "--faults",
        "--tpu-rules agave",
        "127.0.0.1:7,127.0.0.1:8",
    ] {
        assert!(said.contains(part), "{part}: {said}");
    }
}
