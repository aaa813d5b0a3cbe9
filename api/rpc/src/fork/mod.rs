//! Fetches the accounts that a request touches, before a forking node serves it.
//!
//! A fork's bank lacks both the accounts that do not exist and those that it has not fetched. [`Presence`] tells them
//! apart. JSON-RPC, subscriptions, gRPC, cheats and the TPU each describe a request as a [`Footprint`], and serve it
//! only after [`Footprint::fetch`] has succeeded.

mod calls;
mod footprint;
mod matcher;
mod source;
mod transaction;

pub(crate) use calls::of_call;
pub use calls::of_subscriptions;
pub use footprint::Footprint;
pub use matcher::Matcher;
pub use source::{ForkSource, Needs, Presence, Scan, Selection};
