//! Writes the bank file and the status file of a snapshot.
//!
//! Both are encoded from a [`SnapshotPackage`], so the format depends on nothing else in a bank. Agave has the same
//! type in `runtime/src/snapshot_package.rs`.

use super::{
    bank_file::{AccountFiles, BankFile, EpochStakesPart, QueuePart, RentPart, StakesPart},
    status_file,
};
use crate::{
    bank::{Bank, parameters::Parameters, state::BankState},
    blockhash_queue::{BLOCKHASHES_MAX, BlockhashQueue, PROCESSING_AGE_MAX},
    genesis::FeeRateGovernor,
    lattice::Lattice,
    rules::{Rules, SlotTime},
    stakes::{EpochTerms, StakeHistory},
    status_cache::StatusCache,
};
use solana_account::Account;
use solana_sdk_ids::vote;
use solana_vote_interface::{
    authorized_voters::AuthorizedVoters,
    state::{VoteStateV4, VoteStateVersions},
};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{
    Hash, Pubkey,
    compact::CompactCollect,
    stakes::{EpochStakes, VoteStake},
};
use svm_stake::state::Delegation;

/// What an account file holds, as the bank file has to tell it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccountsPart {
    /// The length of the file.
    pub bytes: u64,
    /// The bytes of data in all accounts.
    pub data_bytes: u64,
}

/// The other files of a snapshot.
pub struct Parts {
    pub bank: Vec<u8>,
    pub statuses: Vec<u8>,
    /// The hash in the archive's name.
    pub hash: Hash,
}

/// The other files of a snapshot with these accounts.
///
/// # Panics
/// If the bank is not frozen.
#[must_use]
pub fn parts(bank: &Bank, accounts: &AccountsPart) -> Parts {
    let package = SnapshotPackage {
        state: &bank.state,
        queue: bank.recent.queue(),
        statuses: bank.recent.statuses(),
        lattice: bank.lattice(),
        hash: bank.hash(),
        block_id: bank.block_id(),
    };
    package.encode(accounts)
}

/// Everything that a snapshot takes from a frozen bank.
struct SnapshotPackage<'a> {
    state: &'a BankState,
    queue: &'a BlockhashQueue,
    statuses: &'a StatusCache,
    lattice: &'a Lattice,
    hash: Hash,
    block_id: Option<Hash>,
}

impl SnapshotPackage<'_> {
    fn encode(&self, accounts: &AccountsPart) -> Parts {
        let mut fields = bincode::serialize(&self.bank_file(accounts)).expect("a bank's fields always encode");
        if self.state.features.rules != Rules::V3_1 {
            // An Agave leader panics on a parent without a block id. The first block has no shreds, and its children
            // chain to zeros.
            bincode::serialize_into(&mut fields, &Some(self.block_id.unwrap_or_default())).expect("a hash encodes");
        }
        Parts {
            bank: fields,
            statuses: self.status_file(),
            hash: Hash::new_from_array(self.lattice.checksum()),
        }
    }

    fn bank_file(&self, accounts: &AccountsPart) -> BankFile {
        let (position, parameters) = (&self.state.position, &self.state.parameters);
        let SlotTime {
            duration,
            hashes_per_tick,
            slots_per_year,
            ..
        } = self.state.slot_times.at(position.slot);
        let epoch_schedule = parameters.epoch_schedule.clone();
        let epoch_stakes = self
            .state
            .epoch_stakes
            .iter()
            .map(|(epoch, stakes)| (*epoch, epoch_stakes(*epoch, stakes, self.state.epoch_terms.get(epoch))));
        let lattice = self.lattice.to_bytes();
        let number = |at: usize| u16::from_le_bytes([lattice[2 * at], lattice[2 * at + 1]]);

        BankFile {
            queue: self.queue_part(),
            ancestors: vec![(position.slot, 0)],
            hash: self.hash,
            parent_hash: position.parent_hash,
            parent_slot: position.parent_slot,
            hard_forks: parameters
                .hard_forks
                .iter()
                .map(|(slot, count)| (slot.get(), count))
                .collect(),
            transaction_count: position.transaction_count,
            tick_height: position.tick_height,
            signature_count: position.signature_count,
            capitalization: position.capitalization,
            max_tick_height: position.max_tick_height,
            hashes_per_tick,
            ticks_per_slot: parameters.ticks_per_slot,
            nanoseconds_per_slot: duration.as_nanos().min(u64::MAX.into()),
            creation_time: parameters.creation_time,
            slots_per_year,
            accounts_data_bytes: accounts.data_bytes,
            slot: position.slot,
            epoch: position.epoch,
            block_height: position.block_height,
            leader: position.collector,
            fees: (0, 0),
            governor: fee_rate_governor(parameters),
            collected_rent: 0,
            rent: RentPart {
                epoch: position.epoch,
                epoch_schedule: epoch_schedule.clone(),
                slots_per_year,
                rent: parameters.rent.clone(),
            },
            epoch_schedule,
            inflation: parameters.inflation.clone(),
            stakes: self.stakes_part(),
            empty: [0; 4],
            is_delta: true,
            accounts: AccountFiles {
                files: vec![(position.slot, vec![(0, accounts.bytes)])],
                write_version: 0,
                slot: position.slot,
                old_hashes: [Hash::default(); 2],
                statistics: [0; 5],
                old_roots: Vec::new(),
                old_root_hashes: Vec::new(),
            },
            lamports_per_signature: position.lamports_per_signature,
            absent: [false; 2],
            epoch_stakes: epoch_stakes.collect(),
            lattice: Some(std::array::from_fn(|row| {
                std::array::from_fn(|column| number(32 * row + column))
            })),
        }
    }

    fn queue_part(&self) -> QueuePart {
        let hashes = self.queue.hashes.iter();
        QueuePart {
            last_index: self.queue.last_index,
            last: Some(self.queue.last()),
            hashes: hashes
                .map(|(hash, known)| (*hash, (known.lamports_per_signature, known.index, 0)))
                .collect(),
            kept: BLOCKHASHES_MAX,
        }
    }

    fn stakes_part(&self) -> StakesPart<Delegation> {
        let vote = |key: &Pubkey| {
            (
                *key,
                (
                    self.state.stakes.of(key),
                    self.state.account(key).unwrap_or_default().into(),
                ),
            )
        };
        StakesPart {
            votes: self.state.stakes.votes.keys().map(vote).collect(),
            delegations: self
                .state
                .stakes
                .delegations
                .iter()
                .map(|(key, stake)| (*key, stake.delegation))
                .collect(),
            unused: 0,
            epoch: self.state.position.epoch,
            history: StakeHistory::clone(&self.state.stakes.history),
        }
    }

    fn status_file(&self) -> Vec<u8> {
        let last = self.queue.last_index;
        let usable = self
            .queue
            .hashes
            .iter()
            .filter(|(_, known)| last - known.index <= PROCESSING_AGE_MAX);
        let hashes = usable.map(|(hash, known)| (known.index, *hash)).collect_map();
        let mut blocks = Vec::new();
        for block in self.statuses.blocks.iter() {
            // When a block began, the newest blockhash was that of its parent.
            let newest = (last + block.block_height).checked_sub(self.state.position.block_height + 1);
            let blockhash = |age: u64| hashes.get(&newest?.checked_sub(age)?).copied();
            blocks.push((block.slot, block.landed(&blockhash)));
        }
        status_file::encode(&blocks, self.statuses.earlier.as_deref())
    }
}

fn fee_rate_governor(parameters: &Parameters) -> FeeRateGovernor {
    let price = parameters.target_lamports_per_signature;
    FeeRateGovernor {
        target_lamports_per_signature: price,
        target_signatures_per_slot: parameters.target_signatures_per_slot,
        min_lamports_per_signature: (price / 2).max(1),
        max_lamports_per_signature: price.saturating_mul(10),
        burn_percent: 50,
    }
}

/// The stakes of an epoch. Of its vote accounts, only the voters and the terms matter.
fn epoch_stakes(epoch: u64, stakes: &EpochStakes, terms: Option<&Arc<EpochTerms>>) -> EpochStakesPart {
    let account = |key: &Pubkey, vote: &VoteStake| {
        let mut state = VoteStateV4 {
            node_pubkey: vote.node,
            authorized_voters: AuthorizedVoters::new(epoch, vote.authorized_voter),
            ..VoteStateV4::default()
        };
        if let Some(terms) = terms.and_then(|terms| terms.get(key)) {
            state.inflation_rewards_commission_bps = terms.commission_bps;
            state.block_revenue_collector = terms.fee_collector;
            state.bls_pubkey_compressed = terms.bls_key.as_slice().try_into().ok();
        }
        let mut data = bincode::serialize(&VoteStateVersions::V4(Box::new(state))).expect("a vote state encodes");
        data.resize(VoteStateV4::size_of(), 0);
        Account {
            lamports: 1,
            data,
            owner: vote::ID,
            executable: false,
            rent_epoch: u64::MAX,
        }
    };
    let mut nodes = BTreeMap::<Pubkey, (Vec<Pubkey>, u64)>::new();
    for (key, vote) in &stakes.by_vote_account {
        let node = nodes.entry(vote.node).or_default();
        node.0.push(*key);
        node.1 += vote.stake;
    }
    let by_account = &stakes.by_vote_account;
    EpochStakesPart {
        version: 0,
        stakes: StakesPart {
            votes: by_account
                .iter()
                .map(|(key, vote)| (*key, (vote.stake, account(key, vote))))
                .collect(),
            delegations: Vec::new(),
            unused: 0,
            epoch,
            history: StakeHistory::default(),
        },
        total: stakes.total(),
        nodes: nodes.into_iter().collect(),
        voters: by_account
            .iter()
            .map(|(key, vote)| (*key, vote.authorized_voter))
            .collect(),
    }
}
