//! The chain as the gateway's clock. Faults last for blocks, except those that test an app's timeout.
//!
//! The clock is *released* when the app ends. From then on every wait returns at once, so that no fault delays the
//! record.

use std::{
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_rpc::Commitment;
use tokio::sync::watch;

/// How often the chain is polled.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// A moment of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp {
    /// The time since the gateway started.
    pub micros: u64,
    /// The newest confirmed slot.
    pub slot: u64,
}

/// The newest confirmed block.
#[derive(Clone, Copy, Default)]
struct Tip {
    slot: u64,
    /// The blocks seen so far. A restore or hard fork lowers the chain's height, which must not revive a past fault.
    height: u64,
    /// The block height that the node last reported.
    chain_height: u64,
    /// Set when the app has ended, so that nothing is held back any longer.
    is_released: bool,
}

impl Tip {
    const fn move_to(&mut self, slot: u64, chain_height: u64) {
        let new_blocks = chain_height.saturating_sub(self.chain_height);
        self.height = self.height.saturating_add(new_blocks);
        self.slot = slot;
        self.chain_height = chain_height;
    }
}

pub(crate) struct Clock {
    started: Instant,
    tip: watch::Sender<Tip>,
}

impl Clock {
    /// Follows a node until the clock is dropped.
    pub(crate) fn follow(node: Client) -> std::io::Result<Arc<Self>> {
        let clock = Arc::new(Self {
            started: Instant::now(),
            tip: watch::Sender::new(Tip::default()),
        });
        clock.poll(&node);

        let weak = Arc::downgrade(&clock);
        std::thread::Builder::new()
            .name("gateway-clock".into())
            .spawn(move || {
                while let Some(clock) = Weak::upgrade(&weak) {
                    clock.poll(&node);
                    drop(clock);
                    std::thread::sleep(2 * POLL_INTERVAL);
                }
            })?;
        Ok(clock)
    }

    fn poll(&self, node: &Client) {
        if let Ok(info) = node.epoch_info(Commitment::Confirmed) {
            self.tip
                .send_modify(|tip| tip.move_to(info.absolute_slot, info.block_height));
        }
    }

    pub(crate) fn stamp(&self) -> Stamp {
        Stamp {
            micros: self.started.elapsed().as_micros() as u64,
            slot: self.tip.borrow().slot,
        }
    }

    pub(crate) fn height(&self) -> u64 {
        self.tip.borrow().height
    }

    /// The block height after this many more blocks.
    pub(crate) fn deadline(&self, blocks: u32) -> u64 {
        self.height() + u64::from(blocks)
    }

    /// Ends every current and future wait. This is called when the app has ended.
    pub(crate) fn release(&self) {
        self.tip.send_modify(|tip| tip.is_released = true);
    }

    /// Whether the clock is released, so that a wait may have returned early.
    pub(crate) fn has_app_ended(&self) -> bool {
        self.tip.borrow().is_released
    }

    pub(crate) async fn released(&self) {
        self.reach(u64::MAX).await;
    }

    pub(crate) fn has_reached(&self, height: u64) -> bool {
        let tip = self.tip.borrow();
        tip.is_released || tip.height >= height
    }

    /// Waits until the chain has this block height, or until the clock is released.
    pub(crate) async fn reach(&self, height: u64) {
        // The sender outlives this call.
        let _ = self
            .tip
            .subscribe()
            .wait_for(|tip| tip.is_released || tip.height >= height)
            .await;
    }

    /// Blocks the thread for this many blocks.
    pub(crate) fn sleep_blocks(&self, blocks: u32) {
        self.wait_until(blocks, || false);
    }

    /// Blocks the thread until a condition is true, for at most this many blocks. Returns whether it became true.
    pub(crate) fn wait_until(&self, blocks: u32, mut condition: impl FnMut() -> bool) -> bool {
        let deadline = self.deadline(blocks);
        while !condition() {
            if self.has_reached(deadline) {
                return false;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_keeps_counting_when_the_chain_is_rolled_back() {
        let mut tip = Tip::default();
        for (chain_height, expected) in [(900, 900), (100, 900), (103, 903)] {
            tip.move_to(chain_height, chain_height);
            assert_eq!(tip.height, expected);
        }
    }
}
