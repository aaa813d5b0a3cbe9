//! Downloads blocks from untrusted peers, and releases them as one chain.
//!
//! ```text
//!  planned range --> requested --> verified --> builds on the last block? --yes--> released
//!        ^               |            |                  | no
//!        +--- drop the peer at fault -+--------------- dispute
//! ```
//!
//! This part owns every request from the time it is planned until its blocks are released. Links close through it, so
//! that no request is left waiting on one. The client decides when it runs, and up to which slot.
//!
//! To *release* a block is to hand it to the node for replay. A *dispute* opens when a verified block does not build
//! on the last one released, and ends when we know which of the two is wrong. Besides ranges of slots, we fetch
//! *wanted* blocks: single ones that the node asks for by id.

use super::{
    check::{Expect, Fault, RangeChecked},
    config::SyncConfig,
    connections::Connections,
    context::Context,
    links::Link,
    peers::Offense,
    ports::{Effect, LinkId},
    ranges::{Mismatch, Ranges, Release},
    refusal::Refusal,
    requests::{BLOCK_BYTES_MAX, BlockKey, Purpose, Request, Requests},
    verifier::BlockVerifier,
    wanted::WantedBlocks,
    wire::Message,
};
use crate::{EpochInfo, Versions};
use sundog_types::{Pubkey, Slot};

/// Blocks released in one step. The node's thread assembles them at once, and has other work to do.
const RELEASE_BATCH: usize = 16;

#[derive(Debug)]
pub(super) struct Downloader {
    config: SyncConfig,
    ranges: Ranges,
    wanted: WantedBlocks,
    requests: Requests,
    verifier: BlockVerifier,
    /// A block that does not build on the last one released. No range is released until we know which is wrong.
    dispute: Option<Mismatch>,
}

/// The outcome of one batch of releases.
pub(super) struct Released {
    pub(super) made_progress: bool,
    pub(super) may_have_more: bool,
}

impl Downloader {
    pub(super) fn new(config: SyncConfig) -> Self {
        Self {
            config,
            ranges: Ranges::default(),
            wanted: WantedBlocks::default(),
            requests: Requests::new(&config),
            verifier: BlockVerifier::new(config.shred_version),
            dispute: None,
        }
    }

    pub(super) const fn ranges(&self) -> &Ranges {
        &self.ranges
    }

    pub(super) const fn wanted(&self) -> &WantedBlocks {
        &self.wanted
    }

    pub(super) const fn requests(&self) -> &Requests {
        &self.requests
    }

    pub(super) fn set_versions(&mut self, versions: Versions) {
        self.verifier.set_versions(versions);
    }

    pub(super) fn set_epoch(&mut self, epoch: EpochInfo) {
        self.verifier.set_epoch(epoch);
    }

    /// Follows replay and the root during a sync.
    pub(super) fn handle_chain_update(&mut self, cx: &Context, net: &mut Connections) {
        // Turbine and repair have overtaken the download.
        if cx.chain.applied > self.ranges.next {
            self.restart(cx);
        }

        // A rooted block is the only proof that its server was honest.
        for peer in self.ranges.set_root(cx.chain.root) {
            net.forgive(&peer);
        }
    }

    /// Stops planning beyond a target that has fallen.
    pub(super) fn truncate_ranges(&mut self, target: Slot) {
        self.ranges.truncate(target);
    }

    /// Discards every range, and continues after the last replayed block.
    pub(super) fn restart(&mut self, cx: &Context) {
        self.ranges.restart(cx.chain.applied, cx.chain.applied_id);
        self.dispute = None;
    }

    /// Plans ranges up to `target`, and requests each from the least busy peer that has all of it.
    pub(super) fn request_ranges(&mut self, cx: &mut Context, net: &Connections, target: Slot) {
        let first_unverifiable = self.verifier.first_unknown_slot(self.ranges.next);
        self.ranges.plan(target, first_unverifiable, self.config.ranges_max);

        for (from, end) in self.ranges.wanted() {
            // The first range is exempt from the memory limit, because nothing can be released without it.
            let verifying: usize = self.verifier.pending().values().map(|request| request.bytes).sum();
            let held_bytes = self.requests.bytes() + self.ranges.bytes().max(verifying);
            if from != self.ranges.front() && held_bytes + self.config.answer_bytes > self.config.bytes_max {
                return;
            }

            let last = end.saturating_sub(1);
            let holders = net
                .links()
                .sources()
                .filter(|source| source.held.lowest <= from && source.held.root >= last);
            let loads = holders.map(|source| (self.requests.count_on(source.link), source));
            let available = loads.filter(|(load, _)| *load < self.config.requests_per_peer);
            let Some((_, source)) = available.min_by_key(|(load, source)| (*load, source.link)) else {
                continue;
            };

            let id = self.requests.send(cx, source, Purpose::Range { from, end });
            self.ranges.mark_requested(from, id);
            cx.metrics.ranges_asked += 1;
        }
    }

    /// Queues a single block, unless its leader is unknown or too many blocks are wanted.
    pub(super) fn want(&mut self, cx: &mut Context, block: BlockKey) {
        let is_queued = self.verifier.knows_leader(block.slot) && self.wanted.insert(block);
        if !is_queued {
            cx.metrics.wanted_given_up += 1;
        }
    }

    /// Requests each wanted block from a peer that was not asked yet. Once all connected peers have failed,
    /// `may_rotate` allows closing a link to make room for another.
    pub(super) fn request_wanted(&mut self, cx: &mut Context, net: &mut Connections, may_rotate: bool) {
        let is_connecting = net.is_connecting();
        let has_more_peers = is_connecting || net.can_dial(cx.now);

        for block in self.wanted.idle() {
            let untried: Vec<_> = net
                .links()
                .sources()
                .filter(|peer| self.wanted.is_worth_asking(&block, peer))
                .collect();
            let available = untried
                .iter()
                .find(|source| self.requests.count_on(source.link) < self.config.requests_per_peer);

            if self.wanted.is_exhausted(&block) || (untried.is_empty() && !has_more_peers) {
                self.wanted.remove(&block);
                cx.metrics.wanted_given_up += 1;
            } else if let Some(&source) = available {
                self.wanted.mark_requested(&block, source.peer);
                self.requests.send(cx, source, Purpose::Want(block));
            } else if untried.is_empty() && !is_connecting && may_rotate {
                self.close_idle_link(cx, net);
            }
        }
    }

    /// Handles a message from a server.
    pub(super) fn handle_response(
        &mut self,
        cx: &mut Context,
        net: &mut Connections,
        link: LinkId,
        message: Message,
    ) -> Result<(), Refusal> {
        match message {
            Message::Pong(held) => net.link_mut(link)?.held = Some(held),
            Message::Announce { slot, .. } => {
                if let Some(held) = &mut net.link_mut(link)?.held {
                    held.root = held.root.max(slot);
                    held.highest = held.highest.max(slot);
                }
            }
            Message::Peers(peers) => {
                if !std::mem::take(&mut net.link_mut(link)?.asked_peers) {
                    return Err(Refusal::Unexpected);
                }
                net.learn_peers(peers);
            }

            // Ids are easy to guess, so a peer may answer only the requests that went to it.
            Message::Blocks { id, blocks, next, more } if self.requests.link(id) == Some(link) => {
                self.requests.buffered_bytes = self.ranges.bytes();
                if let Some(request) = self.requests.add_part(cx.now, id, blocks, more)? {
                    self.verify(cx, id, request, next)?;
                }
            }
            Message::NotHeld { id, lowest } if self.requests.link(id) == Some(link) => {
                self.handle_not_held(cx, net, id, lowest)?
            }
            _ => return Err(Refusal::Unexpected),
        }
        Ok(())
    }

    /// Starts verifying a complete response, which covers the slots below `next`.
    fn verify(&mut self, cx: &mut Context, id: u64, request: Request, next: Slot) -> Result<(), Refusal> {
        let expect = match request.purpose {
            Purpose::Range { from, end } => {
                if next <= from || next > end {
                    self.ranges.mark_failed(from, id);
                    return Err(Refusal::Malformed);
                }
                if !self.ranges.mark_checking(from, id, next, request.bytes) {
                    return Ok(());
                }

                // A peer must show the block at its claimed root, or it could pass off any range as skipped.
                let required_slot = if (from..next).contains(&request.root) {
                    Some(request.root)
                } else {
                    None
                };
                Expect {
                    from,
                    end: next,
                    required_slot,
                    block_id: None,
                }
            }
            Purpose::Want(block) | Purpose::Dispute(block) => Expect::block(block.slot, block.id),
        };

        if request.bytes > BLOCK_BYTES_MAX && expect.block_id.is_some() {
            self.requeue(cx, id, request.purpose);
            return Err(Refusal::Malformed);
        }
        self.verifier.start(cx, id, expect, request);
        Ok(())
    }

    /// Handles a server's response that it lacks what request `id` asked for, and has nothing below `lowest`.
    fn handle_not_held(
        &mut self,
        cx: &mut Context,
        net: &mut Connections,
        id: u64,
        lowest: Slot,
    ) -> Result<(), Refusal> {
        let request = self.requests.open.remove(&id).ok_or(Refusal::Unexpected)?;
        self.requeue(cx, id, request.purpose);

        // The peer advertised this range. Its only excuse is that it has purged its oldest slots since then.
        if let Purpose::Range { from, .. } = request.purpose {
            match &mut net.link_mut(request.link)?.held {
                Some(held) if lowest > from && lowest > held.lowest => held.lowest = lowest,
                _ => return Err(Refusal::WrongBlock),
            }
        }

        self.resolve_if_unanswered(cx, net);
        Ok(())
    }

    /// Handles the thread pool's verdict on a response.
    pub(super) fn handle_verified(&mut self, cx: &mut Context, net: &mut Connections, checked: RangeChecked) {
        let RangeChecked { id, result } = checked;
        let Some(Request { peer, purpose, .. }) = self.verifier.finish(id) else {
            return;
        };

        let blocks = match result {
            Ok(blocks) => blocks,
            Err(fault) => {
                self.requeue(cx, id, purpose);
                // We may lack the leader schedule for a single block, and that is not the peer's fault.
                let is_single_block = matches!(purpose, Purpose::Want(..) | Purpose::Dispute(..));
                let is_our_fault = is_single_block && matches!(fault, Fault::Leader(_));
                if !is_our_fault {
                    self.drop_peer(cx, net, peer);
                }
                return self.resolve_if_unanswered(cx, net);
            }
        };

        cx.metrics.blocks_checked += blocks.len() as u64;
        match purpose {
            Purpose::Range { from, .. } => self.ranges.mark_ready(from, id, peer, blocks),
            Purpose::Want(block) => {
                if self.wanted.remove(&block) {
                    for block in blocks {
                        cx.release(peer, block);
                    }
                }
            }
            Purpose::Dispute(block) => {
                if self.dispute.is_some_and(|dispute| dispute.parent == block) {
                    self.reject_released_blocks(cx, net);
                }
                self.resolve_if_unanswered(cx, net);
            }
        }
    }

    /// Releases a batch of verified blocks in order, staying within a window of replay.
    pub(super) fn release(&mut self, cx: &mut Context, net: &mut Connections) -> Released {
        let replayed = cx.chain.applied;
        let mut released = Released {
            made_progress: false,
            may_have_more: false,
        };

        for _ in 0..RELEASE_BATCH {
            if self.dispute.is_some() {
                return released;
            }

            // When replay is idle the window does not apply, or a long run of skipped slots would stop us for good.
            let is_replaying = self.ranges.last_released.slot > replayed;
            let last_releasable = if is_replaying {
                replayed.saturating_add(self.config.window)
            } else {
                Slot::new(u64::MAX)
            };
            match self.ranges.release(last_releasable) {
                Release::Block(peer, block) => {
                    released.made_progress = true;
                    cx.release(peer, block);
                }
                Release::Mismatch(mismatch) => self.open_dispute(cx, net, mismatch),
                Release::Wait => return released,
            }
        }
        Released {
            may_have_more: true,
            ..released
        }
    }

    /// Makes a failed request's blocks available to other peers.
    fn requeue(&mut self, cx: &mut Context, id: u64, purpose: Purpose) {
        match purpose {
            Purpose::Range { from, .. } => {
                cx.metrics.ranges_failed += 1;
                self.ranges.mark_failed(from, id);
            }
            Purpose::Want(block) => self.wanted.mark_failed(&block),
            Purpose::Dispute(..) => {}
        }
    }

    pub(super) fn check_invariants(&self, net: &Connections) {
        self.wanted.check_invariants();
        for (id, request) in self.requests.open.iter() {
            let is_verifying = self.verifier.pending().contains_key(id);
            assert!(
                net.links().open.contains_key(&request.link),
                "sync: request {id} must be on an open link"
            );
            assert!(
                !is_verifying,
                "sync: request {id} must end before its response is verified"
            );
        }
    }
}

/// Finding the peer at fault. A leader's signature shows who made a block, but not that it was finalized.
impl Downloader {
    /// Handles a block that does not build on the released chain, by asking every peer for the parent that it names.
    /// If that parent exists, the released chain is wrong. Otherwise the new block is.
    fn open_dispute(&mut self, cx: &mut Context, net: &mut Connections, mismatch: Mismatch) {
        let Mismatch { from, peer, parent } = mismatch;
        cx.metrics.disputes += 1;
        self.dispute = Some(mismatch);

        // Our root is final, so no valid parent can contradict it. Genesis has no id to compare.
        let root = cx.chain.root;
        let has_other_id = root != Slot::ZERO && cx.chain.root_id.is_some_and(|id| id != parent.id);
        let conflicts_with_root = parent.slot < root || (parent.slot == root && has_other_id);
        // A parent within the block's own range should have come in the same response.
        let is_parent_omitted = parent.slot >= from;
        if conflicts_with_root || is_parent_omitted {
            return self.reject_disputed_block(cx, net);
        }

        // A peer that served both sides has contradicted itself.
        if self.ranges.served_by(self.ranges.first_conflicting_slot(&parent)) == Some(peer) {
            return self.reject_released_blocks(cx, net);
        }

        for source in net.links().sources().filter(|source| source.held.lowest <= parent.slot) {
            self.requests.send(cx, source, Purpose::Dispute(parent));
        }
        self.resolve_if_unanswered(cx, net);
    }

    /// Rejects the disputed block once no peer is left that could show its parent.
    fn resolve_if_unanswered(&mut self, cx: &mut Context, net: &mut Connections) {
        let is_for_dispute = |request: &Request| matches!(request.purpose, Purpose::Dispute(..));
        let is_requested = self.requests.open.values().any(is_for_dispute);
        let is_verifying = self.verifier.pending().values().any(is_for_dispute);
        if !is_requested && !is_verifying {
            self.reject_disputed_block(cx, net);
        }
    }

    /// Ends a dispute against the new block: its range is requested again, and the peer that served it is dropped.
    fn reject_disputed_block(&mut self, cx: &mut Context, net: &mut Connections) {
        let Some(Mismatch { from, peer, .. }) = self.dispute.take() else {
            return;
        };
        self.ranges.discard(from);
        cx.metrics.ranges_failed += 1;
        self.drop_peer(cx, net, peer);
    }

    /// Ends a dispute against the released chain, and downloads it again from the first slot that must be wrong.
    fn reject_released_blocks(&mut self, cx: &mut Context, net: &mut Connections) {
        let Some(Mismatch { parent, .. }) = self.dispute else {
            return;
        };
        self.rewind(cx, net, self.ranges.first_conflicting_slot(&parent));
    }

    /// Handles a block that failed replay, if it is one that we released.
    pub(super) fn handle_dead_slot(&mut self, cx: &mut Context, net: &mut Connections, slot: Slot) {
        if self.ranges.served_by(slot).is_some() {
            self.rewind(cx, net, slot);
        }
    }

    /// Downloads again from `slot`, without the peer that served it. If no peer did, our own fork is wrong, and only
    /// the root is safe to build on.
    fn rewind(&mut self, cx: &mut Context, net: &mut Connections, slot: Slot) {
        self.dispute = None;
        cx.metrics.rewinds += 1;
        match self.ranges.rewind(slot) {
            Some(peer) => self.drop_peer(cx, net, peer),
            None => self.ranges.restart(cx.chain.root, cx.chain.root_id),
        }
    }

    /// Removes the most likely cause of a stall.
    pub(super) fn recover_from_stall(&mut self, cx: &mut Context, net: &mut Connections, target: Slot) {
        self.dispute = None;
        cx.metrics.rewinds += 1;

        if cx.chain.applied < self.ranges.last_released.slot {
            // Replay is stuck on blocks that it already has, so no peer is to blame.
            self.ranges.restart(cx.chain.root, cx.chain.root_id);
        } else if let Some((from, peers)) = self.ranges.unconfirmed_skips() {
            // These peers reported skipped slots, and no later block has confirmed that.
            self.ranges.rewind(from);
            for peer in peers {
                self.drop_peer(cx, net, peer);
            }
        } else if let Some(link) = self.ranges.blocking_request().and_then(|id| self.requests.link(id)) {
            self.refuse(cx, net, link, Refusal::Silent);
        } else {
            // The peers with the highest root cannot back it up. Without them, the target falls.
            let claimants: Vec<_> = net
                .links()
                .sources()
                .filter(|source| source.held.root == target)
                .collect();
            for source in claimants {
                self.refuse(cx, net, source.link, Refusal::WrongBlock);
            }
            self.ranges.restart(cx.chain.root, cx.chain.root_id);
        }
    }
}

/// Closing links.
impl Downloader {
    /// Removes a link, and requeues the requests that were in flight on it.
    pub(super) fn disconnect(&mut self, cx: &mut Context, net: &mut Connections, id: LinkId) -> Option<Link> {
        let link = net.remove_link(id)?;
        for (request_id, request) in self.requests.remove_link(id) {
            self.requeue(cx, request_id, request.purpose);
        }
        self.resolve_if_unanswered(cx, net);
        Some(link)
    }

    /// Disconnects a peer that broke a rule, and tells it which.
    pub(super) fn refuse(&mut self, cx: &mut Context, net: &mut Connections, id: LinkId, why: Refusal) {
        if let Some(link) = self.disconnect(cx, net, id) {
            net.send_refusal(cx, id, &link, why);
            net.ban(cx.now, &link, why);
        }
    }

    /// Bans a peer that served a wrong block. Hanging up before we notice does not save it.
    fn drop_peer(&mut self, cx: &mut Context, net: &mut Connections, peer: Pubkey) {
        let link = net
            .links()
            .dialed()
            .find(|(_, link)| link.peer == peer)
            .map(|(id, _)| id);
        if let Some(link) = link {
            self.refuse(cx, net, link, Refusal::WrongBlock);
        } else {
            cx.metrics.refused[Refusal::WrongBlock] += 1;
            net.penalize(cx.now, peer, Offense::Bad);
        }
    }

    /// Closes an outbound link that has no request in flight, and bans its peer briefly so that we dial another.
    fn close_idle_link(&mut self, cx: &mut Context, net: &mut Connections) {
        let idle = net.links().dialed().find(|(id, _)| self.requests.count_on(*id) == 0);
        let Some((id, peer)) = idle.map(|(id, link)| (id, link.peer)) else {
            return;
        };

        self.disconnect(cx, net, id);
        net.penalize(cx.now, peer, Offense::Unhelpful);
        cx.effects.push(Effect::Close { link: id });
    }

    pub(super) fn close_outbound_links(&mut self, cx: &mut Context, net: &mut Connections) {
        let links: Vec<LinkId> = net.links().dialed().map(|(id, _)| id).collect();
        for link in links {
            self.disconnect(cx, net, link);
            cx.effects.push(Effect::Close { link });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sync::connections::tests::{CONFIG, connected};

    #[test]
    fn a_disputed_block_is_rejected_only_when_no_peer_can_show_its_parent() {
        let (mut cx, mut net) = connected(&[500, 500]);
        let mut downloader = Downloader::new(CONFIG);
        let parent = BlockKey {
            slot: Slot::new(90),
            id: Default::default(),
        };
        downloader.open_dispute(
            &mut cx,
            &mut net,
            Mismatch {
                from: Slot::new(100),
                peer: [1; 32].into(),
                parent,
            },
        );

        let mut deny = |id| {
            let response = Message::NotHeld { id, lowest: Slot::ZERO };
            downloader.handle_response(&mut cx, &mut net, LinkId::new(1), response)
        };
        assert_eq!(deny(1), Ok(()));
        assert_eq!(deny(2), Err(Refusal::Unexpected), "this request went to the other peer");
        assert!(downloader.dispute.is_some());

        downloader.disconnect(&mut cx, &mut net, LinkId::new(2));
        assert_eq!((downloader.dispute, cx.metrics.refused[Refusal::WrongBlock]), (None, 1));
        downloader.check_invariants(&net);
    }

    #[test]
    fn a_stall_drops_the_peer_with_the_highest_claim() {
        let (mut cx, mut net) = connected(&[500, 9_000]);
        Downloader::new(CONFIG).recover_from_stall(&mut cx, &mut net, Slot::new(9_000));
        assert_eq!(net.highest_root(), Slot::new(500));
    }
}
