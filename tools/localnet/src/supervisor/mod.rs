//! The process that starts the nodes, watches them and applies faults.

pub(crate) mod advisories;
pub mod agave;
pub(crate) mod agave_node;
mod airdrop_button;
pub(crate) mod clock_wait;
pub mod control;
pub(crate) mod damage;
mod disk_guard;
pub(crate) mod faults;
pub mod hard_fork;
pub(crate) mod hub;
mod identities;
pub mod interrupt;
pub(crate) mod lagging;
pub mod node_process;
pub mod nodes;
pub(crate) mod orders;
pub mod ports;
mod power_cut;
mod slow_stake;
pub mod terminal;
pub mod up;
pub mod watch;
