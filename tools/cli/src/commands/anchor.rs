//! `sundog anchor`: runs Anchor with Sundog as its validator.

use anyhow::{Context as _, ensure};
use clap::Args;
use std::{env, ffi::OsString, path::Path, process::Command};
use sundog_console::workspace::{self, MANIFEST};
use sundog_localnet::stand_in;
use sundog_terminal::invocation;

/// Arguments of `sundog anchor`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog anchor test
  sundog anchor test --skip-build")]
pub(crate) struct AnchorArgs {
    /// The arguments for `anchor`, such as `test`.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Becomes `anchor`, with this program first on its `PATH` under the names of both validators that it can start.
pub(crate) fn run(args: &AnchorArgs) -> anyhow::Result<()> {
    let root = workspace::root();
    ensure!(
        root.join(MANIFEST).exists(),
        "there is no {MANIFEST} here or above; run this in an Anchor workspace"
    );
    let links = root.join(".anchor/sundog-bin");
    sundog_storage::files::make_directory(&links)?;
    for name in stand_in::PROGRAMS {
        // The link of an earlier run may point to another build.
        if links.join(name).is_symlink() {
            let _ = std::fs::remove_file(links.join(name));
        }
        std::os::unix::fs::symlink(env::current_exe()?, links.join(name))
            .with_context(|| format!("cannot create links in {}", links.display()))?;
    }
    let path = env::join_paths(
        [links]
            .into_iter()
            .chain(env::split_paths(&env::var_os("PATH").unwrap_or_default())),
    )?;
    let mut anchor = Command::new("anchor");
    anchor
        .args(&args.arguments)
        .env("PATH", path)
        .current_dir(invocation::meant(Path::new(".")));
    Err(std::os::unix::process::CommandExt::exec(&mut anchor)).context("`anchor` cannot be run; install the Anchor CLI")
}
