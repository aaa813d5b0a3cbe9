//! Helps an app's transactions land on a chain with cheatcodes, the way Surfpool's clients expect.
//!
//! - Preflight waits for the next block if the transaction may use a program or lookup table that has only just changed.
//! - With `--confirm-sends`, `sendTransaction` responds once the transaction is confirmed.
//! - Leaders are asked to finalize when a client subscribes at `finalized`, or keeps polling a confirmed signature.
//! - With `skipSigVerify`, the cheat authority *impersonates* missing signers by signing in their place. That can change
//!   the transaction's signature, and only this node also finds it under the original one.

use crate::bank_facts::read;
use crate::{cheats::CheatSender, node::NodeHandle};
use indexmap::IndexMap;
use solana_account::ReadableAccount as _;
use solana_sdk_ids::{address_lookup_table, bpf_loader_upgradeable};
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use sundog_os::clock::unix_ms;
use sundog_rpc::{
    Commitment,
    cheater::{CheatError, Landing},
};
use sundog_runtime::Bank;
use sundog_types::{Signature, Slot, lock, sign::impersonation};

/// The longest wait for a confirmation. The client then gets its signature, and waits as it would on any cluster.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(10);
/// A client that wants `confirmed` polls until it sees that, and may look once more. One that goes on wants finality.
const POLLS_FOR_FINALITY: u8 = 3;
/// Signatures whose polls are counted. When full, all counts start over.
const POLLED_MAX: usize = 4_096;
/// Replaced signatures that are remembered. When full, the oldest is forgotten.
const REPLACED_MAX: usize = 4_096;
/// The tag of the upgradeable loader's program data accounts.
const PROGRAM_DATA: [u8; 4] = [3, 0, 0, 0];

/// How often clients have been told that a transaction is confirmed.
#[derive(Default)]
struct Polls(BTreeMap<Signature, u8>);

impl Polls {
    /// Counts a poll, and says whether the client waits for finality.
    fn count(&mut self, signature: &Signature) -> bool {
        if self.0.len() == POLLED_MAX && !self.0.contains_key(signature) {
            self.0.clear();
        }
        let polls = self.0.entry(*signature).or_default();
        *polls = polls.saturating_add(1);
        *polls >= POLLS_FOR_FINALITY
    }
}

/// What a node keeps to land its clients' transactions.
pub(crate) struct ClientLanding {
    node: Arc<NodeHandle>,
    cheats: Arc<CheatSender>,
    polls: Mutex<Polls>,
    /// Finality has been requested for the blocks up to this one.
    requested: Mutex<Slot>,
    /// The first signature that a client gave an impersonation, and the one that replaced it. Some clients never read
    /// the response of `sendTransaction`, and ask for their own.
    replaced: Mutex<IndexMap<Signature, Signature>>,
    replacements: AtomicU64,
}

impl ClientLanding {
    pub(crate) fn new(node: Arc<NodeHandle>, cheats: Arc<CheatSender>) -> Self {
        Self {
            node,
            cheats,
            polls: Mutex::default(),
            requested: Mutex::default(),
            replaced: Mutex::default(),
            replacements: AtomicU64::new(0),
        }
    }

    fn remember(&self, given: Signature, landed: Signature) {
        let mut replaced = lock(&self.replaced);
        if replaced.len() == REPLACED_MAX {
            replaced.shift_remove_index(0);
        }
        replaced.insert(given, landed);
        self.replacements.fetch_add(1, Ordering::Release);
    }
}

/// Whether a transaction could fail on this frozen bank although it works in the next block. A program or a lookup table
/// works from the slot after its last change, and a new table names a slot that SlotHashes must already hold.
fn needs_next_block(bank: &Bank, transaction: &VersionedTransaction) -> bool {
    transaction
        .message
        .static_account_keys()
        .contains(&address_lookup_table::ID)
        || bank.changed_accounts().any(|(_, account)| match *account.owner() {
            address_lookup_table::ID => transaction.message.address_table_lookups().is_some(),
            bpf_loader_upgradeable::ID => account.data().starts_with(&PROGRAM_DATA),
            _ => false,
        })
}

impl Landing for ClientLanding {
    fn confirms_sends(&self) -> bool {
        self.node.view().confirmed.cheats().settings().confirms_sends
    }

    fn skips_signatures(&self) -> bool {
        self.node.view().confirmed.cheats().settings().skips_signatures
    }

    fn profiles_instructions(&self) -> bool {
        !self
            .node
            .view()
            .confirmed
            .cheats()
            .settings()
            .skips_instruction_profiles
    }

    fn prepare_preflight(&self, transaction: &VersionedTransaction) {
        let needs_block = needs_next_block(&self.node.view().processed, transaction);
        if needs_block && let Err(why) = self.cheats.land(Vec::new(), Commitment::Confirmed) {
            tracing::debug!(%why, "preflight runs without a newer block");
        }
    }

    fn await_confirmation(&self, signature: &Signature) {
        self.node
            .wait_until(CONFIRMATION_WAIT, || self.node.is_confirmed(signature));
    }

    fn request_finality(&self, signature: &Signature) {
        let view = self.node.view();
        let Some((slot, _)) = view.confirmed.signature_status(&self.resolve(signature)) else {
            return;
        };

        let mut requested = lock(&self.requested);
        if Slot::new(slot) > *requested && self.cheats.request_finality() {
            *requested = view.confirmed.slot();
        }
    }

    fn note_poll(&self, signature: &Signature) {
        let wants_finality = lock(&self.polls).count(signature);
        if wants_finality {
            self.request_finality(signature);
        }
    }

    fn impersonate(&self, transaction: &mut VersionedTransaction) -> Result<(), CheatError> {
        // A malformed transaction gets its usual error later.
        if transaction.signatures.is_empty() || transaction.sanitize().is_err() {
            return Ok(());
        }

        let given = transaction.signatures[0];
        let verifier = &self.node.verifier;
        let signers = impersonation::sign(self.cheats.authority(), transaction, verifier);

        // Impersonating a validator or a vote could break consensus.
        let bank = Arc::clone(&self.node.view().processed);
        for signer in &signers {
            if read(&bank, |bank| {
                sundog_cheats::is_protected(&bank.cheat_state(), signer, None)
            })? {
                return Err(sundog_cheats::Refusal::Protected(*signer).into());
            }
        }
        if !signers.is_empty() && !verifier.is_impersonation(transaction) {
            let why = "skipSigVerify cannot be used with the vote program; sign the transaction";
            return Err(CheatError::Failed(why.to_owned()));
        }

        // If the given signature belongs to a transaction that has landed, it must keep referring to that one.
        if given != transaction.signatures[0] && bank.signature_status(&given).is_none() {
            self.remember(given, transaction.signatures[0]);
        }
        Ok(())
    }

    fn resolve(&self, signature: &Signature) -> Signature {
        lock(&self.replaced).get(signature).copied().unwrap_or(*signature)
    }

    fn replacements(&self) -> u64 {
        self.replacements.load(Ordering::Acquire)
    }

    fn wall_clock(&self) -> i64 {
        (unix_ms() / 1_000).cast_signed()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::handles::{lanes::Lanes, shell::Shell};
    use sundog_net::faults::Faults;
    use sundog_os::clock::Clock;

    pub(crate) fn signature(number: usize) -> Signature {
        let mut bytes = [0; 64];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        bytes.into()
    }

    #[test]
    fn the_oldest_replaced_signature_is_forgotten_when_the_memory_is_full() {
        let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
        let node = Arc::new(NodeHandle::new(&shell, Arc::default()));
        let landing = ClientLanding::new(Arc::clone(&node), Arc::new(CheatSender::new(node, None)));
        for number in 0..=REPLACED_MAX {
            landing.remember(signature(number), signature(number + 10_000));
        }
        assert_eq!(
            [0, 1].map(|number| landing.resolve(&signature(number))),
            [0, 10_001].map(signature)
        );
    }

    #[test]
    fn the_third_poll_asks_for_finality_and_a_full_count_starts_over() {
        let mut polls = Polls::default();
        assert_eq!(
            [0; 4].map(|number| polls.count(&signature(number))),
            [false, false, true, true]
        );
        for number in 1..=POLLED_MAX {
            polls.count(&signature(number));
        }
        assert_eq!(polls.0.len(), 1);
        assert!(!polls.count(&signature(0)));
    }
}
