//! Reads the files of a snapshot into an empty store, and checks that they make the bank that they promise.

use super::{
    STATUS_FILE, SnapshotError, VERSION, VERSION_FILE, account_file::Accounts, bank_file::BankFile,
    bank_file::EpochStakesPart, status_file,
};
use crate::{
    accounts::{self, RootedAccounts},
    bank::{
        Bank,
        epoch_rewards::is_paying_rewards,
        fields::{BankFields, put_snapshot_statuses},
        parameters::{Parameters, Position},
        sysvars::Sysvar as _,
    },
    blockhash_queue::{BlockhashQueue, PROCESSING_AGE_MAX, Registered},
    genesis::GenesisConfig,
    layers::Seeded,
    stakes::{EpochTerms, Terms},
    status_cache::{BlockStatuses, Earlier, STATUS_BLOCKS_MAX},
};
use bytes::Bytes;
use solana_account::{Account, ReadableAccount};
use solana_slot_history::{Check, SlotHistory};
use solana_vote_interface::state::VoteStateV4;
use std::{io::Read, sync::Arc};
use sundog_types::{
    HardForks, Hash, Pubkey, Slot,
    compact::{CompactCollect, CompactSort},
    stakes::{EpochStakes, VoteStake},
    store::{Batch, Space, Store},
};

/// The most bytes of a bank file or a status file: several times those of the largest clusters.
const FILE_BYTES_MAX: u64 = 4 << 30;
/// Bytes of accounts that are written into the store together.
const BATCH_BYTES: usize = 4 << 20;
/// Accounts that are looked at together.
const PAGE: usize = 1_024;

/// A bank that was read from a snapshot, and is the rooted one of its store.
pub struct Imported {
    pub bank: Arc<Bank>,
    /// The restarts that its chain has gone through.
    pub hard_forks: HardForks,
}

/// Takes in the files of an archive in any order; then those of an incremental archive on top of it, if there is one.
pub struct Import {
    store: Arc<dyn Store>,
    genesis_hash: Hash,
    /// The nanoseconds per slot and hashes per tick of the genesis, if it was given.
    first_slot_time: Option<(u128, Option<u64>)>,
    /// The creation time of the genesis, if it was given. A snapshot has no other trace of its genesis.
    creation_time: Option<i64>,
    version: bool,
    bank: Option<Vec<u8>>,
    statuses: Option<Vec<u8>>,
}

impl Import {
    /// An import into an empty store, for the chain of this genesis.
    #[must_use]
    pub fn new(store: Arc<dyn Store>, genesis_hash: Hash) -> Self {
        Self {
            store,
            genesis_hash,
            first_slot_time: None,
            creation_time: None,
            version: false,
            bank: None,
            statuses: None,
        }
    }

    /// The same, given the whole genesis. A chain whose slot time a gate has shortened needs this, because the snapshot
    /// has only the present slot time, and inflation depends on the earlier one too.
    #[must_use]
    pub fn of_genesis(store: Arc<dyn Store>, genesis: &GenesisConfig) -> Self {
        let first_slot_time = Some((genesis.nanoseconds_per_slot(), genesis.hashes_per_tick()));
        Self {
            first_slot_time,
            creation_time: Some(genesis.creation_time),
            ..Self::new(store, genesis.hash())
        }
    }

    /// Takes in a file of this length. Files with other names than the format has are not touched.
    ///
    /// # Errors
    /// If it cannot be read, or is not as the format says.
    pub fn file(&mut self, name: &str, content: &mut dyn Read, length: u64) -> Result<(), SnapshotError> {
        let bounded = |content: &mut dyn Read| {
            if length > FILE_BYTES_MAX {
                return Err(SnapshotError::Malformed("a file exceeds the maximum size"));
            }
            let mut bytes = Vec::new();
            content.take(length).read_to_end(&mut bytes)?;
            Ok(bytes)
        };
        let parts: Vec<&str> = name.split('/').collect();
        let number = |text: &str| text.parse::<u64>().ok();
        match parts[..] {
            _ if name == VERSION_FILE => {
                self.version = bounded(content)? == VERSION.as_bytes();
            }
            _ if name == STATUS_FILE => self.statuses = Some(bounded(content)?),
            ["snapshots", slot, again] if slot == again && number(slot).is_some() => {
                self.bank = Some(bounded(content)?);
            }
            ["accounts", file] => {
                let slot = file.split_once('.').and_then(|(slot, _)| number(slot));
                let slot = slot.ok_or(SnapshotError::Malformed("an account file has no slot in its name"))?;
                self.accounts(
                    slot,
                    Accounts {
                        file: content,
                        left: length,
                    },
                )?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Puts accounts into the store, unless it has them as of a later slot. Deleted ones are put there, too, since they
    /// hide older versions that may still come.
    fn accounts(&self, slot: u64, mut accounts: Accounts<'_>) -> Result<(), SnapshotError> {
        let (mut batch, mut bytes) = (Batch::default(), 0);
        while let Some((key, account)) = accounts.next()? {
            if accounts::has_newer(&*self.store, &key, slot)? {
                continue;
            }
            let value = accounts::encode(&account.into(), slot);
            bytes += value.len();
            batch.put(Space::Accounts, Bytes::copy_from_slice(key.as_ref()), value);
            if bytes >= BATCH_BYTES {
                self.store.commit(&std::mem::take(&mut batch), false)?;
                bytes = 0;
            }
        }
        Ok(self.store.commit(&batch, false)?)
    }

    /// Makes the bank the rooted one of the store.
    ///
    /// # Errors
    /// If a file is missing or malformed, or the bank is not the one that its hash promises.
    pub fn finish(self) -> Result<Imported, SnapshotError> {
        if !self.version {
            return Err(SnapshotError::Malformed("its version is missing or unsupported"));
        }
        self.remove_deleted()?;
        let bank = self.bank.ok_or(SnapshotError::Malformed("it has no bank file"))?;
        // Agave 4 appends the block id.
        let bank = bincode::deserialize(&bank).or_else(|_| bincode::deserialize(&bank).map(|fields| (fields, None)));
        let (mut bank, block_id): (BankFile, Option<Hash>) =
            bank.map_err(|_| SnapshotError::Malformed("its bank file"))?;
        if self.creation_time.is_some_and(|time| time != bank.creation_time) {
            return Err(SnapshotError::OtherGenesis);
        }
        if let Some(first) = self.first_slot_time {
            (bank.nanoseconds_per_slot, bank.hashes_per_tick) = first;
        }
        let statuses = self.statuses.ok_or(SnapshotError::Malformed("it has no status file"))?;
        let hard_forks: HardForks = bank
            .hard_forks
            .iter()
            .map(|(slot, count)| (Slot::new(*slot), *count))
            .collect();
        let stated = bank.hash;
        self.store
            .commit(&rooted(bank, block_id, &statuses, self.genesis_hash)?, false)?;
        let mut bank = Bank::restore(Arc::new(RootedAccounts::new(self.store)))?;
        let own = Arc::get_mut(&mut bank).expect("nobody else has it yet");
        if let Some(gate) = own.consensus.unsupported(&own.state) {
            return Err(SnapshotError::Unsupported(gate));
        }
        if let Some(gate) = own.search_unimplemented_gate() {
            return Err(SnapshotError::Unimplemented(gate));
        }

        // The hash is computed anew from what is there.
        own.set_hard_forks(hard_forks.clone());
        let found = own.hash();
        if found != stated {
            return Err(SnapshotError::Hash { stated, found });
        }
        let history = SlotHistory::load(&own.state);
        if own
            .recent
            .status_slots()
            .any(|slot| history.check(slot) != Check::Found)
        {
            return Err(SnapshotError::Malformed(
                "its status file lists blocks that do not match its chain",
            ));
        }
        if is_paying_rewards(&own.state) {
            return Err(SnapshotError::Paying);
        }
        Ok(Imported { bank, hard_forks })
    }

    /// Removes accounts without lamports.
    fn remove_deleted(&self) -> Result<(), SnapshotError> {
        for page in accounts::pages(&*self.store, PAGE) {
            let mut batch = Batch::default();
            for (key, value) in page? {
                let (account, _) = accounts::decode(&value).ok_or(SnapshotError::Malformed("an account"))?;
                if account.lamports() == 0 {
                    batch.delete(Space::Accounts, key);
                }
            }
            self.store.commit(&batch, false)?;
        }
        Ok(())
    }
}

/// The writes that make this bank the rooted one in a store that has its accounts.
fn rooted(bank: BankFile, block_id: Option<Hash>, statuses: &[u8], genesis_hash: Hash) -> Result<Batch, SnapshotError> {
    let known = |&(lamports_per_signature, index, _): &(u64, u64, u64)| Registered {
        index,
        lamports_per_signature,
    };
    let hashes = bank
        .queue
        .hashes
        .iter()
        .map(|(hash, registered)| (*hash, known(registered)))
        .collect_map();
    let queue = BlockhashQueue::restore(hashes, bank.queue.last_index);
    let queue = queue.ok_or(SnapshotError::Malformed("its newest blockhash is missing"))?;
    let parent_blockhash = queue
        .hashes
        .iter()
        .find(|(_, known)| known.index + 1 == queue.last_index);
    let position = position(&bank, parent_blockhash.map_or(genesis_hash, |(hash, _)| *hash));
    let epoch_terms = bank
        .epoch_stakes
        .iter()
        .map(|(epoch, part)| (*epoch, epoch_terms(part)))
        .collect_map();
    let too_slow = SnapshotError::Malformed("its slot duration is out of range");
    let parameters = Parameters {
        genesis_hash,
        creation_time: bank.creation_time,
        ticks_per_slot: bank.ticks_per_slot,
        hashes_per_tick: bank.hashes_per_tick,
        nanoseconds_per_slot: u64::try_from(bank.nanoseconds_per_slot).map_err(|_| too_slow)?,
        epoch_schedule: bank.epoch_schedule,
        rent: bank.rent.rent,
        target_lamports_per_signature: bank.governor.target_lamports_per_signature,
        target_signatures_per_slot: bank.governor.target_signatures_per_slot,
        hard_forks: HardForks::default(),
        inflation: bank.inflation,
        // Restoring the bank reads them from the imported accounts.
        settings: crate::genesis::ChainSettings::default(),
        gate_schedule: sundog_cheats::gate_schedule::GateSchedule::default(),
    };
    let is_usable = |hash: &Hash| queue.age(hash).is_some_and(|age| age <= PROCESSING_AGE_MAX);
    let (mut slots, landed) = status_file::decode(statuses, &is_usable)?;
    slots.compact_sort();
    let lattice = bank.lattice.ok_or(SnapshotError::Malformed("it has no lattice hash"))?;
    let blocks = blocks(&slots, position.block_height);
    let earlier = Earlier {
        // As long as any node keeps a status of the snapshot's block.
        until: position.block_height + STATUS_BLOCKS_MAX as u64,
        ..landed
    };

    let fields = BankFields {
        hash: bank.hash,
        lattice: lattice
            .iter()
            .flatten()
            .flat_map(|number| number.to_le_bytes())
            .collect(),
        epoch_stakes: bank
            .epoch_stakes
            .into_iter()
            .map(|(epoch, part)| (epoch, epoch_stakes(part)))
            .collect_map(),
        rewards: None,
        epoch_terms,
        block_id,
        status_slots: slots,
        position,
        parameters,
        queue,
    };
    let mut batch = fields.batch(blocks.iter());
    put_snapshot_statuses(&mut batch, &earlier);
    Ok(batch)
}

fn position(bank: &BankFile, parent_blockhash: Hash) -> Position {
    Position {
        slot: bank.slot,
        epoch: bank.epoch,
        parent_slot: bank.parent_slot,
        parent_hash: bank.parent_hash,
        parent_blockhash,
        block_height: bank.block_height,
        collector: bank.leader,
        tick_height: bank.tick_height,
        max_tick_height: bank.max_tick_height,
        lamports_per_signature: bank.lamports_per_signature,
        capitalization: bank.capitalization,
        transaction_count: bank.transaction_count,
        signature_count: bank.signature_count,
    }
}

/// The last blocks, of which only the slots are known.
pub(super) fn blocks(slots: &[u64], height: u64) -> Vec<BlockStatuses> {
    let below = |place: usize| (slots.len() - 1 - place) as u64;
    let block = |(place, slot): (usize, &u64)| {
        BlockStatuses::new(*slot, height.saturating_sub(below(place)), Seeded::default())
    };
    slots.iter().enumerate().map(block).collect()
}

/// The terms of the vote accounts that have a BLS key. Only those are admitted under the rules that use terms.
fn epoch_terms(part: &EpochStakesPart) -> EpochTerms {
    let terms = |(key, (_, account)): &(Pubkey, (u64, Account))| {
        let state = VoteStateV4::deserialize(&account.data, key).ok()?;
        state.bls_pubkey_compressed.map(|_| (*key, Terms::of(&state)))
    };
    part.stakes.votes.iter().filter_map(terms).collect_map()
}

fn epoch_stakes(part: EpochStakesPart) -> EpochStakes {
    let voters = part.voters.into_iter().collect_map();
    let votes = part.stakes.votes.into_iter().filter(|(_, (stake, _))| *stake > 0);
    let vote = |(key, (stake, account)): (Pubkey, (u64, Account))| {
        let state = VoteStateV4::deserialize(&account.data, &key).ok()?;
        let authorized_voter = *voters.get(&key)?;
        Some((
            key,
            VoteStake {
                node: state.node_pubkey,
                authorized_voter,
                stake,
            },
        ))
    };
    EpochStakes {
        by_vote_account: votes.filter_map(vote).collect_map(),
    }
}
