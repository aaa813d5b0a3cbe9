//! Duplicate block proofs, and the chunks in which they are published (protocol/gossip.md#duplicate-proofs).

use super::codec::{Wire as _, layout};
use sundog_types::{Pubkey, read::Reader};

/// Bytes of a proof in one chunk: what a value may hold minus the fields before it.
pub const CHUNK_BYTES: usize = 1_054;

/// Chunks accepted for one proof; two shreds always fit.
pub(crate) const CHUNKS_MAX: usize = 3;

/// One chunk of a proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DuplicateShred {
    /// The node that saw both shreds.
    pub from: Pubkey,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
    /// The slot of the duplicate block.
    pub slot: u64,
    /// Retired: was a shred index.
    pub unused_index: u32,
    /// Retired: was a shred type.
    pub unused_type: u8,
    /// The number of chunks of the whole proof.
    pub num_chunks: u8,
    pub chunk_index: u8,
    pub chunk: Vec<u8>,
}

layout!(struct DuplicateShred {
    from, wallclock, slot, unused_index, unused_type, num_chunks, chunk_index, chunk
});

/// Two conflicting shreds of one slot, as received. Whether they really conflict is not checked here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DuplicateProof {
    /// One shred.
    pub first: Vec<u8>,
    /// The other.
    pub second: Vec<u8>,
}

layout!(struct DuplicateProof { first, second });

impl DuplicateProof {
    /// Splits the proof into chunks to publish.
    #[must_use]
    pub fn chunks(&self, from: Pubkey, slot: u64, wallclock: u64) -> Vec<DuplicateShred> {
        let mut bytes = Vec::new();
        self.write(&mut bytes);
        let num_chunks = u8::try_from(bytes.len().div_ceil(CHUNK_BYTES)).unwrap_or(u8::MAX);
        let numbered = (0..num_chunks).zip(bytes.chunks(CHUNK_BYTES));
        numbered
            .map(|(chunk_index, chunk)| DuplicateShred {
                from,
                wallclock,
                slot,
                unused_index: 0,
                unused_type: DuplicateShred::UNUSED_TYPE,
                num_chunks,
                chunk_index,
                chunk: chunk.to_vec(),
            })
            .collect()
    }

    /// Joins the chunks of one origin and slot, given in any order. `None` if some are missing or they contradict each
    /// other.
    #[must_use]
    pub fn join(chunks: &[&DuplicateShred]) -> Option<Self> {
        let first = *chunks.first()?;
        let count = usize::from(first.num_chunks);
        if count > CHUNKS_MAX || chunks.len() != count {
            return None;
        }
        let mut bytes = Vec::new();
        for index in 0..first.num_chunks {
            let chunk = chunks.iter().find(|chunk| chunk.chunk_index == index)?;
            if (chunk.from, chunk.slot, chunk.num_chunks) != (first.from, first.slot, first.num_chunks) {
                return None;
            }
            bytes.extend_from_slice(&chunk.chunk);
        }
        // Bytes after the second shred are ignored, as in Agave.
        Self::read(&mut Reader::new(&bytes)).ok()
    }
}

impl DuplicateShred {
    /// What Agave writes into the retired type field: the type of a coding shred.
    pub const UNUSED_TYPE: u8 = 90;
}
