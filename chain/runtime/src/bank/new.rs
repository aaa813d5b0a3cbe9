//! Creates banks: from the genesis, and from their parents.

use super::{
    Bank, CheatState, Fees, Parameters, Position,
    alpenglow::{Markers, RankCache},
    room::Room,
};
use crate::{
    accounts::RootedAccounts,
    blockhash_queue::BlockhashQueue,
    genesis::{GenesisConfig, alpenglow},
    lattice::Lattice,
    layers::{Layer, Seeded},
    rules::{Features, Rules, Support, activation, gates},
    stakes::{StakeHistory, Stakes, Warmup},
    status_cache::{BlockStatuses, StatusCache},
    svm::{LAMPORTS_PER_SIGNATURE, Svm},
};
use solana_account::AccountSharedData;
use solana_rent::Rent;
use solana_sdk_ids::feature;
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, RwLock, atomic::AtomicBool},
};
use sundog_types::{Hash, Pubkey, Slot};

/// Why a chain cannot be run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BankError {
    /// Agave 3.1's unfinished Alpenglow.
    #[error(
        "the genesis activates Alpenglow, which the 3.1 rules do not support; create one without the feature gate {}",
        gates::alpenglow_3_1::ID
    )]
    Alpenglow,
    /// A gate, by name, that would make Sundog's bank hashes differ from Agave's.
    #[error(
        "the genesis activates the feature gate {0}, which is not supported; create one without it (`sundog features` \
         lists what is supported)"
    )]
    Unsupported(&'static str),
}

impl Bank {
    /// Bank 0 from the genesis, without its ticks.
    ///
    /// # Errors
    /// If the genesis asks for something that is not supported.
    pub fn from_genesis(config: &GenesisConfig, accounts: Arc<RootedAccounts>) -> Result<Self, BankError> {
        refuse_unsupported(config)?;
        let features = Arc::new(Features::read(&|id| activation(config.accounts.get(id)?)));
        let is_folded = features.has(&gates::deprecate_rent_exemption_threshold::ID);
        let rent = if is_folded { folded(&config.rent) } else { config.rent.clone() };
        let parameters = Arc::new(Parameters::new(config, rent));
        let position = Position {
            slot: 0,
            epoch: 0,
            parent_slot: 0,
            parent_hash: Hash::default(),
            parent_blockhash: parameters.genesis_hash,
            block_height: 0,
            collector: Pubkey::default(),
            tick_height: 0,
            max_tick_height: parameters.ticks_per_slot,
            lamports_per_signature: if parameters.settings.fees_from_genesis { LAMPORTS_PER_SIGNATURE } else { 0 },
            capitalization: config.capitalization(),
            transaction_count: 0,
            signature_count: 0,
        };
        let svm = Svm::new(0, 0, &features);
        let mut bank = Self::new(position, parameters, features, accounts, svm);
        bank.stakes = Stakes::new(0, StakeHistory::default(), warmup(&bank.features, &bank.parameters));
        for (key, account) in &config.accounts {
            bank.store(*key, AccountSharedData::from(account.clone()));
        }
        for (key, account) in bank.features.native_accounts() {
            bank.add_native(key, account);
        }
        bank.cheats = CheatState::read(&|key| bank.account(key));
        bank.fix_first_stakes();
        bank.update_stake_history();
        bank.update_clock(None);
        bank.write_fixed_sysvars();
        bank.update_recent_blockhashes();
        bank.svm.read_sysvars(&bank);
        Ok(bank)
    }

    /// The first block, frozen: bank 0 with its ticks, or the block of the later slot at which the chain begins. Every
    /// node starts from it.
    ///
    /// # Errors
    /// The same as for [`Self::from_genesis`].
    pub fn genesis_block(config: &GenesisConfig, accounts: Arc<RootedAccounts>) -> Result<Arc<Self>, BankError> {
        let mut bank = Self::from_genesis(config, accounts)?;
        for (_, hash) in config.slot_zero_ticks() {
            bank.register_tick(&hash);
        }
        bank.freeze();
        let zero = Arc::new(bank);
        Ok(if config.first_slot == 0 { zero } else { Arc::new(Self::first_at(&zero, Slot::new(config.first_slot))) })
    }

    /// A bank that has inherited nothing yet, and whose block has not begun.
    pub(super) fn new(
        position: Position,
        parameters: Arc<Parameters>,
        features: Arc<Features>,
        rooted_accounts: Arc<RootedAccounts>,
        svm: Svm,
    ) -> Self {
        let slot_times = parameters.slot_times(&features);
        Self {
            limits: slot_times.at(position.slot).limits(&features.active),
            slot_times,
            queue: BlockhashQueue::new(parameters.genesis_hash, 0),
            position,
            parameters,
            features,
            rooted_accounts,
            svm,
            parent: RwLock::new(None),
            rooted: AtomicBool::new(false),
            changed: Arc::default(),
            origins: Vec::new(),
            committing: None,
            below: Arc::default(),
            above: Arc::default(),
            statuses: StatusCache::default(),
            own_statuses: BlockStatuses::default(),
            stakes: Stakes::default(),
            epoch_stakes: BTreeMap::new(),
            epoch_terms: BTreeMap::new(),
            rewards: None,
            paid: Vec::new(),
            room: Room::default(),
            overfull: None,
            lattice: Lattice::default(),
            fees: Fees::default(),
            hash: None,
            block_id: OnceLock::new(),
            generation: 0,
            cheats: CheatState::default(),
            markers: Markers::default(),
            ranks: RankCache::default(),
            past: super::instant::Past::default(),
        }
    }

    /// The genesis stakes apply to all epochs whose leader schedule is fixed from the start. The node with the most
    /// stake collects bank 0's fees.
    fn fix_first_stakes(&mut self) {
        let last = self.parameters.epoch_schedule.get_leader_schedule_epoch(0);
        for epoch in 0..=last {
            self.fix_stakes_of(epoch);
        }
        let stakes = &self.epoch_stakes[&0];
        let leader = match self.features.rules {
            Rules::V3_1 => stakes.by_node().iter().max_by_key(|(node, stake)| (**stake, **node)).map(|(node, _)| *node),
            // Agave 4 refuses a snapshot that names another leader, and breaks ties by vote account.
            Rules::V4_4 => {
                stakes.by_vote_account.iter().max_by_key(|(key, vote)| (vote.stake, **key)).map(|(_, vote)| vote.node)
            }
        };
        self.position.collector = leader.unwrap_or_default();
    }

    /// The bank of a block on top of `parent`, led by the node `leader`.
    ///
    /// # Panics
    /// If the parent is not frozen or not of an earlier slot.
    #[must_use]
    pub fn child(parent: &Arc<Self>, slot: Slot, leader: Pubkey) -> Self {
        assert!(parent.is_frozen(), "slot {} is not frozen", parent.position.slot);
        assert!(slot > parent.slot(), "slot {slot} is not after its parent {}", parent.position.slot);
        let slot = slot.get();
        let parameters = &parent.parameters;
        let epoch = parameters.epoch_schedule.get_epoch(slot);
        let position = Position {
            slot,
            epoch,
            parent_slot: parent.position.slot,
            parent_hash: parent.hash(),
            parent_blockhash: parent.queue.last(),
            block_height: parent.position.block_height + 1,
            collector: leader,
            max_tick_height: (slot + 1).saturating_mul(parameters.ticks_per_slot),
            lamports_per_signature: lamports_per_signature(&parent.position, parameters),
            signature_count: 0,
            ..parent.position.clone()
        };
        let (seed, height) = (Seeded::new(&parent.hash()), position.block_height);
        let (parameters, features, accounts) =
            (Arc::clone(parameters), Arc::clone(&parent.features), Arc::clone(&parent.rooted_accounts));
        let svm = parent.svm.child(slot + parent.cheats.slots_ahead, epoch);
        let mut bank = Self::new(position, parameters, features, accounts, svm);
        bank.cheats = parent.cheats.for_child();
        bank.parent = RwLock::new(Some(Arc::clone(parent)));
        bank.own_statuses = BlockStatuses::new(slot, height, seed);
        bank.changed = Arc::new(Layer::new(slot, height, seed));
        bank.below = Arc::clone(&parent.above);
        bank.queue = parent.queue.clone();
        bank.statuses = parent.statuses.clone();
        bank.stakes = parent.stakes.clone();
        bank.epoch_stakes = parent.epoch_stakes.clone();
        bank.epoch_terms = parent.epoch_terms.clone();
        bank.rewards = parent.rewards.clone();
        bank.lattice = parent.lattice.clone();
        bank.ranks = parent.ranks.clone();
        bank.past = parent.past_for_child();
        if bank.is_alpenglow() {
            // A block has one tick, however many slots were skipped before it.
            bank.position.tick_height = bank.position.max_tick_height - 1;
        }
        bank.begin(parent.position.epoch);
        bank
    }

    /// Everything that happens in a block before its first transaction (protocol/banks.md#bank-hash).
    fn begin(&mut self, parent_epoch: u64) {
        if self.position.epoch != parent_epoch {
            self.enter_epoch(parent_epoch);
        }
        self.admit_validators();
        self.distribute_rewards();
        self.update_slot_hashes();
        if self.position.epoch != parent_epoch {
            self.update_stake_history();
        }
        self.update_clock(Some(parent_epoch));
        self.update_last_restart_slot();
        self.read_sysvars(&self.svm);
    }
}

/// Refuses an unsupported gate, whether it is active or would activate at the first epoch boundary.
fn refuse_unsupported(config: &GenesisConfig) -> Result<(), BankError> {
    let rules = Rules::of(config);
    let mut unsupported = rules.gates().iter().filter(|gate| gate.support == Support::Unsupported);
    let account = |id| config.accounts.get(id).filter(|account| feature::check_id(&account.owner));
    match rules {
        Rules::V3_1 if unsupported.any(|gate| account(&gate.id).and_then(activation).is_some()) => {
            Err(BankError::Alpenglow)
        }
        Rules::V3_1 => Ok(()),
        Rules::V4_4 if config.is_alpenglow() && !begins_with_alpenglow(config) => {
            Err(BankError::Unsupported(alpenglow::MIGRATION))
        }
        Rules::V4_4 => unsupported
            .find(|gate| account(&gate.id).is_some())
            .map_or(Ok(()), |gate| Err(BankError::Unsupported(gate.name))),
    }
}

fn begins_with_alpenglow(config: &GenesisConfig) -> bool {
    let is_active = config.accounts.get(&alpenglow::ALPENGLOW_GATE).and_then(activation).is_some();
    is_active && alpenglow::began_at_genesis(config.accounts.get(&alpenglow::CERTIFICATE))
}

/// How stake warms up and cools down under these gates.
pub(super) fn warmup(features: &Features, parameters: &Parameters) -> Warmup {
    let slower = features.activated(&gates::reduce_stake_warmup_cooldown::ID);
    Warmup {
        slower_from: slower.map(|slot| parameters.epoch_schedule.get_epoch(slot)),
        in_integers: features.has(&gates::upgrade_bpf_stake_program_to_v5_1::ID),
    }
}

/// The rent parameters with the same minimum balances and a threshold of one.
pub(super) fn folded(rent: &Rent) -> Rent {
    let encoded = bincode::serialize(rent).expect("plain numbers always encode");
    let (lamports, threshold, burn): (u64, f64, u8) = bincode::deserialize(&encoded).expect("rent has three numbers");
    let folded = ((lamports as f64 * threshold) as u64, 1.0_f64, burn);
    let encoded = bincode::serialize(&folded).expect("plain numbers always encode");
    bincode::deserialize(&encoded).expect("rent has three numbers")
}

/// The fee governor's next price. It moves towards a price that depends on the load (protocol/banks.md#genesis).
fn lamports_per_signature(parent: &Position, parameters: &Parameters) -> u64 {
    let (target, capacity) = (parameters.target_lamports_per_signature, parameters.target_signatures_per_slot);
    if capacity == 0 {
        return target;
    }
    let (least, most) = ((target / 2).max(1), target.saturating_mul(10));
    let load = parent.signature_count.min(u64::from(u32::MAX));
    let wanted = (target.saturating_mul(load) / capacity).max(least).min(most);
    let now = parent.lamports_per_signature;
    let step = (target / 20).max(1);
    match now.cmp(&wanted) {
        std::cmp::Ordering::Equal => wanted,
        std::cmp::Ordering::Less => (now + step).max(least).min(most),
        std::cmp::Ordering::Greater => now.saturating_sub(step).max(least).min(most),
    }
}
