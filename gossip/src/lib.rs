//! Gossip: the CRDS table, with push, prune and pull.
//!
//! # Design
//!
//! ```text
//!  datagram --accept--> --check()--> Checked --> Gossip::handle
//!            (limits)     (pool)                   |  limits   how much input is processed
//!                                                  |  ping     who has proven where it listens
//!                                                  |  table    newest value of each label, of each node
//!   own votes, slots, proofs -----> publish ------>|  push     new values to a few peers, which pass them on; prunes
//!   entrypoints, known peers ----> which to ask -->|  pull     filters of what we have; answers to those of others
//!                                                  v
//!                    Send | Peers (registry) | Vote | Slots | Duplicate | AnotherInstance | Trouble
//! ```
//!
//! Nodes publish signed values about themselves: where they listen, what they vote for, which slots they have. A value
//! is filed under its label; of two with one label the newer stays. New values are pushed to a few peers at once
//! ([`mod@push`]): these are chosen by stake and replaced gradually, and a peer that brings only what others brought
//! sooner is asked to stop. What pushes miss is pulled: a node sends a Bloom filter of the hashes it has and gets the
//! values that the filter lacks. Formats and rules are those of the reference (section 6), byte for byte.
//!
//! A machine that knows nobody asks its [`entrypoints`], and peers of an earlier run if these are silent. It reports as
//! [`trouble`] what isolates it and what it cannot fix itself: a wrong clock ([`clocks`]), another chain, silent
//! entrypoints. If another instance with the same identity started later, the machine reports that, so that this one
//! stops.
//!
//! [`peer_slots`] and [`duplicates`] extract what is new in others' values and pass it to the node: who has which
//! slots, and proofs of duplicate slots, assembled from their chunks. After a restart under the same identity, others
//! still hold the values of the earlier instance. So a machine listens for those first and continues after them, and
//! republishes with a later wallclock whatever would lose against them.
//!
//! # Example
//! A new node sends a pull request to its entrypoint. The caller owns the socket and the clock.
//! ```
//! use solana_keypair::Keypair;
//! use std::sync::Arc;
//! use sundog_gossip::{Contact, Effect, Gossip, GossipConfig, wire::Protocol};
//! use sundog_types::{Machine, Now, sign::Identity};
//!
//! let entrypoint = "127.0.0.1:8001".parse()?;
//! let mut contact = Contact::default();
//! contact.addresses.gossip = Some("127.0.0.1:8002".parse()?);
//! let config = GossipConfig { entrypoints: vec![entrypoint], allow_private: true, ..GossipConfig::new(1, contact) };
//! let identity = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
//! let now = Now { mono_us: 0, unix_ms: 1_800_000_000_000 };
//! let mut gossip = Gossip::new(config, identity, [0; 32], now)?;
//!
//! let mut effects = Vec::new();
//! gossip.handle_timeout(now, &mut effects);
//! let Some(Effect::Send { to, bytes }) = effects.first() else { panic!("nothing was sent") };
//! assert_eq!(*to, entrypoint);
//! assert!(matches!(Protocol::decode(bytes), Ok(Protocol::PullRequest(..))));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Invariants
//! - Only [`check()`] makes a [`Checked`]: whatever the
//!   machine sees has valid bounds and signatures.
//! - What one datagram makes us send to addresses that have not answered a ping is no longer than the datagram
//!   ([`ping`] has the rules), and a contact info that names such an address is not in the table.
//! - All input is limited by address, by identity and by origin ([`limits`]), so that one peer can neither displace
//!   others' values nor keep others from being served.
//! - Known peers, strangers and pinged addresses do not compete for the right to have their datagrams processed; nor do
//!   callers with and without stake compete for answers.
//! - Our own values come from us alone: nothing from outside enters the table under our identity.
//! - A value of a node with less stake never displaces one of a node with as much or more.
//! - Everything that grows with what others send is bounded by named constants, in total by [`held::held_bytes_max`];
//!   evictions and drops are counted by reason.
//! - Same inputs, same seed: same effects.
//! - Simulations run the same code as a node, with one exception: [`roster`].
//!
//! # What this crate does not know
//! Sockets, threads and disks; what a vote means (it only passes votes on); which shreds prove a duplicate slot; which
//! slots this node has, and what it does with the knowledge of who has them; where stakes come from; where known peers
//! are stored; TCP, over which a node learns its public address before gossip begins.

pub mod bloom;
pub mod check;
pub mod clocks;
mod compat;
pub mod config;
pub mod drops;
pub mod duplicates;
pub mod entrypoints;
pub mod filters;
pub mod limits;
pub mod machine;
pub mod metrics;
pub mod peer_slots;
pub mod ping;
pub mod ports;
pub mod prompt;
mod publish;
pub mod pull;
pub mod push;
pub mod registry;
pub mod roster;
pub mod table;
pub mod trouble;
pub mod wire;

pub use check::{Checked, check, check_all, check_with};
pub use config::{Contact, GossipConfig, KnownPeer};
pub use drops::DropReason;
pub use limits::PacketLimits;
pub use machine::{Gossip, held};
pub use metrics::Metrics;
pub use ports::{Effect, Input};
pub use roster::Roster;
pub use trouble::{Trouble, TroubleKind};
pub use wire::value::{CrdsData, CrdsValue};

#[doc(hidden)]
pub use compat::{known, recent, slots_heard};
