//! Our Tower BFT votes: from the tower's decision to a signed transaction on its way to the leaders.

use crate::{
    config::Config,
    consensus::{chain_view::ChainView, cluster_votes::ClusterVotes, ports::Out},
    ports::{Effect, Event},
};
use bytes::Bytes;
use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_gulfstream::Source;
use sundog_runtime::{Bank, VoteAccount};
use sundog_tower::{Abstain, VoterState};
use sundog_types::{
    Hash, Now, Pubkey, Slot, StakeThreshold,
    peer::Socket,
    vote::{VoteOnWire, tower_sync_transaction},
};

/// A vote goes directly to the leaders of the slots this far from now (protocol/tower.md#casting).
const LEADER_OFFSETS: [u64; 2] = [0, 2];
/// The most other nodes that get a broadcast vote. The rest learn of it from gossip.
const BROADCAST_RECIPIENTS_MAX: usize = 64;
/// When every node gets our votes directly, gossip only makes up for lost ones. It carries the newest vote this often.
const GOSSIP_EVERY: Duration = Duration::from_millis(200);
/// Peers hardly ever pull from an unstaked identity, so its newest vote is pushed again this often. Otherwise a validator
/// that has just changed its identity could wait for minutes until the cluster learns of a vote cast during a partition.
const REPUBLISH_EVERY: Duration = Duration::from_secs(5);
/// A vote this far behind the cluster's is not sent: it would be worthless by the time a leader had it, and a node
/// that catches up would send one for every block. Its lockout applies all the same.
const STALE_VOTE_SLOTS: u64 = 256;

/// Why this node last failed to vote, and which vote gossip has yet to get.
#[derive(Default)]
pub(super) struct Voting {
    /// The authorized voter whose key is missing.
    pub(super) missing_voter: Option<Pubkey>,
    pub(super) abstained: Option<(Slot, Abstain)>,
    /// The slot of the last vote that this run has sent.
    pub(super) last_cast: Option<Slot>,
    /// Our newest vote, until gossip has it.
    unpublished: Option<(Slot, VersionedTransaction)>,
    /// The earliest time at which gossip gets another vote.
    publish_at: Now,
    /// The vote that gossip got last, and when, if our identity had no stake then.
    published_unstaked: Option<(Now, Slot, VersionedTransaction)>,
}

impl Voting {
    /// Signs a vote for `slot` that is durable in the tower, and sends it to gossip and to the next leaders.
    pub(super) fn cast(
        &mut self,
        mut vote: VoteOnWire,
        slot: Slot,
        blockhash_of: Slot,
        chain: &ChainView<'_>,
        out: &mut Out,
    ) -> Option<VersionedTransaction> {
        let bank = &chain.forks.get(blockhash_of)?.bank;
        let key = self.key(bank, chain.config)?;
        let restrictions = chain.config.restrictions;
        if restrictions.omits_block_ids {
            vote.block_id = Hash::default();
        }

        // The lockout of a withheld vote applies all the same, so observers must know of it. The next vote includes it.
        let vote = Arc::new(vote);
        out.event(Event::Voted {
            slot,
            root: vote.root.map_or(Slot::ZERO, Slot::new),
            vote: Arc::clone(&vote),
        });
        if restrictions.withholds_tower_votes {
            return None;
        }

        let transaction = tower_sync_transaction(&vote, bank.last_blockhash(), &chain.config.key, key);
        out.counters().votes += 1;
        self.last_cast = Some(slot);
        self.unpublished = Some((slot, transaction.clone()));
        self.publish_if_due(chain, out);
        if let Some(bytes) = offer_to_leader(&transaction, out) {
            for to in recipients(chain) {
                out.external(Effect::SendUdp {
                    socket: Socket::TpuVote,
                    to,
                    bytes: bytes.clone(),
                });
            }
        }
        Some(transaction)
    }

    /// The key that signs our votes on this bank, if this node votes there and has it.
    fn key<'a>(&mut self, bank: &Bank, config: &'a Config) -> Option<&'a Keypair> {
        let voter = config.voter.as_ref()?;
        if config.is_hot_spare(bank) {
            return None;
        }

        match voter.key(bank) {
            Ok(key) => {
                self.missing_voter = None;
                Some(key)
            }
            Err(authorized) => {
                let previous = self.missing_voter.replace(authorized);
                if previous != Some(authorized) {
                    tracing::warn!(account = %voter.account, voter = %authorized, "not voting: the keypair for the vote \
                        account's authorized voter is missing; pass it with --authorized-voter");
                }
                None
            }
        }
    }

    pub(super) fn publish_if_due(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        if !chain.now.reached(self.publish_at) {
            return;
        }
        let Some((slot, transaction)) = self.unpublished.take() else {
            return;
        };

        let stakes = chain.forks.root_bank().current_epoch_stakes();
        let is_unstaked = stakes.of_node(&chain.config.identity) == 0;
        self.published_unstaked = is_unstaked.then(|| (chain.now, slot, transaction.clone()));

        out.gossip(sundog_gossip::Input::PublishVote { transaction, slot });
        if chain.config.policies.votes.throttles_gossip && chain.cluster.peers.len() <= BROADCAST_RECIPIENTS_MAX {
            self.publish_at = chain.now.after(GOSSIP_EVERY);
        }
    }

    pub(super) fn republish_if_due(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        let is_due = |(at, ..): &mut (Now, _, _)| chain.now.since(*at) >= REPUBLISH_EVERY;
        if let Some((_, slot, transaction)) = self.published_unstaked.take_if(is_due) {
            self.unpublished.get_or_insert((slot, transaction));
            self.publish_if_due(chain, out);
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Now> {
        if self.unpublished.is_some() {
            Some(self.publish_at)
        } else {
            None
        }
    }

    /// Counts an abstention, and logs what to do if an earlier run is the reason.
    pub(super) fn abstain(&mut self, slot: Slot, why: Abstain, out: &mut Out) {
        *out.counters().abstained.entry(why.name()).or_default() += 1;
        let previous = self.abstained.replace((slot, why));
        if previous.is_some_and(|(_, previous)| previous.name() == why.name()) {
            return;
        }

        match why {
            Abstain::Forgotten { last } => tracing::error!(
                %last,
                "this node does not vote: its vote account has a vote that is not in its tower file, so the file is \
                 missing or stale, or another instance is voting; restore the latest tower file to the ledger \
                 directory and restart, or, if it is permanently lost and no other instance is running, start with \
                 --vote-without-tower true, which waits for all known lockouts to expire"
            ),
            Abstain::Waiting { until } => {
                tracing::warn!(%slot, %until, "this node will vote without its tower file once all known lockouts have expired");
            }
            Abstain::Listening => {
                tracing::info!(%slot, "there is no tower file: checking for votes from an earlier run before voting");
            }
            Abstain::NotNewer { .. }
            | Abstain::LockedOut { .. }
            | Abstain::Threshold { .. }
            | Abstain::Switch { .. }
            | Abstain::Rollback { .. }
            | Abstain::Propagation { .. }
            | Abstain::Diverged { .. }
            | Abstain::Reexecuting => {}
        }
    }
}

/// Whether a vote is too far behind the cluster's to be sent. That goes by the slot of its blockhash, so an old vote
/// that is refreshed is not stale: its fork may win only once it has landed.
pub(super) fn is_stale(blockhash_of: Slot, votes: &ClusterVotes, chain: &ChainView<'_>) -> bool {
    votes.reached_by(StakeThreshold::OverOneThird, chain.forks) > Some(blockhash_of.saturating_add(STALE_VOTE_SLOTS))
}

/// Gives a vote to Gulf Stream, for a block of ours. Returns its bytes.
fn offer_to_leader(vote: &VersionedTransaction, out: &mut Out) -> Option<Bytes> {
    let bytes = Bytes::from(bincode::serialize(vote).ok()?);
    out.gulfstream(sundog_gulfstream::Input::Packets {
        source: Source::Vote,
        packets: vec![bytes.clone()],
    });
    Some(bytes)
}

/// The next leaders, and the other nodes too if votes are broadcast.
fn recipients(chain: &ChainView<'_>) -> Vec<SocketAddr> {
    let clock = chain.clock_slot();
    let mut leaders: Vec<Pubkey> = LEADER_OFFSETS
        .iter()
        .filter_map(|offset| chain.leaders.leader(clock.saturating_add(*offset)))
        .collect();
    leaders.dedup();

    let peers = &chain.cluster.peers;
    let leader_peers = leaders
        .iter()
        .filter_map(|leader| peers.iter().find(|peer| peer.identity == *leader));
    let others_max = if chain.config.policies.votes.broadcasts {
        BROADCAST_RECIPIENTS_MAX
    } else {
        0
    };
    let other_peers = peers
        .iter()
        .filter(|peer| !leaders.contains(&peer.identity))
        .take(others_max);

    leader_peers
        .chain(other_peers)
        .filter(|peer| peer.identity != chain.config.identity)
        .filter_map(|peer| peer.addresses.tpu_vote)
        .collect()
}

/// This node's vote account in a bank.
pub(super) fn our_state(bank: &Bank, config: &Config) -> Option<VoterState> {
    let ours = config.vote_account()?;
    bank.vote_accounts()
        .into_iter()
        .find(|account| account.pubkey == ours)
        .map(voter_state)
}

/// The voters in a frozen bank, each with its stake in the bank's epoch. Our account is among them as soon as stake is
/// delegated to it, before that stake counts.
pub(super) fn voter_states(bank: &Bank, config: &Config) -> Vec<VoterState> {
    let stakes = bank.current_epoch_stakes();
    let mut voters = Vec::new();
    for account in bank.vote_accounts() {
        let stake = stakes.of_vote_account(&account.pubkey);
        let is_ours_and_delegated = account.stake > 0 && Some(account.pubkey) == config.vote_account();
        if stake > 0 || is_ours_and_delegated {
            voters.push(VoterState {
                stake,
                ..voter_state(account)
            });
        }
    }
    voters
}

fn voter_state(account: VoteAccount) -> VoterState {
    let VoteAccount {
        pubkey,
        stake,
        lockouts,
        root,
        last_timestamp,
        ..
    } = account;
    VoterState {
        vote_account: pubkey,
        stake,
        lockouts,
        root,
        last_timestamp: last_timestamp.1,
    }
}
