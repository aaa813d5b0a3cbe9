//! Injects faults into a world. [`World::act`] takes the commands of `sundog localnet`, and the other public methods
//! change the network, a clock or a process directly.

use super::{World, addresses::Dns, event::Event, hard_fork};
use crate::{Play as _, cuts::Cuts};
use solana_signer::Signer as _;
use std::{iter, sync::Arc, time::Duration};
use sundog_faults::hard_fork::HardForkOrder;
use sundog_faults::{Act, Fault, FaultCommand, File, Flow, Network, Refusal, refuse};
use sundog_types::compact::CompactSort;

impl World {
    /// Carries out a command. `add` does nothing here, because a world has all its hosts from the start.
    ///
    /// # Errors
    /// If the command does not fit the world's current state.
    pub fn act(&mut self, command: &FaultCommand) -> Result<(), Refusal> {
        let mut faults = self.faults.table.clone();
        faults.apply(command, self.hosts.len())?;
        if let Some(node) = command.needs_down().filter(|node| self.hosts[*node].is_up()) {
            refuse!("node-{node} must be down first; `stop {node}` stops it");
        }

        self.set_faults(faults);
        match *command {
            FaultCommand::Act(node, act) => self.act_on(node, act),
            FaultCommand::HardFork(order) => return self.hard_fork(order),
            _ => {}
        }
        Ok(())
    }

    /// Ends the fault that a command started, if it is still in force.
    pub fn undo(&mut self, command: &FaultCommand) {
        match *command {
            FaultCommand::Act(node, Act::Pause) => self.resume(node),
            FaultCommand::Act(node, _) if !self.hosts[node].is_up() => self.act_on(node, Act::RESTART),
            // The node is still up, so a power cut may be pending.
            FaultCommand::Act(node, _) => self.hosts[node].disk.writes_until_power_cut = None,
            _ => {
                let mut faults = self.faults.table.clone();
                faults.undo(command, self.hosts.len());
                self.set_faults(faults);
            }
        }
    }

    /// Partitions the network, so that hosts in different groups cannot reach each other. Hosts in no group form one
    /// more. An empty list ends the partition, but links that were cut in one direction stay cut.
    pub fn part(&mut self, groups: &[&[usize]]) {
        self.engine.cuts.groups.clear();
        for (group, hosts) in (1..).zip(groups) {
            self.engine.cuts.groups.extend(hosts.iter().map(|host| (*host, group)));
        }
        self.close_broken_connections();
    }

    /// Cuts the link from `from` to `to` for all protocols. Handshakes then fail in both directions, so neither host can
    /// bulk sync from the other or forward transactions to it.
    pub fn cut_one_way(&mut self, from: usize, to: usize) {
        self.engine.cuts.one_way.insert((from, to));
        self.close_broken_connections();
    }

    /// Ends the partition, and restores the links that were cut in one direction.
    pub fn heal(&mut self) {
        self.engine.cuts = Cuts::default();
    }

    /// Has every node that starts from now on find its entrypoints by name. Each of the `names` stands for those of its
    /// hosts that are up, and DNS caches every response for `cache_lifetime`, even an empty one.
    pub fn use_entrypoint_names(&mut self, names: &[&[usize]], cache_lifetime: Duration) {
        self.dns = Dns::new(names, cache_lifetime);
    }

    /// Gives a stopped host the addresses that [`Port::address`](crate::Port::address) makes from `location`, as a
    /// restarted pod gets new ones. Every host starts at the location of its index.
    ///
    /// # Panics
    /// If the host is up, or another one is at that location.
    pub fn relocate(&mut self, host: usize, location: usize) {
        assert!(!self.hosts[host].is_up(), "node-{host} must be down to move");
        let occupant = self.locations.host_at(location, self.hosts.len());
        assert!(
            occupant.is_none_or(|other| other == host),
            "location {location} is taken"
        );
        self.locations.set(host, location);
    }

    /// Sets the error of a host's wall clock in milliseconds; 0 corrects it. Moving it forward also moves the monotonic
    /// clock, as on a machine that slept that long.
    pub fn skew(&mut self, host: usize, ms: i64) {
        self.hosts[host].faults.clock.skew(ms);
        self.reset_timer(host);
    }

    /// Sets the speed of a host's PoH recorder, in percent of the normal speed.
    pub fn poh_rate(&mut self, host: usize, percent: u32) {
        self.hosts[host].faults.clock.poh_percent = percent.max(1);
        self.reset_timer(host);
    }

    /// Makes every job of a host take `factor` times as long. A factor of 1 restores its speed. Unlike with
    /// `slow-cpu`, the node is not told, so it behaves as on a busy machine.
    pub fn slow_down(&mut self, host: usize, factor: u32) {
        let factor = factor.max(1);
        let before = std::mem::replace(&mut self.hosts[host].cpu.slowdown, factor);
        if factor >= before {
            return;
        }

        // Work that has begun speeds up too. A slowed job may otherwise outlast its fault by hours.
        self.engine.reschedule(host, |event, left| {
            matches!(event, Event::Input(sundog_node::Input::Done(_))).then(|| left * factor / before)
        });
        self.hosts[host].update_hash_time(self.engine.now());
        self.reset_timer(host);
    }

    /// Pauses a node's process, as `sundog localnet pause` does.
    pub fn pause(&mut self, host: usize) {
        self.hosts[host].faults.pause.get_or_insert_default().is_deliberate = true;
        if let Some(clock) = &self.hosts[host].process.machine_clock {
            clock.release();
        }
    }

    /// Takes the CPU from a node's process, as a busy machine does. Unlike a pause, the node is not told.
    pub fn stall(&mut self, host: usize) {
        self.hosts[host].faults.pause.get_or_insert_default();
    }

    /// Resumes a paused or stalled process.
    pub fn resume(&mut self, host: usize) {
        let Some(pause) = self.hosts[host].faults.pause.take() else {
            return;
        };
        if pause.is_deliberate {
            self.hosts[host].notify(self.engine.now(), sundog_node::Notice::Paused);
        }
        for event in pause.waiting {
            self.engine.push(Duration::ZERO, host, event);
        }
        self.reset_timer(host);
    }

    /// Replaces the table of faults, and applies the changes to the network and the hosts.
    fn set_faults(&mut self, faults: Network) {
        let groups = faults.groups.clone();
        let previous = std::mem::replace(&mut self.faults.table, faults);
        self.part(&groups.iter().map(Vec::as_slice).collect::<Vec<_>>());

        for host in 0..self.hosts.len() {
            let before = previous.conduct(host, iter::empty());
            let after = self.faults.table.conduct(host, iter::empty());
            if before == after {
                continue;
            }

            // The saboteur implements most faults, but it cannot reach the clocks or the CPU.
            self.update_saboteur(host);
            let pace = |fault: &Fault| {
                if let Fault::Pace { percent } = fault {
                    Some(*percent)
                } else {
                    None
                }
            };
            self.poh_rate(host, after.faults.iter().find_map(pace).unwrap_or(100).into());
            self.hosts[host].faults.clock.wall_error_ms = after.skew_ms();
            if before.cpu_factor() != after.cpu_factor() {
                self.slow_down(host, after.cpu_factor().unwrap_or(1));
            }

            if after.has(&Fault::Diverge) {
                self.checkers.tower.diverges(host);
            }
            let has_space_again = before.has(&Fault::FullDisk) && !after.has(&Fault::FullDisk);
            if has_space_again && self.hosts[host].process.failure.is_some() {
                self.act_on(host, Act::RESTART);
            }
        }
    }

    /// Gives a running node the faults that the table lists for it.
    pub(super) fn update_saboteur(&mut self, host: usize) {
        let node_faults = self
            .faults
            .table
            .conduct(host, self.hosts.iter().map(|host| host.identity.pubkey().to_string()));
        let host = &mut self.hosts[host];
        if let Some(node) = &mut host.node {
            host.faults.saboteur.set(node, node_faults);
        }
    }

    fn act_on(&mut self, index: usize, act: Act) {
        let host = &mut self.hosts[index];
        match act {
            Act::Kill => self.kill(index),
            Act::Stop => self.stop(index),
            Act::Pause => self.pause(index),
            Act::Resume => self.resume(index),
            Act::PowerCut { writes } => host.disk.writes_until_power_cut = Some(writes),
            Act::Lose { what: File::Tower } => host.tower = None,
            Act::Lose { what: File::Votes } => host.tower.clone_from(&host.disk.tower_backup),
            Act::Lose { what: File::Ledger } => {
                host.store = Arc::default();
                self.undo(&Fault::Corrupt.of(index));
            }
            Act::Restart { vote_without_tower } => {
                host.tower_policy.vote_without = vote_without_tower;
                host.disk.tower_backup.clone_from(&host.tower);
                self.restart(index);
            }
        }
    }

    fn restart(&mut self, host: usize) {
        self.stop(host);

        // Prefer an entrypoint that can respond, so that the node finds its side of a partition.
        let up = self.hosts_up();
        let responds = |peer: usize| self.hosts[peer].faults.pause.is_none() && self.engine.cuts.connects(host, peer);
        let entrypoint = up.iter().find(|peer| responds(**peer)).or(up.first());
        self.hosts[host].process.entrypoint = entrypoint.copied().unwrap_or_default();

        self.hosts[host].process.failure = None;
        if self.faults.table.has(host, Fault::Corrupt) {
            // A real ledger's checksums would find the damage, but the in-memory store has none.
            self.hosts[host].process.failure = Some("the ledger is damaged".to_owned());
        } else if let Err(error) = self.try_start(host) {
            self.hosts[host].process.failure = Some(error.to_string());
        }
    }

    /// Stops a node cleanly, if it is up.
    fn stop(&mut self, host: usize) {
        let Some(node) = &self.hosts[host].node else { return };
        let mut effects = Vec::new();
        node.shut_down(&mut effects);
        self.carry_out(host, effects);

        // Flush all buffered writes first, so that the kill loses none.
        self.hosts[host].store.crash_keeping(usize::MAX);
        self.kill(host);
    }

    /// Restarts the running nodes from a slot, by default the newest confirmed one. If that is refused, they restart
    /// unchanged.
    fn hard_fork(&mut self, order: HardForkOrder) -> Result<(), Refusal> {
        let mut running = self.hosts_up();
        for host in &running {
            self.stop(*host);
        }

        // The nodes that have the block start first, because the others must fetch it from them.
        let scheme = self.work.verifier.scheme();
        let prepared = hard_fork::prepare(&mut self.hosts, self.genesis.consensus(), scheme, &running, order);
        if let Ok(fork) = &prepared {
            running.compact_sort_by_key(|host| !fork.holders.contains(host));
            if order.destakes {
                let stakes = hard_fork::stakes_at_root(&self.hosts);
                self.checkers.set_stakes(sundog_types::Slot::new(fork.slot), stakes);
            }
        }
        for host in running {
            self.act_on(host, Act::RESTART);
        }

        // Later restarts must not wait for a supermajority again.
        for host in &mut self.hosts {
            host.restart.wait_at = None;
        }
        prepared.map(drop)
    }

    fn close_broken_connections(&mut self) {
        for (link, client, server) in self.sync_links.connections() {
            if !self.can_connect(client, server, Flow::Sync) {
                self.sync_links.close(link, &mut self.engine);
            }
        }
    }

    fn reset_timer(&mut self, host: usize) {
        self.settle(host, Vec::new());
    }

    fn hosts_up(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|host| self.hosts[*host].is_up()).collect()
    }
}
