//! Two versions of a block: what to do about a slot of which the cluster chose another version than the one here.
//!
//! ```text
//!   votes of more than 52 % -----> other_version --+
//!   a chosen block names its      |                |
//!   parent by another block id --> trace ----------+--> Replace: throw it away with all built on it, fetch the other
//!   bulk sync brings another ----> synced ---------+
//!   peers agree on bank hashes --> ancestors ------+--> FetchAgain: it was never executed here, and may be right
//! ```
//!
//! When a node comes back with the version that lost, the votes for that slot may be long gone. But every block names
//! its parent's block id, in a shred that its leader signed: tracing back from a chosen block tells which versions were
//! chosen below it.
//!
//! That trace begins at a block whose block id is in votes, and there may be none: votes of other clients may carry no
//! block id, votes of an hour ago are gone, and those who still vote may each be on another slot. Peers that have the
//! chain always know, so several of them are asked for the bank hashes below a block that cannot be executed here.
//!
//! A block is mixed if shreds of several versions arrive before any version is whole. Those that came first may be of
//! a version that nobody has the rest of, and they keep out the one that everybody has. Nothing of it was executed, so
//! there is no bank hash that could contradict the votes; it is treated like a dead block.
//!
//! [`Versions`] decides; whoever holds the blocks carries it out.

use std::time::Duration;
use sundog_types::{
    Hash, Now, Slot,
    bounded::{BoundedMap, Evict},
};

/// The most slots about which something is remembered. Full: the highest is forgotten, since the lowest is nearest to
/// the cause.
pub const SLOTS_MAX: usize = 512;
/// The most blocks that are traced back from a chosen one: no vote counts further from the root.
const TRACE_MAX: usize = 512;
/// A version that is fetched in place of another is given up after this long. A real one comes within a second or two.
const FETCH_FOR: Duration = Duration::from_secs(10);
/// A version that was given up is tried again after this long, if the one that came instead is still not executed,
/// or if the cluster has chosen a newer block.
const TRY_AGAIN: Duration = Duration::from_secs(30);
/// The most block ids of a slot that are remembered because no peer had them. Full: the oldest may be tried again.
const GIVEN_UP_MAX: usize = 4;
/// A slot is asked about again after this time, then after twice this time, three times, and so on.
const ASK_AGAIN: Duration = Duration::from_secs(5);

/// What is here of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Here {
    /// The bank hash, if the block is executed.
    pub executed: Option<Hash>,
    /// The block id, if the block is whole.
    pub block_id: Option<Hash>,
    /// The slot and the block id of the parent that the block names, if it is whole.
    pub parent: Option<(Slot, Hash)>,
    /// Whether the block can never be executed as it is.
    pub dead: bool,
    /// Whether parts of several versions are here.
    pub mixed: bool,
}

/// What the decisions rest on.
pub trait Facts {
    /// The tower's root. Nothing up to there is ever thrown away.
    fn root(&self) -> Slot;
    /// The version that the votes chose: its bank hash, and its block id if enough of them name it
    /// ([`crate::Consensus::chosen_version`]).
    fn chosen(&self, slot: Slot) -> Option<(Hash, Option<Hash>)>;
    /// Whether more than 52 % of the stake is behind an executed block, also through its descendants
    /// ([`crate::fork_choice::ForkChoice::is_confirmed`]).
    fn is_confirmed(&self, slot: Slot, hash: Hash) -> bool;
    /// The newest chosen block that is executed here on top of a slot's block ([`crate::Consensus::newest_chosen_on`]).
    fn newest_chosen_on(&self, slot: Slot) -> Option<Slot>;
    /// What is here of a slot.
    fn here(&self, slot: Slot) -> Here;
}

/// Whether votes back an executed block. They are signed, so they count for more than what some peers claim.
fn is_backed(slot: Slot, executed: Hash, facts: &impl Facts) -> bool {
    let is_chosen = facts.chosen(slot).is_some_and(|(chosen, _)| chosen == executed);
    is_chosen || slot > facts.root() && facts.is_confirmed(slot, executed)
}

/// Another version takes the place of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replace {
    pub slot: Slot,
    /// The version to fetch; any other than the one here if it is not known.
    pub block_id: Option<Hash>,
    /// Whether votes of more than 52 % of the stake chose it, and not just the word of some peers.
    pub proven: bool,
}

/// What to do with a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Throw away what is here, and all that is built on it. Then fetch another version.
    Replace(Replace),
    /// Fetch a block afresh that was never executed, in whichever version comes: its parent may have been another one.
    FetchAgain(Slot),
}

/// Whether a version that bulk sync brings gets the place of what is here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Synced {
    /// Nothing of the slot is executed: make room.
    MakeRoom,
    /// The peers call it final, and the votes do not contradict them.
    Replace(Order),
    /// The cluster voted for the version that is here: the peer that served the other one is wrong.
    PeerIsWrong,
    /// The slot is rooted here. It is too late.
    TooLate,
}

/// What is remembered of a slot.
#[derive(Clone, Debug, Default)]
struct Attempts {
    /// What is being fetched, by its block id or any other than what was here, and since when.
    fetched: Option<(Option<Hash>, Now)>,
    /// The block id that a trace ended at, and the slot of the chosen block that it began with.
    traced: Option<(Hash, Slot)>,
    /// Versions that no peer had.
    given_up: Vec<Hash>,
    /// When a fetch last ran out of time.
    gave_up: Option<Now>,
    /// When peers were last asked about it, and how often.
    asked: Option<(Now, u32)>,
    /// Whether peers are still to be asked about a dead block that was dumped.
    needs_ancestors: bool,
}

/// The policy, with what it has tried.
#[derive(Clone, Debug)]
pub struct Versions {
    slots: BoundedMap<Slot, Attempts>,
    /// Only for released recordings: a dead block is dumped without a look at its ancestors.
    pub(crate) ignores_ancestors_of_dumped: bool,
}

impl Default for Versions {
    fn default() -> Self {
        Self { slots: BoundedMap::new(SLOTS_MAX, Evict::Highest), ignores_ancestors_of_dumped: false }
    }
}

impl Versions {
    /// The votes chose `hash` for a slot, and that is not what is here: answers [`crate::Effect::OtherVersion`].
    pub fn other_version(&mut self, now: Now, slot: Slot, hash: Hash, facts: &impl Facts) -> Option<Order> {
        let chosen = facts.chosen(slot).filter(|(chosen, _)| *chosen == hash);
        let block_id = chosen.and_then(|(_, block_id)| block_id).filter(|id| !self.is_given_up(slot, *id));
        let here = facts.here(slot);
        if self.stays(slot, slot, facts) {
            return None;
        }
        if block_id.is_none() || block_id != here.block_id {
            if here.dead && !self.ignores_ancestors_of_dumped {
                if let Some(order) = self.resume_trace(now, slot, facts) {
                    return Some(order);
                }
                self.suspect_ancestors(slot);
            }
            return self.replace(now, Replace { slot, block_id, proven: true }, facts);
        }
        // It is the very same block. If it was executed here with another result, it stays: that is a hash mismatch. If
        // it is dead here, this node may have another version of its parent than the one it was built on.
        if here.executed.is_some() {
            return None;
        }
        match self.first_difference(slot, facts) {
            Some(_) => self.trace(now, slot, facts),
            None => Some(Order::FetchAgain(slot)),
        }
    }

    /// Traces a block that was voted for back to its first ancestor of which another version is here, or parts of
    /// several.
    pub fn trace(&mut self, now: Now, voted: Slot, facts: &impl Facts) -> Option<Order> {
        if facts.chosen(voted).is_some() {
            self.retry_below(now, voted);
        }
        self.end_trace(now, voted, self.first_difference(voted, facts)?, facts)
    }

    /// Continues the trace that fetched a dead block. The right version is dead too while its parent is the wrong one,
    /// and if we dumped it, the trace would fetch it again and never reach that parent.
    fn resume_trace(&mut self, now: Now, dead: Slot, facts: &impl Facts) -> Option<Order> {
        let (block_id, voted) = self.slots.get(&dead)?.traced?;
        if voted <= dead || facts.here(dead).block_id != Some(block_id) {
            return None;
        }
        self.end_trace(now, voted, self.first_difference_from(dead, block_id, facts)?, facts)
    }

    /// If no peer had another version of a dead block, the fault probably lies in an ancestor. The block is dumped before
    /// [`Self::ask`] can see it, so we queue the question here, like Agave's `DeadDuplicateConfirmed`.
    fn suspect_ancestors(&mut self, dead: Slot) {
        if let Some(attempts) = self.slots.get_mut(&dead) {
            attempts.needs_ancestors = attempts.gave_up.is_some();
        }
    }

    /// Replaces the block at which the trace from `voted` found a difference, unless newer votes back it.
    fn end_trace(&mut self, now: Now, voted: Slot, difference: (Slot, Hash), facts: &impl Facts) -> Option<Order> {
        let (slot, block_id) = difference;
        if self.stays(slot, voted, facts) {
            return None;
        }
        if let Some(attempts) = self.slots.get_or_insert_with(slot, Attempts::default) {
            attempts.traced = Some((block_id, voted));
        }
        self.replace(now, Replace { slot, block_id: Some(block_id), proven: true }, facts)
    }

    /// Gives versions that no peer had another chance when the cluster has chosen a newer block since. The version here
    /// may be dead, or Byzantine votes may back it too, and neither shows that the other one does not exist.
    fn retry_below(&mut self, now: Now, chosen: Slot) {
        self.slots.retain(|slot, attempts| {
            let is_newer = attempts.traced.map_or(*slot, |(_, from)| from) < chosen;
            let is_due = attempts.fetched.is_none() && attempts.gave_up.is_some_and(|at| now.since(at) >= TRY_AGAIN);
            if is_newer && is_due {
                attempts.given_up.clear();
            }
            true
        });
    }

    /// Where the trace from a chosen block ends, and the block id that it names there.
    fn first_difference(&self, voted: Slot, facts: &impl Facts) -> Option<(Slot, Hash)> {
        self.first_difference_from(voted, facts.chosen(voted)?.1?, facts)
    }

    fn first_difference_from(&self, mut slot: Slot, mut block_id: Hash, facts: &impl Facts) -> Option<(Slot, Hash)> {
        for _ in 0..TRACE_MAX {
            if slot <= facts.root() || self.is_given_up(slot, block_id) {
                return None;
            }
            let here = facts.here(slot);
            if here.block_id.map_or(here.mixed || self.fetches_any(slot), |id| id != block_id) {
                return Some((slot, block_id));
            }
            if here.executed.is_some() {
                return None;
            }
            (slot, block_id) = here.parent?;
        }
        None
    }

    /// Whether an executed block stays although the votes of slot `voted` chose its rival, or a block on it. Liars can
    /// bring two forks past 52 %, and this node may hear late of the one that was left. The newer votes count.
    ///
    /// A rival that is itself chosen gives way only to a trace. The others may never hear of the later votes here, so a
    /// node that stayed for those would part from them.
    fn stays(&self, slot: Slot, voted: Slot, facts: &impl Facts) -> bool {
        let here = facts.here(slot);
        let traced = self.slots.get(&slot).and_then(|attempts| attempts.traced);
        let is_traced = traced.is_some_and(|(block_id, from)| Some(block_id) == here.block_id && from > voted);
        let has_newer_votes = slot < voted && facts.newest_chosen_on(slot) > Some(voted);
        here.executed.is_some() && (is_traced || has_newer_votes)
    }

    /// Bulk sync brings another version of a slot than the one here, on a chain that its peers call final.
    pub fn synced(&mut self, now: Now, slot: Slot, block_id: Option<Hash>, facts: &impl Facts) -> Synced {
        let Some(executed) = facts.here(slot).executed else { return Synced::MakeRoom };
        if is_backed(slot, executed, facts) {
            return Synced::PeerIsWrong;
        }
        self.replace(now, Replace { slot, block_id, proven: false }, facts).map_or(Synced::TooLate, Synced::Replace)
    }

    /// The slot to ask peers about now, of those that are dead or mixed here, lowest first: what the cluster
    /// confirmed there and below. Dead blocks that were dumped in vain come after those.
    pub fn ask(&mut self, now: Now, stuck: impl IntoIterator<Item = Slot>) -> Option<Slot> {
        let asked = |slot: &Slot| self.slots.get(slot).and_then(|attempts| attempts.asked);
        let waits = |slot: &Slot| asked(slot).is_some_and(|(at, times)| now.since(at) < ASK_AGAIN * times);
        let dumped = self.slots.iter().filter(|(_, attempts)| attempts.needs_ancestors).map(|(slot, _)| *slot);
        let slot = stuck.into_iter().take(SLOTS_MAX).chain(dumped).find(|slot| !waits(slot))?;

        let attempts = self.slots.get_or_insert_with(slot, Attempts::default)?;
        attempts.needs_ancestors = false;
        attempts.asked = Some((now, attempts.asked.map_or(0, |(_, times)| times).saturating_add(1)));
        Some(slot)
    }

    /// Over half of the peers asked agree on these bank hashes, from a slot downwards. Gives up the lowest block here
    /// that differs from them.
    pub fn ancestors(&mut self, now: Now, hashes: &[(Slot, Hash)], facts: &impl Facts) -> Option<Order> {
        let root = facts.root();
        for (slot, hash) in hashes.iter().rev().copied().filter(|(slot, _)| *slot > root) {
            let here = facts.here(slot);
            match here.executed {
                Some(executed) if executed != hash => {
                    let order = Replace { slot, block_id: None, proven: false };
                    return if is_backed(slot, executed, facts) { None } else { self.replace(now, order, facts) };
                }
                None if here.dead || here.mixed => return Some(Order::FetchAgain(slot)),
                Some(_) | None => {}
            }
        }
        None
    }

    /// Gives up versions that no peer had, and returns their slots: any version is to be fetched instead, also one that
    /// was thrown away. There may be no other.
    ///
    /// Either more than a third of the stake lied about the block id, or the leader of the block that names it did. If
    /// the bank hash of what comes is not the one voted for, it loses in turn. Agave never fetches by block id:
    /// it fetches any version, executes it, compares the bank hash, and if that is wrong throws it away and starts over.
    ///
    /// A partition looks the same from here. What comes instead may then stand on a fork that is gone, so that it is
    /// neither executed nor dead and never loses. In that case the versions that were given up get another chance.
    pub fn give_up(&mut self, now: Now, facts: &impl Facts) -> Vec<Slot> {
        let mut late = Vec::new();
        self.slots.retain(|slot, attempts| {
            let here = facts.here(*slot);
            let Some((block_id, since)) = attempts.fetched else {
                let waits = here.block_id.is_some() && here.executed.is_none() && !here.dead;
                if waits && attempts.gave_up.is_some_and(|at| now.since(at) >= TRY_AGAIN) {
                    attempts.given_up.clear();
                }
                return true;
            };
            let came = here.block_id.is_some_and(|here| block_id.is_none_or(|id| id == here));
            if here.executed.is_some() || came {
                attempts.fetched = None;
            } else if now.since(since) >= FETCH_FOR {
                attempts.fetched = None;
                attempts.gave_up = Some(now);
                attempts.given_up.extend(block_id);
                let surplus = attempts.given_up.len().saturating_sub(GIVEN_UP_MAX);
                attempts.given_up.drain(..surplus);
                late.push(*slot);
            }
            true
        });
        late
    }

    /// Forgets slots up to the root.
    pub fn set_root(&mut self, root: Slot) {
        self.slots.keep_from(&root.next());
    }

    /// Whether any other version is fetched than what was here. That may have been the right one.
    fn fetches_any(&self, slot: Slot) -> bool {
        self.slots.get(&slot).is_some_and(|attempts| matches!(attempts.fetched, Some((None, _))))
    }

    fn is_given_up(&self, slot: Slot, block_id: Hash) -> bool {
        self.slots.get(&slot).is_some_and(|attempts| attempts.given_up.contains(&block_id))
    }

    /// The order to replace a slot's block, unless the slot is rooted. Notes what is fetched.
    fn replace(&mut self, now: Now, order: Replace, facts: &impl Facts) -> Option<Order> {
        if order.slot <= facts.root() {
            return None;
        }
        if let Some(attempts) = self.slots.get_or_insert_with(order.slot, Attempts::default) {
            attempts.fetched = Some((order.block_id, now));
        }
        Some(Order::Replace(order))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    const START: Now = Now { mono_us: 1, unix_ms: 1 };

    fn at(seconds: u64) -> Now {
        START.after(Duration::from_secs(seconds))
    }

    fn slot(slot: u64) -> Slot {
        Slot::new(slot)
    }

    /// The block id of a version of a slot. Its bank hash is [`bank`].
    fn id(slot: u64, version: u8) -> Hash {
        let mut bytes = [version; 32];
        bytes[..8].copy_from_slice(&slot.to_le_bytes());
        Hash::new_from_array(bytes)
    }

    fn bank(slot: u64, version: u8) -> Hash {
        id(slot, version + 100)
    }

    /// A chain of one block a slot, in version 0 unless changed, executed up to a slot. The root is 2.
    #[derive(Clone, Default)]
    struct World {
        here: BTreeMap<Slot, Here>,
        chosen: BTreeMap<Slot, (Hash, Option<Hash>)>,
    }

    impl World {
        fn new(executed: u64, whole: u64) -> Self {
            let mut world = Self::default();
            for number in 1..=whole {
                let executed = (number <= executed).then(|| bank(number, 0));
                let parent = Some((slot(number - 1), id(number - 1, 0)));
                let here = Here { executed, block_id: Some(id(number, 0)), parent, ..Here::default() };
                world.here.insert(slot(number), here);
            }
            world
        }

        /// The votes choose a version, and name its block id.
        fn choose(&mut self, number: u64, version: u8) {
            self.chosen.insert(slot(number), (bank(number, version), Some(id(number, version))));
        }
    }

    impl Facts for World {
        fn root(&self) -> Slot {
            slot(2)
        }

        fn chosen(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
            self.chosen.get(&slot).copied()
        }

        fn is_confirmed(&self, slot: Slot, hash: Hash) -> bool {
            let is_here = |slot, hash| self.here(slot).executed == Some(hash);
            is_here(slot, hash) && self.chosen.range(slot..).any(|(above, (hash, _))| is_here(*above, *hash))
        }

        fn newest_chosen_on(&self, slot: Slot) -> Option<Slot> {
            let mut above = self.chosen.range(slot.next()..);
            above.rfind(|(above, (hash, _))| self.here(**above).executed == Some(*hash)).map(|(above, _)| *above)
        }

        fn here(&self, slot: Slot) -> Here {
            self.here.get(&slot).copied().unwrap_or_default()
        }
    }

    fn replace(number: u64, block_id: Option<Hash>, proven: bool) -> Option<Order> {
        Some(Order::Replace(Replace { slot: slot(number), block_id, proven }))
    }

    #[test]
    fn another_version_is_fetched_by_its_id_and_the_same_block_with_another_result_stays() {
        let (mut versions, mut world) = (Versions::default(), World::new(5, 5));
        world.choose(4, 1);
        let order = versions.other_version(START, slot(4), bank(4, 1), &world);
        assert_eq!(order, replace(4, Some(id(4, 1)), true));
        world.chosen.insert(slot(4), (bank(4, 1), None));
        assert_eq!(versions.other_version(START, slot(4), bank(4, 1), &world), replace(4, None, true), "any other");
        world.chosen.insert(slot(4), (bank(4, 1), Some(id(4, 0))));
        assert_eq!(versions.other_version(START, slot(4), bank(4, 1), &world), None, "that is for the tower to judge");
    }

    #[test]
    fn a_dead_block_that_was_chosen_is_traced_to_another_parent_or_fetched_again() {
        let (mut versions, mut world) = (Versions::default(), World::new(4, 5));
        world.choose(5, 0);
        world.here.get_mut(&slot(5)).expect("whole").dead = true;
        let order = versions.other_version(START, slot(5), bank(5, 0), &world);
        assert_eq!(order, Some(Order::FetchAgain(slot(5))), "its parent is the one that it names");
        world.here.get_mut(&slot(5)).expect("whole").parent = Some((slot(4), id(4, 1)));
        let order = versions.other_version(START, slot(5), bank(5, 0), &world);
        assert_eq!(order, replace(4, Some(id(4, 1)), true));
    }

    /// A trace from slot 8 has fetched slot 5, which is dead because another version of slot 4 is executed here.
    fn with_a_traced_block_that_is_dead() -> (Versions, World) {
        let (mut versions, mut world) = (Versions::default(), World::new(4, 8));
        let fetched = Here { parent: Some((slot(4), id(4, 1))), dead: true, ..world.here(slot(5)) };
        world.choose(8, 0);
        world.here.insert(slot(5), Here { mixed: true, ..Here::default() });
        assert_eq!(versions.trace(START, slot(8), &world), replace(5, Some(id(5, 0)), true));
        world.here.insert(slot(5), fetched);
        (versions, world)
    }

    #[test]
    fn a_trace_continues_below_a_dead_block_whose_slot_has_votes_for_no_block_id_or_for_a_rival() {
        for (hash, block_id) in [(bank(5, 0), None), (bank(5, 1), Some(id(5, 1)))] {
            let (mut versions, mut world) = with_a_traced_block_that_is_dead();
            world.chosen.insert(slot(5), (hash, block_id));
            let mut released = versions.clone();
            assert_eq!(versions.other_version(START, slot(5), hash, &world), replace(4, Some(id(4, 1)), true));

            released.replay_v5_recording();
            assert_eq!(released.other_version(START, slot(5), hash, &world), replace(5, block_id, true));
        }
    }

    #[test]
    fn a_traced_block_that_is_dead_on_the_right_parent_is_dumped() {
        let (mut versions, mut world) = with_a_traced_block_that_is_dead();
        world.here.get_mut(&slot(4)).expect("whole").block_id = Some(id(4, 1));
        world.choose(5, 1);
        assert_eq!(versions.other_version(START, slot(5), bank(5, 1), &world), replace(5, Some(id(5, 1)), true));
    }

    #[test]
    fn peers_are_asked_about_a_dumped_dead_block_once_no_other_version_has_come() {
        let (mut versions, mut world) = (Versions::default(), World::new(4, 5));
        world.chosen.insert(slot(5), (bank(5, 0), None));
        world.here.get_mut(&slot(5)).expect("whole").dead = true;
        assert_eq!(versions.other_version(START, slot(5), bank(5, 0), &world), replace(5, None, true));
        assert_eq!(versions.ask(START, []), None);
        assert_eq!(versions.give_up(at(10), &World::new(4, 4)), [slot(5)]);

        assert_eq!(versions.other_version(at(11), slot(5), bank(5, 0), &world), replace(5, None, true));
        assert_eq!([11, 99].map(|seconds| versions.ask(at(seconds), [])), [Some(slot(5)), None]);
    }

    #[test]
    fn a_trace_follows_whole_blocks_to_the_first_that_differs_or_is_mixed_and_never_to_the_root() {
        let (mut versions, mut world) = (Versions::default(), World::new(3, 8));
        world.choose(8, 0);
        assert_eq!(versions.trace(START, slot(8), &world), None, "3 is executed as it is named");
        let mut mixed = world.clone();
        mixed.here.insert(slot(6), Here { mixed: true, ..Here::default() });
        assert_eq!(versions.trace(START, slot(8), &mixed), replace(6, Some(id(6, 0)), true));
        mixed.here.insert(slot(6), Here::default());
        let mut versions = Versions::default();
        assert_eq!(versions.trace(START, slot(8), &mixed), None, "it is still to come");
        assert_eq!(versions.other_version(START, slot(6), bank(6, 0), &mixed), replace(6, None, true));
        assert_eq!(versions.trace(START, slot(8), &mixed), replace(6, Some(id(6, 0)), true), "now its id is known");
        assert_eq!(versions.trace(START, slot(8), &mixed), None, "it is fetched");
        world.here.get_mut(&slot(3)).expect("whole").block_id = Some(id(3, 1));
        assert_eq!(versions.trace(START, slot(8), &world), replace(3, Some(id(3, 0)), true));
        let mut rooted = World::new(0, 8);
        rooted.choose(8, 0);
        rooted.here.get_mut(&slot(2)).expect("whole").block_id = Some(id(2, 1));
        assert_eq!(versions.trace(START, slot(8), &rooted), None);
        assert_eq!(versions.trace(START, slot(7), &rooted), None, "nobody chose it");
    }

    #[test]
    fn a_version_that_a_later_chosen_block_stands_on_stays_although_its_rival_was_chosen_too() {
        let (mut versions, mut world) = (Versions::default(), World::new(4, 6));
        let own = world.clone();
        world.choose(4, 1);
        assert_eq!(versions.other_version(START, slot(4), bank(4, 1), &world), replace(4, Some(id(4, 1)), true));
        let rival = Here { executed: Some(bank(4, 1)), block_id: Some(id(4, 1)), ..own.here(slot(4)) };
        world.here.insert(slot(4), rival);
        world.choose(6, 0);
        assert_eq!(versions.trace(START, slot(6), &world), replace(4, Some(id(4, 0)), true));
        world.here = own.here;
        assert_eq!(versions.other_version(START, slot(4), bank(4, 1), &world), None);
    }

    /// Slots 3 to 9 are executed, except for slot 6. That one is chosen, and is dead because it stands on a rival of 4.
    fn with_a_chosen_block_on_a_rival() -> World {
        let mut world = World::new(9, 9);
        let parent = Some((slot(4), id(4, 1)));
        world.here.insert(slot(6), Here { block_id: Some(id(6, 0)), parent, dead: true, ..Here::default() });
        world.choose(6, 0);
        world
    }

    #[test]
    fn of_two_chosen_forks_the_one_with_the_newer_votes_stays() {
        for (own, order) in [(5, replace(4, Some(id(4, 1)), true)), (7, None)] {
            let mut world = with_a_chosen_block_on_a_rival();
            world.choose(own, 0);
            assert_eq!(Versions::default().trace(START, slot(6), &world), order, "{own}");
            assert_eq!(Versions::default().other_version(START, slot(6), bank(6, 0), &world), order, "{own}");
        }
    }

    #[test]
    fn a_rival_that_is_itself_chosen_is_fetched_whatever_stands_on_the_own_version() {
        let mut world = World::new(9, 9);
        world.choose(7, 0);
        world.choose(4, 1);
        let order = Versions::default().other_version(START, slot(4), bank(4, 1), &world);
        assert_eq!(order, replace(4, Some(id(4, 1)), true));
    }

    #[test]
    fn an_older_trace_does_not_undo_a_newer_one() {
        let (mut versions, mut world) = (Versions::default(), with_a_chosen_block_on_a_rival());
        let own = world.here(slot(4));
        world.here.insert(slot(4), Here { executed: Some(bank(4, 1)), block_id: Some(id(4, 1)), ..own });
        world
            .here
            .insert(slot(8), Here { block_id: Some(id(8, 0)), parent: Some((slot(4), id(4, 0))), ..Here::default() });
        world.choose(8, 0);
        assert_eq!(versions.trace(START, slot(8), &world), replace(4, Some(id(4, 0)), true));
        world.here.insert(slot(4), own);
        assert_eq!(versions.trace(START, slot(6), &world), None);
    }

    #[test]
    fn what_bulk_sync_brings_gives_way_to_votes_and_to_the_root_alone() {
        let (mut versions, mut world) = (Versions::default(), World::new(5, 6));
        world.choose(4, 0);
        let mut synced = |number: u64| versions.synced(START, slot(number), Some(id(number, 1)), &world);
        assert_eq!(synced(2), Synced::TooLate);
        assert_eq!((synced(3), synced(4)), (Synced::PeerIsWrong, Synced::PeerIsWrong));
        assert_eq!(Some(synced(5)), replace(5, Some(id(5, 1)), false).map(Synced::Replace));
        assert_eq!((synced(6), synced(7)), (Synced::MakeRoom, Synced::MakeRoom));
    }

    #[test]
    fn of_what_peers_agree_on_the_lowest_difference_counts_unless_votes_contradict_it() {
        let (mut versions, mut world) = (Versions::default(), World::new(6, 7));
        world.choose(4, 0);
        let mut agreed = |hashes: &[(u64, u8)], world: &World| {
            let hashes: Vec<_> =
                hashes.iter().map(|(number, version)| (slot(*number), bank(*number, *version))).collect();
            versions.ancestors(START, &hashes, world)
        };
        assert_eq!(agreed(&[(6, 0), (5, 0), (4, 0)], &world), None, "all is as it is here");
        assert_eq!(agreed(&[(2, 1)], &world), None, "what is rooted is not judged");
        assert_eq!(agreed(&[(6, 1), (5, 1), (4, 0)], &world), replace(5, None, false));
        assert_eq!(agreed(&[(5, 1), (4, 1)], &world), None, "against signed votes");
        assert_eq!(agreed(&[(3, 1)], &world), None, "against signed votes for a descendant");
        assert_eq!(agreed(&[(7, 0), (6, 0)], &world), None, "7 is not executed yet");
        world.here.get_mut(&slot(7)).expect("whole").dead = true;
        assert_eq!(agreed(&[(7, 0), (6, 0)], &world), Some(Order::FetchAgain(slot(7))));
    }

    #[test]
    fn stuck_slots_are_asked_about_from_the_lowest_on_and_ever_more_seldom() {
        let mut versions = Versions::default();
        let mut ask = |seconds| {
            std::iter::from_fn(|| versions.ask(at(seconds), [7, 8, 9].map(Slot::new)).map(Slot::get))
                .collect::<Vec<_>>()
        };
        assert_eq!([0, 4, 5, 10, 15].map(&mut ask), [vec![7, 8, 9], vec![], vec![7, 8, 9], vec![], vec![7, 8, 9]]);
    }

    #[test]
    fn a_version_that_nobody_brings_is_given_up_and_not_fetched_or_traced_by_its_id_again() {
        let (mut versions, mut world) = (Versions::default(), World::new(5, 5));
        world.choose(4, 1);
        assert!(versions.other_version(START, slot(4), bank(4, 1), &world).is_some());
        world.here.clear();
        assert_eq!(versions.give_up(at(9), &world), []);
        let mut came = versions.clone();
        assert_eq!(came.give_up(at(10), &World::new(3, 4)), [slot(4)], "another version does not count");
        assert_eq!(versions.give_up(at(10), &world), [slot(4)]);
        assert_eq!(versions.give_up(at(99), &world), [], "once");
        assert_eq!(versions.trace(at(99), slot(4), &world), None);
        assert_eq!(versions.other_version(at(99), slot(4), bank(4, 1), &world), replace(4, None, true));
        assert_eq!((versions.give_up(at(108), &world), versions.give_up(at(109), &world)), (vec![], vec![slot(4)]));
        versions.set_root(slot(4));
        assert!(versions.slots.is_empty());
    }

    #[test]
    fn the_same_votes_try_a_given_up_version_again_only_while_its_rival_waits_for_a_parent() {
        for (executed, again) in [(3, replace(4, Some(id(4, 1)), true)), (4, None)] {
            let (mut versions, mut world) = (Versions::default(), World::new(3, 4));
            world.choose(4, 1);
            assert!(versions.trace(START, slot(4), &world).is_some());
            assert_eq!(versions.give_up(at(10), &world), [slot(4)]);
            world.here = World::new(executed, 4).here;
            let mut trace = |seconds| {
                assert_eq!(versions.give_up(at(seconds), &world), []);
                versions.trace(at(seconds), slot(4), &world)
            };
            assert_eq!([39, 40].map(&mut trace), [None, again], "executed up to {executed}");
        }
    }

    #[test]
    fn what_is_remembered_is_bounded_and_the_lowest_slots_stay() {
        let mut versions = Versions::default();
        let stuck = || (3..3 + 2 * SLOTS_MAX as u64).map(Slot::new);
        while versions.ask(START, stuck()).is_some() {}
        assert_eq!(
            (versions.slots.len(), versions.slots.first_key_value().map(|(slot, _)| slot.get())),
            (SLOTS_MAX, Some(3))
        );
        let mut world = World::default();
        for version in 0..2 * GIVEN_UP_MAX as u8 {
            world.choose(3, version);
            versions.other_version(START, slot(3), bank(3, version), &world);
            assert_eq!(versions.give_up(at(10), &world), [slot(3)]);
        }
        assert_eq!(versions.slots[&slot(3)].given_up.len(), GIVEN_UP_MAX);
    }

    #[test]
    fn a_version_that_was_given_up_is_traced_again_from_a_newer_block_even_if_votes_back_the_loser() {
        let mut versions = Versions::default();
        let mut world = World::new(4, 6);
        let loser = world.here(slot(4));
        world.here.get_mut(&slot(5)).expect("it is whole").parent = Some((slot(4), id(4, 1)));
        world.choose(4, 0);
        world.choose(5, 0);
        assert_eq!(versions.trace(START, slot(5), &world), replace(4, Some(id(4, 1)), true));
        world.here.remove(&slot(4));
        assert_eq!(versions.give_up(at(10), &world), [slot(4)]);
        world.here.insert(slot(4), loser);
        world.choose(6, 0);
        assert_eq!(versions.trace(at(39), slot(6), &world), None, "it is too early");
        versions.give_up(at(40), &world);
        assert_eq!(versions.trace(at(40), slot(5), &world), None, "these votes were already followed");
        assert_eq!(versions.trace(at(40), slot(6), &world), replace(4, Some(id(4, 1)), true));
    }
}
