//! The slot numbers that programs and clients see after time travel (protocol/cheats.md#time-travel).
//!
//! Consensus never skips ahead: a year of slots would take leader schedules and epoch boundaries that no node has. So
//! the ledger keeps counting, and a block's *number* is its ledger slot plus the distance traveled so far.

use crate::{PROGRAM, own_account};
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount};
use sundog_types::{Pubkey, RpcSlot, Slot, block::AccountWrite};

/// The account that holds the [`Timeline`]. A chain whose genesis lacks it shows ledger slots to its clients.
pub const TIMELINE: Pubkey = Pubkey::from_str_const("SundogTime1ine11111111111111111111111111111");
/// The most jumps that are remembered, at 16 bytes each. When full, the oldest is dropped, and the blocks before the
/// next one read as cleaned up. It exceeds the 512 entries of SlotHashes, which must all convert back.
const JUMPS_MAX: usize = 4_096;

/// From the block of `slot` on, numbers are `offset` ahead of the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Jump {
    slot: u64,
    offset: u64,
}

/// Converts between ledger slots and the numbers that programs and clients see. The default changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The slot at which the Clock sysvar stands still. Blocks keep getting new numbers meanwhile.
    pub(crate) paused_at: Option<u64>,
    /// The first ledger slot that clients can reach by number. Numbers only grow from there on.
    first: u64,
    /// Sorted by slot.
    jumps: Vec<Jump>,
}

impl Timeline {
    /// Reads the account at [`TIMELINE`].
    #[must_use]
    pub fn read(account: &impl ReadableAccount) -> Option<Self> {
        if *account.owner() != PROGRAM {
            return None;
        }
        bincode::deserialize(account.data()).ok()
    }

    /// The timeline that a block leaves behind, if it changed it.
    #[must_use]
    pub fn written_by(writes: &[AccountWrite]) -> Option<Self> {
        Self::read(&writes.iter().find(|write| write.address == TIMELINE)?.account)
    }

    /// The account to store at [`TIMELINE`].
    ///
    /// # Panics
    /// Never: plain numbers always encode.
    #[must_use]
    pub fn to_account(&self) -> Account {
        own_account(bincode::serialize(self).expect("plain numbers always encode"))
    }

    /// The slot that the Clock sysvar shows while it is paused.
    #[must_use]
    pub const fn paused_at(&self) -> Option<u64> {
        self.paused_at
    }

    /// The first ledger slot whose block clients can still reach.
    #[must_use]
    pub const fn first_slot(&self) -> Slot {
        Slot::new(self.first)
    }

    /// The number of a ledger slot.
    #[must_use]
    pub fn number(&self, slot: Slot) -> Slot {
        let earlier = &self.jumps[..self.jumps.partition_point(|jump| jump.slot <= slot.get())];
        slot.saturating_add(earlier.last().map_or(0, |jump| jump.offset))
    }

    /// [`Self::number`] in its own type, for everything that a person or a tool reads.
    #[must_use]
    pub fn rpc_slot(&self, slot: Slot) -> RpcSlot {
        RpcSlot::new(self.number(slot).get())
    }

    /// The inverse of [`Self::rpc_slot`]. `None` if the number was jumped over, or is no longer reachable.
    #[must_use]
    pub fn slot_of(&self, number: RpcSlot) -> Option<Slot> {
        self.ledger_slot(Slot::new(number.get()))
    }

    /// The ledger slot with this number. `None` if the number was jumped over, or is no longer reachable.
    #[must_use]
    pub fn ledger_slot(&self, number: Slot) -> Option<Slot> {
        let slot = self.ledger_slot_from(number);
        (slot >= self.first_slot() && self.number(slot) == number).then_some(slot)
    }

    /// The first ledger slot whose number is at least `number`.
    #[must_use]
    pub fn ledger_slot_from(&self, number: Slot) -> Slot {
        if number < self.first_slot() {
            return number;
        }
        let jumps = &self.jumps[self.jumps.partition_point(|jump| jump.slot < self.first)..];
        let (earlier, later) = jumps.split_at(jumps.partition_point(|jump| jump.slot + jump.offset <= number.get()));
        let slot = number.get() - earlier.last().map_or(0, |jump| jump.offset);
        Slot::new(later.first().map_or(slot, |next| slot.min(next.slot)))
    }

    /// Replaces the numbers in the data of the SlotHashes sysvar with ledger slots.
    pub fn slot_hashes_to_ledger(&self, data: &mut [u8]) {
        const ENTRY_BYTES: usize = 40;
        let Some((length, entries)) = data.split_first_chunk_mut() else {
            return;
        };
        let length = usize::try_from(u64::from_le_bytes(*length)).unwrap_or(usize::MAX);
        for entry in entries.as_chunks_mut::<ENTRY_BYTES>().0.iter_mut().take(length) {
            let number = entry.first_chunk_mut().expect("an entry starts with its slot");
            *number = self
                .ledger_slot_from(Slot::new(u64::from_le_bytes(*number)))
                .get()
                .to_le_bytes();
        }
    }

    /// Numbers the block of `slot`, which is the newest, and all later ones `offset` ahead of the ledger.
    pub(crate) fn jump(&mut self, slot: u64, offset: u64) {
        assert!(
            self.jumps.last().is_none_or(|last| last.slot <= slot),
            "a jump at slot {slot} rewrites the past"
        );
        self.jumps.pop_if(|last| last.slot == slot);
        self.jumps.push(Jump { slot, offset });
        if self.jumps.len() > JUMPS_MAX {
            self.jumps.remove(0);
            self.first = self.first.max(self.jumps[0].slot);
        }
    }

    /// Returns to the ledger's own numbers at the block of `slot`. Earlier blocks become unreachable, because their
    /// numbers will be used again.
    pub(crate) fn restart(&mut self, slot: u64) {
        self.paused_at = None;
        self.jump(slot, 0);
        self.first = slot;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn ledger_slots<const N: usize>(timeline: &Timeline, numbers: [u64; N]) -> [Option<u64>; N] {
        numbers.map(|number| timeline.ledger_slot(Slot::new(number)).map(Slot::get))
    }

    #[test]
    fn numbers_that_were_jumped_over_have_no_block() {
        let mut timeline = Timeline::default();
        timeline.jump(10, 990);
        assert_eq!(
            [9, 10, 11].map(|slot| timeline.number(Slot::new(slot)).get()),
            [9, 1_000, 1_001]
        );
        assert_eq!(
            ledger_slots(&timeline, [9, 10, 999, 1_000, 1_001]),
            [Some(9), None, None, Some(10), Some(11)]
        );
        assert_eq!(timeline.ledger_slot_from(Slot::new(500)), Slot::new(10));
    }

    #[test]
    fn a_restart_frees_the_old_numbers_and_hides_the_old_blocks() {
        let mut timeline = Timeline::default();
        timeline.jump(10, 990);
        timeline.restart(20);
        timeline.jump(30, 970);
        assert_eq!(
            ledger_slots(&timeline, [9, 19, 20, 1_000]),
            [None, None, Some(20), Some(30)]
        );
        assert_eq!(
            timeline.number(Slot::new(19)),
            Slot::new(1_009),
            "streams still finalize it under that number"
        );
    }

    #[test]
    fn a_full_timeline_forgets_its_oldest_blocks_and_renumbers_no_other() {
        let mut timeline = Timeline::default();
        for slot in 1..=JUMPS_MAX as u64 + 2 {
            timeline.jump(slot, slot * 9);
        }
        assert_eq!((timeline.jumps.len(), timeline.first_slot()), (JUMPS_MAX, Slot::new(3)));
        assert_eq!(ledger_slots(&timeline, [0, 20, 30, 40]), [None, None, Some(3), Some(4)]);
    }

    proptest! {
        #[test]
        fn numbers_grow_convert_back_and_survive_the_account(
            steps in prop::collection::vec((0..4_u64, 0..1_000_u64), 0..20),
        ) {
            let mut timeline = Timeline::default();
            let (mut slot, mut offset) = (0, 0);
            for (blocks, distance) in steps {
                slot += blocks;
                offset += distance;
                timeline.jump(slot, offset);
            }
            for slot in (0..slot + 3).map(Slot::new) {
                prop_assert!(timeline.number(slot) < timeline.number(slot.next()));
                prop_assert_eq!(timeline.ledger_slot(timeline.number(slot)), Some(slot));
                prop_assert_eq!(timeline.ledger_slot_from(timeline.number(slot).next()), slot.next());
            }
            prop_assert_eq!(Timeline::read(&timeline.to_account()), Some(timeline));
        }
    }
}
