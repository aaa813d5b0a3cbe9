//! Each query that the tools send to a node, with the type of its reply.
//!
//! # Design
//!
//! ```text
//!   a command --Query--> Source --path--> Question or Subject --> the explorer
//!             <-Reply---        <--------------- JSON -----------
//! ```
//!
//! [`query`] pairs each path with its reply, and each other public module has the replies on one subject. The explorer
//! fills in the same structs that the commands read, so renaming a field breaks the build until both agree.
//!
//! # Invariants
//! - A node that does not respond, or whose reply does not parse, is a [`Silence`]. If all are silent, the query fails.
//! - A field that the oldest supported node does not send is optional or has a default.
//! - Times are in milliseconds since the Unix epoch, unless a field says otherwise.
//!
//! # What this module does not know
//! Sockets, ledgers, and how a reply is displayed.

pub mod arrivals;
pub mod decodable;
pub mod entries;
pub mod executions;
pub mod explanation;
pub mod failures;
pub mod features;
pub mod forks;
pub mod gossip;
pub mod gulfstream;
pub mod lists;
mod numbering;
pub mod pages;
pub mod poh;
pub mod query;
mod question;
pub mod queue;
mod replies;
pub mod senders;
pub mod shreds;
pub mod subject;
pub mod text;
pub mod transaction;
pub mod votes;

pub use numbering::Numbering;
pub use query::{Facts, Query};
pub use question::Question;
pub use replies::{Answer, Gathered, NodeId, Reply, Silence, Source, Unanswered};
