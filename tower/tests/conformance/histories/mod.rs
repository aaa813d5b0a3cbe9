//! Whole histories: a simulated node's inputs, and what Agave's replay stage decided after each of them
//! (tests/fixtures/vectors/README.md#tower-histories).

mod comparison;
mod node;
mod recording;

use comparison::{Counts, Difference, Kind, compare};
use std::{fs::File, io::Write as _, path::PathBuf};

const SAMPLE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../tests/fixtures/vectors/tower_histories.zst"
);

/// What the sample must cover. A difference that no longer occurs must leave the comparison and the docs.
const COVERED: [Kind; 14] = [
    Kind::DividedHistory,
    Kind::Restart,
    Kind::ResetToLighterFork,
    Kind::FailedSwitchThreshold,
    Kind::LockedOut,
    Kind::FailedVoteThreshold,
    Kind::FailedPropagation,
    Kind::Switch,
    Kind::Excused(Difference::VoteWaitsForSave),
    Kind::Excused(Difference::SwitchWaitsForRetry),
    Kind::Excused(Difference::RootFollowsSupermajority),
    Kind::Excused(Difference::ResetAfterStrayVote),
    Kind::Excused(Difference::RootIsPropagated),
    Kind::Excused(Difference::LandedVotesPropagate),
];

#[test]
fn we_vote_and_reset_like_agave() {
    let requested = std::env::var_os("SUNDOG_HISTORIES").map(PathBuf::from);
    let path = requested.clone().unwrap_or_else(|| SAMPLE.into());
    let file = File::open(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let text = String::from_utf8(zstd::decode_all(file).expect("zstd")).expect("text");

    let (mut counts, mut failures) = (Counts::new(), Vec::new());
    for history in recording::parse(&text) {
        failures.extend(compare(&history, &mut counts).err());
    }
    if requested.is_some() {
        for (kind, count) in &counts {
            writeln!(std::io::stdout(), "{count:>9} {kind:?}").expect("stdout");
        }
    }

    assert!(
        failures.is_empty(),
        "{} histories differ from Agave:\n{}",
        failures.len(),
        failures.join("\n")
    );
    for kind in COVERED {
        assert!(
            requested.is_some() || counts.contains_key(&kind),
            "the sample has no {kind:?}"
        );
    }
}
