//! The output of the search for broken rules: exit codes and lines that a script or a person can continue from.

use crate::support::{Ended, program, run, until};
use serde_json::Value;
use std::process::{Command, Stdio};

fn chaos(arguments: &str) -> Ended {
    let line = ["sim", "--chaos"]
        .into_iter()
        .chain(arguments.split(' '))
        .map(str::to_owned);
    run(&line.collect::<Vec<_>>())
}

#[test]
fn flags_that_chaos_does_not_use_are_named() {
    let said = chaos("--slots 50 --seeds 0..1 --seed 1 --loss 0 --slots-per-epoch 64").stderr;
    for flag in ["--seed", "--loss", "--slots-per-epoch"] {
        assert!(said.contains(&format!("{flag} has no effect")), "{said}");
    }
}

#[test]
fn both_spellings_of_chaos_give_the_same_run() {
    let taught = run(&["sim", "--chaos", "--seed", "3", "--slots", "50"].map(str::to_owned)).stdout;
    assert!(taught.contains("(second instance of node-"), "{taught}");
    assert_eq!(taught, chaos("--seed 3 --slots 50").stdout);
}

#[test]
fn a_search_names_branches_only_when_asked() {
    let plain = chaos("--slots 50 --seeds 0..1").stdout;
    assert!(plain.starts_with("1 seed  ") && !plain.contains("tree_full"), "{plain}");
    assert!(chaos("--slots 50 --seeds 0..1 --coverage").stdout.contains("tree_full"));
}

#[test]
fn a_library_scenario_is_sent_to_the_command_that_runs_it() {
    let refused = run(&["sim", "--scenario", "half-and-half"].map(str::to_owned));
    assert_eq!(refused.status.code(), Some(2));
    assert!(
        refused.stderr.contains("sundog scenario run NAME`"),
        "{}",
        refused.stderr
    );
}

#[test]
fn a_signal_stops_a_search_with_its_totals_and_where_to_continue() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("progress.json");
    let mut search = Command::new(program());
    search
        .args("sim --chaos --nodes 3 --slots 50 --seeds 0..2000 --resume".split(' '))
        .arg(&file);
    let search = search
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let next = || serde_json::from_slice::<serde_json::Value>(&std::fs::read(&file).ok()?).ok()?["next"].as_u64();
    until("a round is saved", || next() > Some(0));
    assert!(
        Command::new("kill")
            .arg(search.id().to_string())
            .status()
            .expect("kill runs")
            .success()
    );

    let ended = search.wait_with_output().expect("it ends");
    let [stdout, stderr] = [&ended.stdout, &ended.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let next = next().expect("the file is whole");
    assert_eq!(ended.status.code(), Some(130), "{stderr}");
    assert!(stdout.starts_with(&format!("{next} seeds  ")), "{stdout}");
    assert!(
        stderr.contains(&format!("stopped before seed {next}; to continue")),
        "{stderr}"
    );
}

#[test]
fn a_search_that_breaks_no_rule_exits_with_0() {
    let held = chaos("--nodes 5 --seeds 0..3");
    assert_eq!(held.status.code(), Some(0), "{}", held.stderr);
    assert!(
        held.stdout.starts_with("3 seeds  ") && !held.stderr.contains("error: "),
        "{}{}",
        held.stdout,
        held.stderr
    );
}

#[test]
fn a_search_that_breaks_a_rule_exits_with_1_and_a_seed_that_reproduces_it() {
    // Nodes that skip a check break a rule.
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("shrunk.toml").display().to_string();
    let broken = chaos(&format!("--nodes 5 --seeds 0..100 --without lockout --out {file}"));
    assert_eq!(broken.status.code(), Some(1), "{}", broken.stdout);
    let told = broken
        .stderr
        .lines()
        .last()
        .and_then(|line| line.strip_prefix("error: seed "));
    let (seed, violation) = told
        .and_then(|told| told.split_once(": "))
        .expect("the last line names the seed");
    assert!(
        seed.parse::<u64>().is_ok_and(|seed| seed < 100) && !violation.is_empty(),
        "{}",
        broken.stderr
    );

    // The scenario that it was shrunk to breaks the same rule.
    let shrunk: sundog_scenario::Scenario = std::fs::read_to_string(&file)
        .expect("it is written")
        .parse()
        .expect("a scenario");
    assert!(shrunk.nodes() <= 3 && shrunk.steps.len() <= 5, "{shrunk}");
    assert!(
        run(&["scenario".to_owned(), "run".to_owned(), file])
            .stderr
            .contains("breaks `no broken lockout`")
    );

    // The seed alone reproduces it, also with `--json`; with the check in place nothing breaks.
    let again = chaos(&format!("--nodes 5 --seed {seed} --without lockout --json"));
    assert_eq!(again.status.code(), Some(1), "{}", again.stdout);
    assert!(
        again.stderr.ends_with(&format!("error: seed {seed}: {violation}\n")),
        "{}",
        again.stderr
    );
    let json: serde_json::Value = serde_json::from_str(&again.stdout).expect("it prints JSON");
    assert_eq!(json["seed"].to_string(), seed, "{json}");
    assert_eq!(chaos(&format!("--nodes 5 --seed {seed}")).status.code(), Some(0));
}

#[test]
fn a_search_keeps_failing_variations_as_files() {
    let dir = tempfile::tempdir().expect("a directory");

    // No seed plays a variation again, so those that fail are kept as files.
    let all = chaos(&format!(
        "--seeds 0..32 --without lockout --keep-going --shrink 0 --out {}",
        dir.path().join("first.toml").display()
    ));
    let kept = all.stderr.lines().find_map(|line| {
        line.strip_prefix("`sundog scenario run ")?
            .strip_suffix("` reproduces it")
    });
    let played = run(&["scenario", "run", kept.expect(&all.stderr)].map(str::to_owned));
    assert!(played.stderr.contains("breaks `no "), "{}", played.stderr);
}

#[test]
fn a_search_with_wrong_flags_exits_with_2() {
    for wrong in ["--seeds 9..3", "--without luck", "--whole --without lockout"] {
        let refused = chaos(wrong);
        assert_eq!(refused.status.code(), Some(2), "{wrong}: {}", refused.stdout);
    }
}

#[test]
fn a_halt_is_reported_as_one_and_fails_only_a_scenario_that_does_not_allow_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("halt.toml").display().to_string();
    let json = |flags: &str| serde_json::from_str::<serde_json::Value>(&chaos(flags).stdout).expect("JSON");
    // Every sixteenth seed forces a split, and about a quarter of those halt.
    let mut splits = (15..1_000).step_by(16);
    let halting = splits.find(|seed| json(&format!("--seed {seed} --json"))["standstill"] == "versions");
    let halting = halting.expect("a seed halts");
    let only_it = format!("--seeds {halting}..{}", halting + 1);

    let text = chaos(&format!("--seed {halting} --out {file}"));
    assert!(
        text.status.success() && text.stdout.contains("\nhalted, "),
        "{}",
        text.stdout
    );
    let seed = json(&format!("--seed {halting} --json"));
    assert!(
        seed["halted"] == true
            && seed.get("recovered_in") == Some(&serde_json::Value::Null)
            && seed["standstill"] == "versions",
        "{seed}"
    );
    let summary = chaos(&only_it).stdout;
    assert!(
        summary.contains("\n1 seed halted ") && summary.contains(" 1  a leader sent two blocks"),
        "{summary}"
    );
    assert_eq!(
        json(&format!("{only_it} --json"))["halted_by_cause"],
        serde_json::json!({"versions": 1})
    );
    let search = json(&format!("{only_it} --json"));
    assert!(
        search["late"] == 1 && search["slow"] == 0 && search["halted"] == 1,
        "{search}"
    );

    let play = || run(&["scenario", "run", &file].map(str::to_owned));
    let allowed = play();
    assert!(
        allowed.status.success() && allowed.stdout.contains("halted  "),
        "{}",
        allowed.stdout
    );
    let strict = std::fs::read_to_string(&file)
        .expect("it is written")
        .replace("allow-halt = true", "");
    std::fs::write(&file, strict).expect("it is writable");
    let failed = play();
    assert!(
        failed.status.code() == Some(1) && failed.stderr.contains("the cluster halted"),
        "{}",
        failed.stderr
    );
}

#[test]
fn an_alpenglow_halt_fails_only_a_scenario_that_does_not_allow_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("halt.toml").display().to_string();
    let halting = include_str!("../../../tools/scenario/library/halts/offline-tiebreaker.toml");
    std::fs::write(&file, halting).expect("it is writable");

    let play = || run(&["scenario", "run", &file].map(str::to_owned));
    let allowed = play();
    assert!(
        allowed.status.success() && allowed.stdout.contains("can break the tie"),
        "{}",
        allowed.stdout
    );

    let strict = std::fs::read_to_string(&file)
        .expect("it is written")
        .replace("allow-halt = true", "");
    std::fs::write(&file, strict).expect("it is writable");
    assert_eq!(play().status.code(), Some(1));
}

#[test]
fn a_search_that_is_continued_from_its_file_finds_what_one_run_finds() {
    let dir = tempfile::tempdir().expect("a directory");
    let [file, out] = ["progress.json", "first.toml"].map(|name| dir.path().join(name).display().to_string());
    let flags = format!("--slots 60 --without lockout --keep-going --shrink 0 --json --out {out}");
    let (one, part) = (
        chaos(&format!("{flags} --seeds 0..48")),
        format!("{flags} --resume {file} --seeds"),
    );
    let [begun, continued, again] = ["0..16", "0..48", "0..48"].map(|seeds| chaos(&format!("{part} {seeds}")));
    let broken = |stdout: &str| serde_json::from_str::<serde_json::Value>(stdout).expect(stdout)["broken"].as_u64();
    assert!(
        Some(0) < broken(&begun.stdout) && broken(&begun.stdout) < broken(&one.stdout),
        "{}",
        one.stdout
    );
    for later in [continued, again] {
        assert_eq!(
            (later.status.code(), &later.stdout),
            (Some(1), &one.stdout),
            "{}",
            later.stderr
        );
    }

    let wrong = [
        (format!("{part} 0..32"), "has already reached seed 48"),
        (
            format!("{part} 1..64"),
            "tracks the progress of `--slots 60 --without lockout --seeds 0..`",
        ),
        (format!("--resume {file} --seeds 0..64"), "not `--seeds 0..`"),
        (format!("--resume {out} --seeds 0..64"), "is not a search progress file"),
    ];
    for (flags, why) in wrong {
        let refused = chaos(&flags);
        assert!(
            refused.stderr.contains(why) && refused.stdout.is_empty(),
            "{flags}: {}",
            refused.stderr
        );
    }
}

#[test]
fn a_saved_plan_runs_under_other_network_seeds_and_fails_if_it_misses_its_mark() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("plan.toml").display().to_string();
    let stress = |flags: &str| {
        run(&Vec::from_iter(
            format!("sim stress {flags}").split(' ').map(str::to_owned),
        ))
    };
    let history = |flags: &str| {
        let report: Value = serde_json::from_str(&stress(&format!("--json {flags}")).stdout).expect("JSON");
        report["outcome"]["history"].clone()
    };

    let drawn = history(&format!("--alpenglow --seed 7 --out {file} --episodes"));
    assert_eq!(history(&format!("--plan {file} --seed 0")), drawn);
    assert_ne!(history(&format!("--plan {file} --seed 1")), drawn);
    assert!(stress(&format!("--out {file}")).stderr.contains("exists"));

    let wrong = [
        (
            "alpenglow = true\nmarks = ['ReserveTied']",
            "no seed reached all of the plan's marks",
        ),
        ("marks = ['Typo']", "unknown variant `Typo`"),
        ("slot_ms = 0", "slot_ms is 0, and must be from 10"),
    ];
    for (plan, why) in wrong {
        std::fs::write(&file, plan).expect("it is writable");
        let refused = stress(&format!("--plan {file} --seeds 0..1"));
        assert!(
            !refused.status.success() && refused.stderr.contains(why),
            "{}",
            refused.stderr
        );
    }
}

#[test]
fn the_search_with_all_faults_reports_what_it_reached_and_repeats_chosen_episodes() {
    let stress = |flags: &str| {
        run(&Vec::from_iter(
            format!("sim stress --all-faults {flags}").split(' ').map(str::to_owned),
        ))
    };
    let report: Value = serde_json::from_str(&stress("--alpenglow --seeds 24..25 --json").stdout).expect("JSON");
    assert_eq!(
        (&report["faults"]["dawdling leader"], &report["faults"]["stake change"]),
        (&1.into(), &0.into())
    );
    assert_eq!(
        (&report["paths"]["minority alone"], &report["paths"]["stranded"]),
        (&1.into(), &0.into())
    );

    let one: Value = serde_json::from_str(&stress("--alpenglow --seed 24 --json --episodes 1").stdout).expect("JSON");
    assert_eq!(one["plan"]["episodes"].as_array().map(Vec::len), Some(1));
    assert!(
        stress("--seed 24 --episodes 99")
            .stderr
            .contains("seed 24 has no episode 99")
    );
}
