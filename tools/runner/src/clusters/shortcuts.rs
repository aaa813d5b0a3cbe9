//! The flags that make a run quick, and those that its faults need.

use crate::pace::SHORTEST_SLOT_MS;
use std::time::Duration;
use sundog_gateway::{fault::Kind, plan::Plan};
use sundog_localnet::FlagLine;

/// How often an instant chain makes a block that nobody has asked for. The shortest slots take an eighth of a core.
const IDLE_SLOT_MS: u64 = 200;

/// What a run may do to save time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Speed {
    #[default]
    RealTime,
    /// Real slots, on as few validators as the faults allow. The app's idle time is skipped once its transaction has expired.
    Skipping,
    /// One validator that confirms at once, and whose chain is moved through the app's idle time.
    Instant,
}

impl Speed {
    /// The slot time to use in place of the one that the usual cluster keeps up with.
    pub(super) fn slot_ms(self, usual: Option<u64>) -> Option<u64> {
        usual.map(|slot_ms| {
            if self == Self::Instant {
                SHORTEST_SLOT_MS
            } else {
                slot_ms
            }
        })
    }
}

/// Adds to the flags of a new genesis. If the gateway can make blocks on demand, returns the time that each stands for.
pub(super) fn add_flags(flags: &mut FlagLine, speed: Speed, plan: &Plan) -> anyhow::Result<Option<Duration>> {
    // Such chains may refuse cheatcodes.
    if flags.has("agave") || !flags.has_default_rules() {
        return Ok(None);
    }

    let needs_leaders = plan.kinds().iter().any(|kind| matches!(kind, Kind::Fork | Kind::Skip));
    if speed == Speed::Skipping && !needs_leaders {
        flags.merge(&FlagLine::parse(&["--validators=1".to_owned()])?);
    }

    let is_instant = speed == Speed::Instant && !flags.has("clock") && !flags.has("reads");
    let words: &[&str] = if is_instant {
        &["--cheatcodes", "--instant", "--validators=1"]
    } else if plan.kinds().contains(&Kind::FailOnChain) && !flags.has("cheatcodes") && !flags.has("fork") {
        &["--cheatcodes", "--reads=strict"]
    } else {
        return Ok(None);
    };

    // Otherwise an instant chain's blockhashes would outlast every test.
    if is_instant && !flags.has("instant") && !flags.has("blockhash-blocks") {
        flags.set("blockhash-blocks", 150);
    }
    let words: Vec<String> = words.iter().map(ToString::to_string).collect();
    flags.merge(&FlagLine::parse(&words)?);
    if !is_instant || !flags.has("instant") {
        return Ok(None);
    }

    // Longer idle slots save CPU, but a lag is counted in slots and would grow with them.
    let slot_time = flags.slot_time()?;
    if slot_time == Duration::from_millis(SHORTEST_SLOT_MS) && flags.has("slot-ms") && plan.lags().is_empty() {
        flags.set("slot-ms", IDLE_SLOT_MS);
    }
    Ok(Some(slot_time))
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
