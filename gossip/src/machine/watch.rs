//! What the machine watches besides its tables: entrypoints, its own clock, other chains, instances with its identity.

use super::Gossip;
use crate::{
    clocks::{ClockOff, OFF_MS, ahead_ms},
    ports::Effect,
    prompt::{PINGED_MAX, Reception},
    registry::Outdated,
    table::is_from_the_future,
    trouble::Trouble,
    wire::{
        Protocol,
        contact::ContactInfo,
        value::{CrdsValue, Kind, Label},
    },
};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{Effects, Now, ping::Place};

impl Gossip {
    /// Asks the entrypoints and known peers that are due.
    pub(crate) fn ask_entrypoints(&mut self, now: Now, out: &mut Effects<Effect>) {
        let alone = self.is_alone();
        for address in self.entrypoints.due(now, alone, &self.table) {
            if self.space.allows(&address) {
                self.send_pull(now, address, out);
            }
        }
    }

    /// Whether no other node is known.
    fn is_alone(&self) -> bool {
        self.table.origins().all(|origin| *origin == self.me)
    }

    /// Reads nodes' contact infos before any of them is refused, to notice the causes of refusals: a clock that is far
    /// off, ours or theirs, or another chain.
    pub(crate) fn inspect_contacts(
        &mut self,
        now: Now,
        from: SocketAddr,
        message: &Protocol,
        out: &mut Effects<Effect>,
    ) {
        let me = self.me;
        let is_request = matches!(message, Protocol::PullRequest(..));
        for contact in message.values().iter().filter_map(CrdsValue::contact).filter(|contact| contact.from != me) {
            if self.compare_clocks(now, from, contact, out) && is_request && self.intake.allows_pull(now, contact.from)
            {
                self.show_clock(from, out);
            }
            self.compare_chains(now, from, contact, out);
        }
    }

    /// Compares clocks with a node, if its own contact info comes from the address that it names and that address is
    /// proven. Returns whether the two clocks are too far apart to talk.
    fn compare_clocks(&mut self, now: Now, from: SocketAddr, contact: &ContactInfo, out: &mut Effects<Effect>) -> bool {
        if contact.gossip() != Some(from) || !self.space.allows(&from) {
            return false;
        }
        let place = (contact.from, from);
        let far = ahead_ms(now, contact.wallclock).unsigned_abs() > OFF_MS.unsigned_abs();
        // A node whose clock is far off is refused before anything else would ping it.
        let proven = if far {
            let sender = self.sender(now, &from);
            self.prove_named_place(now, place, sender, out) == Ok(true)
        } else {
            self.pings.is_proven(now, &place)
        };
        if proven {
            self.clocks.note(now, place, contact.wallclock);
        }
        proven && far
    }

    /// Reports an entrypoint or a node with stake that is on another chain. Anybody can sign a contact info with an
    /// entrypoint's address, so we believe that only if it comes from there.
    fn compare_chains(&mut self, now: Now, from: SocketAddr, contact: &ContactInfo, out: &mut Effects<Effect>) {
        let (theirs, ours) = (contact.shred_version, self.shred_version);
        let other = ours != 0 && theirs != 0 && theirs != ours;
        let Some(address) = contact.gossip().filter(|_| other) else { return };
        let fresh = ahead_ms(now, contact.wallclock).unsigned_abs() <= OFF_MS.unsigned_abs();
        let matters = (address == from && self.entrypoints.has_address(address)) || self.table.stake(&contact.from) > 0;
        if fresh && matters {
            self.report(now, Trouble::OtherShredVersion { address, theirs, ours }, out);
        }
    }

    /// Shows our clock to a node whose requests we refuse because its clock is far from ours: its own may be wrong, and
    /// it would not learn that otherwise.
    fn show_clock(&mut self, to: SocketAddr, out: &mut Effects<Effect>) {
        if let Some(own) = self.own_contact() {
            self.send(to, Protocol::PullResponse(self.me, vec![own]).encode().into(), out);
        }
    }

    /// Our contact info as published.
    pub(crate) fn own_contact(&self) -> Option<CrdsValue> {
        let label = Label { origin: self.me, kind: Kind::ContactInfo, index: 0 };
        self.table.get(&label).map(|filed| filed.value.clone())
    }

    /// Checks whether a contact info that was taken in is that of an entrypoint. If we have no chain yet, we adopt the
    /// entrypoint's.
    pub(crate) fn note_entrypoint(&mut self, contact: &ContactInfo) {
        if self.entrypoints.note_contact(contact) && self.shred_version == 0 {
            self.shred_version = contact.shred_version;
            self.registry.outdate(Outdated::Peers);
        }
    }

    /// Handles a value under our identity. If it is from an instance that started after us, we must stop; if both
    /// started in the same microsecond, the one with the lower address must. An earlier run of ours started before us.
    pub(crate) fn check_own_identity(&self, value: &CrdsValue, out: &mut Effects<Effect>) {
        let Some(other) = value.contact() else { return };
        let ours = self.own_contact().and_then(|own| own.contact().and_then(ContactInfo::gossip));
        let rank = (other.outset, other.gossip());
        if rank > (self.publisher.contact.outset_us, ours) {
            out.push(Effect::AnotherInstance { outset_us: other.outset, gossip: other.gossip() });
        }
    }

    /// Checks whether there is something that an operator should know.
    pub(crate) fn report_troubles(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.entrypoints.forget_silent(now, &self.table);
        self.clocks.forget_old(now);
        match self.clocks.off(|node| self.entrypoints.has_node(node)) {
            // Late messages may make our clock seem ahead, but never behind.
            Some(off) if off.by_ms > 0 => self.investigate_clock(now, off, out),
            Some(off) => self.report(now, Trouble::ClockOff(off), out),
            None => {}
        }
        if let Some(trouble) = self.entrypoints.trouble(now).filter(|_| self.is_alone()) {
            self.report(now, trouble, out);
        }
    }

    /// Our clock seems to be ahead: either it is, or this machine is late.
    fn investigate_clock(&mut self, now: Now, off: ClockOff, out: &mut Effects<Effect>) {
        if self.prompt.is_ping_due(now) {
            let places = self.clocks.behind_ours().filter(|place| !self.pings.proofs.is_pinged(place));
            let places: Vec<Place> = places.take(PINGED_MAX).collect();
            for place in &places {
                let ping = self.pings.ping(now, *place);
                self.send_ping(now, place.1, ping, out);
            }
            // If there is nobody new to ping, keep waiting for those pinged before: they may still answer, very late.
            if !places.is_empty() {
                self.prompt.note_pings(now, places);
            }
        }
        match self.prompt.reception(now) {
            Reception::Prompt => self.report(now, Trouble::ClockOff(off), out),
            Reception::Late(by) => self.report(now, Trouble::Late { by }, out),
            Reception::Unknown => {}
        }
    }

    /// After our clock was far ahead and is corrected, a value that replaces one stamped with the wrong clock would
    /// need an even later wallclock, and nobody passes that on. So we start again as a later instance, whose contact
    /// info supersedes all earlier ones, and put votes and slots in places for which even nodes that had the same wrong
    /// clock remember nothing newer.
    pub(crate) fn republish_after_clock_change(&mut self, now: Now, out: &mut Effects<Effect>) {
        let own = self.table.values_of(&self.me).map(|(_, filed)| &filed.value);
        let ahead: Vec<CrdsValue> = own.filter(|value| is_from_the_future(now, value.wallclock())).cloned().collect();
        let Some(latest) = ahead.iter().map(|value| value.wallclock()).max() else { return };
        self.publisher.restart(now);
        let contact = self.publisher.contact(self.shred_version);
        self.publish(now, contact);
        for value in ahead.iter().filter(|value| value.contact().is_none()) {
            self.publish(now, value.data().clone());
        }
        self.registry.outdate(Outdated::Peers);
        let by = Duration::from_millis(latest.saturating_sub(now.unix_ms));
        self.report(now, Trouble::ClockSetBack { by }, out);
    }

    fn report(&mut self, now: Now, trouble: Trouble, out: &mut Effects<Effect>) {
        if self.reports.allow(now, trouble.kind()) {
            self.metrics.troubles[trouble.kind()] += 1;
            out.push(Effect::Trouble(trouble));
        }
    }
}
