//! Takes a snapshot every few slots, of the same block as the other nodes do.
//!
//! Copying the accounts takes a while, and nothing waits for it. So it copies those of a block above the root: what it
//! reads does not change. The archive gets its name once that block is final, and the parts are offered once the votes
//! for it can be shown.

use std::{
    fs,
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};
use sundog_config::Settings;
use sundog_handles::{policies::Policies, shell::Shell};
use sundog_join::Draft;
use sundog_light::{Checkpoint, prove::Blocks, wire};
use sundog_node::{Input, View};
use sundog_runtime::{Bank, snapshot::SnapshotError};
use sundog_storage::{
    files,
    snapshots::{Name, archive, root::Root},
};
use sundog_types::{Epoch, Hash, Slot};

/// Slots from one look to the next. A block stays above the root for 32.
const LOOK_EVERY_SLOTS: u32 = 4;
/// A ledger of this size holds over 100,000 idle blocks.
const ROOMY_LEDGER_MIB: u32 = 1_024;
/// Archives that are kept: the newest, and those that somebody has just heard of or still fetches.
const KEPT: usize = 3;
/// The time between snapshots for each of their parts, so that taking them costs about a fiftieth of a core.
const REST_FOR_PART: Duration = Duration::from_millis(1_500);
/// A snapshot of up to this many parts is done too soon to delay replay.
const SMALL_PARTS_MAX: usize = 2;
/// Blocks after which a root's votes are looked for, and after which it is given up without them.
const CERTIFIED_WITHIN: std::ops::Range<usize> = 151..300;
/// A chain with nothing but votes gets a snapshot once in this many intervals. Its blocks are quick to replay.
const IDLE_INTERVALS: u64 = 8;

/// A snapshot whose block is not final yet.
struct Waiting {
    name: Name,
    bank_hash: Hash,
    draft: Option<Draft>,
}

/// Notices that slots race. A test is then waiting, and the interval passes within a second.
#[derive(Default)]
struct Race {
    tip: u64,
    /// Looks since the last one at which a snapshot was allowed.
    looks: u64,
}

impl Race {
    /// Whether to take no snapshot at this look. None is put off for longer than the interval lasts at the usual pace.
    fn defers(&mut self, tip: u64, interval: u64) -> bool {
        let is_racing = tip.saturating_sub(std::mem::replace(&mut self.tip, tip)) > 2 * u64::from(LOOK_EVERY_SLOTS);
        let defers = is_racing && self.looks * u64::from(LOOK_EVERY_SLOTS) < interval;
        self.looks = if defers { self.looks + 1 } else { 0 };
        defers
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

    /// Whether this snapshot can stand in for a later one. The periods are aligned, so that all nodes save the same root.
    fn covers(self, later: Self, last_busy_slot: Slot, interval: u64) -> bool {
        let period = |position: Self| position.slot.get() / interval / IDLE_INTERVALS;
        last_busy_slot <= self.slot && self.epoch == later.epoch && period(self) == period(later)
    }
}

/// Takes snapshots.
pub(crate) struct Taker {
    directory: PathBuf,
    interval: u64,
    shell: Shell,
    blocks: Arc<dyn Blocks + Send + Sync>,
    /// The slot of the last snapshot, or the root at the start.
    last: Option<u64>,
    /// How many parts it had.
    parts: usize,
    waiting: Option<Waiting>,
    race: Race,
    rests_when_idle: bool,
    /// The newest snapshot that this run has taken, unless its fork lost.
    taken: Option<Position>,
}

impl Taker {
    /// Takes a snapshot every `interval` slots into a directory.
    pub(crate) fn new(directory: PathBuf, interval: u64, shell: Shell, blocks: Arc<dyn Blocks + Send + Sync>) -> Self {
        let (last, parts, waiting, race, taken) = Default::default();
        Self {
            directory,
            interval,
            shell,
            blocks,
            last,
            parts,
            waiting,
            race,
            rests_when_idle: false,
            taken,
        }
    }

    /// Skips most snapshots of an idle chain, unless the operator chose the interval or a small ledger. Blocks are
    /// kept from the oldest snapshot on, so fewer snapshots could exceed its limit.
    pub(crate) fn resting_when_idle(self, settings: &Settings) -> Self {
        let has_usual_interval = settings.snapshot_interval_slots() == Settings::defaults().snapshot_interval_slots();
        let has_other_limit = settings.ledger_slots.or(settings.limit_ledger_size).is_some();
        let has_room = !has_other_limit && settings.ledger_mib() >= ROOMY_LEDGER_MIB;
        Self {
            rests_when_idle: has_usual_interval && has_room,
            ..self
        }
    }

    /// Runs until the runtime ends. With an interval of 0 it does nothing.
    pub(crate) async fn run(mut self) {
        while self.interval > 0 {
            let slot = self
                .shell
                .view
                .load_full()
                .map_or(Duration::from_millis(20), |view| slot_time(&view));
            tokio::time::sleep(slot * LOOK_EVERY_SLOTS).await;
            let looked = tokio::task::spawn_blocking(move || {
                self.shell.view.load_full().inspect(|view| self.look(view));
                self
            });
            let Ok(taker) = looked.await else { return };
            self = taker;
        }
    }

    fn look(&mut self, view: &View) {
        if self.last.is_none() {
            self.begin(view.finalized.slot());
        }
        let is_deferred = Policies::of(&view.processed).defers_snapshots
            && self.race.defers(view.processed.slot().get(), self.interval);
        let looked = match self.waiting.take() {
            Some(waiting) if has_in_chain(&view.finalized, &waiting) => self.settle(&waiting),
            Some(waiting)
                if has_in_chain(&view.processed, &waiting) || view.processed.slot().get() < waiting.name.slot =>
            {
                self.waiting = Some(waiting);
                Ok(())
            }
            Some(lost) => {
                self.last = Some(view.finalized.slot().get().min(lost.name.slot));
                self.taken = None;
                Ok(())
            }
            None if is_deferred => Ok(()),
            None => self.due(view).map_or(Ok(()), |bank| self.take(&bank, view)),
        };
        if let Err(error) = looked.and_then(|()| self.certify(&view.finalized)) {
            let directory = self.directory.display();
            tracing::warn!(%error, %directory, "snapshot failed; check the disk, or disable snapshots with --snapshot-interval-slots 0");
        }
    }

    /// Removes what lies above the root, which a restart may have taken back.
    fn begin(&mut self, root: Slot) {
        for void in Name::all_in(&self.directory)
            .iter()
            .filter(|name| name.slot > root.get())
        {
            let _ = fs::remove_file(self.directory.join(void.to_string()));
        }
        Root::all_in(&self.directory)
            .iter()
            .filter(|void| void.slot > root)
            .for_each(Root::remove);
        self.last = Some(root.get());
        self.keep_blocks();
    }

    /// The first block after a multiple of the stride in which no rewards are being paid. A node that has missed two of
    /// these takes any block.
    fn due(&self, view: &View) -> Option<Arc<Bank>> {
        let rest = (REST_FOR_PART * self.parts.saturating_sub(1) as u32).div_duration_f64(slot_time(view)) as u64;
        let stride = self
            .interval
            .saturating_mul(rest.div_ceil(self.interval).next_power_of_two());
        let (last, tip) = (
            self.last.filter(|_| view.catching_up.is_none())?,
            view.processed.slot().get(),
        );
        let boundary = Some(tip - tip % stride).filter(|boundary| *boundary > last)?;
        let chain = std::iter::successors(Some(Arc::clone(&view.processed)), |bank| bank.parent());
        let since: Vec<Arc<Bank>> = chain
            .take_while(|bank| bank.slot().get() >= boundary && !bank.is_rooted())
            .collect();
        let is_in_time = since.last()?.parent_slot().get() < boundary;
        // A newcomer could not replay the blocks after a bank that is still paying for the previous epoch.
        let mut usable = since
            .into_iter()
            .filter(|bank| !bank.rewards_pending() && !bank.rewards_previous_epoch());
        let due = if is_in_time {
            usable.next_back()
        } else {
            usable.next().filter(|_| boundary - last > stride)
        };
        // Our own block gets its id a moment after it is frozen.
        due.filter(|bank| bank.block_id().is_some())
    }

    fn is_covered(&self, bank: &Bank, view: &View) -> bool {
        let Some(taken) = self.taken.filter(|_| self.rests_when_idle) else {
            return false;
        };
        let root = Root::new(&self.directory, taken.slot);
        taken.covers(Position::of(bank), view.last_busy_slot, self.interval)
            && (root.offer().exists() || root.draft().exists())
    }

    fn take(&mut self, bank: &Bank, view: &View) -> anyhow::Result<()> {
        self.last = Some(bank.slot().get());
        if self.is_covered(bank, view) {
            return Ok(());
        }

        let pack = || archive::pack(bank, &Root::new(&self.directory, bank.slot()), &self.directory);
        let packed = if self.parts > SMALL_PARTS_MAX {
            background_pool()?.install(pack)
        } else {
            pack()
        };
        match packed {
            Ok((name, parts)) => {
                self.parts = parts.len();
                self.taken = Some(Position::of(bank));
                let draft = bank
                    .can_be_rebuilt()
                    .then(|| Draft::new(bank, parts, &*self.blocks))
                    .flatten();
                self.waiting = Some(Waiting {
                    name,
                    bank_hash: bank.hash(),
                    draft,
                });
            }
            Err(error @ SnapshotError::Changed) => tracing::debug!(slot = %bank.slot(), %error, "no snapshot"),
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Names an archive whose block is final.
    fn settle(&self, Waiting { name, draft, .. }: &Waiting) -> anyhow::Result<()> {
        if let Some(draft) = draft {
            files::write_whole(&Root::new(&self.directory, draft.slot).draft(), &wire::encode(draft))?;
        }
        archive::publish(name, &self.directory)?;
        let all = Name::all_in(&self.directory);
        for old in &all[..all.len().saturating_sub(KEPT)] {
            let _ = fs::remove_file(self.directory.join(old.to_string()));
        }
        tracing::info!(slot = name.slot, hash = %name.hash, "snapshot");
        let _ = self.shell.lanes.answer(Input::Snapshot {
            slot: Slot::new(name.slot),
            hash: name.hash,
        });
        self.keep_blocks();
        Ok(())
    }

    /// Offers the roots whose votes have landed, and removes those that never will be.
    fn certify(&self, finalized: &Bank) -> anyhow::Result<()> {
        let waiting = self.waiting.as_ref().map(|waiting| waiting.name.slot);
        let is_open = |root: &Root| !root.offer().exists() && Some(root.slot.get()) != waiting;
        for root in Root::all_in(&self.directory).into_iter().filter(is_open) {
            let above = self.blocks.slots_from(root.slot.next(), CERTIFIED_WITHIN.end).len();
            if above < CERTIFIED_WITHIN.start && root.draft().exists() {
                continue;
            }
            let draft = fs::read(root.draft())
                .ok()
                .and_then(|bytes| wire::decode::<Draft>(&bytes).ok());
            match draft.map(|draft| draft.certified(&*self.blocks, finalized)) {
                Some(Some(offer)) => {
                    let checkpoint = Checkpoint::join(offer.anchored_checkpoints());
                    root.publish(&wire::encode(&offer), &checkpoint)
                        .inspect_err(|_| root.remove())?;
                    tracing::info!(slot = %root.slot, parts = offer.root.parts.len(), %checkpoint, "state offered");
                    Root::prune(&self.directory, SystemTime::now());
                }
                Some(None) if CERTIFIED_WITHIN.contains(&above) => {}
                _ => root.remove(),
            }
        }
        Ok(())
    }

    /// Tells the node which blocks newcomers need.
    fn keep_blocks(&self) {
        let archives = Name::all_in(&self.directory)
            .into_iter()
            .map(|name| Slot::new(name.slot));
        if let Some(oldest) = Root::all_in(&self.directory)
            .iter()
            .map(|root| root.slot)
            .chain(archives)
            .min()
        {
            let _ = self.shell.lanes.answer(Input::Serves { oldest });
        }
    }
}

/// One thread of low priority. On the shared pool, hashing the accounts would hold up the blocks that are being replayed.
fn background_pool() -> Result<rayon::ThreadPool, rayon::ThreadPoolBuildError> {
    const NAME: &str = "snapshot";
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(1)
        .thread_name(|_| NAME.into());
    pool.start_handler(|_| sundog_platform::kernel::priority::move_to_background(NAME))
        .build()
}

fn slot_time(view: &View) -> Duration {
    Duration::from_nanos(view.finalized.nanoseconds_per_slot())
}

/// Whether a snapshot is of the bank's own block, or of one of its last 512 ancestors.
fn has_in_chain(bank: &Bank, snapshot: &Waiting) -> bool {
    bank.hash() == snapshot.bank_hash || bank.slot_hashes().contains(&(snapshot.name.slot, snapshot.bank_hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn racing_slots_put_off_a_snapshot_for_at_most_the_usual_length_of_the_interval() {
        let mut race = Race::default();
        let deferred = [4, 8, 108, 208, 308, 408, 412].map(|tip| race.defers(tip, 8));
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
