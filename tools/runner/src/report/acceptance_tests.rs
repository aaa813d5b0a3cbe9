//! Accepted findings, from the file to the merged report.

use super::{
    Report, Run,
    acceptance::{accept_all, apply_accepted, note_fixed},
    accepted::{AcceptArgs, Accepted, Entry},
    cause::Cause,
    checks::{Check, State},
    coverage::Site,
    findings::{
        Finding,
        Verdict::{self, FalseFailure, PaidTwice, TruthfulError},
    },
    junit,
    merge::merge,
    source_location::{SourceLocation, caller_names},
};
use crate::line::Line;
use std::{fs, path::Path};
use sundog_terminal::invocation::parse;

const PAY: &str =
    "exports.pay = async (bill) => {\n  if (bill) {\n    await send(bill);\n  }\n  await send(bill);\n};\n";
const TIP: &str = "tips.js: tip";
const REFUND: &str = "async function refund(\n  bill: Bill,\n): Promise<void> {\n  await send(bill);\n}\n";

fn site(line: usize) -> Site {
    Site {
        line: format!("pay.js:{line}"),
        method: "sendTransaction".to_owned(),
    }
}

fn place() -> SourceLocation {
    SourceLocation::within(&site(3), PAY)
}

fn finding(verdict: Verdict, fault: &str) -> Finding {
    let lines = [
        Line::Result("landed".into()),
        Line::Other("told     504".into()),
        Line::Fix("poll".into()),
    ];
    Finding {
        verdict,
        is_note: false,
        is_client_weakness: false,
        has_advice: false,
        quotes_product: false,
        site: site(3),
        cause: Cause::new("pays", lines.into_iter().chain([Line::Repeat("sundog test".into())])),
        faults: [fault.to_owned()].into(),
        callers: [].into(),
        likely_sites: [].into(),
    }
}

/// A finished search with these runs, all at one site.
fn report(runs: &[(&str, Option<Verdict>, State)]) -> Report {
    sundog_terminal::mute();
    let mut report = Report {
        is_finished: true,
        ..Report::new("sundog test".to_owned(), None)
    };
    for (fault, verdict, state) in runs.iter().cloned() {
        let bug = verdict.filter(|verdict| verdict.fails(false) && state == State::Settled);
        if let Some(bug) = bug {
            report.findings.add(finding(bug, fault));
        }
        let verdict = verdict.map(|verdict| (verdict, site(3).line));
        let check = Check {
            fault: fault.to_owned(),
            place: place(),
            callers: [TIP.to_owned()].into(),
            verdict,
            is_finding: bug.is_some(),
            is_denied: false,
            state,
        };
        let cause = vec![format!("repeat   sundog test --inject {fault}")];
        let failure = bug.map(|bug| bug.name().to_owned());
        report.add(Run {
            name: format!("{fault} at {}", site(3)),
            failure,
            check: Some(check),
            cause,
            ..Run::default()
        });
    }
    report
}

fn failing(fault: &str, verdict: Verdict) -> Report {
    report(&[(fault, Some(verdict), State::Settled)])
}

fn load(path: &Path) -> anyhow::Result<Accepted> {
    Accepted::load(&AcceptArgs {
        accept: true,
        accepted: Some(path.to_owned()),
    })
}

#[test]
fn a_place_survives_moved_lines_and_tells_equal_lines_apart() {
    let moved = format!("// New.\n{REFUND}{}", PAY.replace("  ", "\t"));
    assert_eq!(
        (place().function.as_str(), place().code.as_str()),
        ("pay", "await send(bill);")
    );
    assert_eq!(SourceLocation::within(&site(9), &moved), place());
    assert_eq!(SourceLocation::within(&site(5), &moved).function, "refund");
    assert_eq!(
        SourceLocation::within(&site(11), &moved),
        SourceLocation {
            twins_before: 1,
            ..place()
        }
    );

    let python = "class Till(Base):\n    async def sell(self):\n# Why.\n        with lock(self):\n            send()\n";
    assert_eq!(SourceLocation::within(&site(5), python).function, "sell");
    assert_ne!(
        SourceLocation::within(&site(1), ""),
        SourceLocation::within(&site(2), "")
    );
}

#[test]
fn the_end_of_a_long_call_keeps_its_place_when_another_call_with_that_end_is_added() {
    for (call, code) in [
        (
            "await rpc.NAME(tx, {\n    encoding,\n  }).send();",
            "await rpc.sendTransaction(tx, { … }).send();",
        ),
        (
            "await rpc\n    .NAME(tx, {\n      encoding,\n    })\n    .send();",
            ".sendTransaction(tx, { … .send();",
        ),
        (
            "await rpc.NAME(tx)\n    // Why.\n    .send();",
            "await rpc.sendTransaction(tx) … .send();",
        ),
    ] {
        let last_of = |methods: &[&str]| {
            let calls: String = methods
                .iter()
                .map(|method| format!("  {}\n", call.replace("NAME", method)))
                .collect();
            SourceLocation::within(
                &site(1 + calls.lines().count()),
                &format!("async function pay() {{\n{calls}}}\n"),
            )
        };
        let alone = last_of(&["sendTransaction"]);
        assert_eq!((alone.function.as_str(), alone.code.as_str()), ("pay", code));
        assert_eq!(last_of(&["simulateTransaction", "sendTransaction"]), alone);
        assert_eq!(
            last_of(&["sendTransaction", "sendTransaction"]),
            SourceLocation {
                twins_before: 1,
                ..alone
            }
        );
    }
}

#[test]
fn accept_writes_only_confirmed_findings_and_leaves_every_lead_open() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("new/accepted.toml");
    let mut report = report(&[
        ("gateway-timeout", Some(FalseFailure), State::Settled),
        ("lost-response", Some(FalseFailure), State::Settled),
        ("slow", Some(FalseFailure), State::Likely),
        ("delay", Some(PaidTwice), State::Lead),
        ("drop", Some(TruthfulError), State::Settled),
    ]);
    accept_all(&mut report, &mut load(&path).expect("empty")).expect("written");
    assert!(!report.has_failures() && report.findings.counts() == (0, 0));
    assert!(report.unsettled_leads().is_some_and(|why| why.starts_with("2 runs")));

    let entry = r#"
[[finding]]
verdict = "false-failure"
faults = ["gateway-timeout", "lost-response"]
file = "pay.js"
function = "pay"
code = "await send(bill);"
method = "sendTransaction"
callers = ["tips.js: tip"]
reason = ""
"#;
    let text = fs::read_to_string(&path).expect("written");
    assert!(
        text.starts_with('#') && text.ends_with(entry) && text.matches("[[").count() == 1,
        "{text}"
    );
}

#[test]
fn accept_fails_in_junit_and_in_a_merge_if_the_plan_was_not_finished() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("accepted.toml");
    let shard = |runs_left| {
        let mut shard = Report {
            shard: "1/1".parse().ok(),
            runs_left,
            ..failing("drop", FalseFailure)
        };
        shard.coverage.at(&site(3)).note_planned("hang");
        shard
    };

    let mut report = shard(Some(4));
    assert_eq!(report.coverage_shortfall(), None);
    accept_all(&mut report, &mut load(&file).expect("empty")).expect("written");
    assert!(junit::render(&report).contains("--accept is incomplete"));

    let [reports, file] = [directory.path(), &file].map(|path| path.to_str().expect("UTF-8"));
    // A report without the count is judged by its coverage.
    for (runs_left, why) in [(Some(4), "4 runs left"), (None, "1 run left")] {
        shard(runs_left).write(directory.path()).expect("written");
        let refused = merge(&parse([reports, "--accept", "--accepted", file]).expect("valid"));
        assert!(refused.is_err_and(|error| error.to_string().contains(why)));
        merge(&parse([reports, "--accepted", file]).expect("valid")).expect("only --accept needs the whole plan");
    }
}

#[test]
fn reasons_and_comments_survive_however_the_file_was_saved() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("accepted.toml");
    accept_all(&mut failing("drop", FalseFailure), &mut load(&path).expect("empty")).expect("written");
    let text = fs::read_to_string(&path)
        .expect("written")
        .replace("reason = \"\"\n", "reason = \"café\" # Ask Kim.");

    let crlf = text.replace('\n', "\r\n");
    let marked = format!("\u{feff}{crlf}");
    let utf16: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (saved, kept) in [(text.as_bytes(), &text), (marked.as_bytes(), &crlf), (&utf16, &crlf)] {
        // The file changes while the search runs.
        let mut accepted = load(&path).expect("valid");
        fs::write(&path, saved).expect("saved");
        accept_all(&mut failing("drop", FalseFailure), &mut accepted).expect("nothing new");
        assert_eq!(fs::read(&path).expect("a file"), saved);

        accept_all(&mut failing("drop", PaidTwice), &mut accepted).expect("written");
        assert!(fs::read_to_string(&path).expect("UTF-8").starts_with(kept));
        let reasons: Vec<_> = load(&path)
            .expect("valid")
            .entries
            .into_iter()
            .map(|entry| entry.reason)
            .collect();
        assert_eq!(reasons, ["café", ""]);
    }

    let windows_1252 = b"# Ask Ren\xE9.\n";
    fs::write(&path, windows_1252).expect("saved");
    let refused = accept_all(&mut failing("drop", PaidTwice), &mut load(&path).expect("valid"));
    assert!(refused.is_err_and(|error| format!("{error:#}").contains("save it as UTF-8")));
    assert_eq!(fs::read(&path).expect("a file"), windows_1252);
}

#[test]
fn an_invalid_file_is_reported_and_never_overwritten() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("accepted.toml");
    let missing = Accepted::load(&AcceptArgs {
        accept: false,
        accepted: Some(path.clone()),
    });
    assert!(missing.is_err_and(|error| error.to_string().contains("does not exist")));

    let mut accepted = load(&path).expect("empty");
    accept_all(&mut failing("drop", FalseFailure), &mut accepted).expect("written");
    let good = fs::read_to_string(&path).expect("written");
    for (bad, why) in [
        (format!("<<<<<<< HEAD\n{good}"), "line 1"),
        (good.replace("reason =", "reson ="), "unknown field `reson`"),
        (good.replace("false-failure", "wrong"), "paid-twice"),
        (good.replace("drop", "dorp"), "unknown fault `dorp`"),
        (format!("{good}#{}", " ".repeat((1 << 20) - good.len() - 1)), "is full"),
    ] {
        fs::write(&path, &bad).expect("saved");
        let error = format!(
            "{:#}",
            accept_all(&mut failing("delay", PaidTwice), &mut accepted).expect_err(why)
        );
        assert!(error.contains("accepted.toml") && error.contains(why), "{error}");
        assert!(fs::read_to_string(&path).expect("a file") == bad);
    }
}

#[test]
fn an_entry_covers_only_its_own_verdict_fault_and_place() {
    let accepted = Accepted {
        entries: vec![Entry::new(FalseFailure, "drop", place())],
        ..Accepted::default()
    };
    let fails = |mut report: Report| {
        apply_accepted(&mut report, &accepted);
        (report.has_failures(), report.findings.counts().0)
    };
    assert_eq!(fails(failing("drop", FalseFailure)), (false, 0));
    assert_eq!(fails(failing("drop", PaidTwice)), (true, 1));
    assert_eq!(
        fails(report(&["drop", "delay"].map(|fault| (
            fault,
            Some(FalseFailure),
            State::Settled
        )))),
        (true, 1)
    );

    let mut twin = failing("drop", FalseFailure);
    twin.runs[0].check.as_mut().expect("a check").place.twins_before = 1;
    assert_eq!(fails(twin), (true, 1));
    let mut denied = failing("drop", FalseFailure);
    denied.runs[0].check.as_mut().expect("a check").is_denied = true;
    assert_eq!(fails(denied), (true, 0));
}

fn through(caller: &str, fault: &str) -> Report {
    let mut report = failing(fault, PaidTwice);
    report.runs[0].check.as_mut().expect("a check").callers = [caller.to_owned()].into();
    report
}

#[test]
fn a_new_entry_covers_only_its_callers_and_an_old_one_covers_all() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut accepted = load(&directory.path().join("accepted.toml")).expect("empty");
    let payout = "payouts.js: payout";
    accept_all(&mut through(TIP, "drop"), &mut accepted).expect("written");
    accept_all(&mut through(payout, "delay"), &mut accepted).expect("written");
    let fails = |accepted: &Accepted| {
        [(TIP, "drop"), (TIP, "delay"), (payout, "drop"), (payout, "delay")].map(|(caller, fault)| {
            let mut report = through(caller, fault);
            apply_accepted(&mut report, accepted);
            report.has_failures()
        })
    };
    assert_eq!(fails(&accepted), [false, true, true, false]);

    accepted.entries.iter_mut().for_each(|entry| entry.callers.clear());
    assert_eq!(fails(&accepted), [false; 4]);
}

#[test]
fn a_caller_is_named_by_its_function_and_its_entry_is_reported_once_it_is_gone() {
    let directory = tempfile::tempdir().expect("a directory");
    let [pay, caller] = ["pay.js", "refund.js"].map(|name| directory.path().join(name).display().to_string());
    fs::write(&pay, PAY)
        .and_then(|()| fs::write(&caller, REFUND))
        .expect("saved");
    let mut entry = Entry::new(PaidTwice, "drop", SourceLocation { file: pay, ..place() });
    entry.callers = caller_names([format!("{caller}:4").as_str()]);
    assert_eq!(entry.callers, [format!("{caller}: refund")].into());

    let accepted = Accepted {
        entries: vec![entry],
        ..Accepted::default()
    };
    for (source, lines) in [(REFUND, 0), (PAY, 1)] {
        fs::write(&caller, source).expect("saved");
        let mut report = report(&[]);
        note_fixed(&mut report, &accepted, &[], true);
        assert_eq!(report.fixed.len(), lines);
    }
}

#[test]
fn an_unsettled_lead_passes_neither_the_search_nor_junit_nor_a_merge() {
    let open = report(&[("drop", None, State::Settled), ("delay", Some(PaidTwice), State::Lead)]);
    assert!(
        open.unsettled_leads()
            .is_some_and(|unsettled_leads| unsettled_leads.ends_with("sundog test --inject delay"))
    );
    assert!(junit::render(&open).contains(r#"errors="1" failures="0""#));
    let directory = tempfile::tempdir().expect("a directory");
    Report {
        shard: "1/1".parse().ok(),
        ..open
    }
    .write(directory.path())
    .expect("written");
    assert!(merge(&parse([directory.path().to_str().expect("UTF-8")]).expect("valid")).is_err());

    // A lead that only resembles an accepted finding is as open.
    let mut alike = report(&[
        ("drop", Some(PaidTwice), State::Settled),
        ("delay", Some(PaidTwice), State::Likely),
    ]);
    assert_eq!(alike.unsettled_leads(), None);
    apply_accepted(
        &mut alike,
        &Accepted {
            entries: vec![Entry::new(PaidTwice, "drop", place())],
            ..Accepted::default()
        },
    );
    assert!(alike.unsettled_leads().is_some());
}

#[test]
fn a_merge_accepts_the_findings_of_a_shard_that_does_not_mark_them() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut stored = serde_json::to_value(Report {
        shard: "1/1".parse().ok(),
        ..failing("drop", PaidTwice)
    })
    .expect("JSON");
    let check = stored["runs"][0]["check"].as_object_mut().expect("a check");
    check.retain(|name, _| !["callers", "is_finding"].contains(&name.as_str()));
    fs::write(directory.path().join("shard-1-of-1.json"), stored.to_string()).expect("saved");

    let [reports, file] =
        [directory.path().to_owned(), directory.path().join("a.toml")].map(|path| path.display().to_string());
    merge(&parse([reports.as_str(), "--accept", "--accepted", &file]).expect("valid")).expect("accepted");
    assert_eq!(
        load(Path::new(&file)).expect("valid").entries,
        [Entry::new(PaidTwice, "drop", place())]
    );
}

#[test]
fn a_lead_stays_in_view_when_the_finding_that_listed_it_is_accepted() {
    let mut report = report(&[
        ("drop", Some(FalseFailure), State::Settled),
        ("slow", Some(FalseFailure), State::Likely),
        ("delay", Some(PaidTwice), State::Settled),
    ]);
    let is_shown = |report: &Report| {
        report
            .conclusion()
            .iter()
            .any(|line| line.starts_with("not repeated: false"))
    };
    assert!(!is_shown(&report));
    apply_accepted(
        &mut report,
        &Accepted {
            entries: vec![Entry::new(FalseFailure, "drop", place())],
            ..Accepted::default()
        },
    );
    assert!(is_shown(&report));
}

#[test]
fn an_entry_is_fixed_only_if_all_its_runs_were_harmless_or_its_line_is_gone() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("pay.js");
    let place = SourceLocation {
        file: file.display().to_string(),
        ..place()
    };
    let accepted = Accepted {
        entries: vec![Entry::new(FalseFailure, "drop", place.clone())],
        ..Accepted::default()
    };
    let said = |verdicts: &[Option<Verdict>], untried: &[(String, SourceLocation)]| {
        let mut report = report(
            &verdicts
                .iter()
                .map(|verdict| ("drop", *verdict, State::Settled))
                .collect::<Vec<_>>(),
        );
        for check in report.runs.iter_mut().filter_map(|run| run.check.as_mut()) {
            check.place = place.clone();
        }
        note_fixed(&mut report, &accepted, untried, true);
        report
            .fixed
            .first()
            .and_then(|line| line.split(':').next().map(str::to_owned))
            .unwrap_or_default()
    };

    fs::write(&file, PAY).expect("saved");
    assert_eq!(said(&[None, Some(TruthfulError)], &[]), "fixed");
    assert_eq!(said(&[None], &[("drop".to_owned(), place.clone())]), "");
    for verdicts in [&[][..], &[None, Some(FalseFailure)], &[Some(PaidTwice)]] {
        assert_eq!(said(verdicts, &[]), "", "{verdicts:?}");
    }
    fs::write(&file, REFUND).expect("saved");
    assert_eq!(said(&[], &[]), "line gone");
    // A gRPC stream has no call site, and another shard may have tried it.
    assert!(
        !SourceLocation::of(&Site {
            line: "(unknown line)".to_owned(),
            ..site(0)
        })
        .is_gone()
    );

    fs::write(&file, PAY).expect("saved");
    let accepted = Accepted {
        entries: vec![Entry::new(FalseFailure, "mainnet-rent", place)],
        ..Accepted::default()
    };
    for passes_like_mainnet in [false, true] {
        let mut report = report(&[]);
        note_fixed(&mut report, &accepted, &[], passes_like_mainnet);
        assert_eq!(report.fixed.len(), usize::from(passes_like_mainnet));
    }
}

#[test]
fn a_merge_accepts_the_findings_of_all_shards_and_then_fails_only_for_new_ones() {
    let directory = tempfile::tempdir().expect("a directory");
    let reports = directory.path().display().to_string();
    let file = directory.path().join("accepted.toml");
    let passes = |second: Verdict, flags: &[&str]| {
        for (shard, report) in [
            ("1/2", failing("drop", FalseFailure)),
            ("2/2", failing("delay", second)),
        ] {
            Report {
                shard: shard.parse().ok(),
                ..report
            }
            .write(directory.path())
            .expect("written");
        }
        merge(&parse([&[reports.as_str()], flags].concat()).expect("valid")).is_ok()
    };
    let file = file.to_str().expect("UTF-8");
    assert!(!passes(FalseFailure, &[]));
    assert!(passes(FalseFailure, &["--accept", "--accepted", file]));
    assert!(passes(FalseFailure, &["--accepted", file]));
    assert!(!passes(PaidTwice, &["--accepted", file]));
}

#[test]
fn a_run_without_findings_refuses_either_flag() {
    let refusal = |accept, file: Option<&str>| {
        AcceptArgs {
            accept,
            accepted: file.map(Into::into),
        }
        .refuse()
        .err()
    };
    assert!(refusal(false, None).is_none());
    assert!(refusal(true, None).is_some_and(|error| error.to_string().ends_with("remove --accept")));
    assert!(refusal(false, Some("a.toml")).is_some_and(|error| error.to_string().ends_with("remove --accepted")));
}

#[test]
fn junit_has_one_case_for_each_fault_and_site_with_its_final_verdict() {
    let xml = junit::render(&report(&[
        ("drop", None, State::Settled),
        ("drop", Some(PaidTwice), State::Settled),
        ("drop", None, State::Settled),
        ("delay", Some(PaidTwice), State::Lead),
        ("delay", None, State::Settled),
        ("slow", Some(FalseFailure), State::Accepted("<later>".to_owned())),
        ("quota", None, State::Settled),
    ]));
    assert!(
        xml.contains(r#"tests="4" skipped="2" errors="0" failures="1""#),
        "{xml}"
    );
    let cases: Vec<_> = xml.split("<testcase").skip(1).collect();
    assert!(cases[0].contains(r#"<failure message="paid twice">"#));
    assert!(cases[1].contains(r#"<skipped message="not repeated: paid twice">"#));
    assert!(cases[2].contains(r#"<skipped message="accepted: false failure (&lt;later&gt;)">"#));
}

#[test]
fn a_stored_finding_has_its_fields_and_the_printed_lines_and_is_read_from_either() {
    let finding = finding(FalseFailure, "drop");
    let mut stored = serde_json::to_value(&finding).expect("JSON");
    let lines = [
        "test     pays",
        "result   landed",
        "told     504",
        "fix      poll",
        "repeat   sundog test",
    ];
    assert_eq!(
        (&stored["cause"], &stored["test"]),
        (&serde_json::json!(lines), &serde_json::json!("pays"))
    );
    for unread in ["nothing", "explanation"] {
        stored.as_object_mut().expect("an object").remove(unread);
        assert_eq!(
            serde_json::from_value::<Finding>(stored.clone()).expect("valid"),
            finding
        );
    }
}
