//! `sundog test` from end to end. The app is this test binary, so nothing else needs to be installed.

use crate::program::{program, run};
use serde_json::json;
use std::process::Command;
use sundog_net::client::Client;

const NAME: &str = "conditions::a_failure_under_conditions_is_reduced_reported_and_repeated";
const IS_APP: &str = "CONDITIONS_TEST_IS_APP";

/// An app that does not retry.
fn app() {
    let client = Client::new(&std::env::var("SOLANA_RPC_URL").expect("the runner sets it"));
    for _ in 0..8 {
        // Every call is made, so that there are several faults to reduce.
        let _ = client.call("getSlot", &json!([]));
    }
    client.call("getVersion", &json!([])).expect("a version");
}

#[test]
fn a_failure_under_conditions_is_reduced_reported_and_repeated() {
    if std::env::var_os(IS_APP).is_some() {
        return app();
    }
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("flaky.toml"), "faults.bad-gateway.percent = 90").expect("written");
    let mut test = Command::new(program());
    test.args(
        "test --validators 1 --fast --conditions flaky.toml --seeds 0..2 --shard 1/2 --report reports".split(' '),
    );
    test.args(["--reduce-seconds", "600", "--"]).arg(std::env::current_exe().expect("a file")).args(["--exact", NAME]);
    let output = test.env(IS_APP, "1").current_dir(directory.path()).output().expect("it starts");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();

    assert_eq!(output.status.code(), Some(1), "{said}");
    let expected = [
        "calm     passed",
        "seed 0 fails because of 1 fault of",
        "(reproduced 3 of 3 times)",
        "told     HTTP 502",
        " test --inject bad-gateway@getVersion:0.1 --validators=1 --fast -- ",
    ];
    for line in expected {
        assert!(said.contains(line), "`{line}` is missing from:\n{said}");
    }
    let merged = run(&["merge".to_owned(), directory.path().join("reports").display().to_string()]);
    assert!(
        merged.stdout.contains("seed 0 FAILED") && merged.stderr.contains("did not finish: 2/2"),
        "{}",
        merged.stderr
    );
}

#[test]
fn tests_that_fail_without_faults_exit_with_code_2() {
    let ended =
        run(&["test", "--validators", "1", "--fast", "--", "sh", "-c", "echo broken; exit 7"].map(str::to_owned));
    assert_eq!(ended.status.code(), Some(2), "{}", ended.stderr);
    assert!(ended.stdout.contains("exit code 7\n  | broken") && !ended.stdout.contains("seed 0"), "{}", ended.stdout);
}
