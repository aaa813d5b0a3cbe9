//! The node's thread: takes inputs from the input queues and carries out effects. It decides nothing itself.
//!
//! The thread works in rounds. Each round hands the queued inputs to the node, and then carries out its effects.
//! Between two rounds, `set-identity` may replace the node with a successor that has another identity.

pub use super::dispatch::CHECKS_AT_ONCE;
use super::outgoing_shreds::OutgoingShreds;
use super::round::{Round, WrappedNode};
use super::shared_clock::SharedClock;
use super::world::World;
use super::{dispatch::Dispatch, storage_thread::WriteRequest};
use crate::recording::Writer;
use crate::run::failover::{Failover, NodeContext};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_backend::handles::{lanes::Ends, notes::NoteWriter};
use sundog_faults::Fault;
use sundog_net::udp::OutgoingShred;
use sundog_node::{Effect, Event, Node, Notice};
use sundog_runtime::bank::retained;
use sundog_turbine::sync;
use sundog_types::Pubkey;

/// The longest sleep of the node's thread.
const SLEEP_MAX: Duration = Duration::from_secs(1);
/// The thread looks for the pause file only if it has overslept by at least this much.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const NO_VOTE_PORT: &str = "this node has no port for Alpenglow's votes, because its genesis is for Tower BFT";

/// A node that has booted, and the state that moves to its thread with it.
pub(crate) struct StartedNode {
    pub node: Node,
    /// The node's first effects.
    pub effects: Vec<Effect>,
    /// The receiving ends of the input queues.
    pub input_receiver: Ends,
    pub recording: Writer,
    pub failover: Failover,
    /// `None` unless the cluster shares this machine.
    pub shared_clock: Option<SharedClock>,
}

/// The effects that wait for the end of their round.
struct DeferredEffects {
    jobs: Dispatch,
    shreds: OutgoingShreds,
    /// These are sent after the round's view is published, because a notified subscriber requests the block at once.
    confirmations: Vec<Event>,
}

impl World {
    /// Runs a node until its input queues or its feed are closed.
    pub(crate) fn drive(mut self, started: StartedNode) {
        let StartedNode {
            node,
            mut effects,
            input_receiver,
            mut recording,
            mut failover,
            mut shared_clock,
        } = started;
        let shell = self.shell.clone();
        let input_receiver = &input_receiver;
        if let Err(error) = node.require_real_signatures(&shell.verifier) {
            return self.carry_out(Effect::Stop { why: error.to_string() });
        }

        let mut deferred = DeferredEffects {
            jobs: Dispatch::new(self.workers.gossip_cache()),
            shreds: OutgoingShreds::default(),
            confirmations: Vec::new(),
        };
        let mut note_writer = NoteWriter::new(&node.identity(), Arc::clone(&shell.notes));
        let mut wrapped = WrappedNode::new(node);
        let mut round = Round {
            now: shell.clock.now(),
            ..Round::default()
        };

        loop {
            // After a change of identity, clients must not see the events of the previous node again.
            effects.retain_mut(|effect| failover.continuity.admit(effect));
            for effect in effects.drain(..) {
                note_writer.see(round.now.unix_ms, &effect);
                self.defer_or_carry_out(effect, &mut deferred, &mut recording);
            }
            deferred.jobs.pool_only = wrapped.faults().is_some_and(|faults| faults.cpu_factor().is_some());
            self.flush_deferred(&mut deferred, input_receiver);

            // Carry out `set-identity`, if an operator has requested it.
            let context = NodeContext {
                world: &self,
                input_receiver,
                wrapped: &mut wrapped,
                recording: &mut recording,
            };
            match failover.poll(context) {
                Ok(None) => {}
                Ok(Some(first_effects)) => {
                    // The node was replaced. Its successor's first effects come before any input.
                    effects = first_effects;
                    note_writer = NoteWriter::new(&wrapped.node.identity(), Arc::clone(&shell.notes));
                    continue;
                }
                Err(error) => {
                    self.feed.close();
                    return self.carry_out(Effect::Stop {
                        why: format!("{error:#}"),
                    });
                }
            }

            // Sleep until an input arrives or a timer is due.
            let now = shell.clock.now();
            if let Some(clock) = &mut shared_clock {
                clock.stop_at(now, wrapped.node.overdue_from());
            }
            input_receiver.set_client_interval(wrapped.node.client_interval());
            let wait = match wrapped.poll_wakeup() {
                Some(due) => due.since(now).min(SLEEP_MAX),
                None => SLEEP_MAX,
            };
            let is_open = input_receiver.take(wait, &mut round.inputs);
            if !is_open || self.feed.closed() {
                wrapped.node.shut_down(&mut effects);
                for effect in effects.drain(..) {
                    self.carry_out(effect);
                }
                return;
            }

            // Add what has changed around the node to the round's inputs, and run the round.
            let previous_round = round.now;
            round.now = shell.clock.now();
            round.node_faults = match shell.faults.node_faults() {
                Some(node_faults) if wrapped.faults() != Some(&node_faults) => Some(node_faults.as_ref().clone()),
                _ => None,
            };
            round.diversions = shell.faults.take_diversions();

            let overslept = round.now.since(previous_round).saturating_sub(wait);
            if self.was_paused(overslept) {
                round.notices.push(Notice::Paused);
            }
            if let Some(stopped) = shared_clock.as_mut().map(SharedClock::take_stopped)
                && !stopped.is_zero()
            {
                round.notices.push(Notice::ClockStopped(stopped));
            }
            if let Some(addresses) = self.take_new_entrypoints() {
                // The node that boots after a change of identity needs them too.
                failover.set_entrypoints(addresses.clone());
                round.notices.push(Notice::Entrypoints(addresses));
            }
            round.notices.push(Notice::ParsedShreds(input_receiver.prehashed()));

            recording.step(&mut wrapped, &mut round, &mut effects);
        }
    }

    /// Holds back the effects that wait for the end of the round, and carries out any other at once.
    fn defer_or_carry_out(&self, effect: Effect, deferred: &mut DeferredEffects, recording: &mut Writer) {
        match effect {
            Effect::Run(job) => {
                let job = recording.number(job);
                if let Some(long_job) = deferred.jobs.defer_if_short(job) {
                    self.carry_out(Effect::Run(long_job));
                }
            }
            Effect::SendShred {
                to,
                addresses: route,
                shred: bytes,
                priority,
            } => {
                deferred.shreds.push(OutgoingShred {
                    to,
                    route,
                    bytes,
                    priority,
                });
            }
            Effect::Event(event @ Event::Confirmed { .. }) => deferred.confirmations.push(event),
            effect => self.carry_out(effect),
        }
    }

    fn flush_deferred(&self, deferred: &mut DeferredEffects, input_receiver: &Ends) {
        let Self {
            shell,
            workers,
            udp,
            turbine,
            feed,
            ..
        } = self;
        for shred in deferred.shreds.drain() {
            udp.send_shred(turbine, shred);
        }
        for event in deferred.confirmations.drain(..) {
            feed.event(event);
        }
        deferred
            .jobs
            .flush(input_receiver, &shell.verifier, |batch| workers.run(batch));
    }

    /// The entrypoints' addresses, if they have changed.
    fn take_new_entrypoints(&mut self) -> Option<Vec<SocketAddr>> {
        if !self.entrypoints.has_changed().unwrap_or(false) {
            return None;
        }
        Some(self.entrypoints.borrow_and_update().clone())
    }

    /// Whether the supervisor has just resumed this process. A pause and a stall look alike from inside the process, so
    /// the supervisor creates a file, which this consumes.
    fn was_paused(&self, overslept: Duration) -> bool {
        if overslept < PAUSE_MIN {
            return false;
        }
        let Some(file) = &self.pause_file else { return false };
        std::fs::remove_file(file).is_ok()
    }

    fn carry_out(&self, effect: Effect) {
        let Self {
            shell,
            workers,
            recorder,
            storage,
            udp,
            turbine,
            tpu,
            feed,
            stop,
            ..
        } = self;
        match effect {
            Effect::SendUdp { socket, to, bytes } => udp.send(socket, to, &bytes),
            Effect::SendShred {
                to,
                addresses: route,
                shred: bytes,
                priority,
            } => udp.send_shred(
                turbine,
                OutgoingShred {
                    to,
                    route,
                    bytes,
                    priority,
                },
            ),
            Effect::SendTransactions {
                to,
                address,
                transactions,
            } => self.send_transactions(to, address, transactions),
            Effect::MirrorShred { shred, kind } => udp.mirror_shred(kind, &shred),
            Effect::Deshredded(batch) => feed.deshredded(batch),
            Effect::SendBundleMessage { to, address, bytes } => tpu.send(address, Some(to), bytes),
            Effect::SendVote { to, address, bytes } => match &self.votes {
                Some(votes) => votes.send(address, Some(to), bytes),
                None => self.carry_out(Effect::Stop {
                    why: NO_VOTE_PORT.to_owned(),
                }),
            },
            Effect::Sync(effect) => self.carry_out_sync(effect),
            Effect::Run(job) => workers.run(vec![job]),
            Effect::Poh(input) => {
                let _ = recorder.send(input);
            }
            Effect::Write { batch, durable } => {
                let _ = storage.send(WriteRequest::Ledger { batch, durable });
            }
            Effect::WriteTransactions(block) => {
                let ticket = shell.queued.ticket(Arc::downgrade(&block));
                let _ = storage.send(WriteRequest::Transactions { block, ticket });
            }
            Effect::SaveTower { id, bytes } => {
                let _ = storage.send(WriteRequest::Tower { id, bytes });
            }
            Effect::Publish(view) => {
                turbine.keep_warm(&view.peers, &view.identity);
                tpu.keep_warm(&view.peers, &view.identity);

                // This is repeated for every view, because a change of identity boots a node with new banks.
                retained::of(&view.processed).enable();

                // Store the view before `moved`, because subscribers read it as soon as they are notified.
                shell.view.store(Some(view));
                if shell
                    .faults
                    .node_faults()
                    .is_some_and(|node_faults| node_faults.has(&Fault::HangUp))
                {
                    feed.hang_up();
                }
                feed.moved();
            }
            Effect::Event(event) => feed.event(event),
            Effect::Stop { why } => {
                let _ = stop.try_send(why);
            }
        }
    }

    fn send_transactions(&self, to: Pubkey, quic: SocketAddr, mut transactions: Vec<Bytes>) {
        // QUIC carries whatever is not sent over UDP.
        if let Some(udp) = self.registry.udp_tpu_of(&to) {
            transactions = self.udp.send_transactions(udp, transactions);
        }
        let expected = Some(to).filter(|to| *to != sundog_gulfstream::UNKNOWN_PEER);
        self.tpu.send_all(quic, expected, transactions);
    }

    /// Carries out bulk sync's effects on its connections. The node itself handles all other effects of bulk sync.
    fn carry_out_sync(&self, effect: sync::Effect) {
        match effect {
            sync::Effect::Dial { peer, address } => self.sync.dial(peer, address),
            sync::Effect::Send { link, frame } => self.sync.send(link, frame),
            sync::Effect::Close { link } => self.sync.close(link),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{
        process::transports::{Limits, Transports},
        watch::ThreadGuard,
        workers::Workers,
    };
    use sundog_backend::handles::{feed::Feed, lanes::Lanes, shell::Shell};
    use sundog_net::{
        faults::Faults,
        registry::PeerRegistry,
        sockets::{Ports, Sockets},
        sync::SyncLimits,
    };
    use sundog_os::clock::Clock;

    #[tokio::test]
    async fn a_vote_without_a_port_stops_the_node_with_a_reason() {
        let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
        let sockets = Sockets::bind(
            Ports::default(),
            Ports::default(),
            [127, 0, 0, 1].into(),
            &Default::default(),
        )
        .unwrap();
        let identity = solana_keypair::Keypair::new();
        let registry = Arc::new(PeerRegistry::new(shell.clock, None, Vec::new()));
        let limits = Limits {
            sync: SyncLimits::default(),
            registry: Arc::clone(&registry),
            shreds_over_udp: false,
            tpu: sundog_startup::config::tpu::TpuSettings::read(&Default::default()).unwrap(),
            shred_receivers: Default::default(),
        };
        let Transports {
            udp,
            turbine,
            tpu,
            votes,
            sync,
            ..
        } = Transports::open(&shell, &identity, &sockets, false, limits).unwrap();

        let feed = Feed::new(Pubkey::default());
        let (fail, _failed) = tokio::sync::mpsc::channel(1);
        let workers = Workers::start(1, &shell, || ThreadGuard::new("work", feed.clone(), fail.clone())).unwrap();
        let (stop, mut stopped) = tokio::sync::mpsc::channel(1);
        let recorder = flume::bounded(1).0;
        let storage = flume::bounded(1).0;
        let entrypoints = tokio::sync::watch::channel(Vec::new()).1;
        let world = World {
            shell,
            workers,
            recorder,
            storage,
            udp,
            turbine,
            tpu,
            votes,
            sync,
            registry,
            feed,
            stop,
            pause_file: None,
            entrypoints,
        };

        let address = sockets.tpu_vote.local_addr().unwrap();
        world.carry_out(Effect::SendVote {
            to: Pubkey::default(),
            address,
            bytes: Default::default(),
        });
        assert_eq!(stopped.try_recv().as_deref(), Ok(NO_VOTE_PORT));
    }
}
