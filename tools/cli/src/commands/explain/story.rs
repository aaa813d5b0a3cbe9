//! What became of one transaction, from the answers of all nodes.

use super::{arguments, blame::Blame, output::Output, trace};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use sundog_console::nodes::Nodes;
use sundog_debug::report::{Report, Run};
use sundog_reports::queries::{
    Reply, Unanswered, decodable,
    explanation::{Balance, Call, Explanation, InstructionDetails},
    query,
    transaction::{BlockReport, Fate, TransactionReport},
};
use sundog_reports::telemetry::trace::Outcome;
use sundog_runtime::bank::retained::Kind;
use sundog_server::dashboard::WorkspaceIdls;
use sundog_types::{RpcSlot, Signature};

/// Every node's report on a transaction, decoded with the workspace's IDLs.
pub(super) fn ask(
    nodes: &Nodes,
    signature: Signature,
    idls: &mut WorkspaceIdls,
) -> Result<Vec<Reply<TransactionReport>>, Unanswered> {
    let mut reports = query::transaction(signature).ask(nodes)?;
    for report in &mut reports {
        decodable::visit_transaction(&mut report.facts, &mut |part| idls.decode(part));
    }
    Ok(reports)
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Succeeded,
    Failed,
    Dropped,
    Pending,
    Rejected,
    Simulated,
}

/// What became of a transaction, according to the node that knows the most.
pub(super) struct Story {
    status: Status,
    headline: String,
    pub slot: Option<RpcSlot>,
    explanation: Option<Explanation>,
    /// The accounts and arguments of each instruction of the explanation.
    details: Vec<InstructionDetails>,
    /// The paragraphs about its trace.
    trace: Vec<String>,
    /// The names that the workspace's builds give to the programs that ran, by address.
    names: BTreeMap<String, String>,
}

impl Story {
    fn new(status: Status, headline: impl Into<String>) -> Self {
        Self {
            status,
            headline: headline.into(),
            slot: None,
            explanation: None,
            details: Vec::new(),
            trace: Vec::new(),
            names: BTreeMap::new(),
        }
    }

    /// `None` if no node knows the transaction.
    pub(super) fn of(reports: &[Reply<TransactionReport>]) -> Option<Self> {
        Some(match Outcome::of(reports) {
            Outcome::Landed(block) => Self::of_block(block),
            Outcome::Purged | Outcome::Unknown => return None,
            Outcome::Dropped((name, mark)) | Outcome::RolledBack(_, Some((name, mark))) => {
                Self::new(Status::Dropped, format!("dropped: {name} {}", mark.words))
            }
            // Without any step, no node is retrying it.
            Outcome::RolledBack(..) if reports.iter().all(|report| report.steps.is_empty()) => {
                Self::new(Status::Dropped, "dropped: its block was abandoned")
            }
            Outcome::RolledBack(..) => Self::new(Status::Pending, "not landed: its block was abandoned"),
            Outcome::Pending => match Outcome::latest_outbid(reports) {
                Some((name, mark)) => Self::new(Status::Pending, format!("not landed yet: {name} {}", mark.words)),
                None => Self::new(Status::Pending, "not landed yet: it is on its way to a leader"),
            },
            Outcome::Rejected((name, rejection)) => {
                let rejected = match &rejection.why {
                    Some(why) => format!("rejected by {name} ({why})"),
                    None => format!("rejected by the preflight of {name}"),
                };
                let headline = format!("{rejected}, so it was never sent and paid no fee");
                Self {
                    explanation: rejection.explanation.clone(),
                    details: rejection.details.clone(),
                    ..Self::new(Status::Rejected, headline)
                }
            }
        })
    }

    fn of_block(block: &BlockReport) -> Self {
        let (status, ending) = ending(block.error.as_deref());
        let fate = match block.fate {
            Fate::Finalized => "finalized",
            Fate::Confirmed => "confirmed",
            Fate::Open | Fate::Abandoned => "not confirmed yet",
        };
        let story = Self::new(status, format!("{ending} in slot {}, which is {fate}", block.slot));
        Self {
            slot: Some(block.slot),
            explanation: block.explanation.clone(),
            details: block.details.clone(),
            ..story
        }
    }

    /// The story of a transaction of which only a retained execution is left.
    pub(super) fn of_run(run: &Run) -> Self {
        let (status, ending) = ending(run.error.as_deref());
        let slot = RpcSlot::new(run.slot);
        if run.kind == Kind::Block {
            Self {
                slot: Some(slot),
                ..Self::new(status, format!("{ending} in slot {slot}, which has been purged"))
            }
        } else {
            Self::new(
                Status::Simulated,
                format!("{ending} in a simulation on slot {slot}, and is in no block"),
            )
        }
    }

    /// A missing trace is only worth a line if a deployed program ran and the transaction failed.
    pub(super) fn with_trace(mut self, report: &Report) -> Self {
        let mut logs = self.explanation.iter().flat_map(|explanation| &explanation.logs);
        let has_run_program = logs.any(|line| line.ends_with(" compute units") || line.starts_with("Program log:"));
        if report.unavailable.is_none() || has_run_program && self.error_line().is_some() {
            self.trace = trace::lines(report);
        }
        if let Some(run) = &report.execution
            && matches!(self.status, Status::Pending | Status::Dropped)
            && !self.trace.is_empty()
        {
            self.trace.insert(0, format!("traced as it ran in {}", run.label()));
        }
        for program in &report.programs {
            self.names
                .extend(program.name.clone().map(|name| (program.address.clone(), name)));
        }
        self
    }

    fn is_simulated(&self) -> bool {
        matches!(self.status, Status::Rejected | Status::Simulated)
    }

    pub(super) fn error_line(&self) -> Option<String> {
        self.explanation.as_ref()?.error_line()
    }

    fn blame(&self) -> Option<Blame> {
        Blame::of(self.explanation.as_ref()?, &self.details)
    }

    pub(super) fn output(&self) -> Output {
        let json = json!({
            "status": self.status,
            "summary": self.headline,
            "slot": self.slot,
            "simulated": self.is_simulated(),
            "explanation": self.explanation,
            "details": self.explanation.as_ref().map(|_| &self.details),
            "logged_error": self.blame(),
        });
        Output {
            json,
            lines: self.lines(),
            path: Vec::new(),
        }
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.headline.clone()];
        let Some(explanation) = &self.explanation else {
            return [lines, self.trace.clone()].concat();
        };
        lines.extend(explanation.error_line().map(|line| format!("error: {line}")));
        let blame = self.blame();
        lines.extend(blame.iter().flat_map(Blame::lines));
        let Explanation {
            instructions,
            logs,
            compute_units,
            fee,
            balances,
            ..
        } = explanation;
        let label = if self.is_simulated() { "simulated " } else { "" };
        // Preflight can refuse a transaction without running it, and then has no figures.
        if !self.is_simulated() || !balances.is_empty() {
            lines.push(format!(
                "{label}fee: {fee} lamports; {label}compute units: {}",
                compute_units.unwrap_or(0)
            ));
        }
        lines.extend_from_slice(&self.trace);

        let blamed = blame.and_then(|blame| blame.index);
        let sections = [
            (
                "instructions".to_owned(),
                instruction_lines(instructions, &self.details, &self.names, blamed),
            ),
            (format!("{label}balances"), balance_lines(balances)),
            (format!("{label}logs"), log_lines(logs)),
        ];
        for (title, rows) in sections.into_iter().filter(|(_, rows)| !rows.is_empty()) {
            lines.extend([String::new(), title].into_iter().chain(rows));
        }
        lines
    }
}

const fn ending(error: Option<&str>) -> (Status, &'static str) {
    if error.is_some() {
        (Status::Failed, "failed")
    } else {
        (Status::Succeeded, "succeeded")
    }
}

/// `blamed` is the index of the failing instruction's account that failed a constraint.
fn instruction_lines(
    instructions: &[Call],
    details: &[InstructionDetails],
    names: &BTreeMap<String, String>,
    blamed: Option<usize>,
) -> Vec<String> {
    let culprit = instructions.iter().rposition(|call| call.failed);
    let mut lines = Vec::new();
    for (
        index,
        Call {
            path,
            depth,
            program,
            program_name,
            name,
            ..
        },
    ) in instructions.iter().enumerate()
    {
        let name = name.as_ref().map(|name| format!(": {name}")).unwrap_or_default();
        let mark = if Some(index) == culprit {
            "   <-- failed here"
        } else {
            ""
        };
        let indent = "  ".repeat(depth + 1);
        let program = program_name.as_ref().or(names.get(program)).unwrap_or(program);
        lines.push(format!("{indent}{path} {program}{name}{mark}"));

        let Some(details) = details.get(index) else { continue };
        for line in arguments::lines(details, blamed.filter(|_| Some(index) == culprit)) {
            lines.push(format!("{indent}    {line}"));
        }
    }
    lines
}

/// A log's further lines are indented more, so that a program cannot pass them off as the runtime's.
fn log_lines(logs: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for log in logs {
        for (index, line) in log.lines().enumerate() {
            lines.push(format!("{}{line}", if index == 0 { "  " } else { "      " }));
        }
    }
    lines
}

/// Token accounts, and other accounts whose balance changed.
fn balance_lines(balances: &[Balance]) -> Vec<String> {
    let line = |Balance {
                    address,
                    before,
                    after,
                    token,
                }: &Balance| {
        let token = token
            .as_ref()
            .map(|token| format!("; {} -> {} of mint {}", token.before, token.after, token.mint));
        format!(
            "  {address:<44}  {before} -> {after} lamports{}",
            token.unwrap_or_default()
        )
    };
    let shown = balances
        .iter()
        .filter(|balance| balance.before != balance.after || balance.token.is_some());
    let mut lines: Vec<String> = shown.map(line).collect();
    if lines.len() < balances.len() {
        lines.push(format!("  {} more unchanged", balances.len() - lines.len()));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn story(facts: &[Value]) -> Vec<String> {
        let answer = |(node, facts): (usize, &Value)| Reply {
            node: sundog_reports::queries::NodeId::ALL,
            name: format!("node-{node}"),
            facts: serde_json::from_value(facts.clone()).unwrap(),
        };
        Story::of(&facts.iter().enumerate().map(answer).collect::<Vec<_>>())
            .expect("it is known")
            .lines()
    }

    #[test]
    fn the_first_of_the_best_reasons_is_the_cause() {
        let step = |at, blame, words| json!({"steps": [{"at": at, "blame": blame, "words": words}]});
        let facts = [
            step(1, 1, "was not leading"),
            step(2, 2, "was overloaded"),
            step(3, 2, "found no blockhash"),
        ];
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
        assert_eq!(
            lines[1..4],
            [
                "simulated fee: 5000 lamports; simulated compute units: 0",
                "",
                "simulated balances"
            ]
        );
        assert!(
            lines[4].ends_with("9 -> 4 lamports") && lines[5..] == ["  1 more unchanged"],
            "{lines:?}"
        );
        assert_eq!(
            rejected(json!([])).len(),
            1,
            "a simulation that never ran has no figures"
        );
    }

    #[test]
    fn an_instruction_is_listed_although_an_older_node_sends_no_details() {
        let call = json!({"path": "1", "depth": 0, "program": "Vault", "failed": false, "head": []});
        let calls = [serde_json::from_value(call).unwrap()];
        assert_eq!(instruction_lines(&calls, &[], &BTreeMap::new(), None), ["  1 Vault"]);

        let names = [("Vault".to_owned(), "vault".to_owned())].into();
        assert_eq!(
            instruction_lines(&calls, &[], &names, None),
            ["  1 vault"],
            "a build gives it the stack's name"
        );
    }

    #[test]
    fn a_failed_constraint_has_its_account_and_values_below_the_error_even_without_a_trace() {
        let logs = [
            "Program Shop invoke [1]",
            "Program log: AnchorError caused by account: till. Error Code: ConstraintHasOne. Error Number: 2001. Error",
            "Program log: Left: 1",
            "Program log: Right: 2",
            "Program Shop failed: custom program error: 0x7d1",
        ];
        let call = json!({"path": "1", "depth": 0, "program": "Shop", "failed": true, "head": []});
        let error = json!({"text": "0x7d1", "code": 2_001});
        let explanation = json!({"error": error, "instructions": [call], "logs": logs, "fee": 0, "balances": []});
        let accounts = ["A", "B"].map(|address| json!({"address": address, "signer": false, "writable": false}));
        let details = json!([{"accounts": accounts, "data": "", "decoded": {"account_names": ["owner", "till"]}}]);

        let lines = story(&[json!({"rejection": {"explanation": explanation, "details": details}})]);
        assert_eq!(
            lines[1..5],
            ["error: 0x7d1", "  account: till (B)", "  left:    1", "  right:   2"]
        );
        assert_eq!(lines[8..10], ["      owner: A", "      till: B   <-- this account"]);
    }

    #[test]
    fn an_account_that_init_finds_in_use_is_named_below_the_error() {
        let logs = [
            "Program Shop invoke [1]",
            "Program System invoke [2]",
            "Allocate: account Address { address: B, base: None } already in use",
            "Program System failed: custom program error: 0x0",
            "Program Shop failed: custom program error: 0x0",
        ];
        let call = |path, depth| json!({"path": path, "depth": depth, "program": "P", "failed": true, "head": []});
        let (error, calls) = (json!({"text": "0x0", "code": 0}), [call("1", 0), call("1.1", 1)]);
        let explanation = json!({"error": error, "instructions": calls, "logs": logs, "fee": 0, "balances": []});
        let accounts = ["A", "B"].map(|address| json!({"address": address, "signer": false, "writable": false}));

        for (decoded, named) in [
            (json!({"account_names": ["owner", "till"]}), "till (B)"),
            (json!(null), "B"),
        ] {
            let details =
                json!([{"accounts": accounts, "data": "", "decoded": decoded}, {"accounts": accounts, "data": ""}]);
            let lines = story(&[json!({"rejection": {"explanation": explanation, "details": details}})]);
            assert_eq!(lines[2], format!("  account: {named}"));
        }
    }

    #[test]
    fn a_log_with_a_line_break_takes_two_lines() {
        let logs = ["Program log: panicked at a.rs:5:3:\noverflow".to_owned()];
        assert_eq!(
            log_lines(&logs),
            ["  Program log: panicked at a.rs:5:3:", "      overflow"]
        );
    }

    #[test]
    fn a_block_that_one_node_knows_to_be_abandoned_is_no_success() {
        let block = |fate| json!({"blocks": [{"slot": 8, "fate": fate}]});
        assert_eq!(
            story(&[block("open"), block("abandoned")]),
            ["dropped: its block was abandoned"]
        );
    }
}
