//! A search screens faults on an instant chain, which must give the verdicts that mainnet's pace gives. This needs Node.js.
//!
//! `fork`, `skip`, `congestion` and `unrooted-table` are missing, because they never run on an instant chain.
//! `stream-drop` is missing too, because it needs a gRPC client.

use crate::support::program;
use std::{path::Path, process::Command};
use tempfile::TempDir;

/// Runs `sundog test` on one test of the project in this folder, and returns what it printed.
fn sundog_test(project: &Path, test: &str, flags: &[&str]) -> String {
    let mut command = Command::new(program());
    command
        .args(["test", "--validators=1", "--rpc-port=0", "--test", test])
        .args(flags);
    command.args(["--", "node", "--experimental-websocket", "--test", "test/shop.test.mjs"]);
    let output = command.current_dir(project).output().expect("it starts");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// The verdict of the first run in which a kind of fault hit a method.
fn verdict<'a>(printed: &'a str, kind: &str, method: &str) -> Option<&'a str> {
    let line = printed
        .lines()
        .find(|line| line.contains(&format!(" s  {kind} at ")) && line.ends_with(method))?;
    Some(line.split(char::is_numeric).next()?.trim().trim_end_matches('?'))
}

fn write_project() -> TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    for (path, text) in [
        ("src/shop.mjs", include_str!("src/shop.mjs")),
        ("test/shop.test.mjs", include_str!("test/shop.test.mjs")),
    ] {
        let path = directory.path().join(path);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(path, text).expect("written");
    }
    directory
}

#[track_caller]
fn check(test: &str, fault: &str, expected: &str) {
    let directory = write_project();
    let project = directory.path();
    let (name, request) = fault.split_once('@').expect("a fault");
    let method = request.split(':').next().expect("a method");
    let (kind, lengths) = match name
        .rsplit_once('-')
        .filter(|(_, length)| length.parse::<u32>().is_ok())
    {
        Some((kind, length)) => (kind, format!(", lengths = [{length}]")),
        None => (name, String::new()),
    };

    let profile = format!("faults.{kind} = {{ percent = 50{lengths} }}");
    std::fs::write(project.join("one.toml"), profile).expect("written");

    let searched = sundog_test(project, test, &["--conditions=one.toml", "--jobs=1", "--budget=600"]);
    assert!(!searched.contains("did not pass on an instant chain"), "{searched}");
    assert_eq!(
        verdict(&searched, kind, method),
        Some(expected),
        "on an instant chain:\n{searched}"
    );
    assert!(
        !searched.contains("not repeated"),
        "the search must confirm what it saw:\n{searched}"
    );

    let slow = sundog_test(project, test, &["--like=mainnet", "--inject", fault]);
    assert_eq!(
        verdict(&slow, kind, method),
        Some(expected),
        "at mainnet's pace:\n{slow}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn silence_about_a_transaction_that_never_lands_is_no_pass() {
    let faults = "drop@sendTransaction:1,silence@signatureSubscribe:1.1";
    let printed = sundog_test(write_project().path(), "listens", &["--inject", faults]);
    assert!(
        printed.contains("error: the product did not notice the fault, so nothing was checked"),
        "{printed}"
    );
}

macro_rules! same_verdicts {
    ($($name:ident: $test:literal, $fault:literal => $verdict:literal;)*) => {$(
        #[test]
        #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
        fn $name() {
            check($test, $fault, $verdict);
        }
    )*};
}

same_verdicts! {
    a_silent_socket_causes_a_double_payment: "listens", "silence@signatureSubscribe:1.1" => "paid twice";
    a_closed_socket_causes_a_double_payment: "listens", "disconnect-20@signatureSubscribe:1.1" => "paid twice";
    a_late_transaction_outlasts_a_timeout: "polls", "delay-100@sendTransaction:1" => "paid twice";
    a_late_response_outlasts_a_timeout: "polls", "slow-50@sendTransaction:1" => "paid twice";
    a_504_causes_a_double_payment: "polls", "gateway-timeout@sendTransaction:1" => "paid twice";
    a_lost_response_causes_a_double_payment: "polls", "lost-response@sendTransaction:1" => "paid twice";
    a_rate_limited_poll_causes_a_double_payment: "polls", "rate-limit@getSignatureStatuses:1.1" => "paid twice";
    a_spent_quota_causes_a_double_payment: "polls", "quota@getSignatureStatuses:1.1" => "paid twice";
    a_502_causes_a_double_payment: "polls", "bad-gateway@getSignatureStatuses:1.1" => "paid twice";
    a_hanging_poll_causes_a_double_payment: "polls", "hang@getSignatureStatuses:1.1" => "paid twice";
    a_lost_transaction_is_taken_for_a_missing_account: "reads", "drop@sendTransaction:1" => "truthful error";
    a_lagging_node_hides_a_payment: "reads", "stale-24@getBalance:1.1" => "false failure";
    a_failed_transaction_is_taken_for_success: "polls", "fail-on-chain@sendTransaction:1" => "false success";
    a_front_runner_spoils_a_creation: "opens", "front-run@sendTransaction:1" => "test failed";
    a_lost_auction_is_taken_for_success: "bundles", "lost-auction@sendBundle:1" => "false success";
    a_broken_bundle_is_taken_for_success: "bundles", "unbundled-24@sendBundle:1" => "false success";
    a_strangers_version_1_breaks_a_history: "lists", "strangers@getSignaturesForAddress:0.1" => "failed on valid data";
}
