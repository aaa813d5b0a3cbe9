//! What is noted.

use crate::{
    queries::NodeId,
    telemetry::{
        Duty, Hold,
        event::{Code, Event},
        worded,
    },
};
use serde::{Deserialize, Serialize, Serializer};
use std::fmt;
use sundog_faults::status::Network;
use sundog_types::usage::Usage;
use sundog_types::{Hash, Pubkey, Slot, consensus_report::Round, vote::VoteOnWire};

/// Leaders are noted for so many slots at once, from a multiple of this.
pub const LEADERS_AT_ONCE: u64 = 16;

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub id: NodeId,
    pub name: String,
    /// In base58.
    pub identity: String,
    /// In any unit: only shares are shown.
    pub stake: u64,
}

impl Member {
    /// A node that is called by the beginning of its identity.
    #[must_use]
    pub fn new(identity: &Pubkey, stake: u64) -> Self {
        let text = identity.to_string();
        Self {
            id: NodeId::of(identity),
            name: text[..7].to_owned(),
            identity: text,
            stake,
        }
    }

    /// The same node, called by its number.
    #[must_use]
    pub fn numbered(self, number: usize) -> Self {
        Self {
            name: format!("node-{number}"),
            ..self
        }
    }
}

/// A slot, and enough of a bank hash to tell versions of its block apart; 0 if the hash is not known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlockKey(pub u64, pub u32);

impl From<(Slot, Hash)> for BlockKey {
    fn from((slot, hash): (Slot, Hash)) -> Self {
        let [a, b, c, d, ..] = hash.to_bytes();
        Self(slot.get(), u32::from_be_bytes([a, b, c, d]))
    }
}

/// Something that happened at a node.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(from = "SentNote<NoteKind>")]
pub struct Note {
    /// Milliseconds since the Unix epoch.
    pub at: u64,
    pub node: NodeId,
    pub what: NoteKind,
}

/// A note in JSON. An event's code is beside its text, because in a mixed localnet the supervisor may be of a build that
/// reads an event only as a string.
#[derive(Serialize, Deserialize)]
struct SentNote<K> {
    at: u64,
    node: NodeId,
    what: K,
    /// A name, because a node of a later build may know codes that this one does not.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
}

impl Serialize for Note {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let code = match &self.what {
            NoteKind::Event(event) => event.code.map(|code| code.to_string()),
            _ => None,
        };
        SentNote {
            at: self.at,
            node: self.node,
            what: &self.what,
            code,
        }
        .serialize(serializer)
    }
}

impl From<SentNote<NoteKind>> for Note {
    fn from(
        SentNote {
            at,
            node,
            mut what,
            code,
        }: SentNote<NoteKind>,
    ) -> Self {
        if let NoteKind::Event(event) = &mut what {
            match code {
                Some(name) => event.code = Code::from_name(&name),
                None => *event = worded::event(&event.text),
            }
        }
        Self { at, node, what }
    }
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NoteKind {
    /// Who leads the slots from this one on.
    Leaders { from: u64, leaders: Vec<NodeId> },
    /// The node executed a block with so many transactions that are not votes. `last` is the signature of the last.
    Block {
        key: BlockKey,
        parent: BlockKey,
        transactions: u64,
        last: Option<String>,
    },
    /// The node cast a vote, or that of another arrived.
    Vote(Vote),
    /// The node moved on.
    State(State),
    /// How fast the chain grows, as the node sees it.
    Pace(Pace),
    /// What its process takes.
    Usage(Usage),
    /// The peers in its gossip table, and those that it pushes to.
    Gossip { knows: Vec<NodeId>, pushes: Vec<NodeId> },
    /// The faults changed.
    Network(Box<Network>),
    /// An event in words.
    Event(Event),
    /// A rule was broken.
    Broken(String),
    /// Under Alpenglow, the votes on a slot have changed.
    Round(Round),
}

impl Code {
    /// An event of this kind.
    #[must_use]
    pub fn event(self, text: impl fmt::Display) -> NoteKind {
        NoteKind::Event(Event {
            code: Some(self),
            text: text.to_string(),
        })
    }
}

/// A vote with its tower.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    pub voter: NodeId,
    pub block: BlockKey,
    pub root: u64,
    /// Runs of votes, oldest first: a slot, its confirmations, and the length of the run. Each further vote of a run is
    /// for the next slot and has one confirmation less, so a tower without gaps is one run.
    pub tower: Vec<[u64; 3]>,
}

impl Vote {
    /// The note of a vote.
    #[must_use]
    pub fn new(voter: NodeId, vote: &VoteOnWire) -> Self {
        let follows =
            |a: &(u64, u32), b: &(u64, u32)| b.0.checked_sub(a.0) == Some(1) && a.1.checked_sub(b.1) == Some(1);
        let tower = vote
            .slots
            .chunk_by(follows)
            .map(|run| [run[0].0, run[0].1.into(), run.len() as u64])
            .collect();
        let block = (Slot::new(vote.last_slot().unwrap_or_default()), vote.hash).into();
        Self {
            voter,
            block,
            root: vote.root.unwrap_or_default(),
            tower,
        }
    }
}

/// How fast a chain grows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pace {
    /// Confirmed transactions a second, votes included.
    pub tps: u64,
    /// The hundredths that `tps` leaves out. A supervisor of `bbde850d` reads only whole numbers.
    #[serde(default)]
    pub tps_hundredths: u64,
    /// The mean time from the start of a slot until it or a later one was confirmed. `None` if none was.
    pub latency_ms: Option<u64>,
    /// The share of slots without a confirmed block.
    pub skipped_percent: u64,
    /// Whether nothing was confirmed in the last seconds. `skipped_percent` then says nothing about them.
    #[serde(default)]
    pub is_stalled: bool,
}

/// The slots that a node has reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The slot that its clock is in.
    pub clock: u64,
    /// The block that it would build on.
    pub tip: u64,
    pub confirmed: u64,
    pub finalized: u64,
    /// Why it does not vote or lead.
    #[serde(
        default,
        alias = "why",
        deserialize_with = "worded::holds",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub holds: Vec<Hold>,
    /// What is wrong with it, in a word or two.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// The slot that apps see while a cheatcode has paused the clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused_at: Option<u64>,
}

impl State {
    /// Whether a hold keeps the node from voting, as opposed to leading.
    #[must_use]
    pub fn is_abstaining(&self) -> bool {
        self.holds.iter().any(|hold| hold.duty == Some(Duty::Vote))
    }

    /// The holds in words, with a line for each.
    #[must_use]
    pub fn why(&self) -> Option<String> {
        self.holds
            .iter()
            .map(Hold::to_string)
            .reduce(|lines, line| format!("{lines}\n{line}"))
    }

    /// The codes of the node's holds and of its health.
    pub fn codes(&self) -> impl Iterator<Item = Code> {
        self.holds
            .iter()
            .map(|hold| Code::Hold(hold.cause))
            .chain(self.trouble.as_deref().and_then(Code::from_name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::Cause;
    use proptest::prelude::*;
    use serde_json::json;

    fn runs(slots: Vec<(u64, u32)>) -> Vec<[u64; 3]> {
        let (vote_account, root, hash, block_id, timestamp) = Default::default();
        Vote::new(
            NodeId(1),
            &VoteOnWire {
                vote_account,
                slots,
                root,
                hash,
                block_id,
                timestamp,
                switch: false,
            },
        )
        .tower
    }

    #[test]
    fn a_tower_without_gaps_is_one_run() {
        assert_eq!(runs((100..).zip((1..=31).rev()).collect()), [[100, 31, 31]]);
    }

    #[test]
    fn a_code_is_sent_beside_its_text_and_an_unknown_one_spoils_no_note() {
        let mut sent = json!({"at": 1, "node": 2, "what": {"event": "a [dead_slot]"}, "code": "fork_switch"});
        let note = Note {
            at: 1,
            node: NodeId(2),
            what: Code::ForkSwitch.event("a [dead_slot]"),
        };
        assert_eq!(json!(note), sent);
        assert_eq!(Note::deserialize(&sent).unwrap(), note);

        sent["code"] = "of_a_later_build".into();
        assert_eq!(
            Note::deserialize(&sent).unwrap().what,
            NoteKind::Event(Event::plain("a [dead_slot]"))
        );
    }

    #[test]
    fn holds_are_sent_with_their_cause_and_duty_and_an_unknown_cause_spoils_no_state() {
        for duty in [Duty::Vote, Duty::Lead, Duty::GetLeaderSlots] {
            let state = State {
                holds: vec![Hold::of_duty(duty, Cause::Starting, ": it waits")],
                ..State::default()
            };
            let mut sent = json!(state);
            assert_eq!(State::deserialize(&sent).unwrap(), state);
            assert_eq!(state.is_abstaining(), duty == Duty::Vote);

            sent["holds"][0]["cause"] = "of_a_later_build".into();
            assert_eq!(State::deserialize(&sent).unwrap().holds[0].cause, Cause::NoProgress);
        }
    }

    proptest! {
        #[test]
        fn the_runs_give_back_any_tower(slots in prop::collection::vec((u64::MAX - 3..=u64::MAX, 0..4_u32), 0..32)) {
            let votes = |[slot, count, length]: [u64; 3]| (0..length).map(move |at| (slot + at, (count - at) as u32));
            prop_assert_eq!(runs(slots.clone()).into_iter().flat_map(votes).collect::<Vec<_>>(), slots);
        }
    }
}
