//! The system's requests that the process end, or reopen its log.

use crate::kernel::{disposition, process};
use std::{io, time::Duration};
use tokio::{
    runtime::Runtime,
    signal::unix::{Signal, SignalKind, signal},
};

/// Ctrl-C, requests to terminate, and the end of the terminal. None is missed from the moment that this exists.
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// `None` under `nohup`, and once the terminal has gone.
    hangup: Option<Signal>,
}

impl Signals {
    /// Starts to listen. Must be called within a runtime.
    ///
    /// # Errors
    /// If the system does not let the process listen for signals.
    pub fn listen() -> io::Result<Self> {
        let is_detached = disposition::is_ignored(process::Signal::HUP);
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: if is_detached {
                None
            } else {
                Some(signal(SignalKind::hangup())?)
            },
        })
    }

    /// Waits for the next request.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            Some(()) = async { self.hangup.as_mut()?.recv().await } => {}
        }

        // A repeated request means that the user is in a hurry, but the kernel and the shell each send a hangup.
        self.hangup = None;
    }
}

/// [`Signals`] for a thread outside any runtime.
pub struct BlockingSignals {
    signals: Signals,
    runtime: Runtime,
}

impl BlockingSignals {
    /// Starts to listen.
    ///
    /// # Errors
    /// If the system does not let the process listen for signals.
    pub fn listen() -> io::Result<Self> {
        let runtime = runtime()?;
        let signals = runtime.block_on(async { Signals::listen() })?;
        Ok(Self { signals, runtime })
    }

    /// Waits for the next request.
    pub fn wait(&mut self) {
        self.runtime.block_on(self.signals.next());
    }
}

/// SIGUSR1, which logrotate sends once it has moved a log. After the first of these exists, even if it is dropped, that
/// signal no longer ends the process.
pub struct ReopenSignal {
    signal: Signal,
    runtime: Runtime,
}

impl ReopenSignal {
    /// Starts to listen. Must be called outside any runtime.
    ///
    /// # Errors
    /// If the system does not let the process listen for signals.
    pub fn listen() -> io::Result<Self> {
        let runtime = runtime()?;
        let signal = runtime.block_on(async { signal(SignalKind::user_defined1()) })?;
        Ok(Self { signal, runtime })
    }

    /// Waits for the signal for at most `timeout`, and returns whether it came.
    pub fn wait(&mut self, timeout: Duration) -> bool {
        self.runtime
            .block_on(async { tokio::time::timeout(timeout, self.signal.recv()).await.is_ok() })
    }
}

fn runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
