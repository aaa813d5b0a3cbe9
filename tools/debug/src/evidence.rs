//! Turns what a failing program logged into a line of the workspace, which needs no line tables.

use crate::{
    constraints::{Code, Field},
    logged::Claim,
    report::{LoggedError, Source, StackFrame},
    workspace::Found,
};
use std::ops::RangeInclusive;

/// The lines of source on each side of a logged one.
const CONTEXT_LINES: u32 = 2;
/// The most lines of a field's attributes on each side of the one that matters.
const ATTRIBUTE_LINES_MAX: u32 = 12;

/// The source at a logged place, if the workspace has the build that ran, and that build names the file.
pub(crate) fn logged_source(found: &Found, claim: &Claim) -> Option<Source> {
    let build = found.build.as_ref()?;
    let file = build.sources.logged_path(&claim.file, found.name.as_deref()?)?;
    if !build.names(&claim.file) {
        return None;
    }
    let text = build.sources.read(&file)?;

    // Dependencies also call their files `src/lib.rs`, so there the place must be one at which an expression can start.
    let line = text.lines().nth(claim.line.checked_sub(1)? as usize)?;
    if claim.file.starts_with("src/") && !can_fail_at(line, claim.column) {
        return None;
    }
    let lines = claim.line.saturating_sub(CONTEXT_LINES).max(1)..=claim.line.saturating_add(CONTEXT_LINES);
    Some(excerpt(&text, claim.line, lines, build.is_older_than(&file), file))
}

/// The declaration of the account that an error blames. `instruction` is the name that the program logged.
pub(crate) fn constraint_source(
    found: &Found,
    error: &LoggedError,
    stack: &[StackFrame],
    instruction: Option<&str>,
) -> Option<Source> {
    let (build, account) = (found.build.as_ref()?, error.account.as_ref()?);
    let mut fields: Vec<(String, Field)> = Vec::new();
    let mut context = None;
    for file in build.sources.of_crate(found.name.as_deref()?) {
        let Some(text) = build.sources.read(&file) else {
            continue;
        };
        if text.contains(account) || text.contains("Context<") {
            let code = Code::new(&text);
            fields.extend(code.fields(error).into_iter().map(|field| (file.clone(), field)));
            context = context.or_else(|| code.context_of(instruction?).map(str::to_owned));
        }
    }

    // Many instructions have an account of the same name. The struct that was being checked is on the stack, unless the
    // build has no symbols.
    let on_stack = stack
        .iter()
        .filter_map(|each| implementor(each.frame.function.as_deref()?));
    let mut owners = on_stack.chain(context.as_deref());
    if let Some(owner) = owners.find(|owner| fields.iter().any(|(_, field)| field.owner == *owner)) {
        fields.retain(|(_, field)| field.owner == owner);
    }
    let [(file, Field { lines, line, .. })] = &fields[..] else {
        return None;
    };

    let first = line.saturating_sub(ATTRIBUTE_LINES_MAX).max(*lines.start());
    let last = line.saturating_add(ATTRIBUTE_LINES_MAX).min(*lines.end());
    Some(excerpt(
        &build.sources.read(file)?,
        *line,
        first..=last,
        build.is_older_than(file),
        file.clone(),
    ))
}

/// `Type` in `<module::Type as Trait>::method`.
fn implementor(function: &str) -> Option<&str> {
    function.strip_prefix('<')?.split_once(" as ")?.0.rsplit("::").next()
}

/// Whether a line has code, and a token starts in this column of it. Anchor gives no column, but its lines have a macro.
fn can_fail_at(line: &str, column: usize) -> bool {
    let has_code = line.contains(char::is_alphanumeric) && !line.trim_start().starts_with("//");
    let Some(index) = column.checked_sub(1) else {
        return has_code && line.contains('!');
    };

    // The compiler counts a tab as four columns.
    let characters = Vec::from_iter(line.replace('\t', "    ").chars());
    let is_in_word = |index: usize| characters[index].is_alphanumeric() || characters[index] == '_';
    let is_token = characters
        .get(index)
        .is_some_and(|character| !character.is_whitespace());
    has_code && is_token && !(index > 0 && is_in_word(index - 1) && is_in_word(index))
}

fn excerpt(text: &str, line: u32, lines: RangeInclusive<u32>, is_edited: bool, file: String) -> Source {
    let shown = text
        .lines()
        .take(*lines.end() as usize)
        .skip(*lines.start() as usize - 1);
    Source {
        file,
        line,
        first_line: *lines.start(),
        lines: shown.map(str::to_owned).collect(),
        is_edited,
    }
}

#[cfg(test)]
mod tests {
    use super::can_fail_at;

    #[test]
    fn a_place_in_another_crates_file_of_the_same_name_rarely_fits() {
        let columns = [0, 3, 5, 7, 13, 40].map(|column| can_fail_at("\ttotal = a + b;", column));
        assert_eq!(columns, [false, false, true, false, true, false]);
        assert_eq!(
            ["}", "  // text!", "err!(Late)"].map(|line| can_fail_at(line, 0)),
            [false, false, true]
        );
    }
}
