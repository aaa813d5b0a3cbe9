//! What a node reports to its log and its subscribers.

use crate::{consensus::tower::report::Divergence, job::replay::BlockStats, waiting::OnlineStake};
use std::sync::Arc;
use sundog_ledger::FrozenBlock;
use sundog_turbine::sync::Progress;
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    alpenglow::{BlockRef, Vote},
    health::Leaderless,
    vote::VoteOnWire,
};

/// Something that a person or a subscriber wants to know.
#[derive(Clone, Debug)]
pub enum Event {
    /// A slot began: its first shred was seen, or this node leads it, which makes it `mine`.
    SlotStarted { slot: Slot, leader: Pubkey, mine: bool },
    /// Execution of a block began, on the block of slot `parent`; `root` is the node's root then.
    BankCreated { slot: Slot, parent: Slot, root: Slot },
    /// A block is complete, executed and frozen.
    BlockComplete {
        slot: Slot,
        parent: Slot,
        /// How it arrived, and how long it took from its first shred to frozen.
        stats: BlockStats,
        transactions: u64,
        bank_hash: Hash,
        /// The node's root then.
        root: Slot,
        /// What subscribers are told of it.
        block: Arc<FrozenBlock>,
    },
    /// A slot has no block on the chosen fork.
    Skipped { slot: Slot, leader: Pubkey },
    /// An executed block with this bank hash was dumped, because the cluster chose another version of it or of one
    /// of its ancestors.
    Lost { slot: Slot, hash: Hash },
    /// A block can never become valid.
    Dead { slot: Slot, why: String },
    /// A vote for a slot left this node; `root` is the tower's.
    Voted {
        slot: Slot,
        root: Slot,
        vote: Arc<VoteOnWire>,
    },
    /// A staked validator cast a newer vote than was known of it, in the transaction with this signature.
    VoteSeen {
        vote: Arc<VoteOnWire>,
        signature: Signature,
    },
    /// The tower's root moved.
    Rooted { slot: Slot },
    /// Two thirds of the stake voted for this very block.
    Confirmed { slot: Slot },
    /// Two thirds of the stake rooted this slot.
    Finalized { slot: Slot },
    /// This node is far behind and fetches blocks in bulk.
    CatchingUp { progress: Progress },
    /// This node is near its peers' roots and has executed up to this slot; Turbine and repair do the rest.
    CaughtUp { slot: Slot },
    /// No peer still has the blocks that this node needs next: it has executed up to `applied`, and the lowest slot that
    /// any of them has is higher.
    Stranded { lowest: Slot, applied: Slot },
    /// This node skips its leader slot: too few nodes have its last block, and building on that alone would help
    /// nobody.
    Unpropagated { slot: Slot, last: Slot },
    /// This node executes a block differently from the others, and stops voting.
    Diverged(Box<Divergence>),
    /// A block with this bank hash, which two thirds of the stake had confirmed, was left behind by the root.
    Abandoned { slot: Slot, hash: Hash, root: Slot },
    /// The cluster is restarting, and too little of the stake is online yet.
    Waiting(Box<OnlineStake>),
    /// Enough of the stake is online: the cluster goes on.
    ClusterResumed(Box<OnlineStake>),
    /// Nobody can make another block.
    Leaderless(Leaderless),
    /// Gossip found a problem that keeps this node apart from others.
    Gossip(sundog_gossip::HealthWarning),
    /// The leader of a slot equivocated, as this contradiction shows.
    Duplicate { slot: Slot, why: String },
    /// Under Alpenglow, this node cast a vote, which makes it `mine`, or verified a peer's.
    Ballot { voter: Pubkey, vote: Vote, mine: bool },
    /// Under Alpenglow, certificates finalized a block on the fast or the slow path. It may not be replayed yet.
    Certified { block: BlockRef, fast: bool },
}

impl Event {
    /// Writes the log line that operators search for.
    pub fn log(&self) {
        match self {
            Self::SlotStarted { slot, leader, mine } => tracing::info!(%slot, %leader, mine, "slot started"),
            Self::BankCreated { slot, parent, .. } => tracing::debug!(%slot, %parent, "bank created"),
            Self::BlockComplete {
                slot,
                parent,
                stats,
                transactions,
                bank_hash,
                block,
                ..
            } => {
                crate::block_work::log_production(block, stats.shreds);
                let BlockStats {
                    shreds,
                    recovered,
                    repaired,
                    ms,
                } = stats;
                let txs = transactions;
                tracing::info!(%slot, %parent, shreds, recovered, repaired, txs, ms, %bank_hash, "block complete");
            }
            Self::Skipped { slot, leader } => tracing::info!(%slot, %leader, "skipped"),
            Self::Lost { slot, hash } => tracing::warn!(%slot, %hash, "duplicate block dumped"),
            Self::Dead { slot, why } => tracing::warn!(%slot, why, "dead"),
            Self::Voted { slot, root, .. } => tracing::info!(%slot, %root, "vote"),
            Self::VoteSeen { vote, .. } => {
                tracing::trace!(account = %vote.vote_account, slot = vote.last_slot(), "vote seen")
            }
            Self::Rooted { slot } => tracing::info!(%slot, "root"),
            Self::Confirmed { slot } => tracing::debug!(%slot, "confirmed"),
            Self::Finalized { slot } => tracing::debug!(%slot, "finalized"),
            Self::CatchingUp { progress } => tracing::info!(
                at = %progress.at,
                target = %progress.target,
                slots_to_go = progress.slots_left(),
                slots_per_second = progress.milli_slots_per_second / 1_000,
                seconds_left = progress.left.map(|left| left.as_secs()),
                "catching up"
            ),
            Self::CaughtUp { slot } => tracing::info!(%slot, "caught up"),
            Self::Stranded { lowest, applied } => tracing::error!(
                %applied,
                "no peer still has the next block, and the oldest available is slot {lowest}, so this node needs a \
                 recent state; if it does not fetch one by itself, stop it, move its ledger aside with `sundog ledger \
                 renew`, and restart it; or use --from to copy the ledger of a stopped node that has caught up"
            ),
            Self::Unpropagated { slot, last } => tracing::warn!(
                %slot,
                %last,
                "skipped our leader slot: our last block has not propagated; if this continues, check that this node's \
                 shreds reach its peers"
            ),
            Self::Diverged(found) => log_divergence(found),
            Self::Abandoned { slot, hash, root } => tracing::error!(
                %slot, %hash, %root,
                "an optimistically confirmed block was not rooted: over 4% of the stake violated the voting rules"
            ),
            Self::Waiting(online) => {
                tracing::info!(slot = %online.slot, percent = online.percent(), "waiting for supermajority: {online}")
            }
            Self::ClusterResumed(online) => {
                tracing::info!(slot = %online.slot, percent = online.percent(), "the cluster goes on: {online}")
            }
            Self::Leaderless(leaderless) => tracing::error!("{leaderless}"),
            Self::Gossip(warning) => tracing::warn!(kind = warning.kind().name(), "{warning}"),
            Self::Duplicate { slot, why } => tracing::warn!(%slot, why, "duplicate"),
            Self::Ballot { vote, mine: true, .. } => tracing::info!(slot = %vote.slot(), kind = %vote.name(), "vote"),
            Self::Ballot { voter, vote, .. } => tracing::trace!(%voter, ?vote, "vote seen"),
            Self::Certified { block, fast } => {
                let path = if *fast { "fast" } else { "slow" };
                tracing::info!(slot = %block.slot, %path, block_id = %block.id, "finalization certificate");
            }
        }
    }
}

fn log_divergence(found: &Divergence) {
    let voters: Vec<String> = found.voters.iter().map(ToString::to_string).collect();
    tracing::error!(
        slot = %found.slot, ours = %found.ours, theirs = %found.theirs, stake = found.stake, total = found.total,
        voters = voters.join(" "),
        "bank hash mismatch: this node has stopped voting until the cluster agrees with its result; \
         compare its version and genesis with the other nodes, and restart the faulty side; if this node \
         still diverges, move its ledger aside with `sundog ledger renew`, and start it with \
         --fetch-snapshot true"
    );
}
