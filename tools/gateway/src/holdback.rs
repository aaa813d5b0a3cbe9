//! Holds a transaction back until its sender depends on a notification that a fault is going to lose.
//!
//! A client subscribes to a signature, and then asks for its status once. On mainnet that check is too early, so the
//! notification decides. A quick chain has confirmed the transaction by then, and a dead WebSocket would go unnoticed.

use crate::{call::Call, clock::Clock};
use tokio::sync::watch;

/// The longest wait for the subscription, in blocks. This leaves most of the blockhash's life.
const SUBSCRIPTION_BLOCKS: u32 = 40;
/// The longest wait for the status check that follows it. Some clients make none.
const CHECK_BLOCKS: u32 = 12;

struct Held {
    signature: String,
    until_height: u64,
    is_subscribed: bool,
}

/// One transaction is held at a time, and a new one releases the one before.
#[derive(Default)]
pub(crate) struct Holdback(watch::Sender<Option<Held>>);

impl Holdback {
    /// Holds a transaction until the app has subscribed to it and checked its status, or until those waits run out.
    pub(crate) fn begin(&self, signature: String, clock: &Clock) {
        let until_height = clock.deadline(SUBSCRIPTION_BLOCKS);
        self.0.send_replace(Some(Held {
            signature,
            until_height,
            is_subscribed: false,
        }));
    }

    /// The signature that a call sends, if that transaction is held.
    pub(crate) fn held_in(&self, call: &Call, clock: &Clock) -> Option<String> {
        let held = self.0.borrow();
        let held = held.as_ref()?;
        if clock.has_reached(held.until_height) {
            return None;
        }

        let signature = call.transaction()?.signature;
        if signature != held.signature {
            return None;
        }
        Some(signature)
    }

    /// Notes that the app has subscribed, and that its WebSocket is broken.
    pub(crate) fn note_breakage(&self, clock: &Clock) {
        self.0.send_modify(|held| {
            if let Some(held) = held
                && !clock.has_reached(held.until_height)
            {
                held.is_subscribed = true;
                held.until_height = clock.deadline(CHECK_BLOCKS);
            }
        });
    }

    /// Notes that a call has its response. If that was the status check, the transaction is released.
    pub(crate) fn note_response(&self, call: &Call) {
        let is_checked = |held: &mut Held| held.is_subscribed && call.subjects().contains(&held.signature.as_str());
        self.0.send_if_modified(|held| held.take_if(is_checked).is_some());
    }

    /// Returns when a transaction is no longer held.
    pub(crate) async fn released(&self, signature: &str, clock: &Clock) {
        let mut changes = self.0.subscribe();
        loop {
            let height = match &*changes.borrow_and_update() {
                Some(held) if held.signature == signature => held.until_height,
                _ => return,
            };
            tokio::select! {
                () = clock.reach(height) => return,
                _ = changes.changed() => {}
            }
        }
    }
}
