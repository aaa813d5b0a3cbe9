//! The Turbine state machine. [`Turbine`] routes inputs between its stages, which own all of the state.
//!
//! This file has the queries and the dispatch, and `ingest.rs` follows a shred through the stages.

mod ingest;

use crate::cluster_nodes::{ClusterNodesCache, tree_cache::TreeCache};
use crate::serve_repair::{ServeRepair, ServedKind, ShredSource};
use crate::{ArrivalPath, Effect, Input, Metrics, Mirrors, Refusal, RepairKind, Status, TurbineConfig, Versions};
use crate::{broadcast::BroadcastStage, context::Context, filter::ShredFilter, repair::RepairService};
use crate::{retransmit::RetransmitStage, sigverify::ShredSigVerifier, window::WindowService};
use bytes::Bytes;
use rand::{RngCore as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc};
use sundog_types::{
    Effects, FecSetIndex, Hash, Machine, Now, Slot,
    shred::{Parsed, SHREDS_PER_KIND, Shred},
    sign::Sign,
};

/// Broadcasts, retransmits, assembles and repairs shreds, and serves repair to other nodes.
pub struct Turbine {
    config: TurbineConfig,
    cx: Context,
    nodes: ClusterNodesCache,
    filter: ShredFilter,
    sigverify: ShredSigVerifier,
    window: WindowService,
    retransmit: RetransmitStage,
    broadcast: BroadcastStage,
    repair: RepairService,
    serve_repair: ServeRepair,
}

impl Turbine {
    /// A node without known peers or epochs, at root 0. `seed` determines nonces, the choice of peers, and ping tokens.
    #[must_use]
    pub fn new(config: TurbineConfig, signer: Arc<dyn Sign>, source: Arc<dyn ShredSource>, seed: [u8; 32]) -> Self {
        let mut rng = ChaCha8Rng::from_seed(seed);
        let mut seeds = [[0; 32]; 4];
        rng.fill_bytes(seeds.as_flattened_mut());
        let [shreds_seed, ping_secret, ancestors_seed, blocks_seed] = seeds;

        Self {
            config,
            cx: Context::default(),
            nodes: ClusterNodesCache::new(signer.identity(), config, Arc::default()),
            filter: ShredFilter::new(config.shred_version),
            sigverify: ShredSigVerifier::new(config.waiting_max),
            window: WindowService::new(config),
            retransmit: RetransmitStage::new(Arc::clone(&signer)),
            broadcast: BroadcastStage::new(false),
            repair: RepairService::new(Arc::clone(&signer), config, [shreds_seed, ancestors_seed, blocks_seed]),
            serve_repair: ServeRepair::new(signer, source, ping_secret),
        }
    }

    /// Lets the leaders of a small cluster skip the tree and send to every node, leaving out the padding of FEC sets.
    /// Receivers must rebuild that padding, so all nodes of a cluster need the same setting.
    pub const fn set_direct_broadcast(&mut self, is_allowed: bool) {
        self.broadcast = BroadcastStage::new(is_allowed);
        self.window.set_restores_padding(is_allowed);
    }

    /// Chooses the shreds that come out as [`Effect::Mirror`]. By default none do.
    pub const fn set_mirrors(&mut self, mirrors: Mirrors) {
        self.cx.mirrors = mirrors;
    }

    /// Shares a tree cache with other nodes that see the same cluster. Call it before the first input.
    pub fn share_trees(&mut self, trees: Arc<TreeCache>) {
        self.nodes = ClusterNodesCache::new(self.nodes.identity(), self.config, trees);
        self.retransmit.reset();
    }

    /// Sets the shred versions, so that shreds of blocks from before a restart of the cluster are accepted, too.
    pub fn set_versions(&mut self, versions: Versions) {
        self.filter.set_versions(versions);
    }

    /// Takes the result of [`crate::filter::prehashed::prehash`] for the next [`Input::Shred`]s. This only saves work.
    pub fn expect(&mut self, shreds: Vec<Shred<Parsed>>) {
        self.filter.expect(shreds);
    }

    /// Like [`Machine::poll_timeout`], without the ticks at which repair would only find that a block is still
    /// arriving.
    #[must_use]
    pub fn poll_wakeup(&self) -> Option<Now> {
        self.repair.next_useful_tick(&self.cx, &self.window)
    }

    /// The counters since the start, and the current gauges.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let metrics = self.sigverify.add_metrics(self.cx.metrics.clone());
        self.repair.add_metrics(self.window.add_metrics(metrics))
    }

    /// The Merkle root of a complete block's last FEC set. Known while the slot is above the root.
    #[must_use]
    pub fn block_id(&self, slot: Slot) -> Option<Hash> {
        if let Status::Complete(block_id) = self.slot_status(slot)? {
            block_id
        } else {
            None
        }
    }

    /// Whether [`Input::Choose`] has restricted which block a slot accepts.
    #[must_use]
    pub fn is_chosen(&self, slot: Slot) -> bool {
        self.window.is_chosen(slot)
    }

    /// The incomplete slots from `slot` on that have conflicting shreds and no chosen block, in ascending order. Our
    /// shreds may be from a block that no peer has the rest of, so repair alone may never complete such a slot.
    pub fn mixed_from(&self, slot: Slot) -> impl Iterator<Item = Slot> + '_ {
        self.window
            .incomplete_from(slot)
            .filter(|slot| self.window.is_mixed(*slot))
    }

    /// Whether a slot is one of those that [`Self::mixed_from`] lists.
    #[must_use]
    pub fn is_mixed(&self, slot: Slot) -> bool {
        self.window.is_mixed(slot)
    }

    /// Whether a slot holds FEC sets that do not chain, as when they come from two versions of a duplicate block.
    #[must_use]
    pub fn has_broken_chain(&self, slot: Slot) -> bool {
        self.window.block(slot).is_some_and(|block| block.has_broken_chain())
    }

    /// The parent of a slot, as its shreds name it. Known while the slot is above the root.
    #[must_use]
    pub fn parent(&self, slot: Slot) -> Option<Slot> {
        self.window.block(slot)?.bounds().parent()
    }

    /// How many data shreds a slot has. Known once its last one is here, while the slot is above the root.
    #[must_use]
    pub fn length(&self, slot: Slot) -> Option<u32> {
        self.window.block(slot)?.bounds().num_data_shreds()
    }

    /// The block id of a slot's parent, as its first FEC set names it. Known while the slot is above the root.
    #[must_use]
    pub fn parent_id(&self, slot: Slot) -> Option<Hash> {
        Some(self.window.block(slot)?.fec_set(FecSetIndex::ZERO)?.chained_root())
    }

    /// The Merkle roots of a complete block's FEC sets. `None` if any of them was evicted.
    #[must_use]
    pub fn set_roots(&self, slot: Slot) -> Option<Vec<Hash>> {
        let block = self.window.block(slot)?;
        let firsts = (0..block.bounds().num_data_shreds()?).step_by(SHREDS_PER_KIND);
        firsts
            .map(|first| Some(block.fec_set(FecSetIndex::new(first))?.merkle_root()))
            .collect()
    }

    /// The state of a slot. `None` if we have none of its shreds, or it is not above the root.
    #[must_use]
    pub fn slot_status(&self, slot: Slot) -> Option<Status> {
        self.window.block(slot).map(|block| block.status())
    }

    /// Estimates the memory in use, which never exceeds [`HELD_BYTES_MAX`](crate::HELD_BYTES_MAX). Each call walks all
    /// of the state, so do not call it often.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.sigverify.held_bytes() + self.window.held_bytes() + self.retransmit.held_bytes() + self.nodes.held_bytes()
    }

    fn dispatch(&mut self, input: Input) -> Result<(), Refusal> {
        let Self {
            cx,
            nodes,
            window,
            repair,
            ..
        } = self;
        match input {
            Input::Shred { bytes, from } => self.receive_shred(bytes, ArrivalPath::Turbine { layer: 0, from })?,
            Input::Verified { id, valid } => self.handle_verified(id, valid == [true]),
            Input::Recovered { id, outcome } => self.insert_recovered(id, outcome),
            Input::Broadcast { set } => self.broadcast_and_insert(set),
            Input::Rebroadcast { shreds } => self.broadcast.rebroadcast(cx, shreds, nodes),
            Input::Stored { shreds } => self.insert_stored(shreds),
            Input::Synced { from, shreds } => {
                for shred in shreds {
                    self.insert_above_root(shred, ArrivalPath::Synced { from });
                }
            }

            Input::RepairRequest { from, bytes } => self.serve(from, &bytes)?,
            Input::RepairResponse { from, bytes } => {
                if let Some((shred, peer)) = repair.handle_response(cx, from, &bytes)? {
                    self.receive_shred(shred, ArrivalPath::Repair { from: peer })?;
                }
            }
            Input::RepairFrom(slot) => repair.set_first_slot(slot),
            Input::Announced { from, slots } => repair.on_announced(from, &slots),
            Input::Wanted(slots) => repair.set_wanted(slots),
            Input::RequestAncestorHashes(slot) if slot <= window.root() => {}
            Input::RequestAncestorHashes(slot) => repair.request_ancestor_hashes(cx, slot),
            Input::Fetch(block) if block.slot <= window.root() => {}
            Input::Fetch(block) => {
                if let Some(leader) = nodes.leader(block.slot) {
                    repair.request_block(cx, block, leader);
                }
            }

            Input::Forget(slot) => {
                self.sigverify.purge_slot(slot);
                window.purge_slot(slot);
                window.add_orphan(cx.now, slot);
            }
            Input::Choose {
                slot,
                block_id,
                lost,
                fetch,
            } => {
                cx.metrics.chosen += 1;
                self.sigverify.purge_slot(slot);
                window.choose_block(slot, block_id, lost);
                if fetch {
                    window.add_orphan(cx.now, slot);
                }
            }

            Input::Epoch(info) => nodes.set_epoch(info),
            Input::Peers(peers) => {
                nodes.set_peers(&peers);
                repair.set_peers(&peers, nodes.identity());
                self.serve_repair.set_peers(&peers);
            }
            Input::Tip(tip) => cx.tip = cx.tip.max(tip),
            Input::SlotTime(slot_time) => repair.set_slot_time(slot_time),
            Input::Root(root) => {
                cx.tip = cx.tip.max(root);
                self.sigverify.set_root(root);
                self.retransmit.set_root(root);
                window.set_root(cx, root);
                repair.set_root(root);
            }
        }
        Ok(())
    }

    fn serve(&mut self, from: SocketAddr, request: &Bytes) -> Result<(), Refusal> {
        let cx = &mut self.cx;
        for (bytes, kind) in self.serve_repair.answer(cx.now, from, request)? {
            cx.metrics.served_bytes += bytes.len() as u64;
            match kind {
                ServedKind::Shred | ServedKind::Proof => cx.metrics.served += 1,
                ServedKind::Ancestors => cx.metrics.served_ancestors += 1,
                ServedKind::Ping => cx.metrics.pings_sent += 1,
            }
            cx.effects.push(Effect::SendServed { to: from, bytes, kind });
        }
        Ok(())
    }

    /// Runs one input or timeout, and then the bookkeeping that any of them may need.
    fn step(&mut self, now: Now, out: &mut Vec<Effect>, work: impl FnOnce(&mut Self)) {
        let first_effect = out.len();
        self.cx.now = now;
        std::mem::swap(&mut self.cx.effects, out);

        work(self);
        self.window.flush(&mut self.cx, first_effect);
        self.repair.update_timer(now, &self.window);

        std::mem::swap(&mut self.cx.effects, out);
        count_effects(&mut self.cx.metrics, &out[first_effect..]);
    }
}

/// Counts the effects that are emitted from several places.
fn count_effects(metrics: &mut Metrics, effects: &[Effect]) {
    for effect in effects {
        match effect {
            Effect::SendRepair { kind, .. } if *kind != RepairKind::Pong => metrics.repair_requests += 1,
            Effect::Complete { .. } => metrics.complete += 1,
            Effect::Dead { .. } => metrics.dead += 1,
            Effect::Duplicate { proof, .. } => {
                metrics.conflicts += 1;
                metrics.proofs += u64::from(proof.is_some());
            }
            _ => {}
        }
    }
}

impl Machine for Turbine {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        self.step(now, out, |turbine| {
            if let Err(why) = turbine.dispatch(input) {
                turbine.cx.metrics.refuse(why);
            }
        });
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        if self.repair.next_tick().is_some_and(|due| now.reached(due)) {
            self.step(now, out, |turbine| {
                turbine.repair.tick(&mut turbine.cx, &turbine.window)
            });
        }
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.repair.next_tick()
    }

    fn check_invariants(&self) {
        self.sigverify.check_invariants();
        self.window.check_invariants();
        assert!(
            self.cx.tip >= self.window.root(),
            "turbine: the tip must not trail the root"
        );
        self.repair.check_invariants(&self.window);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::Shredder;
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use sundog_types::{Pubkey, ShredIndex, sign::Identity};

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

    /// Corrupts the window of a machine that has the first shred of slot 5.
    #[track_caller]
    pub(crate) fn assert_caught(invariant: &str, corrupt: fn(&mut WindowService)) {
        let signer = Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([7; 32])));
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default()).unwrap();
        let shreds = shredder.shred(&[1; 5_000], 0, false, &*signer).unwrap()[0].data[..1].to_vec();
        let mut turbine = Turbine::new(TurbineConfig::new(1), signer, Arc::new(EmptyLedger), [0; 32]);
        turbine.handle(
            Now::default(),
            Input::Synced {
                from: Pubkey::default(),
                shreds,
            },
            &mut Vec::new(),
        );
        turbine.check_invariants();
        corrupt(&mut turbine.window);

        let panic = catch_unwind(AssertUnwindSafe(|| turbine.check_invariants())).expect_err(invariant);
        let message = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or(panic.downcast_ref::<&str>().copied());
        assert!(message.unwrap().contains(invariant), "{message:?}");
    }
}
