//! Matches the words of a `says` rule against what a node reported.
//!
//! Files written before events had codes quote their text, and must keep passing. So a rule also matches the wording
//! that an event had in a release.

/// Phrases of events, vote decisions and diagnoses: as they read now, and as they were released. They are replaced in
/// this order.
const RELEASED: &[(&str, &str)] = &[
    ("switched away from the fork", "left the fork"),
    ("resumed voting at slot", "votes again, for"),
    ("dumped its block for slot", "threw its block of slot"),
    (": the cluster chose a different version", " away: another version won"),
    ("detected a duplicate block in slot", "saw two versions of slot"),
    ("marked slot", "found slot"),
    ("caught up at slot", "caught up, at slot"),
    ("skipped its leader slot", "left out its slot"),
    ("which abandons the confirmed slot", "which leaves the confirmed slot"),
    ("resumed from slot", "goes on from slot"),
    ("reports: ", "says: "),
    // Why a block is dead or a duplicate.
    ("a duplicate proof arrived through gossip", "a node in gossip proves that its leader made two versions"),
    ("the ledger contains a duplicate proof", "the ledger has a proof of it"),
    ("voted for a different version of this duplicate block", "voted for another version"),
    ("a different version is duplicate-confirmed", "the cluster confirmed another version"),
    ("dumping and repairing the slot", "it is fetched afresh"),
    ("signed conflicting FEC sets", "signed two versions of an FEC set"),
    ("sent shreds beyond the one marked last", "ended it before its last shred"),
    ("that contains invalid shreds", "with invalid shreds in it"),
    ("signed shreds with conflicting parents", "named two parents for it"),
    ("conflicting Merkle roots for an FEC set", "two versions of an FEC set"),
    ("conflicting shreds at the same index", "a shred signed twice"),
    ("conflicting erasure configs for an FEC set", "two erasure codes of an FEC set"),
    ("conflicting parents", "two parents"),
    ("does not chain to the previous one", "does not continue the one before"),
    ("replay panicked", "executing it panicked"),
    ("cannot decode an entry batch", "an entry batch does not decode"),
    ("proof of history is invalid", "proof of history is wrong"),
    ("it failed signature verification", "it is not signed by all its signers"),
    ("this node abandoned it", "this node gave it up"),
    // Why a node does not vote.
    ("the previous vote is being written", "the vote before is being written"),
    ("waiting for a newer block", "waits for a newer block"),
    ("may be locked out until", "may bind until"),
    ("is locked out until", "binds until"),
    ("this block does not descend from", "it is not built on"),
    (", and two thirds are needed", ", and a vote on top would lock that deep; two thirds are needed"),
    ("on a different fork from the last vote", "on another fork than the last vote"),
    ("is locked out on other forks; the switch threshold is", "is bound to other forks; to leave takes"),
    ("it would roll back past the duplicate block", "it goes back before"),
    (", which the last vote builds on", ", of which there are two versions, and the last vote stands on that"),
    ("the node is checking for votes from an earlier run", "votes of an earlier run are looked for"),
    ("votes from an earlier run", "votes of an earlier run"),
    ("are still being replayed", "are executed again first"),
    ("our vote for", "the own vote for"),
    ("the tower file is missing or stale", "its file was lost or is an older one"),
    ("a different bank hash", "another bank hash"),
    // Why a node ended.
    ("duplicate instance: a newer instance is running", "another instance runs"),
    ("a different genesis", "another genesis"),
    ("conflicts with the ledger", "contradicts the ledger"),
];

/// Whether `said` contains `words`, in its current or its released wording, ignoring case.
pub fn matches(said: &str, words: &str) -> bool {
    let words = words.to_lowercase();
    let recent = recently_released(said);
    [said, &recent, &released(&recent)].iter().any(|wording| wording.to_lowercase().contains(&words))
}

/// The vote threshold has two released wordings. This gives the later one, and [`RELEASED`] turns that into the first.
fn recently_released(said: &str) -> String {
    said.replace("stake is still locked out on", "stake voted for").replace(" on this fork, and two", ", and two")
}

fn released(said: &str) -> String {
    // In these events, the words around a slot number changed places.
    if let Some(slot) = said.strip_prefix("stopped voting: bank hash mismatch at slot ") {
        return format!("stopped voting: it executes slot {slot} differently");
    }
    let said = match said.strip_suffix(" has not propagated") {
        Some(skipped) => skipped.replace(": its block", ": too few nodes have its block"),
        None => said.to_owned(),
    };
    RELEASED.iter().fold(said, |said, (current, released)| said.replace(current, released))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_vote_threshold_matches_both_of_its_released_wordings() {
        let said = "only 50.0 % of the stake is still locked out on 251 on this fork, and two thirds are needed";
        assert!(matches(said, "stake voted for 251, and two thirds are needed"));
        assert!(matches(said, "stake voted for 251, and a vote on top would lock that deep"));
    }

    #[test]
    fn a_rule_matches_the_current_and_the_released_wording_and_nothing_else() {
        let events = [
            ("switched away from the fork of slot 7: 40 % voted for 9", "left the fork of slot 7: 40 % voted for 9"),
            (
                "dumped its block for slot 8: the cluster chose a different version",
                "threw its block of slot 8 away: another version won",
            ),
            (
                "detected a duplicate block in slot 8: conflicting Merkle roots for an FEC set",
                "saw two versions of slot 8: two versions of an FEC set",
            ),
            ("stopped voting: bank hash mismatch at slot 31", "stopped voting: it executes slot 31 differently"),
            (
                "skipped its leader slot 12: its block 3 has not propagated",
                "left out its slot 12: too few nodes have its block 3",
            ),
            (
                "only 20.0 % of the stake is locked out on other forks; the switch threshold is more than 38 %",
                "only 20.0 % of the stake is bound to other forks; to leave takes more than 38 %",
            ),
        ];
        for (index, (current, _)) in events.iter().enumerate() {
            for (other, (words, released_words)) in events.iter().enumerate() {
                assert_eq!(matches(current, words), index == other, "{current} / {words}");
                assert_eq!(
                    matches(current, &released_words.to_lowercase()),
                    index == other,
                    "{current} / {released_words}"
                );
            }
        }
    }
}
