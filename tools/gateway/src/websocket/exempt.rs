//! Tells test code's messages from the product's, on a WebSocket that both use.

use super::pacer::{SUBSCRIPTIONS_MAX, key};
use crate::{call::Call, node_message::NodeMessage, origin::Origin, scope::Scope};
use sundog_types::bounded::{BoundedMap, Evict};

/// Whether faults leave a call alone, because test code or another test made it.
pub(super) fn is_exempt(scope: &Scope, origin: Option<&Origin>) -> bool {
    let has_test = origin.and_then(Origin::product_test).is_some();
    scope.is_test_code(origin) || (has_test && !scope.covers(origin))
}

/// The calls and subscriptions that `silence` does not affect. At capacity, the oldest subscription is forgotten.
pub(super) struct ExemptCalls {
    /// Calls without a response, by a hash of their id.
    calls: BoundedMap<u64, ()>,
    subscriptions: BoundedMap<u64, ()>,
}

impl Default for ExemptCalls {
    fn default() -> Self {
        Self {
            calls: BoundedMap::new(SUBSCRIPTIONS_MAX, Evict::Lowest),
            subscriptions: BoundedMap::new(SUBSCRIPTIONS_MAX, Evict::Lowest),
        }
    }
}

impl ExemptCalls {
    pub(crate) fn add(&mut self, call: &Call) {
        self.calls.insert(key(&call.id), ());
    }

    /// Returns whether a message from the node is exempt. Call it for every message, because replies carry the
    /// subscription ids.
    pub(crate) fn note_message(&mut self, text: &[u8]) -> bool {
        if self.calls.is_empty() && self.subscriptions.is_empty() {
            return false;
        }
        let message: NodeMessage = serde_json::from_slice(text).unwrap_or_default();
        if let Some(notification) = message.params {
            return self.subscriptions.contains_key(&notification.subscription);
        }

        let is_reply = self.calls.remove(&key(&message.id)).is_some();
        if is_reply && let Some(subscription) = message.result.as_u64() {
            self.subscriptions.insert(subscription, ());
        }
        is_reply
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_oldest_of_too_many_subscriptions_is_forgotten() {
        let mut exempt = ExemptCalls::default();
        for id in 0..=SUBSCRIPTIONS_MAX {
            exempt.add(&Call {
                id: id.into(),
                ..Call::batch()
            });
            assert!(exempt.note_message(json!({"id": id, "result": id}).to_string().as_bytes()));
        }

        let notifications = [0, 1].map(|id| json!({"params": {"subscription": id}}).to_string());
        assert_eq!(
            notifications.map(|text| exempt.note_message(text.as_bytes())),
            [false, true]
        );
    }
}
