//! `sundog tower`.

use crate::query::votes::{Names, View, running, stopped};
use clap::Args;
use std::fmt::Write as _;
use sundog_os::clock::unix_ms;
use sundog_terminal::{
    screen::{Room, folded},
    table::{Column, Table},
};
use sundog_types::consensus_report::{LastDecision, TowerFacts, TowerVote};

/// Number of votes in a full tower.
const FULL: usize = 31;
/// Shown for a vote that has not landed on the heaviest fork.
const NOT_LANDED: &str = "not in a block yet";
/// Number of empty lines between the parts of a page.
const GAPS: usize = 2;
/// Minimum lines for the table of votes: its head, the newest vote, how many are left out, the oldest, and the root.
const STACK_LINES_MIN: usize = 5;

/// Arguments of `sundog tower`.
#[derive(Args)]
#[command(after_help = "\
A vote of depth n has a lockout of 2^n slots: the validator cannot vote on another fork until the vote's slot plus its
lockout. A new vote deepens the votes below it by one where the stack allows; the oldest of 31 becomes the root.
Alpenglow has no tower, so there this shows only the node's last vote and its finalized slot.

Examples:
  sundog tower                                        (node 0 of the running localnet)
  sundog tower --node node-2 --watch
  sundog tower --ledger localnet/node-0/ledger --json (a stopped node)")]
pub(crate) struct TowerArgs {
    #[command(flatten)]
    view: View,
}

pub(crate) fn run(args: &TowerArgs) -> anyhow::Result<()> {
    let cluster = args.view.member.cluster();
    let names = Names(cluster.as_ref());
    args.view.show(
        || args.view.facts(running::tower, stopped::tower),
        |facts, room| page(facts, &names, now(), room),
    )
}

/// Seconds since the Unix epoch.
fn now() -> i64 {
    (unix_ms() / 1_000).cast_signed()
}

/// The tower as text, with the newest vote at the top. If there is little room, older votes are left out, and then
/// everything except the last decision, which matters most to someone watching.
fn page(facts: &TowerFacts, names: &Names<'_>, now: i64, room: Room) -> String {
    let fold = |text: &str| -> Vec<String> { text.lines().flat_map(|line| folded(line, room.columns)).collect() };
    if let Some(decision) = facts
        .decision
        .as_ref()
        .filter(|decision| decision.verdict == "alpenglow")
    {
        return fold(&under_alpenglow(facts, decision, names)).join("\n") + "\n";
    }
    let (whose, decided) = (fold(&whose(facts, names)), fold(&decided(facts, now)));
    let left = room.lines.saturating_sub(whose.len() + decided.len() + GAPS);
    let parts = if left < STACK_LINES_MIN {
        vec![decided]
    } else {
        vec![whose, stack(facts, left, room.columns), decided]
    };
    let parts = parts.iter().filter(|part| !part.is_empty()).map(|part| part.join("\n"));
    parts.collect::<Vec<_>>().join("\n\n") + "\n"
}

fn under_alpenglow(facts: &TowerFacts, decision: &LastDecision, names: &Names<'_>) -> String {
    let (whose, root) = (whose(facts, names), facts.root.unwrap_or_default());
    format!(
        "{whose}\nconsensus     {}\nfinalized     {root}\nbuilds on     {}",
        decision.why, decision.builds_on
    )
}

fn whose(facts: &TowerFacts, names: &Names<'_>) -> String {
    let account = facts.vote_account.as_deref();
    let follows = if facts.votes.is_empty() {
        "none: this is a non-voting node"
    } else {
        "unknown"
    };
    format!(
        "node          {}\nvote account  {}",
        names.full(&facts.identity),
        account.unwrap_or(follows)
    )
}

/// The votes and the root, within this many lines and columns.
fn stack(facts: &TowerFacts, lines: usize, columns: usize) -> Vec<String> {
    if facts.votes.is_empty() && facts.root.is_none() {
        return vec!["no votes".to_owned()];
    }
    let table = |votes_a_mark: usize| {
        let votes = facts
            .votes
            .iter()
            .enumerate()
            .rev()
            .map(|(place, vote)| cells(vote, note(facts, place), votes_a_mark));
        let root = facts
            .root
            .map(|root| [&root.to_string(), "root", "", "never", "", ""].map(str::to_owned));
        Table::new(HEAD, votes.chain(root).collect())
    };
    let mut table = [table(1), table(2)]
        .into_iter()
        .find(|table| table.width() <= columns)
        .unwrap_or_else(|| table(2))
        .lines(columns);
    if table.len() > lines {
        // The oldest vote and the root stay, and one line says how many votes are left out.
        let last = table.len() - 2;
        let first = lines.saturating_sub(3).min(last);
        let missing = format!("{} more votes", last - first);
        table.splice(first..last, [missing]);
    }
    table
}

/// The columns of the table of votes.
const HEAD: [Column; 6] = [
    Column::right("slot", 0),
    Column::right("depth", 3),
    Column::right("lockout", 4),
    Column::right("expiry slot", 1),
    Column::left("", 5),
    Column::left("", 2).at_least(NOT_LANDED.len()),
];

fn cells(vote: &TowerVote, note: &str, votes_a_mark: usize) -> [String; 6] {
    let TowerVote {
        slot,
        confirmation_count: depth,
        expires,
    } = *vote;
    let bar = "#".repeat((depth as usize).div_ceil(votes_a_mark));
    [
        slot.to_string(),
        depth.to_string(),
        2_u64.saturating_pow(depth).to_string(),
        expires.to_string(),
        bar,
        note.to_owned(),
    ]
}

/// What is special about a vote.
fn note(facts: &TowerFacts, place: usize) -> &'static str {
    let runs = facts.vote_account.is_some() && facts.decision.is_some();
    if runs && facts.landed.is_none_or(|landed| landed < facts.votes[place].slot) {
        NOT_LANDED
    } else if place == 0 && facts.votes.len() == FULL {
        "the next root"
    } else {
        ""
    }
}

/// The newest vote, and the node's last decision.
fn decided(facts: &TowerFacts, now: i64) -> String {
    let mut text = String::new();
    if let (Some(hash), Some(newest)) = (&facts.voted_hash, facts.votes.last()) {
        let cast = if facts.voted_at > 0 {
            format!(", cast {} ago", age(now - facts.voted_at))
        } else {
            String::new()
        };
        let _ = writeln!(text, "latest vote   {}, bank hash {hash}{cast}", newest.slot);
    }
    let Some(decision) = &facts.decision else { return text };
    let verdict = match decision.verdict.as_str() {
        "vote" | "not_newer" | "saving" | "nothing" => decision.why.clone(),
        reason => format!("not voting ({reason}): {}", decision.why),
    };
    let _ = writeln!(text, "heaviest      {}: {verdict}", decision.heaviest);
    let because = match decision.builds_because.as_str() {
        "heaviest" => "the heaviest block",
        "switched" => "the heaviest block; the switch threshold is met",
        "own_fork" => "the heaviest block on the last voted fork, as the node cannot switch forks yet",
        "deepest" => "the longest chain on the last voted fork, which descends from a duplicate block",
        "rollback" => "an earlier block, as the last vote descends from a duplicate block",
        "other_version" => "the duplicate-confirmed block of the last voted slot",
        "purged" => "the heaviest block; the last voted block was discarded",
        "stray" => "the heaviest block; the last voted block is unknown to this node",
        other => other,
    };
    let _ = writeln!(text, "builds on     {}: {because}", decision.builds_on);
    // A reason that is given above is not repeated, and slots up to the root do not matter any more.
    let again = |slot: u64, why: &str| why == decision.why || facts.root.is_some_and(|root| slot <= root);
    if let Some(abstained) = facts.abstained.as_ref().filter(|it| !again(it.slot, &it.why)) {
        let _ = writeln!(
            text,
            "last refused  {} ({}): {}",
            abstained.slot, abstained.reason, abstained.why
        );
    }
    text
}

/// Time passed, in a single unit.
fn age(seconds: i64) -> String {
    match seconds.max(0) {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::consensus_report::Abstention;

    fn vote(slot: u64, depth: u32) -> TowerVote {
        TowerVote {
            slot,
            confirmation_count: depth,
            expires: slot + (1 << depth),
        }
    }

    fn facts() -> TowerFacts {
        TowerFacts {
            identity: "Node".into(),
            vote_account: Some("Account".into()),
            root: Some(4),
            votes: vec![vote(5, 4), vote(6, 3), vote(8, 1)],
            voted_hash: Some("Hash".into()),
            voted_at: 1_000,
            landed: Some(6),
            decision: Some(LastDecision {
                heaviest: 9,
                verdict: "switch".into(),
                why: "it is on another fork".into(),
                builds_on: 8,
                builds_because: "own_fork".into(),
            }),
            abstained: Some(Abstention {
                slot: 9,
                reason: "switch".into(),
                why: "it is on another fork".into(),
            }),
        }
    }

    #[test]
    fn a_tower_is_drawn_with_the_newest_vote_on_top_and_where_each_expires() {
        let expected = "\
node          Node
vote account  Account

slot  depth  lockout  expiry slot
   8      1        2           10  #     not in a block yet
   6      3        8           14  ###
   5      4       16           21  ####
   4   root                 never

latest vote   8, bank hash Hash, cast 7 s ago
heaviest      9: not voting (switch): it is on another fork
builds on     8: the heaviest block on the last voted fork, as the node cannot switch forks yet
";
        assert_eq!(page(&facts(), &Names(None), 1_007, Room::WHOLE), expected);
    }

    #[test]
    fn under_alpenglow_a_voting_node_shows_its_last_vote_and_no_table_of_lockouts() {
        let why = "Alpenglow has no tower or lockouts; its last vote is finalize in slot 8".to_owned();
        let decision = LastDecision {
            verdict: "alpenglow".into(),
            why,
            builds_on: 8,
            ..LastDecision::default()
        };
        let facts = TowerFacts {
            votes: Vec::new(),
            decision: Some(decision),
            ..facts()
        };
        let expected = "\
node          Node
vote account  Account
consensus     Alpenglow has no tower or lockouts; its last vote is finalize in slot 8
finalized     4
builds on     8
";
        assert_eq!(page(&facts, &Names(None), 0, Room::WHOLE), expected);
    }

    /// A full tower of a node whose last decision has a long explanation.
    fn full() -> TowerFacts {
        let votes: Vec<_> = (0..31).map(|n| vote(100 + u64::from(n), 31 - n)).collect();
        let mut facts = TowerFacts {
            votes,
            landed: Some(129),
            voted_hash: Some("H".repeat(44)),
            ..facts()
        };
        let decision = facts.decision.as_mut().expect("one");
        decision.why =
            "only 50.0 % of the stake voted for 306, and a vote on top would lock that deep; two thirds are needed"
                .into();
        facts
    }

    #[test]
    fn a_full_tower_shows_what_becomes_the_root_and_an_older_refusal_is_still_told() {
        let mut facts = full();
        let decision = facts.decision.as_mut().expect("one");
        (decision.verdict, decision.why) = ("not_newer".into(), "voted for 130, waits for a newer block".into());
        let text = page(&facts, &Names(None), 1_000 + 3 * 3_600, Room::WHOLE);
        let expected = " 100     31  2147483648   2147483748  ###############################  the next root\n";
        assert!(text.contains(expected), "{text}");
        assert!(text.contains("cast 3 h ago\n"), "{text}");
        assert!(
            text.contains("heaviest      9: voted for 130, waits for a newer block\n"),
            "{text}"
        );
        assert!(
            text.contains("last refused  9 (switch): it is on another fork\n"),
            "{text}"
        );
    }

    #[test]
    fn whatever_the_terminal_the_page_fits_and_says_why_the_node_does_not_vote() {
        for (lines, columns) in [(23, 79), (23, 59), (12, 79), (12, 59), (49, 199)] {
            let text = page(&full(), &Names(None), 1_000, Room { lines, columns });
            assert!(text.lines().count() <= lines, "{lines} x {columns}:\n{text}");
            assert!(
                text.lines().all(|line| line.chars().count() <= columns),
                "{lines} x {columns}:\n{text}"
            );
            let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
            let why = "not voting (switch): only 50.0 % of the stake voted for 306, and a vote on top would lock";
            assert!(words.contains(why), "{lines} x {columns}:\n{text}");
        }
        let narrow = page(&full(), &Names(None), 1_000, Room { lines: 23, columns: 59 });
        let expected = "\
slot  depth     lockout  expiry slot
 130      1           2          132  not in a block yet
 129      2           4          133
";
        assert!(narrow.contains(expected), "\n{narrow}");
        assert!(
            narrow.contains(" more votes\n 100     31  2147483648   2147483748  the next root\n   4   root"),
            "\n{narrow}"
        );
    }

    #[test]
    fn a_node_without_votes_has_a_page_too() {
        let facts = TowerFacts {
            identity: "Node".into(),
            root: Some(0),
            ..TowerFacts::default()
        };
        let expected = "\
node          Node
vote account  none: this is a non-voting node

slot  depth  lockout  expiry slot
   0   root                 never
";
        assert_eq!(page(&facts, &Names(None), 0, Room::WHOLE), expected);
    }
}
