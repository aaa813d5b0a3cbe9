//! An RPC gateway that behaves like a hosted provider, and injects a seed's faults.
//!
//! # Design
//!
//! ```text
//!   app --> http, websocket, grpc --> primary node, lagging nodes
//!                |   |   `----> landing: orders to the cluster, and other people's transactions
//!              Plan  `--------> journal (parsed on its own thread) --> Record
//! ```
//!
//! A `Plan` is a pure function from a request's position, such as "the third transaction", to a fault. The selector
//! fits a seed's faults to the requests that the app really makes. Faults last for a number of blocks, so a slow
//! machine gets the same faults as a fast one.
//!
//! The *app* is the process that uses the gateway. In a test suite, it consists of *test code* and the *product*, which
//! is the code that the tests call. A *calm* plan has no faults.
//!
//! # Invariants
//! - Every result that an app receives came from a node, except the signature of a transaction that it sent itself.
//! - Without a fault, an HTTP request goes to the primary node and no notification is ahead of that node, so staleness
//!   always has a fault as its cause.
//! - Cheats, airdrops and their confirmations get no fault, and neither does a request outside the plan's scope.
//! - An app that retries and reconnects gets past every fault, and none cuts off a third of the stake.
//!
//! # What this crate does not know
//! How a localnet is started, and whether an app passed.

mod call;
mod clock;
mod control;
pub mod effect;
pub mod fault;
mod grpc;
mod holdback;
mod http;
mod idle;
pub mod journal;
mod landing;
mod listeners;
mod node_message;
pub mod origin;
pub mod plan;
mod pool;
mod profile;
pub mod read_service;
pub mod scope;
mod selector;
pub mod server;
mod setup;
mod shared;
mod tables;
#[cfg(test)]
mod tests;
mod websocket;

pub use {
    call::{Commitment, Transaction},
    control::Control,
    fault::Trigger,
    journal::{Fact, Landing, Stamp},
    listeners::Listeners,
    pool::Node,
    profile::Profile,
    server::Output,
};
