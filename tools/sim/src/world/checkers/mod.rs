//! Feeds the invariant checkers with what full validators report and send.
//!
//! The consensus rules themselves are in [`crate::votes::checker`] and [`crate::votor`], where the simulations of
//! consensus alone use them too.

mod alpenglow;
mod bundles;
pub(crate) mod clients;
mod tower;

use super::{config::Setup, config::WorldConfig, host::Host};
use crate::votes::{
    self, Violation,
    checker::{Blocker, HaltCause, find_blocker},
    halt::HaltWatch,
};
use crate::votor;
use bundles::AtomicityChecker;
use std::collections::{BTreeMap, BTreeSet};
use sundog_node::{Event, RestartOrder};
use sundog_runtime::genesis::GenesisConfig;
use sundog_types::Slot;

pub(crate) struct Checkers {
    /// Checks Tower BFT's votes, and the blocks and roots of both protocols. It keeps the first violation of either.
    pub(crate) tower: votes::Checker,
    /// Checks votes and certificates, if the chain runs Alpenglow.
    votor: Option<votor::Checker>,
    pub(super) bundles: AtomicityChecker,
    /// Set by the stress search.
    pub(crate) clients: Option<clients::ClientChecker>,
    /// Why the last recovery ended in a halt that the protocol permits, if it did.
    pub(crate) permitted_halt: Option<HaltCause>,
    /// The validator that each twin impersonates, by the twin's host.
    twins: BTreeMap<usize, usize>,
    /// The hosts that were made to break the voting rules.
    pub(crate) distrusted: BTreeSet<usize>,
    seed: u64,
}

impl Checkers {
    pub(super) fn new(config: &WorldConfig, setup: Setup, hosts: &[Host], genesis: &GenesisConfig) -> Self {
        let tower = tower::new_checker(hosts, &config.stakes, genesis);
        let votor = setup
            .alpenglow
            .map(|_| votor::Checker::new(&config.stakes, Slot::new(config.first_slot)));
        Self {
            tower,
            votor,
            bundles: AtomicityChecker::default(),
            clients: None,
            permitted_halt: None,
            twins: BTreeMap::new(),
            distrusted: BTreeSet::new(),
            seed: config.seed,
        }
    }

    /// Checks an event that the host at `index` has just observed.
    pub(super) fn check_event(&mut self, index: usize, hosts: &[Host], event: &Event) {
        if let Event::BlockComplete { slot, block, .. } = event
            && let Some(bundle) = self.bundles.first_broken(&block.transactions)
        {
            let seed = self.seed;
            panic!("invariant violated with seed {seed} on node {index}: bundle {bundle} is not atomic in slot {slot}");
        }

        let voter = self.voter_of(index);
        self.check_votor(|checker| alpenglow::check_event(checker, voter, &hosts[index], event));

        // Alpenglow confirms blocks with certificates, so the rule of optimistic confirmation does not apply.
        let has_certificate = self.votor.is_some() && matches!(event, Event::Confirmed { .. });
        // A Byzantine validator's node may adopt the votes of its twin, and with them a root that it has never
        // replayed.
        let is_byzantine_root = self.distrusted.contains(&index) && matches!(event, Event::Rooted { .. });
        if !has_certificate && !is_byzantine_root {
            self.tower
                .hear(|checker| tower::check_event(checker, index, &hosts[index], event));
        }

        if let Event::Dead { slot, .. } | Event::Duplicate { slot, .. } | Event::BlockComplete { slot, .. } = event
            && let Some(block) = tower::disputed_block(hosts, *slot)
        {
            self.tower.disputed(block);
        }
    }

    /// Checks an Alpenglow vote or certificate that a host sends.
    pub(crate) fn check_votor_message(&mut self, index: usize, bytes: &[u8]) {
        let voter = self.voter_of(index);
        self.check_votor(|checker| alpenglow::check_message(checker, voter, bytes));
    }

    /// Frees a validator from the voting rules. Its votes still count.
    pub(crate) fn distrust(&mut self, index: usize) {
        self.distrusted.insert(index);
        self.tower.distrust(index);
        if let Some(votor) = &mut self.votor {
            votor.distrust(index);
        }
    }

    /// Counts the votes of the host `twin` as those of the validator at `index`, which thereby becomes Byzantine.
    pub(crate) fn add_twin(&mut self, index: usize, twin: usize) {
        self.twins.insert(twin, index);
        self.distrust(index);
        self.distrust(twin);
    }

    /// The hosts that run with another validator's keys.
    pub(crate) fn twins(&self) -> impl Iterator<Item = usize> {
        self.twins.keys().copied()
    }

    /// Sets each host's stake from the first slot of an epoch on.
    pub(crate) fn set_stakes(&mut self, first: Slot, stakes: Vec<u64>) {
        if let Some(votor) = &mut self.votor {
            votor.epoch(first, stakes.clone());
        }
        self.tower.epoch(first, stakes);
    }

    /// Tells the checkers the state that a node has started from.
    pub(super) fn node_started(&mut self, index: usize, host: &mut Host) {
        let Some(node) = &host.node else { return };
        if let Some(clients) = &mut self.clients {
            clients.node_started(index);
        }

        // A coordinated restart voids earlier votes, and its hard fork gives the root a new bank hash.
        if host.restart != RestartOrder::default() {
            let root = node.bank_forks().root();
            let hash = node
                .bank_forks()
                .get(root)
                .expect("the root is in the tree")
                .bank
                .hash();
            host.observed.blocks.insert(root, hash);

            self.tower.restarted();
            if let Some(votor) = &mut self.votor {
                votor.restarted(root);
            }
            if let Some(parent) = host
                .observed
                .parents
                .get(&root)
                .and_then(|slot| tower::block_at(&self.tower, host, *slot))
            {
                self.tower.hear(|checker| checker.block(root, hash, parent));
            }
        }

        let voter = self.voter_of(index);
        self.check_votor(|checker| alpenglow::check_saved_votes(checker, voter, node, host.tower_policy));
    }

    /// Tells `watch` whether the protocol leaves the cluster a way forward, `elapsed` slots after its faults ended.
    pub(crate) fn forecast_halt(&self, hosts: &[Host], watch: &mut HaltWatch, elapsed: u64) {
        // Only Tower BFT permits a halt, and only after a Byzantine leader or voter.
        let has_lied = !self.distrusted.is_empty() || hosts.iter().any(|host| !host.byzantine_slots().is_empty());
        if self.votor.is_none() && has_lied {
            let consensus = |voter: usize| hosts[voter].node.as_ref()?.tower_bft();
            watch.update(elapsed, || {
                self.tower
                    .halt(consensus, |voter, slot| hosts[voter].stored_parent(slot))
            });
        }
    }

    /// What holds the cluster up, if it is stuck.
    pub(crate) fn blocker(&self, hosts: &[Host]) -> Blocker {
        let consensus = |voter: usize| hosts[voter].node.as_ref()?.tower_bft();
        find_blocker(&self.tower, consensus, |voter, slot| hosts[voter].stored_parent(slot))
    }

    fn voter_of(&self, index: usize) -> usize {
        self.twins.get(&index).copied().unwrap_or(index)
    }

    /// Runs a check if the chain uses Alpenglow, and keeps its violation.
    fn check_votor(&mut self, check: impl FnOnce(&mut votor::Checker) -> Result<(), Violation>) {
        if let Some(votor) = &mut self.votor {
            self.tower.hear(|_| check(votor));
        }
    }
}
