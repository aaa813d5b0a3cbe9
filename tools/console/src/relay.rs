//! Passes the dashboard's queries on to the nodes, and adds what only the workspace knows: IDLs and symbols.

use crate::{Layout, debugging, nodes::Nodes, workspace};
use serde_json::json;
use std::{
    sync::Mutex,
    time::{Duration, Instant},
};
use sundog_reports::queries::{
    Answer, Gathered, NodeId, Question, Reply, Source as _, Unanswered,
    decodable::{self, Part},
    query::amend,
    subject::Subject,
};
use sundog_server::dashboard::{Lookup, WorkspaceIdls};
use sundog_types::{RpcSlot, lock};

/// How long IDLs are used before they are read again, since a build rewrites them.
const IDLS_FRESH: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Relay {
    /// The workspace's IDLs, and when they were read.
    idls: Mutex<Option<(Instant, WorkspaceIdls)>>,
    /// A trace can take 200 MB, so only one runs at a time.
    tracing: Mutex<()>,
}

impl Relay {
    pub(crate) fn ask(&self, nodes: &Nodes, question: Question) -> Result<Gathered, Unanswered> {
        let mut gathered = gather(nodes, &question.to_string(), None)?;
        if matches!(question, Question::Transaction(_)) {
            amend(&mut gathered.answers, |report| {
                decodable::visit_transaction(report, &mut |part| self.decode(part))
            });
        }
        Ok(gathered)
    }

    pub(crate) fn explore(&self, layout: &Layout, nodes: &Nodes, lookup: &Lookup) -> Result<Gathered, Unanswered> {
        if let Subject::Debug { signature, slot } = &lookup.subject {
            let _turn = lock(&self.tracing);
            let facts = json!(debugging::trace(Some(layout), nodes, signature, slot.map(RpcSlot::new)));
            return Ok(Gathered {
                answers: vec![Answer {
                    node: NodeId::ALL,
                    facts,
                }],
                silent: nodes.silent(),
            });
        }

        let mut gathered = gather(nodes, &format!("explore/{lookup}"), lookup.node)?;
        decodable::visit_pages(&lookup.subject, &mut gathered.answers, &mut |part| self.decode(part));
        Ok(gathered)
    }

    fn decode(&self, part: Part<'_>) {
        let mut idls = lock(&self.idls);
        idls.take_if(|(read, _)| read.elapsed() > IDLS_FRESH);
        let read = || (Instant::now(), WorkspaceIdls::new(workspace::idls(&workspace::root())));
        idls.get_or_insert_with(read).1.decode(part);
    }
}

fn gather(nodes: &Nodes, path: &str, only: Option<NodeId>) -> Result<Gathered, Unanswered> {
    let answers = nodes
        .get(path, only)?
        .into_iter()
        .map(|Reply { node, facts, .. }| Answer { node, facts })
        .collect();
    Ok(Gathered {
        answers,
        silent: nodes.silent(),
    })
}
