//! The node as RPC and gRPC clients see it.

pub(crate) mod airdrops;
pub(crate) mod bank_facts;
pub(crate) mod bundles;
pub mod chain;
pub(crate) mod cheats;
pub(crate) mod client_view;
pub mod evidence;
pub mod feed;
pub mod history;
pub(crate) mod imports;
mod in_flight;
pub(crate) mod landing;
pub(crate) mod network_reset;
pub(crate) mod new_view;
pub(crate) mod pacing;
pub mod readers;
mod starting;
pub mod streams;
