//! Our consensus machine, fed with the inputs of a recorded history.

use super::recording::{Event, History, Outcome, Refusal};
use crate::conformance::cluster::{account, hash_of};
use std::collections::{BTreeMap, BTreeSet};
use std::{iter::successors, sync::Arc, time::Duration};
use sundog_tower::{
    Abstain, Block, Consensus, ConsensusConfig, Effect, Input, Lockouts, RootFork, SavedTower, Verdict, VoterState,
};
use sundog_types::sign::{Sign, SignRole};
use sundog_types::stakes::{EpochStakes, VoteStake};
use sundog_types::{Hash, Machine, Now, Pubkey, Signature, Slot};

/// One validator, with what survives its restarts. Each validator's identity doubles as its vote account.
pub(crate) struct Node {
    pub machine: Consensus,
    pub now: Now,
    /// Our last vote before the latest input.
    pub previous_vote: Slot,
    /// The highest slot that the machine has reported as rooted by a supermajority.
    pub supermajority_root: Slot,
    index: usize,
    stakes: Arc<EpochStakes>,
    parents: BTreeMap<Slot, Slot>,
    leader_slots: BTreeSet<Slot>,
    vote_accounts: BTreeMap<Slot, Vec<VoterState>>,
    /// The tower after each vote, any of which may be on disk at a restart.
    towers: BTreeMap<Slot, SavedTower>,
    /// The id of the save in progress.
    saving: Option<u64>,
}

impl Node {
    pub(crate) fn new(history: &History) -> Self {
        let (mut stakes, mut genesis) = (EpochStakes::default(), Vec::new());
        for (validator, &stake) in history.stakes.iter().enumerate() {
            let key = account(validator);
            stakes.by_vote_account.insert(
                key,
                VoteStake {
                    node: key,
                    authorized_voter: key,
                    stake,
                },
            );
            genesis.push(VoterState {
                vote_account: key,
                stake,
                lockouts: Vec::new(),
                root: None,
                last_timestamp: 0,
            });
        }

        // Agave makes the validator with the most stake the leader of slot 0.
        let has_most_stake = history
            .stakes
            .iter()
            .all(|stake| *stake <= history.stakes[history.node]);
        Self {
            machine: machine(history.node, (Slot::ZERO, hash_of(0)).into(), None),
            now: Now::default(),
            previous_vote: Slot::ZERO,
            supermajority_root: Slot::ZERO,
            index: history.node,
            stakes: Arc::new(stakes),
            parents: BTreeMap::new(),
            leader_slots: has_most_stake.then_some(Slot::ZERO).into_iter().collect(),
            vote_accounts: BTreeMap::from([(Slot::ZERO, genesis)]),
            towers: BTreeMap::new(),
            saving: None,
        }
    }

    pub(crate) fn start(&mut self, root: Slot, saved_vote: Slot) {
        let root_fork = RootFork::new((root, hash_of(root.get())), self.fork(root));
        self.machine = machine(self.index, root_fork, self.towers.get(&saved_vote).cloned());
        self.saving = None;
    }

    /// Delivers an input, and returns whether the machine cast a vote.
    pub(crate) fn deliver(&mut self, after: Duration, event: &Event) -> bool {
        let input = match *event {
            Event::Block {
                slot,
                parent,
                leader,
                ref landed,
            } => Input::Frozen(self.block(slot, parent, leader, landed)),
            Event::Gossip { voter, slot } => {
                let hash = hash_of(slot.get());
                Input::VoteSeen {
                    vote_account: account(voter),
                    slot,
                    hash,
                    block_id: hash,
                }
            }
            Event::Has { voter, slot } => Input::Announced {
                node: account(voter),
                slot,
            },
            Event::Saved => Input::Saved {
                id: self.saving.take().unwrap_or_default(),
            },
        };

        let mut effects = Vec::new();
        self.now = self.now.after(after);
        self.previous_vote = self.machine.tower().lockouts().last_voted().unwrap_or_default();
        self.machine.handle(self.now, input, &mut effects);
        self.machine.check_invariants();

        let mut has_voted = false;
        for effect in effects {
            match effect {
                Effect::Save { id, .. } => {
                    let tower = self.machine.tower();
                    self.towers.insert(
                        tower.lockouts().last_voted().expect("it has voted"),
                        SavedTower::of(tower),
                    );
                    self.saving = Some(id);
                    has_voted = true;
                }
                Effect::Finalized { slot } => self.supermajority_root = slot,
                _ => {}
            }
        }
        has_voted
    }

    /// Our latest block on the fork that ends in `tip`, even if it is rooted.
    pub(crate) fn latest_leader_slot(&self, tip: Slot) -> Option<Slot> {
        self.fork(tip).find(|slot| self.leader_slots.contains(slot))
    }

    /// Whether we and the validators whose votes in `tip` are for `slot` or later have over a third of the stake.
    pub(crate) fn landed_votes_show_propagation(&self, slot: Slot, tip: Slot) -> bool {
        let mut stake = 0;
        for (validator, state) in self.vote_accounts[&tip].iter().enumerate() {
            if validator == self.index || state.lockouts.last().is_some_and(|(voted, _)| *voted >= slot.get()) {
                stake += state.stake;
            }
        }
        stake * 3 > self.stakes.total()
    }

    /// The stake whose lockouts reach our last vote, on the forks above an older root that our root has pruned.
    pub(crate) fn stake_locked_on_pruned_forks(&self, older_root: Slot) -> u64 {
        let root = self.machine.root();
        let descends = |slot, ancestor| self.fork(slot).any(|other| other == ancestor);
        let is_pruned = |slot| descends(slot, older_root) && !descends(slot, root) && !descends(root, slot);

        let mut locked_out = BTreeMap::new();
        for (_, states) in self.vote_accounts.iter().filter(|(slot, _)| is_pruned(**slot)) {
            for state in states {
                let tower = Lockouts::from_parts(&state.lockouts, state.root);
                if tower
                    .votes()
                    .iter()
                    .any(|vote| vote.is_locked_out_at(self.previous_vote) && is_pruned(vote.slot))
                {
                    locked_out.insert(state.vote_account, state.stake);
                }
            }
        }
        locked_out.values().sum()
    }

    pub(crate) fn is_saving(&self) -> bool {
        self.saving.is_some()
    }

    /// The machine's latest decision, if it has made one since it started.
    pub(crate) fn outcome(&self) -> Option<Outcome> {
        let decision = self.machine.decision()?;
        let vote = match decision.vote {
            Verdict::Vote(slot) => Ok(slot),
            Verdict::Nothing | Verdict::Saving | Verdict::Abstain(Abstain::NotNewer { .. }) => Err(Refusal::NotNewer),
            Verdict::Abstain(Abstain::LockedOut { .. }) => Err(Refusal::LockedOut),
            Verdict::Abstain(Abstain::Switch { .. }) => Err(Refusal::Switch),
            Verdict::Abstain(Abstain::Threshold { stake, .. }) => Err(Refusal::Threshold { stake }),
            Verdict::Abstain(Abstain::Propagation { .. }) => Err(Refusal::Propagation),
            Verdict::Abstain(why) => panic!("Agave has no such reason: {why:?}"),
        };
        let (reset, _) = self.machine.reset_block();
        Some(Outcome {
            heaviest: decision.best.0,
            reset: Some(reset),
            switch: decision.switch,
            vote,
        })
    }

    fn fork(&self, tip: Slot) -> impl Iterator<Item = Slot> {
        successors(Some(tip), |slot| self.parents.get(slot).copied())
    }

    fn block(&mut self, slot: Slot, parent: Slot, leader: usize, landed: &[(usize, Lockouts)]) -> Block {
        let mut votes = self.vote_accounts[&parent].clone();
        for (voter, tower) in landed {
            votes[*voter].lockouts = tower.to_parts();
            votes[*voter].root = tower.root().map(Slot::get);
        }
        if leader == self.index {
            self.leader_slots.insert(slot);
        }
        self.parents.insert(slot, parent);
        self.vote_accounts.insert(slot, votes.clone());

        Block {
            slot,
            parent,
            parent_hash: hash_of(parent.get()),
            hash: hash_of(slot.get()),
            block_id: Hash::default(),
            leader: account(leader),
            mine: leader == self.index,
            is_hot_spare: false,
            votes,
            total_stake: self.stakes.total(),
            epoch_stakes: Arc::clone(&self.stakes),
        }
    }
}

/// The default settings are the ones that should match Agave: every check is on, and lockouts are not kept short.
fn machine(validator: usize, root_fork: RootFork, saved: Option<SavedTower>) -> Consensus {
    Consensus::new(
        ConsensusConfig::default(),
        Some(account(validator)),
        root_fork,
        saved,
        Arc::new(Unsigned),
    )
}

/// No tower file is read back, so signing them would only cost time.
struct Unsigned;

impl Sign for Unsigned {
    fn identity(&self) -> Pubkey {
        Pubkey::default()
    }

    fn sign(&self, _: SignRole, _: &[u8]) -> Signature {
        Signature::default()
    }
}
