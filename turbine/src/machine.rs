//! Turbine as a state machine: it checks, gathers and passes on what arrives, and requests what is missing.

use crate::{
    checks::Checks,
    config::{TurbineConfig, Versions},
    gather::Gather,
    gather::arrivals::{ARRIVALS_BYTES_MAX, Arrivals},
    gather::block::Status,
    gather::decoding::Decoding,
    gather::timeline::How,
    metrics::{DropReason, Metrics},
    ports::{Effect, Input, Judged, RepairKind},
    prehashed::Prehashed,
    repair::ancestry::Ancestry,
    repair::by_id::ById,
    repair::peers::RepairPeer,
    repair::serve::{Serve, ServedKind, ShredSource},
    repair::wire::{PING_RESPONSE_BYTES, decode_ping, split_shred_response},
    repair::{Repair, TICK},
    spread::Spread,
    spread::relay::Relays,
    spread::tree_cache::TreeCache,
};
use bytes::Bytes;
use rand::{RngCore as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc};
use sundog_types::{
    Effects, FecSetIndex, Hash, Machine, Now, Pubkey, Signature, Slot,
    shred::{Parsed, SHREDS_PER_KIND, Shred, Signed},
    sign::Sign,
};

/// Spreads and gathers shreds, repairs missing ones, and serves repair to others.
pub struct Turbine {
    pub(crate) config: TurbineConfig,
    pub(crate) versions: Versions,
    pub(crate) signer: Arc<dyn Sign>,
    pub(crate) me: Pubkey,
    pub(crate) spread: Spread,
    pub(crate) prehashed: Prehashed,
    pub(crate) checks: Checks,
    pub(crate) gather: Gather,
    pub(crate) repair: Repair,
    ancestry: Ancestry,
    by_id: ById,
    serve: Serve,
    pub(crate) relays: Relays,
    pub(crate) decoding: Decoding,
    pub(crate) arrivals: Arrivals,
    pub(crate) tip: Slot,
    next_tick: Option<Now>,
    /// The latest retransmitter signature: all shreds of a set share it.
    pub(crate) resigned: Option<(Hash, Signature)>,
    /// Shreds to store, collected while one input is handled.
    pub(crate) keep: Vec<Shred<Signed>>,
    pub(crate) metrics: Metrics,
    pub(crate) is_instant: bool,
}

impl Turbine {
    /// A node without known peers or epochs, at root 0. `seed` feeds nonces, the choice of peers, and ping tokens.
    #[must_use]
    pub fn new(config: TurbineConfig, signer: Arc<dyn Sign>, source: Arc<dyn ShredSource>, seed: [u8; 32]) -> Self {
        let mut rng = ChaCha8Rng::from_seed(seed);
        let mut draw = || {
            let mut bytes = [0; 32];
            rng.fill_bytes(&mut bytes);
            bytes
        };
        let me = signer.identity();
        Self {
            versions: Versions::new(config.shred_version, Vec::new()),
            config,
            me,
            spread: Spread::new(me, config, Arc::default()),
            prehashed: Prehashed::default(),
            checks: Checks::new(config.waiting_max),
            gather: Gather::new(config),
            repair: Repair::new(Arc::clone(&signer), config, draw()),
            serve: Serve::new(Arc::clone(&signer), source, draw()),
            ancestry: Ancestry::new(Arc::clone(&signer), draw()),
            by_id: ById::new(Arc::clone(&signer), draw()),
            signer,
            relays: Relays::new(),
            decoding: Decoding::new(),
            arrivals: Arrivals::new(ARRIVALS_BYTES_MAX),
            tip: Slot::ZERO,
            next_tick: None,
            resigned: None,
            keep: Vec::new(),
            metrics: Metrics::default(),
            is_instant: false,
        }
    }

    /// Sets whether the chain has instant slots. Its nodes write the padding of FEC sets themselves, and in a small
    /// cluster they get the other shreds straight from the leader.
    #[doc(hidden)]
    pub const fn set_instant_slots(&mut self, is_instant: bool) {
        self.is_instant = is_instant;
    }

    /// Shares the trees of a node that is about to start with others that see the same cluster.
    pub fn share_trees(&mut self, trees: Arc<TreeCache>) {
        self.spread = Spread::new(self.me, self.config, trees);
    }

    /// Sets the shred versions, so that shreds of blocks from before a restart of the cluster are accepted, too.
    pub fn set_versions(&mut self, versions: Versions) {
        self.versions = versions;
    }

    /// Takes what [`crate::prehashed::prehash`] made of the next [`Input::Shred`]s. It changes no effect.
    #[doc(hidden)]
    pub fn expect(&mut self, shreds: Vec<Shred<Parsed>>) {
        self.prehashed = Prehashed(shreds.into());
    }

    /// The counters since the start, and what is held and under way now.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let now = Metrics {
            waiting: (self.checks.waiting.len() + self.relays.waiting.len()) as u64,
            checks_under_way: self.checks.waiting.under_way() as u64,
            sets_decoding: self.decoding.under_way() as u64,
            ..self.metrics.clone()
        };
        now.with(&self.gather.metrics()).with(&self.repair.metrics).with(&self.ancestry.metrics)
    }

    /// The Merkle root of a complete block's last FEC set. Known while the slot is above the root.
    #[must_use]
    pub fn block_id(&self, slot: Slot) -> Option<Hash> {
        if let Status::Complete(block_id) = self.slot_status(slot)? { block_id } else { None }
    }

    /// Whether one version of a slot was chosen, or one is known to have lost.
    #[must_use]
    pub fn is_chosen(&self, slot: Slot) -> bool {
        self.gather.choices.contains_key(&slot)
    }

    /// Incomplete slots from this one on whose shreds contradict each other, the lowest first. What is here may belong
    /// to a version of which nobody has the rest, and what others have may not fit it. Slots of which a version was
    /// chosen are left out.
    pub fn mixed_from(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        self.gather.open_from(slot).filter(|slot| self.gather.is_mixed(*slot))
    }

    /// Whether a slot is incomplete and its shreds contradict each other, as in [`Self::mixed_from`].
    #[must_use]
    pub fn is_mixed(&self, slot: Slot) -> bool {
        self.gather.is_mixed(slot)
    }

    /// The parent of a slot, as its shreds name it. Known while the slot is above the root.
    #[must_use]
    pub fn parent(&self, slot: Slot) -> Option<Slot> {
        self.gather.blocks.get(&slot)?.parent
    }

    /// How many data shreds a slot has. Known once its last one is here, while the slot is above the root.
    #[must_use]
    pub fn length(&self, slot: Slot) -> Option<u32> {
        self.gather.blocks.get(&slot)?.claims.length()
    }

    /// The block id of a slot's parent, as its first FEC set names it. Known while the slot is above the root.
    #[must_use]
    pub fn parent_id(&self, slot: Slot) -> Option<Hash> {
        self.gather.blocks.get(&slot)?.chained()
    }

    /// The Merkle roots of a complete block's FEC sets. `None` if some were forgotten for lack of room.
    #[must_use]
    pub fn set_roots(&self, slot: Slot) -> Option<Vec<Hash>> {
        let block = self.gather.blocks.get(&slot)?;
        let firsts = (0..block.claims.length()?).step_by(SHREDS_PER_KIND);
        firsts.map(|first| Some(block.set(FecSetIndex::new(first))?.root())).collect()
    }

    /// The state of a slot. `None` if nothing of it is here, or it is not above the root.
    #[must_use]
    pub fn slot_status(&self, slot: Slot) -> Option<Status> {
        self.gather.blocks.get(&slot).map(|block| block.status)
    }

    /// The peers that repair may ask, and how they have answered.
    pub fn repair_peers(&self) -> impl Iterator<Item = &RepairPeer> {
        self.repair.peers.iter()
    }

    /// Approximate bytes of memory that the machine holds: shreds and what is remembered of them. Never more than
    /// [`HELD_BYTES_MAX`](crate::HELD_BYTES_MAX), whatever arrives. Each call counts everything, so do not call it
    /// often.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.gather.held_bytes()
            + self.checks.held_bytes()
            + self.relays.held_bytes()
            + self.decoding.held_bytes()
            + self.arrivals.held_bytes()
            + self.spread.held_bytes()
    }

    fn response(&mut self, now: Now, from: SocketAddr, bytes: &Bytes, out: &mut Vec<Effect>) -> Judged<()> {
        let split = split_shred_response(bytes);
        // A proof can be as long as a ping.
        if let Some(response) = split.clone().filter(|(_, nonce)| self.by_id.is_awaited(*nonce)) {
            self.by_id.answered(now, from, response, &mut self.repair.peers)?;
            self.by_id.advance(now, &mut self.repair.peers, out);
            return Ok(());
        }
        if bytes.len() == PING_RESPONSE_BYTES {
            let ping = decode_ping(bytes).ok_or(DropReason::BadPing)?;
            let pong = self.repair.pong(now, from, &ping)?;
            self.metrics.pongs_sent += 1;
            out.push(Effect::SendRepair { to: from, bytes: pong, kind: RepairKind::Pong });
            self.ancestry.ponged(now, &ping.from);
            return Ok(());
        }
        let (shred, nonce) = split.ok_or(DropReason::ResponseTooShort)?;
        if self.ancestry.is_awaited(nonce) {
            out.extend(self.ancestry.answered(from, bytes)?);
        } else {
            let from = self.repair.answered(now, from, nonce, &shred)?;
            self.receive_shred(now, shred, How::Repair { from }, out);
        }
        Ok(())
    }

    fn ask_ancestors(&mut self, now: Now, slot: Slot, out: &mut Vec<Effect>) {
        if slot > self.gather.root {
            let peers = self.repair_peers().copied().collect();
            for peer in self.ancestry.ask(now, slot, peers, out) {
                self.repair.peers.note_asked(now, &peer);
            }
        }
    }

    fn request(&mut self, now: Now, from: SocketAddr, bytes: &Bytes, out: &mut Vec<Effect>) -> Judged<()> {
        for (bytes, kind) in self.serve.answer(now, from, bytes)? {
            self.metrics.served_bytes += bytes.len() as u64;
            match kind {
                ServedKind::Shred | ServedKind::Proof => self.metrics.served += 1,
                ServedKind::Ancestors => self.metrics.served_ancestors += 1,
                ServedKind::Ping => self.metrics.pings_sent += 1,
            }
            out.push(Effect::SendServed { to: from, bytes, kind });
        }
        Ok(())
    }

    fn set_root(&mut self, root: Slot, out: &mut Vec<Effect>) {
        self.tip = self.tip.max(root);
        let timelines = self.arrivals.set_root(root).into_iter();
        out.extend(timelines.map(|t| Effect::Timeline { slot: t.slot, timeline: Box::new(t) }));
        self.relays.set_root(root);
        self.decoding.set_root(root);
        self.spread.retransmitted.set_root(root);
        self.gather.set_root(root);
        self.checks.set_root(root);
        self.repair.set_root(root);
        self.ancestry.set_root(root);
        self.by_id.set_root(root);
    }

    /// Whether there is nothing to repair, so that no timer is needed.
    fn is_idle(&self) -> bool {
        !self.repair.has_work(&self.gather) && self.ancestry.is_idle() && self.by_id.is_idle()
    }

    /// Finishes an input: emits the shreds to store, and updates counters and the timer. The shreds come first: a block
    /// must not be voted for before it is in the ledger.
    fn settle(&mut self, now: Now, from: usize, out: &mut Vec<Effect>) {
        if !self.keep.is_empty() {
            out.insert(from, Effect::Store { shreds: std::mem::take(&mut self.keep) });
        }
        for effect in &out[from..] {
            match effect {
                Effect::SendRepair { kind, .. } if *kind != RepairKind::Pong => self.metrics.repair_requests += 1,
                Effect::Complete { .. } => self.metrics.complete += 1,
                Effect::Dead { .. } => self.metrics.dead += 1,
                Effect::Duplicate { proof, .. } => {
                    self.metrics.conflicts += 1;
                    self.metrics.proofs += u64::from(proof.is_some());
                }
                _ => {}
            }
        }
        if self.is_idle() {
            self.next_tick = None;
        } else if self.next_tick.is_none() {
            self.next_tick = Some(now.after(TICK));
        }
    }
}

impl Machine for Turbine {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        let (before, mut judged) = (out.len(), Ok(()));
        match input {
            Input::Shred { bytes, from } => self.receive_shred(now, bytes, How::Turbine { layer: 0, from }, out),
            Input::Synced { from, shreds } => {
                shreds.into_iter().for_each(|shred| self.insert_above_root(now, shred, How::Synced { from }, out));
            }
            Input::RepairFrom(slot) => self.repair.from = slot,
            Input::Recovered { id, outcome } => self.recovered(now, id, outcome, out),
            Input::RepairResponse { from, bytes } => judged = self.response(now, from, &bytes, out),
            Input::RepairRequest { from, bytes } => judged = self.request(now, from, &bytes, out),
            Input::Verified { id, valid } => self.verified(now, id, &valid, out),
            Input::Own { set } => self.own(now, set, out),
            Input::OwnAgain { shreds } => self.own_again(now, shreds, out),
            Input::Stored { shreds } => self.stored(now, shreds, out),
            Input::Epoch(info) => self.spread.set_epoch(info),
            Input::Peers(peers) => {
                self.spread.set_peers(&peers);
                self.repair.peers.set(&peers, self.me, self.config.shred_version);
                self.serve.set_peers(&peers);
            }
            Input::Root(root) => self.set_root(root, out),
            Input::Tip(tip) => self.tip = self.tip.max(tip),
            Input::Announced { from, slots } => self.repair.peers.announce(from, &slots),
            Input::Wanted(slots) => self.repair.set_wanted(slots),
            Input::AskAncestors(slot) => self.ask_ancestors(now, slot, out),
            Input::Fetch(block) => {
                if let Some(leader) = self.spread.leader(block.slot).filter(|_| block.slot > self.gather.root) {
                    self.by_id.want(now, block, leader);
                    self.by_id.advance(now, &mut self.repair.peers, out);
                }
            }
            Input::Forget(slot) => {
                self.checks.forget(slot);
                self.arrivals.forget(slot);
                self.gather.renew(now, slot);
            }
            Input::Choose { slot, block_id, lost, fetch } => {
                self.metrics.chosen += 1;
                self.checks.forget(slot);
                self.arrivals.forget(slot);
                self.gather.choose(slot, block_id, lost);
                if fetch {
                    self.gather.renew(now, slot);
                }
            }
        }
        if let Err(why) = judged {
            self.metrics.refuse(why);
        }
        self.settle(now, before, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        if !self.next_tick.is_some_and(|due| now.reached(due)) {
            return;
        }
        let from = out.len();
        self.repair.tick(now, self.tip, &mut self.gather, out);
        self.ancestry.ask_again(now, out);
        self.by_id.advance(now, &mut self.repair.peers, out);
        for silent in self.ancestry.expire(now) {
            self.repair.note_silent(&silent);
        }
        self.next_tick = None;
        self.settle(now, from, out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.next_tick
    }

    fn check_invariants(&self) {
        self.checks.waiting.check_invariants();
        self.relays.waiting.check_invariants();
        self.gather.check_invariants();
        self.decoding.check_invariants();
        assert!(self.keep.is_empty(), "turbine: accepted shreds must be stored by the input that brought them");
        assert!(self.tip >= self.gather.root, "turbine: the tip must not trail the root");
        assert!(self.next_tick.is_some() || self.is_idle(), "turbine: the timer must run while repair has work");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shredder;
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use sundog_types::{ShredIndex, sign::Identity};

    struct EmptyLedger;

    impl ShredSource for EmptyLedger {
        fn data_shred(&self, _: Slot, _: ShredIndex) -> Option<Bytes> {
            None
        }

        fn highest_data_shred(&self, _: Slot) -> Option<Bytes> {
            None
        }

        fn parent(&self, _: Slot) -> Option<Slot> {
            None
        }
    }

    /// Corrupts a machine that has the first shred of slot 5.
    #[track_caller]
    fn assert_caught(invariant: &str, corrupt: fn(&mut Turbine)) {
        let signer = Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([7; 32])));
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default()).unwrap();
        let shreds = shredder.shred(&[1; 5_000], 0, false, &*signer).unwrap()[0].data[..1].to_vec();
        let mut turbine = Turbine::new(TurbineConfig::new(1), signer, Arc::new(EmptyLedger), [0; 32]);
        turbine.handle(Now::default(), Input::Synced { from: Pubkey::default(), shreds }, &mut Vec::new());
        turbine.check_invariants();
        corrupt(&mut turbine);
        let panic = catch_unwind(AssertUnwindSafe(|| turbine.check_invariants())).expect_err(invariant);
        let message = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        assert!(message.unwrap().contains(invariant), "{message:?}");
    }

    #[test]
    fn corrupt_state_violates_an_invariant() {
        assert_caught("the tip must not trail the root", |turbine| turbine.gather.root = Slot::new(1));
        assert_caught("must have a block", |turbine| turbine.gather.blocks.clear());
        assert_caught("a missing parent must be above the root", |turbine| turbine.gather.root = Slot::new(4));
        assert_caught("repaired exactly while incomplete", |turbine| {
            turbine.gather.blocks.get_mut(&Slot::new(5)).unwrap().end(Status::Complete(None));
        });
    }
}
