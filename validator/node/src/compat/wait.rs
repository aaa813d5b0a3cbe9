//! The wait for a supermajority, outside a node.

use crate::{OnlineStake, waiting};
use std::{collections::BTreeMap, net::SocketAddr};
use sundog_types::{Now, Pubkey, Slot, peer::Peer};

/// Whether the wait is over, is due to be logged, or just continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Look {
    Over,
    Tell,
    Wait,
}

/// Tracks the stake that is in gossip after a cluster restart.
#[derive(Clone, Debug)]
pub struct Wait(waiting::Wait);

impl Wait {
    /// Waits at the restart slot.
    pub fn at(slot: Slot) -> Self {
        Self(waiting::Wait::at(slot))
    }

    /// Records a node with another shred version.
    pub fn note_elsewhere(&mut self, address: SocketAddr, version: u16) {
        self.0.note_elsewhere(address, version);
    }

    /// Counts the stake that is present.
    pub fn look(&mut self, now: Now, me: Pubkey, stakes: &BTreeMap<Pubkey, u64>, peers: &[Peer]) -> Look {
        let is_due = self.0.look(now, me, stakes, peers);
        if self.0.online_stake.suffices() {
            Look::Over
        } else if is_due {
            Look::Tell
        } else {
            Look::Wait
        }
    }

    /// The result of the last count.
    pub const fn attendance(&self) -> &OnlineStake {
        &self.0.online_stake
    }
}
