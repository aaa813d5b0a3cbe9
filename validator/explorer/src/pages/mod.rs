//! A node's answers to the dashboard's explorer.
//!
//! They come from the published banks and the ledger, not through JSON-RPC. So commitments are
//! strict even on a chain that reads the latest state, and looking at an account never imports it into a fork.

mod account;
mod block;
mod bundles;
mod executions;
mod feed;
mod holdings;
mod row;

use crate::{forks::Forks, mechanisms};
use feed::Feed;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use sundog_backend::{BankFacts, NodeChain, view::bank_at};
use sundog_ledger::LedgerError;
use sundog_net::page::{Lookup, Site, Subject, apply_idls};
use sundog_node::View;
use sundog_platform::lock;
use sundog_rpc::{Commitment, cheater::Cheater as _, decode};
use sundog_storage::rooted::readable;
use sundog_telemetry::{Answer, Batch, Numbering, Question, Who};

/// A node's dashboard with its explorer.
pub struct Explorer {
    /// Serves events, traces and failures, which the explorer extends with IDLs and bundles.
    dashboard: Arc<dyn Site>,
    chain: Arc<NodeChain>,
    feed: Mutex<Feed>,
    /// A recording can have 64 MiB of accounts, so only one is encoded at a time.
    exporting: Mutex<()>,
}

impl Explorer {
    /// Adds the explorer to a dashboard. `chain` must be the ledger view.
    pub fn new(dashboard: Arc<dyn Site>, chain: Arc<NodeChain>) -> Self {
        Self { dashboard, chain, feed: Mutex::default(), exporting: Mutex::default() }
    }

    /// The JSON for one page. `None` if this node has nothing on its subject.
    fn describe(&self, view: &View, lookup: &Lookup) -> Result<Option<Value>, LedgerError> {
        let forks = Forks::new(self.chain.ledger_history().written(), view)?;
        let commitment = lookup.commitment;

        Ok(Some(match &lookup.subject {
            Subject::Feed(filter) => json!(lock(&self.feed).page(&forks, filter, commitment)?),
            Subject::Block { slot, skip, has_votes } => block::describe(&forks, *slot, *skip, *has_votes)?,
            Subject::Account(address) => {
                let mut facts = account::describe(view, address);
                facts["may_import"] = self.chain.is_missing(address, Commitment::Processed).into();
                facts
            }
            Subject::History { address, before } => account::history(&forks, address, *before, commitment)?,
            Subject::Holdings(address) => holdings::describe(&BankFacts::numbered(bank_at(view, commitment)), address),
            Subject::Executions(signature) => executions::of_transaction(&forks, signature),
            Subject::ExecutionsFrom(next) => executions::since(&forks, *next),
            Subject::Recording(id) => {
                let _turn = lock(&self.exporting);
                executions::recording(&forks, *id)
            }
            Subject::Writer { execution, account } => {
                json!({"writer": executions::writer(&forks, *execution, account)?})
            }
            subject => return mechanisms::describe(subject, forks.ledger, view),
        }))
    }
}

/// Decodes the instructions and accounts in an answer with their programs' Anchor IDLs. Each IDL is read only once.
fn apply_registered_idls(view: &View, facts: &mut Value) {
    let bank = BankFacts::numbered(&view.processed);
    let mut found = BTreeMap::new();
    apply_idls(facts, &mut |program| {
        let read = || decode::registered_idl(&bank, &program.parse().ok()?);
        found.entry(program.to_owned()).or_insert_with(read).clone()
    });
}

impl Site for Explorer {
    fn notes(&self, next: u64) -> Batch {
        self.dashboard.notes(next)
    }

    fn numbering(&self) -> Numbering {
        self.dashboard.numbering()
    }

    fn ask(&self, question: Question) -> Vec<Answer> {
        let mut answers = self.dashboard.ask(question);
        for Answer { facts, .. } in &mut answers {
            apply_registered_idls(&self.chain.view(), facts);
            match question {
                Question::Transaction(signature) => bundles::add_to_trace(&self.chain, &signature, facts),
                Question::Failures => bundles::add_to_failures(&self.chain, facts),
                Question::Shreds(_) => {}
            }
        }
        answers
    }

    fn explore(&self, lookup: &Lookup) -> Vec<Answer> {
        let Some(view) = self.chain.ledger_history().view.load_full() else { return Vec::new() };
        let node = Who::of(&view.gossip_now.me);
        if lookup.node.is_some_and(|asked| asked != node) {
            return Vec::new();
        }

        let Some(mut facts) = readable(self.describe(&view, lookup)).flatten() else { return Vec::new() };
        apply_registered_idls(&view, &mut facts);
        vec![Answer { node, facts }]
    }
}
