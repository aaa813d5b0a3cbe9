//! What a running node shares with other threads: its input queues, view, events and notes.
//!
//! # Design
//!
//! ```text
//!                                     +--------+ --> View, NewView --> RPC calls, metrics
//!  sockets, workers, RPC --> Lanes -> |  node  | --> Feed -----------> subscriptions, gRPC streams
//!                                     +--------+ --> Notes ----------> dashboard
//! ```
//!
//! The shell creates these handles, and gives the RPC backend and the explorer the ones that they need.
//!
//! # Invariants
//! - The node's thread never waits for a client.
//!
//! # What this module does not know
//! Which threads exist, or what clients ask for.

pub mod feed;
pub mod lanes;
pub mod new_view;
pub mod notes;
pub mod policies;
pub mod readiness;
pub mod recent_marks;
pub mod shell;
