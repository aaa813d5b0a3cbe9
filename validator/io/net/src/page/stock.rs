//! Notes of a cluster from the JSON-RPC that every node has.

use crate::client::{Client, Health, RequestError, VoteAccounts, host_of};
use std::{cmp::Reverse, collections::BTreeMap, time::Instant};
use sundog_platform::clock::unix_ms;
use sundog_queries::{NodeId, Numbering};
use sundog_rpc::Commitment;
use sundog_telemetry::{
    About, Batch, BlockKey, LEADERS_AT_ONCE, Member, Meter, Note, NoteKind, State, Totals, Vote, event::Event,
};
use sundog_types::{
    Pubkey, Slot,
    compact::{CompactCollect, CompactSort},
};

/// After each round the node is left alone for so many times as long as the round took. So a node that is far away or
/// has thousands of validators to list is asked seldom.
const REST: u32 = 4;

/// Asks a node of any client.
pub struct Stock {
    client: Client,
    about: About,
    identity: Pubkey,
    meter: Meter,
    /// Whether each validator was delinquent in the last round.
    delinquent: BTreeMap<NodeId, bool>,
    due: Instant,
    pub(super) numbering: Numbering,
}

impl Stock {
    /// Asks the node that serves JSON-RPC at this URL.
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
            due: Instant::now(),
            numbering: Numbering::default(),
        }
    }

    /// Notes of what the node says now.
    ///
    /// # Errors
    /// If it does not answer.
    pub fn notes(&mut self) -> Result<Batch, RequestError> {
        let (began, mut notes) = (Instant::now(), Vec::new());
        if began >= self.due {
            notes = self.round()?;
            self.numbering = self.client.numbering().unwrap_or_else(|_| self.numbering.clone());
            self.due = Instant::now() + began.elapsed() * REST;
        }
        Ok(Batch {
            about: self.about.clone(),
            notes,
            ..Batch::default()
        })
    }

    fn round(&mut self) -> Result<Vec<Note>, RequestError> {
        let epoch = self.client.epoch_info(Commitment::Confirmed)?;
        let at = unix_ms();
        let tip = self.client.ledger_slot(Commitment::Processed)?.get();
        let finalized = self.client.ledger_slot(Commitment::Finalized)?.get();

        // Nodes may refuse any of the further methods, always or when they are busy. What is known then stays.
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
            holds: Vec::new(),
            trouble,
        };
        let leaders = NoteKind::Leaders {
            from,
            leaders: leaders.iter().map(NodeId::of).collect(),
        };
        let totals = Totals {
            blocks: epoch.block_height,
            transactions: epoch.transaction_count.unwrap_or(0),
        };
        let own = self
            .meter
            .note(at, &state, totals)
            .map(NoteKind::Pace)
            .into_iter()
            .chain([leaders, NoteKind::State(state)]);
        let all = own.map(|what| (NodeId::of(&me), what)).chain(self.voters(me, accounts));
        Ok(all.map(|(node, what)| Note { at, node, what }).collect())
    }

    fn voters(&mut self, me: Pubkey, accounts: Option<VoteAccounts>) -> Vec<(NodeId, NoteKind)> {
        let (mut stakes, mut notes) = ([(me, 0_u64)].into_iter().collect_map(), Vec::new());
        if accounts.is_none()
            && self
                .about
                .members
                .first()
                .is_some_and(|first| first.id == NodeId::of(&me))
        {
            return notes;
        }
        let before = std::mem::take(&mut self.delinquent);
        let VoteAccounts { current, delinquent } = accounts.unwrap_or_default();
        for (accounts, is_delinquent) in [(current, false), (delinquent, true)] {
            let words = if is_delinquent {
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

                // Of several vote accounts of a node, one that votes speaks for it.
                if self.delinquent.contains_key(&voter) {
                    continue;
                }
                self.delinquent.insert(voter, is_delinquent);
                let (block, root) = (BlockKey(account.last_vote, 0), account.root_slot);
                notes.push((
                    voter,
                    NoteKind::Vote(Vote {
                        voter,
                        block,
                        root,
                        tower: Vec::new(),
                    }),
                ));
                if before.get(&voter) == Some(&!is_delinquent) {
                    notes.push((voter, NoteKind::Event(Event::plain(words))));
                }
            }
        }
        self.about.members = stakes.iter().map(|(node, stake)| Member::new(node, *stake)).collect();
        self.about
            .members
            .compact_sort_by_key(|member| (member.id != NodeId::of(&me), Reverse(member.stake)));
        notes
    }
}
