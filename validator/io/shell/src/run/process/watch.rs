//! Ends the process if one of its threads or servers ends before it was told to.

use sundog_handles::feed::Feed;
use tokio::sync::mpsc;

/// Held by a thread while it runs. If it is dropped before the node is told to end, by a panic or a failure, it ends
/// the process with an error: a node that only answers queries would look alive but be dead.
pub(crate) struct Watch {
    what: &'static str,
    feed: Feed,
    fail: mpsc::Sender<anyhow::Error>,
}

impl Watch {
    /// A watch over the thread that does `what`.
    pub(crate) const fn new(what: &'static str, feed: Feed, fail: mpsc::Sender<anyhow::Error>) -> Self {
        Self { what, feed, fail }
    }

    /// Ends the process for this reason.
    pub(crate) fn fail(&self, why: &str) {
        let _ = self.fail.try_send(anyhow::anyhow!("{}: {why}", self.what));
    }
}

impl Drop for Watch {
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
pub(crate) fn guard(
    fail: &mpsc::Sender<anyhow::Error>,
    what: &'static str,
    server: impl Future<Output = std::io::Result<()>> + Send + 'static,
) {
    let fail = fail.clone();
    tokio::spawn(async move {
        let error = server
            .await
            .err()
            .map_or_else(|| "it ended".to_owned(), |e| e.to_string());
        let _ = fail.send(anyhow::anyhow!("the {what} server failed: {error}")).await;
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Pubkey;

    fn watched() -> (Watch, Feed, mpsc::Receiver<anyhow::Error>) {
        let (fail, failed) = mpsc::channel(1);
        let feed = Feed::new(Pubkey::default());
        (Watch::new("storage", feed.clone(), fail), feed, failed)
    }

    #[test]
    fn a_thread_that_ends_too_early_ends_the_process() {
        let (watch, _feed, mut failed) = watched();
        let thread = std::thread::spawn(move || {
            let _watch = watch;
            panic!("a fault");
        });
        assert!(thread.join().is_err());
        assert!(
            failed
                .try_recv()
                .expect("the process is told")
                .to_string()
                .starts_with("storage: ")
        );
    }

    #[test]
    fn a_thread_that_was_told_to_end_says_nothing() {
        let (watch, feed, mut failed) = watched();
        feed.close();
        drop(watch);
        assert!(failed.try_recv().is_err());
    }
}
