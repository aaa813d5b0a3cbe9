//! The settings of a gossip machine.

use crate::table::{Limits, UNSTAKED_LASTS};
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
    /// The chain we are on. 0: adopt that of the first entrypoint that answers.
    pub shred_version: u16,
    /// Addresses of nodes to start from; their identities are learned.
    pub entrypoints: Vec<SocketAddr>,
    /// Peers of an earlier run, the best first: asked while they are not in the table. At most
    /// [`crate::pull::entrypoints::KNOWN_MAX`] are used.
    pub known: Vec<KnownPeer>,
    /// Whether to talk to loopback and private addresses.
    pub allow_private: bool,
    pub contact: Contact,
    /// How much of others' values is kept.
    pub limits: Limits,
    /// How much input is processed.
    pub packet_limits: PacketLimits,
    /// How many peers one value is pushed to.
    pub fanout: usize,
    /// Pull filters are sized for at least this many hashes. Agave sizes them for 65,536, and one
    /// implementation (Firedancer) refuses filters sized for fewer. A small value covers a small cluster with one
    /// datagram, which is why a fresh node knows everybody at once.
    pub pull_items_min: usize,
    /// How often a round runs: it pushes what is new and renews the list of peers.
    pub round_every: Duration,
    /// How often we pull from a peer, unless pulls bring nothing. At least `round_every`.
    pub pull_every: Duration,
    /// The same for the first `YOUNG_FOR`, when nearly everything is still unknown.
    pub pull_every_young: Duration,
    /// How often our contact info is renewed and one peer of the active set is replaced.
    pub refresh_every: Duration,
    /// How long a received value may wait so that others share its datagram.
    pub push_delay: Duration,
    /// Membership that is given rather than learned: only in simulated worlds of thousands of machines.
    pub roster: Option<Roster>,
}

/// How long after its start a node pulls more often.
pub(crate) const YOUNG_FOR: Duration = Duration::from_secs(5);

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
        let zero =
            self.fanout == 0 || self.round_every.is_zero() || self.limits.origins == 0 || self.limits.values == 0;
        if zero {
            return Err(ConfigError::Zero);
        }
        if self.pull_every.min(self.pull_every_young) < self.round_every {
            return Err(ConfigError::PullsFasterThanRounds);
        }
        if self.refresh_every >= UNSTAKED_LASTS {
            return Err(ConfigError::RefreshTooSlow);
        }
        Ok(self)
    }
}
