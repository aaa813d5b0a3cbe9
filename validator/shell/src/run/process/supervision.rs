//! What a validator gets from the process that started it, and how it ends together with that process.

use std::{io, process, thread, time::Duration};
use sundog_net::faults::{self, Faults};
use sundog_os::kernel::parent;
use tokio::sync::oneshot;

/// How long a node may take to end after its supervisor has gone or has asked it to end. A supervisor that is still
/// there waits for less time than this.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

/// What a validator gets from the process that started it.
#[derive(Clone, Debug, Default)]
pub struct Supervision {
    /// Whether the node ends when standard input is closed.
    pub stop_with_stdin: bool,
    /// Fault rules that apply from the first packet on, as JSON.
    pub fault_rules: Option<String>,
}

impl Supervision {
    /// Reads fault rules from standard input, and watches for it to close. Call this before the rest of start-up: the
    /// supervisor may exit while the node starts, and the node must not outlive it.
    pub fn listen(&self, faults: &Faults) -> io::Result<Ended> {
        let (sender, ended) = oneshot::channel();
        if self.stop_with_stdin {
            parent::continue_without_parent();
        }

        if self.stop_with_stdin || faults.order().is_some() {
            let stop_with_stdin = self.stop_with_stdin;
            let faults = faults.clone();
            thread::Builder::new().name("stdin".into()).spawn(move || {
                let _ = faults::follow(&faults, io::stdin().lock());
                if stop_with_stdin {
                    let _ = sender.send(());
                    thread::sleep(SHUTDOWN_TIMEOUT);
                    tracing::error!("standard input was closed and the node did not shut down in time; exiting now");
                    process::exit(1);
                }
            })?;
        }
        Ok(Ended(ended))
    }
}

/// Signals that the process that started this one has closed our standard input.
#[derive(Debug)]
pub struct Ended(oneshot::Receiver<()>);

impl Ended {
    /// Waits for the signal. Never completes unless [`Supervision::stop_with_stdin`] is set.
    pub async fn wait(self) {
        if self.0.await.is_err() {
            std::future::pending().await
        }
    }
}
