//! Fetches a block by its id, which works even if its leader made several (protocol/alpenglow.md#block-ids).
//!
//! ```text
//!   id --> parent and number of FEC sets --> the root of each set --> its 32 data shreds
//! ```
//!
//! Each answer is proven by the one before, so any peer may be asked and none is trusted.

use crate::{
    metrics::DropReason,
    ports::{Effect, RepairKind},
    repair::peers::{RepairPeers, same_host},
    repair::wire::{Ask, Proven, Request},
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
    shred::{Kind, MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND, Shred},
    sign::{Sign, verify},
};

/// Blocks that are fetched at a time, up to 40 MB each. When full, the one that has waited longest for an answer is
/// dropped, and the node asks for it again if it still needs it.
pub(crate) const BLOCKS_MAX: usize = 8;
/// Requests that may be open for one block. The others wait.
const OPEN_MAX: usize = 64;
const SET: u32 = SHREDS_PER_KIND as u32;

struct Open {
    ask: Ask,
    server: Pubkey,
    address: SocketAddr,
    sent: Now,
    deadline: Now,
}

struct Set {
    prefix: RootPrefix,
    /// Its whole root and its leader's signature, once one of its shreds is verified.
    signed: Option<(Hash, Signature)>,
}

struct Fetch {
    leader: Pubkey,
    answered_at: Now,
    /// Its parent and its number of sets.
    head: Option<(BlockRef, u32)>,
    sets: BTreeMap<u32, Set>,
    shreds: BTreeMap<u32, Bytes>,
    /// Requests to make, each with the peer that failed to answer it last.
    waiting: VecDeque<(Ask, Option<Pubkey>)>,
    open: SmallMap<u32, Open>,
}

pub(crate) struct ById {
    signer: Arc<dyn Sign>,
    rng: ChaCha8Rng,
    fetches: SmallMap<BlockRef, Fetch>,
}

impl Fetch {
    /// Checks an answer, and queues the requests that it makes possible. `None`: it is wrong.
    fn take(&mut self, ask: Ask, answer: Bytes) -> Option<()> {
        match (ask, Proven::decode(&answer)) {
            (Ask::WindowById { index, .. }, _) if ask.answered_by(&answer) => self.take_shred(index, answer),
            (Ask::Parent { block }, Some(Proven::Parent { sets, parent, proof })) => {
                let is_possible = (1..=MAX_SHREDS_PER_SLOT / SET).contains(&sets);
                (is_possible && proves_parent(block.id, parent, sets, &proof)).then(|| {
                    self.head = Some((parent, sets));
                    self.waiting.extend((0..sets).map(|set| {
                        (
                            Ask::SetRoot {
                                block,
                                index: set * SET,
                            },
                            None,
                        )
                    }));
                })
            }
            (Ask::SetRoot { block, index }, Some(Proven::SetRoot { root, proof })) => {
                proves_set(block.id, (index / SET, self.head?.1), root, &proof).then(|| {
                    self.sets.insert(
                        index / SET,
                        Set {
                            prefix: root,
                            signed: None,
                        },
                    );
                    self.waiting
                        .extend((index..index + SET).map(|index| (Ask::WindowById { block, index }, None)));
                })
            }
            _ => None,
        }
    }

    /// The id does not cover the leader's signature, so that is checked too: the shred will be served to others.
    fn take_shred(&mut self, index: u32, bytes: Bytes) -> Option<()> {
        let shred = Shred::raw(bytes)
            .parse()
            .ok()
            .filter(|shred| shred.kind() == Kind::Data)?;
        let root = shred.merkle_root().ok()?;
        let set = self
            .sets
            .get_mut(&(index / SET))
            .filter(|set| set.prefix == prefix(&root))?;
        let signed = Some((root, shred.signature()));
        (set.signed == signed || verify(&self.leader, root.as_ref(), &shred.signature())).then(|| {
            set.signed = signed;
            self.shreds.insert(index, shred.into_payload());
        })
    }

    fn into_effect(self, block: BlockRef) -> Effect {
        let (parent, _) = self.head.expect("every request was answered");
        let roots = self
            .sets
            .values()
            .filter_map(|set| set.signed)
            .map(|(root, _)| root)
            .collect();
        Effect::Fetched {
            block,
            outline: Outline { parent, roots },
            shreds: self.shreds.into_values().collect(),
        }
    }
}

impl ById {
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

    pub(crate) fn want(&mut self, now: Now, block: BlockRef, leader: Pubkey) {
        if self.fetches.contains_key(&block) {
            return;
        }
        let stalest = self
            .fetches
            .iter()
            .min_by_key(|(_, fetch)| fetch.answered_at)
            .map(|(block, _)| *block);
        if let Some(stalest) = stalest.filter(|_| self.fetches.len() >= BLOCKS_MAX) {
            self.fetches.remove(&stalest);
        }
        let fetch = Fetch {
            leader,
            answered_at: now,
            head: None,
            sets: BTreeMap::new(),
            shreds: BTreeMap::new(),
            waiting: VecDeque::from([(Ask::Parent { block }, None)]),
            open: SmallMap::default(),
        };
        self.fetches.insert(block, fetch);
    }

    pub(crate) fn is_awaited(&self, nonce: u32) -> bool {
        self.fetches.values().any(|fetch| fetch.open.contains_key(&nonce))
    }

    /// Takes the answer to an open request.
    ///
    /// # Errors
    /// Why it is refused. A wrong answer is requested again from another peer.
    pub(crate) fn answered(
        &mut self,
        now: Now,
        from: SocketAddr,
        response: (Bytes, u32),
        peers: &mut RepairPeers,
    ) -> Result<(), DropReason> {
        let (answer, nonce) = response;
        let fetch = self.fetches.values_mut().find(|fetch| fetch.open.contains_key(&nonce));
        let fetch = fetch.ok_or(DropReason::UnknownNonce)?;
        let Open {
            ask,
            server,
            address,
            sent,
            ..
        } = *fetch.open.get(&nonce).expect("the fetch was found by it");
        if !same_host(address, from) {
            return Err(DropReason::OtherAddress);
        }
        if fetch.take(ask, answer).is_none() {
            // The request stays open until its deadline, so that a liar cannot make this node spin.
            peers.answered_wrongly(&server);
            return Err(DropReason::WrongAnswer);
        }
        fetch.open.remove(&nonce);
        fetch.answered_at = now;
        peers.answered(&server, now.since(sent));
        Ok(())
    }

    /// Hands out finished blocks, and makes the requests that are due.
    pub(crate) fn advance(&mut self, now: Now, peers: &mut RepairPeers, out: &mut Vec<Effect>) {
        let finished = self
            .fetches
            .remove_if(|_, fetch| fetch.waiting.is_empty() && fetch.open.is_empty());
        out.extend(finished.into_iter().map(|(block, fetch)| fetch.into_effect(block)));
        for (block, fetch) in self.fetches.iter_mut() {
            for (_, late) in fetch.open.remove_if(|_, open| now.reached(open.deadline)) {
                peers.unanswered(&late.server);
                fetch.waiting.push_front((late.ask, Some(late.server)));
            }
            while let Some(&(ask, last)) = fetch.waiting.front().filter(|_| fetch.open.len() < OPEN_MAX) {
                let Some(peer) = peers.pick(now, &mut self.rng, block.slot, last) else {
                    break;
                };
                let nonce = self.rng.r#gen();
                if fetch.open.contains_key(&nonce) {
                    continue;
                }
                fetch.waiting.pop_front();
                let deadline = now.after(peers.timeout(&peer.identity));
                fetch.open.insert(
                    nonce,
                    Open {
                        ask,
                        server: peer.identity,
                        address: peer.address,
                        sent: now,
                        deadline,
                    },
                );
                let sender = self.signer.identity();
                let request = Request {
                    sender,
                    recipient: peer.identity,
                    timestamp_ms: now.unix_ms,
                    nonce,
                    ask,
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
    use crate::{Shredder, repair::wire::Packet, serve_repair::merkle_proof};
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
        (
            outline,
            sets.iter()
                .flat_map(|set| &set.data)
                .map(|shred| shred.payload().clone())
                .collect(),
        )
    }

    #[test]
    fn a_block_is_fetched_whole_although_peers_serve_another_version_or_forge_its_signature() {
        let served = [version(1, 1), version(2, 1), version(1, 9)];
        let block = BlockRef {
            slot: Slot::new(5),
            id: served[0].0.id(),
        };
        let peer = |place: u8| Peer {
            identity: Pubkey::from([place; 32]),
            addresses: Addresses {
                serve_repair: Some(([10, 0, 0, place], 1).into()),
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
        let mut client = ById::new(identity(7), [0; 32]);
        client.want(Now::default(), block, identity(1).identity());
        let mut refused = 0;
        for second in 0..100 {
            let now = Now {
                mono_us: second * 1_000_000,
                unix_ms: 0,
            };
            let mut out = Vec::new();
            client.advance(now, &mut peers, &mut out);
            assert!(out.len() <= OPEN_MAX);
            for effect in out {
                let Effect::SendRepair { to, bytes, .. } = effect else {
                    assert!(
                        matches!(effect, Effect::Fetched { outline, shreds, .. } if (outline.clone(), shreds.clone()) == served[0])
                    );
                    return assert!(refused > 0 && client.is_idle());
                };
                let Ok(Packet::Request(
                    Request {
                        recipient, nonce, ask, ..
                    },
                    _,
                )) = Packet::decode(&bytes)
                else {
                    panic!()
                };
                let (outline, shreds) = &served[usize::from(recipient.to_bytes()[0])];
                let answer = match ask {
                    Ask::WindowById { index, .. } => shreds[index as usize].clone(),
                    _ => {
                        crate::repair::wire::split_shred_response(&merkle_proof(outline, ask).unwrap().encode(nonce))
                            .unwrap()
                            .0
                    }
                };
                refused += usize::from(client.answered(now, to, (answer, nonce), &mut peers).is_err());
            }
        }
        panic!("the block never arrived");
    }

    #[test]
    fn the_fetch_that_has_waited_longest_makes_room() {
        let mut client = ById::new(identity(7), [0; 32]);
        for slot in 1..=BLOCKS_MAX as u64 + 1 {
            let block = BlockRef {
                slot: Slot::new(slot),
                id: Hash::default(),
            };
            client.want(
                Now {
                    mono_us: slot,
                    unix_ms: 0,
                },
                block,
                Pubkey::default(),
            );
        }
        assert_eq!(
            (client.fetches.len(), client.fetches.iter().next().unwrap().0.slot),
            (BLOCKS_MAX, Slot::new(2))
        );
    }
}
