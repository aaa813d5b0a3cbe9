//! What the RPC needs from a node whose chain has cheatcodes. Unlike the rest of [`Chain`](crate::Chain), it waits.

use crate::{
    Commitment,
    error::Expired,
    fork::{ForkSource, Needs, Presence},
};
use solana_transaction::versioned::VersionedTransaction;
use sundog_cheats::Cheat;
use sundog_types::{Pubkey, Signature, Slot};

pub use crate::error::CheatError;

/// Sends cheats, and imports accounts from a fork's source.
pub trait Cheater: Send + Sync {
    /// Applies cheats together, and waits until reads at every commitment show them on this node. Returns the Clock
    /// sysvar's slot in their block.
    ///
    /// # Errors
    /// If they are refused, or the cluster does not get that far.
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError>;

    /// What lands clients' transactions the way Surfpool's clients expect.
    fn landing(&self) -> Option<&dyn Landing> {
        None
    }

    /// The cheats that put every account back as the genesis has it, in groups to apply in order.
    fn network_reset(&self) -> Result<Vec<Vec<Cheat>>, Expired> {
        Ok(Vec::new())
    }

    /// The address that a feature gate's name or address stands for.
    ///
    /// # Errors
    /// What to write instead.
    fn gate_address(&self, text: &str) -> Result<Pubkey, String> {
        text.parse()
            .map_err(|_| "a feature gate needs an address in base58".to_owned())
    }

    /// Whether the node imports accounts from another cluster.
    fn forks(&self) -> bool;

    /// The controls of the node's imports, whether or not it forks a cluster.
    fn fork_source(&self) -> Option<&dyn ForkSource> {
        None
    }

    /// What the bank with this commitment knows about an address. It does not wait.
    fn presence(&self, address: &Pubkey, commitment: Commitment) -> Presence;

    /// Imports the accounts that the source has, and waits until the bank with this commitment shows them. Requests go
    /// through [`Footprint::fetch`](crate::fork::Footprint::fetch) instead, which knows who may ask.
    ///
    /// # Errors
    /// If the source or the cluster fails.
    fn import(&self, needs: &Needs, commitment: Commitment) -> Result<(), CheatError>;
}

/// What a chain with cheatcodes does for its clients' transactions.
pub trait Landing: Send + Sync {
    /// Whether `sendTransaction` responds only once the transaction is confirmed.
    fn confirms_sends(&self) -> bool;

    /// Whether `skipSigVerify` is the default for programs on this machine.
    fn skips_signatures(&self) -> bool;

    /// Whether a profile has a part for each instruction, which costs a simulation each.
    fn profiles_instructions(&self) -> bool;

    /// Waits for one more block if the newest is too new to simulate this transaction on.
    fn prepare_preflight(&self, transaction: &VersionedTransaction);

    /// Waits a few seconds at most for a transaction to be confirmed.
    fn await_confirmation(&self, signature: &Signature);

    /// Asks the leaders to finalize a transaction at once. It does not wait.
    fn request_finality(&self, signature: &Signature);

    /// Notes that a client has polled the status of a transaction that is confirmed and not finalized.
    fn note_poll(&self, signature: &Signature);

    /// Signs with the cheat authority's key for each signer whose signature is invalid.
    ///
    /// # Errors
    /// If the transaction is a vote, or consensus depends on such a signer.
    fn impersonate(&self, transaction: &mut VersionedTransaction) -> Result<(), CheatError>;

    /// The signature by which the chain knows a client's transaction. It differs if that was impersonated.
    fn resolve(&self, signature: &Signature) -> Signature;

    /// Counts the signatures that impersonation has replaced, so that a caller notices when [`Self::resolve`] changes.
    fn replacements(&self) -> u64;

    /// The time of this machine, in seconds since the Unix epoch.
    fn wall_clock(&self) -> i64;
}
