//! The node's thread: takes inputs from the lanes and carries out effects, and decides nothing itself.

pub use super::dispatch::CHECKS_AT_ONCE;
use super::outgoing_shreds::OutgoingShreds;
use super::round::{Driven, Round};
use super::world::World;
use super::{dispatch::Dispatch, storage_thread::Order};
use crate::recording::Writer;
use crate::run::failover::{Failover, Seat};
use bytes::Bytes;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_faults::Fault;
use sundog_handles::{lanes::Ends, notes::NoteWriter};
use sundog_net::udp::OutgoingShred;
use sundog_node::{Effect, Event, Node, Timing};
use sundog_runtime::bank::retained;
use sundog_turbine::sync;
use sundog_types::Pubkey;

/// The longest sleep of the node's thread.
const SLEEP_MAX: Duration = Duration::from_secs(1);
/// A round that comes less late than this follows no pause that matters.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const NO_VOTE_PORT: &str = "this node has no port for Alpenglow's votes, because its genesis is for Tower BFT";

/// A node that has started, with what only its thread uses.
pub(crate) struct Begun {
    pub node: Node,
    /// The node's first effects.
    pub effects: Vec<Effect>,
    pub ends: Ends,
    pub recording: Writer,
    pub failover: Failover,
    pub timing: Timing,
    pub leads_without_vote: bool,
}

/// The effects that wait for the end of their round.
struct Held {
    jobs: Dispatch,
    shreds: OutgoingShreds,
    /// These follow the round's view, because a subscriber that hears of one asks for the block at once.
    confirmations: Vec<Event>,
}

impl World {
    /// Runs a node until nobody can send it input any more, or its feed is closed.
    pub(crate) fn drive(mut self, begun: Begun) {
        let Begun {
            node,
            mut effects,
            ends,
            mut recording,
            mut failover,
            timing,
            leads_without_vote,
        } = begun;
        let (shell, ends) = (self.shell.clone(), &ends);
        if let Err(error) = node.require_real_signatures(&shell.verifier) {
            return self.carry_out(Effect::Stop { why: error.to_string() });
        }

        let mut held = Held {
            jobs: Dispatch::new(self.workers.values()),
            shreds: OutgoingShreds::default(),
            confirmations: Vec::new(),
        };
        let mut note_writer = NoteWriter::new(&node.identity(), Arc::clone(&shell.notes));
        let mut driven = Driven::new(node);
        recording.configure(&mut driven, timing, leads_without_vote, &mut effects);
        let mut round = Round {
            now: shell.clock.now(),
            ..Round::default()
        };
        loop {
            effects.retain_mut(|effect| failover.continuity.admit(effect));
            for effect in effects.drain(..) {
                note_writer.see(round.now.unix_ms, &effect);
                self.hold_or_carry_out(effect, &mut held, &mut recording);
            }
            held.jobs.avoids_inline = driven.saboteur.conduct().cpu_factor().is_some();
            self.release(&mut held, ends);

            let seat = Seat {
                world: &self,
                ends,
                driven: &mut driven,
                recording: &mut recording,
            };
            match failover.poll(seat) {
                Ok(None) => {}
                Ok(Some(first)) => {
                    effects = first;
                    recording.configure(&mut driven, timing, leads_without_vote, &mut effects);
                    note_writer = NoteWriter::new(&driven.node.identity(), Arc::clone(&shell.notes));
                    continue;
                }
                Err(error) => {
                    self.feed.close();
                    return self.carry_out(Effect::Stop {
                        why: format!("{error:#}"),
                    });
                }
            }

            let (now, Driven { node, saboteur }) = (shell.clock.now(), &driven);
            ends.set_client_interval(node.client_interval());
            let wait = saboteur
                .poll_wakeup(node)
                .map_or(SLEEP_MAX, |due| due.since(now))
                .min(SLEEP_MAX);
            if !ends.take(wait, &mut round.inputs) || self.feed.closed() {
                node.shut_down(&mut effects);
                effects.drain(..).for_each(|effect| self.carry_out(effect));
                return;
            }
            let last_round = std::mem::replace(&mut round.now, shell.clock.now());
            round.conduct = shell
                .faults
                .conduct()
                .filter(|new| **new != *saboteur.conduct())
                .as_deref()
                .cloned();
            if self.was_paused(round.now.since(last_round).saturating_sub(wait)) {
                recording.note_pause(&mut driven);
            }
            if let Some(addresses) = self.take_new_entrypoints() {
                // A node that follows a change of identity gets them too.
                failover.set_entrypoints(addresses.clone());
                recording.set_entrypoints(&mut driven, addresses);
            }
            driven.node.expect_shreds(ends.prehashed());
            for diversion in shell.faults.take_diversions() {
                recording.divert(&mut driven, diversion);
            }
            recording.step(&mut driven, &mut round, &mut effects);
        }
    }

    fn hold_or_carry_out(&self, effect: Effect, held: &mut Held, recording: &mut Writer) {
        match effect {
            Effect::Run(job) => {
                if let Some(long) = held.jobs.hold(recording.number(job)) {
                    self.carry_out(Effect::Run(long));
                }
            }
            Effect::SendShred {
                to,
                addresses: route,
                shred: bytes,
                priority,
            } => {
                held.shreds.push(OutgoingShred {
                    to,
                    route,
                    bytes,
                    priority,
                });
            }
            Effect::Event(event @ Event::Confirmed { .. }) => held.confirmations.push(event),
            effect => self.carry_out(effect),
        }
    }

    fn release(&self, held: &mut Held, ends: &Ends) {
        let Self {
            shell,
            workers,
            udp,
            turbine,
            feed,
            ..
        } = self;
        for shred in held.shreds.drain() {
            udp.send_shred(turbine, shred);
        }
        for event in held.confirmations.drain(..) {
            feed.event(event);
        }
        held.jobs.flush(ends, &shell.verifier, |batch| workers.run(batch));
    }

    /// The entrypoints' addresses, if they have changed.
    fn take_new_entrypoints(&mut self) -> Option<Vec<SocketAddr>> {
        self.entrypoints
            .has_changed()
            .unwrap_or(false)
            .then(|| self.entrypoints.borrow_and_update().clone())
    }

    /// A pause and a stall look alike from inside the process, so the supervisor leaves word.
    fn was_paused(&self, overslept: Duration) -> bool {
        overslept >= PAUSE_MIN
            && self
                .pause_file
                .as_ref()
                .is_some_and(|file| std::fs::remove_file(file).is_ok())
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
            Effect::SendVote { to, address, bytes } => match &self.votes {
                Some(votes) => votes.send(address, Some(to), bytes),
                None => self.carry_out(Effect::Stop {
                    why: NO_VOTE_PORT.to_owned(),
                }),
            },
            Effect::Sync(order) => self.carry_out_sync(order),
            Effect::Run(job) => workers.run(vec![job]),
            Effect::Poh(input) => {
                let _ = recorder.send(input);
            }
            Effect::Write { batch, durable } => {
                let _ = storage.send(Order::Ledger { batch, durable });
            }
            Effect::WriteTransactions(block) => {
                let ticket = shell.queued.ticket(Arc::downgrade(&block));
                let _ = storage.send(Order::Transactions { block, ticket });
            }
            Effect::SaveTower { id, bytes } => {
                let _ = storage.send(Order::Tower { id, bytes });
            }
            Effect::Publish(view) => {
                turbine.keep_warm(&view.peers, &view.identity);
                tpu.keep_warm(&view.peers, &view.identity);
                // Not only at start-up, because a change of identity boots a node with new banks.
                retained::of(&view.processed).enable();
                // In this order: subscribers read the view when they hear that it moved.
                shell.view.store(Some(view));
                if shell
                    .faults
                    .conduct()
                    .is_some_and(|conduct| conduct.has(&Fault::HangUp))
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
        if let Some(udp) = self.registry.udp_tpu_of(&to) {
            transactions = self.udp.send_transactions(udp, transactions);
        }
        self.tpu.send_all(quic, Some(to), transactions);
    }

    /// Carries out what bulk sync asks of its links. The node itself handles all other effects of bulk sync.
    fn carry_out_sync(&self, order: sync::Effect) {
        match order {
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
        watch::Watch,
        workers::Workers,
    };
    use sundog_handles::{feed::Feed, lanes::Lanes, shell::Shell};
    use sundog_net::{
        faults::Faults,
        registry::PeerRegistry,
        sockets::{Ports, Sockets},
        sync::SyncLimits,
    };
    use sundog_platform::clock::Clock;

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
        let workers = Workers::start(1, &shell, || Watch::new("work", feed.clone(), fail.clone())).unwrap();
        let (stop, mut stopped) = tokio::sync::mpsc::channel(1);
        let (recorder, storage) = (flume::bounded(1).0, flume::bounded(1).0);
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
