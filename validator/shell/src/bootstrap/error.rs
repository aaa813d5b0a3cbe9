//! Why a node cannot fetch what it lacks.

use crate::run::spy::SpyError;
use sundog_storage::{files::FileError, ledger_files::renew::RenewError};

/// Why nothing can be fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// Gossip cannot be joined.
    #[error(transparent)]
    Gossip(#[from] SpyError),
    /// No node serves JSON-RPC.
    #[error(
        "none of the nodes at {entrypoints} and their peers serves JSON-RPC, from which a genesis could be fetched \
         ({silence}); name another --entrypoint, or give the --genesis"
    )]
    Nobody { entrypoints: String, silence: String },
    /// Nobody has a usable one.
    #[error("no node has a genesis to start from: {0}; give the --genesis")]
    NoGenesis(String),
    /// The state cannot be checked.
    #[error(
        "the peers offer a state of epoch {0}, which this node cannot verify; give the --checkpoint that `sundog light checkpoint --url URL` prints now for a node that you trust"
    )]
    Checkpoint(u64),
    /// Neither the state nor the blocks can be had.
    #[error(
        "no peer has delivered a state; the lines above say why; start again to go on, or name another --entrypoint"
    )]
    NoState,
    /// The cluster is on another chain.
    #[error(transparent)]
    Chain(#[from] crate::run::joining::JoinError),
    /// The state is here, and cannot be made a ledger.
    #[error("{0:#}")]
    Ledger(#[from] anyhow::Error),
    /// A file cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
    /// What is left of an incomplete ledger cannot be removed.
    #[error(transparent)]
    Renew(#[from] RenewError),
}
