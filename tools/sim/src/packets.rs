//! The packets of whole nodes, and what faulty links do to them.

use super::{Port, World, event::Event};
use bytes::Bytes;
use rand::Rng as _;
use solana_signer::Signer as _;
use std::{net::SocketAddr, time::Duration};
use sundog_faults::{Flow, Treatment};
use sundog_gulfstream::Source;
use sundog_node::{Input, Socket};
use sundog_turbine::Sender;
use sundog_types::Pubkey;

/// How many times a flooding node sends each shred.
const FLOOD: usize = 10;
/// A packet that would wait longer than this for a slow line is lost, as on a localnet.
const QUEUE_MAX: Duration = Duration::from_secs(1);

/// One protocol on one direction of a link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Path {
    from: usize,
    to: usize,
    flow: Flow,
}

impl World {
    /// Sends a shred to every other node many times, both as it is and with forged signatures.
    pub(super) fn flood(&mut self, host: usize, shred: &Bytes) {
        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            for _ in 0..FLOOD {
                self.send_shred(host, to, shred.clone());
                let mut forged = shred.to_vec();
                forged[..8].copy_from_slice(&self.rng.r#gen::<u64>().to_le_bytes());
                self.send_shred(host, to, forged.into());
            }
        }
    }

    pub(super) fn send_shred(&mut self, host: usize, to: usize, bytes: Bytes) {
        let from = Sender::Peer(self.hosts[host].identity.pubkey());
        self.send(Path { from: host, to, flow: Flow::Turbine }, bytes, |bytes| Input::Shred { from, bytes });
    }

    pub(super) fn send_udp(&mut self, host: usize, socket: Socket, to: SocketAddr, bytes: Bytes) {
        let from = match socket {
            Socket::Gossip => {
                self.wire.note_gossip(&bytes);
                Port::Gossip
            }
            Socket::TpuVote => {
                self.report_vote(host, &bytes);
                Port::TpuVote
            }
            Socket::Repair => Port::Repair,
            Socket::ServeRepair => Port::ServeRepair,
        };
        let Some((to, port)) = Port::resolve(to).filter(|(to, _)| *to < self.hosts.len()) else { return };
        let from = from.address(host);
        let path = |flow| Path { from: host, to, flow };
        match port {
            Port::Gossip => self.send(path(Flow::Gossip), bytes, |bytes| Input::Gossip { from, bytes }),
            Port::Repair => self.send(path(Flow::Repair), bytes, |bytes| Input::RepairResponse { from, bytes }),
            Port::ServeRepair => self.send(path(Flow::Repair), bytes, |bytes| Input::RepairRequest { from, bytes }),
            Port::TpuVote => self.send(path(Flow::Votes), bytes, |bytes| Input::Transactions {
                source: Source::Vote,
                packets: vec![bytes],
            }),
            Port::TvuQuic | Port::TpuQuic => {}
        }
    }

    /// Transactions travel on streams, which send again what is lost.
    pub(super) fn send_transactions(&mut self, from: usize, to: &Pubkey, packets: Vec<Bytes>) {
        let (flow, to) = (Flow::Transactions, self.hosts.iter().position(|host| host.identity.pubkey() == *to));
        let Some(to) = to.filter(|to| self.connects(from, *to, flow)) else { return };
        let (path, bytes) = (Path { from, to, flow }, packets.iter().map(Bytes::len).sum());
        let late = self
            .faults
            .treatment(from, to, flow)
            .map_or(Some(Duration::ZERO), |treatment| self.lateness(path, treatment, bytes));
        let Some(delay) = late.map(|late| late + self.engine.delay()) else { return };
        let source = Source::Forwarded(self.hosts[from].identity.pubkey());
        self.deliver(to, delay, Input::Transactions { source, packets });
    }

    /// Whether two machines can keep a connection of this protocol.
    pub(super) fn connects(&self, one: usize, other: usize, flow: Flow) -> bool {
        let stops = |treatment: Treatment| treatment.block || flow != Flow::Sync && treatment.loss_percent >= 100.0;
        let mut treatments =
            self.faults.treatment(one, other, flow).into_iter().chain(self.faults.treatment(other, one, flow));
        self.engine.cuts.connects(one, other) && !treatments.any(stops)
    }

    pub(super) fn send_vote(&mut self, host: usize, to: &Pubkey, bytes: Bytes) {
        self.report_message(host, &bytes);
        let from = self.hosts[host].identity.pubkey();
        if let Some(to) = self.hosts.iter().position(|host| host.identity.pubkey() == *to) {
            self.send(Path { from: host, to, flow: Flow::Votes }, bytes, |bytes| Input::Vote { from, bytes });
        }
    }

    fn send(&mut self, path: Path, bytes: Bytes, input: impl Fn(Bytes) -> Input) {
        let Some(treatment) = self.faults.treatment(path.from, path.to, path.flow) else {
            self.engine.send(path.from, path.to, Event::Input(input(bytes)));
            return;
        };
        if treatment.block || self.rng.gen_bool(treatment.loss_percent / 100.0) {
            return;
        }
        for _ in 0..=u8::from(self.rng.gen_bool(treatment.duplicate_percent / 100.0)) {
            if let Some(late) = self.lateness(path, treatment, bytes.len()) {
                self.engine.send_late(late, path.from, path.to, Event::Input(input(bytes.clone())));
            }
        }
    }

    /// How much later a faulty link delivers so many bytes. `None` if its line has no room for them.
    fn lateness(&mut self, path: Path, treatment: Treatment, bytes: usize) -> Option<Duration> {
        let late = Duration::from_millis((treatment.delay_ms + self.rng.gen_range(0..=treatment.jitter_ms)).into());
        let Some(kbit) = treatment.rate_kbit else { return Some(late) };
        let (now, free) = (self.engine.now(), self.lines.entry(path).or_default());
        let wait = Some(free.since(now)).filter(|wait| *wait <= QUEUE_MAX)?;
        *free = now.after(wait + Duration::from_millis(8 * bytes as u64) / kbit);
        Some(late + wait)
    }
}
