//! The helpers that start and query processes, and a test that they fail loudly.

pub use sundog_tests::program::*;

#[test]
fn the_helpers_panic_on_missing_data_and_their_polling_forms_return_none() {
    let panics = |read: &dyn Fn()| std::panic::catch_unwind(std::panic::AssertUnwindSafe(read)).is_err();
    let directory = tempfile::tempdir().expect("a directory");
    let mut localnet = Localnet::start(directory.path(), &["--stakes", "900,100"]);
    localnet.wait_until_ready();
    let metrics = format!("http://{}/metrics", localnet.bound(1).metrics);

    assert!(localnet.knows_method(1, "getBalance") && !localnet.knows_method(1, "getNothing"));
    assert!(localnet.try_slot(1, "processed").is_some() && try_metric(&metrics, "sundog_healthy").is_some());
    assert!(panics(&|| _ = localnet.metric(1, "sundog_nothing")));
    assert!(panics(&|| _ = integer(&localnet.cluster()["nothing"])));

    localnet.ask(&["kill", "1"]);
    assert_eq!((localnet.try_slot(1, "processed"), try_metric(&metrics, "sundog_healthy")), (None, None));
    assert!(panics(&|| _ = localnet.slot(1, "processed")));
    assert!(panics(&|| _ = localnet.metric(1, "sundog_healthy")));
    assert!(panics(&|| _ = localnet.knows_method(1, "getBalance")));
    localnet.down();
}

/// Whether a message advises running `sundog` with these arguments. The binary's path is quoted if it has a space.
pub fn advises(message: &str, arguments: &str) -> bool {
    message.replace("/sundog' ", "/sundog ").contains(&format!("sundog {arguments}"))
}
