//! Vote transactions outside of blocks: they confirm blocks, and show which blocks this node must repair.

use super::reserve::Reserve;
use crate::{
    consensus::{
        chain_view::ChainView,
        cluster_votes::ClusterVotes,
        ports::{Effect, Out},
    },
    job::Job,
    ports::Event,
};
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeMap, sync::Arc};
use sundog_tower::Consensus;
use sundog_turbine::Status;
use sundog_types::{
    Pubkey, Slot,
    compact::CompactCollect,
    schedule::LEADER_WINDOW_SLOTS,
    vote::{ParsedVote, VoteOnWire, parse_vote},
};

/// The most voted-for slots that are requested at a time.
const WANTED_MAX: usize = 64;
/// How many leader windows at the end of the schedule are searched for a block. Offline leaders leave some empty.
const WINDOWS_TRIED: u64 = 8;
/// The most slots that are kept of another validator's tower: all of a valid one.
const TOWER_SLOTS_MAX: usize = 32;

#[derive(Default)]
pub(crate) struct ObservedVotes {
    pub(crate) cluster: ClusterVotes,
    pub(super) reserve: Reserve,
    /// The tower of each validator whose latest vote is *distant*: beyond the leader schedule that we know. Its older
    /// slots tell repair where to start.
    distant_towers: BTreeMap<Pubkey, Vec<Slot>>,
}

impl ObservedVotes {
    /// Notes a verified vote, and requests its block if this node lacks it. Returns the vote if it counts.
    pub(super) fn add(
        &mut self,
        transaction: &VersionedTransaction,
        chain: &ChainView<'_>,
        out: &mut Out,
    ) -> Option<VoteOnWire> {
        let parsed = parse_vote(transaction)?;
        if !is_authorized(&parsed, chain) {
            return None;
        }
        let ParsedVote {
            vote_account, voted, ..
        } = parsed;
        let slot = Slot::new(parsed.last_slot);

        // Record the vote before the tower counts it. It may confirm a block, and RPC compares the confirmed slot with
        // the cluster's votes.
        if self.cluster.add(vote_account, slot) {
            if slot >= chain.leaders.known_end() {
                let tower = voted
                    .slots
                    .iter()
                    .rev()
                    .take(TOWER_SLOTS_MAX)
                    .map(|(slot, _)| Slot::new(*slot));
                self.distant_towers.insert(vote_account, tower.collect());
            } else {
                self.distant_towers.remove(&vote_account);
            }
            let signature = transaction.signatures.first().copied().unwrap_or_default();
            out.event(Event::VoteSeen {
                vote: Arc::new(voted.clone()),
                signature,
            });
        }
        self.cluster.highest_seen = self.cluster.highest_seen.max(slot);
        announce_missing_blocks(&voted, chain, out);
        if chain.forks.lacks(slot) {
            out.turbine(sundog_turbine::Input::Wanted(self.wanted(chain)));
        }
        Some(voted)
    }

    /// A longer schedule brings repair closer to the distant votes.
    pub(super) fn schedule_extended(&self, chain: &ChainView<'_>, out: &mut Out) {
        if !self.distant_towers.is_empty() {
            out.turbine(sundog_turbine::Input::Wanted(self.wanted(chain)));
        }
    }

    /// Notes the slots that a node has announced in gossip.
    pub(super) fn note_announced(&mut self, node: Pubkey, slots: &[Slot], chain: &ChainView<'_>, out: &mut Out) {
        self.reserve.note_announced(node, slots, chain);
        let is_unvoted = slots.iter().any(|slot| *slot > self.cluster.highest_seen);
        if is_unvoted && !self.reserve.awaited_slots(&self.cluster, chain).is_empty() {
            out.turbine(sundog_turbine::Input::Wanted(self.wanted(chain)));
        }
    }

    /// The slots from which repair starts, the lowest first.
    fn wanted(&self, chain: &ChainView<'_>) -> Vec<Slot> {
        let mut slots = self.missing_voted_slots(chain).into_iter().collect_set();
        slots.extend(self.reserve.awaited_slots(&self.cluster, chain));
        slots.into_iter().take(WANTED_MAX).collect()
    }

    /// The slots of the latest votes that this node lacks, the lowest first.
    ///
    /// Shreds of a slot beyond the leader schedule cannot be verified. For such a vote, the highest scheduled slot of its
    /// tower is wanted too: replaying it moves the root, which extends the schedule. On a halted cluster, no later vote
    /// or shred would lead there. The tower may not lead there either, because its later votes can have expired, so the
    /// last slots of the last scheduled leader windows are tried as well.
    ///
    /// Older votes are ignored, because repair finds a missing block from whatever is built on it. Agave also requests
    /// slots that 52 % of the stake announce in EpochSlots, but an announcement carries no hash, so it says no more
    /// than a block built on that slot does.
    pub(crate) fn missing_voted_slots(&self, chain: &ChainView<'_>) -> Vec<Slot> {
        let stakes = chain.forks.root_bank().current_epoch_stakes();
        let staked = self
            .cluster
            .latest
            .iter()
            .filter(|(account, _)| stakes.of_vote_account(account) > 0);
        let mut slots = staked.map(|(_, slot)| *slot).collect_set();

        let end = chain.leaders.known_end();
        for tower in self.distant_towers.values() {
            // The schedule may have grown to cover this tower since it was stored.
            if tower.iter().all(|slot| *slot < end) {
                continue;
            }
            let Some(scheduled) = tower.iter().copied().filter(|slot| *slot < end).max() else {
                continue;
            };
            let window_ends = (0..WINDOWS_TRIED).map(|back| end.saturating_sub(1 + back * LEADER_WINDOW_SLOTS));
            slots.extend(window_ends.filter(|slot| *slot > scheduled).chain([scheduled]));
        }

        slots
            .into_iter()
            .filter(|slot| chain.forks.lacks(*slot))
            .take(WANTED_MAX)
            .collect()
    }
}

/// Tells repair that a voter has the blocks of its tower, which its EpochSlots will say only seconds later.
fn announce_missing_blocks(vote: &VoteOnWire, chain: &ChainView<'_>, out: &mut Out) {
    let is_missing = |slot: &Slot| {
        chain.forks.lacks(*slot) && !matches!(chain.turbine.slot_status(*slot), Some(Status::Complete(_)))
    };
    if !vote.last_slot().is_some_and(|slot| is_missing(&Slot::new(slot))) {
        return;
    }

    let stakes = chain.forks.root_bank().current_epoch_stakes();
    if let Some(voter) = stakes.by_vote_account.get(&vote.vote_account) {
        let tower = vote
            .slots
            .iter()
            .rev()
            .take(TOWER_SLOTS_MAX)
            .rev()
            .map(|(slot, _)| Slot::new(*slot));
        out.turbine(sundog_turbine::Input::Announced {
            from: voter.node,
            slots: tower.filter(is_missing).collect(),
        });
    }
}

/// Submits a vote from gossip for signature verification, if it could count. A vote in our name comes from an earlier
/// run or a duplicate instance, and matters only if the tower does not know it.
pub(super) fn verify_if_relevant(
    from: Pubkey,
    vote: Box<VersionedTransaction>,
    tower: &Consensus,
    chain: &ChainView<'_>,
    out: &mut Out,
) {
    let Some(parsed) = parse_vote(&vote) else { return };
    let is_from_us = from == chain.config.identity;
    let is_our_account = chain.config.vote_account() == Some(parsed.vote_account);
    if is_from_us && (!is_our_account || tower.knows_vote(&parsed.voted.slots, parsed.voted.root)) {
        return;
    }

    if is_authorized(&parsed, chain) {
        out.push(Effect::Verify(Job::CheckVote(vote)));
    } else if !is_from_us {
        out.counters().strange_votes += 1;
    }
}

/// Whether the signer may vote for the account in the epoch of the slot. If the root does not fix that epoch's stakes
/// yet, as on a node that is far behind, the root's own epoch decides.
fn is_authorized(parsed: &ParsedVote, chain: &ChainView<'_>) -> bool {
    let root = chain.forks.root_bank();
    let epoch = chain.leaders.epoch(Slot::new(parsed.last_slot));
    let stakes = root.epoch_stakes(epoch).unwrap_or_else(|| root.current_epoch_stakes());
    stakes
        .by_vote_account
        .get(&parsed.vote_account)
        .is_some_and(|vote| vote.authorized_voter == parsed.voter)
}
