//! One node in a harness, for tests that look inside it: its jobs, its disk and its recorder respond at once, and
//! nobody else is there. Blocks of other leaders are made here, and so are votes.

use crate::{
    Effect, Event, Input, Node,
    consensus::Consensus,
    fixture::{self, HASHES_PER_TICK, Keys, START},
};
use solana_signer::Signer as _;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use sundog_ledger::MemoryStore;
use sundog_poh::Recorder;
use sundog_runtime::Rules;
use sundog_runtime::genesis::GenesisRules;
use sundog_turbine::Shredder;
use sundog_types::{
    Effects, Hash, Machine as _, Now, Slot,
    entry::{Entry, encode_batch},
    machine::earliest,
    shred::{Shred, Signed},
    sign::{Identity, Verifier},
    store::Store as _,
};

pub(super) struct TestHarness {
    pub(super) node: Node,
    pub(super) now: Now,
    /// What the node sent and reported.
    pub(super) out: Effects<Effect>,
    pub(super) store: Arc<MemoryStore>,
    recorder: Recorder,
    pub(super) keys: Keys,
    verifier: Verifier,
    pub(super) checks_invariants: bool,
    /// How many jobs, writes and views the node has asked for, by kind.
    pub(super) work: BTreeMap<&'static str, usize>,
}

impl TestHarness {
    /// The last of the validators with these stakes, in SOL, at genesis.
    pub(super) fn new(stakes: &[u64]) -> Self {
        let (mut boot, keys) = fixture::boot(GenesisRules::new(Rules::default()), stakes, |_| ());
        let store = Arc::new(MemoryStore::new());
        let now = START;
        boot.store = Arc::<MemoryStore>::clone(&store);
        let recorder = Recorder::new(boot.recorder());
        let signer = boot.signer();
        let (node, effects) = boot.start(signer, now).expect("the disk is empty");
        let verifier = Verifier::without_memory();
        let mut harness = Self {
            node,
            now,
            out: Vec::new(),
            store,
            recorder,
            keys,
            verifier,
            checks_invariants: true,
            work: BTreeMap::new(),
        };
        harness.run_effects(effects);
        harness
    }

    /// Gives the node an input, and carries out all effects that follow.
    pub(super) fn give(&mut self, input: Input) {
        let mut out = Vec::new();
        self.handle(input, &mut out);
        self.run_effects(out);
    }

    /// Handles what a test has caused by calling the node's own methods.
    pub(super) fn finish(&mut self) {
        let mut out = Vec::new();
        self.node.finish(&mut out);
        self.run_effects(out);
    }

    /// Checks the invariants after every input, as the simulator does.
    fn handle(&mut self, input: Input, out: &mut Effects<Effect>) {
        self.node.handle(self.now, input, out);
        if self.checks_invariants {
            self.node.check_invariants();
        }
    }

    fn count(&mut self, effect: &Effect) {
        let kind = match effect {
            Effect::Run(job) => job.name(),
            Effect::Write { durable: Some(_), .. } => "durable write",
            Effect::Write { .. } | Effect::WriteTransactions(_) => "write",
            Effect::SaveTower { .. } => "tower save",
            Effect::Poh(_) => "poh command",
            Effect::Publish(_) => "view",
            _ => return,
        };
        *self.work.entry(kind).or_default() += 1;
    }

    fn run_effects(&mut self, mut effects: Effects<Effect>) {
        while !effects.is_empty() {
            for effect in std::mem::take(&mut effects) {
                self.count(&effect);
                let mut responses = Vec::new();
                match effect {
                    Effect::Run(job) => responses.push(Input::Done(job.run(&self.verifier))),
                    Effect::Write { batch, durable } => {
                        self.store.commit(&batch, durable.is_some()).expect("memory");
                        responses.extend(durable.map(|id| Input::Durable { id }));
                    }
                    Effect::WriteTransactions(block) => self
                        .store
                        .commit(&super::transactions_batch(&block), false)
                        .expect("memory"),
                    Effect::SaveTower { id, .. } => responses.push(Input::Durable { id }),
                    Effect::Poh(input) => {
                        let mut ticks = Vec::new();
                        self.recorder.handle(self.now, input, &mut ticks);
                        responses.extend(ticks.into_iter().map(Input::Poh));
                    }
                    other => self.out.push(other),
                }
                for response in responses {
                    self.handle(response, &mut effects);
                }
            }
        }
    }

    /// Lets time pass until `done` returns true.
    pub(super) fn run_until(&mut self, done: impl Fn(&Node) -> bool) {
        let end = self.now.after(Duration::from_secs(120));
        while !done(&self.node) {
            assert!(!self.now.reached(end), "that moment comes");
            let due = earliest(self.node.poll_timeout(), self.recorder.poll_timeout()).expect("there is always a view");
            self.now = self.now.after(due.since(self.now).max(Duration::from_micros(1)));
            let mut out = Vec::new();
            if self.recorder.poll_timeout().is_some_and(|due| self.now.reached(due)) {
                let mut ticks = Vec::new();
                self.recorder.handle_timeout(self.now, &mut ticks);
                for tick in ticks {
                    self.handle(Input::Poh(tick), &mut out);
                }
            }
            self.node.handle_timeout(self.now, &mut out);
            self.run_effects(out);
        }
    }

    /// A block without transactions, as its leader makes it.
    pub(super) fn block(&self, slot: u64, parent: u64) -> Vec<Shred<Signed>> {
        let bank = &self
            .node
            .bank_forks()
            .get(Slot::new(parent))
            .expect("the parent is executed")
            .bank;
        let ticks = (slot - parent) * self.node.config.ticks_per_slot;
        let mut hash = bank.last_blockhash();
        let tick = |_| {
            let entry = Entry {
                num_hashes: HASHES_PER_TICK,
                ..Entry::default()
            };
            hash = sundog_poh::next_hash(hash, &entry);
            Entry { hash, ..entry }
        };
        let entries: Vec<Entry> = (0..ticks).map(tick).collect();
        self.version(slot, parent, &encode_batch(&entries))
    }

    /// A block with this content, valid or not, signed by the slot's leader.
    pub(super) fn version(&self, slot: u64, parent: u64, content: &[u8]) -> Vec<Shred<Signed>> {
        let parent_id = self.node.bank_forks().block_id(Slot::new(parent));
        self.version_on(slot, parent, parent_id.unwrap_or_default(), content)
    }

    /// The same, on the version of the parent that has this block id.
    pub(super) fn version_on(&self, slot: u64, parent: u64, parent_id: Hash, content: &[u8]) -> Vec<Shred<Signed>> {
        let leader = self
            .node
            .schedules
            .leaders
            .leader(Slot::new(slot))
            .expect("the schedule is known");
        let (key, _) = self
            .keys
            .iter()
            .find(|(identity, _)| identity.pubkey() == leader)
            .expect("one of them leads");
        let version = self.node.config.shred_version;
        let shredder = Shredder::new(Slot::new(slot), Slot::new(parent), version, parent_id);
        let sets = shredder
            .expect("near")
            .shred(content, 1, true, &Identity::new(key.insecure_clone()));
        sets.expect("short").into_iter().flat_map(|set| set.data).collect()
    }

    /// Makes a chain of blocks on a parent, and has the node execute them.
    pub(super) fn execute(&mut self, parent: u64, slots: impl IntoIterator<Item = u64>) {
        let mut parent = parent;
        for slot in slots {
            let shreds = self
                .block(slot, parent)
                .iter()
                .map(|shred| shred.payload().clone())
                .collect();
            self.give(Input::Stored { shreds });
            assert!(
                self.node.bank_forks().get(Slot::new(slot)).is_some(),
                "slot {slot} is executed"
            );
            parent = slot;
        }
    }

    /// All others vote for a version of a block.
    pub(super) fn vote(&mut self, slot: u64, hash: Hash, block_id: Hash) {
        for (_, vote) in &self.keys[..self.keys.len() - 1] {
            let seen = sundog_tower::Input::VoteSeen {
                vote_account: vote.pubkey(),
                slot: Slot::new(slot),
                hash,
                block_id,
            };
            feed_tower(&mut self.node, seen);
        }
        self.finish();
    }

    /// The bank hash of a block, if it is executed.
    pub(super) fn hash(&self, slot: u64) -> Option<Hash> {
        self.node
            .bank_forks()
            .get(Slot::new(slot))
            .map(|frozen| frozen.bank.hash())
    }

    /// The events since the last call: the dumped slots, and what was reported about duplicates.
    pub(super) fn events(&mut self) -> (Vec<u64>, Vec<String>) {
        let mut lost = Vec::new();
        let mut reported = Vec::new();
        for effect in self.out.drain(..) {
            match effect {
                Effect::Event(Event::Lost { slot, .. }) => lost.push(slot.get()),
                Effect::Event(Event::Duplicate { why, .. }) => reported.push(why),
                _ => {}
            }
        }
        lost.sort_unstable();
        (lost, reported)
    }
}

/// The block id of a block.
pub(super) fn id_of(shreds: &[Shred<Signed>]) -> Hash {
    shreds.last().map(Shred::<Signed>::merkle_root).expect("it has shreds")
}

pub(super) fn feed_tower(node: &mut Node, input: sundog_tower::Input) {
    node.with_consensus(|consensus, chain, out| {
        let Consensus::Tower(tower) = consensus else {
            panic!("Tower BFT runs")
        };
        tower.feed(input, chain, out);
    });
}
