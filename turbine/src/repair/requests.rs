//! Sends requests for shreds, and matches responses to them: Agave's `OutstandingRequests`.
//!
//! A response must carry its request's nonce, 32 random bits that only the server has seen. Unlike Agave, we also
//! require the server's IP address, so that guessing a nonce is not enough. The port may differ, because NAT can change
//! it.

use super::wire::{RepairType, Request, encode_pong};
use super::{RepairService, pace::request_retry_delay, peers::same_host};
use crate::{DropReason, Effect, RepairKind};
use bytes::Bytes;
use rand::Rng as _;
use std::{net::SocketAddr, time::Duration};
use sundog_types::ping::{Ping, Pong};
use sundog_types::{Now, Pubkey, bounded::before, rate::Rate, shred::ShredId};

/// The limit on verifying pings. A server whose ping we drop sends another.
const PING_CHECKS: Rate = Rate::new(500, 50);
/// How long we accept a response. Agave waits for a minute, but by then we have long since asked another peer.
const OUTSTANDING_TTL: Duration = Duration::from_secs(10);
/// How long an attempt counts toward the backoff of the next one.
const ATTEMPT_TTL: Duration = Duration::from_secs(5);

/// A request that can still be answered.
pub(super) struct Outstanding {
    repair_type: RepairType,
    /// How many more responses we accept. Only an orphan request gets more than one.
    responses_left: u8,
    server: Pubkey,
    address: SocketAddr,
}

impl Outstanding {
    fn is_unanswered(&self) -> bool {
        self.responses_left == self.repair_type.answers()
    }
}

/// The retry state of one [`RepairType`]. Each retry has its own [`Outstanding`], but all of them share this.
pub(super) struct Attempt {
    retry_at: Now,
    retries: u32,
    server: Pubkey,
}

impl RepairService {
    /// Whether the retry delay of our last identical request, if any, has passed.
    pub(super) fn may_ask(&self, now: Now, repair_type: &RepairType) -> bool {
        self.attempts
            .get(repair_type)
            .is_none_or(|(_, attempt)| now.reached(attempt.retry_at))
    }

    /// Sends a request, if possible to another peer than last time.
    pub(super) fn send(&mut self, now: Now, repair_type: RepairType, out: &mut Vec<Effect>) {
        let previous = self.attempts.get(&repair_type);
        let retries = previous.map_or(0, |(_, attempt)| attempt.retries + 1);
        let previous_server = previous.map(|(_, attempt)| attempt.server);
        let Some(peer) = self.peers.pick(now, &mut self.rng, repair_type.slot(), previous_server) else {
            return;
        };
        let server = peer.identity;
        let address = peer.address;

        let mut nonce = self.rng.r#gen();
        while self.outstanding.get(&nonce).is_some() {
            nonce = self.rng.r#gen();
        }
        let outstanding = Outstanding {
            repair_type,
            responses_left: repair_type.answers(),
            server,
            address,
        };
        let evicted = self.outstanding.note(now, nonce, outstanding);
        if evicted.is_some() {
            self.metrics.repair_given_up += 1;
        }

        let timeout = self.peers.timeout(&server);
        self.deadlines.insert((now.after(timeout), nonce), ());
        let retry_at = now.after(request_retry_delay(retries, timeout));
        let attempt = Attempt {
            retry_at,
            retries,
            server,
        };
        self.attempts.note(now, repair_type, attempt);

        let sender = self.signer.identity();
        let request = Request {
            sender,
            recipient: server,
            timestamp_ms: now.unix_ms,
            nonce,
            repair_type,
        };
        let kind = match repair_type {
            RepairType::Window { .. } => RepairKind::Window,
            RepairType::Highest { .. } => RepairKind::Highest,
            RepairType::Orphan { .. } => RepairKind::Orphan,
            RepairType::AncestorHashes { .. } => RepairKind::Ancestors,
            RepairType::Parent { .. } | RepairType::SetRoot { .. } | RepairType::WindowById { .. } => RepairKind::ById,
        };
        out.push(Effect::SendRepair {
            to: address,
            bytes: request.sign(&*self.signer),
            kind,
        });
    }

    /// Counts a response against its request, and returns the server. The shred is read only if nonce and host match.
    pub(super) fn register_response(
        &mut self,
        now: Now,
        from: SocketAddr,
        nonce: u32,
        shred: &[u8],
    ) -> Result<Pubkey, DropReason> {
        let (sent_at, request) = self.outstanding.get_mut(&nonce).ok_or(DropReason::UnknownNonce)?;
        if !same_host(request.address, from) {
            return Err(DropReason::OtherAddress);
        }

        let server = request.server;
        if !request.repair_type.verify_response(shred) {
            self.peers.record_wrong_response(&server);
            return Err(DropReason::WrongAnswer);
        }
        if request.is_unanswered() {
            self.peers.record_response(&server, now.since(sent_at));
        }

        request.responses_left -= 1;
        if request.responses_left == 0 {
            self.outstanding.remove(&nonce);
        }
        Ok(server)
    }

    /// A server has the wrong block of a duplicate slot. We avoid it for that slot, and may ask others at once.
    pub(crate) fn on_wrong_block(&mut self, now: Now, server: Pubkey, shred: ShredId) {
        let slot = shred.slot;
        self.peers.record_wrong_block(now, server, slot);

        // Any of these requests could have brought the shred.
        let highest = RepairType::Highest { slot, index: 0 }..=RepairType::Highest { slot, index: u64::MAX };
        let mut repair_types: Vec<RepairType> = self
            .attempts
            .range(highest)
            .map(|(repair_type, _)| *repair_type)
            .collect();
        let index = shred.index.get().into();
        repair_types.extend([RepairType::Window { slot, index }, RepairType::Orphan { slot }]);

        for repair_type in repair_types {
            if let Some((_, attempt)) = self.attempts.get_mut(&repair_type)
                && attempt.server == server
            {
                attempt.retry_at = now;
            }
        }
    }

    /// Verifies a server's ping, and returns our pong.
    pub(super) fn pong(&mut self, now: Now, from: SocketAddr, ping: &Ping) -> Result<Bytes, DropReason> {
        if !self.peers.accepts_ping(now, &ping.from, from) {
            return Err(DropReason::UnaskedPing);
        }
        if !self.ping_checks.take(now, PING_CHECKS) {
            return Err(DropReason::PingBudget);
        }
        if !self.signer.signed(&ping.from, &ping.token, &ping.signature) {
            return Err(DropReason::BadPing);
        }
        self.peers.record_pong(now, &ping.from);

        // The server dropped our requests while our address was unverified, so there is no point in waiting for them.
        self.outstanding.retain(|_, request| {
            let was_dropped = request.server == ping.from && request.is_unanswered();
            if was_dropped
                && let Some((_, attempt)) = self.attempts.get(&request.repair_type)
                && attempt.server == ping.from
            {
                self.attempts.remove(&request.repair_type);
            }
            !was_dropped
        });
        Ok(encode_pong(&Pong::answer(&ping.token, &*self.signer)))
    }

    /// Penalizes the servers that missed a deadline, and forgets old requests.
    pub(super) fn expire(&mut self, now: Now) {
        while let Some((&(deadline, nonce), ())) = self.deadlines.first_key_value()
            && now.reached(deadline)
        {
            self.deadlines.pop_first();
            if let Some((_, request)) = self.outstanding.get(&nonce)
                && request.is_unanswered()
            {
                self.on_timeout(request.server);
            }
        }

        self.outstanding.forget_before(before(now, OUTSTANDING_TTL));
        self.attempts.forget_before(before(now, ATTEMPT_TTL));
    }

    pub(super) fn on_timeout(&mut self, server: Pubkey) {
        self.peers.record_timeout(&server);
        self.metrics.repair_unanswered += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        TurbineConfig,
        repair::{OPEN_MAX, RECENT_MAX, WANTED_MAX},
    };
    use solana_keypair::Keypair;
    use std::sync::Arc;
    use sundog_types::{
        Slot,
        peer::{Addresses, Peer, Version},
        sign::{Identity, Sign as _},
    };

    const NOW: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 1_000_000,
    };

    fn address(host: u8) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, host], 1_000))
    }

    fn peer(number: u8, stake: u64) -> Peer {
        Peer {
            identity: Pubkey::from([number; 32]),
            addresses: Addresses {
                serve_repair: Some(address(number)),
                ..Addresses::default()
            },
            stake,
            last_seen: NOW,
            shred_version: 7,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    fn repair(peers: &[Peer]) -> RepairService {
        let signer = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
        let mut repair = RepairService::new(signer, TurbineConfig::new(7), [[1; 32]; 3]);
        repair.peers.set(peers, repair.signer.identity(), 7);
        repair
    }

    fn window(index: u64) -> RepairType {
        RepairType::Window {
            slot: Slot::new(1),
            index,
        }
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn send_with_nonce(repair: &mut RepairService, now: Now, repair_type: RepairType) -> Option<(SocketAddr, u32)> {
        let mut out = Vec::new();
        repair.send(now, repair_type, &mut out);
        match out.pop() {
            Some(Effect::SendRepair { to, bytes, .. }) => {
                Some((to, u32::from_le_bytes(bytes[140..144].try_into().unwrap())))
            }
            _ => None,
        }
    }

    fn send(repair: &mut RepairService, now: Now, repair_type: RepairType) -> Option<SocketAddr> {
        send_with_nonce(repair, now, repair_type).map(|(to, _)| to)
    }

    /// The headers by which a response is matched to its request: slot 1 and this index.
    fn shred(index: u32) -> [u8; 88] {
        let mut bytes = [0; 88];
        bytes[65] = 1;
        bytes[73..77].copy_from_slice(&index.to_le_bytes());
        bytes
    }

    #[test]
    fn full_tables_evict_their_oldest_requests() {
        let mut repair = repair(&[peer(1, 1)]);
        for index in 0..(RECENT_MAX + 100) as u64 {
            assert!(send(&mut repair, NOW, window(index)).is_some());
        }
        assert_eq!(repair.outstanding.len(), OPEN_MAX);
        assert_eq!(repair.deadlines.len(), OPEN_MAX);
        assert_eq!(repair.metrics.repair_given_up, (RECENT_MAX + 100 - OPEN_MAX) as u64);
        repair.expire(NOW);
        assert_eq!(repair.attempts.len(), RECENT_MAX);
        assert!(repair.may_ask(NOW, &window(0)), "forgotten");
        assert!(!repair.may_ask(NOW, &window(RECENT_MAX as u64)));
        repair.expire(NOW.after(OUTSTANDING_TTL + ms(1)));
        assert!(repair.outstanding.is_empty() && repair.attempts.is_empty());
        repair.set_wanted((0..1_000).map(Slot::new).collect());
        assert_eq!(repair.wanted.len(), WANTED_MAX);
    }

    #[test]
    fn retry_waits_for_the_timeout_and_goes_to_another_peer() {
        let mut repair = repair(&[peer(1, 1_000), peer(2, 1)]);
        let first = send(&mut repair, NOW, window(1));
        assert!(
            !repair.may_ask(NOW.after(ms(249)), &window(1)),
            "nothing is known of the peer's answer time"
        );
        let later = NOW.after(ms(250));
        assert!(repair.may_ask(later, &window(1)));
        assert_ne!(send(&mut repair, later, window(1)), first);
        assert!(!repair.may_ask(later.after(ms(499)), &window(1)));
    }

    #[test]
    fn retry_delay_is_150_ms_for_a_fast_peer_and_longer_for_a_slow_one() {
        let mut repair = repair(&[peer(1, 1)]);
        let answer_after = |repair: &mut RepairService, index: u32, took| {
            let (to, nonce) = send_with_nonce(repair, NOW, window(index.into())).unwrap();
            assert!(
                repair
                    .register_response(NOW.after(took), to, nonce, &shred(index))
                    .is_ok()
            );
        };
        answer_after(&mut repair, 1, ms(10));
        send(&mut repair, NOW, window(2));
        assert!(!repair.may_ask(NOW.after(ms(149)), &window(2)) && repair.may_ask(NOW.after(ms(150)), &window(2)));
        for index in 3..40 {
            answer_after(&mut repair, index, ms(300));
        }
        send(&mut repair, NOW, window(50));
        assert!(!repair.may_ask(NOW.after(ms(600)), &window(50)) && repair.may_ask(NOW.after(ms(650)), &window(50)));
    }

    #[test]
    fn response_nonce_and_host_are_checked_before_its_shred() {
        let mut repair = repair(&[peer(1, 1)]);
        let (to, nonce) = send_with_nonce(&mut repair, NOW, window(3)).unwrap();
        let now = NOW.after(ms(30));
        for garbage in [&[][..], &[1], &shred(3)] {
            assert_eq!(
                repair.register_response(now, to, nonce.wrapping_add(1), garbage),
                Err(DropReason::UnknownNonce)
            );
            assert_eq!(
                repair.register_response(now, address(2), nonce, garbage),
                Err(DropReason::OtherAddress)
            );
        }
        assert_eq!(
            repair.register_response(now, to, nonce, &shred(4)),
            Err(DropReason::WrongAnswer)
        );
        let moved = SocketAddr::from(([127, 0, 0, 1], 9));
        assert_eq!(
            repair.register_response(now, moved, nonce, &shred(3)),
            Ok(peer(1, 1).identity),
            "ports may change"
        );
        assert_eq!(
            repair.register_response(now, to, nonce, &shred(3)),
            Err(DropReason::UnknownNonce),
            "answered once"
        );
        let seen = *repair.peers.iter().next().unwrap();
        assert_eq!((seen.asked, seen.answered, seen.wrong), (1, 1, 1));
        assert_eq!(seen.response_time, Some(ms(30)));
    }

    #[test]
    fn orphan_request_accepts_eleven_responses() {
        let mut repair = repair(&[peer(1, 1)]);
        let (to, nonce) = send_with_nonce(&mut repair, NOW, RepairType::Orphan { slot: Slot::new(5) }).unwrap();
        for index in 0..11 {
            assert!(
                repair
                    .register_response(NOW.after(ms(10 + 40 * u64::from(index))), to, nonce, &shred(index))
                    .is_ok()
            );
        }
        assert_eq!(
            repair.register_response(NOW, to, nonce, &shred(11)),
            Err(DropReason::UnknownNonce)
        );
        let seen = *repair.peers.iter().next().unwrap();
        assert_eq!(
            (seen.answered, seen.response_time),
            (1, Some(ms(10))),
            "the first answer is the measure"
        );
    }

    #[test]
    fn a_peer_that_does_not_answer_in_time_is_asked_rarely() {
        let mut repair = repair(&[peer(1, 1_000_000), peer(2, 1)]);
        let mut now = NOW;
        let mut asked = [0; 3];
        for index in 0..400 {
            repair.expire(now);
            let (to, nonce) = send_with_nonce(&mut repair, now, window(index)).unwrap();
            let is_responsive = to.ip().to_string().ends_with('2');
            asked[1 + usize::from(is_responsive)] += 1;
            if is_responsive {
                repair
                    .register_response(now.after(ms(5)), to, nonce, &shred(index as u32))
                    .unwrap();
            }
            now = now.after(ms(20));
        }
        assert!(asked[1] < 60 && asked[2] > 340, "{asked:?}");
        assert!(repair.metrics.repair_unanswered > 20);
    }

    #[test]
    fn only_expected_pings_get_a_pong_which_allows_an_immediate_retry() {
        let server = Identity::new(Keypair::new_from_array([9; 32]));
        let known = Peer {
            identity: server.identity(),
            ..peer(1, 1)
        };
        let mut repair = repair(&[known]);
        let repair_type = window(1);
        assert!(send(&mut repair, NOW, repair_type).is_some());
        let ping = Ping::new([3; 32], &server);
        assert_eq!(repair.pong(NOW, address(2), &ping), Err(DropReason::UnaskedPing));
        let forged = Ping { token: [4; 32], ..ping };
        assert_eq!(repair.pong(NOW, address(1), &forged), Err(DropReason::BadPing));
        assert!(!repair.may_ask(NOW, &repair_type));
        while repair.pong(NOW, address(1), &forged) != Err(DropReason::PingBudget) {}
        let now = NOW.after(ms(2));
        assert!(
            repair.pong(now, address(1), &forged) == Err(DropReason::BadPing),
            "the budget fills"
        );
        let now = NOW.after(ms(4));
        assert!(repair.pong(now, address(1), &ping).is_ok());
        assert!(repair.may_ask(now, &repair_type));
        assert_eq!(
            repair.pong(now, address(1), &ping),
            Err(DropReason::UnaskedPing),
            "too soon"
        );
        let long_after = NOW.after(Duration::from_secs(10));
        assert_eq!(
            repair.pong(long_after, address(1), &ping),
            Err(DropReason::UnaskedPing),
            "asked nothing since"
        );
    }
}
