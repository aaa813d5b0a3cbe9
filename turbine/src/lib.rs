//! Turbine: shredding, FEC sets, the retransmit tree, repair and bulk sync.
//!
//! # Design
//!
//! A leader cuts its block into shreds, in FEC sets of 32 data and 32 coding shreds. Each shred travels down its own
//! stake-weighted tree, so the whole cluster shares the upload. Any 32 shreds of a set recover the rest, and repair
//! fetches what is still missing.
//!
//! ```text
//!  our entries --> shredder ------------------+--> broadcast --> root of the tree
//!                                             v
//!  tree parent --> filter --> sigverify --> window --> ledger, replay
//!                    ^                       |  |
//!                    |                       |  +--> retransmit --> our children
//!  peers <-------> repair <- missing shreds -+
//!  peers <-------> serve_repair <-- ledger
//!  peers <-------> sync <--> ledger          gossip, stakes --> cluster_nodes --> each shred's tree
//! ```
//!
//! Each stage is a folder that owns its state. [`Turbine`], in [`machine`], routes between all but [`shredder`] and
//! [`sync`], which the node drives itself. Signature checks and recovery leave as [`Effect`]s for the caller's thread
//! pool, and their results come back as [`Input`]s. [`kernel`] has the SIMD code for erasure coding.
//!
//! | to see how a node | read | in Agave |
//! |---|---|---|
//! | shreds entries | [`Shredder::shred`] | `Shredder` |
//! | finds a shred's retransmit peers | [`ClusterNodes::retransmit_peers`] | `ClusterNodes::get_retransmit_addrs` |
//! | recovers an FEC set | [`Codec::recover`] | `merkle::recover` |
//! | requests missing shreds | [`repair`] | `RepairService` |
//! | serves repair | [`Serve::answer`](serve_repair::Serve::answer) | `ServeRepair` |
//! | proves a duplicate block | [`window::duplicate_proof`] | `duplicate_shred.rs` |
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

// The stages.
mod broadcast;
pub mod cluster_nodes;
pub mod filter;
pub mod repair;
mod retransmit;
pub mod serve_repair;
pub mod shredder;
pub mod sigverify;
pub mod sync;
pub mod window;

// The machine, and what its stages share.
mod compat;
pub mod config;
mod context;
pub mod kernel;
pub mod machine;
pub mod metrics;
pub mod ports;
mod sender;
mod set_id;
mod small_map;

/// The most memory that a [`Turbine`] holds with the default capacities, in bytes, whatever arrives: some 440 MB if
/// nothing is rooted for hours and all FEC sets are full, some 20 MB while blocks are rooted as they come. The part for
/// trees assumes a cluster of 5,000 nodes. Repair and its server need some 20 MB on top, and repair by id up to
/// [`BLOCKS_MAX`](repair::by_id::BLOCKS_MAX) blocks.
pub const HELD_BYTES_MAX: usize =
    window::BYTES_MAX + sigverify::BYTES_MAX + retransmit::BYTES_MAX + cluster_nodes::BYTES_MAX;

const _: () = assert!(HELD_BYTES_MAX < 480 << 20);

pub use cluster_nodes::shuffle::WeightedShuffle;
pub use cluster_nodes::tree::{ClusterNodes, Hop, Order, TreeRng};
pub use cluster_nodes::tree_cache::TreeCache;
pub use config::{ConfigError, TurbineConfig, Versions};
pub use machine::Turbine;
pub use metrics::{DropReason, Metrics, Refusal, SendKind};
pub use ports::{DeadReason, DuplicateReason, Effect, EpochInfo, Input, RepairKind, Route, Sender, VerifyItem};
pub use repair::peers::RepairPeer;
pub use serve_repair::{ServedKind, ShredSource};
pub use shredder::recover::{Codec, RecoverError};
pub use shredder::{FecSet, Shredder, ShredderError};
pub use window::block::Status;
pub use window::recovery::RecoverJob;
pub use window::timeline::{Arrival, ArrivalPath, Timeline, TimelineError};

#[doc(hidden)]
pub use compat::{How, Place, paths::*, ping};
