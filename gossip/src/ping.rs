//! Proof that a node listens where it says: ping and pong (protocol/gossip.md#ping).
//!
//! Until an address has answered a ping, these rules keep anybody from using us to flood it:
//!
//! - It is sent nothing but pings and pongs, 132 bytes each. Only the configured entrypoints and known peers are sent
//!   requests before they are proven.
//! - What one datagram makes us send to addresses that have not answered is never longer than the datagram: a pong is
//!   as long as the ping it answers, a ping replaces the answer to a longer pull request, and a contact info that
//!   causes a ping is no shorter than the ping. So we are of no use as an amplifier.
//! - Others may name an address that never sent anything. Pings caused by that are limited for each address and each
//!   host, whichever nodes are named there ([`HEARSAY_OF_ADDRESS`], [`HEARSAY_OF_HOST`]), and for each sender
//!   ([`crate::limits`]). A node that contacts us itself, or has stake, is not subject to these limits: naming its
//!   address a thousand times for other identities does not keep it out.

use crate::drops::DropReason;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Now,
    ping::{AddressProofs, Ping, PingPause, Pong},
    rate::{Buckets, Host, Rate},
    sign::Sign,
};

#[doc(hidden)]
pub use {
    crate::compat::peers::{PongError, Standing},
    sundog_types::ping::{PROOF_LASTS, Place},
};

/// Addresses remembered as proven, and as many as pinged: Agave's figure, 15 times the table's nodes. Full: the
/// oldest is forgotten and will be pinged again.
pub const ADDRESSES_MAX: usize = 126_976;

/// How often a silent address is pinged. Agave waits 20 s from the start; shorter waits at first make a start on
/// a lossy network quick.
const PAUSE: PingPause = PingPause { first: Duration::from_millis(200), longest: Duration::from_secs(20) };

/// Pings to one address because others named it, for any nodes without stake. Only one node can listen there, so two or
/// three pings are enough; the rest is for a network that loses packets.
pub const HEARSAY_OF_ADDRESS: Rate = Rate { per_second: 1, burst: 8 };

/// Such pings to all addresses of one host together; see [`Host`].
pub const HEARSAY_OF_HOST: Rate = Rate { per_second: 8, burst: 64 };

/// Addresses, and hosts, whose share of such pings is counted separately. Full: newcomers share one.
pub const HEARSAY_MAX: usize = 16_384;

/// Nodes without stake that may be proven on one host at a time, so that one machine cannot fill the table. More are
/// refused until proofs of others expire.
pub const HOST_PROVEN_MAX: u32 = 512;

/// Tracks which nodes have proven where they listen, and decides which to ping.
pub struct Pings {
    signer: Arc<dyn Sign>,
    pub(crate) proofs: AddressProofs,
    /// Whether every address counts as proven, as in a world with a [`Roster`](crate::Roster).
    pub(crate) trusting: bool,
    hearsay: Buckets<SocketAddr>,
    hearsay_of_host: Buckets<Host>,
}

impl Pings {
    /// A tracker in which nobody has proven anything. Tokens are derived from the secret.
    #[must_use]
    pub fn new(signer: Arc<dyn Sign>, secret: [u8; 32]) -> Self {
        Self {
            signer,
            proofs: AddressProofs::new(secret, PAUSE, ADDRESSES_MAX),
            trusting: false,
            hearsay: Buckets::new(HEARSAY_MAX),
            hearsay_of_host: Buckets::new(HEARSAY_MAX),
        }
    }

    /// Whether the place has proven itself.
    #[must_use]
    pub fn is_proven(&self, now: Now, place: &Place) -> bool {
        self.trusting || self.proofs.status(now, place).proven
    }

    /// Whether any node has proven that it listens at this address.
    #[must_use]
    pub fn has_proven(&self, address: &SocketAddr) -> bool {
        self.trusting || self.proofs.has_proven(address)
    }

    /// A ping, whether one is due or not.
    pub fn ping(&mut self, now: Now, place: Place) -> Ping {
        Ping::new(self.proofs.ping(now, place), &*self.signer)
    }

    /// A ping if one is due, for a place that was proven before, or that just sent us more than a ping.
    pub fn ping_if_due(&mut self, now: Now, place: Place) -> Option<Ping> {
        self.is_due(now, &place).then(|| self.ping(now, place))
    }

    /// The same for a place that others named, within the limits for that. `staked`: its node has stake.
    pub fn ping_if_named(&mut self, now: Now, place: Place, staked: bool) -> Option<Ping> {
        let free = staked || self.is_proven(now, &place);
        let allowed = self.is_due(now, &place) && (free || self.heeds_hearsay(now, place.1));
        allowed.then(|| self.ping(now, place))
    }

    fn is_due(&self, now: Now, place: &Place) -> bool {
        !self.trusting && self.proofs.status(now, place).due
    }

    fn heeds_hearsay(&mut self, now: Now, address: SocketAddr) -> bool {
        self.hearsay.take(now, address, HEARSAY_OF_ADDRESS)
            && self.hearsay_of_host.take(now, Host::of(&address), HEARSAY_OF_HOST)
    }

    /// Handles a pong that came from `from`. `staked`: its node has stake.
    ///
    /// # Errors
    /// [`DropReason::Unexpected`] when it answers no ping of ours, or too old a one, and [`DropReason::HostFull`] when
    /// [`HOST_PROVEN_MAX`] nodes are already proven on its host.
    pub fn pong(&mut self, now: Now, from: SocketAddr, pong: &Pong, staked: bool) -> Result<(), DropReason> {
        let place = (pong.from, from);
        if !self.proofs.is_pinged(&place) || !self.proofs.expects(now, &place, &pong.hash) {
            return Err(DropReason::Unexpected);
        }
        let crowded = self.proofs.on_host(&Host::of(&from)) >= HOST_PROVEN_MAX;
        if crowded && !staked && !self.proofs.status(now, &place).proven {
            return Err(DropReason::HostFull);
        }
        self.proofs.prove(now, place);
        Ok(())
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.proofs.held_bytes() + self.hearsay.held_bytes() + self.hearsay_of_host.held_bytes()
    }
}

/// What [`Pings::held_bytes`] never exceeds.
pub const PINGS_BYTES_MAX: usize = AddressProofs::held_bytes_at(ADDRESSES_MAX)
    + Buckets::<SocketAddr>::held_bytes_at(HEARSAY_MAX)
    + Buckets::<Host>::held_bytes_at(HEARSAY_MAX);

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use std::net::IpAddr;
    use sundog_types::{Pubkey, ping::PROOF_LASTS, sign::Identity};

    const START: Now = Now { mono_us: 0, unix_ms: 1_760_000_000_000 };

    fn pings() -> Pings {
        let signer = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
        Pings::new(signer, [7; 32])
    }

    fn place(number: u32) -> Place {
        let identity = Identity::new(Keypair::new_from_array([2; 32])).identity();
        (identity, SocketAddr::new(IpAddr::from(number.to_be_bytes()), 8_000))
    }

    fn answer(ping: &Ping) -> Pong {
        Pong::answer(&ping.token, &Identity::new(Keypair::new_from_array([2; 32])))
    }

    #[test]
    fn a_pong_proves_the_address_it_comes_from_and_no_other() {
        let mut pings = pings();
        let ping = pings.ping_if_due(START, place(9)).expect("first meeting");
        assert!(pings.pong(START, place(8).1, &answer(&ping), false).is_err());
        assert!(pings.pong(START, place(9).1, &answer(&ping), false).is_ok());
        assert!(pings.pong(START, place(9).1, &answer(&ping), false).is_err(), "a ping is answered once");
        assert!(pings.is_proven(START, &place(9)));
        assert!(!pings.is_proven(START, &place(8)));
        assert!(!pings.is_proven(START.after(PROOF_LASTS), &place(9)));
    }

    #[test]
    fn a_silent_address_is_asked_ever_more_seldom() {
        let mut pings = pings();
        let mut asked = 0;
        for tick in 0..600 {
            let now = START.after(Duration::from_millis(tick * 100));
            asked += u32::from(pings.ping_if_due(now, place(9)).is_some());
        }
        assert_eq!(asked, 24, "at 0, 0.2, 0.6, 1.2 and so on up to 55.2 s");
    }

    #[test]
    fn a_pong_is_good_for_the_secret_before_and_not_for_older_ones() {
        for (later, good) in [(59, true), (61, true), (119, true)] {
            let mut pings = pings();
            let ping = pings.ping_if_due(START, place(9)).expect("first meeting");
            let now = START.after(Duration::from_secs(later));
            assert_eq!(pings.pong(now, place(9).1, &answer(&ping), false).is_ok(), good, "{later} s");
        }
        let mut pings = pings();
        let ping = pings.ping_if_due(START, place(9)).expect("first meeting");
        pings.ping_if_due(START.after(Duration::from_secs(61)), place(1));
        pings.ping_if_due(START.after(Duration::from_secs(122)), place(2));
        assert!(pings.pong(START.after(Duration::from_secs(123)), place(9).1, &answer(&ping), false).is_err());
    }

    #[test]
    fn a_full_cache_forgets_the_oldest_question() {
        let mut pings = pings();
        pings.proofs = AddressProofs::new([7; 32], PAUSE, 100);
        let first = pings.ping_if_due(START, place(0)).expect("first meeting");
        for number in 1..=100 {
            pings.ping_if_due(START, place(number));
        }
        assert_eq!(pings.proofs.pinged_len(), 100);
        assert!(pings.pong(START, place(0).1, &answer(&first), false).is_err());
    }

    fn at(host: u32, port: u16) -> SocketAddr {
        SocketAddr::from((std::net::Ipv4Addr::from_bits(0x0a00_0000 + host), port))
    }

    fn node(number: u32) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&number.to_le_bytes());
        Pubkey::new_from_array(bytes)
    }

    #[test]
    fn an_address_that_others_name_is_pinged_a_few_times_in_whatever_names() {
        let mut pings = pings();
        let mut heard = |seconds: u64, address| {
            let now = START.after(Duration::from_secs(seconds));
            (0..1_000).filter(|number| pings.ping_if_named(now, (node(*number), address), false).is_some()).count()
        };
        assert_eq!(heard(0, at(1, 1)), 8);
        assert_eq!(heard(60, at(1, 1)), 8);
        let ports: usize = (0..1_000).map(|port| heard(120, at(2, port))).sum();
        assert_eq!(ports, 64, "all ports of a host share its limit");
        assert_eq!(heard(180, at(3, 1)), 8, "and other hosts do not");
    }

    #[test]
    fn naming_an_address_in_other_names_keeps_nobody_away() {
        let mut pings = pings();
        for number in 0..1_000 {
            pings.ping_if_named(START, (node(number), at(1, 1)), false);
        }
        assert!(pings.ping_if_named(START, (node(5_000), at(1, 1)), false).is_none());
        assert!(pings.ping_if_named(START, (node(5_001), at(1, 1)), true).is_some(), "it has stake");
        assert!(pings.ping_if_due(START, (node(5_002), at(1, 1))).is_some(), "it called by itself");
    }

    /// Proves a place, if the limits allow it.
    fn prove(pings: &mut Pings, number: u32, address: SocketAddr, staked: bool) -> Result<(), DropReason> {
        let signer = Identity::new(Keypair::new_from_array({
            let mut secret = [7; 32];
            secret[..4].copy_from_slice(&number.to_le_bytes());
            secret
        }));
        let ping = pings.ping_if_due(START, (signer.identity(), address)).expect("first meeting");
        pings.pong(START, address, &Pong::answer(&ping.token, &signer), staked)
    }

    #[test]
    fn one_host_proves_so_many_nodes_without_stake_and_no_more() {
        let mut pings = pings();
        for number in 0..HOST_PROVEN_MAX {
            assert_eq!(prove(&mut pings, number, at(1, 1), false), Ok(()));
        }
        assert_eq!(prove(&mut pings, 5_000, at(1, 2), false), Err(DropReason::HostFull));
        assert_eq!(prove(&mut pings, 5_001, at(1, 2), true), Ok(()));
        assert_eq!(prove(&mut pings, 5_002, at(2, 2), false), Ok(()));
        let later = START.after(PROOF_LASTS + Duration::from_secs(1));
        pings.proofs.forget_old(later);
        assert_eq!((pings.proofs.len(), pings.proofs.on_host(&Host::of(&at(1, 1)))), (0, 0));
        assert!(!pings.has_proven(&at(1, 1)));
    }
}
