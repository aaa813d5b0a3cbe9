//! Keeps notes of a world for the page. They change nothing of its history.

use super::{Marks, World, config::UNIX_START_MS, cuts::Cuts};
use solana_signer::Signer as _;
use sundog_node::{Effect, Observer};
use sundog_watch::{About, Batch, Journal, Link, Member, Network, Note, What, Who};

/// Notes of a run: what 200 nodes make in 1,500 slots, and a browser still opens. Of a longer run the end is kept.
const NOTES_MAX: usize = 1 << 20;

/// The notes of a world, and for each host whoever takes them.
pub(super) struct Film<T> {
    pub(super) journal: Journal,
    pub(super) takers: Vec<T>,
    pub(super) marks: Marks,
}

impl<T> Film<T> {
    pub(super) fn new(seed: u64, began: u64, members: Vec<Member>, takers: Vec<T>) -> Self {
        let about = About { title: format!("simulation of seed {seed}"), began, members, acts: false };
        Self { journal: Journal::new(about, NOTES_MAX), takers, marks: Marks::default() }
    }

    /// All notes, ending with the rule that was broken if one was.
    pub(super) fn end(mut self, at: u64, broken: Option<String>) -> Batch {
        if let Some(rule) = broken {
            self.journal.push(Note { at, node: Who::ALL, what: What::Broken(rule) });
        }
        self.journal.into_batch()
    }
}

impl Cuts {
    /// As the page shows them among so many hosts.
    pub(super) fn shown(&self, hosts: usize) -> Network {
        let group = |host| self.groups.get(&host).map_or(0, |group| group + 1);
        let cut = self.one_way.iter().filter(|(from, to)| from != to);
        Network {
            groups: if self.groups.is_empty() { Vec::new() } else { (0..hosts).map(group).collect() },
            links: cut.map(|&(from, to)| Link { from, to, blocked: true, fault: "blocked".to_owned() }).collect(),
            ..Network::default()
        }
    }
}

impl World {
    /// Keeps notes from now on.
    pub fn start_film(&mut self) {
        let identities = || self.hosts.iter().map(|host| host.identity.pubkey());
        let member = |(number, identity)| Member::new(&identity, self.config.stakes[number]).numbered(number);
        let observers = identities().map(|identity| Observer::new(&identity)).collect();
        self.film =
            Some(Film::new(self.config.seed, UNIX_START_MS, identities().enumerate().map(member).collect(), observers));
    }

    /// Takes the transaction steps recorded since [`Self::start_film`].
    pub fn take_marks(&mut self) -> Marks {
        self.film.as_mut().map(|film| std::mem::take(&mut film.marks)).unwrap_or_default()
    }

    /// The notes since [`Self::start_film`], ending with the rule that was broken if one was.
    pub fn end_film(&mut self, broken: Option<String>) -> Batch {
        self.film.take().map(|film| film.end(self.engine.now().unix_ms, broken)).unwrap_or_default()
    }

    pub(super) fn film(&mut self, host: usize, effect: &Effect) {
        let Some(Film { journal, takers, marks }) = &mut self.film else { return };
        let (at, hosts) = (self.engine.now().unix_ms, &self.hosts);
        takers[host].see(at, effect).for_each(|note| journal.merge(note));
        Observer::failures(at, effect).into_iter().for_each(|failure| marks.fail(host, failure));
        if let Effect::Publish(view) = effect {
            marks.record(host, &view.marks);
            let down = (0..hosts.len()).filter(|host| hosts[*host].node.is_none()).collect();
            let paused = (0..hosts.len()).filter(|host| hosts[*host].pause.is_some()).collect();
            let faults = if self.faults.is_whole() {
                self.engine.cuts.shown(hosts.len())
            } else {
                self.faults.shown(hosts.len(), Vec::new())
            };
            journal.set_network(at, Network { down, paused, ..faults });
        }
    }
}
