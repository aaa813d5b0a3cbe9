//! Decides which paths in a line table are the workspace's own sources. No other path is ever read.

use std::{
    cell::RefCell,
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
};

/// A line table can name any path, and a workspace also holds keypairs.
const EXTENSIONS: [&str; 9] = ["rs", "c", "h", "cc", "cpp", "hpp", "s", "S", "zig"];
/// A larger file is generated, and is not shown.
const SOURCE_BYTES_MAX: u64 = 4 << 20;

/// The sources below one directory.
pub(crate) struct Sources {
    root: PathBuf,
    /// The crate whose manifest is in the root, if there is one.
    root_crate: Option<String>,
    /// At most one entry for each path in the program's line tables.
    resolved: RefCell<HashMap<String, Option<String>>>,
    /// Whether a file defines a function. At most two entries for each file.
    definitions: RefCell<HashMap<(String, String), bool>>,
}

impl Sources {
    pub(crate) fn new(root: &Path) -> Option<Self> {
        Some(Self {
            root: root.canonicalize().ok()?,
            root_crate: crate_name(root),
            resolved: RefCell::default(),
            definitions: RefCell::default(),
        })
    }

    /// The path from the root, if this function's file is one of the workspace's.
    pub(crate) fn own_path(&self, path: &str, function: Option<&str>) -> Option<String> {
        let own = self.resolved.borrow_mut().entry(path.to_owned()).or_insert_with(|| self.resolve(path)).clone()?;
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
        *self.definitions.borrow_mut().entry((own_path.to_owned(), function.to_owned())).or_insert_with(search)
    }

    /// The file behind a path that [`Self::own_path`] returned. It is checked again, since it may have become a link.
    pub(crate) fn file(&self, own_path: &str) -> Option<PathBuf> {
        let is_named = self.resolved.borrow().values().any(|known| known.as_deref() == Some(own_path));
        Some(self.root.join(self.resolve(own_path).filter(|_| is_named)?))
    }

    fn resolve(&self, path: &str) -> Option<String> {
        let real = self.root.join(path).canonicalize().ok()?;
        let relative = real.strip_prefix(&self.root).ok()?.to_str()?;
        let metadata = real.metadata().ok()?;
        let is_source = EXTENSIONS.contains(&real.extension()?.to_str()?) && metadata.is_file();
        // CI often keeps `.cargo` with the dependencies' sources inside the workspace.
        let is_hidden = relative.split('/').any(|part| part.starts_with('.'));
        (is_source && !is_hidden && metadata.len() <= SOURCE_BYTES_MAX).then(|| relative.to_owned())
    }
}

fn crate_name(root: &Path) -> Option<String> {
    let manifest: toml::Table = fs::read_to_string(root.join("Cargo.toml")).ok()?.parse().ok()?;
    let name = ["lib", "package"].iter().find_map(|table| manifest.get(*table)?.get("name")?.as_str())?;
    Some(name.replace('-', "_"))
}

/// An unmangled function does not reveal its crate.
fn may_be_in_crate(function: &str, name: &str) -> bool {
    let mut paths = function.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c));
    !function.contains("::") || paths.any(|path| path.split_once("::").is_some_and(|(first, _)| first == name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_the_functions_that_claim_the_same_relative_path_only_the_root_crates_are_its_own() {
        let sources = Sources::new(env!("CARGO_MANIFEST_DIR").as_ref()).unwrap();
        let functions = ["sundog_debug::run", "<u8 as sundog_debug::Run>::run", "sdk::sundog_debug::run", "entrypoint"];
        assert_eq!(
            functions.map(|name| sources.own_path("src/lib.rs", Some(name)).is_some()),
            [true, true, false, false]
        );
    }
}
