//! Leader timing under Alpenglow: a window begins when it has a ready parent, and its blocks end by the clock.
//!
//! ```text
//!   ready parent -> header -> execute, record ... -> deadline -> seal -> footer, tick -> block id -> next slot
//! ```

use crate::{
    consensus::{chain_view::ChainView, ports::Out},
    producer::ports::Input as Produce,
    replay::Input as Replay,
};
use std::time::Duration;
use sundog_poh::Chain;
use sundog_types::{
    Hash, Now, Slot,
    alpenglow::{BlockRef, Footer, Outline, Vote},
    entry::Entry,
    machine::earliest,
};
use sundog_votor::{Votor, window_of};

/// A block ends at least this long before its slot does, so that the next leader's parent is ready in time.
const HANDOVER_MIN: Duration = Duration::from_millis(56);
const USER_AGENT: &str = concat!("sundog/", env!("CARGO_PKG_VERSION"));

/// Votor's current slot, and when it began.
#[derive(Clone, Copy)]
pub(super) struct Clock {
    pub(super) slot: Slot,
    pub(super) since: Now,
    pub(super) slot_time: Duration,
}

impl Clock {
    /// The duration of one tick.
    pub(super) fn tick(&self, chain: &ChainView<'_>) -> Duration {
        self.slot_time / u32::try_from(chain.config.ticks_per_slot).expect("a genesis has a few thousand at most")
    }
}

/// A leader window of this node.
#[derive(Clone, Copy)]
struct Window {
    first: Slot,
    since: Now,
    /// How long before the end of its slot each block ends.
    handover: Duration,
    /// The next slot to begin.
    next: Slot,
}

/// The block in production.
struct Block {
    slot: Slot,
    ends: Now,
    /// The hash of its last entry.
    hash: Hash,
    /// Its parent, and its FEC sets so far.
    outline: Outline,
}

#[derive(Default)]
pub(super) struct Leader {
    window: Option<Window>,
    /// The first slot of the last window that was planned.
    planned: Slot,
    block: Option<Block>,
    /// The last block that was frozen, and when.
    frozen: Option<(Slot, Now)>,
}

impl Leader {
    /// When our block ends, or may take a batch that is not full.
    pub(super) fn poll_timeout(&self, tick: Duration, chain: &ChainView<'_>) -> Option<Now> {
        let ends = self.block.as_ref()?.ends;
        let working = chain.producer.block().filter(|block| block.is_idle())?;
        earliest(Some(ends), working.coalescing_since().map(|taken| taken.after(tick)))
    }

    pub(super) fn check_invariants(&self, chain: &ChainView<'_>) {
        let produced = chain
            .producer
            .block()
            .or(chain.producer.freezing())
            .map(|block| block.slot);
        assert_eq!(
            self.block.as_ref().map(|block| block.slot),
            produced,
            "the leader paces another block"
        );
    }

    /// Takes the current window if it is ours and has a ready parent.
    pub(super) fn plan_window(&mut self, clock: Clock, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let first = clock.slot;
        if first <= self.planned {
            return;
        }
        let has_ready_parent = votor.ready_parents(first).next().is_some();
        if !has_ready_parent || chain.leaders.leader(first).is_none() {
            return;
        }

        self.planned = first;
        if chain.is_leader(first) && Some(first) > chain.producer.last_led() && !chain.forks.is_nearly_full() {
            self.window = Some(Window {
                first,
                since: clock.since,
                handover: self.handover(clock),
                next: first,
            });
            out.produce(Produce::MarkLed(window_of(first).end.saturating_sub(1)));
        }
    }

    pub(super) const fn note_frozen(&mut self, slot: Slot, now: Now) {
        self.frozen = Some((slot, now));
    }

    /// How early the blocks of a window that begins now must end. While the parent's votes were on their way to us, others
    /// may have counted them, and started the timeouts for our slots.
    fn handover(&self, clock: Clock) -> Duration {
        let waited = match self.frozen {
            Some((parent, frozen_at)) if parent.next() == clock.slot => clock.since.since(frozen_at),
            _ => Duration::ZERO,
        };
        let shortest = HANDOVER_MIN.min(clock.slot_time * 7 / 25);
        let longest = clock.slot_time / 2;

        // We wait for two hops, in which the block reaches a voter and its vote reaches us. Others are one hop ahead at most.
        (waited * 2 / 3).clamp(shortest, longest)
    }

    /// Begins the window's next block as soon as its parent is frozen.
    pub(super) fn try_begin(&mut self, slot_time: Duration, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let Some(window) = self.window else { return };
        if chain.is_producing() {
            return;
        }

        let slot = window.next;
        let has_skipped = votor.history().votes().any(|vote| vote == Vote::Skip(slot));
        if slot >= window_of(window.first).end || votor.current() > slot || has_skipped {
            self.window = None;
            return;
        }
        if let Some(why) = chain.producer.obstacle(slot, chain.turbine) {
            tracing::info!(%slot, "skipped our leader slot: this node {why}");
            self.window = None;
            return;
        }

        // A window's first block builds on a ready parent, and each later one on our previous block.
        let parent = if slot == window.first {
            votor
                .ready_parents(slot)
                .find(|parent| chain.is_frozen(*parent))
                .and_then(|ready| chain.forks.get(ready.slot))
        } else {
            chain.forks.get(slot.saturating_sub(1)).filter(|frozen| frozen.mine)
        };
        let Some(bank) = parent.map(|frozen| &frozen.bank) else {
            return;
        };
        let parent = BlockRef {
            slot: bank.slot(),
            id: bank.block_id().unwrap_or_default(),
        };

        let index = u32::try_from(slot.get() - window.first.get()).expect("a window has four slots");
        let mut ends = window.since.after(slot_time * (index + 1) - window.handover);
        if chain.config.policies.production.discards_saved_time {
            ends = ends.min(chain.now.after(slot_time));
        }

        self.window = Some(Window {
            next: slot.next(),
            ..window
        });
        self.block = Some(Block {
            slot,
            ends,
            hash: bank.last_blockhash(),
            outline: Outline {
                parent,
                roots: Vec::new(),
            },
        });

        out.produce(Produce::Begin {
            slot,
            parent: parent.slot,
            ends,
        });
        out.produce(Produce::Header(parent));
        // Even a block that begins late takes one batch.
        out.produce(Produce::Fill);
    }

    /// Tells our block to take the next batch, or seals it if its time is over.
    pub(super) fn pace(&self, tick: Duration, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let Some(block) = &self.block else { return };
        let Some(working) = chain.producer.block().filter(|block| block.is_idle()) else {
            return;
        };
        if votor.current() > block.slot {
            self.seal(votor, chain, out);
            return;
        }
        if chain.now.reached(block.ends) {
            out.produce(Produce::TimeUp);
            return;
        }

        // There are no PoH ticks, so the clock decides when a batch that is not full may be taken.
        if let Some(taken) = working.coalescing_since()
            && chain.now.reached(taken.after(tick))
        {
            let elapsed_ticks = chain.now.since(working.began).div_duration_f64(tick) as u64;
            out.produce(Produce::VirtualTick(elapsed_ticks));
        }
        out.produce(Produce::Fill);
    }

    pub(super) fn record(&mut self, mixin: &Hash, out: &mut Out) {
        let block = self
            .block
            .as_mut()
            .expect("entries are recorded for a block in production");
        let entry = Chain::new(block.hash, None)
            .record(mixin)
            .expect("a chain without ticks takes everything");
        block.hash = entry.hash;
        out.produce(Produce::Recorded {
            num_hashes: 1,
            hash: block.hash,
        });
    }

    /// Ends our block with its footer and its only tick.
    pub(super) fn seal(&self, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let Some(bank) = chain.producer.block().and_then(|block| block.bank.as_ref()) else {
            return;
        };
        let Some(block) = &self.block else { return };

        let allowed_times = bank.footer_times();
        let now_ns = chain.now.unix_ms.saturating_mul(1_000_000);
        let is_checkable = |slot: Slot| slot < bank.slot() && bank.ranks_at(slot).is_some();
        let mut footer = Box::new(Footer {
            time_ns: now_ns.min(*allowed_times.end()).max(*allowed_times.start()),
            user_agent: USER_AGENT.into(),
            finality: votor.finality().filter(|finality| is_checkable(finality.block.slot)),
            ..Footer::default()
        });

        if let Some(slot) = bank.reward_slot() {
            votor.prove_votes(slot, &mut footer);
        }

        let tick_entry = Entry {
            num_hashes: 1,
            ..Entry::default()
        };
        let tick = sundog_poh::next_hash(block.hash, &tick_entry);
        out.produce(Produce::Seal { footer, tick });
    }

    pub(super) fn shredded(&mut self, slot: Slot, roots: Vec<Hash>) {
        if let Some(block) = &mut self.block
            && block.slot == slot
        {
            block.outline.roots.extend(roots);
        }
    }

    /// Adds our block to the forks once its last FEC set, which follows the freeze, has given it an id.
    pub(super) fn complete(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        let broadcast = chain.producer.broadcast();
        let Some(block) = self.block.take_if(|block| broadcast.last_root(block.slot).is_some()) else {
            return;
        };

        // The parent may have been dumped while the block was sealed.
        if chain.is_frozen(block.outline.parent) {
            out.produce(Produce::Complete {
                id: Some(block.outline.id()),
            });
        } else {
            out.produce(Produce::Release);
            out.produce(Produce::Disown(block.slot));
            out.replay(Replay::Clear(block.slot));
            self.abandon();
        }
    }

    pub(super) fn abandon(&mut self) {
        self.window = None;
        self.block = None;
    }
}
