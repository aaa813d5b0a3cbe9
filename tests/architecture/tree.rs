//! The repository as the rules see it: crates with their manifests, and source files.

use super::source;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The crates in the order in which data flows, and the siblings that each may use.
pub const ARROWS: &[(&str, &[&str])] = &[
    ("types", &[]),
    ("poh", &["types"]),
    ("gossip", &["types"]),
    ("turbine", &["types"]),
    ("ledger", &["types"]),
    ("runtime", &["types"]),
    ("tower", &["types"]),
    ("gulfstream", &["types"]),
    ("light", &["types"]),
    ("join", &["types", "runtime", "light"]),
    ("rpc", &["types", "ledger", "light"]),
    ("geyser", &["types", "ledger", "rpc"]),
    ("watch", &["types"]),
    ("faults", &["watch"]),
    ("scenario", &["types", "watch", "faults"]),
    (
        "node",
        &["faults", "watch", "types", "poh", "gossip", "turbine", "ledger", "runtime", "tower", "gulfstream", "rpc"],
    ),
    (
        "sim",
        &[
            "faults",
            "scenario",
            "watch",
            "types",
            "poh",
            "gossip",
            "turbine",
            "ledger",
            "runtime",
            "tower",
            "gulfstream",
            "node",
        ],
    ),
    ("os", &["faults", "watch", "types", "turbine", "ledger", "runtime", "gulfstream", "rpc"]),
    ("export", &["types"]),
    ("terminal", &["watch", "os"]),
    ("cluster", &["faults", "scenario", "watch", "types", "poh", "ledger", "runtime", "rpc", "os", "terminal"]),
    (
        "shell",
        &[
            "light",
            "join",
            "geyser",
            "faults",
            "watch",
            "types",
            "poh",
            "gossip",
            "turbine",
            "ledger",
            "runtime",
            "tower",
            "gulfstream",
            "rpc",
            "node",
            "os",
        ],
    ),
    (
        "validator",
        &[
            "light",
            "join",
            "export",
            "faults",
            "scenario",
            "types",
            "poh",
            "gossip",
            "turbine",
            "ledger",
            "runtime",
            "tower",
            "gulfstream",
            "rpc",
            "node",
            "sim",
            "os",
            "shell",
            "terminal",
            "watch",
            "cluster",
        ],
    ),
    (
        "tests",
        &[
            "light",
            "join",
            "faults",
            "scenario",
            "types",
            "poh",
            "gossip",
            "turbine",
            "ledger",
            "runtime",
            "tower",
            "gulfstream",
            "rpc",
            "node",
            "sim",
            "os",
            "shell",
            "validator",
            "watch",
        ],
    ),
];

/// The crates that may use sockets, threads, clocks and files. Their tests may simulate nodes.
pub const OUTER: &[&str] = &["geyser", "export", "os", "shell", "terminal", "cluster", "validator", "tests"];

/// The role of a source file in its crate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Protocol code: no sockets, clocks, threads, files or global randomness.
    Pure,
    /// The shell and the command line.
    Shell,
    /// Tests only.
    Test,
}

/// A Rust source file.
pub struct File {
    /// Relative to the repository.
    pub path: String,
    /// The unchanged text.
    pub text: String,
    /// The text without comments and strings.
    pub code: String,
    /// Its role.
    pub kind: Kind,
}

impl File {
    /// Makes a file from its path and text.
    pub fn new(path: &str, text: &str) -> Self {
        let code = source::code(text);
        Self { path: path.to_owned(), text: text.to_owned(), code, kind: kind(path) }
    }

    /// The file's code without tests; `None` if the whole file is a test.
    pub fn production(&self) -> Option<String> {
        (self.kind != Kind::Test).then(|| source::without_tests(&self.code))
    }
}

/// A crate's manifest.
pub struct Manifest {
    /// The crate's folder.
    pub folder: String,
    /// Its `description`.
    pub description: String,
    /// Its normal and build dependencies.
    pub dependencies: BTreeSet<String>,
    /// The dependencies that only its tests use.
    pub dev_dependencies: BTreeSet<String>,
}

impl Manifest {
    /// Parses a `Cargo.toml`.
    pub fn new(folder: &str, text: &str) -> Self {
        let table: toml::Table = text.parse().expect("a manifest that cargo reads");
        let names =
            |key: &str| table.get(key).and_then(toml::Value::as_table).into_iter().flat_map(|names| names.keys());
        let description = table["package"].get("description").and_then(toml::Value::as_str).unwrap_or_default();
        Self {
            folder: folder.to_owned(),
            description: description.to_owned(),
            dependencies: names("dependencies").chain(names("build-dependencies")).cloned().collect(),
            dev_dependencies: names("dev-dependencies").cloned().collect(),
        }
    }
}

/// A text file of the repository; empty if it is missing.
pub fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_default()
}

/// Every page of documentation: its path and its text.
pub fn pages() -> Vec<(String, String)> {
    let mut paths = Vec::new();
    walk(&root().join("docs"), "md", &mut paths);
    let named = paths.iter().map(|path| path.strip_prefix(root()).expect("below the root").to_string_lossy().into());
    let near = ["README.md", "CONTRIBUTING.md", "SECURITY.md", "tower/ESSAY.md"].map(str::to_owned);
    named.chain(near).map(|path: String| (path.clone(), read(&path))).collect()
}

/// The manifests of all crates.
pub fn manifests() -> Vec<Manifest> {
    ARROWS.iter().map(|(folder, _)| Manifest::new(folder, &read(&format!("{folder}/Cargo.toml")))).collect()
}

/// Every Rust source file.
pub fn files() -> Vec<File> {
    let mut paths = Vec::new();
    ARROWS.iter().for_each(|(folder, _)| walk(&root().join(folder), "rs", &mut paths));
    paths.sort();
    let load = |path: &PathBuf| {
        let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let relative = path.strip_prefix(root()).expect("below the root").to_string_lossy().replace('\\', "/");
        File::new(&relative, &text)
    };
    let mut files: Vec<File> = paths.iter().map(load).collect();
    mark_test_modules(&mut files);
    files
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository").to_owned()
}

fn kind(path: &str) -> Kind {
    let mut parts = path.splitn(3, '/');
    match (parts.next(), parts.next()) {
        (Some("tests"), _) => Kind::Test,
        (Some(folder), Some("src")) if OUTER.contains(&folder) => Kind::Shell,
        (_, Some("src")) => Kind::Pure,
        _ => Kind::Test,
    }
}

/// Marks the files of modules that are declared under `#[cfg(test)]`.
fn mark_test_modules(files: &mut [File]) {
    let mut tests = BTreeSet::new();
    for file in files.iter() {
        let stem = file.path.trim_end_matches(".rs");
        let (folder, name) = stem.rsplit_once('/').unwrap_or(("", stem));
        let beside = if matches!(name, "mod" | "lib" | "main") { folder } else { stem };
        for module in source::test_modules(&file.code) {
            tests.insert(format!("{beside}/{module}.rs"));
            tests.insert(format!("{beside}/{module}/mod.rs"));
        }
    }
    for file in files.iter_mut().filter(|file| tests.contains(&file.path)) {
        file.kind = Kind::Test;
    }
}

fn walk(folder: &Path, kind: &str, found: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    for path in entries.map(|entry| entry.expect("a readable folder").path()) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && !matches!(&*name, "target" | "node_modules" | "vectors" | ".venv") {
            walk(&path, kind, found);
        } else if path.extension().is_some_and(|extension| extension == kind) {
            found.push(path);
        }
    }
}
