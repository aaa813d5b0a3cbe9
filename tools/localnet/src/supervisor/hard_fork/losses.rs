//! Tells the user which confirmed blocks and transactions a hard fork rolls back.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fmt,
    sync::Arc,
};
use sundog_console::Layout;
use sundog_ledger::Ledger;
use sundog_reports::queries::Numbering;
use sundog_storage::store::FjallStore;
use sundog_types::{Signature, Slot, vote::is_simple_vote};

/// The most signatures that the message lists.
const LISTED_MAX: usize = 10;

#[derive(Default)]
pub(crate) struct Losses {
    /// As RPC numbered them.
    slots: Vec<u64>,
    /// Votes are not counted.
    transactions: usize,
    first_signatures: Vec<Signature>,
}

impl Losses {
    /// Reads the blocks of these slots, each from the ledger of a stopped node that holds it.
    pub(crate) fn read(
        layout: &Layout,
        lost: &BTreeMap<u64, Option<usize>>,
        numbering: &Numbering,
    ) -> anyhow::Result<Self> {
        let mut losses = Self {
            slots: lost.keys().map(|slot| numbering.number(*slot)).collect(),
            ..Self::default()
        };
        let mut ledgers = BTreeMap::new();
        for (slot, holder) in lost {
            let Some(holder) = *holder else { continue };
            let ledger = match ledgers.entry(holder) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(Ledger::new(Arc::new(FjallStore::open(
                    &layout.of_node(holder, "ledger"),
                )?))),
            };
            for executed in ledger.transactions(Slot::new(*slot))? {
                if !is_simple_vote(&executed.transaction) {
                    losses.add(executed.transaction.signatures.first().copied().unwrap_or_default());
                }
            }
        }
        Ok(losses)
    }

    fn add(&mut self, signature: Signature) {
        self.transactions += 1;
        if self.first_signatures.len() < LISTED_MAX {
            self.first_signatures.push(signature);
        }
    }
}

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.slots[..] {
            [] => return f.write_str("every confirmed block was kept"),
            [slot] => write!(f, "rolled back the confirmed block of slot {slot}")?,
            [first, .., last] => write!(
                f,
                "rolled back {} confirmed blocks, slots {first} to {last}",
                self.slots.len()
            )?,
        }
        match self.transactions {
            0 => f.write_str(", with no user transactions")?,
            1 => f.write_str(", with 1 user transaction:")?,
            count => write!(f, ", with {count} user transactions:")?,
        }
        for signature in &self.first_signatures {
            write!(f, "\n  {signature}")?;
        }
        if self.transactions > LISTED_MAX {
            write!(f, "\n  and {} more", self.transactions - LISTED_MAX)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_counts_every_transaction_and_lists_the_first_ones() {
        assert_eq!(Losses::default().to_string(), "every confirmed block was kept");
        let mut losses = Losses {
            slots: vec![21, 22, 25],
            ..Losses::default()
        };
        (0..12).for_each(|_| losses.add(Signature::default()));
        let text = losses.to_string();
        assert!(text.starts_with("rolled back 3 confirmed blocks, slots 21 to 25, with 12 user transactions:\n"));
        assert!(
            text.ends_with("\n  and 2 more") && text.lines().count() == LISTED_MAX + 2,
            "{text}"
        );
    }
}
