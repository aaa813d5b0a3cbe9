//! Reads IDL files of any Anchor release, in the form of the current one.

use super::{Workspace, files_in, projects};
use anyhow::Context as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use sundog_reports::telemetry::explanation::Idls;
use sundog_rpc::idl::Idl;
use sundog_storage::{files, text::Text};
use sundog_types::quote::printable;

/// The most IDLs that are read, by file name, and the largest.
const IDLS_MAX: usize = 256;
const IDL_BYTES_MAX: u64 = 16 << 20;

/// Reads an IDL file.
pub fn read_json(path: &Path) -> anyhow::Result<Value> {
    let text = Text::decode(&files::read_bytes(path, IDL_BYTES_MAX)?).text;
    let idl = serde_json::from_str(&text);
    let mut idl = idl.with_context(|| format!("{} is not JSON; pass an IDL from target/idl", path.display()))?;
    modernize(&mut idl);
    Ok(idl)
}

/// The IDLs that `anchor build` has written here, or else in the workspaces below. One that cannot be read only leaves
/// names out.
pub fn idls(root: &Path) -> Idls {
    let workspace = Workspace::read(root).ok().flatten();
    let mut idls = Idls::default();
    add_idls(&mut idls, root, workspace.as_ref());
    if workspace.is_none() && !root.join("target/idl").is_dir() {
        for project in projects::below(root) {
            add_idls(&mut idls, &project, Workspace::read(&project).ok().flatten().as_ref());
        }
    }
    idls
}

/// A warning for each IDL file of the workspace that cannot be used in full.
pub fn idl_warnings(root: &Path) -> Vec<String> {
    let workspace = Workspace::read(root).ok().flatten();
    let directory = target_of(root, workspace.as_ref()).join("idl");
    let paths = files_in(&directory, "json");
    let mut warnings: Vec<String> = paths
        .iter()
        .take(IDLS_MAX)
        .filter_map(|path| idl_warning(path))
        .collect();
    if paths.len() > IDLS_MAX {
        warnings.push(format!(
            "warning: only the first {IDLS_MAX} IDLs in {} are used",
            directory.display()
        ));
    }
    warnings
}

/// A warning if the IDL in this file cannot be used in full.
pub fn idl_warning(path: &Path) -> Option<String> {
    let why = match read_json(path) {
        Ok(Value::Object(mut idl)) => {
            // The workspace supplies the address that Anchor 0.29 leaves out.
            idl.entry("address").or_insert_with(|| "".into());
            Idl::parse_strict(idl.into()).err()?.to_string()
        }
        Ok(_) => "it is not a JSON object".to_owned(),
        Err(error) => error.root_cause().to_string(),
    };
    let warning = format!(
        "warning: {} is not a valid IDL ({why}); rebuild it with `anchor build`",
        path.display()
    );
    Some(printable(&warning))
}

fn target_of(root: &Path, workspace: Option<&Workspace>) -> PathBuf {
    workspace.map_or_else(|| root.join("target"), Workspace::target_dir)
}

fn add_idls(idls: &mut Idls, root: &Path, workspace: Option<&Workspace>) {
    let target = target_of(root, workspace);
    for path in files_in(&target.join("idl"), "json").iter().take(IDLS_MAX) {
        let Ok(mut idl @ Value::Object(_)) = read_json(path) else {
            continue;
        };
        // Anchor 0.29 adds the address only when it deploys.
        if idl["address"].is_null() && idl["metadata"]["address"].is_null() {
            let name = path.file_stem().unwrap_or_default().to_string_lossy();
            let given = workspace.and_then(|workspace| workspace.address_of(&name, &target.join("deploy")));
            idl["address"] = json!(
                given
                    .and_then(|given| crate::address(&given).ok())
                    .map(|it| it.to_string())
            );
        }
        idls.add(idl);
    }
}

/// Adds the discriminators that Anchor 0.29 leaves out, and turns error codes in text into numbers.
fn modernize(idl: &mut Value) {
    for instruction in entries(idl, "instructions") {
        if let Some(name) = instruction["name"]
            .as_str()
            .filter(|_| instruction["discriminator"].is_null())
        {
            instruction["discriminator"] = json!(Sha256::digest(format!("global:{}", snake_case(name)))[..8]);
        }
    }
    for error in entries(idl, "errors") {
        let Some(text) = error["code"].as_str() else { continue };
        let code = match text.strip_prefix("0x") {
            Some(digits) => u32::from_str_radix(digits, 16),
            None => text.parse(),
        };
        error["code"] = json!(code.ok());
    }
}

fn entries<'a>(idl: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> {
    idl.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

/// The Rust name that an IDL's `camelCase` name came from.
fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() && !snake.ends_with('_') {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

#[cfg(test)]
mod tests {
    use super::*;

    const VAULT: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";
    /// The discriminator of Whirlpool's `swap_v2`.
    const SWAP_V2: [u8; 8] = [43, 4, 237, 11, 26, 201, 30, 98];

    #[test]
    fn an_idl_of_anchor_0_29_in_a_moved_target_directory_names_its_instruction_and_error() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path();
        let idl = json!({
            "name": "vault", "instructions": [5, {"name": "open"}, {"name": "swapV2"}],
            "errors": [{"code": "0x1770", "name": "Other"}, {"code": "6001", "name": "Locked"}],
        });
        for (name, text) in [
            ("Anchor.toml", format!("[programs.localnet]\nvault = '{VAULT}'")),
            ("Cargo.toml", "[workspace]".to_owned()),
            (".cargo/config.toml", "build.target-dir = 'out'".to_owned()),
        ] {
            files::make_directory(root.join(name).parent().expect("the root")).expect("a directory");
            std::fs::write(root.join(name), text).expect("a file");
        }
        let mut workspace = Workspace::read(root).expect("valid").expect("a workspace");
        workspace.moved_target = Some("elsewhere".into());
        assert_eq!(workspace.target_dir(), root.join("elsewhere"));
        workspace.moved_target = None;
        files::make_directory(&root.join("out/idl")).expect("a directory");
        std::fs::write(root.join("out/idl/vault.json"), idl.to_string()).expect("a file");

        let call = json!({"path": "1", "depth": 0, "program": VAULT, "failed": true, "head": SWAP_V2});
        let error = json!({"text": "0x1771", "code": 6001});
        let explanation = json!({"error": error, "instructions": [call], "logs": [], "fee": 0, "balances": []});
        let mut explanation = serde_json::from_value(explanation).expect("an explanation");
        let mut idls = Idls::default();
        add_idls(&mut idls, root, Some(&workspace));
        idls.annotate(&mut explanation);
        let named = json!(explanation);
        assert_eq!(
            [&named["instructions"][0]["name"], &named["error"]["name"]],
            ["swapV2", "Locked"]
        );
    }

    #[test]
    fn only_broken_idl_files_get_a_warning() {
        let root = tempfile::tempdir().expect("a directory");
        let directory = root.path().join("target/idl");
        files::make_directory(&directory).expect("a directory");
        let idl = |ty| {
            let open = json!({"name": "open", "accounts": [], "args": [{"name": "amount", "type": ty}]});
            json!({"name": "vault", "version": "1", "instructions": [open]}).to_string()
        };
        for (name, text) in [
            ("cut.json", "{".to_owned()),
            ("good.json", idl("u64")),
            ("typo.json", idl("u65")),
        ] {
            std::fs::write(directory.join(name), text).expect("a file");
        }
        let [cut, typo] = &idl_warnings(root.path())[..] else {
            panic!("expected two warnings")
        };
        assert!(cut.contains("cut.json is not a valid IDL (EOF"), "{cut}");
        assert!(typo.contains(r#"field open.amount has unknown type "u65""#), "{typo}");
    }
}
