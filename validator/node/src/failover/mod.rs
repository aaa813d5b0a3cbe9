//! Decides whether a running node may take another identity, and what it must remember when it does.
//!
//! A node never changes its keys. Its driver retires it and boots a successor from the same ledger, so the tower and the
//! led slots are restored by the code that restores them after a crash.
//!
//! The *previous holder* is the node that last ran with the new identity, usually on another machine.

mod continuity;
pub(crate) mod inheritance;

pub use continuity::Continuity;
pub use inheritance::SavedVotes;

use crate::{
    boot::{GossipSettings, TowerPolicy},
    config::{Voter, is_hot_spare},
    node::Node,
    restart::fingerprint,
    slot_clock::lap::ROTATION_SLOTS,
};
use inheritance::{TowerSuccessor, last_saved_slot};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_gossip::{KnownPeer, pull::entrypoints::KNOWN_MAX};
use sundog_runtime::Bank;
use sundog_types::{Pubkey, Slot, compact::CompactSort, schedule::LEADER_WINDOW_SLOTS, store::Batch};

/// An identity that a node is asked to take.
#[derive(Clone, Copy)]
pub struct Candidate<'a> {
    pub identity: Pubkey,
    pub voter: Option<&'a Voter>,
    /// The identity's tower or vote history.
    pub tower: Option<&'a [u8]>,
    /// The last slot that the previous holder began, if it has left a record.
    pub last_led: Option<Slot>,
    /// Whether to refuse if the tower file is missing, or lacks a known vote.
    pub require_tower: bool,
    /// Under Alpenglow, whether to refuse if the identity has a known vote that is not in its vote history.
    pub require_vote_history: bool,
}

/// How the successor starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Takeover {
    /// The vote account that it votes for. `None` for a hot spare.
    pub vote_account: Option<Pubkey>,
    /// The latest known vote that the tower file lacks.
    pub lost_vote: Option<Slot>,
    /// Whether the other validators have too little stake to confirm a block without this identity.
    pub is_stake_needed: bool,
    pub tower_policy: TowerPolicy,
    /// The previous holder may have led any slot up to this one. Mark that in the ledger before the successor boots.
    pub led_through: Option<Slot>,
    /// The peers, the most recently seen first.
    pub peers: Vec<KnownPeer>,
    /// Later than the previous holder's start, whatever its clock said. Otherwise its contact info in gossip would stop
    /// the successor as a duplicate instance.
    pub outset_us: u64,
}

/// Why a node keeps its identity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the cluster is restarting; try again once it has a supermajority")]
    Restarting,
    #[error("both the current and the new identity are staked; switch to an unstaked identity first")]
    BothStaked,
    #[error("the new identity votes with the account {0}; restart this node with --vote-account {0}")]
    VoteAccount(Pubkey),
    #[error("the keypair of the authorized voter {0} is missing; restart this node with --authorized-voter")]
    AuthorizedVoter(Pubkey),
    #[error(
        "--require-tower is set, but the ledger directory has no tower-1_9-{0}.bin; copy it from the previous node"
    )]
    NoTower(Pubkey),
    #[error(
        "the new identity has voted, but the ledger directory has no vote history for it; copy tower-1_9-{0}.bin from \
         the previous node, or, if it is lost, pass --do-not-require-vote-history"
    )]
    NoVoteHistory(Pubkey),
    #[error("tower-1_9-{0}.bin is damaged or belongs to another identity; copy it again, or remove it")]
    Damaged(Pubkey),
    #[error(
        "the tower file is stale: it ends at slot {saved}, but the identity has voted in slot {voted}; switch the \
         previous node to an unstaked identity, then copy the file again"
    )]
    Stale { saved: Slot, voted: Slot },
}

/// A node that is about to be replaced.
#[derive(Clone, Copy)]
pub struct Incumbent<'a>(pub &'a Node);

impl Incumbent<'_> {
    /// Checks a new identity, and changes nothing.
    ///
    /// # Errors
    /// If the successor could not vote, or could contradict the identity's earlier votes.
    pub fn check(self, new: Candidate<'_>) -> Result<Takeover, Refusal> {
        let node = self.0;
        if node.cluster.wait.is_some() {
            return Err(Refusal::Restarting);
        }
        let stakes = node.bank_forks().root_bank().current_epoch_stakes();
        let is_staked = |identity: &Pubkey| stakes.of_node(identity) > 0;
        if new.identity != node.identity() && is_staked(&new.identity) && is_staked(&node.identity()) {
            return Err(Refusal::BothStaked);
        }

        let vote_account = self.vote_account(new)?;
        let saved = self.last_saved(new)?;
        let lost_vote = vote_account
            .and_then(|account| self.last_vote(&account))
            .filter(|slot| Some(*slot) > saved);
        let has_lockouts = self.newest_bank().consensus().has_lockouts();

        if new.require_tower && saved.is_none() {
            return Err(Refusal::NoTower(new.identity));
        }
        let requires_all_votes = new.require_tower || (new.require_vote_history && !has_lockouts);
        if requires_all_votes && let Some(voted) = lost_vote {
            return Err(match saved {
                Some(saved) => Refusal::Stale { saved, voted },
                None => Refusal::NoVoteHistory(new.identity),
            });
        }

        let other_stake = stakes.total().saturating_sub(stakes.of_node(&new.identity));
        let quorum = self.newest_bank().consensus().quorum();

        // If the tower file lacks a vote, the record of led slots may be out of date as well.
        let recorded_led = if lost_vote.is_none() { new.last_led } else { None };
        let led_through = if vote_account.is_some() {
            Some(self.led_through(recorded_led, saved))
        } else {
            None
        };

        let previous = node.cluster.peers.iter().find(|peer| peer.identity == new.identity);
        Ok(Takeover {
            vote_account,
            lost_vote,
            is_stake_needed: !quorum.is_met(other_stake, stakes.total()),
            // Tower BFT waits out the lockouts of lost votes only with this permission. Alpenglow waits only without it.
            tower_policy: TowerPolicy {
                require: false,
                vote_without: has_lockouts && lost_vote.is_some(),
            },
            led_through,
            peers: self.peers(),
            outset_us: GossipSettings::outset_after(previous.map_or(0, |peer| peer.outset_us), node.now.unix_ms),
        })
    }

    /// Whether the node has a vote account and is not a hot spare.
    #[must_use]
    pub fn votes(self) -> bool {
        self.0.config.active_vote_account(self.newest_bank()).is_some()
    }

    /// The tower that a new identity takes over from an earlier one of its vote account, if one of `others` is newer
    /// than its own.
    #[must_use]
    pub fn inherit_tower(
        self,
        identity: &Keypair,
        voter: &Voter,
        own: Option<&[u8]>,
        others: &[SavedVotes],
    ) -> Option<SavedVotes> {
        let bank = self.newest_bank();
        if is_hot_spare(&identity.pubkey(), voter, bank) {
            return None;
        }
        let successor = TowerSuccessor {
            identity,
            vote_account: voter.account,
            tower: own,
        };
        successor.inherit(others, bank, &self.0.ledger().restarts().ok()?)
    }

    /// The last slot that this node may have begun. `None` if it neither votes nor has stake.
    #[must_use]
    pub fn last_led(self) -> Option<Slot> {
        let is_staked = self.newest_bank().current_epoch_stakes().of_node(&self.0.identity()) > 0;
        if !is_staked && !self.votes() {
            return None;
        }
        Some(self.0.producer.last_led().unwrap_or_default())
    }

    /// The write that lets the successor start from this node's root.
    #[must_use]
    pub fn root_batch(self) -> Batch {
        self.0.roots.last_write(self.0.bank_forks()).unwrap_or_default()
    }

    fn newest_bank(&self) -> &Bank {
        self.0.bank_forks().newest_bank()
    }

    /// The account that the new identity would vote with. Refuses if this node is not configured to vote for its stake.
    fn vote_account(self, new: Candidate<'_>) -> Result<Option<Pubkey>, Refusal> {
        let bank = self.newest_bank();
        let mut accounts = bank.vote_accounts();
        accounts.retain(|account| account.node == new.identity);

        if let Some(voter) = new.voter
            && accounts.iter().any(|account| account.pubkey == voter.account)
        {
            voter.key(bank).map_err(Refusal::AuthorizedVoter)?;
        } else if let Some(staked) = accounts.iter().find(|account| account.stake > 0) {
            return Err(Refusal::VoteAccount(staked.pubkey));
        }

        match new.voter {
            Some(voter) if !is_hot_spare(&new.identity, voter, bank) => Ok(Some(voter.account)),
            _ => Ok(None),
        }
    }

    /// The last slot that the tower file accounts for.
    fn last_saved(self, new: Candidate<'_>) -> Result<Option<Slot>, Refusal> {
        let Some(tower) = new.tower else { return Ok(None) };
        let last = last_saved_slot(tower, &new.identity, self.newest_bank().consensus());
        // A file that a cluster restart has voided may be empty.
        let is_void = self
            .0
            .ledger()
            .restarts()
            .is_ok_and(|restarts| restarts.void_tower == Some(fingerprint(tower)));
        match last {
            Some(slot) => Ok(Some(slot)),
            None if is_void => Ok(Some(Slot::ZERO)),
            None => Err(Refusal::Damaged(new.identity)),
        }
    }

    /// An account's latest vote, in a block or on the network.
    fn last_vote(self, account: &Pubkey) -> Option<Slot> {
        let state = self
            .newest_bank()
            .vote_accounts()
            .into_iter()
            .find(|state| state.pubkey == *account);
        let landed = state.and_then(|state| state.lockouts.last().map(|(slot, _)| Slot::new(*slot)));
        landed.max(self.0.consensus.votes().latest.get(account).copied())
    }

    /// The last slot that the previous holder may have led. Without a record, it is assumed to have been less than a
    /// leader window ahead of this node.
    fn led_through(self, recorded: Option<Slot>, last_saved: Option<Slot>) -> Slot {
        let node = self.0;
        let ours = node.producer.last_led().unwrap_or_default();
        if let Some(recorded) = recorded {
            return recorded.max(ours);
        }

        // The clock runs on during a halt, and must not use up the known leader schedule.
        let clock = node
            .clock_slot(node.now)
            .min(node.schedules.leaders.known_end().saturating_sub(2 * ROTATION_SLOTS));
        let reached = clock
            .max(node.bank_forks().highest())
            .max(last_saved.unwrap_or_default());
        let next_window_start = reached.next().get().next_multiple_of(LEADER_WINDOW_SLOTS);
        let next_window_end = Slot::new(next_window_start + LEADER_WINDOW_SLOTS - 1);
        next_window_end.max(ours)
    }

    /// The gossip peers for the successor to contact, the most recently seen first.
    fn peers(self) -> Vec<KnownPeer> {
        let mut peers: Vec<_> = self.0.cluster.peers.iter().collect();
        // Our former identities linger in gossip, at our address.
        let our_address = peers
            .iter()
            .find(|peer| peer.identity == self.0.identity())
            .and_then(|peer| peer.addresses.gossip);
        peers.retain(|peer| peer.addresses.gossip != our_address);
        peers.compact_sort_by_key(|peer| std::cmp::Reverse(peer.last_seen));
        peers.truncate(KNOWN_MAX);
        peers
            .iter()
            .filter_map(|peer| {
                Some(KnownPeer {
                    identity: peer.identity,
                    gossip: peer.addresses.gossip?,
                })
            })
            .collect()
    }
}
