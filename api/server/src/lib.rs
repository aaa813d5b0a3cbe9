//! The servers: HTTP, WebSocket, gRPC, the dashboard, and the operator and admin ports.
//!
//! # Design
//!
//! ```text
//!   capped        a TCP listener with a capacity, which evicts idle connections
//!   http          JSON-RPC and REST, and the files in `served`
//!   websocket     subscriptions
//!   grpc          the Yellowstone streams of `geyser`
//!   dashboard     one HTML page, and the API that it reads
//!   operator      fault rules from a console, over mutual TLS
//!   admin         identity changes, on loopback
//!   fork          a forked cluster's accounts, from a localnet to its nodes
//! ```
//!
//! HTTP, WebSocket and gRPC clients share one memory budget. Where Sundog's tools are the only clients, the messages
//! are defined in [`sundog_client`].
//!
//! # Invariants
//! - Every listener has a connection limit.
//!
//! # What this crate does not know
//! The node. A server reaches it through a trait or a channel that its caller supplies.

pub mod admin;
mod calls;
mod cheat_calls;
pub mod connection_limit;
pub mod dashboard;
mod export;
pub mod fork;
pub mod geyser;
pub mod grpc;
mod half_close;
pub mod http;
pub mod http_server;
pub mod limited_listener;
pub mod operator;
pub mod served;
mod turns;
pub mod websocket;

pub use cheat_calls::origin as origin_of;
