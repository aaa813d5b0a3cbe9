//! How far each process has told its clients that the chain is confirmed and finalized.
//!
//! A new process replays from the root on its disk, so it starts without promises, as Agave's does. It still must not
//! contradict the fork that the cluster kept.

use crate::{
    answer::Answer,
    question::Topic,
    read::{Exchange, Read},
};
use std::collections::BTreeMap;
use sundog_rpc::Commitment;

/// The highest slots that a process has reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Promises {
    pub(super) confirmed: u64,
    pub(super) finalized: u64,
}

impl Promises {
    /// The slot that a later response at this commitment must have reached.
    pub(super) const fn at(self, commitment: Commitment) -> u64 {
        match commitment {
            Commitment::Confirmed => self.confirmed,
            // A node that is locked out on a losing fork has a `processed` bank without the confirmed blocks.
            Commitment::Processed | Commitment::Finalized => self.finalized,
        }
    }

    /// Whether the process has reported this block of the kept fork, or a later one.
    pub(super) const fn includes(self, commitment: Commitment, slot: u64) -> bool {
        slot <= self.at(commitment)
    }

    fn add(&mut self, commitment: Commitment, slot: u64) {
        if commitment >= Commitment::Confirmed {
            self.confirmed = self.confirmed.max(slot);
        }
        if commitment == Commitment::Finalized {
            self.finalized = self.finalized.max(slot);
        }
    }

    fn add_exchange(&mut self, exchange: &Exchange) {
        let commitment = exchange.question.commitment;
        match (&exchange.question.topic, &exchange.answer) {
            (_, Answer::State { slot, .. })
            | (Topic::Block(slot) | Topic::BlockNotification(slot), Answer::Block(_)) => {
                self.add(commitment, *slot);
            }
            (_, Answer::Slots(slots)) => self.add(commitment, slots.last().copied().unwrap_or_default()),
            (_, Answer::Transaction(Some(landing))) => self.add(commitment, landing.slot),
            (_, Answer::Statuses { statuses, .. }) => {
                for status in statuses.iter().flatten() {
                    self.add(status.commitment, status.slot);
                }
            }
            (_, Answer::History(lines)) => {
                for (landing, commitment) in lines {
                    self.add(*commitment, landing.slot);
                }
            }
            _ => {}
        }
    }
}

/// The promises of each node's processes after each of their reads, with the time at which that ended.
#[derive(Default)]
pub(super) struct Timeline(BTreeMap<(usize, u64), Vec<(u64, Promises)>>);

impl Timeline {
    /// The promises of the reads that had ended when this one began.
    pub(super) fn before(&self, read: &Read) -> Promises {
        let Some(earlier) = read.process.and_then(|process| self.0.get(&(read.node, process))) else {
            return Promises::default();
        };
        let ended = earlier.partition_point(|(ended, _)| *ended < read.began);
        earlier[..ended]
            .last()
            .map(|(_, promises)| *promises)
            .unwrap_or_default()
    }

    /// Adds the read that ended next.
    pub(super) fn add(&mut self, read: &Read) {
        let Some(process) = read.process else { return };
        let earlier = self.0.entry((read.node, process)).or_default();
        let mut promises = earlier.last().map(|(_, promises)| *promises).unwrap_or_default();
        promises.add_exchange(&read.exchange);
        earlier.push((read.ended, promises));
    }
}
