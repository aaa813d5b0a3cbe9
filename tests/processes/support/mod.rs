//! What several process tests share: ways to start and query processes, and mocks of their peers.

pub(crate) mod fake_sync_peer;
pub(crate) mod fork_source;
pub(crate) mod joining;
pub(crate) mod rpc;
pub(crate) mod runner;
pub(crate) mod standalone;

use std::path::{Path, PathBuf};
pub(crate) use sundog_tests::program::{
    Ended, Localnet, Validator, any_ports, integer, metric, metric_page, program, run, try_metric, until,
};

/// Starts a localnet with short slots, and waits until it is ready.
pub(crate) fn start(directory: &Path, flags: &[&str]) -> Localnet {
    let mut localnet = Localnet::start(directory, &[&["--fast"], flags].concat());
    localnet.wait_until_ready();
    localnet
}

/// The number that follows `word` in a line.
pub(crate) fn number(said: &str, word: &str) -> u64 {
    let rest = said
        .split_once(word)
        .unwrap_or_else(|| panic!("`{word}` is not in {said}"))
        .1;
    rest.trim_start()
        .split(|c: char| !c.is_ascii_digit())
        .next()
        .and_then(|n| n.parse().ok())
        .expect("a number")
}

/// A directory where scripts run a localnet; none is left behind.
pub(crate) struct Scripted(pub PathBuf);

impl Scripted {
    pub(crate) fn localnet(&self, arguments: &[&str]) -> Ended {
        let dir = self.0.to_str().expect("UTF-8");
        run(&[&["localnet", "--dir", dir], arguments]
            .concat()
            .into_iter()
            .map(str::to_owned)
            .collect::<Vec<_>>())
    }
}

impl Drop for Scripted {
    fn drop(&mut self) {
        self.localnet(&["stop"]);
    }
}

/// Whether a message advises running `sundog` with these arguments. The binary's path is quoted if it has a space.
pub(crate) fn advises(message: &str, arguments: &str) -> bool {
    message
        .replace("/sundog' ", "/sundog ")
        .contains(&format!("sundog {arguments}"))
}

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
    assert_eq!(
        (
            localnet.try_slot(1, "processed"),
            try_metric(&metrics, "sundog_healthy")
        ),
        (None, None)
    );
    assert!(panics(&|| _ = localnet.slot(1, "processed")));
    assert!(panics(&|| _ = localnet.metric(1, "sundog_healthy")));
    assert!(panics(&|| _ = localnet.knows_method(1, "getBalance")));
    localnet.down();
}
