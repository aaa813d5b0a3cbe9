//! Notes of a cluster from the JSON-RPC that every node has.

use super::fetch_numbering;
use crate::client::{CallError, Client, host_of};
use serde_json::{Value, json};
use std::{cmp::Reverse, collections::BTreeMap, time::Instant};
use sundog_platform::clock::unix_ms;
use sundog_telemetry::{
    About, Batch, BlockKey, LEADERS_AT_ONCE, Member, Meter, Note, Numbering, State, Totals, Vote, What, Who,
};
use sundog_types::{
    Pubkey,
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
    delinquent: BTreeMap<Who, bool>,
    due: Instant,
    pub(super) numbering: Numbering,
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

fn identity(value: &Value) -> Pubkey {
    value.as_str().and_then(|text| text.parse().ok()).unwrap_or_default()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

impl Stock {
    /// Asks the node that serves JSON-RPC at this URL.
    #[must_use]
    pub fn new(url: &str) -> Self {
        let title = host_of(url).to_owned();
        let about = About { title, began: unix_ms(), ..About::default() };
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
    pub fn notes(&mut self) -> Result<Batch, CallError> {
        let (began, mut notes) = (Instant::now(), Vec::new());
        if began >= self.due {
            notes = self.round()?;
            self.numbering = fetch_numbering(&self.client);
            self.due = Instant::now() + began.elapsed() * REST;
        }
        Ok(Batch { about: self.about.clone(), notes, ..Batch::default() })
    }

    fn round(&mut self) -> Result<Vec<Note>, CallError> {
        let epoch = self.client.call("getEpochInfo", &json!([{"commitment": "confirmed"}]))?;
        let (at, tip, finalized) = (unix_ms(), self.client.slot("processed")?, self.client.slot("finalized")?);
        // Nodes may refuse any of the further methods, always or when they are busy. What is known then stays.
        let ask = |method, params| self.client.call(method, &params).unwrap_or_default();
        let trouble = match self.client.call("getHealth", &json!([])) {
            Err(CallError::Refused { message, .. }) => {
                ["behind", "unhealthy"].into_iter().find(|word| message.contains(word))
            }
            _ => None,
        }
        .map(str::to_owned);
        if self.identity == Pubkey::default() {
            self.identity = identity(&ask("getIdentity", json!([]))["identity"]);
        }
        let state = State {
            clock: tip.saturating_add(1),
            tip,
            confirmed: number(&epoch["absoluteSlot"]),
            finalized,
            why: None,
            trouble,
        };
        let (me, from) = (self.identity, tip - tip % LEADERS_AT_ONCE);
        let leaders = ask("getSlotLeaders", json!([from, 3 * LEADERS_AT_ONCE]));
        let accounts = ask("getVoteAccounts", json!([{"commitment": "processed"}]));
        let leaders =
            What::Leaders { from, leaders: list(&leaders).map(|leader| Who::of(&identity(leader))).collect() };
        let totals = Totals { blocks: number(&epoch["blockHeight"]), transactions: number(&epoch["transactionCount"]) };
        let own = self.meter.note(at, &state, totals).map(What::Pace).into_iter().chain([leaders, What::State(state)]);
        let all = own.map(|what| (Who::of(&me), what)).chain(self.voters(me, &accounts));
        Ok(all.map(|(node, what)| Note { at, node, what }).collect())
    }

    fn voters(&mut self, me: Pubkey, accounts: &Value) -> Vec<(Who, What)> {
        let (mut stakes, mut notes) = ([(me, 0_u64)].into_iter().collect_map(), Vec::new());
        if accounts.is_null() && self.about.members.first().is_some_and(|first| first.id == Who::of(&me)) {
            return notes;
        }
        let before = std::mem::take(&mut self.delinquent);
        for (kind, words) in [("current", "votes again"), ("delinquent", "is delinquent: its votes are not landing")] {
            for account in list(&accounts[kind]) {
                let node = identity(&account["nodePubkey"]);
                let (voter, stake, is_delinquent) =
                    (Who::of(&node), stakes.entry(node).or_default(), kind != "current");
                *stake = stake.saturating_add(number(&account["activatedStake"]));
                // Of several vote accounts of a node, one that votes speaks for it.
                if self.delinquent.contains_key(&voter) {
                    continue;
                }
                self.delinquent.insert(voter, is_delinquent);
                let (block, root) = (BlockKey(number(&account["lastVote"]), 0), number(&account["rootSlot"]));
                notes.push((voter, What::Vote(Vote { voter, block, root, tower: Vec::new() })));
                if before.get(&voter) == Some(&!is_delinquent) {
                    notes.push((voter, What::Event(words.to_owned())));
                }
            }
        }
        self.about.members = stakes.iter().map(|(node, stake)| Member::new(node, *stake)).collect();
        self.about.members.compact_sort_by_key(|member| (member.id != Who::of(&me), Reverse(member.stake)));
        notes
    }
}
