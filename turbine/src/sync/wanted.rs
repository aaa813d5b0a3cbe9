//! Fetches single blocks that the node lacks and knows by their id.

use super::{
    book::Offence,
    links::Source,
    machine::Sync,
    ports::Effect,
    requests::{BlockKey, Purpose},
};
use sundog_types::{Now, Pubkey};

/// Single blocks that may be wanted at a time. Full: new ones are given up, and must be asked for again.
pub const WANTED_MAX: usize = 32;
/// Peers that are asked for a single block before it is given up.
const WANTED_TRIES: usize = 16;

impl Sync {
    pub(super) fn want(&mut self, block: BlockKey) {
        let known = self.epochs.values().any(|epoch| epoch.leader(block.slot).is_some());
        if known && (self.wants.len() < WANTED_MAX || self.wants.contains_key(&block)) {
            self.wants.get_or_insert_with(block, Default::default);
        } else {
            self.metrics.wanted_given_up += 1;
        }
    }

    pub(super) fn fetch_wanted(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.wants.is_empty() {
            return;
        }
        self.dial(now, self.config.probe_peers, out);
        let pending = self.book.dialing() > 0 || self.links.dialed().any(|(_, link)| link.held.is_none());
        let more = pending || self.has_candidate(now);
        let idle = self.wants.iter().filter(|(_, want)| !want.under_way).map(|(block, _)| *block);
        for block in idle.collect::<Vec<_>>() {
            let tried = |peer: &Pubkey| self.wants.get(&block).is_some_and(|want| want.tried.contains(peer));
            let able = |source: &Source| source.held.lowest <= block.slot && !tried(&source.peer);
            let sources: Vec<_> = self.links.sources().filter(able).collect();
            let free = sources.iter().find(|source| self.requests.on(source.link) < self.config.requests_per_peer);
            let tries = self.wants.get(&block).map_or(0, |want| want.tried.len());
            if tries >= WANTED_TRIES || sources.is_empty() && !more {
                self.wants.remove(&block);
                self.metrics.wanted_given_up += 1;
            } else if let Some(source) = free.copied() {
                if let Some(want) = self.wants.get_mut(&block) {
                    want.tried.insert(source.peer);
                    want.under_way = true;
                }
                self.request(now, source, Purpose::Want(block), out);
            } else if sources.is_empty() && !pending {
                self.make_room(now, out);
            }
        }
    }

    /// Closes a link without requests under way. All linked peers were asked in vain, but there are others to try.
    fn make_room(&mut self, now: Now, out: &mut Vec<Effect>) {
        let unused = self.links.dialed().find(|(id, _)| self.requests.on(*id) == 0);
        let Some((id, peer)) = unused.map(|(id, link)| (id, link.peer)).filter(|_| !self.is_syncing()) else { return };
        self.lose(now, id, out);
        self.book.mark(now, peer, Offence::Unhelpful);
        out.push(Effect::Close { link: id });
    }
}
