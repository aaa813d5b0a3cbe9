//! Serves `/watch/list/`: a feed or a history that is merged from the nodes' own pages under `/watch/explore/`.

use super::{Lookup, Site};
use serde_json::json;
use sundog_reports::queries::{
    Answer, Gathered, NodeId, Silence, Unanswered,
    lists::{List, ListSource},
    subject::{Position, Subject},
};

/// The list that a lookup asks for, as one answer. `None` if its subject is no list.
pub(super) fn read(site: &dyn Site, lookup: &Lookup) -> Option<Result<Gathered, Unanswered>> {
    let (before, outcome) = match &lookup.subject {
        Subject::Feed(filter) => (filter.before, filter.outcome),
        Subject::History { before, .. } => (*before, None),
        _ => return None,
    };

    let mut nodes = SiteNodes {
        site,
        lookup,
        silent: Vec::new(),
    };
    let Some(list) = List::read(&mut nodes, before, outcome) else {
        return Some(Err(Unanswered(nodes.silent)));
    };
    let answer = Answer {
        node: NodeId::ALL,
        facts: json!(list),
    };
    Some(Ok(Gathered {
        answers: vec![answer],
        silent: nodes.silent,
    }))
}

struct SiteNodes<'a> {
    site: &'a dyn Site,
    lookup: &'a Lookup,
    /// The nodes that were missing from any answer.
    silent: Vec<Silence>,
}

impl SiteNodes<'_> {
    fn ask(&mut self, lookup: &Lookup) -> Vec<Answer> {
        let (answers, silent) = match self.site.explore(lookup) {
            Ok(Gathered { answers, silent }) => (answers, silent),
            Err(Unanswered(silent)) => (Vec::new(), silent),
        };
        for silence in silent {
            if self.silent.iter().all(|known| known.name != silence.name) {
                self.silent.push(silence);
            }
        }
        answers
    }
}

impl ListSource for SiteNodes<'_> {
    fn pages(&mut self, before: Option<Position>) -> Vec<Answer> {
        self.ask(&self.lookup.before(before))
    }

    fn placements(&mut self, signatures: &[&str]) -> Vec<Answer> {
        let node = self.lookup.node.map(|node| format!("?node={}", node.0));
        let path = format!("placements/{}{}", signatures.join(","), node.unwrap_or_default());

        // The signatures come from the nodes, so they may be malformed.
        match path.parse() {
            Ok(lookup) => self.ask(&lookup),
            Err(_) => Vec::new(),
        }
    }
}
