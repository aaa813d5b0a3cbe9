//! The flags that make a run quick, and those that its faults need.
//!
//! The quickest cluster is an *instant chain*: a localnet with `--instant` and `--cheatcodes`. It confirms a
//! transaction within milliseconds, and the gateway can make it produce blocks on demand to skip the time that the app
//! only waits.

use super::flags::BLOCKHASH_BLOCKS;
use crate::pace::SHORTEST_SLOT_MS;
use std::time::Duration;
use sundog_gateway::{fault::Kind, plan::Plan};
use sundog_localnet::FlagLine;

/// The slot time of an idle instant chain. With the shortest slots, it would use an eighth of a core.
const IDLE_SLOT_MS: u64 = 200;

/// What a run may do to save time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Speed {
    /// The full cluster, and no time is skipped.
    #[default]
    RealTime,
    /// Real slots, on as few validators as the faults allow. The app's idle time is skipped once its transaction has
    /// expired.
    Skipping,
    /// One validator that confirms at once, and whose chain is moved through the app's idle time.
    Instant,
}

impl Speed {
    /// The slot time for this speed, given the one that the full cluster keeps up with. Both are `None` if the user
    /// chose the slot time.
    pub(super) fn slot_ms(self, full_cluster_slot_ms: Option<u64>) -> Option<u64> {
        full_cluster_slot_ms.map(|slot_ms| {
            if self == Self::Instant {
                SHORTEST_SLOT_MS
            } else {
                slot_ms
            }
        })
    }
}

/// Adds the flags that the run's speed and faults need to those of a new genesis. If the result is an instant chain,
/// returns the time that each of its on-demand blocks stands for.
pub(super) fn add_flags(flags: &mut FlagLine, speed: Speed, plan: &Plan) -> anyhow::Result<Option<Duration>> {
    // A cluster with Agave nodes or older rules may refuse cheatcodes, so it is left as it is.
    if flags.has("agave") || !flags.has_default_rules() {
        return Ok(None);
    }

    // `--instant` conflicts with `--clock`, and changes the default of `--reads`.
    if speed == Speed::Instant && !flags.has("clock") && !flags.has("reads") {
        return try_instant_chain(flags, plan);
    }

    let kinds = plan.kinds();
    let needs_several_leaders = kinds.contains(&Kind::Fork) || kinds.contains(&Kind::Skip);
    if speed == Speed::Skipping && !needs_several_leaders {
        add_unless_conflicting(flags, &["--validators=1"])?;
    }

    // The gateway uses cheatcodes to make a transaction fail.
    if kinds.contains(&Kind::FailOnChain) && !flags.has("cheatcodes") && !flags.has("fork") {
        add_unless_conflicting(flags, &["--cheatcodes", "--reads=strict"])?;
    }
    Ok(None)
}

/// Asks for an instant chain, and returns the time that each of its on-demand blocks stands for. `None` if the existing
/// flags conflict with `--instant`.
fn try_instant_chain(flags: &mut FlagLine, plan: &Plan) -> anyhow::Result<Option<Duration>> {
    // By default, an instant chain's blockhashes outlast every test. That is kept only if the user or the suite asked
    // for `--instant`.
    let was_already_instant = flags.has("instant");
    if !was_already_instant && !flags.has("blockhash-blocks") {
        flags.set("blockhash-blocks", BLOCKHASH_BLOCKS);
    }

    add_unless_conflicting(flags, &["--cheatcodes", "--instant", "--validators=1"])?;
    let was_instant_refused = !flags.has("instant");
    if was_instant_refused {
        return Ok(None);
    }

    // Longer idle slots save CPU. A lagging node rules them out, because its lag is counted in slots and would grow.
    let slot_time = flags.slot_time()?;
    let has_shortest_slots = slot_time == Duration::from_millis(SHORTEST_SLOT_MS) && flags.has("slot-ms");
    if has_shortest_slots && plan.lags().is_empty() {
        flags.set("slot-ms", IDLE_SLOT_MS);
    }
    Ok(Some(slot_time))
}

/// Adds each of these flags, except for those that conflict with a choice of the user or the suite.
fn add_unless_conflicting(flags: &mut FlagLine, words: &[&str]) -> anyhow::Result<()> {
    let words: Vec<String> = words.iter().map(ToString::to_string).collect();
    flags.merge(&FlagLine::parse(&words)?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn added(given: &str, speed: Speed, fault: &str) -> [bool; 3] {
        let mut flags = FlagLine::parse(&[given.to_owned()]).expect("valid");
        let plan = Plan::exactly(vec![format!("{fault}@sendTransaction:1").parse().expect("a fault")]);
        add_flags(&mut flags, speed, &plan).expect("valid");
        ["cheatcodes", "instant", "validators"].map(|name| flags.has(name))
    }

    #[test]
    fn a_run_in_real_time_gets_only_what_its_fault_needs_and_the_users_stakes_always_stay() {
        assert_eq!(added("--fast", Speed::RealTime, "drop"), [false; 3]);
        assert_eq!(added("--fast", Speed::RealTime, "fail-on-chain"), [true, false, false]);
        assert_eq!(added("--fast", Speed::Skipping, "congestion-170"), [false, false, true]);
        assert_eq!(added("--fast", Speed::Skipping, "fork-24"), [false; 3]);
        assert_eq!(added("--fast", Speed::Instant, "drop"), [true; 3]);
        assert_eq!(added("--stakes=2,1", Speed::Instant, "drop"), [true, true, false]);
    }

    #[test]
    fn only_older_rules_turn_the_shortcuts_off() {
        for rules in ["--rules=4.4", "--rules=4.4.0"] {
            assert_eq!(added(rules, Speed::Instant, "drop"), [true; 3]);
            assert_eq!(added(rules, Speed::RealTime, "fail-on-chain"), [true, false, false]);
        }
        assert_eq!(added("--rules=3.1", Speed::Instant, "fail-on-chain"), [false; 3]);
    }
}
