//! Finds the invocation and the step at which a transaction failed.

use crate::{
    Workspace, evidence,
    fields::Idls,
    logged, origin,
    report::{Failure, FailureKind, Locator, LoggedError, Source},
    steps::{Effect, effect},
    traced::{Call, Traced, is_panic_handler},
};

/// How the VM and the syscalls report an exhausted budget.
const EXHAUSTED: [&str; 2] = ["exceeded CUs meter", "Computational budget exceeded"];

/// `None` if no deployed program was running, although the transaction may have failed, for example for lack of rent.
pub(crate) fn find(traced: &Traced, workspace: &Workspace) -> Option<Failure> {
    // A failed call fails all its callers, and nothing begins after it.
    let call = traced.call(
        traced
            .trace
            .invocations
            .iter()
            .rposition(|invocation| invocation.error.is_some())?,
    );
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

    let place = call.place(step);
    let located_by = place.source.as_ref().map(|_| Locator::LineTable);
    let function = place.user_frame().and_then(|each| each.frame.function.clone());
    let mut failure = Failure {
        kind,
        message,
        place,
        located_by,
        function,
        panic: None,
    };
    match (kind, last) {
        (FailureKind::Returned, Some(exit)) => add_logged_error(&mut failure, call, exit),
        (FailureKind::Returned, None) => {
            if let Some(source) = declaration_of_existing_account(&failure, call, workspace) {
                (failure.place.source, failure.located_by) = (Some(source), Some(Locator::Constraint));
            }
        }
        (FailureKind::Panic, _) => add_logged_panic(&mut failure, call),
        _ => {}
    }
    Some(failure)
}

/// Anchor knows the line or the account better than line tables do, since its macros generate the code.
fn add_logged_error(failure: &mut Failure, call: Call<'_>, exit: usize) {
    let messages = logged::messages(&call.traced.trace.logs);
    let logged = logged::last_error(&messages).filter(|(error, _)| error.number == call.operand(exit));
    let (Some((error, claim)), Some(found)) = (logged, call.found()) else {
        return;
    };

    let (source, locator) = match claim {
        Some(claim) => (evidence::logged_source(found, &claim), Locator::Log),
        None => {
            let instruction = logged::instruction(&messages);
            (
                evidence::constraint_source(found, &error, &failure.place.stack, instruction),
                Locator::Constraint,
            )
        }
    };
    if source.is_some() {
        (failure.place.source, failure.located_by) = (source, Some(locator));
    }
}

/// Where an Anchor program declares the account that its `init` could not create. Only the IDL has that account's name.
fn declaration_of_existing_account(failure: &Failure, call: Call<'_>, workspace: &Workspace) -> Option<Source> {
    let (error, address) = LoggedError::find_existing_account(&call.traced.trace.logs)?;
    // The data of an inner instruction is not recorded.
    let caller = Some(call.traced.call(call.invocation.caller?)).filter(|caller| caller.invocation.caller.is_none())?;
    let data = &call.traced.trace.instruction_data[caller.invocation.instruction];
    let described = Idls::new(workspace)
        .get(&caller.invocation.program)?
        .describe_instruction(data)?;

    let index = caller
        .invocation
        .accounts
        .iter()
        .position(|(account, _)| account.to_string() == address)?;
    let name = described["account_names"][index].as_str()?.rsplit('.').next()?;
    let error = LoggedError {
        account: Some(snake_case(name)),
        ..error
    };
    let instruction = described["name"].as_str()?.replace('_', "");
    evidence::constraint_source(caller.found()?, &error, &failure.place.stack, Some(&instruction))
}

/// Older IDLs spell a field in camel case.
fn snake_case(name: &str) -> String {
    let mut field = String::new();
    for letter in name.chars() {
        field.extend(letter.is_uppercase().then_some('_'));
        field.push(letter.to_ascii_lowercase());
    }
    field
}

fn add_logged_panic(failure: &mut Failure, call: Call<'_>) {
    let last_log = call
        .invocation
        .syscalls
        .iter()
        .rfind(|syscall| &*syscall.name == "sol_log_");
    let has_logged = last_log.is_some_and(|syscall| is_in_panic_handler(call, syscall.step));
    let panic = logged::panic(&logged::messages(&call.traced.trace.logs), &failure.message, has_logged);
    failure.panic = panic.message;

    // Line tables also lead from a panic inside a dependency to the user's line, which the log does not.
    let stack = &failure.place.stack;
    let mut innermost = stack.iter().take_while(|each| each.instruction == stack[0].instruction);
    if innermost.any(|each| each.frame.is_own && each.frame.line.is_some() && !is_panic_handler(&each.frame)) {
        return;
    }
    let source = call
        .found()
        .zip(panic.claim)
        .and_then(|(found, claim)| evidence::logged_source(found, &claim));
    if source.is_some() {
        (failure.place.source, failure.located_by) = (source, Some(Locator::Log));
    }
}

/// The handler is reached by a call, so even without symbols a step that no call follows is part of it.
fn is_in_panic_handler(call: Call<'_>, step: usize) -> bool {
    let mut later = step..call.invocation.counters.len();
    call.frames(step).iter().any(is_panic_handler)
        || !later.any(|step| matches!(effect(call.invocation, step), Effect::Call))
}
