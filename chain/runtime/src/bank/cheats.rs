//! Checks cheat transactions, and applies them at the end of their block (protocol/cheats.md).

use super::{Bank, CheatState, cheat_state::payload};
use crate::genesis::ChainSettings;
use solana_account::{Account, AccountSharedData, ReadableAccount};
use solana_sdk_ids::{bpf_loader, bpf_loader_deprecated, bpf_loader_upgradeable, stake};
use solana_transaction::sanitized::SanitizedTransaction;
use solana_transaction_error::TransactionError;
use sundog_cheats::{
    PROGRAM, Refusal, State, Writes,
    clock::{LEDGER_CLOCK, Pace},
    detached,
};
use sundog_types::Pubkey;
use svm_stake::state::StakeStateV2;

const LOADERS: [Pubkey; 3] = [bpf_loader::ID, bpf_loader_deprecated::ID, bpf_loader_upgradeable::ID];

/// A bank as cheats see it.
struct Seen<'a> {
    bank: &'a Bank,
    /// Whether the writes of the bank's own block are hidden.
    before: bool,
}

impl State for Seen<'_> {
    fn account(&self, address: &Pubkey) -> Option<AccountSharedData> {
        let stored = if self.before { self.bank.lookup_before(address) } else { self.bank.lookup(address) };
        stored.map(|(account, _)| account).filter(|account| account.lamports() > 0)
    }

    fn minimum_balance(&self, bytes: usize) -> u64 {
        self.bank.rent_minimum(bytes)
    }

    fn capitalization(&self) -> u64 {
        self.bank.capitalization()
    }

    fn is_reserved(&self, address: &Pubkey) -> bool {
        let Bank { features, epoch_stakes, cheats, .. } = self.bank;
        let mut validators = epoch_stakes.values().flat_map(|stakes| stakes.by_vote_account.values());
        [cheats.authority, Some(ChainSettings::ADDRESS)].contains(&Some(*address))
            || features.is_reserved(address)
            || self.bank.is_alpenglow_account(address)
            || features.rules.gate(address).is_some()
            || validators.any(|validator| validator.node == *address)
    }

    fn pace(&self) -> Pace {
        self.bank.pace()
    }

    /// It does not ask `stakes` for the account, since those change with every transaction of the block.
    fn is_staked(&self, address: &Pubkey) -> bool {
        let Bank { stakes, epoch_stakes, position, .. } = self.bank;
        if epoch_stakes.values().any(|stakes| stakes.by_vote_account.contains_key(address)) {
            return true;
        }
        let Some(account) = self.account(address) else { return false };
        if !detached::is_staking_program(account.owner()) || detached::is_detached(&|key| self.account(key), address) {
            return false;
        }
        let state =
            bincode::deserialize::<StakeStateV2>(account.data()).ok().filter(|_| stake::check_id(account.owner()));
        let delegation = state.and_then(|state| state.delegation());
        // Rewards that are still to be paid expect their accounts as they were.
        self.bank.rewards_pending() || delegation.is_some_and(|each| stakes.status(&each, position.epoch).effective > 0)
    }
}

impl Bank {
    /// The key that may cheat on this chain, if its genesis names one.
    #[must_use]
    pub const fn cheat_authority(&self) -> Option<Pubkey> {
        self.cheats.authority
    }

    /// What cheats have done to this fork, apart from its accounts.
    #[must_use]
    pub const fn cheats(&self) -> &CheatState {
        &self.cheats
    }

    /// This bank as the state that [`sundog_cheats::plan`] reads.
    #[must_use]
    pub fn cheat_state(&self) -> impl State {
        Seen { bank: self, before: false }
    }

    /// Refuses a call to the cheat program that would not take effect. It reads the parent's accounts, because nodes
    /// split a block into different batches.
    pub(super) fn check_cheat(&self, tx: &SanitizedTransaction) -> Result<(), TransactionError> {
        let Some(authority) = &self.cheats.authority else { return Ok(()) };
        let message = tx.message();
        if !message.program_instructions_iter().any(|(program, _)| *program == PROGRAM) {
            return Ok(());
        }
        let payload = payload(authority, message.static_account_keys(), message.instructions());
        let parent = Seen { bank: self, before: !self.is_frozen() };
        match payload.map(|payload| sundog_cheats::check(&parent, &payload)) {
            // Another cheat may cause these after the sender's own check. If the leader dropped the transaction, it
            // would be sent again until it expires, and could take effect long after its sender gave up.
            Some(Ok(()) | Err(Refusal::Supply | Refusal::NotUpgradeable(_))) => Ok(()),
            _ => Err(TransactionError::InvalidProgramForExecution),
        }
    }

    pub(super) fn apply_cheats(&mut self) {
        if self.cheats.authority.is_none() {
            return;
        }
        let closed = self.changed_accounts().filter(|(_, account)| account.lamports() == 0);
        let mut markers: Vec<_> = closed.map(|(address, _)| sundog_cheats::tombstone(address)).collect();
        markers.extend(std::mem::take(&mut self.cheats.detached).iter().map(detached::marker));
        for (address, account) in markers {
            self.store_minted(address, account);
        }
        let mut has_new_program = false;
        let mut has_new_clock = false;
        for (signature, payload) in std::mem::take(&mut self.cheats.landed) {
            // This fails if staged parts are damaged, or if the block has made a cheat impossible since its check.
            let planned = sundog_cheats::plan(&self.cheat_state(), &payload);
            match planned {
                Ok(writes) => {
                    has_new_clock |= writes.contains_key(&LEDGER_CLOCK);
                    has_new_program |= self.store_writes(writes);
                }
                Err(refusal) => self.cheats.refuse(signature, refusal),
            }
        }
        let slots_ahead = self.cheats.slots_ahead;
        if has_new_clock {
            let stored = CheatState::read(&|address| self.account(address));
            self.cheats.set_clock(stored);
        }
        if has_new_program || slots_ahead != self.cheats.slots_ahead {
            self.svm = self.fresh_svm();
        } else if has_new_clock {
            self.read_sysvars(&self.svm);
        }
    }

    /// Stores what a cheat writes, and returns whether that changes a program.
    fn store_writes(&mut self, writes: Writes) -> bool {
        let mut changes_program = false;
        // Markers go first, so that a stake account is detached before the stakes see it.
        let (markers, others): (Vec<_>, Vec<_>) = writes.into_iter().partition(|(_, account)| account.owner == PROGRAM);
        for (address, account) in markers.into_iter().chain(others) {
            let owners = [self.account(&address).map(|before| *before.owner()), Some(account.owner)];
            changes_program |= owners.iter().flatten().any(|owner| LOADERS.contains(owner));
            self.store_minted(address, account);
        }
        changes_program
    }

    /// Whether consensus ignores this account although it is a vote or stake account.
    pub(super) fn is_detached(&self, address: &Pubkey, account: &AccountSharedData) -> bool {
        self.cheats.authority.is_some()
            && detached::is_staking_program(account.owner())
            && (self.cheats.detached.contains(address) || detached::is_detached(&|key| self.account(key), address))
    }

    /// Detaches the stake that a transaction splits off, or moves out of, a detached account. Active stake stays.
    pub(super) fn spread_detachment(&mut self, writes: &[(Pubkey, AccountSharedData)]) {
        if self.cheats.authority.is_none() {
            return;
        }
        let is_stake = |account: &AccountSharedData| stake::check_id(account.owner());
        if !writes.iter().any(|(_, account)| is_stake(account)) {
            return;
        }
        // A split or merge may close its source, so the marker counts whatever the account has become.
        let is_source =
            |key: &Pubkey| self.cheats.detached.contains(key) || detached::is_detached(&|key| self.account(key), key);
        if writes.iter().any(|(key, _)| is_source(key)) {
            for (key, account) in writes {
                if is_stake(account) && !self.cheat_state().is_staked(key) {
                    self.cheats.detached.insert(*key);
                }
            }
        }
    }

    /// Stores an account whose change of balance comes out of nothing.
    pub(super) fn store_minted(&mut self, address: Pubkey, account: Account) {
        self.position.capitalization = self.position.capitalization - self.balance(&address) + account.lamports;
        self.store(address, account.into());
    }
}
