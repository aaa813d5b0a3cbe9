//! Counts the corners of the runtime that a search has reached.

use super::generator::{self, Generated};
use serde::Serialize;
use solana_account::ReadableAccount as _;
use solana_instruction_error::InstructionError;
use solana_transaction::TransactionError;
use std::collections::BTreeMap;
use sundog_runtime::{
    Bank,
    bank::reference::{Effect, Verdict},
};
use sundog_types::executed::RewardKind;

type Probe<T> = (&'static str, fn(&T) -> bool);

/// Why a transaction cannot be part of a block.
const REFUSALS: [Probe<TransactionError>; 5] = [
    ("refused: no fee payer", |error| {
        *error == TransactionError::AccountNotFound
    }),
    ("refused: fee payer of another program", |error| {
        *error == TransactionError::InvalidAccountForFee
    }),
    ("refused: stale blockhash or nonce", |error| {
        *error == TransactionError::BlockhashNotFound
    }),
    ("refused: already processed", |error| {
        *error == TransactionError::AlreadyProcessed
    }),
    ("refused: hidden table entry", |error| {
        *error == TransactionError::InvalidAddressLookupTableIndex
    }),
];

/// What came of a transaction in a block.
const EFFECTS: [Probe<Effect>; 7] = [
    ("over the limit of loaded bytes", |effect| {
        effect.meta.status == Err(TransactionError::MaxLoadedAccountsDataSizeExceeded)
    }),
    ("over the compute limit", |effect| {
        matches!(
            effect.meta.status,
            Err(TransactionError::InstructionError(
                _,
                InstructionError::ComputationalBudgetExceeded
            ))
        )
    }),
    ("below the rent-exempt minimum", |effect| {
        matches!(
            effect.meta.status,
            Err(TransactionError::InsufficientFundsForRent { .. })
        )
    }),
    ("call of a closed or just deployed program", |effect| {
        effect
            .meta
            .logs
            .iter()
            .flatten()
            .any(|line| line == "Program is not deployed")
    }),
    ("failure that advances a nonce", |effect| {
        effect.meta.status.is_err() && effect.writes.len() == 2
    }),
    ("fee payer drained", |effect| {
        effect.writes.first().is_some_and(|(_, payer)| payer.lamports() == 0)
    }),
    ("token balances", |effect| !effect.meta.post_token_balances.is_empty()),
];

const NEW_EPOCH: &str = "first block of an epoch";
const STAKE_REWARDS: &str = "block that pays stake rewards";

/// How the nodes executed their blocks.
pub(super) const DIVIDED: &str = "batch on several threads";
pub(super) const MIXED: &str = "fast transfers beside the SVM";
pub(super) const DISCARDED: &str = "discarded batch";
pub(super) const PREFLIGHTS: &str = "preflights in one batch";
pub(super) const BUNDLE: &str = "simulated bundle";
pub(super) const OTHER_VERSION: &str = "another version of a block";
pub(super) const RESTART: &str = "restart";

/// How often each corner was reached. A purpose of the generator counts when its transaction succeeds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Corners(BTreeMap<&'static str, u64>);

impl Default for Corners {
    fn default() -> Self {
        let others = [
            NEW_EPOCH,
            STAKE_REWARDS,
            DIVIDED,
            MIXED,
            DISCARDED,
            PREFLIGHTS,
            BUNDLE,
            OTHER_VERSION,
            RESTART,
        ];
        let names = generator::purposes()
            .chain(REFUSALS.map(|(name, _)| name))
            .chain(EFFECTS.map(|(name, _)| name))
            .chain(others);
        Self(names.map(|name| (name, 0)).collect())
    }
}

impl Corners {
    /// Every corner, with its count.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().map(|(name, count)| (*name, *count))
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        for (name, count) in other.counts() {
            *self.0.entry(name).or_default() += count;
        }
    }

    pub(super) fn note(&mut self, corner: &'static str, is_reached: bool) {
        *self.0.get_mut(corner).expect("every corner is listed") += u64::from(is_reached);
    }

    pub(super) fn note_block(&mut self, parent: &Bank, bank: &Bank) {
        self.note(NEW_EPOCH, bank.epoch() != parent.epoch());
        let mut rewards = bank.rewards().iter();
        self.note(STAKE_REWARDS, rewards.any(|reward| reward.kind == RewardKind::Staking));
    }

    pub(super) fn note_transaction(&mut self, generated: &Generated, verdict: &Verdict) {
        match verdict {
            Ok(effect) => {
                for (name, probe) in EFFECTS {
                    self.note(name, probe(effect));
                }
                for purpose in &generated.purposes {
                    self.note(purpose, effect.meta.status.is_ok());
                }
            }
            Err(error) => {
                for (name, probe) in REFUSALS {
                    self.note(name, probe(error));
                }
            }
        }
    }
}
