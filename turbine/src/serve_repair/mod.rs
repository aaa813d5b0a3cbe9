//! Serves other nodes' repair requests from our ledger (protocol/turbine.md#repair). Agave: `ServeRepair`.
//!
//! A request passes four steps, from cheapest to most expensive: its header, its signature, the ping check of its
//! address, and the ledger read. Signature checks and response bytes are rate limited.
//!
//! An address is *verified* once it has answered a ping. Any other address may be spoofed, so those share a separate,
//! small quota. Among verified peers, the unstaked ones together may use at most half of each quota.

mod quota;

use crate::metrics::DropReason;
use crate::repair::wire::{
    ANCESTORS_MAX, AncestorHashes, BlockIdResponse, ORPHAN_RESPONSES_MAX, Packet, RepairType, Request, encode_ping,
    encode_shred_response,
};
use bytes::Bytes;
use quota::{Quota, QuotaRates};
use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Hash, Now, Pubkey, ShredIndex, Slot,
    alpenglow::{BlockRef, Outline, prefix},
    compact::{CompactCollect, CompactSort},
    peer::Peer,
    ping::{AddressProofs, AddressStatus, NodeAddress, Ping, PingPause},
    rate::Rate,
    shred::{SHREDS_PER_KIND, variant::DATA_SHRED_SIZE},
    sign::Sign,
};

/// Bytes served in a second, as in Agave: about 10,000 shreds. Requests beyond that are dropped.
pub(crate) const SERVED_BYTES_PER_SECOND: u32 = 12_000_000;
/// Bytes served to one peer in a second.
pub const SERVED_BYTES_EACH: u32 = SERVED_BYTES_PER_SECOND / 4;
/// Signature checks in a second for requests of verified peers: a fifth of a core. Requests beyond that are
/// dropped unread.
pub(crate) const CHECKS_PER_SECOND: u32 = 4_000;
/// Signature checks in a second for requests of one verified peer.
pub(crate) const CHECKS_PER_PEER: u32 = CHECKS_PER_SECOND / 2;
/// Signature checks in a second for requests from unverified addresses. These get at most a ping.
pub(crate) const UNVERIFIED_CHECKS_PER_SECOND: u32 = 500;
/// Signature checks in a second for one unverified address.
pub(crate) const UNVERIFIED_CHECKS_PER_ADDRESS: u32 = 20;
/// The most peers that count as staked. When full, those with the least stake are treated as unstaked.
pub(crate) const STAKED_MAX: usize = crate::repair::peers::PEERS_MAX;
/// The most ledger reads for one request: each ancestor's metadata, and whether it is rooted.
pub(crate) const READS_MAX: usize = 2 * (ANCESTORS_MAX + 2);
const _: () = assert!(
    READS_MAX >= 2 * ORPHAN_RESPONSES_MAX as usize,
    "a shred and a parent for each slot of an ancestry"
);

/// The most verified addresses: about four times the largest cluster. When full, the oldest is evicted.
const VERIFIED_MAX: usize = 16_384;
/// Time between two pings to the same identity and address.
const PING_PAUSE: PingPause = PingPause {
    first: Duration::from_secs(2),
    longest: Duration::from_secs(2),
};
/// A data shred and its nonce.
const SHRED_RESPONSE_BYTES: u32 = DATA_SHRED_SIZE as u32 + 4;

/// Reads shreds from the ledger. Calls must be quick: they are made on the protocol's thread, up to `READS_MAX` for a
/// request, within the allowances above.
pub trait ShredSource: Send + Sync {
    /// The data shred at an index, if held.
    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes>;
    /// The data shred with the highest index that is held of a slot.
    fn highest_data_shred(&self, slot: Slot) -> Option<Bytes>;
    /// The slot's parent, if known.
    fn parent(&self, slot: Slot) -> Option<Slot>;
    /// Bank hashes of the slot and its ancestors, the slot first, up to [`ANCESTORS_MAX`], if the cluster has confirmed
    /// that version of the slot. `None` if it has not, which is also the default; the answer is then an empty list.
    fn ancestor_hashes(&self, slot: Slot) -> Option<Vec<(Slot, Hash)>> {
        let _ = slot;
        None
    }
    /// The parent and FEC set roots of the block with this id, if all of it is held. Only Alpenglow asks for them.
    fn outline(&self, _block: BlockRef) -> Option<Outline> {
        None
    }
    /// A data shred of that block.
    fn shred_by_id(&self, _block: BlockRef, _index: ShredIndex) -> Option<Bytes> {
        None
    }
}

/// What the server sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServedKind {
    /// A shred and the request's nonce.
    Shred,
    /// Bank hashes of ancestors, or an empty list.
    Ancestors,
    /// A ping, which the requester must answer before it is served.
    Ping,
    /// A part of a block id, with its Merkle proof.
    Proof,
}

type Responses = Vec<(Bytes, ServedKind)>;

/// A limit with a burst of a tenth of a second's worth.
const fn rate(per_second: u32) -> Rate {
    Rate::new(per_second, per_second / 10)
}

/// The repair server.
pub struct ServeRepair {
    signer: Arc<dyn Sign>,
    source: Arc<dyn ShredSource>,
    ping_cache: AddressProofs,
    staked: BTreeSet<Pubkey>,
    /// Response bytes, by identity and address.
    byte_quota: Quota<NodeAddress>,
    /// Signature checks for verified peers.
    verified_quota: Quota<NodeAddress>,
    /// Signature checks for everyone else.
    unverified_quota: Quota<SocketAddr>,
}

impl ServeRepair {
    /// A server that reads from `source` and derives its ping tokens from `secret`.
    #[must_use]
    pub fn new(signer: Arc<dyn Sign>, source: Arc<dyn ShredSource>, secret: [u8; 32]) -> Self {
        Self {
            signer,
            source,
            ping_cache: AddressProofs::new(secret, PING_PAUSE, VERIFIED_MAX),
            staked: BTreeSet::new(),
            byte_quota: Quota::new(QuotaRates {
                total: rate(SERVED_BYTES_PER_SECOND),
                unstaked: rate(SERVED_BYTES_PER_SECOND / 2),
                per_peer: rate(SERVED_BYTES_EACH),
            }),
            verified_quota: Quota::new(QuotaRates {
                total: rate(CHECKS_PER_SECOND),
                unstaked: rate(CHECKS_PER_SECOND / 2),
                per_peer: rate(CHECKS_PER_PEER),
            }),
            unverified_quota: Quota::new(QuotaRates {
                total: rate(UNVERIFIED_CHECKS_PER_SECOND),
                unstaked: rate(UNVERIFIED_CHECKS_PER_SECOND),
                per_peer: rate(UNVERIFIED_CHECKS_PER_ADDRESS),
            }),
        }
    }

    /// Updates which peers are staked.
    pub fn set_peers(&mut self, peers: &[Peer]) {
        let mut staked: Vec<_> = peers.iter().filter(|peer| peer.stake > 0).collect();
        if staked.len() > STAKED_MAX {
            staked.compact_sort_by_key(|peer| (std::cmp::Reverse(peer.stake), peer.identity));
            staked.truncate(STAKED_MAX);
        }
        self.staked = staked.into_iter().map(|peer| peer.identity).collect_set();
    }

    /// Takes a datagram and returns what to send back to its sender: nothing for a valid pong.
    ///
    /// # Errors
    /// Why there is no answer. An address that has not answered a ping gets at most a ping, which is shorter than its
    /// request.
    pub fn answer(&mut self, now: Now, from: SocketAddr, bytes: &[u8]) -> Result<Responses, DropReason> {
        let packet = Packet::decode(bytes)?;
        packet.check_header(&self.signer.identity(), now.unix_ms)?;

        let peer = (packet.sender(), from);
        let is_verified = match &packet {
            Packet::Pong(pong) if !self.ping_cache.expects(now, &peer, &pong.hash) => {
                return Err(DropReason::UnaskedPong);
            }
            // Whoever knows the token receives packets at that address, whether the signature is valid or not.
            Packet::Pong(_) => true,
            Packet::Request(..) => self.ping_cache.status(now, &peer).proven,
        };

        // Anyone can get a ping under a staked identity, so a pong has no stake before its signature is checked.
        let staked = matches!(packet, Packet::Request(..)) && self.staked.contains(&packet.sender());
        let may_check = if is_verified {
            self.verified_quota.take(now, peer, staked, 1)
        } else {
            self.unverified_quota.take(now, from, false, 1)
        };
        if !may_check {
            return Err(DropReason::RequestBudget);
        }

        packet.check_signature(bytes, &*self.signer)?;
        match packet {
            Packet::Pong(_) => {
                self.ping_cache.prove(now, peer);
                Ok(Vec::new())
            }
            Packet::Request(request, _) => self.serve_and_ping(now, peer, staked, &request),
        }
    }

    /// Serves a request if its address is verified, and adds a ping if one is due.
    fn serve_and_ping(
        &mut self,
        now: Now,
        peer: NodeAddress,
        staked: bool,
        request: &Request,
    ) -> Result<Responses, DropReason> {
        let AddressStatus {
            proven: is_verified,
            due: is_ping_due,
        } = self.ping_cache.status(now, &peer);
        let responses = if is_verified {
            self.serve_within_quota(now, peer, staked, request)
        } else {
            Err(DropReason::Unproven)
        };
        if !is_ping_due {
            return responses;
        }

        // Verified peers are pinged too, before their pong expires, so that their service is not interrupted.
        let ping = Ping::new(self.ping_cache.ping(now, peer), &*self.signer);
        let mut responses = responses.unwrap_or_default();
        responses.push((encode_ping(&ping, request.repair_type), ServedKind::Ping));
        Ok(responses)
    }

    /// Serves a verified peer. We charge for the largest possible response before reading, and refund the difference.
    /// Even a miss costs one shred, to pay for the lookup.
    fn serve_within_quota(
        &mut self,
        now: Now,
        peer: NodeAddress,
        staked: bool,
        request: &Request,
    ) -> Result<Responses, DropReason> {
        let charged = u32::from(request.repair_type.answers()) * SHRED_RESPONSE_BYTES;
        if !self.byte_quota.take(now, peer, staked, charged) {
            return Err(DropReason::AnswerBudget);
        }

        let responses = self.read_responses(request);
        let size: usize = responses.iter().map(|(bytes, _)| bytes.len()).sum();
        let used = (size as u32).max(SHRED_RESPONSE_BYTES);
        self.byte_quota.refund(now, peer, staked, charged.saturating_sub(used));

        if responses.is_empty() {
            return Err(DropReason::NotHeld);
        }
        Ok(responses)
    }

    /// Reads the responses to a request from the ledger. The list is empty if we do not have what it asks for.
    fn read_responses(&self, request: &Request) -> Responses {
        let shreds: Vec<Bytes> = match request.repair_type {
            RepairType::Window { slot, index } => {
                let Ok(index) = u32::try_from(index) else {
                    return Vec::new();
                };
                self.source
                    .data_shred(slot, ShredIndex::new(index))
                    .into_iter()
                    .collect()
            }
            RepairType::Highest { slot, .. } => match self.source.highest_data_shred(slot) {
                Some(shred) if request.repair_type.verify_response(&shred) => vec![shred],
                _ => Vec::new(),
            },
            RepairType::Orphan { slot } => self.orphan_shreds(slot),
            RepairType::WindowById { block, index } => self
                .source
                .shred_by_id(block, ShredIndex::new(index))
                .into_iter()
                .collect(),
            RepairType::Parent { block } | RepairType::SetRoot { block, .. } => {
                let Some(outline) = self.source.outline(block) else {
                    return Vec::new();
                };
                let Some(proof) = merkle_proof(&outline, request.repair_type) else {
                    return Vec::new();
                };
                return vec![(proof.encode(request.nonce), ServedKind::Proof)];
            }
            RepairType::AncestorHashes { slot } => {
                let mut hashes = self.source.ancestor_hashes(slot).unwrap_or_default();
                hashes.truncate(ANCESTORS_MAX);
                let response = AncestorHashes {
                    hashes,
                    nonce: request.nonce,
                };
                return vec![(response.encode(), ServedKind::Ancestors)];
            }
        };

        shreds
            .iter()
            .map(|shred| (encode_shred_response(shred, request.nonce), ServedKind::Shred))
            .collect()
    }

    /// The response to an orphan request: the highest shred of a slot and of each ancestor, until one is missing.
    fn orphan_shreds(&self, slot: Slot) -> Vec<Bytes> {
        let mut shreds = Vec::new();
        let mut next = Some(slot);
        while let Some(slot) = next
            && shreds.len() < usize::from(ORPHAN_RESPONSES_MAX)
            && let Some(shred) = self.source.highest_data_shred(slot)
        {
            shreds.push(shred);
            next = self.source.parent(slot).filter(|parent| *parent < slot);
        }
        shreds
    }
}

/// The Merkle proof that ties an FEC set to an Alpenglow block id, or for any other `repair_type`, the block's parent.
pub(crate) fn merkle_proof(outline: &Outline, repair_type: RepairType) -> Option<BlockIdResponse> {
    let RepairType::SetRoot { index, .. } = repair_type else {
        let sets = outline.roots.len();
        return Some(BlockIdResponse::Parent {
            sets: sets as u32,
            parent: outline.parent,
            proof: outline.proof(sets),
        });
    };

    if !(index as usize).is_multiple_of(SHREDS_PER_KIND) {
        return None;
    }
    let set = index as usize / SHREDS_PER_KIND;
    let root = outline.roots.get(set)?;
    Some(BlockIdResponse::SetRoot {
        root: prefix(root),
        proof: outline.proof(set),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repair::wire::{decode_ping, encode_pong};
    use solana_keypair::Keypair;
    use sundog_types::{ping::Pong, sign::Identity};

    /// Slots 1 to 20, each the parent of the next, with shreds 0 to 9. A shred holds only its slot and index.
    struct MockLedger;

    fn shred(slot: Slot, index: u32) -> Bytes {
        let mut bytes = vec![0; 1_203];
        bytes[65..73].copy_from_slice(&slot.get().to_le_bytes());
        bytes[73..77].copy_from_slice(&index.to_le_bytes());
        bytes.into()
    }

    impl ShredSource for MockLedger {
        fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes> {
            if slot.get() > 20 || index.get() >= 10 {
                return None;
            }
            Some(shred(slot, index.get()))
        }
        fn highest_data_shred(&self, slot: Slot) -> Option<Bytes> {
            if !(1..=20).contains(&slot.get()) {
                return None;
            }
            Some(shred(slot, 9))
        }
        fn parent(&self, slot: Slot) -> Option<Slot> {
            slot.previous()
        }
        fn ancestor_hashes(&self, slot: Slot) -> Option<Vec<(Slot, Hash)>> {
            if slot.get() != 3 {
                return None;
            }
            Some(vec![(slot, Hash::default()); 40])
        }
    }

    struct Pair {
        server: ServeRepair,
        me: Arc<Identity>,
        client: Identity,
        from: SocketAddr,
        now: Now,
    }

    impl Pair {
        fn new() -> Self {
            let me = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
            Self {
                server: ServeRepair::new(Arc::clone(&me) as Arc<dyn Sign>, Arc::new(MockLedger), [3; 32]),
                me,
                client: Identity::new(Keypair::new_from_array([2; 32])),
                from: SocketAddr::from(([127, 0, 0, 1], 7)),
                now: Now {
                    mono_us: 5_000_000,
                    unix_ms: 1_000_000,
                },
            }
        }

        fn request(&self, repair_type: RepairType) -> Bytes {
            Request {
                sender: self.client.identity(),
                recipient: self.me.identity(),
                timestamp_ms: self.now.unix_ms,
                nonce: 77,
                repair_type,
            }
            .sign(&self.client)
        }

        fn ask(&mut self, repair_type: RepairType) -> Result<Vec<(Bytes, ServedKind)>, DropReason> {
            let bytes = self.request(repair_type);
            self.server.answer(self.now, self.from, &bytes)
        }

        fn complete_ping_check(&mut self) {
            let answer = self.ask(RepairType::Orphan { slot: Slot::new(1) }).unwrap();
            let ping = decode_ping(&answer[0].0).unwrap();
            let pong = encode_pong(&Pong::answer(&ping.token, &self.client));
            assert_eq!(self.server.answer(self.now, self.from, &pong), Ok(Vec::new()));
        }

        fn indexes(&mut self, repair_type: RepairType) -> Vec<(u64, u32)> {
            let responses = self.ask(repair_type).unwrap_or_default();
            let slot_and_index = |(bytes, _): &(Bytes, ServedKind)| {
                assert_eq!(bytes[bytes.len() - 4..], 77_u32.to_le_bytes());
                let slot = u64::from_le_bytes(bytes[65..73].try_into().unwrap());
                (slot, u32::from_le_bytes(bytes[73..77].try_into().unwrap()))
            };
            responses.iter().map(slot_and_index).collect()
        }
    }

    #[test]
    fn unverified_peer_gets_only_a_ping_shorter_than_its_request() {
        let slot = Slot::new(5);
        for repair_type in [
            RepairType::Window { slot, index: 1 },
            RepairType::Highest { slot, index: 0 },
            RepairType::Orphan { slot },
            RepairType::AncestorHashes { slot },
        ] {
            let mut pair = Pair::new();
            let answer = pair.ask(repair_type).unwrap();
            let [(bytes, ServedKind::Ping)] = &answer[..] else {
                panic!("one ping, not {answer:?}")
            };
            assert!(bytes.len() < pair.request(repair_type).len());
            assert_eq!(
                pair.ask(repair_type),
                Err(DropReason::Unproven),
                "not pinged again at once"
            );
        }
    }

    #[test]
    fn pong_that_claims_a_staked_identity_uses_the_unstaked_quota() {
        let mut pair = Pair::new();
        pair.server.staked.insert(pair.client.identity());
        let ping = decode_ping(&pair.ask(RepairType::Orphan { slot: Slot::new(1) }).unwrap()[0].0).unwrap();

        // Use up the quota for unstaked peers.
        let other = (pair.me.identity(), pair.from);
        while pair.server.verified_quota.take(pair.now, other, false, 1) {}

        let mut forged = encode_pong(&Pong::answer(&ping.token, &pair.client)).to_vec();
        *forged.last_mut().unwrap() ^= 1;
        assert_eq!(
            pair.server.answer(pair.now, pair.from, &forged),
            Err(DropReason::RequestBudget)
        );
    }

    #[test]
    fn verified_peer_is_served() {
        let mut pair = Pair::new();
        pair.complete_ping_check();
        let slot = Slot::new(5);
        assert_eq!(pair.indexes(RepairType::Window { slot, index: 3 }), [(5, 3)]);
        assert_eq!(
            pair.ask(RepairType::Window { slot, index: 10 }),
            Err(DropReason::NotHeld)
        );
        assert_eq!(
            pair.ask(RepairType::Window { slot, index: u64::MAX }),
            Err(DropReason::NotHeld)
        );
        assert_eq!(pair.indexes(RepairType::Highest { slot, index: 9 }), [(5, 9)]);
        assert_eq!(
            pair.ask(RepairType::Highest { slot, index: 10 }),
            Err(DropReason::NotHeld)
        );
        assert_eq!(
            pair.indexes(RepairType::Orphan { slot: Slot::new(2) }),
            [(2, 9), (1, 9)]
        );
        assert_eq!(pair.indexes(RepairType::Orphan { slot: Slot::new(20) }).len(), 11);
        for (slot, count) in [(5, 0), (3, ANCESTORS_MAX)] {
            let responses = pair.ask(RepairType::AncestorHashes { slot: Slot::new(slot) }).unwrap();
            let [(bytes, ServedKind::Ancestors)] = &responses[..] else {
                panic!("one list, not {responses:?}")
            };
            let list = AncestorHashes::decode(bytes).unwrap();
            assert_eq!((list.hashes.len(), list.nonce), (count, 77));
        }
    }

    #[test]
    fn pings_are_rate_limited_and_verification_is_renewed_or_expires() {
        let mut pair = Pair::new();
        let start = pair.now;
        let kinds_at = |pair: &mut Pair, ms| {
            pair.now = start.after(Duration::from_millis(ms));
            let responses = pair
                .ask(RepairType::Window {
                    slot: Slot::new(5),
                    index: 3,
                })
                .unwrap_or_default();
            responses.into_iter().map(|(_, kind)| kind).collect::<Vec<_>>()
        };
        assert_eq!(kinds_at(&mut pair, 0), [ServedKind::Ping]);
        assert_eq!(kinds_at(&mut pair, 1_999), []);
        assert_eq!(kinds_at(&mut pair, 2_000), [ServedKind::Ping]);
        pair.now = start.after(Duration::from_secs(5));
        pair.complete_ping_check();
        assert_eq!(kinds_at(&mut pair, 165_000), [ServedKind::Shred]);
        assert_eq!(kinds_at(&mut pair, 166_000), [ServedKind::Shred, ServedKind::Ping]);
        assert_eq!(kinds_at(&mut pair, 1_285_000), [ServedKind::Ping]);
    }

    #[test]
    fn a_pong_counts_only_from_the_address_that_was_pinged() {
        let mut pair = Pair::new();
        let repair_type = RepairType::Window {
            slot: Slot::new(5),
            index: 0,
        };
        let answer = pair.ask(repair_type).unwrap();
        let pong = encode_pong(&Pong::answer(&decode_ping(&answer[0].0).unwrap().token, &pair.client));
        let elsewhere = SocketAddr::from(([127, 0, 0, 1], 8));
        assert_eq!(
            pair.server.answer(pair.now, elsewhere, &pong),
            Err(DropReason::UnaskedPong)
        );
        assert_eq!(pair.ask(repair_type), Err(DropReason::Unproven));
    }

    /// Lets another node ask the same server until it is refused. Returns how many bytes it got, and the reason.
    fn drain(pair: &mut Pair, number: u8) -> (u32, DropReason) {
        pair.client = Identity::new(Keypair::new_from_array([number; 32]));
        pair.from = SocketAddr::from(([10, 0, 0, number], 7));
        pair.complete_ping_check();
        let mut served = 0;
        loop {
            match pair.ask(RepairType::Orphan { slot: Slot::new(20) }) {
                Ok(responses) => served += responses.iter().map(|(bytes, _)| bytes.len() as u32).sum::<u32>(),
                Err(why) => return (served, why),
            }
        }
    }

    fn stake(number: u8) -> Peer {
        let identity = Identity::new(Keypair::new_from_array([number; 32])).identity();
        Peer {
            identity,
            addresses: Default::default(),
            stake: 1,
            last_seen: Now { mono_us: 0, unix_ms: 0 },
            shred_version: 7,
            version: Default::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    #[test]
    fn responses_stop_at_the_byte_quota_until_it_refills() {
        let mut pair = Pair::new();
        pair.server.set_peers(&(10..20).map(stake).collect::<Vec<_>>());
        let drained: Vec<_> = (10..16).map(|number| drain(&mut pair, number)).collect();
        let total: u32 = drained.iter().map(|(served, _)| served).sum();
        assert!(
            drained.iter().all(|(_, why)| *why == DropReason::AnswerBudget),
            "{drained:?}"
        );
        assert!(
            total <= SERVED_BYTES_PER_SECOND / 10 && total > SERVED_BYTES_PER_SECOND / 11,
            "{total}"
        );
        assert!(drained.iter().all(|(served, _)| *served <= SERVED_BYTES_EACH / 10));
        pair.now = pair.now.after(std::time::Duration::from_millis(100));
        assert!(pair.ask(RepairType::Orphan { slot: Slot::new(20) }).is_ok());
    }

    #[test]
    fn unstaked_peers_cannot_starve_a_staked_one() {
        let mut pair = Pair::new();
        pair.server.set_peers(&[stake(40)]);
        let greedy: u32 = (10..30).map(|number| drain(&mut pair, number).0).sum();
        assert!(
            greedy <= SERVED_BYTES_PER_SECOND / 20,
            "half of a tenth of a second: {greedy}"
        );
        let (staked, _) = drain(&mut pair, 40);
        assert!(staked > SERVED_BYTES_EACH / 11, "its whole share: {staked}");
    }

    #[test]
    fn ledger_miss_is_charged_as_one_shred() {
        let mut pair = Pair::new();
        pair.complete_ping_check();
        let mut asked = 0;
        let missing = RepairType::Window {
            slot: Slot::new(90),
            index: 0,
        };
        while pair.ask(missing) == Err(DropReason::NotHeld) {
            asked += 1;
        }
        assert_eq!(asked, CHECKS_PER_PEER / 10 - 1, "the signature checks run out first");

        let peer = (pair.client.identity(), pair.from);
        let bytes_left = SERVED_BYTES_EACH / 10 - asked * SHRED_RESPONSE_BYTES;
        assert!(!pair.server.byte_quota.take(pair.now, peer, false, bytes_left + 1));
        assert!(pair.server.byte_quota.take(pair.now, peer, false, bytes_left));

        pair.now = pair.now.after(std::time::Duration::from_millis(100));
        assert!(!pair.indexes(RepairType::Orphan { slot: Slot::new(2) }).is_empty());
    }

    #[test]
    fn flood_from_unverified_addresses_does_not_block_verified_peers() {
        let mut pair = Pair::new();
        pair.complete_ping_check();
        let request = pair.request(RepairType::Orphan { slot: Slot::new(2) });
        let mut checked = 0;
        let mut refused = 0;
        for port in 0..5_000_u16 {
            let elsewhere = SocketAddr::from(([10, 1, (port >> 8) as u8, port as u8], 9));
            match pair.server.answer(pair.now, elsewhere, &request) {
                Ok(_) => checked += 1,
                Err(why) => refused += u32::from(why == DropReason::RequestBudget),
            }
        }
        assert_eq!(
            (checked, refused),
            (
                UNVERIFIED_CHECKS_PER_SECOND / 10 - 1,
                5_001 - UNVERIFIED_CHECKS_PER_SECOND / 10
            )
        );
        assert_eq!(
            pair.indexes(RepairType::Orphan { slot: Slot::new(2) }),
            [(2, 9), (1, 9)]
        );
    }

    #[test]
    fn signature_checks_are_limited_per_unverified_address() {
        let mut pair = Pair::new();
        let repair_type = RepairType::Orphan { slot: Slot::new(2) };
        assert!(pair.ask(repair_type).is_ok());
        assert_eq!(pair.ask(repair_type), Err(DropReason::Unproven));
        assert_eq!(pair.ask(repair_type), Err(DropReason::RequestBudget));
        pair.now = pair.now.after(std::time::Duration::from_millis(50));
        assert_eq!(pair.ask(repair_type), Err(DropReason::Unproven));
    }

    #[test]
    fn verification_covers_one_identity_at_one_address() {
        let mut pair = Pair::new();
        pair.complete_ping_check();
        let repair_type = RepairType::Orphan { slot: Slot::new(2) };
        let answer = |pair: &mut Pair| {
            pair.ask(repair_type)
                .map(|responses| responses.iter().map(|(_, kind)| *kind).collect())
        };
        let ping: Result<Vec<_>, _> = Ok(vec![ServedKind::Ping]);
        pair.from = SocketAddr::from(([127, 0, 0, 1], 8));
        assert_eq!(answer(&mut pair), ping, "the same identity elsewhere");
        pair.from = SocketAddr::from(([127, 0, 0, 1], 7));
        pair.client = Identity::new(Keypair::new_from_array([3; 32]));
        assert_eq!(answer(&mut pair), ping, "another identity there");
    }
}
