//! Checks recorded reads against the model. `tools/answers/README.md` has the limits of each rule.

mod history;
mod promises;
mod state;

use crate::{
    answer::{Answer, CLEANED_UP, EXPIRED, Refusal},
    model::{Fork, Model},
    question::{Question, Topic},
    read::Read,
};
use promises::{Promises, Timeline};
use serde::Serialize;
use std::{collections::BTreeMap, fmt};
use sundog_rpc::{Commitment, error::INVALID_PARAMS};
use sundog_types::Hash;

/// A finding quotes this much of its call's parameters.
const PARAMS_CHARS: usize = 200;

/// What every response must satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rule {
    State,
    Supply,
    History,
    Confirmed,
    Failure,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::State => "a response shows the state at its slot",
            Self::Supply => "supply is conserved",
            Self::History => "history is whole and has no gaps",
            Self::Confirmed => "what was confirmed stays confirmed",
            Self::Failure => "no node or call fails without a reason",
        })
    }
}

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub rule: Rule,
    /// What happened instead.
    pub detail: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broke \"{}\": {}", self.rule, self.detail)
    }
}

/// Whether one read is right.
type Verdict = Result<(), Finding>;

fn broken(rule: Rule, detail: String) -> Verdict {
    Err(Finding { rule, detail })
}

/// What the reads of a run showed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// For each method, how many results were checked. Errors are checked too, but not counted.
    pub results: BTreeMap<&'static str, u64>,
    /// How many reads asked for a block that had been purged.
    pub cleaned_up: u64,
    /// The first for each rule and method.
    pub violations: Vec<Finding>,
}

/// What is known when one read is checked.
struct Context<'a> {
    model: &'a Model,
    kept: &'a Fork,
    /// What the same process had reported before the read began.
    promised: Promises,
    commitment: Commitment,
    first_available: u64,
    may_expire: bool,
}

/// Checks reads, which are sorted by their ends. `tip` is the bank hash of a confirmed block that is at least as new as
/// any that they report as confirmed.
#[must_use]
pub fn check(model: &Model, tip: &Hash, reads: &[Read]) -> Report {
    let kept = model.fork(tip);
    let mut timeline = Timeline::default();
    let mut violations = BTreeMap::new();
    let mut report = Report {
        results: Question::METHODS.into_iter().map(|method| (method, 0)).collect(),
        ..Report::default()
    };

    for read in reads {
        let question = &read.exchange.question;
        let answer = &read.exchange.answer;
        let context = Context {
            model,
            kept: &kept,
            promised: timeline.before(read),
            commitment: question.commitment,
            first_available: read.exchange.first_available,
            may_expire: read.may_expire,
        };
        timeline.add(read);

        match answer {
            Answer::Refused(refusal) => report.cleaned_up += u64::from(refusal.code == CLEANED_UP),
            _ => *report.results.entry(question.method()).or_default() += 1,
        }
        if let Err(Finding { rule, detail }) = judge(&context, &question.topic, answer) {
            let method = question.method();
            let call = || {
                format!(
                    "node-{} {method} {:.PARAMS_CHARS$}",
                    read.node,
                    question.params().to_string()
                )
            };
            violations
                .entry((rule, method))
                .or_insert_with(|| format!("{}: {detail}", call()));
        }
    }

    for ((rule, _), detail) in violations {
        report.violations.push(Finding { rule, detail });
    }
    report
}

fn judge(context: &Context<'_>, topic: &Topic, answer: &Answer) -> Verdict {
    match (topic, answer) {
        (_, Answer::Broken(why)) => broken(Rule::Failure, why.clone()),
        (_, Answer::Refused(refusal)) if refusal.code == EXPIRED && context.may_expire => Ok(()),
        (_, Answer::Refused(refusal)) => judge_refusal(context, topic, refusal),
        (_, Answer::State { slot, claims }) => state::judge(context, *slot, claims),
        (Topic::Block(slot) | Topic::BlockNotification(slot), Answer::Block(facts)) => {
            history::block(context, *slot, facts)
        }
        (Topic::BlockTime(slot), Answer::BlockTime(time)) => history::block_time(context, *slot, *time),
        (Topic::Blocks(first, last), Answer::Slots(slots)) => history::slots(context, *first..=*last, slots),
        (Topic::Transaction(signature), Answer::Transaction(found)) => history::transaction(context, signature, *found),
        (Topic::Statuses { signatures, searches }, Answer::Statuses { slot, statuses }) => {
            let mut pairs = signatures.iter().zip(statuses);
            pairs.try_for_each(|(signature, status)| history::status(context, *slot, signature, *searches, *status))
        }
        (Topic::History { address, before, limit }, Answer::History(lines)) => {
            history::of_address(context, address, before.as_ref(), *limit, lines)
        }
        _ => unreachable!("an answer is parsed by its topic"),
    }
}

fn judge_refusal(context: &Context<'_>, topic: &Topic, refusal: &Refusal) -> Verdict {
    let is_right = match topic {
        Topic::Block(slot) | Topic::BlockTime(slot) | Topic::BlockNotification(slot) => {
            return history::missing_block(context, *slot, refusal);
        }
        Topic::Transaction(signature)
        | Topic::History {
            before: Some(signature),
            ..
        } => history::may_refuse(context, signature, refusal),
        // These accounts are created once and never closed.
        Topic::TokenBalance(address) | Topic::LargestHolders(address) => {
            let promised = context.kept.blocks.get(&context.promised.finalized);
            refusal.code == INVALID_PARAMS && !promised.is_some_and(|block| block.accounts.contains_key(address))
        }
        _ => false,
    };

    if is_right {
        return Ok(());
    }
    broken(Rule::Failure, format!("error {}: {}", refusal.code, refusal.message))
}
