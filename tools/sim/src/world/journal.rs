//! Records a run of full validators, so that the dashboard can play it back. Recording never changes the run.

use super::{config::UNIX_START_MS, config::WorldConfig, host::Host, marks::Marks};
use crate::cuts::Cuts;
use solana_signer::Signer as _;
use sundog_faults::{Region, status::Location};
use sundog_node::{Effect, Observer};
use sundog_reports::telemetry::{Journal, Member};
use sundog_types::Now;

/// The recording of one run.
pub(super) struct JournalWriter {
    /// The blocks, votes and faults over time, which the dashboard plays back.
    pub(super) journal: Journal,
    /// The steps that each transaction took on each node, which the explorer shows.
    pub(super) marks: Marks,
    /// Each host's observer turns its effects into notes for the journal, as on a real node.
    observers: Vec<Observer>,
    locations: Vec<Location>,
}

impl JournalWriter {
    pub(super) fn new(config: &WorldConfig, hosts: &[Host]) -> Self {
        let member = |index: usize| Member::new(&hosts[index].identity.pubkey(), config.stakes[index]).numbered(index);
        let journal = crate::journal::start(config.seed, UNIX_START_MS, (0..hosts.len()).map(member).collect());
        let observers = hosts
            .iter()
            .map(|host| Observer::new(&host.identity.pubkey()))
            .collect();
        Self {
            journal,
            marks: Marks::default(),
            observers,
            locations: Region::shown(&config.regions),
        }
    }

    pub(super) fn record_effect(&mut self, now: Now, host: usize, effect: &Effect) {
        for note in self.observers[host].see(now.unix_ms, effect) {
            self.journal.merge(note);
        }
        for failure in Observer::failures(now.unix_ms, effect) {
            self.marks.record_failure(host, failure);
        }
        if let Effect::Publish(view) = effect {
            self.marks.record(host, &view.marks);
        }
    }

    /// Records the faults in force, and which hosts are down or paused.
    pub(super) fn record_network(&mut self, now: Now, hosts: &[Host], faults: &sundog_faults::Network, cuts: &Cuts) {
        // `faults` has what commands such as `partition` have broken. Links that a test cuts directly are only in `cuts`.
        let count = hosts.len();
        let mut network = if faults.is_whole() {
            cuts.shown(count)
        } else {
            faults.shown(count, Vec::new())
        };

        network.down = (0..count).filter(|host| !hosts[*host].is_up()).collect();
        network.paused = (0..count).filter(|host| hosts[*host].faults.pause.is_some()).collect();
        network.locations.clone_from(&self.locations);
        self.journal.set_network(now.unix_ms, network);
    }
}
