//! Ctrl-C and requests to terminate, handled from the first moment.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use sundog_os::signals::{BlockingSignals, ReopenSignal};
use sundog_terminal::tell;

/// The exit code that a shell reports for a program ended by Ctrl-C.
const ENDED_BY_CTRL_C: i32 = 130;

/// Whether this process was asked to end.
#[derive(Clone, Debug, Default)]
pub struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Starts to listen. A second request means that the user is in a hurry: `at_once` is run, and the process ends.
    pub fn listen(at_once: impl FnOnce() + Send + 'static) -> std::io::Result<Self> {
        // `pkill -USR1 sundog` asks the nodes to reopen their logs, and reaches this process too.
        ReopenSignal::listen()?;

        let interrupt = Self::default();
        let asked = interrupt.clone();
        let mut signals = BlockingSignals::listen()?;
        std::thread::Builder::new().name("signals".into()).spawn(move || {
            signals.wait();
            asked.ask();
            tell("stopping; press Ctrl-C again to exit immediately");
            signals.wait();
            at_once();
            std::process::exit(ENDED_BY_CTRL_C);
        })?;
        Ok(interrupt)
    }

    /// Asks this process to end, as the first Ctrl-C does.
    pub fn ask(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether this process was asked to end.
    pub fn is_asked(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
