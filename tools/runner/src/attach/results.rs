//! The results of tests and of calls into the product, which the preload appends to a file.
//!
//! The *preload* is our code inside the app's test runner. The *product* is the code that the tests call.

use serde::Deserialize;
use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Read},
    time::{Duration, Instant},
};
use sundog_gateway::origin::names_test;

/// The name of the whole command under a runner whose tests cannot be told apart.
pub(crate) const ONLY_TEST: &str = "(all tests)";

/// The longest line. The preload writes shorter ones, so a longer one is skipped as damaged.
const LINE_BYTES_MAX: u64 = 8 * 1024;
/// The memory for tests. Beyond it, the results are incomplete.
const TEST_BYTES_MAX: usize = 8 << 20;
/// The memory for calls. Later calls are judged by their test's result alone.
const CALL_BYTES_MAX: usize = 4 << 20;
/// Later problems are not reported.
const PROBLEMS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    Running,
    Passed,
    Failed,
    Skipped,
}

#[derive(Clone, Debug)]
pub(crate) struct Test {
    pub id: String,
    pub file: Option<String>,
    pub status: Status,
    /// When we learned of that status.
    pub since: Instant,
    pub duration: Duration,
    pub error: Option<String>,
    /// Whether an assertion failed it, as opposed to an exception.
    pub is_assertion: bool,
    /// The time that was skipped while it ran.
    skipped: Duration,
}

impl Test {
    /// How long it has run by the app's clock.
    pub(crate) fn app_time(&self) -> Duration {
        if self.status == Status::Running {
            self.since.elapsed() + self.skipped
        } else {
            self.duration.max(self.skipped)
        }
    }
}

/// How a call from a test into the product ended.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CallResult {
    /// Whether it threw, or returned an error.
    #[serde(rename = "failed")]
    pub has_failed: bool,
    pub error: Option<String>,
    /// The class of what it threw.
    pub error_type: Option<String>,
    /// Whether a dependency made that error, and the product only let it through.
    pub is_passed_on: bool,
    /// A token for each field of what it returned, by path, such as `result.status` and `'paid'`.
    pub shape: BTreeMap<String, String>,
    /// The signatures that its result or error has as fields.
    pub signatures: Vec<String>,
    /// The time from its last request to its return.
    pub waited_micros: Option<u64>,
}

/// One JSON line of the preload's file.
#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum Line {
    Runner {
        name: String,
    },
    Problem {
        message: String,
    },
    Start {
        test: String,
        file: Option<String>,
    },
    End {
        test: String,
        status: Status,
        ms: Option<u64>,
        error: Option<String>,
        is_assertion: Option<bool>,
    },
    Call {
        call: String,
        #[serde(flatten)]
        result: CallResult,
    },
    /// A test's clock jumped ahead by `ms`. A test that did not run has an `End` line instead.
    Skip {
        test: String,
        ms: u32,
    },
    UnknownRunner,
    Uvloop,
}

/// What the preload has reported about one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Results {
    /// The test runner that it attached to.
    pub runner: Option<String>,
    /// In the order in which they started.
    pub tests: Vec<Test>,
    /// By the id that the preload gave the call.
    pub calls: BTreeMap<String, CallResult>,
    /// The preload's notes for the user.
    pub problems: Vec<String>,
    /// Whether a test file called the product outside any runner that the preload knows.
    pub has_unknown_runner: bool,
    /// uvloop connects in C, where the plugin cannot lead a hard-coded port to another job's gateway.
    pub uses_uvloop: bool,
    /// Whether tests were left out because of [`TEST_BYTES_MAX`].
    pub has_overflowed: bool,
    test_bytes: usize,
    call_bytes: usize,
    /// The start of a line that is still being written.
    partial: Vec<u8>,
}

impl Results {
    /// Reads what was appended since the last call.
    pub(crate) fn read(&mut self, file: impl Read) -> std::io::Result<()> {
        let mut file = BufReader::new(file);
        while (&mut file).take(LINE_BYTES_MAX).read_until(b'\n', &mut self.partial)? > 0 {
            let is_whole = self.partial.ends_with(b"\n") || self.partial.len() as u64 >= LINE_BYTES_MAX;
            if is_whole {
                let text = std::mem::take(&mut self.partial);
                if let Ok(line) = serde_json::from_slice(&text) {
                    self.add(line, text.len());
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, line: Line, bytes: usize) {
        match line {
            Line::Runner { name } => self.runner = Some(name),
            Line::Problem { message } => {
                if self.problems.len() < PROBLEMS_MAX && !self.problems.contains(&message) {
                    self.problems.push(message);
                }
            }
            Line::Start { test, file } => {
                let Some(test) = self.entry(test, bytes) else { return };
                test.file = file;
                test.status = Status::Running;
                test.since = Instant::now();
            }
            Line::End {
                test,
                status,
                ms,
                error,
                is_assertion,
            } => {
                let Some(test) = self.entry(test, bytes) else { return };
                test.status = status;
                test.since = Instant::now();
                test.error = error;
                test.is_assertion = is_assertion.unwrap_or_default();
                test.duration = Duration::from_millis(ms.unwrap_or_default());
            }
            Line::UnknownRunner => self.has_unknown_runner = true,
            Line::Uvloop => self.uses_uvloop = true,
            Line::Skip { test, ms } => {
                if let Some(test) = self.tests.iter_mut().rfind(|known| known.id == test) {
                    test.skipped += Duration::from_millis(ms.into());
                }
            }
            Line::Call { call, result } => {
                self.call_bytes = self.call_bytes.saturating_add(bytes);
                if self.call_bytes <= CALL_BYTES_MAX {
                    self.calls.insert(call, result);
                }
            }
        }
    }

    /// Finds or adds a test, and charges its line's `bytes` to the memory budget. `None` once that is used up.
    fn entry(&mut self, id: String, bytes: usize) -> Option<&mut Test> {
        self.test_bytes = self.test_bytes.saturating_add(bytes);
        if self.test_bytes > TEST_BYTES_MAX {
            self.has_overflowed = true;
            return None;
        }
        if let Some(index) = self.tests.iter().rposition(|test| test.id == id) {
            return Some(&mut self.tests[index]);
        }

        self.tests.push(Test {
            id,
            file: None,
            status: Status::Running,
            since: Instant::now(),
            duration: Duration::ZERO,
            error: None,
            is_assertion: false,
            skipped: Duration::ZERO,
        });
        self.tests.last_mut()
    }

    /// Starts the one test that stands for the whole command.
    pub(crate) fn start_only_test(&mut self) {
        self.add(
            Line::Start {
                test: ONLY_TEST.to_owned(),
                file: None,
            },
            0,
        );
    }

    pub(crate) fn end_only_test(&mut self, error: Option<String>, duration: Duration) {
        let status = if error.is_some() {
            Status::Failed
        } else {
            Status::Passed
        };
        let ms = Some(duration.as_millis() as u64);
        // A failure counts as an assertion, because an exit code does not show that the product threw.
        self.add(
            Line::End {
                test: ONLY_TEST.to_owned(),
                status,
                ms,
                error,
                is_assertion: Some(true),
            },
            0,
        );
    }

    pub(crate) fn test(&self, id: &str) -> Option<&Test> {
        self.tests.iter().rfind(|test| test.id == id)
    }

    pub(crate) fn with_status(&self, status: Status) -> impl Iterator<Item = &Test> {
        self.tests.iter().filter(move |test| test.status == status)
    }

    /// The tests that `--test NAME` selects.
    pub(crate) fn named(&self, name: &str) -> Vec<&Test> {
        self.tests.iter().filter(|test| names_test(name, &test.id)).collect()
    }

    /// The shortest suffix of an id, in whole parts, that names no other test.
    pub(crate) fn short_name<'a>(&self, id: &'a str) -> &'a str {
        let mut names = id
            .rmatch_indices(" > ")
            .map(|(at, separator)| &id[at + separator.len()..]);
        names.find(|name| self.named(name).len() == 1).unwrap_or(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn lines_are_read_however_they_are_cut_and_damaged_ones_are_skipped() {
        let start = |id| json!({"event": "start", "test": id});
        let end = json!({"event": "end", "test": "a.js > sol > pays", "status": "failed", "error": "€"});
        let damage = "x".repeat(3 * LINE_BYTES_MAX as usize);
        let text = format!(
            "{}\n{damage}\n{}\n{end}\n",
            start("a.js > sol > pays"),
            start("a.js > spl > pays")
        );
        for size in [1, 7, 64, usize::MAX] {
            let mut results = Results::default();
            for chunk in text.as_bytes().chunks(size) {
                results.read(chunk).expect("in memory");
            }
            assert_eq!(
                results.tests.iter().map(|test| test.status).collect::<Vec<_>>(),
                [Status::Failed, Status::Running]
            );
            assert_eq!(results.short_name("a.js > sol > pays"), "sol > pays");
        }
    }

    #[test]
    fn the_use_of_uvloop_is_noted() {
        let mut results = Results::default();
        results.read(&b"{\"event\": \"uvloop\"}\n"[..]).expect("in memory");
        assert!(results.uses_uvloop);
    }

    #[test]
    fn results_are_bounded_and_flag_an_overflow() {
        let mut results = Results::default();
        let bytes = CALL_BYTES_MAX / 4;
        for number in 0..20 {
            results.add(
                Line::Start {
                    test: number.to_string(),
                    file: None,
                },
                bytes,
            );
            results.add(
                Line::Call {
                    call: number.to_string(),
                    result: CallResult::default(),
                },
                bytes,
            );
            results.add(
                Line::Problem {
                    message: number.to_string(),
                },
                bytes,
            );
        }
        assert_eq!(
            (results.tests.len(), results.calls.len(), results.problems.len()),
            (8, 4, PROBLEMS_MAX)
        );
        assert!(results.has_overflowed);
    }
}
