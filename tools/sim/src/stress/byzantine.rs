//! Validators that break the voting rules. A node's own code never does, so these are built around it.

use crate::{Port, World};
use solana_signer::Signer as _;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use sundog_faults::{Act, Fault, FaultCommand};
use sundog_gossip::{
    CrdsData, CrdsValue,
    wire::{Protocol, kinds},
};
use sundog_ledger::MemoryStore;
use sundog_node::{Done, Input, Job};
use sundog_runtime::Bank;
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Keypair, Message, Vote},
    schedule::LEADER_WINDOW_SLOTS,
    sign::Identity,
    store::{Batch, Space, Store as _, Write},
    vote::{VoteOnWire, tower_sync_transaction},
};

/// How many gossip indexes for votes there are. Forged votes take them in turn, so that none replaces a newer one.
const VOTE_INDEXES: u64 = 12;

/// Starts a second machine with a validator's keys and a copy of its disk. On two sides of a partition, the pair signs
/// duplicate blocks on different parents, and votes on both forks.
pub(super) fn start_twin(world: &mut World, host: usize, twin: usize) {
    let Ok([original, copy]) = world.hosts.get_disjoint_mut([host, twin]) else {
        return;
    };
    let mut batch = Batch::default();
    for space in Space::ALL {
        let mut copy_row = |key: &[u8], value: &[u8]| {
            batch
                .writes
                .push(Write::Put(space, key.to_vec().into(), value.to_vec().into()));
            true
        };
        original.store.scan(space, &mut copy_row).expect("memory does not fail");
    }
    copy.store = Arc::new(MemoryStore::new());
    copy.store.commit(&batch, true).expect("memory does not fail");

    copy.identity = Arc::clone(&original.identity);
    copy.vote = Arc::clone(&original.vote);
    copy.is_voter = true;
    copy.tower.clone_from(&original.tower);
    copy.observed.blocks.clone_from(&original.observed.blocks);
    copy.observed.parents.clone_from(&original.observed.parents);

    world.checkers.add_twin(host, twin);
    restart(world, twin);
}

/// Restarts a validator that has seen votes in its name which it did not cast, and has stopped voting because of them.
pub(super) fn restart(world: &mut World, host: usize) {
    world
        .act(&FaultCommand::Act(
            host,
            Act::Restart {
                vote_without_tower: true,
            },
        ))
        .expect("the host exists");
}

/// Keeps a leader from producing around the start of a window. Call it at least twice in each slot.
pub(super) fn skip_first_slots(world: &mut World, host: usize) {
    let Some(slot) = world.hosts[host].clock_slot(world.engine.now()) else {
        return;
    };
    let skip = Fault::Skip.of(host);
    if slot.next().get() % LEADER_WINDOW_SLOTS < 2 {
        world.act(&skip).expect("the host exists");
    } else {
        world.undo(&skip);
    }
}

/// Tells each node that a validator has voted for that node's own newest block. It sees through every partition.
pub(super) struct DoubleVoter {
    host: usize,
    /// The newest slot that each node has been told of.
    told: BTreeMap<usize, Slot>,
    sent: u64,
}

impl DoubleVoter {
    pub(super) fn new(world: &mut World, host: usize) -> Self {
        world.checkers.distrust(host);
        Self {
            host,
            told: BTreeMap::new(),
            sent: 0,
        }
    }

    pub(super) fn vote(&mut self, world: &mut World) {
        for to in (0..world.hosts.len()).filter(|to| *to != self.host) {
            let Some(slots) = world.hosts[to].node.as_ref().map(|node| node.bank_forks()) else {
                continue;
            };
            let Some(newest) = slots
                .get(slots.highest())
                .filter(|newest| newest.bank.slot() > slots.root())
            else {
                continue;
            };
            let (bank, block_id) = (Arc::clone(&newest.bank), newest.block_id.unwrap_or_default());
            if self.told.insert(to, bank.slot()) == Some(bank.slot()) {
                continue;
            }

            self.sent += 1;
            if bank.consensus().has_certificates() {
                let block = BlockRef {
                    slot: bank.slot(),
                    id: bank.block_id().unwrap_or_default(),
                };
                // Half of the nodes hear that it has skipped the block which the others see it finalize.
                let skips = (to as u64 + block.slot.get()).is_multiple_of(2);
                let votes = if skips {
                    [Vote::Skip(block.slot), Vote::NotarizeFallback(block)]
                } else {
                    [Vote::Notarize(block), Vote::Finalize(block.slot)]
                };
                for vote in votes {
                    send_votor_vote(world, self.host, to, vote);
                }
            } else {
                let vote = VoteOnWire {
                    vote_account: world.hosts[self.host].vote.pubkey(),
                    slots: vec![(bank.slot().get(), 1)],
                    root: None,
                    hash: bank.hash(),
                    block_id,
                    timestamp: None,
                    switch: false,
                };
                world.checkers.tower.hear(|checker| checker.vote(self.host, &vote));
                let push = self.gossip_push(world, &vote, &bank);
                world.deliver(to, Duration::ZERO, push);
            }
        }
    }

    fn gossip_push(&self, world: &World, vote: &VoteOnWire, bank: &Bank) -> Input {
        let byzantine = &world.hosts[self.host];
        let transaction = tower_sync_transaction(vote, bank.last_blockhash(), &byzantine.identity, &byzantine.vote);
        let transaction = transaction
            .into_legacy_transaction()
            .expect("votes are legacy transactions");
        let vote = kinds::Vote::new(byzantine.identity.pubkey(), transaction, world.engine.now().unix_ms);
        let data = CrdsData::Vote((self.sent % VOTE_INDEXES) as u8, vote.expect("it is a vote"));

        let value = CrdsValue::sign(data, &Identity::new(byzantine.identity.insecure_clone()));
        let bytes = Protocol::PushMessage(byzantine.identity.pubkey(), vec![value])
            .encode()
            .into();
        Input::Gossip {
            from: world.address(self.host, Port::Gossip),
            bytes,
        }
    }
}

fn send_votor_vote(world: &mut World, byzantine: usize, to: usize, vote: Vote) {
    let key = Arc::new(Keypair::derive(&*world.hosts[byzantine].vote));
    let shred_version = world.genesis.shred_version();
    let Done::Signed { signature, .. } = world.run_at_once(Job::SignVote {
        vote,
        key,
        shred_version,
    }) else {
        unreachable!("the job signs a vote")
    };

    let bytes = Message::Vote(vote, *signature).encode(shred_version);
    world.checkers.check_votor_message(byzantine, &bytes);
    let from = world.hosts[byzantine].identity.pubkey();
    world.deliver(
        to,
        Duration::ZERO,
        Input::Vote {
            from,
            bytes: bytes.into(),
        },
    );
}
