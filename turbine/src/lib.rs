//! Turbine: shredding, FEC sets, the retransmit tree, repair and bulk sync.
//!
// The README links these names to source files. The first definition wins, so rustdoc links them to the items.
//! [`Turbine`]: crate::Turbine
//! [`Shredder::shred`]: crate::Shredder::shred
//! [`ClusterNodes::retransmit_peers`]: crate::ClusterNodes::retransmit_peers
//! [`recover`]: crate::recover
//! [`repair`]: crate::repair
//! [`ServeRepair::answer`]: crate::serve_repair::ServeRepair::answer
//! [`duplicate_proof`]: crate::window::duplicate_proof
//! [`sync`]: crate::sync
//! [`HELD_BYTES_MAX`]: crate::HELD_BYTES_MAX
//! [`ShredSource`]: crate::ShredSource
//!
#![doc = include_str!("../README.md")]
//!
//! # Example
//! A leader shreds a batch into one FEC set. A validator that gets only the coding shreds recovers the data.
//! ```
//! use solana_keypair::Keypair;
//! use sundog_turbine::{Shredder, recover};
//! use sundog_types::{Hash, Slot, sign::Identity};
//!
//! let leader = Identity::new(Keypair::new_from_array([1; 32]));
//! let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default())?;
//! let sets = shredder.shred(b"serialized entries", 0, false, &leader)?;
//! assert_eq!((sets[0].data.len(), sets[0].code.len()), (32, 32));
//!
//! let recovered = recover(&sets[0].code)?;
//! assert_eq!(recovered[0].data(), b"serialized entries");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

// The stages.
pub mod backlog;
mod broadcast;
pub mod cluster_nodes;
pub mod filter;
pub mod repair;
mod retransmit;
pub mod serve_repair;
pub mod shredder;
mod sigverify;
pub mod sync;
pub mod window;

// The machine, and what its stages share.
pub mod config;
mod context;
mod machine;
mod metrics;
pub mod ports;
mod sender;
mod set_id;
mod small_map;

/// The most memory that a [`Turbine`] holds with the default capacities, in bytes, whatever arrives. That is about
/// 440 MB, if nothing is rooted for hours and all FEC sets are full. While the root keeps up, it holds about 20 MB.
///
/// The estimate for trees assumes a cluster of 5,000 nodes. Repair and its server need about 20 MB more, and repair by
/// block id up to `BLOCKS_MAX` blocks.
pub const HELD_BYTES_MAX: usize =
    window::BYTES_MAX + sigverify::BYTES_MAX + retransmit::BYTES_MAX + cluster_nodes::BYTES_MAX;

const _: () = assert!(HELD_BYTES_MAX < 480 << 20);

pub use cluster_nodes::shuffle::WeightedShuffle;
pub use cluster_nodes::tree::{ClusterNodes, Hop, Order, TreeRng};
pub use cluster_nodes::tree_cache::TreeCache;
pub use config::{ConfigError, TurbineConfig, Versions};
pub use machine::Turbine;
pub use metrics::{DropReason, Metrics, Refusal, SendKind};
pub use ports::{
    DeadReason, DuplicateReason, Effect, EpochInfo, Input, MirrorKind, Mirrors, RepairKind, Route, Sender, VerifyItem,
};
pub use serve_repair::{ServedKind, ShredSource};
pub use shredder::recover::{RecoverError, recover};
pub use shredder::{FecSet, Shredder};
pub use window::block::Status;
pub use window::recovery::RecoverJob;
pub use window::timeline::{Arrival, ArrivalPath, ShredTimeline, ShredTimelineError};
