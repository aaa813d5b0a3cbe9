//! Gossip: the CRDS table, with push, prune and pull.
//!
// The README links these names to source files. The first definition wins, so rustdoc links them to the items.
//! [`wire`]: crate::wire
//! [`Gossip`]: crate::Gossip
//! [`ActiveSet::receivers`]: crate::push::active::ActiveSet::receivers
//! [`Pull::answer`]: crate::pull::Pull::answer
//! [`Table::insert`]: crate::table::Table::insert
//! [`Pings`]: crate::ping::Pings
//! [`peer_slots`]: crate::peer_slots
//! [`entrypoints`]: crate::pull::entrypoints
//! [`check()`]: crate::check()
//! [`held_bytes_max`]: crate::held::held_bytes_max
//! [`Roster`]: crate::Roster
//!
#![doc = include_str!("../README.md")]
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

mod cluster_info;
pub mod config;
mod context;
pub mod drops;
mod duplicates;
mod health;
mod ingress;
pub mod machine;
mod metrics;
pub mod peer_slots;
pub mod ping;
mod ports;
mod publish;
pub mod pull;
pub mod push;
pub mod table;
pub mod wire;

pub use cluster_info::Roster;
pub use config::{Contact, GossipConfig, KnownPeer};
pub use drops::DropReason;
pub use health::{HealthWarning, HealthWarningKind};
pub use ingress::{Checked, ValueCache, check, check_all, rate_limiter::PacketLimits};
pub use machine::{Gossip, held};
pub use metrics::Metrics;
pub use ports::{Effect, Input};
pub use pull::names::EntrypointNames;
pub use wire::bloom;
pub use wire::value::{CrdsData, CrdsValue};
