//! Traces a transaction with the symbols of the workspace that the command runs in.

use crate::{
    Layout,
    workspace::{
        self,
        projects::{self, PROJECTS_MAX},
    },
};
use std::path::{Path, PathBuf};
use sundog_debug::{Report, Workspace};
use sundog_os::kernel::priority;
use sundog_reports::queries::Source;
use sundog_storage::unflushed;
use sundog_types::{RpcSlot, Signature};

/// In a localnet's directory, the projects that its programs were loaded from.
pub(crate) const PROJECTS_FILE: &str = "projects.json";

/// Traces a transaction, in the block of `slot` if that is given. It also uses the symbols of the projects that `localnet`
/// has loaded programs from.
///
/// The calling thread keeps a lower priority afterwards, since the nodes usually share its machine.
#[must_use]
pub fn trace(localnet: Option<&Layout>, nodes: &dyn Source, signature: &Signature, slot: Option<RpcSlot>) -> Report {
    priority::give_way();
    let builds = builds_from(&workspace::root(), localnet.map(remembered).unwrap_or_default());
    sundog_debug::trace(nodes, &builds, signature, slot)
}

/// The nearest Anchor workspace, or else the nearest Cargo workspace that has been built. If that has no programs, it
/// includes the projects below.
#[must_use]
pub fn builds() -> Workspace {
    builds_from(&workspace::root(), Vec::new())
}

/// The same, but without any built program it includes the projects that built these files.
#[must_use]
pub fn builds_for(programs: &[PathBuf]) -> Workspace {
    let builds = builds();
    if builds.deployed().is_empty() {
        builds_from(&workspace::root(), projects_around(programs))
    } else {
        builds
    }
}

/// Notes where a localnet's programs come from, for later commands. A start that names none keeps the earlier note.
pub fn remember(localnet: &Layout, programs: &[PathBuf]) -> anyhow::Result<()> {
    let projects = projects_around(programs);
    let names = Vec::from_iter(projects.iter().filter_map(|project| project.to_str()));
    if !names.is_empty() {
        unflushed::write_json(&localnet.dir.join(PROJECTS_FILE), &names)?;
    }
    Ok(())
}

fn remembered(localnet: &Layout) -> Vec<PathBuf> {
    serde_json::from_slice(&std::fs::read(localnet.dir.join(PROJECTS_FILE)).unwrap_or_default()).unwrap_or_default()
}

fn projects_around(programs: &[PathBuf]) -> Vec<PathBuf> {
    programs.iter().filter_map(|file| projects::around(file)).collect()
}

fn builds_from(start: &Path, mut others: Vec<PathBuf>) -> Workspace {
    let start = start.canonicalize().unwrap_or_else(|_| start.to_owned());
    let is_root = |directory: &&Path| {
        [workspace::MANIFEST, "Cargo.lock", "target"]
            .iter()
            .any(|name| directory.join(name).exists())
    };
    let root = start.ancestors().find(is_root).unwrap_or(&start);
    let mut builds = project(root);
    if !root.join(workspace::MANIFEST).exists() && builds.deployed().is_empty() {
        others.extend(projects::below(&start));
    }

    let mut known = vec![root];
    for other in &others {
        if known.len() <= PROJECTS_MAX && !known.contains(&other.as_path()) {
            known.push(other);
            builds = builds.including(project(other));
        }
    }
    builds
}

fn project(root: &Path) -> Workspace {
    Workspace::new(root).with_target(workspace::cargo_target_dir(root, workspace::moved_target().as_deref()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_workspace_includes_the_projects_below_it_and_those_that_its_localnet_was_given() {
        let directory = tempfile::tempdir().unwrap();
        let top = directory.path().canonicalize().unwrap();
        // Any workspace finds a build in its root, wherever the environment has moved the target directory.
        for project in ["app/program", "elsewhere"].map(|name| top.join(name)) {
            fs::create_dir_all(project.join("target/deploy")).unwrap();
            for file in ["Cargo.toml", "shop.so", "target/deploy/shop.so"] {
                fs::write(project.join(file), "").unwrap();
            }
        }
        fs::write(top.join("app/Cargo.lock"), "").unwrap();

        let localnet = Layout::new(&top);
        let is_used = |file: &str| {
            builds_from(&top.join("app"), remembered(&localnet))
                .candidates()
                .contains(&top.join(file))
        };
        assert_eq!(["app/program/shop.so", "elsewhere/shop.so"].map(is_used), [true, false]);

        remember(&localnet, &[top.join("elsewhere/target/deploy/shop.so")]).unwrap();
        remember(&localnet, &[]).unwrap();
        assert!(is_used("elsewhere/shop.so"));
    }
}
