//! Handles each message that comes in.

use super::Gossip;
use crate::{
    drops::{DropReason, Judged},
    limits::Sender,
    ports::Effect,
    pull::{CALLER_SKEW_MS, Caller, Request},
    push::{Parcel, gossip_place},
    registry::Outdated,
    table::{Offered, is_fresh},
    wire::{
        Carrier, CrdsFilter, Protocol, Prune,
        contact::ContactInfo,
        kinds::Vote,
        pack,
        value::{CrdsData, CrdsValue},
    },
};
use solana_transaction::versioned::VersionedTransaction;
use std::net::SocketAddr;
use sundog_types::{
    Effects, Now,
    ping::{Ping, Place, Pong},
};

/// A prune is ignored when it arrives later than this after its wallclock, in milliseconds.
const PRUNE_LATE_MS: u64 = 500;

/// A known caller's contact info is filed if it is newer than the known one by this much, in milliseconds.
const CALLER_NEWS_MS: u64 = 5_000;

/// How a value arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    /// A peer pushed it.
    Push,
    /// It answers a pull request of ours.
    Pull,
    /// It is the caller's contact info in a pull request.
    Caller,
}

/// How a value arrived, and from where.
#[derive(Clone, Copy, Debug)]
struct Arrival {
    route: Route,
    from: Sender,
}

impl Gossip {
    /// Whether a received datagram is worth checking; to be called before [`crate::check()`], which is expensive.
    /// Refusals are counted.
    ///
    /// # Errors
    /// The same as [`crate::limits::Intake::accept`].
    pub fn accept(&mut self, now: Now, from: SocketAddr, bytes: usize) -> Result<(), DropReason> {
        let sender = self.sender(now, &from);
        self.intake.accept(now, sender, bytes).inspect_err(|why| self.metrics.dropped[*why] += 1)
    }

    pub(crate) fn sender(&self, now: Now, from: &SocketAddr) -> Sender {
        self.intake.sender(now, from, self.pings.has_proven(from))
    }

    pub(crate) fn take_message(&mut self, now: Now, from: SocketAddr, message: Protocol, out: &mut Effects<Effect>) {
        self.inspect_contacts(now, from, &message, out);
        let sender = self.sender(now, &from);
        let taken = match message {
            Protocol::PullRequest(filter, caller) => {
                let caller = self.admit_caller(now, from, *caller, out);
                caller.map(|caller| self.answer_pull(now, &filter, &caller, out))
            }
            Protocol::PullResponse(_, values) => {
                let route = self.route_of_answer(now, &from);
                for value in values {
                    self.take_value(now, value, Arrival { route, from: sender }, out);
                }
                Ok(())
            }
            Protocol::PushMessage(relayer, values) => {
                let relayer = self.proven_relayer(now, from, &relayer);
                for value in values {
                    let label = value.label();
                    let refused = self.take_value(now, value, Arrival { route: Route::Push, from: sender }, out);
                    self.note_copy(now, &label, relayer, refused);
                }
                Ok(())
            }
            Protocol::PruneMessage(_, prune) => self.take_prune(now, &prune),
            Protocol::PingMessage(ping) => self.take_ping(now, from, &ping, out),
            Protocol::PongMessage(pong) => self.take_pong(now, from, &pong, out),
        };
        if let Err(why) = taken {
            self.metrics.dropped[why] += 1;
        }
    }

    /// Anybody may send an answer. One that we did not ask for is treated as a push: its values must be fresh, and do
    /// not show that their origins are alive.
    fn route_of_answer(&mut self, now: Now, from: &SocketAddr) -> Route {
        if self.intake.was_requested(now, from) {
            return Route::Pull;
        }
        self.metrics.unasked += 1;
        Route::Push
    }

    /// Takes a value in. If it is refused, the reason is counted and returned.
    fn take_value(
        &mut self,
        now: Now,
        value: CrdsValue,
        arrival: Arrival,
        out: &mut Effects<Effect>,
    ) -> Option<DropReason> {
        let taken = self.admit(now, value, arrival, out);
        taken.inspect_err(|why| self.metrics.dropped[*why] += 1).err()
    }

    /// Takes a value in if its address is proven, it belongs to our chain and it is new.
    fn admit(&mut self, now: Now, value: CrdsValue, arrival: Arrival, out: &mut Effects<Effect>) -> Judged {
        if value.origin() == self.me {
            self.check_own_identity(&value, out);
            self.note_earlier_run(now, &value);
            if let CrdsData::Vote(_, vote) = value.data() {
                out.push(vote_effect(vote));
            }
            return Err(self.refuse(now, &value, arrival, DropReason::OwnName));
        }
        if self.config.roster.as_ref().is_some_and(|roster| !roster.tracks(&value.origin())) {
            return Err(DropReason::UnknownOrigin);
        }
        if arrival.route == Route::Push && !is_fresh(value.wallclock(), now.unix_ms) {
            return Err(DropReason::Wallclock);
        }
        if !self.gate.may_enter(value.data()) {
            return Err(DropReason::Unstaked);
        }
        // A value that would be refused anyway must not cost a ping.
        match self.table.compare(now, &value) {
            Offered::New | Offered::Newer => {}
            Offered::Duplicate => return Err(DropReason::Duplicate),
            _ => return Err(self.refuse(now, &value, arrival, DropReason::Stale)),
        }
        if arrival.route == Route::Pull && self.is_old(now, &value) && self.table.contact(&value.origin()).is_none() {
            return Err(self.refuse(now, &value, arrival, DropReason::TooOld));
        }
        self.admit_origin(now, &value, arrival.from, out)?;
        if !self.intake.allows_value(now, value.origin(), value.label().kind) {
            return Err(DropReason::OriginRate);
        }
        self.file(now, value, arrival.route, out)
    }

    /// Remembers the hash of a pulled value that is refused, so that the next filters contain it. Returns the reason.
    fn refuse(&mut self, now: Now, value: &CrdsValue, arrival: Arrival, why: DropReason) -> DropReason {
        if arrival.route == Route::Pull {
            self.table.refuse(now, *value.hash());
        }
        why
    }

    /// Whether a value is older than the time for which values of its origin are kept.
    fn is_old(&self, now: Now, value: &CrdsValue) -> bool {
        let age = now.unix_ms.saturating_sub(value.wallclock());
        u128::from(age) > self.table.lasts(&value.origin()).as_millis()
    }

    /// Takes a value in only if its origin is on our chain, and a contact info only if it names a proven address.
    fn admit_origin(&mut self, now: Now, value: &CrdsValue, from: Sender, out: &mut Effects<Effect>) -> Judged {
        let known = self.table.contact(&value.origin());
        let Some(contact) = value.contact() else {
            return match known {
                _ if self.config.roster.is_some() => Ok(()),
                None => Err(DropReason::UnknownOrigin),
                Some(known) if known.shred_version != self.shred_version => Err(DropReason::OtherChain),
                Some(_) => Ok(()),
            };
        };
        let other_chain = self.shred_version != 0 && contact.shred_version != self.shred_version;
        // A node that we know may announce that it left for another chain.
        if other_chain && known.is_none() {
            return Err(DropReason::OtherChain);
        }
        let place = gossip_place(contact, self.space).ok_or(DropReason::Address)?;
        if self.prove_named_place(now, place, from, out)? {
            return Ok(());
        }
        let age = |info: &ContactInfo| (info.outset, info.wallclock);
        let waits = self.waiting.get(&place).and_then(|(_, old)| old.contact());
        if waits.is_none_or(|old| age(contact) > age(old)) {
            self.waiting.note(now, place, value.clone());
        }
        Err(DropReason::Unproven)
    }

    /// Whether a place that contacts us, or that we are about to contact, is proven; pings it if that is due.
    pub(crate) fn prove_place(&mut self, now: Now, place: Place, out: &mut Effects<Effect>) -> bool {
        if let Some(ping) = self.pings.ping_if_due(now, place) {
            self.send_ping(now, place.1, ping, out);
        }
        self.pings.is_proven(now, &place)
    }

    /// Whether the place that `from` names is proven. It is an error if it is neither proven nor pinged.
    pub(crate) fn prove_named_place(
        &mut self,
        now: Now,
        place: Place,
        from: Sender,
        out: &mut Effects<Effect>,
    ) -> Judged<bool> {
        let proven = self.pings.is_proven(now, &place);
        if !proven && !self.pings.proofs.is_pinged(&place) && !self.intake.allows_introduction(now, from) {
            return Err(DropReason::Introductions);
        }
        let staked = self.table.stake(&place.0) > 0;
        if let Some(ping) = self.pings.ping_if_named(now, place, staked) {
            self.send_ping(now, place.1, ping, out);
        }
        if proven || self.pings.proofs.is_pinged(&place) { Ok(proven) } else { Err(DropReason::Introductions) }
    }

    fn file(&mut self, now: Now, value: CrdsValue, route: Route, out: &mut Effects<Effect>) -> Judged {
        let known = self.table.contact(&value.origin());
        let before = known.map(ContactInfo::gossip);
        let renewed =
            known.zip(value.contact()).is_some_and(|(known, contact)| contact.differs_only_in_wallclock(known));
        self.table.offer(now, value.clone()).taken()?;
        match route {
            Route::Pull => {
                self.metrics.pulled_in += 1;
                if self.is_old(now, &value) {
                    self.metrics.pulled_old += 1;
                } else {
                    self.table.touch(now, &value.origin());
                }
            }
            Route::Push | Route::Caller => self.metrics.pushed_in += 1,
        }
        self.push_within(now, self.config.push_delay);
        match value.data() {
            CrdsData::ContactInfo(contact) => {
                // Most contact infos only say that a node is still there. In a large cluster a hundred of them arrive
                // in each round, and none is worth rebuilding the list of peers at once.
                self.registry.outdate(if renewed { Outdated::Seen } else { Outdated::Peers });
                self.note_contact(contact, before, out);
            }
            CrdsData::Vote(_, vote) => out.push(vote_effect(vote)),
            CrdsData::EpochSlots(_, slots) => self.take_slots(slots, out),
            CrdsData::DuplicateShred(place, chunk) => self.take_duplicate(*place, chunk, out),
            CrdsData::LowestSlot(..) => self.registry.outdate(Outdated::Seen),
            _ => {}
        }
        Ok(())
    }

    /// Handles a contact info that was taken in. `before`: the node's previous gossip address, if the node was known.
    fn note_contact(&mut self, contact: &ContactInfo, before: Option<Option<SocketAddr>>, out: &mut Effects<Effect>) {
        let Some(address) = contact.gossip() else { return };
        self.note_entrypoint(contact);
        let moved = before != Some(Some(address));
        if contact.shred_version != self.shred_version || !self.push.active.welcome(contact.from, address) || !moved {
            return;
        }
        if let Some(own) = self.own_contact() {
            let parcel = Parcel { to: vec![address], values: vec![own.bytes().clone()] };
            self.send_parcel(&parcel, out);
        }
    }

    /// Checks whether the caller of a pull request may be answered, and takes its contact info in if that is news.
    fn admit_caller(
        &mut self,
        now: Now,
        from: SocketAddr,
        value: CrdsValue,
        out: &mut Effects<Effect>,
    ) -> Judged<Caller> {
        let proven = self.meet_caller(now, from, &value, out)?;
        let node = value.origin();
        let caller = Caller { address: from, staked: self.table.stake(&node) > 0, wallclock: value.wallclock() };
        // Otherwise one request could cause two pings, which together could be longer than the request.
        let listens_here = value.contact().is_some_and(|contact| contact.gossip() == Some(from));
        if (proven || listens_here) && self.is_news(&value) {
            let from = self.sender(now, &from);
            self.take_value(now, value, Arrival { route: Route::Caller, from }, out);
        }
        if !proven {
            return Err(DropReason::Unproven);
        }
        if self.intake.allows_pull(now, node) { Ok(caller) } else { Err(DropReason::IdentityRate) }
    }

    /// Whether a caller is new to us, or its known contact info is so old that others should get the new one. Young
    /// nodes sign a new one for each request, which is not worth spreading.
    fn is_news(&self, caller: &CrdsValue) -> bool {
        let Some(contact) = caller.contact() else { return false };
        self.table.contact(&contact.from).is_none_or(|known| {
            let older = contact.wallclock.saturating_sub(known.wallclock);
            contact.outset != known.outset || older >= CALLER_NEWS_MS
        })
    }

    /// Checks whether we talk to a caller at all. Returns whether it has proven the address that it calls from.
    fn meet_caller(
        &mut self,
        now: Now,
        from: SocketAddr,
        caller: &CrdsValue,
        out: &mut Effects<Effect>,
    ) -> Judged<bool> {
        let contact = caller.contact().ok_or(DropReason::OtherChain)?;
        if contact.from == self.me {
            self.check_own_identity(caller, out);
            return Err(DropReason::OwnName);
        }
        // A caller that does not know its chain yet may learn it from the answer; the reference refuses even that.
        let same_chain = [0, self.shred_version].contains(&contact.shred_version);
        if self.shred_version != 0 && !same_chain {
            return Err(DropReason::OtherChain);
        }
        if contact.wallclock.abs_diff(now.unix_ms) > CALLER_SKEW_MS {
            return Err(DropReason::Wallclock);
        }
        if !self.space.allows(&from) {
            return Err(DropReason::Address);
        }
        Ok(self.prove_place(now, (contact.from, from), out))
    }

    fn answer_pull(&mut self, now: Now, filter: &CrdsFilter, caller: &Caller, out: &mut Effects<Effect>) {
        let request = Request { filter, caller, shred_version: self.shred_version, gate: &self.gate };
        let answer = self.pull.answer(now, &request, &self.table, &mut self.rng);
        self.metrics.pull_requests_answered += 1;
        self.metrics.pulled_out += answer.values.len() as u64;
        self.metrics.dropped[DropReason::OverBudget] += answer.over_budget as u64;
        self.metrics.dropped[DropReason::OverScan] += u64::from(answer.over_scan);
        for datagram in pack(Carrier::PullResponse, &self.me, &answer.values) {
            self.send(caller.address, datagram, out);
        }
    }

    fn take_prune(&mut self, now: Now, prune: &Prune) -> Judged {
        let late = now.unix_ms > prune.wallclock.saturating_add(PRUNE_LATE_MS);
        if prune.destination != self.me || late {
            return Err(DropReason::Unexpected);
        }
        if !self.intake.allows_prune(now, prune.pubkey) {
            return Err(DropReason::IdentityRate);
        }
        self.obey_prune(prune);
        Ok(())
    }

    /// Answers a ping; a pong is as long as the ping.
    fn take_ping(&mut self, now: Now, from: SocketAddr, ping: &Ping, out: &mut Effects<Effect>) -> Judged {
        if !self.space.allows(&from) {
            return Err(DropReason::Address);
        }
        let sender = self.sender(now, &from);
        if !self.intake.allows_ping(now, sender) {
            return Err(DropReason::PingRate);
        }
        self.metrics.pings_answered += 1;
        let pong = Pong::answer(&ping.token, &*self.signer);
        self.send(from, Protocol::PongMessage(pong).encode().into(), out);
        // A node pings before it answers. After our pong it will answer, so ask again at once.
        if self.entrypoints.ask_after_ping(now, from) {
            self.send_pull(now, from, out);
        }
        Ok(())
    }

    fn take_pong(&mut self, now: Now, from: SocketAddr, pong: &Pong, out: &mut Effects<Effect>) -> Judged {
        let staked = self.table.stake(&pong.from) > 0;
        self.pings.pong(now, from, pong, staked)?;
        self.metrics.proven += 1;
        if self.prompt.note_answer(now, &(pong.from, from)) {
            self.clocks.forget();
        }
        if let Some(value) = self.waiting.remove(&(pong.from, from)) {
            let sender = self.sender(now, &from);
            self.take_value(now, value, Arrival { route: Route::Pull, from: sender }, out);
        }
        Ok(())
    }
}

fn vote_effect(vote: &Vote) -> Effect {
    Effect::Vote { from: vote.from, transaction: VersionedTransaction::from(vote.transaction.clone()) }
}
