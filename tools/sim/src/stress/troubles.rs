//! Begins and ends the episodes of a plan, and stalls the hosts that they starve.

use super::{
    client::Client,
    plan::{Plan, Trouble},
};
use crate::World;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeMap, time::Duration};
use sundog_faults::{Act, Verb};
use sundog_types::Now;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Begin,
    /// The starved hosts get the CPU for a while.
    Run,
    End,
}

pub(super) struct Troubles<'a> {
    plan: &'a Plan,
    origin: Now,
    /// The next change of each episode that is not over, by its time and the episode's index.
    agenda: BTreeMap<(Now, usize), Change>,
    rng: ChaCha8Rng,
}

impl<'a> Troubles<'a> {
    pub(super) fn new(plan: &'a Plan, world: &World) -> Self {
        let origin = world.engine.now();
        let mut agenda = BTreeMap::new();
        for (index, episode) in plan.episodes.iter().enumerate() {
            agenda.insert((origin.after(world.config.slot * episode.start), index), Change::Begin);
        }
        Self { plan, origin, agenda, rng: ChaCha8Rng::seed_from_u64(!plan.seed) }
    }

    /// When the next change is due. `None` once all episodes are over.
    pub(super) fn next_change(&self) -> Option<Now> {
        self.agenda.first_key_value().map(|((due, _), _)| *due)
    }

    pub(super) fn apply_due(&mut self, world: &mut World, client: &mut Client) {
        let now = world.engine.now();
        while let Some(next) = self.agenda.first_entry().filter(|next| now.reached(next.key().0)) {
            let ((_, index), change) = next.remove_entry();
            let episode = &self.plan.episodes[index];
            if change == Change::Begin {
                begin(&episode.trouble, world, client)
            } else {
                end(&episode.trouble, world)
            }

            let over = self.origin.after(world.config.slot * (episode.start + episode.length));
            let mut after = |average_ms: u64| now.after(Duration::from_millis(self.rng.gen_range(1..=2 * average_ms)));
            let (due, following) = match (&episode.trouble, change) {
                (_, Change::End) => continue,
                (Trouble::Starve { stall_ms, .. }, Change::Begin) => (after(*stall_ms), Change::Run),
                (Trouble::Starve { run_ms, .. }, Change::Run) => (after(*run_ms), Change::Begin),
                _ => (over, Change::End),
            };
            self.agenda.insert((due.min(over), index), if due < over { following } else { Change::End });
        }
    }
}

fn begin(trouble: &Trouble, world: &mut World, client: &mut Client) {
    match trouble {
        Trouble::Burst { host, count, call } => (0..*count).for_each(|_| client.send_call(world, *host, *call)),
        Trouble::Bundle { host, call } => client.send_bundle(world, *host, *call),
        Trouble::Slow { hosts, factor } => hosts.iter().for_each(|host| world.slow_down(*host, *factor)),
        Trouble::Starve { hosts, .. } => hosts.iter().for_each(|host| world.stall(*host)),
        Trouble::Partition { hosts } => world.part(&[hosts]),
        Trouble::Absence { host } => {
            world.kill(*host);
            client.disconnect(*host);
        }
    }
}

fn end(trouble: &Trouble, world: &mut World) {
    match trouble {
        Trouble::Burst { .. } | Trouble::Bundle { .. } => {}
        Trouble::Slow { hosts, .. } => hosts.iter().for_each(|host| world.slow_down(*host, 1)),
        Trouble::Starve { hosts, .. } => hosts.iter().for_each(|host| world.resume(*host)),
        Trouble::Partition { .. } => world.heal(),
        Trouble::Absence { host } => world.undo(&Verb::Act(*host, Act::Kill)),
    }
}
