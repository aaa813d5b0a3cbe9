//! The peers that a node pushes to in gossip, as its metrics server reports them.

use crate::run::telemetry::metrics::gossip_item_counts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use sundog_node::View;
use sundog_types::{
    Pubkey,
    compact::CompactSort,
    metrics::{Family, Value},
};

/// The page `/gossip`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushPage {
    pub identity: String,
    /// The peers that it pushes to at the moment, ordered by identity.
    pub pushes_to: Vec<PushedTo>,
    /// Gossip's counters, named as in the metrics but without the common prefix, and with a label's value after a dot.
    pub counters: BTreeMap<String, u64>,
}

/// A peer that the node pushes to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushedTo {
    /// The peer's identity in base58.
    pub peer: String,
    /// The stake buckets whose values are pushed to it, ascending.
    pub buckets: Vec<usize>,
    /// Values pushed to it since it was chosen.
    pub values: u64,
}

impl PushPage {
    /// The page of a node with this view.
    pub fn new(view: &View) -> Self {
        let gossip = &view.gossip_now;
        Self {
            identity: gossip.me.to_string(),
            pushes_to: by_peer(&gossip.pushed_to),
            counters: counters(view),
        }
    }
}

/// Merges `(stake bucket, peer, values pushed)` rows into one entry for each peer, ordered by identity.
fn by_peer(pushed_to: &[(usize, Pubkey, u64)]) -> Vec<PushedTo> {
    let mut peers = BTreeMap::new();
    for (bucket, peer, values) in pushed_to {
        let entry = peers.entry(*peer).or_insert_with(|| PushedTo {
            peer: peer.to_string(),
            buckets: Vec::new(),
            values: 0,
        });
        entry.buckets.push(*bucket);
        entry.values += values;
    }

    for entry in peers.values_mut() {
        entry.buckets.compact_sort();
    }
    peers.into_values().collect()
}

fn counters(view: &View) -> BTreeMap<String, u64> {
    let mut counters = BTreeMap::new();
    for Family { name, values, .. } in view.gossip.families() {
        let name = name.trim_start_matches("gossip_");
        for Value { labels, count } in values {
            let labels: String = labels.iter().map(|(_, label)| format!(".{label}")).collect();
            counters.insert(format!("{name}{labels}"), count);
        }
    }

    counters.extend(gossip_item_counts(view).map(|(what, count)| (format!("held.{what}"), count)));
    counters.insert("held.table_bytes".to_owned(), view.gossip_now.table_bytes as u64);
    counters
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_in_several_buckets_is_listed_once_with_the_sum_of_its_values() {
        let [one, two] = [1, 2].map(|number| Pubkey::new_from_array([number; 32]));
        let listed = by_peer(&[(9, two, 5), (9, one, 7), (0, two, 3)]);
        let pushed_to = |peer: Pubkey, buckets: &[usize], values| PushedTo {
            peer: peer.to_string(),
            buckets: buckets.into(),
            values,
        };
        assert_eq!(listed, [pushed_to(one, &[9], 7), pushed_to(two, &[0, 9], 8)]);
    }

    #[test]
    fn the_page_round_trips_through_json() {
        let page = PushPage {
            identity: "me".into(),
            pushes_to: by_peer(&[(3, Pubkey::new_from_array([1; 32]), 4)]),
            counters: BTreeMap::from([("dropped.stale".to_owned(), 5)]),
        };
        let json = serde_json::to_value(&page).expect("facts serialise");
        assert_eq!(json["pushes_to"][0]["buckets"], serde_json::json!([3]));
        assert_eq!(serde_json::from_value::<PushPage>(json).expect("as written"), page);
    }
}
