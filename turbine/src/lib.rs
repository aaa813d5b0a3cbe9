//! Turbine: shredding, FEC sets, the retransmit tree, repair and bulk sync.
//!
//! # Design
//!
//! ```text
//!  leader:    batch -> Shredder -> FecSet --Own--> +---------+ --Send--> root of the shred's tree
//!  network:   shred ------------------------Shred> |         | --Send--> children in the tree
//!             answer, ping -------RepairResponse-> | Turbine | --SendRepair--> requests, pongs
//!             request, pong -------RepairRequest-> |         | --SendServed--> shreds, pings
//!  pool:      signatures ---------------Verified-> |         | --Verify--> pool
//!  node:      Epoch, Peers, Root, Tip, Wanted ---> +---------+ --Store, Data, Complete, Dead, Duplicate--> node
//!
//!  inside:    filter -> checks (one signature for each FEC set) -> gather (sets -> slots -> ordered batches)
//!                                                                  |    ^
//!                                                     spread (tree)+    + recover (any 32 of 64)
//!                                                     repair: what gather lacks, asked for when overdue
//!                                                     serve: what the ledger holds, for whoever ponged
//! ```
//!
//! Each part has its folder: [`gather`] makes ordered batches of shreds, [`spread`] sends shreds down the trees,
//! [`repair`] asks other nodes for single shreds and answers them, [`sync`] fetches whole blocks for a node far behind.
//! What happens to a shred when it arrives is in `intake.rs`.
//!
//! [`Turbine`] is one state machine. It refuses what arrives as cheaply as possible: it looks at header fields first,
//! then at whether the shred is already held or has no place, then at the Merkle path, and only then at a signature,
//! which the pool checks once for each FEC set. The room for shreds that wait for this check is divided between
//! senders, so a flood of forged shreds leaves room for honest ones. Only a verified shred can evict another: the FEC
//! set farthest from replay goes, counted in slots from the root and in sets from the first of its slot, so that one
//! leader's slots cannot take all the room.
//!
//! **Decoding** runs on the pool, too, as soon as 32 of a set's 64 shreds are here. Recovered shreds are passed on like
//! received ones. Of a set that does not decode to what was signed, all data shreds are repaired.
//!
//! **Repair** goes through every slot that is being gathered, the nearest to the root first. A missing shred is
//! requested 250 ms after it was due by the reference ticks of its neighbours; a whole slot is overdue when the clock
//! is some slots ahead. A parent of which nothing is here is searched for with orphan requests, up to eleven ancestors
//! at a time: a node far behind finds the whole chain this way, then fetches it from the root upwards. Peers that
//! announced a slot are asked for it first; those that dropped it are not asked.
//!
//! **Contradictions** of a leader are reported as [`Effect::Duplicate`] with the two shreds, each kind once for a slot:
//! two versions of an FEC set, a root signed twice, two erasure codes, a shred beyond the last, two parents, a broken
//! chain between neighbouring sets. The first pair that convinces other nodes comes with its [`proof`](gather::proof).
//! Two versions of a set are both passed on, so that everybody learns of them; the first is kept, and the slot is given
//! up if it was not complete. A third version is dropped.
//!
//! **Timelines** show how the shreds of a slot arrived: [`Timeline`].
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
//! - Nothing unsigned is kept, stored or passed on, or evicts anything. A shred is passed on at most once.
//! - A resigned shred that came by Turbine carries the signature of this node's parent in its tree, where the epoch has
//!   that rule and this node has stake; it leaves with this node's own.
//! - An address that has not answered a ping gets at most a ping, which is shorter than its request.
//! - The memory held, apart from repair's, is bounded by [`HELD_BYTES_MAX`]. What is farthest from replay is evicted
//!   for what is nearer.
//!
//! # What this crate does not know
//! Sockets, clocks, the signature pool, the ledger's tables (it reads them through [`ShredSource`]), entries, banks,
//! votes, and gossip (it says what proves a contradiction, not whom to tell).

pub mod checks;
mod compat;
pub mod config;
pub mod gather;
mod intake;
pub mod kernel;
pub mod machine;
pub mod metrics;
mod padding;
pub mod ports;
#[doc(hidden)]
pub mod prehashed;
pub mod recover;
pub mod repair;
mod set_id;
mod shares;
pub mod shredder;
mod small_map;
pub mod spread;
pub mod sync;
mod waiting;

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
