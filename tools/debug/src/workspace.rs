//! Finds the build that has a deployed program's symbols.

use crate::{
    elf, project_files,
    sources::{Sources, entries},
    symbols::{Frame, Symbols},
};
use object::Object as _;
use serde_json::Value;
use std::{
    cmp::Reverse,
    fs,
    path::{Path, PathBuf},
    rc::Rc,
    time::{Duration, SystemTime},
};
use sundog_types::Pubkey;

/// Builds a program with line tables.
pub const BUILD_COMMAND: &str = "CARGO_PROFILE_RELEASE_DEBUG=2 cargo build-sbf";
const ANCHOR_BUILD_COMMAND: &str = "CARGO_PROFILE_RELEASE_DEBUG=2 anchor build";
/// The first platform tools whose linker is known to keep line tables intact.
const TOOLS_VERSION: &str = "v1.51";
/// How many builds a note names when none is known to be the program's.
const NAMED_MAX: usize = 3;
/// A checkout or a copy writes a source and its build in any order, within about this time.
const COPY_TIME: Duration = Duration::from_secs(2);

/// A Cargo or Anchor workspace.
#[derive(Clone, Debug)]
pub struct Workspace {
    root: PathBuf,
    target: PathBuf,
    /// Where the paths that are shown start: the root, or the root of the workspace that includes this one.
    base: PathBuf,
    /// Projects in other directories whose builds also count.
    included: Vec<Self>,
}

/// The symbols of a deployed program, or why there are none.
#[derive(Clone, Default)]
pub struct Found {
    pub symbols: Option<Rc<Symbols>>,
    /// Where they are from, relative to the workspace. `None` if the deployed program has them itself.
    pub file: Option<String>,
    /// The name of the program's library.
    pub name: Option<String>,
    /// What is missing, stale or malformed, and the remedy.
    pub notes: Vec<String>,
    /// The same notes for a reader who has sent no transaction.
    build_notes: Vec<String>,
    /// The workspace's file with the deployed code, even if it is stripped.
    pub(crate) build: Option<MatchingBuild>,
}

/// A file in a workspace that has a deployed program's code.
#[derive(Clone)]
pub(crate) struct MatchingBuild {
    file: PathBuf,
    time: Option<SystemTime>,
    pub(crate) sources: Rc<Sources>,
}

/// What a file is to a deployed program.
enum Build {
    Same(Box<Symbols>),
    OtherStripped,
    Unusable(Unusable),
}

/// Why a file with symbols is not used.
enum Unusable {
    OtherCode { has_lines: bool },
    Unreadable(String),
}

/// What one project has for a deployed program.
struct Search<'a> {
    project: &'a Workspace,
    found: Found,
    unusable: Vec<(PathBuf, Unusable)>,
}

impl Workspace {
    /// A workspace that is built into its `target` directory.
    #[must_use]
    pub fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            target: root.join("target"),
            base: root.to_owned(),
            included: Vec::new(),
        }
    }

    /// The same workspace, built into another directory.
    #[must_use]
    pub fn with_target(self, target: PathBuf) -> Self {
        Self { target, ..self }
    }

    /// The same workspace, which also uses the builds and sources of a project in another directory.
    #[must_use]
    pub fn including(mut self, project: Self) -> Self {
        self.included.push(Self {
            base: self.base.clone(),
            ..project
        });
        self
    }

    /// The directory that it is built into.
    #[must_use]
    pub fn target(&self) -> &Path {
        &self.target
    }

    /// That directory, and those of the included projects.
    pub(crate) fn targets(&self) -> impl Iterator<Item = &Path> {
        self.projects().map(Self::target)
    }

    /// The files that may have a program's symbols, newest first in each project.
    #[must_use]
    pub fn candidates(&self) -> Vec<PathBuf> {
        self.projects().flat_map(Self::own_candidates).collect()
    }

    /// The files that are ready to be deployed, which are the current builds.
    #[must_use]
    pub fn deployed(&self) -> Vec<PathBuf> {
        let mut files = Vec::new();
        for project in self.projects() {
            let deploy = project.target.join("deploy");
            files.extend(
                project
                    .own_candidates()
                    .into_iter()
                    .filter(|file| file.parent() == Some(&deploy)),
            );
        }
        files
    }

    /// The shell command that builds its programs with line tables.
    #[must_use]
    pub fn build_command(&self) -> String {
        self.command_with("", "")
    }

    /// The same, with platform tools that do not corrupt them.
    #[must_use]
    pub(crate) fn newer_tools_command(&self) -> String {
        // Anchor would also pass the option to the build of the IDL, which rejects it.
        self.command_with(" --no-idl --", &format!(" --tools-version {TOOLS_VERSION}"))
    }

    fn command_with(&self, for_anchor: &str, options: &str) -> String {
        let is_anchor = self.root.join("Anchor.toml").exists();
        if let Some(project) = self
            .included
            .first()
            .filter(|_| !is_anchor && self.own_candidates().is_empty())
        {
            return project.command_with(for_anchor, options);
        }

        let mut command = String::new();
        if self.root != self.base {
            // The whole path works from any directory.
            let root = self.root.to_string_lossy();
            command = format!("cd {} && ", shlex::try_quote(&root).unwrap_or_default());
        }
        if self.strips() {
            command += "CARGO_PROFILE_RELEASE_STRIP=none ";
        }
        if is_anchor {
            format!("{command}{ANCHOR_BUILD_COMMAND}{for_anchor}{options}")
        } else {
            format!("{command}{BUILD_COMMAND}{options}")
        }
    }

    /// Whether the release profile would remove the line tables again.
    fn strips(&self) -> bool {
        let text = fs::read_to_string(self.root.join("Cargo.toml")).unwrap_or_default();
        let manifest: toml::Table = text.parse().unwrap_or_default();
        let strip = manifest
            .get("profile")
            .and_then(|profiles| profiles.get("release")?.get("strip"));
        strip.is_some_and(|strip| strip.as_bool() != Some(false) && strip.as_str() != Some("none"))
    }

    fn projects(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.included)
    }

    fn own_candidates(&self) -> Vec<PathBuf> {
        let mut directories = vec![self.target.join("deploy"), self.target.join("deploy/debug")];
        for triple in entries(&self.target) {
            if ["sbpf", "sbf", "bpf"]
                .iter()
                .any(|prefix| stem(&triple).starts_with(prefix))
            {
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
            Err(error) => {
                let notes = vec![format!("the deployed program {error}")];
                return Found {
                    build_notes: notes.clone(),
                    notes,
                    ..Found::default()
                };
            }
        };
        let mut best = self.search(code, program);
        for project in &self.included {
            // A project has the sources of a build that the including directory only has a copy of.
            let search = project.search(code, program);
            if search.rank() >= best.rank() && search.rank() != Default::default() {
                best = search;
            }
        }

        if best.found.file.is_none() || !best.found.has_lines() {
            let own = Symbols::parse_foreign(deployed).ok();
            if let Some(own) = own.filter(|own| quality(own) > best.found.quality()) {
                (best.found.symbols, best.found.file) = (Some(own.into()), None);
            }
            best.add_notes();
        }
        best.found
    }

    fn search(&self, code: &[u8], program: &Pubkey) -> Search<'_> {
        let mut found = Found::default();
        let mut unusable = Vec::new();
        for file in self.own_candidates() {
            let build = self.read(&file, code);
            if matches!(build, Build::Same(_)) || self.declares(stem(&file), program) {
                found.name = Some(stem(&file).to_owned());
            }
            match build {
                Build::Same(symbols) if quality(&symbols) > found.quality() => {
                    found.symbols = Some(symbols.into());
                    found.file = Some(self.shown(&file));
                    found.build = self.matching(file);
                }
                Build::Same(_) if found.build.is_none() => found.build = self.matching(file),
                Build::Same(_) | Build::OtherStripped => {}
                Build::Unusable(why) => unusable.push((file, why)),
            }
            if found.has_lines() {
                break;
            }
        }
        unusable.retain(|(file, _)| found.name.as_ref().is_none_or(|name| name == stem(file)));
        Search {
            project: self,
            found,
            unusable,
        }
    }

    fn matching(&self, file: PathBuf) -> Option<MatchingBuild> {
        Some(MatchingBuild {
            time: modified(&file),
            file,
            sources: self.sources()?.into(),
        })
    }

    fn sources(&self) -> Option<Sources> {
        Sources::new(&self.base, &self.root)
    }

    fn read(&self, file: &Path, code: &[u8]) -> Build {
        let unreadable = |why| Build::Unusable(Unusable::Unreadable(why));
        if file
            .metadata()
            .is_ok_and(|metadata| metadata.len() > project_files::BYTES_MAX)
        {
            return unreadable(format!("is larger than {} MiB", project_files::BYTES_MAX >> 20));
        }
        let bytes = match fs::read(file) {
            Ok(bytes) => bytes,
            Err(error) => return unreadable(format!("cannot be read ({error})")),
        };
        let build = elf::code(&bytes).and_then(|(_, built)| {
            if built == code {
                return Ok(Build::Same(Symbols::parse(&bytes, &self.base, &self.root)?.into()));
            }
            let other = elf::parse(&bytes)?;
            if other.elf_symbol_table().is_empty() {
                return Ok(Build::OtherStripped);
            }
            Ok(Build::Unusable(Unusable::OtherCode {
                has_lines: other.section_by_name(".debug_line").is_some(),
            }))
        });
        build.unwrap_or_else(|error| unreadable(error.to_string()))
    }

    /// Whether a library's IDL or keypair gives it this address.
    fn declares(&self, name: &str, program: &Pubkey) -> bool {
        let read = |path: String| project_files::read(self.target.join(path));
        let keypair = serde_json::from_slice::<Vec<u8>>(&read(format!("deploy/{name}-keypair.json")));
        let idl = || serde_json::from_slice::<Value>(&read(format!("idl/{name}.json"))).unwrap_or_default();
        keypair.is_ok_and(|keypair| keypair.ends_with(program.as_ref())) || idl()["address"] == program.to_string()
    }

    fn shown(&self, file: &Path) -> String {
        file.strip_prefix(&self.base).unwrap_or(file).display().to_string()
    }
}

impl Search<'_> {
    fn rank(&self) -> (u8, bool, bool, bool) {
        (
            self.found.quality(),
            self.found.build.is_some(),
            self.found.name.is_some(),
            !self.unusable.is_empty(),
        )
    }

    fn add_notes(&mut self) {
        let mut notes = Vec::new();
        for (file, why) in self.unusable.iter().take(NAMED_MAX) {
            let why = match why {
                Unusable::Unreadable(why) => why.as_str(),
                _ if self.found.name.is_some() => "is stale: its code is not the code that ran",
                _ => "is stale, or another program",
            };
            notes.push(format!("{} {why}, so it is not used", self.project.shown(file)));
        }

        self.found.build_notes = notes.clone();
        self.found.notes = notes;

        if self.found.has_lines() {
            let note =
                "the lines come from the deployed program; its source is shown only in the workspace that built it";
            self.found.build_notes.push(note.to_owned());
            self.found.notes.push(note.to_owned());
            return;
        }

        // The failure itself may have its line from the logs.
        let (cause, remedy, then) = self.remedy();
        self.found
            .build_notes
            .push(format!("{cause}for source lines, {remedy}"));
        self.found.notes.push(format!(
            "{cause}for lines in the call stack, {remedy}{then}, and send the transaction again"
        ));
    }

    /// Why there are no lines, what to do, and what must follow. It never asks for a build that is already there.
    fn remedy(&self) -> (String, String, &'static str) {
        let Self {
            project,
            found,
            unusable,
        } = self;
        if found.has_corrupt_lines() {
            let cause = format!("its line tables are corrupt, as platform tools before {TOOLS_VERSION} write them; ");
            let remedy = format!("build it with `{}` or a later version", project.newer_tools_command());
            return (cause, remedy, ", deploy it");
        }

        if let Some((file, Unusable::OtherCode { has_lines: true })) = unusable.first()
            && found.name.is_some()
            && modified(file) >= found.build.as_ref().and_then(|build| build.time)
        {
            return (String::new(), "deploy the current build".to_owned(), "");
        }
        (
            String::new(),
            format!("build it with `{}`", project.build_command()),
            ", deploy it",
        )
    }
}

impl MatchingBuild {
    /// Whether it holds this path. A log may only repeat what a transaction passed to the program.
    pub(crate) fn names(&self, path: &str) -> bool {
        let bytes = project_files::read(&self.file);
        String::from_utf8_lossy(&bytes).contains(path)
    }

    /// Whether one of its sources has changed since.
    pub(crate) fn is_older_than(&self, own_path: &str) -> bool {
        self.sources.checked(own_path).and_then(|file| modified(&file)) > self.time.map(|time| time + COPY_TIME)
    }
}

impl Found {
    pub(crate) fn has_lines(&self) -> bool {
        self.symbols.as_ref().is_some_and(|symbols| symbols.has_lines())
    }

    /// Whether the program's build has line tables that do not describe its code. The notes then have the remedy.
    #[must_use]
    pub(crate) fn has_corrupt_lines(&self) -> bool {
        self.symbols.as_ref().is_some_and(|symbols| symbols.has_corrupt_lines())
    }

    /// The notes without the advice to send a transaction again.
    #[must_use]
    pub(crate) fn notes_for_build(&self) -> Vec<String> {
        self.build_notes.clone()
    }

    /// Whether a frame's source file is newer than the build.
    pub(crate) fn is_edited(&self, frame: &Frame) -> bool {
        let file = frame.file.as_ref().filter(|_| frame.is_own);
        self.build
            .as_ref()
            .zip(file)
            .is_some_and(|(build, file)| build.is_older_than(file))
    }

    fn quality(&self) -> u8 {
        self.symbols.as_deref().map_or(0, quality)
    }
}

/// Corrupt line tables give no more than function names, but they decide what the user is told to do.
fn quality(symbols: &Symbols) -> u8 {
    if symbols.has_lines() {
        3
    } else if symbols.has_corrupt_lines() {
        2
    } else {
        u8::from(!symbols.is_stripped())
    }
}

fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().ok()?.modified().ok()
}

/// A file's name up to its first dot.
fn stem(file: &Path) -> &str {
    file.file_name()
        .and_then(|name| name.to_str()?.split('.').next())
        .unwrap_or_default()
}
