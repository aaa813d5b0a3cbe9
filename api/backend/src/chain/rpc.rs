//! The questions that JSON-RPC methods ask of the node, and the transactions that they send.
//!
//! After time travel, apps see other slot numbers than the ledger has, and the *timeline* maps between them. A slot from
//! before a network reset has no number, so apps are told nothing about it.
//!
//! One implementation serves both apps and Sundog's own tools. The tools' [`NodeChain`] has no `client_view` and an empty
//! timeline, so its numbers are the ledger's slots.

use super::NodeChain;
use crate::{bank_facts::BankFacts, faucet::Request, history::ViewHistory, remote_faucet, view};
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_ledger::LedgerError;
use sundog_light::prove::Evidence;
use sundog_node::View;
use sundog_os::clock::unix_ms;
use sundog_reports::telemetry::Failure;
use sundog_rpc::chain::{AirdropRefusal, Delay, SignatureStatus, Simulation, Submission, SubmitRefusal};
use sundog_rpc::chain::{Heights, NodeFacts, PerformanceSample};
use sundog_rpc::{
    BankView, Chain, Commitment, HistoryReader, RecentPrices, RpcError, block_engine::BlockEngine, cheater::Cheater,
};
use sundog_storage::{rooted::readable, snapshots};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    consensus_report::{ForksFacts, TowerFacts},
    executed::{ExecutedTransaction, StatusMeta},
    health::{Health, Readiness},
    lock,
    peer::Peer,
    peer_list::PeerList,
    schedule::Leaders,
};

// Half of the trait's methods have defaults, and a real node must not fall back to one by accident.
#[deny(clippy::missing_trait_methods)]
impl Chain for NodeChain {
    fn node(&self) -> &NodeFacts {
        &self.facts
    }

    fn identity(&self) -> Pubkey {
        self.node
            .published
            .load()
            .as_ref()
            .map_or(self.facts.identity, |view| view.identity)
    }

    fn health(&self) -> Health {
        self.view().health()
    }

    fn readiness(&self) -> Readiness {
        crate::handles::readiness::of(&self.view(), &self.node.lanes)
    }

    fn peers(&self) -> Arc<Vec<Peer>> {
        Arc::clone(&self.view().peers)
    }

    fn peer_list(&self) -> PeerList {
        let Some(registry) = &self.registry else {
            return PeerList::from_gossip(&self.peers(), &self.identity());
        };
        let timeline = self.timeline();
        registry.list(registry.now(), &|slot| timeline.number(slot))
    }

    fn leaders(&self) -> Arc<Leaders> {
        Arc::clone(&self.view().leaders)
    }

    fn bank(&self, commitment: Commitment) -> Arc<dyn BankView> {
        Arc::new(self.bank_in(&self.view(), commitment))
    }

    fn timeline(&self) -> Arc<Timeline> {
        if self.client_view.is_some() {
            view::timeline(&self.view())
        } else {
            Arc::default()
        }
    }

    fn ledger_view(&self) -> Option<Arc<dyn Chain>> {
        Some(self.ledger_view.clone()?)
    }

    fn reads_latest(&self) -> bool {
        self.client_view.is_some() && self.view().confirmed.cheats().reads_latest()
    }

    fn served(&self, requested: Commitment) -> Commitment {
        match requested {
            Commitment::Processed if self.hides_forks && self.client_view.is_some() => Commitment::Confirmed,
            Commitment::Finalized if self.reads_latest() => Commitment::Confirmed,
            _ => requested,
        }
    }

    fn builds_on_confirmed(&self) -> bool {
        self.view().builds_on_confirmed()
    }

    fn history(&self) -> HistoryReader<'_> {
        if self.client_view.is_some() {
            HistoryReader::new(self.numbered_history())
        } else {
            HistoryReader::new(self.newest_history())
        }
    }

    fn evidence(&self) -> Option<&dyn Evidence> {
        Some(self)
    }

    fn block_engine(&self) -> Option<&dyn BlockEngine> {
        Some(self)
    }

    fn cheater(&self) -> Option<&dyn Cheater> {
        let authority = self.node.published.load().as_ref()?.processed.cheat_authority()?;
        (self.faucet.as_ref()?.keypair.pubkey() == authority).then_some(self)
    }

    fn rejected(&self, transaction: &VersionedTransaction, simulation: &Simulation) {
        let refused = |error| StatusMeta {
            status: Err(error),
            ..StatusMeta::default()
        };
        let meta = simulation.outcome.clone().unwrap_or_else(refused);
        let simulated = ExecutedTransaction {
            transaction: transaction.clone(),
            meta,
        };

        let failure = match self.dashboard.get() {
            Some((_, explain_rejection)) => explain_rejection(unix_ms(), simulated, &self.view()),
            None => Failure::rejected(unix_ms(), simulated),
        };
        lock(&self.node.notes).failures.record(failure);
    }

    fn refused(&self, transaction: &VersionedTransaction, why: &RpcError) {
        if let Some(signature) = transaction.signatures.first() {
            let failure = Failure::refused(unix_ms(), *signature, why.message.clone());
            lock(&self.node.notes).failures.record(failure);
        }
    }

    fn metrics_port(&self) -> Option<u16> {
        self.dashboard.get().map(|(port, _)| *port)
    }

    fn newest_snapshot(&self) -> Option<Slot> {
        snapshots::Name::all_in(&self.snapshot_directory)
            .last()
            .map(|newest| Slot::new(newest.slot))
    }

    fn signature_status(&self, signature: &Signature, search_history: bool) -> Option<SignatureStatus> {
        readable(self.status_in(&self.newest_history(), signature, search_history))?
    }

    fn signature_statuses(
        &self,
        signatures: &[Signature],
        search_history: bool,
        commitment: Commitment,
    ) -> Result<(Slot, Vec<Option<SignatureStatus>>), RpcError> {
        let history = self.newest_history();
        let status = |signature| self.status_in(&history, signature, search_history);
        let statuses = signatures.iter().map(status).collect::<Result<_, _>>()?;
        Ok((self.bank_in(&history.view, commitment).slot(), statuses))
    }

    fn status_delay(&self, signature: &Signature) -> Option<Delay> {
        self.client_view
            .as_ref()?
            .status_delay(self.landed_signature(signature))
    }

    fn startup_delay(&self) -> Option<Delay> {
        self.client_view.as_ref()?.starting.delay()
    }

    fn performance_samples(&self, limit: usize) -> Vec<PerformanceSample> {
        let timeline = self.timeline();
        let convert = |sample: &sundog_node::Sample| PerformanceSample {
            slot: timeline.number(sample.slot),
            transactions: sample.transactions,
            non_vote_transactions: sample.transactions.saturating_sub(sample.votes),
            slots: sample.slots,
            seconds: sample.seconds,
        };
        self.view().samples.iter().take(limit).map(convert).collect()
    }

    fn block_prices(&self) -> Result<RecentPrices, RpcError> {
        let history = HistoryReader::new(self.newest_history());
        let blocks = self.prices.blocks(&history, self.view().confirmed.slot())?;
        let numbered = |(slot, prices)| Some((self.number(slot)?, prices));
        Ok(blocks.into_iter().filter_map(numbered).collect())
    }

    fn numbered_tower(&self) -> TowerFacts {
        let view = self.view();
        view.tower_numbered(&view.timeline())
    }

    fn tower(&self) -> TowerFacts {
        self.view().tower()
    }

    fn forks(&self) -> ForksFacts {
        self.view().forks()
    }

    fn heights(&self) -> Heights {
        let highest = self.timeline().number(self.view().highest_seen);
        Heights {
            retransmitted: highest,
            stored: highest,
        }
    }

    /// Uses the node's verifier, whose cache spares the node from verifying the same signatures again.
    fn is_signed(&self, transaction: &VersionedTransaction) -> bool {
        self.count_signed(std::slice::from_ref(transaction)) == 1 || self.node.verifier.is_impersonation(transaction)
    }

    fn count_signed(&self, transactions: &[VersionedTransaction]) -> usize {
        let messages = Vec::from_iter(transactions.iter().map(|transaction| transaction.message.serialize()));
        self.node
            .verifier
            .first_unsigned(transactions, &messages)
            .unwrap_or(transactions.len())
    }

    fn submit(&self, submission: Submission) -> Result<(), SubmitRefusal> {
        let Some(client_view) = &self.client_view else {
            return self.node.submit(submission);
        };
        let signature = submission.signature;

        // A held transaction reports `processed`. Holding one that has landed would let a resend downgrade its status.
        if self.paces_confirmations() && matches!(self.newest_history().signature_status(&signature, false), Ok(None)) {
            client_view.pacer.hold(signature);
        }

        self.node.submit(submission)?;
        client_view.note_sent(signature);
        Ok(())
    }

    fn airdrop(&self, to: &Pubkey, lamports: u64, blockhash: Option<Hash>) -> Result<Signature, AirdropRefusal> {
        let request = Request { to: *to, lamports };
        let signature = match (&self.faucet, &self.remote_faucet) {
            (Some(faucet), _) => {
                if !self.signs_any_airdrop {
                    faucet.check(&self.view().confirmed, lamports)?;
                }
                faucet.airdrop(&self.node, &request, blockhash)?
            }
            (None, Some(address)) => remote_faucet::airdrop(address, &self.node, &request, blockhash)?,
            (None, None) => return Err(AirdropRefusal::NoFaucet),
        };

        if let Some(client_view) = &self.client_view {
            if self.paces_confirmations() {
                client_view.pacer.hold(signature);
            }
            client_view.note_sent(signature);
        }
        Ok(signature)
    }

    fn has_remote_faucet(&self) -> bool {
        self.faucet.is_none() && self.remote_faucet.is_some()
    }
}

impl NodeChain {
    fn bank_in(&self, view: &View, commitment: Commitment) -> BankFacts {
        let bank = view::bank_at(view, self.served(commitment));
        if self.client_view.is_some() {
            BankFacts::numbered(bank)
        } else {
            BankFacts::new(Arc::clone(bank))
        }
    }

    /// The status of a transaction as this chain's clients are told it.
    fn status_in(
        &self,
        history: &ViewHistory<'_>,
        signature: &Signature,
        search_history: bool,
    ) -> Result<Option<SignatureStatus>, LedgerError> {
        // A transaction that we signed on the client's behalf is on chain under another signature.
        let signature = self.landed_signature(signature);
        let status = history.signature_status(&signature, search_history)?;
        let Some(client_view) = &self.client_view else {
            return Ok(status);
        };
        let Some(mut status) = status.filter(|status| status.commitment >= self.served(Commitment::Processed)) else {
            return Ok(None);
        };

        if client_view.pacer.is_holding(&signature) {
            status.commitment = Commitment::Processed;
            status.confirmations = 0;
        }
        Ok(self.number(status.slot).map(|slot| SignatureStatus { slot, ..status }))
    }

    /// Whether confirmations are held back until their slot ends. Ending a slot takes a cheat, so we need the authority.
    fn paces_confirmations(&self) -> bool {
        self.cheater().is_some() && self.view().confirmed.cheats().settings().paces_confirmations
    }
}
