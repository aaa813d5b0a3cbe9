//! `sundog test` on suites that start their own validators. The suite is this test binary, or a shell script.

use crate::support::{
    program,
    runner::{assert_has_the_fault, node_pids, under_runner},
    until,
};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
};
use sundog_client::Client;
use sundog_os::kernel::process::{Signal, is_running, signal};
use sundog_storage::files::{read_keypair, write_keypair};

fn command(line: &str) -> Command {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().expect("a program"));
    command.args(words).stdout(Stdio::piped());
    command
}

fn client(port: u16) -> Client {
    Client::new(&format!("http://127.0.0.1:{port}"))
}

fn ask(port: u16, method: &str) -> Value {
    client(port).call(method, &json!([])).expect(method)
}

/// Starts a validator, and trusts the first response on its port.
fn spawn_and_poll(command: &mut Command, port: u16) -> Child {
    let validator = command.spawn().expect("it is on the PATH");
    until("the validator responds", || {
        client(port).call("getHealth", &json!([])).is_ok()
    });
    validator
}

#[test]
fn each_tests_validator_gets_its_flags_and_faults_however_the_last_one_ended() {
    under_runner(|port| {
        for ending in [Signal::KILL, Signal::TERM, Signal::KILL] {
            let (directory, mint) = (tempfile::tempdir().expect("a directory"), Keypair::new());
            write_keypair(&directory.path().join("mint.json"), &mint, false).expect("written");
            let mut start = command(&format!("solana-test-validator -r --mint mint.json --rpc-port {port}"));
            let mut validator = spawn_and_poll(start.current_dir(directory.path()), port);

            until("the ledger exists", || directory.path().join("test-ledger").exists());
            assert!(
                client(port).is_ready(&mint.pubkey().to_string()),
                "another cluster responded"
            );
            let identity = read_keypair(&directory.path().join("test-ledger/validator-keypair.json")).expect("a key");
            assert_eq!(ask(port, "getIdentity")["identity"], identity.pubkey().to_string());
            assert_has_the_fault(port);

            signal(validator.id(), ending).expect("it runs");
            assert_eq!(validator.wait().expect("it ends").success(), ending == Signal::TERM);
        }
    });
}

#[test]
fn validators_run_side_by_side_resume_and_report_their_errors() {
    let said = under_runner(|default| {
        let [first, second] = [default + 2, default + 4];
        let line = format!("solana-test-validator --stakes 5,1 --slots-per-epoch 64 --rpc-port {first}");
        let mut validator = command(&line).spawn().expect("it is on the PATH");
        let code = |line: &str| command(line).output().expect("it runs").status.code();
        assert_eq!(
            code(&format!("surfpool start --offline --daemon --port {second}")),
            Some(0)
        );
        let mut output = BufReader::new(validator.stdout.take().expect("a pipe"))
            .lines()
            .map_while(Result::ok);
        assert!(output.any(|line| line == format!("JSON RPC URL: http://127.0.0.1:{first}")));

        for (port, slots) in [(default, 8_192), (first, 64), (second, 432_000)] {
            assert_eq!(ask(port, "getEpochSchedule")["slotsPerEpoch"], slots);
            assert_has_the_fault(port);
        }
        let missing = "solana-test-validator --rpc-port 0 -l other --account - missing.json";
        assert_eq!([line.as_str(), missing].map(code), [Some(1); 2]);
        assert_eq!(
            ["surfpool --version", "solana-test-validator --wrong"].map(code),
            [Some(0), Some(2)]
        );
        assert_eq!(["surfpool stop"; 2].map(code), [Some(0), Some(1)]);

        let genesis = ask(first, "getGenesisHash");
        validator.kill().and_then(|()| validator.wait()).expect("it ends");
        let mut resumed = spawn_and_poll(&mut command(&line), first);
        assert_eq!(ask(first, "getGenesisHash"), genesis);
        resumed.kill().and_then(|()| resumed.wait()).expect("it ends");
    });
    let Some(said) = said else { return };
    for notice in [
        "--validators does not apply",
        "another validator of this suite is using port",
        "does not exist",
    ] {
        assert_eq!(said.matches(notice).count(), 1, "{notice}: {said}");
    }
}

#[test]
fn no_signal_leaves_a_ledger_or_a_process() {
    let script =
        "trap '' INT; solana-test-validator --rpc-port 0 --wait; echo $$ >part; mv part started; exec sleep 9999";
    // Under `nohup`, the runner inherits an ignored SIGHUP, and is right to keep going.
    let ignores_hangups = Command::new("sh")
        .args(["-c", "kill -HUP $$"])
        .status()
        .expect("it runs")
        .success();
    for ending in [
        Signal::INT,
        if ignores_hangups { Signal::TERM } else { Signal::HUP },
        Signal::KILL,
    ] {
        let [root, temporary] = [0; 2].map(|_| tempfile::tempdir().expect("a directory"));
        let mut test = Command::new(program());
        test.args([
            "test",
            "--validators",
            "1",
            "--fast",
            "--rpc-port",
            "0",
            "--",
            "sh",
            "-c",
            script,
        ]);
        let mut runner = test
            .current_dir(root.path())
            .env("TMPDIR", temporary.path())
            .stderr(Stdio::null())
            .spawn()
            .expect("it starts");
        until("the suite has its validator", || root.path().join("started").exists());
        let mut pids = node_pids(temporary.path());
        pids.extend(
            fs::read_to_string(root.path().join("started"))
                .expect("written")
                .trim()
                .parse::<u32>(),
        );
        let had_ledger = root.path().join("test-ledger").exists();

        // Ctrl-C is pressed again while the suite ignores the first.
        until("the runner ends", || {
            signal(runner.id(), ending)
                .and_then(|()| runner.try_wait())
                .expect("a child")
                .is_some()
        });
        assert!(
            !runner.wait().expect("it has ended").success() && had_ledger && pids.len() == 3,
            "{pids:?}"
        );
        until("the processes end", || !pids.iter().copied().any(is_running));
        until("the files are removed", || {
            fs::read_dir(temporary.path()).expect("a directory").count() == 0
        });
        assert!(!root.path().join("test-ledger").exists());
    }
}
