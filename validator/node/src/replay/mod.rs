//! Replay: turns entry batches into frozen banks, with one job at a time for each slot. It owns the forks, so our own
//! blocks and dumps go through it too.

pub(crate) mod bank_forks;
pub(crate) mod duplicate_proofs;
pub(crate) mod ledger_replay;
pub(crate) mod progress;
#[cfg(test)]
mod tests;

use crate::{
    job::{
        Job,
        replay::{BlockStats, Replayed, Start, meta_of},
    },
    outbox::Outbox,
    ports::Event,
    storage::Ids,
};
use bank_forks::{BankForks, Block};
use bytes::Bytes;
use progress::{Arrival, Contents, Frozen, NewBlock, Replaying, Stage};
use std::{sync::Arc, time::Duration};
use sundog_ledger::{FrozenBlock, Ledger, SlotMeta};
use sundog_turbine::Turbine;
use sundog_types::{Hash, Now, Slot, schedule::Leaders, vote::is_simple_vote};

/// What replay reads.
pub(crate) struct ReplayView<'a> {
    pub(crate) now: Now,
    /// A clock for timing jobs, which stands still while the node is stalled.
    pub(crate) running_time: Duration,
    /// The root of this node's consensus, which events report.
    pub(crate) root: Slot,
    pub(crate) leaders: &'a Leaders,
    pub(crate) turbine: &'a Turbine,
    pub(crate) ledger: &'a Ledger,
}

pub(crate) enum Input {
    /// The next entry batch of another leader's block.
    Batch {
        slot: Slot,
        parent: Slot,
        bytes: Bytes,
        is_first: bool,
        is_last: bool,
    },
    /// A block has all its shreds.
    Arrived(Slot, Arrival),
    Replayed(Box<Replayed>),
    /// Add a valid block to the forks.
    Insert(Box<NewBlock>),
    /// Mark a slot dead.
    Invalid {
        slot: Slot,
        why: String,
    },
    /// Start on the blocks that waited for this one.
    ResumeChildren(Slot),
    /// Read back the deferred blocks whose parent is frozen.
    ResumeDeferred,
    /// Drop a block from memory until its parent is frozen.
    Defer {
        slot: Slot,
        parent: Slot,
    },
    /// Forget a block that is not frozen, because it will arrive again.
    Clear(Slot),
    /// Remove a block, frozen or not, from the forks and the ledger.
    Dump(Slot),
    /// The last FEC set of our frozen block has this Merkle root.
    BlockId {
        slot: Slot,
        id: Hash,
    },
    /// Prune the forks to this root.
    Root(Slot),
}

pub(crate) enum Effect {
    /// Let consensus check this block, then respond with [`Input::Insert`] or [`Input::Invalid`].
    Verify(Box<NewBlock>),
    /// A block has joined the forks.
    Inserted {
        frozen: Frozen,
        stored: Arc<FrozenBlock>,
        stats: BlockStats,
        ended: Now,
    },
    /// A segment of this block that contains non-vote transactions took this long to replay.
    Timed(Slot, Duration),
    Dead(Slot),
    Dumped {
        slot: Slot,
        was_frozen: bool,
    },
}

type Out = Outbox<Effect>;

pub(crate) struct Replayer {
    forks: BankForks,
}

impl Replayer {
    pub(crate) fn new(root: Frozen) -> Self {
        Self {
            forks: BankForks::new(root),
        }
    }

    pub(crate) const fn forks(&self) -> &BankForks {
        &self.forks
    }

    pub(crate) fn handle(&mut self, input: Input, view: &ReplayView<'_>, ids: &mut Ids, out: &mut Out) {
        match input {
            Input::Batch {
                slot,
                parent,
                bytes,
                is_first,
                is_last,
            } => {
                if slot <= self.forks.root() {
                    return;
                }
                match self.forks.block(slot) {
                    Some(Block::Frozen(_) | Block::Deferred(_) | Block::Dead) => return,
                    Some(Block::Replaying(_)) if !is_first => {}
                    // A first batch restarts the block: Turbine has assembled it again, perhaps as a duplicate.
                    Some(Block::Replaying(_)) | None => {
                        let block = Replaying {
                            attempt: ids.take(),
                            parent,
                            first_seen: view.now,
                            ..Default::default()
                        };
                        self.forks.set(slot, Block::Replaying(Box::new(block)));
                    }
                }

                self.forks.update(slot, |block| {
                    block.batches.push(bytes);
                    block.has_last_batch |= is_last;
                });
                self.start_job(slot, view, out);
                self.forks.limit_waiting_bytes();
            }
            Input::Arrived(slot, arrival) => {
                self.forks.update(slot, |block| block.arrival = Some(arrival));
                self.try_finish(slot, view, out);
            }
            Input::Replayed(replayed) => self.job_done(*replayed, view, out),
            Input::Insert(block) => self.insert(*block, view, out),
            Input::Invalid { slot, why } => self.mark_dead(slot, why, view, out),
            Input::ResumeChildren(parent) => {
                let is_child = |block: &Block| matches!(block, Block::Replaying(block) if block.parent == parent);
                let children: Vec<Slot> = self
                    .forks
                    .above(parent)
                    .filter(|(_, block)| is_child(block))
                    .map(|(slot, _)| slot)
                    .collect();
                for child in children {
                    self.start_job(child, view, out);
                }
                self.resume_deferred(view, out);
            }
            Input::ResumeDeferred => self.resume_deferred(view, out),
            Input::Defer { slot, parent } => self.forks.set(slot, Block::Deferred(parent)),
            Input::Clear(slot) => {
                if self.forks.get(slot).is_none() {
                    self.forks.remove(slot);
                }
            }
            Input::Dump(slot) => self.dump(slot, out),
            Input::BlockId { slot, id } => self.forks.set_block_id(slot, id),
            Input::Root(slot) => self.forks.set_root(slot),
        }
    }

    pub(crate) fn check_invariants(&self) {
        self.forks.check_invariants();
    }

    /// Replays the waiting batches of a block, if its parent is frozen and no job has its bank.
    fn start_job(&mut self, slot: Slot, view: &ReplayView<'_>, out: &mut Out) {
        let Some(Block::Replaying(block)) = self.forks.block(slot) else {
            return;
        };
        let parent = self.forks.get(block.parent).map(|parent| Arc::clone(&parent.bank));
        let first_start = match (parent, view.leaders.leader(slot)) {
            (Some(parent), Some(leader)) => Some(Start::Child { parent, leader }),
            _ => None,
        };
        let job = self
            .forks
            .update(slot, |block| block.next_job(slot, first_start, view.running_time));
        let Some(job) = job.flatten() else { return };

        if let Start::Child { parent, .. } = &job.start {
            let contents = Contents::after(self.forks.get(parent.slot()).expect("the job starts from it"));
            self.forks.update(slot, |block| block.contents = contents);
            out.event(Event::BankCreated {
                slot,
                parent: parent.slot(),
                root: view.root,
            });
        }
        out.run(Job::Replay(Box::new(job)));
    }

    fn job_done(&mut self, replayed: Replayed, view: &ReplayView<'_>, out: &mut Out) {
        let Replayed {
            slot,
            attempt,
            outcome,
            committed,
            entries,
            frozen,
        } = replayed;
        let started = match self.forks.block(slot) {
            Some(Block::Replaying(block)) if block.attempt == attempt => block.job_started,
            // The slot was restarted or removed while the job ran.
            _ => return,
        };
        if committed.iter().any(|each| !is_simple_vote(&each.transaction)) {
            out.push(Effect::Timed(slot, view.running_time.saturating_sub(started)));
        }

        let (bank, chain) = match outcome {
            Ok(progress) => progress,
            Err(why) => return self.mark_dead(slot, why, view, out),
        };
        self.forks.update(slot, |block| {
            block.stage = if frozen {
                Stage::Executed(bank)
            } else {
                Stage::AwaitingBatches(bank, chain)
            };
            block.contents.transactions.extend(committed);
            block.contents.entries.extend(entries);
        });

        if frozen {
            self.try_finish(slot, view, out);
        } else {
            self.start_job(slot, view, out);
        }
    }

    /// Checks the shreds of a block that is both executed and complete, and passes it to consensus.
    fn try_finish(&mut self, slot: Slot, view: &ReplayView<'_>, out: &mut Out) {
        let Some(block) = self.forks.update(slot, |block| block.take_block(view.now)).flatten() else {
            return;
        };
        let Frozen { bank, block_id, .. } = &block.frozen;

        // A parent that came without shreds has no id, and passes, as in Agave (protocol/turbine.md#chaining).
        let chains_to_parent = match (self.forks.block_id(bank.parent_slot()), view.turbine.parent_id(slot)) {
            (Some(parent_id), Some(chained_id)) => parent_id == chained_id,
            _ => true,
        };
        if block_id.is_none() {
            // The last 32 data shreds must be one set (protocol/turbine.md#chaining).
            self.mark_dead(slot, "the last FEC set is incomplete".to_owned(), view, out);
        } else if !chains_to_parent && bank.validates_chained_block_id() {
            self.mark_dead(slot, "it does not chain to its parent's block id".to_owned(), view, out);
        } else {
            out.push(Effect::Verify(Box::new(block)));
        }
    }

    fn insert(&mut self, block: NewBlock, view: &ReplayView<'_>, out: &mut Out) {
        let NewBlock {
            frozen,
            mut contents,
            stats,
            ended,
        } = block;
        contents.transactions.shrink_to_fit();
        let Frozen { bank, transactions, .. } = frozen.clone();
        let slot = bank.slot();
        let parent = bank.parent_slot();
        if let Some(id) = frozen.block_id {
            bank.set_block_id(id);
        }

        if !self.forks.insert(frozen.clone()) {
            if slot > self.forks.root() && !frozen.mine {
                // The forks are full, so it is replayed again after the root has moved.
                self.forks.set(slot, Block::Deferred(parent));
            }
            return;
        }

        // A last index in the meta means that every shred is stored. The last shreds of our block may not exist yet, so
        // its meta gets no shred count.
        let stored_stats = if frozen.mine { BlockStats::default() } else { stats };
        let meta = meta_of(&bank, stored_stats);
        out.write(|batch| sundog_ledger::put_meta(batch, slot, &meta));
        let stored = sundog_ledger::Block {
            slot,
            meta,
            transactions: contents.transactions,
        };
        let stored = Arc::new(FrozenBlock::new(stored, bank.details(contents.entries)));

        out.event(Event::BlockComplete {
            slot,
            parent,
            stats,
            transactions,
            bank_hash: bank.hash(),
            root: view.root,
            block: Arc::clone(&stored),
        });
        out.gossip(sundog_gossip::Input::Completed(vec![slot]));
        out.push(Effect::Inserted {
            frozen,
            stored,
            stats,
            ended,
        });
        out.is_view_stale = true;
    }

    /// Turbine assembles a deferred block again, from the ledger's shreds.
    fn resume_deferred(&mut self, view: &ReplayView<'_>, out: &mut Out) {
        for slot in self.forks.resumable() {
            self.forks.remove(slot);
            let shreds = view
                .ledger
                .data_shreds(slot)
                .inspect_err(|error| tracing::error!(%error, "a block is lost"));
            out.turbine(sundog_turbine::Input::Forget(slot));
            out.turbine(sundog_turbine::Input::Stored {
                shreds: shreds.unwrap_or_default(),
            });
        }
    }

    fn mark_dead(&mut self, slot: Slot, why: String, view: &ReplayView<'_>, out: &mut Out) {
        if self.forks.get(slot).is_some() {
            return;
        }

        let is_newly_dead = !self.forks.is_dead(slot);
        out.counters().dead += u64::from(is_newly_dead);
        self.forks.set(slot, Block::Dead);
        out.event(Event::Dead { slot, why });

        let meta = view.ledger.slot_meta(slot).ok().flatten().unwrap_or_default();
        out.write(|batch| sundog_ledger::put_meta(batch, slot, &SlotMeta { dead: true, ..meta }));
        out.push(Effect::Dead(slot));
    }

    fn dump(&mut self, slot: Slot, out: &mut Out) {
        assert!(slot != self.forks.root(), "the root is never dumped");
        let was_frozen = self.forks.get(slot).is_some();
        if let Some(Block::Frozen(frozen)) = self.forks.remove(slot) {
            out.counters().lost += 1;
            out.event(Event::Lost {
                slot,
                hash: frozen.bank.hash(),
            });
        }
        out.push(Effect::Dumped { slot, was_frozen });
    }
}
