//! Votes: casting the node's own, and counting those of others.

use crate::{Effect, Event, Job, Node, Socket};
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeSet, net::SocketAddr, sync::Arc};
use sundog_gulfstream::Source;
use sundog_runtime::{Bank, VoteAccount};
use sundog_tower::VoterState;
use sundog_types::{
    Pubkey, Slot,
    schedule::LEADER_WINDOW_SLOTS,
    vote::{self, ParsedVote, VoteOnWire},
};

/// Leaders that a vote is sent to directly, in slots from now: the present one and the one two slots ahead
/// (protocol/votes.md#casting).
const VOTE_TO_SLOTS: [u64; 2] = [0, 2];

/// The most other nodes that get a vote directly on an instant chain. The rest learn of it from gossip.
const INSTANT_RECIPIENTS_MAX: usize = 64;

/// A vote for a slot this far behind what the cluster votes for is not sent: it would be worthless by the time a leader
/// had it, and a node that catches up would send one for every block. It binds the tower all the same.
const STALE_VOTE_SLOTS: u64 = 256;

/// The most voted-for slots that are requested at a time.
const WANTED_MAX: usize = 64;

/// How many leader windows at the end of the schedule are searched for a block. Offline leaders leave some empty.
const WINDOWS_TRIED: u64 = 8;

/// The most slots that are kept of another validator's tower: all of a valid one.
const TOWER_SLOTS_MAX: usize = 32;

impl Node {
    /// Signs and sends a vote that is durably saved in the tower, unless it is stale.
    pub(super) fn cast(&mut self, vote: &VoteOnWire, (blockhash_of, last_slot): (Slot, Slot)) {
        // An old vote that is sent again with a new blockhash is not stale: its fork may win only once it has landed.
        let is_stale = self.voted_beyond(1).is_some_and(|voted| voted > blockhash_of.saturating_add(STALE_VOTE_SLOTS));
        if is_stale && !self.gave_up_catching_up() {
            self.counters.stale_votes += 1;
            return;
        }
        let (Some(voter), Some(frozen)) = (&self.config.voter, self.slots.get(blockhash_of)) else { return };
        let blockhash = frozen.bank.last_blockhash();
        let key = match voter.key(&frozen.bank) {
            Ok(key) => key,
            Err(named) => {
                if self.startup.missing_voter.replace(named) != Some(named) {
                    tracing::warn!(account = %voter.account, voter = %named, "not voting: the keypair for the vote \
                        account's authorized voter is missing; pass it with --authorized-voter");
                }
                return;
            }
        };
        self.startup.missing_voter = None;
        let bare = self.config.omits.block_ids.then(|| VoteOnWire { block_id: Default::default(), ..vote.clone() });
        let vote = bare.as_ref().unwrap_or(vote);
        let transaction = vote::tower_sync_transaction(vote, blockhash, &self.config.key, key);
        let Ok(bytes) = bincode::serialize(&transaction) else { return };
        let bytes = bytes::Bytes::from(bytes);
        let root = vote.root.map_or(Slot::ZERO, Slot::new);
        self.out.push(Effect::Event(Event::Voted { slot: last_slot, root, vote: Arc::new(vote.clone()) }));
        if self.config.omits.votes {
            return;
        }
        self.startup.first_vote.cast.get_or_insert(last_slot);
        self.counters.votes += 1;
        self.gossip(sundog_gossip::Input::PublishVote { transaction: transaction.clone(), slot: last_slot });
        self.gulf(sundog_gulfstream::Input::Packets { source: Source::Vote, packets: vec![bytes.clone()] });
        for to in self.vote_recipients() {
            self.out.push(Effect::SendUdp { socket: Socket::TpuVote, to, bytes: bytes.clone() });
        }
        self.vote_seen(&transaction);
    }

    /// Who gets a vote directly: the next leaders, and on an instant chain the other nodes too.
    fn vote_recipients(&self) -> Vec<SocketAddr> {
        let at = self.clock_slot(self.now);
        let leader = |offset: &u64| self.cluster.leaders.leader(at.saturating_add(*offset));
        let mut leaders: Vec<Pubkey> = VOTE_TO_SLOTS.iter().filter_map(leader).collect();
        leaders.dedup();
        let peers = &self.cluster.peers;
        let others = peers.iter().filter(|peer| !leaders.contains(&peer.identity));
        let others = others.take(if self.is_instant() { INSTANT_RECIPIENTS_MAX } else { 0 });
        let leaders = leaders.iter().filter_map(|leader| peers.iter().find(|peer| peer.identity == *leader));
        let recipients = leaders.chain(others).filter(|peer| peer.identity != self.config.identity);
        recipients.filter_map(|peer| peer.addresses.tpu_vote).collect()
    }

    /// Takes a vote from gossip. Its signatures are checked only if the voter may vote. One in this node's name that others
    /// hold is of an earlier run, or of another instance; what the tower knows of these is not even checked.
    pub(super) fn take_vote(&mut self, from: Pubkey, transaction: VersionedTransaction) {
        let Some(parsed) = vote::parse_vote(&transaction) else { return };
        let (own, voted) = (from == self.config.identity, &parsed.voted);
        let is_news = || {
            self.account() == Some(parsed.vote_account) && !self.tower.consensus.knows_vote(&voted.slots, voted.root)
        };
        if own && !is_news() {
            return;
        }
        if self.node_behind(&parsed).is_some() {
            self.check(Job::CheckVote(Box::new(transaction)));
        } else if !own {
            self.counters.strange_votes += 1;
        }
    }

    /// Takes a vote from gossip: it counts for confirmation at once, and a leader may include it.
    pub(super) fn vote_in_gossip(&mut self, transaction: &VersionedTransaction) {
        self.vote_seen(transaction);
        if let Ok(bytes) = bincode::serialize(transaction) {
            self.gulf(sundog_gulfstream::Input::Packets { source: Source::Vote, packets: vec![bytes.into()] });
        }
    }

    /// Counts a vote towards optimistic confirmation, and requests slots that others have and this node lacks.
    pub(super) fn vote_seen(&mut self, transaction: &VersionedTransaction) {
        let Some(parsed) = vote::parse_vote(transaction).filter(|vote| self.node_behind(vote).is_some()) else {
            return;
        };
        let slot = Slot::new(parsed.last_slot);
        // This comes first: the vote may confirm a block, and readers compare the two.
        let newest = self.cluster.newest_votes.entry(parsed.vote_account).or_default();
        if slot > *newest {
            *newest = slot;
            if slot >= self.cluster.leaders.known_end() {
                let tower = parsed.voted.slots.iter().rev().take(TOWER_SLOTS_MAX).map(|(slot, _)| Slot::new(*slot));
                self.cluster.distant_towers.insert(parsed.vote_account, tower.collect());
            } else {
                self.cluster.distant_towers.remove(&parsed.vote_account);
            }
            let signature = transaction.signatures.first().copied().unwrap_or_default();
            self.out.push(Effect::Event(Event::VoteSeen { vote: Arc::new(parsed.voted.clone()), signature }));
        }
        self.cluster.highest_seen = self.cluster.highest_seen.max(slot);
        let (hash, block_id) = (parsed.voted.hash, parsed.voted.block_id);
        self.consensus(sundog_tower::Input::VoteSeen { vote_account: parsed.vote_account, slot, hash, block_id });
        if self.account() == Some(parsed.vote_account) {
            self.consensus(sundog_tower::Input::OwnVote(VoterState {
                vote_account: parsed.vote_account,
                stake: 0,
                lockouts: parsed.voted.slots.clone(),
                root: parsed.voted.root,
                last_timestamp: parsed.voted.timestamp.unwrap_or_default(),
            }));
        }
        if self.lacks(slot) {
            let wanted = self.wanted();
            self.turbine(sundog_turbine::Input::Wanted(wanted));
        }
    }

    /// The node that votes with the account, if the vote's key may vote for it in the epoch of the slot voted for. If
    /// the root does not fix the stakes of that epoch yet, as on a node that is far behind, those of the root's own
    /// epoch decide.
    pub(super) fn node_behind(&self, parsed: &ParsedVote) -> Option<Pubkey> {
        let epoch = self.cluster.leaders.epoch(Slot::new(parsed.last_slot));
        let root = self.slots.root_bank();
        let stakes = root.epoch_stakes(epoch).unwrap_or_else(|| root.current_epoch_stakes());
        let vote = stakes.by_vote_account.get(&parsed.vote_account)?;
        (vote.authorized_voter == parsed.voter).then_some(vote.node)
    }

    /// The newest slots voted for that this node lacks, the lowest first, so that it gets the blocks on the way there
    /// first.
    ///
    /// Shreds of a slot beyond the leader schedule cannot be verified. For such a vote, the highest scheduled slot of its
    /// tower is wanted too: replaying it moves the root, which extends the schedule. On a halted cluster, no later vote
    /// or shred would lead there. Nor may the tower, whose later votes can have expired, so the last slots of the last
    /// scheduled leader windows are tried as well.
    ///
    /// Older votes are ignored. Missing blocks are searched for from whatever is built on them. For a block that is
    /// dead, or of which parts of several versions are here, peers are asked for ancestor hashes, whatever the votes
    /// say. And a node that is far behind gets the version that its peers call final, by bulk sync. The reference also
    /// asks for slots that nodes with 52 % of the stake announce (EpochSlots). An announcement carries no hash, so it
    /// says no more than a block built on that slot does.
    pub(crate) fn wanted(&self) -> Vec<Slot> {
        let stakes = self.slots.root_bank().current_epoch_stakes();
        let staked = |(account, _): &(&Pubkey, &Slot)| stakes.of_vote_account(account) > 0;
        let newest = self.cluster.newest_votes.iter().filter(staked).map(|(_, slot)| *slot);
        let end = self.cluster.leaders.known_end();
        let towers = self.cluster.distant_towers.values().filter(|tower| tower.iter().any(|slot| *slot >= end));
        let scheduled = towers.filter_map(|tower| tower.iter().copied().filter(|slot| *slot < end).max());
        let on_the_way = scheduled.flat_map(|voted| {
            let windows = (0..WINDOWS_TRIED).map(move |back| end.saturating_sub(1 + back * LEADER_WINDOW_SLOTS));
            windows.filter(move |slot| *slot > voted).chain([voted])
        });
        newest
            .chain(on_the_way)
            .filter(|slot| self.lacks(*slot))
            .collect::<BTreeSet<_>>()
            .into_iter()
            .take(WANTED_MAX)
            .collect()
    }

    /// Notes what more than two thirds of the stake vote for without this node's own stake: so many finalize blocks
    /// without this node. If fewer go on, the cluster needs this node's votes, and also its blocks to carry them if its
    /// lockouts bind it to another fork.
    pub(super) fn note_others(&mut self) {
        if let Some(voted) = self.voted_beyond_without(2, self.account()) {
            self.startup.first_vote.others_voted(self.now, voted);
        }
    }

    /// Looks for a vote of this run in a bank, until one is found.
    pub(super) fn look_for_first_vote(&mut self, bank: &Bank) {
        let Some(wanted) = self.startup.first_vote.looks_for(bank.slot()) else { return };
        let last = self.own_tower(bank).and_then(|own| own.lockouts.last().map(|(slot, _)| Slot::new(*slot)));
        if last >= Some(wanted) {
            self.startup.first_vote.landed = true;
        }
    }

    /// This node's vote account, as a bank knows it.
    pub(super) fn own_tower(&self, bank: &Bank) -> Option<VoterState> {
        let own = self.account()?;
        bank.vote_accounts().into_iter().find(|account| account.pubkey == own).map(state)
    }

    /// The voters in a frozen bank, for the tower, each with its stake in the bank's epoch. This node's own account is
    /// among them as soon as stake is delegated to it, before that stake counts.
    pub(super) fn voters(&self, bank: &Bank) -> Vec<VoterState> {
        let (stakes, own) = (bank.current_epoch_stakes(), self.account());
        let counted = |voter: VoterState| {
            let stake = stakes.of_vote_account(&voter.vote_account);
            let counts = stake > 0 || (voter.stake > 0 && Some(voter.vote_account) == own);
            counts.then_some(VoterState { stake, ..voter })
        };
        bank.vote_accounts().into_iter().map(state).filter_map(counted).collect()
    }
}

/// A vote account with the stake that is delegated to it now.
fn state(account: VoteAccount) -> VoterState {
    VoterState {
        vote_account: account.pubkey,
        stake: account.stake,
        lockouts: account.lockouts,
        root: account.root,
        last_timestamp: account.last_timestamp.1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_signer::Signer as _;

    #[test]
    fn a_vote_beyond_the_leader_schedule_leads_to_the_scheduled_slots_on_the_way_there() {
        let mut rig = crate::rig::Rig::with_genesis(&[1_000, 1], |genesis| genesis.slots_per_epoch = 32);
        assert_eq!(rig.node.cluster.leaders.known_end(), Slot::new(64));
        let voter = rig.keys[0].1.insecure_clone();
        let mut wanted_after = |slots: &[(u64, u32)]| {
            let vote = VoteOnWire {
                vote_account: voter.pubkey(),
                slots: slots.to_vec(),
                root: None,
                hash: Default::default(),
                block_id: Default::default(),
                timestamp: None,
                switch: false,
            };
            rig.node.vote_seen(&vote::tower_sync_transaction(&vote, Default::default(), &voter, &voter));
            rig.node.wanted().into_iter().map(Slot::get).collect::<Vec<_>>()
        };
        assert_eq!(wanted_after(&[(40, 3), (41, 2), (42, 1)]), [42]);
        assert_eq!(wanted_after(&[(40, 8), (41, 7), (70, 6), (90, 1)]), [41, 43, 47, 51, 55, 59, 63, 90]);
        assert_eq!(wanted_after(&[(70, 6), (91, 1)]), [91], "bulk sync serves a node that is this far behind");
    }
}
