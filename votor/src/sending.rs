//! Sends our votes, and repeats them when the cluster stalls.
//!
//! A new vote is signed and saved to disk at the same time, and waits in the outbox until both are done. A node that
//! crashes therefore never forgets a vote that a peer has seen.

use crate::{Effect, TIMEOUT_MARGIN, Votor};
use std::time::Duration;
use sundog_types::{
    Now,
    alpenglow::{Claim, Message, Signature, Vote},
};

/// Repeats go out at 20 a second, which is what Agave's rate limit leaves for them.
const REPEAT_EVERY: Duration = Duration::from_millis(50);

impl Votor {
    /// Asks for a vote that was just added to the history to be signed and saved.
    pub(crate) fn queue(&mut self, vote: Vote, out: &mut Vec<Effect>) {
        self.outbox.mark_dirty();

        // Within a leader window, we notarize a block either because we notarized its parent, or because it is already
        // certified. If our vote for the parent was dropped unsent, peers cannot see the first reason. Without the
        // second, the vote would look like a violation, so we do not send it.
        if let Vote::Notarize(block) = vote
            && self.outbox.follows_unsent_vote(block.slot)
            && !self.has_certificate(Claim::Notarize(block))
            && !self.is_final(block)
        {
            return;
        }

        self.outbox.push(vote);
        out.push(Effect::Sign(vote));
    }

    /// Queues the undecided votes of an earlier run, which may have died before it sent them.
    pub(crate) fn queue_history(&mut self, out: &mut Vec<Effect>) {
        for vote in self.history.votes().filter(|vote| vote.slot() > self.last_proven_final) {
            // A vote that can no longer be signed would hold up all later ones.
            if self.own_rank(vote.slot()).is_some() {
                self.outbox.push_again(vote);
                out.push(Effect::Sign(vote));
            }
        }
    }

    /// Asks for the new votes to be saved. It does nothing while another save is in progress.
    pub(crate) fn save(&mut self, out: &mut Vec<Effect>) {
        if let Some(id) = self.outbox.begin_save() {
            let bytes = self.history.encode(&self.config.identity, self.recent_certificates());
            out.push(Effect::Save { id, bytes });
        }
    }

    pub(crate) fn on_signed(&mut self, now: Now, vote: Vote, signature: Signature, out: &mut Vec<Effect>) {
        if self.outbox.set_signature(vote, signature) {
            self.send_ready_votes(now, out);
        }
    }

    pub(crate) fn on_saved(&mut self, now: Now, id: u64, out: &mut Vec<Effect>) {
        self.outbox.finish_save(id);
        self.send_ready_votes(now, out);
    }

    /// Sends the votes that are ready, and counts them like those of any other validator.
    fn send_ready_votes(&mut self, now: Now, out: &mut Vec<Effect>) {
        for (vote, signature) in self.outbox.send_ready(out) {
            if let Some(rank) = self.own_rank(vote.slot()) {
                self.add_vote(now, rank, vote, signature, out);
            }
        }
    }

    /// What a peer needs to rejoin: the latest finalization, then the certificates and our votes after it.
    pub fn recent(&self) -> impl Iterator<Item = Message> {
        self.recent_certificates()
            .cloned()
            .map(Message::Certificate)
            .chain(self.outbox.sent_after(self.last_proven_final))
    }

    /// Cancels the pending repeats, and restarts the timer that detects a stall.
    pub(crate) fn postpone_repeats(&mut self, now: Now) {
        self.outbox.repeats.clear();
        let timeout = TIMEOUT_MARGIN + self.slot_time(self.current);
        self.outbox.repeat_at = Some(now.after(timeout * 2));
    }

    /// Sends the next of the [recent](Self::recent) messages again. Votes travel as datagrams, so nothing else makes up
    /// for a lost one.
    pub(crate) fn repeat(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.outbox.repeats.is_empty() {
            self.outbox.repeats = self.recent().collect();
        }
        if let Some(message) = self.outbox.repeats.pop_front() {
            out.push(Effect::Send(message.into()));
        }

        if self.outbox.repeats.is_empty() {
            self.postpone_repeats(now);
        } else {
            self.outbox.repeat_at = Some(now.after(REPEAT_EVERY));
        }
    }
}
