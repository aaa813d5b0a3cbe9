//! A bank from its creation to its hash: begin, block markers, ticks and freeze (protocol/banks.md#bank-hash).

use super::{
    Bank, admission,
    alpenglow::{
        markers::{self, MarkerError},
        ranks::RankCache,
    },
    cheats::CheatState,
    consensus::Consensus,
    cost_tracker::CostTracker,
    epoch_rewards::EpochRewardStatus,
    fees::Fees,
    gates::{activate_gates, add_native_programs, double_disinflation},
    parameters::{Parameters, Position, folded},
    prepared::Prepared,
    recent_blocks::RecentBlocks,
    state::BankState,
    sysvars::{self, LastRestartSlot, RecentBlockhashes, SlotHashes, Sysvar as _},
    time_source::TimeSource,
    warp,
};
use crate::{
    accounts::RootedAccounts,
    blockhash_queue::BlockhashQueue,
    genesis::{GenesisConfig, alpenglow},
    index::Changes,
    lattice::{Elements, Lattice},
    layers::{Layer, Seeded},
    rules::{Rules, Support, activation, gates},
    stakes::{StakeHistory, Stakes},
    status_cache::StatusCache,
    svm::{Features, LAMPORTS_PER_SIGNATURE, Svm},
};
use solana_account::AccountSharedData;
use solana_sdk_ids::{feature, incinerator};
use std::{
    ops::RangeInclusive,
    sync::{Arc, OnceLock, RwLock, atomic::AtomicBool},
};
use sundog_types::{
    HardForks, Hash, Pubkey, Slot,
    alpenglow::{BlockRef, BlsCache, Footer, Marker, Scheme},
    block::{AccountWrite, BlockDetails, EntryOutline, ROLLING_SYSVARS},
    entry::Entry,
    header::Header,
};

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
        let rent = if is_folded {
            folded(&config.rent)
        } else {
            config.rent.clone()
        };
        let parameters = Arc::new(Parameters::new(config, rent));
        let position = Position {
            parent_blockhash: parameters.genesis_hash,
            max_tick_height: parameters.ticks_per_slot,
            lamports_per_signature: if parameters.settings.fees_from_genesis {
                LAMPORTS_PER_SIGNATURE
            } else {
                0
            },
            capitalization: config.capitalization(),
            ..Position::default()
        };
        let svm = Svm::new(0, 0, &features);
        let queue = BlockhashQueue::new(parameters.genesis_hash, 0);
        let recent = RecentBlocks::new(queue, StatusCache::default(), parameters.settings.blockhash_lifetime());
        let mut bank = Self::new(BankState::new(position, parameters, features, accounts), recent, svm);

        let state = &mut bank.state;
        state.stakes = Stakes::new(0, StakeHistory::default(), state.parameters.warmup(&state.features));
        for (key, account) in &config.accounts {
            state.store(*key, AccountSharedData::from(account.clone()));
        }
        add_native_programs(state);
        if state.features.has(&gates::double_disinflation_rate::ID) {
            double_disinflation(state);
        }
        bank.cheats = CheatState::load(state);
        admission::fix_first_stakes(state);

        sysvars::update_stake_history(state);
        bank.consensus.time_source().begin(state, &bank.cheats.clock, None);
        sysvars::write_fixed_sysvars(state);
        RecentBlockhashes::of(bank.recent.queue()).store(state);
        bank.svm.read_sysvars(state);
        Ok(bank)
    }

    /// The first block, frozen: bank 0 with its ticks, or the block of the later slot at which the chain begins. Every
    /// node starts from it.
    ///
    /// # Errors
    /// The same as for [`Self::from_genesis`].
    pub fn genesis_block(config: &GenesisConfig, accounts: Arc<RootedAccounts>) -> Result<Arc<Self>, BankError> {
        let mut bank = Self::from_genesis(config, accounts)?;
        for (_, hash) in config.ticks_after(bank.state.parameters.genesis_hash) {
            bank.register_tick(&hash);
        }
        bank.freeze();
        let zero = Arc::new(bank);
        if config.first_slot == 0 {
            return Ok(zero);
        }
        let mut first = Self::child(&zero, Slot::new(config.first_slot), Pubkey::default());
        warp::warp(&mut first.state, zero.clock().unix_timestamp);
        first.read_sysvars();
        if config.first_slot >= solana_slot_history::MAX_ENTRIES {
            // SlotHistory has forgotten bank 0, and a snapshot may only speak of blocks that are there.
            first.recent.clear_statuses();
        }
        first.freeze();
        Ok(Arc::new(first))
    }

    /// A bank that has inherited nothing but its state and recent blocks, and whose block has not begun.
    pub(super) fn new(state: BankState, recent: RecentBlocks, svm: Svm) -> Self {
        Self {
            parent: RwLock::new(None),
            rooted: AtomicBool::new(false),
            recent,
            generation: 0,
            is_replay: false,
            svm,
            lattice: Lattice::default(),
            sysvar_elements: Elements::default(),
            hash: None,
            block_id: OnceLock::new(),
            consensus: Consensus::new(&state),
            ranks: RankCache::default(),
            rewards: EpochRewardStatus::default(),
            cheats: CheatState::default(),
            cost_tracker: CostTracker::default(),
            fees: Fees::default(),
            details: Prepared::default(),
            state,
        }
    }

    /// The bank of a block on top of `parent`, led by the node `leader`.
    ///
    /// # Panics
    /// If the parent is not frozen or not of an earlier slot.
    #[must_use]
    pub fn child(parent: &Arc<Self>, slot: Slot, leader: Pubkey) -> Self {
        let mut bank = Self::child_before_begin(parent, slot, leader);
        bank.begin(parent.state.position.epoch, None);
        bank
    }

    /// A child that has only inherited. Call [`Self::begin`] next.
    pub(super) fn child_before_begin(parent: &Arc<Self>, slot: Slot, leader: Pubkey) -> Self {
        assert!(parent.is_frozen(), "slot {} is not frozen", parent.slot());
        assert!(
            slot > parent.slot(),
            "slot {slot} is not after its parent {}",
            parent.slot()
        );
        let state = parent
            .state
            .child(slot.get(), leader, parent.hash(), parent.recent.queue().last());
        let svm = parent
            .svm
            .child(parent.cheats.clock.shown_slot(&state), state.position.epoch);
        let recent = parent.recent.for_child(&state.position);

        let mut bank = Self::new(state, recent, svm);
        bank.parent = RwLock::new(Some(Arc::clone(parent)));
        bank.lattice = parent.lattice.clone();
        bank.sysvar_elements = parent.sysvar_elements.clone();
        bank.ranks = parent.ranks.clone();
        bank.rewards = parent.rewards.clone();
        bank.cheats = parent.cheats.for_child();
        bank
    }

    /// Everything that happens in a block before its first transaction. `time_source` overrides the protocol's.
    pub(super) fn begin(&mut self, parent_epoch: u64, time_source: Option<TimeSource>) {
        let parent_number = self.cheats.clock.number(self.parent_slot());
        let state = &mut self.state;
        let is_new_epoch = state.position.epoch != parent_epoch;
        self.consensus.begin(state);

        let (supply, shown_slot) = (state.position.capitalization, self.cheats.clock.shown_slot(state));
        if activate_gates(state, is_new_epoch, shown_slot) {
            self.consensus = Consensus::new(state);
            // Compiled programs may depend on the rules, so none is kept.
            self.svm = self.cheats.clock.new_svm(state);
        }
        if is_new_epoch {
            state.stakes.enter(state.position.epoch);
            self.consensus
                .enter_epoch(state, &mut self.rewards, parent_epoch, supply);
        }
        admission::admit_validators(state);
        self.rewards.distribute(state);

        SlotHashes::push(state, parent_number, state.position.parent_hash);
        if is_new_epoch {
            sysvars::update_stake_history(state);
        }
        time_source
            .unwrap_or(self.consensus.time_source())
            .begin(state, &self.cheats.clock, Some(parent_epoch));
        if let Some(restart) = LastRestartSlot::unrecorded(state) {
            restart.store(state);
        }
        self.read_sysvars();
    }

    /// Gives the SVM the sysvars that programs see.
    pub(super) fn read_sysvars(&self) {
        self.cheats.clock.read_sysvars(&self.state, &self.svm);
    }

    /// Tells a new bank that it executes another leader's block.
    pub const fn begin_replay(&mut self) {
        self.is_replay = true;
        self.recent.set_replaying(self.hash.is_none());
    }

    /// Replays a batch if it is a marker, and returns whether it was. Under Tower BFT no batch is.
    ///
    /// # Errors
    /// If the marker is invalid or out of place.
    pub fn replay_marker(&mut self, batch: &[u8], scheme: Scheme) -> Result<bool, MarkerError> {
        self.replay_marker_cached(batch, &BlsCache::new(scheme))
    }

    /// As [`Self::replay_marker`], with the votes that a node already knows.
    pub fn replay_marker_cached(&mut self, batch: &[u8], bls: &BlsCache) -> Result<bool, MarkerError> {
        let Some(markers) = self.consensus.markers_mut() else {
            return Ok(false);
        };
        let Some(marker) = Marker::decode(batch)? else {
            return Ok(false);
        };
        if let Some(footer) = markers.replay(&self.state, &self.ranks, marker, bls)? {
            self.apply_footer(footer)?;
        }
        Ok(true)
    }

    /// Checks that a batch of entries may come next. `is_last`: it ends the block.
    ///
    /// # Errors
    /// If it is before the header, or after the footer without being the final tick.
    pub fn admit_entries(&self, entries: &[Entry], is_last: bool) -> Result<(), MarkerError> {
        let is_in_order = self
            .consensus
            .markers()
            .is_none_or(|markers| markers.admits(entries, is_last));
        if is_in_order { Ok(()) } else { Err(MarkerError::Order) }
    }

    /// Sets the clock from a footer, and credits the votes that it proves. Its signatures are not checked.
    ///
    /// # Errors
    /// If its time or the slot of a certificate does not fit this block.
    pub fn apply_footer(&mut self, footer: Box<Footer>) -> Result<(), MarkerError> {
        let markers = self.consensus.markers_mut().ok_or(MarkerError::Order)?;
        markers.apply_footer(&mut self.state, &self.ranks, &self.cheats.clock, footer)?;
        self.read_sysvars();
        Ok(())
    }

    /// Compares a frozen bank with its footer, if it has one.
    ///
    /// # Errors
    /// If the bank hashes differ.
    pub fn check_footer(&self) -> Result<(), MarkerError> {
        // A restart changes the hash of its slot after the leader has signed the footer.
        let is_restarted = self
            .parent()
            .is_some_and(|parent| parent.state.parameters.hard_forks.count(self.slot()) > 0);
        let differs = self.footer().is_some_and(|footer| footer.bank_hash != self.hash());
        if differs && !is_restarted {
            Err(MarkerError::BankHash)
        } else {
            Ok(())
        }
    }

    /// The parent that the header of this bank's block names.
    #[must_use]
    pub const fn header_parent(&self) -> Option<BlockRef> {
        if let Some(markers) = self.consensus.markers() {
            markers.parent
        } else {
            None
        }
    }

    /// The footer of this bank's block, once it is applied.
    #[must_use]
    pub fn footer(&self) -> Option<&Footer> {
        self.consensus.markers()?.footer.as_deref()
    }

    /// The times that this block's footer may have, in nanoseconds since the Unix epoch.
    #[must_use]
    pub fn footer_times(&self) -> RangeInclusive<u64> {
        markers::footer_times(&self.state, &self.cheats.clock)
    }

    /// The slot whose votes this block pays for, if its voters are known.
    #[must_use]
    pub fn reward_slot(&self) -> Option<Slot> {
        markers::reward_slot(&self.state)
    }

    /// Whether the next footers may still prove votes of the previous epoch, whose stakes state sync does not transfer.
    #[must_use]
    pub fn rewards_previous_epoch(&self) -> bool {
        self.consensus.markers().is_some()
            && self
                .reward_slot()
                .is_some_and(|slot| self.state.epoch_of(slot) < self.epoch())
    }

    /// Registers a tick. The last one gives the block its blockhash.
    ///
    /// # Panics
    /// If the block already has all its ticks. The caller must stop before that.
    pub fn register_tick(&mut self, hash: &Hash) {
        assert!(
            !self.is_frozen() && !self.is_complete(),
            "slot {} has all its ticks",
            self.state.position.slot
        );
        self.state.position.tick_height += 1;
        if self.is_complete() {
            self.recent
                .register_blockhash(*hash, self.state.position.lamports_per_signature);
            RecentBlockhashes::of(self.recent.queue()).store(&mut self.state);
        }
    }

    /// Ends the block: pays the leader and computes the hash. Does nothing if the bank is already frozen.
    ///
    /// # Panics
    /// If ticks are missing.
    pub fn freeze(&mut self) {
        if self.is_frozen() {
            return;
        }
        assert!(
            self.is_complete(),
            "slot {} is frozen before its last tick",
            self.state.position.slot
        );
        let protected = self.protected();
        self.cheats.freeze(&mut self.state, protected, &mut self.svm);
        self.fees.distribute(&mut self.state);
        sysvars::update_slot_history(&mut self.state);
        self.state.destroy(incinerator::ID);
        self.sum_accounts();
        self.hash = Some(self.header().hash());
        self.recent.freeze();
        self.state.freeze();
    }

    fn sum_accounts(&mut self) {
        let accounts = &self.state.changed.accounts;
        let change = |position: usize| {
            let (key, after) = accounts.get_index(position).expect("a position below the length");
            let look_up = || self.state.lookup_before(key).map(|(account, _)| account);
            (
                key,
                self.state.changed.origins[position].before.get_or_init(look_up).clone(),
                after,
            )
        };

        let sysvars = ROLLING_SYSVARS.map(|key| accounts.get_index_of(&key));
        for position in sysvars.into_iter().flatten() {
            self.sysvar_elements.apply(&mut self.lattice, change(position));
        }
        let others: Vec<usize> = (0..accounts.len())
            .filter(|position| !sysvars.contains(&Some(*position)))
            .collect();
        self.lattice.apply(others.len(), &|index| change(others[index]));
    }

    /// What the hash of this bank is made of, once it is frozen.
    #[must_use]
    pub fn header(&self) -> Header {
        Header {
            parent_hash: self.state.position.parent_hash,
            signature_count: self.state.position.signature_count,
            blockhash: self.recent.queue().last(),
            lattice: self.lattice.to_sum(),
            hard_forks: self
                .state
                .parameters
                .hard_forks
                .between(self.parent_slot(), self.slot()),
        }
    }

    /// The details of this frozen bank's block, which has these entries.
    #[must_use]
    pub fn details(&self, entries: Vec<EntryOutline>) -> BlockDetails {
        BlockDetails {
            header: Some(self.header()),
            entries,
            ..self.details.take_or_else(|| self.writes())
        }
    }

    /// Does most of the work of the next call of [`Self::details`], which is then cheap for another thread.
    ///
    /// # Panics
    /// If the bank is not frozen.
    pub fn prepare_details(&self) {
        assert!(self.is_frozen(), "slot {} is not frozen", self.slot());
        self.details.set(self.writes());
    }

    fn writes(&self) -> BlockDetails {
        let changes = self
            .changed_accounts()
            .zip(&self.state.changed.origins)
            .map(|((address, account), origin)| {
                let write = AccountWrite {
                    address: *address,
                    account: account.clone(),
                    writer: origin.writer,
                };
                (write, origin.before.get().cloned().flatten())
            });
        let (writes, before) = changes.unzip();
        BlockDetails {
            writes,
            before,
            ..BlockDetails::default()
        }
    }

    /// Sets the slots at which the cluster was restarted, which changes the hash of the blocks that reach them. If this
    /// bank is frozen, its hash is computed anew.
    pub fn set_hard_forks(&mut self, forks: HardForks) {
        Arc::make_mut(&mut self.state.parameters).hard_forks = forks;
        if self.is_frozen() {
            self.hash = Some(self.header().hash());
        }
    }

    /// Records a restart from this block, which is the root and is not executed again. Its accounts and its hash become
    /// those of a node that does execute it again.
    ///
    /// # Panics
    /// If the bank is not the root.
    pub fn restart_here(&mut self) {
        assert!(self.is_rooted(), "slot {} is not the root", self.state.position.slot);
        let Some(restart) = LastRestartSlot::unrecorded(&self.state) else {
            return;
        };

        let key = LastRestartSlot::ID;
        let before = self.account(&key);
        let after = AccountSharedData::from(restart.to_account(&self.state));
        self.lattice.apply(1, &|_| (&key, before.clone(), &after));
        self.hash = Some(self.header().hash());
        let mut change = Layer {
            slot: self.state.position.slot,
            index: Arc::new(Changes::of([(&key, before.as_ref(), &after)].into_iter())),
            ..Layer::default()
        };
        change.accounts.insert(key, after);
        self.state
            .rooted_accounts
            .rooted(Seeded::new(&self.hash()), &[Arc::new(change)]);
        self.read_sysvars();
    }
}

/// Refuses an unsupported gate, whether it is active or would activate at the first epoch boundary.
fn refuse_unsupported(config: &GenesisConfig) -> Result<(), BankError> {
    let rules = Rules::of(config);
    let mut unsupported = rules.gates().iter().filter(|gate| gate.support == Support::Unsupported);
    let account = |id| {
        config
            .accounts
            .get(id)
            .filter(|account| feature::check_id(&account.owner))
    };
    match rules {
        Rules::V3_1 if unsupported.any(|gate| account(&gate.id).and_then(activation).is_some()) => {
            Err(BankError::Alpenglow)
        }
        Rules::V3_1 => Ok(()),
        Rules::V4_4 if config.needs_consensus_migration() => Err(BankError::Unsupported(alpenglow::MIGRATION)),
        Rules::V4_4 => unsupported
            .find(|gate| account(&gate.id).is_some())
            .map_or(Ok(()), |gate| Err(BankError::Unsupported(gate.name))),
    }
}
