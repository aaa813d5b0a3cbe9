//! The settings of a gossip machine.

use crate::table::{Limits, UNSTAKED_TIMEOUT};
use crate::{cluster_info::Roster, ingress::rate_limiter::PacketLimits};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{
    Pubkey,
    peer::{Addresses, Version},
};

/// How many peers one value is pushed to.
pub const FANOUT: usize = 9;

/// What our contact info contains.
#[derive(Clone, Copy, Debug, Default)]
pub struct Contact {
    /// Where we listen.
    pub addresses: Addresses,
    pub version: Version,
    /// When this instance started, in microseconds since the Unix epoch.
    pub outset_us: u64,
}

/// A peer known from an earlier run of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct KnownPeer {
    pub identity: Pubkey,
    pub gossip: SocketAddr,
}

/// The settings of a gossip machine.
#[derive(Clone, Debug)]
pub struct GossipConfig {
    /// Our shred version. If it is 0, we adopt the shred version of the first entrypoint that responds.
    pub shred_version: u16,
    /// Addresses of nodes to start from; their identities are learned.
    pub entrypoints: Vec<SocketAddr>,
    /// Peers from an earlier run, best first. We pull from them while they are not in the table. At most
    /// [`crate::pull::entrypoints::KNOWN_MAX`] are used.
    pub known: Vec<KnownPeer>,
    /// Whether to talk to loopback and private addresses.
    pub allow_private: bool,
    pub contact: Contact,
    /// The capacity of the CRDS table.
    pub limits: Limits,
    /// The rate limits for incoming traffic.
    pub packet_limits: PacketLimits,
    /// How many peers one value is pushed to.
    pub fanout: usize,
    /// Pull filters are sized for at least this many hashes. Agave sizes them for 65,536, and Agave 4 and Firedancer
    /// reject smaller ones. A small value covers a small cluster with one datagram, so a new node learns of every peer
    /// at once.
    pub pull_items_min: usize,
    /// How often a round runs, which pushes new values and refreshes the peer list.
    pub round_every: Duration,
    /// How often we pull from a peer, unless pulls bring nothing. At least `round_every`.
    pub pull_every: Duration,
    /// Replaces `pull_every` during our first few seconds, when nearly every value is missing.
    pub pull_every_young: Duration,
    /// How often our contact info is renewed and one peer of the active set is replaced.
    pub refresh_every: Duration,
    /// How long a received value may wait so that others share its datagram.
    pub push_delay: Duration,
    /// A fixed peer list instead of discovery. Only simulations of thousands of nodes have one.
    pub roster: Option<Roster>,
}

/// How long after its start a node pulls more often.
pub(crate) const JOINING_PERIOD: Duration = Duration::from_secs(5);

/// A setting that contradicts another. Correct the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// Pulls happen only in rounds.
    #[error("pull_every and pull_every_young must be at least round_every; raise them")]
    PullsFasterThanRounds,
    /// Contact infos must be renewed before they expire.
    #[error("refresh_every must be below 15 s, or peers forget this node; lower it")]
    RefreshTooSlow,
    /// Nothing could be kept or sent.
    #[error("fanout, limits and round_every must not be zero; raise them")]
    Zero,
}

impl GossipConfig {
    /// The default settings.
    #[must_use]
    pub fn new(shred_version: u16, contact: Contact) -> Self {
        Self {
            shred_version,
            entrypoints: Vec::new(),
            known: Vec::new(),
            allow_private: false,
            contact,
            limits: Limits::default(),
            packet_limits: PacketLimits::default(),
            fanout: FANOUT,
            pull_items_min: 512,
            round_every: Duration::from_millis(100),
            pull_every: Duration::from_millis(500),
            pull_every_young: Duration::from_millis(200),
            refresh_every: Duration::from_millis(7_500),
            push_delay: Duration::from_millis(5),
            roster: None,
        }
    }

    /// Checks relations between settings.
    ///
    /// # Errors
    /// [`ConfigError`] naming the settings that contradict each other.
    pub fn validate(self) -> Result<Self, ConfigError> {
        let has_zero =
            self.fanout == 0 || self.round_every.is_zero() || self.limits.origins == 0 || self.limits.values == 0;
        if has_zero {
            return Err(ConfigError::Zero);
        }
        if self.pull_every.min(self.pull_every_young) < self.round_every {
            return Err(ConfigError::PullsFasterThanRounds);
        }
        if self.refresh_every >= UNSTAKED_TIMEOUT {
            return Err(ConfigError::RefreshTooSlow);
        }
        Ok(self)
    }
}
