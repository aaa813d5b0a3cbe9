//! Anchor's TOML files, and the fixtures that they list under `[test]`.

use super::MANIFEST;
use anyhow::{anyhow, ensure};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};
use sundog_storage::files;
use sundog_terminal::invocation::meant;

/// The longest chain of `extends`. Only a cycle exceeds it.
const EXTENDS_DEPTH_MAX: usize = 16;

/// `Anchor.toml`, a test suite's `Test.toml`, or a program's `Cargo.toml`.
pub struct Manifest {
    path: PathBuf,
    table: toml::Value,
}

impl Manifest {
    /// Reads a TOML file.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let table = files::read_text(path)?.toml::<toml::Table>();
        let table = table.map_err(|why| anyhow!("{} is not valid TOML; check {why}", path.display()))?;
        Ok(Self {
            path: path.to_owned(),
            table: table.into(),
        })
    }

    /// The value at a path of keys.
    pub fn get(&self, keys: &[&str]) -> Option<&toml::Value> {
        keys.iter().try_fold(&self.table, |value, key| value.get(key))
    }

    /// The string at a path of keys.
    pub fn text(&self, keys: &[&str]) -> Option<&str> {
        self.get(keys)?.as_str()
    }

    /// The array at a path of keys; empty if there is none.
    pub fn list(&self, keys: &[&str]) -> &[toml::Value] {
        self.get(keys)
            .and_then(toml::Value::as_array)
            .map_or(&[], Vec::as_slice)
    }

    /// The file that a path in this manifest names.
    pub fn file(&self, text: &str) -> PathBuf {
        if text.starts_with('~') {
            meant(Path::new(text))
        } else {
            self.path.with_file_name(text)
        }
    }

    fn field(&self, row: &toml::Value, key: &str) -> anyhow::Result<String> {
        let text = row.get(key).and_then(toml::Value::as_str).map(str::to_owned);
        text.ok_or_else(|| {
            anyhow!(
                "an entry under [test] in {} has no `{key}`; add it",
                self.path.display()
            )
        })
    }
}

/// The programs and accounts that a test run starts with. A later entry replaces an earlier one at its address.
#[derive(Default)]
pub struct Fixtures {
    /// Each program's file, and whether it is upgradeable.
    programs: BTreeMap<String, (PathBuf, bool)>,
    accounts: BTreeMap<String, PathBuf>,
    directories: Vec<PathBuf>,
    pub clones: BTreeSet<String>,
    /// The cluster to clone from.
    pub url: Option<String>,
}

impl Fixtures {
    /// The fixtures of a workspace and of the test suites that run.
    pub fn read(workspace: Option<&Manifest>, suites: &[PathBuf]) -> anyhow::Result<Self> {
        let mut fixtures = Self::default();
        let is_workspace =
            |path: &PathBuf| workspace.is_some() && path.file_name().is_some_and(|name| name == MANIFEST);
        if let Some(workspace) = workspace {
            fixtures.add(workspace)?;
            // Surfpool gives a suite the workspace's programs, directories and clones, but not its accounts.
            if !suites.is_empty() && !suites.iter().any(is_workspace) {
                fixtures.accounts.clear();
            }
        }
        for path in suites.iter().filter(|path| !is_workspace(path)) {
            fixtures.add_suite(path, 0)?;
        }
        Ok(fixtures)
    }

    fn add_suite(&mut self, path: &Path, depth: usize) -> anyhow::Result<()> {
        ensure!(
            depth < EXTENDS_DEPTH_MAX,
            "{} is part of a cycle of `extends`; remove one",
            path.display()
        );
        let suite = Manifest::read(path)?;
        for base in suite.list(&["extends"]).iter().filter_map(toml::Value::as_str) {
            self.add_suite(&suite.file(base), depth + 1)?;
        }
        self.add(&suite)
    }

    fn add(&mut self, manifest: &Manifest) -> anyhow::Result<()> {
        let file = |row, key| manifest.field(row, key).map(|text| manifest.file(&text));
        for row in manifest.list(&["test", "genesis"]) {
            let is_upgradeable = row.get("upgradeable").and_then(toml::Value::as_bool) == Some(true);
            self.programs
                .insert(manifest.field(row, "address")?, (file(row, "program")?, is_upgradeable));
        }
        for row in manifest.list(&["test", "validator", "account"]) {
            let (address, file) = (manifest.field(row, "address")?, file(row, "filename")?);
            // With `-`, each file names its own address.
            let key = if address == "-" {
                format!("-{}", file.display())
            } else {
                address
            };
            self.accounts.insert(key, file);
        }
        for row in manifest.list(&["test", "validator", "account_dir"]) {
            self.directories.push(file(row, "directory")?);
        }
        for row in manifest.list(&["test", "validator", "clone"]) {
            self.clones.insert(manifest.field(row, "address")?);
        }
        if let Some(url) = manifest.text(&["test", "validator", "url"]) {
            self.url = Some(url.to_owned());
        }
        Ok(())
    }

    /// Whether `[[test.genesis]]` loads a file of this name.
    pub fn loads(&self, program: &Path) -> bool {
        self.programs
            .values()
            .any(|(file, _)| file.file_name() == program.file_name())
    }

    /// The flags of `sundog localnet` that load the programs and accounts from files.
    pub fn flags(&self, authority: &str) -> Vec<String> {
        let mut flags = Vec::new();
        for (address, (file, is_upgradeable)) in &self.programs {
            let authority = if *is_upgradeable { authority } else { "none" };
            flags.extend(["--upgradeable-program", address, &file.to_string_lossy(), authority].map(str::to_owned));
        }
        for (key, file) in &self.accounts {
            let address = if key.starts_with('-') { "-" } else { key };
            flags.extend(["--account", address, &file.to_string_lossy()].map(str::to_owned));
        }
        flags.extend(
            self.directories
                .iter()
                .map(|directory| format!("--account-dir={}", directory.display())),
        );
        flags
    }
}
