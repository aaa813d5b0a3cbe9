//! Seals: rows that show whether the spaces of a ledger are from the same moment.
//!
//! Batches are numbered. Each writes a row into every space that it changes, with its number and how far the space had
//! come before, in the database's sequence numbers. Its row in `Singles`, which is always written, also holds the
//! newest batch number of every space. Spaces reach the disk at different times, and the journals cover the difference.
//! If a part of them is lost, these numbers contradict each other.
//!
//! A small file beside the database says up to which batch everything is on disk, and from which journal on to look for
//! that batch. It is written after the data is on disk, and need not be durable itself.

use std::{fs, path::Path};
use sundog_types::store::Space;
#[cfg(test)]
use sundog_types::store::{Batch, Write};
use xxhash_rust::xxh3::xxh3_64;

/// The row's key in every space. It sorts behind all others, and is never shown to readers.
pub(crate) const KEY: [u8; 34] = [0xff; 34];
/// The file that says what is on disk.
pub(crate) const SYNCED_FILE: &str = "synced";

const SPACES: usize = Space::ALL.len();
/// Bytes of a row's head: its batch number, how far the space had come, and the space.
const HEAD: usize = 17;

/// A number for each space, in the order of [`Space::ALL`]; zero if nothing has changed the space.
pub(crate) type Numbers = [u64; SPACES];

/// How far the spaces have come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SpaceProgress {
    /// The newest batch of each.
    pub batches: Numbers,
    /// How far each has come, by the database's sequence numbers: not beyond its newest batch, and beyond the one before.
    pub reached: Numbers,
    /// The newest batch is in this journal, or in a later one.
    pub journal: u64,
}

impl SpaceProgress {
    /// What may be recorded once the newest batch is on disk.
    pub(crate) const fn synced(&self) -> Synced {
        Synced {
            batch: self.newest(),
            journal: self.journal,
        }
    }

    pub(crate) const fn newest(&self) -> u64 {
        self.batches[Space::Singles as usize]
    }
}

/// The content of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    /// The batch that wrote it.
    pub batch: u64,
    /// How far the space had come before that.
    pub reached: u64,
    /// Which space it is in, as its place in [`Space::ALL`].
    pub space: usize,
    /// In `Singles`: the newest batch of each space.
    pub all: Option<Numbers>,
}

impl Row {
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (head, rest) = bytes.split_first_chunk::<HEAD>()?;
        let number = |bytes: &[u8]| Some(u64::from_be_bytes(*bytes.first_chunk()?));
        let all = match rest.len() {
            0 => None,
            _ if rest.len() == 8 * SPACES => {
                let mut all = Numbers::default();
                for (space, bytes) in all.iter_mut().zip(rest.as_chunks::<8>().0) {
                    *space = number(bytes)?;
                }
                Some(all)
            }
            _ => return None,
        };
        Some(Self {
            batch: number(head)?,
            reached: number(&head[8..])?,
            space: usize::from(head[16]),
            all,
        })
    }

    /// The row as it is stored.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEAD + 8 * SPACES);
        bytes.extend(self.batch.to_be_bytes());
        bytes.extend(self.reached.to_be_bytes());
        bytes.push(u8::try_from(self.space).expect("there are a few spaces"));
        self.all
            .iter()
            .flatten()
            .for_each(|number| bytes.extend(number.to_be_bytes()));
        bytes
    }
}

/// The rows of the next batch when the spaces stand at `now`, and where they stand after it. `sequence` is the lowest
/// sequence number that the database may give the batch.
#[cfg(test)]
pub(crate) fn next(now: &SpaceProgress, batch: &Batch, sequence: u64) -> (Vec<Row>, SpaceProgress) {
    next_changing(
        now,
        batch
            .writes
            .iter()
            .map(|(Write::Put(space, ..) | Write::Delete(space, _))| *space),
        sequence,
    )
}

/// Like [`next`], for a batch that changes these spaces.
pub(crate) fn next_changing(
    now: &SpaceProgress,
    changed: impl Iterator<Item = Space>,
    sequence: u64,
) -> (Vec<Row>, SpaceProgress) {
    let singles = Space::Singles as usize;
    let number = now.newest() + 1;
    let mut after = *now;
    for space in changed.map(|space| space as usize).chain([singles]) {
        after.batches[space] = number;
        after.reached[space] = sequence;
    }
    let all = |space| (space == singles).then_some(after.batches);
    let row = |space: usize| Row {
        batch: number,
        reached: now.reached[space],
        space,
        all: all(space),
    };
    (
        (0..SPACES)
            .filter(|space| after.batches[*space] == number)
            .map(row)
            .collect(),
        after,
    )
}

/// Where the spaces stand, according to the rows found in them; `None` if they are not from the same moment. In a
/// ledger without seals, no space has a row.
pub(crate) fn agreed(found: &[Option<Row>; SPACES]) -> Option<Numbers> {
    let all = match found[Space::Singles as usize] {
        Some(row) => row.all?,
        None => Numbers::default(),
    };
    let fits = |(space, (row, number)): (usize, (&Option<Row>, &u64))| match row {
        Some(row) => row.space == space && row.batch == *number,
        None => *number == 0,
    };
    found.iter().zip(&all).enumerate().all(fits).then_some(all)
}

/// What is sure to be on disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Synced {
    /// Everything up to this batch.
    pub batch: u64,
    /// The journal that holds that batch, or an earlier one.
    pub journal: u64,
}

impl Synced {
    /// Reads the file in a ledger directory. If it is missing or torn, nothing is sure.
    pub fn read(ledger: &Path) -> Self {
        let read = |bytes: Vec<u8>| {
            let (read, sum) = bytes.split_first_chunk::<16>()?;
            let (batch, journal) = read.split_first_chunk::<8>()?;
            let read = Self {
                batch: u64::from_be_bytes(*batch),
                journal: u64::from_be_bytes(*journal.first_chunk()?),
            };
            (sum == read.sum()).then_some(read)
        };
        fs::read(ledger.join(SYNCED_FILE))
            .ok()
            .and_then(read)
            .unwrap_or_default()
    }

    /// The content of the file.
    pub fn encode(&self) -> Vec<u8> {
        [self.batch.to_be_bytes(), self.journal.to_be_bytes(), self.sum()].concat()
    }

    fn sum(&self) -> [u8; 8] {
        xxh3_64(&[self.batch.to_be_bytes(), self.journal.to_be_bytes()].concat()).to_be_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(spaces: &[Space]) -> Batch {
        let mut batch = Batch::default();
        spaces.iter().for_each(|space| batch.put(*space, vec![1], vec![1]));
        batch
    }

    /// The rows that lie in the spaces after each of some batches.
    fn history() -> Vec<[Option<Row>; SPACES]> {
        let changes = [
            &[Space::Slots, Space::Accounts][..],
            &[Space::Singles],
            &[Space::Transactions, Space::Slots],
            &[Space::Accounts, Space::Singles],
        ];
        let (mut now, mut found) = (SpaceProgress::default(), [None; SPACES]);
        let mut history = vec![found];
        for (change, sequence) in changes.into_iter().zip([3, 4, 9, 11]) {
            let (rows, after) = next(&now, &batch(change), sequence);
            assert!(rows.iter().all(|row| row.reached == now.reached[row.space]));
            rows.into_iter()
                .for_each(|row| found[row.space] = Row::decode(&row.encode()));
            now = after;
            history.push(found);
        }
        history
    }

    #[test]
    fn spaces_of_one_moment_agree_and_each_other_mixture_that_matters_does_not() {
        let history = history();
        for (number, found) in history.iter().enumerate() {
            let at = agreed(found).expect("one moment");
            assert_eq!(at[Space::Singles as usize], number as u64);
        }
        let mut refused = 0;
        for old in 0..history.len() {
            for new in old + 1..history.len() {
                for space in 0..SPACES {
                    let mut mixed = history[new];
                    mixed[space] = history[old][space];
                    // Without the newest batch, if that changed one space alone, it is another moment as a whole.
                    let same = history.contains(&mixed);
                    assert_eq!(
                        agreed(&mixed).is_some(),
                        same,
                        "space {space} of {old} among those of {new}"
                    );
                    refused += usize::from(!same);
                }
            }
        }
        assert!(refused > 20);
    }

    #[test]
    fn spaces_that_changed_places_are_found_out() {
        let mut found = history().pop().expect("some");
        found.swap(Space::Slots as usize, Space::Transactions as usize);
        assert_eq!(agreed(&found), None);
    }

    #[test]
    fn the_file_is_believed_when_it_is_whole() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join(SYNCED_FILE);
        let read = || Synced::read(directory.path());
        assert_eq!(read(), Synced::default());
        let synced = Synced { batch: 77, journal: 3 };
        fs::write(&path, synced.encode()).expect("written");
        assert_eq!(read(), synced);
        for torn in [7, 15, 23] {
            let mut bytes = synced.encode();
            bytes[torn] ^= 1;
            fs::write(&path, bytes).expect("written");
            assert_eq!(read(), Synced::default());
        }
        fs::write(&path, [1, 2]).expect("written");
        assert_eq!(read(), Synced::default());
    }
}
