//! Turbine: shredding, FEC sets, the retransmit tree, repair and bulk sync.
//!
//! # Design
//!
//! A leader cuts its block into shreds, in FEC sets of 32 data and 32 coding shreds. Each shred travels down its own
//! stake-weighted tree, so the whole cluster shares the upload. Any 32 shreds of a set recover the rest, and repair
//! fetches what is still missing.
//!
//! ```text
//!  our entries --> Shredder ---------------------------+--> BroadcastStage --> root of the tree
//!                                                      v
//!  tree parent --> ShredFilter --> ShredSigVerifier --> WindowService --> ledger, replay
//!                      ^           one check per set    |   | insert, recover
//!                      |                                |   +--> RetransmitStage --> our children
//!  peers <-------> RepairService <-- missing shreds ----+
//!  peers <-------> Serve <-- ledger
//! ```
//!
//! [`Turbine`] routes between these stages. Each owns its state, and none can reach the machine. Signature checks and
//! recovery leave as [`Effect`]s for the caller's thread pool, and their results come back as [`Input`]s.
//!
//! | to see how a node | read | in Agave |
//! |---|---|---|
//! | shreds entries | [`Shredder::shred`] | `Shredder` |
//! | finds a shred's retransmit peers | [`ClusterNodes::retransmit_peers`] | `ClusterNodes::get_retransmit_addrs` |
//! | recovers an FEC set | [`Codec::recover`] | `merkle::recover` |
//! | requests missing shreds | [`repair`] | `RepairService` |
//! | serves repair | [`Serve::answer`](repair::serve::Serve::answer) | `ServeRepair` |
//! | proves a duplicate block | [`gather::proof`] | `duplicate_shred.rs` |
//! | catches up from far behind | [`sync`] | no counterpart |
//!
//! **Floods.** The cheapest checks run first, and each sender gets a share of the verification queue, so forged shreds
//! cannot crowd out honest ones. A full window evicts the FEC set that is farthest from replay.
//!
//! **Repair** works upward from the root, and requests a shred 250 ms after its neighbors' reference ticks say that it
//! was due. Orphan requests find unknown parents, up to eleven ancestors at a time. Peers that advertise the slot are
//! asked first.
//!
//! **Equivocation** is reported as [`Effect::Duplicate`], once per slot and [`DuplicateReason`]. Two conflicting FEC
//! sets are both retransmitted, so that every node sees the conflict, and a third is dropped. We keep the first, and
//! abandon the slot if it was incomplete.
//!
//! A [`Timeline`] records when and how each shred of a slot arrived.
//!
//! # Example
//! A leader shreds a batch into one FEC set. A validator that gets only the coding shreds recovers the data.
//! ```
//! use solana_keypair::Keypair;
//! use sundog_turbine::{Codec, Shredder};
//! use sundog_types::{Hash, Slot, sign::Identity};
//!
//! let leader = Identity::new(Keypair::new_from_array([1; 32]));
//! let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default())?;
//! let sets = shredder.shred(b"serialized entries", 0, false, &leader)?;
//! assert_eq!((sets[0].data.len(), sets[0].code.len()), (32, 32));
//!
//! let recovered = Codec::new().recover(&sets[0].code)?;
//! assert_eq!(recovered[0].data(), b"serialized entries");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Invariants
//! - Batches of a slot leave in order, from index 0, without gaps, and `Complete` comes after the last.
//! - Nothing unsigned is kept, stored or retransmitted, or evicts anything. A shred is retransmitted at most once.
//! - A resigned shred that came by Turbine carries the signature of this node's parent in its tree, where the epoch has
//!   that rule and this node has stake; it leaves with this node's own.
//! - An address that has not answered a ping gets at most a ping, which is shorter than its request.
//! - The memory held, apart from repair's, is bounded by [`HELD_BYTES_MAX`]. What is farthest from replay is evicted
//!   for what is nearer.
//!
//! # What this crate does not know
//! Sockets, clocks, the signature pool, the ledger's tables (it reads them through [`ShredSource`]), entries, banks,
//! votes, and gossip (it says what proves a contradiction, not whom to tell).

mod broadcast_stage;
pub mod checks;
mod compat;
pub mod config;
mod context;
pub mod gather;
pub mod kernel;
pub mod machine;
pub mod metrics;
pub mod ports;
#[doc(hidden)]
pub mod prehashed;
pub mod recover;
pub mod repair;
mod repair_service;
mod retransmit_stage;
mod sender;
mod set_id;
mod shares;
mod shred_filter;
pub mod shredder;
mod sigverify_shreds;
mod small_map;
pub mod spread;
pub mod sync;
mod waiting;
mod window_service;

/// The most memory that a [`Turbine`] holds with the default capacities, in bytes, whatever arrives: some 440 MB if
/// nothing is rooted for hours and all FEC sets are full, some 20 MB while blocks are rooted as they come. The part for
/// trees assumes a cluster of 5,000 nodes. Repair and its server need some 20 MB on top, and repair by id up to
/// [`BLOCKS_MAX`](repair::by_id::BLOCKS_MAX) blocks.
pub const HELD_BYTES_MAX: usize = gather::GATHER_BYTES_MAX
    + checks::CHECKS_BYTES_MAX
    + spread::relay::RELAY_BYTES_MAX
    + gather::decoding::DECODING_BYTES_MAX
    + gather::arrivals::ARRIVALS_BYTES_MAX
    + spread::SPREAD_BYTES_MAX;

const _: () = assert!(HELD_BYTES_MAX < 480 << 20);

pub use config::{ConfigError, TurbineConfig, Versions};
pub use gather::block::Status;
pub use gather::timeline::{Arrival, How, Timeline, TimelineError};
pub use machine::Turbine;
pub use metrics::{DropReason, Metrics, Refusal, SendKind};
pub use ports::{DeadReason, DuplicateReason, Effect, EpochInfo, Input, RepairKind, Route, Sender, VerifyItem};
pub use recover::{Codec, RecoverError, RecoverJob};
pub use repair::peers::RepairPeer;
pub use repair::serve::{ServedKind, ShredSource};
pub use shredder::{FecSet, Shredder, ShredderError};
pub use spread::shuffle::WeightedShuffle;
pub use spread::tree::{ClusterNodes, Hop, Order, TreeRng};
pub use spread::tree_cache::TreeCache;

#[doc(hidden)]
pub use compat::{Place, paths::*, ping};
