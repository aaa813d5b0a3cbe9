//! Which identity each node has.
//!
//! A node's `identity.json` and `vote-account.json` never change, so they name a validator wherever it runs. After
//! `set-identity`, a keypair in the node's ledger directory overrides them.

use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::path::PathBuf;
use sundog_console::Layout;
use sundog_storage::{disk, files, identity_files};
use sundog_types::Pubkey;

pub const IDENTITY: &str = "identity.json";
pub(crate) const VOTE_ACCOUNT: &str = "vote-account.json";

/// The identities of a localnet, by node.
pub struct Roster<'a> {
    layout: &'a Layout,
    original: Vec<Pubkey>,
    pub current: Vec<Pubkey>,
}

/// The file that overrides a node's own identity.
pub(crate) fn override_file(layout: &Layout, node: usize) -> PathBuf {
    identity_files::active_keypair(&layout.of_node(node, "ledger"))
}

/// The keypair that a node starts with.
pub(crate) fn identity_file(layout: &Layout, node: usize) -> PathBuf {
    Some(override_file(layout, node))
        .filter(|path| path.exists())
        .unwrap_or_else(|| layout.of_node(node, IDENTITY))
}

/// Sets the identity of a node that is not running.
pub fn assign(layout: &Layout, node: usize, identity: &Keypair) -> anyhow::Result<()> {
    files::make_directory(&layout.of_node(node, "ledger"))?;
    Ok(files::write_keypair(&override_file(layout, node), identity, true)?)
}

impl<'a> Roster<'a> {
    pub fn read(layout: &'a Layout, nodes: usize) -> anyhow::Result<Self> {
        let mut roster = Self {
            layout,
            original: Vec::new(),
            current: Vec::new(),
        };
        for node in 0..nodes {
            roster
                .original
                .push(files::read_keypair(&layout.of_node(node, IDENTITY))?.pubkey());
            roster
                .current
                .push(files::read_keypair(&identity_file(layout, node))?.pubkey());
        }
        Ok(roster)
    }

    /// The node that was created with this identity.
    pub(crate) fn home(&self, identity: &Pubkey) -> Option<usize> {
        self.original.iter().position(|original| original == identity)
    }

    /// The keypair file of an identity's vote account, if it has one.
    pub(crate) fn vote_account(&self, identity: &Pubkey) -> Option<PathBuf> {
        Some(self.layout.of_node(self.home(identity)?, VOTE_ACCOUNT)).filter(|path| path.exists())
    }

    /// A node other than `except` that has this identity.
    pub(crate) fn holder(&self, identity: &Pubkey, except: usize) -> Option<usize> {
        (0..self.current.len()).find(|node| *node != except && self.current[*node] == *identity)
    }

    /// Gives a starting node a new identity if its own has moved on, as after its ledger directory was deleted.
    pub(crate) fn avoid_duplicate(&mut self, node: usize) -> anyhow::Result<()> {
        let holder = self.holder(&self.current[node], node);
        if holder.is_some_and(|other| override_file(self.layout, other).exists())
            && !override_file(self.layout, node).exists()
        {
            let unstaked = Keypair::new();
            assign(self.layout, node, &unstaked)?;
            self.current[node] = unstaked.pubkey();
        }
        Ok(())
    }

    /// The validators that run on no node, each with the node that it was created with.
    pub(crate) fn vacant(&self) -> Vec<(usize, Pubkey)> {
        let is_vacant = |identity: &Pubkey| !self.current.contains(identity) && self.vote_account(identity).is_some();
        self.original
            .iter()
            .copied()
            .enumerate()
            .filter(|(_, identity)| is_vacant(identity))
            .collect()
    }

    /// A warning for each of them.
    pub fn vacancies(&self) -> Vec<String> {
        let warning = |(home, identity)| {
            format!(
                "no node has the staked identity {identity}; copy its tower to a node, and run `sundog localnet \
                 set-identity NODE --require-tower {}`",
                self.layout.of_node(home, IDENTITY).display()
            )
        };
        self.vacant().into_iter().map(warning).collect()
    }

    /// Notes that a node is about to give up its identity, and so will have that identity's final tower.
    pub(crate) fn mark_last_holder(&self, node: usize) -> anyhow::Result<()> {
        let identity = self.current[node];
        if self.vote_account(&identity).is_none() {
            return Ok(());
        }
        for marker in (0..self.current.len())
            .map(|other| self.marker(other, &identity))
            .filter(|path| path.exists())
        {
            disk::remove_file(&marker)?;
        }
        files::make_directory(&self.layout.of_node(node, "ledger"))?;
        Ok(files::write_whole(&self.marker(node, &identity), &[])?)
    }

    /// The node that gave up a vacant identity, unless it has become another validator since.
    pub(crate) fn last_holder(&self, identity: &Pubkey) -> Option<usize> {
        let node = (0..self.current.len()).find(|node| self.marker(*node, identity).exists());
        node.filter(|node| self.vote_account(&self.current[*node]).is_none())
    }

    fn marker(&self, node: usize, identity: &Pubkey) -> PathBuf {
        self.layout
            .of_node(node, "ledger")
            .join(format!("last-holder-{identity}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moved_identity_keeps_its_vote_account_and_never_returns_to_its_first_node_by_itself() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let key = |byte| Keypair::new_from_array([byte; 32]);
        for (node, file, byte) in [(0, IDENTITY, 1), (0, VOTE_ACCOUNT, 2), (1, IDENTITY, 3)] {
            files::make_directory(&layout.node(node)).unwrap();
            files::write_keypair(&layout.of_node(node, file), &key(byte), false).unwrap();
        }
        let roster = || Roster::read(&layout, 2).unwrap();

        roster().mark_last_holder(0).unwrap();
        assign(&layout, 0, &key(4)).unwrap();
        assert_eq!(
            (roster().vacancies().len(), roster().last_holder(&key(1).pubkey())),
            (1, Some(0))
        );
        assign(&layout, 1, &key(1)).unwrap();
        assert!(roster().vacancies().is_empty());
        assert_eq!(
            roster().vote_account(&roster().current[1]),
            Some(layout.of_node(0, VOTE_ACCOUNT))
        );

        std::fs::remove_dir_all(layout.of_node(0, "ledger")).unwrap();
        [1, 0]
            .into_iter()
            .for_each(|node| roster().avoid_duplicate(node).unwrap());
        assert_eq!(
            (roster().current[1], roster().holder(&key(1).pubkey(), 1)),
            (key(1).pubkey(), None)
        );
    }
}
