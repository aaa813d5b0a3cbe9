//! Sends what is new to the peers that are pushed to, and tells those who are late to stop.

use super::Gossip;
use crate::{
    drops::DropReason,
    ports::Effect,
    push::{
        Parcel, View,
        active::{Candidates, stake_bucket},
        received::PRUNES_PER_ROUND,
    },
    wire::{Carrier, Protocol, Prune, pack, value::Label},
};
use std::net::SocketAddr;
use sundog_types::{Effects, Now, Pubkey, peer::Peer};

impl Gossip {
    /// How many values were pushed to each peer since it became active, by stake bucket. No more than 300 entries.
    pub fn pushed_to(&self) -> impl Iterator<Item = (usize, Pubkey, u64)> {
        self.push.active.peers()
    }

    fn view(&self, now: Now) -> View<'_> {
        let roster = self.config.roster.as_ref();
        View { now, table: &self.table, pings: &self.pings, gate: &self.gate, roster }
    }

    /// The relayer that a push message names, if the datagram came from that node's proven address. The name itself is
    /// not signed: otherwise anybody could use it to make us prune an honest relayer.
    pub(crate) fn proven_relayer(&self, now: Now, from: SocketAddr, relayer: &Pubkey) -> Option<Pubkey> {
        (self.view(now).address(relayer)? == from).then_some(*relayer)
    }

    /// Notes a pushed copy of the value with this label, whether it was taken in or refused.
    pub(crate) fn note_copy(&mut self, now: Now, label: &Label, relayer: Option<Pubkey>, refused: Option<DropReason>) {
        let outdated = match refused {
            None | Some(DropReason::Duplicate) => false,
            Some(DropReason::Stale) => true,
            Some(_) => return,
        };
        let copies = &mut self.metrics.copies;
        let copies = if refused.is_none() { &mut copies.first } else { &mut copies.more };
        copies[label.kind] += 1;
        if let Some(relayer) = relayer {
            // An outdated value is not in the table any more, so its copies cannot be counted; it certainly came late.
            let before = if outdated { u8::MAX } else { self.table.count_copy(label, &relayer) };
            if self.push.received.note(now, &label.origin, &relayer, before) {
                self.push.judge(&label.origin, &self.table);
            }
        }
    }

    /// Stops pushing the named origins to a peer. The message must be signed by that peer, for us and recent. Only known
    /// origins are noted, so that a peer cannot fill our memory with made-up ones; and never ourselves, since nobody
    /// else can be first to send our values.
    pub(crate) fn obey_prune(&mut self, prune: &Prune) {
        let (me, table, push) = (&self.me, &self.table, &mut self.push);
        let known = prune.prunes.iter().filter(|origin| *origin != me && table.seen(origin).is_some());
        let noted = known.filter(|origin| push.active.prune(&prune.pubkey, origin, table.stake(origin))).count();
        self.metrics.prunes_obeyed += noted as u64;
    }

    /// Pushes what is new. Values are packed once for all receivers that get the same ones.
    pub(crate) fn flush_push(&mut self, now: Now, out: &mut Effects<Effect>) {
        if self.push.is_done(&self.table) {
            return;
        }
        let view =
            View { now, table: &self.table, pings: &self.pings, gate: &self.gate, roster: self.config.roster.as_ref() };
        for parcel in self.push.collect(&view) {
            self.send_parcel(&parcel, out);
        }
    }

    pub(crate) fn send_parcel(&mut self, parcel: &Parcel, out: &mut Effects<Effect>) {
        self.metrics.pushed_out += (parcel.to.len() * parcel.values.len()) as u64;
        let datagrams = pack(Carrier::Push, &self.me, &parcel.values);
        for to in &parcel.to {
            for datagram in &datagrams {
                self.send(*to, datagram.clone(), out);
            }
        }
    }

    /// Asks relayers to stop sending what others bring sooner; only those at proven addresses.
    pub(crate) fn send_prunes(&mut self, now: Now, out: &mut Effects<Effect>) {
        for _ in 0..PRUNES_PER_ROUND {
            let Some((relayer, origins)) = self.push.due.take() else { return };
            let Some(address) = self.view(now).address(&relayer) else { continue };
            self.metrics.prunes_sent += origins.len() as u64;
            self.metrics.prune_messages_sent += 1;
            let prune = Prune::sign(relayer, origins, now.unix_ms, &*self.signer);
            self.send(address, Protocol::PruneMessage(self.me, prune).encode().into(), out);
        }
    }

    /// Replaces some of the peers we push to. Candidates whose address was not proven recently are pinged.
    pub(crate) fn rotate_active(&mut self, now: Now, out: &mut Effects<Effect>) {
        let peers = self.registry.peers().clone();
        let mut pings = Vec::new();
        let mut fit = |peer: &Peer| {
            let Some(address) = peer.addresses.gossip else { return false };
            let place = (peer.identity, address);
            pings.extend(self.pings.ping_if_due(now, place).map(|ping| (address, ping)));
            self.pings.is_proven(now, &place)
        };
        let candidates = Candidates { now, me: self.me, peers: &peers, top: stake_bucket(self.table.largest_stake()) };
        self.push.active.rotate(&candidates, &mut fit, &mut self.rng);
        for (address, ping) in pings {
            self.send_ping(now, address, ping, out);
        }
    }
}

mod compat {
    use super::{Gossip, Pubkey};

    #[doc(hidden)]
    impl Gossip {
        /// The stake bucket and identity of each active peer.
        pub fn pushes_to(&self) -> impl Iterator<Item = (usize, Pubkey)> {
            self.pushed_to().map(|(bucket, peer, _)| (bucket, peer))
        }
    }
}
