//! The table's values in insertion order, so that push can find the ones that it has not sent yet.

use crate::wire::value::CrdsValue;

/// Numbers the values as they are inserted. Removing one leaves a gap, and the gaps are compacted once they outnumber
/// the values.
#[derive(Default)]
pub(super) struct History {
    /// Sorted by number.
    entries: Vec<Entry>,
    /// How many entries are not gaps.
    values: usize,
    next_number: u64,
}

struct Entry {
    number: u64,
    /// `None` once the value was removed.
    value: Option<CrdsValue>,
}

impl History {
    /// Adds a value, and returns its number.
    pub(super) fn push(&mut self, value: CrdsValue) -> u64 {
        let number = self.next_number;
        self.entries.push(Entry {
            number,
            value: Some(value),
        });
        self.values += 1;
        self.next_number += 1;
        number
    }

    /// Removes the value with this number, which must be present.
    pub(super) fn remove(&mut self, number: u64) {
        let position = self.position(number);
        self.entries[position].value = None;
        self.values -= 1;

        if self.entries.len() > 2 * self.values {
            self.entries.retain(|entry| entry.value.is_some());
            self.entries.shrink_to(2 * self.values);
        }
    }

    /// The position of the first entry with at least this number.
    fn position(&self, number: u64) -> usize {
        self.entries.partition_point(|entry| entry.number < number)
    }

    /// The values from this number on, oldest first.
    pub(super) fn since(&self, number: u64) -> impl Iterator<Item = (u64, &CrdsValue)> {
        self.entries[self.position(number)..]
            .iter()
            .filter_map(|entry| Some((entry.number, entry.value.as_ref()?)))
    }

    /// The number that the next value will have.
    pub(super) const fn next(&self) -> u64 {
        self.next_number
    }

    pub(super) const fn len(&self) -> usize {
        self.values
    }

    /// An upper bound on the memory for this many values. Gaps can double the length, and the capacity can be twice
    /// that.
    pub(super) const fn held_bytes_at(values: usize) -> usize {
        4 * (values + 1) * size_of::<Entry>()
    }
}
