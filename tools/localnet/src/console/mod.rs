//! Watches and commands a cluster, whoever owns its processes.
//!
//! ```text
//!   control          the commands' connection: a loopback port and a token in control.json
//!   hub, relay       the nodes' notes and answers, for the dashboard and `status`
//!   saturation       whether a localnet is too much for its machine
//!   orders           what a fault command changes, and when it ends
//!   faucet           signs airdrops for nodes that have no faucet key
//!   remote           `sundog console`: all of the above for nodes that it finds through gossip
//! ```
//!
//! A localnet's supervisor embeds the same parts, lists the nodes that it has started, and writes fault rules to their
//! standard input.

mod airdrop_button;
pub mod control;
pub(crate) mod faucet;
pub(crate) mod hub;
pub mod orders;
mod relay;
pub mod remote;
mod saturation;
