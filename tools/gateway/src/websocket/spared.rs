//! Tells test code's messages from the product's, on a WebSocket that both use.

use super::lead::{SUBSCRIPTIONS_MAX, key};
use crate::{call::Call, node_message::NodeMessage, origin::Origin, scope::Scope};
use sundog_types::bounded::{BoundedMap, Evict};

/// Whether faults leave a call alone, because test code or another test made it.
pub(super) fn is_spared(scope: &Scope, origin: Option<&Origin>) -> bool {
    scope.is_set_up(origin) || origin.and_then(Origin::product_test).is_some() && !scope.covers(origin)
}

/// The calls and subscriptions that silence spares. When there are too many, the oldest subscription is forgotten.
pub(super) struct Spared {
    /// Calls without a response, by a hash of their id.
    calls: BoundedMap<u64, ()>,
    subscriptions: BoundedMap<u64, ()>,
}

impl Default for Spared {
    fn default() -> Self {
        let [calls, subscriptions] = [(); 2].map(|()| BoundedMap::new(SUBSCRIPTIONS_MAX, Evict::Lowest));
        Self { calls, subscriptions }
    }
}

impl Spared {
    pub(crate) fn add(&mut self, call: &Call) {
        self.calls.insert(key(&call.id), ());
    }

    /// Whether a message from the node is for one of them. It must see every message.
    pub(crate) fn claims(&mut self, text: &[u8]) -> bool {
        if self.calls.is_empty() && self.subscriptions.is_empty() {
            return false;
        }
        let message: NodeMessage = serde_json::from_slice(text).unwrap_or_default();
        if let Some(notification) = message.params {
            return self.subscriptions.contains_key(&notification.subscription);
        }

        let is_reply = self.calls.remove(&key(&message.id)).is_some();
        if let Some(subscription) = message.result.as_u64().filter(|_| is_reply) {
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
        let mut spared = Spared::default();
        for id in 0..=SUBSCRIPTIONS_MAX {
            spared.add(&Call {
                id: id.into(),
                ..Call::batch()
            });
            assert!(spared.claims(json!({"id": id, "result": id}).to_string().as_bytes()));
        }
        let claimed = [0, 1].map(|id| spared.claims(json!({"params": {"subscription": id}}).to_string().as_bytes()));
        assert_eq!(claimed, [false, true]);
    }
}
