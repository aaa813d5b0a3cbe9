//! The process that starts the nodes, watches them and applies faults.

pub(crate) mod advisories;
pub(crate) mod agave;
pub(crate) mod agave_node;
mod airdrop_button;
pub(crate) mod clock_wait;
pub(crate) mod control;
pub(crate) mod damage;
mod disk_guard;
pub(crate) mod faults;
pub(crate) mod hard_fork;
pub(crate) mod hub;
mod identities;
pub(crate) mod interrupt;
pub(crate) mod lagging;
pub(crate) mod node_process;
pub(crate) mod nodes;
pub(crate) mod orders;
pub(crate) mod ports;
mod power_cut;
mod slow_stake;
pub(crate) mod terminal;
pub(crate) mod up;
pub(crate) mod watch;
