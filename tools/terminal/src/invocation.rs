//! How the user called this program, so that the commands in its hints work when they are copied.

use std::{
    env,
    path::{Path, PathBuf},
};

/// The name under which `localnet.sh` was called; only that script sets this.
const SCRIPT: &str = "SUNDOG_CALLED_AS";
/// The directory where `localnet.sh` was called; the script changes to another before it starts this program.
const CALLER: &str = "SUNDOG_CALLED_IN";

/// How the user called this program.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// What to write in place of `sundog`.
    program: String,
    /// What to write in place of `sundog localnet`.
    localnet: String,
    /// The `--dir` that was given, quoted for a shell.
    dir: Option<String>,
}

impl Invocation {
    /// Reads it from the arguments and the environment.
    pub fn of_this_process() -> Self {
        let program = env::args_os()
            .next()
            .map_or_else(|| "sundog".to_owned(), |name| quoted(&name.to_string_lossy()));
        // `cargo run` names the package that it runs in the environment. The short forms are cargo aliases, which work
        // in the workspace's directory and below.
        let package = env::var("CARGO_PKG_NAME").is_ok_and(|name| name == "sundog-validator");
        let workspace =
            env::var_os("CARGO_MANIFEST_DIR").and_then(|dir| PathBuf::from(dir).parent().map(PathBuf::from));
        let here = env::current_dir()
            .ok()
            .zip(workspace)
            .is_some_and(|(here, workspace)| here.starts_with(workspace));
        Self::new(program, package && here, env::var(SCRIPT).ok().as_deref())
    }

    /// Called as `program`, through cargo or not, or through a script.
    fn new(program: String, cargo: bool, script: Option<&str>) -> Self {
        let program = if cargo { "cargo sundog".to_owned() } else { program };
        let localnet = match script {
            Some(script) => quoted(script),
            None if cargo => "cargo localnet".to_owned(),
            None => format!("{program} localnet"),
        };
        Self {
            program,
            localnet,
            dir: None,
        }
    }

    /// The same with the `--dir` that was given.
    pub fn in_directory(self, dir: Option<&Path>) -> Self {
        Self {
            dir: dir.map(|dir| quoted(&dir.to_string_lossy())),
            ..self
        }
    }

    /// Rewrites each command in a text, written `` `sundog …` ``, so that it works when it is copied: it is called as
    /// the user calls this program, and for the same localnet.
    pub fn reworded(&self, text: &str) -> String {
        let mut reworded = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.find("`sundog ") {
            let (before, from) = rest.split_at(at + 1);
            let (command, after) = from.split_at(from.find('`').unwrap_or(from.len()));
            reworded += before;
            reworded += &self.command(command);
            reworded += &after[..after.len().min(1)];
            rest = after.get(1..).unwrap_or_default();
        }
        reworded + rest
    }

    fn command(&self, command: &str) -> String {
        let Some(verb) = command.strip_prefix("sundog localnet") else {
            return command.replacen("sundog", &self.program, 1);
        };
        match &self.dir {
            Some(dir) if !verb.contains("--dir") => format!("{}{verb} --dir {dir}", self.localnet),
            _ => format!("{}{verb}", self.localnet),
        }
    }
}

/// The path that the user means: `~` is the home directory even if no shell has replaced it, and a relative path starts
/// from the user's directory.
pub fn meant(path: &Path) -> PathBuf {
    meant_by(
        path,
        env::var_os("HOME").as_deref().map(Path::new),
        env::var_os(CALLER).as_deref().map(Path::new),
    )
}

fn meant_by(path: &Path, home: Option<&Path>, caller: Option<&Path>) -> PathBuf {
    match (path.strip_prefix("~"), home, caller) {
        (Ok(below), Some(home), _) => home.join(below),
        (_, _, Some(caller)) => caller.join(path),
        _ => path.to_owned(),
    }
}

/// Quotes a word for a shell if it needs it.
pub fn quoted(word: &str) -> String {
    shlex::Quoter::new()
        .allow_nul(true)
        .quote(word)
        .expect("only a NUL can be refused")
        .into_owned()
}

/// Parses a command's arguments, without its name.
pub fn parse<A: clap::Args>(line: impl IntoIterator<Item = impl AsRef<str>>) -> Result<A, clap::Error> {
    let line = line.into_iter().map(|word| word.as_ref().to_owned());
    let command = A::augment_args(clap::Command::new("sundog").no_binary_name(true));
    A::from_arg_matches(&command.try_get_matches_from(line)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HINT: &str = "node 2 is killed; `sundog localnet restart 2` brings it back, `sundog tower` shows why";

    #[track_caller]
    fn check(called: &Invocation, expected: &str) {
        assert_eq!(called.reworded(HINT), expected);
        assert_eq!(called.reworded("nothing `to` copy"), "nothing `to` copy");
    }

    #[test]
    fn a_hint_names_the_command_as_the_user_calls_it() {
        let as_is = Invocation::new("sundog".into(), false, None);
        check(&as_is, HINT);
        check(
            &Invocation::new("target/release/sundog".into(), false, None),
            "node 2 is killed; `target/release/sundog localnet restart 2` brings it back, `target/release/sundog tower` shows why",
        );
        let cargo = "node 2 is killed; `cargo localnet restart 2` brings it back, `cargo sundog tower` shows why";
        check(&Invocation::new("target/release/sundog".into(), true, None), cargo);
        let script = "node 2 is killed; `./localnet.sh restart 2` brings it back, `cargo sundog tower` shows why";
        check(
            &Invocation::new("target/release/sundog".into(), true, Some("./localnet.sh")),
            script,
        );
    }

    #[test]
    fn a_hint_names_the_directory_that_was_given_quoted_for_a_shell() {
        let called = |dir: &str| Invocation::new("sundog".into(), false, None).in_directory(Some(Path::new(dir)));
        let expected =
            "node 2 is killed; `sundog localnet restart 2 --dir other` brings it back, `sundog tower` shows why";
        check(&called("other"), expected);
        assert_eq!(
            called("my net").reworded("`sundog localnet`"),
            "`sundog localnet --dir 'my net'`"
        );
        assert_eq!(
            called("it's").reworded("`sundog localnet stop`"),
            r#"`sundog localnet stop --dir "it's"`"#
        );
        assert_eq!(
            called("a").reworded("`sundog localnet --dir b`"),
            "`sundog localnet --dir b`"
        );
        // A text that was already rewritten stays as it is.
        let plain = Invocation::new("sundog".into(), false, None);
        assert_eq!(
            plain.reworded(&called("my net").reworded(HINT)),
            called("my net").reworded(HINT)
        );
        assert_eq!(
            called("a").reworded("cut `sundog localnet stat"),
            "cut `sundog localnet stat --dir a"
        );
    }

    #[test]
    fn a_path_is_the_callers_and_a_tilde_is_home() {
        let meant = |path: &str, caller: Option<&str>| {
            meant_by(Path::new(path), Some(Path::new("/home/me")), caller.map(Path::new))
        };
        assert_eq!(meant("mynet", None), Path::new("mynet"));
        assert_eq!(meant("mynet", Some("/tmp/here")), Path::new("/tmp/here/mynet"));
        assert_eq!(meant("/mynet", Some("/tmp/here")), Path::new("/mynet"));
        assert_eq!(meant("~/my net", Some("/tmp/here")), Path::new("/home/me/my net"));
        assert_eq!(meant("~", None), Path::new("/home/me"));
        assert_eq!(meant("~other", None), Path::new("~other"));
    }
}
