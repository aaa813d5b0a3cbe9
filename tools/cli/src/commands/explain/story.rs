//! What became of one transaction, from the answers of all nodes.

use super::{arguments, text, trace};
use anyhow::bail;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::cmp::Reverse;
use sundog_debug::report::{Kind, Report, Run};
use sundog_watch::{
    Answer,
    explanation::{Balance, Call, Explanation},
};

const UNKNOWN: &str = "no running node knows this transaction; it was not sent here, or has been purged";

/// What became of a transaction, according to the node that knows the most.
pub(super) struct Story {
    status: &'static str,
    headline: String,
    slot: Value,
    explanation: Value,
    /// The accounts and arguments of each instruction of the explanation.
    details: Value,
    /// The paragraphs about its trace.
    trace: Vec<String>,
}

impl Story {
    pub(super) fn of(answers: &[(String, Answer)]) -> anyhow::Result<Self> {
        let all = |key: &'static str| {
            answers.iter().flat_map(move |(name, answer)| {
                answer.facts[key].as_array().into_iter().flatten().map(move |each| (name, each))
            })
        };
        let rank = |block: &Value| ["open", "confirmed", "finalized"].iter().position(|fate| block["fate"] == *fate);
        // A node that is cut off still takes a block for open after the others have abandoned it.
        let is_abandoned =
            |slot: &Value| all("blocks").any(|(_, block)| block["slot"] == *slot && block["fate"] == "abandoned");
        let standing = all("blocks")
            .map(|(_, block)| block)
            .filter(|block| rank(block) > Some(0) || !is_abandoned(&block["slot"]));
        let landed = standing.max_by_key(|block| (rank(block), block["slot"].as_u64()));
        if landed.is_none() && answers.iter().any(|(_, answer)| answer.facts["is_purged"] == true) {
            bail!(UNKNOWN);
        }

        let rejected = answers.iter().find(|(_, answer)| answer.facts["rejection"].is_object());
        let cause = all("steps").max_by_key(|(_, step)| (step["blame"].as_u64(), Reverse(step["at"].as_u64())));
        let (status, headline, execution) = match (landed, rejected, cause) {
            (Some(block), ..) => {
                let status = if block["error"].is_null() { "succeeded" } else { "failed" };
                let fate = if block["fate"] == "open" { "not confirmed yet" } else { text(&block["fate"]) };
                (status, format!("{status} in slot {}, which is {fate}", block["slot"]), block)
            }
            (None, _, Some((name, step))) if step["blame"] != 0 => {
                ("dropped", format!("dropped: {name} {}", text(&step["words"])), &Value::Null)
            }
            (None, _, Some(_)) if all("blocks").next().is_some() => {
                ("pending", "not landed: its block was abandoned".to_owned(), &Value::Null)
            }
            (None, _, Some(_)) => ("pending", "not landed yet: it is on its way to a leader".to_owned(), &Value::Null),
            (None, Some((name, answer)), None) => (
                "rejected",
                format!("rejected by the preflight of {name}, so it was never sent and paid no fee"),
                &answer.facts["rejection"],
            ),
            (None, None, None) if all("blocks").next().is_some() => {
                ("dropped", "dropped: its block was abandoned".to_owned(), &Value::Null)
            }
            (None, None, None) => bail!(UNKNOWN),
        };
        let slot = landed.map(|block| block["slot"].clone()).unwrap_or_default();
        Ok(Self {
            status,
            headline,
            slot,
            explanation: execution["explanation"].clone(),
            details: execution["details"].clone(),
            trace: Vec::new(),
        })
    }

    /// The story of a transaction of which only a retained execution is left.
    pub(super) fn of_run(run: &Run) -> Self {
        let ending = if run.error.is_some() { "failed" } else { "succeeded" };
        let (status, headline, slot) = match run.kind {
            Kind::Block => (ending, format!("{ending} in slot {}, which has been purged", run.slot), run.slot.into()),
            _ => {
                ("simulated", format!("{ending} in a simulation on slot {}, and is in no block", run.slot), Value::Null)
            }
        };
        Self { status, headline, slot, explanation: Value::Null, details: Value::Null, trace: Vec::new() }
    }

    pub(super) fn slot(&self) -> Option<u64> {
        self.slot.as_u64()
    }

    /// A missing trace is only worth a line if a deployed program ran and the transaction failed.
    pub(super) fn with_trace(mut self, report: &Report) -> Self {
        let mut logs = self.explanation["logs"].as_array().into_iter().flatten().map(text);
        let has_run_program = logs.any(|line| line.ends_with(" compute units") || line.starts_with("Program log:"));
        if report.unavailable.is_none() || has_run_program && self.error_line().is_some() {
            self.trace = trace::lines(report);
        }
        if let Some(run) = &report.execution
            && matches!(self.status, "pending" | "dropped")
            && !self.trace.is_empty()
        {
            self.trace.insert(0, format!("traced as it ran in {}", run.label()));
        }
        self
    }

    fn is_simulated(&self) -> bool {
        matches!(self.status, "rejected" | "simulated")
    }

    pub(super) fn error_line(&self) -> Option<String> {
        Explanation::deserialize(&self.explanation).ok()?.error_line()
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "status": self.status,
            "summary": self.headline,
            "slot": self.slot,
            "simulated": self.is_simulated(),
            "explanation": self.explanation,
            "details": self.details,
        })
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.headline.clone()];
        let Ok(explanation) = Explanation::deserialize(&self.explanation) else {
            return [lines, self.trace.clone()].concat();
        };
        lines.extend(explanation.error_line().map(|line| format!("error: {line}")));
        let Explanation { instructions, logs, compute_units, fee, balances, .. } = &explanation;
        let label = if self.is_simulated() { "simulated " } else { "" };
        // Preflight can refuse a transaction without running it, and then has no figures.
        if !self.is_simulated() || !balances.is_empty() {
            lines.push(format!("{label}fee: {fee} lamports; {label}compute units: {}", compute_units.unwrap_or(0)));
        }
        lines.extend_from_slice(&self.trace);
        let sections = [
            ("instructions".to_owned(), instruction_lines(instructions, &self.details)),
            (format!("{label}balances"), balance_lines(balances)),
            (format!("{label}logs"), logs.iter().map(|line| format!("  {line}")).collect()),
        ];
        for (title, rows) in sections.into_iter().filter(|(_, rows)| !rows.is_empty()) {
            lines.extend([String::new(), title].into_iter().chain(rows));
        }
        lines
    }
}

fn instruction_lines(instructions: &[Call], details: &Value) -> Vec<String> {
    let culprit = instructions.iter().rposition(|call| call.failed);
    let mut lines = Vec::new();
    for (index, Call { path, depth, program, program_name, name, .. }) in instructions.iter().enumerate() {
        let name = name.as_ref().map(|name| format!(": {name}")).unwrap_or_default();
        let mark = if Some(index) == culprit { "   <-- failed here" } else { "" };
        let indent = "  ".repeat(depth + 1);
        lines.push(format!("{indent}{path} {}{name}{mark}", program_name.as_ref().unwrap_or(program)));
        lines.extend(arguments::lines(&details[index]).iter().map(|line| format!("{indent}    {line}")));
    }
    lines
}

/// Token accounts, and other accounts whose balance changed.
fn balance_lines(balances: &[Balance]) -> Vec<String> {
    let line = |Balance { address, before, after, token }: &Balance| {
        let token = token.as_ref().map(|token| format!("; {} -> {} of mint {}", token.before, token.after, token.mint));
        format!("  {address:<44}  {before} -> {after} lamports{}", token.unwrap_or_default())
    };
    let shown = balances.iter().filter(|balance| balance.before != balance.after || balance.token.is_some());
    let mut lines: Vec<String> = shown.map(line).collect();
    if lines.len() < balances.len() {
        lines.push(format!("  {} more unchanged", balances.len() - lines.len()));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn story(facts: &[Value]) -> Vec<String> {
        let answer = |(node, facts): (usize, &Value)| {
            (format!("node-{node}"), Answer { node: sundog_watch::Who::ALL, facts: facts.clone() })
        };
        Story::of(&facts.iter().enumerate().map(answer).collect::<Vec<_>>()).expect("it is known").lines()
    }

    #[test]
    fn the_first_of_the_best_reasons_is_the_cause() {
        let step = |at, blame, words| json!({"steps": [{"at": at, "blame": blame, "words": words}]});
        let facts = [step(1, 1, "was not leading"), step(2, 2, "was overloaded"), step(3, 2, "found no blockhash")];
        assert_eq!(story(&facts), ["dropped: node-1 was overloaded"]);
    }

    #[test]
    fn the_figures_of_a_rejected_transaction_are_labeled_as_simulated() {
        let rejected = |balances: Value| {
            let explanation = json!({"instructions": [], "logs": [], "fee": 5_000, "balances": balances});
            story(&[json!({"rejection": {"explanation": explanation}})])
        };
        let balances =
            json!([{"address": "a", "before": "9", "after": "4"}, {"address": "b", "before": "1", "after": "1"}]);
        let lines = rejected(balances);
        assert_eq!(lines[1..4], ["simulated fee: 5000 lamports; simulated compute units: 0", "", "simulated balances"]);
        assert!(lines[4].ends_with("9 -> 4 lamports") && lines[5..] == ["  1 more unchanged"], "{lines:?}");
        assert_eq!(rejected(json!([])).len(), 1, "a simulation that never ran has no figures");
    }

    #[test]
    fn a_block_that_one_node_knows_to_be_abandoned_is_no_success() {
        let block = |fate| json!({"blocks": [{"slot": 8, "fate": fate}]});
        assert_eq!(story(&[block("open"), block("abandoned")]), ["dropped: its block was abandoned"]);
    }
}
