//! Checks cheat transactions, and applies them at the end of their block (protocol/cheats.md).

use super::Bank;
use crate::genesis::ChainSettings;
use solana_account::{Account, AccountSharedData, ReadableAccount};
use solana_message::compiled_instruction::CompiledInstruction;
use solana_sdk_ids::{bpf_loader, bpf_loader_deprecated, bpf_loader_upgradeable};
use solana_transaction::{sanitized::SanitizedTransaction, versioned::VersionedTransaction};
use solana_transaction_error::TransactionError;
use sundog_cheats::{
    PROGRAM, Payload, State,
    clock::{LEDGER_CLOCK, Offset, Pace},
};
use sundog_types::Pubkey;

const LOADERS: [Pubkey; 3] = [bpf_loader::ID, bpf_loader_deprecated::ID, bpf_loader_upgradeable::ID];

/// What a bank knows about cheats. On a chain without them it stays empty.
#[derive(Default)]
pub(super) struct Cheats {
    pub(super) authority: Option<Pubkey>,
    /// How far the Clock sysvar's slot is ahead of the bank's.
    pub(super) slots_ahead: u64,
    /// The cheats that this block has committed. The block's cost limit bounds them.
    landed: Vec<Payload>,
}

impl Cheats {
    /// Reads them from a chain's accounts.
    pub(super) fn read(account: &dyn Fn(&Pubkey) -> Option<AccountSharedData>) -> Self {
        let authority = account(&PROGRAM).as_ref().and_then(sundog_cheats::authority);
        let offset = account(&LEDGER_CLOCK).as_ref().and_then(Offset::read);
        Self { authority, slots_ahead: offset.map_or(0, |offset| offset.slots), landed: Vec::new() }
    }

    pub(super) const fn for_child(&self) -> Self {
        Self { authority: self.authority, slots_ahead: self.slots_ahead, landed: Vec::new() }
    }

    /// Remembers a transaction that succeeded, if it is a cheat.
    pub(super) fn commit(&mut self, transaction: &VersionedTransaction) {
        let message = &transaction.message;
        let payload = |authority| payload(&authority, message.static_account_keys(), message.instructions());
        self.landed.extend(self.authority.and_then(payload));
    }
}

/// The payload of a message that the authority pays for and that holds nothing but a cheat.
fn payload(authority: &Pubkey, keys: &[Pubkey], instructions: &[CompiledInstruction]) -> Option<Payload> {
    let [instruction] = instructions else { return None };
    let is_cheat = keys.first() == Some(authority) && *instruction.program_id(keys) == PROGRAM;
    is_cheat.then(|| Payload::read(&instruction.data)).flatten()
}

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
}

impl Bank {
    /// The key that may cheat on this chain, if its genesis names one.
    #[must_use]
    pub const fn cheat_authority(&self) -> Option<Pubkey> {
        self.cheats.authority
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
        payload
            .and_then(|payload| sundog_cheats::check(&parent, &payload).ok())
            .ok_or(TransactionError::InvalidProgramForExecution)
    }

    pub(super) fn apply_cheats(&mut self) {
        if self.cheats.authority.is_none() {
            return;
        }
        let closed = self.changed_accounts().filter(|(_, account)| account.lamports() == 0);
        let tombstones: Vec<_> = closed.map(|(address, _)| sundog_cheats::tombstone(address)).collect();
        for (address, account) in tombstones {
            self.store_minted(address, account);
        }
        let mut is_svm_stale = false;
        for payload in std::mem::take(&mut self.cheats.landed) {
            // This fails if staged parts are damaged, or if the block has made a cheat impossible since its check.
            let writes = sundog_cheats::plan(&self.cheat_state(), &payload).unwrap_or_default();
            for (address, account) in writes {
                let owners = [self.account(&address).map(|before| *before.owner()), Some(account.owner)];
                is_svm_stale |= address == LEDGER_CLOCK || owners.iter().flatten().any(|owner| LOADERS.contains(owner));
                self.store_minted(address, account);
            }
        }
        if is_svm_stale {
            self.cheats = Cheats::read(&|address| self.account(address));
            self.svm = self.fresh_svm();
        }
    }

    /// Stores an account whose change of balance comes out of nothing.
    pub(super) fn store_minted(&mut self, address: Pubkey, account: Account) {
        self.position.capitalization = self.position.capitalization - self.balance(&address) + account.lamports;
        self.store(address, account.into());
    }
}
