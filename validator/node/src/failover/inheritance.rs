//! Hands a tower on to the next identity of its vote account.
//!
//! Lockouts apply to the vote account, but Agave's tower file is named after an identity, and signed by it. A validator
//! that restarts with a new identity therefore takes over the file of the old one. Agave rebuilds the tower from the
//! vote account instead, and forgets the votes that have not landed.
//!
//! A file is *void* if a cluster restart has canceled its votes. The ledger records the fingerprint of that file.

use crate::{
    consensus::{alpenglow::start::History, tower::start},
    restart::fingerprint,
};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_ledger::Restarts;
use sundog_runtime::Bank;
use sundog_types::{ConsensusKind, Pubkey, Slot, sign::Identity};

/// A tower file or a vote history, with the identity that wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedVotes {
    pub identity: Pubkey,
    pub bytes: Vec<u8>,
}

/// A validator that looks for the latest tower of its vote account.
pub(crate) struct TowerSuccessor<'a> {
    pub(crate) identity: &'a Keypair,
    pub(crate) vote_account: Pubkey,
    /// The file under its own identity.
    pub(crate) tower: Option<&'a [u8]>,
}

impl TowerSuccessor<'_> {
    /// The newest of the `others` that can belong to our vote account, rewritten for our identity. `None` if our own file
    /// is as new.
    pub(crate) fn inherit(&self, others: &[SavedVotes], bank: &Bank, restarts: &Restarts) -> Option<SavedVotes> {
        let consensus = bank.consensus();
        let is_void = |bytes: &[u8]| restarts.void_tower == Some(fingerprint(bytes));

        let mut newest_slot = None;
        if let Some(own) = self.tower {
            // A cluster restart has voided the earlier identities' votes too.
            if is_void(own) {
                return None;
            }
            // A damaged file may have been the newest, so the operator must decide.
            newest_slot = Some(last_saved_slot(own, &self.identity.pubkey(), consensus)?);
        }

        let mut newest = None;
        for other in others {
            if self.votes_for_another_account(&other.identity, bank) {
                continue;
            }

            // The node recognizes a void file by its bytes, and does not read it.
            let bytes = if is_void(&other.bytes) {
                Some(other.bytes.clone())
            } else {
                self.rewrite(other, consensus)
            };
            let Some(bytes) = bytes else { continue };

            // Void votes may reach further than the votes that were cast after the restart.
            let last_slot = if is_void(&bytes) {
                restarts.forks.last()
            } else {
                last_saved_slot(&other.bytes, &other.identity, consensus)
            };
            if last_slot > newest_slot {
                newest_slot = last_slot;
                newest = Some(SavedVotes {
                    identity: other.identity,
                    bytes,
                });
            }
        }
        newest
    }

    /// Whether `identity` has vote accounts, and ours is not among them. A tower file does not name its vote account,
    /// and a ledger directory may hold copies from other validators.
    fn votes_for_another_account(&self, identity: &Pubkey, bank: &Bank) -> bool {
        let mut accounts = Vec::new();
        for account in bank.vote_accounts() {
            if account.node == *identity {
                accounts.push(account.pubkey);
            }
        }
        for (account, staked) in &bank.current_epoch_stakes().by_vote_account {
            if staked.node == *identity {
                accounts.push(*account);
            }
        }
        !accounts.is_empty() && !accounts.contains(&self.vote_account)
    }

    /// Rewrites another identity's file for ours. `None` if the file is damaged.
    fn rewrite(&self, file: &SavedVotes, consensus: ConsensusKind) -> Option<Vec<u8>> {
        if consensus.has_lockouts() {
            let signer = Identity::new(self.identity.insecure_clone());
            start::sign_tower_as(&file.bytes, &file.identity, &signer)
        } else {
            let history = History::decode(&file.bytes, &file.identity).ok()?;
            Some(history.encode_for(&self.identity.pubkey()))
        }
    }
}

/// The last slot that a file accounts for. `None` if it is damaged, or another identity's.
pub(super) fn last_saved_slot(bytes: &[u8], identity: &Pubkey, consensus: ConsensusKind) -> Option<Slot> {
    if consensus.has_lockouts() {
        Some(start::saved_votes(bytes, identity)?.last().copied().unwrap_or_default())
    } else {
        Some(History::decode(bytes, identity).ok()?.last_slot())
    }
}
