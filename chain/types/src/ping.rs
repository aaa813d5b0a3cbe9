//! Proof that a node listens where it says: ping and pong (protocol/gossip.md#ping).

use crate::{
    Hash, Now, Pubkey, Signature,
    bounded::{Recent, before, held_by},
    rate::Host,
    sign::{Sign, SignRole},
};
use sha2::{Digest as _, Sha256};
use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

/// How long a pong proves an address.
pub const PROOF_LASTS: Duration = Duration::from_secs(1_280);
/// A proof older than this is renewed at the next contact with the node.
pub(crate) const PROOF_AGES: Duration = Duration::from_secs(160);
/// A ping can be answered for at least this long, and for at most twice as long.
pub(crate) const TOKEN_LASTS: Duration = Duration::from_secs(60);

const PONG_PREFIX: &[u8] = b"SOLANA_PING_PONG";

/// Asks a node to prove that it receives packets at its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ping {
    /// The node that asks.
    pub from: Pubkey,
    /// The answer must contain a hash of this.
    pub token: [u8; 32],
    pub signature: Signature,
}

impl Ping {
    /// Makes a ping with `token`.
    #[must_use]
    pub fn new(token: [u8; 32], signer: &dyn Sign) -> Self {
        let signature = signer.sign(SignRole::PingPong, &token);
        Self {
            from: signer.identity(),
            token,
            signature,
        }
    }
}

/// The answer to a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pong {
    /// The node that answers.
    pub from: Pubkey,
    /// [`pong_hash`] of the ping's token.
    pub hash: Hash,
    pub signature: Signature,
}

impl Pong {
    /// Makes the answer to a ping with this token.
    #[must_use]
    pub fn answer(token: &[u8; 32], signer: &dyn Sign) -> Self {
        let hash = pong_hash(token);
        let signature = signer.sign(SignRole::PingPong, hash.as_ref());
        Self {
            from: signer.identity(),
            hash,
            signature,
        }
    }
}

/// The hash that a pong to a ping with `token` must carry.
#[must_use]
pub fn pong_hash(token: &[u8; 32]) -> Hash {
    Hash::new_from_array(
        Sha256::new()
            .chain_update(PONG_PREFIX)
            .chain_update(token)
            .finalize()
            .into(),
    )
}

/// A node at an address.
pub type NodeAddress = (Pubkey, SocketAddr);

/// What is known of a node at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressStatus {
    /// Whether it has answered a ping recently.
    pub proven: bool,
    /// Whether a ping is due.
    pub due: bool,
}

/// How often a silent address is pinged: again after `first`, then after two, three times this and so on up to
/// `longest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PingPause {
    /// The time after the first ping.
    pub first: Duration,
    /// The longest time between two pings.
    pub longest: Duration,
}

/// Tracks which nodes have proven where they listen.
///
/// Tokens are derived from a secret and the time, so they cost no memory. Addresses are remembered as pinged only to
/// space pings out: a flood of invented senders can make pings more frequent, but evicts nobody who has answered one.
#[derive(Clone, Debug)]
pub struct AddressProofs {
    secret: [u8; 32],
    pause: PingPause,
    /// How often each silent place was pinged.
    pinged: Recent<NodeAddress, u32>,
    proven: Recent<NodeAddress, ()>,
    /// Proven places of each address and each host.
    addresses: BTreeMap<SocketAddr, u32>,
    hosts: BTreeMap<Host, u32>,
}

impl AddressProofs {
    /// A tracker for `capacity` proven places, and as many that were pinged. Full: the oldest is forgotten.
    #[must_use]
    pub const fn new(secret: [u8; 32], pause: PingPause, capacity: usize) -> Self {
        Self {
            secret,
            pause,
            pinged: Recent::new(capacity),
            proven: Recent::new(capacity),
            addresses: BTreeMap::new(),
            hosts: BTreeMap::new(),
        }
    }

    /// Whether the place is proven, and whether a ping is due.
    #[must_use]
    pub fn status(&self, now: Now, place: &NodeAddress) -> AddressStatus {
        let age = self.proven.get(place).map(|(at, ())| now.since(at));
        let waits = self.pinged.get(place).is_some_and(|(at, times)| {
            let pause = self.pause.first.saturating_mul(*times).min(self.pause.longest);
            now.since(at) < pause
        });
        AddressStatus {
            proven: age.is_some_and(|age| age < PROOF_LASTS),
            due: !waits && age.is_none_or(|age| age > PROOF_AGES),
        }
    }

    /// Whether any node has proven that it listens at this address.
    #[must_use]
    pub fn has_proven(&self, address: &SocketAddr) -> bool {
        self.addresses.contains_key(address)
    }

    /// How many places of a host are proven.
    #[must_use]
    pub fn on_host(&self, host: &Host) -> u32 {
        self.hosts.get(host).copied().unwrap_or(0)
    }

    /// Whether this place was pinged and has not answered yet.
    #[must_use]
    pub fn is_pinged(&self, place: &NodeAddress) -> bool {
        self.pinged.get(place).is_some()
    }

    /// The token for a ping that is sent to a place now.
    pub fn ping(&mut self, now: Now, place: NodeAddress) -> [u8; 32] {
        let times = self.pinged.get(&place).map_or(0, |(_, times)| *times);
        self.pinged.note(now, place, times.saturating_add(1));
        self.token(period(now), &place)
    }

    /// Whether a pong from this place has the hash that a recent ping asked for. Its signature is not checked.
    #[must_use]
    pub fn expects(&self, now: Now, place: &NodeAddress, hash: &Hash) -> bool {
        let last = period(now);
        let periods = [Some(last), last.checked_sub(1)];
        periods
            .into_iter()
            .flatten()
            .any(|period| pong_hash(&self.token(period, place)) == *hash)
    }

    /// Notes that a place has answered.
    pub fn prove(&mut self, now: Now, place: NodeAddress) {
        self.pinged.remove(&place);
        if self.proven.get(&place).is_none() {
            *self.addresses.entry(place.1).or_default() += 1;
            *self.hosts.entry(Host::of(&place.1)).or_default() += 1;
        }
        let forgotten = self.proven.note(now, place, ());
        self.uncount(forgotten.map(|(place, ())| place));
    }

    /// Forgets expired proofs and pings that can no longer be answered.
    pub fn forget_old(&mut self, now: Now) {
        let expired = before(now, PROOF_LASTS);
        while self.proven.oldest().is_some_and(|(at, _)| !at.reached(expired)) {
            let forgotten = self.proven.forget_oldest();
            self.uncount(forgotten.map(|(place, ())| place));
        }
        self.pinged.forget_before(before(now, TOKEN_LASTS));
    }

    fn uncount(&mut self, place: Option<NodeAddress>) {
        let Some((_, address)) = place else { return };
        uncount(&mut self.addresses, &address);
        uncount(&mut self.hosts, &Host::of(&address));
    }

    fn token(&self, period: u64, (identity, address): &NodeAddress) -> [u8; 32] {
        let ip = match address.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped().octets(),
            IpAddr::V6(ip) => ip.octets(),
        };
        let token = Sha256::new()
            .chain_update(self.secret)
            .chain_update(period.to_le_bytes());
        let token = token
            .chain_update(identity)
            .chain_update(ip)
            .chain_update(address.port().to_le_bytes());
        token.finalize().into()
    }

    /// How many places are proven.
    #[must_use]
    pub fn len(&self) -> usize {
        self.proven.len()
    }

    /// Whether no place is proven.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.proven.is_empty()
    }

    /// How many places are remembered as pinged.
    #[must_use]
    pub fn pinged_len(&self) -> usize {
        self.pinged.len()
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.pinged.held_bytes()
            + self.proven.held_bytes()
            + held_by::<SocketAddr, u32>(self.addresses.len())
            + held_by::<Host, u32>(self.hosts.len())
    }

    /// Bytes that a full tracker of this capacity holds, at most.
    #[must_use]
    pub const fn held_bytes_at(capacity: usize) -> usize {
        Recent::<NodeAddress, u32>::held_bytes_at(capacity)
            + Recent::<NodeAddress, ()>::held_bytes_at(capacity)
            + held_by::<SocketAddr, u32>(capacity)
            + held_by::<Host, u32>(capacity)
    }
}

fn period(now: Now) -> u64 {
    now.mono_us / TOKEN_LASTS.as_micros() as u64
}

fn uncount<K: Ord>(counts: &mut BTreeMap<K, u32>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSE: PingPause = PingPause {
        first: Duration::from_secs(2),
        longest: Duration::from_secs(6),
    };

    fn at(seconds: u64) -> Now {
        Now {
            mono_us: seconds * 1_000_000,
            unix_ms: seconds * 1_000,
        }
    }

    fn place(number: u32, port: u16) -> NodeAddress {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&number.to_le_bytes());
        (
            Pubkey::new_from_array(bytes),
            SocketAddr::from((number.to_be_bytes(), port)),
        )
    }

    #[test]
    fn a_place_is_proven_by_its_own_token_alone() {
        let mut proofs = AddressProofs::new([1; 32], PAUSE, 10);
        assert_eq!(
            proofs.status(at(0), &place(1, 1)),
            AddressStatus {
                proven: false,
                due: true
            }
        );
        let hash = pong_hash(&proofs.ping(at(0), place(1, 1)));
        assert!(proofs.expects(at(10), &place(1, 1), &hash) && proofs.expects(at(119), &place(1, 1), &hash));
        assert!(!proofs.expects(at(10), &place(1, 2), &hash), "another port");
        assert!(
            !proofs.expects(at(10), &(place(2, 1).0, place(1, 1).1), &hash),
            "another identity"
        );
        assert!(!proofs.expects(at(120), &place(1, 1), &hash), "too late");
        proofs.prove(at(10), place(1, 1));
        assert_eq!(
            proofs.status(at(20), &place(1, 1)),
            AddressStatus {
                proven: true,
                due: false
            }
        );
        assert_eq!(
            proofs.status(at(171), &place(1, 1)),
            AddressStatus {
                proven: true,
                due: true
            },
            "it is renewed"
        );
        assert!(!proofs.status(at(1_290), &place(1, 1)).proven);
    }

    #[test]
    fn a_silent_place_is_pinged_ever_more_seldom() {
        let mut proofs = AddressProofs::new([1; 32], PAUSE, 10);
        let pinged = (0..30).filter(|second| {
            let due = proofs.status(at(*second), &place(1, 1)).due;
            if due {
                proofs.ping(at(*second), place(1, 1));
            }
            due
        });
        assert_eq!(pinged.collect::<Vec<_>>(), [0, 2, 6, 12, 18, 24]);
    }

    #[test]
    fn a_full_tracker_forgets_the_oldest_and_strangers_evict_nobody() {
        let mut proofs = AddressProofs::new([1; 32], PAUSE, 100);
        (0..=100).for_each(|number| proofs.prove(at(u64::from(number)), place(number, 1)));
        assert_eq!(
            (proofs.len(), proofs.addresses.len(), proofs.hosts.len()),
            (100, 100, 100)
        );
        assert!(!proofs.has_proven(&place(0, 1).1) && proofs.has_proven(&place(1, 1).1));
        for stranger in 1_000..2_000 {
            proofs.ping(at(200), place(stranger, 1));
        }
        assert_eq!((proofs.pinged_len(), proofs.len()), (100, 100));
        assert!(proofs.held_bytes() <= AddressProofs::held_bytes_at(100));
        proofs.forget_old(at(10_000));
        assert_eq!(
            (
                proofs.len(),
                proofs.pinged_len(),
                proofs.on_host(&Host::of(&place(1, 1).1))
            ),
            (0, 0, 0)
        );
    }
}
