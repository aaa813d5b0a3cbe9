//! Turns a leader's entries into shreds. Entries are collected into batches, shredded off the node's thread, and sent
//! in order, one slot after the other.
//!
//! ```text
//!  entries -> open batch --(full, due, slot over)--> queue --(pool: shred, sign)--> unsent --(slot is marked)--> Turbine
//! ```
//!
//! Nothing is dropped on the way, so each queue must hold all that may enter it: a slot makes at most [`SLOT_SETS_MAX`]
//! sets ([`Broadcast::has_room`] is asked before anything but ticks is added), and no slot begins while the one before
//! the last is still on its way ([`Broadcast::is_behind`]).

use super::ports::Out;
use crate::{
    config::Config,
    job::{Job, ShredJob},
};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use sundog_turbine::{FecSet, Shredder};
use sundog_types::{
    Hash, Now, Slot,
    alpenglow::Marker,
    entry::Entry,
    schedule::LEADER_WINDOW_SLOTS,
    shred::{MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND},
    vote::is_simple_vote,
};

/// How long an entry with users' transactions waits for more of its batch (protocol/turbine.md#fec-sets).
const COALESCE: Duration = Duration::from_millis(50);
/// Entry bytes that fill an FEC set (protocol/turbine.md#fec-sets).
const SET_BYTES: usize = 30_816;
/// The most bytes in a batch, unless it is a single entry that is longer (protocol/turbine.md#fec-sets).
const BATCH_BYTES_MAX: usize = 2 * SET_BYTES;
/// A batch is closed once its last set needs no more padding than this, which costs less than waiting
/// (protocol/turbine.md#fec-sets).
const PADDING_BYTES_MAX: usize = SET_BYTES / 20;
/// Bytes of the count that a batch begins with.
const COUNT_BYTES: usize = 8;
/// Bytes of a tick.
const TICK_BYTES: usize = 48;
/// The most FEC sets in a slot: its data shreds have 32,768 indexes (protocol/turbine.md#fec-sets).
const SLOT_SETS_MAX: usize = MAX_SHREDS_PER_SLOT as usize / SHREDS_PER_KIND;
/// The FEC sets that [`Broadcast::has_room`] reserves because they may be only partly filled. The open batch and the
/// next entry's batch may each be closed by time, a batch is closed before an entry that does not fit, and the slot's
/// last set may be split in two.
const PADDED_SETS: usize = 6;
/// The most batches, and the most sets, in flight: those of two slots, see [`Broadcast::is_behind`]. A batch makes
/// at least one set.
const IN_FLIGHT_MAX: usize = 2 * SLOT_SETS_MAX;
/// The most sets given to Turbine in one flush. They take under a millisecond, so other inputs do not wait long.
const SETS_PER_FLUSH: usize = 4;

/// A block's position in the chain.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) slot: Slot,
    pub(super) parent: Slot,
    /// The Merkle root of the parent's last FEC set, if it was known when the block began.
    pub(super) chained_root: Option<Hash>,
}

/// A batch of entries. They are added to it until it is closed.
struct Batch {
    block: Position,
    entries: Vec<Entry>,
    bytes: usize,
    /// Ticks of the slot when the last entry was recorded.
    ticks: u64,
    /// When the batch must be closed. Only a slot's first batch, or one with user transactions, has a deadline.
    close_at: Option<Now>,
    /// The number of FEC sets in the slot's earlier batches.
    earlier_sets: usize,
    last_in_slot: bool,
    /// What it carries in place of entries.
    marker: Option<Marker>,
}

/// A leader's outgoing blocks.
#[derive(Default)]
pub(crate) struct Broadcast {
    open: Option<Batch>,
    queue: VecDeque<Batch>,
    /// The shredder of the slot that is being shredded, unless a job has it.
    shredder: Option<Box<Shredder>>,
    /// The slot whose batch a job is shredding.
    shredding: Option<Slot>,
    /// The last block that was shredded whole, and the Merkle root of its last FEC set.
    last_root: Option<(Slot, Hash)>,
    /// Sets that are shredded, and wait until their slot is durably marked as led.
    unsent: VecDeque<FecSet>,
    /// When to flush again, if the last flush stopped at [`SETS_PER_FLUSH`].
    flush_again_at: Option<Now>,
    /// The FEC sets that the closed batches of the newest block make.
    closed_sets: usize,
    /// From this tick on, the newest block's first batch gets a deadline even if it holds only ticks and votes.
    first_batch_tick: u64,
    /// Whether the newest block's other batches wait until they are full, which saves their padding.
    fills_batches: bool,
}

impl Batch {
    fn new(block: Position, earlier_sets: usize) -> Self {
        Self {
            block,
            entries: Vec::new(),
            bytes: COUNT_BYTES,
            ticks: 0,
            close_at: None,
            earlier_sets,
            last_in_slot: false,
            marker: None,
        }
    }

    /// The batch's tick count, capped to the six bits that a shred has for it.
    fn reference_tick(&self) -> u8 {
        u8::try_from(self.ticks.min(63)).expect("at most 63")
    }

    fn is_due(&self, now: Now) -> bool {
        if self.entries.is_empty() {
            return false;
        }
        let padding = self.bytes.next_multiple_of(SET_BYTES) - self.bytes;
        let is_full = padding <= PADDING_BYTES_MAX || self.bytes >= BATCH_BYTES_MAX;
        is_full || self.close_at.is_some_and(|at| now.reached(at))
    }
}

impl Broadcast {
    /// Opens a new block. One that is still open is ended first, see [`Self::interrupt`].
    pub(super) fn open(&mut self, block: Position, ticks_per_slot: u64) {
        self.interrupt(ticks_per_slot);
        self.open = Some(Batch::new(block, 0));
        self.closed_sets = 0;
        self.fills_batches = false;

        // The next leader cannot begin before it has replayed a window's last FEC set. That block's first batch
        // therefore closes late, and takes most of the ticks, so that little is left for the last set.
        let ends_window = block.slot.next().get().is_multiple_of(LEADER_WINDOW_SLOTS);
        let closes_late = ends_window && block.parent.next() == block.slot;
        self.first_batch_tick = if closes_late { ticks_per_slot * 5 / 8 } else { 0 };
    }

    /// Makes the open block as small as its entries allow, although followers can then begin to replay them only later.
    pub(super) const fn fill_batches(&mut self) {
        self.fills_batches = true;
    }

    /// Ends a block that gets no more entries: an empty batch closes its slot, so that nobody waits for more of it
    /// (protocol/turbine.md#fec-sets). A block that has no closed batch yet sends no shreds at all.
    pub(super) fn interrupt(&mut self, ticks_per_slot: u64) {
        let Some(open) = self.open.take() else { return };
        if open.earlier_sets == 0 {
            return;
        }
        let empty = Batch {
            ticks: ticks_per_slot,
            ..Batch::new(open.block, open.earlier_sets)
        };
        self.close(empty, true);
    }

    /// Adds an entry to the open batch. The slot's last tick closes that batch, and ends the block.
    pub(super) fn push(&mut self, now: Now, entry: Entry, ticks: u64, is_last_tick: bool) {
        let bytes = entry.encoded_length();
        if let Some(open) = &self.open
            && open.bytes + bytes > BATCH_BYTES_MAX
        {
            self.close_open();
        }
        let Some(open) = &mut self.open else { return };

        // A landed vote counts only once its block is complete, so like a tick it is not worth an FEC set.
        let can_wait = self.fills_batches || entry.is_tick() || entry.transactions.iter().all(is_simple_vote);
        // The first batch tells peers that the slot has begun, so it has a deadline whatever it holds.
        let announces_slot = open.earlier_sets == 0 && ticks >= self.first_batch_tick;
        if open.close_at.is_none() && (!can_wait || announces_slot) {
            open.close_at = Some(now.after(COALESCE));
        }

        open.entries.push(entry);
        open.bytes += bytes;
        open.ticks = ticks;

        if is_last_tick {
            let open = self.open.take().expect("it is open");
            self.close(open, true);
        } else {
            self.close_due(now);
        }
    }

    /// Adds a marker, which is a batch and an FEC set of its own.
    pub(super) fn push_marker(&mut self, marker: Marker, ticks: u64) {
        self.close_open();
        let Some(open) = &mut self.open else { return };
        let batch = Batch {
            marker: Some(marker),
            ticks,
            ..Batch::new(open.block, open.earlier_sets)
        };
        // The header is the first batch. It counts as three sets, to reserve one each for the footer and the final
        // tick.
        open.earlier_sets += if open.earlier_sets == 0 { 3 } else { 1 };
        self.close(batch, false);
    }

    /// Whether an entry of at most `bytes`, and `ticks` more ticks, surely fit in the open block, which may have
    /// `shreds_max` data shreds.
    pub(super) fn has_room(&self, bytes: usize, ticks: u64, shreds_max: u64) -> bool {
        let Some(open) = &self.open else { return false };
        let ticks = usize::try_from(ticks).unwrap_or(usize::MAX);
        let bytes_to_come = ticks
            .saturating_mul(TICK_BYTES)
            .saturating_add(open.bytes)
            .saturating_add(bytes);
        // A batch that is closed because it is nearly full holds at least this much per set.
        let sets_to_come = bytes_to_come.div_ceil(SET_BYTES - PADDING_BYTES_MAX - COUNT_BYTES);

        let sets_needed = open
            .earlier_sets
            .saturating_add(sets_to_come)
            .saturating_add(PADDED_SETS);
        let sets_allowed = SLOT_SETS_MAX.min(shreds_max as usize / SHREDS_PER_KIND);
        sets_needed <= sets_allowed
    }

    /// The slots of all sets and batches in flight, in the order in which they were led.
    fn slots_in_flight(&self) -> impl Iterator<Item = Slot> {
        let queued = self.queue.iter().map(|batch| batch.block.slot);
        self.unsent
            .iter()
            .filter_map(slot_of)
            .chain(self.shredding)
            .chain(queued)
    }

    /// Whether two slots are in flight. The queues have no capacity for a third, so it must not begin.
    pub(crate) fn is_behind(&self) -> bool {
        self.slots_in_flight().next() != self.slots_in_flight().last()
    }

    /// Whether any block that gets no more entries still has sets to be made or sent.
    pub(crate) fn is_finishing_block(&self) -> bool {
        let open = self.open.as_ref().map(|open| open.block.slot);
        self.slots_in_flight().any(|slot| Some(slot) != open)
    }

    fn close_due(&mut self, now: Now) {
        if self.open.as_ref().is_some_and(|open| open.is_due(now)) {
            self.close_open();
        }
    }

    fn close_open(&mut self) {
        let Some(open) = self.open.take_if(|open| !open.entries.is_empty()) else {
            return;
        };
        let sets = open.earlier_sets + Shredder::sets_for(open.bytes, false);
        self.open = Some(Batch::new(open.block, sets));
        self.close(open, false);
    }

    fn close(&mut self, batch: Batch, last_in_slot: bool) {
        assert!(
            self.queue.len() < IN_FLIGHT_MAX,
            "a batch is at least a set, and two slots have no more"
        );
        self.closed_sets += Shredder::sets_for(batch.bytes, last_in_slot);
        self.queue.push_back(Batch { last_in_slot, ..batch });
    }

    /// The data shreds of the newest block, including those that are still being made.
    pub(super) const fn data_shreds(&self) -> u32 {
        (self.closed_sets * SHREDS_PER_KIND) as u32
    }

    /// When the open batch must be closed, or left-over sets must be sent.
    pub(super) fn poll_timeout(&self) -> Option<Now> {
        self.flush_again_at.or_else(|| self.open.as_ref()?.close_at)
    }

    /// The Merkle root of the last FEC set of a block of ours, if it is the last one that was shredded whole.
    pub(crate) fn last_root(&self, slot: Slot) -> Option<Hash> {
        let (last_slot, root) = self.last_root?;
        if last_slot == slot { Some(root) } else { None }
    }

    /// The next batch to shred, with its slot's shredder, unless a job has one already. Blocks are shredded in the
    /// order they were made, so the parent's last root is known by now if it is our block.
    fn next_job(&mut self, shred_version: u16) -> Option<(Box<Shredder>, Batch)> {
        if self.shredding.is_some() {
            return None;
        }
        let batch = self.queue.pop_front()?;
        let Position {
            slot,
            parent,
            chained_root,
        } = batch.block;

        let shredder = match self.shredder.take() {
            Some(shredder) if shredder.slot() == slot => shredder,
            _ => {
                let chained_root = self.last_root(parent).or(chained_root).unwrap_or_default();
                let shredder = Shredder::new(slot, parent, shred_version, chained_root);
                Box::new(shredder.expect("a slot is led on an earlier one, not far back"))
            }
        };
        self.shredding = Some(slot);
        Some((shredder, batch))
    }

    /// Takes back the shredder with the sets it made.
    pub(super) fn finish_job(&mut self, shredder: Box<Shredder>, sets: Vec<FecSet>, last_in_slot: bool) {
        self.shredding = None;
        if last_in_slot {
            // The root that peers see: a fault may have signed the last set again.
            let root = sets.last().map_or(shredder.chained_root(), |set| set.root);
            self.last_root = Some((shredder.slot(), root));
        } else {
            self.shredder = Some(shredder);
        }
        self.unsent.extend(sets);
        assert!(self.unsent.len() <= IN_FLIGHT_MAX, "two slots have no more sets");
    }

    /// Whether the next set may leave: its slot is durably marked as led.
    fn may_release(&self, marked: Option<Slot>) -> bool {
        self.unsent.front().is_some_and(|set| slot_of(set) <= marked)
    }

    /// The next set, if it may leave.
    fn release(&mut self, marked: Option<Slot>) -> Option<FecSet> {
        if self.may_release(marked) {
            self.unsent.pop_front()
        } else {
            None
        }
    }

    /// Closes a batch that is due, has the next one shredded, and sends the sets of the slots up to `marked`.
    pub(super) fn flush(&mut self, now: Now, marked: Option<Slot>, config: &Config, out: &mut Out) {
        self.close_due(now);

        if let Some((shredder, batch)) = self.next_job(config.shred_version) {
            let job = Box::new(ShredJob {
                shredder,
                reference_tick: batch.reference_tick(),
                entries: batch.entries,
                last_in_slot: batch.last_in_slot,
                signer: Arc::clone(&config.signer),
            });
            out.run(match batch.marker {
                Some(marker) => Job::ShredMarker { batch: job, marker },
                None => Job::Shred(job),
            });
        }

        for _ in 0..SETS_PER_FLUSH {
            let Some(set) = self.release(marked) else { break };
            out.turbine(sundog_turbine::Input::Broadcast { set });
        }
        self.flush_again_at = if self.may_release(marked) { Some(now) } else { None };
    }
}

fn slot_of(set: &FecSet) -> Option<Slot> {
    set.data.first().map(|shred| shred.slot())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Done, slot_clock::lap::MISSING_SLOTS_MAX};
    use proptest::prelude::*;
    use solana_keypair::Keypair;
    use solana_message::{Message, VersionedMessage, compiled_instruction::CompiledInstruction};
    use solana_transaction::versioned::VersionedTransaction;
    use sundog_types::{
        Pubkey, Signature, entry,
        sign::{Identity, Verifier},
        vote::{VoteOnWire, tower_sync_transaction},
    };

    const T0: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 0,
    };
    const TICK: Duration = Duration::from_micros(6_250);

    fn after(ticks: u64) -> Now {
        T0.after(TICK * u32::try_from(ticks).expect("few"))
    }

    fn position(slot: u64, parent: u64) -> Position {
        Position {
            slot: Slot::new(slot),
            parent: Slot::new(parent),
            chained_root: None,
        }
    }

    fn tick() -> Entry {
        Entry {
            num_hashes: 8,
            ..Entry::default()
        }
    }

    /// An entry of `bytes` bytes, or up to two more, in one long transaction.
    fn entry_of_size(bytes: usize) -> Entry {
        let entry = |data: usize| {
            let data = vec![7; data];
            let instructions = vec![CompiledInstruction {
                program_id_index: 0,
                accounts: Vec::new(),
                data,
            }];
            let account_keys = vec![Pubkey::new_from_array([3; 32])];
            let message = VersionedMessage::Legacy(Message {
                account_keys,
                instructions,
                ..Message::default()
            });
            let transaction = VersionedTransaction {
                signatures: vec![Signature::default()],
                message,
            };
            Entry {
                transactions: vec![transaction],
                ..tick()
            }
        };
        entry(bytes.saturating_sub(Entry::encoded_length(&entry(0))))
    }

    /// Shreds all that is queued, and returns the sets of each batch.
    fn shred_all(broadcast: &mut Broadcast) -> Vec<Vec<FecSet>> {
        let mut made = Vec::new();
        while let Some((shredder, batch)) = broadcast.next_job(7) {
            let job = ShredJob {
                shredder,
                reference_tick: batch.reference_tick(),
                entries: batch.entries,
                last_in_slot: batch.last_in_slot,
                signer: Arc::new(Identity::new(Keypair::new_from_array([1; 32]))),
            };
            assert!(
                broadcast.next_job(7).is_none(),
                "one job at a time has the chain of roots"
            );
            let Done::Shredded {
                shredder,
                sets,
                last_in_slot,
            } = Job::Shred(Box::new(job)).run(&Verifier::without_memory())
            else {
                panic!("shreds are answered with sets")
            };
            made.push(sets.clone());
            broadcast.finish_job(shredder, sets, last_in_slot);
        }
        made
    }

    /// Pushes all ticks of a slot, each at its time, and closes a batch when its deadline passes.
    fn idle_slot(broadcast: &mut Broadcast) {
        for number in 1..=64 {
            let now = after(number);
            if broadcast.poll_timeout().is_some_and(|due| now.reached(due)) {
                broadcast.close_due(now);
            }
            broadcast.push(now, tick(), number, number == 64);
        }
    }

    #[test]
    fn an_idle_slot_sends_one_early_and_one_final_fec_set() {
        let mut broadcast = Broadcast::default();
        broadcast.open(position(5, 4), 64);
        idle_slot(&mut broadcast);
        assert!(
            broadcast.poll_timeout().is_none(),
            "a block that is over waits for nothing"
        );
        let batches = shred_all(&mut broadcast);
        let sets: Vec<&FecSet> = batches.iter().flatten().collect();
        let ticks: Vec<u8> = sets.iter().map(|set| set.data[0].reference_tick()).collect();
        assert_eq!(ticks, [8, 63], "50 ms are eight ticks; the field ends at 63");
        assert!(!sets[0].data[31].last_in_slot() && sets[0].data[31].data_complete());
        assert!(sets[1].data[31].last_in_slot() && sets[1].data[31].resigned());
    }

    #[test]
    fn the_counted_batch_size_matches_its_wire_size() {
        let entries = vec![
            tick(),
            entry_of_size(1),
            entry_of_size(5_000),
            tick(),
            entry_of_size(28_000),
        ];
        let counted: usize = entries.iter().map(Entry::encoded_length).sum();
        assert_eq!(COUNT_BYTES + counted, entry::encode_batch(&entries).len());
        assert_eq!(
            [SET_BYTES, SET_BYTES + 1].map(|bytes| Shredder::sets_for(bytes, false)),
            [1, 2]
        );
    }

    #[test]
    fn a_batch_waits_50_ms_for_more_and_is_closed_sooner_when_it_nearly_fills_its_sets() {
        let mut broadcast = Broadcast::default();
        broadcast.open(position(5, 4), 64);
        broadcast.push(T0, tick(), 1, false);
        broadcast.close_due(T0.after(COALESCE));
        assert_eq!(
            broadcast.queue.len(),
            1,
            "the first batch tells that the slot has begun"
        );
        broadcast.push(after(9), tick(), 9, false);
        assert_eq!(
            broadcast.poll_timeout(),
            None,
            "ticks alone wait for the end of the slot"
        );
        broadcast.push(after(10), entry_of_size(10_000), 10, false);
        assert_eq!(broadcast.poll_timeout(), Some(after(10).after(COALESCE)));
        broadcast.push(after(11), entry_of_size(19_300), 11, false);
        assert_eq!(broadcast.queue.len(), 2, "nearly one set");
        broadcast.push(after(12), entry_of_size(20_000), 12, false);
        broadcast.push(after(13), entry_of_size(20_000), 13, false);
        assert_eq!(broadcast.queue.len(), 2);
        broadcast.push(after(14), entry_of_size(28_000), 14, false);
        assert_eq!(
            broadcast.queue.len(),
            3,
            "what does not fit in two sets begins the next batch"
        );
        let ticks: Vec<u8> = broadcast.queue.iter().map(Batch::reference_tick).collect();
        assert_eq!(ticks, [1, 11, 13], "the tick of the last entry");
        let sets: Vec<usize> = shred_all(&mut broadcast).iter().map(Vec::len).collect();
        assert_eq!(sets, [1, 1, 2]);
    }

    #[test]
    fn a_block_that_gets_no_more_entries_is_ended_by_an_empty_batch() {
        let mut broadcast = Broadcast::default();
        broadcast.open(position(5, 4), 64);
        broadcast.push(T0, tick(), 1, false);
        broadcast.close_due(T0.after(COALESCE));
        broadcast.push(after(9), entry_of_size(5_000), 9, false);
        broadcast.open(position(7, 4), 64);
        broadcast.push(after(10), tick(), 1, true);
        let batches = shred_all(&mut broadcast);
        let slots: Vec<u64> = batches.iter().flatten().map(|set| set.data[0].slot().get()).collect();
        assert_eq!(slots, [5, 5, 7]);
        let end = &batches[1][0];
        let bytes: Vec<u8> = end.data.iter().flat_map(|shred| shred.data().to_vec()).collect();
        assert_eq!(bytes, 0_u64.to_le_bytes(), "no entries");
        assert!(end.data[31].last_in_slot() && end.data[31].resigned());
        assert_eq!(end.data[31].reference_tick(), 63, "all 64, as the field holds them");
        assert_eq!(end.data[0].chained_merkle_root(), batches[0][0].root);
    }

    #[test]
    fn a_block_interrupted_before_its_first_batch_sends_no_shreds() {
        let mut broadcast = Broadcast::default();
        broadcast.open(position(5, 4), 64);
        broadcast.push(T0, tick(), 1, false);
        broadcast.interrupt(64);
        broadcast.push(after(2), tick(), 2, true);
        assert!(broadcast.queue.is_empty() && broadcast.poll_timeout().is_none());
    }

    #[test]
    fn consecutive_leader_slots_chain_even_if_shredding_lags() {
        let mut broadcast = Broadcast::default();
        let known = Hash::new_from_array([9; 32]);
        broadcast.open(
            Position {
                chained_root: Some(known),
                ..position(5, 4)
            },
            64,
        );
        idle_slot(&mut broadcast);
        broadcast.open(position(6, 5), 64);
        assert_eq!(broadcast.last_root(Slot::new(5)), None, "not shredded yet");
        idle_slot(&mut broadcast);
        broadcast.open(
            Position {
                chained_root: Some(known),
                ..position(7, 4)
            },
            64,
        );
        idle_slot(&mut broadcast);
        let sets: Vec<FecSet> = shred_all(&mut broadcast).into_iter().flatten().collect();
        let chained: Vec<Hash> = sets.iter().map(|set| set.data[0].chained_merkle_root()).collect();
        assert_eq!(
            chained,
            [known, sets[0].root, sets[1].root, sets[2].root, known, sets[4].root]
        );
        assert_eq!(broadcast.last_root(Slot::new(7)), Some(sets[5].root));
    }

    #[test]
    fn two_full_slots_wait_for_their_mark_without_loss_and_a_third_does_not_begin() {
        let mut broadcast = Broadcast::default();
        for slot in [5, 6] {
            broadcast.open(position(slot, slot - 1), 64);
            broadcast.push(T0, tick(), 1, true);
            assert_eq!(broadcast.is_behind(), slot == 6);
            let batches = shred_all(&mut broadcast);
            let filler = vec![batches[0][0].clone(); SLOT_SETS_MAX - 1];
            broadcast.unsent.extend(filler);
        }
        assert_eq!(broadcast.unsent.len(), IN_FLIGHT_MAX);
        assert!(broadcast.is_behind(), "two slots are held");
        assert!(broadcast.release(None).is_none() && broadcast.release(Some(Slot::new(4))).is_none());
        let first = std::iter::from_fn(|| broadcast.release(Some(Slot::new(5)))).filter_map(|set| slot_of(&set));
        assert_eq!(first.collect::<Vec<_>>(), vec![Slot::new(5); SLOT_SETS_MAX]);
        assert!(!broadcast.is_behind(), "the next may begin");
        assert_eq!(
            std::iter::from_fn(|| broadcast.release(Some(Slot::new(8)))).count(),
            SLOT_SETS_MAX
        );
        assert!(!broadcast.is_behind() && broadcast.unsent.is_empty());
    }

    /// Fills a slot with entries of these sizes, over and over, as long as there is room, then adds the ticks for which
    /// room was kept. Returns how many sets that takes.
    fn fill(sizes: &[usize], step_us: u64, missing: u64, late: bool) -> usize {
        let mut broadcast = Broadcast::default();
        broadcast.open(position(5_000, 4), 64);
        let ticks = 64 * (missing + 1);
        let mut now = T0;
        let mut sets = 0;
        let mut left = ticks;
        let mut push_ticks = |broadcast: &mut Broadcast, now: Now, count: u64| {
            for _ in 0..count {
                left -= 1;
                broadcast.push(now, tick(), 0, left == 0);
            }
            left
        };
        let mut to_come = if late {
            ticks
        } else {
            push_ticks(&mut broadcast, now, ticks - 64)
        };

        for size in sizes.iter().cycle() {
            let entry = entry_of_size(*size);
            let most = size + 2;
            assert!(entry.encoded_length() <= most);
            if !broadcast.has_room(most, to_come, MAX_SHREDS_PER_SLOT.into()) {
                break;
            }
            now = now.after(Duration::from_micros(step_us));
            broadcast.close_due(now);
            broadcast.push(now, entry, 0, false);
            if to_come > 1 && step_us.is_multiple_of(3) {
                to_come = push_ticks(&mut broadcast, now, 1);
            }
            sets += drain(&mut broadcast);
        }

        let end = now.after(COALESCE);
        broadcast.close_due(end);
        push_ticks(&mut broadcast, end, to_come);
        sets + drain(&mut broadcast)
    }

    fn drain(broadcast: &mut Broadcast) -> usize {
        let sets = |batch: Batch| {
            let entry_bytes: usize = batch.entries.iter().map(Entry::encoded_length).sum();
            Shredder::sets_for(COUNT_BYTES + entry_bytes, batch.last_in_slot)
        };
        broadcast.queue.drain(..).map(sets).sum()
    }

    #[test]
    fn a_slot_of_large_transactions_stops_just_below_the_shred_limit() {
        let full = fill(&[28_000], 1_000, 0, false);
        assert!((1_000..=SLOT_SETS_MAX).contains(&full), "{full} sets");
        let after_missing = fill(&[28_000], 1_000, MISSING_SLOTS_MAX, false);
        assert!((980..=SLOT_SETS_MAX).contains(&after_missing), "{after_missing} sets");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn a_block_never_needs_more_fec_sets_than_its_slot_allows(
            sizes in proptest::collection::vec(600_usize..28_000, 1..6),
            step_us in prop_oneof![Just(60_000_u64), 0..20_000_u64],
            missing in prop_oneof![Just(0), Just(MISSING_SLOTS_MAX), 0..MISSING_SLOTS_MAX],
            late: bool,
        ) {
            prop_assert!(fill(&sizes, step_us, missing, late) <= SLOT_SETS_MAX);
        }
    }

    #[test]
    fn votes_that_trickle_in_share_the_last_set_unless_a_transaction_sends_one_sooner() {
        let key = Keypair::new();
        let hash = Hash::default();
        let vote = VoteOnWire {
            vote_account: Pubkey::default(),
            slots: vec![(4, 1)],
            root: None,
            hash,
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        };
        let vote = Entry {
            transactions: vec![tower_sync_transaction(&vote, hash, &key, &key)],
            ..tick()
        };
        let closed_at_ticks = |slot: u64, transaction_at: Option<u64>| {
            let mut broadcast = Broadcast::default();
            broadcast.open(position(slot, slot - 1), 64);
            for number in 1..=64 {
                broadcast.close_due(after(number));
                let entry = if transaction_at == Some(number) {
                    entry_of_size(200)
                } else {
                    vote.clone()
                };
                broadcast.push(after(number), entry, number, false);
                broadcast.push(after(number), tick(), number, number == 64);
            }
            broadcast.queue.iter().map(|batch| batch.ticks).collect::<Vec<_>>()
        };
        assert_eq!(closed_at_ticks(5, None), [8, 64]);
        assert_eq!(
            closed_at_ticks(5, Some(30)),
            [8, 37, 64],
            "the transaction still waits only 50 ms"
        );
        assert_eq!(
            closed_at_ticks(7, None),
            [47, 64],
            "the next leader has little left to replay"
        );
        assert_eq!(closed_at_ticks(7, Some(30)), [37, 64]);
    }

    #[test]
    fn filling_batches_reduces_the_number_of_fec_sets() {
        let sets = [false, true].map(|fills_batches| {
            let mut broadcast = Broadcast::default();
            broadcast.open(position(5, 4), 64);
            if fills_batches {
                broadcast.fill_batches();
            }
            for number in 1..=64 {
                let payer = Keypair::new_from_array([1; 32]);
                let transfer = sundog_types::payments::transfer(&payer, &[2; 32].into(), number, Hash::default());
                broadcast.push(
                    after(number),
                    Entry {
                        transactions: vec![transfer],
                        ..tick()
                    },
                    number,
                    false,
                );
                broadcast.push(after(number), tick(), number, number == 64);
            }
            drain(&mut broadcast)
        });
        assert_eq!(sets, [8, 2]);
    }
}
