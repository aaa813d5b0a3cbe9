//! The transport between nodes: QUIC, UDP, TLS and the peer registry.
//!
//! # Design
//!
//! ```text
//!   udp, quic                     datagrams and streams, with rate limits
//!   sync                          the links that carry bulk sync
//!   ip_echo                       tells a node its public address, and checks that its ports are reachable
//!   registry                      the peers' live facts, and the limit on connected peers
//!   tls                           certificates that prove a node's identity
//!   sockets, bound, port_claim    binding and reserving ports
//!   faults, traffic               injected link faults, and counters
//! ```
//!
//! To follow a shred, start with [`udp::Outgoing::send_shred`] and the header of [`quic`].
//!
//! # Invariants
//! - Received bytes go to an [`inbox::Inbox`] or a [`udp::Endpoint`], and are not decoded here.
//! - Every listener has a connection limit, and every peer socket passes through [`faults`].
//!
//! # What this crate does not know
//! The node, the rules of any protocol, and the servers that clients use.

pub mod bound;
pub mod faults;
pub mod inbox;
pub mod ip_echo;
pub mod port_claim;
pub mod quic;
pub mod registry;
pub mod sockets;
pub mod sync;
pub mod tls;
pub mod traffic;
pub mod udp;
