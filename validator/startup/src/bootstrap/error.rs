//! Why a node cannot fetch what it lacks.

use crate::bootstrap::spy::SpyError;
use std::path::PathBuf;
use sundog_storage::{files::FileError, ledger_files::renew::RenewError};

/// Why nothing can be fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// Gossip cannot be joined.
    #[error(transparent)]
    Gossip(#[from] SpyError),
    /// No node serves JSON-RPC.
    #[error(
        "cannot fetch the genesis: neither the nodes at {entrypoints} nor their peers serve JSON-RPC ({silence}); use \
         a different --entrypoint, or pass --genesis"
    )]
    Nobody { entrypoints: String, silence: String },
    /// Nobody has a usable one.
    #[error("no node has a usable genesis: {0}; pass --genesis")]
    NoGenesis(String),
    /// Its blocks would give other results here.
    #[error(
        "the genesis activates the feature gate {0}, which is not supported; create it without that gate, or use Agave \
         for this cluster"
    )]
    Unimplemented(sundog_runtime::rules::UnimplementedGate),
    /// The state cannot be checked.
    #[error(
        "the peers offer a state from epoch {0}, which this node cannot verify; run `sundog light checkpoint --url \
         URL` against a node you trust, and pass the result as --checkpoint"
    )]
    Checkpoint(u64),
    /// Neither the state nor the blocks can be had.
    #[error("no peer delivered a state; the lines above say why; restart to resume, or use a different --entrypoint")]
    NoState,
    /// An archive on disk is damaged, or is not of this chain.
    #[error("cannot start from {path}: {why}. To start without this archive, move it away")]
    Archive { path: PathBuf, why: String },
    /// An archive on disk has another compression.
    #[error("cannot start from {0}: only .tar.zst archives are read; recompress it with zstd, or move it away")]
    ArchiveFormat(PathBuf),
    /// An incremental archive lacks the full one.
    #[error("cannot start from {incremental}: it needs the full snapshot of slot {base}; add that, or move it away")]
    NoFullArchive { incremental: PathBuf, base: u64 },
    /// The cluster is on another chain.
    #[error(transparent)]
    Chain(#[from] crate::bootstrap::joining::JoinError),
    /// The state is here, and cannot be made a ledger.
    #[error(transparent)]
    Ledger(#[from] anyhow::Error),
    /// A file cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
    /// What is left of an incomplete ledger cannot be removed.
    #[error(transparent)]
    Renew(#[from] RenewError),
}
