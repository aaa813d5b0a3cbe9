//! Proofs of duplicate slots, assembled from the chunks that others publish (protocol/gossip.md#duplicate-proofs).
//!
//! The chunks themselves stay in the table, each under its place; this module only remembers which places hold the
//! chunks of which proof. Chunks belong together if they have the same origin, slot, wallclock and number of chunks.
//! When the last one arrives, all are read from the table: if one was overwritten meanwhile, there is no proof.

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

/// Nodes whose chunks are remembered (protocol/gossip.md#duplicate-proofs). Full: the node with the least stake is
/// evicted, and among equals the one silent for longest; a newcomer with less stake than all others is ignored.
pub(crate) const REPORTERS_MAX: usize = 512;

/// Incomplete proofs remembered for one node (protocol/gossip.md#duplicate-proofs). Full: the oldest is dropped.
pub(crate) const PARTIAL_MAX: usize = 128;

/// Slots remembered for which one node's proof was reported. Full: the lowest is forgotten, and from then on that
/// node's chunks for this slot and all below are ignored, so that no proof is reported twice.
pub(crate) const REPORTED_MAX: usize = 512;

/// A proof that still lacks chunks.
#[derive(Debug)]
struct Partial {
    order: u64,
    wallclock: u64,
    num_chunks: u8,
    /// The place in the table of each chunk that has arrived.
    places: [Option<u16>; CHUNKS_MAX],
}

/// What one node has published about duplicate slots.
#[derive(Debug)]
struct Reporter {
    last_heard: u64,
    partial: BTreeMap<u64, Partial>,
    reported: BoundedMap<u64, ()>,
    /// Chunks for slots up to this one are ignored.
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

    fn forget_oldest(&mut self) -> bool {
        let oldest = self
            .partial
            .iter()
            .min_by_key(|(_, partial)| partial.order)
            .map(|(slot, _)| *slot);
        oldest.is_some_and(|slot| self.partial.remove(&slot).is_some())
    }
}

/// Assembles chunks into proofs, like Agave's `DuplicateShredHandler`.
#[doc(alias = "DuplicateShredHandler")]
#[derive(Debug, Default)]
pub(crate) struct Duplicates {
    /// The root and the last slot of interest.
    window: Option<(u64, u64)>,
    reporters: BTreeMap<Pubkey, Reporter>,
    next: u64,
}

impl Duplicates {
    /// Sets the root. Only slots within `window` above it are of interest.
    pub(crate) fn set_root(&mut self, root: Slot, window: u64) {
        let root = root.get();
        self.window = Some((root, root.saturating_add(window)));
        self.reporters.retain(|_, reporter| {
            reporter.set_root(root);
            !reporter.is_idle(root)
        });
    }

    /// Records a chunk that was just inserted at `index`, and reports the proof if that completes it.
    pub(crate) fn handle_chunk(&mut self, cx: &mut Context, index: u16, chunk: &DuplicateShred, table: &Table) {
        match self.take(table, index, chunk, &mut cx.metrics.chunks) {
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

    /// Bytes held, at most.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let of = |reporter: &Reporter| reporter_bytes(reporter.partial.len(), reporter.reported.len());
        held_by::<Pubkey, Reporter>(self.reporters.len()) + self.reporters.values().map(of).sum::<usize>()
    }

    /// Handles a chunk that is in the table under `place`. Returns the whole proof if this was the last chunk. Counts
    /// other chunks and proofs that this one made useless in `drops`.
    ///
    /// # Errors
    /// Why the chunk, or its proof, is of no use.
    pub(crate) fn take(
        &mut self,
        table: &Table,
        place: u16,
        chunk: &DuplicateShred,
        drops: &mut Tally<ChunkDrop>,
    ) -> Result<Option<DuplicateProof>, ChunkDrop> {
        let (num_chunks, index) = (usize::from(chunk.num_chunks), usize::from(chunk.chunk_index));
        if num_chunks > CHUNKS_MAX || index >= num_chunks {
            return Err(ChunkDrop::Malformed);
        }
        let inside = self
            .window
            .is_some_and(|(root, last)| chunk.slot > root && chunk.slot <= last);
        if !inside {
            return Err(ChunkDrop::OutsideWindow);
        }

        self.make_room(table, &chunk.from)?;
        self.next += 1;
        let order = self.next;
        let reporter = self.reporters.entry(chunk.from).or_default();
        reporter.last_heard = order;
        if chunk.slot <= reporter.floor || reporter.reported.contains_key(&chunk.slot) {
            return Err(ChunkDrop::Reported);
        }

        // A reporter has one proof per slot in progress, and the newest wins.
        let known = reporter
            .partial
            .get(&chunk.slot)
            .map(|partial| (partial.wallclock, partial.num_chunks));
        match known {
            Some((wallclock, _)) if wallclock > chunk.wallclock => return Err(ChunkDrop::Older),
            Some((wallclock, _)) if wallclock < chunk.wallclock => {
                reporter.partial.remove(&chunk.slot);
                drops[ChunkDrop::Superseded] += 1;
            }
            Some((_, chunks)) if chunks != chunk.num_chunks => return Err(ChunkDrop::Contradicts),
            Some(_) => {}
            None if reporter.partial.len() >= PARTIAL_MAX && reporter.forget_oldest() => {
                drops[ChunkDrop::Forgotten] += 1;
            }
            None => {}
        }

        let partial = reporter.partial.entry(chunk.slot).or_insert(Partial {
            order,
            wallclock: chunk.wallclock,
            num_chunks: chunk.num_chunks,
            places: [None; CHUNKS_MAX],
        });
        if partial.places[index].is_some_and(|known| holds(table, known, chunk)) {
            return Err(ChunkDrop::Repeated);
        }
        partial.places[index] = Some(place);
        if partial.places.iter().flatten().count() < num_chunks {
            return Ok(None);
        }

        let proof = join(table, chunk, partial);
        if proof == Err(ChunkDrop::Missing) {
            // An earlier chunk was overwritten in the table, so start over from this one.
            partial.places[..].fill(None);
            partial.places[index] = Some(place);
            return Err(ChunkDrop::Missing);
        }
        reporter.partial.remove(&chunk.slot);
        let proof = proof?;
        reporter.report(chunk.slot);
        Ok(Some(proof))
    }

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
    held_by::<u64, Partial>(partial) + held_by::<u64, ()>(reported)
}

/// What [`Duplicates::held_bytes`] never exceeds.
pub(crate) const DUPLICATES_BYTES_MAX: usize =
    held_by::<Pubkey, Reporter>(REPORTERS_MAX) + REPORTERS_MAX * reporter_bytes(PARTIAL_MAX, REPORTED_MAX);

/// The chunk in a place of the table, if it still belongs to the same proof as `like`.
fn chunk_at<'a>(table: &'a Table, place: u16, like: &DuplicateShred) -> Option<&'a DuplicateShred> {
    let label = Label {
        origin: like.from,
        kind: Kind::DuplicateShred,
        index: place,
    };
    let same = |chunk: &DuplicateShred| {
        (chunk.slot, chunk.wallclock, chunk.num_chunks) == (like.slot, like.wallclock, like.num_chunks)
    };
    match table.get(&label)?.value.data() {
        CrdsData::DuplicateShred(_, chunk) if same(chunk) => Some(chunk),
        _ => None,
    }
}

fn holds(table: &Table, place: u16, chunk: &DuplicateShred) -> bool {
    chunk_at(table, place, chunk).is_some_and(|known| known.chunk_index == chunk.chunk_index)
}

fn join(table: &Table, chunk: &DuplicateShred, partial: &Partial) -> Result<DuplicateProof, ChunkDrop> {
    let chunks: Vec<&DuplicateShred> = partial
        .places
        .iter()
        .flatten()
        .filter_map(|place| chunk_at(table, *place, chunk))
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

        fn hear(&mut self, number: usize, place: u16, chunk: DuplicateShred) -> Option<DuplicateProof> {
            let value = CrdsValue::sign(CrdsData::DuplicateShred(place, chunk.clone()), &self.nodes[number]);
            self.table.offer(NOW, value);
            self.note(place, &chunk)
        }

        /// Passes on a chunk as stored, though it may not be in the table.
        fn note(&mut self, place: u16, chunk: &DuplicateShred) -> Option<DuplicateProof> {
            let taken = self.duplicates.take(&self.table, place, chunk, &mut self.drops);
            taken.unwrap_or_else(|why| {
                self.drops[why] += 1;
                None
            })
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
                whole.extend(world.hear(0, index as u16, chunks[index].clone()));
            }
            assert_eq!(whole, [proof(20)]);
            for (place, chunk) in world.chunks(0, 20, 6).into_iter().enumerate() {
                assert_eq!(world.hear(0, 100 + place as u16, chunk), None);
            }
            assert_eq!(world.dropped(ChunkDrop::Reported), 3);
        }
    }

    #[test]
    fn only_slots_in_the_window_are_heard_and_the_root_forgets_what_is_below() {
        let mut world = World::new(1);
        for slot in [9, 10, 1_000_011] {
            let chunk = world.chunks(0, slot, 1).remove(0);
            assert_eq!(world.hear(0, slot as u16 % 512, chunk), None);
        }
        assert_eq!(
            (
                world.dropped(ChunkDrop::OutsideWindow),
                world.duplicates.reporters.len()
            ),
            (3, 0)
        );
        let chunk = world.chunks(0, 20, 1).remove(0);
        world.hear(0, 0, chunk);
        assert_eq!(world.partial(), 1);
        world.duplicates.set_root(Slot::new(20), 1_000_000);
        assert_eq!((world.partial(), world.duplicates.reporters.len()), (0, 0));
        let mut early = Duplicates::default();
        let taken = early.take(&world.table, 0, &world.chunks(0, 20, 1)[0], &mut world.drops);
        assert_eq!(taken, Err(ChunkDrop::OutsideWindow), "no root yet");
    }

    #[test]
    fn mixed_wallclocks_never_make_a_proof_and_the_newer_wins() {
        let mut world = World::new(1);
        let (old, new) = (world.chunks(0, 20, 5), world.chunks(0, 20, 6));
        assert_eq!(world.hear(0, 0, old[0].clone()), None);
        assert_eq!(world.hear(0, 1, old[1].clone()), None);
        assert_eq!(world.hear(0, 2, new[2].clone()), None);
        assert_eq!(world.hear(0, 3, old[2].clone()), None);
        assert_eq!(
            (world.dropped(ChunkDrop::Superseded), world.dropped(ChunkDrop::Older)),
            (1, 1)
        );
        assert_eq!(world.hear(0, 4, new[0].clone()), None);
        assert_eq!(world.hear(0, 5, new[0].clone()), None);
        assert_eq!(world.dropped(ChunkDrop::Repeated), 1);
        assert_eq!(world.hear(0, 6, new[1].clone()), Some(proof(20)));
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
        for (place, (num_chunks, index)) in [(0, 0), (3, 3), (1, 200), (4, 0), (255, 254)].into_iter().enumerate() {
            assert_eq!(world.hear(0, place as u16, bad(num_chunks, index)), None);
        }
        assert_eq!(world.dropped(ChunkDrop::Malformed), 5);
        assert_eq!(world.hear(0, 10, good[0].clone()), None);
        assert_eq!(world.hear(0, 11, bad(2, 1)), None, "another number of chunks");
        assert_eq!(world.dropped(ChunkDrop::Contradicts), 1);
        let lie = DuplicateShred {
            slot: 21,
            num_chunks: 1,
            chunk_index: 0,
            chunk: vec![1; 9],
            ..good[0].clone()
        };
        assert_eq!(world.hear(0, 12, lie.clone()), None);
        assert_eq!(
            world.hear(
                0,
                13,
                DuplicateShred {
                    chunk: Vec::new(),
                    ..lie
                }
            ),
            None
        );
        assert_eq!(world.dropped(ChunkDrop::NoProof), 2);
        assert_eq!(world.hear(0, 14, good[1].clone()), None);
        assert_eq!(
            world.hear(0, 15, good[2].clone()),
            Some(proof(20)),
            "the good ones still do"
        );
    }

    #[test]
    fn a_chunk_that_was_overwritten_in_the_table_is_missing_until_it_comes_again() {
        let mut world = World::new(1);
        let (chunks, other) = (world.chunks(0, 20, 5), world.chunks(0, 30, 6));
        world.hear(0, 0, chunks[0].clone());
        world.hear(0, 1, chunks[1].clone());
        world.hear(0, 0, other[0].clone());
        assert_eq!(world.hear(0, 2, chunks[2].clone()), None);
        assert_eq!(world.dropped(ChunkDrop::Missing), 1);
        assert_eq!(world.hear(0, 3, chunks[0].clone()), None);
        assert_eq!(world.hear(0, 4, chunks[1].clone()), Some(proof(20)));
    }

    #[test]
    fn a_node_with_too_many_incomplete_proofs_loses_the_oldest() {
        let mut world = World::new(2);
        let honest = world.chunks(1, 50, 1);
        world.hear(1, 0, honest[0].clone());
        for slot in 0..PARTIAL_MAX as u64 + 7 {
            let chunk = world.chunks(0, 100 + slot, 1).remove(0);
            world.note(slot as u16 % 512, &chunk);
        }
        assert_eq!(world.partial(), PARTIAL_MAX + 1);
        assert_eq!(world.dropped(ChunkDrop::Forgotten), 7);
        world.hear(1, 1, honest[1].clone());
        assert_eq!(
            world.hear(1, 2, honest[2].clone()),
            Some(proof(50)),
            "others are not disturbed"
        );
    }

    #[test]
    fn a_node_that_tells_of_too_many_slots_is_no_more_heard_of_the_lowest() {
        let mut world = World::new(1);
        let mut reported = 0;
        let mut report = |world: &mut World, slot: u64| {
            let short = DuplicateProof {
                first: vec![1],
                second: vec![2],
            };
            let chunk = short.chunks(world.nodes[0].identity(), slot, slot).remove(0);
            let whole = world.hear(0, slot as u16 % 512, chunk).is_some();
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
    fn of_too_many_nodes_those_with_the_least_stake_are_not_heard() {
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
    fn everything_full_is_within_the_stated_bytes() {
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
            (0..REPORTED_MAX as u64 + 3).for_each(|slot| reporter.report(1_000 + slot));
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
        fn no_sequence_of_chunks_panics_or_makes_a_proof_that_nobody_said(seed: u64) {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut world = World::new(2);
            let mut reported = BTreeSet::new();
            for _ in 0..150 {
                let (number, slot) = (rng.gen_range(0..2), rng.gen_range(9..14));
                let mut chunks = world.chunks(number, slot, rng.gen_range(0..3));
                chunks.shuffle(&mut rng);
                let mut chunk = chunks.remove(0);
                if rng.gen_bool(0.2) {
                    chunk.num_chunks = rng.gen_range(0..6);
                    chunk.chunk_index = rng.gen_range(0..6);
                }
                let place = rng.gen_range(0..8);
                if let Some(whole) = world.hear(number, place, chunk) {
                    prop_assert!(reported.insert((number, slot)), "reported twice");
                    prop_assert_eq!(whole.first.len() + whole.second.len(), 2_406);
                }
            }
        }
    }
}
