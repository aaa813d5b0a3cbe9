//! What happens to an arriving shred: it is refused, or verified, gathered and passed on.
//!
//! Cheaper checks come first. Steps 1 to 4 need no cryptography; a Merkle path costs 7 hashes, a signature 50
//! microseconds on the pool:
//!
//! 1. size and variant, chain, slot too far ahead, epoch or leader unknown, slot rooted
//! 2. index, parent, flags, place in an aligned FEC set, erasure numbers
//! 3. own slot that came back, shred already seen, no place for its set, impossible fields
//! 4. the sender's share of the waiting room is used up, unless the signature is known
//! 5. the Merkle path, against the signed root, or else to learn which root should be signed
//! 6. the leader's signature, once for each FEC set
//! 7. the signature of the tree parent, if the shred has one and the parent is known
//!
//! Only then may a shred evict another. The Merkle paths of shreds from staked peers are usually hashed before they get
//! here (`prehashed.rs`).

use crate::{
    FecSet, SendKind,
    gather::block::Status,
    gather::set::Set,
    gather::timeline::How,
    machine::Turbine,
    metrics::{DropReason, TreePlace},
    padding,
    ports::{DeadReason, Effect, Judged},
    recover::RecoverError,
    set_id::SetId,
    spread::Receiver,
    spread::relay::Relays,
    waiting::{Candidate, Offered},
};
use bytes::Bytes;
use sundog_types::{
    Now, Pubkey, Slot,
    shred::{
        DropReason as ShredDrop, FilterContext, Gate, Gates, Parsed, Shred, Signed, View, filter, hash_roots,
        highest_slot,
    },
    sign::SignRole,
};

impl Turbine {
    /// Filters a datagram, verifies its leader's and its retransmitter's signatures, and inserts the shred.
    pub(crate) fn receive_shred(&mut self, now: Now, bytes: Bytes, how: How, out: &mut Vec<Effect>) {
        let offered = self.filter_shred(bytes, how).and_then(|(shred, leader)| self.checks.offer(shred, leader));
        if let Some(shred) = self.await_signature(offered, out) {
            self.verify_retransmitter(now, shred, how, out);
        }
    }

    /// The shred, if its signature is already verified. Otherwise it waits for that, or is refused.
    fn await_signature(&mut self, offered: Judged<Offered>, out: &mut Vec<Effect>) -> Option<Shred<Signed>> {
        match offered {
            Ok(Offered::Trusted(shred)) => return Some(shred),
            Ok(Offered::Waits) => {}
            Ok(Offered::Ask(id, item)) => {
                let leaders = Relays::is_foreign(id);
                self.metrics.verifications += u64::from(leaders);
                self.metrics.relay_verifications += u64::from(!leaders);
                out.push(Effect::Verify { id, items: vec![item] });
            }
            Err(why) => self.metrics.refuse(why),
        }
        None
    }

    /// Makes the checks that need no cryptography, cheapest first. Returns the shred and the leader who must have signed it.
    fn filter_shred(&mut self, bytes: Bytes, how: How) -> Judged<(Candidate<Parsed>, Pubkey)> {
        let view = View::read(&bytes)?;
        let (set, slot) = (SetId::of(view), view.slot());
        let mut context = self.filter_context(slot);
        if view.version() != context.shred_version {
            return Err(ShredDrop::ShredVersion.into());
        }
        if slot > context.max_slot {
            return Err(ShredDrop::SlotTooFar.into());
        }
        if slot <= context.root {
            return Err(ShredDrop::SlotRooted.into());
        }
        context.gates = self.spread.gates(slot).ok_or(DropReason::UnknownEpoch)?;
        let leader = self.spread.leader(slot).ok_or(DropReason::UnknownLeader)?;
        filter(view, &context)?;
        let by_turbine = matches!(how, How::Turbine { .. });
        if leader == self.me && by_turbine {
            return Err(DropReason::OwnSlot.into());
        }
        // A shred that came from repair or the ledger first still has to be passed on when Turbine brings it
        // (protocol/tree.md#passing-on).
        let is_late = by_turbine && !self.spread.was_sent(view);
        if !is_late && self.gather.blocks.get(&slot).is_some_and(|block| block.has_seen(view)) {
            return Err(DropReason::Seen.into());
        }
        self.gather.has_place(set)?;
        let shred = self.prehashed.parse(bytes)?;
        let share = self.spread.share(slot, how);
        Ok((Candidate { set, id: shred.id(), shred, how, share }, leader))
    }

    fn filter_context(&self, slot: Slot) -> FilterContext {
        FilterContext {
            root: self.gather.root,
            max_slot: highest_slot(self.tip, self.spread.slots_in_epoch(self.tip)),
            shred_version: self.versions.of(slot),
            gates: Gates::NONE,
        }
    }

    /// Takes the pool's answer.
    pub(crate) fn verified(&mut self, now: Now, id: u64, valid: &[bool], out: &mut Vec<Effect>) {
        let (leaders, valid) = (Relays::is_foreign(id), valid == [true]);
        let settled = if leaders { self.checks.settle(id, valid) } else { self.relays.settle(id, valid) };
        for settled in settled {
            match settled {
                Ok((shred, how)) if leaders && shred.slot() > self.gather.root => {
                    self.verify_retransmitter(now, shred, how, out)
                }
                Ok((shred, how)) => self.insert_above_root(now, shred, how, out),
                Err(why) => self.metrics.refuse(why),
            }
        }
    }

    /// Takes a shred that its leader signed. If it carries a retransmitter's signature, and this node's tree parent is
    /// known, that signature is checked against the parent first.
    fn verify_retransmitter(&mut self, now: Now, shred: Shred<Signed>, how: How, out: &mut Vec<Effect>) {
        let slot = shred.slot();
        let rule = || self.spread.gates(slot).is_some_and(|gates| gates.has(Gate::RetransmitterSignature));
        let applies =
            matches!(how, How::Turbine { .. }) && shred.resigned() && rule() && self.spread.is_staked(slot, &self.me);
        let Some(parent) = (applies && !self.is_direct()).then(|| self.spread.parent_of(now, shred.id())).flatten()
        else {
            return self.insert_shred(now, shred, how, out);
        };
        let (set, id, share) = (SetId::of(shred.view()), shred.id(), self.spread.share(slot, how));
        let offered = self.relays.offer(Candidate { set, id, shred, how, share }, parent);
        if let Some(shred) = self.await_signature(offered, out) {
            self.insert_shred(now, shred, how, out);
        }
    }

    /// Gathers a shred and passes it on, unless the root has passed its slot.
    pub(crate) fn insert_above_root(&mut self, now: Now, shred: Shred<Signed>, how: How, out: &mut Vec<Effect>) {
        if shred.slot() > self.gather.root {
            self.insert_shred(now, shred, how, out);
        } else {
            self.metrics.refuse(ShredDrop::SlotRooted);
        }
    }

    /// Gathers a shred and passes it on.
    pub(crate) fn insert_shred(&mut self, now: Now, shred: Shred<Signed>, how: How, out: &mut Vec<Effect>) {
        let shred = if matches!(how, How::Own | How::Stored) || self.is_direct() { shred } else { self.resign(shred) };
        let (slot, set) = (shred.slot(), SetId::of(shred.view()));
        let taken = self.gather.insert(now, &shred, how, out);
        if let Err(why) = taken {
            if let (DropReason::NotChosen, How::Repair { from }) = (why, how) {
                self.repair.has_other_version(now, from, &shred);
            }
            self.metrics.refuse(why);
            if !concerns_others(why) {
                return;
            }
        }
        let depth = if self.is_direct() { 0 } else { self.retransmit(now, &shred, how, out) };
        let Ok(keep) = taken else { return };
        let leader = self.spread.leader(slot).unwrap_or_default();
        self.arrivals.note(now, leader, &shred, how.in_layer(depth));
        if matches!(self.slot_status(slot), Some(Status::Complete(_)))
            && let Some(timeline) = self.arrivals.complete(now, slot)
        {
            out.push(Effect::Timeline { slot, timeline: Box::new(timeline) });
        }
        match how {
            How::Repair { .. } => self.metrics.repaired += 1,
            How::Recovered => self.metrics.recovered += 1,
            How::Synced { .. } => self.metrics.synced += 1,
            How::Turbine { .. } | How::Own | How::Stored => {}
        }
        if keep && how != How::Stored {
            self.keep.push(shred);
        }
        self.keep.append(&mut self.gather.ripe);
        if how != How::Recovered {
            self.decode(set, out);
        }
    }

    /// Has a set decoded as soon as enough of it is here.
    fn decode(&mut self, set: SetId, out: &mut Vec<Effect>) {
        if self.gather.gathered(set).is_some_and(|set| set.is_recoverable(self.is_instant)) {
            self.decoding.want(set);
        }
        while let Some(set) = self.decoding.next() {
            if let Some(shreds) = self.gather.gathered(set).and_then(|set| set.recoverable(self.is_instant)) {
                out.push(Effect::Recover(self.decoding.start(set, shreds)));
            }
        }
    }

    /// Takes what the pool decoded. It is ignored if the set was dropped in the meantime, or if another version of it
    /// is being gathered.
    pub(crate) fn recovered(
        &mut self,
        now: Now,
        id: u64,
        outcome: Result<Vec<Shred<Signed>>, RecoverError>,
        out: &mut Vec<Effect>,
    ) {
        let Some((set, root)) = self.decoding.finish(id) else { return };
        let awaits = |gathered: &Set| gathered.root() == root && gathered.is_recoverable(self.is_instant);
        if !self.gather.gathered(set).is_some_and(awaits) {
            self.metrics.decoded_too_late += 1;
        } else if outcome.is_err() {
            // The slot is not dead: a node that has all data shreds never decodes, and all must judge a block alike.
            self.metrics.sets_corrupt += 1;
            self.gather.blocks.get_mut(&set.slot).into_iter().for_each(|block| block.distrust_code(set.index));
        } else if let Some(shreds) = outcome.ok().filter(|shreds| self.are_sound(shreds)) {
            self.metrics.sets_recovered += 1;
            for shred in shreds {
                self.insert_shred(now, shred, How::Recovered, out);
            }
        } else {
            self.metrics.sets_corrupt += 1;
            self.gather.kill(set.slot, DeadReason::CorruptSet, out);
        }
        self.decode(set, out);
    }

    /// Whether each decoded shred would be accepted from outside. If not, the leader built the set wrongly.
    fn are_sound(&mut self, shreds: &[Shred<Signed>]) -> bool {
        shreds.iter().all(|shred| {
            let Some(gates) = self.spread.gates(shred.slot()) else { return false };
            let judged = filter(shred.view(), &FilterContext { gates, ..self.filter_context(shred.slot()) });
            judged.map_err(|why| self.metrics.refuse(why)).is_ok()
        })
    }

    /// Signs a shred as its retransmitter, if it has a field for that.
    fn resign(&mut self, shred: Shred<Signed>) -> Shred<Signed> {
        if !shred.resigned() {
            return shred;
        }
        let root = shred.merkle_root();
        let signature = match self.resigned {
            Some((signed, signature)) if signed == root => signature,
            _ => self.signer.sign(SignRole::ShredRoot, root.as_ref()),
        };
        self.resigned = Some((root, signature));
        shred.set_retransmitter_signature(&signature).expect("the variant has the field")
    }

    /// Passes a shred on, unless that was done before, or it came in a way that does not call for it (repair, ledger,
    /// bulk sync). Returns this node's depth in the shred's tree.
    fn retransmit(&mut self, now: Now, shred: &Shred<Signed>, how: How, out: &mut Vec<Effect>) -> u8 {
        let kind = match how {
            How::Repair { .. } | How::Stored | How::Synced { .. } => return 0,
            How::Own => {
                let receivers = self.spread.broadcast(now, shred.id()).into_iter().collect();
                self.send(shred, SendKind::Broadcast, receivers, out);
                return 0;
            }
            How::Turbine { .. } => SendKind::Retransmit,
            How::Recovered => SendKind::RetransmitRecovered,
        };
        let Some((depth, children)) = self.spread.part(now, shred.id()) else { return 0 };
        if kind == SendKind::Retransmit {
            let place = usize::from(depth).min(TreePlace::COUNT - 1);
            self.metrics.received_by_place[TreePlace::ALL[place]] += 1;
        }
        if self.spread.retransmitted.may_send(self.tip, shred).is_ok() {
            self.send(shred, kind, children, out);
        } else {
            self.metrics.unsent_again += 1;
        }
        depth
    }

    fn send(&mut self, shred: &Shred<Signed>, kind: SendKind, receivers: Vec<Receiver>, out: &mut Vec<Effect>) {
        for Receiver { to, addresses, layer } in receivers {
            let Some(addresses) = addresses else {
                self.metrics.unsent_without_address += 1;
                continue;
            };
            self.metrics.sent[kind] += 1;
            out.push(Effect::Send { to, addresses, shred: shred.payload().clone(), kind, layer });
        }
    }

    /// Whether leaders send their shreds to every node, so that nobody retransmits (protocol/poh.md#instant-slots).
    fn is_direct(&self) -> bool {
        self.is_instant && self.spread.is_small()
    }

    /// Broadcasts and gathers a set of this node's own block.
    pub(crate) fn own(&mut self, now: Now, set: FecSet, out: &mut Vec<Effect>) {
        let mut code = set.code.len();
        if self.is_direct() {
            for shred in padding::needed(&set) {
                self.send(shred, SendKind::Broadcast, self.spread.all_peers(), out);
            }
            code = 0;
        }
        for shred in set.data.into_iter().chain(set.code.into_iter().take(code)) {
            self.insert_shred(now, shred, How::Own, out);
        }
    }

    /// Sends shreds of this node's own block once more. Shreds of other leaders are ignored.
    pub(crate) fn own_again(&mut self, now: Now, shreds: Vec<Bytes>, out: &mut Vec<Effect>) {
        let signed = |bytes| Shred::raw(bytes).parse().ok()?.trust_own_ledger().ok();
        for shred in shreds.into_iter().filter_map(signed) {
            if self.spread.leader(shred.slot()) != Some(self.me) {
                continue;
            }
            if self.is_direct() {
                self.send(&shred, SendKind::Broadcast, self.spread.all_peers(), out);
            } else {
                self.retransmit(now, &shred, How::Own, out);
            }
        }
    }

    /// Takes shreds read from this node's ledger.
    pub(crate) fn stored(&mut self, now: Now, shreds: Vec<Bytes>, out: &mut Vec<Effect>) {
        let parsed: Vec<_> = shreds.into_iter().map(|bytes| Shred::raw(bytes).parse()).collect();
        hash_roots(parsed.iter().flatten());
        for parsed in parsed {
            match parsed.and_then(Shred::trust_own_ledger) {
                Ok(shred) => self.insert_above_root(now, shred, How::Stored, out),
                Err(why) => self.metrics.refuse(why),
            }
        }
    }
}

/// Whether to pass on a shred that was not taken for this reason: it may be new to others, or show them that its leader
/// contradicts itself.
const fn concerns_others(refused: DropReason) -> bool {
    use DropReason::{BeyondLast, LastTooEarly, OtherVersion, ParentConflict, Seen};
    matches!(refused, Seen | OtherVersion | ParentConflict | BeyondLast | LastTooEarly)
}
