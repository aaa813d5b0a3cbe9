//! Turns a bundle's status into a fact about each of its transactions.

use super::Fact;
use crate::{Commitment, call::Call};
use serde_json::Value;
use sundog_types::{Now, bounded::Recent};

/// Bundles that are remembered. The oldest is forgotten, and its statuses then yield no facts.
const BUNDLES_MAX: usize = 4_096;

/// The signatures of the app's bundles, by id.
pub(super) struct Bundles(Recent<String, Vec<String>>);

impl Default for Bundles {
    fn default() -> Self {
        Self(Recent::new(BUNDLES_MAX))
    }
}

impl Bundles {
    pub(crate) fn add(&mut self, id: String, signatures: Vec<String>) {
        // Only the order of the entries matters here, not their time.
        self.0.note(Now::default(), id, signatures);
    }

    /// What `getBundleStatuses` or `getInflightBundleStatuses` told the app.
    pub(crate) fn facts_of(&self, call: &Call, reply: &Value) -> Vec<Fact> {
        let statuses = reply["result"]["value"].as_array().map_or(&[][..], Vec::as_slice);
        let mut facts = Vec::new();
        for id in call.subjects() {
            let Some((_, signatures)) = self.0.get(&id.to_owned()) else {
                continue;
            };
            let status = statuses
                .iter()
                .find(|status| status["bundle_id"] == id)
                .unwrap_or(&Value::Null);
            let commitment = Commitment::parse(&status["confirmation_status"]).unwrap_or(Commitment::Processed);

            for signature in signatures.iter().cloned() {
                facts.push(match status["slot"].as_u64().or(status["landed_slot"].as_u64()) {
                    Some(slot) => Fact::SawLanded {
                        signature,
                        slot,
                        commitment,
                    },
                    None => Fact::Polled { signature },
                });
            }
        }
        facts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_status_yields_facts_only_for_remembered_bundles() {
        let mut bundles = Bundles::default();
        for number in 0..=BUNDLES_MAX {
            bundles.add(number.to_string(), vec![format!("s{number}")]);
        }
        let call = Call {
            params: vec![json!(["0", "1", "2"])],
            ..Call::batch()
        };
        let reply = json!({"result": {"value": [null, null, {"bundle_id": "2", "landed_slot": 7}]}});
        let told = Fact::SawLanded {
            signature: "s2".into(),
            slot: 7,
            commitment: Commitment::Processed,
        };
        assert_eq!(
            bundles.facts_of(&call, &reply),
            [Fact::Polled { signature: "s1".into() }, told]
        );
    }
}
