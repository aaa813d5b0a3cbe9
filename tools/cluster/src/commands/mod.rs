//! Commands that talk to a running localnet from another process.

mod airdrop;
pub(crate) mod cheats;
pub mod explain;
pub mod features;
pub(crate) mod localnet;
pub mod mechanisms;
pub mod member;
pub mod monitor;
pub mod page;
pub(crate) mod set_identity;
pub mod shortcuts;
pub(crate) mod stop;
pub(crate) mod wait;
