//! The small kinds of CRDS values (protocol/gossip.md#kinds).

use super::{
    bits::BitVec,
    codec::{DecodeError, Wire, layout},
};
use solana_transaction::Transaction;
use sundog_types::{
    Hash, Pubkey,
    read::write_varint,
    read::{ReadError, Reader},
    transaction::decode_transaction,
    vote::VoteInstruction,
};

/// A vote transaction, sent to the leaders and to all nodes that count votes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vote {
    pub from: Pubkey,
    /// The transaction, as it goes into a block.
    pub transaction: Transaction,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
    /// The newest slot voted for; read from the transaction.
    slot: Option<u64>,
}

impl Vote {
    /// Wraps a transaction; `None` if it is not a vote. Its signatures are not checked.
    #[must_use]
    pub fn new(from: Pubkey, transaction: Transaction, wallclock: u64) -> Option<Self> {
        let slot = voted_slot(&transaction)?;
        Some(Self {
            from,
            transaction,
            wallclock,
            slot,
        })
    }

    /// The newest slot voted for; `None` if the vote names no slot.
    #[must_use]
    pub const fn slot(&self) -> Option<u64> {
        self.slot
    }
}

impl Wire for Vote {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let from = reader.pubkey()?;
        // The SDK's own decoder reserves memory according to counts that the sender claims.
        let decoded = decode_transaction(reader.rest()).map_err(|_| ReadError::Truncated)?;
        reader.bytes(decoded.length)?;
        let transaction = decoded.transaction.into_legacy_transaction().filter(is_well_formed);
        let wallclock = reader.u64()?;

        let transaction = transaction.ok_or(DecodeError::NotAVote)?;
        Self::new(from, transaction, wallclock).ok_or(DecodeError::NotAVote)
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.from.write(out);
        bincode::serialize_into(&mut *out, &self.transaction).expect("a vector takes all bytes");
        self.wallclock.write(out);
    }
}

/// Whether the counts and indexes of a transaction are consistent (protocol/banks.md#sanity). Signatures beyond
/// the required ones do no harm here.
fn is_well_formed(transaction: &Transaction) -> bool {
    let message = &transaction.message;
    let header = &message.header;
    let keys = message.account_keys.len();
    let signatures = transaction.signatures.len();
    let required = usize::from(header.num_required_signatures);

    if signatures < required || signatures > keys {
        return false;
    }
    // The fee payer must be a writable signer.
    if header.num_readonly_signed_accounts >= header.num_required_signatures {
        return false;
    }
    if required + usize::from(header.num_readonly_unsigned_accounts) > keys {
        return false;
    }

    // Key 0 is the fee payer, which cannot be a program.
    message.instructions.iter().all(|instruction| {
        (1..keys).contains(&usize::from(instruction.program_id_index))
            && instruction.accounts.iter().all(|account| usize::from(*account) < keys)
    })
}

/// The newest slot that the first instruction votes for. The outer option is `None` if it is not a vote.
fn voted_slot(transaction: &Transaction) -> Option<Option<u64>> {
    let message = &transaction.message;
    let instruction = message.instructions.first()?;
    let program = message.account_keys.get(usize::from(instruction.program_id_index))?;
    if *program != solana_vote_interface::program::ID {
        return None;
    }
    // The instruction's first account is the vote account, which must exist.
    message.account_keys.get(usize::from(*instruction.accounts.first()?))?;
    let vote = VoteInstruction::decode(&instruction.data).ok()?;
    Some(vote.slots.last().map(|(slot, _)| *slot))
}

/// The lowest slot a node still has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LowestSlot {
    pub from: Pubkey,
    /// Retired, zero.
    pub root: u64,
    /// The lowest slot it can serve.
    pub lowest: u64,
    /// Retired, empty.
    pub slots: Vec<u64>,
    /// Retired, empty.
    pub stash: Vec<(u64, Stash)>,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
}

impl LowestSlot {
    /// A value in the current form, with the retired fields empty.
    #[must_use]
    pub const fn new(from: Pubkey, lowest: u64, wallclock: u64) -> Self {
        Self {
            from,
            root: 0,
            lowest,
            slots: Vec::new(),
            stash: Vec::new(),
            wallclock,
        }
    }
}

layout!(struct LowestSlot { from, root, lowest, slots, stash, wallclock });

/// A retired field of [`LowestSlot`]: a bitmap of slots, in one of three encodings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stash {
    /// The bytes of a bitmap.
    Plain(Vec<u8>),
    /// The same, compressed by GZIP.
    Gzip(Vec<u8>),
    /// The same, compressed by BZIP2.
    Bzip2(Vec<u8>),
}

layout!(enum Stash { 0 = Plain(bytes), 1 = Gzip(bytes), 2 = Bzip2(bytes) });

/// The snapshots a node serves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotHashes {
    pub from: Pubkey,
    /// Slot and hash of the full snapshot.
    pub full: (u64, Hash),
    /// Slots and hashes of the incremental snapshots based on it; each slot is above that of the full one.
    pub incremental: Vec<(u64, Hash)>,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
}

layout!(struct SnapshotHashes { from, full, incremental, wallclock });

/// How many slots are read from the runs of a restart value, whatever they claim: about seven hours of slots.
pub const RESTART_SLOTS_MAX: usize = 65_535;

/// Which slots up to the last voted one a node has, counted backwards from that one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SlotOffsets {
    /// Lengths of runs: the first of present slots, the next of absent ones, and so on.
    Runs(Vec<u16>),
    /// Bit `k` is set if the slot `k` before the last voted one is present.
    Raw(BitVec<1>),
}

impl Wire for SlotOffsets {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match reader.u32()? {
            0 => {
                let runs = reader.u64()?;
                Ok(Self::Runs(reader.items(runs, Reader::compact_u16)?))
            }
            1 => BitVec::read(reader).map(Self::Raw),
            tag => Err(DecodeError::Tag(tag)),
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Runs(runs) => {
                0u32.write(out);
                (runs.len() as u64).write(out);
                for run in runs {
                    write_varint(u64::from(*run), out);
                }
            }
            Self::Raw(bits) => {
                1u32.write(out);
                bits.write(out);
            }
        }
    }
}

/// The fork that a node last voted for, published in a coordinated restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartLastVotedForkSlots {
    pub from: Pubkey,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
    /// Slots of the fork.
    pub offsets: SlotOffsets,
    pub last_voted_slot: u64,
    /// Bank hash of that slot.
    pub last_voted_hash: Hash,
    /// The chain it is on.
    pub shred_version: u16,
}

impl RestartLastVotedForkSlots {
    /// The slots of the fork, ascending, none below `lowest`. From runs only the last [`RESTART_SLOTS_MAX`] are read,
    /// because a few bytes of runs can claim millions.
    #[must_use]
    pub fn slots(&self, lowest: u64) -> Vec<u64> {
        // Offsets count backward from the last voted slot, so those from `limit` on are below `lowest`.
        let limit = match self.last_voted_slot.checked_sub(lowest) {
            Some(distance) => distance.saturating_add(1),
            None => 0,
        };

        let mut offsets = Vec::new();
        match &self.offsets {
            SlotOffsets::Raw(bits) => offsets.extend(bits.ones().take_while(|offset| *offset < limit)),
            SlotOffsets::Runs(runs) => {
                let mut start = 0u64;
                for (index, run) in runs.iter().enumerate() {
                    let end = start.saturating_add(u64::from(*run)).min(limit);
                    let is_present = index % 2 == 0;
                    if is_present {
                        let remaining = RESTART_SLOTS_MAX - offsets.len();
                        offsets.extend((start..end).take(remaining));
                    }
                    start = end;
                }
            }
        }
        offsets
            .iter()
            .rev()
            .map(|offset| self.last_voted_slot - offset)
            .collect()
    }
}

layout!(struct RestartLastVotedForkSlots {
    from, wallclock, offsets, last_voted_slot, last_voted_hash, shred_version
});

/// Which fork a node found heaviest in a coordinated restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartHeaviestFork {
    pub from: Pubkey,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
    /// The fork's last slot.
    pub last_slot: u64,
    /// Bank hash of that slot.
    pub last_slot_hash: Hash,
    /// The stake of the nodes whose values it saw, in lamports.
    pub observed_stake: u64,
    /// The chain it is on.
    pub shred_version: u16,
}

layout!(struct RestartHeaviestFork {
    from, wallclock, last_slot, last_slot_hash, observed_stake, shred_version
});
