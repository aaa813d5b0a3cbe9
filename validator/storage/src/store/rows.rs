//! Turns a batch into the rows of the database: large values go into a segment, and their rows hold pointers.

use crate::segments::{Pointer, Segments, threshold};
use fjall::Keyspace;
use std::{borrow::Cow, collections::BTreeMap};
use sundog_types::store::{Batch, Space, Write};

/// A row to set, or without a value, to remove.
pub(super) struct Change<'a> {
    pub(super) space: Space,
    pub(super) key: &'a [u8],
    pub(super) value: Option<Cow<'a, [u8]>>,
}

#[derive(Default)]
pub(super) struct Rows<'a> {
    pub(super) changes: Vec<Change<'a>>,
    /// The pointers in the rows that the changes replace.
    pub(super) released: Vec<Pointer>,
}

impl<'a> Rows<'a> {
    /// Appends the large values of a batch to a segment. No other batch may be committed before these rows are.
    pub(super) fn separate(batch: &'a Batch, keyspaces: &[Keyspace], segments: &Segments) -> fjall::Result<Self> {
        // Each row may release its pointer only once, so only the last change of a key counts.
        let mut last = BTreeMap::new();
        for (number, (space, key, _)) in batch.writes.iter().map(parts).enumerate() {
            if threshold(space).is_some() {
                last.insert((space, key), number);
            }
        }
        let (mut rows, mut large_changes, mut large_values) = (Self::default(), Vec::new(), Vec::new());
        for (number, (space, key, value)) in batch.writes.iter().map(parts).enumerate() {
            if let Some(least) = threshold(space) {
                if last[&(space, key)] != number {
                    continue;
                }
                match keyspaces[space as usize].get(key)? {
                    Some(before) => rows.released.extend(Pointer::decode(space, &before)),
                    // Every FEC set removes 32 single shreds, which hardly ever exist.
                    None if value.is_none() => continue,
                    None => {}
                }
                // A small value that looks like a pointer is separated too, or it would be read as one.
                if let Some(value) =
                    value.filter(|value| value.len() >= least || Pointer::decode(space, value).is_some())
                {
                    large_changes.push(rows.changes.len());
                    large_values.push(value);
                }
            }
            rows.changes.push(Change {
                space,
                key,
                value: value.map(Cow::Borrowed),
            });
        }
        for (change, pointer) in large_changes.into_iter().zip(segments.append(&large_values)?) {
            rows.changes[change].value = Some(Cow::Owned(pointer.encode()));
        }
        Ok(rows)
    }
}

fn parts(write: &Write) -> (Space, &[u8], Option<&[u8]>) {
    match write {
        Write::Put(space, key, value) => (*space, key, Some(value)),
        Write::Delete(space, key) => (*space, key, None),
    }
}
