//! The system's requests that the process end.

use tokio::runtime::Runtime;

/// Ctrl-C and, on Unix, requests to terminate. None is missed from the moment that this exists.
pub struct Signals {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
    #[cfg(windows)]
    interrupt: tokio::signal::windows::CtrlC,
}

impl Signals {
    /// Starts to listen. Must be called within a runtime.
    ///
    /// # Errors
    /// If the system does not let the process listen for signals.
    pub fn listen() -> std::io::Result<Self> {
        #[cfg(unix)]
        {
            use tokio::signal::unix::{SignalKind, signal};
            Ok(Self { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())? })
        }
        #[cfg(windows)]
        Ok(Self { interrupt: tokio::signal::windows::ctrl_c()? })
    }

    /// Waits for the next request.
    pub async fn next(&mut self) {
        #[cfg(unix)]
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
        #[cfg(windows)]
        self.interrupt.recv().await;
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
