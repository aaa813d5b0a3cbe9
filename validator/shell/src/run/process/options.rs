//! What the program around a validator chooses, as opposed to its operator's settings.

use crate::recording::Build;
use std::{net::SocketAddr, path::PathBuf};
use sundog_startup::bootstrap::entrypoints::Entrypoints;

/// The options of [`run`](super::validator::run).
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The program's version, which is written into recordings.
    pub build: Build,
    /// What the node does once its peers have purged the blocks that it needs.
    pub when_stranded: WhenStranded,
    /// Replace the ledger with a recent state before starting, from the peers at these gossip addresses.
    pub rejoin_via: Vec<SocketAddr>,
    /// The file that a supervisor creates before it resumes the node, so that the node misses the slots of its pause.
    pub pause_file: Option<PathBuf>,
    /// The file that a supervisor removes once its cluster is ready. Until then, JSON-RPC holds apps' requests.
    pub starting_file: Option<PathBuf>,
    /// Serve confirmed state at `processed`, so that apps never see a block that is later abandoned.
    pub hides_forks: bool,
    /// Also serve JSON-RPC on the metrics port, so that a supervisor needs no connection to the RPC port.
    pub has_supervisor_rpc: bool,
    /// The entrypoints with their host names, if any has one. The settings have their addresses as of the start.
    pub entrypoints: Entrypoints,
    /// Sign airdrops of any amount, so that one which the faucet cannot pay fails on chain.
    pub signs_any_airdrop: bool,
}

/// What a node does once its peers have purged the blocks that it needs. It can replace its ledger only between runs.
#[derive(Clone, Debug, Default)]
pub enum WhenStranded {
    /// Keep serving the old state.
    #[default]
    Stay,
    /// Keep serving the old state, and create this file, so that a supervisor restarts the node.
    Report(PathBuf),
    /// End with [`Ending::Stranded`], unless the settings forbid fetching a state.
    End,
}

/// Why a validator ended without an error.
#[derive(Debug)]
pub enum Ending {
    /// A signal or its supervisor asked it to.
    Requested,
    /// It should be started again, with these addresses as [`Options::rejoin_via`].
    Stranded(Vec<SocketAddr>),
}
