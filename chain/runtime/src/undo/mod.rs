//! The undo log, which lets a bank read its own state after the root has passed it or left its fork.
//!
//! All banks share the rooted accounts, and those follow the newest root. So each block is added to this log before its
//! changes reach them or their store. A block's layer holds what each of its accounts was before, so that costs no read.
//! A bank first reads the rooted accounts, and then undoes the blocks that were logged after its [`Base`]. In that order
//! it needs no lock across the store: whatever it has seen there is in the log by then.
//!
//! The log keeps a block only while some bank needs it. Without slow readers, that is the last move of the root.

mod base;

pub(crate) use base::Base;

use crate::layers::{Layer, Stored};
use base::Version;
use std::{
    collections::VecDeque,
    sync::{
        Arc, RwLock, RwLockReadGuard, RwLockWriteGuard, Weak,
        atomic::{AtomicU64, Ordering},
    },
};
use sundog_types::Pubkey;

/// The capacity of the undo log: about five minutes of an idle chain, or most of a minute of a busy one. When it is
/// full, the oldest blocks are dropped, and the banks that need them are [`Expired`]. The last move of the root is kept
/// whatever its size, because the node itself has held those blocks until then.
pub const UNDO_BYTES_MAX: usize = 256 << 20;

/// A bank's accounts can no longer be read: the root has moved too far beyond it, or another node has taken its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node no longer keeps the state that was being read")]
pub struct Expired;

/// The newest rooted blocks. Each has a position, which counts the blocks that were logged before it.
pub(crate) struct UndoLog {
    blocks: RwLock<Blocks>,
    /// The position of the oldest block, and the one after the newest. They change only while `blocks` is locked for
    /// writing, and spare the lock to banks that have nothing to undo.
    start: AtomicU64,
    end: AtomicU64,
    capacity: usize,
}

struct Blocks {
    /// Oldest first.
    layers: VecDeque<Arc<Layer>>,
    bytes: usize,
    /// The root. The blocks after it are on their way to the store.
    root: Arc<Version>,
    /// The versions that banks may still hold. Each move of the root forgets the others.
    versions: Vec<Weak<Version>>,
}

impl UndoLog {
    pub(crate) fn new(capacity: usize) -> Self {
        let root = Arc::new(Version { position: 0 });
        let blocks = Blocks {
            layers: VecDeque::new(),
            bytes: 0,
            versions: vec![Arc::downgrade(&root)],
            root,
        };
        Self {
            blocks: RwLock::new(blocks),
            start: AtomicU64::new(0),
            end: AtomicU64::new(0),
            capacity,
        }
    }

    /// The base of a bank without a parent, which builds on the present root.
    pub(crate) fn base(&self) -> Base {
        Base::on_root(Arc::clone(&self.read().root))
    }

    /// Logs the blocks from the root up to a bank, newest first in the list, unless they are logged already. Call it
    /// before any of their changes reach the rooted accounts or the store.
    pub(crate) fn append(&self, bank: &Base, layers: &[Arc<Layer>]) {
        let mut blocks = self.write();
        let root = blocks.root.position;
        let pending = blocks.layers.range((root - self.start()) as usize..);
        let is_same = |(logged, layer): &(&Arc<Layer>, &Arc<Layer>)| Arc::ptr_eq(logged, layer);
        let logged = pending.zip(layers.iter().rev()).take_while(is_same).count();

        let mut position = root + logged as u64;
        for layer in layers.iter().rev().skip(logged) {
            blocks.bytes += layer.memory_bytes();
            blocks.layers.push_back(Arc::clone(layer));
            position = self.end.fetch_add(1, Ordering::SeqCst) + 1;
        }

        // From here on, the bank and its descendants have nothing to undo.
        let version = Arc::new(Version { position });
        blocks.versions.push(Arc::downgrade(&version));
        bank.set_version(version);
    }

    /// Makes a bank that was appended the root, and drops the blocks that are not needed or do not fit.
    pub(crate) fn set_root(&self, bank: &Base) {
        let mut blocks = self.write();
        let old_root = std::mem::replace(&mut blocks.root, bank.version());
        let mut start = self.start();

        let mut oldest_needed = old_root.position;
        blocks.versions.retain(|version| {
            let position = version.upgrade().map(|version| version.position);
            let needed = position.filter(|position| *position >= start);
            oldest_needed = oldest_needed.min(needed.unwrap_or(u64::MAX));
            needed.is_some()
        });

        // This is the node's thread. Freeing all that a slow reader has left behind would delay a vote, so the log
        // shrinks only as fast as it grew.
        let mut allowance = 2 * (blocks.root.position - old_root.position);
        let mut dropped = Vec::new();
        while start < old_root.position && (blocks.bytes > self.capacity || start < oldest_needed && allowance > 0) {
            let layer = blocks.layers.pop_front().expect("the log reaches the root");
            blocks.bytes -= layer.memory_bytes();
            dropped.push(layer);
            start += 1;
            allowance = allowance.saturating_sub(1);
        }
        self.start.store(start, Ordering::SeqCst);

        // Readers need not wait for the memory to be freed.
        drop(blocks);
        drop(dropped);
    }

    /// What an account was as of a bank's base, given what the rooted accounts have just returned for it.
    pub(crate) fn undo(&self, bank: &Base, key: &Pubkey, newest: Option<Stored>) -> Result<Option<Stored>, Expired> {
        if bank.known_position() == self.end() {
            return Ok(newest);
        }
        let blocks = self.read();
        let mut later = blocks.layers.range(self.index_after(bank)?..);
        Ok(later.find_map(|layer| layer.get_before(key)).unwrap_or(newest))
    }

    /// Whether the log has dropped a block that a bank needs. That never changes back.
    pub(crate) fn has_expired(&self, bank: &Base) -> bool {
        if bank.known_position() >= self.start() {
            return false;
        }
        let _blocks = self.read();
        self.index_after(bank).is_err()
    }

    /// Follows the blocks that a bank has to undo.
    pub(crate) fn cursor<'a>(&'a self, bank: &'a Base) -> Cursor<'a> {
        Cursor {
            log: self,
            bank,
            position: bank.known_position(),
        }
    }

    /// The bytes that it holds, including accounts that it shares with others.
    pub(crate) fn bytes(&self) -> usize {
        self.read().bytes
    }

    /// Where the blocks after a bank's base begin among the layers. The caller holds the lock: the base of a bank on the
    /// root's fork moves with the root, and one that was found earlier could have been dropped since.
    fn index_after(&self, bank: &Base) -> Result<usize, Expired> {
        let index = bank.find_position().checked_sub(self.start()).ok_or(Expired)?;
        Ok(index as usize)
    }

    fn start(&self) -> u64 {
        self.start.load(Ordering::SeqCst)
    }

    fn end(&self) -> u64 {
        self.end.load(Ordering::SeqCst)
    }

    fn read(&self) -> RwLockReadGuard<'_, Blocks> {
        self.blocks.read().expect("no panic while the undo log is locked")
    }

    fn write(&self) -> RwLockWriteGuard<'_, Blocks> {
        self.blocks.write().expect("no panic while the undo log is locked")
    }
}

/// How far a long read has followed the log.
pub(crate) struct Cursor<'a> {
    log: &'a UndoLog,
    bank: &'a Base,
    position: u64,
}

impl Cursor<'_> {
    /// Whether blocks were logged since the last call of [`Self::advance`].
    pub(crate) fn is_behind(&self) -> bool {
        self.position != self.log.end()
    }

    /// The blocks to undo that it has not returned yet, oldest first.
    pub(crate) fn advance(&mut self) -> Result<Vec<Arc<Layer>>, Expired> {
        let blocks = self.log.read();
        let returned = self.position.saturating_sub(self.log.start()) as usize;
        let first = self.log.index_after(self.bank)?.max(returned);
        self.position = self.log.end();
        Ok(blocks.layers.range(first..).cloned().collect())
    }
}
