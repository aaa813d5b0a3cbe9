//! Scenarios that run the user's command or `sundog localnet` commands, or give settings to single nodes.

use crate::support::{Ended, program, run, until};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};
use sundog_os::kernel::process;
use sundog_storage::files;

/// The command of these tests. Its first argument chooses what it does.
const APP: &str = r#"
case $1 in
serve) trap 'echo bye; exit 0' TERM; sleep 600 & echo $! >"$2"; echo "listening <$SOLANA_RPC_URL>"; wait ;;
show) shift; printf '[%s]' "$@"; grep -c ledger-slots "$SUNDOG_CLUSTER" ;;
wallet) "$2" airdrop 1 "$ANCHOR_WALLET" --url "$ANCHOR_PROVIDER_URL" ;;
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
        do = "run anchor -- wallet '{}'"
        expect = "anchor prints 'now has 1001 SOL'"
        [[step]]
        do = "run broke -- fail"
        expect = "broke exits with 3"
        [[step]]
        when = "server is running"
        do = "stop server"
        expect = "server exits with 0""#,
        pid_file.display(),
        program().display()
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
    let cases: [(String, &[&str], bool, &str); 15] = [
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
            "cannot name a program",
        ),
        (step("restart 1 --binary next"), &[], false, "pass --binary next=FILE"),
        (
            step("kill 1"),
            &["--binary", "next=/bin/sh"],
            false,
            "no scenario runs the build `next`",
        ),
        (
            step("add --set operator=1"),
            &["--on", "localnet"],
            false,
            "a scenario file cannot set",
        ),
        (
            step("save-dashboard"),
            &["--on", "localnet"],
            false,
            "pass --report DIR",
        ),
        (
            step("save one"),
            &[],
            false,
            "the simulator cannot run `save one`; use --on localnet",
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

#[test]
fn the_users_own_wallet_is_funded_and_a_rule_about_one_run_does_not_excuse_the_next() {
    let directory = tempfile::tempdir().expect("a directory");
    let wallet = Keypair::new();
    files::write_keypair(&directory.path().join("id.json"), &wallet, false).expect("it is written");
    let steps = format!(
        r#"
        [[step]]
        when = "the balance of {} is 1000 SOL"
        do = "run check"
        expect = "check fails"
        [[step]]
        do = "run check""#,
        wallet.pubkey()
    );
    fs::write(directory.path().join("twice.toml"), format!("{CLUSTER}{steps}")).expect("it is written");

    let mut command = Command::new(program());
    command.args(["scenario", "run", "twice.toml", "--", "false"]);
    let output = command
        .current_dir(&directory)
        .env("ANCHOR_WALLET", "id.json")
        .output()
        .expect("it starts");
    let [stdout, stderr] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).expect("UTF-8"));
    assert!(
        stdout.contains("passed: check fails") && stderr.contains("breaks `no command fails`"),
        "{stdout}{stderr}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_rolling_upgrade_runs_the_builds_that_the_command_line_names() {
    let directory = tempfile::tempdir().expect("a directory");
    let starts = directory.path().join("starts");
    let builds = ["old", "next"].map(|name| {
        let file = directory.path().join(name);
        let script = format!(
            "#!/bin/sh\ncase $* in *--identity*) echo {name} >>'{}' ;; esac\nexec '{}' \"$@\"\n",
            starts.display(),
            program().display()
        );
        fs::write(&file, script).expect("it is written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("it is ours");
        format!("--binary={name}={}", file.display())
    });
    let file = r#"
        cluster = { stakes = [500, 500, 500, 500], binary = "old", slot-ms = 200 }
        load.rate = 5
        step = [{ do = "restart --rolling --binary next --set workers=1" }]
        rules.end = ["all accepted transfers land or expire"]"#;

    let ended = scenario(directory.path(), file, &[&builds[0], &builds[1]], false);
    assert!(ended.status.success(), "{}{}", ended.stdout, ended.stderr);
    let starts = fs::read_to_string(starts).expect("the builds wrote it");
    assert_eq!(starts, "old\n".repeat(4) + &"next\n".repeat(4));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn steps_save_restore_inspect_stop_and_start_a_localnet_and_move_an_identity() {
    let directory = tempfile::tempdir().expect("a directory");
    let reports = directory.path().join("reports");
    let file = r#"
        cluster.stakes = [1000, 100]
        rules.always = ["finalized on node-0 within 400 slots"]
        step = [
            { do = "airdrop 2 WALLET" },
            { do = "save paid", when = "a new block is finalized" },
            { do = "airdrop 3 WALLET", expect = "the balance of WALLET is 5 SOL" },
            { do = "restore paid", when = "a new block is finalized", expect = "the balance of WALLET is 2 SOL" },
            { do = "export-snapshot accounts.json" },
            { do = "add --stake 50 --set ledger-slots=512", expect = "a new block is confirmed on node-2" },
            { do = "add", expect = "a new block is confirmed on node-3" },
            { do = "set-identity 1 unstaked" },
            { do = "set-identity 3 node-1", expect = "node-3 votes" },
            { do = "stop", expect = "node-0 is down" },
            { do = "start", expect = "a new block is confirmed" },
            { do = "client bot" },
            { do = "link bot 0 --delay 20", for = "4 slots" },
            { do = "status --measure 1" },
            { do = "logs 0 -n 1" },
            { do = "dashboard" },
            { do = "save-dashboard now.html" },
        ]"#;
    let wallet = Keypair::new().pubkey().to_string();

    let flags = ["--on", "localnet", "--report", reports.to_str().expect("UTF-8")];
    let ended = scenario(directory.path(), &file.replace("WALLET", &wallet), &flags, false);
    assert!(ended.status.success(), "{}{}", ended.stdout, ended.stderr);
    for line in ["`sundog localnet restore paid` returns to it", "delegated 50 SOL"] {
        assert!(ended.stdout.contains(line), "{line}: {}", ended.stdout);
    }
    let accounts = fs::read_to_string(reports.join("app/accounts.json")).expect("a snapshot");
    assert!(accounts.contains(&wallet) && reports.join("app/now.html").is_file());
}
