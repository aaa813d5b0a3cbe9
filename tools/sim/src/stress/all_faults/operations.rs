//! Draws what operators do on purpose, and the long outages during which a node must admit that it is behind.

use super::{Draw, LATE};
use crate::stress::{disruption::Disruption, gates, plan::pick};
use rand::{Rng as _, seq::SliceRandom as _};
use std::time::Duration;
use sundog_runtime::genesis::leaders_ahead;

const SHORT_EPOCH_SLOTS: u32 = 32;
/// An outage this long, plus [`LONG_OUTAGE_SLOTS`], leaves a node far behind for longer than it may take to notice.
const LONG_OUTAGE_MS: u64 = 30_000;
const LONG_OUTAGE_SLOTS: u64 = 100;

impl Draw {
    /// Delegates to a validator outside the minority, for long enough that the leader schedule changes twice.
    pub(super) fn stake_change(&mut self) {
        let largest = (0..self.suspect)
            .max_by_key(|host| self.plan.stakes[*host])
            .expect("there are validators");
        let others = Vec::from_iter((0..self.suspect).filter(|host| !self.plan.minority.contains(host)));
        let host = others.choose(&mut self.rng).copied().unwrap_or(largest);

        let ahead = self.shorten_epochs();
        let disruption = Disruption::Delegation {
            host,
            sol: pick(&mut self.rng, &[500, 3_000]),
        };
        self.plan.add(
            self.rng.gen_range(0..LATE.start),
            ahead + 2 * SHORT_EPOCH_SLOTS,
            disruption,
        );
    }

    /// Requests a gate, and runs for three epochs after its activation, and until the stakes fixed then are in force.
    pub(super) fn gates(&mut self) {
        let ahead = self.shorten_epochs();
        let any = pick(&mut self.rng, &gates::requestable_gates());
        let name = pick(&mut self.rng, &[gates::RAISES_RENT, gates::SHORTENS_SLOTS, any]).to_owned();
        let length = SHORT_EPOCH_SLOTS + (ahead + SHORT_EPOCH_SLOTS).max(3 * SHORT_EPOCH_SLOTS);
        self.plan
            .add(self.rng.gen_range(0..LATE.start), length, Disruption::Gate { name });
    }

    /// Lets several epochs pass in the run. Returns how many slots ahead their leaders are fixed.
    fn shorten_epochs(&mut self) -> u32 {
        // With shorter slots, the leaders are fixed further ahead than a run lasts.
        self.plan.hashing_ms = self.plan.hashing_ms * self.plan.slot_ms.max(200) / self.plan.slot_ms;
        self.plan.slot_ms = self.plan.slot_ms.max(200);
        self.plan.slots_per_epoch = SHORT_EPOCH_SLOTS.into();
        leaders_ahead(self.plan.slots_per_epoch, Duration::from_millis(self.plan.slot_ms)) as u32
    }

    pub(super) fn key_rotation(&mut self) {
        let host = self.rng.gen_range(0..self.suspect);
        let temporary = self.add_host();
        self.add(LATE, 20..40, Disruption::Rotation { host, temporary });
    }

    /// On a shared machine, the others would wait for the overloaded node, and it would not fall behind.
    pub(super) fn overload(&mut self) {
        if self.plan.separate_hosts && self.plan.byzantine_host().is_none() {
            let length = self.long_outage();
            self.add(LATE, length..length + 1, Disruption::Overload { host: self.suspect });
        }
    }

    /// Cuts off two validators that have over a third of the stake, while the others can still finalize. Only Alpenglow
    /// leaves room for that.
    pub(super) fn large_minority(&mut self) {
        let stakes = &self.plan.stakes;
        let total: u64 = stakes.iter().sum();
        let fits = |host: &usize| {
            let stake = stakes[*host] + stakes[self.suspect];
            3 * stake > total && 5 * stake <= 2 * total
        };
        if self.plan.alpenglow
            && let Some(host) = (0..self.suspect).find(fits)
        {
            let length = self.long_outage();
            self.add(
                LATE,
                length..length + 1,
                Disruption::Partition {
                    hosts: vec![host, self.suspect],
                },
            );
        }
    }

    const fn long_outage(&self) -> u32 {
        (LONG_OUTAGE_SLOTS + LONG_OUTAGE_MS / self.plan.slot_ms) as u32
    }
}
