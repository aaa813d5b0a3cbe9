//! A queue that is cheap to clone, because clones share their items in groups.
//!
//! Every bank inherits its parent's last 300 blocks of statuses. Counting a reference to each block would touch 300 cold
//! cache lines when the bank is created, and again when it is dropped.

use std::{collections::VecDeque, sync::Arc};

/// An item is freed with the last of its group, so up to this many outlive their removal.
const GROUP: usize = 8;

/// Its owner bounds its length.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedQueue<T> {
    /// All but the last are full.
    groups: VecDeque<Arc<Vec<T>>>,
    /// How many items of the first group were removed.
    removed: usize,
    len: usize,
}

impl<T: Clone> SharedQueue<T> {
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get(&self, index: usize) -> Option<&T> {
        let position = index.checked_add(self.removed)?;
        self.groups.get(position / GROUP)?.get(position % GROUP)
    }

    pub(crate) fn last(&self) -> Option<&T> {
        self.get(self.len.checked_sub(1)?)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.groups.iter().flat_map(|group| group.iter()).skip(self.removed)
    }

    pub(crate) fn push(&mut self, item: T) {
        match self.groups.back_mut() {
            Some(group) if group.len() < GROUP => Arc::make_mut(group).push(item),
            _ => self.groups.push_back(Arc::new(vec![item])),
        }
        self.len += 1;
    }

    pub(crate) fn remove_first(&mut self) {
        assert!(self.len > 0, "the queue is empty");
        self.len -= 1;
        self.removed += 1;
        if self.removed == GROUP {
            self.groups.pop_front();
            self.removed = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_clone_keeps_its_own_items_and_old_groups_are_freed() {
        let mut queue = SharedQueue::default();
        let mut clones = Vec::new();
        for item in 0..100_usize {
            if queue.len() == 20 {
                queue.remove_first();
            }
            queue.push(item);
            clones.push(queue.clone());
        }

        for (newest, clone) in clones.iter().enumerate() {
            let expected = newest.saturating_sub(19)..=newest;
            assert!(clone.iter().copied().eq(expected.clone()));
            assert!((0..30).filter_map(|index| clone.get(index)).copied().eq(expected));
            assert_eq!(clone.last(), Some(&newest));
            assert!(clone.groups.len() <= 4);
        }
    }
}
