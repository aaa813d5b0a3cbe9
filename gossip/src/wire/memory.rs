//! How much memory decoded values take.

use super::{
    contact::{ContactInfo, SocketEntry},
    kinds::{LowestSlot, SlotOffsets, Stash, Vote},
    slots::{Bitmap, CompressedSlots},
    value::{CrdsData, CrdsValue},
};
use solana_transaction::Transaction;
use std::net::IpAddr;
use sundog_types::Hash;

/// Bytes that an allocator uses for each block of memory in addition to what was asked for.
const ALLOCATION_OVERHEAD: usize = 16;

/// Bytes of memory that a vector has allocated.
const fn vec_bytes<T>(vec: &Vec<T>) -> usize {
    if vec.capacity() == 0 {
        0
    } else {
        vec.capacity() * size_of::<T>() + ALLOCATION_OVERHEAD
    }
}

impl CrdsValue {
    /// Bytes of memory that the value takes, however many clones share it. This is the sum of its parts, including the
    /// usual overhead of an allocator.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        // There are two shared allocations: the value, shared by its clones, and its bytes, shared by datagrams.
        let shared = 2 * (2 * size_of::<usize>() + ALLOCATION_OVERHEAD);
        let content = size_of::<CrdsData>() + size_of::<bytes::Bytes>() + size_of::<Hash>();
        content + shared + self.bytes().len() + ALLOCATION_OVERHEAD + data_bytes(self.data())
    }
}

fn data_bytes(data: &CrdsData) -> usize {
    match data {
        CrdsData::Vote(_, vote) => vote_bytes(vote),
        CrdsData::LowestSlot(_, value) => lowest_slot_bytes(value),
        CrdsData::EpochSlots(_, value) => vec_bytes(&value.parts) + value.parts.iter().map(bitmap_bytes).sum::<usize>(),
        CrdsData::DuplicateShred(_, value) => vec_bytes(&value.chunk),
        CrdsData::SnapshotHashes(value) => vec_bytes(&value.incremental),
        CrdsData::ContactInfo(info) => contact_bytes(info),
        CrdsData::RestartLastVotedForkSlots(value) => match &value.offsets {
            SlotOffsets::Runs(runs) => vec_bytes(runs),
            SlotOffsets::Raw(bits) => bits.bytes().len() + ALLOCATION_OVERHEAD,
        },
        CrdsData::RestartHeaviestFork(_) => 0,
        CrdsData::Retired(value) => vec_bytes(&value.bytes),
    }
}

fn vote_bytes(vote: &Vote) -> usize {
    let Transaction { signatures, message } = &vote.transaction;
    let instructions = message
        .instructions
        .iter()
        .map(|instruction| vec_bytes(&instruction.accounts) + vec_bytes(&instruction.data));
    vec_bytes(signatures)
        + vec_bytes(&message.account_keys)
        + vec_bytes(&message.instructions)
        + instructions.sum::<usize>()
}

fn lowest_slot_bytes(value: &LowestSlot) -> usize {
    let stash_bytes =
        |(_, Stash::Plain(bytes) | Stash::Gzip(bytes) | Stash::Bzip2(bytes)): &(u64, Stash)| vec_bytes(bytes);
    vec_bytes(&value.slots) + vec_bytes(&value.stash) + value.stash.iter().map(stash_bytes).sum::<usize>()
}

fn bitmap_bytes(part: &CompressedSlots) -> usize {
    match &part.bitmap {
        Bitmap::Deflated(bytes) => vec_bytes(bytes),
        Bitmap::Plain(bits) => bits.bytes().len() + ALLOCATION_OVERHEAD,
    }
}

fn contact_bytes(info: &ContactInfo) -> usize {
    let sockets = info.sockets().count() * size_of::<SocketEntry>();
    size_of::<ContactInfo>() + size_of_val::<[IpAddr]>(info.ips()) + sockets + 3 * ALLOCATION_OVERHEAD
}
