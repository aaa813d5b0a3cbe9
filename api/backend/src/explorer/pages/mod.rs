//! A node's answers to the dashboard's explorer.
//!
//! They come from the published banks and the ledger, not through JSON-RPC. So commitments are
//! strict even on a chain that reads the latest state, and looking at an account never imports it into a fork.

mod account;
mod block;
mod bundles;
mod executions;
mod features;
mod feed;
mod history;
mod holdings;
mod row;

use crate::{
    BankFacts, NodeChain,
    bank_facts::read,
    explorer::{forks::Forks, mechanisms, questions::unreadable},
    view::bank_at,
};
use feed::Feed;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use sundog_ledger::LedgerError;
use sundog_node::View;
use sundog_reports::{
    queries::{
        Answer, Facts as _, Gathered, NodeId, Numbering, Question, Unanswered,
        decodable::{self, Part},
        executions::WriterReport,
        query::amend,
        subject::Subject,
    },
    telemetry::Batch,
};
use sundog_rpc::{Commitment, Expired, cheater::Cheater as _, decode, fork::Presence};
use sundog_server::dashboard::{Lookup, Site, decode_with};
use sundog_types::{RpcSlot, Slot, lock};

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
        Self {
            dashboard,
            chain,
            feed: Mutex::default(),
            exporting: Mutex::default(),
        }
    }

    /// The JSON for one page. `None` if this node has nothing on its subject.
    fn describe(&self, view: &View, lookup: &Lookup) -> Result<Option<Value>, Unanswered> {
        let page = match &lookup.subject {
            Subject::Account(address) => {
                let may_import = self.chain.presence(address, Commitment::Processed) != Presence::Known;
                account::describe(view, address, may_import).map(|page| page.to_json())
            }
            Subject::Holdings(address) => {
                let bank = BankFacts::numbered(bank_at(view, lookup.commitment));
                holdings::describe(&bank, address).map(|page| page.to_json())
            }
            _ => {
                let ledger = &self.chain.ledger_history().ledger;
                let page = ledger.read_from(Slot::ZERO, |_| self.describe_from_ledger(view, lookup));
                return page.map_err(unreadable);
            }
        };
        page.map(Some).map_err(too_slow)
    }

    fn describe_from_ledger(&self, view: &View, lookup: &Lookup) -> Result<Option<Value>, LedgerError> {
        let forks = Forks::new(self.chain.ledger_history().written(), view)?;
        let commitment = lookup.commitment;

        Ok(Some(match &lookup.subject {
            Subject::Feed(filter) => lock(&self.feed).page(&forks, filter, commitment)?.to_json(),
            Subject::Block { slot, skip, has_votes } => {
                block::describe(&forks, RpcSlot::new(slot.get()), *skip, *has_votes)?.to_json()
            }
            Subject::History { address, before } => history::page(&forks, address, *before, commitment)?.to_json(),
            Subject::Placements(signatures) => history::placements(&forks, signatures)?.to_json(),
            Subject::Features => features::describe(bank_at(view, commitment)).to_json(),
            Subject::Executions(signature) => executions::of_transaction(&forks, signature).to_json(),
            Subject::ExecutionsFrom(next) => executions::since(&forks, *next).to_json(),
            Subject::Recording(id) => {
                let _turn = lock(&self.exporting);
                executions::recording(&forks, *id).to_json()
            }
            Subject::Writer { execution, account } => WriterReport {
                writer: executions::writer(&forks, *execution, account)?,
            }
            .to_json(),
            subject => return mechanisms::describe(subject, forks.ledger, view),
        }))
    }
}

/// Decodes the parts of a reply with the Anchor IDLs that are registered on the chain. Each IDL is read only once. Use it
/// within [`read`], which fails if an IDL could not be read.
fn decoder(view: &View) -> impl FnMut(Part<'_>) {
    let bank = BankFacts::numbered(&view.processed);
    let mut found = BTreeMap::new();
    move |part| {
        decode_with(part, &mut |program| {
            let idl = || decode::registered_idl(&bank, &program.parse().ok()?).ok()?;
            found.entry(program.to_owned()).or_insert_with(idl).clone()
        });
    }
}

fn too_slow(_: Expired) -> Unanswered {
    Unanswered::by_this_node("took too long, and no longer keeps the state that it was reading")
}

impl Site for Explorer {
    fn notes(&self, next: u64) -> Batch {
        self.dashboard.notes(next)
    }

    fn numbering(&self) -> Numbering {
        self.dashboard.numbering()
    }

    fn ask(&self, question: Question) -> Result<Gathered, Unanswered> {
        let mut gathered = self.dashboard.ask(question)?;
        match question {
            Question::Transaction(signature) => {
                let view = self.chain.view();
                let decoded = read(&view.processed, |_| {
                    amend(&mut gathered.answers, |report| {
                        decodable::visit_transaction(report, &mut decoder(&view));
                        bundles::add_to_trace(&self.chain, &signature, report);
                    });
                });
                decoded.map_err(too_slow)?;
            }
            Question::Failures => amend(&mut gathered.answers, |list| {
                bundles::add_to_failures(&self.chain, list)
            }),
            Question::Shreds(_) | Question::Arrivals(_) => {}
        }
        Ok(gathered)
    }

    fn explore(&self, lookup: &Lookup) -> Result<Gathered, Unanswered> {
        let view = self
            .chain
            .ledger_history()
            .view
            .load_full()
            .ok_or_else(|| Unanswered::by_this_node("is starting"))?;
        let node = NodeId::of(&view.gossip_now.me);
        if lookup.node.is_some_and(|asked| asked != node) {
            return Ok(Gathered::default());
        }

        let facts = self.describe(&view, lookup)?;
        let mut gathered = Gathered::from_iter(facts.map(|facts| Answer { node, facts }));
        // No other bank of the view expires before the finalized one, so this covers all that the page has read.
        let decode = |_: &_| decodable::visit_pages(&lookup.subject, &mut gathered.answers, &mut decoder(&view));
        read(&view.finalized, decode).map_err(too_slow)?;
        Ok(gathered)
    }
}
