//! The node as the RPC sees it.

use crate::run::{
    api::{
        airdrops::{self, Airdrops},
        bank_facts::BankFacts,
        bundles::Receipts,
        cheats::{Cheats, bank_at},
        feed::{Feed, News},
        history::{LedgerHistory, fork_at, winning_level},
        new_view::NewView,
    },
    peers::joining,
    policies::Policies,
    process::shell::Shell,
    threads::lanes::Lane,
};
use bytes::Bytes;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    path::PathBuf,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};
use sundog_cheats::Timeline;
use sundog_geyser::Journal;
use sundog_ledger::Ledger;
use sundog_light::prove::Evidence;
use sundog_net::traffic::Refused;
use sundog_node::{Event, Input, View};
use sundog_platform::{clock::unix_ms, lock};
use sundog_rpc::{
    BankView, BlockPrices, Chain, ChainEvent, Commitment, History, Prices,
    block_engine::BlockEngine,
    chain::{
        AirdropRefusal, Health, Heights, NodeFacts, PerformanceSample, SignatureStatus, Simulation, Submission,
        SubmitRefusal,
    },
    cheater::Cheater,
    votes::{ForksFacts, TowerFacts},
};
use sundog_runtime::GenesisConfig;
use sundog_storage::{rooted::Rooted, snapshots};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    executed::{ExecutedTransaction, StatusMeta},
    peer::Peer,
    schedule::Leaders,
};

/// What an airdrop pays at most: as devnet's faucets do, enough for any test.
const AIRDROP_LAMPORTS_MAX: u64 = 1_000_000_000_000_000;

/// The node as the RPC sees it: its published view, its ledger, and a way in for transactions.
pub struct NodeChain {
    facts: NodeFacts,
    pub(crate) history: LedgerHistory,
    /// What streams follow, and the recent blocks.
    pub(crate) journal: tokio::sync::watch::Sender<Journal>,
    pub(crate) faucet: Option<Keypair>,
    pub(crate) cheats: Cheats,
    airdrops: Mutex<Airdrops>,
    pub(super) bundles: Mutex<Receipts>,
    /// Transactions handed to the node so far.
    handed_in: AtomicU64,
    prices: Prices,
    /// Where the node's snapshots are.
    pub(crate) snapshots: PathBuf,
    /// What `surfnet_resetNetwork` returns to, on a chain with cheatcodes.
    pub(crate) genesis: Option<Arc<GenesisConfig>>,
    pub(crate) new_view: Arc<NewView>,
    /// The news that the journal has yet to get.
    pub(super) unread: Option<tokio::sync::Mutex<tokio::sync::broadcast::Receiver<News>>>,
    /// The port of the node's metrics and dashboard.
    pub(crate) metrics_port: OnceLock<u16>,
    pub(crate) shell: Shell,
}

impl NodeChain {
    /// The chain of a node that has published its first view, or is about to.
    pub fn new(shell: Shell, chain: joining::Chain, identity: Pubkey, ledger: Ledger, faucet: Option<Keypair>) -> Self {
        let [major, minor, patch] = chain.rules.version();
        let facts = NodeFacts {
            identity,
            version: format!("{major}.{minor}.{patch}"),
            feature_set: chain.rules.feature_set(),
            genesis_hash: chain.genesis,
            shred_version: chain.shred_version,
        };
        let journal = tokio::sync::watch::Sender::new(Journal::new(ledger.root().ok().flatten().unwrap_or_default()));
        let history = LedgerHistory {
            ledger,
            view: Arc::clone(&shell.view),
            rooted: Rooted::default(),
            queued: Arc::clone(&shell.queued),
        };
        let airdrops = Mutex::new(Airdrops::new());
        let handed_in = AtomicU64::new(0);
        let prices = Prices::default();
        let cheats = Cheats::new(None);
        Self {
            facts,
            history,
            journal,
            faucet,
            cheats,
            airdrops,
            bundles: Mutex::new(Receipts::new()),
            handed_in,
            prices,
            snapshots: PathBuf::new(),
            genesis: None,
            new_view: Arc::default(),
            unread: None,
            metrics_port: OnceLock::new(),
            shell,
        }
    }

    /// The same, subscribed to the node's news.
    pub(crate) fn with_feed(self, feed: &Feed) -> Self {
        Self { new_view: Arc::clone(&feed.new_view), unread: Some(feed.subscribe().into()), ..self }
    }

    /// The same with snapshots in a directory.
    pub fn with_snapshots(self, snapshots: PathBuf) -> Self {
        Self { snapshots, ..self }
    }

    /// The same with the URL of a fork's accounts.
    pub(crate) fn with_fork(self, source: Option<String>) -> Self {
        Self { cheats: Cheats::new(source), ..self }
    }

    /// The same with the genesis, which is kept only if cheats can return to it.
    pub(crate) fn with_genesis(self, genesis: &Arc<GenesisConfig>) -> Self {
        let has_cheatcodes = genesis.accounts.contains_key(&sundog_cheats::PROGRAM);
        Self { genesis: has_cheatcodes.then(|| Arc::clone(genesis)), ..self }
    }

    /// How clients number the blocks.
    pub(crate) fn client_timeline(&self) -> Arc<Timeline> {
        crate::run::numbers::timeline(&self.view())
    }

    pub(crate) fn view(&self) -> Arc<View> {
        // The node publishes a view before its thread takes its first input. The servers start after that, so only a
        // request in the first millisecond waits here.
        loop {
            if let Some(view) = self.shell.view.load_full() {
                return view;
            }
            std::thread::yield_now();
        }
    }
}

impl Chain for NodeChain {
    fn node(&self) -> &NodeFacts {
        &self.facts
    }

    fn identity(&self) -> Pubkey {
        self.shell.view.load().as_ref().map_or(self.facts.identity, |view| view.identity())
    }

    fn health(&self) -> Health {
        self.view().health()
    }

    fn peers(&self) -> Arc<Vec<Peer>> {
        Arc::clone(&self.view().peers)
    }

    fn leaders(&self) -> Arc<Leaders> {
        Arc::clone(&self.view().leaders)
    }

    fn bank(&self, commitment: Commitment) -> Arc<dyn BankView> {
        let bank = Arc::clone(bank_at(&self.view(), commitment));
        Arc::new(BankFacts::new(bank))
    }

    fn builds_on_confirmed(&self) -> bool {
        self.view().builds_on_confirmed()
    }

    fn history(&self) -> &dyn History {
        &self.history
    }

    fn evidence(&self) -> Option<&dyn Evidence> {
        Some(self)
    }

    fn block_engine(&self) -> Option<&dyn BlockEngine> {
        Some(self)
    }

    fn cheater(&self) -> Option<&dyn Cheater> {
        let authority = self.shell.view.load().as_ref()?.processed.cheat_authority()?;
        (self.faucet.as_ref()?.pubkey() == authority).then_some(self)
    }

    fn rejected(&self, transaction: &VersionedTransaction, simulation: &Simulation) {
        let refused = |error| StatusMeta { status: Err(error), ..StatusMeta::default() };
        let meta = simulation.outcome.clone().unwrap_or_else(refused);
        let simulated = ExecutedTransaction { transaction: transaction.clone(), meta };
        let failure = crate::run::telemetry::trace::rejection(unix_ms(), simulated, &self.view());
        lock(&self.shell.notes).failures.push(failure);
    }

    fn metrics_port(&self) -> Option<u16> {
        self.metrics_port.get().copied()
    }

    fn newest_snapshot(&self) -> Option<Slot> {
        snapshots::Name::all_in(&self.snapshots).last().map(|newest| Slot::new(newest.slot))
    }

    fn signature_status(&self, signature: &Signature, search_history: bool) -> Option<SignatureStatus> {
        let view = self.view();
        // The confirmed block may be on another fork than the one that the node builds on, so each bank answers for its
        // own fork.
        let banks = [
            (&view.finalized, Commitment::Finalized),
            (&view.confirmed, Commitment::Confirmed),
            (&view.processed, Commitment::Processed),
        ];
        let recent = banks.into_iter().find_map(|(bank, commitment)| {
            let (slot, status) = bank.signature_status(signature)?;
            Some((Slot::new(slot), status, commitment))
        });
        let (slot, status, commitment) = match recent {
            Some(found) => found,
            None if search_history || Policies::of(&view.processed).always_searches_history => {
                let found = self.history.transaction(signature)?;
                (found.slot, found.record.meta.status, self.history.commitment(found.slot)?)
            }
            None => return None,
        };
        let confirmations =
            fork_at(&view, commitment.min(winning_level(&view))).iter().filter(|above| **above > slot).count() as u64;
        Some(SignatureStatus { slot, status, commitment, confirmations })
    }

    fn performance_samples(&self, limit: usize) -> Vec<PerformanceSample> {
        let view = self.view();
        let sample = |s: &sundog_node::Sample| PerformanceSample {
            slot: s.slot,
            transactions: s.transactions,
            non_vote_transactions: s.transactions.saturating_sub(s.votes),
            slots: s.slots,
            seconds: s.seconds,
        };
        view.samples.iter().take(limit).map(sample).collect()
    }

    fn prioritization_fees(&self, accounts: &[Pubkey]) -> Vec<(Slot, u64)> {
        let confirmed = self.view().confirmed.slot();
        self.prices.recent(&self.history, confirmed, accounts)
    }

    fn block_prices(&self) -> Vec<(Slot, Arc<BlockPrices>)> {
        self.prices.blocks(&self.history, self.view().confirmed.slot())
    }

    fn tower(&self) -> TowerFacts {
        self.view().tower()
    }

    fn forks(&self) -> ForksFacts {
        self.view().forks()
    }

    fn heights(&self) -> Heights {
        let view = self.view();
        Heights { retransmitted: view.highest_seen, stored: view.highest_seen }
    }

    /// By the node's own verifier, which then need not check them again.
    fn is_signed(&self, transaction: &VersionedTransaction) -> bool {
        let verifier = &self.shell.verifier;
        verifier.first_unsigned(std::slice::from_ref(transaction)).is_none() || verifier.is_impersonation(transaction)
    }

    fn count_signed(&self, transactions: &[VersionedTransaction]) -> usize {
        self.shell.verifier.first_unsigned(transactions).unwrap_or(transactions.len())
    }

    fn submit(&self, submission: Submission) -> Result<(), SubmitRefusal> {
        let handed_in = self.handed_in.fetch_add(1, Ordering::Relaxed);
        let taken = self.view().takes(handed_in, submission.last_valid_block_height);
        let input = Input::Submit {
            packet: Bytes::from(submission.bytes),
            last_valid_block_height: submission.last_valid_block_height,
            retries_max: submission.retries_max.map(|n| n as u64),
        };
        if taken && self.shell.lanes.offer(Lane::Transactions, input) {
            return Ok(());
        }
        self.handed_in.fetch_sub(1, Ordering::Relaxed);
        self.shell.traffic.refuse(Refused::Submission);
        Err(SubmitRefusal::Full)
    }

    fn airdrop(&self, to: &Pubkey, lamports: u64, blockhash: Option<Hash>) -> Result<Signature, AirdropRefusal> {
        let Some(faucet) = &self.faucet else { return Err(AirdropRefusal::NoFaucet) };
        if lamports > AIRDROP_LAMPORTS_MAX {
            let sol = AIRDROP_LAMPORTS_MAX / 1_000_000_000;
            return Err(AirdropRefusal::Refused(format!("The faucet pays at most {sol} SOL at a time; ask for less")));
        }
        let bank = Arc::clone(&self.view().confirmed);
        let held = bank.balance(&faucet.pubkey());
        if held <= lamports {
            return Err(AirdropRefusal::Refused(format!("The faucet holds only {held} lamports; reset the localnet")));
        }
        let blockhashes = match blockhash.filter(|hash| bank.is_blockhash_valid(hash)) {
            Some(requested) => vec![requested],
            None => {
                let peers = self.peers();
                let rank = peers.iter().filter(|peer| peer.identity < self.identity()).count();
                airdrops::blockhashes(&bank, rank, peers.len())
            }
        };
        let request = airdrops::Request { to: *to, lamports };
        let transaction = lock(&self.airdrops).sign(faucet, &request, &bank, &blockhashes);
        let signature = transaction.signatures[0];
        let bytes = bincode::serialize(&transaction).expect("a transaction serialises");
        let last_valid_block_height = bank.last_valid_block_height(transaction.message.recent_blockhash());
        let submission = Submission { bytes, signature, last_valid_block_height, retries_max: None };
        self.submit(submission)?;
        Ok(signature)
    }
}

/// What subscribers are told about an event.
pub fn events(event: Event) -> Vec<ChainEvent> {
    match event {
        Event::SlotStarted { slot, mine: false, .. } => vec![ChainEvent::FirstShred(slot)],
        Event::BankCreated { slot, parent, root } => vec![ChainEvent::Created { slot, parent, root }],
        Event::BlockComplete { slot, block, .. } => vec![ChainEvent::Completed(slot), ChainEvent::Frozen(block)],
        Event::Dead { slot, why } => vec![ChainEvent::Dead { slot, why }],
        Event::Lost { slot, hash } => {
            let why = format!("the duplicate block with bank hash {hash} was dumped");
            vec![ChainEvent::Dead { slot, why }]
        }
        Event::VoteSeen { vote, signature } => vec![ChainEvent::Vote { vote, signature }],
        Event::Confirmed { slot } => vec![ChainEvent::Confirmed(slot)],
        Event::Rooted { slot } => vec![ChainEvent::Rooted(slot)],
        Event::SlotStarted { .. }
        | Event::Skipped { .. }
        | Event::Voted { .. }
        | Event::Ballot { .. }
        | Event::Certified { .. }
        | Event::Finalized { .. }
        | Event::CatchingUp { .. }
        | Event::CaughtUp { .. }
        | Event::Stranded { .. }
        | Event::Waiting(_)
        | Event::GoesOn(_)
        | Event::Leaderless(_)
        | Event::Gossip(_)
        | Event::Unpropagated { .. }
        | Event::Diverged(_)
        | Event::Abandoned { .. }
        | Event::Duplicate { .. } => Vec::new(),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::run::threads::lanes::Lanes;
    use sundog_ledger::MemoryStore;
    use sundog_net::faults::Faults;
    use sundog_platform::clock::Clock;
    use sundog_runtime::Rules;

    /// The chain of a node that knows only its own identity.
    pub fn idle(identity: Pubkey) -> NodeChain {
        let chain =
            joining::Chain { genesis: Hash::default(), shred_version: 1, rules: Rules::V4_4, restarting: false };
        let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
        NodeChain::new(shell, chain, identity, Ledger::new(Arc::new(MemoryStore::new())), None)
    }
}
