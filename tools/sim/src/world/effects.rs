//! Routes each event to its host, and each of a node's effects to the part that carries it out. This is the simulator's
//! counterpart of the shell.

use super::{
    World, addresses::Client, backlogs, event::Event, faults::Path, host::Host, host::disk::WriteOutcome, workers,
};
use crate::{Play, Port, engine::Engine};
use bytes::Bytes;
use rand::Rng as _;
use solana_signer::Signer as _;
use std::{net::SocketAddr, time::Duration};
use sundog_faults::{Fault, Flow};
use sundog_gulfstream::Source;
use sundog_node::{Done, Effect, Input, Job, Notice};
use sundog_turbine::{Route, Sender, backlog::Priority};
use sundog_types::{Effects, Pubkey, peer::Peer, peer::Socket};

impl Play for World {
    type Machine = Host;
    type Event = Event;

    fn input_name(input: &Input) -> &'static str {
        crate::invariants::node_input(input)
    }

    fn engine(&mut self) -> &mut Engine<Event> {
        &mut self.engine
    }

    fn machine(&mut self, host: usize) -> Option<&mut Host> {
        Some(&mut self.hosts[host]).filter(|host| host.is_up() && host.faults.pause.is_none())
    }

    fn happen(&mut self, host: usize, event: Event) {
        if let Some(pause) = &mut self.hosts[host].faults.pause {
            return pause.hold(event);
        }

        match event {
            Event::Input(input) => {
                self.engine
                    .add_to_history([host as u64, super::event::history_hash(&input)], &[]);
                if let Input::Shred { bytes, .. } | Input::RepairResponse { bytes, .. } = &input
                    && self.hosts[host].is_up()
                {
                    let parsed = self.known_shreds.prehash(bytes).into_iter().collect();
                    self.hosts[host].notify(self.engine.now(), Notice::ParsedShreds(parsed));
                }
                self.input(host, input);
            }
            Event::TowerSaved { id, bytes } => {
                self.hosts[host].tower = Some(bytes);
                self.input(host, Input::Durable { id });
            }
            Event::LinkReady { to } => self.send_backlog(Path {
                from: host,
                to,
                flow: Flow::Turbine,
            }),
        }
    }

    fn carry_out(&mut self, host: usize, effects: Effects<Effect>) {
        let now = self.engine.now();
        if let Some(slot) = self.hosts[host].faults.record_byzantine_slot()
            && self.hosts[host].faults.makes_invalid_blocks()
        {
            self.checkers.tower.invalid_slots.insert(slot);
        }
        if !effects.is_empty()
            && let Some(tower) = self.hosts[host].node.as_ref().and_then(|node| node.tower_bft())
        {
            self.coverage.see(host, tower);
        }

        for effect in effects {
            self.hosts[host].publish(&effect);
            if let Some(clients) = &mut self.checkers.clients {
                clients.check_effect(host, &effect);
            }
            if let Some(writer) = &mut self.journal_writer {
                writer.record_effect(now, host, &effect);
                if matches!(effect, Effect::Publish(_)) {
                    writer.record_network(now, &self.hosts, &self.faults.table, &self.engine.cuts);
                }
            }

            match effect {
                Effect::SendUdp { socket, to, bytes } => self.send_udp(host, socket, to, bytes),
                Effect::SendShred {
                    addresses,
                    shred,
                    priority,
                    ..
                } => self.route_shred(host, addresses, shred, priority),
                Effect::SendTransactions {
                    to,
                    address,
                    transactions,
                } => {
                    if let Some(to) = self.find_host(&to, address) {
                        self.send_transactions(host, to, transactions);
                    }
                }
                Effect::SendBundleMessage { to, address, bytes } => {
                    if let Some(to) = self.find_host(&to, address) {
                        self.send_bundle_message(host, to, bytes);
                    }
                }
                Effect::SendVote { to, address, bytes } => {
                    self.send_votor_message(host, self.find_host(&to, address), bytes)
                }
                // A simulation has no readers outside its cluster.
                Effect::MirrorShred { .. } | Effect::Deshredded(_) => {}
                Effect::Sync(effect) => self.sync(host, effect),
                Effect::Run(job) => self.run_job(host, job),
                Effect::Poh(input) => self.run_recorder(host, input),
                // A node that dies in a write never gets to its remaining effects.
                Effect::Write { .. } | Effect::WriteTransactions(_) | Effect::SaveTower { .. } => {
                    if self.faults.table.has(host, Fault::FullDisk) {
                        self.hosts[host].process.failure = Some("storage: a write failed (no storage space)".into());
                        return self.kill(host);
                    }
                    match self.hosts[host].write(now, effect, self.engine.streams.host(host)) {
                        WriteOutcome::Buffered => {}
                        WriteOutcome::Flushing(delay, event) => self.engine.push(delay, host, *event),
                        WriteOutcome::PowerCut => return self.kill(host),
                    }
                }
                Effect::Publish(view) => {
                    self.resolve_entrypoints(host, &view.peers);
                    self.hosts[host].disk.meet(&view.peers);
                    self.hosts[host].observed.view = Some(view);
                }
                Effect::Event(event) => {
                    tracing::info_span!("node", host, ms = now.mono_us / 1_000).in_scope(|| event.log());
                    self.hosts[host].observe(&event);
                    self.checkers.check_event(host, &self.hosts, &event);
                }
                Effect::Stop { why } => {
                    self.hosts[host].node = None;
                    self.hosts[host].process.machine_clock = None;
                    self.checkers.tower.died(host);
                    self.hosts[host].process.failure = Some(why);
                }
            }
        }
    }
}

impl World {
    fn run_recorder(&mut self, host: usize, input: sundog_poh::RecorderInput) {
        for response in self.hosts[host].run_recorder(self.engine.now(), input) {
            self.deliver(host, Duration::ZERO, response);
        }
        if let Some(recorder) = &self.hosts[host].recorder {
            self.engine.delivery(host, "a recorder input").check(recorder);
        }
    }

    fn run_job(&mut self, host: usize, job: Job) {
        let done = workers::run(job, &mut self.work);
        if let Done::Shredded { sets, .. } = &done {
            sets.iter().for_each(|set| self.known_shreds.insert(set));
        }

        let base = workers::draw_duration(&done, &self.config, self.engine.streams.host(host));
        let cpu = &mut self.hosts[host].cpu;
        let time = cpu.time(&done, base);
        let duration = cpu.with_overload(self.engine.now(), time);
        self.deliver(host, duration, Input::Done(done));
    }

    fn route_shred(&mut self, host: usize, route: Route, shred: Bytes, priority: Priority) {
        let Some((to, _)) = route.tvu_quic.and_then(|address| self.resolve(address)) else {
            return;
        };

        // The forged shreds of a flood would look like an equivocation by their slot's leader.
        if !self.hosts[host].faults.is_flooding() {
            self.wire.record_shred(self.engine.now(), host, &shred);
        }
        self.send_shred(host, to, shred, priority);
    }

    fn send_shred(&mut self, host: usize, to: usize, bytes: Bytes, priority: Priority) {
        let (path, now) = (
            Path {
                from: host,
                to,
                flow: Flow::Turbine,
            },
            self.engine.now(),
        );
        let had_backlog = self.backlogs.has(path);
        if !had_backlog && self.faults.queue(path, now) <= backlogs::QUEUE {
            return self.transmit_shred(path, bytes);
        }

        self.backlogs.push(path, now, bytes, priority);
        if !had_backlog {
            self.send_backlog(path);
        }
    }

    /// Sends waiting shreds until their link is full again.
    fn send_backlog(&mut self, path: Path) {
        let now = self.engine.now();
        while self.faults.queue(path, now) <= backlogs::QUEUE {
            let Some(shred) = self.backlogs.pop(path, now) else {
                return;
            };
            self.transmit_shred(path, shred);
        }

        let wait = self.faults.queue(path, now) - backlogs::QUEUE;
        self.engine.push(wait, path.from, Event::LinkReady { to: path.to });
    }

    fn transmit_shred(&mut self, path: Path, bytes: Bytes) {
        let from = Sender::Peer(self.hosts[path.from].identity.pubkey());
        self.send(path, bytes, |bytes| Input::Shred { from, bytes });
    }

    fn send_udp(&mut self, host: usize, socket: Socket, to: SocketAddr, bytes: Bytes) {
        let source_port = match socket {
            Socket::Gossip => {
                self.wire.record_gossip(&bytes);
                Port::Gossip
            }
            Socket::TpuVote => {
                if let Some(vote) = self.hosts[host].observe_vote(&bytes) {
                    self.checkers.tower.hear(|checker| checker.vote(host, vote));
                }
                Port::TpuVote
            }
            Socket::Repair => Port::Repair,
            Socket::ServeRepair => Port::ServeRepair,
        };
        let from = self.locations.address(host, source_port);

        // The destination port decides how the receiver interprets the bytes.
        let Some((to, port)) = self.resolve(to) else { return };
        let path = |flow| Path { from: host, to, flow };
        let vote = |bytes| Input::Transactions {
            source: Source::Vote,
            packets: vec![bytes],
        };
        match port {
            Port::Gossip => self.send(path(Flow::Gossip), bytes, |bytes| Input::Gossip { from, bytes }),
            Port::Repair => self.send(path(Flow::Repair), bytes, |bytes| Input::RepairResponse { from, bytes }),
            Port::ServeRepair => self.send(path(Flow::Repair), bytes, |bytes| Input::RepairRequest { from, bytes }),
            Port::TpuVote => self.send(path(Flow::Votes), bytes, vote),
            Port::TvuQuic | Port::TpuQuic => {}
        }
    }

    /// Sends an Alpenglow vote or certificate.
    fn send_votor_message(&mut self, host: usize, to: Option<usize>, bytes: Bytes) {
        self.checkers.check_votor_message(host, &bytes);

        let Some(to) = to else { return };
        let from = self.hosts[host].identity.pubkey();
        self.send(
            Path {
                from: host,
                to,
                flow: Flow::Votes,
            },
            bytes,
            |bytes| Input::Vote { from, bytes },
        );
    }

    /// Sends a datagram. Each copy that arrives becomes an `input` of the receiver.
    fn send(&mut self, path: Path, bytes: Bytes, input: impl Fn(Bytes) -> Input) {
        let now = self.engine.now();
        let stream = self.engine.streams.link(path.from, path.to);
        let delays = self.faults.datagram_delays(path, bytes.len(), now, stream);
        for delay in delays.into_iter().flatten() {
            self.engine
                .send_late(delay, path.from, path.to, Event::Input(input(bytes.clone())));
        }
    }

    fn send_transactions(&mut self, from: usize, to: usize, packets: Vec<Bytes>) {
        let bytes = packets.iter().map(Bytes::len).sum();
        self.send_to_tpu(from, to, bytes, |source| Input::Transactions { source, packets });
    }

    fn send_bundle_message(&mut self, from: usize, to: usize, message: Bytes) {
        self.send_to_tpu(from, to, message.len(), |source| Input::BundleMessages {
            source,
            messages: vec![message],
        });
    }

    /// Sends this many bytes on QUIC streams, which need a connection, and resend what is lost. They become an `input`
    /// of the receiver.
    fn send_to_tpu(&mut self, from: usize, to: usize, bytes: usize, input: impl FnOnce(Source) -> Input) {
        let flow = Flow::Transactions;
        if !self.can_connect(from, to, flow) {
            return;
        }

        let path = Path { from, to, flow };
        let now = self.engine.now();
        if let Some(extra) = self.faults.delay(path, bytes, now, self.engine.streams.link(from, to)) {
            let one_way = extra + self.engine.delay(from, to);
            let delay = one_way + self.resend_time(path, 2 * one_way);
            let source = Source::Forwarded(self.hosts[from].identity.pubkey());
            self.deliver(to, delay, input(source));
        }
    }

    /// Draws how long the faults of a path make a stream wait for its lost packets. QUIC notices a loss after 9/8 of a
    /// round trip.
    fn resend_time(&mut self, path: Path, round_trip: Duration) -> Duration {
        let loss = self.faults.of(path).map_or(0.0, |faults| faults.loss_percent / 100.0);
        let mut time = Duration::ZERO;
        // `can_connect` has ruled out a path that loses everything.
        while loss > 0.0 && self.engine.streams.link(path.from, path.to).gen_bool(loss) {
            time += round_trip * 9 / 8;
        }
        time
    }

    /// Carries out an effect of bulk sync.
    fn sync(&mut self, host: usize, effect: sundog_turbine::sync::Effect) {
        use sundog_turbine::sync::{Effect, Input::DialFailed, Input::Opened};

        match effect {
            Effect::Dial { peer, address } => {
                let listens = |to: usize| self.hosts[to].is_up() && self.hosts[to].identity.pubkey() == peer;
                let accepts = |to: usize| listens(to) && self.can_connect(host, to, Flow::Sync);
                let Some((to, _)) = self.resolve(address).filter(|(to, _)| accepts(*to)) else {
                    let delay = self.engine.network.delay(self.engine.streams.host(host));
                    return self.deliver(host, delay, Input::Sync(DialFailed { peer, address }));
                };

                let delay = self.engine.delay(host, to);
                let due = self.engine.now().after(delay);
                let [client_end, server_end] = self.sync_links.open(host, to, due);
                self.deliver(
                    host,
                    delay,
                    Input::Sync(Opened {
                        link: client_end,
                        peer,
                        address,
                        dialed: true,
                    }),
                );

                let peer = self.hosts[host].identity.pubkey();
                let address = self.locations.address(host, Port::ServeRepair);
                self.deliver(
                    to,
                    delay,
                    Input::Sync(Opened {
                        link: server_end,
                        peer,
                        address,
                        dialed: false,
                    }),
                );
            }
            Effect::Send { link, frame } => {
                let fault = self.hosts[host].faults.sync_fault;
                let Some(frame) = fault.map_or(Some(frame.clone()), |fault| fault.tamper(frame)) else {
                    return;
                };
                self.sync_links.send(link, frame, &mut self.engine);
            }
            Effect::Close { link } => self.sync_links.close(link, &mut self.engine),
            _ => {}
        }
    }

    /// Whether two hosts can hold a connection of this protocol, which takes both directions.
    pub(super) fn can_connect(&self, one: usize, other: usize, flow: Flow) -> bool {
        self.engine.cuts.connects(one, other)
            && !self.faults.breaks_connections(Path {
                from: one,
                to: other,
                flow,
            })
            && !self.faults.breaks_connections(Path {
                from: other,
                to: one,
                flow,
            })
    }

    /// The host and socket behind an address, if this world has that host.
    fn resolve(&self, address: SocketAddr) -> Option<(usize, Port)> {
        let (location, port) = Port::resolve(address)?;
        Some((self.locations.host_at(location, self.hosts.len())?, port))
    }

    /// The host at an address, if it has the identity that a QUIC handshake expects.
    fn find_host(&self, identity: &Pubkey, address: SocketAddr) -> Option<usize> {
        self.resolve(address)
            .map(|(host, _)| host)
            .filter(|host| self.hosts[*host].identity.pubkey() == *identity)
    }

    /// Gives a node the current addresses of its entrypoints, if they have names.
    fn resolve_entrypoints(&mut self, host: usize, peers: &[Peer]) {
        if !self.dns.is_in_use() {
            return;
        }

        let now = self.engine.now();
        let listens = |host: usize| {
            self.hosts[host]
                .is_up()
                .then(|| self.locations.address(host, Port::Gossip))
        };
        let listening = Vec::from_iter((0..self.hosts.len()).map(listens));
        let client = Client {
            host,
            now: self.hosts[host].faults.clock.read(now),
            peers,
        };
        if let Some(addresses) = self.dns.poll(client, now, &listening) {
            self.hosts[host].notify(now, Notice::Entrypoints(addresses));
        }
    }
}
