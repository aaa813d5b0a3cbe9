//! Reads an Anchor workspace: its programs, wallet, fixtures and IDLs.

use anyhow::{Context as _, anyhow, bail};
use serde_json::Value;
use std::path::{Path, PathBuf};
use sundog_storage::{files, text::Text};
use sundog_terminal::{invocation::meant, tell};
use sundog_watch::explanation::Idls;

pub const MANIFEST: &str = "Anchor.toml";
/// The most IDLs that are read, by file name, and the largest.
const IDLS_MAX: usize = 256;
const IDL_BYTES_MAX: u64 = 16 << 20;

/// The nearest directory with an `Anchor.toml`, or else the current one.
pub fn root() -> PathBuf {
    let here = std::path::absolute(meant(Path::new("."))).unwrap_or_default();
    here.ancestors().find(|directory| directory.join(MANIFEST).is_file()).unwrap_or(&here).to_owned()
}

/// Where the localnet is that Anchor starts. Anchor's `.gitignore` covers it.
pub fn localnet_dir(root: &Path) -> PathBuf {
    root.join(".anchor/sundog")
}

pub fn read_json(path: &Path) -> anyhow::Result<Value> {
    let text = Text::decode(&files::read_bytes(path, IDL_BYTES_MAX)?).text;
    serde_json::from_str(&text).with_context(|| format!("{} is not JSON; pass an IDL from target/idl", path.display()))
}

/// The files with an extension in a directory, in order.
fn files_in(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut paths: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|found| found == extension)).collect();
    paths.sort_unstable();
    paths
}

/// The IDLs that `anchor build` has written. One that cannot be read only leaves names out.
pub fn idls(root: &Path) -> Idls {
    let mut idls = Idls::default();
    for path in files_in(&root.join("target/idl"), "json").iter().take(IDLS_MAX) {
        idls.add(read_json(path).unwrap_or_default());
    }
    idls
}

/// `Anchor.toml`, or a test suite's `Test.toml`.
pub struct Manifest {
    /// The directory that its paths start from.
    directory: PathBuf,
    table: toml::Value,
}

impl Manifest {
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text = files::read_text(path)?.text;
        // The parser's own message quotes the line, and a URL there can hold an API key.
        let table: toml::Table = toml::from_str(&text).map_err(|error: toml::de::Error| {
            let line = error.span().map_or(0, |span| text[..span.start].matches('\n').count()) + 1;
            anyhow!("{} is not valid TOML; check line {line}", path.display())
        })?;
        Ok(Self { directory: path.parent().unwrap_or(Path::new("")).to_owned(), table: table.into() })
    }

    fn get(&self, path: &[&str]) -> Option<&toml::Value> {
        path.iter().try_fold(&self.table, |value, key| value.get(key))
    }

    fn file(&self, text: &str) -> String {
        let path = if text.starts_with('~') { meant(Path::new(text)) } else { self.directory.join(text) };
        path.to_string_lossy().into_owned()
    }

    /// The provider's wallet file.
    pub fn wallet(&self) -> Option<String> {
        self.get(&["provider", "wallet"])?.as_str().map(|path| self.file(path))
    }

    /// The flags that load the workspace's built programs, with an upgrade authority.
    pub fn programs(&self, authority: &str) -> anyhow::Result<Vec<String>> {
        let deploy = self.directory.join("target/deploy");
        let listed = self.get(&["programs", "localnet"]).and_then(toml::Value::as_table).cloned().unwrap_or_default();
        let library = |name: &str| deploy.join(format!("{}.so", name.replace('-', "_")));
        for name in listed.keys().filter(|name| !library(name).exists()) {
            tell(format_args!(
                "{} does not exist, so that program is not loaded; run `anchor build`",
                library(name).display()
            ));
        }
        let mut flags = Vec::new();
        for file in files_in(&deploy, "so") {
            let entry = listed.iter().find(|(name, _)| library(name) == file).map(|(_, entry)| entry);
            let declared = entry.and_then(|entry| entry.get("address").unwrap_or(entry).as_str());
            let keypair = deploy.join(format!("{}-keypair.json", file.file_stem().unwrap_or_default().display()));
            let address = match declared {
                Some(address) => address.to_owned(),
                None if keypair.exists() => keypair.to_string_lossy().into_owned(),
                None => bail!("{} has no address; add it under [programs.localnet] in {MANIFEST}", file.display()),
            };
            flags.extend([
                "--upgradeable-program".to_owned(),
                address,
                file.to_string_lossy().into_owned(),
                authority.to_owned(),
            ]);
        }
        Ok(flags)
    }

    /// The flags for the programs and accounts under `[test]`.
    pub fn fixtures(&self, authority: &str) -> anyhow::Result<Vec<String>> {
        let rows = |path: &[&str]| self.get(path).and_then(toml::Value::as_array).into_iter().flatten();
        let text = |row: &toml::Value, key: &str| {
            row.get(key)
                .and_then(toml::Value::as_str)
                .map(str::to_owned)
                .ok_or_else(|| anyhow!("an entry under [test] has no `{key}`; add it"))
        };
        let mut flags = Vec::new();
        for row in rows(&["test", "genesis"]) {
            let is_upgradeable = row.get("upgradeable").and_then(toml::Value::as_bool) == Some(true);
            let authority = if is_upgradeable { authority } else { "none" };
            flags.extend([
                "--upgradeable-program".to_owned(),
                text(row, "address")?,
                self.file(&text(row, "program")?),
                authority.to_owned(),
            ]);
        }
        for row in rows(&["test", "validator", "account"]) {
            flags.extend(["--account".to_owned(), text(row, "address")?, self.file(&text(row, "filename")?)]);
        }
        for row in rows(&["test", "validator", "account_dir"]) {
            flags.push(format!("--account-dir={}", self.file(&text(row, "directory")?)));
        }
        Ok(flags)
    }

    /// The cluster that `[[test.validator.clone]]` copies from, if anything is cloned.
    pub fn clone_source(&self) -> Option<&str> {
        self.get(&["test", "validator", "clone"]).and(self.get(&["test", "validator", "url"]))?.as_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workspace_gives_its_programs_wallet_and_fixtures_as_flags() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path();
        std::fs::create_dir_all(root.join("target/deploy")).expect("a directory");
        let manifest = "\u{feff}[programs.localnet]\r\nmy-vault = 'Vault'\r\nother = { address = 'Other' }\r\n\
            [provider]\nwallet = 'id.json'\n[[test.genesis]]\naddress = 'G'\nprogram = 'g.so'\n\
            [[test.validator.account]]\naddress = 'A'\nfilename = 'a.json'\n";
        std::fs::write(root.join(MANIFEST), manifest).expect("a file");
        for file in ["my_vault.so", "other.so", "third.so", "third-keypair.json"] {
            std::fs::write(root.join("target/deploy").join(file), "").expect("a file");
        }
        let manifest = Manifest::read(&root.join(MANIFEST)).expect("a manifest");
        let short = |flags: Vec<String>| {
            flags.join(" ").replace(&format!("{}/", root.display()), "").replace("--upgradeable-program", "P")
        };
        assert_eq!(
            short(manifest.programs("W").expect("programs")).replace("target/deploy/", ""),
            "P Vault my_vault.so W P Other other.so W P third-keypair.json third.so W"
        );
        assert_eq!(short(manifest.fixtures("W").expect("fixtures")), "P G g.so none --account A a.json");
        assert_eq!(short(manifest.wallet().into_iter().collect()), "id.json");

        std::fs::write(root.join(MANIFEST), "[a]\nurl = \"https://x/SECRET\n").expect("a file");
        let message = Manifest::read(&root.join(MANIFEST)).err().expect("it is broken").to_string();
        assert!(message.contains("line 2") && !message.contains("SECRET"), "{message}");
    }
}
