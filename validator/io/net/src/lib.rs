//! Networking: UDP, QUIC, TCP, HTTP, WebSocket and gRPC.
//!
//! # Design
//!
//! ```text
//!   peers     udp, quic, sync, ip_echo     datagrams and streams, with rate limits
//!             registry                     their live facts, and the limit on connected peers
//!   clients   http, websocket, grpc, page  servers that share connection and memory budgets
//!   console   node_report, operator        what a node says about itself, and orders over mutual TLS
//!   both      sockets, tls, faults, traffic
//! ```
//!
//! To follow a shred, start with [`udp::Outgoing::send_shred`] and the header of [`quic`].
//!
//! # Invariants
//! - Received bytes go to an [`inbox::Inbox`] or a [`udp::Endpoint`], and are not decoded here.
//! - Every listener has a connection limit, and every peer socket passes through [`faults`].
//!
//! # What this crate does not know
//! The node, and the rules of any protocol.

pub mod admin;
pub mod bound;
mod calls;
pub mod capped;
pub mod catching_up;
mod cheat_calls;
pub mod client;
pub mod connection_limit;
pub mod faults;
pub mod fork;
pub mod grpc;
mod half_close;
pub mod http;
pub mod http_server;
pub mod inbox;
pub mod ip_echo;
pub mod node_report;
pub mod operator;
pub mod page;
pub mod port_claim;
pub mod proxy;
pub mod quic;
pub mod registry;
mod resolver;
pub mod roots;
pub mod scrape;
pub mod served;
pub mod sockets;
pub mod sync;
pub mod tls;
pub mod traffic;
mod turns;
pub mod udp;
pub mod websocket;
