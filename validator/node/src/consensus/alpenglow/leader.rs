//! Leading under Alpenglow: a window begins when it has a ready parent, and each of its blocks ends with a footer.

use crate::{
    consensus::{chain_view::ChainView, ports::Out},
    producer::ports::{Input as Produce, LeaderSlot},
    slot_clock::SlotClock,
};
use std::time::Duration;
use sundog_runtime::Bank;
use sundog_types::{
    Now, Slot,
    alpenglow::{Footer, Vote},
};
use sundog_votor::{Votor, window_of};

/// A block ends at least this long before its slot does, so that the next leader's parent is ready in time.
const HANDOVER_MIN: Duration = Duration::from_millis(56);
const USER_AGENT: &str = concat!("sundog/", env!("CARGO_PKG_VERSION"));

/// A leader window of this node.
#[derive(Clone, Copy)]
struct Window {
    first: Slot,
    /// When the window began.
    since: Now,
    /// How long before the end of its slot each block ends.
    handover: Duration,
    /// The next slot to begin.
    next: Slot,
}

#[derive(Default)]
pub(super) struct Leader {
    window: Option<Window>,
    /// The first slot of the last window that was planned.
    planned: Slot,
    /// The last block that was frozen, and when.
    frozen: Option<(Slot, Now)>,
}

impl Leader {
    /// Takes the current window if it is ours and has a ready parent.
    pub(super) fn plan_window(&mut self, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let first = chain.clock.anchor().slot;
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
                since: chain.clock.anchor().at,
                handover: self.handover(chain.clock),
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
    fn handover(&self, clock: &SlotClock) -> Duration {
        let window = clock.anchor();
        let waited = match self.frozen {
            Some((parent, frozen_at)) if parent.next() == window.slot => window.at.since(frozen_at),
            _ => Duration::ZERO,
        };
        // With slots under 200 ms, the minimum shrinks in proportion.
        let shortest = HANDOVER_MIN.min(clock.slot_time() * 7 / 25);
        let longest = clock.slot_time() / 2;

        // We wait for two hops, in which the block reaches a voter and its vote reaches us. Others are one hop ahead at most.
        (waited * 2 / 3).clamp(shortest, longest)
    }

    /// The window's next block, as soon as its parent is frozen.
    pub(super) fn next_block(&mut self, votor: &Votor, chain: &ChainView<'_>) -> Option<LeaderSlot> {
        let window = self.window?;
        if chain.is_producing() {
            return None;
        }

        let slot = window.next;
        let has_skipped = votor.history().votes().any(|vote| vote == Vote::Skip(slot));
        if slot >= window_of(window.first).end || votor.current() > slot || has_skipped {
            self.window = None;
            return None;
        }
        if let Some(why) = chain.producer.obstacle(slot, chain.config, chain.turbine) {
            tracing::info!(%slot, "skipped our leader slot: this node {why}");
            self.window = None;
            return None;
        }

        // A window's first block builds on a ready parent, and each later one on our previous block.
        let parent = if slot == window.first {
            votor.ready_parents(slot).find(|parent| chain.is_frozen(*parent))?.slot
        } else {
            let previous = chain.forks.get(slot.saturating_sub(1)).filter(|frozen| frozen.mine)?;
            previous.bank.slot()
        };

        let slot_time = chain.clock.slot_time();
        let index = u32::try_from(slot.get() - window.first.get()).expect("a window has four slots");
        let mut ends = window.since.after(slot_time * (index + 1) - window.handover);
        if chain.config.policies.production.discards_saved_time {
            ends = ends.min(chain.now.after(slot_time));
        }

        self.window = Some(Window {
            next: slot.next(),
            ..window
        });
        Some(LeaderSlot {
            slot,
            parent,
            ends,
            is_early: false,
        })
    }
}

/// The footer for the bank of our block: its time, the latest finality, and the votes that earn rewards.
pub(super) fn footer(bank: &Bank, votor: &Votor, now: Now) -> Box<Footer> {
    let allowed_times = bank.footer_times();
    let now_ns = now.unix_ms.saturating_mul(1_000_000);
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
    footer
}
