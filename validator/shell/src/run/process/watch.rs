//! Ends the process if one of its threads or servers ends before it was told to.

use sundog_backend::handles::feed::Feed;
use tokio::sync::mpsc;

/// Held by a thread while it runs. If it is dropped before the node is told to end, by a panic or a failure, it ends
/// the process with an error: a node that only answers queries would look alive but be dead.
pub(crate) struct ThreadGuard {
    name: &'static str,
    feed: Feed,
    fail: mpsc::Sender<anyhow::Error>,
}

impl ThreadGuard {
    /// A guard for a thread that error messages call `name`.
    pub(crate) const fn new(name: &'static str, feed: Feed, fail: mpsc::Sender<anyhow::Error>) -> Self {
        Self { name, feed, fail }
    }

    /// Ends the process for this reason.
    pub(crate) fn fail(&self, why: &str) {
        let _ = self.fail.try_send(anyhow::anyhow!("{}: {why}", self.name));
    }
}

impl Drop for ThreadGuard {
    fn drop(&mut self) {
        if !self.feed.closed() {
            self.fail(
                "its thread crashed because of a bug in Sundog; see the end of the log for details. Restart the \
                 node to resume from its ledger",
            );
        }
    }
}

/// Runs a server, and ends the process if the server ends.
pub(crate) fn spawn_server(
    fail: &mpsc::Sender<anyhow::Error>,
    name: &'static str,
    server: impl Future<Output = std::io::Result<()>> + Send + 'static,
) {
    let fail = fail.clone();
    tokio::spawn(async move {
        let error = match server.await {
            Ok(()) => "it ended".to_owned(),
            Err(error) => error.to_string(),
        };
        let _ = fail.send(anyhow::anyhow!("the {name} server failed: {error}")).await;
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Pubkey;

    fn guarded() -> (ThreadGuard, Feed, mpsc::Receiver<anyhow::Error>) {
        let (fail, failed) = mpsc::channel(1);
        let feed = Feed::new(Pubkey::default());
        (ThreadGuard::new("storage", feed.clone(), fail), feed, failed)
    }

    #[test]
    fn a_thread_that_ends_too_early_ends_the_process() {
        let (guard, _feed, mut failed) = guarded();
        let thread = std::thread::spawn(move || {
            let _guard = guard;
            panic!("a fault");
        });
        assert!(thread.join().is_err());
        let error = failed.try_recv().expect("the process is told");
        assert!(error.to_string().starts_with("storage: "));
    }

    #[test]
    fn a_thread_that_ends_at_shutdown_reports_no_error() {
        let (guard, feed, mut failed) = guarded();
        feed.close();
        drop(guard);
        assert!(failed.try_recv().is_err());
    }
}
