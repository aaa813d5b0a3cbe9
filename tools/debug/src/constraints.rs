//! Finds the constraint that an account failed in the source of an Anchor program.
//!
//! Line tables cannot: Anchor generates the checks, and gives them all the line of `#[derive(Accounts)]`.

use crate::{logged::ALREADY_IN_USE, report::LoggedError};
use std::ops::{Range, RangeInclusive};

/// What may follow `#[account(` or a comma there, for each of Anchor's errors without its prefix `Constraint`.
const KEYWORDS: [(&str, &[&str]); 19] = [
    ("Mut", &["mut", "init", "init_if_needed", "zero"]),
    ("HasOne", &["has_one"]),
    ("Signer", &["signer"]),
    ("Raw", &["constraint"]),
    ("Owner", &["owner"]),
    ("RentExempt", &["rent_exempt"]),
    ("Seeds", &["seeds"]),
    ("Executable", &["executable"]),
    ("Associated", &["associated_token::mint"]),
    ("Close", &["close"]),
    ("Address", &["address"]),
    ("Zero", &["zero"]),
    ("TokenMint", &["token::mint", "associated_token::mint"]),
    ("TokenOwner", &["token::authority", "associated_token::authority"]),
    ("TokenTokenProgram", &["token::token_program"]),
    ("MintMintAuthority", &["mint::authority"]),
    ("MintFreezeAuthority", &["mint::freeze_authority"]),
    ("MintDecimals", &["mint::decimals"]),
    ("Space", &["space"]),
];

/// A field of a struct that derives `Accounts`.
#[derive(Debug)]
pub(crate) struct Field {
    /// The struct's name.
    pub(crate) owner: String,
    /// From its first attribute to its name.
    pub(crate) lines: RangeInclusive<u32>,
    /// The line of the constraint that gives this error. If there is not exactly one, it is the line of the name.
    pub(crate) line: u32,
}

/// Rust source in which comments and literals are blanked, so that every bracket and comma counts.
pub(crate) struct Code(String);

impl Code {
    pub(crate) fn new(source: &str) -> Self {
        let mut code = String::with_capacity(source.len());
        let mut rest = source;
        while let Some(first) = rest.chars().next() {
            let blank = blank_length(rest);
            if blank == 0 {
                code.push(first);
            }
            code.extend(rest[..blank].bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
            rest = &rest[blank.max(first.len_utf8())..];
        }
        Self(code)
    }

    /// Each field with the name of the account that an error blames.
    pub(crate) fn fields(&self, error: &LoggedError) -> Vec<Field> {
        let mut fields = Vec::new();
        for (owner, body) in self.accounts_structs() {
            for member in self.split(body, true) {
                fields.extend(self.field(owner, member, error));
            }
        }
        fields
    }

    /// The struct in the `Context` of an instruction's handler. Anchor logs the handler's name in upper camel case.
    pub(crate) fn context_of(&self, instruction: &str) -> Option<&str> {
        let mut functions = self.0.split("fn ").skip(1);
        let handler = functions.find(|text| word(text).replace('_', "").eq_ignore_ascii_case(instruction))?;
        let (_, arguments) = handler.split('{').next()?.split_once("Context<")?;
        let path = arguments
            .split(',')
            .map(str::trim)
            .find(|argument| !argument.starts_with('\''))?;
        Some(word(path.split(['<', '>']).next()?.rsplit("::").next()?))
    }

    /// The name and the body of each struct that derives `Accounts`.
    fn accounts_structs(&self) -> Vec<(&str, Range<usize>)> {
        let mut structs = Vec::new();
        for (at, _) in self.0.match_indices("#[derive(") {
            let Some(end) = self.closing(at + 1) else { break };
            if !self.0[at..end].split(|c| !is_in_word(c)).any(|name| name == "Accounts") {
                continue;
            }
            let Some(name) = self.find("struct ", end) else { break };
            let Some(open) = self.find("{", name) else { break };
            let Some(close) = self.closing(open - 1) else { break };
            structs.push((word(&self.0[name..]), open..close));
        }
        structs
    }

    fn field(&self, owner: &str, member: Range<usize>, error: &LoggedError) -> Option<Field> {
        let mut clauses = Vec::new();
        let mut at = member.start;
        while self.0[at..].starts_with("#[") {
            let end = self.closing(at + 1).filter(|end| *end < member.end)?;
            if self.0[at..].starts_with("#[account(") {
                let open = self.find("(", at)?;
                clauses.extend(self.split(open..self.closing(open - 1)?, false));
            }
            at = self.trimmed(end + 1..member.end).start;
        }

        let (declared, _) = self.0[at..member.end].split_once(':')?;
        if declared.split_whitespace().last() != error.account.as_deref() {
            return None;
        }
        clauses.retain(|clause| gives(&self.0[clause.clone()], &error.name));
        let culprit = if let [only] = &clauses[..] { only.start } else { at };
        Some(Field {
            owner: owner.to_owned(),
            lines: self.line(member.start)..=self.line(at),
            line: self.line(culprit),
        })
    }

    /// The parts between the outermost commas. Among types, angle brackets count too; elsewhere they are comparisons.
    fn split(&self, list: Range<usize>, has_types: bool) -> Vec<Range<usize>> {
        let mut parts = Vec::new();
        let (mut start, mut depth, mut angles) = (list.start, 0, 0);
        for at in list.clone() {
            match self.0.as_bytes()[at] {
                b'(' | b'[' | b'{' => depth += 1,
                b')' | b']' | b'}' => depth -= 1,
                b'<' if has_types && depth == 0 => angles += 1,
                b'>' if has_types && depth == 0 => angles -= 1,
                b',' if depth == 0 && angles == 0 => {
                    parts.push(self.trimmed(start..at));
                    start = at + 1;
                }
                _ => {}
            }
        }
        parts.push(self.trimmed(start..list.end));
        parts
    }

    /// The position of the bracket that closes the one at `open`.
    fn closing(&self, open: usize) -> Option<usize> {
        let mut depth = 0;
        for (at, byte) in self.0.bytes().enumerate().skip(open) {
            match byte {
                b'(' | b'[' | b'{' => depth += 1,
                b')' | b']' | b'}' if depth == 1 => return Some(at),
                b')' | b']' | b'}' => depth -= 1,
                _ => {}
            }
        }
        None
    }

    /// The position behind the next occurrence of a text.
    fn find(&self, text: &str, from: usize) -> Option<usize> {
        Some(from + self.0[from..].find(text)? + text.len())
    }

    fn trimmed(&self, range: Range<usize>) -> Range<usize> {
        range.end - self.0[range.clone()].trim_start().len()..range.end
    }

    fn line(&self, at: usize) -> u32 {
        self.0[..at].matches('\n').count() as u32 + 1
    }
}

/// Whether a constraint fails with the error of this name. One with `@` has its own.
fn gives(clause: &str, error: &str) -> bool {
    if let Some((_, custom)) = clause.rsplit_once('@') {
        return custom.split(|c| !is_in_word(c)).any(|name| name == error);
    }
    let keyword = clause.split('=').next().unwrap_or_default().trim();
    if error == ALREADY_IN_USE {
        return keyword == "init";
    }
    KEYWORDS
        .iter()
        .any(|(name, keywords)| error.strip_prefix("Constraint") == Some(name) && keywords.contains(&keyword))
}

/// The bytes of the comment or literal that a text starts with, or else 0.
fn blank_length(text: &str) -> usize {
    let through = |from: usize, end: &str| text[from..].find(end).map_or(text.len(), |at| from + at + end.len());
    match text.as_bytes() {
        [b'/', b'/', ..] => through(2, "\n"),
        [b'/', b'*', ..] => through(2, "*/"),
        [b'r', b'#', b'"', ..] => through(3, "\"#"),
        [b'\'', b'\\', _, b'\'', ..] => 4,
        [b'\'', _, b'\'', ..] => 3,
        [b'"', ..] => {
            let mut is_escaped = false;
            for (at, byte) in text.bytes().enumerate().skip(1) {
                if byte == b'"' && !is_escaped {
                    return at + 1;
                }
                is_escaped = byte == b'\\' && !is_escaped;
            }
            text.len()
        }
        _ => 0,
    }
}

/// The identifier that a text starts with.
fn word(text: &str) -> &str {
    text.trim_start().split(|c| !is_in_word(c)).next().unwrap_or_default()
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = r#"pub fn pay_out<'info>(ctx: Context<'_, '_, '_, 'info, crate::Pay<'info>>) -> Result<()> { Ok(()) }
#[derive(Accounts)]
#[instruction(amount: u64)]
pub struct Pay<'info> {
    /// CHECK: a comment, with pool: and a ] bracket. Ünïcode too.
    #[account(
        mut,
        seeds = [b"a,)\"", &[b'(']],
        bump,
        constraint = pool.total < amount @ PoolError::Small,
        has_one = owner,
        has_one = mint,
    )]
    pub pool: Box<Account<'info, Pool>>,
    pub(crate) owner: Signer<'info>
}
#[derive(Clone)]
struct Plain { pool: u8 }
// #[derive(Accounts)] struct Old { pool: u8 }
"#;

    fn fields(source: &str, account: &str, name: &str) -> Vec<Field> {
        let account = Some(account.to_owned());
        Code::new(source).fields(&LoggedError {
            name: name.to_owned(),
            number: 0,
            account,
            left: None,
            right: None,
        })
    }

    #[test]
    fn an_error_points_at_its_constraint_or_else_at_the_field() {
        let errors = [
            "ConstraintMut",
            "ConstraintSeeds",
            "Small",
            "ConstraintHasOne",
            "ConstraintRaw",
            "Other",
        ];
        for (error, line) in errors.into_iter().zip([7, 8, 10, 14, 14, 14]) {
            let [field] = &fields(SOURCE, "pool", error)[..] else {
                panic!("one struct has this account")
            };
            assert_eq!(
                (&*field.owner, &field.lines, field.line),
                ("Pay", &(6..=14), line),
                "{error}"
            );
        }
        assert_eq!(fields(SOURCE, "owner", "AccountNotSigner")[0].lines, 15..=15);
        assert!(fields(SOURCE, "mint", "ConstraintMut").is_empty());
    }

    #[test]
    fn a_handler_names_its_accounts() {
        let code = Code::new(SOURCE);
        assert_eq!(["PayOut", "Pay"].map(|name| code.context_of(name)), [Some("Pay"), None]);
    }

    #[test]
    fn truncated_and_mutated_sources_never_panic() {
        for (at, character) in SOURCE.char_indices() {
            let (before, after) = (&SOURCE[..at], &SOURCE[at + character.len_utf8()..]);
            for other in ["", ")", "[", "\"", ",", "'é'"] {
                assert!(fields(&format!("{before}{other}{after}"), "pool", "Small").len() <= 2);
            }
            assert_eq!(
                fields(before, "pool", "Small").is_empty(),
                at <= SOURCE.find("}\n#[derive(Clone").unwrap()
            );
        }
    }
}
