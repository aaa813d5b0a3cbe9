//! Whether the cluster recovers in time once all faults have healed.

use super::{
    cause::Cause,
    checker::{Blocker, Violation, find_blocker},
    halt,
    outcome::VotesOutcome,
    world::VotesWorld,
};
use crate::recovery::{LONGEST_SLOTS, LOOKED_SLOTS, Recovery, STALLS_MAX_SLOTS};
use sundog_types::Slot;

impl VotesWorld {
    fn honest(&self) -> impl Iterator<Item = usize> + Clone + '_ {
        (0..self.hosts.len()).filter(|host| self.is_honest(*host))
    }

    fn root_of(&self, host: usize) -> Slot {
        self.chain[self.hosts[host].root].slot
    }

    /// The last slot at which a lockout that keeps honest hosts apart still holds, as of `slot`. `None` if there is no
    /// such lockout.
    fn apart_until(&self, slot: u64) -> Option<u64> {
        let voted = self.honest().filter_map(|host| self.hosts[host].voted);
        let common = self.chain[voted.reduce(|a, b| self.chain.fork_point(a, b)).unwrap_or(0)].slot;
        let towers = self
            .honest()
            .filter_map(|host| self.hosts[host].machine.as_ref())
            .map(|machine| machine.tower());
        let apart = towers
            .flat_map(|tower| tower.lockouts().votes())
            .filter(|vote| vote.slot > common);
        let until = apart
            .map(|vote| vote.last_locked_out().get())
            .filter(|until| *until > slot)
            .max();
        until.map(|until| until.min(slot + LONGEST_SLOTS))
    }

    /// The faults are over at `slot`.
    pub(super) fn end_faults(&mut self, slot: u64) {
        let root = self.honest().map(|host| self.root_of(host)).max().unwrap_or_default();
        let lockout = self.apart_until(slot).map_or(0, |until| until - slot);
        self.recovery = Some((
            slot,
            Recovery {
                root,
                slots: None,
                promised: lockout,
                promised_since: lockout,
            },
        ));
    }

    /// Whether the run is over: every honest host has a new root, the cluster has halted, or the deadline has passed.
    /// After a stall, the time counts from its end.
    pub(super) fn is_over(&mut self, slot: u64) -> bool {
        let Some((healed, mut recovery)) = self.recovery else {
            return false;
        };
        let roots: Vec<Slot> = self.honest().map(|host| self.root_of(host)).collect();
        if roots.iter().min() > Some(&recovery.root) {
            self.outcome.recovered_in = Some(slot - healed);
            self.outcome.late = slot - healed > recovery.allowed();
            return true;
        }
        let passed = slot - healed;
        let asked = passed > recovery.explained() || slot.is_multiple_of(LOOKED_SLOTS.into());
        if !self.plan.is_honest() {
            let stored_parent = |voter: usize, slot| self.hosts[voter].stored_parent(&self.chain, slot);
            self.watch.update(passed, || {
                self.checker
                    .halt(|voter| self.hosts[voter].machine.as_ref(), stored_parent)
            });
        }
        if asked {
            // A host that does not know yet that the faults are over may vote on its own fork once more, which doubles
            // its lockout. Hosts may also part again when they first vote after a long one.
            let until = self
                .apart_until(slot)
                .map(|until| (until - healed).min(recovery.promised + LONGEST_SLOTS));
            let until = until
                .max(self.watch.is_stalled().then_some(passed.min(STALLS_MAX_SLOTS)))
                .unwrap_or_default();
            recovery.promised_since = recovery.promised_since.max(until);
        }
        let (late, stuck) = (passed > recovery.allowed(), passed > recovery.explained());
        if stuck {
            let stuck = halt::stuck(&recovery, Slot::new(healed), roots);
            self.checker.hear(|_| Err(stuck));
        }
        self.recovery = Some((healed, recovery));
        self.outcome.late = late;
        self.outcome.standstill = self.watch.halt().filter(|_| late);
        stuck || self.outcome.halted()
    }

    /// The cause of the run's violation, if it has one.
    pub(super) fn cause(&self) -> Option<Cause> {
        Some(match self.checker.broken.as_ref()? {
            Violation::Stuck { .. } => Cause::Stuck(self.blocker()),
            violation => Cause::of_violation(violation),
        })
    }

    /// What holds the cluster up, if it is stuck.
    fn blocker(&self) -> Blocker {
        let stored_parent = |voter: usize, slot| self.hosts[voter].stored_parent(&self.chain, slot);
        find_blocker(&self.checker, |voter| self.hosts[voter].machine.as_ref(), stored_parent)
    }

    pub(super) fn into_outcome(self, slot: u64) -> VotesOutcome {
        for (host, this) in self.hosts.iter().enumerate() {
            let Some(machine) = &this.machine else { continue };
            let (tower, decision) = (machine.tower().lockouts().to_parts(), machine.decision());
            tracing::debug!(host, ?tower, ?decision, two_versions = ?this.proven, dead = ?this.dead, executed = ?this.executed.keys().last(), "at the end");
        }
        let history = self.engine.history().to_bytes();
        VotesOutcome {
            slots: slot,
            roots: (0..self.hosts.len()).map(|host| self.root_of(host).get()).collect(),
            allowed: self.recovery.map(|(_, recovery)| recovery.allowed()),
            abandoned: self.checker.abandoned,
            history: u64::from_le_bytes(*history.first_chunk().expect("32 bytes")),
            violation: self.checker.broken,
            ..self.outcome
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{
        Violation,
        chain::Draft,
        config::{ByzantineStake, VotesConfig},
    };
    use super::*;

    /// A world without Byzantine validators and without leaders that equivocate. Its faults end at slot 100, with
    /// root 0.
    fn healed() -> VotesWorld {
        let honest_world = |seed| {
            VotesWorld::new(VotesConfig {
                seed,
                liars: Some(ByzantineStake::None),
                ..VotesConfig::default()
            })
        };
        let mut world = (0..)
            .map(honest_world)
            .find(|world| world.plan.is_honest())
            .expect("one of many");
        world.end_faults(100);
        world
    }

    /// Gives a host a block of slot 1 as its root.
    fn root(world: &mut VotesWorld, host: usize) {
        let votes = vec![Vec::new(); world.plan.validators.len()];
        let first = world.chain.versions(Slot::new(1)).next();
        let draft = Draft {
            slot: Slot::new(1),
            parent: 0,
            leader: 0,
            version: 0,
            sound: true,
        };
        world.hosts[host].root = first.unwrap_or_else(|| world.chain.make(draft, &votes));
    }

    #[test]
    fn a_cluster_without_a_new_root_is_stuck_only_after_the_deadline() {
        let mut world = healed();
        // Nobody is locked out, so the limit is 64 slots.
        assert!((100..=164).all(|slot| !world.is_over(slot)));
        assert_eq!(world.checker.broken, None);
        assert!(world.is_over(165));
        let roots = vec![Slot::ZERO; world.hosts.len()];
        let (healed, by, root) = (Slot::new(100), Slot::new(164), Slot::ZERO);
        assert_eq!(
            world.checker.broken,
            Some(Violation::Stuck {
                healed,
                by,
                root,
                roots
            })
        );
    }

    #[test]
    fn recovery_needs_a_new_root_on_every_honest_node() {
        let mut world = healed();
        (1..world.hosts.len()).for_each(|host| root(&mut world, host));
        assert!(world.is_over(165));
        assert!(
            matches!(&world.checker.broken, Some(Violation::Stuck { roots, .. }) if roots[..2] == [0, 1].map(Slot::new))
        );
        let mut world = healed();
        (0..world.hosts.len()).for_each(|host| root(&mut world, host));
        assert!(world.is_over(165), "it is over, and well");
        assert_eq!(world.checker.broken, None);
    }
}
