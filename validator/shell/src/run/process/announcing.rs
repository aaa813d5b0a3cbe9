//! Tells the log and systemd whether the node follows its cluster.

use std::time::Duration;
use sundog_backend::handles::{readiness, shell::Shell};
use sundog_os::systemd::{self, Notification};
use sundog_types::health::Readiness;

/// The node updates its readiness at the same interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Announces each change. It never completes.
pub(super) async fn follow(shell: &Shell) -> std::convert::Infallible {
    let mut announcer = Announcer::default();
    loop {
        if let Some(view) = shell.view.load_full() {
            announcer.announce(readiness::of(&view, &shell.lanes));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[derive(Default)]
struct Announcer {
    last: Option<Readiness>,
    was_ready: bool,
    /// Whether systemd knows that the start is complete. It has no way to take that back.
    has_started: bool,
    has_warned: bool,
}

impl Announcer {
    fn announce(&mut self, readiness: Readiness) {
        let last = self.last.replace(readiness);
        if last != Some(readiness) {
            self.notify(Notification::Status(&readiness.to_string()));
        }
        if readiness.is_ready() && !self.has_started {
            self.has_started = self.notify(Notification::Ready);
        }

        // Every start begins without peers, so changes are logged only once the node has been ready.
        self.was_ready |= readiness.is_ready();
        if self.was_ready && last.map(Readiness::name) != Some(readiness.name()) {
            let ready = readiness.is_ready();
            match readiness {
                Readiness::Following | Readiness::Starting => tracing::info!(ready, "{readiness}"),
                _ => tracing::warn!(ready, "{readiness}"),
            }
        }
    }

    /// Returns whether the notification was sent.
    fn notify(&mut self, notification: Notification<'_>) -> bool {
        let Err(error) = systemd::notify(notification) else {
            return true;
        };
        if !self.has_warned {
            self.has_warned = true;
            tracing::warn!(%error, "cannot notify systemd; check {}", systemd::SOCKET_VARIABLE);
        }
        false
    }
}
