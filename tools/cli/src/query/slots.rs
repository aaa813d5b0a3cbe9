//! Reads the slot that a user passes to a command that works on ledger slots.
//!
//! After time travel, the user may have either numbering at hand: the ledger's from a log, or RPC's from anywhere else.

use std::sync::Arc;
use sundog_client::{Client, RequestError};
use sundog_ledger::Ledger;
use sundog_reports::queries::Numbering;
use sundog_rpc::Commitment;
use sundog_runtime::RootedAccounts;
use sundog_terminal::tell;
use sundog_types::{RpcSlot, Slot, store::Store};

/// How one node numbers its slots.
#[derive(Default)]
pub(crate) struct SlotReader {
    pub numbering: Numbering,
    /// Its newest slot.
    pub tip: Slot,
}

impl SlotReader {
    pub(crate) fn of_node(client: &Client) -> Result<Self, RequestError> {
        Ok(Self {
            numbering: client.numbering()?,
            tip: client.ledger_slot(Commitment::Processed)?,
        })
    }

    /// A stopped node knows the time travels up to its root.
    pub(crate) fn of_store(store: &Arc<dyn Store>) -> anyhow::Result<Self> {
        let Some((account, _)) = RootedAccounts::new(Arc::clone(store)).get(&sundog_cheats::TIMELINE) else {
            return Ok(Self::default());
        };
        let Some(timeline) = sundog_cheats::Timeline::read(&account) else {
            return Ok(Self::default());
        };

        let ledger = Ledger::new(Arc::clone(store));
        let mut tip = ledger.root()?.unwrap_or_default();
        while let Some((slot, _)) = ledger.slots(tip.next(), Slot::new(u64::MAX), 1)?.pop() {
            tip = slot;
        }
        Ok(Self {
            numbering: sundog_client::dashboard::numbering_of(&timeline),
            tip,
        })
    }

    /// A number that the ledger has reached is a ledger slot, and a higher one is RPC's. A note tells the user whenever the
    /// two readings differ.
    pub(crate) fn read(&self, number: u64) -> Slot {
        let literal = Slot::new(number);
        match self
            .numbering
            .slot_of(RpcSlot::new(number))
            .filter(|slot| *slot != literal && *slot <= self.tip)
        {
            None => literal,
            Some(slot) if literal > self.tip => {
                tell(format_args!("note: RPC's slot {number} is slot {slot} of the ledger"));
                slot
            }
            Some(slot) => {
                tell(format_args!(
                    "note: this is slot {number} of the ledger; for RPC's slot {number}, pass {slot}"
                ));
                literal
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_slot_keeps_its_meaning_and_a_higher_number_is_read_as_rpcs() {
        sundog_terminal::mute();
        let numbering = serde_json::from_str(r#"{"first": 0, "jumps": [{"slot": 10, "offset": 50}]}"#).unwrap();
        let reader = SlotReader {
            numbering,
            tip: Slot::new(80),
        };
        assert_eq!(
            [5, 30, 70, 80, 81, 130, 131].map(|number| reader.read(number).get()),
            [5, 30, 70, 80, 31, 80, 131]
        );
    }
}
