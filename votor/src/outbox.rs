//! Holds each of our votes until it is both signed and saved.

use crate::{Effect, History, window_of};
use std::collections::{BTreeMap, VecDeque};
use sundog_types::{
    Now, Slot,
    alpenglow::{Message, Signature, Vote},
};

/// The save ID of a vote that was durable before it was queued again. Real IDs start at 1.
const ALREADY_SAVED: u64 = 0;

/// A vote of ours, and how far it is on its way out.
struct OwnVote {
    /// The ID of the save that makes it durable, or [`ALREADY_SAVED`].
    save: u64,
    signature: Option<Signature>,
    is_sent: bool,
}

/// Our votes on their way out. It is bounded, because it holds only votes from the history, and repeats only those and
/// the certificates.
#[derive(Default)]
pub(crate) struct Outbox {
    votes: BTreeMap<(Slot, Vote), OwnVote>,
    /// The end of the last window in which a vote was forgotten before it was sent.
    unsent_window_end: Slot,
    /// The ID of the last save that we requested.
    requested: u64,
    /// The ID of the last save that completed.
    saved: u64,
    /// Whether the history has a vote that no save includes yet.
    is_dirty: bool,
    /// The messages that remain in the current round of repeats.
    pub(crate) repeats: VecDeque<Message>,
    /// When the next message is repeated, unless the cluster makes progress first.
    pub(crate) repeat_at: Option<Now>,
}

impl Outbox {
    /// Notes that the history has a vote that no save includes yet.
    pub(crate) const fn mark_dirty(&mut self) {
        self.is_dirty = true;
    }

    /// Whether a vote in this slot may depend on one that was forgotten before it was sent.
    pub(crate) fn follows_unsent_vote(&self, slot: Slot) -> bool {
        slot < self.unsent_window_end
    }

    /// Holds a new vote until it is signed and the next save is complete.
    pub(crate) fn push(&mut self, vote: Vote) {
        self.insert_unsigned(vote, self.requested + 1);
    }

    /// Holds a vote from the history until it is signed again.
    pub(crate) fn push_again(&mut self, vote: Vote) {
        // After a pause, the vote may be from this run and still wait for its save.
        let save = match self.votes.get(&(vote.slot(), vote)) {
            Some(own) if own.save > self.saved => own.save,
            _ => ALREADY_SAVED,
        };
        self.insert_unsigned(vote, save);
    }

    fn insert_unsigned(&mut self, vote: Vote, save: u64) {
        let own = OwnVote {
            save,
            signature: None,
            is_sent: false,
        };
        self.votes.insert((vote.slot(), vote), own);
    }

    /// Returns whether the vote is still held.
    pub(crate) fn set_signature(&mut self, vote: Vote, signature: Signature) -> bool {
        let Some(own) = self.votes.get_mut(&(vote.slot(), vote)) else {
            return false;
        };
        own.signature = Some(signature);
        true
    }

    /// Returns the ID of a new save, if there are unsaved votes and no save is under way.
    pub(crate) const fn begin_save(&mut self) -> Option<u64> {
        if !self.is_dirty || self.requested != self.saved {
            return None;
        }
        self.is_dirty = false;
        self.requested += 1;
        Some(self.requested)
    }

    pub(crate) fn finish_save(&mut self, id: u64) {
        assert_eq!(id, self.requested, "one save is under way at a time");
        self.saved = id;
    }

    /// Sends the votes that are both durable and signed, and returns them.
    pub(crate) fn send_ready(&mut self, out: &mut Vec<Effect>) -> Vec<(Vote, Signature)> {
        let mut sent = Vec::new();
        for ((_, vote), own) in &mut self.votes {
            // Votes leave in order, so that no peer sees a vote before the one that it depends on.
            let Some(signature) = own.signature else { break };
            let is_durable = own.save <= self.saved;
            if own.is_sent || !is_durable {
                continue;
            }

            own.is_sent = true;
            out.push(Effect::Send(Message::Vote(*vote, signature).into()));
            // A vote that is only being sent again was reported the first time.
            if own.save != ALREADY_SAVED {
                out.push(Effect::Voted(*vote));
            }
            sent.push((*vote, signature));
        }
        sent
    }

    /// The votes that we have sent for slots after `slot`.
    pub(crate) fn sent_after(&self, slot: Slot) -> impl Iterator<Item = Message> {
        self.votes
            .iter()
            .filter(move |((voted, _), own)| own.is_sent && *voted > slot)
            .filter_map(|((_, vote), own)| Some(Message::Vote(*vote, own.signature?)))
    }

    /// Drops the votes up to `slot`. If one of them was never sent, the rest of its window is dropped too, because
    /// those votes depend on it. Their slots are final by now.
    pub(crate) fn forget_through(&mut self, slot: Slot) {
        let last_unsent = self
            .votes
            .iter()
            .rev()
            .find(|((voted, _), own)| *voted <= slot && !own.is_sent);
        let keep_from = match last_unsent {
            Some(((voted, _), _)) => window_of(*voted).end.max(slot.next()),
            None => slot.next(),
        };

        self.unsent_window_end = self.unsent_window_end.max(keep_from);
        self.votes.retain(|(voted, _), _| *voted >= keep_from);
    }

    /// Checks the state of saving, and the newest vote.
    pub(crate) fn check_invariants(&self, history: &History) {
        let is_saving = self.requested == self.saved + 1;
        assert!(
            is_saving || self.requested == self.saved,
            "votor: at most one save may be under way"
        );
        assert!(
            is_saving || !self.is_dirty,
            "votor: an unsaved vote must have a save under way"
        );

        let Some(((slot, vote), own)) = self.votes.last_key_value() else {
            return;
        };
        if own.is_sent {
            assert!(
                own.save <= self.saved,
                "votor: a vote must be durable before it is sent: {vote:?}"
            );
        } else {
            assert!(
                history.in_slot(*slot).any(|cast| cast == *vote),
                "votor: the history must have {vote:?}"
            );
        }
    }
}
