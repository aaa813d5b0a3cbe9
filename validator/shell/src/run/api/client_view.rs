//! The node as its RPC clients see it: blocks have the numbers that time travel gave them, and a chain that reads the
//! latest state serves confirmed data at `finalized` (protocol/cheats.md#time-travel).
//!
//! This is the only place where ledger slots become numbers for JSON-RPC. On other chains it changes nothing.

use crate::run::api::{
    bank_facts::BankFacts, chain::NodeChain, cheats::bank_at, in_flight::InFlight, landing::ClientLanding,
    pacing::Pacer, starting::Starting,
};
use crate::run::policies::Policies;
use solana_transaction::versioned::VersionedTransaction;
use std::{ops::RangeInclusive, sync::Arc, time::Instant};
use sundog_cheats::{Cheat, Timeline};
use sundog_ledger::{AddressRecord, Block, Located};
use sundog_light::prove::Evidence;
use sundog_rpc::{
    BankView, BlockPrices, Chain, Commitment, History,
    block_engine::BlockEngine,
    chain::{
        AddressWindow, AirdropRefusal, Delay, Health, Heights, NodeFacts, PerformanceSample, SignatureStatus,
        Simulation, Submission, SubmitRefusal,
    },
    cheater::{CheatError, Cheater, Landing},
    fork_source::ForkSource,
    votes::{ForksFacts, TowerFacts},
};
use sundog_types::{Hash, Pubkey, Signature, Slot, peer::Peer, schedule::Leaders};

/// What JSON-RPC and WebSocket clients are served from.
pub(crate) struct ClientView {
    ledger: Arc<NodeChain>,
    landing: ClientLanding,
    pacer: Arc<Pacer>,
    in_flight: InFlight,
    starting: Starting,
}

impl ClientView {
    pub(crate) fn new(ledger: Arc<NodeChain>, pacer: Arc<Pacer>) -> Self {
        let landing = ClientLanding::new(Arc::clone(&ledger));
        let starting = Starting::follow(Arc::clone(&ledger));
        Self { ledger, landing, pacer, in_flight: InFlight::default(), starting }
    }

    /// Whether confirmations are reported at slot ends. Ending a slot takes a cheat, and so the authority's key.
    fn paces(&self) -> bool {
        self.ledger.cheater().is_some() && self.ledger.view().confirmed.cheats().settings().paces_confirmations
    }

    fn note_sent(&self, signature: Signature) {
        if Policies::of(&self.ledger.view().confirmed).awaits_sent_transactions {
            self.in_flight.add(signature, Instant::now());
        }
    }

    /// The number of a block, unless clients can no longer reach it.
    fn number(&self, slot: Slot) -> Option<Slot> {
        let timeline = self.timeline();
        (slot >= timeline.first_slot()).then(|| timeline.number(slot))
    }
}

impl Chain for ClientView {
    fn node(&self) -> &NodeFacts {
        self.ledger.node()
    }

    fn identity(&self) -> Pubkey {
        self.ledger.identity()
    }

    fn health(&self) -> Health {
        self.ledger.health()
    }

    fn peers(&self) -> Arc<Vec<Peer>> {
        self.ledger.peers()
    }

    fn leaders(&self) -> Arc<Leaders> {
        self.ledger.leaders()
    }

    fn bank(&self, commitment: Commitment) -> Arc<dyn BankView> {
        Arc::new(BankFacts::numbered(bank_at(&self.ledger.view(), self.served(commitment))))
    }

    fn builds_on_confirmed(&self) -> bool {
        self.ledger.builds_on_confirmed()
    }

    fn history(&self) -> &dyn History {
        self
    }

    fn evidence(&self) -> Option<&dyn Evidence> {
        self.ledger.evidence()
    }

    fn block_engine(&self) -> Option<&dyn BlockEngine> {
        self.ledger.block_engine()
    }

    fn cheater(&self) -> Option<&dyn Cheater> {
        self.ledger.cheater().and(Some(self))
    }

    fn timeline(&self) -> Arc<Timeline> {
        self.ledger.client_timeline()
    }

    fn ledger_view(&self) -> Option<Arc<dyn Chain>> {
        Some(Arc::<NodeChain>::clone(&self.ledger))
    }

    fn reads_latest(&self) -> bool {
        self.ledger.view().confirmed.cheats().reads_latest()
    }

    fn rejected(&self, transaction: &VersionedTransaction, simulation: &Simulation) {
        self.ledger.rejected(transaction, simulation);
    }

    fn newest_snapshot(&self) -> Option<Slot> {
        self.ledger.newest_snapshot()
    }

    fn signature_status(&self, signature: &Signature, search_history: bool) -> Option<SignatureStatus> {
        let signature = self.landing.resolve(signature);
        let mut status = self.ledger.signature_status(&signature, search_history)?;
        if self.pacer.is_holding(&signature) {
            status.commitment = Commitment::Processed;
            status.confirmations = 0;
        }
        Some(SignatureStatus { slot: self.number(status.slot)?, ..status })
    }

    fn status_delay(&self, signature: &Signature) -> Option<Delay> {
        let signature = self.landing.resolve(signature);
        let deadline = self.in_flight.deadline(&signature, Instant::now())?;
        let chain = Arc::clone(&self.ledger);
        let is_confirmed = move |chain: &NodeChain| chain.view().confirmed.signature_status(&signature).is_some();
        if is_confirmed(&chain) {
            return None;
        }
        Some(Box::pin(async move {
            let _ = tokio::time::timeout_at(deadline.into(), chain.new_view.until(|| is_confirmed(&chain))).await;
        }))
    }

    fn startup_delay(&self) -> Option<Delay> {
        self.starting.delay()
    }

    fn performance_samples(&self, limit: usize) -> Vec<PerformanceSample> {
        let timeline = self.timeline();
        let samples = self.ledger.performance_samples(limit).into_iter();
        samples.map(|sample| PerformanceSample { slot: timeline.number(sample.slot), ..sample }).collect()
    }

    fn prioritization_fees(&self, accounts: &[Pubkey]) -> Vec<(Slot, u64)> {
        let fees = self.ledger.prioritization_fees(accounts).into_iter();
        fees.filter_map(|(slot, fee)| Some((self.number(slot)?, fee))).collect()
    }

    fn block_prices(&self) -> Vec<(Slot, Arc<BlockPrices>)> {
        let blocks = self.ledger.block_prices().into_iter();
        blocks.filter_map(|(slot, block)| Some((self.number(slot)?, block))).collect()
    }

    fn heights(&self) -> Heights {
        let Heights { retransmitted, stored } = self.ledger.heights();
        let timeline = self.timeline();
        Heights { retransmitted: timeline.number(retransmitted), stored: timeline.number(stored) }
    }

    fn tower(&self) -> TowerFacts {
        self.ledger.tower()
    }

    fn forks(&self) -> ForksFacts {
        Chain::forks(&*self.ledger)
    }

    fn is_signed(&self, transaction: &VersionedTransaction) -> bool {
        self.ledger.is_signed(transaction)
    }

    fn count_signed(&self, transactions: &[VersionedTransaction]) -> usize {
        self.ledger.count_signed(transactions)
    }

    fn submit(&self, submission: Submission) -> Result<(), SubmitRefusal> {
        // Clients send a transaction again until it is confirmed, and that must not take its status back.
        if self.paces() && self.ledger.signature_status(&submission.signature, false).is_none() {
            self.pacer.hold(submission.signature);
        }
        let signature = submission.signature;
        self.ledger.submit(submission)?;
        self.note_sent(signature);
        Ok(())
    }

    fn airdrop(&self, to: &Pubkey, lamports: u64, blockhash: Option<Hash>) -> Result<Signature, AirdropRefusal> {
        let signature = self.ledger.airdrop(to, lamports, blockhash)?;
        if self.paces() {
            self.pacer.hold(signature);
        }
        self.note_sent(signature);
        Ok(signature)
    }
}

impl History for ClientView {
    fn commitment(&self, number: Slot) -> Option<Commitment> {
        self.ledger.history.commitment(self.timeline().ledger_slot(number)?)
    }

    fn block(&self, number: Slot) -> Option<Block> {
        let timeline = self.timeline();
        let mut block = self.ledger.history.block(timeline.ledger_slot(number)?)?;
        block.slot = number;
        block.meta.parent = timeline.number(block.meta.parent);
        Some(block)
    }

    fn block_time(&self, number: Slot) -> Option<i64> {
        self.ledger.history.block_time(self.timeline().ledger_slot(number)?)
    }

    fn reward_partitions(&self, number: Slot) -> Option<u64> {
        self.ledger.history.reward_partitions(self.timeline().ledger_slot(number)?)
    }

    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Vec<Slot> {
        let timeline = self.timeline();
        let start = timeline.ledger_slot_from(Slot::new(*range.start())).max(timeline.first_slot());
        let after = timeline.ledger_slot_from(Slot::new(range.end().saturating_add(1)));
        if after <= start {
            return Vec::new();
        }
        let slots = self.ledger.history.slots(start.get()..=after.get() - 1, self.served(at_least), limit);
        slots.into_iter().map(|slot| timeline.number(slot)).collect()
    }

    fn first_available(&self) -> Slot {
        let timeline = self.timeline();
        timeline.number(self.ledger.history.first_available().max(timeline.first_slot()))
    }

    fn transaction(&self, signature: &Signature) -> Option<Located> {
        let found = self.ledger.history.transaction(&self.landing.resolve(signature))?;
        Some(Located { slot: self.number(found.slot)?, ..found })
    }

    fn signatures_of(&self, address: &Pubkey, window: &AddressWindow) -> Vec<AddressRecord> {
        let window = AddressWindow { at_least: self.served(window.at_least), ..window.clone() };
        let records = self.ledger.history.signatures_of(address, &window).into_iter();
        records.filter_map(|record| Some(AddressRecord { slot: self.number(record.slot)?, ..record })).collect()
    }
}

impl Cheater for ClientView {
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError> {
        Ok(self.ledger.land(cheats, self.served(Commitment::Finalized))?.clock_slot())
    }

    fn landing(&self) -> Option<&dyn Landing> {
        Some(&self.landing)
    }

    fn network_reset(&self) -> Vec<Vec<Cheat>> {
        self.ledger.network_reset()
    }

    fn is_protected(&self, address: &Pubkey, owner: &Pubkey) -> bool {
        self.ledger.is_protected(address, owner)
    }

    fn forks(&self) -> bool {
        Cheater::forks(&*self.ledger)
    }

    fn fork_source(&self) -> Option<&dyn ForkSource> {
        self.ledger.fork_source()
    }

    fn is_missing(&self, address: &Pubkey, commitment: Commitment) -> bool {
        self.ledger.is_missing(address, self.served(commitment))
    }

    fn import(&self, addresses: &[Pubkey], commitment: Commitment) -> Result<(), CheatError> {
        self.ledger.import(addresses, self.served(commitment))
    }
}
