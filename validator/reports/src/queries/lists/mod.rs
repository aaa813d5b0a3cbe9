//! Merges the nodes' pages of a feed or an address's history into one list, which has each transaction once.
//!
//! A transaction whose block is abandoned is sent again, so it can be in many blocks, and no node need know them all. It
//! is listed at its best position only. That position may be on any page, so the nodes are asked for the others.

#[cfg(test)]
mod tests;

use crate::queries::{
    Answer, Facts as _, NodeId,
    forks::Standing,
    pages::{FeedCoverage, ListPage, Placement, Row},
    subject::{FeedOutcome, PAGE_ROWS, Position},
};
use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap};
use sundog_types::RpcSlot;

/// The most pages that one request reads from each node. If nearly all their rows are retried transactions, the list
/// has fewer rows than usual, and goes on at its `older` position.
const PAGES_MAX: usize = 8;

/// One page of a merged list, newest first.
#[derive(Debug, Default, Serialize)]
pub struct List {
    pub rows: Vec<ListedRow>,
    /// The `before` of the next page, if there is one.
    pub older: Option<String>,
    /// For a feed, what the node that lists the most has read.
    pub coverage: Option<FeedCoverage>,
}

/// A transaction with the most conclusive standing that any node reports for its block.
#[derive(Debug, Serialize)]
pub struct ListedRow {
    #[serde(flatten)]
    pub row: Row,
    /// The nodes whose lists go back this far.
    pub nodes: Vec<Listing>,
}

/// Whether a node lists a transaction.
#[derive(Debug, Serialize)]
pub struct Listing {
    pub node: NodeId,
    pub standing: Option<Standing>,
}

/// The nodes that a list comes from.
pub trait ListSource {
    /// Each node's [`ListPage`] of the transactions before a position.
    fn pages(&mut self, before: Option<Position>) -> Vec<Answer>;

    /// Each node's [`Placement`]s of these transactions.
    fn placements(&mut self, signatures: &[&str]) -> Vec<Answer>;
}

impl List {
    /// Reads the page that starts before a position. `None` if no node has answered.
    pub fn read(
        source: &mut dyn ListSource,
        mut before: Option<Position>,
        outcome: Option<FeedOutcome>,
    ) -> Option<Self> {
        let mut list = Self::default();
        for _ in 0..PAGES_MAX {
            let pages = parse(source.pages(before));
            if pages.is_empty() {
                return None;
            }
            let coverages = pages.iter().filter_map(|(_, page)| page.coverage.as_ref());
            list.coverage = coverages.max_by_key(|coverage| coverage.matching).cloned();

            // Below the end of any node's page, that node's rows would be missing.
            let ends = pages.iter().filter(|(_, page)| page.has_older);
            before = ends.filter_map(|(_, page)| Some(page.rows.last()?.position())).max();
            let mut rows = merge(&pages);
            rows.retain(|listed| Some(listed.row.position()) >= before);

            drop_retried(&mut rows, source);
            rows.retain(|listed| outcome.is_none_or(|wanted| wanted == listed.row.outcome()));
            list.rows.append(&mut rows);
            if before.is_none() || list.rows.len() >= PAGE_ROWS {
                break;
            }
        }

        // Duplicate blocks give two transactions the same position, and a page must not end between them.
        if let Some(end) = list.rows.get(PAGE_ROWS - 1).map(|listed| listed.row.position()) {
            let kept = list.rows.partition_point(|listed| listed.row.position() >= end);
            if kept < list.rows.len() {
                list.rows.truncate(kept);
                before = Some(end);
            }
        }
        list.older = before.map(|position| position.to_string());
        Some(list)
    }
}

fn parse(answers: Vec<Answer>) -> Vec<(NodeId, ListPage)> {
    let mut pages = Vec::new();
    for Answer { node, facts } in answers {
        pages.extend(ListPage::from_json(&facts).map(|page| (node, page)));
    }
    pages
}

/// The rows of all pages, newest first.
fn merge(pages: &[(NodeId, ListPage)]) -> Vec<ListedRow> {
    let mut copies = BTreeMap::<_, Vec<(NodeId, &Row)>>::new();
    for (node, page) in pages {
        for row in &page.rows {
            let key = (Reverse(row.position()), &row.signature);
            copies.entry(key).or_default().push((*node, row));
        }
    }

    let mut rows = Vec::new();
    for copies in copies.values() {
        let best = copies.iter().max_by_key(|(_, row)| conclusiveness(row.standing));
        let row = best.expect("each entry has a copy").1.clone();

        let mut nodes = Vec::new();
        for (node, page) in pages {
            if page.coverage.as_ref().is_none_or(|read| read.first_slot <= row.slot) {
                let own = copies.iter().find(|(holder, _)| holder == node);
                nodes.push(Listing {
                    node: *node,
                    standing: own.map(|(_, row)| row.standing),
                });
            }
        }
        rows.push(ListedRow { row, nodes });
    }
    rows
}

/// Removes the rows whose transactions have a better position. Nothing is better than a confirmed block.
fn drop_retried(rows: &mut Vec<ListedRow>, source: &mut dyn ListSource) {
    let unconfirmed = rows.iter().filter(|listed| listed.row.standing < Standing::Confirmed);
    let signatures = Vec::from_iter(unconfirmed.map(|listed| listed.row.signature.as_str()));

    let mut known = BTreeMap::<String, BTreeMap<RpcSlot, Standing>>::new();
    for batch in signatures.chunks(PAGE_ROWS) {
        for answer in source.placements(batch) {
            for placement in Vec::<Placement>::from_json(&answer.facts).unwrap_or_default() {
                let blocks = known.entry(placement.signature).or_default();
                let standing = blocks.entry(placement.slot).or_insert(placement.standing);
                *standing = std::cmp::max_by_key(*standing, placement.standing, |each| conclusiveness(*each));
            }
        }
    }

    rows.retain_mut(|ListedRow { row, .. }| {
        let Some(blocks) = known.get(&row.signature) else {
            return true;
        };
        if let Some(standing) = blocks.get(&row.slot) {
            row.standing = std::cmp::max_by_key(row.standing, *standing, |each| conclusiveness(*each));
        }

        // Two forks can each be processed on their own side. The newer block is then listed, as on its page.
        let rank = |slot: RpcSlot, standing: Standing| {
            (standing > Standing::RolledBack, standing >= Standing::Confirmed, slot)
        };
        let own = rank(row.slot, row.standing);
        let mut others = blocks.iter().filter(|(slot, _)| **slot != row.slot);
        others.all(|(slot, standing)| rank(*slot, *standing) < own)
    });
}

/// Orders what different nodes say about one block. A node that is cut off does not learn that its block has lost.
const fn conclusiveness(standing: Standing) -> u8 {
    match standing {
        Standing::OtherFork => 0,
        Standing::Processed => 1,
        Standing::RolledBack => 2,
        Standing::Confirmed => 3,
        Standing::Finalized => 4,
    }
}
