//! The open links, with their admission limits, rate limits and idle timeouts.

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
    /// Whether we opened the link. The side that dialed sends requests, and the other side responds.
    pub(crate) dialed: bool,
    /// The slots that the peer can serve. `None` until the handshake completes.
    pub(crate) held: Option<Held>,
    /// Whether our `GetPeers` request is outstanding.
    pub(crate) asked_peers: bool,
    received_at: Now,
    pinged_at: Now,
    messages: Bucket,
}

impl Link {
    pub(crate) fn new(now: Now, peer: Pubkey, address: SocketAddr, dialed: bool) -> Self {
        Self {
            peer,
            address,
            dialed,
            held: None,
            asked_peers: false,
            received_at: now,
            pinged_at: now,
            messages: Bucket::new(),
        }
    }
}

/// A peer that we dialed and have completed the handshake with, so that we can request blocks from it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Source {
    pub(crate) link: LinkId,
    pub(crate) peer: Pubkey,
    pub(crate) held: Held,
}

/// A link's timer that has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    IdleTimeout,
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

    /// Checks the limits on inbound links. Outbound links are limited by how many we dial.
    pub(crate) fn check_room(&self, link: &Link) -> Result<(), Refusal> {
        if link.dialed {
            return Ok(());
        }

        let inbound = self.open.values().filter(|link| !link.dialed);
        let from_same_ip = inbound.clone().filter(|other| other.address.ip() == link.address.ip());
        if from_same_ip.count() >= self.config.connections_per_address {
            return Err(Refusal::TooManyConnections);
        }
        if inbound.count() >= self.config.links_max {
            return Err(Refusal::LinksFull);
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

    /// The outbound links, including those whose handshake is still in progress.
    pub(crate) fn dialed(&self) -> impl Iterator<Item = (LinkId, &Link)> {
        self.open
            .iter()
            .filter(|(_, link)| link.dialed)
            .map(|(id, link)| (*id, link))
    }

    /// Resets a link's idle timer, and charges a message to its rate limit. The burst size is one second's worth.
    pub(crate) fn record_message(&mut self, now: Now, id: LinkId) -> Result<(), Refusal> {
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

    fn idle_deadline(&self, link: &Link) -> Now {
        let timeout = if link.held.is_some() {
            self.config.silence
        } else {
            self.config.handshake_timeout
        };
        link.received_at.after(timeout)
    }

    /// Only the side that dialed sends keepalives, and only after the handshake.
    fn ping_deadline(&self, link: &Link) -> Option<Now> {
        if !link.dialed || link.held.is_none() {
            return None;
        }
        Some(link.pinged_at.after(self.config.ping_every))
    }

    /// The links with an expired timer. The caller must send the pings, because they count as sent from now on.
    pub(crate) fn due(&mut self, now: Now) -> Vec<(LinkId, Due)> {
        let mut due = Vec::new();
        for (id, link) in self.open.iter() {
            if now.reached(self.idle_deadline(link)) {
                due.push((*id, Due::IdleTimeout));
            } else if self.ping_deadline(link).is_some_and(|deadline| now.reached(deadline)) {
                due.push((*id, Due::Ping));
            }
        }

        for (id, _) in &due {
            if let Some(link) = self.open.get_mut(id) {
                link.pinged_at = now;
            }
        }
        due
    }

    pub(crate) fn deadline(&self) -> Option<Now> {
        let times = |link| [Some(self.idle_deadline(link)), self.ping_deadline(link)];
        self.open.values().flat_map(times).flatten().min()
    }
}
