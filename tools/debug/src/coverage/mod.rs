//! Traces everything that a cluster executes, for coverage and for `SBF_TRACE_DIR`.
//!
//! A transaction runs in preflight, on every node, and perhaps on several forks. Its message identifies it, because a
//! simulation needs no signature. It counts once for each line and branch that any of its executions reached.

#[cfg(test)]
mod branch_tests;
mod branches;
mod decisions;
mod jumps;
mod lines;
mod retrying;
mod summary;
mod survey;
#[cfg(test)]
mod tests;
mod trace_files;

pub(crate) use summary::Decision;
pub use summary::{BranchShare, Coverage, FileCoverage, Share};
pub use survey::Survey;

use crate::{
    Workspace,
    nodes::{UNSUPPORTED, recording, run_of},
    report::Run,
};
use lines::{Lines, Reached};
use retrying::Retrying;
use std::{
    collections::{BTreeMap, VecDeque},
    path::{Path, PathBuf},
    rc::Rc,
    sync::{Mutex, PoisonError},
};
use sundog_reports::queries::{Reply, Source, Unanswered, executions::Executions, query};
use sundog_runtime::bank::retained::{Kind, LANDED_MAX, SIMULATED_MAX};
use sundog_types::Pubkey;

/// Transactions that are remembered: as many as a node can still list. The oldest is forgotten.
const TRANSACTIONS_MAX: usize = LANDED_MAX + SIMULATED_MAX;
/// Outcomes that are remembered for one transaction. Further ones are traced every time.
const OUTCOMES_MAX: usize = 8;
/// Further warnings are dropped.
const WARNINGS_MAX: usize = 100;

/// Hears of each page of executions, with the node that can still be asked for their state.
pub type Observer = Box<dyn FnMut(&dyn Source, &Reply<Executions>) + Send>;

/// Gathers the executions of any number of nodes and clusters.
#[derive(Default)]
pub struct Collector {
    lines: Option<Lines>,
    trace_dir: Option<PathBuf>,
    /// The lock is never taken. It lets threads share a collector, which they could not do with a bare closure.
    observer: Option<Mutex<Observer>>,
    /// By message hash.
    recent: BTreeMap<String, Transaction>,
    oldest_first: VecDeque<String>,
    transactions: u64,
    warnings: Vec<String>,
    /// Whether an execution may be missing.
    has_gap: bool,
}

#[derive(Default)]
struct Transaction {
    outcomes: Vec<Outcome>,
    reached: Reached,
}

/// Executions of one message that agree in all of this are taken to have run the same code.
#[derive(PartialEq)]
struct Outcome {
    kind: Kind,
    parent_hash: String,
    result: (Option<String>, u64),
}

impl Collector {
    /// It counts the lines of a workspace, writes register traces to a directory, or both.
    #[must_use]
    pub fn new(workspace: Option<Workspace>, trace_dir: Option<PathBuf>) -> Self {
        Self {
            lines: workspace.map(Lines::new),
            trace_dir,
            ..Self::default()
        }
    }

    /// The same collector, which also shows every page to `observer`.
    #[must_use]
    pub fn with_observer(self, observer: Observer) -> Self {
        Self {
            observer: Some(Mutex::new(observer)),
            ..self
        }
    }

    /// The same collector, which can tell if the tests replace a build that `survey` found measurable.
    #[must_use]
    pub fn after(mut self, survey: &Survey) -> Self {
        if let Some(lines) = &mut self.lines {
            lines.measurable.clone_from(&survey.measurable);
        }
        self
    }

    /// Traces a page of one node's executions from the ID `next` on, and returns the ID to continue with.
    ///
    /// # Errors
    /// If the node does not respond to several attempts.
    pub fn read_page(&mut self, node: &dyn Source, mut next: u64) -> Result<u64, Unanswered> {
        let node = &Retrying::new(node);
        let reply = query::executions_from(next)
            .ask(node)?
            .pop()
            .ok_or(Unanswered(Vec::new()))?;
        if reply.is_supported == Some(false) {
            self.warn(UNSUPPORTED.to_owned());
        }
        if let Some(observer) = &mut self.observer {
            observer.get_mut().unwrap_or_else(PoisonError::into_inner)(node, &reply);
        }

        for execution in reply.facts.executions {
            if execution.id != next {
                self.warn("transactions may be missing, because they came faster than they could be traced".to_owned());
            }
            next = execution.id.saturating_add(1);
            if let Err(why) = self.add(node, run_of(reply.node, execution)) {
                self.warn(format!("a transaction may be missing: {why}"));
            }
        }
        Ok(next)
    }

    fn add(&mut self, nodes: &dyn Source, run: Run) -> Result<(), String> {
        let outcome = Outcome {
            kind: run.kind,
            parent_hash: run.parent_hash,
            result: (run.error, run.units),
        };
        let known = self
            .recent
            .get(&run.message_hash)
            .map_or(&[][..], |transaction| &transaction.outcomes);
        // Other tools count every file, so a block that only repeats its preflight gets none.
        let trace_dir = self
            .trace_dir
            .clone()
            .filter(|_| known.iter().all(|other| other.result != outcome.result));
        if known.contains(&outcome) || self.lines.is_none() && trace_dir.is_none() {
            return Ok(());
        }

        let recording = Rc::new(recording(nodes, run.node, run.id)?);
        let (trace, write_error) = trace_files::trace(&recording, trace_dir)?;
        if let Some(why) = write_error {
            self.note(format!(
                "a trace was not written ({why}); check SBF_TRACE_DIR and its disk"
            ));
        }
        if let Some(difference) = recording.verdict.differences(&trace.verdict).into_iter().next() {
            return Err(difference);
        }

        self.remember(&run.message_hash);
        let transaction = self.recent.entry(run.message_hash).or_default();
        if transaction.outcomes.len() < OUTCOMES_MAX {
            transaction.outcomes.push(outcome);
        }
        let Some(lines) = &mut self.lines else { return Ok(()) };
        for invocation in &trace.invocations {
            if let Some(elf) = recording
                .elf(&invocation.program)
                .filter(|_| !invocation.counters.is_empty())
            {
                lines.count(elf, &invocation.program, &invocation.counters, &mut transaction.reached);
            }
        }
        self.take_notes();
        Ok(())
    }

    /// Counts the register traces that LiteSVM wrote to a directory. Each distinct call of one of the workspace's
    /// programs counts as a transaction, since the files do not say which calls belong together.
    pub fn read_traces(&mut self, directory: &Path) {
        let Some(lines) = &mut self.lines else { return };
        let workspace = lines.workspace.clone();
        let result = trace_files::read_all(directory, &workspace, &mut |elf, counters| {
            lines.count(elf, &Pubkey::default(), counters, &mut Reached::default());
            self.transactions += 1;
        });
        self.take_notes();
        if let Err(why) = result {
            self.warn(format!("transactions may be missing: {why}"));
        }
    }

    fn remember(&mut self, message_hash: &str) {
        if self.recent.contains_key(message_hash) {
            return;
        }
        self.transactions += 1;
        self.recent.insert(message_hash.to_owned(), Transaction::default());
        self.oldest_first.push_back(message_hash.to_owned());
        if self.oldest_first.len() > TRANSACTIONS_MAX {
            self.recent.remove(&self.oldest_first.pop_front().unwrap_or_default());
        }
    }

    fn take_notes(&mut self) {
        for note in self.lines.as_mut().map(Lines::take_notes).unwrap_or_default() {
            self.note(note);
        }
    }

    /// Records a reason why the result may be incomplete.
    pub fn warn(&mut self, warning: String) {
        self.has_gap = true;
        self.note(warning);
    }

    fn note(&mut self, warning: String) {
        if self.warnings.len() < WARNINGS_MAX && !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// The distinct warnings so far, oldest first.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The coverage of every program in the workspace, including those that never ran.
    #[must_use]
    pub fn finish(mut self) -> Coverage {
        let files = self.lines.as_mut().map(Lines::files).unwrap_or_default();
        self.take_notes();
        let is_complete = !self.has_gap && !self.lines.is_some_and(|lines| lines.has_gap);
        Coverage {
            transactions: self.transactions,
            files,
            warnings: self.warnings,
            is_complete,
        }
    }
}
