//! Takes a snapshot every few slots, of the same block as the other nodes do.
//!
//! Copying the accounts takes a while, and the node does not wait for it. The block's bank keeps its state meanwhile,
//! even if the root passes it. That one copy serves joining nodes in two forms:
//!
//! - An *archive* is a single file. It is published once its block is finalized.
//! - A *sync directory* holds the accounts in compressed *parts*, for state sync. Once its block is finalized, it also
//!   gets a *draft*, which describes the state. *Certifying* the draft adds the votes that prove the state, and turns it
//!   into an *offer*, which peers can fetch (protocol/snapshots.md#offers).

use std::{
    fs,
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};
use sundog_backend::handles::{policies::Policies, shell::Shell};
use sundog_light::{Checkpoint, prove::Blocks, wire};
use sundog_node::{Input, View};
use sundog_runtime::{Bank, snapshot::SnapshotError, state_sync::Draft};
use sundog_startup::config::Settings;
use sundog_storage::{
    files,
    snapshots::{Name, archive, own::OwnArchives, root::Root as SyncDirectory},
};
use sundog_types::{Epoch, Hash, Slot};

/// Slots between two polls of the node's view. A block stays above the root for 32.
const POLL_EVERY_SLOTS: u32 = 4;
/// The slot time that paces the polls until the node has published its first view.
const STARTUP_SLOT_TIME: Duration = Duration::from_millis(20);
/// A ledger of this size holds over 100,000 idle blocks.
const LARGE_LEDGER_MIB: u32 = 1_024;
/// Each part of a snapshot beyond the first adds this much to the minimum time until the next snapshot. That keeps the
/// cost of snapshots to about a fiftieth of a core.
const COOLDOWN_PER_PART: Duration = Duration::from_millis(1_500);
/// A snapshot of up to this many parts is done too soon to delay replay.
const SMALL_PARTS_MAX: usize = 2;
/// A draft cannot be certified until this many blocks follow its own. The votes must be for a block at least 150 higher,
/// and they land in a block after that one.
const CERTIFY_AFTER_BLOCKS: usize = 151;
/// A draft that has no certificate after this many blocks is discarded. The search for votes covers only 128 blocks
/// beyond the first 150, so waiting longer would not help.
const DISCARD_AFTER_BLOCKS: usize = 300;
/// A chain with nothing but votes gets a snapshot once in this many intervals. Its blocks are quick to replay.
const IDLE_INTERVALS: u64 = 8;

/// A snapshot whose block is not finalized yet.
struct PendingSnapshot {
    name: Name,
    bank_hash: Hash,
    /// The state sync offer, still without its votes. `None` if this state cannot be offered.
    draft: Option<Draft>,
}

/// Detects that slots pass much faster than the slot time. A test is then waiting for them, and the snapshot interval
/// passes within a second.
#[derive(Default)]
struct FastSlotDetector {
    /// The processed slot at the last poll.
    previous_tip: u64,
    /// Polls since the last one at which a snapshot was allowed.
    deferred_polls: u64,
}

impl FastSlotDetector {
    /// Whether to take no snapshot at this poll. None is deferred for longer than the interval lasts at normal speed.
    fn should_defer(&mut self, tip: u64, interval: u64) -> bool {
        let slots_per_poll = u64::from(POLL_EVERY_SLOTS);
        let is_fast = tip.saturating_sub(self.previous_tip) > 2 * slots_per_poll;
        self.previous_tip = tip;

        if is_fast && self.deferred_polls * slots_per_poll < interval {
            self.deferred_polls += 1;
            return true;
        }
        self.deferred_polls = 0;
        false
    }
}

/// The block of a snapshot.
#[derive(Clone, Copy)]
struct Position {
    slot: Slot,
    epoch: Epoch,
}

impl Position {
    fn of(bank: &Bank) -> Self {
        Self {
            slot: bank.slot(),
            epoch: bank.epoch(),
        }
    }

    /// Whether this snapshot makes one at `later` unnecessary. `last_busy_slot` is the highest slot with a transaction
    /// other than a vote.
    fn covers(self, later: Self, last_busy_slot: Slot, interval: u64) -> bool {
        let has_only_votes_since = last_busy_slot <= self.slot;
        let is_same_epoch = self.epoch == later.epoch;

        // Even an idle chain gets one snapshot in each period of `IDLE_INTERVALS` intervals. Periods are counted from
        // slot 0, so that all nodes choose the same block.
        let period = |position: Self| position.slot.get() / interval / IDLE_INTERVALS;
        let is_same_period = period(self) == period(later);

        has_only_votes_since && is_same_epoch && is_same_period
    }
}

/// Takes snapshots.
pub(crate) struct SnapshotTaker {
    directory: PathBuf,
    archives: OwnArchives,
    /// The configured number of slots between snapshots. 0 turns them off.
    interval: u64,
    shell: Shell,
    blocks: Arc<dyn Blocks + Send + Sync>,
    /// The slot of the last snapshot that was due, even if it was skipped. It starts at the root, and is `None` only
    /// before the first poll.
    last_slot: Option<u64>,
    /// How many parts the last snapshot had.
    last_parts: usize,
    pending: Option<PendingSnapshot>,
    fast_slots: FastSlotDetector,
    skips_when_idle: bool,
    /// The newest snapshot that this run has taken, unless its fork was abandoned.
    newest: Option<Position>,
}

impl SnapshotTaker {
    /// Takes a snapshot every `interval` slots.
    pub(crate) fn new(
        archives: OwnArchives,
        interval: u64,
        shell: Shell,
        blocks: Arc<dyn Blocks + Send + Sync>,
    ) -> Self {
        Self {
            directory: archives.directory().to_owned(),
            archives,
            interval,
            shell,
            blocks,
            last_slot: None,
            last_parts: 0,
            pending: None,
            fast_slots: FastSlotDetector::default(),
            skips_when_idle: false,
            newest: None,
        }
    }

    /// Skips most snapshots of an idle chain, unless the operator chose the interval or a small ledger. Blocks are
    /// kept from the oldest snapshot on, so fewer snapshots could exceed its limit.
    pub(crate) fn skipping_when_idle(self, settings: &Settings) -> Self {
        let has_usual_interval = settings.snapshot_interval_slots() == Settings::defaults().snapshot_interval_slots();
        let has_other_limit = settings.ledger_slots.or(settings.limit_ledger_size).is_some();
        let has_room = !has_other_limit && settings.ledger_mib() >= LARGE_LEDGER_MIB;
        Self {
            skips_when_idle: has_usual_interval && has_room,
            ..self
        }
    }

    /// Runs until the runtime ends. With an interval of 0 it does nothing.
    pub(crate) async fn run(mut self) {
        while self.interval > 0 {
            let slot_duration = match self.shell.view.load_full() {
                Some(view) => slot_time(&view),
                None => STARTUP_SLOT_TIME,
            };
            tokio::time::sleep(slot_duration * POLL_EVERY_SLOTS).await;

            // A poll blocks on the disk, so the taker moves to a blocking thread and back.
            let polled = tokio::task::spawn_blocking(move || {
                if let Some(view) = self.shell.view.load_full() {
                    self.poll(&view);
                }
                self
            });
            let Ok(taker) = polled.await else { return };
            self = taker;
        }
    }

    /// Publishes or abandons the pending snapshot, or takes a new one if none is pending. Then certifies the drafts.
    fn poll(&mut self, view: &View) {
        if self.last_slot.is_none() {
            self.start_from(view.finalized.slot());
        }

        let tip = view.processed.slot().get();
        let is_deferred =
            Policies::of(&view.processed).defers_snapshots && self.fast_slots.should_defer(tip, self.interval);
        let result = match self.pending.take() {
            Some(pending) if is_on_fork_of(&view.finalized, &pending) => self.publish_archive(&pending),
            Some(pending) if is_on_fork_of(&view.processed, &pending) || tip < pending.name.slot => {
                // Its block may still be finalized.
                self.pending = Some(pending);
                Ok(())
            }
            Some(abandoned) => {
                // Another fork has passed the snapshot's slot. Rewind, so that a block of that fork can become due.
                self.last_slot = Some(view.finalized.slot().get().min(abandoned.name.slot));
                self.newest = None;
                Ok(())
            }
            None if is_deferred => Ok(()),
            None => match self.due_bank(view) {
                Some(bank) => self.take_snapshot(&bank, view),
                None => Ok(()),
            },
        };

        if let Err(error) = result.and_then(|()| self.certify_drafts(&view.finalized)) {
            let directory = self.directory.display();
            tracing::warn!(%error, %directory, "snapshot failed; check the disk, or disable snapshots with --snapshot-interval-slots 0");
        }
    }

    /// Stops serving the snapshots above the root, because a restart may have rolled back their blocks.
    fn start_from(&mut self, root: Slot) {
        match self.archives.set_aside_above(root) {
            Ok(moved) => {
                for path in moved {
                    let archive = path.display();
                    tracing::warn!(%root, %archive, "moved aside an archive that is newer than the root; delete it, or copy it into the ledger directory to start from it");
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot move aside the archives that are newer than the root; check the disk")
            }
        }
        for sync_directory in SyncDirectory::all_in(&self.directory) {
            if sync_directory.slot > root {
                sync_directory.remove();
            }
        }

        self.last_slot = Some(root.get());
        self.report_oldest_snapshot();
    }

    /// The slots between two snapshots: the interval, doubled until it outlasts the cooldown of the last snapshot.
    fn stride(&self, view: &View) -> u64 {
        let cooldown = COOLDOWN_PER_PART * self.last_parts.saturating_sub(1) as u32;
        let cooldown_slots = cooldown.div_duration_f64(slot_time(view)) as u64;
        let intervals = cooldown_slots.div_ceil(self.interval).next_power_of_two();
        self.interval.saturating_mul(intervals)
    }

    /// The bank to take a snapshot of now. At each multiple of the stride, that is the first bank that is not paying
    /// rewards. A node that has missed two of these boundaries takes its newest such bank instead.
    fn due_bank(&self, view: &View) -> Option<Arc<Bank>> {
        let stride = self.stride(view);
        if view.catching_up.is_some() {
            return None;
        }
        let last_slot = self.last_slot?;
        let tip = view.processed.slot().get();
        let boundary = tip - tip % stride;
        if boundary <= last_slot {
            return None;
        }

        // The unrooted banks from the tip back to the boundary, newest first.
        let ancestors = std::iter::successors(Some(Arc::clone(&view.processed)), |bank| bank.parent());
        let candidates: Vec<Arc<Bank>> = ancestors
            .take_while(|bank| bank.slot().get() >= boundary && !bank.is_rooted())
            .collect();
        let oldest = candidates.last()?;
        let includes_first_after_boundary = oldest.parent_slot().get() < boundary;

        // A joining node could not replay the blocks after a bank that is still paying for the previous epoch.
        let mut usable = candidates
            .into_iter()
            .filter(|bank| !bank.rewards_pending() && !bank.rewards_previous_epoch());
        let bank = if includes_first_after_boundary {
            usable.next_back()?
        } else if boundary - last_slot > stride {
            usable.next()?
        } else {
            return None;
        };

        // Our block gets its id a moment after it is frozen.
        if bank.block_id().is_some() { Some(bank) } else { None }
    }

    /// Whether the chain is idle, and the newest snapshot makes one of `bank` unnecessary.
    fn is_covered(&self, bank: &Bank, view: &View) -> bool {
        if !self.skips_when_idle {
            return false;
        }
        let Some(newest) = self.newest else { return false };

        // A snapshot that state sync cannot offer, now or later, is no substitute.
        let sync_directory = SyncDirectory::new(&self.directory, newest.slot);
        newest.covers(Position::of(bank), view.last_busy_slot, self.interval)
            && (sync_directory.offer().exists() || sync_directory.draft().exists())
    }

    fn take_snapshot(&mut self, bank: &Bank, view: &View) -> anyhow::Result<()> {
        self.last_slot = Some(bank.slot().get());
        if self.is_covered(bank, view) {
            return Ok(());
        }

        let pack = || archive::pack(bank, &SyncDirectory::new(&self.directory, bank.slot()), &self.directory);
        let packed = if self.last_parts > SMALL_PARTS_MAX {
            background_pool()?.install(pack)
        } else {
            pack()
        };

        match packed {
            Ok((name, parts)) => {
                self.last_parts = parts.len();
                self.newest = Some(Position::of(bank));
                let draft = |bank: &Bank| bank.can_be_rebuilt().then(|| Draft::new(bank, parts, &*self.blocks));
                let draft = bank.read(draft).ok().flatten().flatten();
                self.pending = Some(PendingSnapshot {
                    name,
                    bank_hash: bank.hash(),
                    draft,
                });
            }
            Err(error @ SnapshotError::Expired(_)) => tracing::warn!(slot = %bank.slot(), %error, "no snapshot"),
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Publishes an archive whose block is finalized, and removes the oldest ones.
    fn publish_archive(&self, pending: &PendingSnapshot) -> anyhow::Result<()> {
        let PendingSnapshot { name, draft, .. } = pending;
        if let Some(draft) = draft {
            files::write_whole(
                &SyncDirectory::new(&self.directory, draft.slot).draft(),
                &wire::encode(draft),
            )?;
        }
        archive::publish(name, &self.directory)?;
        // Peers can fetch the archive even if its export fails.
        let added = self.archives.add(name);

        tracing::info!(slot = name.slot, hash = %name.hash, "snapshot");
        let _ = self.shell.lanes.answer(Input::Snapshot {
            slot: Slot::new(name.slot),
            hash: name.hash,
        });
        self.report_oldest_snapshot();
        added
    }

    /// Offers the states whose votes have landed, and removes those that can never be offered.
    fn certify_drafts(&self, finalized: &Bank) -> anyhow::Result<()> {
        let pending_slot = self.pending.as_ref().map(|pending| pending.name.slot);
        for sync_directory in SyncDirectory::all_in(&self.directory) {
            let is_pending = Some(sync_directory.slot.get()) == pending_slot;
            if !sync_directory.offer().exists() && !is_pending {
                self.certify_or_discard(&sync_directory, finalized)?;
            }
        }
        Ok(())
    }

    /// Turns a directory's draft into an offer, or removes the directory. Does neither while the votes may still land.
    fn certify_or_discard(&self, sync_directory: &SyncDirectory, finalized: &Bank) -> anyhow::Result<()> {
        let slot = sync_directory.slot;
        let blocks_after = self.blocks.slots_from(slot.next(), DISCARD_AFTER_BLOCKS).len();
        if blocks_after < CERTIFY_AFTER_BLOCKS && sync_directory.draft().exists() {
            return Ok(());
        }

        let Some(draft) = read_draft(sync_directory) else {
            sync_directory.remove();
            return Ok(());
        };
        let Some(offer) = draft.certified(&*self.blocks, finalized) else {
            let votes_may_still_land = (CERTIFY_AFTER_BLOCKS..DISCARD_AFTER_BLOCKS).contains(&blocks_after);
            if !votes_may_still_land {
                sync_directory.remove();
            }
            return Ok(());
        };

        let checkpoint = Checkpoint::join(offer.anchored_checkpoints());
        sync_directory
            .publish(&wire::encode(&offer), &checkpoint)
            .inspect_err(|_| sync_directory.remove())?;
        tracing::info!(%slot, parts = offer.root.parts.len(), %checkpoint, "state offered");
        SyncDirectory::prune(&self.directory, SystemTime::now());
        Ok(())
    }

    /// Tells the node the slot of the oldest snapshot, because a node that joins from it needs every later block.
    fn report_oldest_snapshot(&self) {
        let archives = Name::all_in(&self.directory);
        let sync_directories = SyncDirectory::all_in(&self.directory);
        let archive_slots = archives.iter().map(|name| Slot::new(name.slot));
        let sync_slots = sync_directories.iter().map(|directory| directory.slot);
        if let Some(oldest) = sync_slots.chain(archive_slots).min() {
            let _ = self.shell.lanes.answer(Input::Serves { oldest });
        }
    }
}

/// `None` if the draft is missing or damaged.
fn read_draft(sync_directory: &SyncDirectory) -> Option<Draft> {
    let bytes = fs::read(sync_directory.draft()).ok()?;
    wire::decode::<Draft>(&bytes).ok()
}

/// One thread of low priority. On the shared pool, hashing the accounts would hold up the blocks that are being replayed.
fn background_pool() -> Result<rayon::ThreadPool, rayon::ThreadPoolBuildError> {
    const NAME: &str = "snapshot";
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(1)
        .thread_name(|_| NAME.into());
    pool.start_handler(|_| sundog_os::kernel::priority::move_to_background(NAME))
        .build()
}

fn slot_time(view: &View) -> Duration {
    Duration::from_nanos(view.finalized.nanoseconds_per_slot())
}

/// Whether a snapshot is of the bank's own block, or of one of its last 512 ancestors.
fn is_on_fork_of(bank: &Bank, snapshot: &PendingSnapshot) -> bool {
    bank.hash() == snapshot.bank_hash || bank.slot_hashes().contains(&(snapshot.name.slot, snapshot.bank_hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_slots_defer_a_snapshot_for_at_most_the_normal_duration_of_the_interval() {
        let mut detector = FastSlotDetector::default();
        let deferred = [4, 8, 108, 208, 308, 408, 412].map(|tip| detector.should_defer(tip, 8));
        assert_eq!(deferred, [false, false, true, true, false, true, false]);
    }

    #[test]
    fn a_snapshot_lasts_until_a_transaction_a_new_epoch_or_the_eighth_interval() {
        let at = |slot, epoch| Position {
            slot: Slot::new(slot),
            epoch: Epoch::new(epoch),
        };
        let covers = |later, busy| at(100, 0).covers(later, Slot::new(busy), 100);
        assert!(covers(at(200, 0), 100) && covers(at(703, 0), 0));
        assert!(!covers(at(200, 0), 101));
        assert!(!covers(at(200, 1), 0));
        assert!(!covers(at(800, 0), 0));
    }
}
