//! Connects the machines: the effects of one are inputs of another, or leave the node.

use super::{Done, Effect, Event, Job, Node, Socket, Tally, memory::Awaited, replaying::EntryBatch};
use std::{collections::VecDeque, sync::Arc};
use sundog_gossip::wire::duplicate::DuplicateProof;
use sundog_gulfstream::{Step, signature_of};
use sundog_types::{Machine, Pubkey, ShredIndex, Slot, store::Batch};

/// What the machines asked for and the node has not handled yet, in the order in which it arose. Empty between two
/// inputs of the node, so it holds no more than what one of them causes.
///
/// A machine changes at once when it gets an input, and what it asks for is handled later. So no handler runs in the
/// middle of another, however long the chain of causes is: votes choose another version of a block, which throws away
/// what is here, which changes the votes.
pub(super) type Queue = VecDeque<Queued>;

/// An effect of one of the machines, waiting for its turn.
#[derive(Debug)]
pub(super) enum Queued {
    Gossip(sundog_gossip::Effect),
    Turbine(sundog_turbine::Effect),
    Sync(sundog_turbine::sync::Effect),
    Tower(super::tower::Request),
    Votor(super::alpenglow::Request),
    GulfStream(sundog_gulfstream::Effect),
}

impl Node {
    pub(super) fn done(&mut self, done: Done) {
        self.checks.end(&done);
        match done {
            Done::Gossip { from, packet: Ok(packet) } => self.gossip(sundog_gossip::Input::Packet { from, packet }),
            Done::Gossip { packet: Err(why), .. } => self.gossip.metrics_mut().dropped[why] += 1,
            Done::Turbine(input) => self.turbine(input),
            Done::Sync(input) => self.sync(input),
            Done::Vote(Some(transaction)) => self.protocol.verified_vote(self, &transaction),
            Done::Proof { slot, proof } => self.proof_checked(slot, proof),
            Done::Vote(None) => self.counters.unsigned_votes += 1,
            Done::Transactions { id, results } => {
                self.counters.checked += results.len() as u64;
                let mut votes = results.iter().flatten().filter(|each| each.is_vote()).map(|vote| vote.transaction());
                self.protocol.checked_votes(self, &mut votes);
                self.gulf(sundog_gulfstream::Input::Checked { id, results });
                self.produce();
            }
            Done::Replayed(replayed) => self.replay_done(*replayed),
            Done::Executed { bank, transactions, executed, left } => {
                self.lead_executed((bank, transactions, executed), left);
            }
            Done::Frozen(bank) => self.own_bank_frozen(bank),
            Done::Shredded { shredder, sets, last_in_slot } => self.broadcast_shredded((shredder, sets, last_in_slot)),
            Done::Rooted { bank, batch } => self.root_computed(&bank, batch),
            done @ (Done::Ballots(_) | Done::Signed { .. }) => self.protocol.done(self, done),
            Done::Numbered(_, done) => self.done(*done),
        }
    }

    pub(super) fn durable(&mut self, id: u64) {
        match self.disk.done(id) {
            Some(Awaited::Votes(votes)) => self.protocol.saved(self, votes),
            Some(Awaited::Led(slot)) => self.lead_marked(slot),
            Some(Awaited::Root(slot)) => self.root_durable(slot),
            Some(Awaited::Blocks) | None => {}
        }
    }

    /// Gives a machine an input, or with `None` its turn if something is due. Its effects join the queue.
    pub(super) fn drive<M: Machine>(
        &mut self,
        machine: fn(&mut Self) -> &mut M,
        input: Option<M::Input>,
        queued: fn(M::Effect) -> Queued,
    ) {
        let (now, mut effects) = (self.now, Vec::new());
        match input {
            Some(input) => machine(self).handle(now, input, &mut effects),
            None => machine(self).handle_timeout(now, &mut effects),
        }
        self.queue.extend(effects.into_iter().map(queued));
    }

    pub(super) fn gossip(&mut self, input: impl Into<Option<sundog_gossip::Input>>) {
        self.drive(|node| &mut node.gossip, input.into(), Queued::Gossip);
    }

    pub(super) fn turbine(&mut self, input: impl Into<Option<sundog_turbine::Input>>) {
        self.drive(|node| &mut node.turbine, input.into(), Queued::Turbine);
    }

    pub(super) fn sync(&mut self, input: impl Into<Option<sundog_turbine::sync::Input>>) {
        self.drive(|node| &mut node.sync.machine, input.into(), Queued::Sync);
    }

    pub(super) fn gulf(&mut self, input: impl Into<Option<sundog_gulfstream::Input>>) {
        self.drive(|node| &mut node.gulfstream, input.into(), Queued::GulfStream);
    }

    /// Gives every machine its turn.
    pub(super) fn machines_timeout(&mut self) {
        self.gossip(None);
        self.turbine(None);
        self.sync(None);
        self.protocol.timeout(self);
        self.gulf(None);
    }

    /// Handles what the machines asked for, and all that comes of it.
    pub(super) fn settle(&mut self) {
        while let Some(queued) = self.queue.pop_front() {
            match queued {
                Queued::Gossip(effect) => self.gossip_effect(effect),
                Queued::Turbine(effect) => self.turbine_effect(effect),
                Queued::Sync(effect) => self.sync_effect(effect),
                Queued::Tower(effect) => self.tower_effect(effect),
                Queued::Votor(effect) => self.votor_effect(effect),
                Queued::GulfStream(effect) => self.gulf_effect(effect),
            }
        }
    }

    fn gossip_effect(&mut self, effect: sundog_gossip::Effect) {
        use sundog_gossip::Effect as E;
        match effect {
            E::Send { to, bytes } => self.out.push(Effect::SendUdp { socket: Socket::Gossip, to, bytes }),
            E::Peers(peers) => self.meet_peers(peers),
            E::Vote { from, transaction } => self.protocol.gossip_vote(self, from, transaction),
            E::Slots { from, slots } => self.take_slots(from, slots),
            E::Duplicate { slot, proof, .. } => self.take_duplicate(slot, proof),
            E::AnotherInstance { gossip, .. } => {
                let place = gossip.map_or_else(String::new, |address| format!(" at {address}"));
                let why = format!(
                    "duplicate instance: a newer instance is running with this node's identity{place}, so this one is \
                     stopping; give each node its own keypair, or run only one of them"
                );
                self.out.push(Effect::Stop { why });
            }
            E::Trouble(trouble) => {
                self.note_elsewhere(&trouble);
                self.out.push(Effect::Event(Event::Gossip(trouble)));
            }
        }
    }

    fn meet_peers(&mut self, peers: Arc<Vec<sundog_types::peer::Peer>>) {
        self.cluster.peers = Arc::clone(&peers);
        self.turbine(sundog_turbine::Input::Peers(Arc::clone(&peers)));
        self.gulf(sundog_gulfstream::Input::Peers(Arc::clone(&peers)));
        self.sync(sundog_turbine::sync::Input::Peers(Arc::clone(&peers)));
        if !self.cluster.saw_supermajority {
            let stakes = self.slots.root_bank().current_epoch_stakes();
            let is_here = |node: &Pubkey| peers.binary_search_by_key(node, |peer| peer.identity).is_ok();
            let online =
                stakes.by_node().into_iter().filter(|(node, _)| *node == self.config.identity || is_here(node));
            let online: u128 = online.map(|(_, stake)| u128::from(stake)).sum();
            self.cluster.saw_supermajority = online * 3 > u128::from(stakes.total()) * 2;
            // The clock of a new chain starts when the cluster is online, not when the first process is.
            if self.cluster.saw_supermajority && self.protocol.tip(self) == self.config.first_slot {
                self.protocol.go_on(self);
            }
        }
        self.look_around();
        self.protocol.peers(self);
    }

    fn turbine_effect(&mut self, effect: sundog_turbine::Effect) {
        use sundog_turbine::Effect as E;
        match effect {
            E::Verify { id, items } => self.out.push(Effect::Run(Job::VerifyShreds { id, items })),
            E::Recover(job) => self.out.push(Effect::Run(Job::Recover(job))),
            E::Timeline { slot, timeline } => {
                self.write(|batch| sundog_ledger::put_timeline(batch, slot, timeline.encode()))
            }
            E::Send { to, addresses, shred, .. } => self.out.push(Effect::SendShred { to, addresses, shred }),
            E::SendRepair { to, bytes, .. } => self.out.push(Effect::SendUdp { socket: Socket::Repair, to, bytes }),
            E::SendServed { to, bytes, .. } => {
                self.out.push(Effect::SendUdp { socket: Socket::ServeRepair, to, bytes })
            }
            E::Store { shreds } => {
                let ready = self.disk.shred_buffer.add(self.now, &shreds);
                self.keep_shreds(&ready);
            }
            E::SlotStarted { slot, .. } => self.slot_started(slot),
            E::Data { slot, parent, batch, first_index, last_in_slot } => {
                let batch = EntryBatch { bytes: batch, begins: first_index == ShredIndex::ZERO, ends: last_in_slot };
                if batch.begins {
                    self.protocol.begun(self, slot, &batch.bytes);
                }
                self.replay_data(slot, parent, batch);
            }
            E::Complete { slot, shreds, recovered, repaired, block_id, .. } => {
                let rest = self.disk.shred_buffer.take_slot(slot);
                self.keep_shreds(&rest);
                let tally = Tally { shreds, recovered, repaired, ms: 0 };
                self.protocol.complete(self, slot);
                self.replay_arrived(slot, tally, block_id);
            }
            E::Fetched { block, outline, shreds } => self.protocol.fetched(self, block, &outline, &shreds),
            E::Dead { slot, why } => self.mark_dead(slot, why.to_string()),
            E::Ancestors { hashes, .. } => self.protocol.ancestors(self, &hashes),
            E::Duplicate { slot, first, second, why, proof } => {
                self.out.push(Effect::Event(Event::Duplicate { slot, why: why.to_string() }));
                if let Some(proof) = proof {
                    self.duplicate_proven(slot, proof);
                    let proof = Box::new(DuplicateProof { first: first.into(), second: second.into() });
                    self.gossip(sundog_gossip::Input::PublishDuplicate { slot, proof });
                }
            }
        }
    }

    fn slot_started(&mut self, slot: Slot) {
        self.cluster.highest_seen = self.cluster.highest_seen.max(slot);
        if self.is_own(slot) {
            return;
        }
        if let Some(leader) = self.cluster.leaders.leader(slot) {
            self.out.push(Effect::Event(Event::SlotStarted { slot, leader, mine: leader == self.config.identity }));
        }
    }

    fn gulf_effect(&mut self, effect: sundog_gulfstream::Effect) {
        use sundog_gulfstream::Effect as E;
        match effect {
            E::Check { id, packets } => self.out.push(Effect::Run(Job::CheckTransactions { id, packets })),
            E::Forward { to, addr, transactions } => {
                transactions
                    .iter()
                    .for_each(|packet| self.gulfstream.trail.mark(signature_of(packet), Step::Forwarded(to)));
                self.out.push(Effect::SendTransactions { to, address: addr, transactions });
            }
        }
    }

    /// Replaces the saved votes on disk once the blocks that they are for are there, own ones up to their last set. If a
    /// power cut took the block of the last vote from the ledger, the tower might leave its fork without a switch proof
    /// (protocol/votes.md#switching). So this comes last, when nothing that the present input caused is still queued.
    pub(super) fn write_votes(&mut self) {
        if self.leading.broadcast.owes() {
            return;
        }
        let Some((id, bytes)) = self.disk.unsaved.take() else { return };
        let blocks = self.disk.expect(Awaited::Blocks);
        self.out.push(Effect::Write { batch: Batch::default(), durable: Some(blocks) });
        let id = self.disk.expect(Awaited::Votes(id));
        self.out.push(Effect::SaveTower { id, bytes });
    }
}
