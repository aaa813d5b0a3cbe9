//! The capacity of the slot sets that other validators can make us grow.

use std::collections::BTreeSet;

/// The most slots that are remembered as dead, as duplicate, or as optimistically confirmed. When full, the oldest is
/// evicted. Only unrooted slots matter, and a Byzantine leader has few of those.
pub(crate) const MAX_MARKED_SLOTS: usize = 1_024;

/// Inserts a slot or a block within [`MAX_MARKED_SLOTS`]. Returns whether it is new.
pub(super) fn mark<T: Ord>(marked: &mut BTreeSet<T>, item: T) -> bool {
    let is_new = marked.insert(item);
    if marked.len() > MAX_MARKED_SLOTS {
        marked.pop_first();
    }
    is_new
}
