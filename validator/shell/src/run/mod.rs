//! A running node: its threads, what it shares with them, and how it starts and ends.

mod airdrops;
pub mod chain;
mod cheats;
pub mod driver;
pub mod evidence;
pub mod explain;
mod exposition;
pub mod feed;
pub mod history;
mod imports;
pub mod joining;
pub mod lanes;
pub mod metrics;
pub mod notes;
pub mod pages;
pub mod peer_keeper;
pub mod peer_stake;
pub mod pushes;
pub mod readers;
pub mod recorder;
pub mod round;
pub mod shell;
pub mod shreds;
pub mod snapshot_taker;
pub mod spy;
pub mod storage_thread;
pub mod streams;
pub mod supervision;
#[cfg(test)]
mod tests;
pub mod trace;
pub mod validator;
pub mod watch;
mod wiring;
pub mod workers;
pub mod written;
