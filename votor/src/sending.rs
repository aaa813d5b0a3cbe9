//! Takes our votes through signing and saving to the network, and repeats them when the cluster stalls.

use crate::{Effect, TIMEOUT_MARGIN, Votor};
use std::time::Duration;
use sundog_types::{
    Now,
    alpenglow::{Claim, Message, Signature, Vote},
};

/// Repeats go out at 20 a second, which is what Agave's rate limit leaves for them.
const REPEAT_EVERY: Duration = Duration::from_millis(50);

impl Votor {
    /// Queues a vote that was just added to the history. Signing and saving run side by side.
    pub(crate) fn queue(&mut self, vote: Vote, out: &mut Vec<Effect>) {
        self.outbox.mark_dirty();

        // A late vote without a certificate behind it rests on our vote for the parent, which no peer has seen.
        if let Vote::Notarize(block) = vote
            && self.outbox.is_broken_at(block.slot)
            && !self.has(Claim::Notarize(block))
            && !self.is_final(block)
        {
            return;
        }

        self.outbox.push(vote);
        out.push(Effect::Sign(vote));
    }

    /// Queues the undecided votes of an earlier run, which may have died before it sent them.
    pub(crate) fn queue_history(&mut self, out: &mut Vec<Effect>) {
        for vote in self.history.votes().filter(|vote| vote.slot() > self.proven) {
            // A vote that can no longer be signed would hold up all later ones.
            if self.own_rank(vote.slot()).is_some() {
                self.outbox.push_again(vote);
                out.push(Effect::Sign(vote));
            }
        }
    }

    /// Saves the votes cast since the last save, unless that one is still under way.
    pub(crate) fn save(&mut self, out: &mut Vec<Effect>) {
        if let Some(id) = self.outbox.begin_save() {
            let bytes = self.history.encode(&self.config.identity, self.open_certificates());
            out.push(Effect::Save { id, bytes });
        }
    }

    pub(crate) fn signed(&mut self, now: Now, vote: Vote, signature: Signature, out: &mut Vec<Effect>) {
        if self.outbox.set_signature(vote, signature) {
            self.release(now, out);
        }
    }

    pub(crate) fn saved(&mut self, now: Now, id: u64, out: &mut Vec<Effect>) {
        self.outbox.finish_save(id);
        self.release(now, out);
    }

    /// Sends the votes that are ready, and counts them like those of any other validator.
    fn release(&mut self, now: Now, out: &mut Vec<Effect>) {
        for (vote, signature) in self.outbox.send_ready(out) {
            if let Some(rank) = self.own_rank(vote.slot()) {
                self.count(now, (rank, vote, signature), out);
            }
        }
    }

    /// What a peer needs to rejoin: the latest finalization, then the certificates and our votes after it.
    pub fn recent(&self) -> impl Iterator<Item = Message> {
        self.open_certificates().cloned().map(Message::Certificate).chain(self.outbox.sent_after(self.proven))
    }

    /// Notes progress, or the end of a round of repeats. Votes travel as datagrams, so only repeating makes up for loss.
    pub(crate) fn repeat_later(&mut self, now: Now) {
        self.outbox.repeats.clear();
        self.outbox.repeat_at = Some(now.after((TIMEOUT_MARGIN + self.slot_time(self.current)) * 2));
    }

    /// Sends the next message of a round of repeats, and starts a round if none is under way.
    pub(crate) fn repeat(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.outbox.repeats.is_empty() {
            self.outbox.repeats = self.recent().collect();
        }
        if let Some(message) = self.outbox.repeats.pop_front() {
            out.push(Effect::Send(message.into()));
        }

        if self.outbox.repeats.is_empty() {
            self.repeat_later(now);
        } else {
            self.outbox.repeat_at = Some(now.after(REPEAT_EVERY));
        }
    }
}
