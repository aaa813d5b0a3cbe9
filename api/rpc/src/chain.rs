//! What the RPC needs from the node: a few facts, three banks, a history, and two actions.

use crate::{
    commitment::Commitment,
    error::{Expired, RpcError},
};
use solana_account::AccountSharedData;
use solana_message::{
    VersionedMessage,
    v0::{LoadedAddresses, MessageAddressTableLookup},
};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::{AddressLoaderError, TransactionError};
use std::sync::Arc;
use sundog_types::{
    Epoch, Hash, Pubkey, Signature, Slot,
    consensus_report::{ForksFacts, TowerFacts},
    executed::StatusMeta,
    peer::Peer,
    peer_list::PeerList,
    schedule::Leaders,
    search::{Measure, Rank, Search},
    stakes::EpochStakes,
};

pub use crate::history::{History, HistoryReader};
pub use crate::submission::{AirdropRefusal, Submission, SubmitRefusal};
use sundog_cheats::Timeline;
use sundog_types::health::{Health, Readiness};

/// What never changes while a node runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFacts {
    pub identity: Pubkey,
    /// The version of its software: three numbers with dots, and nothing outside semantic versioning, because clients
    /// parse it.
    pub version: String,
    /// Identifies the set of feature gates it knows.
    pub feature_set: u32,
    /// The hash of the chain's genesis.
    pub genesis_hash: Hash,
    /// Peers on another shred version are on another chain (protocol/turbine.md#shred-version).
    pub shred_version: u16,
}

impl NodeFacts {
    /// Whether its chain has the rules of Agave 3.1. It then answers as that release does.
    #[must_use]
    pub(crate) fn follows_3_1(&self) -> bool {
        self.version.starts_with("3.")
    }
}

/// The highest slots of which the node has passed on or stored shreds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Heights {
    /// The highest slot of which it retransmitted a shred.
    pub retransmitted: Slot,
    /// The highest slot of which it stored a shred.
    pub stored: Slot,
}

/// How busy the chain was during a period of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PerformanceSample {
    /// The slot at which the period ended.
    pub slot: Slot,
    /// Transactions executed, votes included.
    pub transactions: u64,
    /// Transactions executed that are not votes.
    pub non_vote_transactions: u64,
    /// How many slots it covers.
    pub slots: u64,
    /// How long it was, in seconds.
    pub seconds: u16,
}

/// The outcome of a transaction that was looked up by its signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignatureStatus {
    /// The slot of its block.
    pub slot: Slot,
    /// Whether it succeeded.
    pub status: Result<(), TransactionError>,
    /// The commitment level of its block.
    pub commitment: Commitment,
    /// Blocks confirmed on top of it; meaningless once it is finalized.
    pub confirmations: u64,
}

/// A short wait that takes no thread.
pub type Delay = std::pin::Pin<Box<dyn Future<Output = ()> + Send>>;

/// The node, as the RPC sees it.
///
/// Every method answers from what the node has published, and must not wait for the node.
pub trait Chain: Send + Sync {
    /// What never changes while the node runs.
    fn node(&self) -> &NodeFacts;
    /// The current identity. After `set-identity`, [`Self::node`] still has the first one.
    fn identity(&self) -> Pubkey {
        self.node().identity
    }
    /// Whether the node keeps up.
    fn health(&self) -> Health;
    /// Whether the node follows its cluster. By default, that is judged by its health alone.
    fn readiness(&self) -> Readiness {
        match self.health() {
            Health::Ok => Readiness::Following,
            Health::Behind(slots) => Readiness::Behind { slots },
            Health::Waiting { percent, .. } => Readiness::AwaitingSupermajority {
                online_percent: percent,
            },
            Health::Unknown | Health::Leaderless(_) => Readiness::Starting,
        }
    }
    /// Every node known to gossip, this one included.
    fn peers(&self) -> Arc<Vec<Peer>>;
    /// The other nodes, with their live facts if this node tracks those.
    fn peer_list(&self) -> PeerList {
        PeerList::from_gossip(&self.peers(), &self.identity())
    }
    /// Who leads when, and the epoch schedule.
    fn leaders(&self) -> Arc<Leaders>;
    /// The newest frozen bank with at least this commitment.
    fn bank(&self, commitment: Commitment) -> Arc<dyn BankView>;
    /// Whether the processed bank includes the confirmed one.
    fn builds_on_confirmed(&self) -> bool {
        self.bank(Commitment::Processed).ledger_slot() >= self.bank(Commitment::Confirmed).ledger_slot()
    }
    /// The stored blocks, as they are now. One response uses one reader.
    fn history(&self) -> HistoryReader<'_>;
    /// What proofs are made from, if the node makes any.
    fn evidence(&self) -> Option<&dyn sundog_light::prove::Evidence> {
        None
    }
    /// What sends cheats, if the chain has cheatcodes and this node has the authority's key.
    fn cheater(&self) -> Option<&dyn crate::cheater::Cheater> {
        None
    }
    /// What sends bundles, if the node accepts them.
    fn block_engine(&self) -> Option<&dyn crate::block_engine::BlockEngine> {
        None
    }

    /// How the slots of this chain's banks and history differ from the ledger's, which [`Self::leaders`], votes and
    /// [events](crate::ChainEvent) use.
    fn timeline(&self) -> Arc<Timeline> {
        Arc::default()
    }
    /// The same node with ledger slots and strict commitments, if this chain departs from those.
    fn ledger_view(&self) -> Option<Arc<dyn Chain>> {
        None
    }
    /// Whether reads at `finalized` get confirmed data, and preflight runs on the newest bank.
    fn reads_latest(&self) -> bool {
        false
    }
    /// The commitment of the data that a read at `requested` gets. Signature statuses do not follow it.
    fn served(&self, requested: Commitment) -> Commitment {
        if self.reads_latest() {
            requested.min(Commitment::Confirmed)
        } else {
            requested
        }
    }

    /// Completes when a status request for this transaction is to be answered. `None`: at once.
    fn status_delay(&self, _signature: &Signature) -> Option<Delay> {
        None
    }

    /// Completes when a node that has just started is ready for preflight. `None`: it is past that point.
    fn startup_delay(&self) -> Option<Delay> {
        None
    }

    /// Tells the node that preflight refused a transaction, so that it can explain that later.
    fn rejected(&self, _transaction: &VersionedTransaction, _simulation: &Simulation) {}

    /// The same for a transaction that `sendTransaction` refused without a simulation.
    fn refused(&self, _transaction: &VersionedTransaction, _why: &RpcError) {}

    /// The port on which the node serves its metrics and its dashboard, if it does.
    fn metrics_port(&self) -> Option<u16> {
        None
    }

    /// The slot of the newest snapshot that this node serves.
    fn newest_snapshot(&self) -> Option<Slot>;
    /// The outcome of a transaction. Searches the recent blocks of the processed fork, and the rooted history too if
    /// `search_history`.
    fn signature_status(&self, signature: &Signature, search_history: bool) -> Option<SignatureStatus>;
    /// The outcomes of several transactions at one moment, with the slot that the bank of `commitment` had then.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    fn signature_statuses(
        &self,
        signatures: &[Signature],
        search_history: bool,
        commitment: Commitment,
    ) -> Result<(Slot, Vec<Option<SignatureStatus>>), RpcError> {
        let slot = self.bank(commitment).slot();
        let status = |signature| self.signature_status(signature, search_history);
        Ok((slot, signatures.iter().map(status).collect()))
    }
    /// The newest samples first, at most `limit`.
    fn performance_samples(&self, limit: usize) -> Vec<PerformanceSample>;
    /// What transactions paid in each of the recent blocks ([`Prices`](crate::Prices)).
    ///
    /// # Errors
    /// If the ledger cannot be read.
    fn block_prices(&self) -> Result<crate::RecentPrices, RpcError> {
        crate::Prices::default().blocks(&self.history(), self.bank(Commitment::Confirmed).slot())
    }
    /// The highest slots of which the node has passed on or stored shreds.
    fn heights(&self) -> Heights;
    /// The node's votes that still bind.
    fn tower(&self) -> TowerFacts;
    /// The same with RPC's slot numbers, also in its text.
    fn numbered_tower(&self) -> TowerFacts {
        self.tower()
    }
    /// The blocks above the root, with the stake behind each.
    fn forks(&self) -> ForksFacts;
    /// Whether all signatures of a transaction hold.
    fn is_signed(&self, transaction: &VersionedTransaction) -> bool {
        transaction.verify_and_hash_message().is_ok()
    }
    /// How many transactions at the start of a batch are signed. It may stop early, but never counts an unsigned one.
    fn count_signed(&self, transactions: &[VersionedTransaction]) -> usize {
        transactions
            .iter()
            .take_while(|transaction| self.is_signed(transaction))
            .count()
    }
    /// Accepts a transaction and sends it to the next leaders.
    ///
    /// # Errors
    /// If the node has no room for it.
    fn submit(&self, submission: Submission) -> Result<(), SubmitRefusal>;
    /// Has the faucet pay `lamports` to `to`, using `blockhash` or a recent one.
    ///
    /// # Errors
    /// If there is no faucet or it refuses.
    fn airdrop(&self, to: &Pubkey, lamports: u64, blockhash: Option<Hash>) -> Result<Signature, AirdropRefusal>;
    /// Whether [`Self::airdrop`] waits for another process, which may take seconds.
    fn has_remote_faucet(&self) -> bool {
        false
    }
}

/// A blockhash, and the last block height at which it can be used (protocol/banks.md#age).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatestBlockhash {
    pub hash: Hash,
    /// The last block height at which a transaction that uses it can land.
    pub last_valid_block_height: u64,
}

/// A vote account as recorded in a bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoteAccountFacts {
    /// Its address.
    pub vote_account: Pubkey,
    /// The node that votes with it.
    pub node: Pubkey,
    /// Active stake delegated to it, in lamports.
    pub stake: u64,
    /// Whether it has stake in the current epoch's leader schedule.
    pub in_epoch: bool,
    /// Its share of its stakers' rewards, in percent.
    pub commission: u8,
    /// Epoch, credits at its end, credits at its start; oldest first.
    pub epoch_credits: Vec<(u64, u64, u64)>,
    /// The slots that it is bound to, oldest first, each with the number of votes on its fork from that one on.
    pub votes: Vec<(Slot, u32)>,
    pub root: Option<Slot>,
}

/// The rates at which new lamports are issued. All zero on a chain without inflation.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Inflation {
    /// Yearly rate at the start, as a fraction.
    pub initial: f64,
    /// The yearly rate below which inflation never falls.
    pub terminal: f64,
    /// The fraction by which the rate falls each year.
    pub taper: f64,
    /// The foundation's share, as a fraction of the rate.
    pub foundation: f64,
    /// For how many years the foundation gets its share.
    pub foundation_term: f64,
    /// The rates in the bank's epoch.
    pub now: InflationRate,
}

/// Yearly rates, as fractions of all lamports.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct InflationRate {
    /// All that is issued.
    pub total: f64,
    /// The part for validators and stakers.
    pub validator: f64,
    /// The foundation's part.
    pub foundation: f64,
}

/// What a transaction would do if it landed now.
#[derive(Clone, Debug, PartialEq)]
pub struct Simulation {
    /// The outcome it would have; `Err` if it could not be part of a block.
    pub outcome: Result<StatusMeta, TransactionError>,
    /// Bytes of account data it loads.
    pub loaded_accounts_data_size: u32,
    /// Its accounts afterwards. Empty if it failed.
    pub accounts: Vec<(Pubkey, AccountSharedData)>,
}

impl Simulation {
    /// Begins a log line that is ours. Programs cannot write one.
    const NOTE: &str = "Sundog: ";

    /// Ends the logs with a cause of failure that the SVM does not give.
    pub fn add_note(&mut self, note: &str) {
        if let Ok(meta) = &mut self.outcome {
            meta.logs.get_or_insert_default().push(format!("{}{note}", Self::NOTE));
        }
    }

    /// What [`Self::add_note`] added to these logs.
    #[must_use]
    pub fn note_in(logs: &[String]) -> Option<&str> {
        logs.last()?.strip_prefix(Self::NOTE)
    }

    /// The simulation of a transaction that is refused before anything is executed.
    #[must_use]
    pub fn refused(error: TransactionError) -> Self {
        Self {
            outcome: Err(error),
            loaded_accounts_data_size: 0,
            accounts: Vec::new(),
        }
    }

    /// Why the transaction would fail.
    #[must_use]
    pub fn error(&self) -> Option<&TransactionError> {
        match &self.outcome {
            Ok(meta) => meta.status.as_ref().err(),
            Err(error) => Some(error),
        }
    }
}

/// Takes an account, and says whether to go on.
pub type Visit<'a> = dyn FnMut(&Pubkey, &AccountSharedData) -> bool + 'a;

/// The accounts and sysvars that one transaction saw in a bank.
pub trait SavedInputs: std::fmt::Debug + Send + Sync {
    /// What each of these would have done in its place. They must list the same accounts.
    fn simulate(&self, transactions: &[VersionedTransaction]) -> Vec<Simulation>;
    /// The memory that only this holds.
    fn bytes(&self) -> usize;
}

/// A frozen bank: the state after one block.
///
/// It shows that state for as long as it is held, wherever the root moves. A node keeps only so much for slow readers,
/// so whatever reads accounts fails with [`Expired`] beyond that, and a visitor may have missed accounts then.
pub trait BankView: Send + Sync {
    /// The block's slot.
    fn slot(&self) -> Slot;
    /// The block's slot in the ledger, which differs after time travel.
    fn ledger_slot(&self) -> Slot {
        self.slot()
    }
    /// The slot that programs see, which differs while the clock is paused.
    fn clock_slot(&self) -> Slot {
        self.slot()
    }
    /// Its bank hash, which tells the versions of a duplicate block apart.
    fn hash(&self) -> Hash;
    /// How many blocks are before it on its fork.
    fn block_height(&self) -> u64;
    /// Transactions executed since genesis.
    fn transaction_count(&self) -> u64;
    /// All lamports in existence.
    fn capitalization(&self) -> u64;
    /// An account; `None` if it has no lamports.
    fn account(&self, address: &Pubkey) -> Result<Option<AccountSharedData>, Expired>;
    /// Calls `visit` with every account, until it returns `false`.
    fn accounts(&self, visit: &mut Visit<'_>) -> Result<(), Expired>;
    /// Calls `visit` with every account that `owner` owns, until it returns `false`.
    fn accounts_of(&self, owner: &Pubkey, visit: &mut Visit<'_>) -> Result<(), Expired> {
        self.search(&Search::all_of(*owner), visit)
    }
    /// Calls `visit` with every account that a search finds, until it returns `false`.
    fn search(&self, search: &Search, visit: &mut Visit<'_>) -> Result<(), Expired> {
        self.accounts(&mut |key, account| !search.finds(account) || visit(key, account))
    }
    /// The `count` largest accounts among those that `is_wanted`, the largest first.
    fn largest(
        &self,
        measure: Measure,
        count: usize,
        is_wanted: &dyn Fn(&AccountSharedData) -> bool,
    ) -> Result<Vec<Rank>, Expired> {
        let mut largest = Vec::new();
        self.accounts(&mut measure.collector(&mut largest, count, is_wanted))?;
        Ok(largest)
    }
    /// Whether cheats must leave an account alone, because the validators depend on it.
    fn is_protected(&self, _address: &Pubkey, _owner: &Pubkey) -> Result<bool, Expired> {
        Ok(false)
    }
    /// The newest blockhash.
    fn latest_blockhash(&self) -> LatestBlockhash;
    /// The last block height at which a transaction that uses `blockhash` can land; `None` if the blockhash has expired
    /// or is unknown.
    fn last_valid_block_height(&self, blockhash: &Hash) -> Option<u64>;
    /// The fee of a message in lamports; `None` if its blockhash is not usable.
    fn fee_for_message(&self, message: &VersionedMessage) -> Result<Option<u64>, Expired>;
    /// The lamports that an account with `data_len` bytes of data needs to be exempt from rent.
    fn minimum_balance(&self, data_len: usize) -> u64;
    /// The least stake that may be delegated, in lamports.
    fn stake_minimum_delegation(&self) -> u64;
    /// The rates at which new lamports are issued.
    fn inflation(&self) -> Inflation;
    /// Every vote account, with or without stake.
    fn vote_accounts(&self) -> Vec<VoteAccountFacts>;
    /// A vote account's commission on inflation rewards, in basis points.
    fn commission_bps(&self, _vote_account: &Pubkey) -> Option<u16> {
        None
    }
    /// The stakes of an epoch, if they are fixed and still kept.
    fn epoch_stakes(&self, _epoch: Epoch) -> Option<Arc<EpochStakes>> {
        None
    }
    /// The validators of an epoch in the order of Alpenglow's certificates, if its stakes are fixed and still kept.
    fn ranks(&self, _epoch: Epoch) -> Option<Arc<sundog_types::alpenglow::Ranks>> {
        None
    }
    /// The same as `NodeFacts::follows_3_1`.
    fn follows_3_1(&self) -> bool {
        true
    }
    /// The addresses that a message loads from lookup tables, or why it cannot: a table is missing or too short.
    fn load_addresses(
        &self,
        lookups: &[MessageAddressTableLookup],
    ) -> Result<Result<LoadedAddresses, AddressLoaderError>, Expired>;
    /// What a transaction would do if it landed now. Signatures are not checked.
    fn simulate(&self, transaction: &VersionedTransaction) -> Result<Simulation, Expired>;
    /// The same for the server's own purposes. No client asked for it, so it is not kept for traces or coverage.
    fn simulate_internally(&self, transaction: &VersionedTransaction) -> Result<Simulation, Expired> {
        self.simulate(transaction)
    }
    /// The state that a transaction sees now, which outlives the bank. `None` if the bank cannot save it.
    fn save_inputs(&self, _transaction: &VersionedTransaction) -> Result<Option<Arc<dyn SavedInputs>>, Expired> {
        Ok(None)
    }
    /// Like [`Self::simulate`] for several transactions, each on the writes of those before it. `None` if the bank cannot do that.
    fn simulate_bundle(&self, _transactions: Vec<VersionedTransaction>) -> Result<Option<Vec<Simulation>>, Expired> {
        Ok(None)
    }
    /// For each transaction on its own, whether [`Self::simulate`] would succeed, which a bank may find out with less
    /// work. It may answer `None` for any but the first.
    fn would_succeed(&self, transactions: &[VersionedTransaction]) -> Result<Vec<Option<bool>>, Expired> {
        transactions
            .iter()
            .map(|transaction| Ok(Some(self.simulate(transaction)?.error().is_none())))
            .collect()
    }
}
