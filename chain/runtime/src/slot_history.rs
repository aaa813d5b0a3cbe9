//! The bytes of the SlotHistory sysvar (protocol/banks.md#sysvars).
//!
//! Every block sets one bit in 128 KiB. Decoding and encoding them all would be a third of the work for an empty block.

use solana_slot_history::{MAX_ENTRIES, SIZE, SlotHistory};

/// What comes before the bits: a byte that says that there are some, and the count of their words, 16,384.
const HEAD: [u8; 9] = [1, 0, 64, 0, 0, 0, 0, 0, 0];
const BITS: usize = HEAD.len();
/// Where the slot after the newest one is.
const NEXT_SLOT: usize = SIZE - 8;

/// The sysvar's data with one more slot. Data that is no history counts as a new one.
pub(crate) fn with(before: &[u8], slot: u64) -> Vec<u8> {
    let new = || bincode::serialize(&SlotHistory::default()).expect("plain values always encode");
    let mut data = if before.len() == SIZE && before[..BITS] == HEAD {
        before.to_vec()
    } else {
        new()
    };
    let next = u64::from_le_bytes(*data.last_chunk().expect("it has its size"));
    for each in next.clamp(slot.saturating_sub(MAX_ENTRIES), slot)..=slot {
        let (byte, bit) = (&mut data[BITS + (each % MAX_ENTRIES / 8) as usize], 1 << (each % 8));
        *byte = if each == slot { *byte | bit } else { *byte & !bit };
    }
    data[NEXT_SLOT..].copy_from_slice(&(slot + 1).to_le_bytes());
    data
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_are_those_of_the_published_type_across_gaps_of_any_length() {
        let (mut history, mut data, mut slot) = (SlotHistory::default(), Vec::new(), 0);
        for gap in [
            0,
            1,
            1,
            7,
            64,
            MAX_ENTRIES - 80,
            3,
            9,
            MAX_ENTRIES - 1,
            MAX_ENTRIES,
            MAX_ENTRIES + 1,
            1,
            1 << 40,
            2,
        ] {
            slot += gap;
            history.add(slot);
            data = with(&data, slot);
            assert!(
                data == bincode::serialize(&history).expect("plain values"),
                "slot {slot}"
            );
        }
        assert!(with(&vec![7; SIZE], 5) == with(&[], 5));
    }
}
