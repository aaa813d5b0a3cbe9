//! A running localnet.

use crate::{Error, keeper::Keeper};
use serde_json::{Value, json};
use std::{
    ffi::OsStr,
    fmt::Display,
    fs::File,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

const LAMPORTS_PER_SOL: u64 = 1_000_000_000;
/// Room for many accounts of the largest size.
const RESPONSE_BYTES_MAX: u64 = 1 << 30;

/// A cluster of validators on this machine. It stops when it is dropped, or when this process ends in any way.
#[derive(Debug)]
pub struct Localnet {
    keeper: Keeper,
    binary: PathBuf,
    directory: PathBuf,
    timeout: Duration,
    /// `cluster.json` at the start.
    cluster: Value,
}

/// A node of a [`Localnet`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Node {
    /// Its public key, in base58.
    pub identity: String,
    pub rpc_url: String,
    pub ws_url: String,
    /// The URL of its Yellowstone gRPC.
    pub grpc_url: String,
    /// `None` while it is down.
    pub pid: Option<u32>,
}

impl Localnet {
    pub(crate) fn new(keeper: Keeper, binary: PathBuf, directory: PathBuf, timeout: Duration) -> Result<Self, Error> {
        let mut localnet = Self {
            keeper,
            binary,
            directory,
            timeout,
            cluster: Value::Null,
        };
        localnet.cluster = localnet.read_cluster()?;
        Ok(localnet)
    }

    /// The JSON-RPC URL for apps: node 0's, or the gateway's with `--conditions`.
    pub fn rpc_url(&self) -> String {
        text(&self.entrypoint()["rpc"])
    }

    /// The WebSocket URL that goes with [`Self::rpc_url`].
    pub fn ws_url(&self) -> String {
        text(&self.entrypoint()["websocket"])
    }

    /// The URL of the dashboard and explorer.
    pub fn dashboard_url(&self) -> String {
        text(&self.cluster["page"])
    }

    /// The data directory. Logs are in `node-0/validator.log` and so on.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// All nodes by number, including stopped ones.
    ///
    /// # Errors
    /// If the localnet has stopped.
    pub fn nodes(&self) -> Result<Vec<Node>, Error> {
        let mut nodes = Vec::new();
        for node in self.read_cluster()?["nodes"].as_array().into_iter().flatten() {
            nodes.push(Node {
                identity: text(&node["identity"]),
                rpc_url: text(&node["rpc"]),
                ws_url: text(&node["websocket"]),
                grpc_url: text(&node["grpc"]),
                pid: node["pid"].as_u64().and_then(|pid| pid.try_into().ok()),
            });
        }
        Ok(nodes)
    }

    /// Pays lamports to an address, and returns the signature once the payment is confirmed.
    ///
    /// # Errors
    /// If the address is invalid, or the payment fails or is not confirmed.
    pub fn fund(&self, address: impl Display, lamports: u64) -> Result<String, Error> {
        let sol = format!("{}.{:09}", lamports / LAMPORTS_PER_SOL, lamports % LAMPORTS_PER_SOL);
        let output = self.run("airdrop", ["--json", &sol, &address.to_string()])?;
        Ok(text(
            &serde_json::from_str::<Value>(&output).map_err(Error::new)?["signature"],
        ))
    }

    /// Calls a JSON-RPC method, such as a cheatcode, at [`Self::rpc_url`].
    ///
    /// # Errors
    /// If the localnet has stopped, there is no response, or it is an error.
    pub fn call(&self, method: &str, params: Value) -> Result<Value, Error> {
        self.read_cluster()?;

        // No proxy can reach this machine's own addresses.
        let request = ureq::post(self.rpc_url())
            .config()
            .proxy(None)
            .timeout_global(Some(self.timeout))
            .build();
        let mut response: Value = request
            .send_json(json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}))
            .and_then(|mut response| response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_json())
            .map_err(|why| Error::new(format!("{method}: {why}")))?;

        match response.get_mut("result") {
            Some(result) => Ok(result.take()),
            None => Err(Error::new(format!("{method}: {}", response["error"]))),
        }
    }

    /// Activates a feature gate, by name or address, and moves the clock to the epoch in which it takes effect. The chain
    /// needs cheatcodes. To leave the gate pending instead, give [`Self::order`] `["activate-feature", gate]`.
    ///
    /// # Errors
    /// If the gate is unknown or unsupported, or time travel does not reach it.
    pub fn activate_feature(&self, gate: impl Display) -> Result<(), Error> {
        self.order(["activate-feature", &gate.to_string(), "--travel"])
            .map(drop)
    }

    /// Runs any `sundog localnet` command, such as `["kill", "2"]`, and returns its output.
    ///
    /// # Errors
    /// If the command fails.
    pub fn order(&self, words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Result<String, Error> {
        self.run("localnet", words)
    }

    /// Says why a transaction failed or where it went, as `sundog explain` does.
    ///
    /// # Errors
    /// If the signature is invalid, or no node responds.
    pub fn explain(&self, signature: impl Display) -> Result<String, Error> {
        self.run("explain", [signature.to_string()])
    }

    fn run(&self, name: &str, words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Result<String, Error> {
        let output = Command::new(&self.binary)
            .arg(name)
            .args(words)
            .arg("--dir")
            .arg(&self.directory)
            .output();
        let output = output.map_err(|why| Error::new(format!("cannot run {}: {why}", self.binary.display())))?;
        if !output.status.success() {
            let cause = String::from_utf8_lossy(&output.stderr);
            return Err(Error::new(format!("`sundog {name}` failed\n{}", cause.trim_end())));
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }

    fn entrypoint(&self) -> &Value {
        self.cluster.get("gateway").unwrap_or(&self.cluster["nodes"][0])
    }

    fn read_cluster(&self) -> Result<Value, Error> {
        let bytes = std::fs::read(self.directory.join("cluster.json")).unwrap_or_default();
        let cluster = serde_json::from_slice(&bytes).ok().filter(|_| !self.has_ended());
        cluster.ok_or_else(|| self.keeper.failure("the localnet is no longer running"))
    }

    /// A localnet that was killed leaves `cluster.json` behind, and another one may have its ports by now.
    fn has_ended(&self) -> bool {
        // Its processes hold this lock. Some file systems grant every lock, so the keeper must have seen it end too.
        let is_unlocked = File::open(self.directory.join("lock")).is_ok_and(|lock| lock.try_lock_shared().is_ok());
        is_unlocked && self.keeper.has_ended()
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
