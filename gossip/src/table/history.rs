//! The values of the table in the order in which they were taken in.

use crate::wire::value::CrdsValue;

/// A value with its number, or the gap that it left.
type Entry = (u64, Option<CrdsValue>);

/// A list that grows at its end. Gaps are closed once they are half of it.
#[derive(Default)]
pub(super) struct History {
    entries: Vec<Entry>,
    values: usize,
    next: u64,
}

impl History {
    /// Adds a value, and returns its number.
    pub(super) fn push(&mut self, value: CrdsValue) -> u64 {
        self.entries.push((self.next, Some(value)));
        self.values += 1;
        self.next += 1;
        self.next - 1
    }

    /// Removes the value with this number, which is there.
    pub(super) fn remove(&mut self, number: u64) {
        let place = self.place(number);
        self.entries[place].1 = None;
        self.values -= 1;
        if self.entries.len() > 2 * self.values {
            self.entries.retain(|(_, value)| value.is_some());
            self.entries.shrink_to(2 * self.values);
        }
    }

    fn place(&self, number: u64) -> usize {
        self.entries.partition_point(|(other, _)| *other < number)
    }

    /// The values from this number on, oldest first.
    pub(super) fn since(&self, number: u64) -> impl Iterator<Item = (u64, &CrdsValue)> {
        self.entries[self.place(number)..]
            .iter()
            .filter_map(|(number, value)| Some((*number, value.as_ref()?)))
    }

    /// The number that the next value will have.
    pub(super) const fn next(&self) -> u64 {
        self.next
    }

    pub(super) const fn len(&self) -> usize {
        self.values
    }

    /// Bytes that a history of so many values holds, at most: as many gaps, and as much room to grow.
    pub(super) const fn held_bytes_at(values: usize) -> usize {
        4 * (values + 1) * size_of::<Entry>()
    }
}
