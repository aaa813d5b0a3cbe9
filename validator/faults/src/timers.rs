//! When the commands that were given for a time are undone.

use crate::{Act, FaultCommand, Refusal, refuse};

/// The most commands that wait to be undone. One more is refused.
const TIMERS_MAX: usize = 1_024;

/// Verbs with the times at which they are undone, by any clock.
#[derive(Clone, Debug, Default)]
pub struct Timers(Vec<(u64, FaultCommand)>);

impl Timers {
    /// Notes a command that is done, with its end if it has one. Timers of commands that it overrides are dropped.
    ///
    /// # Errors
    /// If there is no room for its timer.
    pub fn set(&mut self, verb: &FaultCommand, end: Option<u64>) -> Result<(), Refusal> {
        if end.is_some() && self.0.len() >= TIMERS_MAX {
            refuse!("{TIMERS_MAX} timed faults are already active; `heal` them, or set this one without a duration");
        }
        self.0.retain(|(_, old)| match (verb, old) {
            (FaultCommand::Heal, old) => !old.heals(),
            (FaultCommand::Act(_, Act::Lose { .. }), _) => true,
            (FaultCommand::Act(node, _), FaultCommand::Act(other, _)) => node != other,
            (FaultCommand::Fault(new), FaultCommand::Fault(old)) => !new.replaces(old),
            (FaultCommand::Partition(_), FaultCommand::Partition(_)) => false,
            (new, old) => new != old,
        });
        self.0.extend(end.map(|end| (end, verb.clone())));
        Ok(())
    }

    /// Takes the commands whose time is over.
    pub fn due(&mut self, now: u64) -> Vec<FaultCommand> {
        self.0
            .extract_if(.., |(end, _)| *end <= now)
            .map(|(_, verb)| verb)
            .collect()
    }

    /// The commands that wait, with their ends.
    #[must_use]
    pub fn waiting(&self) -> &[(u64, FaultCommand)] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Fault;

    #[test]
    fn a_later_verb_drops_the_timer_of_the_one_that_it_overrides() {
        let mut timers = Timers::default();
        let (kill, skip) = (|node| FaultCommand::Act(node, Act::Kill), |node| Fault::Skip.of(node));
        let verbs = [
            (kill(0), Some(5)),
            (kill(1), Some(5)),
            (skip(0), Some(5)),
            (FaultCommand::Heal, None),
            (skip(1), Some(5)),
        ];
        for (verb, end) in verbs
            .into_iter()
            .chain([(FaultCommand::Act(1, Act::RESTART), None), (skip(1), Some(9))])
        {
            timers.set(&verb, end).unwrap();
        }
        assert_eq!(
            [4, 8, 9, 99].map(|now| timers.due(now)),
            [vec![], vec![kill(0)], vec![skip(1)], vec![]]
        );
    }

    #[test]
    fn when_they_are_full_a_timer_is_refused_and_heal_is_not() {
        let mut timers = Timers::default();
        assert_eq!(
            (0..2 * TIMERS_MAX)
                .flat_map(|node| timers.set(&Fault::Skip.of(node), Some(1)))
                .count(),
            TIMERS_MAX
        );
        assert_eq!(
            (timers.set(&FaultCommand::Heal, None), timers.waiting()),
            (Ok(()), &[][..])
        );
    }
}
