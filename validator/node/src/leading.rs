//! A node's state as a leader, under any protocol: the block in production, and the slots that must not be led twice.
//! The protocol decides when a block begins, on which parent, and when it ends.

use super::{Effect, Event, Node, broadcast::Broadcast, own_block::OwnBlock};
use sundog_runtime::Bank;
use sundog_types::{Effects, Slot, health::Leaderless};

/// How many slots ahead Gulf Stream knows the leaders: it holds transactions for 20
/// (protocol/transport.md#leaders-ahead).
pub(super) const UPCOMING_SLOTS: u64 = 32;
/// Within this many slots some leader is online, if more than a third of the stake is.
pub(super) const ROUNDS_SLOTS: u64 = 32;

/// A node's state as a leader.
#[derive(Default)]
pub(super) struct Leading {
    pub(super) block: Option<OwnBlock>,
    /// The last own slot begun in this run.
    pub(super) begun: Option<Slot>,
    /// No slot up to here may be led: it may have been led already, before a restart.
    pub(super) led_before: Option<Slot>,
    /// Own slots up to here are durably marked as led.
    pub(super) marked: Option<Slot>,
    marking: Option<Slot>,
    /// The own block that is being frozen.
    pub(super) freezing: Option<OwnBlock>,
    pub(super) broadcast: Broadcast,
    pub(super) hurry: super::instant::Hurry,
    /// Set while the cluster has no leaders left.
    pub(super) leaderless: Option<Leaderless>,
}

impl Leading {
    /// The state after a start. `led`: the last slot that may have been led before it, if any.
    pub(super) fn after(led: Option<Slot>) -> Self {
        Self { led_before: led, marked: led, ..Self::default() }
    }

    /// Whether this run of the node made the block of `slot`.
    pub(super) fn made(&self, slot: Slot) -> bool {
        self.begun.is_some_and(|begun| slot <= begun) && self.led_before.is_none_or(|led| slot > led)
    }

    /// Whether a block is being produced or frozen.
    pub(super) const fn is_busy(&self) -> bool {
        self.block.is_some() || self.freezing.is_some()
    }
}

impl Node {
    /// Why this node cannot produce a block for its leader slot, whatever the protocol says.
    pub(super) fn cannot_lead(&self, slot: Slot) -> Option<&'static str> {
        if self.config.omits.slots {
            Some("has an injected fault")
        } else if self.leading.broadcast.is_behind() {
            Some("is still broadcasting two earlier blocks")
        } else {
            self.turbine.slot_status(slot).map(|_| "already has shreds for the slot")
        }
    }

    /// Begins our block of `slot` on a frozen parent.
    pub(super) fn begin_block(&mut self, slot: Slot, parent: Slot) {
        let frozen = self.slots.get(parent).expect("a protocol builds on a frozen block");
        let bank = Box::new(Bank::child(&frozen.bank, slot, self.config.identity));
        self.leading.begun = Some(slot);
        self.leading.block = Some(OwnBlock::new(self.now, parent, bank));
        self.broadcast_open(slot, parent);
        self.out.push(Effect::Event(Event::BankCreated { slot, parent, root: self.roots.tower }));
        self.out.push(Effect::Event(Event::SlotStarted { slot, leader: self.config.identity, mine: true }));
        self.gulf(sundog_gulfstream::Input::Leading { slot: Some(slot) });
    }

    /// Reports a chain that stands still at the end of the known schedule. If others vote beyond that end, this node is
    /// only behind.
    pub(super) fn check_leaders(&mut self) {
        let from = self.cluster.leaders.known_end();
        let patience = self.config.slot * ROUNDS_SLOTS as u32;
        let ended = self.slots.record(self.slots.highest()).and_then(|record| record.ended);
        let stands = self.now.since(ended.unwrap_or(self.startup.started)) > patience;
        let at_end = self.protocol.has_reached(self, from) && self.voted_beyond(1) < Some(from);
        let found = (stands && at_end).then_some(Leaderless { from, root: self.roots.tower });
        if std::mem::replace(&mut self.leading.leaderless, found) != found {
            self.out.extend(found.map(|found| Effect::Event(Event::Leaderless(found))));
        }
    }

    /// Marks the slots up to `last` as led, durably, before any shred of them leaves.
    pub(super) fn mark_led(&mut self, last: Slot) {
        if self.leading.marked.max(self.leading.marking).is_some_and(|marked| marked >= last) {
            return;
        }
        self.leading.marking = Some(last);
        let mut batch = sundog_types::store::Batch::default();
        sundog_ledger::put_led(&mut batch, last);
        let durable = Some(self.disk.expect(super::memory::Awaited::Led(last)));
        self.out.push(Effect::Write { batch, durable });
    }

    /// Sends what has waited for the own slots up to `slot` to be durably marked as led.
    pub(super) fn lead_marked(&mut self, slot: Slot) {
        self.leading.marked = self.leading.marked.max(Some(slot));
        self.broadcast_pump();
    }

    /// Marks only those slots as led that were begun, so that the node may lead the others after its next start.
    pub(super) fn return_slots(&self, out: &mut Effects<Effect>) {
        let led = self.leading.begun.max(self.leading.led_before).unwrap_or_default();
        if self.leading.marked.max(self.leading.marking).is_some_and(|marked| marked > led) {
            let mut batch = sundog_types::store::Batch::default();
            sundog_ledger::put_led(&mut batch, led);
            out.push(Effect::Write { batch, durable: None });
        }
    }
}
