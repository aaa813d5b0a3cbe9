//! Picks the shreds of the block that the cluster chose out of a duplicate slot.
//!
//! Repair peers may serve either block, and a shred does not say which one it is from. But the block id is the Merkle
//! root of the last FEC set, and every set names the root of the one before it. So we anchor at the last set, and
//! follow that chain backward:
//!
//! ```text
//!   set 0 <-- set 32 <-- set 64, whose root is the block id
//!     ?         ?          ok       unknown sets are buffered, but neither stored nor replayed
//!     ?         ok         ok       a set with the wrong root is a stray: we drop it, and repair asks again
//!     ok        ok         ok       the chain has reached the first set, so replay can start
//! ```

use super::fec_set::FecSetState;
use crate::shredder::SET_LEN;
use std::collections::BTreeMap;
use sundog_types::{
    FecSetIndex, Hash,
    shred::{Kind, MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND, Shred, Signed},
};

/// The most slots with a choice: enough for sixteen leaders that equivocate in all their slots. When full, the highest
/// slot loses its choice, and accepts whichever block arrives.
pub(crate) const CHOICES_MAX: usize = 64;
/// The most losing blocks that a slot excludes. When full, the oldest is forgotten, and can only lose again.
const LOST_MAX: usize = 4;
/// Estimates the memory of a choice whose chain spans the largest possible block.
pub(super) const CHOICE_BYTES: usize =
    size_of::<ChosenBlock>() + 64 + LOST_MAX * size_of::<Hash>() + MAX_SHREDS_PER_SLOT as usize / SHREDS_PER_KIND * 48;

/// The block that we want from a duplicate slot, and how much of it we can recognize so far.
#[derive(Clone, Default)]
pub(super) struct ChosenBlock {
    /// If `None`, we take the first block whose last shred arrives, unless it has lost.
    block_id: Option<Hash>,
    /// The ids of the blocks that the cluster decided against, newest first.
    lost: Vec<Hash>,
    /// The Merkle roots of the chosen block's sets, from its last one back to as far as we know them.
    chain: BTreeMap<FecSetIndex, Hash>,
}

/// Which block of a duplicate slot a shred is from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Membership {
    /// Its Merkle root is on the chosen block's chain, or starts that chain.
    Chosen,
    /// It cannot be from the chosen block.
    Other,
    /// The chain has not reached its set yet.
    Unknown,
}

impl ChosenBlock {
    /// Sets the block that we want, and adds one to those that we do not.
    pub(super) fn choose(&mut self, block_id: Option<Hash>, lost: Option<Hash>) {
        self.block_id = block_id;
        self.chain.clear();
        if let Some(lost) = lost
            && !self.lost.contains(&lost)
        {
            self.lost.insert(0, lost);
            self.lost.truncate(LOST_MAX);
        }

        // We may have dumped this very block earlier, on weaker evidence.
        self.lost.retain(|lost| Some(*lost) != block_id);
    }

    pub(super) fn classify(&self, shred: &Shred<Signed>) -> Membership {
        if self.lost.contains(&shred.merkle_root()) {
            return Membership::Other;
        }

        let set = shred.fec_set_index();
        match self.chain.get(&set) {
            Some(expected) if *expected == shred.merkle_root() => Membership::Chosen,
            Some(_) => Membership::Other,
            None if self.is_anchor(shred) => Membership::Chosen,
            // The shred's block ends somewhere else than the chosen one.
            None if ends_slot(shred) || self.last_set().is_some_and(|last| set > last) => Membership::Other,
            None => Membership::Unknown,
        }
    }

    /// Whether this is the first shred to arrive from the chosen block's last set.
    fn is_anchor(&self, shred: &Shred<Signed>) -> bool {
        if !self.chain.is_empty() {
            return false;
        }
        match self.block_id {
            Some(block_id) => block_id == shred.merkle_root(),
            None => ends_slot(shred),
        }
    }

    /// Starts the chain if it can start at this shred, which must not be from a block that has lost.
    pub(super) fn try_anchor(&mut self, shred: &Shred<Signed>) {
        if self.is_anchor(shred) {
            self.chain.insert(shred.fec_set_index(), shred.merkle_root());
        }
    }

    /// Extends the chain backward through `sets`. The shreds that it proves to be from the chosen block go to
    /// `to_store`. If it runs into a stray set, it stops and returns that set.
    pub(super) fn follow_chain(
        &mut self,
        sets: &BTreeMap<FecSetIndex, FecSetState>,
        to_store: &mut Vec<Shred<Signed>>,
    ) -> Option<FecSetIndex> {
        loop {
            // The chain ends for now at a set that we lack, and for good at the block's first set.
            let (index, merkle_root) = self.chain.first_key_value()?;
            let earliest = sets.get(index)?;
            if earliest.merkle_root() != *merkle_root {
                return None;
            }

            let previous_index = FecSetIndex::new(index.get().checked_sub(SET_LEN)?);
            self.chain.insert(previous_index, earliest.chained_root());

            let previous = sets.get(&previous_index)?;
            if previous.merkle_root() != earliest.chained_root() {
                return Some(previous_index);
            }
            to_store.extend(previous.shreds().cloned());
        }
    }

    /// The chosen block's last FEC set, once the chain is anchored there.
    pub(super) fn last_set(&self) -> Option<FecSetIndex> {
        self.chain.last_key_value().map(|(set, _)| *set)
    }

    pub(super) fn reaches_first_set(&self) -> bool {
        self.chain.contains_key(&FecSetIndex::ZERO)
    }
}

fn ends_slot(shred: &Shred<Signed>) -> bool {
    shred.kind() == Kind::Data && shred.last_in_slot()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::TurbineConfig,
        context::Context,
        ports::Effect,
        shredder::Shredder,
        window::{WindowService, timeline::ArrivalPath},
    };
    use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
    use rand_chacha::ChaCha8Rng;
    use solana_keypair::Keypair;
    use std::time::Duration;
    use sundog_types::{Now, Slot, sign::Identity};

    const NOW: Now = Now { mono_us: 1, unix_ms: 1 };
    const SLOT: Slot = Slot::new(9);

    /// A version of a slot: its data, its shreds, and its block id.
    struct Version {
        bytes: Vec<u8>,
        shreds: Vec<Shred<Signed>>,
        id: Hash,
    }

    /// A version with this many batches of one set each. The first `common` batches are the same in all versions.
    fn version(fill: u8, batches: u8, common: u8) -> Version {
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let mut shredder = Shredder::new(SLOT, Slot::new(8), 7, Hash::default()).unwrap();
        let mut bytes = Vec::new();
        let mut shreds = Vec::new();
        for batch in 0..batches {
            let content = [if batch < common { batch } else { fill }; 900];
            bytes.extend_from_slice(&content);
            let sets = shredder.shred(&content, batch, batch + 1 == batches, &leader).unwrap();
            shreds.extend(sets.into_iter().flat_map(|set| set.data.into_iter().chain(set.code)));
        }
        Version {
            bytes,
            shreds,
            id: shredder.chained_root(),
        }
    }

    fn new_window() -> WindowService {
        let patience = Duration::ZERO;
        WindowService::new(TurbineConfig {
            slots_max: 100,
            sets_max: 100,
            marks_max: 100,
            patience,
            ..TurbineConfig::new(7)
        })
    }

    /// What was assembled: the data, the block id at the end, the roots of the stored shreds, and whether the slot
    /// died.
    #[derive(Debug, Default, PartialEq, Eq)]
    struct Outcome {
        bytes: Vec<u8>,
        complete: Option<Option<Hash>>,
        stored: Vec<Hash>,
        dead: bool,
    }

    fn feed<'a>(window: &mut WindowService, shreds: impl IntoIterator<Item = &'a Shred<Signed>>, to: &mut Outcome) {
        for shred in shreds {
            let mut cx = Context {
                now: NOW,
                ..Context::default()
            };
            let _ = window.insert(&mut cx, shred, ArrivalPath::Own);
            to.stored
                .extend(window.unstored.drain(..).map(|shred| shred.merkle_root()));
            for effect in cx.effects {
                match effect {
                    Effect::Data { batch, .. } => to.bytes.extend_from_slice(&batch),
                    Effect::Complete { block_id, .. } => to.complete = Some(block_id),
                    Effect::Dead { .. } => to.dead = true,
                    _ => {}
                }
            }
        }
    }

    /// Feeds the shreds of both versions in random order, and repeatedly, as repair may bring them.
    fn assert_assembles_chosen(seed: u64, chosen: &Version, other: &Version, tell_id: bool) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut window = new_window();
        let before = &other.shreds[..rng.gen_range(0..other.shreds.len())];
        let mut first = Outcome::default();
        feed(&mut window, before, &mut first);

        let block_id = if tell_id { Some(chosen.id) } else { None };
        window.choose_block(SLOT, block_id, Some(other.id));
        let mut outcome = Outcome::default();
        for _ in 0..8 {
            let mut all: Vec<_> = chosen.shreds.iter().chain(&other.shreds).collect();
            all.shuffle(&mut rng);
            feed(&mut window, all, &mut outcome);
        }

        assert_eq!(outcome.complete, Some(Some(chosen.id)), "seed {seed}");
        assert!(
            outcome.bytes == chosen.bytes && !outcome.dead,
            "seed {seed}: it is that version and no mix"
        );
        let roots: Vec<Hash> = chosen.shreds.iter().map(Shred::<Signed>::merkle_root).collect();
        assert!(
            outcome.stored.iter().all(|root| roots.contains(root)),
            "seed {seed}: nothing else is stored"
        );
        for shred in chosen.shreds.iter().filter(|shred| shred.kind() == Kind::Data) {
            assert!(
                outcome.stored.contains(&shred.merkle_root()),
                "seed {seed}: all of it is stored"
            );
        }
    }

    #[test]
    fn only_the_chosen_block_is_assembled_from_interleaved_shreds() {
        let lengths = [(1, 1), (3, 3), (2, 5), (5, 2), (6, 6)];
        for seed in 0..60 {
            let (ours, theirs) = lengths[seed as usize % lengths.len()];
            assert_assembles_chosen(seed, &version(100, theirs, 0), &version(200, ours, 0), true);
        }
    }

    #[test]
    fn blocks_with_a_common_prefix_are_told_apart() {
        for seed in 0..30 {
            assert_assembles_chosen(seed, &version(100, 5, 3), &version(200, 5, 3), true);
            assert_assembles_chosen(seed, &version(100, 3, 2), &version(200, 6, 2), true);
            assert_assembles_chosen(seed, &version(100, 6, 2), &version(200, 3, 2), true);
        }
    }

    #[test]
    fn without_a_block_id_any_block_but_the_loser_is_accepted() {
        for seed in 0..30 {
            assert_assembles_chosen(seed, &version(100, 4, 1), &version(200, 4, 1), false);
            assert_assembles_chosen(seed, &version(100, 2, 0), &version(200, 5, 0), false);
        }
    }

    #[test]
    fn later_choice_replaces_an_earlier_one() {
        let right = version(100, 3, 1);
        let wrong = version(200, 3, 1);
        let mut window = new_window();
        window.choose_block(SLOT, None, Some(right.id));
        let mut outcome = Outcome::default();
        feed(&mut window, &wrong.shreds, &mut outcome);
        assert_eq!(outcome.complete, Some(Some(wrong.id)));

        window.choose_block(SLOT, Some(right.id), Some(wrong.id));
        let mut outcome = Outcome::default();
        feed(
            &mut window,
            wrong.shreds.iter().chain(&right.shreds).rev(),
            &mut outcome,
        );
        feed(&mut window, &right.shreds, &mut outcome);
        assert_eq!(outcome.complete, Some(Some(right.id)), "what is chosen has not lost");

        window.choose_block(SLOT, None, None);
        let mut outcome = Outcome::default();
        feed(&mut window, &wrong.shreds, &mut outcome);
        assert_eq!(
            outcome.complete,
            Some(Some(wrong.id)),
            "nothing is chosen, and nothing has lost"
        );
    }

    #[test]
    fn choices_are_bounded_and_pruned_at_the_root() {
        let mut window = new_window();
        let chosen =
            |window: &mut WindowService, slot: u64| window.choose_block(Slot::new(slot), Some(Hash::default()), None);
        for slot in (0..2 * CHOICES_MAX as u64).rev() {
            chosen(&mut window, 10 + slot);
        }
        let held = window.held_bytes();
        chosen(&mut window, 1_000);
        assert_eq!((held / CHOICE_BYTES, window.held_bytes()), (CHOICES_MAX, held));
        window.set_root(&mut Context::default(), Slot::new(10 + CHOICES_MAX as u64));
        assert!(window.held_bytes() < CHOICE_BYTES);
    }
}
