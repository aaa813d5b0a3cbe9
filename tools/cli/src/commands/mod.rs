//! The commands.

mod airdrop;
pub(crate) mod anchor;
pub(crate) mod chart;
pub(crate) mod completions;
pub(crate) mod console;
pub(crate) mod explain;
pub(crate) mod export;
pub(crate) mod features;
pub(crate) mod forks;
pub(crate) mod genesis;
pub(crate) mod gossip;
pub(crate) mod gulfstream;
pub(crate) mod keygen;
pub(crate) mod ledger;
pub(crate) mod light;
pub(crate) mod localnet;
pub(crate) mod merge;
pub(crate) mod monitor;
pub(crate) mod poh;
pub(crate) mod replay;
pub(crate) mod scenario;
pub(crate) mod set_identity;
pub(crate) mod sim;
pub(crate) mod stake;
mod status;
pub(crate) mod surfpool;
pub(crate) mod tower;
pub(crate) mod trace;
pub(crate) mod turbine;
pub(crate) mod validator;

pub(crate) use ledger::restart::NodeLedgers;
