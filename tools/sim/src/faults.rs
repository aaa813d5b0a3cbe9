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

mod compat {
    use crate::{Network, Port, World, WorldConfig, votes::checker::Standstill};
    use bytes::Bytes;
    use solana_signer::Signer as _;
    use std::time::Duration;
    use sundog_node::Input;
    use sundog_types::Now;

    #[doc(hidden)]
    impl World {
        /// The world's configuration.
        pub const fn config(&self) -> &WorldConfig {
            &self.config
        }

        /// The virtual time.
        pub const fn now(&self) -> Now {
            self.engine.now()
        }

        /// Changes the delay and loss of all links.
        pub const fn set_network(&mut self, network: Network) {
            self.config.network = network;
            self.engine.network = network;
        }

        /// Why the cluster is stalled, if it is.
        pub fn standstill(&self) -> Option<Standstill> {
            self.judge.standstill()
        }

        /// Injects a gossip packet.
        pub fn gossip(&mut self, to: usize, from: usize, bytes: Bytes) {
            let from = Port::Gossip.address(from);
            self.deliver(to, Duration::ZERO, Input::Gossip { from, bytes });
        }

        /// Injects a shred.
        pub fn shred(&mut self, to: usize, from: usize, bytes: Bytes) {
            let from = sundog_turbine::Sender::Peer(self.hosts[from].identity.pubkey());
            self.deliver(to, Duration::ZERO, Input::Shred { from, bytes });
        }
    }
}
