//! Fetches a block by its id, which works even if its leader made several (protocol/alpenglow.md#block-ids).
//!
//! ```text
//!   id --> parent and number of FEC sets --> the root of each set --> its 32 data shreds
//! ```
//!
//! Each response is proven by the one before, so we can ask any peer and need to trust none.

use crate::{
    metrics::DropReason,
    ports::{Effect, RepairKind},
    repair::peers::{RepairPeers, same_host},
    repair::wire::{BlockIdResponse, RepairType, Request},
    shredder::SET_LEN,
    small_map::SmallMap,
};
use bytes::Bytes;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{
    collections::{BTreeMap, VecDeque},
    net::SocketAddr,
    sync::Arc,
};
use sundog_types::{
    Hash, Now, Pubkey, Signature, Slot,
    alpenglow::{BlockRef, Outline, RootPrefix, prefix, proves_parent, proves_set},
    shred::{Kind, MAX_SHREDS_PER_SLOT, Shred},
    sign::{Sign, verify},
};

/// The most blocks that we fetch at a time, up to 40 MB each. When full, the one that has waited longest for a response
/// is dropped, and the node asks for it again if it still needs it.
pub(crate) const BLOCKS_MAX: usize = 8;
/// The most outstanding requests for one block. The others stay queued.
const OUTSTANDING_MAX: usize = 64;

/// A request that we have yet to send.
#[derive(Clone, Copy)]
struct Queued {
    repair_type: RepairType,
    /// The peer that timed out on this request last, which the retry avoids.
    failed_server: Option<Pubkey>,
}

impl Queued {
    const fn new(repair_type: RepairType) -> Self {
        Self {
            repair_type,
            failed_server: None,
        }
    }
}

/// A request that has no valid response yet.
#[derive(Clone, Copy)]
struct Outstanding {
    repair_type: RepairType,
    server: Pubkey,
    address: SocketAddr,
    sent_at: Now,
    deadline: Now,
}

/// What the response to [`RepairType::Parent`] has proven about a block.
#[derive(Clone, Copy)]
struct ProvenHeader {
    parent: BlockRef,
    num_sets: u32,
}

/// An FEC set that is proven to be part of the block.
struct ProvenSet {
    /// The proof covers only this prefix of the set's Merkle root.
    prefix: RootPrefix,
    /// The full root and the leader's signature, once one of the set's shreds is verified.
    signed_root: Option<(Hash, Signature)>,
}

/// The download of one block.
struct Fetch {
    leader: Pubkey,
    last_response_at: Now,
    header: Option<ProvenHeader>,
    /// Keyed by the set's number in the block: 0, 1, 2 and so on.
    sets: BTreeMap<u32, ProvenSet>,
    /// Keyed by shred index.
    shreds: BTreeMap<u32, Bytes>,
    queued: VecDeque<Queued>,
    /// Keyed by nonce.
    outstanding: SmallMap<u32, Outstanding>,
}

/// The blocks that we are fetching by id.
pub(crate) struct BlockFetcher {
    signer: Arc<dyn Sign>,
    rng: ChaCha8Rng,
    fetches: SmallMap<BlockRef, Fetch>,
}

impl Fetch {
    /// Verifies a response, and queues the requests that it makes possible. Returns whether it was valid.
    fn accept(&mut self, repair_type: RepairType, response: Bytes) -> bool {
        match (repair_type, BlockIdResponse::decode(&response)) {
            (RepairType::WindowById { index, .. }, _) if repair_type.verify_response(&response) => {
                self.accept_shred(index, response)
            }
            (RepairType::Parent { block }, Some(BlockIdResponse::Parent { sets, parent, proof })) => {
                let fits_in_slot = (1..=MAX_SHREDS_PER_SLOT / SET_LEN).contains(&sets);
                if !fits_in_slot || !proves_parent(block.id, parent, sets, &proof) {
                    return false;
                }

                self.header = Some(ProvenHeader { parent, num_sets: sets });
                let repair_types = (0..sets).map(|set| RepairType::SetRoot {
                    block,
                    index: set * SET_LEN,
                });
                self.queued.extend(repair_types.map(Queued::new));
                true
            }
            (RepairType::SetRoot { block, index }, Some(BlockIdResponse::SetRoot { root, proof })) => {
                let Some(header) = self.header else { return false };
                let set_number = index / SET_LEN;
                if !proves_set(block.id, (set_number, header.num_sets), root, &proof) {
                    return false;
                }

                let set = ProvenSet {
                    prefix: root,
                    signed_root: None,
                };
                self.sets.insert(set_number, set);
                let repair_types = (index..index + SET_LEN).map(|index| RepairType::WindowById { block, index });
                self.queued.extend(repair_types.map(Queued::new));
                true
            }
            _ => false,
        }
    }

    /// Keeps a data shred if its leader signed it and it is from the proven set at `index`. Returns whether it is kept.
    fn accept_shred(&mut self, index: u32, bytes: Bytes) -> bool {
        let Ok(shred) = Shred::raw(bytes).parse() else {
            return false;
        };
        if shred.kind() != Kind::Data {
            return false;
        }

        let Ok(root) = shred.merkle_root() else { return false };
        let Some(set) = self.sets.get_mut(&(index / SET_LEN)) else {
            return false;
        };
        if set.prefix != prefix(&root) {
            return false;
        }

        // The block id does not cover the leader's signature, and we will serve this shred to others. A set's shreds
        // normally share one signature, so we verify only one that differs from the last.
        let signed_root = Some((root, shred.signature()));
        if set.signed_root != signed_root && !verify(&self.leader, root.as_ref(), &shred.signature()) {
            return false;
        }

        set.signed_root = signed_root;
        self.shreds.insert(index, shred.into_payload());
        true
    }

    fn is_finished(&self) -> bool {
        self.queued.is_empty() && self.outstanding.is_empty()
    }

    fn into_effect(self, block: BlockRef) -> Effect {
        let parent = self.header.expect("every request was answered").parent;
        let signed_roots = self.sets.values().filter_map(|set| set.signed_root);
        let roots = signed_roots.map(|(root, _)| root).collect();
        Effect::Fetched {
            block,
            outline: Outline { parent, roots },
            shreds: self.shreds.into_values().collect(),
        }
    }
}

impl BlockFetcher {
    pub(crate) fn new(signer: Arc<dyn Sign>, seed: [u8; 32]) -> Self {
        Self {
            signer,
            rng: ChaCha8Rng::from_seed(seed),
            fetches: SmallMap::default(),
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.fetches.is_empty()
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.fetches.remove_if(|block, _| block.slot <= root);
    }

    /// Queues the first request for a block, unless we are already fetching it.
    pub(crate) fn want(&mut self, now: Now, block: BlockRef, leader: Pubkey) {
        if self.fetches.contains_key(&block) {
            return;
        }

        if self.fetches.len() >= BLOCKS_MAX
            && let Some((&stalest, _)) = self.fetches.iter().min_by_key(|(_, fetch)| fetch.last_response_at)
        {
            self.fetches.remove(&stalest);
        }

        let fetch = Fetch {
            leader,
            last_response_at: now,
            header: None,
            sets: BTreeMap::new(),
            shreds: BTreeMap::new(),
            queued: VecDeque::from([Queued::new(RepairType::Parent { block })]),
            outstanding: SmallMap::default(),
        };
        self.fetches.insert(block, fetch);
    }

    /// Whether a request with this nonce is outstanding.
    pub(crate) fn expects(&self, nonce: u32) -> bool {
        self.fetches
            .values()
            .any(|fetch| fetch.outstanding.contains_key(&nonce))
    }

    /// Handles the response to an outstanding request.
    ///
    /// # Errors
    /// Why the response is dropped. If it is invalid, another peer is asked once the request times out.
    pub(crate) fn handle_response(
        &mut self,
        now: Now,
        from: SocketAddr,
        (response, nonce): (Bytes, u32),
        peers: &mut RepairPeers,
    ) -> Result<(), DropReason> {
        let fetch = self
            .fetches
            .values_mut()
            .find(|fetch| fetch.outstanding.contains_key(&nonce))
            .ok_or(DropReason::UnknownNonce)?;
        let request = *fetch.outstanding.get(&nonce).expect("the fetch was found by it");
        if !same_host(request.address, from) {
            return Err(DropReason::OtherAddress);
        }

        if !fetch.accept(request.repair_type, response) {
            // The request stays outstanding until its deadline, so that a malicious peer cannot make us spin.
            peers.record_wrong_response(&request.server);
            return Err(DropReason::WrongAnswer);
        }

        fetch.outstanding.remove(&nonce);
        fetch.last_response_at = now;
        peers.record_response(&request.server, now.since(request.sent_at));
        Ok(())
    }

    /// Emits the finished blocks, and sends the requests that are due.
    pub(crate) fn advance(&mut self, now: Now, peers: &mut RepairPeers, out: &mut Vec<Effect>) {
        for (block, fetch) in self.fetches.remove_if(|_, fetch| fetch.is_finished()) {
            out.push(fetch.into_effect(block));
        }

        for (block, fetch) in self.fetches.iter_mut() {
            for (_, expired) in fetch.outstanding.remove_if(|_, request| now.reached(request.deadline)) {
                peers.record_timeout(&expired.server);
                fetch.queued.push_front(Queued {
                    repair_type: expired.repair_type,
                    failed_server: Some(expired.server),
                });
            }

            while fetch.outstanding.len() < OUTSTANDING_MAX
                && let Some(&Queued {
                    repair_type,
                    failed_server,
                }) = fetch.queued.front()
            {
                let Some(peer) = peers.pick(now, &mut self.rng, block.slot, failed_server) else {
                    break;
                };

                // If the nonce is taken, the request stays at the front of the queue, and we draw again.
                let nonce = self.rng.r#gen();
                if fetch.outstanding.contains_key(&nonce) {
                    continue;
                }

                fetch.queued.pop_front();
                let outstanding = Outstanding {
                    repair_type,
                    server: peer.identity,
                    address: peer.address,
                    sent_at: now,
                    deadline: now.after(peers.timeout(&peer.identity)),
                };
                fetch.outstanding.insert(nonce, outstanding);

                let request = Request {
                    sender: self.signer.identity(),
                    recipient: peer.identity,
                    timestamp_ms: now.unix_ms,
                    nonce,
                    repair_type,
                };
                out.push(Effect::SendRepair {
                    to: peer.address,
                    bytes: request.sign(&*self.signer),
                    kind: RepairKind::ById,
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repair::wire::{Packet, split_shred_response};
    use crate::{Shredder, serve_repair::merkle_proof};
    use sundog_types::{
        peer::{Addresses, Peer},
        sign::Identity,
    };

    fn identity(seed: u8) -> Arc<dyn Sign> {
        Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([seed; 32])))
    }

    /// A block of three FEC sets in slot 5.
    fn version(fill: u8, signer: u8) -> (Outline, Vec<Bytes>) {
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default()).unwrap();
        let sets = shredder
            .shred(&vec![fill; 70_000], 0, true, &*identity(signer))
            .unwrap();
        let parent = BlockRef {
            slot: Slot::new(4),
            id: Hash::from([4; 32]),
        };
        let outline = Outline {
            parent,
            roots: sets.iter().map(|set| set.root).collect(),
        };
        let data_shreds = sets.iter().flat_map(|set| &set.data);
        (outline, data_shreds.map(|shred| shred.payload().clone()).collect())
    }

    #[test]
    fn fetch_completes_despite_duplicate_blocks_and_forged_signatures() {
        // Peer 0 is honest, peer 1 has the leader's other block, and peer 2 has signed the right block itself.
        let served = [version(1, 1), version(2, 1), version(1, 9)];
        let block = BlockRef {
            slot: Slot::new(5),
            id: served[0].0.id(),
        };
        let peer = |number: u8| Peer {
            identity: Pubkey::from([number; 32]),
            addresses: Addresses {
                serve_repair: Some(([10, 0, 0, number], 1).into()),
                ..Addresses::default()
            },
            stake: 1,
            last_seen: Now::default(),
            shred_version: 1,
            version: Default::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        };
        let mut peers = RepairPeers::new();
        peers.set(&[0, 1, 2].map(peer), Pubkey::from([7; 32]), 1);
        let mut client = BlockFetcher::new(identity(7), [0; 32]);
        client.want(Now::default(), block, identity(1).identity());

        let mut refused = 0;
        for second in 0..100 {
            let now = Now {
                mono_us: second * 1_000_000,
                unix_ms: 0,
            };
            let mut out = Vec::new();
            client.advance(now, &mut peers, &mut out);
            assert!(out.len() <= OUTSTANDING_MAX);
            for effect in out {
                let Effect::SendRepair { to, bytes, .. } = effect else {
                    let Effect::Fetched { outline, shreds, .. } = effect else {
                        panic!("unexpected {effect:?}")
                    };
                    assert!((outline, shreds) == served[0]);
                    assert!(refused > 0 && client.is_idle());
                    return;
                };
                let Ok(Packet::Request(request, _)) = Packet::decode(&bytes) else {
                    panic!("not a request")
                };

                let (outline, shreds) = &served[usize::from(request.recipient.to_bytes()[0])];
                let response = match request.repair_type {
                    RepairType::WindowById { index, .. } => shreds[index as usize].clone(),
                    repair_type => {
                        let datagram = merkle_proof(outline, repair_type).unwrap().encode(request.nonce);
                        split_shred_response(&datagram).unwrap().0
                    }
                };
                if client
                    .handle_response(now, to, (response, request.nonce), &mut peers)
                    .is_err()
                {
                    refused += 1;
                }
            }
        }
        panic!("the block never arrived");
    }

    #[test]
    fn stalest_fetch_is_evicted_at_capacity() {
        let mut client = BlockFetcher::new(identity(7), [0; 32]);
        for slot in 1..=BLOCKS_MAX as u64 + 1 {
            let block = BlockRef {
                slot: Slot::new(slot),
                id: Hash::default(),
            };
            let now = Now {
                mono_us: slot,
                unix_ms: 0,
            };
            client.want(now, block, Pubkey::default());
        }

        assert_eq!(client.fetches.len(), BLOCKS_MAX);
        assert_eq!(client.fetches.iter().next().unwrap().0.slot, Slot::new(2));
    }
}
