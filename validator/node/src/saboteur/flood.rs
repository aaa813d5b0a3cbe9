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
    repair::wire::{RepairType, Request},
};
use sundog_types::{
    Effects, Hash, Now, Slot, payments,
    peer::Socket,
    peer::{Addresses, Peer},
    sign::{Identity, Sign},
    vote::{self, VoteOnWire},
};

/// A flood is sent in bursts. A node that cannot keep up sends fewer of them.
const BURSTS_PER_SECOND: u32 = 50;
/// Lamports that a flooding node keeps to pay for its votes.
const RESERVE_LAMPORTS: u64 = 100_000_000_000;
/// The compute units that a transfer of a flood asks for and pays for.
const TRANSFER_COMPUTE_UNITS: u32 = 10_000;
/// The CRDS index of forged votes, away from the node's real ones.
const VOTE_INDEX: u8 = 31;
/// The offset of the third byte of a shred's slot (protocol/turbine.md#headers).
const SLOT_BYTE: usize = 67;
/// How much of a shred a forged duplicate proof carries. A whole shred would not fit in its gossip packet.
const PROOF_FRAGMENT_BYTES: usize = 400;
/// Agave's type byte for a coding shred, for a field of a duplicate proof that is no longer used.
const CODING_SHRED_TYPE: u8 = 0x5a;
/// How many CRDS indexes a node has for chunks of duplicate proofs. Gossip rejects a higher index.
const PROOF_INDEXES: u64 = 512;

#[derive(Default)]
pub(super) struct Flooder {
    /// When the next burst leaves, while there are floods.
    pub(super) due: Option<Now>,
    floods: Vec<Stream>,
    /// The last shred received, from which shreds and duplicate proofs are forged.
    shred: Bytes,
}

/// One flood, and how far it has come.
struct Stream {
    with: Flood,
    /// Packets per second.
    rate: u64,
    /// The compute unit price of its transactions.
    price: u32,
    /// How many bursts have been sent.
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
        self.due = if self.floods.is_empty() { None } else { Some(now) };
    }

    pub(super) fn remember_shred(&mut self, shred: &Bytes) {
        if self.due.is_some() {
            self.shred = shred.clone();
        }
    }

    pub(super) fn burst(&mut self, node: &NodeView<'_>, moment: Moment, peers: &[&Peer], out: &mut Effects<Effect>) {
        let Moment { now, tip, clock_slot } = moment;
        self.due = self.due.map(|due| {
            due.after(Duration::from_secs(1) / BURSTS_PER_SECOND)
                .max(now.after(Duration::from_millis(1)))
        });
        if peers.is_empty() {
            return;
        }
        let Some(tip) = node.forks.get(tip) else {
            return;
        };
        let forger = Forger {
            node,
            now,
            clock_slot,
            bank: &tip.bank,
            shred: &self.shred,
        };

        let peer_count = peers.len() as u64;
        for flood in &mut self.floods {
            // Packets are numbered from the start of the flood, so that rounding does not change the rate.
            let start = flood.bursts * flood.rate / u64::from(BURSTS_PER_SECOND);
            flood.bursts += 1;
            let end = flood.bursts * flood.rate / u64::from(BURSTS_PER_SECOND);

            match flood.with {
                Flood::Transactions | Flood::Heavy | Flood::Programs | Flood::Duplicates => {
                    out.extend(forger.transactions(peers, flood, start..end))
                }
                with => {
                    for number in start..end {
                        let peer = peers[(number % peer_count) as usize];
                        out.extend(forger.packet(with, peer, number / peer_count));
                    }
                }
            }
        }
    }
}

/// Whether the node has lamports to spare for the fees of a fault's transactions.
pub(super) fn can_afford(node: &NodeView<'_>, bank: &Bank) -> bool {
    bank.balance(&node.config.identity) > RESERVE_LAMPORTS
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
        let address = leader.addresses.tpu_quic?;
        if !can_afford(self.node, self.bank) {
            return None;
        }

        let transfer = |number: u64| {
            // Transferring the packet's number gives each transaction its own signature, so none is a duplicate.
            let lamports = number;
            let mut instructions = payments::budget(TRANSFER_COMPUTE_UNITS, flood.price.into()).to_vec();
            if flood.with == Flood::Programs {
                instructions = payments::budget(5 * TRANSFER_COMPUTE_UNITS, flood.price.into()).to_vec();
                instructions.extend(super::malformed::deployment(&me, self.bank.rules(), number));
            }
            instructions.push(solana_system_interface::instruction::transfer(&me, &me, lamports));
            if flood.with == Flood::Heavy {
                // This instruction claims 255 signatures, which count toward the fee and the block's cost limit, and
                // then fails at once. So blocks fill up without loading the CPU.
                let accounts = vec![AccountMeta::new(HOT_ACCOUNT.into(), false)];
                instructions.push(Instruction {
                    program_id: solana_sdk_ids::ed25519_program::ID,
                    accounts,
                    data: vec![u8::MAX],
                });
            }
            let transaction = payments::signed(&self.node.config.key, &instructions, self.bank.last_blockhash());
            bincode::serialize(&transaction).ok()
        };

        let transactions: Vec<Bytes> = match flood.with {
            Flood::Duplicates => vec![transfer(0)?.into(); numbers.count()],
            _ => numbers.filter_map(transfer).map(Bytes::from).collect(),
        };
        if transactions.is_empty() {
            return None;
        }
        Some(Effect::SendTransactions {
            to: leader.identity,
            address,
            transactions,
        })
    }

    /// The packet with this `number` for one peer, in a flood of anything but transactions.
    fn packet(&self, with: Flood, peer: &Peer, number: u64) -> Option<Effect> {
        let config = self.node.config;
        let slot = self.bank.slot();
        let wallclock = self.now.unix_ms;
        match with {
            Flood::Transactions | Flood::Heavy | Flood::Programs | Flood::Duplicates => None,
            Flood::Votes => self.vote(peer, number),
            Flood::Gossip => {
                let mut secret = config.identity.to_bytes();
                secret[..8].copy_from_slice(&number.to_le_bytes());
                let fake_node = Identity::new(Keypair::new_from_array(secret));
                // With the flooder's own address, so that the pings that it causes stay in the cluster.
                let flooder = self.node.peers.iter().find(|peer| peer.identity == config.identity)?;
                let addresses = Addresses {
                    gossip: flooder.addresses.gossip,
                    ..Addresses::default()
                };
                let contact = ContactInfo::new(fake_node.identity(), 1, config.shred_version, &addresses, None);
                self.push(peer, CrdsData::ContactInfo(Box::new(contact)), &fake_node)
            }
            Flood::Proofs => {
                // A part of a shred proves nothing. The chunk's count and index cycle at different rates, so some
                // chunks are well-formed, and others have an index that is not below their count.
                let fragment = &self.shred[..self.shred.len().min(PROOF_FRAGMENT_BYTES)];
                let proof = sundog_turbine::window::duplicate_proof::encode(fragment, &[]).to_vec();
                let chunk = DuplicateShred {
                    from: config.identity,
                    wallclock,
                    slot: slot.get(),
                    unused_index: 0,
                    unused_type: CODING_SHRED_TYPE,
                    num_chunks: (number % 4) as u8,
                    chunk_index: (number % 3) as u8,
                    chunk: proof,
                };
                let crds_index = (number % PROOF_INDEXES) as u16;
                self.push(peer, CrdsData::DuplicateShred(crds_index, chunk), &*config.signer)
            }
            Flood::Repair => {
                let request = Request {
                    sender: config.identity,
                    recipient: peer.identity,
                    timestamp_ms: wallclock,
                    nonce: number as u32,
                    repair_type: RepairType::Orphan { slot },
                };
                let bytes = request.sign(&*config.signer);
                Some(Effect::SendUdp {
                    socket: Socket::Repair,
                    to: peer.addresses.serve_repair?,
                    bytes,
                })
            }
            Flood::Shreds => {
                if self.shred.len() <= SLOT_BYTE {
                    return None;
                }

                // In turn: a bad signature, a distant slot, and an unchanged copy.
                let mut shred = self.shred.to_vec();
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

    /// A vote for another validator's account: in gossip for the newest block, or to a leader for a slot far ahead.
    fn vote(&self, peer: &Peer, number: u64) -> Option<Effect> {
        let config = self.node.config;
        let stakes = self.bank.current_epoch_stakes();
        let by_gossip = number.is_multiple_of(2);
        let slots_ahead = if by_gossip { 0 } else { 1_000 + number };

        let others: Vec<_> = stakes
            .by_vote_account
            .keys()
            .filter(|account| Some(**account) != config.vote_account())
            .collect();
        if others.is_empty() {
            return None;
        }

        // The accounts take turns, with two votes each: one in gossip and one to a leader.
        let turn = number as usize / 2;
        let vote = VoteOnWire {
            vote_account: *others[turn % others.len()],
            slots: vec![(self.bank.slot().get() + slots_ahead, 1)],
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

    /// A gossip push message with one value, signed by `signer`.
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
