//! How the leaders in recordings up to version 6 chose a batch: by count, with votes among the other transactions.

use crate::producer::{
    batch::{BATCH_BYTES, BATCH_TRANSACTIONS, Batch},
    ports::ProducerView,
};
use sundog_gulfstream::Gulfstream;
use sundog_types::Slot;

#[derive(Default)]
pub(crate) struct CountedBatches {
    /// The slot of the last batch, if that was a bundle.
    bundle_in: Option<Slot>,
}

impl CountedBatches {
    pub(crate) fn next(&mut self, slot: Slot, view: &ProducerView<'_>, pool: &mut Gulfstream) -> Option<Batch> {
        let is_vote_only = slot > view.vote_only_above;
        let yields = self.bundle_in.take() == Some(slot) && pool.held() > 0;
        if !yields
            && !is_vote_only
            && let Some(candidate) = pool.bundles.auction.take(slot)
        {
            self.bundle_in = Some(slot);
            return Some(Batch::Bundle(candidate));
        }

        let take = if is_vote_only { Gulfstream::take_votes } else { Gulfstream::take };
        Batch::of(take(pool, BATCH_TRANSACTIONS, BATCH_BYTES))
    }
}
