//! Restores Votor from the vote history, and decides when a node that has just started may vote.

use super::{Request, State, leader::Leader, messages::Mail, versions::Versions};
use crate::{Boot, BootError, Node, consensus::Origin};
use std::{sync::Arc, time::Duration};
use sundog_runtime::Bank;
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Keypair},
    schedule::LEADER_WINDOW_SLOTS,
};
use sundog_votor::{Config, History, Input, Votor, window_of};

/// A node waits this long for two thirds of the stake in gossip. Without peers its first window would only time out.
const PEERS_WAIT: Duration = Duration::from_secs(3);

/// How far a node is with its start.
#[derive(Default)]
pub(super) struct Start {
    /// What Votor knew from its history.
    pub(super) restored: Vec<Request>,
    pub(super) is_voting: bool,
    /// Set until this run casts a vote, while votes on the chain may show that the history is missing or stale.
    pub(super) is_unproven: bool,
    pub(super) abstains_through: Option<Slot>,
    /// The slot of a hard fork whose block this node has yet to fetch. Nothing up to there is open to a vote.
    pub(super) pending_restart: Option<Slot>,
    /// The last slot that the saved history covers.
    pub(super) last_saved: Slot,
}

impl State {
    /// The state on a chain with another protocol. It gets no inputs.
    pub(crate) fn idle(origin: &Origin<'_>) -> Self {
        Self::new(origin, BlockRef { slot: origin.root.slot(), ..BlockRef::default() }, Slot::ZERO, History::default())
    }

    fn new(origin: &Origin<'_>, root: BlockRef, first_slot: Slot, history: History) -> Self {
        let scheme = origin.signer.scheme();
        let config = Config { identity: origin.signer.identity(), scheme, first_slot };
        let last_saved = history.last_slot();
        let (votor, restored) = Votor::new(config, origin.now, root, history);
        Self {
            current: (votor.current(), origin.now),
            votor,
            scheme,
            keys: Vec::new(),
            start: Start { restored, last_saved, ..Start::default() },
            mail: Mail::default(),
            leader: Leader::default(),
            versions: Versions::new(),
            tip: root.slot,
            finalized_at: origin.now,
        }
    }

    /// The slot of the last saved vote.
    pub(crate) fn last_vote(&self) -> Option<Slot> {
        self.votor.history().votes().next_back().map(|vote| vote.slot())
    }
}

impl Boot {
    /// Alpenglow's state at a root.
    pub(crate) fn alpenglow_state(&self, origin: &Origin<'_>) -> Result<State, BootError> {
        let identity = origin.signer.identity();
        let is_void = self.votes_are_void(origin);
        let saved = self.tower.as_deref().filter(|_| !is_void);
        let history = saved.map(|bytes| History::decode(bytes, &identity)).transpose()?;
        if history.is_none() && !is_void && self.voter.is_some() && self.tower_policy.require {
            return Err(BootError::NoTower(identity));
        }
        let slot = origin.root.slot();
        if let Some(outline) = origin.ledger.outline(slot)? {
            origin.root.set_block_id(outline.id());
        }
        let first_slot = Slot::new(self.genesis.first_slot);
        let id = origin.root.block_id().filter(|_| slot != first_slot).unwrap_or_default();
        let mut state = State::new(origin, BlockRef { slot, id }, first_slot, history.unwrap_or_default());
        state.start.pending_restart = origin.restarts.forks.last().filter(|restart| *restart > slot);
        let voters = self.voter.iter().flat_map(|voter| &voter.keys);
        state.keys = voters.map(|key| Arc::new(Keypair::derive(&**key))).collect();
        state.start.is_unproven = self.voter.is_some() && !is_void && !self.tower_policy.vote_without;
        Ok(state)
    }
}

impl Node {
    /// Starts Votor's timers and votes once the node is ready. Until its history is known to be complete, it votes only
    /// while it has replayed the latest final block, because that is where its earlier votes would show.
    pub(super) fn start_voting(&mut self) {
        let Start { is_voting, is_unproven, .. } = self.alpenglow.start;
        if is_voting && !is_unproven {
            return;
        }
        let has_peers = self.cluster.saw_supermajority || self.now.since(self.startup.started) >= PEERS_WAIT;
        let is_up = has_peers && self.startup.wait.is_none() && self.startup.reexecuting.is_none();
        let is_ready = is_up && (!is_unproven || self.holds_block(self.alpenglow.votor.finalized()));
        if is_ready == is_voting {
            return;
        }
        self.alpenglow.start.is_voting = is_ready;
        if is_ready {
            let newest = Arc::clone(&self.slots.get(self.slots.highest()).expect("the root is frozen").bank);
            self.look_for_lost_votes(&newest);
            self.alpenglow.current.1 = self.now;
        }
        self.votor(if is_ready { Input::Start } else { Input::Pause });
        self.settle();
    }

    /// Abstains for a while if the chain has a vote of this node that its history lacks. The earlier run can have voted
    /// one window beyond what the cluster has reached, and no further.
    pub(super) fn look_for_lost_votes(&mut self, bank: &Bank) {
        let is_current = self.alpenglow.start.is_unproven && self.alpenglow.start.is_voting;
        let Some(account) = self.account().filter(|_| is_current) else { return };
        let own = bank.vote_accounts().into_iter().find(|known| known.pubkey == account);
        let landed = own.and_then(|own| own.lockouts.last().map(|(slot, _)| Slot::new(*slot)));
        if let Some(landed) = landed.filter(|landed| *landed > self.alpenglow.start.last_saved) {
            let through = window_of(self.alpenglow.votor.current()).end.saturating_add(LEADER_WINDOW_SLOTS - 1);
            tracing::warn!(
                %landed, %through,
                "this node does not vote until the cluster has passed the slots that it may have voted in: its vote \
                 history is missing or stale; if the cluster needs its stake, restart it with --vote-without-tower"
            );
            self.alpenglow.start.is_unproven = false;
            self.alpenglow.start.abstains_through = Some(through);
            self.votor(Input::AbstainThrough(through));
        }
    }
}
