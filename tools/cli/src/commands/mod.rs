//! The commands. The public ones have released paths in `sundog_cluster`.

mod airdrop;
pub mod anchor;
pub(crate) mod completions;
pub(crate) mod console;
pub mod explain;
pub(crate) mod export;
pub mod features;
pub(crate) mod forks;
pub mod genesis;
pub(crate) mod gossip;
pub mod gulfstream;
pub(crate) mod keygen;
pub(crate) mod ledger;
pub(crate) mod light;
pub mod localnet;
pub(crate) mod merge;
pub mod monitor;
pub mod poh;
pub(crate) mod replay;
pub(crate) mod scenario;
pub mod set_identity;
pub(crate) mod sim;
pub(crate) mod stake;
mod status;
pub mod surfpool;
pub(crate) mod tower;
pub mod trace;
pub mod turbine;
pub(crate) mod validator;

pub use ledger::restart::NodeLedgers;
