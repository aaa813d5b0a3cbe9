//! What the RPC reads from the blockstore.

use crate::{
    commitment::Commitment,
    error::{self, RpcError},
};
use std::{cell::Cell, ops::RangeInclusive};
use sundog_ledger::{AddressRecord, Block, LedgerError, Located, Window};
use sundog_types::{Pubkey, Signature, Slot};

/// The stored blocks, both rooted ones and those above the root, with the commitments that they had at one moment.
///
/// Each result is whole, but a purge can come between two calls. Methods therefore read through a [`HistoryReader`].
pub trait History {
    /// The finalized slot. An available slot below it that has no commitment was skipped.
    fn finalized(&self) -> Slot;
    /// The commitment level of the block of `slot`; `None` if there is no block, or neither the confirmed nor the
    /// processed bank includes it.
    fn commitment(&self, slot: Slot) -> Result<Option<Commitment>, LedgerError>;
    /// The same for a slot that another call has returned. It reads nothing, so a purge cannot change it.
    fn commitment_of_found(&self, slot: Slot) -> Option<Commitment>;
    /// The block of `slot`.
    fn block(&self, slot: Slot) -> Result<Option<Block>, LedgerError>;
    /// The time of the block of `slot`, in seconds since the Unix epoch. Slot 0 has the genesis time.
    fn block_time(&self, slot: Slot) -> Result<Option<i64>, LedgerError>;
    /// If the block of `slot` is the first of its epoch: how many of the following blocks pay stake rewards. It fails
    /// if the block is cleaned up.
    fn reward_partitions(&self, _slot: Slot) -> Result<Option<u64>, LedgerError> {
        Ok(None)
    }
    /// Up to `limit` slots in `range` whose blocks have at least this commitment, in ascending order.
    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Result<Vec<Slot>, LedgerError>;
    /// The first slot from which everything is still stored. It rises before anything is removed.
    fn first_available(&self) -> Result<Slot, LedgerError>;
    /// A transaction with its slot and position, by its first signature. It is from a block that has a commitment.
    fn transaction(&self, signature: &Signature) -> Result<Option<Located>, LedgerError>;
    /// The transactions in a window that name `address`, from blocks with at least this commitment.
    fn signatures_of(
        &self,
        address: &Pubkey,
        window: &Window,
        at_least: Commitment,
    ) -> Result<Vec<AddressRecord>, LedgerError>;
}

/// Reads the history for one response.
///
/// A reader remembers the oldest slot that it has shown a transaction of. If a purge takes that slot, a later read
/// fails with "cleaned up" rather than return less. So the parts of a response always fit together.
///
/// Every read fails with an internal error if the ledger cannot be read.
pub struct HistoryReader<'a> {
    history: Box<dyn History + 'a>,
    oldest_needed: Cell<Option<Slot>>,
}

impl<'a> HistoryReader<'a> {
    /// A reader that has shown nothing yet.
    pub fn new(history: impl History + 'a) -> Self {
        Self {
            history: Box::new(history),
            oldest_needed: Cell::new(None),
        }
    }

    /// See [`History::finalized`].
    pub(crate) fn finalized(&self) -> Slot {
        self.history.finalized()
    }

    /// See [`History::first_available`].
    pub(crate) fn first_available(&self) -> Result<Slot, RpcError> {
        Ok(self.history.first_available()?)
    }

    /// Makes the response depend on the blocks from `slot` on, and fails if they are cleaned up.
    pub(crate) fn require(&self, slot: Slot) -> Result<(), RpcError> {
        self.note_needed(slot);
        self.check_needed()
    }

    /// See [`History::commitment`].
    pub(crate) fn commitment(&self, slot: Slot) -> Result<Option<Commitment>, RpcError> {
        self.found(self.history.commitment(slot))
    }

    /// See [`History::commitment_of_found`].
    pub(crate) fn commitment_of_found(&self, slot: Slot) -> Option<Commitment> {
        self.history.commitment_of_found(slot)
    }

    /// The block of a slot if it has reached the commitment, or why there is none.
    pub(crate) fn block(&self, slot: Slot, at_least: Commitment) -> Result<Block, RpcError> {
        if self.commitment(slot)? >= Some(at_least)
            && let Some(block) = self.stored_block(slot)?
        {
            return Ok(block);
        }
        Err(self.missing(slot))
    }

    /// The block of a slot, whatever its fork.
    pub(crate) fn stored_block(&self, slot: Slot) -> Result<Option<Block>, RpcError> {
        self.found(self.history.block(slot))
    }

    /// See [`History::block_time`].
    pub(crate) fn block_time(&self, slot: Slot) -> Result<Option<i64>, RpcError> {
        self.found(self.history.block_time(slot))
    }

    /// See [`History::reward_partitions`].
    pub(crate) fn reward_partitions(&self, slot: Slot) -> Result<Option<u64>, RpcError> {
        self.history
            .reward_partitions(slot)
            .map_err(|error| self.failed(error, slot))
    }

    /// See [`History::slots`].
    pub(crate) fn slots(
        &self,
        range: RangeInclusive<u64>,
        at_least: Commitment,
        limit: usize,
    ) -> Result<Vec<Slot>, RpcError> {
        let start = Slot::new(*range.start());
        let slots = self.history.slots(range, at_least, limit);
        let slots = slots.map_err(|error| self.failed(error, start))?;
        self.check_needed()?;
        Ok(slots)
    }

    /// A transaction from a block with at least this commitment.
    pub(crate) fn transaction(&self, signature: &Signature, at_least: Commitment) -> Result<Option<Located>, RpcError> {
        let found = self.found(self.history.transaction(signature))?;
        let found = found.filter(|found| self.commitment_of_found(found.slot) >= Some(at_least));
        Ok(found.inspect(|found| self.note_needed(found.slot)))
    }

    /// See [`History::signatures_of`].
    pub(crate) fn signatures_of(
        &self,
        address: &Pubkey,
        window: &Window,
        at_least: Commitment,
    ) -> Result<Vec<AddressRecord>, RpcError> {
        let (start, _) = window.after.unwrap_or_default();
        let records = self.history.signatures_of(address, window, at_least);
        let records = records.map_err(|error| self.failed(error, start))?;
        self.check_needed()?;

        if let Some(oldest) = records.iter().map(|record| record.slot).min() {
            self.note_needed(oldest);
        }
        Ok(records)
    }

    /// Why a read has found no block in a slot.
    pub(crate) fn missing(&self, slot: Slot) -> RpcError {
        // The first available slot is read last, because a purge also removes the sign that a slot was rooted.
        let commitment = match self.history.commitment(slot) {
            Ok(commitment) => commitment,
            Err(error) => return error.into(),
        };
        if let Err(error) = self.check_available(slot) {
            return error;
        }

        if commitment.is_none() && slot < self.finalized() {
            let message = format!("Slot {slot} was skipped, or missing due to ledger jump to recent snapshot");
            return RpcError::new(error::SLOT_SKIPPED, message);
        }
        RpcError::block_not_available(slot.get())
    }

    /// Fails if a slot is cleaned up.
    pub(crate) fn check_available(&self, slot: Slot) -> Result<(), RpcError> {
        let first = self.first_available()?;
        if slot < first {
            return Err(cleaned_up(slot, first));
        }
        Ok(())
    }

    /// What is found is whole, so only an absence can be the work of a purge.
    fn found<T>(&self, read: Result<Option<T>, LedgerError>) -> Result<Option<T>, RpcError> {
        let found = read?;
        if found.is_none() {
            self.check_needed()?;
        }
        Ok(found)
    }

    fn note_needed(&self, slot: Slot) {
        let oldest = self.oldest_needed.get().map_or(slot, |oldest| oldest.min(slot));
        self.oldest_needed.set(Some(oldest));
    }

    fn check_needed(&self) -> Result<(), RpcError> {
        match self.oldest_needed.get() {
            Some(slot) => self.check_available(slot),
            None => Ok(()),
        }
    }

    /// The error for a read that began at `start`. The ledger's own error has a ledger slot, which apps may not know.
    fn failed(&self, error: LedgerError, start: Slot) -> RpcError {
        let LedgerError::CleanedUp { .. } = error else {
            return error.into();
        };
        match self.first_available() {
            Ok(first) => cleaned_up(start, first),
            Err(error) => error,
        }
    }
}

fn cleaned_up(slot: Slot, first: Slot) -> RpcError {
    let message = format!("Block {slot} cleaned up, does not exist on node. First available block: {first}");
    RpcError::new(error::BLOCK_CLEANED_UP, message)
}

impl From<LedgerError> for RpcError {
    fn from(error: LedgerError) -> Self {
        match error {
            LedgerError::CleanedUp { .. } => Self::new(error::BLOCK_CLEANED_UP, error.to_string()),
            _ => Self::internal(error.to_string()),
        }
    }
}
