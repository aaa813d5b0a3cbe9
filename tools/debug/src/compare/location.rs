//! Finds the line at which a difference arises. This reads symbols, so it is done once for each cause.

use super::{
    execution::Execution,
    report::{Difference, Location},
};
use crate::{
    Workspace,
    divergence::{self, DATA_OFFSET, LAMPORTS_OFFSET, OWNER_OFFSET},
    failure,
    report::Place,
    steps::{Effect, effect},
    traced::{Call, Traced},
};
use solana_account::Account;
use sundog_types::Pubkey;

/// The syscalls that write to their first argument as many bytes as their third says.
const WRITERS: [&str; 3] = ["sol_memcpy_", "sol_memmove_", "sol_memset_"];

/// Looks in the execution after the change, and then in the one before it, which may be alone in failing or writing.
pub(super) fn find(
    [before, after]: [&Execution; 2],
    difference: &Difference,
    workspace: &Workspace,
) -> Option<Location> {
    let mut parting = None;
    for (own, other, is_before) in [(after, before, false), (before, after, true)] {
        let traced = Traced::new(own.recording.clone(), workspace).ok()?;
        let place = if difference.error.is_some() {
            failure::find(&traced, workspace).map(|failure| failure.place)
        } else {
            let mut accounts = own.differing(other).into_iter();
            let written = accounts.find_map(|(address, states)| last_write(&traced, &address, offset(states)));
            written.or_else(|| difference.return_data.as_ref().and_then(|_| last_return(&traced)))
        };
        if let Some(location) = place.and_then(|place| location(place, is_before)) {
            return Some(location);
        }

        if !is_before {
            parting = divergence::last_shared_step(&traced, &other.trace.invocations).or_else(|| only_builtin(&traced));
        }
    }
    location(parting?, false)
}

/// A byte that differs, counted from the account's start in a program's input.
fn offset(states: [Option<&Account>; 2]) -> usize {
    let [Some(own), Some(other)] = states else {
        return LAMPORTS_OFFSET;
    };
    match own.data.iter().zip(&other.data).position(|(own, other)| own != other) {
        Some(index) => DATA_OFFSET + index,
        None if own.lamports != other.lamports => LAMPORTS_OFFSET,
        None if own.owner != other.owner => OWNER_OFFSET,
        None => DATA_OFFSET - size_of::<u64>(),
    }
}

fn calls_backward(traced: &Traced) -> impl Iterator<Item = Call<'_>> {
    (0..traced.trace.invocations.len())
        .rev()
        .map(|index| traced.call(index))
}

fn last_write(traced: &Traced, account: &Pubkey, offset: usize) -> Option<Place> {
    for call in calls_backward(traced) {
        let Some((_, start)) = call.invocation.accounts.iter().find(|(address, _)| address == account) else {
            continue;
        };
        let covers = |first: u64, bytes: u64| (first..first.saturating_add(bytes)).contains(&(start + offset as u64));
        let writes = |step: &usize| match effect(call.invocation, *step) {
            Effect::Store { bytes, .. } => covers(call.operand(*step), bytes.into()),
            Effect::Syscall(syscall) => {
                WRITERS.contains(&&*syscall.name) && covers(syscall.arguments[0], syscall.arguments[2])
            }
            _ => false,
        };
        if let Some(step) = (0..call.invocation.counters.len()).rfind(writes) {
            return Some(call.place(Some(step)));
        }
    }
    None
}

fn last_return(traced: &Traced) -> Option<Place> {
    calls_backward(traced).find_map(|call| {
        let syscall = call
            .invocation
            .syscalls
            .iter()
            .rfind(|syscall| &*syscall.name == "sol_set_return_data")?;
        Some(call.place(Some(syscall.step)))
    })
}

/// A builtin's writes have no steps. If programs called builtins more than once, nothing shows which call it was.
fn only_builtin(traced: &Traced) -> Option<Place> {
    let mut calls =
        calls_backward(traced).filter(|call| call.invocation.caller.is_some() && call.last_step().is_none());
    calls
        .next()
        .filter(|_| calls.next().is_none())
        .map(|call| call.place(None))
}

/// The workspace's own line, or else a function of the program's crate, or else the innermost step.
fn location(place: Place, is_before: bool) -> Option<Location> {
    let source = place.source.as_ref();
    let own = source.and_then(|source| {
        let at = (Some(&source.file), Some(source.line));
        place
            .stack
            .iter()
            .find(|entry| (entry.frame.file.as_ref(), entry.frame.line) == at)
    });
    let entry = own
        .or_else(|| place.user_frame())
        .or_else(|| place.stack.iter().find(|entry| entry.address.is_some()))?;

    let current = source.filter(|source| !source.is_edited);
    let text = current.and_then(|source| source.lines.get(source.line.checked_sub(source.first_line)? as usize));
    Some(Location {
        program: entry.program_name.clone(),
        function: entry.frame.function.clone(),
        address: entry.address.clone(),
        file: source
            .map(|source| source.file.clone())
            .or_else(|| entry.frame.file.clone()),
        line: source.map(|source| source.line).or(entry.frame.line),
        text: text.map(|text| text.trim().to_owned()),
        is_before,
    })
}
