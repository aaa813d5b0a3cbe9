//! Puts our `solana-test-validator` and `surfpool` on the app's `PATH`.
//!
//! These *stand-ins* run no validator themselves. Each connects to the runner's socket, and asks it for a cluster with
//! the suite's flags.

use std::{
    fs::{self, Permissions},
    os::unix::{
        fs::{PermissionsExt as _, symlink},
        net::UnixListener,
    },
    path::Path,
};
use sundog_localnet::stand_in::{PROGRAMS, SOCKET};
use sundog_terminal::invocation::quoted;

/// The file that a stand-in's script creates before anything else, unless it is called for help, its version or `stop`.
const STARTED: &str = "validator-started";

/// Whether the suite has started a validator, even if it killed that before it could connect.
pub(super) fn has_started(scratch: &Path) -> bool {
    scratch.join(STARTED).exists()
}

/// Creates the stand-ins in `<scratch>/bin`, and returns the nonblocking socket that they connect to.
pub(super) fn install(scratch: &Path) -> std::io::Result<UnixListener> {
    let socket = scratch.join("socket");
    let listener = UnixListener::bind(&socket)?;
    listener.set_nonblocking(true)?;

    for program in PROGRAMS {
        // The link's name selects the command. The script names the socket even if the suite clears the environment.
        let link = scratch.join(program);
        let script = scratch.join("bin").join(program);
        symlink(std::env::current_exe()?, &link)?;
        let [socket, link, started] =
            [&socket, &link, &scratch.join(STARTED)].map(|path| quoted(&path.to_string_lossy()));
        let lines = [
            "#!/bin/sh",
            &format!(
                r#"case " $* " in *" -"[hV]" "* | *" --help "* | *" --version "* | " stop "*) ;; *) : >{started} ;; esac"#
            ),
            "unset SUNDOG_CALLED_IN",
            &format!("export {SOCKET}={socket}"),
            &format!("exec {link} \"$@\"\n"),
        ];
        fs::write(&script, lines.join("\n"))?;
        fs::set_permissions(script, Permissions::from_mode(0o700))?;
    }
    Ok(listener)
}
