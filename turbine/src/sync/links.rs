//! The open links: who may open one, how much may arrive on it, and when it counts as dead.

use super::{config::SyncConfig, ports::LinkId, refusal::Refusal, wire::Held};
use crate::small_map::SmallMap;
use std::net::SocketAddr;
use sundog_types::{
    Now, Pubkey,
    rate::{Bucket, Rate},
};

/// A link to another node.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub(crate) peer: Pubkey,
    pub(crate) address: SocketAddr,
    /// Whether this node opened it. The side that opened a link asks, and the other answers.
    pub(crate) dialed: bool,
    /// What the other side holds. `None`: it has not sent its greeting yet.
    pub(crate) held: Option<Held>,
    /// Whether this node has asked it for peers and has no answer yet.
    pub(crate) asked_peers: bool,
    received_at: Now,
    pinged_at: Now,
    messages: Bucket,
}

impl Link {
    pub(crate) fn new(now: Now, peer: Pubkey, address: SocketAddr, dialed: bool) -> Self {
        let (received_at, pinged_at, messages) = (now, now, Bucket::new());
        Self {
            peer,
            address,
            dialed,
            held: None,
            asked_peers: false,
            received_at,
            pinged_at,
            messages,
        }
    }
}

/// A dialed peer that has told what it holds, so that blocks can be requested from it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Source {
    pub(crate) link: LinkId,
    pub(crate) peer: Pubkey,
    pub(crate) held: Held,
}

/// What must be done on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    Silent,
    Ping,
}

/// All open links.
#[derive(Debug)]
pub(crate) struct Links {
    config: SyncConfig,
    pub(crate) open: SmallMap<LinkId, Link>,
}

impl Links {
    pub(crate) fn new(config: SyncConfig) -> Self {
        Self {
            config,
            open: SmallMap::default(),
        }
    }

    /// Whether there is room for a link. Only those that other nodes open are limited here; this node's own are limited
    /// by how many it dials.
    pub(crate) fn has_room(&self, link: &Link) -> Result<(), Refusal> {
        if !link.dialed {
            let others = self.open.values().filter(|link| !link.dialed);
            let here = others
                .clone()
                .filter(|other| other.address.ip() == link.address.ip())
                .count();
            if here >= self.config.connections_per_address {
                return Err(Refusal::TooManyConnections);
            }
            if others.count() >= self.config.links_max {
                return Err(Refusal::LinksFull);
            }
        }
        Ok(())
    }

    /// The peers from which this node may request blocks.
    pub(crate) fn sources(&self) -> impl Iterator<Item = Source> {
        self.dialed().filter_map(|(id, link)| {
            Some(Source {
                link: id,
                peer: link.peer,
                held: link.held?,
            })
        })
    }

    /// Links that this node dialed, whether greeted or not.
    pub(crate) fn dialed(&self) -> impl Iterator<Item = (LinkId, &Link)> {
        self.open
            .iter()
            .filter(|(_, link)| link.dialed)
            .map(|(id, link)| (*id, link))
    }

    /// Counts a message against the limit. As many as are allowed in a second may arrive at once.
    pub(crate) fn note_message(&mut self, now: Now, id: LinkId) -> Result<(), Refusal> {
        let Some(link) = self.open.get_mut(&id) else {
            return Ok(());
        };
        link.received_at = now;
        let rate = Rate::new(self.config.messages_per_second, self.config.messages_per_second);
        if link.messages.take(now, rate) {
            Ok(())
        } else {
            Err(Refusal::TooManyMessages)
        }
    }

    fn silent_at(&self, link: &Link) -> Now {
        let SyncConfig {
            silence,
            handshake_timeout,
            ..
        } = self.config;
        link.received_at.after(if link.held.is_some() {
            silence
        } else {
            handshake_timeout
        })
    }

    fn ping_at(&self, link: &Link) -> Option<Now> {
        (link.dialed && link.held.is_some()).then(|| link.pinged_at.after(self.config.ping_every))
    }

    /// What is due on each link. A ping that is due counts as sent.
    pub(crate) fn due(&mut self, now: Now) -> Vec<(LinkId, Due)> {
        let due = |(id, link): (&LinkId, &Link)| match self.ping_at(link) {
            _ if now.reached(self.silent_at(link)) => Some((*id, Due::Silent)),
            Some(at) if now.reached(at) => Some((*id, Due::Ping)),
            _ => None,
        };
        let all: Vec<_> = self.open.iter().filter_map(due).collect();
        for (id, _) in &all {
            if let Some(link) = self.open.get_mut(id) {
                link.pinged_at = now;
            }
        }
        all
    }

    pub(crate) fn deadline(&self) -> Option<Now> {
        let times = |link| [Some(self.silent_at(link)), self.ping_at(link)];
        self.open.values().flat_map(times).flatten().min()
    }
}
