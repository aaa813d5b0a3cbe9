//! Towers as votes show them. This shares no code with the towers of nodes.

/// Slots and confirmation counts, oldest first.
pub(crate) type Stack = Vec<(u64, u32)>;

/// The most votes in a tower.
const DEPTH: usize = 31;

/// The last slot for which a vote with this confirmation count locks its voter out.
pub(crate) fn last_locked_out(slot: u64, count: u32) -> u64 {
    slot.saturating_add(1 << count.min(31))
}

/// Adds a vote. Returns the oldest one if there is no more room for it: it becomes the root.
pub(crate) fn push(stack: &mut Stack, slot: u64) -> Option<u64> {
    while stack
        .last()
        .is_some_and(|&(old, count)| last_locked_out(old, count) < slot)
    {
        stack.pop();
    }
    let root = (stack.len() == DEPTH).then(|| stack.remove(0).0);
    stack.push((slot, 1));
    let depth = stack.len();
    for (index, (_, count)) in stack.iter_mut().enumerate() {
        *count += u32::from(index + (*count as usize) < depth);
    }
    root
}

/// Whether this is a valid tower: slots rise, counts fall, no vote has expired by the next one, and there are not
/// too many.
pub(crate) fn is_tower(slots: &[(u64, u32)]) -> bool {
    let in_order = |pair: &[(u64, u32)]| {
        let ((old, count), (new, newer)) = (pair[0], pair[1]);
        old < new && count > newer && last_locked_out(old, count) >= new
    };
    slots.len() <= DEPTH && slots.iter().all(|(_, count)| *count > 0) && slots.windows(2).all(in_order)
}
