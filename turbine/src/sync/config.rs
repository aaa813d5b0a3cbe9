//! The configuration of bulk sync.

use super::wire::Role;
use std::time::Duration;
use sundog_types::Hash;
use thiserror::Error;

pub use super::wire::PEERS_MAX;
pub(crate) use super::wire::RANGE_SLOTS_MAX;

/// Bytes of blocks in one frame: the shred that reaches this is the frame's last.
pub const FRAME_BYTES_AIM: usize = 4_000_000;

/// The configuration of bulk sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncConfig {
    /// The genesis hash of the chain. Links to nodes on another chain are refused.
    pub genesis_hash: Hash,
    /// The shred version, which identifies the chain and its latest restart (protocol/shreds.md#version).
    pub shred_version: u16,
    /// The role that this node tells others.
    pub role: Role,
    /// The most bytes in a frame, without its length field. Default: 10 MB.
    pub frame_bytes_max: usize,
    /// Messages that a link may bring in a second, all at once if need be. Default: 100.
    pub messages_per_second: u32,
    /// Links that other nodes may open from one address. Default: 3.
    pub connections_per_address: usize,
    /// Links that other nodes may open. Default: 64. With [`Self::served_bytes_per_second`] each still gets 1 MB a
    /// second.
    pub links_max: usize,
    /// Links that this node keeps while it fetches. Default: 8. More add nothing, fewer give liars a larger part.
    pub peers_max: usize,
    /// Peers whose roots this node asks for at the start. Default: 3.
    pub probe_peers: usize,
    /// Requests under way at one peer. Default: 2, so that the next one is already there when one is answered.
    pub requests_per_peer: usize,
    /// Ranges that are requested, checked or held at a time. Default: 8, which is seconds of work for execution, and 62
    /// MB of empty blocks.
    pub ranges_max: usize,
    /// Bytes of blocks that are on their way or held at a time. The range that is needed next is always fetched.
    /// Default: 64 MB.
    pub bytes_max: usize,
    /// Bytes of blocks after which an answer ends, even if the range does not. Default: 16 MB.
    pub answer_bytes: usize,
    /// Bytes of blocks sent to other nodes in a second. Default: 64 MB.
    pub served_bytes_per_second: u64,
    /// How many slots beyond the last executed one blocks are released. The next block always is. Default: 256.
    pub window: u64,
    /// How many slots behind its peers' roots a node must be to start fetching blocks. Default: 64.
    pub behind_slots: u64,
    /// How many slots behind its peers' roots a node stops fetching. Default: 32.
    pub near_slots: u64,
    /// Time allowed for the greeting, and for a dial. Default: 5 s.
    pub handshake_timeout: Duration,
    /// Time allowed for the next part of an answer. Default: 5 s.
    pub answer_timeout: Duration,
    /// How often the side that dialed sends a ping. Default: 5 s.
    pub ping_every: Duration,
    /// A link on which nothing arrives for this long is closed. Default: 15 s.
    pub silence: Duration,
    /// How long a peer that failed is avoided. Doubles with each further failure, up to ten minutes. Default: 10 s.
    pub ban: Duration,
    /// If no block is executed or released for this long, the peers with the highest claims are dropped, and the fetch
    /// starts again from the root. Default: 20 s.
    pub stall: Duration,
}

impl SyncConfig {
    /// The defaults for a node of this chain.
    #[must_use]
    pub const fn new(genesis_hash: Hash, shred_version: u16, role: Role) -> Self {
        Self {
            genesis_hash,
            shred_version,
            role,
            frame_bytes_max: 10_000_000,
            messages_per_second: 100,
            connections_per_address: 3,
            links_max: 64,
            peers_max: 8,
            probe_peers: 3,
            requests_per_peer: 2,
            ranges_max: 8,
            bytes_max: 64_000_000,
            answer_bytes: 16_000_000,
            served_bytes_per_second: 64_000_000,
            window: 256,
            behind_slots: 64,
            near_slots: 32,
            handshake_timeout: Duration::from_secs(5),
            answer_timeout: Duration::from_secs(5),
            ping_every: Duration::from_secs(5),
            silence: Duration::from_secs(15),
            ban: Duration::from_secs(10),
            stall: Duration::from_secs(20),
        }
    }

    /// Checks the fields.
    ///
    /// # Errors
    /// The field that is wrong, and which values are allowed.
    pub fn validate(self) -> Result<Self, SyncConfigError> {
        let counts = [
            self.messages_per_second as usize,
            self.connections_per_address,
            self.links_max,
            self.peers_max,
            self.probe_peers,
            self.requests_per_peer,
            self.ranges_max,
            self.answer_bytes,
            self.bytes_max,
        ];
        let times = [
            self.handshake_timeout,
            self.answer_timeout,
            self.ping_every,
            self.silence,
            self.ban,
            self.stall,
        ];
        let more = [self.window, self.served_bytes_per_second];
        if counts.contains(&0) || times.contains(&Duration::ZERO) || more.contains(&0) {
            return Err(SyncConfigError::Zero);
        }
        if self.frame_bytes_max < FRAME_BYTES_AIM + FRAME_BYTES_AIM / 4 {
            return Err(SyncConfigError::Frame(self.frame_bytes_max));
        }
        if self.near_slots >= self.behind_slots {
            return Err(SyncConfigError::Near {
                near: self.near_slots,
                behind: self.behind_slots,
            });
        }
        if self.ping_every * 2 > self.silence {
            return Err(SyncConfigError::Silence {
                ping: self.ping_every,
                silence: self.silence,
            });
        }
        Ok(self)
    }
}

/// A configuration that cannot work.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum SyncConfigError {
    /// A limit or a time of zero.
    #[error("a bulk sync limit or timeout is zero; all must be positive")]
    Zero,
    /// Frames too short for what is sent.
    #[error("frames of at most {0} bytes are too short; use 5,000,000 or more")]
    Frame(usize),
    /// The fetch would stop before it starts.
    #[error("bulk sync starts at {behind} slots behind, so it cannot stop at {near}; lower the stop distance")]
    Near { near: u64, behind: u64 },
    /// Healthy links would be closed.
    #[error("a keepalive every {ping:?} is too slow for an idle timeout of {silence:?}; use at most half the timeout")]
    Silence { ping: Duration, silence: Duration },
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> SyncConfig {
        SyncConfig::new(Hash::default(), 7, Role::Following)
    }

    #[test]
    fn the_defaults_fit_together() {
        assert_eq!(config().validate(), Ok(config()));
    }

    #[test]
    fn limits_that_cannot_work_are_refused_by_name() {
        let zero = SyncConfig {
            peers_max: 0,
            ..config()
        };
        assert_eq!(zero.validate(), Err(SyncConfigError::Zero));
        let short = SyncConfig {
            frame_bytes_max: 1_000,
            ..config()
        };
        assert_eq!(short.validate(), Err(SyncConfigError::Frame(1_000)));
        let near = SyncConfig {
            near_slots: 64,
            ..config()
        };
        assert_eq!(near.validate(), Err(SyncConfigError::Near { near: 64, behind: 64 }));
        let silence = SyncConfig {
            silence: Duration::from_secs(9),
            ..config()
        };
        assert!(matches!(silence.validate(), Err(SyncConfigError::Silence { .. })));
    }
}
