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
}

impl Sources {
    pub(crate) fn new(root: &Path) -> Option<Self> {
        Some(Self { root: root.canonicalize().ok()?, root_crate: crate_name(root), resolved: RefCell::default() })
    }

    /// The path from the root, if this function's file is one of the workspace's.
    pub(crate) fn own_path(&self, path: &str, function: Option<&str>) -> Option<String> {
        // `cargo build-sbf` records each dependency's paths from its own root, so they all claim `src/lib.rs`.
        if let (Some(name), Some(function)) = (&self.root_crate, function)
            && path.trim_start_matches("./").starts_with("src/")
            && !may_be_in_crate(function, name)
        {
            return None;
        }
        self.resolved.borrow_mut().entry(path.to_owned()).or_insert_with(|| self.resolve(path)).clone()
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

/// An unmangled function, such as the entrypoint, does not reveal its crate.
fn may_be_in_crate(function: &str, name: &str) -> bool {
    let mut paths = function.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c));
    !function.contains("::") || paths.any(|path| path.split_once("::").is_some_and(|(first, _)| first == name))
}
