//! Released items that Sundog itself no longer uses.

pub(crate) mod paths;
pub mod ping;
pub(crate) mod repair;
pub(crate) mod sync;

use crate::{
    ClusterNodes, DropReason, Hop, Metrics, Order, ShredSource, Shredder, TreeCache, Turbine, TurbineConfig,
    kernel::erasure::{Backend, Kernel},
};
use std::sync::Arc;
use sundog_types::{Pubkey, ShredIndex, Slot, shred, sign::Sign};

pub use crate::ArrivalPath as How;

/// The number of layers in the retransmit tree, including the root.
pub const PLACES: usize = 4;

/// A node's layer in the retransmit tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Root,
    Layer(u8),
}

impl Place {
    /// The layer of a position in the shuffled order.
    pub fn of_position(position: usize, fanout: usize) -> Self {
        match position {
            0 => Self::Root,
            _ if position <= fanout => Self::Layer(1),
            _ if position <= fanout.saturating_mul(fanout).saturating_add(fanout) => Self::Layer(2),
            _ => Self::Layer(3),
        }
    }
    /// The layer's number, which is 0 for the root.
    pub const fn layer(self) -> u8 {
        match self {
            Self::Root => 0,
            Self::Layer(layer) => layer,
        }
    }
}

#[doc(hidden)]
impl Turbine {
    /// Combines [`Self::new`] and [`Self::share_trees`].
    pub fn with_trees(
        config: TurbineConfig,
        signer: Arc<dyn Sign>,
        source: Arc<dyn ShredSource>,
        seed: [u8; 32],
        trees: Arc<TreeCache>,
    ) -> Self {
        let mut turbine = Self::new(config, signer, source, seed);
        turbine.share_trees(trees);
        turbine
    }

    /// The earlier name of `set_direct_broadcast`.
    pub const fn set_instant_slots(&mut self, is_instant: bool) {
        self.set_direct_broadcast(is_instant);
    }

    /// The earlier name of `mixed_from`.
    pub fn muddled_from(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        self.mixed_from(slot)
    }

    /// The earlier name of `is_mixed`.
    pub fn is_muddled(&self, slot: Slot) -> bool {
        self.is_mixed(slot)
    }
}

#[doc(hidden)]
impl ClusterNodes {
    /// The earlier name of `retransmit_peers`.
    #[must_use]
    pub fn hop(&self, order: &mut Order, node: &Pubkey, fanout: usize) -> Option<Hop> {
        self.retransmit_peers(order, node, fanout)
    }
}

#[doc(hidden)]
impl Metrics {
    /// The drops for a reason.
    pub fn dropped(&self, why: DropReason) -> u64 {
        self.dropped[why]
    }

    /// The name and count of every reason for a drop.
    pub fn drops(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        let dropped = DropReason::ALL.map(|why| (why.name(), self.dropped[why]));
        dropped.into_iter().chain(shred::DropReason::ALL.map(|why| (why.name(), self.refused[why])))
    }
}

#[doc(hidden)]
impl Shredder {
    /// The index of the next data shred.
    pub fn next_index(&self) -> ShredIndex {
        ShredIndex::new(self.next_data)
    }
}

#[doc(hidden)]
impl Kernel {
    /// The fastest backend on this CPU.
    pub fn best() -> Self {
        Self::default()
    }

    /// The backend's name.
    pub fn name(self) -> &'static str {
        match self.0 {
            Backend::Portable => "portable",
            #[cfg(target_arch = "x86_64")]
            Backend::Avx2 => "avx2",
            #[cfg(target_arch = "x86_64")]
            Backend::Avx512 => "avx512",
        }
    }
}
