//! Finds the build that has a deployed program's symbols.

use crate::{
    elf,
    symbols::{Frame, Symbols},
};
use serde_json::Value;
use std::{
    cmp::Reverse,
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    rc::Rc,
    time::{Duration, SystemTime},
};
use sundog_types::{Pubkey, compact::CompactCollect};

/// Builds a program with line tables.
pub const BUILD_COMMAND: &str = "CARGO_PROFILE_RELEASE_DEBUG=2 cargo build-sbf";
const ANCHOR_BUILD_COMMAND: &str = "CARGO_PROFILE_RELEASE_DEBUG=2 anchor build";
/// A larger file is reported instead of read. A large Anchor program has some 50 MB of debug information.
const ELF_BYTES_MAX: u64 = 512 << 20;
/// How many builds a note names when none is known to be the program's.
const NAMED_MAX: usize = 3;
/// A checkout or a copy writes a source and its build in any order, within about this time.
const COPY_TIME: Duration = Duration::from_secs(2);

/// A Cargo or Anchor workspace.
#[derive(Clone, Debug)]
pub struct Workspace {
    root: PathBuf,
    target: PathBuf,
}

/// The symbols of a deployed program, or why there are none.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Found {
    pub symbols: Option<Rc<Symbols>>,
    /// Where they are from, relative to the workspace. `None` if the deployed program has them itself.
    pub file: Option<String>,
    /// The name of the program's library.
    pub name: Option<String>,
    /// What is missing, stale or malformed, and the remedy.
    pub notes: Vec<String>,
    built: Option<SystemTime>,
}

/// What a file is to a deployed program.
enum Build {
    Same(Box<Symbols>),
    /// It has symbols, but other code.
    Other,
    OtherStripped,
    Unreadable(String),
}

impl Workspace {
    /// A workspace that is built into its `target` directory.
    #[must_use]
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned(), target: root.join("target") }
    }

    /// The same workspace, built into another directory.
    #[must_use]
    pub fn with_target(self, target: PathBuf) -> Self {
        Self { target, ..self }
    }

    /// The directory that it is built into.
    #[must_use]
    pub fn target(&self) -> &Path {
        &self.target
    }

    /// The files that may have a program's symbols, newest first.
    #[must_use]
    pub fn candidates(&self) -> Vec<PathBuf> {
        let mut directories = vec![self.target.join("deploy"), self.target.join("deploy/debug")];
        for triple in entries(&self.target) {
            if ["sbpf", "sbf", "bpf"].iter().any(|prefix| stem(&triple).starts_with(prefix)) {
                directories.extend(entries(&triple));
            }
        }
        directories.extend([self.root.join("tests/fixtures"), self.root.clone()]);

        let mut files: Vec<PathBuf> = directories.iter().flat_map(|directory| entries(directory)).collect();
        files.retain(|file| file.extension().is_some_and(|end| end == "so" || end == "debug"));
        files.retain(|file| file.is_file() && !stem(file).is_empty());
        files.sort_by_cached_key(|file| Reverse(modified(file)));
        files
    }

    /// The best symbols for a deployed program: line tables if any build has them, and otherwise function names.
    #[must_use]
    pub fn symbols(&self, deployed: &[u8], program: &Pubkey) -> Found {
        let code = match elf::code(deployed) {
            Ok((_, code)) => code,
            Err(error) => return Found { notes: vec![format!("the deployed program {error}")], ..Found::default() },
        };
        let mut found = Found::default();
        let mut unusable = Vec::new();
        for file in self.candidates() {
            let build = self.read(&file, code);
            if matches!(build, Build::Same(_)) || self.declares(stem(&file), program) {
                found.name = Some(stem(&file).to_owned());
            }
            match build {
                Build::Same(symbols) if found.is_improved_by(&symbols) => {
                    found = Found {
                        symbols: Some(symbols.into()),
                        file: Some(self.shown(&file)),
                        built: modified(&file),
                        ..found
                    };
                }
                Build::Same(_) | Build::OtherStripped => {}
                Build::Other => unusable.push((file, None)),
                Build::Unreadable(why) => unusable.push((file, Some(why))),
            }
            if found.has_lines() {
                return found;
            }
        }

        if let Some(own) = Symbols::parse_foreign(deployed).ok().filter(|own| found.is_improved_by(own)) {
            found = Found { symbols: Some(own.into()), name: found.name, ..Found::default() };
        }
        found.notes = self.notes(&found, unusable);
        found
    }

    fn read(&self, file: &Path, code: &[u8]) -> Build {
        if file.metadata().is_ok_and(|metadata| metadata.len() > ELF_BYTES_MAX) {
            return Build::Unreadable(format!("is larger than {} MiB", ELF_BYTES_MAX >> 20));
        }
        let bytes = match fs::read(file) {
            Ok(bytes) => bytes,
            Err(error) => return Build::Unreadable(format!("cannot be read ({error})")),
        };
        let build = elf::code(&bytes).and_then(|(_, built)| {
            if built == code {
                return Ok(Build::Same(Symbols::parse(&bytes, &self.root)?.into()));
            }
            Ok(if elf::parse(&bytes)?.elf_symbol_table().is_empty() { Build::OtherStripped } else { Build::Other })
        });
        build.unwrap_or_else(|error| Build::Unreadable(error.to_string()))
    }

    /// `unusable` has each file's error, or `None` if it only has other code.
    fn notes(&self, found: &Found, mut unusable: Vec<(PathBuf, Option<String>)>) -> Vec<String> {
        unusable.retain(|(file, _)| found.name.as_ref().is_none_or(|name| name == stem(file)));
        let other_code = match found.name {
            Some(_) => "is stale: its code is not the code that ran",
            None => "is stale, or another program",
        };
        let mut notes = Vec::new();
        for (file, error) in unusable.iter().take(NAMED_MAX) {
            notes.push(format!("{} {}, so it is not used", self.shown(file), error.as_deref().unwrap_or(other_code)));
        }

        let command = if self.root.join("Anchor.toml").exists() { ANCHOR_BUILD_COMMAND } else { BUILD_COMMAND };
        notes.push(if found.has_lines() {
            "the lines come from the deployed program; its source is shown only in the workspace that built it"
                .to_owned()
        } else {
            format!("for source lines, build it with `{command}`, deploy it, and send the transaction again")
        });
        notes
    }

    /// Whether a library's IDL or keypair gives it this address.
    fn declares(&self, name: &str, program: &Pubkey) -> bool {
        let read = |path: String| fs::read(self.target.join(path)).unwrap_or_default();
        let keypair = serde_json::from_slice::<Vec<u8>>(&read(format!("deploy/{name}-keypair.json")));
        let idl = || serde_json::from_slice::<Value>(&read(format!("idl/{name}.json"))).unwrap_or_default();
        keypair.is_ok_and(|keypair| keypair.ends_with(program.as_ref())) || idl()["address"] == program.to_string()
    }

    fn shown(&self, file: &Path) -> String {
        file.strip_prefix(&self.root).unwrap_or(file).display().to_string()
    }
}

impl Found {
    pub(crate) fn has_lines(&self) -> bool {
        self.symbols.as_ref().is_some_and(|symbols| symbols.has_lines())
    }

    /// Whether a frame's source file is newer than the build.
    pub(crate) fn is_edited(&self, frame: &Frame) -> bool {
        let file = self.symbols.as_ref().and_then(|symbols| symbols.source_file(frame));
        file.and_then(|file| modified(&file)) > self.built.map(|built| built + COPY_TIME)
    }

    fn is_improved_by(&self, symbols: &Symbols) -> bool {
        symbols.has_lines() || self.symbols.is_none() && !symbols.is_stripped()
    }
}

fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().ok()?.modified().ok()
}

fn entries(directory: &Path) -> BTreeSet<PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect_set()
}

/// A file's name up to its first dot.
fn stem(file: &Path) -> &str {
    file.file_name().and_then(|name| name.to_str()?.split('.').next()).unwrap_or_default()
}
