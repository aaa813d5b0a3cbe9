//! Tells the binary which commit it is built from, if that is known.

use std::{
    env,
    io::{self, Write as _},
    process::Command,
};

/// Names the commit for a build without the repository, as in a container.
const COMMIT: &str = "SUNDOG_COMMIT";

fn main() -> io::Result<()> {
    let mut cargo = io::stdout();
    writeln!(cargo, "cargo::rerun-if-env-changed={COMMIT}")?;
    let given = env::var(COMMIT).ok().filter(|commit| !commit.is_empty());

    // The reflog changes whenever HEAD moves. Without one, Cargo runs this for every build.
    if let Some(reflog) = git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|_| given.is_none()) {
        writeln!(cargo, "cargo::rerun-if-changed={reflog}")?;
    }
    if let Some(commit) = given.or_else(|| git(&["rev-parse", "--short=8", "HEAD"])) {
        writeln!(
            cargo,
            "cargo::rustc-env=SUNDOG_VERSION={} ({commit})",
            env!("CARGO_PKG_VERSION")
        )?;
    }
    Ok(())
}

/// Asks only our own repository, because a source archive may be unpacked inside another.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .arg("--git-dir=../.git")
        .args(arguments)
        .output()
        .ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
