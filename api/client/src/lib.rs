//! Blocking clients of a node's JSON-RPC, metrics, dashboard, and operator and admin ports.
//!
//! # Design
//!
//! ```text
//!   Client                 JSON-RPC, with typed methods for the common calls
//!   scrape, catching_up    the metrics endpoint
//!   node_report            what a node says about its host, ports and chain
//!   roots                  rooted snapshots and block headers
//!   dashboard              the dashboard's API, or the same notes from any validator's JSON-RPC
//!   operator, admin        fault rules over mutual TLS, and identity changes on loopback
//!   fork                   a forked cluster's accounts, which a node asks of its localnet
//! ```
//!
//! The messages of Sundog's own protocols are defined here, and `sundog-server` uses the same types.
//!
//! # Invariants
//! - Every call has a timeout.
//!
//! # What this crate does not know
//! The node, and how a server is implemented.

pub mod admin;
pub mod catching_up;
pub mod dashboard;
pub mod fork;
pub mod node_report;
pub mod operator;
pub mod proxy;
mod resolver;
pub mod roots;
mod rpc;
pub mod scrape;

pub use rpc::{CallError, Client, LEDGER_VIEW, Preflight, RequestError, host_of, quote_from};
pub use rpc::{Health, LatestBlockhash, SignatureStatus, VoteAccount, VoteAccounts, WithContext};
