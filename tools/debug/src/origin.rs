//! Finds the step at which a program made the error that it returned.
//!
//! By the time a program exits, the function that failed has long returned, and destructors and logging have run. So this
//! follows the error code backward, from r0 to the instruction that first held it.

use crate::{
    flow::Flow,
    logged,
    steps::{Effect, effect, open_calls},
    symbols::Frame,
    traced::Call,
};
use std::collections::HashSet;

/// How far from an error's constant the branch that chose it is looked for.
const BRANCH_DISTANCE_MAX: usize = 2_000;
/// How far before a step without a line one is looked for.
const LINE_DISTANCE_MAX: usize = 32;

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

    let mut step = deciding_branch(call, first, flow.second.unwrap_or(exit)).unwrap_or(first);

    // While a guard is alive, the constant can be loaded amid its destructor, whose line is a closing brace.
    if step == first && shown_frames(call, step).iter().any(is_destructor) {
        step = branch_before(call, step, is_destructor).unwrap_or(step);
    }

    // The line that asked for a conversion says more than the conversion.
    if is_in_own_inlined_conversion(&shown_frames(call, step)) {
        step = check_behind_conversion(call, step).unwrap_or(step);
    }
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
    let (error, claim) = logged::last_error(&logged::messages(&call.traced.trace.logs))?;
    let claim = claim.filter(|_| error.number == call.operand(exit))?;
    let is_there = |frame: &Frame| {
        frame.line == Some(claim.line) && frame.file.as_ref().is_some_and(|path| path.ends_with(&claim.file))
    };
    let mut seen = HashSet::new();
    (0..exit)
        .rev()
        .find(|step| seen.insert(call.invocation.counters[*step]) && call.frames(*step).iter().any(is_there))
}

/// A `match` turns a `ProgramError` into its code. If `step` is an arm of that, this follows the variant that it tested.
fn converted_variant(call: Call<'_>, step: usize) -> Option<Flow> {
    let frames = call.frames(step);
    let may_be_inlined = frames
        .first()
        .is_none_or(|inner| inner.function.as_deref() == Some("entrypoint"));
    if !may_be_inlined && !frames.iter().any(is_conversion) {
        return None;
    }
    tested_variant(call, step)
}

/// Where the value came from that the last branch before a step tested.
fn tested_variant(call: Call<'_>, step: usize) -> Option<Flow> {
    let flow = (0..step).rev().find_map(|step| match effect(call.invocation, step) {
        Effect::Branch { left, right } => Some(call.flow(step, &[left, right.unwrap_or(left)], 1)),
        _ => None,
    })?;
    // A variant is a constant. A test of the program's input is already the cause.
    (flow.memory.is_empty() && flow.first.is_some()).then_some(flow)
}

/// The check that chose the variant which a conversion tests. If that has no line, it is the `?` before the conversion.
fn check_behind_conversion(call: Call<'_>, step: usize) -> Option<usize> {
    let variant = tested_variant(call, step + 1);
    let check = variant.and_then(|flow| deciding_branch(call, flow.first?, flow.second.unwrap_or(step)));
    let is_placed = |check: &usize| {
        let frames = call.frames(*check);
        frames.first().is_some_and(|inner| inner.line.is_some()) && !frames.iter().any(is_conversion)
    };
    check
        .filter(is_placed)
        .or_else(|| branch_before(call, step, |frame| is_conversion(frame) || is_destructor(frame)))
}

/// The last branch before a step in the same call, apart from those in inlined functions that are `skipped`.
fn branch_before(call: Call<'_>, before: usize, skipped: fn(&Frame) -> bool) -> Option<usize> {
    let mut depth = 0;
    for step in (0..before).rev().take(BRANCH_DISTANCE_MAX) {
        match effect(call.invocation, step) {
            Effect::Exit => depth += 1,
            Effect::Call if depth == 0 => break,
            Effect::Call => depth -= 1,
            Effect::Branch { .. } if depth == 0 && !call.frames(step).iter().any(skipped) => return Some(step),
            _ => {}
        }
    }
    None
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

/// A step's frames. One that has no line is shown with those of the nearest step before it that has.
fn shown_frames(call: Call<'_>, step: usize) -> Vec<Frame> {
    let mut earlier = (0..=step).rev().take(LINE_DISTANCE_MAX).map(|step| call.frames(step));
    earlier
        .find(|frames| frames.first().is_some_and(|inner| inner.line.is_some()))
        .unwrap_or_default()
}

/// A dependency's conversion needs no care, since only the workspace's own lines are shown.
fn is_in_own_inlined_conversion(frames: &[Frame]) -> bool {
    let Some((outer, inlined)) = frames.split_last() else {
        return false;
    };
    !is_conversion(outer) && inlined.iter().any(|frame| frame.is_own && is_conversion(frame))
}

fn is_conversion(frame: &Frame) -> bool {
    frame
        .function
        .as_ref()
        .is_some_and(|name| ["::from", "::into", "_to_u64"].iter().any(|end| name.ends_with(end)))
}

fn is_destructor(frame: &Frame) -> bool {
    frame
        .function
        .as_ref()
        .is_some_and(|name| ["::drop_in_place", "::drop"].iter().any(|end| name.ends_with(end)))
}
