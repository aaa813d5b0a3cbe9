//! Loads the Node preload and the pytest plugin into the app. Their source is in this crate's `attach/` folder.

pub(crate) mod first_test;
pub(crate) mod results;

use anyhow::Context as _;
use serde::Serialize;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};
use sundog_terminal::invocation::quoted;

macro_rules! embed {
    ($($path:literal),* $(,)?) => { &[$(($path, include_str!(concat!("../../attach/", $path)))),*] };
}

const FILES: &[(&str, &str)] = embed![
    "node/ava.cjs",
    "node/calls.cjs",
    "node/cases.cjs",
    "node/clock.cjs",
    "node/code.cjs",
    "node/flows.cjs",
    "node/frames.cjs",
    "node/idle.cjs",
    "node/jest.cjs",
    "node/mocha.cjs",
    "node/node-test.cjs",
    "node/origin.cjs",
    "node/optimizer.cjs",
    "node/outcomes.cjs",
    "node/patch.cjs",
    "node/ports.cjs",
    "node/preload.cjs",
    "node/run.cjs",
    "node/scopes.cjs",
    "node/tape.cjs",
    "node/transports.cjs",
    "node/vitest-loader.cjs",
    "node/vitest.cjs",
    "node/work.cjs",
    "python/sundog_pytest/__init__.py",
    "python/sundog_pytest/calls.py",
    "python/sundog_pytest/clock.py",
    "python/sundog_pytest/flows.py",
    "python/sundog_pytest/idle.py",
    "python/sundog_pytest/imports.py",
    "python/sundog_pytest/outcomes.py",
    "python/sundog_pytest/plugin.py",
    "python/sundog_pytest/run.py",
    "python/sundog_pytest/scopes.py",
    "python/sundog_pytest/sources.py",
    "python/sundog_pytest/transports.py",
    "python/sundog_pytest/work.py",
];

/// pytest finds the plugin as it finds an installed one. With `PYTEST_PLUGINS`, it would refuse to start wherever
/// `PYTHONPATH` is replaced.
const ENTRY_POINT: [(&str, &str); 2] = [
    (
        "python/sundog_pytest-0.dist-info/METADATA",
        "Metadata-Version: 2.1\nName: sundog-pytest\nVersion: 0\n",
    ),
    (
        "python/sundog_pytest-0.dist-info/entry_points.txt",
        "[pytest11]\nsundog_pytest = sundog_pytest\n",
    ),
];

/// The variables that tox must not hide from the tests.
const TOX_PASSED: &str = "SOLANA_*,ANCHOR_*,_SUNDOG_*,PYTHONPATH,NODE_OPTIONS";

/// What the preload is to do in one run.
#[derive(Serialize)]
pub(crate) struct Settings<'a> {
    /// The project's directory.
    pub root: &'a Path,
    /// The values of `--product`.
    pub product: &'a [String],
    /// The only tests to run, and the files that hold them.
    pub tests: Option<&'a [String]>,
    pub files: Option<&'a [String]>,
    /// Whether to remove the tests' own timeouts. They are set for a healthy cluster, so under faults they would say
    /// nothing about the product.
    pub lift_timeouts: bool,
    /// Set under an unknown runner, whose whole run counts as the test with this name.
    pub only_test: Option<&'a str>,
    /// Whether the preload asks the gateway to skip the time in which a test only waits.
    pub skips_time: bool,
    /// Whether a fault can keep the test runner's process alive after its last hook.
    pub leaves_dead_socket: bool,
    /// Maps the ports that a suite may hard-code to this job's own.
    pub redirects: &'a BTreeMap<u16, u16>,
}

/// The unpacked preload and plugin.
pub(crate) struct Attachment {
    directory: PathBuf,
    /// Whether the app loads them. Tracing slows an app down, so it is turned off once it has proved useless.
    pub is_enabled: bool,
}

impl Attachment {
    /// Unpacks the preload and the plugin in a temporary directory whose `bin` comes first in the app's `PATH`.
    pub(crate) fn unpack(directory: &Path) -> anyhow::Result<Self> {
        let attachment = Self {
            directory: directory.to_owned(),
            is_enabled: true,
        };
        for (path, text) in FILES.iter().chain(&ENTRY_POINT) {
            attachment.write(path, text)?;
        }

        // An npm script that sets NODE_OPTIONS would remove the preload, and one that sets PYTHONPATH, the plugin.
        attachment.wrap("node", "NODE_OPTIONS", " ", &attachment.node_option())?;
        attachment.wrap("pytest", "PYTHONPATH", ":", &attachment.python_path())?;
        Ok(attachment)
    }

    /// Shadows a program with a script that puts `value` back into a variable.
    fn wrap(&self, program: &str, variable: &str, separator: &str, value: &str) -> anyhow::Result<()> {
        let search_path = std::env::var_os("PATH").unwrap_or_default();
        let mut candidates = std::env::split_paths(&search_path).map(|folder| folder.join(program));
        let Some(real) = candidates.find(|path| path.is_absolute() && path.is_file()) else {
            return Ok(());
        };

        let real = quoted(&real.to_string_lossy());
        let value = quoted(value);
        let search_path = quoted(&search_path.to_string_lossy());
        // A version manager's shim may look the program up again, and must not find this script a second time.
        let script = format!(
            "#!/bin/sh\n\
             [ \"$_SUNDOG_WRAPPED\" != $$ ] || PATH={search_path}\n\
             export _SUNDOG_WRAPPED=$$\n\
             case ${variable} in *{value}*) ;; *) export {variable}={value}\"${{{variable}:+{separator}${variable}}}\" ;; esac\n\
             exec {real} \"$@\"\n"
        );
        let path = self.write(&format!("bin/{program}"), &script)?;
        Ok(fs::set_permissions(path, fs::Permissions::from_mode(0o700))?)
    }

    fn node_option(&self) -> String {
        // NODE_OPTIONS has double quotes and backslashes, as JSON does.
        let path = self.directory.join("node/preload.cjs");
        format!("--require {}", serde_json::Value::from(path.to_string_lossy()))
    }

    fn write(&self, name: &str, text: &str) -> anyhow::Result<PathBuf> {
        let path = self.directory.join(name);
        let written = fs::create_dir_all(path.parent().unwrap_or(&path)).and_then(|()| fs::write(&path, text));
        written.with_context(|| format!("cannot write {}; set TMPDIR to a directory with room", path.display()))?;
        Ok(path)
    }

    /// The variables that load the preload and the plugin, on top of the user's own values. `is_quick` is for a run
    /// that skips time, and adds variables that make the app start faster.
    pub(crate) fn environment(&self, is_quick: bool) -> Vec<(&'static str, String)> {
        let joined = |name: &'static str, separator: &str, ours: String| match std::env::var(name) {
            Ok(theirs) if !theirs.is_empty() => (name, format!("{ours}{separator}{theirs}")),
            _ => (name, ours),
        };

        // Turborepo would replay a task that has passed. Both it and tox hide the variables that they do not know.
        let tables = ["testenv", "env_run_base", "tool.tox.env_run_base"];
        let mut environment = vec![
            ("TURBO_FORCE", "true".to_owned()),
            ("TURBO_ENV_MODE", "loose".to_owned()),
            joined(
                "TOX_OVERRIDE",
                ";",
                tables.map(|table| format!("{table}.pass_env+={TOX_PASSED}")).join(";"),
            ),
        ];
        if is_quick {
            // The calm run has checked the types.
            environment.push(("TS_NODE_TRANSPILE_ONLY", "true".to_owned()));
            // Node 22 and later keep their compiled modules there for the job's next run.
            if std::env::var_os("NODE_COMPILE_CACHE").is_none() {
                environment.push((
                    "NODE_COMPILE_CACHE",
                    self.directory.join("compiled").display().to_string(),
                ));
            }
        }
        if self.is_enabled {
            environment.extend([
                ("_SUNDOG_ATTACH", self.directory.display().to_string()),
                joined("NODE_OPTIONS", " ", self.node_option()),
                joined("PYTHONPATH", ":", self.python_path()),
            ]);
        }
        environment
    }

    fn python_path(&self) -> String {
        self.directory.join("python").display().to_string()
    }

    /// Prepares a run, and opens the file that it will append its results to.
    pub(crate) fn begin(&self, settings: &Settings<'_>) -> anyhow::Result<File> {
        self.write("settings.json", &serde_json::to_string(settings)?)?;
        self.write("running", "")?;
        Ok(File::open(self.write("events.jsonl", "")?)?)
    }
}
