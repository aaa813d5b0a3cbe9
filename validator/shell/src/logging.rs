//! The process's log: its filter, its format and its optional copy in a file.

use crate::log_names::NamingFields;
use serde_json::json;
use std::{
    fs::File,
    io::{self, Write},
    sync::{Mutex, OnceLock},
};
use sundog_startup::config::LogFormat;
use sundog_types::lock;
use tracing::Level;
use tracing_subscriber::{
    EnvFilter,
    filter::{Directive, LevelFilter},
    fmt::{
        format::Writer,
        time::{FormatTime as _, SystemTime},
    },
};

/// What a validator logs without `RUST_LOG`.
pub const VALIDATOR_FILTER: &str = "info,quinn=warn,fjall=warn,lsm_tree=warn,solana=warn";
/// The prefix of all our log targets. It is also the target of the command's own messages.
const OUR_TARGETS: &str = "sundog";

static FORMAT: OnceLock<LogFormat> = OnceLock::new();
static COPY: Mutex<Option<File>> = Mutex::new(None);

/// Chooses the format of everything that this process writes to its log. Only the first call has an effect.
pub fn set_format(format: LogFormat) {
    if FORMAT.set(format).is_ok() && format == LogFormat::Json {
        std::panic::set_hook(Box::new(|panic| {
            let thread = std::thread::current();
            let text = format!("thread '{}' {panic}", thread.name().unwrap_or("<unnamed>"));
            let _ = writeln!(io::stderr(), "{}", line(Level::ERROR, &text));
        }));
    }
}

/// Writes the log to this file from now on, as well as to standard error.
pub fn copy_to(file: File) {
    let is_first = lock(&COPY).replace(file).is_none();
    if is_first {
        let to_stderr = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            copy(&line(Level::ERROR, &panic.to_string()));
            to_stderr(panic);
        }));
    }
}

/// Appends a line to the file of [`copy_to`], if there is one. Use it for lines written directly to standard error.
pub fn copy(line: &str) {
    if let Some(file) = &mut *lock(&COPY) {
        let _ = writeln!(file, "{line}");
    }
}

/// A command's own warning or error, in the log's format. No filter applies to it.
#[must_use]
pub fn line(level: Level, message: &str) -> String {
    if FORMAT.get() != Some(&LogFormat::Json) {
        let prefix = if level == Level::ERROR { "error" } else { "warning" };
        return format!("{prefix}: {message}");
    }

    let mut timestamp = String::new();
    let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp));
    json!({"timestamp": timestamp, "level": level.as_str(), "message": message, "target": OUR_TARGETS}).to_string()
}

/// Writes the log to standard error. `RUST_LOG` replaces the default filter, unless it names only other programs'
/// targets. Then it adds to it.
pub fn log_to_stderr(default: &str) {
    let Filter { directives, invalid } = Filter::new(default, &std::env::var("RUST_LOG").unwrap_or_default());
    let subscriber = tracing_subscriber::fmt().with_env_filter(EnvFilter::new(directives));

    // A line that cannot be written, as on a full disk, is lost. Reporting that on standard error would panic.
    let subscriber = subscriber
        .with_ansi(false)
        .with_writer(|| Output)
        .log_internal_errors(false);
    let installed = match FORMAT.get() {
        Some(LogFormat::Json) => subscriber.json().flatten_event(true).try_init(),
        _ => subscriber.fmt_fields(NamingFields).try_init(),
    };

    if installed.is_ok() && !invalid.is_empty() {
        let message = format!(
            "ignoring `{}` in RUST_LOG; write LEVEL or TARGET=LEVEL",
            invalid.join(",")
        );
        let _ = writeln!(Output, "{}", line(Level::WARN, &message));
    }
}

/// Standard error, and the file of [`copy_to`].
struct Output;

impl Write for Output {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Some(file) = &mut *lock(&COPY) {
            let _ = file.write_all(line);
        }
        io::stderr().write_all(line)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The filter that results from a command's default and the user's.
struct Filter {
    directives: String,
    invalid: Vec<String>,
}

impl Filter {
    fn new(default: &str, given: &str) -> Self {
        let given = given
            .split(',')
            .map(str::trim)
            .filter(|directive| !directive.is_empty());
        let (mut directives, invalid): (Vec<_>, Vec<_>) = given.partition(|text| text.parse::<Directive>().is_ok());

        // Solana's start scripts export `solana=info`, which would turn off everything else.
        if !directives.iter().any(|directive| applies_to_us(directive)) {
            directives.insert(0, default);
        }
        Self {
            directives: directives.join(","),
            invalid: invalid.into_iter().map(str::to_owned).collect(),
        }
    }
}

/// A directive is `TARGET[SPAN]=LEVEL`, and may lack any part. Its target matches by prefix.
fn applies_to_us(directive: &str) -> bool {
    let target = directive.split(['[', '=']).next().unwrap_or_default();
    directive.parse::<LevelFilter>().is_ok() || target.starts_with(OUR_TARGETS) || OUR_TARGETS.starts_with(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(given: &str) -> String {
        Filter::new("info,solana=warn", given).directives
    }

    #[test]
    fn a_filter_for_other_programs_adds_to_the_default() {
        assert_eq!(filter(""), "info,solana=warn");
        assert_eq!(
            filter("solana=info, agave=info,"),
            "info,solana=warn,solana=info,agave=info"
        );
        assert_eq!(
            filter("solana_runtime::message_processor"),
            "info,solana=warn,solana_runtime::message_processor"
        );
    }

    #[test]
    fn a_filter_with_a_bare_level_or_one_of_our_targets_replaces_the_default() {
        for given in [
            "warn",
            "OFF",
            "solana=info,error",
            "sundog_gossip=debug",
            "sun=debug",
            "[node]=info",
        ] {
            assert_eq!(filter(given), given);
        }
    }

    #[test]
    fn an_invalid_directive_is_reported_and_ignored() {
        let Filter { directives, invalid } = Filter::new("info", "sundog=loud,solana=info");
        assert_eq!(
            (directives.as_str(), invalid),
            ("info,solana=info", vec!["sundog=loud".to_owned()])
        );
    }
}
