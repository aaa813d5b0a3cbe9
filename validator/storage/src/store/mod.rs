//! The ledger directory: the storage contract over fjall, a log-structured merge tree in pure Rust.
//!
//! There is one keyspace for each [`Space`]. A batch is one entry of the journal that they share, so that after a crash
//! it is there whole or not at all. A batch that need not be durable is handed to the operating system at once: it
//! survives the death of the process, but not that of the machine.
//!
//! Shreds, results and other large values are not in the database but in append-only segments (`crate::segments`), so
//! they are compressed once and never compacted. Rows that an earlier version wrote are read as they are.

mod checks;
mod error;
mod rows;
pub mod salvage;

pub use error::OpenError;

use crate::{
    durability::Durability,
    ledger_files::{
        self, Damage, Found, KEYSPACES, Problem, VERSION_FILE,
        seal::{self, SpaceProgress, Synced},
    },
    segments::{OnDamage, Pointer, Segments, Survey},
};
use bytes::Bytes;
use checks::{DamagedRows, check_pointers, progress};
use error::{advice, remedy, unread, why};
use fjall::{
    AbstractTree as _, CompressionType, Database, Keyspace, KeyspaceCreateOptions, PersistMode,
    compaction::Leveled,
    config::{BlockSizePolicy, CompressionPolicy, PinningPolicy},
};
use rows::{Change, Rows};
use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use sundog_os::kernel::priority;
use sundog_types::{
    lock,
    store::{Batch, Space, Store, StoreError, Tenants, Visit},
};

/// The least that lsm-tree wants for each shard of its block cache. A smaller shard cannot hold a table's filter.
const CACHE_SHARD_BYTES: u64 = 1_000_000;
/// The most shards that it makes, however many cores there are.
const CACHE_SHARDS_MAX: usize = 256;
/// Room for the journals on disk: the least that fjall accepts.
const JOURNAL_BYTES: u64 = 64 << 20;
/// Files kept open: a ledger of a day has some dozens of tables.
const OPEN_FILES: usize = 128;
/// One thread writes memory out and merges tables. With two, fjall 3.1 reserves the first for writing out, and that one
/// puts every merge back into the queue, again and again while the second is busy with one, which wastes a whole core.
const WORKERS: usize = 1;
/// The name that fjall gives that thread.
const WORKER_THREAD: &str = "fjall:worker";
/// What the accounts collect in memory before they are written out. Smaller tables mean less memory and more merging.
const ACCOUNTS_MEMTABLE_BYTES: u64 = 2 << 20;
/// The same for the other spaces.
const SMALL_MEMTABLE_BYTES: u64 = 512 << 10;
/// What a space may collect if it fills faster than in [`COLLECT`]. The few megabytes that suit a node at rest would be
/// merged with all older tables several times a second.
const BUSY_MEMTABLE_BYTES: u64 = 8 << 20;
const COLLECT: Duration = Duration::from_secs(10);
/// The size of tables. Every new table overlaps the last one, if only by its seal, so that one is written again with
/// each merge.
const TABLE_BYTES: u64 = 8 << 20;
/// How many new tables are merged at once in a space whose keys are scattered. Each merge rewrites the whole next level,
/// so fjall's default of four would do that every 40 s under load. fjall throttles writes at twenty.
const SCATTERED_TABLES_PER_MERGE: u8 = 10;
/// Bytes of a table that are read together.
const BLOCK_BYTES: u32 = 4 << 10;

/// How often a directory that is in use is tried, and how long apart: a process that was just killed releases it within
/// moments.
const TRIES: u32 = 3;
const TRY_EVERY: Duration = Duration::from_millis(100);

/// Called with the reason why a ledger cannot be read any more.
type Alarm = Box<dyn Fn(&str) + Send + Sync>;

/// A store on disk.
pub struct FjallStore {
    path: PathBuf,
    database: Database,
    /// In the order of [`Space::ALL`].
    keyspaces: Vec<Keyspace>,
    segments: Segments,
    /// Empty unless the store was opened for a repair. These rows read as absent.
    damaged: DamagedRows,
    progress: Mutex<SpaceProgress>,
    /// Whether busy spaces may collect more. A directory keeps the options that it was made with, and with those of
    /// ledger format 3, fjall itself asks for a table at the small sizes.
    may_collect: bool,
    /// When each space was last written out.
    written_out: Mutex<[Instant; Space::COUNT]>,
    /// The number of the newest journal when it was last looked up.
    journal: AtomicU64,
    /// The file that says up to which batch everything is on disk.
    synced: File,
    /// Whether that file is sure to be on disk, with whatever batch.
    has_synced_file: AtomicBool,
    durability: Durability,
    alarm: OnceLock<Alarm>,
    has_failed: AtomicBool,
    tenants: Tenants,
}

impl FjallStore {
    /// Whether there is a store at this path. Nothing is created.
    #[must_use]
    pub fn is_at(path: &Path) -> bool {
        path.join(VERSION_FILE).is_file() && path.join(KEYSPACES).is_dir()
    }

    /// Opens a directory, or creates it. One that lacks something that was written is refused, and left as it is.
    ///
    /// # Errors
    /// If another process has it open, if it is damaged, or if it cannot be read or written.
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        Self::open_as(path, Durability::PowerCut, OnDamage::Refuse)
    }

    /// The same with [`Durability::ProcessCrash`]. Commits survive a power cut only after [`Self::sync`].
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn open_left_to_system(path: &Path) -> Result<Self, OpenError> {
        Self::open_as(path, Durability::ProcessCrash, OnDamage::Refuse)
    }

    fn open_as(path: &Path, durability: Durability, on_damage: OnDamage) -> Result<Self, OpenError> {
        let wrong = |problem| OpenError::new(path, problem);
        let failed = |source| {
            wrong(Problem::Io {
                path: path.into(),
                source,
            })
        };
        crate::disk::create_dir_all(path).map_err(failed)?;
        let mut tries = 1;
        let held = loop {
            match ledger_files::hold(path).map_err(wrong)? {
                Some(held) => break held,
                None if tries == TRIES => return Err(OpenError::InUse(path.to_owned())),
                None => std::thread::sleep(TRY_EVERY),
            }
            tries += 1;
        };

        ledger_files::swap::swap(path).map_err(failed)?;
        let (found, survey) = ledger_files::look_with_segments(path, on_damage).map_err(wrong)?;
        ledger_files::remove_journal_metadata(path).map_err(wrong)?;
        drop(held);

        let database = Self::database(path).map_err(|cause| match cause {
            fjall::Error::Locked => OpenError::InUse(path.to_owned()),
            cause => OpenError::Failed {
                path: path.to_owned(),
                cause,
            },
        })?;
        let store = Self::with(path, database, &found, survey).map_err(wrong)?;
        Ok(Self { durability, ..store })
    }

    fn database(path: &Path) -> fjall::Result<Database> {
        Database::builder(path)
            .cache_size(cache_bytes())
            .max_journaling_size(JOURNAL_BYTES)
            .max_cached_files(Some(OPEN_FILES))
            .worker_threads(WORKERS)
            .open()
    }

    fn with(path: &Path, database: Database, found: &Found, mut survey: Survey<'_>) -> Result<Self, Problem> {
        let mut keyspaces = Vec::with_capacity(Space::ALL.len());
        for space in Space::ALL {
            if found.written && !database.keyspace_exists(space.name()) {
                return Err(Damage::Space(space.name()).into());
            }
            keyspaces.push(
                database
                    .keyspace(space.name(), || options(space))
                    .map_err(|cause| unread(path, cause))?,
            );
        }
        let progress = Mutex::new(progress(&keyspaces, found).map_err(|cause| unread(path, cause))??);
        let damaged = check_pointers(path, &keyspaces, &mut survey)?;
        let file = path.join(seal::SYNCED_FILE);
        let synced = File::options().write(true).create(true).truncate(false).open(&file);
        let synced = synced.map_err(|source| Problem::Io { path: file, source })?;
        let merging = Space::ALL.map(|space| options(space).compaction_strategy.get_config());
        Ok(Self {
            may_collect: keyspaces
                .iter()
                .all(|keyspace| merging.contains(&keyspace.config.compaction_strategy.get_config())),
            path: path.to_owned(),
            database,
            keyspaces,
            segments: Segments::new(&survey),
            damaged,
            progress,
            written_out: Mutex::new([Instant::now(); Space::COUNT]),
            journal: AtomicU64::new(found.journal),
            synced,
            has_synced_file: AtomicBool::new(found.synced.batch > 0),
            durability: Durability::PowerCut,
            alarm: OnceLock::new(),
            has_failed: AtomicBool::new(false),
            tenants: Tenants::default(),
        })
    }

    /// From now on, readers are never told that something does not exist because it cannot be read. They wait for ever
    /// instead, and `alarm` is called with the reason. It must end the process.
    pub fn on_failure(&self, alarm: impl Fn(&str) + Send + Sync + 'static) {
        let _ = self.alarm.set(Box::new(alarm));
    }

    /// Whether a reader waits for ever for something that cannot be read.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// The ledger directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// What a durable commit survives.
    #[must_use]
    pub const fn durability(&self) -> Durability {
        self.durability
    }

    /// Waits until everything that was committed before is on disk, even if commits do not wait for that.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn sync(&self) -> io::Result<()> {
        let progress = lock(&self.progress);
        let (on_disk, unused) = (progress.synced(), self.segments.unused());
        drop(progress);
        self.segments.sync()?;
        for journal in ledger_files::journal_paths(&self.path)? {
            match File::open(&journal) {
                Ok(file) => file.sync_all()?,
                // The journal was deleted, because all of it is in the tables.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        self.record_synced(&on_disk, &unused)?;
        let _no_commits = lock(&self.progress);
        self.write_out_full(true).map_err(io::Error::other)
    }

    /// Records what is on disk, and deletes the segments that were unused by then.
    fn record_synced(&self, on_disk: &Synced, unused: &[u32]) -> io::Result<()> {
        self.synced.write_all_at(&on_disk.encode(), 0)?;
        // A start checks the values of all batches after the recorded one. So it needs some record, and one that is
        // newer than every batch that points into a deleted segment.
        if !unused.is_empty() || (on_disk.batch > 0 && !self.has_synced_file.load(Ordering::Relaxed)) {
            self.synced.sync_all()?;
            self.has_synced_file.store(true, Ordering::Relaxed);
        }
        unused.iter().try_for_each(|segment| self.segments.remove(*segment))
    }

    /// The number of the newest journal. The database starts a new one now and then, and does not report it.
    fn newest_journal(&self) -> u64 {
        let known = self.journal.load(Ordering::Relaxed);
        let newest = (known..).find(|number| !ledger_files::journal_path(&self.path, number + 1).exists());
        let newest = newest.expect("there is an end");
        self.journal.store(newest, Ordering::Relaxed);
        newest
    }

    /// Bytes on disk, journals included; 0 if unknown. The journal being written counts with its 64 MiB from the start,
    /// although its file is sparse.
    #[must_use]
    pub fn disk_bytes(&self) -> u64 {
        self.database
            .disk_space()
            .map_or(0, |bytes| bytes + self.segments.disk_bytes())
    }

    fn keyspace(&self, space: Space) -> &Keyspace {
        &self.keyspaces[space as usize]
    }

    fn try_commit(&self, batch: &Batch, durable: bool) -> fjall::Result<()> {
        let waits = durable && self.durability == Durability::PowerCut;
        let mode = if waits {
            PersistMode::SyncAll
        } else {
            PersistMode::Buffer
        };
        let mut progress = lock(&self.progress);
        let rows = Rows::separate(batch, &self.keyspaces, &self.segments)?;
        if waits {
            self.segments.sync()?;
        }
        if rows.changes.is_empty() {
            self.database.persist(mode)?;
        } else {
            let journal = self.newest_journal();
            if journal > progress.journal {
                // The database has asked for every space to be written out, so that it can delete the old journal. Done
                // here, no table can hold a pointer that is newer than the segments on disk.
                Space::ALL.into_iter().try_for_each(|space| self.write_out(space))?;
            }
            let changed = rows.changes.iter().map(|change| change.space);
            let (seals, after) = seal::next_changing(&progress, changed, self.database.seqno());
            let mut changes = self.database.batch().durability(Some(mode));
            for Change { space, key, value } in &rows.changes {
                match value {
                    Some(value) => changes.insert(self.keyspace(*space), *key, &value[..]),
                    None => changes.remove(self.keyspace(*space), *key),
                }
            }
            for row in seals {
                changes.insert(&self.keyspaces[row.space], seal::KEY, row.encode());
            }
            changes.commit()?;
            *progress = SpaceProgress { journal, ..after };
            self.segments.release(&rows.released);
            self.write_out_full(self.durability == Durability::PowerCut)?;
        }
        if waits {
            self.record_synced(&progress.synced(), &self.segments.unused())?;
        }
        Ok(())
    }

    fn write_out(&self, space: Space) -> fjall::Result<()> {
        self.segments.sync()?;
        self.keyspace(space).rotate_memtable().map(drop)
    }

    /// Has the worker write out what is full in memory. fjall asks for it with each commit until it is done; if commits
    /// come faster than the worker merges, the requests fill the worker's queue, and it then waits for ever for room in
    /// its own queue. Done here at once, there is one request for each full memtable.
    ///
    /// fjall flushes a new table while it holds a lock that readers need. Unless `may_wait` is set, tables are therefore
    /// postponed, while memory allows, until [`Self::sync`] has just seen the disk respond.
    fn write_out_full(&self, may_wait: bool) -> fjall::Result<()> {
        for (space, last) in Space::ALL.into_iter().zip(&mut *lock(&self.written_out)) {
            let size = self.keyspace(space).tree.active_memtable().size();
            let may_collect =
                self.may_collect && size <= BUSY_MEMTABLE_BYTES && (last.elapsed() < COLLECT || !may_wait);
            if size > memtable_bytes(space) && !may_collect {
                if space == Space::Accounts {
                    // The nodes of a localnet compact their accounts at the same moment, which would delay replay.
                    priority::move_to_background(WORKER_THREAD);
                }
                *last = Instant::now();
                self.write_out(space)?;
            }
        }
        Ok(())
    }

    /// What cannot be read must not be taken for something that does not exist.
    fn unreadable(&self, cause: &fjall::Error) -> StoreError {
        self.fail(why(cause), &advice(cause, &self.path))
    }

    fn fail(&self, why: String, advice: &str) -> StoreError {
        if let Some(alarm) = self.alarm.get() {
            self.has_failed.store(true, Ordering::Release);
            alarm(&format!(
                "the ledger in {} cannot be read ({why}); {advice}",
                self.path.display()
            ));
            loop {
                std::thread::park();
            }
        }
        StoreError(why)
    }

    /// The rows that readers may see: only the seal lies behind them.
    fn within(&self, space: Space, from: &[u8], to: &[u8]) -> impl DoubleEndedIterator<Item = fjall::Guard> + use<> {
        let to = to.min(&seal::KEY[..]);
        (from < to)
            .then(|| self.keyspace(space).range(from..to))
            .into_iter()
            .flatten()
    }

    fn row(&self, space: Space, key: &[u8]) -> Result<Option<fjall::Slice>, StoreError> {
        self.keyspace(space).get(key).map_err(|cause| self.unreadable(&cause))
    }

    /// The value that a row holds or points to. `None` if the row was removed after it was read, and its segment too.
    fn value(&self, space: Space, key: &[u8], mut row: fjall::Slice) -> Result<Option<Bytes>, StoreError> {
        while let Some(pointer) = Pointer::decode(space, &row) {
            let problem = match self.segments.read(pointer) {
                Ok(value) => return Ok(Some(value)),
                Err(problem) => problem,
            };
            match (self.row(space, key)?, problem) {
                (None, _) => return Ok(None),
                _ if self.damaged.contains(&(space, key.to_vec())) => return Ok(None),
                (Some(newer), _) if newer != row => row = newer,
                (_, Problem::Io { source, .. }) => return Err(self.unreadable(&source.into())),
                (_, damage) => return Err(self.fail(damage.to_string(), &remedy(&self.path))),
            }
        }
        Ok(Some(Bytes::copy_from_slice(&row)))
    }

    fn read(
        &self,
        space: Space,
        rows: &mut dyn Iterator<Item = fjall::Guard>,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let mut pairs = Vec::new();
        while pairs.len() < limit
            && let Some(row) = rows.next()
        {
            let (key, row) = row.into_inner().map_err(|cause| self.unreadable(&cause))?;
            pairs.extend(
                self.value(space, &key, row)?
                    .map(|value| (Bytes::copy_from_slice(&key), value)),
            );
        }
        Ok(pairs)
    }
}

// `keyspace` indexes by the variant's number.
const _: () = {
    let mut at = 0;
    while at < Space::ALL.len() {
        assert!(Space::ALL[at] as usize == at);
        at += 1;
    }
};

fn memtable_bytes(space: Space) -> u64 {
    if space == Space::Accounts {
        ACCOUNTS_MEMTABLE_BYTES
    } else {
        SMALL_MEMTABLE_BYTES
    }
}

fn options(space: Space) -> KeyspaceCreateOptions {
    // The indexes are mostly hashes.
    let is_index = matches!(space, Space::Signatures | Space::Addresses);
    let compression = if is_index {
        CompressionType::None
    } else {
        CompressionType::Lz4
    };
    let mut options = KeyspaceCreateOptions::default();
    if space == Space::Accounts {
        // Every new address is looked up. A table's filter is read whole, and a few dozen would fill the block cache.
        let pinned = PinningPolicy::all(true);
        options = options
            .filter_block_pinning_policy(pinned.clone())
            .index_block_pinning_policy(pinned);
    }
    let mut merging = Leveled::default().with_table_target_size(TABLE_BYTES);
    if is_index || matches!(space, Space::Accounts | Space::Singles) {
        merging = merging.with_l0_threshold(SCATTERED_TABLES_PER_MERGE);
    }
    options
        .max_memtable_size(BUSY_MEMTABLE_BYTES)
        .compaction_strategy(Arc::new(merging))
        .data_block_size_policy(BlockSizePolicy::all(BLOCK_BYTES))
        .data_block_compression_policy(CompressionPolicy::all(compression))
}

impl Store for FjallStore {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.row(space, key)?
            .map_or(Ok(None), |row| self.value(space, key, row))
    }

    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        self.read(space, &mut self.within(space, from, to), limit)
    }

    fn range_back(
        &self,
        space: Space,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        self.read(space, &mut self.within(space, from, to).rev(), limit)
    }

    fn keys(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<Bytes>, StoreError> {
        let mut keys = Vec::new();
        for row in self.within(space, from, to).take(limit) {
            keys.push(Bytes::copy_from_slice(
                &row.key().map_err(|cause| self.unreadable(&cause))?,
            ));
        }
        Ok(keys)
    }

    fn scan(&self, space: Space, each: &mut Visit<'_>) -> Result<(), StoreError> {
        for row in self.within(space, &[], &seal::KEY) {
            let (key, row) = row.into_inner().map_err(|cause| self.unreadable(&cause))?;
            let goes_on = match Pointer::decode(space, &row) {
                Some(_) => self.value(space, &key, row)?.is_none_or(|value| each(&key, &value)),
                None => each(&key, &row),
            };
            if !goes_on {
                break;
            }
        }
        Ok(())
    }

    fn commit(&self, batch: &Batch, durable: bool) -> Result<(), StoreError> {
        self.try_commit(batch, durable).map_err(|cause| StoreError(why(&cause)))
    }

    fn tenants(&self) -> &Tenants {
        &self.tenants
    }

    fn memory_bytes(&self) -> u64 {
        let pinned = |keyspace: &Keyspace| keyspace.tree.pinned_filter_size() + keyspace.tree.pinned_block_index_size();
        let pinned: usize = self.keyspaces.iter().map(pinned).sum();
        self.database.write_buffer_size() + self.database.cache_size() + pinned as u64
    }
}

#[cfg(test)]
mod damage;
#[cfg(test)]
mod segment_tests;

/// Bytes of table blocks kept in memory, over all spaces. Most reads are of recent writes, which are in memory anyway, so
/// this is the smallest cache that works: it has four shards for each core, rounded up to a power of two.
fn cache_bytes() -> u64 {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let shards = (4 * cores).next_power_of_two().min(CACHE_SHARDS_MAX);
    shards as u64 * CACHE_SHARD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use sundog_ledger::MemoryStore;

    fn open(path: &Path) -> FjallStore {
        FjallStore::open(path).expect("a directory")
    }

    pub(crate) fn everything(store: &dyn Store) -> Vec<(Space, Vec<(Bytes, Bytes)>)> {
        let all = |space| store.range(space, &[], &[0xff; 100], usize::MAX).unwrap();
        Space::ALL.into_iter().map(|space| (space, all(space))).collect()
    }

    #[test]
    fn a_batch_over_several_spaces_is_there_after_reopening() {
        let directory = tempfile::tempdir().unwrap();
        let mut batch = Batch::default();
        for space in Space::ALL {
            batch.put(space, vec![1, 2], space.name().as_bytes().to_vec());
            batch.put(space, vec![1, 3], Bytes::new());
            batch.delete(space, vec![9]);
        }
        let store = open(directory.path());
        store.commit(&batch, true).unwrap();
        let before = everything(&store);
        drop(store);
        let store = open(directory.path());
        assert_eq!(everything(&store), before);
        for space in Space::ALL {
            assert_eq!(
                store.get(space, &[1, 2]).unwrap().as_deref(),
                Some(space.name().as_bytes())
            );
            assert_eq!(store.get(space, &[1, 3]).unwrap().as_deref(), Some(&[][..]));
            assert_eq!(store.get(space, &[9]).unwrap(), None);
        }
    }

    #[test]
    fn the_later_change_of_a_key_in_a_batch_wins() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path());
        let mut batch = Batch::default();
        batch.put(Space::Slots, vec![1], vec![1]);
        batch.put(Space::Slots, vec![1], vec![2]);
        batch.put(Space::Slots, vec![2], vec![1]);
        batch.delete(Space::Slots, vec![2]);
        store.commit(&batch, false).unwrap();
        let expected = [(Bytes::from_static(&[1]), Bytes::from_static(&[2]))];
        assert_eq!(store.range(Space::Slots, &[], &[9], 9).unwrap(), expected);
    }

    #[test]
    fn a_directory_in_use_is_refused_by_name() {
        let directory = tempfile::tempdir().unwrap();
        let _first = open(directory.path());
        assert!(matches!(FjallStore::open(directory.path()), Err(OpenError::InUse(_))));
    }

    #[test]
    fn a_file_in_place_of_a_directory_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(matches!(FjallStore::open(file.path()), Err(OpenError::Failed { .. })));
    }

    #[test]
    fn an_empty_durable_batch_only_syncs() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path());
        store.commit(&Batch::default(), true).unwrap();
        assert!(everything(&store).iter().all(|(_, rows)| rows.is_empty()));
    }

    #[test]
    fn what_is_full_in_memory_is_written_out_by_the_commit_that_fills_it() {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path());
        let mut written = 0;
        for number in 0..3_000_u32 {
            let mut batch = Batch::default();
            batch.put(Space::Singles, number.to_be_bytes().to_vec(), vec![1; 16_000]);
            store.commit(&batch, false).unwrap();
            let size = store.keyspace(Space::Singles).tree.active_memtable().size();
            assert!(size <= BUSY_MEMTABLE_BYTES, "{size} bytes after commit {number}");
            written += usize::from(size == 0);
        }
        assert!(
            written >= 5,
            "48 MB fill the memtable of a busy space several times: {written}"
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]

        /// Both stores keep the same contract, so that what holds in the simulator holds on disk.
        #[test]
        fn disk_and_memory_answer_alike(
            batches in proptest::collection::vec(
                (proptest::collection::vec((0usize..8, 0u8..16, proptest::option::of(any::<u8>())), 0..12), any::<bool>()),
                1..12,
            ),
            from in proptest::collection::vec(0u8..16, 0..2),
            to in proptest::collection::vec(0u8..16, 0..2),
            limit in 0usize..8,
        ) {
            let directory = tempfile::tempdir().unwrap();
            let disk = open(directory.path());
            let memory = MemoryStore::new();
            for (writes, durable) in &batches {
                let mut batch = Batch::default();
                for (space, key, value) in writes {
                    match value {
                        Some(value) => batch.put(Space::ALL[*space], vec![*key], vec![*value; 2 * usize::from(*value)]),
                        None => batch.delete(Space::ALL[*space], vec![*key]),
                    }
                }
                disk.commit(&batch, *durable).unwrap();
                memory.commit(&batch, *durable).unwrap();
            }
            prop_assert_eq!(everything(&disk), everything(&memory));
            for space in Space::ALL {
                prop_assert_eq!(disk.range(space, &from, &to, limit).unwrap(), memory.range(space, &from, &to, limit).unwrap());
                prop_assert_eq!(disk.keys(space, &from, &to, limit).unwrap(), memory.keys(space, &from, &to, limit).unwrap());
                prop_assert_eq!(
                    disk.range_back(space, &from, &to, limit).unwrap(),
                    memory.range_back(space, &from, &to, limit).unwrap()
                );
            }
            drop(disk);
            prop_assert_eq!(everything(&open(directory.path())), everything(&memory));
        }
    }
}
