//! Reads an Anchor workspace: its programs, wallet, fixtures and IDLs.

mod idl;
mod manifest;
pub(crate) mod projects;

pub use idl::{idl_warning, idl_warnings};
pub use idl::{idls, read_json};
pub use manifest::Fixtures;

use manifest::Manifest;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};
use sundog_storage::files::is_mac_metadata;
use sundog_terminal::invocation::meant;

/// The file that marks a workspace's root.
pub const MANIFEST: &str = "Anchor.toml";
const TARGET_VARIABLE: &str = "CARGO_TARGET_DIR";

/// The nearest directory with an `Anchor.toml`, or else the current one.
pub fn root() -> PathBuf {
    let here = std::path::absolute(meant(Path::new("."))).unwrap_or_default();
    here.ancestors()
        .find(|directory| directory.join(MANIFEST).is_file())
        .unwrap_or(&here)
        .to_owned()
}

/// Where the localnet is that Anchor starts. Anchor's `.gitignore` covers it.
pub fn localnet_dir(root: &Path) -> PathBuf {
    root.join(".anchor/sundog")
}

/// The entries of a directory, in order.
pub fn entries_of(directory: &Path) -> BTreeSet<PathBuf> {
    let paths = std::fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    paths.filter(|path| !is_mac_metadata(path)).collect()
}

/// The files with an extension in a directory, in order.
pub fn files_in(directory: &Path, extension: &str) -> Vec<PathBuf> {
    entries_of(directory)
        .into_iter()
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .collect()
}

/// The target directory that `CARGO_TARGET_DIR` names, if any.
pub fn moved_target() -> Option<OsString> {
    std::env::var_os(TARGET_VARIABLE).filter(|path| !path.is_empty())
}

/// Where a workspace is built. Like Anchor, it asks Cargo, which has several settings for that.
pub fn cargo_target_dir(root: &Path, moved: Option<&OsStr>) -> PathBuf {
    if let Some(moved) = moved {
        return root.join(moved);
    }
    let ask_cargo = || {
        let mut cargo = Command::new("cargo");
        cargo
            .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
            .current_dir(root);
        cargo.env_remove(TARGET_VARIABLE);
        // A toolchain file must not make this download a compiler.
        let output = cargo
            .env("RUSTUP_AUTO_INSTALL", "0")
            .stdin(Stdio::null())
            .output()
            .ok()?;
        serde_json::from_slice::<Value>(&output.stdout).ok()?["target_directory"]
            .as_str()
            .map(PathBuf::from)
    };
    root.join("Cargo.toml")
        .exists()
        .then(ask_cargo)
        .flatten()
        .unwrap_or_else(|| root.join("target"))
}

/// A directory with an `Anchor.toml`.
pub struct Workspace {
    root: PathBuf,
    manifest: Manifest,
    /// The target directory that the environment names.
    moved_target: Option<OsString>,
}

impl Workspace {
    /// `None` if the directory has no `Anchor.toml`.
    pub fn read(root: &Path) -> anyhow::Result<Option<Self>> {
        let path = root.join(MANIFEST);
        if !path.exists() {
            return Ok(None);
        }
        Ok(Some(Self {
            root: root.to_owned(),
            manifest: Manifest::read(&path)?,
            moved_target: moved_target(),
        }))
    }

    /// Its `Anchor.toml`.
    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The provider's wallet file, if it exists.
    pub fn wallet(&self) -> Option<String> {
        let path = self.manifest.file(self.manifest.text(&["provider", "wallet"])?);
        path.exists().then(|| path.to_string_lossy().into_owned())
    }

    fn target_dir(&self) -> PathBuf {
        cargo_target_dir(&self.root, self.moved_target.as_deref())
    }

    /// The addresses under `[programs.localnet]`, by library name. Anchor reads a cluster's name in any case.
    fn declared(&self) -> BTreeMap<String, &str> {
        let clusters = self
            .manifest
            .get(&["programs"])
            .and_then(toml::Value::as_table)
            .into_iter()
            .flatten();
        let mut declared = BTreeMap::new();
        for (_, programs) in clusters.filter(|(name, _)| matches!(name.to_lowercase().as_str(), "localnet" | "l")) {
            for (name, entry) in programs.as_table().into_iter().flatten() {
                let address = entry.get("address").unwrap_or(entry).as_str();
                declared.extend(address.map(|address| (name.replace('-', "_"), address)));
            }
        }
        declared
    }

    /// The library names of the programs that `anchor build` builds.
    fn members(&self) -> BTreeSet<String> {
        let directories = |key: &str| {
            let mut found = BTreeSet::new();
            for pattern in self
                .manifest
                .list(&["workspace", key])
                .iter()
                .filter_map(toml::Value::as_str)
            {
                match pattern.strip_suffix("/*") {
                    Some(parent) => found.extend(entries_of(&self.root.join(parent))),
                    None => found.extend([self.root.join(pattern)]),
                }
            }
            found
        };
        let mut members = directories("members");
        if members.is_empty() {
            members = entries_of(&self.root.join("programs"));
        }
        let library = |directory: &PathBuf| {
            let cargo = Manifest::read(&directory.join("Cargo.toml")).ok()?;
            cargo
                .text(&["lib", "name"])
                .or(cargo.text(&["package", "name"]))
                .map(|name| name.replace('-', "_"))
        };
        members
            .difference(&directories("exclude"))
            .filter_map(library)
            .collect()
    }

    /// A program's declared address, or else its keypair file.
    fn address_of(&self, name: &str, deploy: &Path) -> Option<String> {
        let keypair = Some(deploy.join(format!("{name}-keypair.json"))).filter(|path| path.exists());
        self.declared()
            .get(name)
            .map(ToString::to_string)
            .or(keypair.map(|path| path.to_string_lossy().into_owned()))
    }

    /// The address and file of each built program. `notify` hears of programs and files that are left out.
    pub fn programs(
        &self,
        artifacts: Option<PathBuf>,
        fixtures: &Fixtures,
        notify: &mut dyn FnMut(String),
    ) -> Vec<(String, String)> {
        let deploy = artifacts.unwrap_or_else(|| self.target_dir().join("deploy"));
        self.programs_among(&deploy, files_in(&deploy, "so"), fixtures, notify)
    }

    /// The same for these files, which are in the deploy directory or below it.
    pub fn programs_among(
        &self,
        deploy: &Path,
        files: Vec<PathBuf>,
        fixtures: &Fixtures,
        notify: &mut dyn FnMut(String),
    ) -> Vec<(String, String)> {
        let (declared, members) = (self.declared(), self.members());
        for name in declared.keys() {
            let file = deploy.join(format!("{name}.so"));
            if files.iter().all(|built| built.file_name() != file.file_name()) && !fixtures.loads(&file) {
                notify(format!(
                    "{} does not exist, so that program is not loaded; run `anchor build`",
                    file.display()
                ));
            }
        }
        let mut programs = Vec::new();
        for file in files {
            let name = file.file_stem().unwrap_or_default().to_string_lossy();
            // A workspace without sources has only the keypairs to tell its programs from other files.
            let is_ours = declared.contains_key(&*name) || members.contains(&*name) || members.is_empty();
            let address = self
                .address_of(&name, deploy)
                .or_else(|| self.address_of(&name, file.parent()?));
            match address.filter(|_| is_ours) {
                Some(address) => programs.push((address, file.to_string_lossy().into_owned())),
                None if fixtures.loads(&file) => {}
                None => notify(format!(
                    "{} is not loaded; list it under [programs.localnet] to load it",
                    file.display()
                )),
            }
        }
        programs
    }
}
