//! Begins and ends the episodes of a plan, and stalls the hosts that they starve.

use super::{
    byzantine::{self, DoubleVoter},
    client::Client,
    delegation,
    disruption::Disruption,
    gates,
    plan::Plan,
    rotation::Rotation,
};
use crate::World;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_faults::{Act, Fault, FaultCommand, Flow, LinkFaults, LinkOrder};
use sundog_types::Now;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Begin,
    /// The starved hosts get the CPU for a while.
    Run,
    End,
}

pub(super) struct EpisodeRunner<'a> {
    plan: &'a Plan,
    origin: Now,
    /// The next change of each episode that is not over, by its time and the episode's index.
    agenda: BTreeMap<(Now, usize), Change>,
    /// The episodes that have begun, and are not over.
    active: BTreeSet<usize>,
    double_voter: Option<DoubleVoter>,
    /// It outlasts its episode, because the update may be confirmed late.
    pub(super) rotation: Option<Rotation>,
    /// The hosts that will be offered a state from another fork.
    pub(super) deceived: BTreeSet<usize>,
    /// Whether a slowdown began after a leader had run a call at full speed, and before its followers had.
    pub(super) has_slowed_under_load: bool,
    /// The first location that no host has had.
    free_location: usize,
    rng: ChaCha8Rng,
}

impl<'a> EpisodeRunner<'a> {
    pub(super) fn new(plan: &'a Plan, world: &World) -> Self {
        let origin = world.engine.now();
        let mut agenda = BTreeMap::new();
        for (index, episode) in plan.episodes.iter().enumerate() {
            agenda.insert((origin.after(plan.slot_time() * episode.start), index), Change::Begin);
        }
        Self {
            plan,
            origin,
            agenda,
            active: BTreeSet::new(),
            double_voter: None,
            rotation: None,
            deceived: BTreeSet::new(),
            has_slowed_under_load: false,
            free_location: world.hosts.len(),
            rng: ChaCha8Rng::seed_from_u64(!plan.seed),
        }
    }

    /// When the next change is due. `None` once all episodes are over.
    pub(super) fn next_change(&self) -> Option<Now> {
        self.agenda.first_key_value().map(|((due, _), _)| *due)
    }

    pub(super) fn has_dawdler(&self) -> bool {
        self.active
            .iter()
            .any(|index| matches!(self.plan.episodes[*index].trouble, Disruption::Dawdle { .. }))
    }

    /// Whether a fault can keep a transaction that this host has accepted from landing. Work is no excuse, and neither is
    /// what happens to less than a third of the stake elsewhere.
    pub(super) fn obstruct(&self, host: usize) -> bool {
        let mut faulty = BTreeSet::new();
        for disruption in self.active.iter().map(|index| &self.plan.episodes[*index].trouble) {
            if disruption.harms_network() {
                return true;
            }
            if !disruption.is_work() {
                faulty.extend(disruption.hosts());
            }
        }
        let stakes = &self.plan.stakes;
        let faulty_stake: u64 = faulty.iter().map(|host: &usize| stakes[*host]).sum();
        faulty.contains(&host) || self.plan.has_all_faults() && 3 * faulty_stake >= stakes.iter().sum()
    }

    pub(super) fn apply_due(&mut self, world: &mut World, client: &mut Client) {
        let now = world.engine.now();
        while let Some(next) = self.agenda.first_entry().filter(|next| now.reached(next.key().0)) {
            let ((_, index), change) = next.remove_entry();
            let episode = &self.plan.episodes[index];
            let over = self
                .origin
                .after(self.plan.slot_time() * (episode.start + episode.length));
            if change == Change::Begin {
                self.active.insert(index);
                self.begin(&episode.trouble, over, world, client);
            } else {
                self.end(&episode.trouble, world, client);
            }
            if change == Change::End && !matches!(episode.trouble, Disruption::Departure { .. }) {
                self.active.remove(&index);
                self.restore_overlapping(world);
            }

            let mut after = |average_ms: u64| now.after(Duration::from_millis(self.rng.gen_range(1..=2 * average_ms)));
            let (due, following) = match (&episode.trouble, change) {
                (_, Change::End) => continue,
                (Disruption::Starve { stall_ms, .. }, Change::Begin) => (after(*stall_ms), Change::Run),
                (Disruption::Starve { run_ms, .. }, Change::Run) => (after(*run_ms), Change::Begin),
                _ => (over, Change::End),
            };
            self.agenda
                .insert((due.min(over), index), if due < over { following } else { Change::End });
        }

        if let Some(voter) = &mut self.double_voter {
            voter.vote(world);
        }
        for index in &self.active {
            if let Disruption::LateStart { host } = self.plan.episodes[*index].trouble {
                byzantine::skip_first_slots(world, host);
            }
        }
    }

    /// The end of one episode may have restarted a host, or restored its speed, while another still applies to it.
    fn restore_overlapping(&self, world: &mut World) {
        for index in &self.active {
            match self.plan.episodes[*index].trouble {
                Disruption::Slow { ref hosts, factor } => hosts.iter().for_each(|host| world.slow_down(*host, factor)),
                Disruption::Absence { host } | Disruption::Departure { host } if world.hosts[host].is_up() => {
                    world.kill(host)
                }
                _ => {}
            }
        }
    }

    fn begin(&mut self, disruption: &Disruption, over: Now, world: &mut World, client: &mut Client) {
        if let Some(command) = command(disruption, world.hosts.len()) {
            world.act(&command).expect("a plan's commands fit its cluster");
        }
        match *disruption {
            Disruption::Burst { host, count, call } => (0..count).for_each(|_| client.send_call(world, host, call)),
            Disruption::Bundle { host, call } => client.send_bundle(world, host, call),
            Disruption::Slow { ref hosts, factor } => {
                self.has_slowed_under_load |= client.has_unconfirmed_call(world);
                hosts.iter().for_each(|host| world.slow_down(*host, factor));
            }
            Disruption::Starve { ref hosts, .. } => hosts.iter().for_each(|host| world.stall(*host)),
            Disruption::Absence { host } | Disruption::Move { host } => {
                world.kill(host);
                client.disconnect(host);
            }
            Disruption::Departure { host } => {
                world.kill(host);
                client.disconnect(host);
                world.checkers.distrust(host);
            }
            Disruption::Dawdle { host, batch_ms } => world.hosts[host].cpu.dawdling = Duration::from_millis(batch_ms),
            Disruption::DoubleVotes { host } => self.double_voter = Some(DoubleVoter::new(world, host)),
            Disruption::Twin { host, twin, .. } => byzantine::start_twin(world, host, twin),
            Disruption::Join { host } => world.undo(&FaultCommand::Act(host, Act::Kill)),
            Disruption::Rotation { host, temporary } => {
                self.rotation = Some(Rotation::begin(world, host, temporary, self.plan.healthy_host()));
            }
            Disruption::Overload { host } => world.hosts[host].cpu.overloaded_until = over,
            Disruption::ForeignState { host } => drop(self.deceived.insert(host)),
            Disruption::Delegation { host, sol } => {
                client.send_instructions(world, self.plan.healthy_host(), &delegation::delegate(world, host, sol));
            }
            Disruption::Gate { ref name } => gates::request(world, self.plan.healthy_host(), name),
            Disruption::Partition { .. } | Disruption::Loss { .. } | Disruption::Cut { .. } => {}
            Disruption::Fault { .. }
            | Disruption::LateStart { .. }
            | Disruption::PowerCut { .. }
            | Disruption::Pause { .. } => {}
        }
    }

    fn end(&mut self, disruption: &Disruption, world: &mut World, client: &mut Client) {
        // A node may have exited since the client last looked.
        for host in disruption.hosts().iter().filter(|host| !world.hosts[**host].is_up()) {
            client.disconnect(*host);
        }
        if let Some(command) = command(disruption, world.hosts.len()) {
            world.undo(&command);
        }

        match *disruption {
            Disruption::Slow { ref hosts, .. } => hosts.iter().for_each(|host| world.slow_down(*host, 1)),
            Disruption::Starve { ref hosts, .. } => hosts.iter().for_each(|host| world.resume(*host)),
            Disruption::Absence { host } => world.undo(&FaultCommand::Act(host, Act::Kill)),
            Disruption::Move { host } => {
                world.kill(host);
                client.disconnect(host);
                world.relocate(host, self.free_location);
                self.free_location += 1;
                world.undo(&FaultCommand::Act(host, Act::Kill));
            }
            Disruption::Dawdle { host, .. } => world.hosts[host].cpu.dawdling = Duration::ZERO,
            Disruption::DoubleVotes { host } => {
                self.double_voter = None;
                client.disconnect(host);
                byzantine::restart(world, host);
            }
            Disruption::Twin { host, twin, .. } => {
                world.kill(twin);
                client.disconnect(host);
                byzantine::restart(world, host);
            }
            Disruption::Delegation { host, .. } => {
                if let Some(instructions) = delegation::deactivate(world, host) {
                    client.send_instructions(world, self.plan.healthy_host(), &instructions);
                }
            }
            _ => {}
        }
    }
}

/// The command of `sundog localnet` that is part of a disruption, if one is.
fn command(disruption: &Disruption, hosts: usize) -> Option<FaultCommand> {
    let partition = |side: Vec<usize>| {
        let others = (0..hosts).filter(|host| !side.contains(host)).collect();
        FaultCommand::Partition(vec![side, others])
    };
    Some(match *disruption {
        Disruption::Partition { ref hosts } => partition(hosts.clone()),
        // A node that starts leads only once it has seen most of the stake, so the twin gets the larger side.
        Disruption::Twin { host, ref side, .. } => partition([side, &[host][..]].concat()),
        Disruption::Loss { percent, jitter_ms } => {
            let link_faults = LinkFaults {
                loss_percent: percent.into(),
                jitter_ms,
                ..LinkFaults::default()
            };
            FaultCommand::Link(LinkOrder::one_way(None, None, link_faults))
        }
        Disruption::Cut { from, to } => FaultCommand::Link(LinkOrder::one_way(
            Some(from),
            Some(to),
            LinkFaults {
                block: true,
                ..LinkFaults::default()
            },
        )),
        // Simulated workers have no queue, so gossip would never wait for them.
        Disruption::Overload { host } => {
            let blocked = LinkOrder::one_way(
                None,
                Some(host),
                LinkFaults {
                    block: true,
                    ..LinkFaults::default()
                },
            );
            FaultCommand::Link(LinkOrder {
                protocols: vec![Flow::Gossip],
                ..blocked
            })
        }
        Disruption::Fault { host, ref fault } => fault.clone().of(host),
        Disruption::LateStart { host } => Fault::Skip.of(host),
        Disruption::PowerCut { host, writes } => FaultCommand::Act(host, Act::PowerCut { writes }),
        Disruption::Pause { host } => FaultCommand::Act(host, Act::Pause),
        _ => return None,
    })
}
