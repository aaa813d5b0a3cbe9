//! The configuration of bulk sync.

use super::wire::Role;
use std::time::Duration;
use sundog_types::Hash;
use thiserror::Error;

pub use super::wire::PEERS_MAX;
pub(crate) use super::wire::RANGE_SLOTS_MAX;

/// The target size of the blocks in one frame, in bytes. The shred that reaches it is the frame's last.
pub const FRAME_BYTES_AIM: usize = 4_000_000;

/// The configuration of bulk sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncConfig {
    /// The genesis hash of the chain. Links to nodes on another chain are refused.
    pub genesis_hash: Hash,
    /// The shred version, which identifies the chain and its latest restart (protocol/turbine.md#shred-version).
    pub shred_version: u16,
    /// The role that we announce in the handshake.
    pub role: Role,
    /// The most bytes in a frame, without its length field. Default: 10 MB.
    pub frame_bytes_max: usize,
    /// The rate limit for messages received on one link, which is also its burst size. Default: 100.
    pub messages_per_second: u32,
    /// The most inbound links from one IP address. Default: 3.
    pub connections_per_address: usize,
    /// The most inbound links. Default: 64, so that each still gets 1 MB of [`Self::served_bytes_per_second`].
    pub links_max: usize,
    /// The outbound links that we keep while syncing. Default: 8. More add nothing, and fewer give a malicious peer a
    /// larger share.
    pub peers_max: usize,
    /// The peers that a probe asks for their roots. Default: 3.
    pub probe_peers: usize,
    /// The most requests in flight to one peer. Default: 2, so that the peer has the next one when it finishes one.
    pub requests_per_peer: usize,
    /// The most ranges that are requested, being verified or buffered. Default: 8, which is seconds of work for replay,
    /// and 62 MB of empty blocks.
    pub ranges_max: usize,
    /// The most bytes of blocks that are in flight or buffered. The range that replay needs next is always fetched.
    /// Default: 64 MB.
    pub bytes_max: usize,
    /// The bytes of blocks after which a response ends, even if its range does not. Default: 16 MB.
    pub answer_bytes: usize,
    /// The bytes of blocks that we serve per second. Default: 64 MB.
    pub served_bytes_per_second: u64,
    /// Blocks are released at most this many slots ahead of replay, but the next one always is. Default: 256.
    pub window: u64,
    /// How many slots behind its peers' roots a node must be to start fetching blocks. Default: 64.
    pub behind_slots: u64,
    /// How many slots behind its peers' roots a node stops fetching. Default: 32.
    pub near_slots: u64,
    /// The timeout for a dial, and for the handshake. Default: 5 s.
    pub handshake_timeout: Duration,
    /// The timeout for the next part of a response. Default: 5 s.
    pub answer_timeout: Duration,
    /// The keepalive interval of the side that dialed. Default: 5 s.
    pub ping_every: Duration,
    /// The idle timeout: a link on which nothing arrives for this long is closed. Default: 15 s.
    pub silence: Duration,
    /// How long a peer that failed is banned. Doubles with each further failure, up to ten minutes. Default: 10 s.
    pub ban: Duration,
    /// If no block is replayed or released for this long, the peers with the highest roots are dropped, and the fetch
    /// starts again from our root. Default: 20 s.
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
        let limits = [self.window, self.served_bytes_per_second];
        if counts.contains(&0) || times.contains(&Duration::ZERO) || limits.contains(&0) {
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
    fn defaults_are_valid() {
        assert_eq!(config().validate(), Ok(config()));
    }

    #[test]
    fn invalid_limits_are_rejected_with_their_reason() {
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
