//! Finds the localnet that a command means when it has no `--dir`.

use crate::flags::test_validator;
use std::{
    env,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};
use sundog_console::{Layout, workspace};

/// Where a localnet usually keeps its files.
pub const USUAL_DIR: &str = "localnet";

/// The nearest localnet in the current directory or above it. If there is none, the place where one would start.
pub fn nearest() -> PathBuf {
    let anchor = workspace::localnet_dir(Path::new(""));
    nearest_of(&[Path::new(USUAL_DIR), &anchor, Path::new(test_validator::DIR)])
}

/// The same among the localnets with these names. The first is the one that a start creates.
pub fn nearest_of(names: &[&Path]) -> PathBuf {
    let found = env::current_dir().ok().and_then(|here| search(&here, names));
    found.unwrap_or_else(|| names[0].to_owned())
}

/// Returns a path relative to `here`.
fn search(here: &Path, names: &[&Path]) -> Option<PathBuf> {
    let owner = |path: &Path| path.metadata().map(|metadata| metadata.uid()).ok();
    let mut upward = PathBuf::new();
    for directory in here.ancestors() {
        // Anybody can create /tmp/localnet, and must not receive this user's commands that way.
        let is_trusted = |name: &Path| directory == here || owner(&directory.join(name)) == owner(here);
        for name in names {
            let layout = Layout::new(&directory.join(name));
            let is_listed = layout.control().exists() || layout.cluster().exists();
            if is_listed && is_trusted(name) && !layout.is_unlocked() {
                return Some(upward.join(name));
            }
        }
        // A stopped localnet ends the search too. Otherwise a second `stop` would stop an enclosing project's.
        for name in names {
            if Layout::new(&directory.join(name)).plan().exists() && is_trusted(name) {
                return Some(upward.join(name));
            }
        }
        upward.push("..");
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn the_nearest_localnet_wins_and_a_running_one_before_a_stopped_one_beside_it() {
        let root = tempfile::tempdir().expect("a directory");
        let here = root.path().join("app/src");
        fs::create_dir_all(here.join("mine")).expect("a directory with the same name");
        let found_after = |file: &str| {
            let file = root.path().join(file);
            fs::create_dir_all(file.parent().expect("a parent")).expect("a directory");
            fs::write(file, "").expect("a file");
            search(&here, &[Path::new("mine"), Path::new("anchors")]).map(|path| path.display().to_string())
        };
        assert_eq!(found_after("other/control.json"), None);
        assert_eq!(found_after("mine/control.json").as_deref(), Some("../../mine"));
        assert_eq!(found_after("app/mine/plan.json").as_deref(), Some("../mine"));
        assert_eq!(found_after("app/anchors/control.json").as_deref(), Some("../anchors"));
        assert_eq!(
            found_after("app/anchors/lock").as_deref(),
            Some("../mine"),
            "its processes have gone"
        );
        assert_eq!(found_after("app/src/mine/plan.json").as_deref(), Some("mine"));
    }
}
