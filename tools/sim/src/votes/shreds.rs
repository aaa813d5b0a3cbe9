//! How shreds expose a duplicate block before anybody can vote on it.
//!
//! A leader streams its block for a whole slot, and every shred takes its own path through Turbine. Two conflicting
//! shreds are a duplicate proof, so connected nodes mostly hold one before either version is complete. Partitions,
//! loss and slow links can still hide the conflict.

use super::pace::SLOT;
use super::world::{Event, Message, VotesWorld};
use crate::tree::BlockId;
use std::time::Duration;

impl VotesWorld {
    /// Delivers the first shreds of a block that has just been completed. They left the leader one slot ago.
    pub(super) fn broadcast_shreds(&mut self, block: BlockId) {
        let leader = self.chain[block].notes.leader;
        for to in 0..self.hosts.len() {
            // Turbine leaves the leader out, but the duplicate proof comes back over the same two hops.
            let Some((delay, relay)) = self.fastest_path(leader, to) else {
                continue;
            };
            match delay.checked_sub(SLOT) {
                Some(left) => self.engine.push(left, to, Event::Message(relay, Message::Shred(block))),
                None => self.receive_shred(to, block),
            }
        }
    }

    /// The delay and the Turbine root of the first shred to arrive. Every peer of the leader is the root for some.
    fn fastest_path(&mut self, leader: usize, to: usize) -> Option<(Duration, usize)> {
        let relays = (0..self.hosts.len()).filter(|relay| *relay != leader);
        let path = |relay| {
            if !self.reaches(leader, relay) || !self.reaches(relay, to) || self.engine.loses(leader, relay) {
                return None;
            }
            let mut delay = self.engine.delay(leader, relay) + self.hosts[leader].slow;
            if relay != to {
                delay += self.engine.delay(relay, to) + self.hosts[relay].slow;
            }
            Some((delay, relay))
        };
        relays.filter_map(path).min()
    }

    /// Compares a shred with what the host already has of its slot.
    pub(super) fn receive_shred(&mut self, host: usize, block: BlockId) {
        let slot = self.chain[block].slot;
        let this = &mut self.hosts[host];
        this.partial.insert(block);
        if self
            .chain
            .versions(slot)
            .any(|other| other != block && this.has_shreds_of(other))
        {
            self.prove(host, slot);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{VotesConfig, chain::Draft};
    use super::*;
    use sundog_types::Slot;

    #[test]
    fn shreds_prove_a_duplicate_first_except_behind_a_partition_or_a_slow_link() {
        let proven = |fault: fn(&mut VotesWorld)| {
            let mut world = VotesWorld::new(VotesConfig::default());
            world.engine.network = crate::Network::default();
            (0..3).for_each(|host| world.start(host));
            fault(&mut world);
            for version in [0, 1] {
                let draft = Draft {
                    slot: Slot::new(1),
                    parent: 0,
                    leader: 0,
                    version,
                    sound: true,
                };
                let block = world.chain.make(draft, &[]);
                world.broadcast_shreds(block);
            }
            [1, 2].map(|host| world.hosts[host].proven.contains(&Slot::new(1)))
        };
        assert_eq!(proven(|_| {}), [true, true]);
        assert_eq!(
            proven(|world| world.engine.cuts.groups = [(2, 1)].into()),
            [true, false]
        );
        assert_eq!(proven(|world| world.hosts[0].slow = SLOT), [false, false]);
    }
}
