//! Carries out the verbs of `sundog localnet` in a world of whole nodes.

use super::{Play as _, World, hard_fork};
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_faults::{Act, Fault, File, Network, Refusal, Verb, refuse};

impl World {
    /// Carries out a verb. A world has all its machines from the start, so `add` is left to whoever made it.
    ///
    /// # Errors
    /// If the verb does not fit the world as it is.
    pub fn act(&mut self, verb: &Verb) -> Result<(), Refusal> {
        let mut faults = self.faults.clone();
        faults.apply(verb, self.hosts.len())?;
        if let Some(node) = verb.needs_down().filter(|node| self.hosts[*node].node.is_some()) {
            refuse!("node-{node} must be down first; `stop {node}` stops it");
        }
        self.set_faults(faults);
        match *verb {
            Verb::Act(node, act) => self.act_on(node, act),
            Verb::HardFork(slot) => return self.hard_fork(slot),
            _ => {}
        }
        Ok(())
    }

    /// Ends what a verb has begun, as far as it still lasts.
    pub fn undo(&mut self, verb: &Verb) {
        match *verb {
            Verb::Act(node, Act::Pause) => self.resume(node),
            Verb::Act(node, _) if self.hosts[node].node.is_none() => self.act_on(node, Act::RESTART),
            Verb::Act(node, _) => self.hosts[node].disk.writes_left = None,
            _ => {
                let mut faults = self.faults.clone();
                faults.undo(verb, self.hosts.len());
                self.set_faults(faults);
            }
        }
    }

    fn set_faults(&mut self, faults: Network) {
        let (old, groups) = (std::mem::replace(&mut self.faults, faults), self.faults.groups.clone());
        self.part(&groups.iter().map(Vec::as_slice).collect::<Vec<_>>());
        for host in 0..self.hosts.len() {
            let [before, conduct] = [&old, &self.faults].map(|faults| faults.conduct(host, std::iter::empty()));
            if before == conduct {
                continue;
            }
            self.set_conduct(host);
            let pace = |fault: &Fault| if let Fault::Pace { percent } = fault { Some((*percent).into()) } else { None };
            self.poh_rate(host, conduct.faults.iter().find_map(pace).unwrap_or(100));
            self.hosts[host].clock.wall_ms = conduct.skew_ms();
            if conduct.has(&Fault::Diverge) {
                self.judge.diverges(host);
            }
            if before.has(&Fault::FullDisk) && !conduct.has(&Fault::FullDisk) && self.hosts[host].failure.is_some() {
                self.act_on(host, Act::RESTART);
            }
        }
    }

    pub(super) fn set_conduct(&mut self, host: usize) {
        let conduct = self.faults.conduct(host, self.hosts.iter().map(|host| host.identity.pubkey().to_string()));
        let host = &mut self.hosts[host];
        if let Some(node) = &mut host.node {
            host.saboteur.set(node, conduct);
        }
    }

    fn act_on(&mut self, number: usize, act: Act) {
        let host = &mut self.hosts[number];
        match act {
            Act::Kill => self.kill(number),
            Act::Stop => self.stop(number),
            Act::Pause => self.pause(number),
            Act::Resume => self.resume(number),
            Act::PowerCut { writes } => host.disk.writes_left = Some(writes),
            Act::Lose { what: File::Tower } => host.tower = None,
            Act::Lose { what: File::Votes } => host.tower.clone_from(&host.disk.old_tower),
            Act::Lose { what: File::Ledger } => {
                host.store = Arc::default();
                self.undo(&Fault::Corrupt.of(number));
            }
            Act::Restart { vote_without_tower } => {
                host.tower_policy.vote_without = vote_without_tower;
                host.disk.old_tower.clone_from(&host.tower);
                self.stop(number);
                let others = (0..self.hosts.len()).filter(|other| self.hosts[*other].node.is_some());
                let hears =
                    |other: usize| self.hosts[other].pause.is_none() && self.engine.cuts.connects(number, other);
                let reached = others.min_by_key(|other| !hears(*other));
                self.hosts[number].entrypoint = reached.unwrap_or_default();
                // Memory has no checksums. That those of the files find a wrong byte is shown on a localnet.
                let damage = self.faults.has(number, Fault::Corrupt).then(|| "the ledger is damaged".to_owned());
                self.hosts[number].failure = None;
                if let Some(why) = damage.or_else(|| self.try_start(number).err().map(|error| error.to_string())) {
                    self.hosts[number].failure = Some(why);
                }
            }
        }
    }

    /// Stops a node cleanly, if it runs.
    fn stop(&mut self, host: usize) {
        let (Some(node), mut effects) = (&self.hosts[host].node, Vec::new()) else { return };
        node.shut_down(&mut effects);
        self.carry_out(host, effects);
        self.hosts[host].store.crash_keeping(usize::MAX);
        self.kill(host);
    }

    /// Restarts the running nodes from a slot, or from the newest that is confirmed. After a refusal they start again as
    /// they were.
    fn hard_fork(&mut self, slot: Option<u64>) -> Result<(), Refusal> {
        let mut running: Vec<usize> = (0..self.hosts.len()).filter(|host| self.hosts[*host].node.is_some()).collect();
        running.iter().for_each(|host| self.stop(*host));
        let prepared = hard_fork::prepare(self, &running, slot);
        if let Ok(fork) = &prepared {
            running.sort_by_key(|host| !fork.holders.contains(host));
        }
        running.into_iter().for_each(|host| self.act_on(host, Act::RESTART));
        self.hosts.iter_mut().for_each(|host| host.restart.wait_at = None);
        prepared.map(drop)
    }
}
