//! What the RPC needs from a node whose chain has cheatcodes. Unlike the rest of [`Chain`](crate::Chain), it waits.

use crate::{Commitment, RpcError, fork_source::ForkSource};
use sundog_cheats::{Cheat, Refusal};
use sundog_types::{Pubkey, Slot};

/// Why cheats did not take effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheatError {
    /// They are wrong, and nothing was sent.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The cluster or the fork's source failed.
    #[error("{0}")]
    Failed(String),
}

impl From<CheatError> for RpcError {
    fn from(error: CheatError) -> Self {
        match error {
            CheatError::Refused(why) => Self::invalid_params(why.to_string()),
            CheatError::Failed(why) => Self::internal(why),
        }
    }
}

/// Sends cheats, and imports accounts from a fork's source.
pub trait Cheater: Send + Sync {
    /// Applies cheats together, and waits until they are finalized on this node. Returns the Clock sysvar's slot in
    /// their block.
    ///
    /// # Errors
    /// If they are refused, or the cluster does not finalize them.
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError>;

    /// Whether cheats must leave an account alone.
    fn is_protected(&self, address: &Pubkey, owner: &Pubkey) -> bool;

    /// Whether the node imports accounts from another cluster.
    fn forks(&self) -> bool;

    /// The controls of the node's imports, whether or not it forks a cluster.
    fn fork_source(&self) -> Option<&dyn ForkSource> {
        None
    }

    /// Whether the source may have an account that this node's bank lacks, or a newer state of a streamed one. It does
    /// not wait.
    fn is_missing(&self, address: &Pubkey, commitment: Commitment) -> bool;

    /// Imports the accounts that the source has, and waits until the bank with this commitment shows them.
    ///
    /// # Errors
    /// If the source or the cluster fails.
    fn import(&self, addresses: &[Pubkey], commitment: Commitment) -> Result<(), CheatError>;
}
