//! A node's own votes on their way out, and what it repeats when the cluster stalls.

use crate::{Effect, History, TIMEOUT_MARGIN, Votor, window_of};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};
use sundog_types::{
    Now, Slot,
    alpenglow::{Claim, Message, Signature, Vote},
};

/// Repeats go out at 20 a second, which is what Agave's rate limit leaves for them.
const REPEAT_EVERY: Duration = Duration::from_millis(50);

struct Own {
    /// The save that makes it durable, or 0 if an earlier run saved it.
    save: u64,
    signature: Option<Signature>,
    is_sent: bool,
}

/// It holds the votes of the history, and repeats no more than those and the certificates.
#[derive(Default)]
pub(crate) struct Outbox {
    votes: BTreeMap<(Slot, Vote), Own>,
    /// The end of the last window in which a vote was forgotten before it was sent.
    broken_until: Slot,
    requested: u64,
    saved: u64,
    is_dirty: bool,
    repeats: VecDeque<Message>,
    pub(crate) repeat_at: Option<Now>,
}

impl Outbox {
    /// If a vote goes before it was sent, so do those that rest on it in its window. Their slots are final by now.
    pub(crate) fn forget_through(&mut self, slot: Slot) {
        let unsent = self.votes.iter().rev().find(|((voted, _), own)| *voted <= slot && !own.is_sent);
        let keep_from = unsent.map_or(slot.next(), |((voted, _), _)| window_of(*voted).end.max(slot.next()));
        self.broken_until = self.broken_until.max(keep_from);
        self.votes.retain(|(voted, _), _| *voted >= keep_from);
    }

    /// Checks the state of saving, and the newest vote.
    pub(crate) fn check_invariants(&self, history: &History) {
        let is_saving = self.requested == self.saved + 1;
        assert!(is_saving || self.requested == self.saved, "votor: at most one save may be under way");
        assert!(is_saving || !self.is_dirty, "votor: an unsaved vote must have a save under way");
        let Some(((slot, vote), own)) = self.votes.last_key_value() else { return };
        if own.is_sent {
            assert!(own.save <= self.saved, "votor: a vote must be durable before it is sent: {vote:?}");
        } else {
            assert!(history.in_slot(*slot).any(|cast| cast == *vote), "votor: the history must have {vote:?}");
        }
    }
}

impl Votor {
    /// Queues a vote that was just added to the history. Signing and saving run side by side.
    pub(crate) fn queue(&mut self, vote: Vote, out: &mut Vec<Effect>) {
        self.outbox.is_dirty = true;
        // A late vote without a certificate behind it rests on our vote for the parent, which no peer has seen.
        if let Vote::Notarize(block) = vote
            && block.slot < self.outbox.broken_until
            && !self.has(Claim::Notarize(block))
            && !self.is_final(block)
        {
            return;
        }
        let own = Own { save: self.outbox.requested + 1, signature: None, is_sent: false };
        self.outbox.votes.insert((vote.slot(), vote), own);
        out.push(Effect::Sign(vote));
    }

    /// Queues the undecided votes of an earlier run, which may have died before it sent them.
    pub(crate) fn queue_history(&mut self, out: &mut Vec<Effect>) {
        for vote in self.history.votes().filter(|vote| vote.slot() > self.proven) {
            // A vote that can no longer be signed would hold up all later ones.
            if self.own_rank(vote.slot()).is_some() {
                // After a pause, the vote may be from this run and still wait for its save.
                let unsaved = self.outbox.votes.get(&(vote.slot(), vote)).filter(|own| own.save > self.outbox.saved);
                let save = unsaved.map_or(0, |own| own.save);
                self.outbox.votes.insert((vote.slot(), vote), Own { save, signature: None, is_sent: false });
                out.push(Effect::Sign(vote));
            }
        }
    }

    pub(crate) fn signed(&mut self, now: Now, vote: Vote, signature: Signature, out: &mut Vec<Effect>) {
        if let Some(own) = self.outbox.votes.get_mut(&(vote.slot(), vote)) {
            own.signature = Some(signature);
            self.release(now, out);
        }
    }

    pub(crate) fn saved(&mut self, now: Now, id: u64, out: &mut Vec<Effect>) {
        assert_eq!(id, self.outbox.requested, "one save is under way at a time");
        self.outbox.saved = id;
        self.release(now, out);
    }

    /// Sends and counts the votes that are both durable and signed.
    fn release(&mut self, now: Now, out: &mut Vec<Effect>) {
        let mut released = Vec::new();
        for ((_, vote), own) in &mut self.outbox.votes {
            // Votes leave in order, so that no peer sees a vote before the one that it rests on.
            if own.signature.is_none() {
                break;
            }
            if let Some(signature) = own.signature.filter(|_| !own.is_sent && own.save <= self.outbox.saved) {
                own.is_sent = true;
                out.push(Effect::Send(Message::Vote(*vote, signature).into()));
                out.extend((own.save > 0).then_some(Effect::Voted(*vote)));
                released.push((*vote, signature));
            }
        }
        for (vote, signature) in released {
            if let Some(rank) = self.own_rank(vote.slot()) {
                self.count(now, (rank, vote, signature), out);
            }
        }
    }

    /// Saves the votes cast since the last save, unless that one is still under way.
    pub(crate) fn save(&mut self, out: &mut Vec<Effect>) {
        if self.outbox.is_dirty && self.outbox.requested == self.outbox.saved {
            self.outbox.is_dirty = false;
            self.outbox.requested += 1;
            let bytes = self.history.encode(&self.config.identity, self.open_certificates());
            out.push(Effect::Save { id: self.outbox.requested, bytes });
        }
    }

    /// What a peer needs to rejoin: the latest finalization, then the certificates and own votes after it.
    pub fn recent(&self) -> impl Iterator<Item = Message> {
        let undecided = self.outbox.votes.iter().filter(|((slot, _), own)| own.is_sent && *slot > self.proven);
        let votes = undecided.filter_map(|((_, vote), own)| Some(Message::Vote(*vote, own.signature?)));
        self.open_certificates().cloned().map(Message::Certificate).chain(votes)
    }

    /// Notes progress, or the end of a round of repeats. Votes travel as datagrams, so only repeating makes up for loss.
    pub(crate) fn repeat_later(&mut self, now: Now) {
        self.outbox.repeats.clear();
        self.outbox.repeat_at = Some(now.after((TIMEOUT_MARGIN + self.slot_time(self.current)) * 2));
    }

    pub(crate) fn repeat(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.outbox.repeats.is_empty() {
            self.outbox.repeats = self.recent().collect();
        }
        out.extend(self.outbox.repeats.pop_front().map(|message| Effect::Send(message.into())));
        if self.outbox.repeats.is_empty() {
            self.repeat_later(now);
        } else {
            self.outbox.repeat_at = Some(now.after(REPEAT_EVERY));
        }
    }
}
