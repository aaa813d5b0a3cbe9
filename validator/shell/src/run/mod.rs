//! A running node: its threads, what it shares with them, and how it starts and ends.

mod airdrops;
pub mod chain;
pub mod driver;
pub mod evidence;
mod exposition;
pub mod feed;
pub mod joining;
pub mod lanes;
pub mod metrics;
pub mod notes;
pub mod pages;
pub mod peer_stake;
pub mod pushes;
pub mod readers;
pub mod recorder;
pub mod round;
pub mod shell;
pub mod shreds;
pub mod spy;
pub mod streams;
pub mod supervision;
pub mod trace;
pub mod validator;
pub mod watch;
pub mod workers;
