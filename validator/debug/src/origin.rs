//! Finds the step at which a program made the error that it returned.
//!
//! By the time a program exits, the function that failed has long returned, and destructors and logging have run. So this
//! follows the error code backward, from r0 to the instruction that first held it.

use crate::{
    flow::Flow,
    steps::{Effect, effect, open_calls},
    symbols::Frame,
    traced::Call,
};
use std::collections::HashSet;

/// How far from an error's constant the branch that chose it is looked for.
const BRANCH_DISTANCE_MAX: usize = 2_000;

/// `exit` is the invocation's last step.
pub(crate) fn of_error(call: Call<'_>, exit: usize) -> usize {
    if let Some(step) = logged_by_anchor(call, exit) {
        return step;
    }

    // A custom code is in the low half of r0, and one of `ProgramError`'s own in the high half.
    let is_custom = call.operand(exit) as u32 != 0;
    let mut flow = call.flow(exit, &[0], if is_custom { 1 } else { 1 << 4 });
    if !is_custom && let Some(variant) = flow.first.and_then(|step| converted_variant(call, step)) {
        flow = variant;
    }
    let Some(first) = flow.first else { return exit };

    // The line that asked for a conversion says more than the conversion.
    let mut step = deciding_branch(call, first, flow.second.unwrap_or(exit)).unwrap_or(first);
    let mut calls = open_calls(call.invocation, step);
    while call.frames(step).last().is_some_and(is_conversion)
        && let Some(caller) = calls.pop()
    {
        step = caller;
    }
    step
}

/// The last step on the line that Anchor's `err!` or `require!` logged.
fn logged_by_anchor(call: Call<'_>, exit: usize) -> Option<usize> {
    let (file, line) = call.traced.trace.logs.iter().rev().find_map(|log| thrown_in(log, call.operand(exit)))?;
    let is_there =
        |frame: &Frame| frame.line == Some(line) && frame.file.as_ref().is_some_and(|path| path.ends_with(file));
    let mut seen = HashSet::new();
    (0..exit).rev().find(|step| seen.insert(call.invocation.counters[*step]) && call.frames(*step).iter().any(is_there))
}

fn thrown_in(log: &str, code: u64) -> Option<(&str, u32)> {
    let (place, rest) = log.strip_prefix("Program log: AnchorError thrown in ")?.split_once(". Error Code")?;
    let (file, line) = place.rsplit_once(':').filter(|_| rest.contains(&format!("Error Number: {code}.")))?;
    Some((file, line.parse().ok()?))
}

/// A `match` turns a `ProgramError` into its code. If `step` is an arm of that, this follows the variant that it tested.
fn converted_variant(call: Call<'_>, step: usize) -> Option<Flow> {
    let frames = call.frames(step);
    let may_be_inlined = frames.first().is_none_or(|inner| inner.function.as_deref() == Some("entrypoint"));
    if !may_be_inlined && !frames.iter().any(is_conversion) {
        return None;
    }
    let flow = (0..step).rev().find_map(|step| match effect(call.invocation, step) {
        Effect::Branch { left, right } => Some(call.flow(step, &[left, right.unwrap_or(left)], 1)),
        _ => None,
    })?;
    // A variant is a constant. A test of the program's input is already the cause.
    (flow.memory.is_empty() && flow.first.is_some()).then_some(flow)
}

/// Compilers load an error's constant ahead of the checks that may need it. The last check before its use is the one that
/// failed.
fn deciding_branch(call: Call<'_>, loaded: usize, used: usize) -> Option<usize> {
    if !matches!(effect(call.invocation, loaded), Effect::Move { .. }) {
        return None;
    }
    let mut branch = None;
    let mut depth = 0;
    for step in (loaded..used).take(BRANCH_DISTANCE_MAX) {
        match effect(call.invocation, step) {
            Effect::Call => depth += 1,
            Effect::Exit if depth == 0 => break,
            Effect::Exit => depth -= 1,
            Effect::Branch { .. } if depth == 0 && !call.frames(step).iter().any(is_destructor) => branch = Some(step),
            _ => {}
        }
    }
    branch
}

fn is_conversion(frame: &Frame) -> bool {
    frame.function.as_ref().is_some_and(|name| ["::from", "::into", "_to_u64"].iter().any(|end| name.ends_with(end)))
}

fn is_destructor(frame: &Frame) -> bool {
    frame.function.as_ref().is_some_and(|name| name.ends_with("::drop_in_place"))
}

#[cfg(test)]
mod tests {
    use super::thrown_in;

    #[test]
    fn anchors_log_gives_the_line_of_its_own_error_only() {
        let log = "Program log: AnchorError thrown in src/lib.rs:42. Error Code: Late. Error Number: 6001. Error Message: No.";
        assert_eq!([6_001, 600].map(|code| thrown_in(log, code)), [Some(("src/lib.rs", 42)), None]);
    }
}
