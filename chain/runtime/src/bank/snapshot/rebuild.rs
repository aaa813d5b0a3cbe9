//! Makes a bank from its accounts and its header. Its other fields come from the genesis and the sysvars, so that no
//! peer has to be believed (protocol/snapshots.md#the-bank).

use super::{SnapshotError, import::blocks, read_part};
use crate::{
    accounts::{self, RootedAccounts},
    bank::{
        Bank, admission,
        epoch_rewards::{EpochRewards, is_paying_rewards},
        fields::BankFields,
        parameters::{Parameters, Position},
        sysvars::{LastRestartSlot, RecentBlockhashes, SlotHashes, Sysvar},
    },
    blockhash_queue::{BlockhashQueue, PROCESSING_AGE_MAX, Registered},
    genesis::Inflation,
    rules::activation,
    status_cache::STATUS_BLOCKS_MAX,
    svm::Features,
};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_clock::Clock;
use solana_sdk_ids::sysvar;
use solana_slot_history::{Check, SlotHistory};
use std::{collections::BTreeMap, sync::Arc};
use sundog_cheats::{
    TIMELINE, Timeline,
    clock::{LEDGER_CLOCK, Offset},
};
use sundog_types::{
    Epoch, HardForks, Hash, Pubkey, Slot,
    compact::CompactCollect,
    header::Header,
    schedule::LeaderSchedule,
    stakes::EpochStakes,
    store::{Batch, Space, Store},
};

/// What a bank needs beside its accounts.
pub struct Proven<'a> {
    /// It must be the one that the accounts name.
    pub slot: Slot,
    pub header: &'a Header,
    /// The header of [`oldest_usable_block`]. It is checked against the accounts.
    pub oldest: Option<&'a Header>,
    /// By epoch. If the newest is missing, it is computed from the accounts.
    pub stakes: BTreeMap<u64, EpochStakes>,
    /// Those that the operator names.
    pub hard_forks: &'a HardForks,
    /// No hash covers it, and only clients read it.
    pub transaction_count: u64,
}

/// Among a bank's ancestors, the oldest whose blockhash can still be used. RecentBlockhashes is one too short for it.
#[must_use]
pub fn oldest_usable_block(slot_hashes: &[(u64, Hash)]) -> Option<(u64, Hash)> {
    slot_hashes.get(PROCESSING_AGE_MAX as usize - 1).copied()
}

/// Fills an empty store with parts that are known to add up to a header's lattice hash.
pub struct Rebuild<'a> {
    /// The first block of the chain.
    genesis: &'a Bank,
    proven: Proven<'a>,
    accounts: Arc<RootedAccounts>,
    capitalization: u64,
}

impl<'a> Rebuild<'a> {
    /// Begins with no account.
    #[must_use]
    pub fn new(genesis: &'a Bank, proven: Proven<'a>, store: Arc<dyn Store>) -> Self {
        Self {
            genesis,
            proven,
            accounts: Arc::new(RootedAccounts::new(store)),
            capitalization: 0,
        }
    }

    /// Stores the accounts of a part.
    ///
    /// # Errors
    /// If it is malformed, or the store fails.
    pub fn add(&mut self, part: &[u8]) -> Result<(), SnapshotError> {
        let mut batch = Batch::default();
        for (key, mut account) in read_part(part)? {
            // No hash covers the rent epoch. Whatever a transaction writes gets the highest.
            let is_untouched = |first: &AccountSharedData| {
                account.owner == sysvar::ID || first.lamports() == account.lamports && first.data() == account.data
            };
            let first = self
                .genesis
                .state
                .changed
                .get(&key)
                .or_else(|| self.genesis.state.below.get(&key))
                .map(|(first, _)| first);
            account.rent_epoch = first.filter(is_untouched).map_or(u64::MAX, |first| first.rent_epoch());
            self.capitalization = self.capitalization.saturating_add(account.lamports);
            batch.put(
                Space::Accounts,
                key.to_bytes().to_vec(),
                accounts::encode(&account.into(), self.proven.slot.get()),
            );
        }
        Ok(self.accounts.store().commit(&batch, false)?)
    }

    /// Makes the bank the rooted one of the store. It knows of no earlier transaction, so the next
    /// [`PROCESSING_AGE_MAX`] blocks must be ones that the cluster has accepted.
    ///
    /// # Errors
    /// If something that was given contradicts the accounts, or the store fails.
    pub fn finish(self) -> Result<Arc<Bank>, SnapshotError> {
        let (slot, header) = (self.proven.slot, self.proven.header);
        let offset = self
            .accounts
            .get(&LEDGER_CLOCK)
            .and_then(|(account, _)| Offset::read(&account));
        let clock: Clock = offset.map_or_else(|| self.sysvar(), |offset| Ok(offset.ledger))?;
        if clock.slot != slot.get() {
            return Err(SnapshotError::Claim("the slot"));
        }
        let forks: HardForks = self
            .proven
            .hard_forks
            .iter()
            .filter(|(fork, _)| *fork <= slot)
            .collect();
        let LastRestartSlot(restarted) = self.sysvar()?;
        if restarted > forks.last().map_or(0, Slot::get) {
            return Err(SnapshotError::HardFork(restarted));
        }
        let ancestors = self.ancestors()?;
        // A hard fork at the first block changes that block's hash.
        let is_rehashed = forks.iter().any(|(fork, _)| fork <= self.genesis.slot());
        let first = ancestors
            .iter()
            .find(|(slot, _)| *slot == self.genesis.state.position.slot);
        if !is_rehashed && first.is_some_and(|(_, hash)| *hash != self.genesis.hash()) {
            return Err(SnapshotError::Claim("the genesis"));
        }
        let history: SlotHistory = self.sysvar()?;
        let blockhashes = self.blockhashes(&ancestors)?;
        let position = self.position(&ancestors, &blockhashes, &history)?;
        let recent = [slot.get()].into_iter().chain(ancestors.iter().map(|(slot, _)| *slot));
        let mut status_slots: Vec<u64> = recent
            .filter(|slot| history.check(*slot) == Check::Found)
            .take(STATUS_BLOCKS_MAX)
            .collect();
        status_slots.reverse();
        let (rent, inflation) = (self.sysvar()?, self.inflation());

        let fields = BankFields {
            parameters: Parameters {
                rent,
                inflation,
                ..Parameters::clone(&self.genesis.state.parameters)
            },
            hash: header.hash(),
            queue: queue(&blockhashes, position.block_height + 1)?,
            lattice: header.lattice.to_bytes(),
            epoch_stakes: self.proven.stakes,
            rewards: None,
            epoch_terms: BTreeMap::new(),
            block_id: None,
            position,
            status_slots,
        };
        let store = Arc::clone(self.accounts.store());
        let blocks = blocks(&fields.status_slots, fields.position.block_height);
        store.commit(&fields.batch(blocks.iter()), false)?;

        let mut bank = Bank::restore(self.accounts)?;
        let own = Arc::get_mut(&mut bank).expect("nobody else has it yet");
        own.set_hard_forks(forks);
        admission::fix_epoch_stakes(&mut own.state);
        admission::assume_present_terms(&mut own.state);
        own.consensus.restore_voters(&mut own.state);
        if let Some(gate) = own.consensus.unsupported(&own.state) {
            return Err(SnapshotError::Unsupported(gate));
        }
        if own.hash() != fields.hash {
            return Err(SnapshotError::HardFork(restarted));
        }
        if is_paying_rewards(&own.state) {
            return Err(SnapshotError::Paying);
        }
        store.commit(&bank.root_batch(), false)?;
        Ok(bank)
    }

    fn sysvar<T: Sysvar>(&self) -> Result<T, SnapshotError> {
        let value = self
            .accounts
            .get(&T::ID)
            .and_then(|(account, _)| bincode::deserialize(account.data()).ok());
        value.ok_or(SnapshotError::Malformed("a sysvar is missing"))
    }

    /// The entries of SlotHashes, with ledger slots even after time travel.
    fn ancestors(&self) -> Result<Vec<(u64, Hash)>, SnapshotError> {
        let SlotHashes(mut ancestors) = self.sysvar()?;
        if let Some(timeline) = self
            .accounts
            .get(&TIMELINE)
            .and_then(|(account, _)| Timeline::read(&account))
        {
            for (slot, _) in &mut ancestors {
                *slot = timeline.ledger_slot_from(Slot::new(*slot)).get();
            }
        }
        Ok(ancestors)
    }

    /// The blockhashes that can still be used, newest first, with their prices.
    fn blockhashes(&self, ancestors: &[(u64, Hash)]) -> Result<Vec<(Hash, u64)>, SnapshotError> {
        let RecentBlockhashes(mut hashes) = self.sysvar()?;
        match oldest_usable_block(ancestors).filter(|(slot, _)| *slot > self.genesis.state.position.slot) {
            Some((_, bank_hash)) => {
                let oldest = self.proven.oldest.filter(|oldest| oldest.hash() == bank_hash);
                let oldest = oldest.ok_or(SnapshotError::Claim("the oldest blockhash"))?;
                // Of a past price, fees only ask whether it is zero.
                hashes.push((oldest.blockhash, hashes.last().map_or(0, |(_, price)| *price)));
            }
            None => {
                let mut first = self.genesis.recent.queue().newest();
                first.retain(|hash| !hashes.contains(hash));
                hashes.extend(first);
            }
        }
        Ok(hashes)
    }

    fn position(
        &self,
        ancestors: &[(u64, Hash)],
        blockhashes: &[(Hash, u64)],
        history: &SlotHistory,
    ) -> Result<Position, SnapshotError> {
        let ([(parent_slot, _), ..], [(_, price), (parent_blockhash, _), ..]) = (ancestors, blockhashes) else {
            return Err(SnapshotError::Malformed("it is the genesis"));
        };
        let (slot, parameters) = (self.proven.slot.get(), &self.genesis.state.parameters);
        let (epoch, index) = parameters.epoch_schedule.get_epoch_and_slot_index(slot);
        let earlier = (slot - index..slot)
            .filter(|slot| history.check(*slot) == Check::Found)
            .count() as u64;
        let first_height = match epoch {
            0 => 0,
            _ => self.sysvar::<EpochRewards>()?.first_height.saturating_sub(1),
        };
        let stakes = self
            .proven
            .stakes
            .get(&epoch)
            .ok_or(SnapshotError::Claim("the epoch"))?;
        let leaders = LeaderSchedule::new(
            Epoch::new(epoch),
            parameters.epoch_schedule.get_slots_in_epoch(epoch),
            stakes,
        );
        let ticks = (slot + 1).saturating_mul(parameters.ticks_per_slot);
        Ok(Position {
            slot,
            epoch,
            parent_slot: *parent_slot,
            parent_hash: self.proven.header.parent_hash,
            parent_blockhash: *parent_blockhash,
            block_height: first_height + earlier,
            collector: leaders.get(index).unwrap_or_default(),
            tick_height: ticks,
            max_tick_height: ticks,
            lamports_per_signature: *price,
            capitalization: self.capitalization,
            // A false count must not overflow later.
            transaction_count: self.proven.transaction_count.min(u64::MAX / 2),
            signature_count: self.proven.header.signature_count,
        })
    }

    /// That of the genesis, unless a later gate has changed it.
    fn inflation(&self) -> Inflation {
        let features = Features::read(&|gate| activation(&self.accounts.get(gate)?.0));
        let mut later = BTreeMap::<Option<u64>, Vec<Pubkey>>::new();
        for gate in features
            .active
            .keys()
            .filter(|gate| !self.genesis.state.features.has(gate))
        {
            later.entry(features.activated(gate)).or_default().push(*gate);
        }
        let changed = later
            .range(Some(0)..)
            .rev()
            .find_map(|(_, together)| features.inflation_of(together));
        changed.unwrap_or_else(|| self.genesis.inflation().clone())
    }
}

fn queue(blockhashes: &[(Hash, u64)], last_index: u64) -> Result<BlockhashQueue, SnapshotError> {
    let numbered = blockhashes.iter().zip((0..=last_index).rev());
    let hashes = numbered.map(|(&(hash, lamports_per_signature), index)| {
        (
            hash,
            Registered {
                index,
                lamports_per_signature,
            },
        )
    });
    BlockhashQueue::restore(hashes.collect_map(), last_index).ok_or(SnapshotError::Malformed("it has no blockhash"))
}
