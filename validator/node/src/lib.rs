//! The validator as one sans-I/O state machine that composes the protocols.
//!
//! # Design
//!
//! ```text
//!  datagrams --> gossip ----- peers, stakes ----> turbine, gulfstream
//!            --> turbine ---- entry batches ----> replay --- frozen banks ---> tower --- votes ---> gossip, leaders
//!            --> gulfstream - transactions -----> leading -- entries --------> broadcast --- shreds ---> turbine
//! ```
//!
//! [`Node`] is a [`Machine`]: inputs go in, effects come out. The shell drives one with sockets, threads and disks; the
//! simulator drives many in virtual time. Nothing here waits, and nothing heavy runs here: work leaves as [`Job`]s,
//! writes as batches.
//!
//! # Invariants
//! - What is known of a slot stands in one record, and a new root is one cut.
//! - The machines' effects are handled in the order in which they arose.
//! - A tower is durable before its vote leaves; a slot is marked as led, durably, before its first shred.
//!
//! # What this crate does not know
//! Any protocol's rules: they live in the machines that it composes. Nor sockets, threads, clocks and files.

mod alpenglow;
mod boot;
mod broadcast;
mod catch_up;
mod checks;
mod consensus;
mod discard;
mod fee_payer;
mod from_gossip;
mod holds;
mod instant;
mod intake;
mod job;
mod leading;
mod memory;
mod observer;
mod own_block;
mod ports;
mod reexecution;
mod replay;
mod replaying;
mod restart;
mod retention;
#[cfg(test)]
mod rig;
mod roots;
mod saboteur;
mod shred_buffer;
mod slots;
mod survey;
mod sync;
mod tower;
mod view;
mod waiting;
mod windows;
mod wiring;

pub use alpenglow::{History, HistoryError, VoteCheck};
pub use boot::{Boot, BootError, GossipSettings, SyncBounds, TowerPolicy, VERSION, stored, version};
pub use fee_payer::fee_payer_problem;
pub use from_gossip::ProofCheck;
pub use job::{Done, Job, ShredJob};
pub use observer::Observer;
pub use ports::{Effect, Event, Input, Socket, transactions_batch};
pub use replay::{ChainSoFar, Replay, Replayed, Start, Tally};
pub use restart::{RestartError, RestartOrder, WayBack, blocks_above, way_back};
pub use retention::{LEDGER_SLOTS_MIN, Retention};
pub use roots::meta_of;
pub use saboteur::{Lie, Saboteur};
pub use slots::{Frozen, Slots};
pub use sundog_runtime::FEATURE_SET;
pub use sundog_types::payments;
pub use survey::{discard_unrooted, survey};
pub use tower::{Divergence, VoteView, Witness, fork_blocks, votes_of};
pub use view::{BlockTimes, Counters, GossipNow, Sample, View};
pub use waiting::{Attendance, SUPERMAJORITY_PERCENT};

use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use sundog_gossip::Gossip;
use sundog_gulfstream::{self as gulfstream, Gulfstream};
use sundog_ledger::Ledger;
use sundog_runtime::Bank;
use sundog_turbine::{self as turbine, Turbine};
use sundog_types::{
    Effects, Machine, Now, Pubkey, Slot, machine::earliest, peer::Peer, schedule::Leaders, shred::View as ShredView,
    sign::Sign,
};

/// How often readers get a new view if nothing that happens renews it sooner.
const VIEW_EVERY: Duration = Duration::from_millis(500);
/// How often the node checks for work that no input triggers.
const TEND_EVERY: Duration = Duration::from_millis(500);

/// What a node is set up with.
struct Config {
    identity: Pubkey,
    /// The identity's key, for vote transactions.
    key: Arc<Keypair>,
    /// Signs what is not a transaction.
    signer: Arc<dyn Sign>,
    /// The vote account and the key that votes for it. `None`: the node follows without voting.
    voter: Option<Voter>,
    /// Length of a slot, from genesis.
    slot: Duration,
    /// Ticks in a slot, from genesis.
    ticks_per_slot: u64,
    /// The pace that the recorder has now.
    pace: sundog_poh::RecorderConfig,
    /// Which chain this is (protocol/shreds.md#version).
    shred_version: u16,
    /// The slot at which the chain begins, from genesis.
    first_slot: Slot,
    /// A node whose confirmed slot is further than this behind the cluster's says that it is behind.
    health_distance_slots: u64,
    omits: Omissions,
    /// Whether the node decides like the release that wrote version 2 recordings.
    replays_v2_recording: bool,
}

/// What a [`Saboteur`] makes a node leave out.
#[derive(Default)]
struct Omissions {
    slots: bool,
    votes: bool,
    block_ids: bool,
}

/// A vote account, and the keys that may vote for it.
#[derive(Clone)]
pub struct Voter {
    pub account: Pubkey,
    /// The vote account names one of them for each epoch.
    pub keys: Vec<Arc<Keypair>>,
}

impl Voter {
    /// The key that the account names in this bank's epoch. `Err` names it if it is not here.
    fn key(&self, bank: &Bank) -> Result<&Keypair, Pubkey> {
        let named = bank.authorized_voter(&self.account).unwrap_or_default();
        self.keys.iter().find(|key| key.pubkey() == named).map(|key| &**key).ok_or(named)
    }
}

/// The cluster, as this node sees it.
struct Cluster {
    leaders: Leaders,
    peers: Arc<Vec<Peer>>,
    /// The newest verified vote of every staked vote account.
    newest_votes: BTreeMap<Pubkey, Slot>,
    /// The tower of each of those votes whose last slot had no known leader. It shows the way to that slot.
    distant_towers: BTreeMap<Pubkey, Vec<Slot>>,
    /// The highest slot for which a shred or a vote has been seen.
    highest_seen: Slot,
    /// Whether nodes with two thirds of the stake were online at once since the start.
    saw_supermajority: bool,
    catch_up: catch_up::CatchUp,
}

/// What a node waits for after its start, before it votes or leads as usual.
struct Startup {
    started: Now,
    /// When the genesis was made, in milliseconds since the Unix epoch.
    genesis_ms: u64,
    first_vote: windows::FirstVote,
    /// Set while blocks of an earlier run are executed again: when one last came out of the ledger or was executed.
    reexecuting: Option<Now>,
    /// Set while the cluster restarts and too little of the stake is online.
    wait: Option<waiting::Wait>,
    /// The voter whose key was missing last.
    missing_voter: Option<Pubkey>,
}

/// A validator.
pub struct Node {
    /// The time of the present input.
    now: Now,
    /// What the node asks of the world, until the present input is handled.
    out: Effects<Effect>,
    queue: wiring::Queue,
    config: Config,
    gossip: Gossip,
    turbine: Turbine,
    sync: sync::BulkSync,
    protocol: &'static dyn consensus::Protocol,
    /// Both protocols have a state. That of the other one stays idle.
    tower: tower::State,
    alpenglow: alpenglow::State,
    gulfstream: Gulfstream,
    slots: Slots,
    roots: roots::Roots,
    leading: leading::Leading,
    cluster: Cluster,
    disk: memory::Disk,
    startup: Startup,
    checks: checks::Checks,
    view: view::Publisher,
    counters: Counters,
}

impl Node {
    /// Tells all machines of the root that the node starts from.
    fn start_at(&mut self, root: &Arc<Bank>) -> Effects<Effect> {
        self.startup.first_vote.was_stored(root.slot());
        self.enter_epochs(root);
        self.protocol.start(self, root);
        self.tell_gossip_root();
        self.turbine(turbine::Input::Root(root.slot()));
        self.protocol.go_on(self);
        let mut out = Vec::new();
        self.finish(&mut out);
        out
    }

    /// The node's identity.
    #[must_use]
    pub const fn identity(&self) -> Pubkey {
        self.config.identity
    }

    /// What it knows of each slot from its root on.
    #[must_use]
    pub const fn slots(&self) -> &Slots {
        &self.slots
    }

    /// The ledger it reads.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.disk.ledger
    }

    /// The account that this node votes with.
    fn account(&self) -> Option<Pubkey> {
        self.config.voter.as_ref().map(|voter| voter.account)
    }

    /// Hands out a check of something from gossip, unless the pool is too far behind. Returns whether it did.
    fn check(&mut self, job: Job) -> bool {
        if !self.checks.begin(&job) {
            self.counters.unchecked += 1;
            return false;
        }
        self.out.push(Effect::Run(job));
        true
    }

    fn is_own(&self, slot: Slot) -> bool {
        let made = self.leading.made(slot) && self.cluster.leaders.leader(slot) == Some(self.config.identity);
        made && self.slots.record(slot).is_none_or(|record| !record.own_was_replaced)
    }

    fn set_time(&mut self, now: Now) {
        self.now = now;
        self.gulfstream.trail.unix_ms = now.unix_ms;
    }

    fn take(&mut self, input: Input) {
        match input {
            Input::Gossip { from, bytes } => {
                if self.gossip.accept(self.now, from, bytes.len()).is_ok() {
                    self.check(Job::CheckGossip { from, bytes });
                }
            }
            Input::Shred { from, bytes } => self.turbine(turbine::Input::Shred { bytes, from }),
            Input::RepairResponse { from, bytes } => self.turbine(turbine::Input::RepairResponse { from, bytes }),
            Input::RepairRequest { from, bytes } => self.turbine(turbine::Input::RepairRequest { from, bytes }),
            Input::Transactions { source, packets } => self.gulf(gulfstream::Input::Packets { source, packets }),
            Input::Submit { packet, last_valid_block_height, retries_max } => {
                self.submitted(packet, last_valid_block_height, retries_max);
            }
            Input::Vote { from, bytes } => self.protocol.message(self, from, &bytes),
            Input::Done(done) => self.done(done),
            Input::Poh(effect) => self.lead_poh(effect),
            Input::Durable { id } => self.durable(id),
            Input::Sync(input) => self.sync(input),
            Input::Snapshot { slot, hash } => self.tell_of_snapshot(slot, hash),
            Input::Serves { oldest } => self.disk.kept.serve_from(oldest),
            Input::Stored { shreds } => {
                let slot = shreds.first().and_then(|shred| ShredView::read(shred).ok()).map(|shred| shred.slot());
                self.startup.first_vote.was_stored(slot.unwrap_or_default());
                self.recall_proof(slot.unwrap_or_default());
                // Only from here on can a block be late.
                self.startup.reexecuting = self.startup.reexecuting.map(|_| self.now);
                self.turbine(turbine::Input::Stored { shreds });
            }
        }
    }

    /// Handles all that the present input caused, and hands out what the node asks of the world.
    fn finish(&mut self, out: &mut Effects<Effect>) {
        self.protocol.after_input(self);
        self.settle();
        self.end_block_early();
        self.write_votes();
        self.write_transactions();
        self.publish();
        out.append(&mut self.out);
    }

    /// Does the work that no input triggers.
    fn tend(&mut self) {
        self.look_around();
        self.turbine(turbine::Input::Tip(self.clock_slot(self.now)));
        self.tell_upcoming();
        self.tell_chain();
        self.protocol.tend(self);
        self.check_leaders();
        self.track_catch_up();
        self.reexecution_timeout();
        self.log_holds();
    }
}

impl Machine for Node {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        self.set_time(now);
        let brings_blocks = matches!(input, Input::Shred { .. } | Input::RepairResponse { .. });
        if self.startup.wait.is_none() || !brings_blocks {
            self.take(input);
        }
        self.finish(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.set_time(now);
        self.machines_timeout();
        self.settle();
        self.protocol.lead_timeout(self);
        self.broadcast_pump();
        let due = self.disk.shred_buffer.take_due(now);
        self.keep_shreds(&due);
        if now.reached(self.view.tended.after(TEND_EVERY)) {
            self.view.tended = now;
            self.tend();
        }
        self.finish(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        [
            self.gossip.poll_timeout(),
            self.turbine.poll_timeout(),
            self.sync.machine.poll_timeout(),
            self.protocol.poll_timeout(self),
            self.gulfstream.poll_timeout(),
            self.early_end(),
            self.leading.broadcast.poll_timeout(),
            self.disk.shred_buffer.poll_timeout(),
            Some(self.view.due()),
            Some(self.view.tended.after(TEND_EVERY)),
        ]
        .into_iter()
        .fold(None, earliest)
    }
}
