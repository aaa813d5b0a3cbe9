//! Reads of single data shreds.

use crate::{Ledger, LedgerError, packed_set};
use bytes::Bytes;
use std::{collections::VecDeque, sync::Mutex};
use sundog_types::{ShredIndex, Slot, lock};

/// Sets that stay unpacked, about 40 kB each. When full, the oldest goes.
const UNPACKED_MAX: usize = 16;

/// Reads data shreds one by one, as other nodes ask for them: often many of a few FEC sets, in any order. So the last
/// sets stay unpacked.
#[derive(Debug)]
pub struct SingleShreds {
    ledger: Ledger,
    last: Mutex<VecDeque<Unpacked>>,
}

/// An FEC set as it is stored, and its shreds.
#[derive(Debug)]
struct Unpacked {
    stored: Bytes,
    shreds: Vec<Bytes>,
}

impl SingleShreds {
    /// Reads from a ledger.
    #[must_use]
    pub fn new(ledger: Ledger) -> Self {
        Self {
            ledger,
            last: Mutex::default(),
        }
    }

    /// The ledger.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// What [`Ledger::data_shred`] returns.
    ///
    /// # Errors
    /// If the store fails or the shred does not decode.
    pub fn get(&self, slot: Slot, index: ShredIndex) -> Result<Option<Bytes>, LedgerError> {
        let take = |set: Bytes, place: usize| {
            let mut last = lock(&self.last);
            // The slot may have got another version of its block in the meantime, so the place alone proves nothing.
            if let Some(known) = last.iter().find(|known| known.stored == set) {
                return Ok(known.shreds[place].clone());
            }
            last.truncate(UNPACKED_MAX - 1);
            last.push_front(Unpacked {
                shreds: packed_set::unpack(&set)?,
                stored: set,
            });
            Ok(last[0].shreds[place].clone())
        };
        self.ledger
            .read_slot(slot, || self.ledger.data_shred_from(slot, index, take))
    }

    /// What [`Ledger::highest_data_shred`] returns.
    ///
    /// # Errors
    /// If the store fails or the shred does not decode.
    pub fn highest(&self, slot: Slot) -> Result<Option<Bytes>, LedgerError> {
        self.ledger
            .highest_data_index(slot)?
            .map_or(Ok(None), |index| self.get(slot, index))
    }
}
