//! Finds the nodes that hold another state than the others.

use serde_json::json;
use std::collections::BTreeMap;
use sundog_net::client::Client;
use sundog_rpc::votes::ForksFacts;

/// Bank hashes of a node's blocks above its root, by slot.
pub type Hashes = BTreeMap<u64, String>;

/// Asks a node for them. Other validators do not tell.
pub fn hashes(client: &Client) -> Hashes {
    let answer = client.call("sundog_getForks", &json!([])).ok();
    let forks = answer.and_then(|answer| serde_json::from_value::<ForksFacts>(answer).ok()).unwrap_or_default();
    forks.blocks.into_iter().map(|block| (block.slot, block.bank_hash)).collect()
}

/// For each node, given with its stake, the first slot in which it has another bank hash than most of the stake.
pub fn parted(nodes: &[(u64, &Hashes)]) -> Vec<Option<u64>> {
    let mut stakes = BTreeMap::<u64, BTreeMap<&str, u64>>::new();
    for (stake, hashes) in nodes {
        for (slot, hash) in *hashes {
            *stakes.entry(*slot).or_default().entry(hash).or_default() += stake;
        }
    }
    let differs = |slot: &u64, hash: &String| {
        let most = stakes[slot].iter().max_by_key(|(hash, stake)| (**stake, **hash));
        most.is_some_and(|(most, _)| *most != hash)
    };
    let first = |hashes: &Hashes| hashes.iter().find(|(slot, hash)| differs(slot, hash)).map(|(slot, _)| *slot);
    nodes.iter().map(|(_, hashes)| first(hashes)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_with_less_stake_behind_its_hash_is_the_one_that_parted() {
        let hashes = |all: &[(u64, &str)]| all.iter().map(|(slot, hash)| (*slot, (*hash).to_owned())).collect();
        let (one, other): (Hashes, Hashes) = (hashes(&[(5, "a"), (6, "b")]), hashes(&[(5, "a"), (6, "x"), (7, "y")]));
        let unknown = Hashes::new();
        assert_eq!(parted(&[(600, &one), (1_000, &other), (500, &one), (9, &unknown)]), [None, Some(6), None, None]);
        assert_eq!(parted(&[(600, &one), (400, &one)]), [None, None]);
    }
}
