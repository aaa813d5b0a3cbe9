//! The repository as the rules see it: crates with their manifests, and source files.

use super::source::{self, Outline};
use proc_macro2::TokenStream;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// Whether a crate may use sockets, threads, clocks and files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Io {
    No,
    /// Its tests may also simulate nodes.
    Yes,
}

/// Every crate's folder and the crates that it may use, layer by layer from the bottom up. Each of those is named by its
/// own folder, by a parent folder that stands for every crate below it, or by its layer.
pub(crate) const CRATES: &[(&str, Io, &str)] = &[
    // Data, execution and proofs.
    ("chain/crypto", Io::No, ""),
    ("chain/types", Io::No, "chain/crypto"),
    ("chain/marks", Io::No, ""),
    ("chain/ledger", Io::No, "chain/types"),
    ("chain/cheats", Io::No, "chain/types"),
    ("chain/light", Io::No, "chain/types chain/cheats"),
    ("chain/runtime", Io::No, "chain/types chain/cheats chain/light"),
    // The protocols.
    ("poh", Io::No, "chain/types"),
    ("gossip", Io::No, "chain/types"),
    ("turbine", Io::No, "chain/types"),
    ("tower", Io::No, "chain/types chain/marks"),
    ("votor", Io::No, "chain/types"),
    ("gulfstream", Io::No, "chain/types"),
    // The node.
    ("validator/faults", Io::No, "chain/types"),
    ("validator/reports", Io::No, "chain/types validator/faults"),
    (
        "validator/node",
        Io::No,
        "protocols chain/types chain/marks chain/cheats chain/ledger chain/runtime validator/faults validator/reports",
    ),
    // The node's devices.
    ("validator/os", Io::Yes, "chain/types"),
    ("validator/storage", Io::Yes, "chain/ gossip validator/os"),
    (
        "validator/net",
        Io::Yes,
        "chain/types turbine gulfstream validator/faults validator/os",
    ),
    // What clients see.
    ("api/rpc", Io::No, "chain/types chain/cheats chain/ledger chain/light"),
    ("api/export", Io::Yes, "chain/types"),
    (
        "api/client",
        Io::Yes,
        "chain/ validator/faults validator/reports devices api/rpc",
    ),
    (
        "api/server",
        Io::Yes,
        "chain/ validator/faults validator/reports devices api/rpc api/client",
    ),
    (
        "api/backend",
        Io::Yes,
        "chain/ protocols node devices api/rpc api/client api/server",
    ),
    // Running a validator.
    (
        "validator/startup",
        Io::Yes,
        "chain/ gossip validator/faults validator/node devices api/client",
    ),
    (
        "validator/shell",
        Io::Yes,
        "chain/ protocols node devices api/rpc api/client api/server api/backend validator/startup",
    ),
    // The tools.
    (
        "tools/debug",
        Io::Yes,
        "chain/types chain/ledger chain/runtime validator/reports api/rpc",
    ),
    (
        "tools/scenario",
        Io::No,
        "chain/types chain/cheats chain/runtime validator/faults validator/reports",
    ),
    ("tools/sim", Io::No, "chain/ protocols node tools/scenario"),
    (
        "tools/answers",
        Io::Yes,
        "chain/ node devices api/rpc api/backend tools/sim",
    ),
    ("tools/network", Io::No, "chain/types protocols validator/faults"),
    (
        "tools/terminal",
        Io::Yes,
        "chain/types validator/reports validator/os api/client",
    ),
    (
        "tools/gateway",
        Io::Yes,
        "chain/types chain/runtime gulfstream validator/faults validator/net validator/storage api/rpc api/client \
         api/server",
    ),
    ("tools/relay", Io::Yes, "chain/types validator/faults validator/net"),
    (
        "tools/console",
        Io::Yes,
        "chain/types validator/faults validator/reports devices api/rpc api/client api/server tools/debug tools/terminal",
    ),
    (
        "tools/localnet",
        Io::Yes,
        "chain/ poh validator/faults validator/reports devices api/rpc api/client api/server tools/debug \
         tools/scenario tools/terminal tools/console tools/gateway tools/relay",
    ),
    (
        "tools/runner",
        Io::Yes,
        "chain/types validator/reports validator/net validator/storage api/rpc api/client tools/debug \
         tools/terminal tools/console tools/gateway tools/localnet",
    ),
    (
        "tools/bench",
        Io::Yes,
        "chain/ protocols validator/ api/rpc api/client tools/terminal tools/console tools/localnet tools/scenario tools/sim",
    ),
    ("tools/cli", Io::Yes, "chain/ protocols validator/ api/ tools/"),
    // The binary, the test harness and the tests.
    ("validator", Io::Yes, "validator/os tools/cli"),
    ("clients/rust", Io::Yes, ""),
    ("tests", Io::Yes, "chain/ protocols validator/ api/ tools/ clients/"),
];

/// What `protocols` stands for in [`CRATES`].
const PROTOCOLS: [&str; 6] = ["poh", "tower", "votor", "gossip", "turbine", "gulfstream"];
/// What `node` stands for in [`CRATES`].
const NODE: [&str; 3] = ["validator/faults", "validator/reports", "validator/node"];
/// What `devices` stands for in [`CRATES`].
const DEVICES: [&str; 3] = ["validator/os", "validator/storage", "validator/net"];

/// The folder of one of our packages.
pub(crate) fn folder_of(package: &str) -> Option<&'static str> {
    let last = match package.strip_prefix("sundog-")? {
        "harness" => "rust",
        name => name,
    };
    CRATES
        .iter()
        .map(|(folder, ..)| *folder)
        .find(|folder| folder.rsplit('/').next() == Some(last))
}

/// The folder of the innermost crate that contains a path.
pub(crate) fn owner(path: &str) -> Option<&'static str> {
    let contains = |folder: &&str| path.strip_prefix(*folder).is_some_and(|rest| rest.starts_with('/'));
    CRATES
        .iter()
        .map(|(folder, ..)| *folder)
        .filter(contains)
        .max_by_key(|folder| folder.len())
}

/// Whether a crate may use sockets, threads, clocks and files.
pub(crate) fn does_io(folder: &str) -> bool {
    CRATES.iter().any(|(name, io, _)| *name == folder && *io == Io::Yes)
}

/// Whether one crate may depend on another.
pub(crate) fn may_use(user: &str, used: &str) -> bool {
    let allowed = CRATES
        .iter()
        .find(|(folder, ..)| *folder == user)
        .map_or("", |(.., allowed)| allowed);
    let covers = |entry: &str| match entry {
        "protocols" => PROTOCOLS.contains(&used),
        "node" => NODE.contains(&used),
        "devices" => DEVICES.contains(&used),
        _ => entry == used || entry.ends_with('/') && used.starts_with(entry),
    };
    allowed.split_whitespace().any(covers)
}

/// Whether a dependency points from the validator or a library up into `tools/`. No row of [`CRATES`] can allow that.
pub(crate) fn points_up(user: &str, used: &str) -> bool {
    let is_above = user.starts_with("tools/") || matches!(user, "validator" | "tests");
    used.starts_with("tools/") && !is_above
}

/// The role of a source file in its crate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Protocol code: no sockets, clocks, threads, files or global randomness.
    Pure,
    /// The shell and the command line.
    Shell,
    /// Tests only.
    Test,
}

/// A Rust source file.
pub(crate) struct File {
    /// Relative to the repository.
    pub path: String,
    /// The unchanged text.
    pub text: String,
    /// The text without comments and strings.
    pub code: String,
    /// What it declares. Empty for a file in a folder of tests.
    pub outline: Outline,
    /// Its role.
    pub kind: Kind,
}

impl File {
    /// Makes a file from its path and text.
    pub(crate) fn new(path: &str, text: &str) -> Self {
        let kind = kind(path);
        let tokens: TokenStream = text.parse().unwrap_or_else(|error| panic!("{path}: {error}"));
        let code = source::code(text, tokens.clone());
        let outline = if kind == Kind::Test {
            Ok(Outline::default())
        } else {
            Outline::of(tokens)
        };
        let outline = outline.unwrap_or_else(|error| panic!("{path}:{}: {error}", error.span().start().line));
        Self {
            path: path.to_owned(),
            text: text.to_owned(),
            code,
            outline,
            kind,
        }
    }

    /// The file's code without tests; `None` if the whole file is a test.
    pub(crate) fn production(&self) -> Option<String> {
        (self.kind != Kind::Test).then(|| self.outline.without_tests(&self.code))
    }
}

/// A crate's manifest.
pub(crate) struct Manifest {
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
    pub(crate) fn new(folder: &str, text: &str) -> Self {
        let table: toml::Table = text.parse().expect("a manifest that cargo reads");
        let targets = table
            .get("target")
            .and_then(toml::Value::as_table)
            .into_iter()
            .flat_map(toml::Table::values);
        let sections: Vec<&toml::Table> = targets.filter_map(toml::Value::as_table).chain([&table]).collect();
        let names = |key: &'static str| {
            sections
                .iter()
                .filter_map(move |section| section.get(key)?.as_table())
                .flat_map(toml::Table::keys)
        };
        let description = table["package"]
            .get("description")
            .and_then(toml::Value::as_str)
            .unwrap_or_default();
        Self {
            folder: folder.to_owned(),
            description: description.to_owned(),
            dependencies: names("dependencies")
                .chain(names("build-dependencies"))
                .cloned()
                .collect(),
            dev_dependencies: names("dev-dependencies").cloned().collect(),
        }
    }
}

/// A text file of the repository; empty if it is missing.
pub(crate) fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_default()
}

/// The file that a crate's modules descend from. `validator` is the only crate without a library.
pub(crate) fn root_file(folder: &str) -> String {
    format!("{folder}/src/{}.rs", if folder == "validator" { "main" } else { "lib" })
}

/// A crate's root file, with its README as comments in place of the line that includes it.
pub(crate) fn lib_with_readme(folder: &str) -> String {
    // A README's sections are one level below its title.
    let readme = read(&format!("{folder}/README.md")).replace("\n## ", "\n# ");
    let comments: Vec<String> = readme.lines().map(|line| format!("//! {line}")).collect();
    read(&root_file(folder)).replace(r#"#![doc = include_str!("../README.md")]"#, &comments.join("\n"))
}

/// Every page of documentation: its path and its text.
pub(crate) fn pages() -> Vec<(String, String)> {
    let mut paths = Vec::new();
    walk(&root().join("docs"), "md", &mut paths);
    let named = paths.iter().map(|path| {
        path.strip_prefix(root())
            .expect("below the root")
            .to_string_lossy()
            .into()
    });
    let near = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md"].map(str::to_owned);
    let readmes = PROTOCOLS
        .into_iter()
        .chain(["validator"])
        .map(|folder| format!("{folder}/README.md"));
    named
        .chain(near)
        .chain(readmes)
        .map(|path: String| (path.clone(), read(&path)))
        .collect()
}

/// The manifests of all crates.
pub(crate) fn manifests() -> Vec<Manifest> {
    CRATES
        .iter()
        .map(|(folder, ..)| Manifest::new(folder, &read(&format!("{folder}/Cargo.toml"))))
        .collect()
}

/// Every Rust source file.
pub(crate) fn files() -> &'static [File] {
    static FILES: LazyLock<Vec<File>> = LazyLock::new(read_files);
    &FILES
}

fn read_files() -> Vec<File> {
    let mut paths = Vec::new();
    CRATES
        .iter()
        .for_each(|(folder, ..)| walk(&root().join(folder), "rs", &mut paths));
    paths.sort();
    paths.dedup();
    let load = |path: &PathBuf| {
        let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let relative = path
            .strip_prefix(root())
            .expect("below the root")
            .to_string_lossy()
            .replace('\\', "/");
        File::new(&relative, &text)
    };
    // Parsing is most of these tests' time, and all of them wait for it.
    let mut files = Vec::new();
    std::thread::scope(|scope| {
        let mut parsers = Vec::new();
        for part in paths.chunks(paths.len().div_ceil(4)) {
            parsers.push(scope.spawn(move || part.iter().map(load).collect::<Vec<File>>()));
        }
        for parser in parsers {
            files.extend(parser.join().expect("every file parses"));
        }
    });
    mark_test_modules(&mut files);
    files
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the repository")
        .to_owned()
}

fn kind(path: &str) -> Kind {
    if path.contains("/tests/") {
        return Kind::Test;
    }
    match owner(path).filter(|folder| *folder != "tests" && path.starts_with(&format!("{folder}/src/"))) {
        Some(folder) if does_io(folder) => Kind::Shell,
        Some(_) => Kind::Pure,
        None => Kind::Test,
    }
}

/// Marks the files of modules that are declared under `#[cfg(test)]`.
fn mark_test_modules(files: &mut [File]) {
    let mut tests = BTreeSet::new();
    for file in files.iter() {
        let stem = file.path.trim_end_matches(".rs");
        let (folder, name) = stem.rsplit_once('/').unwrap_or(("", stem));
        let beside = if matches!(name, "mod" | "lib" | "main") {
            folder
        } else {
            stem
        };
        for module in &file.outline.test_modules {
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
