//! Reads what a failing program logged about its error or its panic. A program can log anything, so none of it is trusted.

use crate::report::LoggedError;

/// The code that stands for the custom error 0. Those of `ProgramError`'s own variants are above it.
const CUSTOM_ZERO: u64 = 1 << 32;
/// The system program's error for an account that exists.
pub(crate) const ALREADY_IN_USE: &str = "AccountAlreadyInUse";
/// What Pinocchio's panic handler logs in place of the message.
const PINOCCHIO_PANIC: &str = "** PANICKED **";

/// A place in the source, according to a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) file: String,
    pub(crate) line: u32,
    /// Counted from 1, and 0 if it is unknown.
    pub(crate) column: usize,
}

/// What a program said as it panicked.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Panic {
    pub(crate) claim: Option<Claim>,
    pub(crate) message: Option<String>,
}

/// The messages of the innermost invocation that failed, without those of its callers and callees.
pub(crate) fn messages(logs: &[String]) -> Vec<&str> {
    let mut running: Vec<Vec<&str>> = Vec::new();
    for line in logs {
        if let Some(message) = line.strip_prefix("Program log: ") {
            if let Some(messages) = running.last_mut() {
                messages.push(message);
            }
            continue;
        }
        // Whatever else a program logs has a label with a colon where the runtime's lines have an address.
        match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
            ["Program", label, ..] if label.ends_with(':') => {}
            ["Program", _, "invoke", _] => running.push(Vec::new()),
            ["Program", _, "success"] => drop(running.pop()),
            ["Program", _, "failed:", ..] => return running.pop().unwrap_or_default(),
            _ => {}
        }
    }
    // The logs were truncated, so the last messages may be another program's.
    Vec::new()
}

/// The name of the instruction, which Anchor logs before it checks any account.
pub(crate) fn instruction<'a>(messages: &[&'a str]) -> Option<&'a str> {
    messages
        .iter()
        .find_map(|message| message.strip_prefix("Instruction: "))
}

impl LoggedError {
    /// What Anchor logged about a failed transaction's error. `custom_code` is that error's code, if it is a custom one.
    #[must_use]
    pub fn find(logs: &[String], custom_code: Option<u32>) -> Option<Self> {
        let (error, _) = last_error(&messages(logs))?;
        let is_the_error = match custom_code {
            Some(code) => error.number == u64::from(code) || code == 0 && error.number == CUSTOM_ZERO,
            None => error.number > CUSTOM_ZERO,
        };
        is_the_error.then_some(error)
    }

    /// The error of a transaction that tried to create an existing account, as Anchor's `init` does, and that account's
    /// address. Anchor logs nothing then, so the error has no account name.
    #[must_use]
    pub fn find_existing_account(logs: &[String]) -> Option<(Self, String)> {
        // No program can log a line that starts like these.
        let [.., refusal, failure] = &logs[..=logs.iter().position(|line| is_failure(line))?] else {
            return None;
        };
        let rest = refusal
            .strip_prefix("Allocate: ")
            .or(refusal.strip_prefix("Create Account: "))?;
        let address = rest.strip_prefix("account Address { address: ")?.split(',').next()?;

        let error = Self {
            name: ALREADY_IN_USE.to_owned(),
            number: 0,
            account: None,
            left: None,
            right: None,
        };
        failure
            .ends_with("custom program error: 0x0")
            .then(|| (error, address.to_owned()))
    }
}

fn is_failure(line: &str) -> bool {
    matches!(line.splitn(4, ' ').collect::<Vec<_>>()[..], ["Program", label, "failed:", _] if !label.ends_with(':'))
}

/// The last error in Anchor's format, and where it was thrown.
pub(crate) fn last_error(messages: &[&str]) -> Option<(LoggedError, Option<Claim>)> {
    (0..messages.len())
        .rev()
        .find_map(|index| error(messages[index], &messages[index + 1..]))
}

fn error(message: &str, following: &[&str]) -> Option<(LoggedError, Option<Claim>)> {
    let rest = message
        .strip_prefix("AnchorError ")
        .or(message.strip_prefix("ProgramError "))?;
    let (origin, rest) = rest.split_once(". Error Code: ")?;
    let (name, rest) = rest.split_once(". Error Number: ")?;
    let number = rest.split_once('.')?.0.parse().ok()?;

    // An address gets a line of its own.
    let values = match following {
        ["Left:", left, "Right:", right, ..] => Some((*left, *right)),
        [left, right, ..] => left.strip_prefix("Left: ").zip(right.strip_prefix("Right: ")),
        _ => None,
    };
    let (left, right) = values.map(|(left, right)| (left.to_owned(), right.to_owned())).unzip();
    let account = origin.strip_prefix("caused by account: ").map(str::to_owned);
    let claim = origin.strip_prefix("thrown in ").and_then(|place| claim(place, "0"));
    Some((
        LoggedError {
            name: name.to_owned(),
            number,
            account,
            left,
            right,
        },
        claim,
    ))
}

/// `reason` is why the runtime stopped the program. `has_logged` is whether its panic handler wrote the last message.
pub(crate) fn panic(messages: &[&str], reason: &str, has_logged: bool) -> Panic {
    let last = messages.last().copied();
    if let Some(panic) = last.and_then(rust_panic) {
        return panic;
    }

    // Newer handlers pass the place to `sol_panic_`, after they have logged the message alone.
    let place = reason
        .strip_prefix("SBF program Panicked in ")
        .and_then(|place| place.rsplit_once(" at "));
    Panic {
        claim: place.and_then(|(file, position)| claim_with_column(&format!("{file}:{position}"))),
        message: last
            .filter(|message| has_logged && *message != PINOCCHIO_PANIC)
            .map(str::to_owned),
    }
}

/// The text of Rust's `PanicInfo`. Before Rust 1.73, the message came first.
fn rust_panic(message: &str) -> Option<Panic> {
    let rest = message.strip_prefix("panicked at ")?;
    let (message, place) = match (rest.strip_prefix('\''), rest.split_once(":\n")) {
        (Some(quoted), _) => quoted.rsplit_once("', ")?,
        (None, Some((place, message))) => (message, place),
        (None, None) => ("", rest.trim_end_matches(':')),
    };
    Some(Panic {
        claim: claim_with_column(place),
        message: (!message.is_empty()).then(|| message.to_owned()),
    })
}

fn claim_with_column(place: &str) -> Option<Claim> {
    let (place, column) = place.rsplit_once(':')?;
    claim(place, column)
}

fn claim(place: &str, column: &str) -> Option<Claim> {
    let (file, line) = place.rsplit_once(':')?;
    Some(Claim {
        file: file.to_owned(),
        line: line.parse().ok()?,
        column: column.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEEDS: &str =
        "AnchorError caused by account: pool. Error Code: ConstraintSeeds. Error Number: 2006. Error Message: No.";

    fn failing(messages: &[&str]) -> Vec<String> {
        let mut logs = vec!["Program A invoke [1]".to_owned()];
        logs.extend(messages.iter().map(|message| format!("Program log: {message}")));
        logs.push("Program A failed: an error".to_owned());
        logs
    }

    #[test]
    fn a_constraint_has_its_account_and_both_values() {
        for values in [&["Left:", "a", "Right:", "b"][..], &["Left: a", "Right: b"]] {
            let error = LoggedError::find(&failing(&[&[SEEDS], values].concat()), Some(2_006)).unwrap();
            assert_eq!(
                [error.account, error.left, error.right].map(Option::unwrap),
                ["pool", "a", "b"]
            );
        }
        assert_eq!(
            LoggedError::find(&failing(&[SEEDS, "Left: a"]), Some(2_006))
                .unwrap()
                .left,
            None
        );
    }

    #[test]
    fn a_logged_error_counts_only_if_the_transaction_failed_with_it() {
        let builtin =
            "ProgramError caused by account: mint. Error Code: InvalidAccountData. Error Number: 17179869184. M";
        let found = |log, code| LoggedError::find(&failing(&[log]), code).is_some();
        assert_eq!([Some(200), None].map(|code| found(SEEDS, code)), [false, false]);
        assert_eq!([Some(0), None].map(|code| found(builtin, code)), [false, true]);
    }

    #[test]
    fn only_the_innermost_failing_program_is_heard() {
        let logs = [
            "Program A invoke [1]",
            "Program log: caller",
            "Program B invoke [2]",
            "Program log: failed: forged",
            "Program data: success",
            "Program C invoke [3]",
            "Program log: callee",
            "Program C success",
            "Program log: last",
            "Program B failed: an error",
            "Program A failed: an error",
        ]
        .map(str::to_owned);
        assert_eq!(messages(&logs), ["failed: forged", "last"]);
        assert!(messages(&logs[..7]).is_empty(), "truncated logs do not say who failed");
    }

    #[test]
    fn a_thrown_error_has_its_place() {
        let log = "AnchorError thrown in src/lib.rs:42. Error Code: Late. Error Number: 6001. Error Message: No.";
        let (error, claim) = last_error(&[SEEDS, log, "Bye"]).unwrap();
        assert_eq!(
            (error.number, claim),
            (
                6_001,
                Some(Claim {
                    file: "src/lib.rs".into(),
                    line: 42,
                    column: 0
                })
            )
        );
        for end in 0..log.find("6001.").unwrap() + 5 {
            assert!(last_error(&[&log[..end]]).is_none());
        }
    }

    #[test]
    fn every_panic_handlers_format_gives_the_place_and_the_message() {
        let expected = |message: Option<&str>| Panic {
            claim: Some(Claim {
                file: "src/a.rs".into(),
                line: 56,
                column: 30,
            }),
            message: message.map(str::to_owned),
        };
        for log in [
            "panicked at src/a.rs:56:30:\noverflow",
            "panicked at 'overflow', src/a.rs:56:30",
        ] {
            assert_eq!(panic(&[log], "SBF program panicked", true), expected(Some("overflow")));
        }
        let reason = "SBF program Panicked in src/a.rs at 56:30";
        assert_eq!(panic(&["overflow"], reason, true), expected(Some("overflow")));
        assert_eq!(panic(&["Instruction: Buy"], reason, false), expected(None));
        assert_eq!(panic(&[PINOCCHIO_PANIC], reason, true), expected(None));
        assert_eq!(panic(&[], "SBF program panicked", false), Panic::default());
    }
}
