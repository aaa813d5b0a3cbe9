//! Commitment: the confirmed, rooted and finalized slots. A block that is both rooted here and finalized by the cluster
//! becomes the root of the forks, and from time to time the bank on disk.
//!
//! There are three roots, each at or below the previous one:
//! - the root of this node's consensus, [`Roots::local`];
//! - the root of the forks, which *moves* there once the cluster has finalized it and a [`Job::Root`] has run;
//! - the bank on disk, which skips most of those moves. The slots in between are [`Roots::unwritten`].

pub(crate) mod schedules;

use crate::{
    job::Job,
    outbox::Outbox,
    ports::Event,
    replay::{bank_forks::BankForks, progress::Frozen},
};
use std::{collections::BTreeMap, sync::Arc};
use sundog_runtime::Bank;
use sundog_types::{
    Now, Signature, Slot,
    executed::ExecutedTransaction,
    schedule::Leaders,
    stages::{Histogram, Stage, Stages},
    store::Batch,
    vote::is_simple_vote,
};

/// The bank is written once this many slots are rooted. Each write holds the sysvars and vote accounts, some 45 KB, so
/// writing every root would be two thirds of what an idle node writes. In return, a restart replays more blocks.
pub(crate) const WRITE_EVERY: usize = 16;
/// A busy chain writes its root after this many transactions. Votes queue behind the write, and all nodes make it at the
/// same moment, so sixteen full blocks at once would stall confirmations for about a slot.
pub(crate) const WRITE_AFTER_TRANSACTIONS: u64 = 1_024;

/// What the roots read.
pub(crate) struct RootsView<'a> {
    pub(crate) now: Now,
    pub(crate) forks: &'a BankForks,
    pub(crate) leaders: &'a Leaders,
}

pub(crate) enum Input {
    /// A supermajority voted for exactly this block.
    Confirmed(Slot),
    /// This node will never leave this block.
    Rooted(Slot),
    /// A supermajority has rooted this slot.
    Finalized(Slot),
    /// The result of [`Job::Root`].
    Computed { bank: Arc<Bank>, batch: Option<Batch> },
    /// The batch of [`Effect::Write`] is durable.
    Written(Slot),
    /// Move the root again if it can go further.
    Advance,
}

pub(crate) enum Effect {
    /// This node's consensus has rooted this bank, so the leader schedules that it fixes are final.
    Rooted(Arc<Bank>),
    /// Store the bank of a new root durably.
    Write { slot: Slot, batch: Batch },
    /// Prune the forks to this root, then respond with [`Input::Advance`].
    Moved(Slot),
}

type Out = Outbox<Effect>;

/// What is still needed of a frozen block when it is confirmed.
struct Unconfirmed {
    ended: Now,
    /// Gulf Stream resends these until then, because the fork may be abandoned.
    signatures: Vec<Signature>,
    /// `None` for another leader's block.
    produced: Option<Produced>,
}

/// What is needed to time the confirmation of our block's transactions.
struct Produced {
    frozen_at: Now,
    non_votes: u32,
}

#[derive(Default)]
pub(crate) struct Roots {
    /// The root of this node's consensus. The root of the forks trails it.
    pub(crate) local: Slot,
    finalized: Slot,
    pub(crate) confirmed: Slot,
    /// The slot whose bank is becoming the root of the forks.
    pub(crate) moving: Option<Slot>,
    /// The slots rooted since the bank on disk, ascending.
    pub(crate) unwritten: Arc<Vec<Slot>>,
    /// The transactions that were rooted since the last write began.
    unwritten_transactions: u64,
    /// One entry for each slot above the root that was frozen, so the capacity of the forks bounds it.
    blocks: BTreeMap<Slot, Unconfirmed>,
    pub(crate) confirmation_times: Histogram,
}

impl Roots {
    pub(crate) fn new(root: Slot) -> Self {
        Self {
            local: root,
            finalized: root,
            confirmed: root,
            ..Self::default()
        }
    }

    pub(crate) fn add_block(&mut self, now: Now, block: &Frozen, executed: &[ExecutedTransaction], ended: Now) {
        let signatures = executed.iter().map(ExecutedTransaction::signature).collect();
        let produced = if block.mine {
            let non_votes = executed
                .iter()
                .filter(|executed| !is_simple_vote(&executed.transaction))
                .count() as u32;
            Some(Produced {
                frozen_at: now,
                non_votes,
            })
        } else {
            None
        };
        let unconfirmed = Unconfirmed {
            ended,
            signatures,
            produced,
        };
        self.blocks.insert(block.bank.slot(), unconfirmed);
    }

    /// When the last shred of a frozen block arrived, or we recorded its last entry.
    pub(crate) fn ended(&self, slot: Slot) -> Option<Now> {
        self.blocks.get(&slot).map(|block| block.ended)
    }

    pub(crate) fn handle(&mut self, input: Input, view: &RootsView<'_>, stages: &mut Stages, out: &mut Out) {
        match input {
            Input::Confirmed(slot) if slot > self.confirmed => {
                self.confirmed = slot;
                out.event(Event::Confirmed { slot });
                if let Some(ended) = self.ended(slot) {
                    let after = view.now.since(ended);
                    self.confirmation_times.note(after, 1);
                    out.gulfstream(sundog_gulfstream::Input::Confirmed { after });
                }
                self.report_landed(slot, view, stages, out);
            }
            Input::Rooted(slot) if slot > self.local => {
                self.local = slot;
                out.event(Event::Rooted { slot });
                if let Some(frozen) = view.forks.get(slot) {
                    out.push(Effect::Rooted(Arc::clone(&frozen.bank)));
                }
                self.advance(view.forks, out);
            }
            Input::Finalized(slot) if slot > self.finalized => {
                self.finalized = slot;
                out.event(Event::Finalized { slot });
                self.advance(view.forks, out);
            }
            // Commitment never moves backward.
            Input::Confirmed(_) | Input::Rooted(_) | Input::Finalized(_) => {}
            Input::Computed { bank, batch } => {
                let slot = bank.slot();
                let chain = [&self.unwritten[..], &view.forks.chain_to(slot)[..]].concat();
                if let Some(mut batch) = batch {
                    sundog_ledger::set_root(&mut batch, slot, &chain);
                    out.push(Effect::Write { slot, batch });
                } else {
                    self.unwritten = Arc::new(chain);
                    self.finish_move(slot, view, stages, out);
                }
            }
            Input::Written(slot) => {
                let bank = &view.forks.get(slot).expect("it is about to be the root").bank;
                bank.squash();
                bank.written();
                self.unwritten = Arc::default();
                self.finish_move(slot, view, stages, out);
            }
            Input::Advance => self.advance(view.forks, out),
        }
    }

    /// The write that brings the bank on disk up to the root, at shutdown. There is none while another root is moving:
    /// its write may be in flight, and an older root must not follow it.
    pub(crate) fn last_write(&self, forks: &BankForks) -> Option<Batch> {
        if self.moving.is_some() {
            return None;
        }
        let slot = *self.unwritten.last()?;
        let mut batch = forks.get(slot)?.bank.root_batch();
        sundog_ledger::set_root(&mut batch, slot, &self.unwritten);
        Some(batch)
    }

    pub(crate) fn check_invariants(&self, forks: &BankForks) {
        let root = forks.root();
        assert!(
            root <= self.local.min(self.finalized),
            "the root {root} is not both rooted here and finalized"
        );
        assert!(
            self.unwritten.last().is_none_or(|last| *last == root),
            "the unwritten roots do not end at {root}"
        );
        assert!(
            self.moving.is_none_or(|next| next > root),
            "the root {root} is moving backward"
        );
    }

    /// Starts to move the root to the highest block that is both rooted here and finalized. The bank on disk can then
    /// never be on an abandoned fork, and `finalized` reads come from exactly that bank.
    fn advance(&mut self, forks: &BankForks, out: &mut Out) {
        let Some(target) = forks.ancestor_not_above(self.local, self.local.min(self.finalized)) else {
            return;
        };
        let new_roots = forks.chain_to(target).len();
        if self.moving.is_some() || new_roots == 0 {
            return;
        }
        self.moving = Some(target);

        let bank = Arc::clone(&forks.get(target).expect("it is an ancestor in the forks").bank);
        self.unwritten_transactions += bank.transaction_count() - forks.root_bank().transaction_count();
        let is_busy = self.unwritten_transactions >= WRITE_AFTER_TRANSACTIONS;
        let write = is_busy || self.unwritten.len() + new_roots >= WRITE_EVERY;
        if write {
            self.unwritten_transactions = 0;
        }
        out.run(Job::Root { bank, write });
    }

    /// Ends a move of the root, and reports the transactions that landed and the slots that were skipped on the way.
    fn finish_move(&mut self, root: Slot, view: &RootsView<'_>, stages: &mut Stages, out: &mut Out) {
        self.moving = None;
        // A node that is catching up may root blocks without ever hearing that they were confirmed.
        self.report_landed(root, view, stages, out);
        self.blocks = self.blocks.split_off(&root);

        // A slot between the old root and the new one was skipped unless it is on the rooted chain.
        let chain = view.forks.chain_to(root);
        let passed = (view.forks.root().next().get()..root.get()).map(Slot::new);
        for slot in passed.filter(|slot| chain.binary_search(slot).is_err()) {
            out.counters().skipped += 1;
            if let Some(leader) = view.leaders.leader(slot) {
                out.event(Event::Skipped { slot, leader });
            }
        }
        out.push(Effect::Moved(root));
    }

    /// Tells Gulf Stream that the transactions up to a confirmed block have landed for good.
    fn report_landed(&mut self, confirmed: Slot, view: &RootsView<'_>, stages: &mut Stages, out: &mut Out) {
        out.is_view_stale = true;
        let mut signatures = Vec::new();
        for slot in view.forks.chain_to(confirmed) {
            let Some(block) = self.blocks.get_mut(&slot) else {
                continue;
            };
            signatures.extend(std::mem::take(&mut block.signatures));
            if let Some(Produced { frozen_at, non_votes }) = block.produced.take() {
                stages.note(Stage::Votes, view.now.since(frozen_at), non_votes);
            }
        }

        if !signatures.is_empty()
            && let Some(frozen) = view.forks.get(confirmed)
        {
            out.gulfstream(sundog_gulfstream::Input::Landed {
                block_height: frozen.bank.block_height(),
                signatures,
            });
        }
    }
}
