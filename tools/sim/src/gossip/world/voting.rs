//! What nodes publish, and who has received it.

use super::GossipWorld;
use crate::{Play as _, gossip::tally::Probe};
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_gossip::{
    CrdsData, Input,
    wire::slots::{CompressedSlots, EpochSlots},
};
use sundog_types::{
    Hash, Slot,
    vote::{VoteOnWire, tower_sync_transaction},
};

/// The most votes in a tower.
const TOWER: usize = 31;
/// Time between two votes of a node: a slot.
const SLOT: Duration = Duration::from_millis(400);
/// Slots that a node reports in one bitmap.
const SLOTS_REPORTED: u64 = 512;
/// Indices for epoch slots, which a node uses in turn.
const EPOCH_SLOTS_INDEXES: u64 = 255;

impl GossipWorld {
    /// Runs the world for this long while these nodes vote and publish their epoch slots in each slot. They take turns
    /// within a slot.
    pub fn run_voting(&mut self, time: Duration, voters: &[usize]) {
        let end = self.engine.now().after(time);
        let mut slot = self.engine.now().mono_us / SLOT.as_micros() as u64 + 1;
        while !self.engine.now().reached(end) {
            let begin = self.engine.now();
            for (turn, voter) in voters.iter().enumerate() {
                let at = begin.after(SLOT * turn as u32 / voters.len() as u32);
                self.run_for(at.since(self.engine.now()));
                self.vote(*voter, slot);
                self.publish_slots(*voter, slot);
            }
            self.run_for(begin.after(SLOT).since(self.engine.now()));
            slot += 1;
        }
    }

    /// Makes a running node vote for a slot, and tracks how the vote spreads.
    pub fn vote(&mut self, node: usize, slot: u64) {
        let host = &mut self.hosts[node];
        if !host.runs() {
            return;
        }
        host.voted.push(slot);
        let surplus = host.voted.len().saturating_sub(TOWER);
        host.voted.drain(..surplus);
        let count = host.voted.len() as u32;
        let slots = host
            .voted
            .iter()
            .enumerate()
            .map(|(index, slot)| (*slot, count - index as u32));
        let vote = VoteOnWire {
            vote_account: host.key(),
            slots: slots.collect(),
            root: host.voted.first().and_then(|oldest| oldest.checked_sub(1)),
            hash: Hash::new_from_array([1; 32]),
            block_id: Hash::default(),
            timestamp: Some(self.engine.now().unix_ms as i64 / 1_000),
            switch: false,
        };
        // Its blockhash is the number of the tracked vote.
        let mut mark = [0; 32];
        mark[..8].copy_from_slice(&(self.probes.len() as u64).to_le_bytes());
        let transaction = tower_sync_transaction(&vote, Hash::new_from_array(mark), &host.keypair, &host.keypair);
        let mut ms = vec![u16::MAX; self.hosts.len()];
        ms[node] = 0;
        self.probes.push(Probe {
            at: self.engine.now(),
            ms,
        });
        self.tally.published[0] += 1;
        self.input(
            node,
            Input::PublishVote {
                transaction,
                slot: Slot::new(slot),
            },
        );
    }

    /// Makes a node publish which slots it has.
    fn publish_slots(&mut self, node: usize, slot: u64) {
        let slots: Vec<_> = (slot.saturating_sub(SLOTS_REPORTED)..=slot)
            .filter(|slot| slot % 13 != 0)
            .collect();
        let Some(part) = CompressedSlots::pack(&slots) else {
            return;
        };
        let slots = EpochSlots {
            from: self.hosts[node].key(),
            parts: vec![part],
            wallclock: 0,
        };
        let index = (slot % EPOCH_SLOTS_INDEXES) as u8;
        self.tally.published[2] += u64::from(self.hosts[node].runs());
        self.input(node, Input::Publish(Box::new(CrdsData::EpochSlots(index, slots))));
    }

    /// A vote arrived at a node.
    pub(super) fn note_arrival(&mut self, node: usize, transaction: &VersionedTransaction) {
        let mark = transaction
            .message
            .recent_blockhash()
            .as_bytes()
            .first_chunk()
            .expect("32 bytes");
        let Some(probe) = self.probes.get_mut(u64::from_le_bytes(*mark) as usize) else {
            return;
        };
        if let Some(ms) = probe.ms.get_mut(node).filter(|ms| **ms == u16::MAX) {
            *ms = self
                .engine
                .now()
                .since(probe.at)
                .as_millis()
                .min(u128::from(u16::MAX - 1)) as u16;
        }
    }
}
