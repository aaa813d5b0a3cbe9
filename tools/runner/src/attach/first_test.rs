//! What to tell a project whose tests never contact the cluster. Most projects have only mocks.

use serde_json::Value;
use std::{fs, path::Path};

const NO_REQUEST: &str =
    "the tests sent no request to the cluster; make them use SOLANA_RPC_URL, or name their port with --rpc-port";

const PYTHON_MANIFESTS: [&str; 4] = ["pyproject.toml", "requirements.txt", "setup.py", "Pipfile"];

/// A first test for one client library. Its file has a name that the project's usual test command does not pick up,
/// because that command runs without a cluster.
struct Template {
    library: &'static str,
    file: &'static str,
    command: &'static str,
    source: &'static str,
}

const WEB3JS: Template = Template {
    library: "@solana/web3.js",
    file: "sundog-first.mjs",
    command: "node --test",
    source: include_str!("../../templates/tests/web3js.mjs"),
};
const KIT: Template = Template {
    library: "@solana/kit",
    source: include_str!("../../templates/tests/kit.mjs"),
    ..WEB3JS
};
const SOLANA_PY: Template = Template {
    library: "solana-py",
    file: "sundog_first.py",
    command: "python -m pytest",
    source: include_str!("../../templates/tests/solana_py.py"),
};

/// The packages that show which library a project uses. A project with both is usually moving to kit.
const PACKAGES: [(&str, &Template); 5] = [
    ("@solana/kit", &KIT),
    ("@solana/web3.js", &WEB3JS),
    ("gill", &KIT),
    ("@coral-xyz/anchor", &WEB3JS),
    ("@anchor-lang/core", &WEB3JS),
];

/// Says that nothing could be checked, and shows a first test for the project in `root`.
pub(crate) fn advice(root: &Path, runner: Option<&str>) -> String {
    let mut text = format!(
        "{NO_REQUEST}\n\nTests that use mocks, LiteSVM or bankrun cannot be searched, but one short test against the \
         cluster is enough."
    );
    if let Some(Template {
        library,
        file,
        command,
        source,
    }) = template(root, runner)
    {
        text += &format!(
            "\nThis one uses {library}. Save it as {file}, and fill in the call:\n\n{source}\n\
             Then run: sundog test -- {command} {file}"
        );
    }
    text
}

fn template(root: &Path, runner: Option<&str>) -> Option<&'static Template> {
    if runner == Some("pytest") {
        return Some(&SOLANA_PY);
    }

    // A package in a workspace may leave its dependencies to the workspace's root.
    let root = root.canonicalize().ok()?;
    if let Some(template) = root.ancestors().find_map(declared_in) {
        return Some(template);
    }
    if runner.is_some() || root.join("package.json").exists() {
        return Some(&WEB3JS);
    }
    if PYTHON_MANIFESTS.iter().any(|name| root.join(name).exists()) {
        return Some(&SOLANA_PY);
    }
    None
}

fn declared_in(folder: &Path) -> Option<&'static Template> {
    let manifest: Value = serde_json::from_slice(&fs::read(folder.join("package.json")).ok()?).ok()?;
    for section in ["dependencies", "peerDependencies", "devDependencies"] {
        for (package, template) in PACKAGES {
            if manifest[section].get(package).is_some() {
                return Some(template);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The library that is chosen for the folder `app` among these files.
    fn library(files: &[(&str, &str)], runner: Option<&str>) -> Option<&'static str> {
        let folder = tempfile::tempdir().expect("a directory");
        fs::create_dir(folder.path().join("app")).expect("a directory");
        for (name, text) in files {
            fs::write(folder.path().join(name), text).expect("a file");
        }
        template(&folder.path().join("app"), runner).map(|template| template.library)
    }

    #[test]
    fn the_first_test_uses_the_library_of_the_product() {
        let kit = r#"{"dependencies": {"@solana/kit": "8"}}"#;
        let web3js = r#"{"dependencies": {"@solana/web3.js": "1"}, "devDependencies": {"@solana/kit": "8"}}"#;

        assert_eq!(library(&[("app/package.json", kit)], Some("jest")), Some("@solana/kit"));
        assert_eq!(
            library(&[("app/package.json", web3js), ("package.json", kit)], None),
            Some("@solana/web3.js")
        );
        assert_eq!(
            library(&[("app/package.json", "{}"), ("package.json", kit)], None),
            Some("@solana/kit")
        );
        assert_eq!(library(&[("app/package.json", kit)], Some("pytest")), Some("solana-py"));
        assert_eq!(library(&[("app/pyproject.toml", "")], None), Some("solana-py"));
    }

    #[test]
    fn a_damaged_manifest_gets_the_most_common_library_and_another_language_gets_none() {
        assert_eq!(library(&[("app/package.json", "[1")], None), Some("@solana/web3.js"));
        assert_eq!(library(&[("app/package.json", "[1]")], None), Some("@solana/web3.js"));
        assert_eq!(library(&[("app/Cargo.toml", "")], None), None);
    }
}
