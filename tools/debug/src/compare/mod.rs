//! Replays everything that a cluster executes with one change: the upcoming feature gates, or another build of a program.
//!
//! Each transaction starts from the state that it saw, so a difference does not carry over to later ones. A transaction
//! counts once for each error that it had, and its first block takes the place of its preflight.

mod execution;
mod gates;
mod location;
mod programs;
pub mod report;

pub use programs::Build;

use crate::{Workspace, nodes};
use execution::Execution;
use gates::Upcoming;
use indexmap::IndexMap;
use programs::Programs;
use report::{Cause, Comparison, Difference, Location, Units, Values};
use std::collections::BTreeSet;
use sundog_reports::queries::{
    Reply, Source,
    executions::{self, ExecutionKind, Executions},
};
use sundog_runtime::bank::retained::{Recording, Replayer};
use sundog_types::Signature;

/// About 100 MB of results. Further transactions make the comparison incomplete.
const TRANSACTIONS_MAX: usize = 100_000;
/// The causes whose line is looked up, which takes up to a second each. Further ones are listed without it.
const LOCATIONS_MAX: usize = 50;

/// Compares the executions of any number of nodes and clusters.
pub struct Comparer {
    workspace: Workspace,
    change: Change,
    replayer: Replayer,
    programs: Programs,
    /// By message hash and error.
    transactions: IndexMap<(String, Option<String>), Entry>,
    capacity: usize,
    is_overflowing: bool,
    locations: IndexMap<Kind, Option<Location>>,
}

enum Change {
    Gates(Upcoming),
    Build(Build),
}

struct Entry {
    landed: bool,
    /// `None` if the change does not concern it.
    result: Result<Option<Compared>, String>,
}

struct Compared {
    difference: Option<(Kind, Difference)>,
    /// Each instruction's label, with its units before and after.
    units: Vec<(String, u64, u64)>,
}

/// What the differences with one cause have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Kind {
    gates: Vec<&'static str>,
    instructions: Vec<String>,
    error: Option<Values>,
    /// Without indexes and offsets, which vary with the values.
    fields: BTreeSet<String>,
    has_return_data: bool,
}

impl Comparer {
    /// Compares with another build of a program, or without one, with the gates that mainnet has not activated.
    #[must_use]
    pub fn new(workspace: &Workspace, build: Option<Build>) -> Self {
        Self {
            workspace: workspace.clone(),
            change: build.map_or_else(|| Change::Gates(Upcoming::default()), Change::Build),
            replayer: Replayer::default(),
            programs: Programs::new(workspace),
            transactions: IndexMap::new(),
            capacity: TRANSACTIONS_MAX,
            is_overflowing: false,
            locations: IndexMap::new(),
        }
    }

    /// Compares a page of one node's executions.
    pub fn read_page(&mut self, node: &dyn Source, page: &Reply<Executions>) {
        let key = |run: &executions::Execution| (run.message_hash.clone(), run.error.clone());
        let has_landed = |run: &executions::Execution| run.kind == ExecutionKind::Block;
        let in_blocks = BTreeSet::from_iter(page.executions.iter().filter(|run| has_landed(run)).map(key));

        for run in &page.executions {
            let (key, landed) = (key(run), has_landed(run));
            let known = self.transactions.get(&key);
            let is_done = known.is_some_and(|known| known.result.is_ok() && (known.landed || !landed));
            if is_done || !landed && in_blocks.contains(&key) {
                continue;
            }
            if known.is_none() && self.transactions.len() == self.capacity {
                self.is_overflowing = true;
                continue;
            }

            let mut result = nodes::recording(node, page.node.0, run.id).and_then(|recording| self.compare(recording));
            if let Ok(Some(Compared {
                difference: Some((_, difference)),
                ..
            })) = &mut result
            {
                difference.signature = run
                    .signature
                    .clone()
                    .filter(|text| *text != Signature::default().to_string());
                (difference.slot, difference.landed) = (run.slot.get(), landed);
            }
            self.transactions.insert(key, Entry { landed, result });
        }
    }

    fn compare(&mut self, recording: Recording) -> Result<Option<Compared>, String> {
        let own = Execution::new(&mut self.replayer, recording)?;
        if let Some(mismatch) = own.recording.verdict.differences(&own.trace.verdict).into_iter().next() {
            return Err(mismatch);
        }
        let Some(changed) = self.changed(&own) else {
            return Ok(None);
        };
        let other = Execution::new(&mut self.replayer, changed)?;
        let [before, after] = if matches!(self.change, Change::Gates(_)) {
            [&own, &other]
        } else {
            [&other, &own]
        };

        let mut units = Vec::new();
        // An instruction that ends early only seems cheaper.
        if before.outcome.error == after.outcome.error {
            for (old, new) in before.instructions().zip(after.instructions()) {
                units.push((self.programs.label(&own, old), old.units, new.units));
            }
        }

        let Some(difference) = before.difference(after, &mut self.programs.idls) else {
            return Ok(Some(Compared {
                difference: None,
                units,
            }));
        };
        let kind = self.kind(&own, [before, after], &difference);
        if self.locations.len() < LOCATIONS_MAX && !self.locations.contains_key(&kind) {
            let mut found = location::find([before, after], &difference, &self.workspace);
            if let (Some(found), Change::Build(_)) = (found.as_mut().filter(|found| found.is_before), &self.change) {
                // The workspace no longer has the source of an earlier build.
                found.text = None;
            }
            self.locations.insert(kind.clone(), found);
        }
        Ok(Some(Compared {
            difference: Some((kind, difference)),
            units,
        }))
    }

    /// The inputs with the change, unless it does not concern this transaction.
    fn changed(&mut self, own: &Execution) -> Option<Recording> {
        let build = match &mut self.change {
            Change::Build(build) => build,
            Change::Gates(upcoming) => {
                let missing = upcoming.missing(&own.recording);
                return (!missing.is_empty()).then(|| gates::with(&own.recording, &missing));
            }
        };

        let previous = build.target();
        build.observe(own, &mut self.programs);
        if build.target() != previous {
            // A program that fits better runs for the first time, so no earlier transaction concerns it.
            self.locations.clear();
            for result in self
                .transactions
                .values_mut()
                .filter_map(|entry| entry.result.as_mut().ok())
            {
                *result = None;
            }
        }
        let target = build
            .target()
            .filter(|target| own.trace.invocations.iter().any(|call| call.program == *target))?;
        own.recording.with_program(&target, &build.elf)
    }

    fn kind(&mut self, own: &Execution, [before, after]: [&Execution; 2], difference: &Difference) -> Kind {
        let mut gates = Vec::new();
        if let Change::Gates(upcoming) = &mut self.change {
            let responsible = upcoming.responsible(&mut self.replayer, &before.recording, &after.outcome);
            gates.extend(responsible.iter().map(|gate| gate.name));
        }

        // Of two failures, the earlier one is where the executions diverge.
        let failures = after
            .instructions()
            .chain(before.instructions())
            .filter(|call| call.error.is_some());
        let involved = match failures
            .min_by_key(|call| call.instruction)
            .filter(|_| difference.error.is_some())
        {
            Some(failed) => vec![failed],
            None => own.instructions().filter(|call| !call.counters.is_empty()).collect(),
        };
        let mut instructions = Vec::from_iter(involved.into_iter().map(|call| self.programs.label(own, call)));
        instructions.dedup();

        let changes = difference.accounts.iter().flat_map(|account| &account.changes.fields);
        let fields = changes
            .filter_map(|change| change.field.split('[').next())
            .map(str::to_owned)
            .collect();
        let has_return_data = difference.return_data.is_some();
        Kind {
            gates,
            instructions,
            error: difference.error.clone(),
            fields,
            has_return_data,
        }
    }

    /// Hands over all that was found.
    pub fn finish(&mut self) -> Comparison {
        let mut comparison = Comparison::default();
        let has_transactions = self.transactions.values().any(|entry| entry.result.is_ok());
        let mut failures = self
            .transactions
            .values()
            .filter_map(|entry| entry.result.as_ref().err());
        if let Some(why) = failures.next() {
            let count = 1 + failures.count();
            comparison.incomplete.push(format!(
                "{count} of the transactions were not compared, the first because {why}"
            ));
        }
        if self.is_overflowing {
            comparison.incomplete.push(format!(
                "only {} transactions were compared; split the suite",
                self.capacity
            ));
        }

        match &self.change {
            Change::Gates(upcoming) => comparison.gates = Some(upcoming.report(has_transactions)),
            Change::Build(build) if has_transactions => match build.chosen() {
                Ok(program) => comparison.program = Some(program),
                Err(why) => {
                    comparison.incomplete.push(why);
                    return comparison;
                }
            },
            Change::Build(_) => {}
        }

        self.add_results(&mut comparison);
        if comparison.transactions == 0 && comparison.incomplete.is_empty() {
            comparison.incomplete.push(String::from(if has_transactions {
                "the suite's chain already has every gate that can be tried; leave out --activate-feature"
            } else {
                "no transaction called a deployed program; load it with --bpf-program or Anchor.toml, and make the \
                 tests use SOLANA_RPC_URL"
            }));
        }
        comparison
    }

    fn add_results(&mut self, comparison: &mut Comparison) {
        let mut causes = IndexMap::<Kind, Vec<Difference>>::new();
        let mut rows = IndexMap::<String, Units>::new();
        for compared in self
            .transactions
            .drain(..)
            .filter_map(|(_, entry)| entry.result.ok().flatten())
        {
            comparison.transactions += 1;
            if let Some((kind, difference)) = compared.difference {
                comparison.changed += 1;
                causes.entry(kind).or_default().push(difference);
            }

            for (instruction, before, after) in compared.units {
                let growth = 100.0 * (after as f64 - before as f64) / before.max(1) as f64;
                let first = Units {
                    instruction: instruction.clone(),
                    growth_max: growth,
                    ..Units::default()
                };
                let row = rows.entry(instruction).or_insert(first);
                row.calls += 1;
                row.before += before;
                row.after += after;
                row.growth_max = row.growth_max.max(growth);
            }
        }

        for (kind, transactions) in causes {
            let location = self.locations.swap_remove(&kind).flatten();
            comparison.causes.push(Cause {
                gates: kind.gates,
                instructions: kind.instructions,
                location,
                transactions,
            });
        }
        comparison.units = rows.into_values().collect();
        comparison
            .units
            .sort_by(|left, right| right.growth_max.total_cmp(&left.growth_max));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use sundog_reports::queries::{NodeId, Silence, Unanswered};

    /// A node that has evicted every recording.
    struct Forgetful;

    impl Source for Forgetful {
        fn get(&self, _: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
            Ok(vec![Reply {
                node: NodeId(0),
                name: "node-0".to_owned(),
                facts: json!({"recording": null}),
            }])
        }

        fn miss(&self, _: Silence) {}
    }

    #[test]
    fn transactions_that_are_gone_or_beyond_the_capacity_make_it_incomplete() {
        let run = |id: u64| json!({"id": id, "message_hash": id.to_string(), "kind": "block", "slot": 1, "parent_hash": "", "units": 1});
        let facts = serde_json::from_value(json!({"executions": [run(0), run(1), run(2)]})).unwrap();
        let mut comparer = Comparer {
            capacity: 2,
            ..Comparer::new(&Workspace::new("".as_ref()), None)
        };
        comparer.read_page(
            &Forgetful,
            &Reply {
                node: NodeId(0),
                name: String::new(),
                facts,
            },
        );

        let Comparison {
            transactions,
            incomplete,
            ..
        } = comparer.finish();
        assert_eq!((transactions, incomplete.len()), (0, 2));
        assert!(incomplete[0].starts_with("2 of the transactions were not compared, the first because no node has"));
        assert!(incomplete[1].starts_with("only 2 transactions"));
    }
}
