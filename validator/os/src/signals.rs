//! The system's requests that the process end.

use tokio::{
    runtime::Runtime,
    signal::unix::{Signal, SignalKind, signal},
};

/// Ctrl-C and requests to terminate. None is missed from the moment that this exists.
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Starts to listen. Must be called within a runtime.
    ///
    /// # Errors
    /// If the system does not let the process listen for signals.
    pub fn listen() -> std::io::Result<Self> {
        Ok(Self { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())? })
    }

    /// Waits for the next request.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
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
    pub fn listen() -> std::io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let signals = runtime.block_on(async { Signals::listen() })?;
        Ok(Self { signals, runtime })
    }

    /// Waits for the next request.
    pub fn wait(&mut self) {
        self.runtime.block_on(self.signals.next());
    }
}
