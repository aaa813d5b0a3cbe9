//! Segments: append-only files for shreds, results and other large values.
//!
//! A value is compressed and written once. Only its [`Pointer`] goes through the database's journal, tables and
//! compactions. A segment is deleted whole, once no row points into it. Nothing else is stored about segments: opening
//! a ledger follows every pointer, which counts them and finds damage.
//!
//! # Crashes
//! A value is appended before its pointer is committed, so the death of the process loses nothing. A power cut can keep
//! a pointer and lose its value, unless the segment was flushed. Three rules make that harmless:
//! - Segments are flushed before the journal is, and before the database writes a table.
//! - At a start, an unflushed batch whose values are missing counts as the torn end of the journal.
//! - A segment is deleted only after the removal of its last row is on disk.

mod cache;
mod journaled;
mod pointer;
mod survey;

pub(crate) use journaled::{Item, Journaled};
pub(crate) use pointer::{DIRECTORY, Pointer, threshold};
pub(crate) use survey::{OnDamage, Survey};

use crate::ledger_files::{Damage, Problem};
use bytes::Bytes;
use cache::Cache;
use pointer::segment_path;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::PathBuf,
    sync::Mutex,
};
use sundog_types::{compact::CompactCollect, lock};
use xxhash_rust::xxh3::xxh3_64;

/// A segment ends with the batch that reaches this size, which is also about how late purged space is freed.
pub(crate) const SEGMENT_BYTES: u64 = 32 << 20;
/// The write buffer keeps this much memory between batches.
const BUFFER_BYTES: usize = 1 << 20;

/// A segment's number, and an offset in it.
type Position = (u32, u64);

pub(crate) struct Segments {
    ledger: PathBuf,
    head: Mutex<Head>,
    /// Everything before this is on disk. `None` until the first flush, which also covers the directories.
    synced: Mutex<Option<Position>>,
    /// The end of the newest segment when the ledger was opened.
    start: Position,
    cache: Mutex<Cache>,
}

/// What appending changes.
struct Head {
    end: Position,
    /// The newest segment, once something was appended.
    file: Option<File>,
    /// How many rows point into each segment.
    live: BTreeMap<u32, u64>,
    buffer: Vec<u8>,
}

impl Segments {
    /// Continues with the segments of a survey that has checked every pointer of the database.
    pub(crate) fn new(survey: &Survey<'_>) -> Self {
        let end = survey
            .segments
            .last_key_value()
            .map_or((0, 0), |(number, segment)| (*number, segment.length));
        let live = survey
            .segments
            .iter()
            .map(|(number, segment)| (*number, segment.pointers))
            .collect_map();
        Self {
            ledger: survey.ledger.to_owned(),
            head: Mutex::new(Head {
                end,
                file: None,
                live,
                buffer: Vec::new(),
            }),
            synced: Mutex::default(),
            start: end,
            cache: Mutex::default(),
        }
    }

    /// Appends values with one system call. Each counts as live until it is released.
    pub(crate) fn append(&self, values: &[&[u8]]) -> io::Result<Vec<Pointer>> {
        if values.is_empty() {
            return Ok(Vec::new());
        }
        let head = &mut *lock(&self.head);
        let (segment, start) = if head.end.1 < SEGMENT_BYTES {
            head.end
        } else {
            (head.end.0 + 1, 0)
        };
        let file = match head.file.take() {
            Some(file) if segment == head.end.0 => file,
            _ => self.create(segment)?,
        };
        let (mut pointers, mut used) = (Vec::with_capacity(values.len()), 0);
        for value in values {
            let length = compress(value, &mut head.buffer, used)?;
            let checksum = xxh3_64(&head.buffer[used..used + length]);
            pointers.push(Pointer {
                segment,
                offset: narrow(start as usize + used)?,
                length: narrow(length)?,
                checksum,
            });
            used += length;
        }
        file.write_all_at(&head.buffer[..used], start)?;
        if head.buffer.len() > BUFFER_BYTES {
            head.buffer.truncate(BUFFER_BYTES);
            head.buffer.shrink_to_fit();
        }
        (head.end, head.file) = ((segment, start + used as u64), Some(file));
        *head.live.entry(segment).or_default() += pointers.len() as u64;
        Ok(pointers)
    }

    fn create(&self, segment: u32) -> io::Result<File> {
        // Unlike `create_dir_all`, this fails if the ledger directory was removed.
        match fs::create_dir(self.ledger.join(DIRECTORY)) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(segment_path(&self.ledger, segment))
    }

    /// Notes that the rows with these pointers were removed or replaced.
    pub(crate) fn release(&self, pointers: &[Pointer]) {
        let mut head = lock(&self.head);
        for pointer in pointers {
            // A repair also removes the rows that point into a missing segment.
            if let Some(rows) = head.live.get_mut(&pointer.segment) {
                *rows -= 1;
            }
        }
    }

    pub(crate) fn read(&self, pointer: Pointer) -> Result<Bytes, Problem> {
        if let Some(value) = lock(&self.cache).get(pointer) {
            return Ok(value);
        }
        let path = segment_path(&self.ledger, pointer.segment);
        let compressed = File::open(&path)
            .and_then(|file| pointer.read(&file))
            .map_err(Problem::at(&path))?;
        let value = compressed.and_then(|bytes| lz4_flex::block::decompress_size_prepended(&bytes).ok());
        let value = Bytes::from(value.ok_or(Damage::Changed(path))?);
        lock(&self.cache).insert(pointer, value.clone());
        Ok(value)
    }

    /// Waits until everything that was appended before is on disk. It holds no lock meanwhile.
    pub(crate) fn sync(&self) -> io::Result<()> {
        let (end, synced) = (lock(&self.head).end, *lock(&self.synced));
        if end == (0, 0) || Some(end) <= synced {
            return Ok(());
        }
        for segment in synced.unwrap_or(self.start).0..=end.0 {
            match File::open(segment_path(&self.ledger, segment)) {
                Ok(file) => file.sync_all()?,
                Err(error) if error.kind() == io::ErrorKind::NotFound && segment < end.0 => {}
                Err(error) => return Err(error),
            }
        }
        if synced.is_none_or(|(segment, _)| segment < end.0) {
            File::open(self.ledger.join(DIRECTORY))?.sync_all()?;
        }
        if synced.is_none() {
            File::open(&self.ledger)?.sync_all()?;
        }
        let mut synced = lock(&self.synced);
        *synced = synced.max(Some(end));
        Ok(())
    }

    /// The complete segments that no row points into.
    pub(crate) fn unused(&self) -> Vec<u32> {
        let head = lock(&self.head);
        head.live
            .range(..head.end.0)
            .filter(|(_, rows)| **rows == 0)
            .map(|(segment, _)| *segment)
            .collect()
    }

    /// Deletes an unused segment.
    pub(crate) fn remove(&self, segment: u32) -> io::Result<()> {
        match fs::remove_file(segment_path(&self.ledger, segment)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => lock(&self.head).live.remove(&segment),
        };
        Ok(())
    }

    pub(crate) fn disk_bytes(&self) -> u64 {
        sundog_os::usage::disk_bytes(&self.ledger.join(DIRECTORY))
    }
}

/// Writes a value's length and its LZ4 block into `buffer` from `at` on, and returns how many bytes they take.
fn compress(value: &[u8], buffer: &mut Vec<u8>, at: usize) -> io::Result<usize> {
    let size = narrow(value.len())?.to_le_bytes();
    let most = at + size.len() + lz4_flex::block::get_maximum_output_size(value.len());
    if buffer.len() < most {
        buffer.resize(most, 0);
    }
    let (head, block) = buffer[at..].split_at_mut(size.len());
    head.copy_from_slice(&size);
    Ok(size.len() + lz4_flex::block::compress_into(value, block).expect("the buffer has room for the worst case"))
}

fn narrow(bytes: usize) -> io::Result<u32> {
    u32::try_from(bytes).map_err(|_| io::Error::other("a batch has more than 4 GiB"))
}
