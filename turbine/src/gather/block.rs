//! One slot while it is assembled: turns FEC sets into ordered entry batches.

use crate::{
    gather::choice::{Belongs, Choice},
    gather::conflict::{Claims, Conflict},
    gather::set::{SET, Set, chain_conflict, layout_conflict},
    gather::timeline::How,
    metrics::DropReason,
    ports::{DeadReason, Effect},
};
use bytes::{Bytes, BytesMut};
use std::collections::BTreeMap;
use sundog_types::{
    FecSetIndex, Hash, Now, ShredIndex, Slot,
    shred::{Kind, SHREDS_PER_KIND, Shred, Signed, Variant, View, variant::CODE_SHRED_SIZE},
};

/// The state of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Status {
    /// Shreds are missing, or the end is not known.
    #[default]
    Gathering,
    /// All data shreds are here. Holds the Merkle root of the last FEC set, if the last 32 data shreds share one.
    Complete(Option<Hash>),
    /// It cannot become a valid block.
    Dead(DeadReason),
}

/// Which part of a slot should have arrived by now.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Due {
    /// The part made within this many ticks of the slot's start.
    Ticks(u64),
    /// All of it.
    All,
}

/// Bytes of a block without its shreds.
pub(crate) const BLOCK_BYTES: usize = size_of::<Block>() + 64;
/// Bytes of a shred that is kept.
pub(crate) const SHRED_BYTES: usize = CODE_SHRED_SIZE + size_of::<Shred<Signed>>();

/// A slot while it is assembled.
#[derive(Debug, Default)]
pub(crate) struct Block {
    pub(crate) parent: Option<Slot>,
    pub(crate) started: Now,
    pub(crate) status: Status,
    pub(crate) recovered: u32,
    pub(crate) repaired: u32,
    /// When repair looks at it again.
    pub(crate) retry_at: Now,
    /// How many rounds of requests repair has made since the last shred arrived.
    pub(crate) idle: u32,
    /// How many rounds of requests repair has made.
    pub(crate) turn: u32,
    sets: BTreeMap<FecSetIndex, Set>,
    pub(crate) claims: Claims,
    /// The version to gather, if the cluster has chosen one.
    choice: Option<Choice>,
    /// Sets dropped because they belong to another version.
    pub(crate) strays: u64,
    /// Whether any of its marks were forgotten.
    forgot: bool,
    /// All data shreds before this index are known to exist.
    known_end: u32,
    batch_start: u32,
    next: u32,
}

impl Block {
    pub(crate) fn new(now: Now, retry_at: Now, choice: Option<Choice>) -> Self {
        Self { started: now, retry_at, choice, ..Self::default() }
    }

    /// Whether nothing was ever taken.
    pub(crate) fn is_empty(&self) -> bool {
        self.sets.is_empty() && !self.forgot && self.claims.held() == 0
    }

    /// Judges a shred of this slot. Contradictions go to `found`. A shred may be taken only if this says so.
    ///
    /// # Errors
    /// Why it is not taken: it is already here, or does not fit.
    pub(crate) fn check_conflicts(
        &mut self,
        shred: &Shred<Signed>,
        found: &mut Vec<Conflict>,
    ) -> Result<(), DropReason> {
        if !lies_in_standard_set(shred) {
            let set = self.sets.get(&shred.fec_set_index());
            found.extend(set.and_then(|set| layout_conflict(set, shred)).or_else(|| self.claims.judge_odd(shred)));
            self.claims.note_odd(shred);
            return Err(DropReason::OddSet);
        }
        let index = shred.fec_set_index();
        let belongs = self.choice.as_mut().map_or(Belongs::Surely, |choice| choice.classify(shred));
        if belongs == Belongs::No {
            return Err(DropReason::NotChosen);
        }
        let chosen = self.choice.is_some() && belongs == Belongs::Surely;
        if chosen && self.sets.get(&index).is_some_and(|set| set.root() != shred.merkle_root()) {
            // It arrived before the root of the chosen version's set was known.
            self.sets.remove(&index);
            self.strays += 1;
        }
        let past = self.is_past(index);
        let known = match self.sets.get_mut(&index) {
            Some(set) => set.offer(shred, found).map(|()| true)?,
            None if past => return Err(DropReason::Seen),
            None => false,
        };
        // A shred of another version says nothing about this one.
        if belongs == Belongs::Surely {
            self.claims.check_conflicts(shred, found)?;
        }
        if !known {
            found.extend(chain_conflict(&self.sets, shred));
            found.extend(self.claims.judge_odd(shred));
        }
        Ok(())
    }

    /// Why the slot can never be finished, if that is so after this shred was refused.
    pub(crate) fn ruined_by(&self, shred: &Shred<Signed>, refused: DropReason) -> Option<DeadReason> {
        match refused {
            DropReason::OtherVersion if shred.kind() == Kind::Data && self.choice.is_none() => {
                Some(DeadReason::ForkedSet)
            }
            DropReason::LastTooEarly => Some(DeadReason::LastTooEarly),
            // The set was already begun, and names another parent than its slot.
            DropReason::ParentConflict if self.sets.contains_key(&shred.fec_set_index()) => Some(DeadReason::Parent),
            _ => None,
        }
    }

    /// Whether a set without a record was already complete, or is not needed any more.
    fn is_past(&self, set: FecSetIndex) -> bool {
        match self.status {
            Status::Gathering => set < self.first_unfinished(),
            Status::Complete(_) => self.claims.length().is_some_and(|length| set.get() < length),
            Status::Dead(_) => self.forgot,
        }
    }

    /// Takes a shred that fits. Returns whether its bytes are worth storing in the ledger.
    pub(crate) fn take(&mut self, shred: &Shred<Signed>, how: How) -> bool {
        let (gathering, index, root) = (self.status == Status::Gathering, shred.fec_set_index(), shred.merkle_root());
        let begin = || if gathering { Set::new(shred) } else { Set::new(&shred.compact()) };
        let set = self.sets.entry(index).or_insert_with(begin);
        let had_all = set.has_all_data();
        set.take(shred, gathering);
        self.known_end = self.known_end.max(index.get() + SET);
        let chosen = self.choice.as_ref().is_none_or(|choice| choice.expected.get(&index) == Some(&root));
        if shred.kind() == Kind::Data && gathering {
            if chosen {
                self.claims.note(shred);
                self.parent = self.claims.parent();
            }
            self.recovered += u32::from(how == How::Recovered);
            self.repaired += u32::from(matches!(how, How::Repair { .. }));
        }
        let keep = shred.kind() == Kind::Data || !had_all && how != How::Recovered;
        keep && gathering && chosen
    }

    /// Follows the chosen version from its end towards its first set, as far as its sets are here. Shreds that turn out
    /// to belong to it go to `ready_to_store`; sets of another version are dropped and returned.
    pub(crate) fn follow(&mut self, ready_to_store: &mut Vec<Shred<Signed>>) -> Vec<FecSetIndex> {
        let Some(choice) = self.choice.as_mut().filter(|_| self.status == Status::Gathering) else { return Vec::new() };
        let mut strays = Vec::new();
        while let Some((reached, root)) = choice.expected.first_key_value() {
            let before = reached.get().checked_sub(SET).map(FecSetIndex::new);
            let set = self.sets.get(reached).filter(|set| set.root() == *root);
            let (Some(before), Some(set)) = (before, set) else { break };
            let expected = set.chained();
            choice.expected.insert(before, expected);
            match self.sets.get(&before) {
                Some(set) if set.root() == expected => ready_to_store.extend(set.held().cloned()),
                Some(_) => strays.push(before),
                None => {}
            }
        }
        if let Some(last) = choice.last() {
            strays.extend(self.sets.range(FecSetIndex::new(last.get() + 1)..).map(|(index, _)| *index));
            self.known_end = last.get() + SET;
        }
        for stray in &strays {
            self.sets.remove(stray);
            self.strays += 1;
        }
        strays
    }

    /// The Merkle root that the first set names as the one before it: the parent's block id.
    pub(crate) fn chained(&self) -> Option<Hash> {
        self.sets.get(&FecSetIndex::ZERO).map(Set::chained)
    }

    /// Whether a shred like this one was seen under the same signature, or the whole set was already here. Costs no
    /// hashing.
    pub(crate) fn has_seen(&self, shred: View<'_>) -> bool {
        let index = shred.fec_set_index();
        self.sets.get(&index).map_or_else(|| self.is_past(index), |set| set.has_seen(shred))
    }

    /// The first set that is part of the unfinished batch.
    pub(crate) fn first_unfinished(&self) -> FecSetIndex {
        FecSetIndex::new(self.batch_start - self.batch_start % SET)
    }

    /// Moves on through the data shreds of this slot up to the next gap. Sends the batches that this finishes, and the
    /// end of the block.
    pub(crate) fn advance(&mut self, slot: Slot, out: &mut Vec<Effect>) {
        let Some(parent) = self.parent.filter(|_| self.choice.as_ref().is_none_or(Choice::is_whole)) else { return };
        while self.status == Status::Gathering
            && let Some(shred) = self.data(self.next)
        {
            let (complete, last_in_slot) = (shred.data_complete(), shred.last_in_slot());
            self.next += 1;
            if complete {
                let first_index = ShredIndex::new(self.batch_start);
                out.push(Effect::Data { slot, parent, batch: self.finish_batch(), first_index, last_in_slot });
            }
            if last_in_slot {
                let last = self.next.is_multiple_of(SET).then(|| self.sets.get(&FecSetIndex::new(self.next - SET)));
                let block_id = last.flatten().map(Set::root);
                self.end(Status::Complete(block_id));
                let Self { recovered, repaired, next: shreds, .. } = *self;
                out.push(Effect::Complete { slot, parent, shreds, recovered, repaired, block_id });
            }
        }
    }

    fn finish_batch(&mut self) -> Bytes {
        let shreds = || (self.batch_start..self.next).filter_map(|index| self.data(index));
        let mut bytes = BytesMut::with_capacity(shreds().map(|shred| shred.data().len()).sum());
        shreds().for_each(|shred| bytes.extend_from_slice(shred.data()));
        self.batch_start = self.next;
        let unfinished = self.first_unfinished();
        let finished = self.sets.range_mut(..unfinished).rev().map(|(_, set)| set);
        finished.take_while(|set| set.holds_bytes()).for_each(Set::release);
        self.claims.compact();
        bytes.freeze()
    }

    /// Ends the assembly: the slot is complete, or given up.
    pub(crate) fn end(&mut self, status: Status) {
        self.status = status;
        self.sets.values_mut().for_each(Set::release);
        self.claims.compact();
    }

    pub(crate) fn set(&self, index: FecSetIndex) -> Option<&Set> {
        self.sets.get(&index)
    }

    /// Notes that a set cannot be decoded.
    pub(crate) fn distrust_code(&mut self, index: FecSetIndex) {
        self.sets.entry(index).and_modify(|set| set.has_bad_code = true);
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let sets: usize = self.sets.values().map(Set::held_bytes).sum();
        BLOCK_BYTES + sets + self.claims.held() * SHRED_BYTES
    }

    /// Forgets what was seen of a set whose bytes were released.
    pub(crate) fn forget_mark(&mut self, index: FecSetIndex) {
        self.sets.remove(&index);
        self.forgot = true;
    }

    /// Forgets a set that is not yet part of a batch.
    pub(crate) fn evict(&mut self, index: FecSetIndex) {
        self.sets.remove(&index);
        self.next = self.batch_start;
    }

    /// The missing shreds that are due, at most `limit`, and the first index past all known ones if the end is overdue.
    pub(crate) fn missing(&self, due: Due, limit: usize) -> (Vec<ShredIndex>, Option<ShredIndex>) {
        let mut missing = Vec::new();
        let end = self.claims.length().unwrap_or(self.known_end);
        let mut first = self.next - self.next % SET;
        while first < end && missing.len() < limit && self.is_due(FecSetIndex::new(first), due) {
            let set = self.sets.get(&FecSetIndex::new(first));
            let lacks = set.map_or(SET, Set::lacks) as usize;
            let mut places: Vec<u32> =
                (0..SET.min(end - first)).filter(|place| !set.is_some_and(|set| set.has_data(*place))).collect();
            // Perhaps none of the peers has some of them, so each round starts with others.
            let turn = self.turn as usize * lacks % places.len().max(1);
            places.rotate_left(turn);
            let asked = places.into_iter().take(lacks.min(limit - missing.len()));
            missing.extend(asked.map(|place| ShredIndex::new(first + place)));
            first += SET;
        }
        let overdue = self.claims.length().is_none() && matches!(due, Due::All);
        (missing, overdue.then(|| ShredIndex::new(self.claims.end())))
    }

    /// Whether a set is due. It was made no later than the first data shred known of it or of a later set.
    fn is_due(&self, set: FecSetIndex, due: Due) -> bool {
        match due {
            Due::All => true,
            Due::Ticks(ticks) => {
                let made = self.sets.range(set..).find_map(|(_, set)| set.tick);
                made.is_some_and(|made| u64::from(made) <= ticks)
            }
        }
    }

    fn data(&self, index: u32) -> Option<&Shred<Signed>> {
        self.sets.get(&FecSetIndex::new(index - index % SET))?.data(index % SET)
    }
}

/// Whether a shred lies in an aligned set of 32 data and 32 code shreds whose code indexes match its data indexes. From
/// epoch 1 on the filter ensures that; in epoch 0, no leader that is still running makes anything else.
fn lies_in_standard_set(shred: &Shred<Signed>) -> bool {
    let first = shred.fec_set_index().get();
    let place = shred.index().get().wrapping_sub(first);
    let fits = match shred.kind() {
        Kind::Data => shred.leaf_index() == place as usize,
        Kind::Code => shred.leaf_index() == place as usize + SHREDS_PER_KIND && u32::from(shred.num_code()) == SET,
    };
    first.is_multiple_of(SET)
        && place < SET
        && fits
        && shred.variant() == Variant::standard(shred.kind(), shred.resigned())
}
