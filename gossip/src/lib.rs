//! Gossip: the CRDS table, with push, prune and pull.
//!
//! # Design
//!
//! Every node publishes signed values about itself: its addresses, its votes and the slots that it has. Gossip
//! replicates them into every node's CRDS [table], where the newest value for each label wins. The [wire] format is
//! Agave's, byte for byte.
//!
//! ```text
//!  datagram --> ingress/ ----------------> machine/
//!               rate limits, signatures       |
//!                  +---------------+----------+-------+---------------+
//!                  v               v                  v               v
//!                push/           pull/              ping/          health/ --> warnings
//!             push, prune   request, response     ping, pong       clock skew, wrong chain
//!                  ^               ^                  | verified contact infos
//!                  v               v                  v
//!                +--------------------------------------+ --> peers, votes
//!  publish/ ---> | cluster_info/, which owns the table/ | --> peer_slots.rs --> who has which slots
//!  our values    +--------------------------------------+ --> duplicates.rs --> duplicate block proofs
//! ```
//!
//! The diagram shows where each part is in `src/`. [`Gossip`] routes between the parts. Each owns its state, and none
//! can reach the machine. They share only what is in `context.rs`, such as the time and the rate limiter.
//!
//! | to see how a node | read | in Agave |
//! |---|---|---|
//! | chooses push peers | [`ActiveSet::receivers`](push::active::ActiveSet::receivers) | `PushActiveSet::get_nodes` |
//! | prunes relayers | [`Received::select_prunes`](push::received::Received::select_prunes) | `ReceivedCache::prune` |
//! | serves a pull request | [`Pull::answer`](pull::Pull::answer) | `CrdsGossipPull::generate_pull_responses` |
//! | inserts a value | [`Table::offer`](table::Table::offer) | `Crds::insert` |
//! | verifies an address | [`Pings`](ping::Pings) | `PingCache` |
//! | tracks its peers' slots | [`peer_slots`] | `ClusterSlots` |
//! | assembles duplicate proofs | [`duplicates`] | `DuplicateShredHandler` |
//!
//! A new node pulls from its [entrypoints](pull::entrypoints), and falls back on peers from its last run.
//! [`EntrypointNames`] tells the caller when to resolve an entrypoint's host name again. After a
//! restart, the cluster still holds its old values, so it continues from their indexes and wallclocks. If it sees a
//! newer instance with the same identity, it tells its caller to stop.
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
//! - Only [`check()`] makes a [`Checked`], so the machine sees only sanitized messages with valid signatures.
//! - A datagram never makes us send more than its own size to unverified addresses, and a contact info enters the
//!   table only after its address has answered a ping.
//! - Input is [rate limited](ingress::rate_limiter) by address, identity and origin, so no peer can crowd out another.
//! - Verified, pinged and unverified peers have separate budgets. Unstaked callers cannot use up the pull budget.
//! - A value with our identity enters the table only if this instance published it.
//! - A node's values are evicted only for a node with more stake.
//! - Everything that grows with what others send is bounded by named constants, in total by [`held::held_bytes_max`];
//!   evictions and drops are counted by reason. The optional log of messages has its own capacity.
//! - Same inputs, same seed: same effects.
//! - Simulations run the same code as a node, with one exception: [`Roster`].
//!
//! # What this crate does not know
//! Sockets, threads and disks; what a vote means (it only passes votes on); which shreds prove a duplicate slot; which
//! slots this node has, and what it does with the knowledge of who has them; where stakes come from; where known peers
//! are stored; TCP, over which a node learns its public address before gossip begins.

pub mod cluster_info;
mod compat;
pub mod config;
mod context;
pub mod drops;
pub mod duplicates;
pub mod health;
pub mod ingress;
pub mod machine;
pub mod metrics;
pub mod peer_slots;
pub mod ping;
pub mod ports;
mod publish;
pub mod pull;
pub mod push;
pub mod table;
pub mod wire;

pub use cluster_info::Roster;
pub use config::{Contact, GossipConfig, KnownPeer};
pub use drops::DropReason;
pub use health::{Trouble, TroubleKind};
pub use ingress::{Checked, ValueCache, check, check_all, check_all_cached, check_with, rate_limiter::PacketLimits};
pub use machine::{Gossip, held};
pub use metrics::Metrics;
pub use ports::{Effect, Input};
pub use pull::names::EntrypointNames;
pub use wire::bloom;
pub use wire::value::{CrdsData, CrdsValue};

#[doc(hidden)]
pub use compat::{
    check, clocks, entrypoints, filters, known, limits, prompt, recent, registry, roster, slots_heard, trouble,
};
