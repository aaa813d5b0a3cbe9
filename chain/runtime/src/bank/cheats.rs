//! Checks cheat transactions, and applies them at the end of their block (protocol/cheats.md).

use super::{
    admission,
    clock_offset::{self, ClockOffset},
    gates,
    state::BankState,
};
use crate::{
    genesis::ChainSettings,
    svm::{Svm, TransactionView},
};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_message::compiled_instruction::CompiledInstruction;
use solana_sdk_ids::{bpf_loader, bpf_loader_deprecated, bpf_loader_upgradeable, stake};
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};
use sundog_cheats::{
    PROGRAM, Payload, Refusal, State, Timeline, Writes,
    clock::{LEDGER_CLOCK, Pace},
    detached,
    gate_schedule::{GATE_SCHEDULE, GateTiming},
};
use sundog_types::{Pubkey, Signature};
use svm_stake::state::StakeStateV2;

const LOADERS: [Pubkey; 3] = [bpf_loader::ID, bpf_loader_deprecated::ID, bpf_loader_upgradeable::ID];
/// Refusals that a fork remembers for the calls that wait for them, far more than can wait at once. When full, the
/// oldest is forgotten.
const REFUSALS_MAX: usize = 1_024;

/// What the other parts of a bank need cheats to leave alone.
#[derive(Clone, Copy)]
pub(super) struct Protected {
    /// The accounts of the consensus protocol.
    pub(super) accounts: &'static [Pubkey],
    pub(super) has_pending_rewards: bool,
}

/// A bank as cheats see it.
pub(super) struct CheatView<'a> {
    state: &'a BankState,
    authority: Option<Pubkey>,
    protected: Protected,
    /// Whether the writes of the bank's own block are hidden.
    before: bool,
}

impl State for CheatView<'_> {
    fn account(&self, address: &Pubkey) -> Option<AccountSharedData> {
        let stored = if self.before {
            self.state.lookup_before(address)
        } else {
            self.state.lookup(address)
        };
        stored
            .map(|(account, _)| account)
            .filter(|account| account.lamports() > 0)
    }

    fn minimum_balance(&self, bytes: usize) -> u64 {
        self.state.rent_minimum(bytes)
    }

    fn capitalization(&self) -> u64 {
        self.state.position.capitalization
    }

    fn is_reserved(&self, address: &Pubkey) -> bool {
        let BankState {
            features, epoch_stakes, ..
        } = self.state;
        let mut validators = epoch_stakes.values().flat_map(|stakes| stakes.by_vote_account.values());
        [self.authority, Some(ChainSettings::ADDRESS)].contains(&Some(*address))
            || features.locks.is_reserved(address)
            || self.protected.accounts.contains(address)
            || features.rules.gate(address).is_some()
            || validators.any(|validator| validator.node == *address)
    }

    fn pace(&self) -> Pace {
        clock_offset::pace(self.state)
    }

    fn gate_timing(&self, gate: &Pubkey) -> Result<GateTiming, Refusal> {
        gates::timing(self.state, gate)
    }

    fn underfunded_by(&self, gate: &Pubkey) -> Vec<(Pubkey, u64)> {
        let Some(rent) = gates::rent_after(self.state, gate) else {
            return Vec::new();
        };
        let present = admission::minimum_balance(self.state);
        let needed = admission::minimum_balance_under(self.state, &rent);

        let mut underfunded = Vec::new();
        for address in self.state.stakes.votes.keys() {
            // One that is too poor already is not this gate's doing.
            if self
                .account(address)
                .is_some_and(|account| (present..needed).contains(&account.lamports()))
            {
                underfunded.push((*address, needed));
            }
        }
        underfunded
    }

    /// It does not ask `stakes` for the account, since those change with every transaction of the block.
    fn is_staked(&self, address: &Pubkey) -> bool {
        let BankState {
            stakes,
            epoch_stakes,
            position,
            ..
        } = self.state;
        if epoch_stakes
            .values()
            .any(|stakes| stakes.by_vote_account.contains_key(address))
        {
            return true;
        }
        let Some(account) = self.account(address) else {
            return false;
        };
        if !detached::is_staking_program(account.owner()) || detached::is_detached(&|key| self.account(key), address) {
            return false;
        }
        let state = bincode::deserialize::<StakeStateV2>(account.data())
            .ok()
            .filter(|_| stake::check_id(account.owner()));
        let delegation = state.and_then(|state| state.delegation());
        // Rewards that are still to be paid expect their accounts as they were.
        self.protected.has_pending_rewards
            || delegation.is_some_and(|each| stakes.status(&each, position.epoch).effective > 0)
    }
}

/// What cheats have done to a fork, apart from its accounts. On a chain without cheatcodes it stays empty.
#[derive(Clone, Debug, Default)]
pub struct CheatState {
    pub(super) authority: Option<Pubkey>,
    settings: ChainSettings,
    pub(super) clock: ClockOffset,
    /// Cheats that landed but had no effect. They are no part of the chain's state.
    refusals: Arc<VecDeque<(Signature, Refusal)>>,
    /// The cheats that this block has committed. The block's cost limit bounds them.
    landed: Vec<(Signature, Payload)>,
    asks_for_finality: bool,
}

impl CheatState {
    /// Reads it from a chain's accounts. If the chain has cheatcodes, `state` honors detached accounts from then on.
    pub(super) fn load(state: &mut BankState) -> Self {
        let authority = state.account(&PROGRAM).as_ref().and_then(sundog_cheats::authority);
        if authority.is_none() {
            return Self::default();
        }
        state.detached = Some(BTreeSet::new());
        Self {
            authority,
            settings: state.parameters.settings,
            clock: ClockOffset::read(state),
            ..Self::default()
        }
    }

    /// How this fork numbers its blocks, if its genesis lets time travel renumber them.
    #[must_use]
    pub const fn timeline(&self) -> Option<&Arc<Timeline>> {
        self.clock.timeline.as_ref()
    }

    /// See [`ChainSettings::reads_latest`].
    #[must_use]
    pub const fn reads_latest(&self) -> bool {
        self.settings.reads_latest
    }

    /// The settings of the chain, or the defaults if it has no cheatcodes.
    #[must_use]
    pub const fn settings(&self) -> &ChainSettings {
        &self.settings
    }

    /// Whether this block holds a [`Payload::Finalize`].
    #[must_use]
    pub const fn asks_for_finality(&self) -> bool {
        self.asks_for_finality
    }

    /// Why a cheat that recently landed on this fork had no effect, if it had none.
    #[must_use]
    pub fn refusal(&self, signature: &Signature) -> Option<&Refusal> {
        self.refusals
            .iter()
            .find(|(refused, _)| refused == signature)
            .map(|(_, refusal)| refusal)
    }

    pub(super) fn for_child(&self) -> Self {
        assert!(self.landed.is_empty(), "a frozen bank has applied its cheats");
        Self {
            asks_for_finality: false,
            ..self.clone()
        }
    }

    pub(super) fn view<'a>(&self, state: &'a BankState, protected: Protected) -> CheatView<'a> {
        CheatView {
            state,
            authority: self.authority,
            protected,
            before: false,
        }
    }

    /// Whether a transaction calls the cheat program to no effect. An unfrozen bank checks against its parent's
    /// accounts, because nodes split a block into different batches.
    pub(super) fn rejects(&self, tx: &TransactionView<'_>, view: CheatView<'_>, is_frozen: bool) -> bool {
        let Some(authority) = &self.authority else { return false };
        let message = tx.message();
        if !tx.programs().any(|program| *program == PROGRAM) {
            return false;
        }
        let Some(payload) = payload(authority, message.static_account_keys(), message.instructions()) else {
            return true;
        };
        let checked = sundog_cheats::check(
            &CheatView {
                before: !is_frozen,
                ..view
            },
            &payload,
        );
        // Another cheat may cause these after the sender's own check. If the leader dropped the transaction, it would
        // be sent again until it expires, and could take effect long after its sender gave up.
        !matches!(checked, Ok(()) | Err(Refusal::Supply | Refusal::NotUpgradeable(_)))
    }

    /// Detaches the stake that a transaction splits off, or moves out of, a detached account. Active stake stays.
    pub(super) fn spread_detachment(
        &self,
        state: &mut BankState,
        protected: Protected,
        writes: &[(Pubkey, AccountSharedData)],
    ) {
        let is_stake = |account: &AccountSharedData| stake::check_id(account.owner());
        if self.authority.is_none() || !writes.iter().any(|(_, account)| is_stake(account)) {
            return;
        }
        // A split or merge may close its source, so the marker counts whatever the account has become.
        if writes.iter().any(|(key, _)| state.is_detached(key)) {
            for (key, account) in writes {
                if is_stake(account) && !self.view(state, protected).is_staked(key) {
                    state.detached.get_or_insert_default().insert(*key);
                }
            }
        }
    }

    /// Remembers a transaction that succeeded, if it is a cheat.
    pub(super) fn commit(&mut self, transaction: &VersionedTransaction) {
        let Some(authority) = &self.authority else { return };
        let message = &transaction.message;
        if let Some(payload) = payload(authority, message.static_account_keys(), message.instructions()) {
            self.asks_for_finality |= payload == Payload::Finalize;
            self.landed.push((transaction.signatures[0], payload));
        }
    }

    /// Applies the cheats that landed in this block, and gives `svm` the programs and the clock that they set.
    pub(super) fn freeze(&mut self, state: &mut BankState, protected: Protected, svm: &mut Svm) {
        let Some(detached) = state.detached.as_mut().map(std::mem::take) else {
            return;
        };
        let closed = state
            .changed
            .accounts
            .iter()
            .filter(|(_, account)| account.lamports() == 0);
        let mut markers: Vec<_> = closed.map(|(address, _)| sundog_cheats::tombstone(address)).collect();
        markers.extend(detached.iter().map(detached::marker));
        for (address, account) in markers {
            state.store_minted(address, account);
        }
        let mut has_new_program = false;
        let mut has_new_clock = false;
        for (signature, payload) in std::mem::take(&mut self.landed) {
            // This fails if staged parts are damaged, or if the block has made a cheat impossible since its check.
            match sundog_cheats::plan(&self.view(state, protected), &payload) {
                Ok(writes) => {
                    has_new_clock |= writes.contains_key(&LEDGER_CLOCK);
                    let has_new_schedule = writes.contains_key(&GATE_SCHEDULE);
                    has_new_program |= store_writes(state, writes);
                    if has_new_schedule {
                        gates::read_schedule(state);
                    }
                }
                Err(refusal) => self.refuse(signature, refusal),
            }
        }
        let slots_ahead = self.clock.slots_ahead;
        if has_new_clock {
            self.clock = ClockOffset::read(state);
        }
        if has_new_program || slots_ahead != self.clock.slots_ahead {
            *svm = self.clock.new_svm(state);
        }
        if has_new_program || has_new_clock {
            self.clock.read_sysvars(state, svm);
        }
    }

    fn refuse(&mut self, signature: Signature, refusal: Refusal) {
        let refusals = Arc::make_mut(&mut self.refusals);
        if refusals.len() == REFUSALS_MAX {
            refusals.pop_front();
        }
        refusals.push_back((signature, refusal));
    }
}

/// Stores what a cheat writes, and returns whether that changes a program.
fn store_writes(state: &mut BankState, writes: Writes) -> bool {
    let mut changes_program = false;
    // Markers go first, so that a stake account is detached before the stakes see it.
    let (markers, others): (Vec<_>, Vec<_>) = writes.into_iter().partition(|(_, account)| account.owner == PROGRAM);
    for (address, account) in markers.into_iter().chain(others) {
        let owners = [
            state.account(&address).map(|before| *before.owner()),
            Some(account.owner),
        ];
        changes_program |= owners.iter().flatten().any(|owner| LOADERS.contains(owner));
        state.store_minted(address, account);
    }
    changes_program
}

/// The payload of a message that the authority pays for and that holds nothing but a cheat.
fn payload(authority: &Pubkey, keys: &[Pubkey], instructions: &[CompiledInstruction]) -> Option<Payload> {
    let [instruction] = instructions else { return None };
    let is_cheat = keys.first() == Some(authority) && *instruction.program_id(keys) == PROGRAM;
    is_cheat.then(|| Payload::read(&instruction.data)).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signature(number: usize) -> Signature {
        let mut bytes = [0; 64];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        bytes.into()
    }

    #[test]
    fn a_fork_forgets_its_oldest_refusal_when_it_is_full() {
        let mut state = CheatState::default();
        for number in 0..=REFUSALS_MAX {
            state.refuse(signature(number), Refusal::Supply);
            state = state.for_child();
        }
        assert_eq!(state.refusal(&signature(0)), None);
        assert_eq!(state.refusal(&signature(1)), Some(&Refusal::Supply));
    }
}
