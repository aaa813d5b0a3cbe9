//! A running node: its threads, what it shares with them, and how it starts and ends.

mod failover;
pub(crate) mod peers;
pub(crate) mod process;
pub(crate) mod telemetry;
#[cfg(test)]
mod tests;
pub(crate) mod threads;

pub use process::validator;
#[cfg(test)]
pub(crate) use process::watch;
pub use telemetry::{pushes, written};
pub use threads::driver;
#[cfg(test)]
pub(crate) use threads::workers;
