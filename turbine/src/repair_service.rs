//! Requests what Turbine did not deliver: missing shreds, ancestor hashes, and whole blocks by id.
//!
//! The three requesters share a socket, a peer list and a timer. This part owns them, and routes each response by its
//! nonce. The timer runs only while there is work, so an idle node sleeps. Agave: `RepairService` and
//! `AncestorHashesService`.

use crate::{
    config::TurbineConfig,
    context::Context,
    gather::Assembler,
    metrics::{DropReason, Metrics, Refusal},
    ports::{Effect, RepairKind},
    repair::{
        Repair, TICK,
        ancestry::Ancestry,
        by_id::ById,
        wire::{PING_RESPONSE_BYTES, decode_ping, split_shred_response},
    },
};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc};
use sundog_types::{Now, Pubkey, Slot, alpenglow::BlockRef, sign::Sign};

pub(crate) struct RepairService {
    pub(crate) shreds: Repair,
    ancestor_hashes: Ancestry,
    blocks: ById,
    next_tick: Option<Now>,
}

impl RepairService {
    pub(crate) fn new(signer: &Arc<dyn Sign>, config: TurbineConfig, seeds: [[u8; 32]; 3]) -> Self {
        Self {
            shreds: Repair::new(Arc::clone(signer), config, seeds[0]),
            ancestor_hashes: Ancestry::new(Arc::clone(signer), seeds[1]),
            blocks: ById::new(Arc::clone(signer), seeds[2]),
            next_tick: None,
        }
    }

    /// Handles a datagram from the repair socket. If it is a shred that we requested, returns it with the peer that
    /// served it. The shred is not verified yet.
    pub(crate) fn handle_response(
        &mut self,
        cx: &mut Context,
        from: SocketAddr,
        bytes: &Bytes,
    ) -> Result<Option<(Bytes, Pubkey)>, Refusal> {
        // A ping is recognized by its length alone. A Merkle proof can have the same length, so try its nonce first.
        let mut response = split_shred_response(bytes);
        if let Some(response) = response.take_if(|(_, nonce)| self.blocks.is_awaited(*nonce)) {
            self.blocks.answered(cx.now, from, response, &mut self.shreds.peers)?;
            self.blocks.advance(cx.now, &mut self.shreds.peers, &mut cx.effects);
            return Ok(None);
        }

        if bytes.len() == PING_RESPONSE_BYTES {
            let ping = decode_ping(bytes).ok_or(DropReason::BadPing)?;
            let pong = self.shreds.pong(cx.now, from, &ping)?;
            cx.metrics.pongs_sent += 1;
            cx.effects.push(Effect::SendRepair { to: from, bytes: pong, kind: RepairKind::Pong });
            self.ancestor_hashes.ponged(cx.now, &ping.from);
            return Ok(None);
        }

        let (shred, nonce) = response.ok_or(DropReason::ResponseTooShort)?;
        if self.ancestor_hashes.is_awaited(nonce) {
            cx.effects.extend(self.ancestor_hashes.answered(from, bytes)?);
            return Ok(None);
        }

        let peer = self.shreds.answered(cx.now, from, nonce, &shred)?;
        Ok(Some((shred, peer)))
    }

    pub(crate) fn request_ancestor_hashes(&mut self, cx: &mut Context, slot: Slot) {
        let peers = self.shreds.peers.iter().copied().collect();
        for peer in self.ancestor_hashes.ask(cx.now, slot, peers, &mut cx.effects) {
            self.shreds.peers.note_asked(cx.now, &peer);
        }
    }

    pub(crate) fn request_block(&mut self, cx: &mut Context, block: BlockRef, leader: Pubkey) {
        self.blocks.want(cx.now, block, leader);
        self.blocks.advance(cx.now, &mut self.shreds.peers, &mut cx.effects);
    }

    /// Sends the requests and retries that are due.
    pub(crate) fn tick(&mut self, cx: &mut Context, assembler: &mut Assembler) {
        self.shreds.tick(cx.now, cx.tip, assembler, &mut cx.effects);
        self.ancestor_hashes.ask_again(cx.now, &mut cx.effects);
        self.blocks.advance(cx.now, &mut self.shreds.peers, &mut cx.effects);

        for peer in self.ancestor_hashes.expire(cx.now) {
            self.shreds.note_silent(&peer);
        }
        self.next_tick = None;
    }

    /// Starts or stops the timer. A running timer is left alone, or a stream of inputs would postpone repair forever.
    pub(crate) fn update_timer(&mut self, now: Now, assembler: &Assembler) {
        if self.is_idle(assembler) {
            self.next_tick = None;
        } else if self.next_tick.is_none() {
            self.next_tick = Some(now.after(TICK));
        }
    }

    pub(crate) const fn next_tick(&self) -> Option<Now> {
        self.next_tick
    }

    /// The next tick that could send a request.
    pub(crate) fn next_useful_tick(&self, cx: &Context, assembler: &Assembler) -> Option<Now> {
        let tick = self.next_tick?;
        if !self.ancestor_hashes.is_idle() || !self.blocks.is_idle() {
            return Some(tick);
        }
        Some(self.shreds.next_glance(cx.tip, assembler).map_or(tick, |glance| glance.max(tick)))
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.shreds.set_root(root);
        self.ancestor_hashes.set_root(root);
        self.blocks.set_root(root);
    }

    pub(crate) fn add_metrics(&self, metrics: Metrics) -> Metrics {
        metrics.with(&self.shreds.metrics).with(&self.ancestor_hashes.metrics)
    }

    pub(crate) fn check_invariants(&self, assembler: &Assembler) {
        let is_scheduled = self.next_tick.is_some();
        assert!(is_scheduled || self.is_idle(assembler), "turbine: the timer must run while repair has work");
    }

    fn is_idle(&self, assembler: &Assembler) -> bool {
        !self.shreds.has_work(assembler) && self.ancestor_hashes.is_idle() && self.blocks.is_idle()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spread::tests::{key, signer};

    #[test]
    fn the_timer_runs_only_while_there_is_work_and_is_never_postponed() {
        let config = TurbineConfig::new(7);
        let (mut cx, assembler) = (Context::default(), Assembler::new(config));
        let mut repair = RepairService::new(&signer(), config, [[0; 32]; 3]);

        repair.request_block(&mut cx, BlockRef { slot: Slot::new(5), id: Default::default() }, key(1));
        repair.update_timer(cx.now, &assembler);
        repair.update_timer(cx.now.after(TICK / 2), &assembler);
        assert_eq!(repair.next_tick(), Some(cx.now.after(TICK)));

        repair.set_root(Slot::new(5));
        repair.update_timer(cx.now, &assembler);
        assert_eq!(repair.next_tick(), None);
    }
}
