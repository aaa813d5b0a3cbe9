//! A rule under `always`, followed through a run.

use crate::{
    Broken, Level, Rule,
    facts::{Facts, Since},
    rule::{Fact, Fate, When},
};
use std::time::Duration;

/// Deadlines for finalization count from this slot, because the first root takes 32 votes.
const FIRST_ROOT_SLOT: u64 = 40;

/// A rule under `always`.
pub(crate) struct Always<'a> {
    pub rule: &'a Rule,
    /// Whether any check has found it true.
    pub has_held: bool,
    /// The start of the run or, with `within`, when the rule last held.
    since: Since,
    /// The slots that `within` allows.
    window: Option<u64>,
}

impl<'a> Always<'a> {
    /// Starts following a rule. `slot` is the slot duration.
    pub(crate) fn new(rule: &'a Rule, since: Since, slot: Duration) -> Self {
        let window = if let When::Within(span) = rule.when {
            Some(span.slots(slot))
        } else {
            None
        };
        Self {
            rule,
            has_held: false,
            since,
            window,
        }
    }

    /// Measures progress from here on, because the chain was rolled back.
    pub(crate) fn start_over(&mut self, since: Since) {
        self.since = since;
    }

    /// Whether the rule has not held yet, and still has time to.
    pub(crate) fn is_pending(&self, slot: u64) -> bool {
        !self.has_held && slot <= self.deadline()
    }

    fn deadline(&self) -> u64 {
        let needs_root = matches!(
            self.rule.fact,
            Fact::Advances(Level::Finalized)
                | Fact::NewBlock(Level::Finalized)
                | Fact::Transfer(_, Fate::Reached(Level::Finalized))
        );
        let start = if needs_root {
            self.since.slot.max(FIRST_ROOT_SLOT)
        } else {
            self.since.slot
        };
        start + self.window.unwrap_or_default()
    }

    /// Checks the rule in this slot.
    pub(crate) fn check(&mut self, facts: &mut Facts<'_>, slot: u64) -> Result<(), Broken> {
        if facts.missing_evidence(self.rule).is_some() {
            return Ok(());
        }
        let (holds, found) = facts.holds(self.rule, &self.since)?;
        if !holds && (self.window.is_none() || slot > self.deadline()) {
            return Err(Broken::new(self.rule, found));
        }
        if holds && self.window.is_some() {
            self.since = Since {
                slot,
                nodes: facts.picture.nodes.clone(),
                event: facts.picture.events,
            };
        }
        self.has_held |= holds;
        Ok(())
    }
}
