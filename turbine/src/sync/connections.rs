//! Dials peers, runs the handshake, and bans peers that break the rules.
//!
//! This part owns the open links and the peer list. It knows nothing about blocks, so the client and the server share
//! it. A link carries requests in one direction only, from the side that dialed.

use super::{
    config::SyncConfig,
    context::Context,
    links::{Due, Link, Links},
    peers::{Offense, SyncPeers},
    ports::{Effect, LinkId},
    refusal::Refusal,
    wire::{Held, Hello, Message, PROTOCOL, PeerEntry},
};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc};
use sundog_types::{Now, Pubkey, Slot, peer::Peer};

/// Dials in flight. A few in parallel keep one dead address from holding up the search.
const DIALING_MAX: usize = 4;

#[derive(Debug)]
pub(super) struct Connections {
    config: SyncConfig,
    links: Links,
    peers: SyncPeers,
}

impl Connections {
    pub(super) fn new(config: SyncConfig, me: Pubkey, seed: [u8; 32]) -> Self {
        Self {
            config,
            links: Links::new(config),
            peers: SyncPeers::new(me, config.shred_version, config.ban, seed),
        }
    }

    pub(super) const fn links(&self) -> &Links {
        &self.links
    }

    pub(super) const fn peers(&self) -> &SyncPeers {
        &self.peers
    }

    pub(super) fn set_gossip_peers(&mut self, peers: Arc<Vec<Peer>>) {
        self.peers.set_gossip_peers(peers);
    }

    /// Adds the peers that a server has recommended.
    pub(super) fn learn_peers(&mut self, peers: Vec<PeerEntry>) {
        self.peers.learn(peers);
    }

    /// Stops dialing a peer for a while. [`Self::ban`] does the same, but derives the offense from a refusal.
    pub(super) fn penalize(&mut self, now: Now, peer: Pubkey, offense: Offense) {
        self.peers.ban(now, peer, offense);
    }

    pub(super) fn forgive(&mut self, peer: &Pubkey) {
        self.peers.forgive(peer);
    }

    pub(super) fn remove_link(&mut self, id: LinkId) -> Option<Link> {
        self.links.open.remove(&id)
    }

    /// The links that need a keepalive, or have been silent for too long.
    pub(super) fn poll_links(&mut self, now: Now) -> Vec<(LinkId, Due)> {
        self.links.due(now)
    }

    /// Dials until `wanted` outbound links are open or pending. Returns the number of new dials.
    pub(super) fn dial(&mut self, cx: &mut Context, wanted: usize) -> u32 {
        let mut dials = 0;
        while self.peers.dialing() < DIALING_MAX
            && self.outbound() < wanted
            && let Some((peer, address)) = self.sample_peer(cx.now)
        {
            self.peers
                .dial(peer, address, cx.now.after(self.config.handshake_timeout));
            cx.metrics.dials += 1;
            cx.effects.push(Effect::Dial { peer, address });
            dials += 1;
        }
        dials
    }

    pub(super) fn dial_failed(&mut self, cx: &mut Context, peer: Pubkey) {
        if self.peers.dial_failed(&peer) {
            cx.metrics.dials_failed += 1;
            self.peers.ban(cx.now, peer, Offense::Bad);
        }
    }

    /// Whether any peer is left to dial. This draws a random number.
    pub(super) fn can_dial(&mut self, now: Now) -> bool {
        self.sample_peer(now).is_some()
    }

    /// The number of outbound links, open or pending.
    pub(super) fn outbound(&self) -> usize {
        self.links.dialed().count() + self.peers.dialing()
    }

    /// Whether a dial or an outbound handshake is in flight.
    pub(super) fn is_connecting(&self) -> bool {
        self.peers.dialing() > 0 || self.links.dialed().any(|(_, link)| link.held.is_none())
    }

    /// The highest root that a connected server claims.
    pub(super) fn highest_root(&self) -> Slot {
        self.links
            .sources()
            .map(|source| source.held.root)
            .max()
            .unwrap_or_default()
    }

    pub(super) fn link_mut(&mut self, id: LinkId) -> Result<&mut Link, Refusal> {
        self.links.open.get_mut(&id).ok_or(Refusal::Unexpected)
    }

    /// Admits a new link, and starts the handshake if we dialed it.
    pub(super) fn open(&mut self, cx: &mut Context, id: LinkId, link: Link) {
        cx.metrics.links_opened += 1;
        if link.dialed && !self.peers.complete_dial(cx.now, &link.peer, link.address) {
            return self.send_refusal(cx, id, &link, Refusal::NotIdentified);
        }
        if let Err(why) = self.links.check_room(&link) {
            return self.send_refusal(cx, id, &link, why);
        }

        if link.dialed {
            cx.send(id, &self.hello(cx.held()));
        }
        self.links.open.insert(id, link);
    }

    /// Decodes a frame, if it is within the link's size and rate limits.
    pub(super) fn receive(&mut self, cx: &mut Context, id: LinkId, frame: &Bytes) -> Result<Message, Refusal> {
        cx.metrics.frames_received += 1;
        cx.metrics.bytes_received += frame.len() as u64;

        if frame.len() > self.config.frame_bytes_max {
            return Err(Refusal::FrameTooLarge);
        }
        self.links.record_message(cx.now, id)?;
        Message::decode(frame).map_err(|_| Refusal::Malformed)
    }

    /// Completes the handshake if the peer is on our chain.
    pub(super) fn handle_hello(&mut self, cx: &mut Context, id: LinkId, hello: &Hello) -> Result<(), Refusal> {
        if hello.protocol != PROTOCOL {
            return Err(Refusal::OtherProtocol);
        }
        if hello.genesis_hash != self.config.genesis_hash {
            return Err(Refusal::OtherGenesis);
        }
        if hello.shred_version != self.config.shred_version {
            return Err(Refusal::OtherShredVersion);
        }

        let link = self.link_mut(id)?;
        link.held = Some(hello.held);
        link.asked_peers = link.dialed;

        // If we dialed, our `Hello` went out when the link opened.
        let reply = if link.dialed {
            Message::GetPeers
        } else {
            self.hello(cx.held())
        };
        cx.send(id, &reply);
        Ok(())
    }

    /// A sample of servers to recommend to a client.
    pub(super) fn recommend_peers(&mut self) -> Vec<PeerEntry> {
        let entries = self.peers.recommendations().into_iter().map(|(identity, address)| {
            // We know a peer's slots only if we have a link to it.
            let link = self.links.open.values().find(|link| link.peer == identity);
            let Held { root, highest, .. } = link.and_then(|link| link.held).unwrap_or_default();
            PeerEntry {
                identity,
                address,
                root,
                highest,
            }
        });
        entries.collect()
    }

    /// Tells the peer why its link is closing, and closes it.
    pub(super) fn send_refusal(&self, cx: &mut Context, id: LinkId, link: &Link, why: Refusal) {
        cx.metrics.refused[why] += 1;
        let detail = self.detail(why);
        cx.send(id, &Message::Refuse { why, detail });
        cx.effects.push(Effect::Close { link: id });
        cx.effects.push(Effect::Refused {
            peer: link.peer,
            address: link.address,
            why,
        });
    }

    /// Stops dialing a peer for a while after either side refused the link. Inbound links are only rate limited.
    pub(super) fn ban(&mut self, now: Now, link: &Link, why: Refusal) {
        if !link.dialed {
            return;
        }

        let offense = if why.is_final() {
            Offense::Foreign
        } else if why.is_lack_of_room() {
            Offense::Unhelpful
        } else {
            Offense::Bad
        };
        self.peers.ban(now, link.peer, offense);
    }

    fn sample_peer(&mut self, now: Now) -> Option<(Pubkey, SocketAddr)> {
        self.peers
            .choose(now, |peer| self.links.dialed().any(|(_, link)| link.peer == *peer))
    }

    fn hello(&self, held: Held) -> Message {
        Message::Hello(Hello {
            protocol: PROTOCOL,
            genesis_hash: self.config.genesis_hash,
            shred_version: self.config.shred_version,
            held,
            role: self.config.role,
        })
    }

    /// What the other side needs to know to fix the problem.
    fn detail(&self, why: Refusal) -> String {
        let SyncConfig {
            genesis_hash,
            shred_version,
            ..
        } = self.config;
        match why {
            Refusal::OtherProtocol => format!("version {PROTOCOL} is spoken here"),
            Refusal::OtherGenesis => format!("the genesis hash here is {genesis_hash}"),
            Refusal::OtherShredVersion => format!("the shred version here is {shred_version}"),
            Refusal::FrameTooLarge => format!("frames may have {} bytes", self.config.frame_bytes_max),
            Refusal::TooManyMessages => format!("{} messages a second are taken", self.config.messages_per_second),
            Refusal::TooManyConnections => {
                format!(
                    "{} links from an address are taken",
                    self.config.connections_per_address
                )
            }
            _ => String::new(),
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::sync::Role;
    use sundog_types::Hash;

    pub(in crate::sync) const CONFIG: SyncConfig = SyncConfig::new(Hash::new_from_array([0; 32]), 7, Role::Voting);

    /// Established links, numbered from 1, to servers with these roots.
    pub(in crate::sync) fn connected(roots: &[u64]) -> (Context, Connections) {
        let mut net = Connections::new(CONFIG, Pubkey::default(), [0; 32]);
        for (number, root) in (1..).zip(roots) {
            let mut link = Link::new(
                Now::default(),
                [number; 32].into(),
                ([192, 0, 2, number], 1).into(),
                true,
            );
            link.held = Some(Held {
                root: Slot::new(*root),
                ..Held::default()
            });
            net.links.open.insert(LinkId::new(number.into()), link);
        }
        (Context::default(), net)
    }

    #[test]
    fn a_failed_dial_makes_room_for_another_peer_and_is_not_repeated() {
        let (mut cx, mut net) = connected(&[]);
        let entry = |number| PeerEntry {
            identity: [number; 32].into(),
            address: ([192, 0, 2, number], 1).into(),
            root: Slot::ZERO,
            highest: Slot::ZERO,
        };
        net.peers.learn((1..=5).map(entry).collect());
        assert_eq!(net.dial(&mut cx, 8) as usize, DIALING_MAX);

        net.dial_failed(&mut cx, entry(1).identity);
        assert_eq!(net.dial(&mut cx, 8), 1);
        assert!(!net.can_dial(cx.now));
    }
}
