//! Reassembles duplicate block proofs from the chunks that peers publish (protocol/gossip.md#duplicate-proofs).
//!
//! The node that publishes a proof is its *reporter*. Chunks belong together if they have the same reporter, slot,
//! wallclock and number of chunks. They stay in the CRDS table, and we only remember their indexes there. When the last
//! one arrives, we read all of them from the table, so the proof is incomplete if one was overwritten in the meantime.
//! A complete proof is then *reported* to our own node, once for each reporter and slot.

use crate::{
    context::Context,
    drops::ChunkDrop,
    ports::Effect,
    table::Table,
    wire::{
        duplicate::{CHUNKS_MAX, DuplicateProof, DuplicateShred},
        value::{CrdsData, Kind, Label},
    },
};
use std::collections::BTreeMap;
use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict, held_by},
    metrics::Tally,
};

/// How many reporters we track (protocol/gossip.md#duplicate-proofs). At capacity, the lowest-staked one is evicted,
/// and among equals the one that has been silent longest. A new reporter with less stake than all of them is ignored.
pub(crate) const REPORTERS_MAX: usize = 512;

/// How many incomplete proofs we track per reporter (protocol/gossip.md#duplicate-proofs). The oldest is evicted.
pub(crate) const PARTIAL_MAX: usize = 128;

/// How many completed proofs we remember per reporter. The lowest slot is evicted, and the reporter's chunks up to that
/// slot are ignored from then on, so that no proof is reported twice.
pub(crate) const REPORTED_MAX: usize = 512;

/// A proof that still lacks chunks.
#[derive(Debug)]
struct PartialProof {
    /// The sequence number of its first chunk.
    started: u64,
    wallclock: u64,
    num_chunks: u8,
    /// For each chunk that has arrived, its index in the table.
    table_indexes: [Option<u16>; CHUNKS_MAX],
}

/// The proofs of one reporter, by slot.
#[derive(Debug)]
struct Reporter {
    /// The sequence number of its latest chunk.
    last_heard: u64,
    partial: BTreeMap<u64, PartialProof>,
    /// The slots whose proofs we have passed to our node.
    reported: BoundedMap<u64, ()>,
    /// The highest slot that was evicted from `reported`. Chunks up to this slot are ignored.
    floor: u64,
}

impl Default for Reporter {
    fn default() -> Self {
        Self {
            last_heard: 0,
            partial: BTreeMap::new(),
            reported: BoundedMap::new(REPORTED_MAX, Evict::Lowest),
            floor: 0,
        }
    }
}

impl Reporter {
    fn set_root(&mut self, root: u64) {
        self.partial = self.partial.split_off(&(root + 1));
        self.reported.keep_from(&(root + 1));
    }

    fn is_idle(&self, root: u64) -> bool {
        self.partial.is_empty() && self.reported.is_empty() && self.floor <= root
    }

    fn report(&mut self, slot: u64) {
        if let Some((lowest, ())) = self.reported.insert(slot, ()) {
            self.floor = self.floor.max(lowest);
        }
    }

    /// Evicts the oldest incomplete proof. Returns whether there was one.
    fn evict_oldest(&mut self) -> bool {
        let Some((&slot, _)) = self.partial.iter().min_by_key(|(_, partial)| partial.started) else {
            return false;
        };
        self.partial.remove(&slot);
        true
    }

    /// Finds or starts the proof that a chunk belongs to. Each slot has one in progress, and the newest wins.
    fn partial_for(
        &mut self,
        chunk: &DuplicateShred,
        sequence: u64,
        drops: &mut Tally<ChunkDrop>,
    ) -> Result<&mut PartialProof, ChunkDrop> {
        if let Some(known) = self.partial.get(&chunk.slot) {
            if chunk.wallclock < known.wallclock {
                return Err(ChunkDrop::Older);
            }
            if chunk.wallclock > known.wallclock {
                self.partial.remove(&chunk.slot);
                drops[ChunkDrop::Superseded] += 1;
            } else if chunk.num_chunks != known.num_chunks {
                return Err(ChunkDrop::Contradicts);
            }
        } else if self.partial.len() >= PARTIAL_MAX && self.evict_oldest() {
            drops[ChunkDrop::Forgotten] += 1;
        }

        Ok(self.partial.entry(chunk.slot).or_insert(PartialProof {
            started: sequence,
            wallclock: chunk.wallclock,
            num_chunks: chunk.num_chunks,
            table_indexes: [None; CHUNKS_MAX],
        }))
    }
}

/// The slots of interest: those above `root`, up to and including `last_slot`.
#[derive(Clone, Copy, Debug)]
struct Window {
    root: u64,
    last_slot: u64,
}

/// Assembles chunks into proofs, like Agave's `DuplicateShredHandler`.
#[doc(alias = "DuplicateShredHandler")]
#[derive(Debug, Default)]
pub(crate) struct Duplicates {
    /// `None` until the root is known.
    window: Option<Window>,
    reporters: BTreeMap<Pubkey, Reporter>,
    /// Numbers the chunks as they arrive, which gives the order of eviction.
    sequence: u64,
}

impl Duplicates {
    /// Sets the root. Only slots within `window` above it are of interest.
    pub(crate) fn set_root(&mut self, root: Slot, window: u64) {
        let root = root.get();
        self.window = Some(Window {
            root,
            last_slot: root.saturating_add(window),
        });
        self.reporters.retain(|_, reporter| {
            reporter.set_root(root);
            !reporter.is_idle(root)
        });
    }

    /// Records a chunk that was just inserted at `index`, and reports the proof if that completes it.
    pub(crate) fn handle_chunk(&mut self, cx: &mut Context, index: u16, chunk: &DuplicateShred, table: &Table) {
        match self.add_chunk(table, index, chunk, &mut cx.metrics.chunks) {
            Ok(Some(proof)) => {
                cx.metrics.proofs_reported += 1;
                let slot = Slot::new(chunk.slot);
                cx.effects.push(Effect::Duplicate {
                    from: chunk.from,
                    slot,
                    proof: Box::new(proof),
                });
            }
            Ok(None) => {}
            Err(why) => cx.metrics.chunks[why] += 1,
        }
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let mut bytes = held_by::<Pubkey, Reporter>(self.reporters.len());
        for reporter in self.reporters.values() {
            bytes += reporter_bytes(reporter.partial.len(), reporter.reported.len());
        }
        bytes
    }

    /// Records a chunk that is in the table at `table_index`. Returns the proof if this chunk completes it. Any proof
    /// that the chunk displaces is counted in `drops`.
    ///
    /// # Errors
    /// Why the chunk, or its proof, was dropped.
    fn add_chunk(
        &mut self,
        table: &Table,
        table_index: u16,
        chunk: &DuplicateShred,
        drops: &mut Tally<ChunkDrop>,
    ) -> Result<Option<DuplicateProof>, ChunkDrop> {
        let (num_chunks, index) = (usize::from(chunk.num_chunks), usize::from(chunk.chunk_index));
        if num_chunks > CHUNKS_MAX || index >= num_chunks {
            return Err(ChunkDrop::Malformed);
        }
        let is_in_window = self
            .window
            .is_some_and(|window| chunk.slot > window.root && chunk.slot <= window.last_slot);
        if !is_in_window {
            return Err(ChunkDrop::OutsideWindow);
        }

        self.make_room(table, &chunk.from)?;
        self.sequence += 1;
        let reporter = self.reporters.entry(chunk.from).or_default();
        reporter.last_heard = self.sequence;
        if chunk.slot <= reporter.floor || reporter.reported.contains_key(&chunk.slot) {
            return Err(ChunkDrop::Reported);
        }

        let partial = reporter.partial_for(chunk, self.sequence, drops)?;
        if partial.table_indexes[index].is_some_and(|known| is_stored_at(table, known, chunk)) {
            return Err(ChunkDrop::Repeated);
        }
        partial.table_indexes[index] = Some(table_index);
        if partial.table_indexes.iter().flatten().count() < num_chunks {
            return Ok(None);
        }

        let proof = join(table, chunk, partial);
        if proof == Err(ChunkDrop::Missing) {
            // An earlier chunk was overwritten in the table, so start over from this one.
            partial.table_indexes[..].fill(None);
            partial.table_indexes[index] = Some(table_index);
            return Err(ChunkDrop::Missing);
        }
        // Even if the chunks do not decode, we are done with them.
        reporter.partial.remove(&chunk.slot);
        let proof = proof?;
        reporter.report(chunk.slot);
        Ok(Some(proof))
    }

    /// Evicts a reporter if that is needed to track `newcomer`.
    fn make_room(&mut self, table: &Table, newcomer: &Pubkey) -> Result<(), ChunkDrop> {
        if self.reporters.len() < REPORTERS_MAX || self.reporters.contains_key(newcomer) {
            return Ok(());
        }
        let rank = |(node, reporter): (&Pubkey, &Reporter)| (table.stake(node), reporter.last_heard, *node);
        let least = self.reporters.iter().map(rank).min();
        match least {
            Some((stake, _, node)) if stake <= table.stake(newcomer) => {
                self.reporters.remove(&node);
                Ok(())
            }
            _ => Err(ChunkDrop::TooManyReporters),
        }
    }
}

const fn reporter_bytes(partial: usize, reported: usize) -> usize {
    held_by::<u64, PartialProof>(partial) + held_by::<u64, ()>(reported)
}

/// The maximum of [`Duplicates::held_bytes`].
pub(crate) const DUPLICATES_BYTES_MAX: usize =
    held_by::<Pubkey, Reporter>(REPORTERS_MAX) + REPORTERS_MAX * reporter_bytes(PARTIAL_MAX, REPORTED_MAX);

/// The chunk at this index of the table, if it still belongs to the same proof as `sibling`.
fn chunk_at<'a>(table: &'a Table, table_index: u16, sibling: &DuplicateShred) -> Option<&'a DuplicateShred> {
    let label = Label {
        origin: sibling.from,
        kind: Kind::DuplicateShred,
        index: table_index,
    };
    let CrdsData::DuplicateShred(_, chunk) = table.get(&label)?.value.data() else {
        return None;
    };

    let is_same_proof =
        chunk.slot == sibling.slot && chunk.wallclock == sibling.wallclock && chunk.num_chunks == sibling.num_chunks;
    if is_same_proof { Some(chunk) } else { None }
}

/// Whether the table still has this chunk of the proof at `table_index`.
fn is_stored_at(table: &Table, table_index: u16, chunk: &DuplicateShred) -> bool {
    chunk_at(table, table_index, chunk).is_some_and(|known| known.chunk_index == chunk.chunk_index)
}

/// Reads a proof's chunks from the table, and decodes them.
fn join(table: &Table, chunk: &DuplicateShred, partial: &PartialProof) -> Result<DuplicateProof, ChunkDrop> {
    let chunks: Vec<&DuplicateShred> = partial
        .table_indexes
        .iter()
        .flatten()
        .filter_map(|table_index| chunk_at(table, *table_index, chunk))
        .collect();
    if chunks.len() < usize::from(partial.num_chunks) {
        return Err(ChunkDrop::Missing);
    }
    DuplicateProof::join(&chunks).ok_or(ChunkDrop::NoProof)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{table::Limits, wire::value::CrdsValue};
    use proptest::prelude::*;
    use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
    use rand_chacha::ChaCha8Rng;
    use solana_keypair::Keypair;
    use std::{collections::BTreeSet, sync::Arc};
    use sundog_types::{
        Now,
        sign::{Identity, Sign as _},
    };

    const NOW: Now = Now {
        mono_us: 1,
        unix_ms: 1_000,
    };

    fn node(number: u64) -> Identity {
        let mut secret = [6; 32];
        secret[..8].copy_from_slice(&number.to_le_bytes());
        Identity::new(Keypair::new_from_array(secret))
    }

    fn proof(byte: u8) -> DuplicateProof {
        DuplicateProof {
            first: vec![byte; 1_203],
            second: vec![byte ^ 1; 1_203],
        }
    }

    /// A table and the part of the machine that handles chunks.
    struct World {
        table: Table,
        duplicates: Duplicates,
        drops: Tally<ChunkDrop>,
        nodes: Vec<Identity>,
    }

    impl World {
        fn new(nodes: u64) -> Self {
            let mut duplicates = Duplicates::default();
            duplicates.set_root(Slot::new(10), 1_000_000);
            let table = Table::new(Pubkey::default(), Limits::default());
            Self {
                table,
                duplicates,
                drops: Tally::default(),
                nodes: (0..nodes).map(node).collect(),
            }
        }

        fn chunks(&self, number: usize, slot: u64, wallclock: u64) -> Vec<DuplicateShred> {
            proof(slot as u8).chunks(self.nodes[number].identity(), slot, wallclock)
        }

        fn receive(&mut self, number: usize, table_index: u16, chunk: DuplicateShred) -> Option<DuplicateProof> {
            let value = CrdsValue::sign(
                CrdsData::DuplicateShred(table_index, chunk.clone()),
                &self.nodes[number],
            );
            self.table.insert(NOW, value);
            self.note(table_index, &chunk)
        }

        /// Handles a chunk without inserting it into the table.
        fn note(&mut self, table_index: u16, chunk: &DuplicateShred) -> Option<DuplicateProof> {
            match self
                .duplicates
                .add_chunk(&self.table, table_index, chunk, &mut self.drops)
            {
                Ok(proof) => proof,
                Err(why) => {
                    self.drops[why] += 1;
                    None
                }
            }
        }

        /// How many proofs are incomplete.
        fn partial(&self) -> usize {
            self.duplicates
                .reporters
                .values()
                .map(|reporter| reporter.partial.len())
                .sum()
        }

        fn dropped(&self, why: ChunkDrop) -> u64 {
            self.drops[why]
        }
    }

    #[test]
    fn chunks_in_any_order_make_one_proof_once() {
        for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
            let mut world = World::new(1);
            let chunks = world.chunks(0, 20, 5);
            let mut whole = Vec::new();
            for index in order {
                whole.extend(world.receive(0, index as u16, chunks[index].clone()));
            }
            assert_eq!(whole, [proof(20)]);
            for (table_index, chunk) in world.chunks(0, 20, 6).into_iter().enumerate() {
                assert_eq!(world.receive(0, 100 + table_index as u16, chunk), None);
            }
            assert_eq!(world.dropped(ChunkDrop::Reported), 3);
        }
    }

    #[test]
    fn only_slots_in_the_window_above_the_root_are_tracked() {
        let mut world = World::new(1);
        for slot in [9, 10, 1_000_011] {
            let chunk = world.chunks(0, slot, 1).remove(0);
            assert_eq!(world.receive(0, slot as u16 % 512, chunk), None);
        }
        assert_eq!(
            (
                world.dropped(ChunkDrop::OutsideWindow),
                world.duplicates.reporters.len()
            ),
            (3, 0)
        );
        let chunk = world.chunks(0, 20, 1).remove(0);
        world.receive(0, 0, chunk);
        assert_eq!(world.partial(), 1);
        world.duplicates.set_root(Slot::new(20), 1_000_000);
        assert_eq!((world.partial(), world.duplicates.reporters.len()), (0, 0));
        let mut early = Duplicates::default();
        let taken = early.add_chunk(&world.table, 0, &world.chunks(0, 20, 1)[0], &mut world.drops);
        assert_eq!(taken, Err(ChunkDrop::OutsideWindow), "no root yet");
    }

    #[test]
    fn mixed_wallclocks_never_make_a_proof_and_the_newer_wins() {
        let mut world = World::new(1);
        let old = world.chunks(0, 20, 5);
        let new = world.chunks(0, 20, 6);
        assert_eq!(world.receive(0, 0, old[0].clone()), None);
        assert_eq!(world.receive(0, 1, old[1].clone()), None);
        assert_eq!(world.receive(0, 2, new[2].clone()), None);
        assert_eq!(world.receive(0, 3, old[2].clone()), None);
        assert_eq!(
            (world.dropped(ChunkDrop::Superseded), world.dropped(ChunkDrop::Older)),
            (1, 1)
        );
        assert_eq!(world.receive(0, 4, new[0].clone()), None);
        assert_eq!(world.receive(0, 5, new[0].clone()), None);
        assert_eq!(world.dropped(ChunkDrop::Repeated), 1);
        assert_eq!(world.receive(0, 6, new[1].clone()), Some(proof(20)));
    }

    #[test]
    fn malformed_and_contradicting_chunks_never_make_a_proof() {
        let mut world = World::new(1);
        let good = world.chunks(0, 20, 5);
        let bad = |num_chunks, chunk_index| DuplicateShred {
            num_chunks,
            chunk_index,
            ..good[0].clone()
        };
        for (table_index, (num_chunks, index)) in [(0, 0), (3, 3), (1, 200), (4, 0), (255, 254)].into_iter().enumerate()
        {
            assert_eq!(world.receive(0, table_index as u16, bad(num_chunks, index)), None);
        }
        assert_eq!(world.dropped(ChunkDrop::Malformed), 5);
        assert_eq!(world.receive(0, 10, good[0].clone()), None);
        assert_eq!(world.receive(0, 11, bad(2, 1)), None, "another number of chunks");
        assert_eq!(world.dropped(ChunkDrop::Contradicts), 1);
        let undecodable = DuplicateShred {
            slot: 21,
            num_chunks: 1,
            chunk_index: 0,
            chunk: vec![1; 9],
            ..good[0].clone()
        };
        assert_eq!(world.receive(0, 12, undecodable.clone()), None);
        let empty = DuplicateShred {
            chunk: Vec::new(),
            ..undecodable
        };
        assert_eq!(world.receive(0, 13, empty), None);
        assert_eq!(world.dropped(ChunkDrop::NoProof), 2);
        assert_eq!(world.receive(0, 14, good[1].clone()), None);
        assert_eq!(
            world.receive(0, 15, good[2].clone()),
            Some(proof(20)),
            "the good ones still do"
        );
    }

    #[test]
    fn a_chunk_that_was_overwritten_in_the_table_is_missing_until_it_comes_again() {
        let mut world = World::new(1);
        let chunks = world.chunks(0, 20, 5);
        let other = world.chunks(0, 30, 6);
        world.receive(0, 0, chunks[0].clone());
        world.receive(0, 1, chunks[1].clone());
        world.receive(0, 0, other[0].clone());
        assert_eq!(world.receive(0, 2, chunks[2].clone()), None);
        assert_eq!(world.dropped(ChunkDrop::Missing), 1);
        assert_eq!(world.receive(0, 3, chunks[0].clone()), None);
        assert_eq!(world.receive(0, 4, chunks[1].clone()), Some(proof(20)));
    }

    #[test]
    fn a_node_with_too_many_incomplete_proofs_loses_the_oldest() {
        let mut world = World::new(2);
        let honest = world.chunks(1, 50, 1);
        world.receive(1, 0, honest[0].clone());
        for slot in 0..PARTIAL_MAX as u64 + 7 {
            let chunk = world.chunks(0, 100 + slot, 1).remove(0);
            world.note(slot as u16 % 512, &chunk);
        }
        assert_eq!(world.partial(), PARTIAL_MAX + 1);
        assert_eq!(world.dropped(ChunkDrop::Forgotten), 7);
        world.receive(1, 1, honest[1].clone());
        assert_eq!(
            world.receive(1, 2, honest[2].clone()),
            Some(proof(50)),
            "others are not disturbed"
        );
    }

    #[test]
    fn a_reporter_with_too_many_proofs_is_ignored_up_to_the_evicted_slot() {
        let mut world = World::new(1);
        let mut reported = 0;
        let mut report = |world: &mut World, slot: u64| {
            let short = DuplicateProof {
                first: vec![1],
                second: vec![2],
            };
            let chunk = short.chunks(world.nodes[0].identity(), slot, slot).remove(0);
            let whole = world.receive(0, slot as u16 % 512, chunk).is_some();
            reported += usize::from(whole);
            whole
        };
        for slot in 100..100 + REPORTED_MAX as u64 + 9 {
            assert!(report(&mut world, slot));
        }
        assert!(!report(&mut world, 100), "the lowest is not reported twice");
        assert!(!report(&mut world, 99), "nor is what is below");
        assert!(report(&mut world, 5_000));
        assert_eq!(reported, REPORTED_MAX + 10);
        let reporter = world.duplicates.reporters.values().next().unwrap();
        assert_eq!(reporter.reported.len(), REPORTED_MAX);
    }

    #[test]
    fn at_capacity_the_lowest_staked_reporter_is_evicted_or_ignored() {
        let mut world = World::new(0);
        let stakes = (0..REPORTERS_MAX as u64 + 3)
            .map(|n| (Pubkey::from(key(n)), 1_000 + n))
            .collect();
        world.table.set_stakes(Arc::new(stakes));
        let chunk = |number| {
            let from = Pubkey::from(key(number));
            proof(1).chunks(from, 20, 1).remove(0)
        };
        for number in 1..=REPORTERS_MAX as u64 {
            world.note(0, &chunk(number));
        }
        assert_eq!(world.duplicates.reporters.len(), REPORTERS_MAX);
        world.note(0, &chunk(0));
        assert_eq!(world.dropped(ChunkDrop::TooManyReporters), 1);
        world.note(0, &chunk(REPORTERS_MAX as u64 + 1));
        assert_eq!(world.duplicates.reporters.len(), REPORTERS_MAX);
        assert!(
            !world.duplicates.reporters.contains_key(&Pubkey::from(key(1))),
            "it had the least stake"
        );
    }

    #[test]
    fn memory_at_capacity_is_within_the_stated_bound() {
        let mut world = World::new(0);
        for number in 0..REPORTERS_MAX as u64 + 3 {
            let from = Pubkey::from(key(number));
            let chunk = proof(1).chunks(from, 20, 1).remove(0);
            for slot in 0..PARTIAL_MAX as u64 + 3 {
                world.note(
                    0,
                    &DuplicateShred {
                        slot: 100 + slot,
                        ..chunk.clone()
                    },
                );
            }
            let reporter = world.duplicates.reporters.get_mut(&from).expect("it came last");
            for slot in 0..REPORTED_MAX as u64 + 3 {
                reporter.report(1_000 + slot);
            }
        }
        assert_eq!(world.duplicates.held_bytes(), DUPLICATES_BYTES_MAX);
    }

    fn key(number: u64) -> [u8; 32] {
        let mut bytes = [7; 32];
        bytes[..8].copy_from_slice(&number.to_le_bytes());
        bytes
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        /// Two nodes, few slots, few wallclocks, random numbers: only proofs that were published are reported.
        #[test]
        fn random_chunks_never_panic_or_yield_an_unpublished_proof(seed: u64) {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut world = World::new(2);
            let mut reported = BTreeSet::new();
            for _ in 0..150 {
                let number = rng.gen_range(0..2);
                let slot = rng.gen_range(9..14);
                let mut chunks = world.chunks(number, slot, rng.gen_range(0..3));
                chunks.shuffle(&mut rng);
                let mut chunk = chunks.remove(0);
                if rng.gen_bool(0.2) {
                    chunk.num_chunks = rng.gen_range(0..6);
                    chunk.chunk_index = rng.gen_range(0..6);
                }
                let table_index = rng.gen_range(0..8);
                if let Some(whole) = world.receive(number, table_index, chunk) {
                    prop_assert!(reported.insert((number, slot)), "reported twice");
                    prop_assert_eq!(whole.first.len() + whole.second.len(), 2_406);
                }
            }
        }
    }
}
