//! Floods that one node of a localnet sends to the others.

use super::view::{Moment, NodeView};
use crate::Effect;
use bytes::Bytes;
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use std::time::Duration;
use sundog_faults::{Fault, Flood, HOT_ACCOUNT, NodeFaults};
use sundog_gossip::{
    CrdsData, CrdsValue,
    wire::{Protocol, contact::ContactInfo, duplicate::DuplicateShred, kinds::Vote},
};
use sundog_runtime::Bank;
use sundog_turbine::{
    Route,
    repair::wire::{Ask, Request},
};
use sundog_types::{
    Effects, Hash, Now, Slot, payments,
    peer::Socket,
    peer::{Addresses, Peer},
    sign::{Identity, Sign},
    vote::{self, VoteOnWire},
};

/// A flood leaves in so many parts a second. A node that cannot keep up leaves parts out.
const BURSTS: u32 = 50;
/// Lamports that a flooding node keeps to pay for its votes.
const RESERVE: u64 = 100_000_000_000;
/// The compute units that a transfer of a flood asks for and pays for.
const UNITS: u32 = 10_000;
/// Where forged votes stand in gossip, away from the node's real ones.
const VOTE_INDEX: u8 = 31;
/// Where a shred has the third byte of its slot (protocol/shreds.md#headers).
const SLOT_BYTE: usize = 67;

#[derive(Default)]
pub(super) struct Flooder {
    /// When the next burst leaves, while there are floods.
    pub(super) due: Option<Now>,
    floods: Vec<Stream>,
    /// The shred that came last.
    shred: Bytes,
}

struct Stream {
    with: Flood,
    rate: u64,
    price: u32,
    bursts: u64,
}

impl Flooder {
    pub(super) fn set(&mut self, now: Now, node_faults: &NodeFaults) {
        let stream = |fault: &Fault| match *fault {
            Fault::Flood { with, rate, price } => Some(Stream {
                with,
                rate: rate.into(),
                price,
                bursts: 0,
            }),
            _ => None,
        };
        self.floods = node_faults.faults.iter().filter_map(stream).collect();
        self.due = self.floods.first().map(|_| now);
    }

    pub(super) fn see(&mut self, shred: &Bytes) {
        if self.due.is_some() {
            self.shred = shred.clone();
        }
    }

    pub(super) fn burst(&mut self, node: &NodeView<'_>, moment: Moment, peers: &[&Peer], out: &mut Effects<Effect>) {
        let Moment { now, tip, clock_slot } = moment;
        self.due = self.due.map(|due| {
            due.after(Duration::from_secs(1) / BURSTS)
                .max(now.after(Duration::from_millis(1)))
        });
        let Some(tip) = node.forks.get(tip).filter(|_| !peers.is_empty()) else {
            return;
        };
        let forger = Forger {
            node,
            now,
            clock_slot,
            bank: &tip.bank,
            shred: &self.shred,
        };
        for flood in &mut self.floods {
            let [from, to] = [flood.bursts, flood.bursts + 1].map(|bursts| bursts * flood.rate / u64::from(BURSTS));
            flood.bursts += 1;
            let count = peers.len() as u64;
            match flood.with {
                Flood::Transactions | Flood::Heavy | Flood::Programs | Flood::Duplicates => {
                    out.extend(forger.transactions(peers, flood, from..to))
                }
                with => out
                    .extend((from..to).filter_map(|at| forger.packet(with, peers[(at % count) as usize], at / count))),
            }
        }
    }
}

/// Makes the packets of a burst.
struct Forger<'a> {
    node: &'a NodeView<'a>,
    now: Now,
    clock_slot: Slot,
    /// The node's newest block.
    bank: &'a Bank,
    shred: &'a Bytes,
}

impl Forger<'_> {
    /// Transfers from the node to itself, for the next of these peers to lead.
    fn transactions(&self, peers: &[&Peer], flood: &Stream, numbers: std::ops::Range<u64>) -> Option<Effect> {
        let me = self.node.config.identity;
        let mut leaders = self.node.schedules.upcoming(self.clock_slot).map(|(_, leader)| leader);
        let leader = leaders
            .find_map(|leader| peers.iter().find(|peer| peer.identity == leader))
            .or(peers.first())?;
        let address = leader.addresses.tpu_quic.filter(|_| self.bank.balance(&me) > RESERVE)?;
        let transfer = |lamports| {
            let mut instructions = payments::budget(UNITS, flood.price.into()).to_vec();
            if flood.with == Flood::Programs {
                instructions = payments::budget(5 * UNITS, flood.price.into()).to_vec();
                instructions.extend(super::malformed::deployment(&me, lamports));
            }
            instructions.push(solana_system_interface::instruction::transfer(&me, &me, lamports));
            if flood.with == Flood::Heavy {
                // It claims 255 signatures, for which it pays and takes room, and then fails at once. So blocks fill up
                // and the machine does not.
                let accounts = vec![AccountMeta::new(HOT_ACCOUNT.into(), false)];
                instructions.push(Instruction {
                    program_id: solana_sdk_ids::ed25519_program::ID,
                    accounts,
                    data: vec![u8::MAX],
                });
            }
            bincode::serialize(&payments::signed(
                &self.node.config.key,
                &instructions,
                self.bank.last_blockhash(),
            ))
            .ok()
        };
        let transactions: Vec<Bytes> = match flood.with {
            Flood::Duplicates => vec![transfer(0)?.into(); numbers.count()],
            _ => numbers.filter_map(transfer).map(Bytes::from).collect(),
        };
        (!transactions.is_empty()).then_some(Effect::SendTransactions {
            to: leader.identity,
            address,
            transactions,
        })
    }

    fn packet(&self, with: Flood, peer: &Peer, number: u64) -> Option<Effect> {
        let (config, slot, wallclock) = (&self.node.config, self.bank.slot(), self.now.unix_ms);
        match with {
            Flood::Transactions | Flood::Heavy | Flood::Programs | Flood::Duplicates => None,
            Flood::Votes => self.vote(peer, number),
            Flood::Gossip => {
                let mut secret = config.identity.to_bytes();
                secret[..8].copy_from_slice(&number.to_le_bytes());
                let nobody = Identity::new(Keypair::new_from_array(secret));
                // With the flooder's own address, so that the pings that it causes stay in the cluster.
                let gossip = self
                    .node
                    .peers
                    .iter()
                    .find(|peer| peer.identity == config.identity)?
                    .addresses
                    .gossip;
                let contact = ContactInfo::new(
                    nobody.identity(),
                    1,
                    config.shred_version,
                    &Addresses {
                        gossip,
                        ..Addresses::default()
                    },
                    None,
                );
                self.push(peer, CrdsData::ContactInfo(Box::new(contact)), &nobody)
            }
            Flood::Proofs => {
                // A part of a shred, which proves nothing, under numbers that may not fit each other.
                let proof =
                    sundog_turbine::window::duplicate_proof::encode(&self.shred[..self.shred.len().min(400)], &[])
                        .to_vec();
                let chunk = DuplicateShred {
                    from: config.identity,
                    wallclock,
                    slot: slot.get(),
                    unused_index: 0,
                    unused_type: 0x5a,
                    num_chunks: (number % 4) as u8,
                    chunk_index: (number % 3) as u8,
                    chunk: proof,
                };
                self.push(
                    peer,
                    CrdsData::DuplicateShred((number % 512) as u16, chunk),
                    &*config.signer,
                )
            }
            Flood::Repair => {
                let (sender, recipient, ask) = (config.identity, peer.identity, Ask::Orphan { slot });
                let bytes = Request {
                    sender,
                    recipient,
                    timestamp_ms: wallclock,
                    nonce: number as u32,
                    ask,
                }
                .sign(&*config.signer);
                Some(Effect::SendUdp {
                    socket: Socket::Repair,
                    to: peer.addresses.serve_repair?,
                    bytes,
                })
            }
            Flood::Shreds => {
                let mut shred = Some(self.shred.to_vec()).filter(|shred| shred.len() > SLOT_BYTE)?;
                match number % 3 {
                    0 => shred[..8].copy_from_slice(&number.to_le_bytes()),
                    1 => shred[SLOT_BYTE] ^= 0x80,
                    _ => {}
                }
                Some(Effect::SendShred {
                    to: peer.identity,
                    addresses: Route::of(&peer.addresses)?,
                    shred: shred.into(),
                    priority: sundog_turbine::backlog::Priority::Normal,
                })
            }
        }
    }

    /// A vote in another's name: in gossip for the newest block, or to a leader for a slot far ahead.
    fn vote(&self, peer: &Peer, number: u64) -> Option<Effect> {
        let (config, stakes, by_gossip) = (
            &self.node.config,
            self.bank.current_epoch_stakes(),
            number.is_multiple_of(2),
        );
        let others: Vec<_> = stakes
            .by_vote_account
            .keys()
            .filter(|account| Some(**account) != config.vote_account())
            .collect();
        let vote = VoteOnWire {
            vote_account: *others[(number as usize / 2).checked_rem(others.len())?],
            slots: vec![(self.bank.slot().get() + if by_gossip { 0 } else { 1_000 + number }, 1)],
            root: None,
            hash: self.bank.hash(),
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        };
        let vote = vote::tower_sync_transaction(&vote, self.bank.last_blockhash(), &config.key, &config.key);
        if by_gossip {
            let vote = Vote::new(config.identity, vote.into_legacy_transaction()?, self.now.unix_ms)?;
            return self.push(peer, CrdsData::Vote(VOTE_INDEX, vote), &*config.signer);
        }
        Some(Effect::SendUdp {
            socket: Socket::TpuVote,
            to: peer.addresses.tpu_vote?,
            bytes: bincode::serialize(&vote).ok()?.into(),
        })
    }

    fn push(&self, peer: &Peer, mut data: CrdsData, signer: &dyn Sign) -> Option<Effect> {
        data.restamp(signer.identity(), self.now.unix_ms);
        let message = Protocol::PushMessage(self.node.config.identity, vec![CrdsValue::sign(data, signer)]);
        Some(Effect::SendUdp {
            socket: Socket::Gossip,
            to: peer.addresses.gossip?,
            bytes: message.encode().into(),
        })
    }
}
