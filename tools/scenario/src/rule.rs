//! Rules, read from short sentences: a fact, where it holds, and when.

use crate::{Level, balance::Balance, cheating};
use std::{fmt, str::FromStr};
use sundog_faults::{Refusal, Span, in_words, notation, refuse};
use sundog_reports::telemetry::event::Code;
use sundog_types::Pubkey;

/// All roots are on one chain. This and the next two are checked in every scenario.
pub const NO_TWO_ROOTS: &str = "no two roots";
/// No vote leaves a fork that an earlier one binds it to.
pub const NO_BROKEN_LOCKOUT: &str = "no broken lockout";
/// No node ends by itself, unless its disk is full or corrupt.
pub const NO_NODE_FAILS: &str = "no node fails";
/// Once all is healed and started, all nodes have a new root in the time that their lockouts allow.
pub const RECOVERS: &str = "the cluster recovers";

/// One of each kind, for those who wrote something else.
const EXAMPLES: &str = "finalized within 20 slots; a new block is confirmed on node-2; nothing is finalized for 40 slots; \
    node-2 is leader, leads next, is down, is 10 slots behind, votes, makes a block, reports fork_switch, says 'words'; \
    node-2 counts METRIC, last voted for a duplicate, builds on a duplicate; a duplicate is finalized; there are 2 forks; \
    NAME is processed, confirmed, finalized, refused, expired, paid once; all accepted transfers land or are refused; \
    the balance of ADDRESS is at least 2 SOL; feature GATE is pending, active; \
    NAME is running, exits with 0, fails, prints 'words'; account scans are consistent; rpc p99 < 200 ms; no two roots; the cluster recovers";

/// Whether something is true, and what was found.
pub(crate) type Finding = (bool, String);

/// Something that must hold, or that a step waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    text: String,
    pub(crate) fact: Fact,
    /// The node that it is about. Without one, a fact says itself whether it is about all that run, or any.
    pub(crate) node: Option<usize>,
    pub(crate) is_denied: bool,
    pub(crate) when: When,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum When {
    Unsaid,
    Within(Span),
    For(Span),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fact {
    /// One of the three that are checked anyway.
    Invariant,
    Recovers,
    /// All nodes are beyond the slot that the furthest had at this level.
    Advances(Level),
    /// Any node is.
    Stirs(Level),
    /// All nodes have a block at this level that nobody had made.
    NewBlock(Level),
    Leads,
    LeadsNext,
    Down,
    Behind(u64),
    Votes,
    MakesBlock,
    /// The last votes of the running nodes are on at least so many forks.
    Forks(usize),
    VotedForDuplicate,
    /// The node makes a block whose parent is a duplicate.
    BuildsOnDuplicate,
    DuplicateFinalized,
    ScansConsistent,
    /// An event since the last action, or a current hold, has this code.
    Reports(Code),
    Says(String),
    /// At least so many of a metric, perhaps with this value of a label.
    Counts(u64, String, Option<String>),
    Transfer(String, Fate),
    NonceAdvancedOnce,
    LoadLands {
        may_expire: bool,
    },
    RpcBelow(u64),
    Balance(Balance),
    /// A feature gate is active, or else pending.
    Feature {
        gate: Pubkey,
        is_active: bool,
    },
    /// About the latest run of the user's command with this name.
    Run(String, RunFact),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RunFact {
    Running,
    Exits(i32),
    /// It has exited by itself, with a status other than 0 or by a signal.
    Fails,
    Prints(String),
}

/// What has become of a transfer with a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Reached(Level),
    Refused,
    Expired,
    Paid(u64),
}

impl Fact {
    /// Whether it is about a change since the rule began to be checked.
    pub(crate) const fn is_change(&self) -> bool {
        matches!(
            self,
            Self::Advances(_)
                | Self::Stirs(_)
                | Self::NewBlock(_)
                | Self::Votes
                | Self::MakesBlock
                | Self::BuildsOnDuplicate
        )
    }

    fn of_cluster(words: &[&str]) -> Option<Self> {
        Some(match words {
            ["the", "cluster", "recovers"] => Self::Recovers,
            [word] => Self::Advances(level(word)?),
            ["nothing", "is", word] | ["nothing", word] => Self::Stirs(level(word)?),
            ["a", "new", "block", "is", word] => Self::NewBlock(level(word)?),
            ["there", "are", count, "forks"] => Self::Forks(count.parse().ok().filter(|count| *count >= 2)?),
            ["a" | "no", "duplicate", "is", "finalized" | "finalised"] => Self::DuplicateFinalized,
            ["account", "scans", "are", "consistent"] => Self::ScansConsistent,
            ["the", "nonce", "advanced", "once"] => Self::NonceAdvancedOnce,
            ["all", "accepted", "transfers", "land", rest @ ..] => match rest {
                [] | ["or", "are", "refused"] => Self::LoadLands { may_expire: false },
                ["or", "expire"] => Self::LoadLands { may_expire: true },
                _ => return None,
            },
            ["rpc", "p99", "<", time @ ..] => Self::RpcBelow(notation::millis(&time.concat()).ok()?.try_into().ok()?),
            [name, "is", fate @ ..] => Self::Transfer(
                (*name).to_owned(),
                match fate {
                    ["refused"] => Fate::Refused,
                    ["expired"] => Fate::Expired,
                    ["paid", "once"] => Fate::Paid(1),
                    ["paid", "twice"] => Fate::Paid(2),
                    [word] => Fate::Reached(level(word)?),
                    _ => return None,
                },
            ),
            _ => return None,
        })
    }

    /// The facts in which case matters. `text` is the rule as it was written, and `quoted` is taken from that.
    fn of_exact_words(words: &[&str], text: &str, quoted: &str) -> Result<Option<Self>, Refusal> {
        let as_written = |word: &str| {
            text.split(' ')
                .find(|written| written.eq_ignore_ascii_case(word))
                .unwrap_or_default()
        };
        let run = |name: &str, fact| Some(Self::Run(name.to_owned(), fact));
        Ok(match words {
            ["the", "balance", "of", address, "is", amount @ ..] | ["balance", "of", address, "is", amount @ ..] => {
                let address = as_written(address);
                let Ok(address) = address.parse() else {
                    refuse!("`{address}` is not an address in base58")
                };
                let Some(balance) = Balance::read(address, amount) else {
                    refuse!("write the balance as `2.5 SOL` or `5000 lamports`, perhaps after `at least` or `at most`")
                };
                Some(Self::Balance(balance))
            }
            ["feature", gate, "is", state @ ("pending" | "active")] => Some(Self::Feature {
                gate: cheating::known_gate(as_written(gate))?,
                is_active: *state == "active",
            }),
            [name, "is", "running"] => run(name, RunFact::Running),
            [name, "exits" | "exit", "with", status] => status
                .parse::<u8>()
                .ok()
                .and_then(|status| run(name, RunFact::Exits(status.into()))),
            [name, "fails" | "fail"] => run(name, RunFact::Fails),
            [name, "prints" | "print"] if !quoted.is_empty() => run(name, RunFact::Prints(quoted.to_owned())),
            _ => None,
        })
    }

    fn of_node(words: &[&str], quoted: &str) -> Option<Self> {
        let metric = |name: &str| name.trim_start_matches("sundog_").trim_end_matches("_total").to_owned();
        Some(match words {
            ["is", "leader"] | ["is", "the", "leader"] | ["leads" | "lead"] => Self::Leads,
            ["leads" | "lead", "next"] => Self::LeadsNext,
            ["is", "down"] => Self::Down,
            ["is", slots, "slots" | "slot", "behind"] => Self::Behind(slots.parse().ok()?),
            ["votes" | "vote"] => Self::Votes,
            ["makes" | "make", "a", "block"] => Self::MakesBlock,
            ["last", "voted", "for", "a", "duplicate"] => Self::VotedForDuplicate,
            ["builds" | "build", "on", "a", "duplicate"] => Self::BuildsOnDuplicate,
            ["reports" | "report", name] => Self::Reports(Code::from_name(name)?),
            ["says" | "say"] if !quoted.is_empty() => Self::Says(quoted.to_owned()),
            ["counts" | "count", rest @ ..] => {
                let least = rest.first()?.parse().ok();
                match &rest[usize::from(least.is_some())..] {
                    [name] => Self::Counts(least.unwrap_or(1), metric(name), None),
                    [name, label] => Self::Counts(least.unwrap_or(1), metric(name), Some((*label).to_owned())),
                    _ => return None,
                }
            }
            _ => return None,
        })
    }
}

fn level(word: &str) -> Option<Level> {
    clap::ValueEnum::from_str(&word.replace("ised", "ized"), true).ok()
}

impl Rule {
    /// The rule for a timeline. It marks a transfer's name, which could otherwise pass for a word of the sentence.
    pub(crate) fn narration(&self) -> String {
        match (&self.fact, self.text.split_once(' ')) {
            (Fact::Transfer(name, _), Some((first, rest)))
                if first.eq_ignore_ascii_case(name) && name != cheating::NAME =>
            {
                format!("transfer \"{first}\" {rest}")
            }
            _ => self.text.clone(),
        }
    }
}

impl FromStr for Rule {
    type Err = Refusal;

    fn from_str(text: &str) -> Result<Self, Refusal> {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let quotes = ['\'', '"', '‘', '’', '“', '”'];
        let (before, rest) = text.split_once(quotes).unwrap_or((&text, ""));
        let (exact, after) = rest.rsplit_once(quotes).unwrap_or(("", rest));
        let quoted = &exact.to_lowercase();
        let plain = format!("{before} {after}").to_lowercase().replace('<', " < ");
        let plain = ('0'..='9').fold(plain, |plain, digit| {
            plain.replace(&format!("node {digit}"), &format!("node-{digit}"))
        });
        let mut words: Vec<&str> = plain.split_whitespace().collect();
        let on = words
            .windows(2)
            .position(|pair| pair[0] == "on" && pair[1] != "a")
            .map(|at| words.drain(at..at + 2).skip(1).collect::<String>());
        let on = on.map(|node| notation::node(&node).map_err(Refusal)).transpose()?;
        let starts_time = |at: &usize| match words[*at..] {
            ["for", "a", "duplicate", ..] => false,
            _ => ["within", "for"].contains(&words[*at]),
        };
        let time = (0..words.len()).find(starts_time).map(|at| words.split_off(at));
        let when = match time.as_deref() {
            Some(["within", span @ ..]) => When::Within(span.join(" ").parse()?),
            Some([_, span @ ..]) => When::For(span.join(" ").parse()?),
            _ => When::Unsaid,
        };
        if [NO_TWO_ROOTS, NO_BROKEN_LOCKOUT, NO_NODE_FAILS].contains(&&*words.join(" ")) {
            return Ok(Self {
                text: words.join(" "),
                fact: Fact::Invariant,
                node: None,
                is_denied: false,
                when,
            });
        }
        let is_denied = words
            .iter()
            .filter(|word| ["not", "no", "nothing"].contains(word))
            .count()
            % 2
            == 1;
        words.retain(|word| !["does", "not"].contains(word));
        let (node, fact) = match (words.first().map(|first| notation::node(first)), &words[..]) {
            (_, ["a" | "no", "node", rest @ ..]) => (on, Fact::of_node(rest, quoted)),
            (Some(Ok(node)), [_, rest @ ..]) => (Some(node), Fact::of_node(rest, quoted)),
            _ => (
                on,
                Fact::of_exact_words(&words, &text, exact)?.or_else(|| Fact::of_cluster(&words)),
            ),
        };
        if let (None, [.., "reports" | "report", name]) = (&fact, &words[..])
            && Code::from_name(name).is_none()
        {
            refuse!(
                "`{name}` is not an event code; use one from docs/reference/scenarios.md#event-codes, such as fork_switch or lost_tower"
            );
        }
        let Some(fact) = fact else {
            refuse!("`{text}` is not a rule; write one like these: {EXAMPLES}")
        };
        Ok(Self {
            text,
            fact,
            node,
            is_denied,
            when,
        })
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

in_words!(Rule, "finalized within 20 slots");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeline_marks_the_name_of_a_transfer() {
        let narration = |text: &str| text.parse::<Rule>().unwrap().narration();
        assert_eq!(
            narration("gone is not processed on node-2"),
            "transfer \"gone\" is not processed on node-2"
        );
        for unchanged in ["node-2 is down", "cheat is finalized"] {
            assert_eq!(narration(unchanged), unchanged);
        }
    }

    #[test]
    fn a_sentence_gives_the_fact_the_node_and_the_time() {
        let read = |text: &str| {
            text.parse()
                .map(
                    |Rule {
                         fact,
                         node,
                         is_denied,
                         when,
                         ..
                     }| (fact, node, is_denied, when),
                )
                .unwrap()
        };
        let (within, lasting) = (When::Within(Span::Slots(20)), When::For(Span::Millis(2_000)));
        assert_eq!(
            read("Finalised  within 20 slots on node 2"),
            (Fact::Advances(Level::Finalized), Some(2), false, within)
        );
        assert_eq!(
            read("nothing is confirmed for 2 s"),
            (Fact::Stirs(Level::Confirmed), None, true, lasting)
        );
        assert_eq!(
            read("node-1 does not vote for 2s"),
            (Fact::Votes, Some(1), true, lasting)
        );
        assert_eq!(
            read("a node says ‘not for 5’ within 20 slots"),
            (Fact::Says("not for 5".into()), None, false, within)
        );
        assert_eq!(
            read("no node reports dead_slot"),
            (Fact::Reports(Code::DeadSlot), None, true, When::Unsaid)
        );
        assert!(
            "node-1 reports dead"
                .parse::<Rule>()
                .is_err_and(|why| why.0.contains("`dead` is not an event code"))
        );
        assert_eq!(read("rpc p99<200ms"), (Fact::RpcBelow(200), None, false, When::Unsaid));
        assert_eq!(
            read("rent is not paid twice"),
            (Fact::Transfer("rent".into(), Fate::Paid(2)), None, true, When::Unsaid)
        );
    }
}
