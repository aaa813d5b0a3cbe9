//! A shred's path through the stages: filter, verify, insert, retransmit, recover.
//!
//! Anyone can send us shreds, so the checks run from cheapest to most expensive:
//!
//! 1. The headers: shred version, slot, index, parent and erasure layout.
//! 2. Whether we already have the shred, and whether the window has room for its FEC set.
//! 3. Whether the sender has room in the verification queue.
//! 4. The Merkle proof, which takes 7 hashes. For staked peers, the network thread has usually done these.
//! 5. The leader's signature, which takes 50 microseconds per FEC set.
//! 6. Our tree parent's signature, if the shred is resigned.
//!
//! Only a shred that passes all six can evict another.

use super::Turbine;
use crate::sigverify::{Signer, queue::Unverified};
use crate::{ArrivalPath, DropReason, FecSet, RecoverError, Refusal, SendKind, Sender};
use crate::{MirrorKind, retransmit::should_retransmit_rejected, set_id::SetId};
use bytes::Bytes;
use sundog_types::shred::{DropReason as ShredDrop, Shred, Signed, View, hash_roots};

impl Turbine {
    /// Handles an unverified shred from the tree or from repair.
    pub(super) fn receive_shred(&mut self, bytes: Bytes, source: ArrivalPath) -> Result<(), Refusal> {
        let view = View::read(&bytes)?;
        let set = SetId::of(view);
        let slot = set.slot;
        let leader = self.filter.check(&self.cx, view, self.window.root(), &self.nodes)?;

        // A leader is not part of its own trees, but it may have to repair its own block after a restart.
        let is_from_tree = matches!(source, ArrivalPath::Turbine { .. });
        if is_from_tree && leader == self.nodes.identity() {
            return Err(DropReason::OwnSlot.into());
        }

        // Even if repair beat the tree to this shred, our children are still waiting for it.
        let needs_retransmit = is_from_tree && !self.retransmit.was_sent(view);
        if !needs_retransmit && self.window.block(slot).is_some_and(|block| block.has_seen(view)) {
            return Err(DropReason::Seen.into());
        }
        self.window.check_room(set)?;

        let shred = self.filter.parse(bytes)?;
        let unverified = Unverified {
            set,
            id: shred.id(),
            shred,
            source,
            share: self.nodes.share(slot, source),
        };
        if let Some(shred) = self.sigverify.verify_leader(&mut self.cx, unverified, leader) {
            self.verify_retransmitter(shred, source);
        }
        Ok(())
    }

    /// Resumes the shreds that were waiting for a signature check. The root may have passed them in the meantime.
    pub(super) fn handle_verified(&mut self, id: u64, is_valid: bool) {
        let (signer, released) = self.sigverify.finish(id, is_valid);
        for outcome in released {
            match outcome {
                Ok((shred, source)) if signer == Signer::Leader && shred.slot() > self.window.root() => {
                    self.verify_retransmitter(shred, source);
                }
                Ok((shred, source)) => self.insert_above_root(shred, source),
                Err(why) => self.cx.metrics.refuse(why),
            }
        }
    }

    /// Inserts a shred whose leader's signature is valid, unless it must first wait for a check of our tree parent's.
    fn verify_retransmitter(&mut self, shred: Shred<Signed>, source: ArrivalPath) {
        // A shred that did not come through the tree has no parent's signature to check.
        if self.broadcast.is_direct(&self.nodes) || self.is_from_leader(&shred, source) {
            return self.insert(shred, source);
        }

        let verified = self
            .sigverify
            .verify_retransmitter(&mut self.cx, shred, source, &mut self.nodes);
        if let Some(shred) = verified {
            self.insert(shred, source);
        }
    }

    /// Whether the shred came from its leader, over an authenticated connection. Such a copy has bypassed the tree.
    fn is_from_leader(&self, shred: &Shred<Signed>, source: ArrivalPath) -> bool {
        let ArrivalPath::Turbine {
            from: Sender::Peer(peer),
            ..
        } = source
        else {
            return false;
        };
        self.nodes.leader(shred.slot()) == Some(peer)
    }

    /// Like [`Self::insert`], but drops the shred if its slot is rooted.
    pub(super) fn insert_above_root(&mut self, shred: Shred<Signed>, source: ArrivalPath) {
        if shred.slot() > self.window.root() {
            self.insert(shred, source);
        } else {
            self.cx.metrics.refuse(ShredDrop::SlotRooted);
        }
    }

    /// Inserts a verified shred into the window, and sends it down its tree.
    fn insert(&mut self, mut shred: Shred<Signed>, source: ArrivalPath) {
        let is_from_leader = self.is_from_leader(&shred, source);
        let Self {
            cx,
            nodes,
            window,
            retransmit,
            broadcast,
            repair,
            ..
        } = self;

        // In a small cluster, leaders may send straight to every node, and then nobody retransmits.
        let uses_tree = !broadcast.is_direct(nodes);
        if uses_tree && !matches!(source, ArrivalPath::Own | ArrivalPath::Stored) {
            shred = retransmit.resign(shred);
        }

        let set = SetId::of(shred.view());
        if window.block(set.slot).is_none() {
            repair.on_new_block(set.slot);
        }

        let inserted = window.insert(cx, &shred, source);
        if let Err(why) = inserted {
            cx.metrics.refuse(why);
            // This peer holds the wrong block of a duplicate slot, so repair should ask someone else.
            if let (DropReason::NotChosen, ArrivalPath::Repair { from }) = (why, source) {
                repair.on_wrong_block(cx.now, from, shred.id());
            }
            if !should_retransmit_rejected(why) {
                return;
            }
        }

        // Retransmitting also tells us our layer in the shred's tree, which the timeline records.
        let mut layer = 0;
        if uses_tree {
            match source {
                ArrivalPath::Own => broadcast.broadcast(cx, &shred, nodes),
                ArrivalPath::Turbine { .. } => layer = retransmit.retransmit(cx, &shred, SendKind::Retransmit, nodes),
                // Our children missed whatever we missed.
                ArrivalPath::Recovered => {
                    layer = retransmit.retransmit(cx, &shred, SendKind::RetransmitRecovered, nodes)
                }
                // These are old enough that our children have repaired them too.
                ArrivalPath::Repair { .. } | ArrivalPath::Stored | ArrivalPath::Synced { .. } => {}
            }
        } else if inserted.is_ok() && matches!(source, ArrivalPath::Turbine { .. } | ArrivalPath::Recovered) {
            cx.mirror(&shred, MirrorKind::Retransmitted);
        }

        if inserted.is_err() {
            return;
        }
        repair.on_shred_inserted(cx.now, set.slot, window);
        let layer = if is_from_leader { 0 } else { layer };
        let leader = nodes.leader(set.slot).unwrap_or_default();
        window.record_arrival(cx, &shred, source.in_layer(layer), leader);

        // Recovered shreds are inserted in a batch, after which `insert_recovered` makes this call.
        if source != ArrivalPath::Recovered {
            window.try_recover(cx, set);
        }
    }

    /// Inserts the shreds that a recovery job returned, and starts the jobs that were waiting for the pool.
    pub(super) fn insert_recovered(&mut self, job: u64, outcome: Result<Vec<Shred<Signed>>, RecoverError>) {
        let root = self.window.root();
        let are_valid = |cx: &mut _, shreds: &[_]| self.filter.accepts_recovered(cx, shreds, root, &self.nodes);
        let Some((set, shreds)) = self.window.finish_recovery(&mut self.cx, job, outcome, are_valid) else {
            return;
        };

        for shred in shreds {
            self.insert(shred, ArrivalPath::Recovered);
        }
        self.window.try_recover(&mut self.cx, set);
    }

    /// Broadcasts and inserts an FEC set of our own block.
    pub(super) fn broadcast_and_insert(&mut self, mut set: FecSet) {
        // A reader cannot rebuild the padding that a direct broadcast leaves out, so it gets the whole set.
        for shred in set.data.iter().chain(&set.code) {
            self.cx.mirror(shred, MirrorKind::Own);
        }

        if self.broadcast.is_direct(&self.nodes) {
            self.broadcast.broadcast_unpadded(&mut self.cx, &set, &mut self.nodes);
            // Repair serves only data shreds, so the coding shreds have no further use.
            set.code.clear();
        }

        for shred in set.data.into_iter().chain(set.code) {
            self.insert(shred, ArrivalPath::Own);
        }
    }

    /// Inserts shreds from our ledger. Their signatures were verified before they were stored.
    pub(super) fn insert_stored(&mut self, shreds: Vec<Bytes>) {
        let parsed: Vec<_> = shreds.into_iter().map(|bytes| Shred::raw(bytes).parse()).collect();
        hash_roots(parsed.iter().flatten());

        for shred in parsed {
            match shred.and_then(Shred::trust_own_ledger) {
                Ok(shred) => self.insert_above_root(shred, ArrivalPath::Stored),
                Err(why) => self.cx.metrics.refuse(why),
            }
        }
    }
}
