//! JSON-RPC, subscriptions and REST, without the HTTP server.
//!
//! # Design
//!
//! ```text
//!  POST body -----> request ---> methods ---> reply          +-------------------------------+
//!                                   |                        | Chain: what the node published|
//!                                   +----------------------->| facts, peers, leaders,        |
//!  GET path ------> rest ----------------------------------->| three banks, history,         |
//!                                                            | submit, airdrop               |
//!  WebSocket text > +---------------+ --> replies            +-------------------------------+
//!  ChainEvent ----> | Subscriptions | --> notifications                      ^
//!                   +---------------+ ---------------------------------------+
//! ```
//!
//! [`Rpc`] has no state except its counters and recent profiles, and is shared by all connections; [`Subscriptions`] is a
//! [`sundog_types::Machine`] that remembers who subscribed to what. Both read the node through [`chain::Chain`] alone,
//! so a test needs no node. Wire formats use the published client types wherever there are any: what a stock client
//! cannot read does not compile or fails a test.
//!
//! # Invariants
//! - No body, however hostile, panics or allocates by a length it claims. Its length bounds the calls in a batch.
//! - An answer comes from one bank, and says which one.
//! - Every list that a caller can make long has a limit; beyond it the caller gets an error with an explanation.
//! - Everything that is written for a reader counts against one [`budget`], from before it is written until it is sent.
//! - A refused subscription gets an answer; an accepted one is counted until it ends.
//!
//! # What this crate does not know
//! HTTP, WebSocket frames, sockets, clocks, how banks and ledgers work inside.

pub mod block_engine;
pub mod budget;
pub mod chain;
pub mod cheater;
mod commitment;
pub mod decode;
mod encoding;
pub mod error;
mod filters;
pub mod fork;
pub mod genesis_alias;
mod history;
pub mod idl;
pub mod matching;
mod methods;
mod origin;
mod params;
mod preflights;
mod prices;
mod profiles;
pub mod request;
pub mod rest;
pub mod rewards;
mod rpc;
mod submission;
pub mod subscriptions;
mod text;

pub use budget::{Budget, Purse};
pub use chain::{BankView, Chain, History, HistoryReader};
pub use commitment::Commitment;
pub use error::{Expired, RpcError};
pub use methods::cheats::export::{Export, SNAPSHOT_PATH};
pub use methods::cheats::switches::LockedMethods;
pub use methods::{method_names, providers::out_of_scope::searcher_refusal};
pub use origin::Origin;
pub use prices::{BlockPrices, Prices, RecentPrices};
pub use rpc::{Caller, Metrics, Reply, Rpc, Work};
pub use subscriptions::{ChainEvent, SubscriptionEffect, SubscriptionInput, Subscriptions};
pub use text::Text;

/// The Surfpool release whose responses the cheatcodes match.
pub const SURFNET_VERSION: &str = "1.7.0";
