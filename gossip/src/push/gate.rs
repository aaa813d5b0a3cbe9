//! Restricts what unstaked nodes may publish in a large cluster (protocol/gossip.md#table).

use crate::{table::Stakes, wire::value::CrdsData};
use sundog_types::{LAMPORTS_PER_SOL, Pubkey};

/// Decides which values of unstaked origins we insert, push and serve (protocol/gossip.md#table).
#[derive(Clone)]
pub struct StakeGate {
    stakes: Stakes,
    /// A small cluster has no restrictions.
    is_large_cluster: bool,
}

/// A cluster is large if it has at least this many staked nodes.
const LARGE_CLUSTER: usize = 500;

/// The least stake that counts here, in lamports.
const STAKE_MIN: u64 = LAMPORTS_PER_SOL;

impl StakeGate {
    /// The gate for these stakes.
    #[must_use]
    pub fn new(stakes: Stakes) -> Self {
        let staked_nodes = stakes.values().filter(|stake| **stake >= STAKE_MIN).count();
        Self {
            stakes,
            is_large_cluster: staked_nodes >= LARGE_CLUSTER,
        }
    }

    /// The nodes with any stake, even below [`STAKE_MIN`].
    pub(crate) fn staked(&self) -> impl Iterator<Item = &Pubkey> {
        self.stakes
            .iter()
            .filter(|(_, stake)| **stake > 0)
            .map(|(node, _)| node)
    }

    /// Whether we insert this value into the table.
    #[must_use]
    pub(crate) fn may_insert(&self, data: &CrdsData) -> bool {
        matches!(data, CrdsData::EpochSlots(..) | CrdsData::Vote(..)) || self.may_be_pulled(data)
    }

    /// Whether we push this value to our peers.
    #[must_use]
    pub(crate) fn may_push(&self, data: &CrdsData) -> bool {
        matches!(data, CrdsData::Vote(..)) || self.may_be_pulled(data)
    }

    /// Whether we include this value in pull responses.
    #[must_use]
    pub(crate) fn may_be_pulled(&self, data: &CrdsData) -> bool {
        let is_unrestricted_kind = matches!(data, CrdsData::ContactInfo(_) | CrdsData::SnapshotHashes(_));
        if !self.is_large_cluster || is_unrestricted_kind {
            return true;
        }
        self.stakes.get(&data.origin()).is_some_and(|stake| *stake >= STAKE_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ingress::sanitize::EPOCH_SLOTS_INDEXES,
        wire::{
            contact::ContactInfo,
            kinds::{LowestSlot, SnapshotHashes, Vote},
            slots::EpochSlots,
        },
    };
    use solana_keypair::Keypair;
    use std::sync::Arc;
    use sundog_types::{
        Hash, Pubkey,
        peer::Addresses,
        vote::{VoteOnWire, tower_sync_transaction},
    };

    fn key(number: usize) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        Pubkey::new_from_array(bytes)
    }

    fn gate(nodes: usize, stake: u64) -> StakeGate {
        StakeGate::new(Arc::new((1..=nodes).map(|number| (key(number), stake)).collect()))
    }

    fn vote(from: Pubkey) -> CrdsData {
        let keypair = Keypair::new_from_array([1; 32]);
        let vote = VoteOnWire {
            vote_account: key(7),
            slots: vec![(9, 1)],
            root: None,
            hash: Hash::default(),
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        };
        let transaction = tower_sync_transaction(&vote, Hash::default(), &keypair, &keypair);
        let transaction = transaction.into_legacy_transaction().expect("a legacy one");
        CrdsData::Vote(0, Vote::new(from, transaction, 1).expect("a vote"))
    }

    /// Whether a value may be inserted, pushed and pulled.
    fn permissions(gate: &StakeGate, data: &CrdsData) -> [bool; 3] {
        [gate.may_insert(data), gate.may_push(data), gate.may_be_pulled(data)]
    }

    #[test]
    fn only_a_large_cluster_restricts_the_values_of_unstaked_nodes() {
        let kinds = |from: Pubkey| {
            let hashes = SnapshotHashes {
                from,
                full: (1, Hash::default()),
                incremental: Vec::new(),
                wallclock: 1,
            };
            [
                CrdsData::ContactInfo(Box::new(ContactInfo::new(from, 1, 7, &Addresses::default(), None))),
                CrdsData::SnapshotHashes(hashes),
                vote(from),
                CrdsData::EpochSlots(
                    EPOCH_SLOTS_INDEXES - 1,
                    EpochSlots {
                        from,
                        parts: Vec::new(),
                        wallclock: 1,
                    },
                ),
                CrdsData::LowestSlot(0, LowestSlot::new(from, 1, 1)),
            ]
        };
        let large = gate(LARGE_CLUSTER, STAKE_MIN);
        let unstaked = kinds(key(0)).map(|data| permissions(&large, &data));
        let all = [true; 3];
        let none = [false; 3];
        assert_eq!(unstaked, [all, all, [true, true, false], [true, false, false], none]);
        assert_eq!(kinds(key(1)).map(|data| permissions(&large, &data)), [all; 5]);
        for small in [
            gate(LARGE_CLUSTER - 1, STAKE_MIN),
            gate(2 * LARGE_CLUSTER, STAKE_MIN - 1),
        ] {
            assert_eq!(
                kinds(key(0)).map(|data| permissions(&small, &data)),
                [all; 5],
                "a small cluster has no restrictions"
            );
        }
    }
}
