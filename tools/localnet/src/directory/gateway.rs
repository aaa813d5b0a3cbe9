//! The lagging nodes that the gateway of `--conditions` has in a localnet's directory.

use super::node_files;
use solana_keypair::Keypair;
use sundog_console::Layout;
use sundog_storage::files;

/// Marks a node's directory as the gateway's, so that it is not mistaken for a node that the user added.
const MARKER: &str = "serves-stale-reads";

/// Whether a node was added to serve stale reads.
pub fn owns_node(layout: &Layout, node: usize) -> bool {
    layout.of_node(node, MARKER).exists()
}

/// Gives a stopped localnet `count` unstaked nodes for stale reads, and returns their numbers. Spare ones of an earlier
/// run are removed, unless that would renumber a node that the user added later.
pub(crate) fn provide_nodes(layout: &Layout, founders: usize, count: usize) -> anyhow::Result<Vec<usize>> {
    let is_marked = |node: &usize| owns_node(layout, *node);
    let has_identity = |node: &usize| node_files::has_node(layout, *node);
    let mut end = founders
        + (founders..)
            .take_while(|node| has_identity(node) || is_marked(node))
            .count();
    let mut nodes = Vec::from_iter((founders..end).filter(is_marked));

    while nodes.len() > count && nodes.pop_if(|last| *last + 1 == end).is_some() {
        end -= 1;
        node_files::erase_node(layout, end)?;
    }

    let nodes = Vec::from_iter(nodes.into_iter().chain(end..).take(count));
    for node in nodes.iter().copied().filter(|node| !has_identity(node)) {
        node_files::erase_unfinished_node(layout, node)?;
        node_files::claim_node(layout, node)?;
        files::write_whole(&layout.of_node(node, MARKER), b"")?;
        files::write_keypair(&layout.of_node(node, "identity.json"), &Keypair::new(), true)?;
    }
    Ok(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn the_gateways_nodes_come_and_go_and_the_users_stay() {
        let directory = tempfile::tempdir().expect("a directory");
        let layout = Layout::new(directory.path());
        let provide = |count| provide_nodes(&layout, 1, count).expect("written");
        let existing = || Vec::from_iter((1..9).filter(|node| layout.of_node(*node, "identity.json").exists()));
        let add = |node| {
            node_files::claim_node(&layout, node).expect("a new directory");
            fs::write(layout.of_node(node, "identity.json"), "").expect("written");
        };

        add(1);
        assert_eq!(provide(2), [2, 3]);
        fs::remove_file(layout.of_node(3, "identity.json")).expect("as after a kill");
        assert_eq!((provide(2), existing()), (vec![2, 3], vec![1, 2, 3]));
        assert_eq!((provide(1), existing()), (vec![2], vec![1, 2]));

        add(3);
        assert_eq!(provide(2), [2, 4]);
        assert_eq!((provide(0), existing()), (vec![], vec![1, 2, 3]));
    }
}
