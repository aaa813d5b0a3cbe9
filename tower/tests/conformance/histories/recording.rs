//! Reads recorded histories. Their format is described in tests/fixtures/vectors/README.md#tower-histories.

use std::time::Duration;
use sundog_tower::{Lockouts, switch::Switch};
use sundog_types::Slot;

/// Everything that one node was told in one simulated run, with Agave's decisions.
pub(crate) struct History {
    pub seed: u64,
    pub node: usize,
    /// Whether the simulator excused the run as a `divided` halt.
    pub is_divided: bool,
    /// By validator, in lamports.
    pub stakes: Vec<u64>,
    pub steps: Vec<Step>,
}

/// One step of a history.
pub(crate) enum Step {
    /// The node starts from a root, with the tower that it saved for a vote.
    Start { root: Slot, saved_vote: Slot },
    /// An input arrives some time after the one before. `agave` is `None` if Agave's decision stays the same.
    Input {
        after: Duration,
        event: Event,
        agave: Option<Outcome>,
    },
    /// The node has voted, and Agave's tower is this after the same vote.
    Vote(Lockouts),
}

/// An input. Validators are known by their index.
pub(crate) enum Event {
    Block {
        slot: Slot,
        parent: Slot,
        leader: usize,
        landed: Vec<(usize, Lockouts)>,
    },
    Gossip {
        voter: usize,
        slot: Slot,
    },
    Has {
        voter: usize,
        slot: Slot,
    },
    Saved,
}

/// A decision, in terms that both clients share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub heaviest: Slot,
    pub reset: Option<Slot>,
    pub switch: Switch,
    pub vote: Result<Slot, Refusal>,
}

/// Why there is no vote. Agave lists every reason and we give the first, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refusal {
    NotNewer,
    LockedOut,
    Switch,
    Threshold { stake: u64 },
    Propagation,
}

/// Parses histories that follow each other.
pub(crate) fn parse(text: &str) -> Vec<History> {
    let mut histories: Vec<History> = Vec::new();
    for line in text.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        if let ["history", seed, node, ending, stakes @ ..] = &words[..] {
            let stakes = stakes.iter().map(|stake| number(stake)).collect();
            let is_divided = *ending == "divided";
            histories.push(History {
                seed: number(seed),
                node: index(node),
                is_divided,
                stakes,
                steps: Vec::new(),
            });
            continue;
        }

        let History { stakes, steps, .. } = histories.last_mut().expect("a header comes first");
        match &words[..] {
            ["start", root, saved_vote] => steps.push(Step::Start {
                root: slot(root),
                saved_vote: slot(saved_vote),
            }),
            ["vote", tower] => steps.push(Step::Vote(lockouts(tower))),
            ["agave", decision @ ..] => {
                let Some(Step::Input { agave, .. }) = steps.last_mut() else {
                    panic!("no input before `{line}`")
                };
                *agave = Some(outcome(decision, stakes.iter().sum()));
            }
            [kind, after_ms, details @ ..] => {
                let after = Duration::from_millis(number(after_ms));
                steps.push(Step::Input {
                    after,
                    event: event(kind, details),
                    agave: None,
                });
            }
            _ => panic!("unknown line `{line}`"),
        }
    }
    histories
}

fn event(kind: &str, details: &[&str]) -> Event {
    match (kind, details) {
        ("block", [block, parent, leader, towers @ ..]) => {
            let mut landed = Vec::new();
            for tower in towers {
                let (voter, tower) = tower.split_once('=').expect("VOTER=TOWER");
                landed.push((index(voter), lockouts(tower)));
            }
            Event::Block {
                slot: slot(block),
                parent: slot(parent),
                leader: index(leader),
                landed,
            }
        }
        ("gossip", [voter, voted]) => Event::Gossip {
            voter: index(voter),
            slot: slot(voted),
        },
        ("has", [voter, block]) => Event::Has {
            voter: index(voter),
            slot: slot(block),
        },
        ("saved", []) => Event::Saved,
        _ => panic!("unknown input `{kind}`"),
    }
}

fn outcome(words: &[&str], total: u64) -> Outcome {
    let [heaviest, reset, switch, verdict @ ..] = words else {
        panic!("a short decision: {words:?}")
    };
    let switch = match *switch {
        "same" => Switch::SameFork,
        "proof" => Switch::Proven,
        failed => Switch::Failed {
            stake: number(failed.strip_prefix("failed=").expect("a switch")),
            total,
        },
    };
    let vote = match verdict[0].strip_prefix("vote=") {
        Some(voted) => Ok(slot(voted)),
        None => Err(verdict.iter().map(|word| refusal(word)).min().expect("a reason")),
    };
    Outcome {
        heaviest: slot(heaviest),
        reset: (*reset != "-").then(|| slot(reset)),
        switch,
        vote,
    }
}

fn refusal(word: &str) -> Refusal {
    match word {
        "not_newer" => Refusal::NotNewer,
        "locked_out" => Refusal::LockedOut,
        "switch" => Refusal::Switch,
        "propagation" => Refusal::Propagation,
        _ => Refusal::Threshold {
            stake: number(word.strip_prefix("threshold=").expect("a reason")),
        },
    }
}

/// Reads a tower whose votes are each written relative to the one above.
fn lockouts(text: &str) -> Lockouts {
    let (votes, root_gap) = text
        .split_once('/')
        .map_or((text, None), |(votes, gap)| (votes, Some(number(gap))));
    let mut votes = votes.split(',');
    let (mut slot, mut confirmations) = (number(votes.next().expect("a vote")), 1);

    let mut stack = vec![(slot, confirmations)];
    for vote in votes {
        let (gap, skipped) = vote.split_once('+').unwrap_or((vote, "0"));
        slot -= number(gap);
        confirmations += 1 + skipped.parse::<u32>().expect("a count");
        stack.push((slot, confirmations));
    }
    stack.reverse();
    Lockouts::from_parts(&stack, root_gap.map(|gap| slot - gap))
}

fn number(word: &str) -> u64 {
    word.parse().unwrap_or_else(|_| panic!("`{word}` is not a number"))
}

fn index(word: &str) -> usize {
    usize::try_from(number(word)).expect("an index")
}

fn slot(word: &str) -> Slot {
    Slot::new(number(word))
}
