//! A simulated machine: a node, its recorder and its disk.

use super::{Fault, SyncFault, World, WorldConfig, clock::Clock, config::UNIX_START_MS, disk::Disk, event::Pause};
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_gossip::KnownPeer;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_node::{Effect, Event, Input, Lie, Node, RestartOrder, Saboteur, TowerPolicy, View};
use sundog_poh::{Recorder, RecorderInput};
use sundog_runtime::genesis::{GenesisConfig, GenesisRules, GenesisValidator, LocalnetGenesis};
use sundog_types::{
    ConsensusKind, Effects, Hash, Machine, Now, Pubkey, Slot,
    machine::earliest,
    vote::{self, VoteOnWire},
};

/// Hashes per tick of a simulated chain: enough for records to fit between ticks, few enough to be fast.
const HASHES_PER_TICK: u64 = 8;
/// One SOL in lamports.
const LAMPORTS_PER_SOL: u64 = 1_000_000_000;

/// A simulated machine.
pub struct Host {
    /// The node, while it runs.
    pub node: Option<Node>,
    /// Its recorder, while it runs.
    pub recorder: Option<Recorder>,
    /// Its disk.
    pub store: Arc<MemoryStore>,
    /// Its tower file.
    pub tower: Option<Vec<u8>>,
    /// When its node last started, in microseconds since the Unix epoch. A real node keeps that in a file.
    pub(super) outset_us: u64,
    /// The staked peers of its earlier runs, which a real node keeps in a file.
    pub(super) known: BTreeSet<KnownPeer>,
    /// What it does if there is no tower file.
    pub tower_policy: TowerPolicy,
    /// Its orders for a coordinated restart.
    pub restart: RestartOrder,
    /// Problems it reported that keep it apart from the others.
    pub troubles: Vec<String>,
    pub identity: Arc<Keypair>,
    /// Its vote key, which is also its vote account's address.
    pub vote: Arc<Keypair>,
    /// Whether it votes when started. At first, only nodes with stake in the genesis do.
    pub is_voter: bool,
    /// The view it published last.
    pub view: Option<Arc<View>>,
    /// Transactions submitted through its RPC since it last started.
    pub(super) handed_in: u64,
    /// The bank hash of every block it froze.
    pub blocks: BTreeMap<Slot, Hash>,
    /// The slots for which it froze two different blocks, even across restarts. There should be none.
    pub refrozen: BTreeSet<Slot>,
    /// The parent of every block it froze.
    pub parents: BTreeMap<Slot, Slot>,
    /// The bank hashes of the blocks it discarded in favour of another version, by slot.
    pub lost: BTreeMap<Slot, Hash>,
    /// The parents of the blocks it discarded.
    pub lost_parents: BTreeMap<Slot, Slot>,
    /// The slots it marked dead, and why.
    pub dead: BTreeMap<Slot, String>,
    /// The slots for which it reports that the leader signed two versions.
    pub duplicates: BTreeMap<Slot, String>,
    /// The slots it rooted, newest last.
    pub rooted: Vec<Slot>,
    /// The highest slot it knows to be finalized.
    pub finalized: Slot,
    /// The slots it voted for, across restarts, in the order of voting.
    pub voted: Vec<Slot>,
    /// Its votes as sent to the next leaders, across restarts.
    pub votes: Vec<VoteOnWire>,
    /// The leaders of the slots that it saw begin.
    pub started: BTreeMap<Slot, Pubkey>,
    /// Brings about the faults that verbs give it.
    pub(super) saboteur: Saboteur,
    pub(super) disk: Disk,
    /// Why it has ended by itself or refused to start, if it has.
    pub(super) failure: Option<String>,
    /// The node through which it finds the others when it starts.
    pub(super) entrypoint: usize,
    /// How it lies, once, in the first of its own slots from the given one on.
    pub fault: Option<(Fault, Slot)>,
    /// How it misbehaves towards nodes that fetch blocks from it.
    pub sync_fault: Option<SyncFault>,
    /// Its last such lie.
    pub(super) lie: Option<Lie>,
    /// Every slot it lied in.
    pub(super) lies: BTreeSet<Slot>,
    /// When it makes several versions of its block: which one each node gets, by node number.
    pub versions: Vec<usize>,
    /// The events held back while its process is halted.
    pub(super) pause: Option<Pause>,
    pub(super) clock: Clock,
}

/// The genesis of a world. Its keys and times are derived from the seed.
pub(super) fn genesis(config: &WorldConfig, hosts: &[Host], consensus: ConsensusKind) -> GenesisConfig {
    let staked = hosts.iter().zip(&config.stakes).filter(|(_, stake)| **stake > 0);
    let validators = staked
        .map(|(host, stake)| GenesisValidator {
            identity: host.identity.pubkey(),
            identity_lamports: 500 * LAMPORTS_PER_SOL,
            vote: host.vote.pubkey(),
            vote_authority: host.vote.pubkey(),
            vote_lamports: 0,
            stake: Keypair::new_from_array(Hash::new_from_array(host.vote.pubkey().to_bytes()).to_bytes()).pubkey(),
            delegated: stake * LAMPORTS_PER_SOL,
        })
        .collect();
    let faucet = World::faucet(config.seed).pubkey();
    let creation_time = i64::try_from(UNIX_START_MS / 1_000).expect("a year near ours");
    let mut genesis = LocalnetGenesis::new(creation_time, faucet, validators);
    genesis.tick_duration = config.slot / 64;
    genesis.leaders_ahead = config.leaders_ahead;
    genesis.slots_per_epoch = config.slots_per_epoch;
    genesis.first_slot = config.first_slot;
    genesis.hashes_per_tick = Some(HASHES_PER_TICK);
    let rules = GenesisRules::default().with_voters(hosts.iter().map(|host| &*host.vote));
    let rules = match consensus {
        ConsensusKind::Tower => rules,
        ConsensusKind::Alpenglow => rules.with_alpenglow(),
    };
    genesis.build_under(&rules).expect("a world's genesis is consistent")
}

/// The machines of a world, not yet started.
pub(super) fn hosts(config: &WorldConfig, rng: &mut ChaCha8Rng) -> Vec<Host> {
    let host = |stake: &u64| Host {
        node: None,
        recorder: None,
        store: Arc::new(MemoryStore::new()),
        tower: None,
        outset_us: 0,
        known: BTreeSet::new(),
        tower_policy: TowerPolicy::default(),
        restart: RestartOrder::default(),
        troubles: Vec::new(),
        identity: Arc::new(Keypair::new_from_array(rng.r#gen())),
        vote: Arc::new(Keypair::new_from_array(rng.r#gen())),
        is_voter: *stake > 0,
        view: None,
        handed_in: 0,
        blocks: BTreeMap::new(),
        refrozen: BTreeSet::new(),
        parents: BTreeMap::new(),
        lost: BTreeMap::new(),
        lost_parents: BTreeMap::new(),
        dead: BTreeMap::new(),
        duplicates: BTreeMap::new(),
        rooted: Vec::new(),
        finalized: Slot::ZERO,
        voted: Vec::new(),
        votes: Vec::new(),
        started: BTreeMap::new(),
        saboteur: Saboteur::default(),
        disk: Disk::default(),
        failure: None,
        entrypoint: 0,
        fault: None,
        sync_fault: None,
        lie: None,
        lies: BTreeSet::new(),
        versions: (0..config.stakes.len()).map(|node| node % 2).collect(),
        pause: None,
        clock: Clock::default(),
    };
    config.stakes.iter().map(host).collect()
}

impl Host {
    /// Passes an input to the recorder. Returns its answers.
    pub(super) fn record(&mut self, now: Now, input: RecorderInput) -> Vec<Input> {
        let mut answers = Vec::new();
        if let RecorderInput::Start { since, .. } = &input {
            self.clock.poh_since = *since;
        }
        if let Some(recorder) = &mut self.recorder {
            let paced = self.clock.poh_time(self.clock.read(now));
            let finishes = matches!(input, RecorderInput::Finish { .. });
            recorder.handle(paced, input, &mut answers);
            // The ticks of a timeout reach the node at once, and would overtake these. A real recorder has one queue.
            while finishes && recorder.poll_timeout().is_some_and(|due| paced.reached(due)) {
                recorder.handle_timeout(paced, &mut answers);
            }
        }
        answers.into_iter().map(Input::Poh).collect()
    }

    /// The slot it rooted last.
    #[must_use]
    pub fn root(&self) -> Slot {
        self.rooted.last().copied().unwrap_or_default()
    }

    /// The blocks from the first after genesis up to `root`, ascending. Empty if a link is missing.
    #[must_use]
    pub fn rooted_chain(&self, root: Slot) -> Vec<Slot> {
        let mut chain = Vec::new();
        let mut at = root;
        while at > Slot::ZERO {
            chain.push(at);
            let Some(parent) = self.parents.get(&at) else { return Vec::new() };
            at = *parent;
        }
        chain.reverse();
        chain
    }

    /// The parent that a slot's shreds in its ledger name.
    pub(super) fn stored_parent(&self, slot: Slot) -> Option<Slot> {
        let shred = Ledger::new(self.store.clone()).highest_data_shred(slot).ok()??;
        sundog_types::shred::View::read(&shred).ok()?.parent()
    }

    /// Records an event.
    pub(super) fn note(&mut self, event: &Event) {
        event.log();
        match event {
            Event::SlotStarted { slot, leader, .. } => {
                self.started.insert(*slot, *leader);
            }
            Event::BlockComplete { slot, parent, bank_hash, .. } => {
                if self.blocks.insert(*slot, *bank_hash).is_some_and(|before| before != *bank_hash) {
                    self.refrozen.insert(*slot);
                }
                self.parents.insert(*slot, *parent);
            }
            Event::Lost { slot, hash } => {
                self.blocks.remove(slot);
                self.lost_parents.extend(self.parents.remove(slot).map(|parent| (*slot, parent)));
                self.lost.insert(*slot, *hash);
            }
            Event::Dead { slot, why } => {
                self.dead.insert(*slot, why.clone());
            }
            Event::Duplicate { slot, why } => {
                self.duplicates.insert(*slot, why.clone());
            }
            Event::Voted { slot, .. } => self.voted.push(*slot),
            Event::Ballot { vote, mine: true, .. } => self.voted.push(vote.slot()),
            Event::Rooted { slot } => self.rooted.push(*slot),
            Event::Gossip(trouble) => self.troubles.push(trouble.to_string()),
            Event::Finalized { slot } => self.finalized = self.finalized.max(*slot),
            _ => {}
        }
    }

    /// Records a datagram sent from the vote socket, if it is a vote of this host.
    pub(super) fn note_vote(&mut self, bytes: &[u8]) -> Option<&VoteOnWire> {
        let transaction = bincode::deserialize::<VersionedTransaction>(bytes).ok();
        let parsed = transaction.as_ref().and_then(vote::parse_vote);
        let own = parsed.filter(|parsed| parsed.vote_account == self.vote.pubkey())?;
        self.votes.push(own.voted);
        self.votes.last()
    }
}

/// By the world's time. The machine itself goes by its own clocks.
impl Machine for Host {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        if let Some(node) = &mut self.node {
            self.saboteur.handle(node, self.clock.read(now), input, out);
        }
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        let (mut ticks, here) = (Vec::new(), self.clock.read(now));
        let paced = self.clock.poh_time(here);
        let due = |recorder: &&mut Recorder| recorder.poll_timeout().is_some_and(|due| paced.reached(due));
        if let Some(recorder) = self.recorder.as_mut().filter(due) {
            recorder.handle_timeout(paced, &mut ticks);
        }
        let Some(node) = &mut self.node else { return };
        for tick in ticks {
            self.saboteur.handle(node, here, Input::Poh(tick), out);
        }
        self.saboteur.handle_timeout(node, here, out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        let node = self.saboteur.poll_timeout(self.node.as_ref()?);
        let tick = self.recorder.as_ref().and_then(Recorder::poll_timeout);
        earliest(node, tick.map(|due| self.clock.poh_due(due))).map(|due| self.clock.when(due))
    }

    fn check_invariants(&self) {
        if let Some(node) = &self.node {
            node.check_invariants();
        }
        if let Some(recorder) = &self.recorder {
            recorder.check_invariants();
        }
    }
}
