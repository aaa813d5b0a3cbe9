//! The encoding of voting instructions.

use super::{MAX_VOTE_DATA_BYTES, VoteError, VoteInstruction, VoteKind};
use crate::{
    Hash,
    read::{ReadError, Reader, write_varint},
};

/// Means "no root" in the compact forms.
const NO_ROOT: u64 = u64::MAX;

/// The slots of a full tower, which nearly every vote carries.
const TOWER_SLOTS: usize = 31;

/// The tags of the voting instructions, without and with the proof of a switch.
const TAGS: [(VoteKind, [u32; 2]); 4] = [
    (VoteKind::Vote, [2, 6]),
    (VoteKind::UpdateVoteState, [8, 9]),
    (VoteKind::CompactUpdateVoteState, [12, 13]),
    (VoteKind::TowerSync, [14, 15]),
];

impl VoteInstruction {
    /// Decodes instruction data. Trailing bytes are allowed, as in the vote program.
    ///
    /// # Errors
    /// [`VoteError`] when the data is not one of the voting instructions.
    pub fn decode(data: &[u8]) -> Result<Self, VoteError> {
        let mut slots = Vec::with_capacity(TOWER_SLOTS);
        let vote = Self::read(data, |slot| slots.push(slot))?;
        Ok(Self { slots, ..vote })
    }

    /// Whether [`Self::decode`] accepts the data. This allocates nothing.
    pub(super) fn is_valid(data: &[u8]) -> bool {
        Self::read(data, |_| {}).is_ok()
    }

    /// Decodes everything but the slots, which it passes to `each` with their confirmation counts.
    fn read(data: &[u8], mut each: impl FnMut((u64, u32))) -> Result<Self, VoteError> {
        if data.len() > MAX_VOTE_DATA_BYTES {
            return Err(VoteError::TooLong(data.len()));
        }
        let r = &mut Reader::new(data);
        let tag = r.u32()?;
        let (kind, tags) = *TAGS
            .iter()
            .find(|(_, tags)| tags.contains(&tag))
            .ok_or(VoteError::NotAVote(tag))?;
        let root = match kind {
            VoteKind::Vote => {
                fixed(r, |r| r.u64().map(|slot| each((slot, 0))))?;
                None
            }
            VoteKind::UpdateVoteState => {
                fixed(r, |r| r.u64().and_then(|slot| r.u32().map(|count| each((slot, count)))))?;
                r.flag()?.then(|| r.u64()).transpose()?
            }
            VoteKind::CompactUpdateVoteState | VoteKind::TowerSync => compact(r, each)?,
        };
        Ok(Self {
            kind,
            slots: Vec::new(),
            root,
            hash: r.hash()?,
            timestamp: r.flag()?.then(|| r.i64()).transpose()?,
            block_id: if kind == VoteKind::TowerSync {
                r.hash()?
            } else {
                Hash::default()
            },
            switch_proof: (tag == tags[1]).then(|| r.hash()).transpose()?,
        })
    }

    /// Encodes instruction data.
    ///
    /// # Errors
    /// [`VoteError::OutOfRange`] when slots decrease or a count does not fit the form.
    pub fn encode(&self) -> Result<Vec<u8>, VoteError> {
        let (_, tags) = TAGS
            .iter()
            .find(|(kind, _)| *kind == self.kind)
            .expect("every kind has its tags");
        let mut out = tags[usize::from(self.switch_proof.is_some())].to_le_bytes().to_vec();
        match self.kind {
            VoteKind::Vote => {
                put_count(&mut out, self.slots.len());
                self.slots.iter().for_each(|(slot, _)| out.extend(slot.to_le_bytes()));
            }
            VoteKind::UpdateVoteState => {
                put_count(&mut out, self.slots.len());
                for (slot, confirmations) in &self.slots {
                    out.extend(slot.to_le_bytes());
                    out.extend(confirmations.to_le_bytes());
                }
                put_option(&mut out, self.root.map(u64::to_le_bytes));
            }
            VoteKind::CompactUpdateVoteState | VoteKind::TowerSync => put_compact(&mut out, self)?,
        }
        out.extend(self.hash.to_bytes());
        put_option(&mut out, self.timestamp.map(i64::to_le_bytes));
        if self.kind == VoteKind::TowerSync {
            out.extend(self.block_id.to_bytes());
        }
        out.extend(self.switch_proof.iter().flat_map(|proof| proof.to_bytes()));
        Ok(out)
    }
}

fn fixed(r: &mut Reader<'_>, item: impl FnMut(&mut Reader<'_>) -> Result<(), ReadError>) -> Result<(), ReadError> {
    let count = r.u64()?;
    r.items(count, item).map(drop)
}

/// Reads a compact tower, and returns its root. Each slot is its distance from the one before, the first from the root.
fn compact(r: &mut Reader<'_>, mut each: impl FnMut((u64, u32))) -> Result<Option<u64>, VoteError> {
    let root = Some(r.u64()?).filter(|&root| root != NO_ROOT);
    let count = r.compact_u16()?;
    let mut slot = root.unwrap_or(0);
    r.items(u64::from(count), |r| {
        slot = slot.checked_add(r.varint(64)?).ok_or(VoteError::OutOfRange)?;
        each((slot, u32::from(r.u8()?)));
        Ok::<_, VoteError>(())
    })?;
    Ok(root)
}

fn put_count(out: &mut Vec<u8>, count: usize) {
    out.extend((count as u64).to_le_bytes());
}

fn put_option(out: &mut Vec<u8>, value: Option<[u8; 8]>) {
    out.push(u8::from(value.is_some()));
    out.extend(value.into_iter().flatten());
}

fn put_compact(out: &mut Vec<u8>, vote: &VoteInstruction) -> Result<(), VoteError> {
    let count = u16::try_from(vote.slots.len()).map_err(|_| VoteError::OutOfRange)?;
    out.extend(vote.root.unwrap_or(NO_ROOT).to_le_bytes());
    write_varint(u64::from(count), out);
    let mut before = vote.root.unwrap_or(0);
    for &(slot, confirmations) in &vote.slots {
        write_varint(slot.checked_sub(before).ok_or(VoteError::OutOfRange)?, out);
        out.push(u8::try_from(confirmations).map_err(|_| VoteError::OutOfRange)?);
        before = slot;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn any_vote() -> impl Strategy<Value = VoteInstruction> {
        let slots = proptest::collection::vec((0..1_u64 << 58, 0..=255_u32), 0..=31);
        let head = (0..4_usize, slots, proptest::option::of(0..1_u64 << 40));
        let tail = (any::<[u8; 32]>(), any::<Option<i64>>(), any::<Option<[u8; 32]>>());
        (head, tail).prop_map(|((kind, gaps, root), (hash, timestamp, proof))| {
            use VoteKind::*;
            let kind = [Vote, UpdateVoteState, CompactUpdateVoteState, TowerSync][kind];
            let root = root.filter(|_| kind != Vote);
            let mut slot = root.unwrap_or(0);
            let slots = gaps.into_iter().map(|(gap, confirmations)| {
                slot += gap;
                (slot, if kind == Vote { 0 } else { confirmations })
            });
            let hash = Hash::new_from_array(hash);
            VoteInstruction {
                kind,
                slots: slots.collect(),
                root,
                hash,
                timestamp,
                block_id: if kind == TowerSync { hash } else { Hash::default() },
                switch_proof: proof.map(Hash::new_from_array),
            }
        })
    }

    proptest! {
        #[test]
        fn a_vote_survives_its_bytes(vote in any_vote()) {
            let bytes = vote.encode().expect("in range");
            prop_assert_eq!(VoteInstruction::decode(&bytes), Ok(vote));
        }

        #[test]
        fn no_prefix_of_a_vote_is_a_vote(vote in any_vote(), cut in any::<prop::sample::Index>()) {
            let bytes = vote.encode().expect("in range");
            prop_assert!(VoteInstruction::decode(&bytes[..cut.index(bytes.len())]).is_err());
        }

        #[test]
        fn mutated_votes_neither_panic_nor_grow(
            vote in any_vote(),
            flips in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..8),
        ) {
            let mut bytes = vote.encode().expect("in range");
            let length = bytes.len();
            for (place, flip) in flips {
                bytes[place.index(length)] ^= flip;
            }
            if let Ok(read) = VoteInstruction::decode(&bytes) {
                prop_assert!(read.slots.len() <= MAX_VOTE_DATA_BYTES / 2);
            }
        }

        #[test]
        fn random_bytes_do_not_panic(
            tag in 0..17_u8, bytes in proptest::collection::vec(any::<u8>(), 0..1_300)
        ) {
            let _ = VoteInstruction::decode(&[&[tag, 0, 0, 0], bytes.as_slice()].concat());
        }
    }

    #[test]
    fn a_claimed_length_reserves_nothing() {
        for tag in [2_u8, 8] {
            let data = [[tag, 0, 0, 0].as_slice(), &u64::MAX.to_le_bytes()].concat();
            assert_eq!(VoteInstruction::decode(&data), Err(ReadError::Truncated.into()));
        }
    }

    #[test]
    fn data_beyond_a_packet_is_not_read() {
        assert_eq!(VoteInstruction::decode(&[14; 1_233]), Err(VoteError::TooLong(1_233)));
    }

    #[test]
    fn other_instructions_of_the_vote_program_are_not_votes() {
        assert_eq!(VoteInstruction::decode(&[1, 0, 0, 0]), Err(VoteError::NotAVote(1)));
    }
}
