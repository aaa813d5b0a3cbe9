//! Finds the invocation and the step at which a transaction failed.

use crate::{
    origin,
    report::{Failure, FailureKind},
    steps::{Effect, effect},
    traced::Traced,
};

/// How the VM and the syscalls report an exhausted budget.
const EXHAUSTED: [&str; 2] = ["exceeded CUs meter", "Computational budget exceeded"];

/// `None` if no deployed program was running, although the transaction may have failed, for example for lack of rent.
pub(crate) fn find(traced: &Traced) -> Option<Failure> {
    // A failed call fails all its callers, and nothing begins after it.
    let call = traced.call(traced.trace.invocations.iter().rposition(|invocation| invocation.error.is_some())?);
    let message = call.invocation.error.clone()?;
    let last = call.last_step();
    if last.is_none() && call.invocation.caller.is_none() {
        return None;
    }
    let (kind, step) = match last.map(|step| (step, effect(call.invocation, step))) {
        // A panic handler also uses compute units, so the budget comes first.
        _ if EXHAUSTED.iter().any(|text| message.starts_with(text)) => (FailureKind::Budget, last),
        None => (FailureKind::Returned, None),
        Some((step, Effect::Exit)) if call.operand(step) == 0 => (FailureKind::Runtime, None),
        Some((step, Effect::Exit)) => (FailureKind::Returned, Some(origin::of_error(call, step))),
        Some((_, Effect::Load { .. } | Effect::Store { .. })) => (FailureKind::AccessViolation, last),
        Some((_, Effect::Syscall(syscall))) => match &*syscall.name {
            "abort" | "sol_panic_" => (FailureKind::Panic, last),
            _ if message.starts_with("Access violation") => (FailureKind::AccessViolation, last),
            _ => (FailureKind::Syscall, last),
        },
        Some(_) => (FailureKind::Fault, last),
    };
    Some(Failure { kind, message, place: call.place(step) })
}
