//! Combines the localnet flags from three sources: the user's on our command line, the suite's on the validator that it
//! starts, and the runner's own, which shorten slots and keep blockhashes valid for long enough.

use super::Lifetime;
use crate::pace::SHORTEST_SLOT_MS;
use sundog_localnet::{
    FlagLine,
    flags::{Flag, table::UnderTest},
};

/// How many blocks a blockhash is valid for by default.
pub(super) const BLOCKHASH_BLOCKS: u64 = 150;
/// A localnet's default epoch length.
const DEFAULT_EPOCH_SLOTS: u64 = 8_192;

/// Parses the user's flags, and makes their paths absolute, because the localnet may start in another directory.
pub(super) fn parse(words: &[String]) -> anyhow::Result<FlagLine> {
    let mut flags = FlagLine::parse(words)?;
    flags.resolve_paths();
    Ok(flags)
}

/// The flags of a validator that the suite starts. The suite relies on its own flags, so they win over the user's.
pub(super) fn combine(suite: &FlagLine, user: &FlagLine, notify: &mut dyn FnMut(String)) -> anyhow::Result<FlagLine> {
    let mut flags = suite.clone();
    for flag in flags.flags().filter(|flag| flag.row().from_suite == UnderTest::Dropped) {
        notify(format!(
            "the suite starts a validator with {flag}, which has no effect under `sundog test`"
        ));
    }
    flags.retain(|flag| flag.row().from_suite.is_passed());

    // If the suite's flags were invalid, the merge would report every flag of the user as a conflict.
    validate(&flags)?;
    let conflicts = flags.merge(user);
    for name in conflicts {
        notify(format!(
            "--{name} does not apply to the suite's own validator, whose flags conflict with it"
        ));
    }
    Ok(flags)
}

/// Fails unless the flags describe a valid localnet. Computing the slot time checks all of them.
fn validate(flags: &FlagLine) -> anyhow::Result<()> {
    flags.slot_time()?;
    Ok(())
}

/// Whether a validator that the suite starts can have the runner's short slots.
pub(super) fn allows_short_slots(flags: &FlagLine) -> anyhow::Result<bool> {
    let sets_slots = flags.flags().any(|flag| flag.row().from_suite == UnderTest::SetsSlots);
    // A suite that shortens its epochs waits for them and times its work within them, so their duration must stay.
    Ok(!sets_slots && flags.slots_per_epoch()? >= DEFAULT_EPOCH_SLOTS)
}

/// Shrinks the cluster to one validator if the suite's slots are too short for the default three, and nobody chose the
/// validators. A suite tunes its slot time for the single node of `solana-test-validator`.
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

/// Sets the runner's slot time, if it has chosen one, and makes blockhashes last for `lifetime`.
pub(super) fn set_timing(flags: &mut FlagLine, slot_ms: Option<u64>, lifetime: Lifetime) -> anyhow::Result<()> {
    if let Some(slot_ms) = slot_ms {
        flags.set("slot-ms", slot_ms);
    }
    if let Some(blocks) = blockhash_blocks(flags, lifetime)? {
        flags.set("blockhash-blocks", blocks);
    }
    Ok(())
}

/// The `--blockhash-blocks` that `lifetime` needs. `None` if the default is enough, or if other flags decide it.
fn blockhash_blocks(flags: &FlagLine, lifetime: Lifetime) -> anyhow::Result<Option<u64>> {
    let slot_ms = flags.slot_time()?.as_millis();
    let blocks = lifetime.blocks + lifetime.time.as_millis().div_ceil(slot_ms) as u64;
    let is_decided_elsewhere = flags
        .flags()
        .any(|flag| matches!(flag, Flag::Instant | Flag::Agave | Flag::BlockhashBlocks));
    if is_decided_elsewhere || blocks <= BLOCKHASH_BLOCKS {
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
