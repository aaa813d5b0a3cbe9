//! A traced transaction as text: where it failed, where another execution diverged, and its profile.

use sundog_debug::report::{
    CostKind, Divergence, FailureKind, FunctionCost, Place, Profile, Report, Source, StackFrame,
};

/// The most functions in the table. One more row sums up the rest.
const FUNCTIONS_MAX: usize = 20;

/// The paragraphs about a trace, each after an empty line.
pub(super) fn lines(report: &Report) -> Vec<String> {
    let mut paragraphs = vec![warnings(report)];
    paragraphs.extend(report.unavailable.iter().map(|why| vec![format!("not traced: {why}")]));
    if let Some(failure) = &report.failure {
        let verb = match failure.kind {
            FailureKind::Panic => "panicked".to_owned(),
            FailureKind::Budget => "ran out of compute units".to_owned(),
            FailureKind::Returned => "returned the error".to_owned(),
            FailureKind::Runtime => "succeeded, but the runtime rejected its changes".to_owned(),
            _ => format!("was stopped ({})", failure.message),
        };
        paragraphs.push(excerpt(&verb, &failure.place));
        paragraphs.push(stack(&failure.place.stack));
    }
    paragraphs.extend(report.divergence.iter().map(|found| divergence(found, report)));
    paragraphs.extend(report.profile.iter().map(profile));

    let places =
        report.failure.iter().map(|failure| &failure.place).chain(report.divergence.iter().map(|found| &found.place));
    let shown: Vec<&String> = places.flat_map(|place| &place.stack).map(|frame| &frame.program).collect();
    for program in
        report.programs.iter().filter(|program| report.profile.is_some() || shown.contains(&&program.address))
    {
        let name = program.name.as_ref().unwrap_or(&program.address);
        paragraphs.push(program.notes.iter().map(|note| format!("{name}: {note}")).collect());
    }
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs.into_iter().flat_map(|paragraph| [String::new()].into_iter().chain(paragraph)).collect()
}

pub(super) fn warnings(report: &Report) -> Vec<String> {
    report.mismatches.iter().map(|mismatch| format!("warning: {mismatch}")).collect()
}

/// A sentence about the innermost program, and the source around it.
fn excerpt(verb: &str, Place { stack, source, .. }: &Place) -> Vec<String> {
    let Some(inner) = stack.first() else { return Vec::new() };
    let sentence = format!("{} {verb}", inner.program_name);
    let Some(Source { file, line, first_line, lines: text, is_edited, .. }) = source else {
        return vec![location(inner).map_or(sentence.clone(), |location| format!("{sentence} at {location}"))];
    };

    let is_inside = stack.iter().any(|each| each.instruction == inner.instruction && each.frame.is_own);
    let mut lines = vec![format!("{sentence}{} at {file}:{line}", if is_inside { "" } else { ", called" })];
    let width = (*first_line as usize + text.len()).to_string().len();
    for (number, text) in (*first_line..=u32::MAX).zip(text) {
        let mark = if number == *line { '>' } else { ' ' };
        lines.push(format!("  {mark} {number:>width$} | {}", text.replace('\t', "    ")).trim_end().to_owned());
    }
    if *is_edited {
        lines.push(format!("  {file} has changed since the build, so its lines may have moved"));
    }
    lines
}

fn location(StackFrame { frame, address, .. }: &StackFrame) -> Option<String> {
    frame.file.as_ref().zip(frame.line).map(|(file, line)| format!("{file}:{line}")).or_else(|| address.clone())
}

fn stack(frames: &[StackFrame]) -> Vec<String> {
    let mut lines = vec!["call stack, innermost first".to_owned()];
    for invocation in frames.chunk_by(|a, b| a.instruction == b.instruction) {
        lines.push(format!("  {} {}", invocation[0].instruction, invocation[0].program_name));
        for each in invocation {
            let function = each.frame.function.as_ref().map(|name| format!("{name} at ")).unwrap_or_default();
            let inlined = if each.is_inlined { " (inlined)" } else { "" };
            lines.extend(location(each).map(|location| format!("      {function}{location}{inlined}")));
        }
    }
    lines
}

fn divergence(divergence: &Divergence, report: &Report) -> Vec<String> {
    let mut lines = vec![divergence.summary.clone()];
    let line_of = |place: &Place| place.source.as_ref().map(|source| (source.file.clone(), source.line));
    let is_shown = report.failure.as_ref().is_some_and(|failure| line_of(&failure.place) == line_of(&divergence.place));
    lines.extend(excerpt("first ran differently", &divergence.place).into_iter().take(if is_shown {
        1
    } else {
        usize::MAX
    }));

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
        lines.push(format!("  {}{}", account.address, if account.is_cause { "   <-- the cause" } else { "" }));
        lines.push(format!("      {}", account.change));
        for (run, writer) in [(&there, &account.other_writer), (&here, &account.writer)] {
            let Some(writer) = writer else { continue };
            let outside = if writer.slot == 0 { "the genesis" } else { "a cheatcode or the runtime" };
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
        for FunctionCost { name, program, own, total, .. } in of_kind(kind).take(limit) {
            let name = if has_several && kind != CostKind::Program { &format!("{name} in {program}") } else { name };
            lines.push(row(*own, &total.to_string(), name));
        }
        let rest: Vec<u64> = of_kind(kind).skip(limit).map(|cost| cost.own).collect();
        if !rest.is_empty() {
            lines.push(row(rest.iter().sum(), "", &format!("{} more, which --json lists", rest.len())));
        }
    }
    lines
}
