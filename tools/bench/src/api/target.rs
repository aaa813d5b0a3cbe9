//! The servers that are measured: localnets that the benchmark starts, and peers that are already running.

use anyhow::{Context as _, ensure};
use std::{
    fmt,
    path::{Path, PathBuf},
    str::FromStr,
    time::Duration,
};
use sundog_client::Client;
use sundog_console::cluster::Cluster;
use sundog_localnet::OwnLocalnet;
use sundog_os::usage::cpu_seconds;

/// The longest wait for a response, a notification or a confirmation. A slow server is a result, not an error.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
/// The mode in which Sundog does Surfpool's job.
const MODE: [&str; 2] = ["--instant", "--cheatcodes"];

/// The error of a case that needs something that its target does not have.
#[derive(Debug)]
pub(super) struct NotServed;

impl fmt::Display for NotServed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the target does not serve this")
    }
}

impl std::error::Error for NotServed {}

/// A value of `--peer`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Peer {
    name: String,
    rpc: String,
    websocket: Option<String>,
    pid: Option<u32>,
}

impl FromStr for Peer {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "write it like agave=http://127.0.0.1:8899,ws://127.0.0.1:8900,4711";
        let (name, rest) = text.split_once('=').ok_or(FORM)?;
        let mut parts = rest.split(',');
        let mut peer = Self {
            name: name.to_owned(),
            rpc: parts
                .next()
                .filter(|url| url.starts_with("http"))
                .ok_or(FORM)?
                .to_owned(),
            websocket: None,
            pid: None,
        };
        for part in parts {
            if part.starts_with("ws://") {
                peer.websocket = Some(part.to_owned());
            } else {
                peer.pid = Some(part.parse().or(Err(FORM))?);
            }
        }
        Ok(peer)
    }
}

pub(super) struct Target {
    pub(super) name: String,
    pub(super) client: Client,
    pub(super) websocket: Option<String>,
    pub(super) grpc: Option<String>,
    /// Its validators, as far as they are known.
    pub(super) pids: Vec<u32>,
    /// `None` for a peer.
    localnet: Option<OwnLocalnet>,
}

impl Target {
    pub(super) fn connect(peer: &Peer) -> anyhow::Result<Self> {
        let client = Client::with_timeout(&peer.rpc, TIMEOUT).as_app();
        client
            .latest_blockhash()
            .with_context(|| format!("--peer {} does not respond", peer.name))?;
        if let Some(pid) = peer.pid {
            ensure!(
                cpu_seconds(pid).is_some(),
                "this machine has no process {pid}; correct --peer {}",
                peer.name
            );
        }
        Ok(Self {
            name: peer.name.clone(),
            client,
            websocket: peer.websocket.clone(),
            grpc: None,
            pids: Vec::from_iter(peer.pid),
            localnet: None,
        })
    }

    /// Starts a localnet of another binary, or of this one.
    pub(super) fn start(binary: Option<&Path>, flags: &[String]) -> anyhow::Result<Self> {
        let mut localnet = OwnLocalnet::new(None)?;
        localnet.binary = binary.map(std::path::absolute).transpose()?;
        let flags: Vec<&str> = flags.iter().map(String::as_str).chain(MODE).collect();
        let cluster = localnet.start(&flags)?;

        let name = binary.and_then(Path::file_name).map(|name| name.to_string_lossy());
        let mut target = Self {
            name: name.as_deref().unwrap_or("this build").to_owned(),
            client: Client::new(""),
            websocket: None,
            grpc: None,
            pids: Vec::new(),
            localnet: Some(localnet),
        };
        target.follow(&cluster);
        Ok(target)
    }

    /// Takes the addresses and processes of its localnet, which change when that restarts.
    pub(super) fn follow(&mut self, cluster: &Cluster) {
        let node = &cluster.nodes[0];
        self.client = Client::with_timeout(&node.rpc, TIMEOUT).as_app();
        self.websocket = Some(node.websocket.clone());
        self.grpc = Some(node.grpc.clone());
        self.pids = cluster.nodes.iter().filter_map(|node| node.pid).collect();
    }

    pub(super) const fn is_peer(&self) -> bool {
        self.localnet.is_none()
    }

    pub(super) fn is_this_build(&self) -> bool {
        self.localnet.as_ref().is_some_and(|localnet| localnet.binary.is_none())
    }

    pub(super) fn localnet(&mut self) -> Result<&mut OwnLocalnet, NotServed> {
        self.localnet.as_mut().ok_or(NotServed)
    }

    /// The directory of its localnet.
    pub(super) fn directory(&mut self) -> Result<PathBuf, NotServed> {
        Ok(self.localnet()?.layout.dir.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_needs_a_name_and_a_url_and_may_have_a_socket_and_a_process() {
        let peer: Peer = "a=http://x:1/?key=2,7,ws://x:2".parse().unwrap();
        assert_eq!((&*peer.name, &*peer.rpc), ("a", "http://x:1/?key=2"));
        assert_eq!((peer.websocket.as_deref(), peer.pid), (Some("ws://x:2"), Some(7)));
        for wrong in ["http://x:1", "a=", "a=7", "a=http://x:1,seven"] {
            assert!(wrong.parse::<Peer>().is_err(), "{wrong}");
        }
    }
}
