//! Where a localnet or a console keeps its files.

use std::{
    collections::BTreeSet,
    path::{Component, Path, PathBuf},
};
use sundog_storage::snapshots::{self, root::Root};

/// The files of a localnet's directory.
#[derive(Clone, Debug)]
pub struct Layout {
    pub dir: PathBuf,
}

impl Layout {
    /// The layout below a directory.
    pub fn new(dir: &Path) -> Self {
        Self { dir: dir.into() }
    }

    /// The directory for a message. A bare name gets `./`, so that `localnet` reads as a path.
    pub fn shown(&self) -> String {
        let is_bare = matches!(self.dir.components().next(), Some(Component::Normal(_)));
        format!("{}{}", if is_bare { "./" } else { "" }, self.dir.display())
    }

    /// What other programs read: complete as soon as it appears.
    pub fn cluster(&self) -> PathBuf {
        self.dir.join("cluster.json")
    }

    /// How the other verbs reach the process that runs the cluster.
    pub fn control(&self) -> PathBuf {
        self.dir.join("control.json")
    }

    /// Locked while a localnet runs there.
    pub fn lock(&self) -> PathBuf {
        self.dir.join("lock")
    }

    /// Whether the lock shows that no process of a localnet is left. The system releases it however they end.
    pub fn is_unlocked(&self) -> bool {
        std::fs::File::open(self.lock()).is_ok_and(|lock| lock.try_lock_shared().is_ok())
    }

    /// What is wrong with a localnet that runs in the background.
    pub fn log(&self) -> PathBuf {
        self.dir.join("localnet.log")
    }

    /// While this file exists, the nodes answer no app.
    pub fn starting(&self) -> PathBuf {
        self.dir.join(".localnet-starting")
    }

    /// Marks a localnet that stopped before it filled its disk. The file is empty, so that it fits on a full disk.
    pub fn stopped_for_disk_space(&self) -> PathBuf {
        self.dir.join("stopped-for-disk-space")
    }

    /// The settings that the genesis was made from.
    pub fn plan(&self) -> PathBuf {
        self.dir.join("plan.json")
    }

    /// The chain's genesis.
    pub fn genesis(&self) -> PathBuf {
        self.dir.join("genesis.bin")
    }

    /// The directory of `sundog localnet save`.
    pub fn saves(&self) -> PathBuf {
        self.dir.join("saved-states")
    }

    /// The faucet's keypair.
    pub fn faucet(&self) -> PathBuf {
        self.dir.join("faucet.json")
    }

    /// The name of a node's directory within the localnet's.
    pub fn node_name(node: usize) -> String {
        format!("node-{node}")
    }

    /// A node's directory.
    pub fn node(&self, node: usize) -> PathBuf {
        self.dir.join(Self::node_name(node))
    }

    /// The roots that the nodes serve.
    pub fn roots(&self) -> Vec<Root> {
        let nodes = (0..).take_while(|node| self.node(*node).is_dir());
        nodes
            .flat_map(|node| Root::served_in(&snapshots::directory(&self.of_node(node, "ledger"))))
            .collect()
    }

    /// Their checkpoints, which the localnet hands to its own nodes and wallets.
    pub fn checkpoints(&self) -> BTreeSet<String> {
        self.roots().iter().flat_map(Root::checkpoints).collect()
    }

    /// A file in a node's directory.
    pub fn of_node(&self, node: usize, file: &str) -> PathBuf {
        self.node(node).join(file)
    }
}
