//! Checks a plan that comes from a file, so that a mistake in it is not reported as a bug in the nodes.

use super::{disruption::Disruption, gates::requestable_gates, plan::Plan};
use std::{fmt::Display, ops::RangeInclusive};
use sundog_types::cost::UNITS_MAX;

const HOSTS_MAX: usize = 64;
const EPISODES_MAX: usize = 256;
/// The latest start of an episode, and its greatest length, in slot lengths.
const SLOTS_MAX: u32 = 100_000;
const SOL_MAX: u64 = 1_000_000;
const MS_MAX: u64 = 60_000;
const CALLS_MAX: u32 = 1_000;
const SLOWDOWN_MAX: u32 = 10_000;

impl Plan {
    /// Checks that its values are in range, and that its episodes name only its hosts.
    ///
    /// # Errors
    /// The first value that is wrong.
    pub fn check(&self) -> Result<(), String> {
        within("the number of stakes", self.stakes.len(), 1..=HOSTS_MAX)?;
        within("the first stake", self.stakes[0], 1..=SOL_MAX)?;
        for stake in &self.stakes {
            within("a stake", *stake, 0..=SOL_MAX)?;
        }
        within("slot_ms", self.slot_ms, 10..=MS_MAX)?;
        within("slots_per_epoch", self.slots_per_epoch, 32..=432_000)?;
        within("hashing_ms", self.hashing_ms, 0..=MS_MAX)?;
        within("the number of episodes", self.episodes.len(), 0..=EPISODES_MAX)?;
        self.check_hosts(&self.minority)?;

        for (index, episode) in self.episodes.iter().enumerate() {
            within("start", episode.start, 0..=SLOTS_MAX)
                .and_then(|()| within("length", episode.length, 0..=SLOTS_MAX))
                .and_then(|()| self.check_disruption(&episode.trouble))
                .map_err(|why| format!("episode {index}: {why}"))?;
        }
        Ok(())
    }

    fn check_disruption(&self, disruption: &Disruption) -> Result<(), String> {
        self.check_hosts(disruption.hosts())?;
        match *disruption {
            Disruption::Burst { host, count, call } => {
                self.check_hosts(&[host])?;
                within("count", count, 1..=CALLS_MAX)?;
                within("units", call.units, 0..=UNITS_MAX)
            }
            Disruption::Bundle { host, call } => {
                self.check_hosts(&[host])?;
                within("units", call.units, 0..=UNITS_MAX)
            }
            Disruption::Slow { factor, .. } => within("factor", factor, 1..=SLOWDOWN_MAX),
            Disruption::Starve { run_ms, stall_ms, .. } => {
                within("run_ms", run_ms, 1..=MS_MAX)?;
                within("stall_ms", stall_ms, 1..=MS_MAX)
            }
            Disruption::Dawdle { batch_ms, .. } => within("batch_ms", batch_ms, 0..=MS_MAX),
            Disruption::Partition { ref hosts } => {
                self.check_hosts(hosts)?;
                within("the number of hosts", hosts.len(), 1..=self.stakes.len() - 1)
            }
            Disruption::Twin { twin, ref side, .. } => {
                self.check_hosts(&[twin])?;
                self.check_hosts(side)
            }
            Disruption::Loss { percent, .. } => within("percent", percent, 0..=100),
            Disruption::Cut { from, to } => self.check_hosts(&[from, to]),
            Disruption::Join { host } | Disruption::ForeignState { host } => self.check_hosts(&[host]),
            Disruption::Rotation { temporary, .. } => self.check_hosts(&[temporary]),
            Disruption::Delegation { host, sol } => {
                self.check_hosts(&[host])?;
                within("sol", sol, 1..=SOL_MAX)
            }
            Disruption::Gate { ref name } if !requestable_gates().contains(&name.as_str()) => {
                Err(format!("{name:?} is not a feature gate that a chain can activate"))
            }
            _ => Ok(()),
        }
    }

    fn check_hosts(&self, hosts: &[usize]) -> Result<(), String> {
        for host in hosts {
            within("a host", *host, 0..=self.stakes.len() - 1)?;
        }
        Ok(())
    }
}

fn within<T: PartialOrd + Display>(what: &str, value: T, range: RangeInclusive<T>) -> Result<(), String> {
    if range.contains(&value) {
        return Ok(());
    }
    Err(format!(
        "{what} is {value}, and must be from {} to {}",
        range.start(),
        range.end()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stress::draw_all_faults;

    #[test]
    fn every_drawn_plan_is_valid() {
        for seed in 0..300 {
            for plan in [
                Plan::draw(seed),
                draw_all_faults(seed, false),
                draw_all_faults(seed, true),
            ] {
                assert_eq!(plan.check(), Ok(()), "{plan}");
            }
        }
    }

    #[test]
    fn a_wrong_value_is_named_with_its_episode() {
        let mut plan = Plan::calm(0);
        plan.add(0, 10, Disruption::Absence { host: 2 });
        plan.add(0, 10, Disruption::Cut { from: 0, to: 3 });
        assert_eq!(
            plan.check().unwrap_err(),
            "episode 1: a host is 3, and must be from 0 to 2"
        );

        plan.stakes.clear();
        assert!(plan.check().unwrap_err().starts_with("the number of stakes is 0"));
    }
}
