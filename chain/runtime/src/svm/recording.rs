//! Everything that one execution of a transaction depended on, so that any process can repeat it with a trace.

use super::{
    Environment, Features, Source, Svm, TransactionView, loading,
    trace::{Invocation, Registers, Sink},
    v4::tracer::Tracing,
};
use crate::{
    genesis::ChainSettings,
    layers::Stored,
    rules::{Active, Rules},
};
use bincode::Options as _;
use serde::{Deserialize, Serialize};
use solana_account::{Account, AccountSharedData};
use solana_message::{SimpleAddressLoader, v0::LoadedAddresses};
use solana_rent::Rent;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::collections::BTreeMap;
use sundog_cheats::program::data_address;
use sundog_types::{
    Hash, Pubkey,
    executed::{ReturnData, StatusMeta},
    transaction::decode_transaction,
};

/// A transaction, the state that it saw, and its result.
#[derive(Clone, Serialize, Deserialize)]
pub struct Recording {
    pub verdict: Verdict,
    /// Those of its accounts that existed, including program data, each with the ledger slot that last wrote it.
    pub accounts: BTreeMap<Pubkey, (Account, u64)>,
    /// The data that the sysvar syscalls returned. After time travel, it can differ from the sysvars' accounts.
    pub sysvars: BTreeMap<Pubkey, Vec<u8>>,
    pub(crate) transaction: Vec<u8>,
    pub(crate) loaded: LoadedAddresses,
    pub(crate) nonce: Option<Pubkey>,
    pub(crate) blockhash: (Hash, u64),
    pub(crate) slot: u64,
    pub(crate) epoch: u64,
    pub(crate) gates: Active,
    pub(crate) deployment_gates: Option<Active>,
    pub(crate) rent: Rent,
    pub(crate) settings: ChainSettings,
    pub(crate) stakes: BTreeMap<Pubkey, u64>,
}

/// The parts of a result by which two executions are compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub status: Result<(), TransactionError>,
    pub units: u64,
    /// `None` for a preflight that recorded no logs.
    logs_checksum: Option<u64>,
}

/// The result of a traced execution.
#[derive(Debug)]
pub struct Trace {
    /// In the order in which they began. Precompiles use no compute units, and are not listed.
    pub invocations: Vec<Invocation>,
    pub verdict: Verdict,
    pub logs: Vec<String>,
    /// The data of each of the transaction's instructions.
    pub instruction_data: Vec<Vec<u8>>,
    /// The accounts that a block would store. One without lamports is deleted.
    pub writes: Vec<(Pubkey, Account)>,
    pub return_data: Option<ReturnData>,
}

/// What a transaction did on a recorded state.
pub(crate) struct Repeated {
    pub(crate) meta: StatusMeta,
    pub(crate) loaded_bytes: u32,
    /// The accounts that a block would store.
    writes: Vec<(Pubkey, AccountSharedData)>,
    /// All of its accounts afterward, if it succeeded.
    pub(crate) accounts: Vec<(Pubkey, AccountSharedData)>,
}

impl Recording {
    /// The bytes that [`Self::decode`] reads. They are never stored, so the format may change with any release.
    ///
    /// # Panics
    /// Never: plain values always encode.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        bincode::options().serialize(self).expect("plain values always encode")
    }

    /// Returns `None` if the bytes are not a recording.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        bincode::options().deserialize(bytes).ok()
    }

    /// A program as it was deployed, with any padding.
    #[must_use]
    pub fn elf(&self, program: &Pubkey) -> Option<&[u8]> {
        let (account, _) = self.accounts.get(program)?;
        let (holder, _) = self.accounts.get(&data_address(account).unwrap_or(*program))?;
        loading::elf_in(holder)
    }

    /// Whether a feature gate was active.
    #[must_use]
    pub fn has_gate(&self, gate: &Pubkey) -> bool {
        self.gates.contains_key(gate)
    }

    /// The same inputs with further feature gates. What a bank does on activation, such as changing the rent, is left out.
    #[must_use]
    pub fn with_gates(&self, gates: &[Pubkey]) -> Self {
        let mut changed = self.clone();
        for active in [&mut changed.gates].into_iter().chain(&mut changed.deployment_gates) {
            for gate in gates {
                active.entry(*gate).or_insert(self.slot);
            }
        }
        changed
    }

    /// The same inputs without some feature gates.
    #[must_use]
    pub fn without_gates(&self, gates: &[Pubkey]) -> Self {
        let mut changed = self.clone();
        for active in [&mut changed.gates].into_iter().chain(&mut changed.deployment_gates) {
            active.retain(|gate, _| !gates.contains(gate));
        }
        changed
    }

    /// The same inputs with other code for a program. As after an upgrade, its account does not shrink. Returns `None` if
    /// the transaction has no such program.
    #[must_use]
    pub fn with_program(&self, program: &Pubkey, elf: &[u8]) -> Option<Self> {
        let old_length = self.elf(program)?.len();
        let holder = data_address(&self.accounts.get(program)?.0).unwrap_or(*program);

        let mut changed = self.clone();
        let data = &mut changed.accounts.get_mut(&holder)?.0.data;
        let length = data.len();
        data.truncate(length - old_length);
        data.extend_from_slice(elf);
        data.resize(data.len().max(length), 0);
        Some(changed)
    }

    /// Executes the transaction again, with an SVM and a program cache of its own.
    ///
    /// Registers take up to 134 MB, so they are only lent: `sink` gets each call of a deployed program as it ends, with its
    /// index in [`Trace::invocations`]. It must not start another trace.
    ///
    /// # Errors
    /// If no block could hold the transaction, which means that the recording was altered.
    pub fn trace(
        &self,
        sink: impl FnMut(usize, &Invocation, &[Registers]) + 'static,
    ) -> Result<Trace, TransactionError> {
        self.trace_into(Box::new(sink))
    }

    /// Not generic, so that it is compiled once, and optimized.
    fn trace_into(&self, sink: Sink) -> Result<Trace, TransactionError> {
        let tracing = Tracing::new(&self.gates);
        self.trace_on(&tracing, &Svm::new(self.slot, self.epoch, &tracing.features), sink)
    }

    /// `svm` must have this recording's slot, and the engine of `tracing`.
    pub(super) fn trace_on(&self, tracing: &Tracing, svm: &Svm, sink: Sink) -> Result<Trace, TransactionError> {
        let transaction = decode_transaction(&self.transaction)
            .or(Err(TransactionError::SanitizeFailure))?
            .transaction;
        let lookups = transaction.message.address_table_lookups().unwrap_or_default().iter();
        if self.loaded.len()
            != lookups
                .map(|table| table.writable_indexes.len() + table.readonly_indexes.len())
                .sum::<usize>()
        {
            return Err(TransactionError::SanitizeFailure);
        }

        if self
            .accounts
            .values()
            .any(|(account, _)| self.deployment_slot(account) > Some(self.slot))
        {
            // The SVM would load such a program again and again.
            return Err(TransactionError::InvalidProgramForExecution);
        }

        let (outcome, invocations) = tracing.trace(sink, || self.execute(svm, &tracing.features, &transaction));

        let Repeated { meta, writes, .. } = outcome?;
        let writes = writes.into_iter().map(|(address, account)| (address, account.into()));
        Ok(Trace {
            invocations,
            verdict: Verdict::of(&meta, true),
            logs: meta.logs.unwrap_or_default(),
            instruction_data: transaction
                .message
                .instructions()
                .iter()
                .map(|called| called.data.clone())
                .collect(),
            writes: writes.collect(),
            return_data: meta.return_data,
        })
    }

    fn deployment_slot(&self, program: &Account) -> Option<u64> {
        let (holder, _) = self.accounts.get(&data_address(program)?)?;
        bincode::deserialize::<(u32, u64)>(&holder.data)
            .ok()
            .map(|(_tag, slot)| slot)
    }

    /// Executes other transactions with the same accounts, each on the recorded state. They share one program cache.
    pub(crate) fn execute_variants(
        &self,
        transactions: &[VersionedTransaction],
    ) -> Vec<Result<Repeated, TransactionError>> {
        let features = Features::new(Rules::V4_4, self.gates.clone());
        let svm = Svm::new(self.slot, self.epoch, &features);
        let execute = |transaction| self.execute(&svm, &features, transaction);
        transactions.iter().map(execute).collect()
    }

    fn execute(
        &self,
        svm: &Svm,
        features: &Features,
        transaction: &VersionedTransaction,
    ) -> Result<Repeated, TransactionError> {
        let loader = SimpleAddressLoader::Enabled(self.loaded.clone());
        let tx = TransactionView::new(transaction, loader, &features.locks)?;
        let price = || Ok((self.nonce, self.blockhash.1));
        let checked = super::check(&tx, features, self.settings.compute_unit_limit, price)?;

        let environment = Environment {
            features,
            deployment: self.deployment_gates.clone(),
            blockhash: self.blockhash,
            epoch_total_stake: self.epoch_stake(None),
            rent: &self.rent,
            settings: self.settings,
            lists_accounts: true,
            records: true,
            is_replay: false,
        };
        svm.read_sysvars(&RecordedSysvars(self));
        let outcome = svm.execute(self, &environment, &[tx], &[checked]).remove(0)?;
        Ok(Repeated {
            meta: outcome.meta,
            loaded_bytes: outcome.loaded_bytes,
            writes: outcome.writes,
            accounts: outcome.after,
        })
    }
}

impl Source for Recording {
    fn account(&self, key: &Pubkey) -> Option<Stored> {
        self.accounts
            .get(key)
            .map(|(account, slot)| (account.clone().into(), *slot))
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        match vote_account {
            Some(key) => self.stakes.get(key).copied().unwrap_or(0),
            None => self.stakes.values().copied().fold(0, u64::saturating_add),
        }
    }
}

struct RecordedSysvars<'a>(&'a Recording);

impl Source for RecordedSysvars<'_> {
    fn account(&self, key: &Pubkey) -> Option<Stored> {
        Some((
            Account {
                data: self.0.sysvars.get(key)?.clone(),
                ..Account::default()
            }
            .into(),
            self.0.slot,
        ))
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.0.epoch_stake(vote_account)
    }
}

impl Verdict {
    pub(crate) fn of(meta: &StatusMeta, has_logs: bool) -> Self {
        let logs_checksum = meta.logs.as_deref().filter(|_| has_logs).map(checksum);
        Self {
            status: meta.status.clone(),
            units: meta.compute_units.unwrap_or(0),
            logs_checksum,
        }
    }

    /// A sentence for each way in which a traced execution departs from this recorded one.
    #[must_use]
    pub fn differences(&self, traced: &Self) -> Vec<String> {
        let ending = |verdict: &Self| match &verdict.status {
            Ok(()) => "succeeded".to_owned(),
            Err(error) => format!("failed with \"{error}\""),
        };
        let mut differences = Vec::new();
        if traced.status != self.status {
            differences.push(format!(
                "the traced run {}, but the recorded one {}",
                ending(traced),
                ending(self)
            ));
        }
        if traced.units != self.units {
            differences.push(format!(
                "the traced run used {} compute units, but the recorded one {}",
                traced.units, self.units
            ));
        }
        if self.logs_checksum.is_some() && traced.logs_checksum != self.logs_checksum {
            differences.push("the traced run's logs differ from the recorded ones".to_owned());
        }
        differences
    }
}

/// Every retained execution pays for this, and it only has to catch accidents, so it is not cryptographic.
fn checksum(logs: &[String]) -> u64 {
    let mix = |sum: u64, word: u64| (sum.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mut sum = 0;
    for line in logs {
        let (words, rest) = line.as_bytes().as_chunks();
        let tail = rest
            .iter()
            .fold(line.len() as u64, |tail, byte| tail << 8 | u64::from(*byte));
        sum = mix(sum, words.iter().copied().map(u64::from_le_bytes).fold(tail, mix));
    }
    sum
}
