//! Paces clients as Surfpool's clock mode does: a transaction takes effect at once, but its status stays `processed`
//! until the slot time is over. A test that awaits each confirmation then sees the Clock advance between transactions.
//!
//! An instant chain starts a new slot after every write, so the slot ends meant here are multiples of the slot time on
//! this node's clock. Only the node that took a transaction holds back its status.

use crate::{cheats::CheatSender, handles::feed::Feed, node::NodeHandle};
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_types::{Signature, lock};
use tokio::sync::{Notify, broadcast::error::RecvError};

/// The most statuses that are held back in one slot: a full block. Further transactions are not paced.
const HELD_MAX: usize = 16_384;

/// The transactions whose confirmation is not reported yet.
#[derive(Default)]
struct Held {
    /// Sent in the current slot.
    current: BTreeSet<Signature>,
    /// Sent in the slot that is ending.
    ending: BTreeSet<Signature>,
}

/// Holds back confirmations until the end of the slot.
#[derive(Default)]
pub(crate) struct Pacer {
    held: Mutex<Held>,
    /// Wakes [`Self::run`], which sets no timer while nothing is held.
    sent: Notify,
}

impl Pacer {
    pub(crate) fn hold(&self, signature: Signature) {
        let mut held = lock(&self.held);
        if held.current.len() < HELD_MAX && !held.ending.contains(&signature) {
            held.current.insert(signature);
            self.sent.notify_one();
        }
    }

    pub(crate) fn is_holding(&self, signature: &Signature) -> bool {
        let held = lock(&self.held);
        held.current.contains(signature) || held.ending.contains(signature)
    }

    /// Assigns later transactions to the next slot.
    fn close_slot(&self) {
        let mut held = lock(&self.held);
        held.ending = std::mem::take(&mut held.current);
    }

    fn release(&self) {
        lock(&self.held).ending.clear();
    }

    /// Releases the held statuses at the end of each slot that has any.
    pub(crate) async fn run(self: Arc<Self>, node: Arc<NodeHandle>, cheats: Arc<CheatSender>, feed: Feed) {
        let started = Instant::now();
        loop {
            while lock(&self.held).current.is_empty() {
                self.sent.notified().await;
            }

            let slot_time = node.slot_time();
            tokio::time::sleep(until_slot_end(started.elapsed(), slot_time)).await;
            self.close_slot();

            // A halted cluster must not hide the confirmations that came before the halt.
            let _ = tokio::time::timeout(slot_time, end_block(&node, &cheats, &feed)).await;
            self.release();

            // Make signature subscriptions look at the released statuses.
            feed.moved();
        }
    }
}

fn until_slot_end(elapsed: Duration, slot_time: Duration) -> Duration {
    let into_slot = elapsed.as_nanos() % slot_time.as_nanos().max(1);
    slot_time.saturating_sub(Duration::from_nanos(into_slot as u64))
}

/// Ends the open block with an empty cheat. The Clock sysvar trails by two blocks, so without a block at every slot
/// end it would advance unevenly between a client's transactions.
async fn end_block(node: &NodeHandle, cheats: &CheatSender, feed: &Feed) {
    let mut news = feed.subscribe();
    let Some(signature) = cheats.send_empty_cheat() else {
        return;
    };
    while !node.is_confirmed(&signature) {
        if matches!(news.recv().await, Err(RecvError::Closed)) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::landing::tests::signature;

    #[test]
    fn a_status_is_held_until_its_own_slot_has_ended_even_if_it_is_sent_again() {
        let pacer = Pacer::default();
        let holding = || [1, 2].map(|number| pacer.is_holding(&signature(number)));
        pacer.hold(signature(1));
        pacer.close_slot();
        pacer.hold(signature(1));
        pacer.hold(signature(2));
        assert_eq!(holding(), [true, true]);
        pacer.release();
        assert_eq!(holding(), [false, true]);
    }

    #[test]
    fn a_full_slot_holds_no_more() {
        let pacer = Pacer::default();
        for number in 0..=HELD_MAX {
            pacer.hold(signature(number));
        }
        assert_eq!(
            [HELD_MAX - 1, HELD_MAX].map(|number| pacer.is_holding(&signature(number))),
            [true, false]
        );
    }

    #[test]
    fn the_time_that_a_client_takes_counts_toward_the_slot() {
        let left = |ms| until_slot_end(Duration::from_millis(ms), Duration::from_millis(400)).as_millis();
        assert_eq!([0, 150, 399, 400, 4_150].map(left), [400, 250, 1, 400, 250]);
    }
}
