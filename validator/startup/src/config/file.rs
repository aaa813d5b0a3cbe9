//! The configuration file: read key by key, so that every error names its line, and printed with every key explained.

use super::{ConfigError, Settings};
use clap::{Arg, Args as _, Command};
use serde::Deserialize as _;
use std::{
    collections::BTreeMap,
    fmt::Write as _,
    path::{Path, absolute},
};
use sundog_storage::{files, text::Text};
use sundog_types::compact::CompactSort;
use sundog_types::quote::quote;
use toml::{
    Spanned, Table, Value,
    de::{DeString, DeTable, DeValue, ValueDeserializer},
};

/// How similar a key must be to an unknown one to be suggested for it; 1 means equal.
const SIMILARITY_MIN: f64 = 0.8;
/// The most characters of a wrong value that an error shows.
const SHOWN_MAX: usize = 60;

/// What is wrong in a file, and at which byte.
#[derive(Debug)]
struct Mistake {
    at: usize,
    message: String,
}

impl Settings {
    /// Reads a TOML file. Relative paths in it are relative to the file.
    ///
    /// # Errors
    /// If the file cannot be read, is not TOML, or has an unknown key or a wrong value. Errors name the place.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let text = files::read_text(path)?;
        let mut settings = parse(&text).map_err(|Mistake { at, message }| {
            let place = text.place(at);
            ConfigError::Parse {
                path: path.into(),
                message: format!("{place}: {}", quote(&message)),
            }
        })?;
        let base = path.parent().unwrap_or_else(|| Path::new("."));
        for file in settings.paths() {
            *file = base.join(&*file);
        }
        Ok(settings)
    }

    /// A TOML file in which every key is explained. Its paths are absolute, so that they hold wherever it is put.
    ///
    /// # Errors
    /// If a number is too large for TOML.
    pub fn documented(mut self) -> Result<String, toml::ser::Error> {
        for file in self.paths() {
            *file = absolute(&*file).unwrap_or_else(|_| file.clone());
        }
        Ok(explain(&Table::try_from(self)?))
    }
}

fn parse(text: &Text) -> Result<Settings, Mistake> {
    let table = DeTable::parse(&text.text).map_err(|error| {
        let at = error.span().map_or(0, |span| span.start);
        let line = text.place(at).line;
        match text.undecoded().find(|at| text.place(*at).line == line) {
            Some(at) => undecoded(at),
            None => Mistake {
                at,
                message: format!("{}{}", error.message(), stray_character(&text.text, at)),
            },
        }
    })?;
    let mut entries: Vec<_> = table.into_inner().into_iter().collect();
    entries.compact_sort_by_key(|(key, _)| key.span().start);
    let keys = Keys::all();
    let mut settings = Settings::default();
    let mut given = BTreeMap::new();
    for (key, value) in entries {
        let at = key.span().start;
        let span = at..value.span().end.max(key.span().end);
        if let Some(at) = text.undecoded().find(|at| span.contains(at)) {
            return Err(undecoded(at));
        }
        let found = keys.named(&key, &value).map_err(|message| Mistake { at, message })?;
        if let Some(first) = given.insert(found.get_id().clone(), at) {
            let message = format!(
                "`{}` is set twice; it first appears on line {}",
                name(found),
                text.place(first).line
            );
            return Err(Mistake { at, message });
        }
        settings = setting(found, value, &text.text)?.over(settings);
    }
    Ok(settings)
}

fn undecoded(at: usize) -> Mistake {
    let message = "this character cannot be decoded because the file is not UTF-8; save it as UTF-8 in your editor";
    Mistake {
        at,
        message: message.to_owned(),
    }
}

/// Explains an error by a character that was copied along with the text, if there is one in its line.
fn stray_character(text: &str, at: usize) -> String {
    let begin = text[..at].rfind('\n').map_or(0, |end| end + 1);
    let line = text[begin..].lines().next().unwrap_or_default();
    if line.starts_with("```") {
        return "; the ``` lines are Markdown code fences, not part of the file: remove them".to_owned();
    }
    let looks_plain = |letter: &char| !letter.is_ascii() && !letter.is_alphanumeric();
    let is_blank =
        |letter: &char| letter.is_whitespace() || matches!(letter, '\u{200B}'..='\u{200F}' | '\u{2060}' | '\u{FEFF}');
    let found = text[at..].chars().next().filter(looks_plain);
    match found.or_else(|| line.chars().find(|letter| looks_plain(letter) && is_blank(letter))) {
        Some(letter) => format!(
            "; this line contains the character U+{:04X}, probably pasted from a word processor or a web page",
            u32::from(letter)
        ),
        None => String::new(),
    }
}

/// All keys, as the flags of the same names document them.
struct Keys(Vec<Arg>);

impl Keys {
    fn all() -> Self {
        let command = Settings::augment_args(Command::new("settings"));
        Self(command.get_arguments().cloned().collect())
    }

    /// The key that is meant, even if it is written in capitals, with underscores, or by the name of its flag.
    fn named(&self, key: &Spanned<DeString<'_>>, value: &Spanned<DeValue<'_>>) -> Result<&Arg, String> {
        let written = key.get_ref();
        let plain = written.trim().to_lowercase().replace(['_', ' '], "-");
        if let Some(found) = self
            .0
            .iter()
            .find(|arg| name(arg) == plain || arg.get_long() == Some(&plain))
        {
            return Ok(found);
        }
        if value.get_ref().is_table() {
            return Err(format!(
                "`{written}` starts a section, but this file has no sections; put its keys at the top level"
            ));
        }
        let similarity = |arg: &&Arg| strsim::jaro_winkler(&name(arg), &plain);
        let nearest = self
            .0
            .iter()
            .max_by(|a, b| similarity(a).total_cmp(&similarity(b)))
            .filter(|arg| similarity(arg) >= SIMILARITY_MIN);
        let suggestion = nearest.map_or_else(String::new, |arg| format!("did you mean `{}`? ", name(arg)));
        Err(format!(
            "unknown key `{written}`; {suggestion}`sundog validator --print-config` explains every key"
        ))
    }
}

/// The name of a key in a file.
fn name(key: &Arg) -> String {
    super::key(key.get_id().as_str())
}

/// Settings with only this key set.
fn setting(key: &Arg, value: Spanned<DeValue<'_>>, text: &str) -> Result<Settings, Mistake> {
    let span = value.span();
    let wrong = |why: &str| {
        let shown: String = text
            .get(span.clone())
            .unwrap_or_default()
            .chars()
            .take(SHOWN_MAX)
            .collect();
        Mistake {
            at: span.start,
            message: format!("`{}` is {shown}, but takes {}{why}", name(key), accepted(key)),
        }
    };
    let value = Value::deserialize(ValueDeserializer::from(value)).map_err(|_| wrong(""))?;
    if value.as_str().is_some_and(|text| text.trim().is_empty()) {
        return Err(wrong("; remove the line to use the default"));
    }
    lenient(key, &value).ok_or_else(|| wrong(""))
}

/// Settings with only this key set. Its value may be quoted, or a list written as text.
fn lenient(key: &Arg, value: &Value) -> Option<Settings> {
    [value.clone(), unquoted(value), listed(value)]
        .into_iter()
        .find_map(|value| exact(key, value))
}

/// Settings with only this key set, if the value is of the right type.
fn exact(key: &Arg, value: Value) -> Option<Settings> {
    Table::from_iter([(name(key), value)]).try_into().ok()
}

/// Turns numbers and booleans in quotes, and whole numbers with a decimal point, into plain ones.
fn unquoted(value: &Value) -> Value {
    match value {
        Value::String(text) => {
            let text = text.trim();
            match text.to_lowercase().as_str() {
                "true" => Value::Boolean(true),
                "false" => Value::Boolean(false),
                number => number
                    .replace('_', "")
                    .parse()
                    .map_or_else(|_| Value::String(text.to_owned()), Value::Integer),
            }
        }
        Value::Float(number) if number.fract() == 0.0 && number.abs() < f64::from(u32::MAX) => {
            Value::Integer(*number as i64)
        }
        Value::Array(items) => Value::Array(items.iter().map(unquoted).collect()),
        other => other.clone(),
    }
}

/// Turns one value, or several in one text with commas, into a list.
fn listed(value: &Value) -> Value {
    match value {
        Value::String(text) => Value::Array(
            text.split(',')
                .map(|part| unquoted(&Value::String(part.to_owned())))
                .collect(),
        ),
        Value::Array(_) => unquoted(value),
        other => Value::Array(vec![unquoted(other)]),
    }
}

/// Describes the values that a key takes.
fn accepted(key: &Arg) -> String {
    let kind = key
        .get_value_names()
        .and_then(|names| names.first())
        .map_or("", |name| name.as_str());
    match kind {
        "FILE" | "DIR" => "a path in quotes".to_owned(),
        "IP" => "an IP address in quotes, such as \"127.0.0.1\"".to_owned(),
        "HOST:PORT" => "addresses with ports, such as [\"127.0.0.1:8000\"]".to_owned(),
        "SERVER:PORT" => "a host and a port in quotes, such as \"console:9900\"".to_owned(),
        "ADDRESS" => "addresses in base58, each in quotes".to_owned(),
        "FORMAT" => "\"text\" or \"json\"".to_owned(),
        "HASH" => "a hash in base58, in quotes".to_owned(),
        "BOOL" => "true or false".to_owned(),
        _ => {
            // The largest number that the type of the setting holds.
            let most = [i64::MAX, u32::MAX.into(), u16::MAX.into()];
            let most = most
                .into_iter()
                .find(|most| lenient(key, &Value::Integer(*most)).is_some());
            let most = most
                .filter(|most| *most < i64::MAX)
                .map_or_else(String::new, |most| format!(" up to {most}"));
            format!("a whole number{most}")
        }
    }
}

/// Lists every key with its help, and comments out those without a value.
fn explain(values: &Table) -> String {
    let mut text = String::from(
        "# Configuration for `sundog validator`. Each key is also a flag and an environment variable, shown above it.\n\
         # Flags override the environment, which overrides this file. Relative paths are relative to this file.\n",
    );
    for key in Keys::all().0 {
        let (help, flag) = (
            key.get_help().cloned().unwrap_or_default(),
            key.get_long().unwrap_or_default(),
        );
        let env = key.get_env().unwrap_or_default().display();
        let _ = write!(text, "\n# {help}\n# --{flag}, {env}\n");
        let name = name(&key);
        match values.get(&name) {
            Some(value) => {
                let _ = writeln!(text, "{name} = {value}");
            }
            None => {
                let quoted = ["FILE", "DIR", "IP", "HASH", "FORMAT"];
                let quoted = key
                    .get_value_names()
                    .is_some_and(|names| quoted.iter().any(|kind| names == [*kind]));
                let _ = writeln!(text, "# {name} = {}", if quoted { "\"…\"" } else { "…" });
            }
        }
    }
    text
}

/// The defaults as a TOML file in which every key is explained.
///
/// # Panics
/// Never: the defaults are a table.
#[must_use]
pub fn documented_defaults() -> String {
    Settings::defaults().documented().expect("the defaults are a table")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::entrypoints::Entrypoint;
    use std::fs;

    fn read(bytes: impl AsRef<[u8]>) -> Result<Settings, String> {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("v.toml");
        fs::write(&path, bytes).expect("written");
        let said = |error: ConfigError| error.to_string().replace(directory.path().to_str().expect("UTF-8"), "");
        Settings::read(&path).map_err(said)
    }

    fn same(bytes: impl AsRef<[u8]>, expected: &Settings) {
        let shown = String::from_utf8_lossy(bytes.as_ref()).into_owned();
        let read = read(bytes).unwrap_or_else(|error| panic!("{error}: {shown}"));
        assert_eq!(
            toml::to_string(&read).expect("a table"),
            toml::to_string(expected).expect("a table"),
            "{shown}"
        );
    }

    #[test]
    fn the_documented_defaults_are_the_defaults() {
        same(documented_defaults(), &Settings::defaults());
    }

    #[test]
    fn every_key_is_documented_with_a_flag_and_a_variable_that_are_there() {
        let text = documented_defaults();
        for key in Keys::all().0 {
            assert!(
                text.contains(&format!("{} = ", name(&key))),
                "{} is missing from\n{text}",
                name(&key)
            );
            let flags = key.get_long_and_visible_aliases().unwrap_or_default();
            assert!(flags.contains(&&*name(&key)), "{} is no flag", name(&key));
        }
        assert!(
            text.contains("\n# --entrypoint, SUNDOG_ENTRYPOINTS\nentrypoints = []\n"),
            "{text}"
        );
    }

    #[test]
    fn printed_settings_are_those_that_hold_and_their_paths_hold_anywhere() {
        let settings = Settings {
            rpc_port: Some(7),
            ledger: Some("here".into()),
            ..Settings::default()
        };
        let printed = settings.clone().documented().expect("a table");
        let ledger = std::env::current_dir().expect("a directory").join("here");
        same(
            printed,
            &Settings {
                ledger: Some(ledger),
                ..settings
            },
        );
    }

    #[test]
    fn ordinary_spellings_mean_the_same() {
        let port = Settings {
            rpc_port: Some(8_899),
            ..Settings::default()
        };
        for text in [
            "rpc-port = 8899",
            "rpc_port = 8_899",
            "RPC-Port = 8899",
            "\"rpc-port\" = '8899'",
            "rpc-port = 8899.0",
        ] {
            same(text, &port);
        }
        let peers = Settings {
            known_peers: Some(false),
            ..Settings::default()
        };
        same("known-peers = \"False\"", &peers);
        let lists = Settings {
            entrypoints: Some(
                [8_000, 8_010]
                    .map(|port| Entrypoint::Address(([127, 0, 0, 1], port).into()))
                    .to_vec(),
            ),
            hard_forks: Some(vec![5]),
            ..Settings::default()
        };
        same(
            "entrypoints = ['127.0.0.1:8000', \"127.0.0.1:8010\"]\nhard-forks = [5]",
            &lists,
        );
        same("entrypoint = '127.0.0.1:8000, 127.0.0.1:8010'\nhard-fork = 5", &lists);
    }

    #[test]
    fn how_a_file_was_saved_does_not_matter() {
        let expected = Settings {
            public_address: Some([10, 0, 0, 1].into()),
            workers: Some(2),
            ..Settings::default()
        };
        let text = "# Zürich\npublic-address = \"10.0.0.1\"\nworkers = 2 # für alle\n";
        same(text, &expected);
        same(format!("\u{FEFF}{}", text.replace('\n', "\r\n")), &expected);
        let wide = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        same([b"\xFF\xFE".to_vec(), wide(u16::to_le_bytes)].concat(), &expected);
        same([b"\xFE\xFF".to_vec(), wide(u16::to_be_bytes)].concat(), &expected);
        // In Windows-1252, where only the comments need more than ASCII.
        let legacy: Vec<u8> = text
            .chars()
            .map(|letter| u8::try_from(u32::from(letter)).expect("Latin"))
            .collect();
        same(legacy, &expected);
    }

    #[test]
    fn what_is_wrong_is_named_with_its_place_and_a_remedy() {
        let cases: [(&[u8], &str); 14] = [
            (
                b"\nrpc_prot = 1",
                "v.toml, line 2, column 1: unknown key `rpc_prot`; did you mean `rpc-port`? ",
            ),
            (
                b"zebra = 1",
                "unknown key `zebra`; `sundog validator --print-config` explains every key",
            ),
            (
                b"workers = 1\n  rpc-port = 99999\n",
                "line 2, column 14: `rpc-port` is 99999, but takes a whole number up to 65535",
            ),
            (
                b"rpc-port = -1",
                "`rpc-port` is -1, but takes a whole number up to 65535",
            ),
            (
                b"ledger-slots = \"many\"",
                "`ledger-slots` is \"many\", but takes a whole number",
            ),
            (b"ledger = 5", "`ledger` is 5, but takes a path in quotes"),
            (
                b"bind-address = 'localhost'",
                "takes an IP address in quotes, such as \"127.0.0.1\"",
            ),
            (
                b"entrypoints = ['127.0.0.1']",
                "takes addresses with ports, such as [\"127.0.0.1:8000\"]",
            ),
            (b"faults = 'maybe'", "`faults` is 'maybe', but takes true or false"),
            (b"identity = ''", "remove the line to use the default"),
            (
                b"rpc-port = 1\nworkers = 1\nrpc_port = 2",
                "line 3, column 1: `rpc-port` is set twice; it first appears on line 1",
            ),
            (
                b"[validator]\nrpc-port = 1",
                "line 1, column 2: `validator` starts a section",
            ),
            (
                b"ledger = 'caf\xE9'",
                "line 1, column 14: this character cannot be decoded",
            ),
            ("workers = 1\nledger = “here”".as_bytes(), "line 2, column 10: "),
        ];
        for (text, expected) in cases {
            let error = read(text).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
        assert!(
            read("ledger = “here”")
                .expect_err("curly")
                .contains("U+201C, probably pasted")
        );
        assert!(
            read("ledger\u{A0}= 'here'")
                .expect_err("a blank")
                .contains("U+00A0, probably pasted")
        );
        assert!(
            read("```toml\nrpc-port = 1\n```")
                .expect_err("a frame")
                .contains("Markdown code fences")
        );
    }

    #[test]
    fn paths_in_a_file_are_relative_to_it() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("v.toml");
        fs::write(&path, "identity = \"id.json\"\n").expect("written");
        assert_eq!(
            Settings::read(&path).expect("valid").identity,
            Some(directory.path().join("id.json"))
        );
        let absent = Settings::read(&directory.path().join("absent.toml"))
            .expect_err("absent")
            .to_string();
        assert!(
            absent.contains("absent.toml does not exist; check the name"),
            "{absent}"
        );
    }

    #[test]
    fn entrypoint_names_are_read_printed_and_overridden_together_with_the_addresses() {
        let read = |text: &str| read(text).expect("valid");
        let file = read("entrypoints = ['seed:8000', '10.0.0.1:8000']");
        assert_eq!(
            (file.entrypoint_addresses().len(), file.entrypoint_names()),
            (1, vec!["seed:8000".to_owned()])
        );

        let printed = read("rpc-port = 7").over(file.clone()).documented().expect("TOML");
        assert!(
            printed.contains("\nentrypoints = [\"seed:8000\", \"10.0.0.1:8000\"]\n"),
            "{printed}"
        );
        assert!(
            read("entrypoints = ['10.0.0.2:8000']")
                .over(file)
                .entrypoint_names()
                .is_empty()
        );
    }

    #[test]
    fn what_only_agaves_flags_set_has_no_key() {
        assert!(
            read("hides-rpc = true")
                .expect_err("no key")
                .contains("unknown key `hides-rpc`")
        );
        assert!(!documented_defaults().contains("hides-rpc"));
    }
}
