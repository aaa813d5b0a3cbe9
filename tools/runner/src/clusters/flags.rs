//! Combines the flags of the user, the suite and the runner.

use super::Lifetime;
use crate::pace::SHORTEST_SLOT_MS;
use sundog_localnet::{
    FlagLine,
    flags::{Flag, table::UnderTest},
};

/// A blockhash's usual lifetime.
pub(super) const BLOCKHASH_BLOCKS: u64 = 150;
/// A suite that asks for shorter epochs than this default waits for them, and times its work within them.
const EPOCH_SLOTS: u64 = 8_192;

/// Parses flags of this command, for a localnet in any working directory.
pub(super) fn parse(words: &[String]) -> anyhow::Result<FlagLine> {
    let mut flags = FlagLine::parse(words)?;
    flags.resolve_paths()?;
    Ok(flags)
}

/// The flags of a validator that the suite starts. The suite relies on its own, so they win over the user's.
pub(super) fn combine(suite: &FlagLine, user: &FlagLine, notify: &mut dyn FnMut(String)) -> anyhow::Result<FlagLine> {
    let mut flags = suite.clone();
    for flag in flags.flags().filter(|flag| flag.row().from_suite == UnderTest::Dropped) {
        notify(format!(
            "the suite starts a validator with {flag}, which has no effect under `sundog test`"
        ));
    }
    flags.retain(|flag| flag.row().from_suite.is_passed());

    // A mistake in the suite's flags must not be blamed on the user's.
    flags.slot_time()?;
    for name in flags.merge(user) {
        notify(format!(
            "--{name} does not apply to the suite's own validator, whose flags conflict with it"
        ));
    }
    Ok(flags)
}

/// Whether a validator that the suite starts can have the runner's short slots.
pub(super) fn allows_short_slots(flags: &FlagLine) -> anyhow::Result<bool> {
    let sets_slots = flags.flags().any(|flag| flag.row().from_suite == UnderTest::SetsSlots);
    Ok(!sets_slots && flags.slots_per_epoch()? >= EPOCH_SLOTS)
}

/// A suite tunes its slot time for the single node of the test validator. Three cannot keep up with the shortest ones.
pub(super) fn fit_cluster_to_slots(flags: &mut FlagLine, notify: &mut dyn FnMut(String)) -> anyhow::Result<()> {
    let slot_ms = flags.slot_time()?.as_millis();
    let sets_validators = flags
        .flags()
        .any(|flag| matches!(flag, Flag::Validators | Flag::Stakes | Flag::Agave));
    if slot_ms < SHORTEST_SLOT_MS.into() && !sets_validators {
        notify(format!(
            "the suite asks for {slot_ms} ms slots, so its cluster has one validator"
        ));
        flags.set("validators", 1);
    }
    Ok(())
}

/// Adds the runner's choices for a new genesis.
pub(super) fn complete(flags: &mut FlagLine, slot_ms: Option<u64>, lifetime: Lifetime) -> anyhow::Result<()> {
    if let Some(slot_ms) = slot_ms {
        flags.set("slot-ms", slot_ms);
    }
    if let Some(blocks) = blockhash_blocks(flags, lifetime)? {
        flags.set("blockhash-blocks", blocks);
    }
    Ok(())
}

/// The value of `--blockhash-blocks`, if the cluster needs and allows it.
fn blockhash_blocks(flags: &FlagLine, lifetime: Lifetime) -> anyhow::Result<Option<u64>> {
    let blocks = lifetime.blocks + lifetime.time.as_millis().div_ceil(flags.slot_time()?.as_millis()) as u64;
    let is_fixed = flags
        .flags()
        .any(|flag| matches!(flag, Flag::Instant | Flag::Agave | Flag::BlockhashBlocks));
    if is_fixed || blocks <= BLOCKHASH_BLOCKS {
        return Ok(None);
    }
    Ok(Some(blocks))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn line(text: &str) -> FlagLine {
        let words: Vec<_> = text.split_whitespace().map(str::to_owned).collect();
        FlagLine::parse(&words).expect("valid")
    }

    #[test]
    fn a_suite_with_very_short_slots_gets_one_validator_unless_it_chose() {
        for (text, is_single) in [
            ("--ticks-per-slot 4", true),
            ("--fast", false),
            ("--slot-ms 25 --stakes 2,1", false),
        ] {
            let mut flags = line(text);
            fit_cluster_to_slots(&mut flags, &mut drop).expect("valid");
            assert_eq!(flags.has("validators"), is_single, "{text}");
        }
    }

    #[test]
    fn user_flags_are_merged_into_the_suites_and_conflicts_are_reported() {
        let suite = line("-rq -l here --stakes 5,3 --ticks-per-slot 8 --bpf-program A a.so --mint M --seconds 9");
        let user = line("--validators 1 --fast --bpf-program B b.so --mint M --alpenglow");
        let mut notices = Vec::new();
        let flags = combine(&suite, &user, &mut |notice| notices.push(notice)).expect("valid");
        assert_eq!(
            flags.words().join(" "),
            "--stakes=5,3 --ticks-per-slot=8 --bpf-program A a.so --mint=M --bpf-program B b.so --alpenglow"
        );
        assert_eq!(notices.len(), 3);
        for (notice, flag) in notices.iter().zip(["--seconds", "--validators", "--fast"]) {
            assert!(notice.contains(flag), "{notice}");
        }
    }

    #[test]
    fn the_users_paths_do_not_depend_on_the_suites_directory() {
        let flags = parse(&["--account", "-", "fixtures/a.json"].map(str::to_owned)).expect("valid");
        let path = std::path::absolute("fixtures/a.json")
            .expect("a path")
            .display()
            .to_string();
        assert_eq!(flags.words(), ["--account", "-", &path]);
    }

    #[test]
    fn slots_are_short_unless_they_were_chosen_or_epochs_are_short() {
        let lines = [
            "",
            "--slots-per-epoch 432000",
            "--slots-per-epoch 32",
            "--ticks-per-slot 16",
        ];
        assert_eq!(
            lines.map(|text| allows_short_slots(&line(text)).expect("valid")),
            [true, true, false, false]
        );
    }

    #[test]
    fn a_blockhash_gets_more_blocks_only_where_150_are_too_few() {
        let lifetime = Lifetime {
            blocks: 40,
            time: Duration::from_secs(30),
        };
        let lines = ["--slot-ms 50", "--fast", "", "--fast --instant"];
        assert_eq!(
            lines.map(|text| blockhash_blocks(&line(text), lifetime).expect("valid")),
            [Some(640), Some(340), None, None]
        );
    }
}
