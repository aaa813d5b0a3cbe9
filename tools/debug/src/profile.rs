//! Charges every compute unit of a transaction to a call stack.
//!
//! An instruction costs one unit, and the runtime has read the meter around each syscall and invocation.

use crate::{
    report::{CostKind, FunctionCost, Profile, StackCost},
    steps::{Effect, INSTRUCTION_BYTES, effect},
    traced::{Call, Traced},
};
use indexmap::{IndexMap, IndexSet};
use std::{cmp::Reverse, collections::HashMap, rc::Rc};
use sundog_types::{Pubkey, compact::CompactSort};

/// The most distinct call stacks. Beyond it, a new stack's units go to its deepest known caller, so the sum still holds.
const STACKS_MAX: usize = 20_000;
const HEAP: &str = "[larger heap]";
const FORFEITED: &str = "[forfeited by the failure]";

#[derive(PartialEq, Eq, Hash)]
struct Label {
    program: Pubkey,
    program_name: String,
    kind: CostKind,
    name: Rc<str>,
}

/// The call tree. The programs' code bounds the labels and the chains.
#[derive(Default)]
struct Tree {
    labels: IndexSet<Label>,
    /// The own units of each node, by its parent and its label.
    nodes: IndexMap<(Option<usize>, usize), u64>,
    /// The labels at each program counter of each program, outermost first.
    chains: HashMap<Pubkey, Vec<Option<Vec<usize>>>>,
}

pub(crate) fn of(traced: &Traced) -> Profile {
    let mut tree = Tree::default();
    for call in traced.callees(None) {
        tree.add_call(None, call);
    }
    tree.into_profile()
}

impl Tree {
    fn label(&mut self, call: Call<'_>, kind: CostKind, name: &str) -> usize {
        let label = Label {
            program: call.invocation.program,
            program_name: call.program_name(),
            kind,
            name: name.into(),
        };
        self.labels.insert_full(label).0
    }

    fn child(&mut self, parent: Option<usize>, label: usize) -> usize {
        match (self.nodes.get_index_of(&(parent, label)), parent) {
            (Some(node), _) => node,
            (None, Some(parent)) if self.nodes.len() >= STACKS_MAX => parent,
            (None, _) => self.nodes.insert_full((parent, label), 0).0,
        }
    }

    fn add_call(&mut self, parent: Option<usize>, call: Call<'_>) {
        let invocation = call.invocation;
        let label = self.label(call, CostKind::Program, &call.program_name());
        let node = self.child(parent, label);
        if invocation.counters.is_empty() {
            self.nodes[node] += invocation.units;
            for callee in call.traced.callees(Some(call.index)) {
                self.add_callee(node, callee);
            }
            return;
        }

        self.add_steps(node, call);
        let syscalls: u64 = invocation.syscalls.iter().map(|syscall| syscall.units).sum();
        let used = invocation.counters.len() as u64 + syscalls + invocation.heap_units;
        let forfeited = if invocation.error.is_some() {
            invocation.units.saturating_sub(used)
        } else {
            0
        };
        for (name, units) in [(HEAP, invocation.heap_units), (FORFEITED, forfeited)] {
            let label = self.label(call, CostKind::Overhead, name);
            let overhead = self.child(Some(node), label);
            self.nodes[overhead] += units;
        }
    }

    /// The meter has charged a callee's units to its caller too.
    fn add_callee(&mut self, caller: usize, callee: Call<'_>) {
        self.nodes[caller] -= callee.invocation.units;
        self.add_call(Some(caller), callee);
    }

    fn add_steps(&mut self, program: usize, call: Call<'_>) {
        let invocation = call.invocation;
        let mut chains = self.chains.remove(&invocation.program).unwrap_or_default();
        chains.resize(invocation.code.len() / INSTRUCTION_BYTES, None);
        // The node below which the running function hangs, and that function's first step.
        let (mut base, mut entry) = (program, 0);
        let mut callers = Vec::new();
        // The labels and nodes of the previous step. Most steps share them, which saves their lookups.
        let mut path: Vec<(usize, usize)> = Vec::new();
        for (step, counter) in invocation.counters.iter().enumerate() {
            let chain = chains[*counter as usize].get_or_insert_with(|| self.chain(call, step, entry));
            path.truncate(
                path.iter()
                    .zip(chain.iter())
                    .take_while(|((known, _), label)| known == *label)
                    .count(),
            );
            let mut node = path.last().map_or(base, |(_, node)| *node);
            for label in &chain[path.len()..] {
                node = self.child(Some(node), *label);
                path.push((*label, node));
            }
            self.nodes[node] += 1;

            match effect(invocation, step) {
                Effect::Call => {
                    callers.push((base, entry));
                    (base, entry) = (node, step + 1);
                    path.clear();
                }
                Effect::Exit => {
                    (base, entry) = callers.pop().unwrap_or_default();
                    path.clear();
                }
                Effect::Syscall(syscall) => {
                    let label = self.label(call, CostKind::Syscall, &syscall.name);
                    let node = self.child(Some(node), label);
                    self.nodes[node] += syscall.units;
                    if let Some(callee) = syscall.callee {
                        self.add_callee(node, call.traced.call(callee));
                    }
                }
                _ => {}
            }
        }
        self.chains.insert(invocation.program, chains);
    }

    fn chain(&mut self, call: Call<'_>, step: usize, entry: usize) -> Vec<usize> {
        let mut names: Vec<String> = call
            .frames(step)
            .into_iter()
            .rev()
            .filter_map(|frame| frame.function)
            .collect();
        if names.is_empty() {
            names.push(if entry == 0 {
                "entrypoint".to_owned()
            } else {
                format!("function_{:#x}", call.address(entry))
            });
        }
        names
            .iter()
            .map(|name| self.label(call, CostKind::Function, name))
            .collect()
    }

    fn into_profile(self) -> Profile {
        let unused = |Label {
                          program_name,
                          kind,
                          name,
                          ..
                      }: &Label| FunctionCost {
            name: name.to_string(),
            program: program_name.clone(),
            kind: *kind,
            own: 0,
            total: 0,
        };
        let mut functions: Vec<FunctionCost> = self.labels.iter().map(unused).collect();
        let mut stacks = Vec::new();
        for (&(parent, label), &units) in self.nodes.iter().filter(|(_, units)| **units > 0) {
            let upward = std::iter::successors(Some((parent, label)), |(parent, _)| {
                Some(*self.nodes.get_index((*parent)?)?.0)
            });
            let mut labels: Vec<usize> = upward.map(|(_, label)| label).collect();
            let frames = labels
                .iter()
                .rev()
                .map(|label| Rc::clone(&self.labels[*label].name))
                .collect();
            stacks.push(StackCost {
                frames,
                kind: self.labels[label].kind,
                units,
            });

            // A recursive function counts once in its total.
            functions[label].own += units;
            labels.compact_sort();
            labels.dedup();
            for label in labels {
                functions[label].total += units;
            }
        }
        functions.retain(|function| function.total > 0);
        functions.compact_sort_by_key(|function| Reverse((function.own, function.total)));
        Profile {
            units: self.nodes.values().sum(),
            functions,
            stacks,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_tree_charges_new_stacks_to_their_caller() {
        let mut tree = Tree::default();
        let root = tree.child(None, 0);
        for label in 1..STACKS_MAX {
            assert_eq!(tree.child(Some(root), label), label);
        }
        assert_eq!(
            (tree.child(Some(7), 1), tree.child(Some(root), 9), tree.nodes.len()),
            (7, 9, STACKS_MAX)
        );
    }
}
