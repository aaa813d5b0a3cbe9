//! Finds the decisions in the workspace's code, and the branches that a test can make each of them take.
//!
//! Most conditional jumps are a decision with two branches. The exceptions keep out what no test could reach, and what
//! the author never wrote:
//! - The comparisons of a `match` form one decision, with a branch for each value and one for the rest.
//! - The jumps of an inlined dependency, such as `?` or `checked_add`, form one decision at the calling line. Its branches
//!   are the different places at which the caller goes on.
//! - A branch that can only panic is left out, unless the source asks for the panic.
//! - Destructors are left out.

use super::jumps::{Jumps, Step, Test};
use indexmap::IndexMap;

/// The functions behind the checks that the compiler adds. They can share a line with an assertion.
const COMPILER_CHECKS: [&str; 2] = ["::panic_bounds_check", "::panic_const"];
const DESTRUCTORS: [&str; 2] = ["core::ptr::drop_", "core::mem::drop"];

/// Identifies a line of the workspace.
pub(super) type LineId = u32;

/// What the text of a line says about its jumps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Role {
    #[default]
    Ordinary,
    /// Its panic is a check that the author wrote.
    Assertion,
    /// It only ends a block, where the compiler tests what must be dropped.
    BlockEnd,
}

/// Where an instruction comes from.
#[derive(Clone, Debug, Default)]
pub(super) struct Site {
    /// Its line in the workspace, and those of the calls that it was inlined into.
    pub lines: Vec<LineId>,
    /// That of the first line.
    pub role: Role,
    /// The function outside the workspace that the first line calls, if the instruction was inlined from there.
    pub dependency: Option<String>,
    /// The function that it was compiled into.
    pub function: Option<String>,
    /// Its line in that function, if the function is the workspace's.
    pub outer_line: Option<LineId>,
}

/// A conditional jump's program counter, and whether it is taken.
pub(super) type Edge = (usize, bool);

/// A place where the code goes one of several ways.
#[derive(Debug)]
pub(super) struct Fork {
    /// Its first jump.
    pub counter: usize,
    pub line: LineId,
    /// The call that this copy was inlined into.
    pub caller: Option<LineId>,
    /// At least two. Any of a branch's edges takes it.
    pub branches: Vec<Vec<Edge>>,
}

/// Edges of one decision with the same outcome are one branch.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Outcome {
    /// This jump found its constant. Arms that only differ in a value have one target, so that cannot identify them.
    Equal(usize),
    GoesOnAt(usize),
}

struct Program<'a> {
    jumps: Jumps,
    sites: &'a [Site],
}

impl Role {
    pub(crate) fn of(text: &str) -> Self {
        let code = text.split("//").next().unwrap_or_default().trim();
        if ["assert!", "assert_eq!", "assert_ne!", "panic!"]
            .iter()
            .any(|name| code.contains(name))
        {
            Self::Assertion
        } else if matches!(code, "}" | "};") {
            Self::BlockEnd
        } else {
            Self::Ordinary
        }
    }
}

impl Site {
    fn is_same(&self, other: &Self) -> bool {
        self.lines == other.lines && self.dependency == other.dependency
    }

    fn is_destructor(&self) -> bool {
        match &self.dependency {
            Some(name) if DESTRUCTORS.iter().any(|start| name.starts_with(start)) => true,
            _ => self.role == Role::BlockEnd,
        }
    }
}

/// The decisions of a build. `sites` has an entry for each instruction of `code`.
pub(super) fn find(code: &[u8], is_v2: bool, sites: &[Site]) -> Vec<Fork> {
    let mut starts = vec![0];
    for (start, pair) in (1..).zip(sites.windows(2)) {
        if pair.iter().all(|site| site.function.is_some()) && pair[0].function != pair[1].function {
            starts.push(start);
        }
    }
    let program = Program {
        jumps: Jumps::new(code, is_v2, &starts),
        sites,
    };
    assert_eq!(program.jumps.steps.len(), sites.len());

    // Each jump points to an earlier one of its decision, or to itself.
    let mut leaders = Vec::from_iter(0..sites.len());
    let mut exits = Vec::new();
    for (counter, test, line) in program.tests() {
        for (is_taken, start) in [(false, counter + 1), (true, test.target)] {
            if !program.jumps.can_return(start) && !program.is_assertion(start) {
                continue;
            }
            if let Some(next) = program.next_in_decision(counter, test, start) {
                let (own, other) = (leader(&leaders, counter), leader(&leaders, next));
                leaders[own.max(other)] = own.min(other);
            } else {
                exits.push((
                    (counter, is_taken),
                    line,
                    program.outcome((counter, is_taken), test, start),
                ));
            }
        }
    }

    let mut groups = IndexMap::<(usize, LineId), IndexMap<Outcome, Vec<Edge>>>::new();
    for (edge, line, outcome) in exits {
        groups
            .entry((leader(&leaders, edge.0), line))
            .or_default()
            .entry(outcome)
            .or_default()
            .push(edge);
    }
    let mut forks = Vec::new();
    for ((counter, line), branches) in groups {
        if branches.len() > 1 {
            let caller = sites[counter].lines.get(1).copied();
            forks.push(Fork {
                counter,
                line,
                caller,
                branches: branches.into_values().collect(),
            });
        }
    }
    forks
}

fn leader(leaders: &[usize], mut counter: usize) -> usize {
    while leaders[counter] != counter {
        counter = leaders[counter];
    }
    counter
}

impl Program<'_> {
    /// The conditional jumps of the workspace's code, each with its program counter and line.
    fn tests(&self) -> Vec<(usize, Test, LineId)> {
        let mut tests = Vec::new();
        let mut function_line = None;
        for (counter, site) in self.sites.iter().enumerate() {
            if self.jumps.is_start[counter] {
                function_line = site.outer_line;
            }
            // The optimizer takes the line from a jump that it has merged. It may still be an untested check, so it is
            // listed at the call or at the start of its function.
            let line = site.lines.first().copied().or(function_line);
            if let (Step::Test(test), Some(line)) = (self.jumps.steps[counter], line)
                && !site.is_destructor()
            {
                tests.push((counter, test, line));
            }
        }
        tests
    }

    /// Whether a path ends in a panic that the workspace's source asks for.
    fn is_assertion(&self, start: usize) -> bool {
        let Some(call) = self.jumps.path(start).find(|counter| self.jumps.is_dead_end(*counter)) else {
            return false;
        };
        let callee = match self.jumps.steps[call] {
            Step::Call(Some(callee)) => self.sites.get(callee),
            _ => None,
        };
        // A function of the workspace that never returns is its own way to fail.
        if callee.is_some_and(|site| site.outer_line.is_some()) {
            return true;
        }

        let name = callee.and_then(|site| site.function.as_deref());
        let is_added = name.is_some_and(|name| COMPILER_CHECKS.iter().any(|check| name.contains(check)));
        self.sites[call].role == Role::Assertion && self.sites[call].dependency.is_none() && !is_added
    }

    /// The jump that a path leads to, if that only refines the decision of the jump at `counter`.
    fn next_in_decision(&self, counter: usize, test: Test, start: usize) -> Option<usize> {
        let last = self.jumps.path(start).last()?;
        let Step::Test(next) = self.jumps.steps[last] else {
            return None;
        };
        if !self.sites[counter].is_same(&self.sites[last]) {
            return None;
        }
        if self.sites[counter].dependency.is_some() {
            return Some(last);
        }

        // The conditions of `a || b` stay apart, since either may be the untested one. So does a loop's jump to itself.
        let changes_subject = |counter: usize| match self.jumps.steps[counter] {
            Step::Next(written) => written == test.subject,
            step => matches!(step, Step::Call(_)),
        };
        let has_same_subject = test.subject.is_some() && next.subject == test.subject;
        (has_same_subject && last != counter && !self.jumps.path(start).any(changes_subject)).then_some(last)
    }

    fn outcome(&self, (counter, is_taken): Edge, test: Test, start: usize) -> Outcome {
        let site = &self.sites[counter];
        if site.dependency.is_none() && test.jumps_if_equal == Some(is_taken) {
            return Outcome::Equal(counter);
        }

        let mut end = start;
        for counter in self.jumps.path(start) {
            end = counter;
            if site.dependency.is_none() || !site.is_same(&self.sites[counter]) {
                break;
            }
        }
        Outcome::GoesOnAt(end)
    }
}
