//! Requests what Turbine did not deliver. Agave: `RepairService` and `AncestorHashesService`.
//!
//! `missing.rs` decides which shreds to request, and `requests.rs` sends those requests and matches their responses.
//! [`ancestry`] asks for bank hashes, and `by_id` for Alpenglow's blocks. All of them share one socket, one list of
//! `peers` and one timer. The timer runs only while there is work, so an idle node sleeps.

pub mod ancestry;
pub(crate) mod announced;
pub(crate) mod by_id;
mod missing;
pub(crate) mod pace;
pub(crate) mod peers;
mod requests;
pub mod wire;

use crate::{DropReason, Effect, Metrics, Refusal, RepairKind, TurbineConfig, context::Context, window::WindowService};
use ancestry::AncestorQueries;
use by_id::BlockFetcher;
use bytes::Bytes;
use missing::Backoff;
use peers::RepairPeers;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng as _};
use requests::{Attempt, Outstanding};
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::bounded::{BoundedMap, Evict, Recent};
use sundog_types::{Now, Pubkey, Slot, alpenglow::BlockRef, peer::Peer, rate::Bucket, sign::Sign};
use wire::{PING_RESPONSE_BYTES, RepairType, decode_ping, split_shred_response};

/// How often repair looks for missing shreds while there is work.
pub const TICK: Duration = Duration::from_millis(10);
/// The most outstanding requests. When full, the oldest is abandoned, and its response will be dropped.
pub(crate) const OPEN_MAX: usize = 16_384;
/// The most attempts that we remember in order not to repeat them too soon. When full, the oldest is evicted.
pub(crate) const RECENT_MAX: usize = 32_768;
/// The most slots that the node can prioritize. Any more are ignored.
pub const WANTED_MAX: usize = 64;

pub(crate) struct RepairService {
    config: TurbineConfig,
    rng: ChaCha8Rng,
    peers: RepairPeers,
    next_tick: Option<Now>,
    metrics: Metrics,

    /// Slots below this one are left to bulk sync.
    first_slot: Slot,
    /// The slots that the node needs most, in order.
    wanted: Vec<Slot>,
    /// Each tick prunes this to the window's incomplete slots, so it has the window's capacity.
    backoffs: BTreeMap<Slot, Backoff>,

    /// Requests for shreds, by nonce.
    outstanding: Recent<u32, Outstanding>,
    /// When the response to each nonce is due.
    deadlines: BoundedMap<(Now, u32), ()>,
    /// When we may repeat each recent request, and which peer got it last.
    attempts: Recent<RepairType, Attempt>,
    /// Limits how many ping signatures we verify.
    ping_checks: Bucket,

    ancestor_hashes: AncestorQueries,
    blocks: BlockFetcher,
    signer: Arc<dyn Sign>,
}

impl RepairService {
    pub(crate) fn new(signer: Arc<dyn Sign>, config: TurbineConfig, seeds: [[u8; 32]; 3]) -> Self {
        let [shreds_seed, ancestors_seed, blocks_seed] = seeds;
        Self {
            config,
            rng: ChaCha8Rng::from_seed(shreds_seed),
            peers: RepairPeers::new(),
            next_tick: None,
            metrics: Metrics::default(),
            first_slot: Slot::ZERO,
            wanted: Vec::new(),
            backoffs: BTreeMap::new(),
            outstanding: Recent::new(OPEN_MAX),
            deadlines: BoundedMap::new(OPEN_MAX, Evict::Lowest),
            attempts: Recent::new(RECENT_MAX),
            ping_checks: Bucket::new(),
            ancestor_hashes: AncestorQueries::new(Arc::clone(&signer), ancestors_seed),
            blocks: BlockFetcher::new(Arc::clone(&signer), blocks_seed),
            signer,
        }
    }

    pub(crate) fn set_slot_time(&mut self, slot_time: Duration) {
        let ticks = u32::try_from(self.config.ticks_per_slot).unwrap_or(u32::MAX);
        self.config.tick = slot_time / ticks.max(1);
    }

    pub(crate) fn set_peers(&mut self, peers: &[Peer], me: Pubkey) {
        self.peers.set(peers, me, self.config.shred_version);
    }

    /// A peer has these slots in full, so we ask it first.
    pub(crate) fn on_announced(&mut self, peer: Pubkey, slots: &[Slot]) {
        self.peers.announce(peer, slots);
    }

    pub(crate) const fn set_first_slot(&mut self, slot: Slot) {
        self.first_slot = slot;
    }

    pub(crate) fn set_wanted(&mut self, slots: Vec<Slot>) {
        self.wanted = slots;
        self.wanted.truncate(WANTED_MAX);
    }

    /// Handles a datagram from the repair socket. If it is a shred that we requested, returns it with the peer that
    /// served it. The shred is not verified yet.
    pub(crate) fn handle_response(
        &mut self,
        cx: &mut Context,
        from: SocketAddr,
        bytes: &Bytes,
    ) -> Result<Option<(Bytes, Pubkey)>, Refusal> {
        // A ping is recognized by its length alone. A response about a block id can have the same length, so we first
        // check whether the datagram ends with the nonce of such a request.
        let mut response = split_shred_response(bytes);
        if let Some(response) = response.take_if(|(_, nonce)| self.blocks.expects(*nonce)) {
            self.blocks.handle_response(cx.now, from, response, &mut self.peers)?;
            self.blocks.advance(cx.now, &mut self.peers, &mut cx.effects);
            return Ok(None);
        }

        if bytes.len() == PING_RESPONSE_BYTES {
            let ping = decode_ping(bytes).ok_or(DropReason::BadPing)?;
            let pong = self.pong(cx.now, from, &ping)?;
            cx.metrics.pongs_sent += 1;
            cx.effects.push(Effect::SendRepair {
                to: from,
                bytes: pong,
                kind: RepairKind::Pong,
            });
            self.ancestor_hashes.on_pong_sent(cx.now, &ping.from);
            return Ok(None);
        }

        let (shred, nonce) = response.ok_or(DropReason::ResponseTooShort)?;
        if self.ancestor_hashes.expects(nonce) {
            cx.effects.extend(self.ancestor_hashes.handle_response(from, bytes)?);
            return Ok(None);
        }

        let peer = self.register_response(cx.now, from, nonce, &shred)?;
        Ok(Some((shred, peer)))
    }

    pub(crate) fn request_ancestor_hashes(&mut self, cx: &mut Context, slot: Slot) {
        let peers = self.peers.iter().copied().collect();
        for peer in self.ancestor_hashes.ask(cx.now, slot, peers, &mut cx.effects) {
            self.peers.record_request(cx.now, &peer);
        }
    }

    pub(crate) fn request_block(&mut self, cx: &mut Context, block: BlockRef, leader: Pubkey) {
        self.blocks.want(cx.now, block, leader);
        self.blocks.advance(cx.now, &mut self.peers, &mut cx.effects);
    }

    /// Sends the requests and retries that are due.
    pub(crate) fn tick(&mut self, cx: &mut Context, window: &WindowService) {
        self.expire(cx.now);
        self.request_missing(cx, window);
        self.ancestor_hashes.send_retries(cx.now, &mut cx.effects);
        self.blocks.advance(cx.now, &mut self.peers, &mut cx.effects);

        for peer in self.ancestor_hashes.expire(cx.now) {
            self.on_timeout(peer);
        }
        self.next_tick = None;
    }

    /// Starts or stops the timer. A running timer is left alone, or a stream of inputs would postpone repair forever.
    pub(crate) fn update_timer(&mut self, now: Now, window: &WindowService) {
        if self.is_idle(window) {
            self.next_tick = None;
        } else if self.next_tick.is_none() {
            self.next_tick = Some(now.after(TICK));
        }
    }

    pub(crate) const fn next_tick(&self) -> Option<Now> {
        self.next_tick
    }

    /// The next tick that could send a request.
    pub(crate) fn next_useful_tick(&self, cx: &Context, window: &WindowService) -> Option<Now> {
        let tick = self.next_tick?;
        if !self.ancestor_hashes.is_idle() || !self.blocks.is_idle() {
            return Some(tick);
        }
        Some(self.quiet_until(cx.tip, window).map_or(tick, |due| due.max(tick)))
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.wanted.retain(|slot| *slot > root);
        self.peers.set_root(root);
        self.ancestor_hashes.set_root(root);
        self.blocks.set_root(root);
    }

    pub(crate) fn add_metrics(&self, metrics: Metrics) -> Metrics {
        metrics.with(&self.metrics).with(&self.ancestor_hashes.metrics)
    }

    pub(crate) fn check_invariants(&self, window: &WindowService) {
        let is_scheduled = self.next_tick.is_some();
        assert!(
            is_scheduled || self.is_idle(window),
            "turbine: the timer must run while repair has work"
        );
    }

    fn is_idle(&self, window: &WindowService) -> bool {
        let lacks_shreds = window.incomplete_from(self.first_slot).next().is_some()
            || window.orphans().range(self.first_slot..).next().is_some()
            || self
                .wanted
                .iter()
                .any(|slot| *slot >= self.first_slot && window.block(*slot).is_none());
        let can_request_shreds = lacks_shreds && !self.peers.is_empty();

        !can_request_shreds && self.ancestor_hashes.is_idle() && self.blocks.is_idle()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::{key, signer};

    #[test]
    fn the_timer_runs_only_while_there_is_work_and_is_never_postponed() {
        let config = TurbineConfig::new(7);
        let mut cx = Context::default();
        let window = WindowService::new(config);
        let mut repair = RepairService::new(signer(), config, [[0; 32]; 3]);

        repair.request_block(
            &mut cx,
            BlockRef {
                slot: Slot::new(5),
                id: Default::default(),
            },
            key(1),
        );
        repair.update_timer(cx.now, &window);
        repair.update_timer(cx.now.after(TICK / 2), &window);
        assert_eq!(repair.next_tick(), Some(cx.now.after(TICK)));

        repair.set_root(Slot::new(5));
        repair.update_timer(cx.now, &window);
        assert_eq!(repair.next_tick(), None);
    }
}
