//! Finds the nodes that hold another state than the others.

use serde_json::json;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};
use sundog_client::{Client, RequestError};
use sundog_types::consensus_report::ForksFacts;

/// Bank hashes of a node's blocks above its root, by slot.
pub(crate) type Hashes = BTreeMap<u64, String>;

/// Asks a node for them. Other validators do not tell.
pub(crate) fn hashes(client: &Client) -> Result<Hashes, RequestError> {
    let forks: ForksFacts = client.request("sundog_getForks", &json!([]))?;
    Ok(forks
        .blocks
        .into_iter()
        .map(|block| (block.slot, block.bank_hash))
        .collect())
}

/// For each node, given with its stake, the first slot in which it has another bank hash than most of the stake. In a
/// tie, the hash that more nodes have wins, and then the hash of the first node.
pub(crate) fn parted(nodes: &[(u64, &Hashes)]) -> Vec<Option<u64>> {
    let mut parted = vec![None; nodes.len()];
    let slots: BTreeSet<u64> = nodes.iter().flat_map(|(_, hashes)| hashes.keys().copied()).collect();
    for slot in slots {
        // A node that has diverged says nothing about which later hashes are right.
        let mut holders = BTreeMap::<&str, Vec<usize>>::new();
        for (node, (_, hashes)) in nodes.iter().enumerate() {
            if let (Some(hash), None) = (hashes.get(&slot), parted[node]) {
                holders.entry(hash).or_default().push(node);
            }
        }
        let mut groups = Vec::from_iter(holders.into_values());
        groups.sort_by_key(|group| {
            (
                group.iter().map(|node| nodes[*node].0).sum::<u64>(),
                group.len(),
                Reverse(group[0]),
            )
        });
        groups.pop();
        for node in groups.into_iter().flatten() {
            parted[node] = Some(slot);
        }
    }
    parted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_with_less_stake_behind_its_hash_is_the_one_that_parted() {
        let hashes = |all: &[(u64, &str)]| all.iter().map(|(slot, hash)| (*slot, (*hash).to_owned())).collect();
        let (one, other): (Hashes, Hashes) = (hashes(&[(5, "a"), (6, "b")]), hashes(&[(5, "a"), (6, "x"), (7, "y")]));
        let unknown = Hashes::new();
        assert_eq!(
            parted(&[(600, &one), (1_000, &other), (500, &one), (9, &unknown)]),
            [None, Some(6), None, None]
        );
        assert_eq!(parted(&[(600, &one), (400, &one)]), [None, None]);
    }

    #[test]
    fn only_one_side_has_diverged_when_the_stake_is_split_in_half() {
        let hashes = |all: &[&str]| (5..).zip(all.iter().map(|hash| (*hash).to_owned())).collect::<Hashes>();
        let (alone, ahead, behind) = (hashes(&["z", "a", "x"]), hashes(&["a", "z", "y"]), hashes(&["a", "z"]));
        assert_eq!(
            parted(&[(1_000, &alone), (600, &ahead), (400, &behind)]),
            [Some(5), None, None]
        );
        assert_eq!(parted(&[(500, &alone), (500, &ahead)]), [None, Some(5)]);
    }
}
