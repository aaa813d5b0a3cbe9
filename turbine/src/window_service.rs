//! Turns verified shreds into entry batches, and recovers lost shreds from the erasure code.
//!
//! Agave's `WindowService` does this inside the blockstore. This part keeps the slots above the root in memory instead,
//! so replay never has to read a batch back. It owns those slots, the recovery queue, the arrival timelines, and the
//! shreds that the current input has yet to store.

use crate::{
    config::TurbineConfig,
    context::Context,
    gather::{
        Assembler,
        arrivals::{ARRIVALS_BYTES_MAX, Arrivals},
        block::{Block, Status},
        decoding::Decoding,
        set::Set,
        timeline::How,
    },
    metrics::Metrics,
    ports::{DeadReason, Effect},
    recover::RecoverError,
    set_id::SetId,
};
use sundog_types::{
    Hash, Now, Pubkey, Slot,
    shred::{Shred, Signed},
};

pub(crate) struct WindowService {
    pub(crate) assembler: Assembler,
    recovery: Decoding,
    arrivals: Arrivals,
    unstored: Vec<Shred<Signed>>,
    /// Whether leaders omit the empty shreds that pad an FEC set, so that we must rebuild them.
    pub(crate) restores_padding: bool,
}

impl WindowService {
    pub(crate) fn new(config: TurbineConfig) -> Self {
        Self {
            assembler: Assembler::new(config),
            recovery: Decoding::new(),
            arrivals: Arrivals::new(ARRIVALS_BYTES_MAX),
            unstored: Vec::new(),
            restores_padding: false,
        }
    }

    pub(crate) const fn root(&self) -> Slot {
        self.assembler.root
    }

    pub(crate) fn block(&self, slot: Slot) -> Option<&Block> {
        self.assembler.blocks.get(&slot)
    }

    /// Adds an inserted shred to its slot's timeline, and reports the timeline once the slot is complete.
    pub(crate) fn record_arrival(&mut self, cx: &mut Context, shred: &Shred<Signed>, source: How, leader: Pubkey) {
        match source {
            How::Repair { .. } => cx.metrics.repaired += 1,
            How::Recovered => cx.metrics.recovered += 1,
            How::Synced { .. } => cx.metrics.synced += 1,
            How::Turbine { .. } | How::Own | How::Stored => {}
        }
        self.arrivals.note(cx.now, leader, shred, source);

        let slot = shred.slot();
        let is_complete = self.block(slot).is_some_and(|block| matches!(block.status, Status::Complete(_)));
        if is_complete && let Some(timeline) = self.arrivals.complete(cx.now, slot) {
            cx.effects.push(Effect::Timeline { slot, timeline: Box::new(timeline) });
        }
    }

    /// Queues an inserted shred for the ledger, along with any that it proved to be part of the chosen block.
    pub(crate) fn store(&mut self, shred: Option<Shred<Signed>>) {
        self.unstored.extend(shred);
        self.unstored.append(&mut self.assembler.ready_to_store);
    }

    /// Stores the queued shreds ahead of the input's other effects, so that we never vote for a block that is not in
    /// the ledger.
    pub(crate) fn flush(&mut self, cx: &mut Context, first_effect: usize) {
        if !self.unstored.is_empty() {
            cx.effects.insert(first_effect, Effect::Store { shreds: std::mem::take(&mut self.unstored) });
        }
    }

    /// Queues a set for recovery if it has enough shreds, and starts as many jobs as there is room for.
    pub(crate) fn try_recover(&mut self, cx: &mut Context, id: SetId) {
        if self.assembler.fec_set(id).is_some_and(|set| set.is_recoverable(self.restores_padding)) {
            self.recovery.want(id);
        }

        // A set may have been completed or evicted while it was queued.
        while let Some(id) = self.recovery.next() {
            if let Some(shreds) = self.assembler.fec_set(id).and_then(|set| set.recoverable(self.restores_padding)) {
                cx.effects.push(Effect::Recover(self.recovery.start(id, shreds)));
            }
        }
    }

    /// Ends a recovery job. Returns its set and the shreds to insert, or `None` if the job is unknown.
    pub(crate) fn finish_recovery(
        &mut self,
        cx: &mut Context,
        job: u64,
        outcome: Result<Vec<Shred<Signed>>, RecoverError>,
        are_valid: impl FnOnce(&mut Context, &[Shred<Signed>]) -> bool,
    ) -> Option<(SetId, Vec<Shred<Signed>>)> {
        let (id, merkle_root) = self.recovery.finish(job)?;
        let is_waiting = |set: &Set| set.root() == merkle_root && set.is_recoverable(self.restores_padding);

        match outcome {
            _ if !self.assembler.fec_set(id).is_some_and(is_waiting) => cx.metrics.decoded_too_late += 1,
            Ok(shreds) if are_valid(cx, &shreds) => {
                cx.metrics.sets_recovered += 1;
                return Some((id, shreds));
            }

            // The leader signed a shred that no node accepts.
            Ok(_) => {
                cx.metrics.sets_corrupt += 1;
                self.assembler.kill(id.slot, DeadReason::CorruptSet, &mut cx.effects);
            }

            // Bad coding shreds must not kill the slot: a node with every data shred would never notice them, and all
            // nodes have to reach the same verdict. Repair fetches the data instead.
            Err(_) => {
                cx.metrics.sets_corrupt += 1;
                if let Some(block) = self.assembler.blocks.get_mut(&id.slot) {
                    block.distrust_code(id.index);
                }
            }
        }
        Some((id, Vec::new()))
    }

    /// Discards a slot, so that repair fetches it again.
    pub(crate) fn purge_slot(&mut self, now: Now, slot: Slot) {
        self.arrivals.forget(slot);
        self.assembler.renew(now, slot);
    }

    /// Restricts a duplicate slot to the block that the cluster chose, or excludes the one that lost.
    pub(crate) fn choose_block(&mut self, slot: Slot, block_id: Option<Hash>, lost: Option<Hash>) {
        self.arrivals.forget(slot);
        self.assembler.choose(slot, block_id, lost);
    }

    pub(crate) fn set_root(&mut self, cx: &mut Context, root: Slot) {
        for timeline in self.arrivals.set_root(root) {
            cx.effects.push(Effect::Timeline { slot: timeline.slot, timeline: Box::new(timeline) });
        }
        self.recovery.set_root(root);
        self.assembler.set_root(root);
    }

    pub(crate) fn add_metrics(&self, metrics: Metrics) -> Metrics {
        Metrics { sets_decoding: self.recovery.under_way() as u64, ..metrics }.with(&self.assembler.metrics())
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.assembler.held_bytes() + self.recovery.held_bytes() + self.arrivals.held_bytes()
    }

    pub(crate) fn check_invariants(&self) {
        self.assembler.check_invariants();
        self.recovery.check_invariants();
        assert!(self.unstored.is_empty(), "turbine: accepted shreds must be stored by the input that brought them");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spread::tests::cluster;

    /// Recovers a set from its coding shreds. Returns the number of shreds to insert, and whether the slot died.
    fn recover(decodes: bool, are_valid: bool) -> (usize, bool) {
        let (mut cx, _, set) = cluster(2);
        let mut window = WindowService::new(TurbineConfig::new(7));
        for shred in &set.code {
            window.assembler.insert(cx.now, shred, How::Stored, &mut cx.effects).unwrap();
            window.try_recover(&mut cx, SetId::of(shred.view()));
        }

        let Some(Effect::Recover(job)) = cx.effects.pop() else { panic!("no recovery started") };
        let outcome = if decodes { Ok(set.data) } else { Err(RecoverError::Config) };
        let (_, shreds) = window.finish_recovery(&mut cx, job.id, outcome, |_, _| are_valid).unwrap();
        window.check_invariants();
        (shreds.len(), matches!(cx.effects[..], [Effect::Dead { .. }]))
    }

    #[test]
    fn invalid_recovered_shreds_kill_a_slot_but_a_bad_erasure_code_does_not() {
        assert_eq!(recover(true, true), (32, false));
        assert_eq!(recover(true, false), (0, true));
        assert_eq!(recover(false, true), (0, false));
    }
}
