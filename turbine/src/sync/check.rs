//! Verifies downloaded blocks. This is pure computation for the thread pool: about 25 ms for 100 empty blocks.

use super::wire::StoredBlock;
use crate::{config::Versions, ports::EpochInfo};
use bytes::Bytes;
use sundog_types::{
    Hash, Pubkey, Slot,
    shred::{
        DropReason, Kind, Parsed, SHREDS_PER_KIND, Shred, Signed, hash_roots, signature_holds, variant::PROOF_ENTRIES,
    },
    sign::{Check, Verifier},
};
use thiserror::Error;

/// Blocks that a peer served and that must be checked with [`RangeCheck::run`].
#[derive(Clone, Debug)]
pub struct RangeCheck {
    pub(crate) id: u64,
    pub(crate) versions: Versions,
    pub(crate) expect: Expect,
    /// The epochs to which the slots belong.
    pub(crate) epochs: Vec<EpochInfo>,
    pub(crate) blocks: Vec<StoredBlock>,
}

/// What was requested: the finalized blocks of the slots `from..end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Expect {
    pub(crate) from: Slot,
    pub(crate) end: Slot,
    /// A slot in which there must be a block.
    pub(crate) required_slot: Option<Slot>,
    /// The id of the block, if a single one was requested.
    pub(crate) block_id: Option<Hash>,
}

impl Expect {
    pub(crate) const fn block(slot: Slot, id: Hash) -> Self {
        Self {
            from: slot,
            end: slot.saturating_add(1),
            required_slot: Some(slot),
            block_id: Some(id),
        }
    }
}

/// The result of a [`RangeCheck`].
#[derive(Clone, Debug)]
pub struct RangeChecked {
    /// The id of the check.
    pub id: u64,
    /// The blocks by slot, each building on the one before, or what is wrong with them.
    pub result: Result<Vec<CheckedBlock>, Fault>,
}

/// A complete block that its leader signed and whose FEC sets form a chain. Only [`RangeCheck::run`] creates one.
#[derive(Clone, Debug)]
pub struct CheckedBlock {
    pub(crate) slot: Slot,
    pub(crate) parent: Slot,
    /// The block id of its parent, as its first FEC set names it.
    pub(crate) parent_id: Hash,
    /// The Merkle root of its last FEC set.
    pub(crate) id: Hash,
    /// All of its data shreds by index.
    pub(crate) shreds: Vec<Shred<Signed>>,
}

impl CheckedBlock {
    /// Whether its parent may have this id. A leader that lacks its parent's shreds names zeros, and replay then decides.
    pub(crate) fn may_follow(&self, id: Hash) -> bool {
        self.parent_id == id || self.parent_id == Hash::default()
    }
}

/// What is wrong with blocks that a peer served. The peer is dropped, and another one is asked.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum Fault {
    /// A block of a slot that was not requested, or that is out of order.
    #[error("the block for slot {0} was not requested, or arrived out of order")]
    OutOfOrder(Slot),
    /// The peer claims the slot as its root, but has no block there.
    #[error("the peer's root is slot {0}, and it serves no block there")]
    NoRoot(Slot),
    /// The single block has a different id.
    #[error("the block for slot {0} does not have the requested block ID")]
    OtherBlock(Slot),
    /// The slot's leader is not known.
    #[error("the leader of slot {0} is not known")]
    Leader(Slot),
    /// Bytes that are not a shred, or a shred that its leader did not sign.
    #[error("a shred of slot {0} is invalid: {1}")]
    Shred(Slot, #[source] DropReason),
    /// A shred whose slot, chain, kind or parent is not the block's.
    #[error("the block for slot {0} contains a shred from a different block")]
    Stray(Slot),
    /// A shred is missing, or one comes after the last.
    #[error("the block for slot {0} is incomplete")]
    NotWhole(Slot),
    /// The shreds are not in aligned FEC sets of 32 data shreds.
    #[error("the block for slot {0} does not consist of FEC sets of 32")]
    OddSet(Slot),
    /// An FEC set does not name the root of the one before, or has two versions.
    #[error("the FEC sets of slot {0} are not chained")]
    Sets(Slot),
    /// A block does not build on the one before.
    #[error("the block for slot {0} does not build on the previous one")]
    Link(Slot),
}

impl RangeCheck {
    /// Checks everything about the blocks except their contents: shapes, signatures (one for each FEC set, Merkle
    /// proofs for the rest), completeness, and the chain of roots from set to set and from block to block.
    #[must_use]
    pub fn run(self) -> RangeChecked {
        let id = self.id;
        RangeChecked {
            id,
            result: self.check(),
        }
    }

    fn check(mut self) -> Result<Vec<CheckedBlock>, Fault> {
        let blocks = std::mem::take(&mut self.blocks);
        self.check_slots(&blocks)?;

        let mut checked: Vec<CheckedBlock> = Vec::new();
        for block in blocks {
            let slot = block.slot;
            let Some(leader) = self.epochs.iter().find_map(|epoch| epoch.leader(slot)) else {
                return Err(Fault::Leader(slot));
            };
            let block = check_block(block, self.versions.of(slot), &leader)?;

            if let Some(previous) = checked.last()
                && (previous.slot != block.parent || !block.may_follow(previous.id))
            {
                return Err(Fault::Link(slot));
            }
            if self.expect.block_id.is_some_and(|id| id != block.id) {
                return Err(Fault::OtherBlock(slot));
            }
            checked.push(block);
        }
        Ok(checked)
    }

    /// Checks that the blocks are in the requested slots, and in order. This costs nothing, so it comes first.
    fn check_slots(&self, blocks: &[StoredBlock]) -> Result<(), Fault> {
        let mut next = self.expect.from;
        for block in blocks {
            if block.slot < next || block.slot >= self.expect.end {
                return Err(Fault::OutOfOrder(block.slot));
            }
            next = block.slot.saturating_add(1);
        }

        if let Some(slot) = self.expect.required_slot
            && !blocks.iter().any(|block| block.slot == slot)
        {
            return Err(Fault::NoRoot(slot));
        }
        Ok(())
    }
}

fn check_block(block: StoredBlock, version: u16, leader: &Pubkey) -> Result<CheckedBlock, Fault> {
    let slot = block.slot;
    let parsed = parse_complete_block(block.shreds, slot)?;
    let Some(parent) = parsed.first().and_then(|shred| shred.parent()) else {
        return Err(Fault::NotWhole(slot));
    };
    for shred in &parsed {
        if shred.slot() != slot || shred.version() != version || shred.parent() != Some(parent) {
            return Err(Fault::Stray(slot));
        }
    }

    let parent_id = parsed[0].chained_merkle_root();
    let id = check_chain(&parsed, parent_id)?;

    let verdicts = verify_first_shreds(&parsed, leader);
    let mut shreds = Vec::with_capacity(parsed.len());
    let mut remaining = parsed.into_iter();
    for is_first_signed in verdicts {
        let set = remaining.by_ref().take(SHREDS_PER_KIND);
        check_set(set, leader, is_first_signed, &mut shreds)?;
    }

    Ok(CheckedBlock {
        slot,
        parent,
        parent_id,
        id,
        shreds,
    })
}

/// Checks that each FEC set chains to the one before, and the first to `parent_id`. Returns the block id. This needs
/// only one Merkle root per set, so it comes before the signatures and the other roots, which cost more.
fn check_chain(shreds: &[Shred<Parsed>], parent_id: Hash) -> Result<Hash, Fault> {
    let mut previous_root = parent_id;
    for set in shreds.chunks(SHREDS_PER_KIND) {
        let slot = set[0].slot();
        if set.iter().any(|shred| shred.chained_merkle_root() != previous_root) {
            return Err(Fault::Sets(slot));
        }
        previous_root = set[0].merkle_root().map_err(|error| Fault::Shred(slot, error))?;
    }
    Ok(previous_root)
}

/// Verifies the signature on the first shred of each FEC set, in one batch. An honest leader's block needs no others.
fn verify_first_shreds(shreds: &[Shred<Parsed>], leader: &Pubkey) -> Vec<bool> {
    // The check of the chain has already computed the root of each set's first shred.
    hash_roots(shreds.chunks(SHREDS_PER_KIND).flat_map(|set| &set[1..]));

    let firsts: Vec<_> = shreds
        .iter()
        .step_by(SHREDS_PER_KIND)
        .map(|shred| (shred.merkle_root(), shred.signature()))
        .collect();
    let checks: Vec<_> = firsts
        .iter()
        .map(|(root, signature)| Check {
            signer: leader,
            // A shred without a root gives an empty message, which no leader signs. `verify` also rejects such a shred.
            message: root.as_ref().map_or(&[][..], Hash::as_ref),
            signature,
        })
        .collect();
    Verifier::of_keys().holds_all(&checks)
}

/// Parses the shreds of a block. They must be data shreds from index 0 to the last, without a gap, in aligned sets of
/// 32.
fn parse_complete_block(shreds: Vec<Bytes>, slot: Slot) -> Result<Vec<Shred<Parsed>>, Fault> {
    let count = shreds.len();
    if count == 0 {
        return Err(Fault::NotWhole(slot));
    }
    if !count.is_multiple_of(SHREDS_PER_KIND) {
        return Err(Fault::OddSet(slot));
    }

    let mut parsed = Vec::with_capacity(count);
    for (index, bytes) in shreds.into_iter().enumerate() {
        let shred = Shred::raw(bytes).parse().map_err(|error| Fault::Shred(slot, error))?;
        if shred.kind() != Kind::Data {
            return Err(Fault::Stray(slot));
        }

        let is_last = index + 1 == count;
        if shred.index().get() as usize != index || shred.last_in_slot() != is_last {
            return Err(Fault::NotWhole(slot));
        }

        let set_start = index - index % SHREDS_PER_KIND;
        let has_standard_proof = shred.variant().proof_entries() == usize::from(PROOF_ENTRIES);
        if shred.fec_set_index().get() as usize != set_start || !has_standard_proof {
            return Err(Fault::OddSet(slot));
        }
        parsed.push(shred);
    }
    Ok(parsed)
}

/// Checks that a set is signed and that all its shreds have the root of the first.
fn check_set(
    mut set: impl Iterator<Item = Shred<Parsed>>,
    leader: &Pubkey,
    is_first_signed: bool,
    out: &mut Vec<Shred<Signed>>,
) -> Result<(), Fault> {
    let Some(first) = set.next() else { return Ok(()) };
    let slot = first.slot();
    let invalid = |error| Fault::Shred(slot, error);

    // The batch has done the work. This call only records its verdict in the shred's type.
    let first = first.verify(leader, |_, _, _| is_first_signed).map_err(invalid)?;
    let root = first.verified_root();
    out.push(first);

    for shred in set {
        // A leader can sign one root twice, so signatures within a set may differ.
        let signed = shred
            .trust(&root)
            .or_else(|shred| shred.verify(leader, signature_holds))
            .map_err(invalid)?;
        if signed.merkle_root() != root.root() {
            return Err(Fault::Sets(slot));
        }
        out.push(signed);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shredder;
    use bytes::BytesMut;
    use solana_keypair::Keypair;
    use std::sync::Arc;
    use sundog_types::{
        Epoch,
        schedule::LeaderSchedule,
        shred::Gates,
        sign::{Identity, Sign as _},
        stakes::{EpochStakes, VoteStake},
    };

    fn leader(seed: u8) -> Identity {
        Identity::new(Keypair::new_from_array([seed; 32]))
    }

    fn epochs() -> Vec<EpochInfo> {
        let node = leader(1).identity();
        let vote = VoteStake {
            node,
            authorized_voter: node,
            stake: 1,
        };
        let stakes = Arc::new(EpochStakes {
            by_vote_account: [(node, vote)].into(),
        });
        let leaders = Arc::new(LeaderSchedule::new(Epoch::ZERO, 100, &stakes));
        vec![EpochInfo {
            epoch: Epoch::ZERO,
            first_slot: Slot::ZERO,
            slots: 100,
            leaders,
            stakes,
            gates: Gates::NONE,
        }]
    }

    /// A block of two sets, and its block id.
    fn block(slot: u64, parent: u64, parent_id: Hash, signer: &Identity) -> (StoredBlock, Hash) {
        let slot = Slot::new(slot);
        let mut shredder = Shredder::new(slot, Slot::new(parent), 7, parent_id).unwrap();
        let mut shreds = Vec::new();
        for last in [false, true] {
            let sets = shredder.shred(&[last.into(); 50], 0, last, signer).unwrap();
            shreds.extend(sets.into_iter().flat_map(|set| set.data).map(Shred::into_payload));
        }
        (StoredBlock { slot, shreds }, shredder.chained_root())
    }

    /// Linked blocks in the slots 5, 6 and 9.
    fn three_blocks() -> Vec<StoredBlock> {
        let (first, id) = block(5, 4, Hash::default(), &leader(1));
        let (second, id) = block(6, 5, id, &leader(1));
        let (third, _) = block(9, 6, id, &leader(1));
        vec![first, second, third]
    }

    fn check(expect: Expect, blocks: Vec<StoredBlock>) -> Result<Vec<CheckedBlock>, Fault> {
        RangeCheck {
            id: 3,
            versions: Versions::new(7, Vec::new()),
            expect,
            epochs: epochs(),
            blocks,
        }
        .run()
        .result
    }

    fn range(blocks: Vec<StoredBlock>) -> Result<(), Fault> {
        check(
            Expect {
                from: Slot::new(5),
                end: Slot::new(10),
                required_slot: Some(Slot::new(9)),
                block_id: None,
            },
            blocks,
        )
        .map(|_| ())
    }

    #[track_caller]
    fn assert_fault(change: impl FnOnce(&mut Vec<StoredBlock>), fault: Fault) {
        let mut blocks = three_blocks();
        change(&mut blocks);
        assert_eq!(range(blocks), Err(fault));
    }

    #[test]
    fn signed_complete_and_chained_blocks_pass() {
        let expect = Expect {
            from: Slot::new(5),
            end: Slot::new(10),
            required_slot: None,
            block_id: None,
        };
        let checked = check(expect, three_blocks()).unwrap();
        assert_eq!(
            checked.iter().map(|block| block.slot.get()).collect::<Vec<_>>(),
            [5, 6, 9]
        );
        assert_eq!(checked[2].parent_id, checked[1].id);
        assert_eq!(checked[0].shreds.len(), 64);
        assert_eq!(range(three_blocks()), Ok(()));
    }

    #[test]
    fn each_defect_is_reported_as_its_fault() {
        let slot = Slot::new;
        assert_fault(|blocks| blocks.truncate(2), Fault::NoRoot(slot(9)));
        assert_fault(|blocks| blocks.swap(0, 1), Fault::OutOfOrder(slot(5)));
        assert_fault(|blocks| blocks[0].slot = slot(4), Fault::OutOfOrder(slot(4)));
        assert_fault(|blocks| blocks[2].slot = slot(10), Fault::OutOfOrder(slot(10)));
        assert_fault(|blocks| blocks[1].slot = slot(7), Fault::Stray(slot(7)));
        assert_fault(
            |blocks| blocks.retain(|block| block.slot != slot(6)),
            Fault::Link(slot(9)),
        );
        assert_fault(|blocks| blocks[1].shreds.clear(), Fault::NotWhole(slot(6)));
        assert_fault(|blocks| blocks[1].shreds.truncate(32), Fault::NotWhole(slot(6)));
        assert_fault(|blocks| blocks[1].shreds.truncate(63), Fault::OddSet(slot(6)));
        assert_fault(|blocks| blocks[1].shreds.swap(3, 4), Fault::NotWhole(slot(6)));
        assert_fault(
            |blocks| blocks[1].shreds.extend(vec![Bytes::new(); 32]),
            Fault::NotWhole(slot(6)),
        );
    }

    #[test]
    fn signatures_and_chains_are_checked() {
        let foreign = block(5, 4, Hash::default(), &leader(2)).0;
        let expect = Expect {
            from: Slot::new(5),
            end: Slot::new(6),
            required_slot: None,
            block_id: None,
        };
        assert!(matches!(
            check(expect, vec![foreign]),
            Err(Fault::Shred(_, DropReason::BadSignature))
        ));
        for (byte, set) in [(200, 0), (200, 1), (1_150, 0), (10, 1)] {
            let mut blocks = three_blocks();
            let shred = &mut blocks[0].shreds[set * 32 + 9];
            let mut bytes = BytesMut::from(&shred[..]);
            bytes[byte] ^= 1;
            *shred = bytes.freeze();
            assert!(range(blocks).is_err(), "byte {byte} of set {set}");
        }
        let (other, _) = block(5, 3, Hash::default(), &leader(1));
        let mut mixed = three_blocks();
        mixed[0].shreds.splice(32.., other.shreds[32..].to_vec());
        assert!(matches!(range(mixed), Err(Fault::Stray(_) | Fault::Sets(_))));
        let (other, _) = block(5, 4, Hash::new_from_array([1; 32]), &leader(1));
        let mut mixed = three_blocks();
        mixed[0].shreds.splice(32.., other.shreds[32..].to_vec());
        assert_eq!(range(mixed), Err(Fault::Sets(Slot::new(5))));
    }

    #[test]
    fn a_broken_chain_is_found_before_a_signature_is_checked() {
        let (mut foreign, _) = block(5, 4, Hash::default(), &leader(2));
        let (other, _) = block(5, 4, Hash::new_from_array([1; 32]), &leader(2));
        foreign.shreds.splice(32.., other.shreds[32..].to_vec());
        assert_eq!(
            range(vec![foreign, three_blocks().remove(2)]),
            Err(Fault::Sets(Slot::new(5)))
        );
    }

    #[test]
    fn a_single_block_must_have_the_id_that_was_asked_for() {
        let (made, id) = block(5, 4, Hash::default(), &leader(1));
        let slot = Slot::new(5);
        assert!(check(Expect::block(slot, id), vec![made.clone()]).is_ok());
        let other = Expect::block(slot, Hash::default());
        assert_eq!(check(other, vec![made]).map(|_| ()), Err(Fault::OtherBlock(slot)));
        assert_eq!(check(other, vec![]).map(|_| ()), Err(Fault::NoRoot(slot)));
        let (without_leader, block_id) = block(500, 499, Hash::default(), &leader(1));
        let slot = Slot::new(500);
        assert_eq!(
            check(Expect::block(slot, block_id), vec![without_leader]).map(|_| ()),
            Err(Fault::Leader(slot))
        );
    }

    #[test]
    fn malformed_shreds_are_rejected() {
        for bytes in [
            Bytes::new(),
            Bytes::from(vec![0; 1_203]),
            Bytes::from(vec![0xff; 1_203]),
        ] {
            let blocks = vec![StoredBlock {
                slot: Slot::new(9),
                shreds: vec![bytes; 32],
            }];
            assert!(range(blocks).is_err());
        }
    }

    #[test]
    fn a_block_that_names_zeros_may_follow_any_parent() {
        let [id, other] = [1, 2].map(|byte| Hash::new_from_array([byte; 32]));
        let follows = |parent_id| {
            let block = CheckedBlock {
                slot: Slot::new(6),
                parent: Slot::new(5),
                parent_id,
                id: other,
                shreds: Vec::new(),
            };
            block.may_follow(id)
        };
        assert_eq!([id, Hash::default(), other].map(follows), [true, true, false]);
    }
}
