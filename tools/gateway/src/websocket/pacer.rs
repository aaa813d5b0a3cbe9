//! Keeps a WebSocket's node from running ahead of the primary node.
//!
//! An app that is notified of a slot by one node and then reads from another would get stale data. That is the job of
//! the `stale` fault, and must not happen by chance.

use crate::{Commitment, call::Call, node_message::NodeMessage, shared::Shared};
use serde_json::Value;
use std::sync::Arc;
use sundog_types::bounded::{BoundedMap, Evict};
use xxhash_rust::xxh3::xxh3_64;

/// Subscriptions of one WebSocket whose commitment is remembered. A forgotten one counts as `processed`.
pub(super) const SUBSCRIPTIONS_MAX: usize = 1_024;
/// The longest wait for the primary node, in blocks.
const WAIT_BLOCKS: u32 = 8;

pub(super) struct NotificationPacer {
    /// Subscribe calls without a response, by a hash of their id.
    requested: BoundedMap<u64, Commitment>,
    subscriptions: BoundedMap<u64, Commitment>,
    /// The slot that the primary node is known to have reached at each commitment.
    reached: [u64; 3],
}

impl Default for NotificationPacer {
    fn default() -> Self {
        let empty = || BoundedMap::new(SUBSCRIPTIONS_MAX, Evict::Lowest);
        Self {
            requested: empty(),
            subscriptions: empty(),
            reached: [0; 3],
        }
    }
}

/// Hashes a call's id, which can be any JSON value.
pub(super) fn key(id: &Value) -> u64 {
    xxh3_64(id.to_string().as_bytes())
}

impl NotificationPacer {
    pub(crate) fn note_subscribe(&mut self, call: &Call) {
        self.requested.insert(key(&call.id), call.commitment());
    }

    /// Waits until the primary node has the slot that a message from the WebSocket's node is about.
    pub(crate) async fn await_primary(&mut self, shared: &Arc<Shared>, text: &[u8]) {
        let Some((commitment, slot)) = self.reported_state(text) else {
            return;
        };
        let reached = &mut self.reached[commitment as usize];
        if slot <= *reached {
            return;
        }
        *reached = slot;

        let wait = move |shared: &Arc<Shared>| {
            let primary_slot = || shared.pool.client(shared.pool.primary).rpc_slot(commitment.into()).ok();
            shared
                .clock
                .wait_until(WAIT_BLOCKS, || primary_slot().is_none_or(|at| at.get() >= slot))
        };
        shared.blocking(wait).await;
    }

    /// The commitment and slot of the state that a notification reports. A reply to a subscribe call reports none, but
    /// its subscription id is remembered.
    fn reported_state(&mut self, text: &[u8]) -> Option<(Commitment, u64)> {
        let message: NodeMessage = serde_json::from_slice(text).ok()?;
        let Some(notification) = message.params else {
            let commitment = self.requested.remove(&key(&message.id))?;
            self.subscriptions.insert(message.result.as_u64()?, commitment);
            return None;
        };

        let result = notification.result;
        // This only says that the node has received a transaction, so it reports no state.
        if result["value"] == "receivedSignature" {
            return None;
        }
        let slot = result["context"]["slot"].as_u64()?;
        let commitment = self.subscriptions.get(&notification.subscription).copied();
        Some((commitment.unwrap_or(Commitment::Processed), slot))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_notification_has_the_commitment_of_its_subscription_unless_that_was_forgotten() {
        let mut pacer = NotificationPacer::default();
        for id in 0..=SUBSCRIPTIONS_MAX {
            let params = vec!["S".into(), json!({"commitment": "confirmed"})];
            pacer.note_subscribe(&Call {
                id: id.into(),
                method: "signatureSubscribe".to_owned(),
                params,
            });
            assert_eq!(
                pacer.reported_state(json!({"id": id, "result": id}).to_string().as_bytes()),
                None
            );
        }
        let mut state_of = |subscription: usize, value: Value| {
            let result = json!({"context": {"slot": 7}, "value": value});
            pacer.reported_state(
                json!({"params": {"subscription": subscription, "result": result}})
                    .to_string()
                    .as_bytes(),
            )
        };
        assert_eq!(state_of(1, json!({"err": null})), Some((Commitment::Confirmed, 7)));
        assert_eq!(state_of(0, json!({"err": null})), Some((Commitment::Processed, 7)));
        assert_eq!(state_of(1, "receivedSignature".into()), None);
    }
}
