//! Finds the projects with programs that are not in the directory of a command, nor above it.

use super::{MANIFEST, entries_of};
use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
};

/// The most projects that are used. Cargo is asked about each. The rest are left out.
pub(crate) const PROJECTS_MAX: usize = 8;
/// The most directories that are searched, the nearest first, and how far down. The rest are left out.
const DIRECTORIES_MAX: usize = 500;
const DEPTH_MAX: usize = 3;

/// The projects below a directory, as in an app that has `package.json` at the top and its program in `program/`.
pub(crate) fn below(top: &Path) -> Vec<PathBuf> {
    let mut projects = Vec::new();
    let mut waiting = VecDeque::from([(top.to_owned(), 1)]);
    let mut searched = 0;
    while let Some((directory, depth)) = waiting.pop_front() {
        for path in entries_of(&directory).into_iter().filter(|path| may_hold_project(path)) {
            if searched == DIRECTORIES_MAX || projects.len() == PROJECTS_MAX {
                return projects;
            }
            searched += 1;
            if has_programs(&path) {
                projects.push(path);
            } else if depth < DEPTH_MAX {
                waiting.push_back((path, depth + 1));
            }
        }
    }
    projects
}

/// The project in whose target directory a program's file is.
pub(crate) fn around(file: &Path) -> Option<PathBuf> {
    let file = file.canonicalize().ok()?;
    let root = file
        .ancestors()
        .find(|directory| directory.ends_with("target"))?
        .parent()?;
    [MANIFEST, "Cargo.toml"]
        .iter()
        .any(|name| root.join(name).is_file())
        .then(|| root.to_owned())
}

fn may_hold_project(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    !name.starts_with('.') && name != "target" && name != "node_modules" && path.is_dir() && !path.is_symlink()
}

/// A project counts before its first build too, since the command that runs the tests may build it.
fn has_programs(directory: &Path) -> bool {
    let Ok(manifest) = std::fs::read_to_string(directory.join("Cargo.toml")) else {
        return false;
    };
    directory.join(MANIFEST).is_file()
        || directory.join("target/deploy").is_dir()
        || manifest.contains("cdylib") && directory.join("Cargo.lock").is_file()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn build(root: &Path) -> PathBuf {
        let file = root.join("target/deploy/shop.so");
        fs::create_dir_all(root.join("target/deploy")).unwrap();
        fs::write(root.join("Cargo.toml"), "")
            .and_then(|()| fs::write(&file, ""))
            .unwrap();
        file
    }

    #[test]
    fn projects_are_found_below_a_directory_and_around_their_builds() {
        let directory = tempfile::tempdir().unwrap();
        let top = directory.path().canonicalize().unwrap();
        let places = [
            "program",
            "packages/chain",
            "node_modules/other",
            ".cache/old",
            "a/b/c/deep",
        ];
        let [.., deep] = places.map(|place| build(&top.join(place)));
        assert_eq!(below(&top), [top.join("program"), top.join("packages/chain")]);

        assert_eq!(around(&deep), Some(top.join("a/b/c/deep")));
        assert_eq!(around(&top.join("program/Cargo.toml")), None);
    }

    #[test]
    fn the_search_ends_after_a_number_of_projects_or_directories() {
        let top = tempfile::tempdir().unwrap();
        for number in 0..=PROJECTS_MAX {
            build(&top.path().join(format!("project-{number}")));
        }
        assert_eq!(below(top.path()).len(), PROJECTS_MAX);

        for number in 1..DIRECTORIES_MAX {
            fs::create_dir(top.path().join(number.to_string())).unwrap();
        }
        assert_eq!(below(top.path()).len(), 1);
    }
}
