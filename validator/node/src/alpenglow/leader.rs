//! Leader timing under Alpenglow: a window begins when it has a ready parent, and its blocks end by the clock.
//!
//! ```text
//!   ready parent -> header -> execute, record ... -> deadline -> seal -> footer, tick -> block id -> next slot
//! ```

use crate::{Job, Node};
use std::time::Duration;
use sundog_poh::Chain;
use sundog_runtime::Bank;
use sundog_types::{
    Hash, Now, Slot,
    alpenglow::{BlockRef, Footer, Marker, Outline, Vote},
    entry::Entry,
    machine::earliest,
};
use sundog_votor::window_of;

/// A block ends this long before its slot does, so that the next leader's parent is ready in time.
const HANDOVER: Duration = Duration::from_millis(56);
const USER_AGENT: &str = concat!("sundog/", env!("CARGO_PKG_VERSION"));

/// A leader window of this node.
#[derive(Clone, Copy)]
struct Window {
    first: Slot,
    since: Now,
    /// The slot that is still to begin.
    next: Slot,
}

/// The block in production.
struct Own {
    slot: Slot,
    parent: BlockRef,
    began: Now,
    ends: Now,
    /// The hash of its last entry.
    hash: Hash,
    roots: Vec<Hash>,
    /// Its frozen bank, while the footer and the tick are shredded.
    frozen: Option<Box<Bank>>,
}

#[derive(Default)]
pub(super) struct Leader {
    window: Option<Window>,
    /// The first slot of the last window that was planned.
    planned: Slot,
    own: Option<Own>,
}

impl Leader {
    pub(super) fn abandon(&mut self) {
        self.window = None;
        self.own = None;
    }
}

impl Node {
    /// Plans a window that has become ready, and begins its next block as soon as the parent is replayed.
    pub(super) fn lead_window(&mut self) {
        self.finish_own_block();
        self.plan_window();
        let Some(window) = self.alpenglow.leader.window.filter(|_| !self.leading.is_busy()) else { return };
        let slot = window.next;
        let votor = &self.alpenglow.votor;
        let has_skipped = votor.history().votes().any(|vote| vote == Vote::Skip(slot));
        if slot >= window_of(window.first).end || votor.current() > slot || has_skipped {
            self.alpenglow.leader.window = None;
        } else if let Some(why) = self.cannot_lead(slot) {
            tracing::info!(%slot, "skipped our leader slot: this node {why}");
            self.alpenglow.leader.window = None;
        } else if let Some(parent) = self.parent_in(window) {
            self.begin_own_block(window, parent);
        }
    }

    fn plan_window(&mut self) {
        let (first, since) = self.alpenglow.current;
        let is_new = first > self.alpenglow.leader.planned && self.alpenglow.start.is_voting;
        if !is_new || self.alpenglow.votor.ready_parents(first).next().is_none() {
            return;
        }
        let Some(leader) = self.cluster.leaders.leader(first) else { return };
        self.alpenglow.leader.planned = first;
        let is_unled = self.leading.begun.max(self.leading.led_before).is_none_or(|led| led < first);
        if leader == self.config.identity && is_unled && !self.slots.is_nearly_full() {
            self.alpenglow.leader.window = Some(Window { first, since, next: first });
            self.mark_led(window_of(first).end.saturating_sub(1));
        }
    }

    fn parent_in(&self, window: Window) -> Option<Slot> {
        if window.next == window.first {
            let mut ready = self.alpenglow.votor.ready_parents(window.first);
            ready.find(|parent| self.holds_block(*parent)).map(|parent| parent.slot)
        } else {
            window.next.previous().filter(|slot| self.slots.get(*slot).is_some_and(|frozen| frozen.mine))
        }
    }

    fn begin_own_block(&mut self, window: Window, parent: Slot) {
        let slot = window.next;
        let place = u32::try_from(slot.get() - window.first.get()).expect("a window has four slots");
        let handover = HANDOVER.min(self.config.slot * 7 / 25);
        let ends = window.since.after(self.config.slot * (place + 1) - handover);
        // The time that hurried blocks have left over does not make the next one longer.
        let ends = if self.is_instant() { ends.min(self.now.after(self.config.slot)) } else { ends };
        let bank = &self.slots.get(parent).expect("the parent is replayed").bank;
        let hash = bank.last_blockhash();
        let parent = BlockRef { slot: parent, id: bank.block_id().unwrap_or_default() };
        self.alpenglow.leader.window = Some(Window { next: slot.next(), ..window });
        self.alpenglow.leader.own =
            Some(Own { slot, parent, began: self.now, ends, hash, roots: Vec::new(), frozen: None });
        self.begin_block(slot, parent.slot);
        self.leading.broadcast.push_marker(Marker::Header(parent), 0);
        self.broadcast_pump();
        // Even a block that begins late takes one batch.
        self.produce();
    }

    fn tick_time(&self) -> Duration {
        self.config.slot / u32::try_from(self.config.ticks_per_slot).expect("a genesis has a few thousand at most")
    }

    /// When the block in production ends, or may take a batch that is not full.
    pub(super) fn leader_timeout(&self) -> Option<Now> {
        let own = self.alpenglow.leader.own.as_ref()?;
        let block = self.leading.block.as_ref().filter(|block| block.is_idle())?;
        earliest(Some(own.ends), block.gathers_since().map(|taken| taken.after(self.tick_time())))
    }

    /// Executes the next batch, or ends the block if its time is over.
    pub(super) fn continue_own_block(&mut self) {
        let tick = self.tick_time();
        let Some(own) = &self.alpenglow.leader.own else { return };
        let Some(block) = self.leading.block.as_mut().filter(|block| block.is_idle()) else { return };
        if self.now.reached(own.ends) || self.alpenglow.votor.current() > own.slot {
            return self.seal_own_block();
        }
        if block.gathers_since().is_some_and(|taken| self.now.reached(taken.after(tick))) {
            block.pass_tick(self.now.since(own.began).div_duration_f64(tick) as u64);
        }
        self.produce();
    }

    pub(super) fn record_entry(&mut self, id: u64, mixin: &Hash) {
        let own = self.alpenglow.leader.own.as_mut().expect("entries are recorded for a block in production");
        own.hash = Chain::new(own.hash, None).record(mixin).expect("a chain without ticks takes everything").hash;
        let entry = (1, own.hash);
        self.recorded(id, &[entry]);
    }

    pub(super) fn seal_own_block(&mut self) {
        let Some(bank) = self.leading.block.as_ref().and_then(|block| block.bank.as_ref()) else { return };
        let Some(own) = &self.alpenglow.leader.own else { return };
        let votor = &self.alpenglow.votor;
        let times = bank.footer_times();
        let is_checkable = |slot: Slot| slot < bank.slot() && bank.ranks_at(slot).is_some();
        let mut footer = Box::new(Footer {
            time_ns: self.now.unix_ms.saturating_mul(1_000_000).min(*times.end()).max(*times.start()),
            user_agent: USER_AGENT.into(),
            finality: votor.finality().filter(|finality| is_checkable(finality.block.slot)),
            ..Footer::default()
        });
        if let Some(slot) = bank.reward_slot() {
            votor.prove_votes(slot, &mut footer);
        }
        let tick = sundog_poh::next_hash(own.hash, &Entry { num_hashes: 1, ..Entry::default() });
        self.freeze_block(|bank| Job::Seal { bank, footer, tick });
    }

    /// Sends the end of a block whose bank hash is now known.
    pub(super) fn send_footer(&mut self, bank: Box<Bank>) {
        let footer = Footer { bank_hash: bank.hash(), ..bank.footer().expect("it was sealed").clone() };
        let tick = Entry { num_hashes: 1, hash: bank.last_blockhash(), transactions: Vec::new() };
        self.slots.record_mut(bank.slot()).entries.push((&tick).into());
        self.leading.broadcast.push_marker(Marker::Footer(Box::new(footer)), self.config.ticks_per_slot);
        self.leading.broadcast.push(self.now, tick, self.config.ticks_per_slot, true);
        self.alpenglow.leader.own.as_mut().expect("a sealed block is not abandoned").frozen = Some(bank);
        self.broadcast_pump();
    }

    pub(super) fn note_own_sets(&mut self, slot: Slot, roots: &[Hash]) {
        if let Some(own) = self.alpenglow.leader.own.as_mut().filter(|own| own.slot == slot) {
            own.roots.extend(roots);
        }
    }

    /// Adds our block to the forks once its last FEC set has given it an id.
    fn finish_own_block(&mut self) {
        let is_shredded = |own: &mut Own| own.frozen.is_some() && self.leading.broadcast.last_root(own.slot).is_some();
        let Some(Own { parent, roots, frozen: Some(bank), .. }) = self.alpenglow.leader.own.take_if(is_shredded) else {
            return;
        };
        // The parent may have given way to another version while the block was sealed.
        if self.holds_block(parent) {
            bank.set_block_id(Outline { parent, roots }.id());
            self.complete_own_block(bank);
        } else {
            self.leading.freezing = None;
            self.slots.renew(bank.slot());
            self.slots.record_mut(bank.slot()).own_was_replaced = true;
            self.alpenglow.leader.abandon();
        }
    }
}
