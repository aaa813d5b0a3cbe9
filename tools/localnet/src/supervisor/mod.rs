//! The process that starts the nodes, watches them and applies faults.
//!
//! ```text
//!   Session     the loop: commands in, reports out through the Frontend
//!    `- Localnet
//!        |- Registry    the plan and the list of nodes, as in plan.json and cluster.json
//!        |- Launcher    each node's ports, binary and command line
//!        |- Processes   the nodes that run, and those that failed
//!        |- Faults      fault rules
//!        |- Clients     the relays of the clients that have a place
//!        `- Damage      files that were corrupted or lost on purpose
//! ```

mod advisories;
pub mod agave;
mod agave_node;
mod clients;
pub(crate) mod clock_wait;
mod damage;
pub mod disk_guard;
mod faults;
pub(crate) mod frontend;
pub mod hard_fork;
mod identities;
pub(crate) mod lagging;
pub(crate) mod launcher;
pub(crate) mod ledgers;
pub(crate) mod localnet;
mod log_stream;
pub mod node_process;
mod opening;
mod orders;
mod power_cut;
mod processes;
pub(crate) mod registry;
mod rejoins;
mod reload;
mod rollback;
pub(crate) mod session;
mod setups;
mod slow_stake;
pub mod terminal;
mod ticker;
pub mod watch;

pub use advisories::clock_ahead;
