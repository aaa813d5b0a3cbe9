//! `sundog scenario`: the library in both worlds, and what a failure leaves behind.

use crate::support::{Ended, integer, run};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;

/// A third of the library. These are short, and their times leave room for a busy machine.
const ON_PROCESSES: [&str; 2] = [
    "rpc-node-behind sent-twice websocket-dropped-in-fork 2021-01-12-shred-storm 2022-01-21-duplicate-transactions \
     2022-03-28-rpc-nodes-fork-off 2022-06-01-failed-nonce losing-duplicate 2024-02-06-block-that-cannot-run \
     2026-01-16-broken-proofs 2026-01-16-forged-votes 2026-09-09-restart overloaded-leader",
    "corrupt-ledger full-disk slow-disk tower-deleted wrong-clocks gossip-flood forwarding no_voting oc_bad_signatures \
     foreign-genesis restart_node future_tower_master_slave restarts-in-a-partition two_unbalanced_stakes",
];

fn scenario(line: &str, paths: &[&std::path::Path]) -> Ended {
    let words = ["scenario"].into_iter().chain(line.split(' ')).map(str::to_owned);
    run(&words
        .chain(paths.iter().map(|path| path.display().to_string()))
        .collect::<Vec<_>>())
}

fn passes(line: &str) {
    let ended = scenario(line, &[]);
    assert!(
        ended.status.success() && ended.stdout.starts_with("ok "),
        "{}{}",
        ended.stdout,
        ended.stderr
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_app_and_outage_scenarios_pass_on_processes() {
    passes(&format!("run --on localnet {}", ON_PROCESSES[0]));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_fault_and_agave_scenarios_pass_on_processes() {
    passes(&format!("run --on localnet {}", ON_PROCESSES[1]));
}

fn library() -> Vec<Value> {
    serde_json::from_str(&scenario("list --json", &[]).stdout).expect("JSON")
}

#[test]
fn every_scenario_has_a_mutant_that_fits_the_code() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mutants: toml::Table = include_str!("../../mutants/mutants.toml").parse().expect("TOML");
    let mut guarded = Vec::new();
    for (name, mutant) in &mutants {
        let further_edits = mutant.get("also").and_then(toml::Value::as_array).into_iter().flatten();
        for edit in further_edits.chain([mutant]) {
            let code = std::fs::read_to_string(root.join(edit["file"].as_str().expect("a path"))).expect(name);
            let matches = code.matches(edit["old"].as_str().expect("code")).count();
            assert_eq!(matches, 1, "mend `old` of {name} in mutants.toml");
        }
        for key in ["search", "finds"] {
            let flags = mutant.get(key).and_then(toml::Value::as_str);
            assert!(
                flags.is_none_or(|flags| flags.contains("--seeds 0..")),
                "{name} depends on a known seed"
            );
        }
        if let Some(plan) = mutant.get("plan").and_then(toml::Value::as_str) {
            assert!(
                root.join(format!("tests/fixtures/plans/{plan}.toml")).exists(),
                "{name}"
            );
        }
        guarded.extend(
            mutant
                .get("breaks")
                .and_then(toml::Value::as_array)
                .into_iter()
                .flatten()
                .map(toml::Value::as_str),
        );
    }

    let listed = library();
    guarded.sort_unstable();
    assert_eq!(
        guarded,
        listed.iter().map(|one| one["name"].as_str()).collect::<Vec<_>>()
    );
}

#[test]
fn every_scenario_has_a_lesson_for_apps() {
    let listed = library();
    assert!(listed.iter().all(|one| {
        one["about"]
            .as_str()
            .is_some_and(|about| about.contains("\n\nLesson for apps: "))
    }));
}

#[test]
fn a_third_of_the_scenarios_run_on_processes() {
    let listed = library();
    assert!(ON_PROCESSES.join(" ").split(' ').count() * 3 >= listed.len());
}

#[test]
fn a_broken_rule_gives_exit_code_1_one_line_reports_and_a_page_in_both_worlds() {
    let dir = tempfile::tempdir().expect("a directory");
    let (file, reports) = (dir.path().join("my case.toml"), dir.path().join("reports"));
    let steps = "[[step]]\ndo = 'send rent'\nexpect = 'rpc p99 < 20 s'\n[[step]]\ndo = 'kill 0'\nexpect = 'a new block is finalized within 8 slots'";
    std::fs::write(&file, format!("\u{feff}{}", steps.replace('\n', "\r\n"))).expect("it is written");
    for (on, of_rpc) in [("sim", "unchecked"), ("localnet", "held")] {
        let reports = reports.join(on);
        let ended = scenario(&format!("run --on {on} --report"), &[&reports, &file]);
        assert_eq!(ended.status.code(), Some(1), "{}", ended.stderr);
        assert!(
            ended
                .stderr
                .lines()
                .last()
                .is_some_and(|line| line.contains("breaks `a new block is finalized within 8 slots`: node-")),
            "{}",
            ended.stderr
        );
        let read = |name| std::fs::read_to_string(reports.join(name)).expect(name);
        let report = &serde_json::from_str::<Value>(&read("report.json")).expect("JSON")[0];
        assert_eq!(
            [
                &report["on"],
                &report["rules"][0]["verdict"],
                &report["rules"][1]["verdict"]
            ],
            [on, of_rpc, "broken"]
        );
        assert!(read("junit.xml").contains("failures=\"1\"") && read("my case.html").contains("<script"));
    }
}

#[test]
fn one_run_tells_its_story_and_a_group_names_its_titles() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("story.toml");
    let text = r#"title = "A bad \u001b leader"
about = "Its blocks are invalid.\n\nLesson for apps: Skipped slots are normal."
cluster.stakes = [1000, 400]
step = [{ do = "spoil 1", expect = "node-0 reports dead_slot" }]"#;
    std::fs::write(&file, text).expect("it is written");
    let story = scenario("run", &[&file]).stdout;
    let parts = [
        "A bad leader\n\nIts blocks are invalid.\n\nslot ",
        "spoil 1 transaction: node-1 signs invalid blocks",
        "node-0 marked slot ",
        "passed: node-0 reports dead_slot",
        "\nLesson for apps: Skipped slots are normal.\n\nok ",
    ];
    let offsets = parts.map(|part| story.find(part));
    assert!(offsets[0] == Some(0) && offsets.is_sorted(), "{story}");

    let group = scenario("run sent-twice", &[&file]).stdout;
    assert!(
        group.contains("\n        The same transaction is sent twice\n") && !group.contains("Lesson"),
        "{group}"
    );
}

#[test]
fn the_library_is_listed_by_group() {
    let list = scenario("list", &[]).stdout;
    let mut groups: Vec<&str> = list
        .lines()
        .filter(|line| !line.starts_with(' '))
        .filter_map(|name| name.split('/').next())
        .collect();
    groups.dedup();
    assert_eq!(groups, ["apps", "outages", "faults", "halts", "agave"]);
}

#[test]
fn a_halt_exits_1_unless_the_file_allows_it_and_is_never_ok() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("halt.toml");
    for (allowed, code) in [(false, 1), (true, 0)] {
        std::fs::write(
            &file,
            format!("step = [{{ do = 'kill 0' }}]\nrules.allow-halt = {allowed}"),
        )
        .expect("written");
        let ended = scenario("run", &[&file]);
        let output = format!("{}{}", ended.stdout, ended.stderr);
        assert_eq!(ended.status.code(), Some(code), "{output}");
        assert!(
            output.contains("the cluster halted") && !output.contains("\nok "),
            "{output}"
        );
    }
}

#[test]
fn the_replay_of_a_simulated_run_explains_each_transaction_that_it_lists() {
    let dir = tempfile::tempdir().expect("a directory");
    let ended = scenario("run sent-twice --report", &[dir.path()]);
    let page = std::fs::read_to_string(dir.path().join("sent-twice.html")).expect(&ended.stderr);
    let packed = page
        .split("type=\"text/plain\">")
        .nth(1)
        .and_then(|rest| rest.split('<').next());
    let packed = BASE64_STANDARD.decode(packed.expect("a recording")).expect("base64");
    let recording: Value = serde_json::from_reader(flate2::read::GzDecoder::new(&packed[..])).expect("JSON");
    let notes = recording["batch"]["notes"].as_array().expect("notes");
    let listed: Vec<&str> = notes
        .iter()
        .filter_map(|note| note["what"]["block"]["last"].as_str())
        .collect();
    assert_eq!(listed.len(), 2);
    for signature in listed {
        let trace = recording["answers"][format!("trace/{signature}")]
            .as_str()
            .expect("a trace");
        for part in ["received it over RPC", "executed it in slot", r#""fate":"confirmed""#] {
            assert!(trace.contains(part), "{trace}");
        }
    }
}

#[test]
fn a_comparison_covers_the_faults_and_the_same_period_under_both_protocols() {
    let ended = scenario("run faults/power-cuts block-left-behind --compare --json", &[]);
    let rows: Vec<Value> = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    let [tower, alpenglow, left_behind] = &rows[..] else {
        panic!("three runs: {}", ended.stdout)
    };
    assert_eq!(tower["period_ms"], alpenglow["period_ms"]);
    for row in [tower, alpenglow] {
        let last_block = row["blocks"]
            .as_array()
            .and_then(|blocks| blocks.last()?[0].as_u64())
            .expect("a block");
        assert!(last_block + 200 > integer(&row["period_ms"]), "{row}");
        assert!(
            integer(&row["skipped_slots"]) > 0 && row["recovery_ms"].is_u64() && row["undecided_blocks"] == 0,
            "{row}"
        );
    }
    assert!(
        left_behind["rolled_back_blocks"].as_u64() > Some(0) && left_behind["undecided_blocks"] == 0,
        "{left_behind}"
    );
}
