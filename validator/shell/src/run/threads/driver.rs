//! The node's thread: takes inputs from the lanes and carries out effects, and decides nothing itself.

use crate::{
    recording::Writer,
    run::{
        api::feed::Feed,
        process::shell::Shell,
        telemetry::notes::Scribe,
        threads::{
            lanes::Ends,
            round::{Driven, Round},
            storage_thread::Order,
            workers::Workers,
        },
    },
};
use flume::Sender;
use std::{sync::Arc, time::Duration};
use sundog_faults::Fault;
use sundog_net::{quic::Dialer, sync::SyncNet, udp::Outgoing};
use sundog_node::{Effect, Job, Node};
use sundog_poh::RecorderInput;
use sundog_turbine::sync;

/// The longest sleep of the node's thread.
const SLEEP_MAX: Duration = Duration::from_secs(1);
/// Checks of one round go to the pool in batches of this size, about a millisecond of work each. So no thread is woken
/// for a single check, signatures are verified side by side, and several threads share a large round.
pub const CHECKS_AT_ONCE: usize = 16;

/// Everything that carries out a node's effects.
pub struct World {
    /// What the rest of the process shares with the node.
    pub shell: Shell,
    pub workers: Workers,
    /// The Proof of History thread.
    pub recorder: Sender<RecorderInput>,
    pub storage: Sender<Order>,
    pub udp: Outgoing<Shell>,
    /// Sends shreds over QUIC.
    pub turbine: Arc<Dialer>,
    /// Sends transactions over QUIC.
    pub tpu: Arc<Dialer>,
    pub sync: Arc<SyncNet>,
    /// Tells subscribers and the log.
    pub feed: Feed,
    /// Takes the reason why the node must end.
    pub stop: tokio::sync::mpsc::Sender<String>,
}

/// Runs a node until nobody can send it input any more, or its feed is closed.
pub fn run(node: Node, recording: Writer, ends: &Ends, world: &World, effects: Vec<Effect>) {
    run_with(node, recording, ends, (world, None), effects);
}

/// Like [`run`], with the connections that carry Alpenglow's votes.
pub(crate) fn run_with(
    node: Node,
    mut recording: Writer,
    ends: &Ends,
    outside: (&World, Option<&Arc<Dialer>>),
    mut effects: Vec<Effect>,
) {
    let (world, votes) = outside;
    // Checks that cannot wait, and those that can. They are kept apart because a batch is as urgent as its most urgent
    // job.
    let mut checks: [Vec<Job>; 2] = Default::default();
    let mut scribe = Scribe::new(&node.identity(), Arc::clone(&world.shell.notes));
    let (mut driven, mut round) = (Driven::new(node), Round { now: world.shell.clock.now(), ..Round::default() });
    loop {
        for effect in effects.drain(..) {
            scribe.see(round.now.unix_ms, &effect);
            match effect {
                Effect::Run(job) if job.is_check() => checks[usize::from(job.can_wait())].push(recording.number(job)),
                Effect::Run(job) => world.carry_out(Effect::Run(recording.number(job))),
                Effect::SendVote { to, address, bytes } if let Some(votes) = votes => {
                    votes.send(address, Some(to), bytes)
                }
                effect => world.carry_out(effect),
            }
        }
        for checks in &mut checks {
            while !checks.is_empty() {
                let some = checks.drain(..checks.len().min(CHECKS_AT_ONCE)).collect();
                world.workers.run(some);
            }
        }
        let (now, Driven { node, saboteur }) = (world.shell.clock.now(), &driven);
        ends.set_client_interval(node.client_interval());
        let wait = saboteur.poll_timeout(node).map_or(SLEEP_MAX, |due| due.since(now)).min(SLEEP_MAX);
        if !ends.take(wait, &mut round.inputs) || world.feed.closed() {
            node.shut_down(&mut effects);
            effects.drain(..).for_each(|effect| world.carry_out(effect));
            return;
        }
        round.now = world.shell.clock.now();
        round.conduct = world.shell.faults.conduct().filter(|new| **new != *saboteur.conduct()).as_deref().cloned();
        recording.step(&mut driven, &mut round, &mut effects);
    }
}

impl World {
    fn carry_out(&self, effect: Effect) {
        match effect {
            Effect::SendUdp { socket, to, bytes } => self.udp.send(socket, to, &bytes),
            Effect::SendShred { to, addresses, shred } => self.udp.send_shred(&self.turbine, to, addresses, shred),
            Effect::SendTransactions { to, address, transactions } => {
                self.tpu.send_all(address, Some(to), transactions)
            }
            Effect::SendVote { .. } => unreachable!("an Alpenglow chain is run with a port for its votes"),
            Effect::Sync(order) => self.carry_out_sync(order),
            Effect::Run(job) => self.workers.run(vec![job]),
            Effect::Poh(input) => {
                let _ = self.recorder.send(input);
            }
            Effect::Write { batch, durable } => {
                let _ = self.storage.send(Order::Ledger { batch, durable });
            }
            Effect::WriteTransactions(block) => {
                let _ = self.storage.send(Order::Transactions { block, ticket: self.shell.queued.ticket() });
            }
            Effect::SaveTower { id, bytes } => {
                let _ = self.storage.send(Order::Tower { id, bytes });
            }
            Effect::Publish(view) => {
                self.turbine.keep_warm(&view.peers, &self.feed.identity);
                self.tpu.keep_warm(&view.peers, &self.feed.identity);
                // In this order: subscribers read the view when they hear that it moved.
                self.shell.view.store(Some(view));
                if self.shell.faults.conduct().is_some_and(|conduct| conduct.has(&Fault::HangUp)) {
                    self.feed.hang_up();
                }
                self.feed.moved();
            }
            Effect::Event(event) => self.feed.event(event),
            Effect::Stop { why } => {
                let _ = self.stop.try_send(why);
            }
        }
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
