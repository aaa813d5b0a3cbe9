//! A simulated machine with one validator on it.
//!
//! `machine.rs` runs the node, its PoH recorder and its disk. `faults.rs` holds what has been broken on purpose, and
//! `observations.rs` records what the node reports, for tests and checkers to read.

mod clock;
pub(super) mod cpu;
pub(super) mod disk;
mod faults;
mod hashing;
mod machine;
mod observations;
pub(crate) mod sync_fault;

use self::{disk::Disk, faults::HostFaults, machine::Process, sync_fault::SyncFault};
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use sundog_ledger::MemoryStore;
use sundog_node::{Node, RestartOrder, TowerPolicy, View};
use sundog_poh::Recorder;
use sundog_types::{Hash, Pubkey, Slot, vote::VoteOnWire};

/// A simulated machine with one validator on it.
// The public fields are released API, so they cannot move into the parts. New state belongs in a part.
pub struct Host {
    // The machine.
    /// The node, while it is up.
    pub node: Option<Node>,
    /// The node's PoH recorder.
    pub recorder: Option<Recorder>,
    /// The database on its disk.
    pub store: Arc<MemoryStore>,
    /// The tower file on its disk.
    pub tower: Option<Vec<u8>>,
    /// The node's identity key.
    pub identity: Arc<Keypair>,
    /// The vote key, which is also the vote account's address.
    pub vote: Arc<Keypair>,
    /// Whether the node starts as a voter. By default, only nodes that are staked in the genesis do.
    pub is_voter: bool,
    /// What the node does if it starts without a tower file.
    pub tower_policy: TowerPolicy,
    /// The node's settings for a coordinated restart.
    pub restart: RestartOrder,
    pub(super) process: Process,
    pub(crate) cpu: cpu::Cpu,
    pub(super) disk: Disk,

    // Its faults.
    pub(crate) faults: HostFaults,
    /// How the node misbehaves as a bulk sync server.
    pub sync_fault: Option<SyncFault>,
    /// A fault in the node's first leader slot from the given one on. Prefer [`World::act`](crate::World::act).
    pub fault: Option<(crate::compat::fault::Fault, Slot)>,
    /// If [`Self::fault`] makes duplicate blocks: which version each host receives.
    pub versions: Vec<usize>,

    // What the node has reported, across restarts.
    /// The last view that it published.
    pub view: Option<Arc<View>>,
    /// The leader of each slot that it saw start.
    pub started: BTreeMap<Slot, Pubkey>,
    /// The bank hash of every block that it froze.
    pub blocks: BTreeMap<Slot, Hash>,
    /// The parent of every block that it froze.
    pub parents: BTreeMap<Slot, Slot>,
    /// The slots in which it froze a second block without dumping the first. There should be none.
    pub refrozen: BTreeSet<Slot>,
    /// The bank hashes of the blocks that it dumped because the cluster chose another version.
    pub lost: BTreeMap<Slot, Hash>,
    /// The parents of the blocks that it dumped.
    pub lost_parents: BTreeMap<Slot, Slot>,
    /// The slots that it marked dead, and why.
    pub dead: BTreeMap<Slot, String>,
    /// The slots that it marked duplicate, and why.
    pub duplicates: BTreeMap<Slot, String>,
    /// The slots that it voted for, in order.
    pub voted: Vec<Slot>,
    /// Its votes, as it sent them to the upcoming leaders.
    pub votes: Vec<VoteOnWire>,
    /// The slots that it rooted, in order.
    pub rooted: Vec<Slot>,
    /// The highest slot that it knows to be finalized.
    pub finalized: Slot,
    /// Its gossip connectivity warnings.
    pub troubles: Vec<String>,
}

impl Host {
    /// A host with new keys and an empty disk, in a cluster of this many `nodes`. Its node is not started yet.
    pub(super) fn new(stake: u64, nodes: usize, setup: super::config::Setup, rng: &mut ChaCha8Rng) -> Self {
        Self {
            node: None,
            recorder: None,
            store: Arc::new(MemoryStore::new()),
            tower: None,
            identity: Arc::new(Keypair::new_from_array(rng.r#gen())),
            vote: Arc::new(Keypair::new_from_array(rng.r#gen())),
            is_voter: stake > 0,
            tower_policy: TowerPolicy::default(),
            restart: RestartOrder::default(),
            process: Process { setup, ..Process::default() },
            cpu: cpu::Cpu::new(setup.slot_hashing),
            disk: Disk::default(),

            faults: HostFaults::default(),
            sync_fault: None,
            fault: None,
            versions: (0..nodes).map(|node| node % 2).collect(),

            view: None,
            started: BTreeMap::new(),
            blocks: BTreeMap::new(),
            parents: BTreeMap::new(),
            refrozen: BTreeSet::new(),
            lost: BTreeMap::new(),
            lost_parents: BTreeMap::new(),
            dead: BTreeMap::new(),
            duplicates: BTreeMap::new(),
            voted: Vec::new(),
            votes: Vec::new(),
            rooted: Vec::new(),
            finalized: Slot::ZERO,
            troubles: Vec::new(),
        }
    }
}
