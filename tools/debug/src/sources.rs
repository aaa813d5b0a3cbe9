//! Decides which paths in a line table or a log are the workspace's own sources. No other path is ever read.

use std::{
    cell::RefCell,
    collections::{BTreeSet, HashMap, VecDeque},
    fs,
    path::{Path, PathBuf},
};
use sundog_types::compact::CompactCollect;

/// A line table can name any path, and a workspace also holds keypairs.
const EXTENSIONS: [&str; 9] = ["rs", "c", "h", "cc", "cpp", "hpp", "s", "S", "zig"];
/// A larger file is generated, and is not shown.
const SOURCE_BYTES_MAX: u64 = 4 << 20;
/// The most directories that one search enters, the nearest first. The rest are left out.
const DIRECTORIES_MAX: usize = 2_000;
/// The most files of one crate that are listed. The rest are left out.
const CRATE_FILES_MAX: usize = 1_000;

/// The sources below one directory.
pub(crate) struct Sources {
    root: PathBuf,
    /// Where the paths that are shown start: the root, or the directory of a workspace that includes it.
    base: PathBuf,
    /// The crate whose manifest is in the root, if there is one.
    root_crate: Option<String>,
    /// At most one entry for each path in the program's line tables.
    resolved: RefCell<HashMap<String, Option<String>>>,
    /// Whether a file defines a function. At most two entries for each file.
    definitions: RefCell<HashMap<(String, String), bool>>,
}

impl Sources {
    pub(crate) fn new(base: &Path, root: &Path) -> Option<Self> {
        Some(Self {
            root: root.canonicalize().ok()?,
            base: base.canonicalize().ok()?,
            root_crate: crate_name(root),
            resolved: RefCell::default(),
            definitions: RefCell::default(),
        })
    }

    /// The path from the base, if this function's file is one of the workspace's.
    pub(crate) fn own_path(&self, path: &str, function: Option<&str>) -> Option<String> {
        let resolve = || self.resolve(Path::new(path));
        let own = self
            .resolved
            .borrow_mut()
            .entry(path.to_owned())
            .or_insert_with(resolve)
            .clone()?;
        // `cargo build-sbf` records each dependency's paths from its own root, so they all claim `src/lib.rs`.
        let is_own = match (&self.root_crate, function) {
            _ if !path.trim_start_matches("./").starts_with("src/") => true,
            (Some(_), Some(function @ ("entrypoint" | "custom_panic"))) => self.defines(&own, function),
            (Some(name), Some(function)) => may_be_in_crate(function, name),
            _ => true,
        };
        is_own.then_some(own)
    }

    /// These functions have no crate in their names, and usually come from a macro in the SDK's `src/lib.rs`.
    fn defines(&self, own_path: &str, function: &str) -> bool {
        let read = || fs::read_to_string(self.file(own_path)?).ok();
        let search = || read().is_some_and(|text| text.contains(&format!(" {function}(")));
        *self
            .definitions
            .borrow_mut()
            .entry((own_path.to_owned(), function.to_owned()))
            .or_insert_with(search)
    }

    /// The file behind a path that [`Self::own_path`] returned. It is checked again, since it may have become a link.
    pub(crate) fn file(&self, own_path: &str) -> Option<PathBuf> {
        let is_named = self
            .resolved
            .borrow()
            .values()
            .any(|known| known.as_deref() == Some(own_path));
        self.checked(own_path).filter(|_| is_named)
    }

    /// The same as [`Self::own_path`], for a path that the program with this library name logged.
    pub(crate) fn logged_path(&self, path: &str, library: &str) -> Option<String> {
        let is_ambiguous = path.trim_start_matches("./").starts_with("src/");
        self.resolve(Path::new(path))
            .filter(|_| !is_ambiguous || self.root_crate.as_deref() == Some(library))
    }

    /// The Rust files of the crate with this library name, as paths from the base.
    pub(crate) fn of_crate(&self, library: &str) -> Vec<String> {
        let is_crate = |directory: &PathBuf| crate_name(directory).as_deref() == Some(library);
        let Some(home) = directories(&self.root).find(is_crate) else {
            return Vec::new();
        };
        let files = directories(&home.join("src")).flat_map(|directory| entries(&directory));
        let rust = files.filter(|file| file.extension().is_some_and(|extension| extension == "rs"));
        rust.filter_map(|file| self.resolve(&file))
            .take(CRATE_FILES_MAX)
            .collect()
    }

    /// The text behind a path that [`Self::logged_path`] or [`Self::of_crate`] returned.
    pub(crate) fn read(&self, own_path: &str) -> Option<String> {
        Some(String::from_utf8_lossy(&fs::read(self.checked(own_path)?).ok()?).into_owned())
    }

    /// The file behind a path from the base, if it is still one of the sources.
    pub(crate) fn checked(&self, own_path: &str) -> Option<PathBuf> {
        Some(self.base.join(self.resolve(&self.base.join(own_path))?))
    }

    fn resolve(&self, path: &Path) -> Option<String> {
        let real = self.root.join(path).canonicalize().ok()?;
        let relative = real.strip_prefix(&self.root).ok()?.to_str()?;
        let metadata = real.metadata().ok()?;
        let is_source = EXTENSIONS.contains(&real.extension()?.to_str()?) && metadata.is_file();
        // CI often keeps `.cargo` with the dependencies' sources inside the workspace.
        let is_hidden = relative.split('/').any(|part| part.starts_with('.'));
        let shown = real.strip_prefix(&self.base).unwrap_or(&real).to_str()?;
        (is_source && !is_hidden && metadata.len() <= SOURCE_BYTES_MAX).then(|| shown.to_owned())
    }
}

/// What is in a directory, in order.
pub(crate) fn entries(directory: &Path) -> BTreeSet<PathBuf> {
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect_set()
}

/// A directory and those below it that can hold sources, the nearest first. Links are not followed.
fn directories(top: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let mut waiting = VecDeque::from([top.to_owned()]);
    let mut listed = 1;
    std::iter::from_fn(move || {
        let directory = waiting.pop_front()?;
        for path in entries(&directory) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_generated = name.starts_with('.') || name == "target" || name == "node_modules";
            if listed < DIRECTORIES_MAX && !is_generated && path.is_dir() && !path.is_symlink() {
                listed += 1;
                waiting.push_back(path);
            }
        }
        Some(directory)
    })
}

fn crate_name(root: &Path) -> Option<String> {
    let manifest: toml::Table = fs::read_to_string(root.join("Cargo.toml")).ok()?.parse().ok()?;
    let name = ["lib", "package"]
        .iter()
        .find_map(|table| manifest.get(*table)?.get("name")?.as_str())?;
    Some(name.replace('-', "_"))
}

/// An unmangled function does not reveal its crate.
pub(crate) fn may_be_in_crate(function: &str, name: &str) -> bool {
    let mut paths = function.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c));
    !function.contains("::") || paths.any(|path| path.split_once("::").is_some_and(|(first, _)| first == name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_the_functions_that_claim_the_same_relative_path_only_the_root_crates_are_its_own() {
        let sources = Sources::new(env!("CARGO_MANIFEST_DIR").as_ref(), env!("CARGO_MANIFEST_DIR").as_ref()).unwrap();
        let functions = [
            "sundog_debug::run",
            "<u8 as sundog_debug::Run>::run",
            "sdk::sundog_debug::run",
            "entrypoint",
        ];
        assert_eq!(
            functions.map(|name| sources.own_path("src/lib.rs", Some(name)).is_some()),
            [true, true, false, false]
        );
    }

    #[test]
    fn a_logged_path_that_any_crate_could_have_is_only_the_root_crates() {
        let sources = Sources::new(env!("CARGO_MANIFEST_DIR").as_ref(), env!("CARGO_MANIFEST_DIR").as_ref()).unwrap();
        let paths = ["sundog_debug", "other"].map(|library| sources.logged_path("src/lib.rs", library));
        assert_eq!(paths, [Some("src/lib.rs".to_owned()), None]);
    }

    #[test]
    fn the_search_for_a_crates_files_is_bounded() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("Cargo.toml"), "package.name = 'large'").unwrap();
        for number in 0..DIRECTORIES_MAX {
            let directory = root.path().join(format!("src/{number}"));
            fs::create_dir_all(&directory).unwrap();
            if number <= CRATE_FILES_MAX + 1 {
                fs::write(directory.join("mod.rs"), "").unwrap();
            }
        }
        assert_eq!(directories(root.path()).count(), DIRECTORIES_MAX);
        assert_eq!(
            Sources::new(root.path(), root.path()).unwrap().of_crate("large").len(),
            CRATE_FILES_MAX
        );
    }
}
