//! The options of a start as they were given, so that they can be compared, combined and passed on.

use super::{Flag, cluster_url, table::Value};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeSet, fmt, path::Path};
use sundog_console::control::Fingerprints;
use sundog_gateway::Profile;
use sundog_terminal::invocation::{meant, quoted};

/// Each occurrence of a flag, by its long name.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlagLine(pub(super) Vec<Occurrence>);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Occurrence {
    pub(super) name: String,
    pub(super) values: Vec<String>,
}

impl Occurrence {
    pub(super) fn flag(&self) -> Option<Flag> {
        Flag::named(&self.name)
    }

    fn words(&self) -> Vec<String> {
        match self.value_words().as_slice() {
            [value] => vec![format!("--{}={value}", self.name)],
            values => [&[format!("--{}", self.name)], values].concat(),
        }
    }

    /// The values as they were typed. The parser has split a list at its commas, but takes it only as one word.
    fn value_words(&self) -> Vec<String> {
        if self.values.len() > 1 && self.flag().is_some_and(Flag::takes_list) {
            return vec![self.values.join(",")];
        }
        self.values.clone()
    }
}

/// It omits the values, because a URL may contain a key.
impl fmt::Debug for FlagLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|flag| &flag.name)).finish()
    }
}

impl FlagLine {
    /// The options that it has, each once.
    pub fn flags(&self) -> impl Iterator<Item = Flag> + use<> {
        BTreeSet::from_iter(self.0.iter().filter_map(Occurrence::flag)).into_iter()
    }

    /// Whether it has this option, or another for the same setting.
    pub fn sets(&self, flag: Flag) -> bool {
        self.flags().any(|given| given.setting() == flag.setting())
    }

    /// Whether an option names programs that `--watch` reloads. They then belong to the run instead of the genesis.
    pub(crate) fn watches(&self, flag: Flag) -> bool {
        matches!(flag, Flag::BpfProgram | Flag::UpgradeableProgram) && self.sets(Flag::Watch)
    }

    /// Keeps only the options that `keeps` accepts.
    pub fn retain(&mut self, keeps: impl Fn(Flag) -> bool) {
        self.0.retain(|occurrence| occurrence.flag().is_some_and(&keeps));
    }

    pub(crate) fn append(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(crate) fn push(&mut self, flag: Flag, values: Vec<String>) {
        self.0.push(Occurrence {
            name: flag.row().name.to_owned(),
            values,
        });
    }

    /// The values of all occurrences of an option.
    pub(crate) fn values(&self, flag: Flag) -> Vec<&str> {
        let occurrences = self.0.iter().filter(|occurrence| occurrence.flag() == Some(flag));
        occurrences
            .flat_map(|occurrence| &occurrence.values)
            .map(String::as_str)
            .collect()
    }

    /// The fingerprints of the options that `counts` accepts.
    pub(crate) fn fingerprints(&self, counts: impl Fn(Flag) -> bool) -> Fingerprints {
        let flags = self.flags().filter(|flag| counts(*flag));
        flags
            .map(|flag| (flag.to_string(), fingerprint(flag, &self.values(flag))))
            .collect()
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|flag| flag.name == name)
    }

    pub fn remove(&mut self, names: &[&str]) {
        self.0.retain(|flag| !names.contains(&flag.name.as_str()));
    }

    pub fn set(&mut self, name: &str, value: u64) {
        self.remove(&[name]);
        self.0.push(Occurrence {
            name: name.to_owned(),
            values: vec![value.to_string()],
        });
    }

    pub fn words(&self) -> Vec<String> {
        self.0.iter().flat_map(Occurrence::words).collect()
    }

    /// The same for a message: quoted for a shell, and without API keys.
    pub fn shown(&self) -> Vec<String> {
        let mut shown = Vec::new();
        for occurrence in &self.0 {
            let is_secret = occurrence.flag().is_some_and(|flag| flag.row().value == Value::Secret);
            // Only the name of a cluster or a variable is sure to hold no key.
            if is_secret && occurrence.values.iter().any(|url| url.contains(['/', '.', '?', '@'])) {
                shown.push(format!("--{}=\"$RPC_URL\"", occurrence.name));
            } else if let [value] = occurrence.values.as_slice() {
                shown.push(format!("--{}={}", occurrence.name, quoted(value)));
            } else {
                shown.extend(occurrence.words().iter().map(|word| quoted(word)));
            }
        }
        shown
    }

    /// Each occurrence as a user would type it. The line must have no secret.
    pub(crate) fn typed(&self) -> Vec<String> {
        let mut typed = Vec::new();
        for occurrence in &self.0 {
            let values: String = occurrence
                .value_words()
                .iter()
                .map(|value| format!(" {}", quoted(value)))
                .collect();
            typed.push(format!("--{}{values}", occurrence.name));
        }
        typed
    }

    /// Makes its paths mean the same in any working directory.
    pub fn resolve_paths(&mut self) {
        for occurrence in &mut self.0 {
            let Some(flag) = occurrence.flag() else { continue };
            for value in &mut occurrence.values {
                let is_path = match flag.row().value {
                    Value::Path => value.contains('/') || meant(Path::new(value)).exists(),
                    Value::NewPath => true,
                    Value::Profile => !is_built_in(value),
                    _ => false,
                };
                if is_path {
                    *value = absolute(Path::new(value));
                }
            }
        }
    }
}

/// A short hash of an option's values, which is the same however a URL or path is spelled.
pub(crate) fn fingerprint(flag: Flag, values: &[&str]) -> String {
    let mut hasher = Sha256::new();
    // Stored fingerprints have clap's value for a switch.
    for &value in if values.is_empty() { &["true"] } else { values } {
        hasher.update(match flag.row().value {
            // A localnet in the background gets its URLs through the environment.
            Value::Secret => cluster_url::resolved(value).unwrap_or_else(|_| value.to_owned()),
            Value::NewPath => absolute(Path::new(value)),
            Value::Profile => profile_name(value),
            _ => value.to_owned(),
        });
        hasher.update([0]);
    }
    sundog_cheats::to_hex(&hasher.finalize()[..4])
}

/// A value of `--conditions` that means the same from any working directory.
fn profile_name(given: &str) -> String {
    if is_built_in(given) {
        given.to_owned()
    } else {
        absolute(Path::new(given))
    }
}

/// A path that means the same from any working directory.
pub(crate) fn absolute(path: &Path) -> String {
    let path = meant(path);
    std::path::absolute(&path)
        .unwrap_or(path)
        .to_string_lossy()
        .into_owned()
}

fn is_built_in(profile: &str) -> bool {
    Profile::load(profile, Path::new("")).is_ok()
}
