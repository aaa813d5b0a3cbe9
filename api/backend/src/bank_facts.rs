//! Adapts a frozen bank to the RPC's [`BankView`], so that the RPC crate does not depend on the runtime.

use solana_account::AccountSharedData;
use solana_message::{
    AddressLoader as _, VersionedMessage,
    v0::{LoadedAddresses, MessageAddressTableLookup},
};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::AddressLoaderError;
use std::sync::Arc;
use sundog_rpc::{
    BankView, Expired,
    chain::{Inflation, InflationRate, LatestBlockhash, SavedInputs, Simulation, Visit, VoteAccountFacts},
};
use sundog_runtime::{
    Bank, Rules,
    bank::{bundle, failure_notes::failure_note, retained},
};
use sundog_types::{
    Epoch, Hash, Pubkey, Slot,
    alpenglow::Ranks,
    search::{Measure, Rank, Search},
    stakes::EpochStakes,
};

/// A frozen bank, with the slot numbers to report for it.
pub struct BankFacts {
    bank: Arc<Bank>,
    /// The slot in responses. It is ahead of the ledger after time travel.
    slot: Slot,
    /// The slot that programs see. It falls behind while a cheatcode pauses the clock.
    clock_slot: Slot,
}

impl BankFacts {
    /// A bank under its slot in the ledger.
    pub(crate) fn new(bank: Arc<Bank>) -> Self {
        Self {
            slot: bank.slot(),
            clock_slot: bank.slot(),
            bank,
        }
    }

    /// A bank with the number that clients know its block by.
    pub fn numbered(bank: &Arc<Bank>) -> Self {
        let timeline = bank.cheats().timeline();
        let slot = timeline.map_or(bank.slot(), |timeline| timeline.number(bank.slot()));
        let clock_slot = timeline
            .and_then(|timeline| timeline.paused_at())
            .map_or(slot, Slot::new);
        Self {
            bank: Arc::clone(bank),
            slot,
            clock_slot,
        }
    }
}

/// Whatever reads a bank's accounts for a client goes through this.
pub(crate) fn read<T>(bank: &Bank, read: impl FnOnce(&Bank) -> T) -> Result<T, Expired> {
    bank.read(read).or(Err(Expired))
}

#[deny(clippy::missing_trait_methods)]
impl BankView for BankFacts {
    fn slot(&self) -> Slot {
        self.slot
    }

    fn ledger_slot(&self) -> Slot {
        self.bank.slot()
    }

    fn clock_slot(&self) -> Slot {
        self.clock_slot
    }

    fn hash(&self) -> Hash {
        self.bank.hash()
    }

    fn block_height(&self) -> u64 {
        self.bank.block_height()
    }

    fn transaction_count(&self) -> u64 {
        self.bank.transaction_count()
    }

    fn capitalization(&self) -> u64 {
        self.bank.capitalization()
    }

    fn account(&self, address: &Pubkey) -> Result<Option<AccountSharedData>, Expired> {
        read(&self.bank, |bank| bank.account(address))
    }

    fn accounts(&self, visit: &mut Visit<'_>) -> Result<(), Expired> {
        read(&self.bank, |bank| bank.visit(visit))
    }

    fn accounts_of(&self, owner: &Pubkey, visit: &mut Visit<'_>) -> Result<(), Expired> {
        read(&self.bank, |bank| bank.visit_owned(owner, visit))
    }

    fn search(&self, search: &Search, visit: &mut Visit<'_>) -> Result<(), Expired> {
        read(&self.bank, |bank| bank.search(search, visit))
    }

    fn largest(
        &self,
        measure: Measure,
        count: usize,
        is_wanted: &dyn Fn(&AccountSharedData) -> bool,
    ) -> Result<Vec<Rank>, Expired> {
        read(&self.bank, |bank| bank.largest(measure, count, is_wanted))
    }

    fn is_protected(&self, address: &Pubkey, owner: &Pubkey) -> Result<bool, Expired> {
        read(&self.bank, |bank| {
            sundog_cheats::is_protected(&bank.cheat_state(), address, Some(owner))
        })
    }

    fn latest_blockhash(&self) -> LatestBlockhash {
        let last_valid_block_height = self.bank.block_height() + self.bank.blockhash_age_max();
        LatestBlockhash {
            hash: self.bank.last_blockhash(),
            last_valid_block_height,
        }
    }

    fn last_valid_block_height(&self, blockhash: &Hash) -> Option<u64> {
        self.bank
            .last_valid_block_height(blockhash)
            .filter(|_| self.bank.is_blockhash_valid(blockhash))
    }

    fn fee_for_message(&self, message: &VersionedMessage) -> Result<Option<u64>, Expired> {
        read(&self.bank, |bank| bank.fee_for_message(message))
    }

    fn minimum_balance(&self, data_len: usize) -> u64 {
        self.bank.rent_minimum(data_len)
    }

    fn stake_minimum_delegation(&self) -> u64 {
        self.bank.stake_minimum_delegation()
    }

    fn inflation(&self) -> Inflation {
        let inflation = self.bank.inflation();
        let now = self.bank.inflation_rate();
        Inflation {
            initial: inflation.initial,
            terminal: inflation.terminal,
            taper: inflation.taper,
            foundation: inflation.foundation,
            foundation_term: inflation.foundation_term,
            now: InflationRate {
                total: now.total,
                validator: now.validator,
                foundation: now.foundation,
            },
        }
    }

    fn vote_accounts(&self) -> Vec<VoteAccountFacts> {
        let epoch = self.bank.current_epoch_stakes();
        let facts = |account: sundog_runtime::VoteAccount| VoteAccountFacts {
            in_epoch: epoch.of_vote_account(&account.pubkey) > 0,
            vote_account: account.pubkey,
            node: account.node,
            stake: account.stake,
            commission: account.commission,
            epoch_credits: account.epoch_credits,
            votes: account
                .lockouts
                .iter()
                .map(|(slot, count)| (Slot::new(*slot), *count))
                .collect(),
            root: account.root.map(Slot::new),
        };
        self.bank.vote_accounts().into_iter().map(facts).collect()
    }

    fn commission_bps(&self, vote_account: &Pubkey) -> Option<u16> {
        self.bank.commission_in_bps(vote_account)
    }

    fn epoch_stakes(&self, epoch: Epoch) -> Option<Arc<EpochStakes>> {
        self.bank.epoch_stakes(epoch)
    }

    fn ranks(&self, epoch: Epoch) -> Option<Arc<Ranks>> {
        self.bank.ranks(epoch)
    }

    fn follows_3_1(&self) -> bool {
        self.bank.rules() == Rules::V3_1
    }

    fn load_addresses(
        &self,
        lookups: &[MessageAddressTableLookup],
    ) -> Result<Result<LoadedAddresses, AddressLoaderError>, Expired> {
        read(&self.bank, |bank| bank.load_addresses(lookups))
    }

    fn simulate(&self, transaction: &VersionedTransaction) -> Result<Simulation, Expired> {
        read(&self.bank, |bank| {
            for_rpc(bank, retained::simulate(bank, transaction.clone()))
        })
    }

    fn simulate_internally(&self, transaction: &VersionedTransaction) -> Result<Simulation, Expired> {
        read(&self.bank, |bank| {
            for_rpc(bank, bank.simulate(transaction.clone(), None))
        })
    }

    fn save_inputs(&self, transaction: &VersionedTransaction) -> Result<Option<Arc<dyn SavedInputs>>, Expired> {
        let inputs = read(&self.bank, |bank| retained::inputs(bank, transaction))?;
        Ok(inputs.map(|inputs| Arc::new(Inputs(inputs)) as _))
    }

    fn would_succeed(&self, transactions: &[VersionedTransaction]) -> Result<Vec<Option<bool>>, Expired> {
        read(&self.bank, |bank| bank.would_succeed(transactions))
    }

    fn simulate_bundle(&self, transactions: Vec<VersionedTransaction>) -> Result<Option<Vec<Simulation>>, Expired> {
        read(&self.bank, |bank| {
            let simulations = bundle::simulate(bank, transactions).into_iter();
            Some(simulations.map(|each| for_rpc(bank, each)).collect())
        })
    }
}

struct Inputs(retained::Execution);

impl std::fmt::Debug for Inputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the inputs of {}", self.0.signature)
    }
}

impl SavedInputs for Inputs {
    fn simulate(&self, transactions: &[VersionedTransaction]) -> Vec<Simulation> {
        let simulations = retained::simulate_on(&self.0, transactions);
        simulations.into_iter().map(without_note).collect()
    }

    fn bytes(&self) -> usize {
        self.0.own_bytes()
    }
}

fn without_note(simulation: sundog_runtime::Simulation) -> Simulation {
    Simulation {
        outcome: simulation.outcome,
        loaded_accounts_data_size: simulation.loaded_bytes,
        accounts: simulation.accounts,
    }
}

/// Converts the runtime's result. The logs name a gate or a missing syscall behind a failure, because the SVM does not.
fn for_rpc(bank: &Bank, simulation: sundog_runtime::Simulation) -> Simulation {
    let note = simulation
        .outcome
        .as_ref()
        .ok()
        .and_then(|meta| failure_note(bank, meta));
    let mut simulation = without_note(simulation);
    if let Some(note) = note {
        simulation.add_note(&note);
    }
    simulation
}
