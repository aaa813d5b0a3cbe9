//! Checks pointers against the segments while a ledger is opened.

use super::pointer::{DIRECTORY, Pointer, segment_path};
use crate::ledger_files::{Damage, Problem, entries};
use std::{collections::BTreeMap, fs::File, path::Path};

/// Bytes of values that are read at a start at most, as for tables. Further values are checked when they are read.
const CONTENT_BYTES_MAX: u64 = 1 << 30;

/// A segment, and how many of the checked pointers lead into it.
#[derive(Clone, Copy, Default)]
pub(super) struct Segment {
    pub(super) length: u64,
    pub(super) pointers: u64,
}

/// What opening a ledger does about a missing or corrupt value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnDamage {
    Refuse,
    /// Reads every value, and lists the rows of the damaged ones for a repair.
    List,
}

pub(crate) struct Survey<'a> {
    pub(crate) on_damage: OnDamage,
    pub(super) ledger: &'a Path,
    pub(super) segments: BTreeMap<u32, Segment>,
    open: Option<(u32, File)>,
    room: u64,
    /// The values from this one on were read already.
    read_from: Option<Pointer>,
}

impl<'a> Survey<'a> {
    pub(crate) fn new(ledger: &'a Path, on_damage: OnDamage) -> Result<Self, Problem> {
        let mut segments = BTreeMap::new();
        for name in entries(&ledger.join(DIRECTORY))? {
            // Other files, such as a file browser's, do no harm.
            let Some(number) = name.parse().ok().filter(|number: &u32| number.to_string() == name) else {
                continue;
            };
            let path = segment_path(ledger, number);
            let metadata = path.metadata().map_err(Problem::at(&path))?;
            if !metadata.is_file() {
                return Err(Problem::Stranger(path));
            }
            segments.insert(
                number,
                Segment {
                    length: metadata.len(),
                    pointers: 0,
                },
            );
        }
        let room = if on_damage == OnDamage::List {
            u64::MAX
        } else {
            CONTENT_BYTES_MAX
        };
        Ok(Self {
            on_damage,
            ledger,
            segments,
            open: None,
            room,
            read_from: None,
        })
    }

    /// Checks that a value is there, and counts it.
    pub(crate) fn check(&mut self, pointer: Pointer) -> Result<(), Problem> {
        let ledger = self.ledger;
        let path = || segment_path(ledger, pointer.segment);
        let segment = self
            .segments
            .get_mut(&pointer.segment)
            .ok_or_else(|| Damage::Missing(path()))?;
        segment.pointers += 1;
        if pointer.end() > segment.length {
            return Err(Damage::Changed(path()).into());
        }
        if self.read_from.is_some_and(|first| pointer >= first) {
            return Ok(());
        }
        let Some(room) = self.room.checked_sub(pointer.length.into()) else {
            return Ok(());
        };
        self.room = room;
        let failed = |source| Problem::Io { path: path(), source };
        let file = match self.open.take() {
            Some((number, file)) if number == pointer.segment => file,
            _ => File::open(path()).map_err(failed)?,
        };
        pointer
            .read(&file)
            .map_err(failed)?
            .ok_or_else(|| Damage::Changed(path()))?;
        self.open = Some((pointer.segment, file));
        Ok(())
    }

    /// Counts from zero again.
    pub(super) fn restart(&mut self, read_from: Option<Pointer>) {
        self.segments.values_mut().for_each(|segment| segment.pointers = 0);
        self.read_from = read_from;
    }

    /// Flushes the segments that the checked pointers lead into.
    pub(super) fn sync(&self) -> Result<(), Problem> {
        for (number, _) in self.segments.iter().filter(|(_, segment)| segment.pointers > 0) {
            let path = segment_path(self.ledger, *number);
            File::open(&path)
                .and_then(|file| file.sync_all())
                .map_err(Problem::at(&path))?;
        }
        Ok(())
    }
}
