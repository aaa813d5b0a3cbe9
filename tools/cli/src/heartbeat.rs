//! Shows that a long simulation is still running.

use std::{
    io::IsTerminal as _,
    sync::{
        Arc, Mutex,
        mpsc::{self, RecvTimeoutError, SyncSender},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};
use sundog_types::lock;

const TERMINAL_INTERVAL: Duration = Duration::from_secs(3);
const PIPE_INTERVAL: Duration = Duration::from_secs(10);

/// Prints a status line to standard error at intervals, until it is dropped. Unlike a spinner, it shows in CI logs and
/// mixes with other output. A short run prints nothing.
pub(crate) struct Heartbeat {
    status: Arc<Mutex<String>>,
    stop: SyncSender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Heartbeat {
    pub(crate) fn start(status: String) -> Self {
        let interval = if std::io::stderr().is_terminal() {
            TERMINAL_INTERVAL
        } else {
            PIPE_INTERVAL
        };
        Self::with_printer(status, interval, sundog_terminal::tell)
    }

    fn with_printer(status: String, interval: Duration, print: impl Fn(String) + Send + 'static) -> Self {
        let status = Arc::new(Mutex::new(status));
        let shown = Arc::clone(&status);
        let (stop, stopped) = mpsc::sync_channel(1);
        let started = Instant::now();
        let thread = thread::Builder::new().name("heartbeat".into()).spawn(move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let line = format!("{} ({} s)", lock(&shown), started.elapsed().as_secs());
                print(line);
            }
        });
        Self {
            status,
            stop,
            thread: thread.ok(),
        }
    }

    pub(crate) fn set(&self, status: String) {
        *lock(&self.status) = status;
    }
}

impl Drop for Heartbeat {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        // No status line may follow the result.
        drop(self.thread.take().map(JoinHandle::join));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_run_prints_its_newest_status_and_a_short_run_prints_nothing() {
        let start = |interval| {
            let (sender, lines) = mpsc::sync_channel(1);
            (
                Heartbeat::with_printer("slot 1".to_owned(), interval, move |line| drop(sender.try_send(line))),
                lines,
            )
        };
        let (long, lines) = start(Duration::from_millis(1));
        long.set("slot 2".to_owned());
        assert!(lines.iter().take(3).any(|line| line.starts_with("slot 2 (")));

        let (short, lines) = start(Duration::from_secs(600));
        drop(short);
        assert_eq!(lines.iter().count(), 0);
    }
}
