//! What a scenario is played on.

use crate::{Broken, CommandEvent, Operation};
use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_faults::{FaultCommand, Refusal};
use sundog_reports::telemetry::Batch;
use sundog_types::{Hash, Pubkey, Signature};

/// A commitment level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    Processed,
    Confirmed,
    Finalized,
}

/// The state of a node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Life {
    Runs,
    Paused,
    /// It was told to end, or is not added yet.
    Down,
    /// It has ended by itself or refused to start, for this reason.
    Failed(String),
}

/// The options of `sendTransaction`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sending {
    pub retries: Option<u64>,
    pub skip_preflight: bool,
}

/// A cluster that can be broken, watched and used. A client's questions are about the confirmed block, and have no
/// answer from a node that does not run.
pub trait Stage {
    /// Lets at least this time pass, and returns the nodes' new notes.
    ///
    /// # Errors
    /// If the stage has a judge of its own that finds a rule broken, or cannot go on.
    fn wait(&mut self, time: Duration) -> Result<Batch, Broken>;

    /// The time since the start.
    fn now(&self) -> Duration;

    /// The slot that the chain had reached when the scenario began. The scenario's slots count from there.
    fn first_slot(&self) -> u64 {
        0
    }

    /// Whether its time is the machine's. A busy machine can confirm blocks without ever finalizing one, so a run on such
    /// a stage ends only after its first root.
    fn runs_in_real_time(&self) -> bool {
        false
    }

    /// Carries out a verb. A node that refuses to start is no error: it has [failed](Life::Failed).
    ///
    /// # Errors
    /// If the verb cannot be carried out.
    fn act(&mut self, verb: &FaultCommand) -> Result<(), Refusal>;

    /// Ends what a verb has begun.
    ///
    /// # Errors
    /// As [`Self::act`].
    fn undo(&mut self, verb: &FaultCommand) -> Result<(), Refusal>;

    /// Carries out a `sundog localnet` command, and returns the lines that it printed.
    ///
    /// # Errors
    /// If the command fails, or the stage has no processes.
    fn operate(&mut self, _operation: &Operation) -> Result<Vec<String>, Refusal> {
        Err(Refusal("this stage has no processes; use a localnet".to_owned()))
    }

    /// Waits for a new root everywhere and judges how long that took, if the stage can. `Ok(false)`: the cluster has
    /// halted in a way that the protocol permits. That fails the run unless the file has `allow-halt = true`.
    fn recover(&mut self) -> Option<Result<bool, Broken>> {
        None
    }

    /// Why the cluster has halted, if the stage knows.
    fn halt_reason(&self) -> Option<String> {
        None
    }

    /// Whether a node runs.
    fn life(&self, node: usize) -> Life;

    /// What a node has counted since its start, with this value of any label. `None` if there is no such counter.
    fn count(&mut self, node: usize, metric: &str, label: Option<&str>) -> Option<u64>;

    /// The time within which 99 of 100 calls were answered. `None` on a stage without RPC.
    fn rpc_p99(&self) -> Option<Duration> {
        None
    }

    /// A key with enough lamports.
    fn faucet(&self) -> Keypair;

    /// The newest blockhash, and the last block height at which it is valid.
    fn blockhash(&mut self, node: usize) -> Option<(Hash, u64)>;

    /// The block height.
    fn height(&mut self, node: usize) -> Option<u64>;

    /// The lamports and the data of an account, if it exists.
    fn account(&mut self, node: usize, address: &Pubkey) -> Option<(u64, Vec<u8>)>;

    /// The lamports of an account, which are 0 if it does not exist. `None` if the node does not answer.
    fn balance(&mut self, node: usize, address: &Pubkey) -> Option<u64> {
        self.height(node)?;
        Some(self.account(node, address).map_or(0, |(lamports, _)| lamports))
    }

    /// The addresses and balances of the finalized accounts that a program owns. `None` if the stage cannot scan.
    fn scan(&mut self, _node: usize, _owner: &Pubkey) -> Option<Vec<(Pubkey, u64)>> {
        None
    }

    /// How far each transaction has come.
    fn statuses(&mut self, node: usize, signatures: &[Signature]) -> Option<Vec<Option<Level>>>;

    /// Sends a transaction.
    ///
    /// # Errors
    /// If the node does not accept it.
    fn send(&mut self, node: usize, transaction: &VersionedTransaction, how: Sending) -> Result<(), Refusal>;

    /// Starts the user's command with more arguments. No other run with this name is under way.
    ///
    /// # Errors
    /// If the stage has no command, or it cannot be started.
    fn start_command(&mut self, _name: &str, _arguments: &[String]) -> Result<(), Refusal> {
        Err(Refusal("this stage cannot run your command; use a localnet".to_owned()))
    }

    /// Asks a run to exit. It must report [`CommandEvent::Exited`] soon, whether it cooperates or not. Returns false if
    /// it has already exited by itself, and only the report of that is still to come.
    fn stop_command(&mut self, _name: &str) -> bool {
        false
    }

    /// What the runs have done since the last call, by name and in order.
    fn command_events(&mut self) -> Vec<(String, CommandEvent)> {
        Vec::new()
    }
}
