//! Makes a long chain quickly.
//!
//! The blocks are executed here and written straight into the ledger of a stopped node, without signatures and shreds:
//! at their own pace they would take hours.

use super::execute::ticked;
use anyhow::{Context as _, bail};
use sha2::{Digest as _, Sha256};
use solana_message::{Message, VersionedMessage};
use solana_system_interface::instruction::{create_account, transfer};
use solana_transaction::versioned::VersionedTransaction;
use std::{path::Path, sync::Arc};
use sundog_ledger::Ledger;
use sundog_node::{BlockStats, meta_of};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_storage::store::FjallStore;
use sundog_types::{
    Hash, Pubkey, Signature,
    block::BlockDetails,
    store::{Batch, Store},
};

/// New accounts in a transaction.
pub(crate) const PER_TRANSACTION: u64 = 10;
/// Blocks from one written root to the next.
const WRITE_EVERY: u64 = 20;
/// So many of the first accounts belong to this program.
pub(crate) const OWNED: u64 = 1_000;
pub(crate) const PROGRAM: Pubkey = Pubkey::new_from_array([7; 32]);
/// Slots left out after the root: the node may have made blocks and cast votes there.
const GAP: u64 = 64;

/// Adds rooted blocks to a ledger, in place of all that is above its root. Each makes `per_block` accounts.
pub(crate) fn fill(ledger: &Path, payer: Pubkey, blocks: u64, per_block: u64) -> anyhow::Result<()> {
    let store: Arc<dyn Store> = Arc::new(FjallStore::open_left_to_system(ledger)?);
    let mut parent = Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(&store))))?;
    let mut batch: Batch = Ledger::new(Arc::clone(&store)).purge_above(parent.slot(), usize::MAX)?;
    let first = parent.slot().saturating_add(GAP);
    for block in 0..blocks {
        let slot = first.saturating_add(block);
        let mut bank = Bank::child(&parent, slot, payer);
        let numbers = (block * per_block..(block + 1) * per_block).step_by(PER_TRANSACTION as usize);
        let executed = bank.execute(
            numbers
                .map(|first| paying(payer, first, parent.last_blockhash()))
                .collect::<Vec<_>>(),
        );
        let rejected = executed.first_rejected().map(|(_, error)| error);
        let committed = bank.commit(executed);
        if let Some(error) = rejected.or_else(|| committed.iter().find_map(|each| each.meta.status.clone().err())) {
            bail!("cannot fill the ledger: {error}; please report this bug");
        }
        let mut bank = ticked(bank);
        bank.freeze();
        sundog_ledger::put_meta(&mut batch, slot, &meta_of(&bank, BlockStats::default()));
        // A block without shreds is whole only if its size says so.
        let details = BlockDetails {
            header: Some(bank.header()),
            ..BlockDetails::default()
        };
        sundog_ledger::put_block(&mut batch, slot, &committed, &details);
        sundog_ledger::set_root(&mut batch, slot, &[]);
        if (block + 1).is_multiple_of(WRITE_EVERY) || block + 1 == blocks {
            batch.writes.extend(bank.root_batch().writes);
            store
                .commit(&std::mem::take(&mut batch), true)
                .context("cannot fill the ledger")?;
            bank.squash();
            bank.written();
        }
        parent = Arc::new(bank);
    }
    Ok(())
}

/// A transaction that creates the accounts from number `first` on.
fn paying(payer: Pubkey, first: u64, blockhash: Hash) -> VersionedTransaction {
    let create = |number| match number < OWNED {
        true => create_account(&payer, &address(number), 2_000_000, 32, &PROGRAM),
        false => transfer(&payer, &address(number), 1_000_000),
    };
    let instructions: Vec<_> = (first..first + PER_TRANSACTION).map(create).collect();
    let message = Message::new_with_blockhash(&instructions, Some(&payer), &blockhash);
    let signature = Signature::try_from(address(!first).as_ref().repeat(2)).expect("64 bytes");
    let signatures = vec![signature; message.header.num_required_signatures.into()];
    VersionedTransaction {
        signatures,
        message: VersionedMessage::Legacy(message),
    }
}

/// The account with this number.
pub(crate) fn address(number: u64) -> Pubkey {
    Pubkey::new_from_array(Sha256::digest(number.to_le_bytes()).into())
}
