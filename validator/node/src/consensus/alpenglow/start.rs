//! Restores Votor from the vote history, and decides when a node that has just started may vote.

pub(crate) use sundog_votor::{History, HistoryError};

use crate::{
    config::Config,
    consensus::chain_view::{ChainView, ConsensusInit},
};
use std::time::Duration;
use sundog_runtime::Bank;
use sundog_types::{Slot, alpenglow::BlockRef, schedule::LEADER_WINDOW_SLOTS};
use sundog_votor::{Effect, Votor, window_of};

/// A node waits this long for two thirds of the stake in gossip. Without peers its first window would only time out.
const PEERS_WAIT: Duration = Duration::from_secs(3);

pub(super) struct Startup {
    /// The effects of restoring Votor, which are queued when the node starts.
    pub(super) restored: Vec<Effect>,
    /// The slot of a hard fork whose block this node has yet to fetch. Nothing up to there is open to a vote.
    pub(super) pending_hard_fork: Option<Slot>,
    pub(super) is_voting: bool,
    /// Set until this run casts a vote, while votes on the chain may show that the history is missing or stale.
    is_history_unverified: bool,
    /// The last slot that an earlier run may have voted in, if its votes are missing from the history.
    pub(super) abstains_through: Option<Slot>,
    /// The last slot that the saved history covers.
    last_saved: Slot,
    /// Whether the node has all earlier votes of its account, or the operator has said that it may do without.
    pub(super) has_history: bool,
}

pub(super) fn restore(init: &ConsensusInit<'_>) -> Result<(Votor, Startup), HistoryError> {
    let Config {
        identity,
        first_slot,
        started,
        ..
    } = *init.config;
    let history = match init.saved {
        Some(bytes) if !init.are_votes_void => History::decode(bytes, &identity)?,
        _ => History::default(),
    };
    let last_saved = history.last_slot();

    let slot = init.root.slot();
    let id = if slot == first_slot { None } else { init.root.block_id() };
    let config = sundog_votor::Config {
        identity,
        scheme: init.config.signer.scheme(),
        first_slot,
    };
    let root = BlockRef {
        slot,
        id: id.unwrap_or_default(),
    };
    let (votor, restored) = Votor::new(config, started, root, history);

    let startup = Startup {
        restored,
        pending_hard_fork: init.restarts.forks.last().filter(|hard_fork| *hard_fork > slot),
        is_voting: false,
        is_history_unverified: init.config.voter.is_some() && !init.are_votes_void && !init.may_vote_without,
        abstains_through: None,
        last_saved,
        has_history: init.saved.is_some() || init.are_votes_void || init.may_vote_without,
    };
    Ok((votor, startup))
}

impl Startup {
    /// Whether the node votes from now on, if that has changed. Until its history is known to be complete, it votes
    /// only while it has replayed the latest final block, because that is where its earlier votes would show.
    pub(super) fn update(&mut self, votor: &Votor, chain: &ChainView<'_>) -> Option<bool> {
        if self.is_voting && !self.is_history_unverified {
            return None;
        }

        let has_peers = chain.cluster.saw_supermajority || chain.now.since(chain.config.started) >= PEERS_WAIT;
        let is_up = has_peers && chain.cluster.wait.is_none() && !chain.is_replaying_ledger;
        let must_verify_history = self.is_history_unverified && !chain.config.is_hot_spare(chain.forks.newest_bank());
        let is_ready = is_up && (!must_verify_history || chain.is_frozen(votor.finalized()));
        if is_ready == self.is_voting {
            return None;
        }
        self.is_voting = is_ready;
        Some(is_ready)
    }

    pub(super) fn may_vote_in(&self, slot: Slot) -> bool {
        self.is_voting && Some(slot) > self.abstains_through
    }

    pub(super) fn voted_in(&mut self, slot: Slot) {
        // From now on, a landed vote that the saved history lacks may be this run's.
        if slot > self.last_saved {
            self.is_history_unverified = false;
        }
    }

    /// The slot to abstain through, if the bank has a vote of ours that the history lacks. The earlier run can have
    /// voted one window beyond what the cluster has reached, and no further.
    pub(super) fn find_lost_votes(&mut self, bank: &Bank, votor: &Votor, config: &Config) -> Option<Slot> {
        if !self.is_history_unverified || !self.is_voting || config.is_hot_spare(bank) {
            return None;
        }
        let ours = bank
            .vote_accounts()
            .into_iter()
            .find(|account| Some(account.pubkey) == config.vote_account())?;
        let &(landed, _) = ours.lockouts.last()?;
        let landed = Slot::new(landed);
        if landed <= self.last_saved {
            return None;
        }

        let through = window_of(votor.current()).end.saturating_add(LEADER_WINDOW_SLOTS - 1);
        tracing::warn!(
            %landed, %through,
            "this node does not vote until the cluster has passed the slots that it may have voted in: its vote \
             history is missing or stale; if the cluster needs its stake, restart it with --vote-without-tower"
        );
        self.is_history_unverified = false;
        self.has_history = false;
        self.abstains_through = Some(through);
        Some(through)
    }
}
