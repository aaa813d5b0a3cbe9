//! The routes of the effects of consensus, block production, replay and the roots.

use super::{Node, Queued};
use crate::{
    checks::Checks,
    consensus::{
        self as protocol,
        alpenglow::input::Input as Alpenglow,
        chain_view::ChainView,
        ports::{self as consensus, Dump, Input as Consensus},
        tower::{dump, input::Input as Tower},
    },
    job::replay::BlockStats,
    outbox::{Outbox, Routed},
    ports::Effect,
    producer::ports::{self as producer, Input as Produce},
    replay::{
        self, Input as Replay, ReplayView,
        duplicate_proofs::{DuplicateProofs, Proven},
    },
    roots::{self, Input as Roots, RootsView},
    slot_clock::late_leaders::TimedBlock,
    storage::WritePurpose,
    sync::{self, SyncPosition},
};
use std::{sync::Arc, time::Duration};
use sundog_runtime::Bank;
use sundog_turbine::EpochInfo;
use sundog_types::{Slot, store::Batch};

/// The lowest slot that we announce in gossip rises in steps of this size, so that it does not change with every root.
const LOWEST_SLOT_STEP: u64 = 64;

impl Node {
    /// Carries out the effects of a part, depth first.
    pub(super) fn route<E>(&mut self, out: Outbox<E>, route_part: fn(&mut Self, E)) {
        self.publisher.is_stale |= out.is_view_stale;
        if let Some(counted) = &out.counted {
            self.counters = std::mem::take(&mut self.counters).with(counted);
        }

        for effect in out.effects {
            match effect {
                Routed::External(effect) => self.out.push(effect),
                Routed::Gossip(input) => self.gossip(input),
                Routed::Turbine(input) => self.turbine(input),
                Routed::GulfStream(input) => self.gulfstream(input),
                Routed::Part(effect) => route_part(self, effect),
            }
        }
    }

    /// Calls consensus, and carries out its effects.
    pub(crate) fn with_consensus<T>(
        &mut self,
        call: impl FnOnce(&mut protocol::Consensus, &ChainView<'_>, &mut consensus::Out) -> T,
    ) -> T {
        let mut out = Outbox::new();
        let result = call(&mut self.consensus, chain_view!(self), &mut out);
        self.route(out, Self::route_consensus);
        result
    }

    pub(crate) fn consensus(&mut self, input: Consensus<'_>) {
        self.with_consensus(|consensus, chain, out| consensus.handle(input, chain, out));
    }

    /// Gives Tower BFT an input, if the chain uses it.
    pub(crate) fn tower(&mut self, input: Tower<'_>) {
        self.with_consensus(|consensus, chain, out| {
            if let protocol::Consensus::Tower(tower) = consensus {
                tower.handle(input, chain, out);
            }
        });
    }

    /// Gives Alpenglow an input, if the chain uses it.
    pub(super) fn alpenglow(&mut self, input: Alpenglow<'_>) {
        self.with_consensus(|consensus, chain, out| {
            if let protocol::Consensus::Alpenglow(alpenglow) = consensus {
                alpenglow.handle(input, chain, out);
            }
        });
    }

    pub(super) fn dump(&mut self, order: Dump) {
        let dumped = self.with_consensus(|_, chain, out| dump::dump(order, chain, out));
        self.tower(Tower::Dumped(dumped));
        self.prune_ledger_replay();
    }

    fn route_consensus(&mut self, effect: consensus::Effect) {
        use consensus::Effect as E;
        match effect {
            E::Save { id, bytes } => self.storage.unsaved_votes = Some((id, bytes)),
            E::Verify(job) => self.verify(job),
            E::Confirmed(slot) => self.update_roots(Roots::Confirmed(slot)),
            E::Rooted(slot) => self.update_roots(Roots::Rooted(slot)),
            E::Finalized(slot) => self.update_roots(Roots::Finalized(slot)),
            E::RestartClock => self.clock.restart(self.now),
            E::ExtendSchedule(bank) => self.route_roots(roots::Effect::Rooted(bank)),
            E::Produce(input) => self.produce(input),
            E::Replay(input) => self.replay(input),
            E::Rejected(slot) => self.blame_sync_peer(slot),
            E::Dump(order) => self.queue.push_back(Queued::Dump(order)),
            E::DumpNow(order) => self.dump(order),
        }
    }

    pub(crate) fn produce(&mut self, input: Produce) {
        let out = Outbox::of(|out| {
            self.producer
                .handle(input, producer_view!(self), &mut self.gulfstream, out)
        });
        self.route(out, Self::route_producer);
    }

    fn route_producer(&mut self, effect: producer::Effect) {
        use producer::Effect as E;
        match effect {
            E::MarkLed(slot) => {
                let mut batch = Batch::default();
                sundog_ledger::put_led(&mut batch, slot);
                self.storage
                    .write_durably(batch, WritePurpose::Led(slot), &mut self.out);
            }
            E::NeedsFooter => {
                if let Some(bank) = self.producer.block().and_then(|block| block.bank.as_ref())
                    && let Some(footer) = self.consensus.footer(bank, self.now)
                {
                    self.produce(Produce::Seal(footer));
                }
            }
            E::Completed(block) => self.replay(Replay::Insert(block)),
            E::BlockId { slot, id } => self.replay(Replay::BlockId { slot, id }),
            E::Abandoned { slot, why } => self.replay(Replay::Invalid { slot, why }),
            E::Orphaned(slot) => self.replay(Replay::Clear(slot)),
        }
    }

    pub(crate) fn replay(&mut self, input: Replay) {
        let view = ReplayView {
            now: self.now,
            running_time: self.running_time,
            root: self.roots.local,
            leaders: &self.schedules.leaders,
            turbine: &self.turbine,
            ledger: &self.storage.ledger,
        };
        let out = Outbox::of(|out| self.replayer.handle(input, &view, &mut self.storage.ids, out));
        self.route(out, Self::route_replay);
    }

    fn time_block(&mut self, bank: &Bank, stats: BlockStats) {
        let stakes = &bank.current_epoch_stakes();
        let block = TimedBlock {
            slot: bank.slot(),
            parent: bank.parent_slot(),
            leader: bank.leader(),
            took: Duration::from_millis(stats.ms),
            was_repaired: stats.repaired > 0,
            running_time: self.running_time,
            stakes,
        };
        self.clock.note_block(&block, clock_view!(self));
    }

    fn route_replay(&mut self, effect: replay::Effect) {
        use replay::Effect as E;
        match effect {
            E::Verify(block) => match self.consensus.verify(&block.frozen.bank, chain_view!(self)) {
                Ok(()) => self.replay(Replay::Insert(block)),
                Err(why) => self.replay(Replay::Invalid {
                    slot: block.frozen.bank.slot(),
                    why,
                }),
            },
            E::Inserted {
                frozen,
                stored,
                stats,
                ended,
            } => {
                let slot = stored.slot;
                let replay_ms = if frozen.mine { None } else { Some(stats.ms) };
                self.publisher
                    .count_block(self.now, &stored, replay_ms, &mut self.counters);
                self.roots.add_block(self.now, &frozen, &stored.transactions, ended);
                self.producer.block_inserted(self.now, &frozen, &stored.transactions);
                self.time_block(&frozen.bank, stats);
                self.note_quorum();
                self.storage.unwritten_blocks.push(stored);

                let parent_epoch = frozen.bank.epoch_schedule().get_epoch(frozen.bank.parent_slot().get());
                if parent_epoch != frozen.bank.epoch().get() {
                    self.stop_at_unimplemented_gate();
                }

                self.consensus(Consensus::Frozen(&frozen));
                self.advance_ledger_replay(slot);
                self.replay(Replay::ResumeChildren(slot));

                let out = Outbox::of(|out| self.sync.block_frozen(slot, self.replayer.forks(), out));
                self.route(out, Self::route_catch_up);
            }
            E::Timed(slot, took) => self.producer.batcher.scheduler.replayed(self.now, slot, took),
            E::Dead(slot) => {
                self.consensus(Consensus::Dead(slot));
                self.advance_ledger_replay(slot);
                self.blame_sync_peer(slot);
                self.stop_at_unimplemented_gate();
            }
            E::Dumped { slot, was_frozen } => {
                let length = self.turbine.length(slot).unwrap_or_default();
                self.storage.dump(slot, length, &mut self.out);
                if was_frozen {
                    self.produce(Produce::LeaveToReplay(slot));
                }
            }
        }
    }

    /// Ends the node if its cluster activates a gate that it lacks. It could only diverge from then on.
    fn stop_at_unimplemented_gate(&mut self) {
        // The root is asked, because the cluster may abandon any later block.
        let root = self.bank_forks().root_bank();
        let Some(gate) = root.unimplemented_gate() else {
            return;
        };
        let why = format!(
            "the cluster activates the feature gate {gate}, which is not supported; use Agave for this cluster"
        );
        self.out.push(Effect::Stop { why });
    }

    fn advance_ledger_replay(&mut self, slot: Slot) {
        if self.ledger_replay.block_done(self.now, slot, self.replayer.forks()) {
            self.tower(Tower::LedgerReplayed);
        }
    }

    fn prune_ledger_replay(&mut self) {
        if self.ledger_replay.prune(self.replayer.forks()) {
            self.tower(Tower::LedgerReplayed);
        }
    }

    /// Runs `step` on the duplicate proofs, and tells consensus of each slot that it proves duplicate.
    pub(super) fn update_duplicate_proofs(
        &mut self,
        step: impl FnOnce(&mut DuplicateProofs, &mut Checks, &mut Outbox<Proven>),
    ) {
        let out = Outbox::of(|out| step(&mut self.duplicate_proofs, &mut self.checks, out));
        self.route(out, |node, Proven(slot)| node.tower(Tower::Duplicate(slot)));
    }

    pub(super) fn update_roots(&mut self, input: Roots) {
        let view = RootsView {
            now: self.now,
            forks: self.replayer.forks(),
            leaders: &self.schedules.leaders,
        };
        let out = Outbox::of(|out| self.roots.handle(input, &view, &mut self.gulfstream.stages, out));
        self.route(out, Self::route_roots);
    }

    fn route_roots(&mut self, effect: roots::Effect) {
        match effect {
            roots::Effect::Rooted(bank) => {
                if self.schedules.fixes_new_schedule(&bank) {
                    self.add_epochs(&bank);
                }
            }
            roots::Effect::Write { slot, batch } => self.storage.write_root(slot, batch, &mut self.out),
            roots::Effect::Moved(root) => self.set_root(root),
        }
    }

    /// Prunes every part to a new root.
    fn set_root(&mut self, root: Slot) {
        // The chain starts above the old root, so it must be read before the forks are pruned.
        let rooted = self.bank_forks().chain_to(root);
        self.replay(Replay::Root(root));
        self.duplicate_proofs.set_root(root);
        self.sync.fetched.keep_from(&root);
        self.consensus(Consensus::RootMoved);

        let bank = Arc::clone(self.bank_forks().root_bank());
        bank.squash();
        self.storage.purge(&rooted, &mut self.out);

        self.prune_ledger_replay();
        self.produce(Produce::Pruned);
        self.replay(Replay::ResumeDeferred);

        self.add_epochs(&bank);
        self.turbine(sundog_turbine::Input::Root(root));
        self.announce_root();
        self.report_sync_position();

        self.update_roots(Roots::Advance);
    }

    /// Tells all parts about the epochs that a rooted bank fixes.
    pub(super) fn add_epochs(&mut self, bank: &Bank) {
        for info in self.schedules.update_gates(bank) {
            self.announce_epoch(info);
        }
        while let Some(info) = self.schedules.add_next(bank) {
            self.consensus(Consensus::Epoch(bank, info.epoch));
            self.announce_epoch(info);
            self.tower(Tower::ScheduleExtended);
        }

        let stakes = bank.current_epoch_stakes();
        if self.schedules.announce_stakes(&stakes) {
            self.gossip(sundog_gossip::Input::Stakes(Arc::new(stakes.by_node())));
        }
    }

    fn announce_epoch(&mut self, info: EpochInfo) {
        self.sync(sundog_turbine::sync::Input::Epoch(info.clone()));
        self.turbine(sundog_turbine::Input::Epoch(info));
    }

    /// Tells gossip which slots this node has, and which it wants to hear about.
    pub(super) fn announce_root(&mut self) {
        let slot = self.bank_forks().root();
        let schedule = self.bank_forks().root_bank().epoch_schedule();
        let epoch_slots = schedule.get_slots_in_epoch(schedule.get_epoch(slot.get()));
        // The reserve depends on what peers announce, and the tip may be several short epochs above the root.
        let window = epoch_slots.max(sundog_gossip::peer_slots::SPAN);
        self.gossip(sundog_gossip::Input::Root { slot, window });

        let retained = Slot::new(self.storage.retention.from().get().next_multiple_of(LOWEST_SLOT_STEP));
        self.gossip(sundog_gossip::Input::Lowest(self.sync.lowest.max(retained)));

        self.announce_slot_time(slot);
    }

    /// Tells Gulf Stream who leads from the clock's slot on.
    pub(super) fn announce_leaders(&mut self, clock: Slot) {
        self.announce_slot_time(clock);

        let leaders = self.schedules.upcoming(clock).collect();
        self.gulfstream(sundog_gulfstream::Input::Leaders(Arc::new(leaders)));
        let block_height = self.bank_forks().root_bank().block_height();
        self.gulfstream(sundog_gulfstream::Input::Tip {
            slot: clock,
            block_height,
        });
    }

    /// Tells Gulf Stream and Turbine if a feature gate has shortened the slots by `slot`. No gate lengthens them.
    fn announce_slot_time(&mut self, slot: Slot) {
        let slot_time = self.bank_forks().root_bank().slot_time(slot).duration;
        if slot_time < self.gulfstream.slot_time() {
            self.gulfstream(sundog_gulfstream::Input::SlotTime(slot_time));
            self.turbine(sundog_turbine::Input::SlotTime(slot_time));
        }
    }

    pub(super) fn route_catch_up(&mut self, effect: sync::Effect) {
        match effect {
            sync::Effect::Offer { from, slot, shreds } => self.consensus(Consensus::Offered { from, slot, shreds }),
            sync::Effect::Applied => self.report_sync_position(),
        }
    }

    /// Tells bulk sync that a block is invalid, if bulk sync fetched it.
    fn blame_sync_peer(&mut self, slot: Slot) {
        if self.sync.fetched.remove(&slot).is_some() {
            self.sync(sundog_turbine::sync::Input::Dead { slot });
        }
    }

    /// Tells bulk sync how far this node trails the cluster.
    pub(crate) fn report_sync_position(&mut self) {
        if self.cluster.wait.is_some() {
            return;
        }

        let forks = self.replayer.forks();
        let position = SyncPosition {
            tip: self.tip().max(forks.root()),
            voted: self.consensus.votes().sync_target(forks, &self.schedules.leaders),
            lag: self.consensus.lag(chain_view!(self)),
            retained: self.storage.retention.from(),
        };
        if let Some(state) = self.sync.update(&position, forks, &mut self.out) {
            self.sync(sundog_turbine::sync::Input::Chain(state));
        }
    }
}
