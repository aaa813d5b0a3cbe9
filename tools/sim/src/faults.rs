//! Faults of a world's network, clocks and processes, by name.

use super::{World, engine::Play as _};
use crate::maps::map_of;
use std::time::Duration;

impl World {
    /// Partitions the network: machines in different groups cannot reach each other on any path. Machines in no group
    /// form one more. Without groups, everybody can reach everybody, except over links cut in one direction.
    pub fn part(&mut self, groups: &[&[usize]]) {
        let numbered = groups.iter().zip(1..);
        let hosts = numbered.flat_map(|(hosts, group)| hosts.iter().map(move |host| (*host, group)));
        self.engine.cuts.groups = map_of(hosts);
        self.close_cut_links();
    }

    /// Cuts the link from `from` to `to`, on any path. Anything that starts with a handshake fails between the two:
    /// neither can fetch blocks in bulk from the other or forward transactions to it.
    pub fn cut_one_way(&mut self, from: usize, to: usize) {
        self.engine.cuts.one_way.insert((from, to));
        self.close_cut_links();
    }

    /// Ends all cuts.
    pub fn heal(&mut self) {
        self.engine.cuts = Default::default();
    }

    fn close_cut_links(&mut self) {
        for link in self.links.between(|[one, other]| !self.connects(*one, *other, sundog_faults::Flow::Sync)) {
            self.close_link(link);
        }
    }

    /// Sets the error of a machine's wall clock in milliseconds; 0 corrects it. Moving it forward also moves the
    /// monotonic clock, as on a machine that slept that long.
    pub fn skew(&mut self, host: usize, ms: i64) {
        self.hosts[host].clock.skew(ms);
        self.settle(host, Vec::new());
    }

    /// Sets the speed of a machine's recorder, in percent of the normal speed.
    pub fn poh_rate(&mut self, host: usize, percent: u32) {
        self.hosts[host].clock.poh_percent = percent.max(1);
        self.settle(host, Vec::new());
    }

    /// Halts a machine's process, as `sundog localnet pause` does.
    pub fn pause(&mut self, host: usize) {
        self.hosts[host].pause.get_or_insert_default();
    }

    /// Resumes a halted process.
    pub fn resume(&mut self, host: usize) {
        let Some(pause) = self.hosts[host].pause.take() else { return };
        for event in pause.waiting {
            self.engine.push(Duration::ZERO, host, event);
        }
        self.settle(host, Vec::new());
    }
}
