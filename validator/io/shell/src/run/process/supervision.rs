//! What a validator gets from the process that started it, and how it ends together with that process.

use std::{io, process, thread, time::Duration};
use sundog_net::faults::{self, Faults};
use sundog_platform::kernel::parent;
use tokio::sync::oneshot;

/// How long a node may take to end after its supervisor has gone or has asked it to end. A supervisor that is still
/// there waits for less time than this.
const END_MAX: Duration = Duration::from_secs(30);

/// What a validator gets from the process that started it.
#[derive(Clone, Debug, Default)]
pub struct Supervision {
    /// Whether the node ends when standard input is closed.
    pub stop_with_stdin: bool,
    /// Fault rules that apply from the first packet on, as JSON.
    pub fault_rules: Option<String>,
}

impl Supervision {
    /// Listens to standard input, which brings fault rules, and whose end may end the process. Must be called first:
    /// the supervisor may end while the node starts, and no child outlives it, whatever it is busy with.
    pub fn listen(&self, faults: &Faults) -> io::Result<Ended> {
        let (sender, ended) = oneshot::channel();
        if self.stop_with_stdin {
            parent::continue_without_parent();
        }
        if self.stop_with_stdin || faults.order().is_some() {
            let (ends, faults) = (self.stop_with_stdin, faults.clone());
            thread::Builder::new().name("stdin".into()).spawn(move || {
                let _ = faults::follow(&faults, io::stdin().lock());
                if ends {
                    let _ = sender.send(());
                    thread::sleep(END_MAX);
                    tracing::error!("standard input was closed and the node did not shut down in time; exiting now");
                    process::exit(1);
                }
            })?;
        }
        Ok(Ended(ended))
    }
}

/// The end of the process that started this one.
#[derive(Debug)]
pub struct Ended(oneshot::Receiver<()>);

impl Ended {
    /// Waits for it; for ever if this process does not depend on another.
    pub async fn wait(self) {
        if self.0.await.is_err() {
            std::future::pending().await
        }
    }
}
