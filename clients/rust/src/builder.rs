//! The options of a localnet.

use crate::{Error, Localnet, keeper::Keeper};
use std::{
    ffi::{OsStr, OsString},
    fmt::Display,
    path::{Path, PathBuf},
    time::Duration,
};

/// A fork's URL can hold an API key, and every user of the machine can read a command line.
const FORK_VARIABLE: &str = "SUNDOG_FORK_URL";

/// The options of a [`Localnet`]. By default it has three validators, free ports and a temporary directory.
#[derive(Clone)]
#[must_use]
pub struct Builder {
    binary: PathBuf,
    directory: Option<PathBuf>,
    rpc_port: u16,
    fork: Option<String>,
    flags: Vec<OsString>,
    timeout: Duration,
}

impl Default for Builder {
    fn default() -> Self {
        let binary = std::env::var_os("SUNDOG_PROGRAM").filter(|path| !path.is_empty());
        Self {
            binary: binary.unwrap_or_else(|| "sundog".into()).into(),
            directory: None,
            rpc_port: 0,
            fork: None,
            flags: Vec::new(),
            timeout: Duration::from_secs(120),
        }
    }
}

impl Localnet {
    /// The default options, to change and then [start](Builder::start).
    pub fn builder() -> Builder {
        Builder::default()
    }
}

impl Builder {
    /// Sets the number of validators.
    pub fn validators(self, count: u16) -> Self {
        self.flags([format!("--validators={count}")])
    }

    /// Confirms and finalizes transactions as fast as the validators can.
    pub fn instant(self) -> Self {
        self.flags(["--instant"])
    }

    /// Enables Surfpool's `surfnet_` methods, which [`Localnet::call`] can send.
    pub fn cheatcodes(self) -> Self {
        self.flags(["--cheatcodes"])
    }

    /// Allows `partition`, `lag` and the other faults of [`Localnet::order`].
    pub fn faults(self) -> Self {
        self.flags(["--faults"])
    }

    /// Fetches accounts from this cluster when they are first needed. Implies [`Self::cheatcodes`].
    pub fn fork(self, url: impl Into<String>) -> Self {
        Self {
            fork: Some(url.into()),
            ..self
        }
    }

    /// Loads a `.so` file at genesis.
    pub fn program(self, address: impl Display, file: impl AsRef<Path>) -> Self {
        self.flags(["--bpf-program", &address.to_string()])
            .flags([file.as_ref()])
    }

    /// Loads a file from `solana account --output json` at genesis.
    pub fn account(self, address: impl Display, file: impl AsRef<Path>) -> Self {
        self.flags(["--account", &address.to_string()]).flags([file.as_ref()])
    }

    /// Adds any other flags of `sundog localnet`, such as `["--fast", "--alpenglow"]`.
    pub fn flags(mut self, flags: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.flags
            .extend(flags.into_iter().map(|flag| flag.as_ref().to_owned()));
        self
    }

    /// Keeps the ledgers and logs in this directory, and resumes the chain that is there.
    pub fn directory(self, directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: Some(directory.into()),
            ..self
        }
    }

    /// Sets the JSON-RPC port of node 0.
    pub fn rpc_port(self, rpc_port: u16) -> Self {
        Self { rpc_port, ..self }
    }

    /// Runs this binary instead of `SUNDOG_PROGRAM` or the `sundog` on `PATH`.
    pub fn binary(self, binary: impl Into<PathBuf>) -> Self {
        Self {
            binary: binary.into(),
            ..self
        }
    }

    /// Limits the start, and each [`Localnet::call`]. The default is two minutes.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Starts the localnet, and waits until every node is ready.
    ///
    /// # Errors
    /// If the binary is missing, refuses the options, or is not ready in time.
    pub fn start(self) -> Result<Localnet, Error> {
        let scratch = tempfile::TempDir::with_prefix("sundog-localnet-");
        let scratch = scratch.map_err(|why| Error::new(format!("no temporary directory ({why}); check TMPDIR")))?;
        let directory = self.directory.unwrap_or_else(|| scratch.path().join("localnet"));
        let directory = std::path::absolute(directory).map_err(Error::new)?;

        let mut command = Keeper::command(scratch.path(), &self.binary);
        command
            .args(["localnet", "--quiet", "--rpc-port", &self.rpc_port.to_string(), "--dir"])
            .arg(&directory);
        if let Some(url) = self.fork {
            command
                .env(FORK_VARIABLE, url)
                .arg(format!("--fork=env:{FORK_VARIABLE}"));
        }
        command.args(self.flags);

        let keeper = Keeper::spawn(command, scratch).map_err(|why| Error::new(format!("cannot run /bin/sh: {why}")))?;
        keeper.wait_until_ready(self.timeout)?;
        Localnet::new(keeper, self.binary, directory, self.timeout)
    }
}
