//! A traced transaction as text: where it failed, where another execution diverged, and its profile.

use sundog_debug::report::{
    CostKind, Divergence, FailingGate, Failure, FailureKind, FunctionCost, Locator, Place, Profile, Report, Source,
    StackFrame,
};

/// The most functions in the table. One more row sums up the rest.
const FUNCTIONS_MAX: usize = 20;

/// The paragraphs about a trace, each after an empty line.
pub(super) fn lines(report: &Report) -> Vec<String> {
    let mut paragraphs = vec![warnings(report)];
    paragraphs.extend(report.unavailable.iter().map(|why| vec![format!("not traced: {why}")]));
    if let Some(failure) = &report.failure {
        paragraphs.push(headline(failure, report));
        paragraphs.push(stack(&failure.place.stack, report));
    }
    paragraphs.extend(report.gates.iter().map(failing_gate));
    paragraphs.extend(report.divergence.iter().map(|found| divergence(found, report)));
    paragraphs.extend(report.profile.iter().map(profile));

    let places = report
        .failure
        .iter()
        .map(|failure| &failure.place)
        .chain(report.divergence.iter().map(|found| &found.place));
    let shown: Vec<&String> = places
        .flat_map(|place| &place.stack)
        .map(|frame| &frame.program)
        .collect();
    for program in report
        .programs
        .iter()
        .filter(|program| report.profile.is_some() || shown.contains(&&program.address))
    {
        let name = program.name.as_ref().unwrap_or(&program.address);
        paragraphs.push(program.notes.iter().map(|note| format!("{name}: {note}")).collect());
    }
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs
        .into_iter()
        .flat_map(|paragraph| [String::new()].into_iter().chain(paragraph))
        .collect()
}

pub(super) fn warnings(report: &Report) -> Vec<String> {
    report
        .mismatches
        .iter()
        .map(|mismatch| format!("warning: {mismatch}"))
        .collect()
}

fn failing_gate(FailingGate { name, fix, flag }: &FailingGate) -> Vec<String> {
    vec![
        format!("it fails because of the feature gate {name}, which mainnet has too"),
        format!("  to fix it, {fix}"),
        format!("  to run it unchanged, create the chain with {flag}"),
    ]
}

/// How and where a transaction failed.
fn headline(failure: &Failure, report: &Report) -> Vec<String> {
    let verb = match failure.kind {
        FailureKind::Panic => "panicked".to_owned(),
        FailureKind::Budget => "ran out of compute units".to_owned(),
        FailureKind::Returned => "returned the error".to_owned(),
        FailureKind::Runtime => "succeeded, but the runtime rejected its changes".to_owned(),
        _ => format!("was stopped ({})", failure.message),
    };
    // A builtin has no code address, and the line is then its caller's.
    let is_deployed = failure.place.stack.first().is_some_and(|inner| inner.address.is_some());
    let is_logged = is_deployed && matches!(failure.located_by, Some(Locator::Log | Locator::Constraint));
    let Some(mut sentence) = sentence(&verb, &failure.place, is_logged, report) else {
        return Vec::new();
    };

    // The logs have the rest of a longer message, such as the values of `assert_eq!`.
    if let Some(message) = failure.panic.as_ref().and_then(|message| message.lines().next()) {
        sentence = format!("{sentence}: {message}");
    }
    [sentence]
        .into_iter()
        .chain(failure.place.source.iter().flat_map(excerpt))
        .collect()
}

/// What the innermost program did, with its line, or else the user's function, or else whatever is known.
/// `is_logged` is whether that program's own log gave the line.
fn sentence(verb: &str, place: &Place, is_logged: bool, report: &Report) -> Option<String> {
    let inner = place.stack.first()?;
    let is_inner = |each: &StackFrame| each.instruction == inner.instruction;
    let called = |is_inside: bool| if is_inside { "" } else { ", called" };

    let ending = if let Some(Source { file, line, .. }) = &place.source {
        let is_inside = is_logged || place.stack.iter().any(|each| is_inner(each) && each.frame.is_own);
        format!("{} at {file}:{line}", called(is_inside))
    } else if let Some(user) = place.user_frame() {
        format!(
            "{} in {}",
            called(is_inner(user)),
            user.frame.function.as_deref().unwrap_or_default()
        )
    } else {
        let mark = if is_dependency(inner, report) {
            " (dependency)"
        } else {
            ""
        };
        location(inner)
            .map(|location| format!(" at {location}{mark}"))
            .unwrap_or_default()
    };
    Some(format!("{} {verb}{ending}", inner.program_name))
}

fn excerpt(
    Source {
        file,
        line,
        first_line,
        lines: text,
        is_edited,
        ..
    }: &Source,
) -> Vec<String> {
    let mut lines = Vec::new();
    let width = (*first_line as usize + text.len()).to_string().len();
    for (number, text) in (*first_line..=u32::MAX).zip(text) {
        let mark = if number == *line { '>' } else { ' ' };
        lines.push(
            format!("  {mark} {number:>width$} | {}", text.replace('\t', "    "))
                .trim_end()
                .to_owned(),
        );
    }
    if *is_edited {
        lines.push(format!(
            "  {file} has changed since the build, so its lines may have moved"
        ));
    }
    lines
}

fn location(StackFrame { frame, address, .. }: &StackFrame) -> Option<String> {
    frame
        .file
        .as_ref()
        .zip(frame.line)
        .map(|(file, line)| format!("{file}:{line}"))
        .or_else(|| address.clone())
}

/// A dependency's path, such as `src/entrypoint/mod.rs`, can look like one in the workspace.
fn is_dependency(StackFrame { frame, program, .. }: &StackFrame, report: &Report) -> bool {
    let is_built_here = report
        .programs
        .iter()
        .any(|each| each.address == *program && each.file.is_some());
    is_built_here && frame.file.is_some() && !frame.is_own
}

fn stack(frames: &[StackFrame], report: &Report) -> Vec<String> {
    let mut lines = vec!["call stack, innermost first".to_owned()];
    for invocation in frames.chunk_by(|a, b| a.instruction == b.instruction) {
        lines.push(format!(
            "  {} {}",
            invocation[0].instruction, invocation[0].program_name
        ));
        for each in invocation {
            let function = each
                .frame
                .function
                .as_ref()
                .map(|name| format!("{name} at "))
                .unwrap_or_default();
            let marks = match (is_dependency(each, report), each.is_inlined) {
                (true, true) => " (dependency, inlined)",
                (true, false) => " (dependency)",
                (false, true) => " (inlined)",
                (false, false) => "",
            };
            lines.extend(location(each).map(|location| format!("      {function}{location}{marks}")));
        }
    }
    lines
}

fn divergence(divergence: &Divergence, report: &Report) -> Vec<String> {
    let mut lines = vec![divergence.summary.clone()];
    let line_of = |place: &Place| place.source.as_ref().map(|source| (source.file.clone(), source.line));
    let is_shown = report
        .failure
        .as_ref()
        .is_some_and(|failure| line_of(&failure.place) == line_of(&divergence.place));
    lines.extend(sentence("first ran differently", &divergence.place, false, report));
    if !is_shown {
        lines.extend(divergence.place.source.iter().flat_map(excerpt));
    }

    let here = report.execution.as_ref().map(|run| run.label()).unwrap_or_default();
    let there = divergence.other.label();
    if divergence.accounts.is_empty() {
        lines.push(
            "its accounts were the same, so the cause is a sysvar, such as the clock, or a feature gate".to_owned(),
        );
    } else {
        lines.push(format!("accounts that differed ({there} -> {here})"));
    }

    for account in &divergence.accounts {
        lines.push(format!(
            "  {}{}",
            account.address,
            if account.is_cause { "   <-- the cause" } else { "" }
        ));
        lines.push(format!("      {}", account.change));
        for (run, writer) in [(&there, &account.other_writer), (&here, &account.writer)] {
            let Some(writer) = writer else { continue };
            let outside = if writer.slot == 0 {
                "the genesis"
            } else {
                "a cheatcode or the runtime"
            };
            lines.push(format!(
                "      {run} saw the write in slot {} by {}",
                writer.slot,
                writer.signature.as_deref().unwrap_or(outside)
            ));
        }
    }
    lines
}

fn profile(profile: &Profile) -> Vec<String> {
    let share = |units: u64| format!("{:.1}%", 100.0 * units as f64 / profile.units.max(1) as f64);
    let row = |own: u64, total: &str, name: &str| format!("{own:>9} {:>6} {total:>9}  {name}", share(own));
    let mut lines = vec![
        format!("profile: {} compute units", profile.units),
        format!("{:>9} {:>6} {:>9}", "own", "share", "total"),
    ];

    let of_kind = |kind| profile.functions.iter().filter(move |cost| cost.kind == kind);
    let has_several = of_kind(CostKind::Program).filter(|program| program.own == 0).count() > 1;
    let sections = [
        (CostKind::Program, "programs", usize::MAX),
        (CostKind::Function, "functions", FUNCTIONS_MAX),
        (CostKind::Syscall, "syscalls", usize::MAX),
        (CostKind::Overhead, "other", usize::MAX),
    ];
    for (kind, title, limit) in sections {
        lines.extend(of_kind(kind).next().map(|_| title.to_owned()));
        for FunctionCost {
            name,
            program,
            own,
            total,
            ..
        } in of_kind(kind).take(limit)
        {
            let name = if has_several && kind != CostKind::Program {
                &format!("{name} in {program}")
            } else {
                name
            };
            lines.push(row(*own, &total.to_string(), name));
        }
        let rest: Vec<u64> = of_kind(kind).skip(limit).map(|cost| cost.own).collect();
        if !rest.is_empty() {
            lines.push(row(
                rest.iter().sum(),
                "",
                &format!("{} more, which --json lists", rest.len()),
            ));
        }
    }
    lines
}
