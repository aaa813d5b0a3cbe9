//! A vote that does not land is sent again: the same promise under a newer blockhash (protocol/votes.md#casting).

use super::{Consensus, MAX_LANDING_BLOCKS};
use crate::ports::Effect;
use sundog_types::{Effects, Now, Slot};

/// A vote counts as lost this many blocks after the one whose blockhash its transaction uses: at least four leaders
/// could have included it.
const EXPIRING_BLOCKS: u64 = 16;

impl Consensus {
    /// The tip whose blockhash the last vote is to be resent with, and the slot of that vote, if the vote is missing
    /// there and its transaction is about to expire.
    ///
    /// The vote is looked for in the heaviest block on its own fork. The heaviest block of all may be on a fork that
    /// everybody is locked out of, and then only votes that land on this fork end the deadlock. Unlike the reference, a
    /// node whose votes have never landed resends its last one too.
    ///
    /// After a restart the vote is resent even if nothing is built on its block. It may have reached nobody, and then
    /// nothing else tells the others of that fork.
    fn expiring(&self) -> Option<(Slot, Slot)> {
        let last = self.last_vote()?;
        let status = self.choice.get(&self.last_vote_key()?)?;
        let tip = if status.is_candidate() { status.best.0 } else { status.deepest.0 };
        self.tower.last_vote().filter(|_| self.diverged.is_none())?;
        let missing = self.landed_in(tip).is_none_or(|landed| landed < last);
        let blocks = |from: Slot| self.height(tip).saturating_sub(self.height(from));
        let fresh = self
            .sent_on
            .is_some_and(|sent| (sent == tip || self.forks.is_ancestor(sent, tip)) && blocks(sent) <= EXPIRING_BLOCKS);
        (missing && !fresh && blocks(last) <= MAX_LANDING_BLOCKS).then_some((tip, last))
    }

    /// Resends the last vote if it is due, or notes when it will be.
    pub(super) fn refresh(&mut self, now: Now, out: &mut Effects<Effect>) {
        let since = *self.refreshed.get_or_insert(now);
        self.refresh_at = None;
        let Some((tip, last)) = self.expiring().filter(|_| self.pending.is_none()) else { return };
        let due = since.after(self.config.refresh_after);
        if !now.reached(due) {
            self.refresh_at = Some(due);
            return;
        }
        let Some(vote) = self.tower.refresh() else { return };
        self.refreshed = Some(now);
        self.sent_on = Some(tip);
        self.metrics.refreshed += 1;
        out.push(Effect::Vote { vote, blockhash_of: tip, last_slot: last });
    }
}
