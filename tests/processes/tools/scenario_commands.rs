//! Scenarios that run the user's command, or give settings to single nodes.

use crate::support::{Ended, run, until};
use std::{fs, path::Path};
use sundog_os::kernel::process;

/// The command of these tests. Its first argument chooses what it does.
const APP: &str = r#"
case $1 in
serve) trap 'echo bye; exit 0' TERM; sleep 600 & echo $! >"$2"; echo "listening <$SOLANA_RPC_URL>"; wait ;;
show) shift; printf '[%s]' "$@"; grep -c ledger-slots "$SUNDOG_CLUSTER" ;;
wallet) test -s "$ANCHOR_WALLET" ;;
fail) echo 'out of funds' >&2; exit 3 ;;
esac"#;
const CLUSTER: &str = "[cluster]\nnodes = 1\n[rules]\nprotocol = 'alpenglow'\n";

fn scenario(directory: &Path, text: &str, flags: &[&str], has_command: bool) -> Ended {
    let file = directory.join("app.toml");
    fs::write(&file, text).expect("it is written");
    let command: &[&str] = if has_command {
        &["--", "/bin/sh", "-c", APP, "app"]
    } else {
        &[]
    };
    let words = [&["scenario", "run", file.to_str().expect("UTF-8")], flags, command].concat();
    run(&Vec::from_iter(words.into_iter().map(str::to_owned)))
}

#[test]
fn steps_start_run_and_stop_the_command_and_its_output_is_reported_beside_them() {
    let directory = tempfile::tempdir().expect("a directory");
    let (pid_file, reports) = (directory.path().join("pid"), directory.path().join("reports"));
    let steps = format!(
        r#"
        [cluster.settings.node-0]
        ledger_slots = 512
        [[step]]
        do = "start server -- serve '{}'"
        expect = "server prints 'listening <http://127.0.0.1:'"
        [[step]]
        do = "run check -- show 'Two Words' $HOME * ;"
        expect = "check prints '[Two Words][$HOME][*][;]1'"
        [[step]]
        do = "run anchor -- wallet"
        expect = "anchor exits with 0"
        [[step]]
        do = "run broke -- fail"
        expect = "broke exits with 3"
        [[step]]
        when = "server is running"
        do = "stop server"
        expect = "server exits with 0""#,
        pid_file.display()
    );

    let ended = scenario(
        directory.path(),
        &format!("{CLUSTER}{steps}"),
        &["--report", reports.to_str().expect("UTF-8")],
        true,
    );
    assert!(ended.status.success(), "{}{}", ended.stdout, ended.stderr);
    let junit = fs::read_to_string(reports.join("junit.xml")).expect("a report");
    for line in ["server | bye", "broke | out of funds", "broke exited with status 3"] {
        assert!(
            ended.stdout.contains(line) && junit.contains(line),
            "{line}: {}",
            ended.stdout
        );
    }
    assert!(
        junit.contains("listening &lt;http") && junit.contains("no command fails"),
        "{junit}"
    );

    let child = fs::read_to_string(pid_file)
        .expect("the server wrote it")
        .trim()
        .parse()
        .expect("a process id");
    until("the server's child is gone", || !process::is_running(child));
}

#[test]
fn a_command_that_fails_breaks_the_run_with_its_last_line_and_the_others_are_ended() {
    let directory = tempfile::tempdir().expect("a directory");
    let pid_file = directory.path().join("pid");
    let steps = format!(
        "[[step]]\ndo = \"start server -- serve '{}'\"\nexpect = \"server prints 'listening'\"\n[[step]]\ndo = 'run payer -- fail'",
        pid_file.display()
    );

    let ended = scenario(directory.path(), &format!("{CLUSTER}{steps}"), &[], true);
    let why = "`no command fails`: payer exited with status 3, and last printed: out of funds";
    assert!(
        ended.status.code() == Some(1) && ended.stderr.contains(why),
        "{}",
        ended.stderr
    );
    let child = fs::read_to_string(pid_file)
        .expect("the server wrote it")
        .trim()
        .parse()
        .expect("a process id");
    until("the server's child is gone", || !process::is_running(child));
}

#[test]
fn a_scenario_file_alone_runs_no_command_and_mismatches_are_refused_early() {
    let directory = tempfile::tempdir().expect("a directory");
    let step = |deed: &str| format!("[[step]]\ndo = '{deed}'");
    let setting = |line: &str| format!("slots = 5\n[cluster.settings.node-0]\n{line}");
    let cases: [(String, &[&str], bool, &str); 10] = [
        (step("run app"), &["--on", "localnet"], false, "add that after `--`"),
        (step("run app"), &[], false, "add that after `--`"),
        (
            step("run app"),
            &["--on", "sim"],
            true,
            "the simulator cannot run your command",
        ),
        (step("run /bin/true"), &[], true, "cannot name a run"),
        (step("stop app"), &[], true, "no run of your command is named `app`"),
        (step("kill 1"), &[], true, "no step runs your command"),
        (
            step("restart 1 --binary /bin/true"),
            &["--on", "localnet"],
            false,
            "cannot change a node's binary",
        ),
        (setting("workers = 1"), &[], false, "only a localnet can give settings"),
        (
            setting("faucet-address = 'localhost:1'"),
            &["--on", "localnet"],
            false,
            "a scenario file cannot set",
        ),
        (
            setting("workers = 1").replace("node-0", "node-3"),
            &["--on", "localnet"],
            false,
            "line 2",
        ),
    ];
    for (text, flags, has_command, cause) in cases {
        let ended = scenario(directory.path(), &text, flags, has_command);
        assert!(
            !ended.status.success() && ended.stderr.contains(cause),
            "{text}: {}",
            ended.stderr
        );
        assert!(!ended.stdout.contains("serves RPC"), "{text}");
    }
}
