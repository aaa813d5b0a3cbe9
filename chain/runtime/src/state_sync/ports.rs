//! The inputs and effects of a download. Peers are numbered from 0.

use crate::state_sync::Checked;
use std::sync::Arc;
use sundog_types::Slot;

/// A peer's answer.
#[derive(Clone, Debug)]
pub enum Input {
    /// The roots that it serves.
    Roots(Vec<Slot>),
    /// Its offer for the root that it was asked for.
    Offer(Arc<Checked>),
    /// That offer needs stakes that are not known here. Another one may do.
    Unprovable,
    /// The part that it was asked for is here, and fits its subtotal.
    Part,
    /// It lied, took too long, or is gone. It is not asked again.
    Failed,
}

/// What a download asks for.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Fetch and check a peer's offer.
    AskOffer { peer: usize, slot: Slot },
    /// Fetch a part of it, check it and keep it.
    AskPart {
        peer: usize,
        offer: Arc<Checked>,
        index: usize,
    },
    /// All parts of a peer's offer are here. If no bank can be made of it, the answer is [`Input::Failed`].
    Complete { peer: usize, offer: Arc<Checked> },
    /// A peer has given a false subtotal for this part of its offer.
    Lied { peer: usize, index: usize },
    /// No peer is left.
    GiveUp,
}
