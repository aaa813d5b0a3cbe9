//! The routes of the node's inputs, and of the effects of gossip, Turbine, bulk sync and Gulf Stream.

use super::{Node, Queued};
use crate::{
    consensus::{alpenglow::input::Input as Alpenglow, ports::Input as Consensus, tower::input::Input as Tower},
    job::{Done, Job, duplicate_proof::ProofCheck, replay::BlockStats},
    outbox::Outbox,
    ports::{Effect, Event, Input},
    producer::ports::{ExecutedBatch, Input as Produce},
    replay::{Input as Replay, progress::Arrival},
    roots::Input as Roots,
    storage::WritePurpose,
    sync::SyncView,
};
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_gossip::{
    CrdsData, HealthWarning,
    wire::{duplicate::DuplicateProof, kinds::SnapshotHashes},
};
use sundog_gulfstream::{DropReason, Source, Step, VerifiedTransaction, signature_of};
use sundog_turbine::sync;
use sundog_turbine::{SendKind, backlog::Priority};
use sundog_types::{
    Epoch, Machine, Now, Pubkey, ShredIndex, Slot, compact::CompactCollect, entry::DeshreddedBatch, peer::Peer,
    peer::Socket, shred::View as ShredView, transaction::encode_transaction,
};

/// Gives a protocol an input, or with `None` its timeout, and returns its effects.
fn drive<M: Machine>(machine: &mut M, now: Now, input: Option<M::Input>) -> impl Iterator<Item = M::Effect> + use<M> {
    let mut effects = Vec::new();
    match input {
        Some(input) => machine.handle(now, input, &mut effects),
        None => machine.handle_timeout(now, &mut effects),
    }
    effects.into_iter()
}

impl Node {
    pub(crate) fn gossip(&mut self, input: impl Into<Option<sundog_gossip::Input>>) {
        let effects = drive(&mut self.gossip, self.now, input.into());
        self.queue.extend(effects.map(Queued::Gossip));
    }

    pub(crate) fn turbine(&mut self, input: impl Into<Option<sundog_turbine::Input>>) {
        let effects = drive(&mut self.turbine, self.now, input.into());
        self.queue.extend(effects.map(Queued::Turbine));
    }

    pub(crate) fn sync(&mut self, input: impl Into<Option<sync::Input>>) {
        let effects = drive(&mut self.sync.machine, self.now, input.into());
        self.queue.extend(effects.map(Queued::Sync));
    }

    pub(crate) fn gulfstream(&mut self, input: impl Into<Option<sundog_gulfstream::Input>>) {
        let effects = drive(&mut self.gulfstream, self.now, input.into());
        self.queue.extend(effects.map(Queued::GulfStream));
    }

    pub(super) fn route_input(&mut self, input: Input) {
        use sundog_turbine::Input as Turbine;
        match input {
            Input::Gossip { from, bytes } => {
                if self.gossip.accept(self.now, from, bytes.len()).is_ok() {
                    self.verify(Job::CheckGossip { from, bytes });
                }
            }
            // After a hard fork, the node takes no block until enough of the stake is online.
            Input::Shred { .. } | Input::RepairResponse { .. } if self.cluster.wait.is_some() => {}
            Input::Shred { from, bytes } => self.turbine(Turbine::Shred { bytes, from }),
            Input::RepairResponse { from, bytes } => self.turbine(Turbine::RepairResponse { from, bytes }),
            Input::RepairRequest { from, bytes } => self.turbine(Turbine::RepairRequest { from, bytes }),
            Input::Transactions { source, packets } => {
                self.gulfstream(sundog_gulfstream::Input::Packets { source, packets })
            }
            Input::Submit {
                packet,
                last_valid_block_height,
                retries_max,
            } => {
                self.submit(packet, last_valid_block_height, retries_max);
            }
            Input::BundleMessages { source, messages } => {
                self.gulfstream(sundog_gulfstream::Input::BundleMessages { source, messages })
            }
            Input::SubmitBundle(submission) => self.gulfstream(sundog_gulfstream::Input::SubmitBundle(submission)),
            Input::Vote { from, bytes } => self.alpenglow(Alpenglow::Message(from, &bytes)),
            Input::Done(done) => self.route_result(done),
            Input::Poh(effect) => self.produce(Produce::Poh(effect)),
            Input::Durable { id } => match self.storage.awaited.remove(&id) {
                Some(WritePurpose::Votes(id)) => self.consensus(Consensus::Saved(id)),
                Some(WritePurpose::Led(slot)) => self.produce(Produce::Marked(slot)),
                Some(WritePurpose::Root(slot)) => self.update_roots(Roots::Written(slot)),
                Some(WritePurpose::Blocks) | None => {}
            },
            Input::Notice(notice) => self.take_notice(notice),
            Input::Sync(input) => self.sync(input),
            Input::Snapshot { slot, hash } => {
                let hashes = SnapshotHashes {
                    from: self.config.identity,
                    full: (slot.get(), hash),
                    incremental: Vec::new(),
                    wallclock: 0,
                };
                let value = Box::new(CrdsData::SnapshotHashes(hashes));
                self.gossip(sundog_gossip::Input::Publish(value));
            }
            Input::Serves { oldest } => self.storage.retention.serve_from(oldest),
            Input::Stored { shreds } => {
                let first = shreds.first().and_then(|shred| ShredView::read(shred).ok());
                let slot = first.map_or(Slot::ZERO, |shred| shred.slot());
                self.tower(Tower::Stored(slot));

                // Restore a duplicate proof that was stored with the block.
                if let Ok(Some(proof)) = self.storage.ledger.duplicate(slot) {
                    self.update_duplicate_proofs(|proofs, _, out| {
                        proofs.add(slot, proof, Some("the ledger contains a duplicate proof"), out)
                    });
                }

                self.ledger_replay.block_read(self.now);
                self.turbine(Turbine::Stored { shreds });
            }
        }
    }

    /// Starts a job that verifies input from peers. The input is dropped if the thread pool is too far behind.
    pub(super) fn verify(&mut self, job: Job) {
        if self.checks.begin(&job) {
            self.out.push(Effect::Run(job));
        } else {
            self.counters.unchecked += 1;
        }
    }

    /// Takes a transaction from RPC.
    fn submit(&mut self, packet: Bytes, last_valid_block_height: Option<u64>, retries_max: Option<u64>) {
        let signature = signature_of(&packet);
        self.gulfstream(sundog_gulfstream::Input::Submit {
            packet,
            last_valid_block_height,
            retries_max,
        });

        // Clients resend a transaction until they see its status, so this one may have landed already.
        if let Some(signature) = signature
            && let Some(confirmed) = self.bank_forks().get(self.roots.confirmed)
            && confirmed.bank.signature_status(&signature).is_some()
        {
            let block_height = confirmed.bank.block_height();
            self.gulfstream(sundog_gulfstream::Input::Landed {
                block_height,
                signatures: vec![signature],
            });
        }
    }

    fn route_result(&mut self, done: Done) {
        self.checks.end(&done);
        match done {
            Done::Gossip {
                from,
                packet: Ok(packet),
            } => self.gossip(sundog_gossip::Input::Packet { from, packet }),
            Done::Gossip { packet: Err(why), .. } => self.gossip.metrics_mut().dropped[why] += 1,
            Done::Turbine(input) => self.turbine(input),
            Done::Sync(input) => self.sync(input),
            Done::Vote(Some(vote)) => self.route_gossip_vote(&vote),
            Done::Vote(None) => self.counters.unsigned_votes += 1,
            Done::Proof { slot, proof } => {
                self.update_duplicate_proofs(|proofs, _, out| proofs.checked(slot, proof, out))
            }
            Done::Transactions { id, results } => {
                self.observe_checked(&results);
                self.gulfstream(sundog_gulfstream::Input::Checked { id, results });
                self.produce(Produce::Fill);
            }
            Done::Bundle { id, results } => {
                self.observe_checked(&results);
                self.gulfstream(sundog_gulfstream::Input::BundleChecked { id, results });
                self.produce(Produce::Fill);
            }
            Done::Replayed(replayed) => self.replay(Replay::Replayed(replayed)),
            Done::Executed {
                bank,
                transactions,
                executed,
                left,
                untried,
            } => {
                let batch = ExecutedBatch {
                    bank,
                    transactions,
                    executed,
                    left,
                    untried,
                };
                self.produce(Produce::Executed(Box::new(batch)));
            }
            Done::Frozen(bank) => self.produce(Produce::Frozen(bank)),
            Done::Shredded {
                shredder,
                sets,
                last_in_slot,
            } => self.produce(Produce::Shredded {
                shredder,
                sets,
                last_in_slot,
            }),
            Done::Rooted { bank, batch } => self.update_roots(Roots::Computed { bank, batch }),
            Done::Ballots(messages) => self.alpenglow(Alpenglow::VerifiedMessages(messages)),
            Done::Signed { vote, signature } => self.alpenglow(Alpenglow::Signed(vote, signature)),
            Done::Numbered(_, done) => self.route_result(*done),
        }
    }

    /// Counts the packets that a job has checked, and shows consensus the votes among them.
    fn observe_checked(&mut self, results: &[Result<VerifiedTransaction, DropReason>]) {
        self.counters.checked += results.len() as u64;
        for vote in results.iter().flatten().filter(|transaction| transaction.is_vote()) {
            self.tower(Tower::DirectVote(vote.transaction()));
        }
    }

    /// Counts a verified vote, and offers it for our blocks.
    fn route_gossip_vote(&mut self, vote: &VersionedTransaction) {
        self.tower(Tower::VerifiedVote(vote));

        // Gulf Stream verifies every packet that it is given, even one that it then drops.
        if self.gulfstream.is_leading_soon() {
            let packets = vec![encode_transaction(vote).into()];
            self.gulfstream(sundog_gulfstream::Input::Packets {
                source: Source::Vote,
                packets,
            });
        }
    }

    pub(super) fn route_gossip(&mut self, effect: sundog_gossip::Effect) {
        use sundog_gossip::Effect as E;
        match effect {
            E::Send { to, bytes } => self.out.push(Effect::SendUdp {
                socket: Socket::Gossip,
                to,
                bytes,
            }),
            E::Peers(peers) => self.route_peers(&peers),
            E::Vote { from, transaction } => self.tower(Tower::GossipVote(from, Box::new(transaction))),
            E::Slots { from, slots } => {
                self.tower(Tower::Announced(from, &slots));
                self.turbine(sundog_turbine::Input::Announced { from, slots });
            }
            E::Duplicate {
                slot, proof: shreds, ..
            } => {
                let Some(leader) = self.schedules.leaders.leader(slot) else {
                    return;
                };
                let root = self.bank_forks().root_bank();
                let claim = ProofCheck {
                    slot,
                    leader,
                    gates: root.shred_gates(Epoch::new(root.epoch_schedule().get_epoch(slot.get()))),
                    shred_version: self.config.shred_version,
                    shreds,
                };
                self.update_duplicate_proofs(|proofs, checks, out| proofs.claimed(claim, checks, out));
            }
            E::DuplicateInstance { gossip, .. } => {
                let at = gossip.map_or_else(String::new, |address| format!(" at {address}"));
                let why = format!(
                    "duplicate instance: a newer instance is running with this node's identity{at}, so this one is \
                     stopping; give each node its own keypair, or run only one of them"
                );
                self.out.push(Effect::Stop { why });
            }
            E::HealthWarning(warning) => {
                if let Some(wait) = &mut self.cluster.wait
                    && let HealthWarning::OtherShredVersion { address, theirs, .. } = &warning
                {
                    wait.note_other_shred_version(*address, *theirs);
                }
                self.out.push(Effect::Event(Event::Gossip(warning)));
            }
        }
    }

    fn route_peers(&mut self, peers: &Arc<Vec<Peer>>) {
        self.turbine(sundog_turbine::Input::Peers(Arc::clone(peers)));
        self.gulfstream(sundog_gulfstream::Input::Peers(Arc::clone(peers)));
        self.sync(sync::Input::Peers(Arc::clone(peers)));

        let stakes = self.bank_forks().root_bank().current_epoch_stakes();
        let is_first_supermajority = self.cluster.set_peers(Arc::clone(peers), self.config.identity, &stakes);
        // The clock of a new chain starts when the cluster is online, not when the first process is.
        if is_first_supermajority && self.tip() == self.config.first_slot {
            self.tower(Tower::ClusterOnline);
        }
        self.check_wait();

        let vote_address = |peer: &Peer| Some((peer.identity, self.gossip.alpenglow_socket(&peer.identity)?));
        let vote_addresses = peers.iter().filter_map(vote_address).collect_map();
        self.alpenglow(Alpenglow::Peers(vote_addresses));
    }

    /// Starts the clock when the wait after a hard fork ends.
    pub(super) fn check_wait(&mut self) {
        let stakes = self.bank_forks().root_bank().current_epoch_stakes();
        let Some(event) = self.cluster.check_wait(self.now, self.config.identity, &stakes) else {
            return;
        };
        self.out.push(Effect::Event(event));
        if self.cluster.wait.is_none() {
            self.tower(Tower::ClusterOnline);
        }
    }

    pub(super) fn route_turbine(&mut self, effect: sundog_turbine::Effect) {
        use sundog_turbine::Effect as E;
        match effect {
            E::Verify { id, items } => self.out.push(Effect::Run(Job::VerifyShreds { id, items })),
            E::Recover(job) => self.out.push(Effect::Run(Job::Recover(job))),
            E::ShredTimeline { slot, timeline } => {
                self.out.extend(Effect::write(|batch| {
                    sundog_ledger::put_timeline(batch, slot, timeline.encode())
                }));
            }
            E::Send {
                to,
                addresses,
                shred,
                kind,
                ..
            } => {
                let priority = if kind == SendKind::NextLeader {
                    Priority::Spare
                } else {
                    Priority::Normal
                };
                self.out.push(Effect::SendShred {
                    to,
                    addresses,
                    shred,
                    priority,
                });
            }
            E::Mirror { shred, kind } => self.out.push(Effect::MirrorShred { shred, kind }),
            E::SendRepair { to, bytes, .. } => self.out.push(Effect::SendUdp {
                socket: Socket::Repair,
                to,
                bytes,
            }),
            E::SendServed { to, bytes, .. } => self.out.push(Effect::SendUdp {
                socket: Socket::ServeRepair,
                to,
                bytes,
            }),
            E::Store { shreds } => self.storage.add_shreds(self.now, &shreds, &mut self.out),
            E::SlotStarted { slot, .. } => {
                self.cluster.highest_shred = self.cluster.highest_shred.max(slot);
                if let Some(leader) = self.schedules.leaders.leader(slot)
                    && !self.producer.has_produced(slot)
                {
                    self.cluster.begun_blocks.add(leader, slot);
                    self.out.push(Effect::Event(Event::SlotStarted {
                        slot,
                        leader,
                        mine: leader == self.identity(),
                    }));
                }
            }
            E::Data {
                slot,
                parent,
                batch,
                first_index,
                end_index,
                last_in_slot,
            } => {
                self.out.push(Effect::Deshredded(DeshreddedBatch {
                    slot,
                    shreds: first_index.get()..end_index.get(),
                    bytes: batch.clone(),
                }));

                let is_first = first_index == ShredIndex::ZERO;
                if is_first {
                    self.alpenglow(Alpenglow::FirstBatch(slot, &batch));
                }
                if !self.producer.has_produced(slot) {
                    self.replay(Replay::Batch {
                        slot,
                        parent,
                        bytes: batch,
                        is_first,
                        is_last: last_in_slot,
                    });
                }
            }
            E::Complete {
                slot,
                shreds,
                recovered,
                repaired,
                block_id,
                ..
            } => {
                self.storage.flush_slot(slot, &mut self.out);
                self.alpenglow(Alpenglow::Arrived(slot));

                let stats = BlockStats {
                    shreds,
                    recovered,
                    repaired,
                    ms: 0,
                };
                let arrival = Arrival {
                    at: self.now,
                    stats,
                    block_id,
                };
                self.replay(Replay::Arrived(slot, arrival));
            }
            E::Fetched { block, outline, shreds } => self.alpenglow(Alpenglow::Fetched(block, &outline, &shreds)),
            E::Dead { slot, why } => self.replay(Replay::Invalid {
                slot,
                why: why.to_string(),
            }),
            E::Ancestors { hashes, .. } => self.tower(Tower::Ancestors(&hashes)),
            E::Duplicate {
                slot,
                first,
                second,
                why,
                proof,
            } => {
                self.out.push(Effect::Event(Event::Duplicate {
                    slot,
                    why: why.to_string(),
                }));
                if let Some(proof) = proof {
                    self.update_duplicate_proofs(|proofs, _, out| proofs.add(slot, proof, None, out));
                    let proof = Box::new(DuplicateProof {
                        first: first.into(),
                        second: second.into(),
                    });
                    self.gossip(sundog_gossip::Input::PublishDuplicate { slot, proof });
                }
            }
        }
    }

    pub(crate) fn route_sync(&mut self, effect: sync::Effect) {
        let view = SyncView {
            now: self.now,
            forks: self.replayer.forks(),
            turbine: &self.turbine,
            ledger: &self.storage.ledger,
            unwritten_roots: &self.roots.unwritten,
        };
        let out = Outbox::of(|out| self.sync.handle(effect, &view, out));
        self.route(out, Self::route_catch_up);
    }

    pub(super) fn route_gulfstream(&mut self, effect: sundog_gulfstream::Effect) {
        use sundog_gulfstream::Effect as E;
        match effect {
            E::Check { id, packets } => self.out.push(Effect::Run(Job::CheckTransactions { id, packets })),
            E::Forward { to, addr, transactions } => {
                for packet in &transactions {
                    self.gulfstream.tracer.mark(signature_of(packet), Step::Forwarded(to));
                }
                self.record_forward(to, transactions.len());
                self.out.push(Effect::SendTransactions {
                    to,
                    address: addr,
                    transactions,
                });
            }
            E::CheckBundle { id, packets } => self.out.push(Effect::Run(Job::CheckBundle { id, packets })),
            E::SendBundleMessage { to, addr, message } => {
                let count = self
                    .gulfstream
                    .tracer
                    .mark_bundle(message.packets(), &Step::Forwarded(to));
                self.record_forward(to, count);
                self.out.push(Effect::SendBundleMessage {
                    to,
                    address: addr,
                    bytes: message.encode(),
                });
            }
        }
    }

    fn record_forward(&mut self, to: Pubkey, transactions: usize) {
        if transactions > 0 {
            let clock = self.clock_slot(self.now);
            self.publisher
                .activity
                .record_forward(self.now, clock, to, transactions as u64);
        }
    }
}
