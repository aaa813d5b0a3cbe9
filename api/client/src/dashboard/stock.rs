//! Builds the dashboard's notes by polling standard JSON-RPC, so that it works with any validator client.

use crate::{Client, Health, RequestError, VoteAccounts, host_of};
use std::{cmp::Reverse, collections::BTreeMap, time::Instant};
use sundog_os::clock::unix_ms;
use sundog_reports::{
    queries::{NodeId, Numbering},
    telemetry::{
        About, Batch, BlockKey, LEADERS_AT_ONCE, Member, Meter, Note, NoteKind, State, Totals, Vote, event::Event,
    },
};
use sundog_rpc::Commitment;
use sundog_types::{
    Pubkey, Slot,
    compact::{CompactCollect, CompactSort},
};

/// The pause after a poll, as a multiple of the time that the poll took. A node that is distant, or has thousands of
/// validators to list, is thus polled less often.
const PAUSE_FACTOR: u32 = 4;

/// Polls a node that may run any validator client.
pub struct Stock {
    client: Client,
    about: About,
    identity: Pubkey,
    meter: Meter,
    /// Whether each validator was delinquent in the last poll.
    delinquent: BTreeMap<NodeId, bool>,
    next_poll: Instant,
    pub(super) numbering: Numbering,
}

impl Stock {
    /// A poller of the node that serves JSON-RPC at this URL.
    #[must_use]
    pub fn new(url: &str) -> Self {
        let title = host_of(url).to_owned();
        let about = About {
            title,
            began: unix_ms(),
            ..About::default()
        };
        Self {
            client: Client::new(url),
            about,
            identity: Pubkey::default(),
            meter: Meter::default(),
            delinquent: BTreeMap::new(),
            next_poll: Instant::now(),
            numbering: Numbering::default(),
        }
    }

    /// Notes of the node's current state. The batch is empty if the next poll is not due yet.
    ///
    /// # Errors
    /// If the node does not respond.
    pub fn notes(&mut self) -> Result<Batch, RequestError> {
        let began = Instant::now();
        let mut notes = Vec::new();
        if began >= self.next_poll {
            notes = self.poll()?;
            if let Ok(numbering) = self.client.numbering() {
                self.numbering = numbering;
            }
            self.next_poll = Instant::now() + began.elapsed() * PAUSE_FACTOR;
        }
        Ok(Batch {
            about: self.about.clone(),
            notes,
            ..Batch::default()
        })
    }

    fn poll(&mut self) -> Result<Vec<Note>, RequestError> {
        let epoch = self.client.epoch_info(Commitment::Confirmed)?;
        let at = unix_ms();
        let tip = self.client.ledger_slot(Commitment::Processed)?.get();
        let finalized = self.client.ledger_slot(Commitment::Finalized)?.get();

        // A node may refuse any of the following methods, always or when it is busy. That does not fail the poll.
        let trouble = match self.client.health() {
            Ok(Health::Behind(_)) => Some("behind".to_owned()),
            Ok(Health::Unhealthy(_)) => Some("unhealthy".to_owned()),
            Ok(Health::Ok) | Err(_) => None,
        };
        if self.identity == Pubkey::default() {
            self.identity = self.client.identity().unwrap_or_default();
        }
        let from = tip - tip % LEADERS_AT_ONCE;
        let leaders = self
            .client
            .slot_leaders(Slot::new(from), 3 * LEADERS_AT_ONCE)
            .unwrap_or_default();
        let accounts = self.client.vote_accounts(Commitment::Processed, false).ok();

        let me = self.identity;
        let state = State {
            clock: tip.saturating_add(1),
            tip,
            confirmed: epoch.absolute_slot,
            finalized,
            trouble,
            ..State::default()
        };
        let leaders = NoteKind::Leaders {
            from,
            leaders: leaders.iter().map(NodeId::of).collect(),
        };
        let totals = Totals {
            blocks: epoch.block_height,
            transactions: epoch.transaction_count.unwrap_or(0),
            slot_ms: 0,
        };
        let pace = self.meter.note(at, &state, totals).map(NoteKind::Pace);

        let node_notes = pace
            .into_iter()
            .chain([leaders, NoteKind::State(state)])
            .map(|what| (NodeId::of(&me), what));
        let vote_notes = self.update_validators(me, accounts);
        let notes = node_notes.chain(vote_notes).map(|(node, what)| Note { at, node, what });
        Ok(notes.collect())
    }

    /// Rebuilds the member list from the vote accounts. Returns each validator's vote, and its changes of delinquency.
    fn update_validators(&mut self, me: Pubkey, accounts: Option<VoteAccounts>) -> Vec<(NodeId, NoteKind)> {
        // If `getVoteAccounts` failed, keep the last list, provided that it starts with the polled node.
        let first_member = self.about.members.first();
        if accounts.is_none() && first_member.is_some_and(|first| first.id == NodeId::of(&me)) {
            return Vec::new();
        }

        // The polled node is a member even if it has no vote account.
        let mut stakes = [(me, 0_u64)].into_iter().collect_map();
        let mut notes = Vec::new();
        let was_delinquent = std::mem::take(&mut self.delinquent);
        let VoteAccounts { current, delinquent } = accounts.unwrap_or_default();
        for (accounts, is_delinquent) in [(current, false), (delinquent, true)] {
            let event_text = if is_delinquent {
                "is delinquent: its votes are not landing"
            } else {
                "votes again"
            };
            for account in accounts {
                let Ok(node) = account.node_pubkey.parse() else {
                    continue;
                };
                let voter = NodeId::of(&node);
                let stake = stakes.entry(node).or_default();
                *stake = stake.saturating_add(account.activated_stake);

                // A node may have several vote accounts. The first one counts, and current accounts come first.
                if self.delinquent.contains_key(&voter) {
                    continue;
                }
                self.delinquent.insert(voter, is_delinquent);

                let vote = Vote {
                    voter,
                    block: BlockKey(account.last_vote, 0),
                    root: account.root_slot,
                    tower: Vec::new(),
                };
                notes.push((voter, NoteKind::Vote(vote)));
                if was_delinquent.get(&voter) == Some(&!is_delinquent) {
                    notes.push((voter, NoteKind::Event(Event::plain(event_text))));
                }
            }
        }

        // The polled node comes first, and the others follow by descending stake.
        self.about.members = stakes.iter().map(|(node, stake)| Member::new(node, *stake)).collect();
        self.about
            .members
            .compact_sort_by_key(|member| (member.id != NodeId::of(&me), Reverse(member.stake)));
        notes
    }
}
