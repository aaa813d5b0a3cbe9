//! The rules. Each is a function from the state of the repository to its violations, one sentence for each.

use super::manual::has_heading;
use super::source;
use super::tree::{self, File, Kind, Manifest};
use std::collections::BTreeSet;

/// Names that protocol code must not use, and what to do instead.
const IMPURE: &[(&str, &str)] = &[
    ("tokio", "leave an effect; the shell does what is asynchronous"),
    ("quinn", "leave a Send effect; the shell owns connections"),
    ("UdpSocket", "leave a Send effect; the shell owns sockets"),
    ("TcpStream", "leave a Send effect; the shell owns sockets"),
    ("TcpListener", "take an input; the shell owns sockets"),
    ("Instant::now", "use the `now: Now` that the machine is given"),
    (
        "SystemTime::now",
        "use `Now::unix` of the `now` that the machine is given",
    ),
    (
        "thread::",
        "leave a work effect; the shell has the pool, the simulator does it inline",
    ),
    (
        "fs::",
        "leave a write effect or read through a storage trait; the shell owns files",
    ),
    ("thread_rng", "use the machine's ChaCha8Rng, seeded at construction"),
    ("OsRng", "use the machine's ChaCha8Rng, seeded at construction"),
    ("from_entropy", "use the machine's ChaCha8Rng, seeded at construction"),
    ("rand::random", "use the machine's ChaCha8Rng, seeded at construction"),
    ("HashMap", "use BTreeMap, or IndexMap where order of insertion serves"),
    ("HashSet", "use BTreeSet, or IndexSet where order of insertion serves"),
];

/// Packages that a protocol crate must not depend on.
const SHELL_PACKAGES: &[&str] = &[
    "tokio",
    "quinn",
    "rustls",
    "rcgen",
    "axum",
    "fjall",
    "socket2",
    "ureq",
    "dashmap",
    "crossbeam-channel",
    "arc-swap",
    "clap",
    "tracing-subscriber",
    "prometheus-client",
    "futures-util",
    "indicatif",
    "tempfile",
];

/// Crates whose pure batch functions may run in parallel on rayon's pool.
const PARALLEL: &[&str] = &["poh", "chain/runtime", "validator/shell", "tools/cli", "tools/bench"];

/// Channels without a capacity; forbidden in the shell too.
const UNBOUNDED: &[&str] = &["unbounded", "unbounded_channel", "mpsc::channel()"];

/// Names that say nothing.
const EMPTY_NAMES: &[&str] = &[
    "utils", "util", "common", "helpers", "helper", "manager", "service", "handler",
];

/// Crates depend only on the siblings that [`tree::CRATES`] lists; protocol crates do not depend on any package of the shell.
pub(crate) fn arrows(manifests: &[Manifest]) -> Vec<String> {
    let mut wrong = Vec::new();
    for manifest in manifests {
        let folder = manifest.folder.as_str();
        for name in manifest
            .dependencies
            .union(&manifest.dev_dependencies)
            .filter(|name| name.starts_with("sundog-"))
        {
            let may_simulate = tree::does_io(folder) && !manifest.dependencies.contains(name);
            let allowed =
                |used| tree::may_use(folder, used) || may_simulate && matches!(used, "validator/node" | "tools/sim");
            if !may_simulate && tree::folder_of(name).is_some_and(|used| tree::points_up(folder, used)) {
                wrong.push(format!(
                    "{folder}/Cargo.toml: depends on {name}, a tool; move what it needs out of tools/"
                ));
            } else if !tree::folder_of(name).is_some_and(allowed) {
                wrong.push(format!(
                    "{folder}/Cargo.toml: depends on {name}; move what both need into chain/types"
                ));
            }
        }
        // Verbs have one grammar, on the command line and in files.
        let reads_verbs = |name: &str| name == "clap" && matches!(folder, "validator/faults" | "tools/scenario");
        let shell =
            |name: &&String| SHELL_PACKAGES.contains(&name.as_str()) && !tree::does_io(folder) && !reads_verbs(name);
        for name in manifest.dependencies.iter().filter(shell) {
            wrong.push(format!(
                "{folder}/Cargo.toml: builds with {name}; protocol crates may not"
            ));
        }
        if manifest.dependencies.contains("rayon") && !PARALLEL.contains(&folder) {
            wrong.push(format!(
                "{folder}/Cargo.toml: builds with rayon; leave a work effect instead"
            ));
        }
    }
    wrong
}

/// The crate in `folder` is built with no crate whose folder starts with one of `banned`, directly or through others.
pub(crate) fn out_of_reach(manifests: &[Manifest], folder: &str, banned: &[&str]) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut seen = BTreeSet::new();
    let mut pending = vec![folder];
    while let Some(user) = pending.pop() {
        let Some(manifest) = manifests.iter().find(|manifest| manifest.folder == user) else {
            continue;
        };
        for used in manifest.dependencies.iter().filter_map(|name| tree::folder_of(name)) {
            if banned.iter().any(|prefix| used.starts_with(prefix)) {
                wrong.push(format!(
                    "{folder} reaches {used} through {user}/Cargo.toml; move what it needs down"
                ));
            } else if seen.insert(used) {
                pending.push(used);
            }
        }
    }
    wrong
}

/// Protocol code uses no socket, clock, thread, file, hash map or global randomness.
pub(crate) fn purity(files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files.iter().filter(|file| file.kind == Kind::Pure) {
        let Some(code) = file.production() else {
            continue;
        };
        for (name, instead) in IMPURE {
            wrong
                .extend(named(file, &code, name).map(|place| format!("{place}: `{name}` in protocol code; {instead}")));
        }
        let parallel = file.path.starts_with("poh/") || file.path.starts_with("chain/runtime/");
        if !parallel {
            let places = named(file, &code, "rayon");
            wrong.extend(
                places.map(|place| format!("{place}: `rayon` outside of poh and runtime; leave a work effect")),
            );
        }
    }
    wrong
}

/// Inside the node, only a consensus protocol's own module names its crate.
pub(crate) fn seam(files: &[File]) -> Vec<String> {
    const NODE: &str = "validator/node/src/";
    let mut wrong = Vec::new();
    for file in files
        .iter()
        .filter(|file| file.path.starts_with(NODE) && !file.path.ends_with("/test_harness.rs"))
    {
        let Some(code) = file.production() else {
            continue;
        };
        for (name, module) in [
            ("sundog_tower", "consensus/tower/"),
            ("sundog_votor", "consensus/alpenglow/"),
        ] {
            let outside = named(file, &code, name).filter(|_| !file.path[NODE.len()..].starts_with(module));
            wrong.extend(outside.map(|place| format!("{place}: `{name}` outside {module}; go through `Consensus`")));
        }
    }
    wrong
}

/// The code that prepares and runs a localnet knows only its spec.
pub(crate) fn resolved_options(files: &[File]) -> Vec<String> {
    let folders =
        ["directory", "genesis", "ports", "staking", "supervisor"].map(|name| format!("tools/localnet/src/{name}/"));
    let mut wrong = Vec::new();
    for file in files
        .iter()
        .filter(|file| folders.iter().any(|folder| file.path.starts_with(folder)))
    {
        let code = file.production().unwrap_or_default();
        for name in ["StartArgs", "FlagLine", "ArgMatches"] {
            wrong.extend(named(file, &code, name).map(|place| format!("{place}: `{name}`; resolve it into the spec")));
        }
    }
    wrong
}

/// Every channel has a capacity.
pub(crate) fn channels(files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        let Some(code) = file.production() else {
            continue;
        };
        for name in UNBOUNDED {
            let places = named(file, &code, name);
            wrong.extend(places.map(|place| format!("{place}: `{name}`; use a bounded channel with a named capacity")));
        }
    }
    wrong
}

/// Every crate describes itself in one sentence, the same in its manifest, its documentation and the code map.
pub(crate) fn sentences(manifests: &[Manifest], lib: impl Fn(&str) -> String, code_map: &str) -> Vec<String> {
    let mut wrong = Vec::new();
    for Manifest {
        folder, description, ..
    } in manifests
    {
        let text = lib(folder);
        let path = tree::root_file(folder);
        if description.is_empty() || text.lines().next() != Some(&format!("//! {description}")) {
            wrong.push(format!(
                "{path}: the first line is not the `description` in {folder}/Cargo.toml"
            ));
        }
        for section in ["# Design", "# Invariants", "# What this crate does not know"] {
            if !text.lines().any(|line| line == format!("//! {section}")) {
                wrong.push(format!("{path}: has no section `{section}`"));
            }
        }
        if !code_map
            .lines()
            .any(|line| line.contains(&format!("`{folder}/`")) && line.contains(description.as_str()))
        {
            wrong.push(format!(
                "ARCHITECTURE.md: the code map has no line with `{folder}/` and its sentence"
            ));
        }
    }
    wrong
}

/// Every public function, type and constant of a protocol says what it is. Fields need a comment only where their name and type do not
/// say enough.
pub(crate) fn undocumented(files: &[File]) -> Vec<String> {
    const ITEMS: [&str; 9] = [
        "fn ",
        "const fn ",
        "async fn ",
        "struct ",
        "enum ",
        "trait ",
        "type ",
        "const ",
        "static ",
    ];
    let mut wrong = Vec::new();
    for file in files.iter().filter(|file| file.kind == Kind::Pure) {
        let lines: Vec<&str> = file.text.lines().collect();
        for (number, line) in lines.iter().enumerate() {
            let item = line
                .trim_start()
                .strip_prefix("pub ")
                .filter(|item| ITEMS.iter().any(|kind| item.starts_with(kind)));
            // Attributes stand in between.
            let ends = |line: &&str| line.starts_with("///") || line.is_empty() || line.ends_with(['{', '}', ';']);
            let above = lines[..number].iter().rev().map(|line| line.trim_start()).find(ends);
            if item.is_some_and(|item| !item.contains('$')) && !above.is_some_and(|line| line.starts_with("///")) {
                wrong.push(format!(
                    "{}:{}: has no comment that says what it is",
                    file.path,
                    number + 1
                ));
            }
        }
    }
    wrong
}

/// Code has no to-dos, no disabled tests and no silenced lints.
pub(crate) fn loose_ends(files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        for name in [concat!("FIX", "ME"), concat!("TO", "DO"), concat!("XX", "X")] {
            let places = named(file, &file.text, name);
            wrong.extend(places.map(|place| {
                format!("{place}: `{name}`; do it, or file it and say in the status table what is missing")
            }));
        }
        for name in ["todo!", "unimplemented!"] {
            let places = named(file, &file.code, name);
            wrong.extend(places.map(|place| format!("{place}: `{name}`; return an error that says what to do")));
        }
        let attributes = [
            ("#[ignore", "a test runs, or is marked as slow"),
            ("#[allow(", "mend what the lint found"),
            ("#![allow(", "mend what the lint found"),
            ("#[expect(", "mend what the lint found"),
            ("#![expect(", "mend what the lint found"),
        ];
        for (name, instead) in attributes {
            // A kernel allows `unsafe` at the top of its module; the lint keeps it out of all other code. The exception
            // is BLS, whose library makes it `unsafe` to vouch for a key's proof of possession.
            let may_be_unsafe = file.path.contains("/src/kernel/") || file.path == "chain/crypto/src/bls/mod.rs";
            let allows_unsafe = may_be_unsafe && name == "#![allow(" && file.code.contains("#![allow(unsafe_code)]");
            let found = named(file, &file.code, name).filter(|_| !allows_unsafe);
            wrong.extend(found.map(|place| format!("{place}: `{name}`; {instead}")));
        }
    }
    wrong
}

/// The one way to leave a test out of `cargo t`. A run counts it as ignored, and prints the reason.
pub(crate) const SLOW: &str = r#"#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]"#;

/// No test is compiled out of a run, or ignored for any reason but [`SLOW`].
pub(crate) fn hidden_tests(files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        // `.ci/full slow` runs only these folders.
        let may_be_slow = file.path.starts_with("tests/simulation/") || file.path.starts_with("tests/processes/");
        for start in source::find_words(&file.code, "#[cfg").chain(source::find_words(&file.code, "#[cfg_attr")) {
            let length = file.code[start..].find(']').unwrap_or_default();
            let attribute = &file.text[start..=start + length];
            let hides = attribute.contains(r#""full""#) || attribute.contains("ignore");
            if hides && !(may_be_slow && attribute == SLOW) {
                let line = source::line_of(&file.code, start);
                wrong.push(format!(
                    "{}:{line}: hides a test; mark a slow simulation or process test {SLOW}",
                    file.path
                ));
            }
        }
    }
    wrong
}

/// No file, folder or module has a name that says nothing.
pub(crate) fn names(files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        let empty = |part: &&str| EMPTY_NAMES.contains(&part.trim_end_matches(".rs"));
        if let Some(part) = file.path.split('/').find(empty) {
            wrong.push(format!(
                "{}: `{part}` says nothing; name it after what it holds",
                file.path
            ));
        }
        for name in EMPTY_NAMES {
            let needle = format!("mod {name}");
            let places: Vec<String> = named(file, &file.code, &needle).collect();
            wrong.extend(
                places
                    .iter()
                    .map(|place| format!("{place}: `{needle}` says nothing; name it after what it holds")),
            );
        }
    }
    wrong
}

/// Every direct dependency has a row in the table, and every row has a dependency.
pub(crate) fn dependencies(manifests: &[Manifest], table: &str) -> Vec<String> {
    let all = manifests
        .iter()
        .flat_map(|manifest| manifest.dependencies.union(&manifest.dev_dependencies));
    let used: BTreeSet<&str> = all
        .map(String::as_str)
        .filter(|name| !name.starts_with("sundog-"))
        .collect();
    let row = |line: &'_ str| {
        line.strip_prefix("| `")?
            .split_once('`')
            .map(|(name, _)| name.to_owned())
    };
    let told: BTreeSet<String> = table.lines().filter_map(row).collect();
    let missing = used.iter().filter(|name| !told.contains(**name));
    let stale = told.iter().filter(|name| !used.contains(name.as_str()));
    missing
        .map(|name| format!("DEPENDENCIES.md: no row for `{name}`; say why it is here and its licence"))
        .chain(stale.map(|name| format!("DEPENDENCIES.md: a row for `{name}`, which nothing uses; remove it")))
        .collect()
}

/// Every dependency is used in a file of its crate. To hold back a version, use the lock file.
pub(crate) fn unnamed_dependencies(manifests: &[Manifest], files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for manifest in manifests {
        let own = |file: &&File| tree::owner(&file.path) == Some(&manifest.folder);
        // These only select a feature of an indirect dependency for WebAssembly.
        let is_code = |name: &&String| !(manifest.folder == "chain/light" && name.starts_with("getrandom"));
        for name in manifest.dependencies.union(&manifest.dev_dependencies).filter(is_code) {
            let word = name.replace('-', "_");
            if !files
                .iter()
                .filter(own)
                .any(|file| source::find_words(&file.code, &word).next().is_some())
            {
                wrong.push(format!(
                    "{}/Cargo.toml: no file names `{name}`; remove it",
                    manifest.folder
                ));
            }
        }
    }
    wrong
}

/// The places where `name` occurs in `text`, as `path:line`.
fn named<'a>(file: &'a File, text: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    source::find_words(text, name).map(move |at| format!("{}:{}", file.path, source::line_of(text, at)))
}

/// The folder of the protocol's pages; comments give paths from here on.
const PROTOCOL: &str = "protocol/";

/// Every place in the protocol's pages that a comment names exists. `page` reads a page by its name.
pub(crate) fn places(files: &[File], page: impl Fn(&str) -> String) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        for (at, _) in file.text.match_indices(PROTOCOL) {
            let mut words =
                file.text[at + PROTOCOL.len()..].split(|c: char| !c.is_ascii_alphanumeric() && !"-.#".contains(c));
            let Some((name, heading)) = words.next().and_then(|place| place.split_once(".md#")) else {
                continue;
            };
            let heading = heading.trim_end_matches('.');
            if !has_heading(&page(name), heading) {
                let line = source::line_of(&file.text, at);
                wrong.push(format!(
                    "{}:{line}: docs/{PROTOCOL}{name}.md has no heading `{heading}`; name one that is there",
                    file.path
                ));
            }
        }
    }
    wrong
}

/// Every source file that a documentation page names by its path from the repository's root exists.
pub(crate) fn named_files(pages: &[(String, String)], files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for (page, text) in pages {
        for word in text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_./".contains(c)) {
            let is_path = !word.starts_with('.') && (word.contains("/src/") || tree::owner(word).is_some());
            if is_path && word.ends_with(".rs") && !files.iter().any(|file| file.path == word) {
                wrong.push(format!(
                    "{page} names {word}, which is not there; name the file that does it now"
                ));
            }
        }
    }
    wrong
}
