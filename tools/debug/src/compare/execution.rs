//! One side of a comparison, and how its result differs from the other's.

use super::report::{AccountDifference, Changes, Difference, Values};
use crate::fields::Idls;
use solana_account::Account;
use solana_instruction_error::InstructionError;
use solana_transaction_error::TransactionError;
use std::collections::{BTreeMap, BTreeSet};
use sundog_rpc::idl::stock;
use sundog_runtime::bank::retained::{Invocation, Recording, Replayer, Trace};
use sundog_types::{Pubkey, executed::ReturnData};

pub(super) struct Execution {
    pub(super) recording: Recording,
    pub(super) trace: Trace,
    pub(super) outcome: Outcome,
}

/// What a transaction does to the chain and tells its caller. Logs and compute units are not part of it.
#[derive(PartialEq)]
pub(super) struct Outcome {
    pub(super) error: Option<String>,
    /// The accounts that it changed. `None` is one that it closed.
    writes: BTreeMap<Pubkey, Option<Account>>,
    return_data: Option<ReturnData>,
}

impl Execution {
    pub(super) fn new(replayer: &mut Replayer, recording: Recording) -> Result<Self, String> {
        let mut trace = replayer
            .trace(&recording)
            .map_err(|error| format!("it cannot be replayed: {error}"))?;

        let mut writes = BTreeMap::new();
        for (address, mut account) in std::mem::take(&mut trace.writes) {
            let input = recording.accounts.get(&address).map(|(input, _)| input);
            // Any write resets this obsolete field, even one of the same bytes.
            account.rent_epoch = input.map_or(0, |input| input.rent_epoch);
            let state = Some(account).filter(|account| account.lamports > 0);
            if state.as_ref() != input {
                writes.insert(address, state);
            }
        }

        let error = trace.verdict.status.as_ref().err().map(ToString::to_string);
        let outcome = Outcome {
            error,
            writes,
            return_data: trace.return_data.take(),
        };
        Ok(Self {
            recording,
            trace,
            outcome,
        })
    }

    /// The transaction's own instructions that ran, without precompiles.
    pub(super) fn instructions(&self) -> impl Iterator<Item = &Invocation> {
        self.trace
            .invocations
            .iter()
            .filter(|invocation| invocation.caller.is_none())
    }

    /// The accounts that the two leave in different states, each with this state and the other's.
    pub(super) fn differing<'a>(&'a self, other: &'a Self) -> Vec<(Pubkey, [Option<&'a Account>; 2])> {
        let written = BTreeSet::from_iter(self.outcome.writes.keys().chain(other.outcome.writes.keys()));
        let states = written
            .into_iter()
            .map(|address| (*address, [self.state(address), other.state(address)]));
        states.filter(|(_, [own, other])| own != other).collect()
    }

    fn state(&self, address: &Pubkey) -> Option<&Account> {
        match self.outcome.writes.get(address) {
            Some(written) => written.as_ref(),
            None => self.recording.accounts.get(address).map(|(input, _)| input),
        }
    }

    /// How the result of `after` differs from this one, if it does.
    pub(super) fn difference(&self, after: &Self, idls: &mut Idls) -> Option<Difference> {
        let mut difference = Difference::default();
        if self.outcome.error != after.outcome.error {
            difference.error = Some(Values {
                before: self.error(idls),
                after: after.error(idls),
            });
            return Some(difference);
        }

        for (address, [old, new]) in self.differing(after) {
            let changes = Changes::between(old, new, idls);
            difference.accounts.push(AccountDifference {
                address: address.to_string(),
                changes,
            });
        }

        let [old, new] = [self, after].map(|side| side.outcome.return_data.as_ref());
        if old != new {
            let is_from_another = old.zip(new).is_some_and(|(old, new)| old.program_id != new.program_id);
            let shown = |returned: &ReturnData| {
                let source = if is_from_another {
                    format!(" from {}", returned.program_id)
                } else {
                    String::new()
                };
                format!("0x{}{source}", hex::encode(&returned.data))
            };
            difference.return_data = Some(Values {
                before: old.map(shown),
                after: new.map(shown),
            });
        }
        (!difference.accounts.is_empty() || difference.return_data.is_some()).then_some(difference)
    }

    /// The error as `explain` words it: with its instruction counted from 1, and the name that its program gives it.
    fn error(&self, idls: &mut Idls) -> Option<String> {
        let Err(TransactionError::InstructionError(index, error)) = &self.trace.verdict.status else {
            return self.outcome.error.clone();
        };
        let mut name = || {
            let InstructionError::Custom(code) = error else {
                return None;
            };
            let program = self
                .trace
                .invocations
                .iter()
                .rfind(|invocation| invocation.error.is_some())?
                .program;
            let own = idls
                .get(&program)
                .and_then(|idl| Some(idl.describe_error(*code)?.0.to_owned()));
            Some(format!(
                " ({})",
                own.or_else(|| Some(stock::name_error(&program, error)?.0))?
            ))
        };
        Some(format!(
            "instruction {}: {error}{}",
            u16::from(*index) + 1,
            name().unwrap_or_default()
        ))
    }
}
