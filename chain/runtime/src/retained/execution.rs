//! One execution's inputs, in a form that is cheap to take and to drop.

use super::Setting;
use crate::svm::{
    Checked, Source, TransactionView,
    recording::{Recording, Verdict},
};
use serde::{Deserialize, Serialize};
use solana_account::{Account, AccountSharedData, ReadableAccount as _};
use solana_message::v0::LoadedAddresses;
use std::{collections::BTreeMap, sync::Arc};
use sundog_cheats::program::data_address;
use sundog_types::{Hash, Pubkey, Signature, Slot, compact::CompactCollect, transaction::encode_transaction};

/// Account data up to this size is copied. The SVM leaves 10 KiB of room behind data that it writes, which a handle would
/// keep alive.
const COPIED_BYTES_MAX: usize = 2_048;

/// Why a transaction was executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// It is in a block, on any fork.
    Block,
    /// For a preflight, or for a client's simulation.
    Simulation,
}

/// A transaction as it went into the SVM.
pub(crate) struct Subject<'a> {
    pub(crate) tx: &'a TransactionView<'a>,
    pub(crate) checked: &'a Checked,
    pub(crate) message_hash: Hash,
    /// The bank's newest blockhash and its lamports per signature.
    pub(crate) blockhash: (Hash, u64),
}

/// One execution of a transaction, with the state that it saw.
pub struct Execution {
    pub signature: Signature,
    pub message_hash: Hash,
    pub kind: Kind,
    pub verdict: Verdict,
    pub(super) setting: Arc<Setting>,
    transaction: Box<[u8]>,
    loaded: LoadedAddresses,
    nonce: Option<Pubkey>,
    blockhash: (Hash, u64),
    inputs: Vec<Input>,
    /// The data of the small inputs, back to back.
    copied: Vec<u8>,
    /// The large inputs, in order.
    pub(super) shared: Vec<AccountSharedData>,
}

/// An account before the execution, without its data.
struct Input {
    address: Pubkey,
    owner: Pubkey,
    lamports: u64,
    rent_epoch: u64,
    written_slot: u64,
    length: u32,
    executable: bool,
    is_changed: bool,
}

impl Execution {
    /// An execution without its accounts, which [`Self::read_inputs`] adds.
    pub(crate) fn new(kind: Kind, setting: Arc<Setting>, subject: Subject<'_>, verdict: Verdict) -> Self {
        let Subject {
            tx,
            checked,
            message_hash,
            blockhash,
        } = subject;
        Self {
            signature: tx.transaction().signatures[0],
            message_hash,
            kind,
            verdict,
            setting,
            transaction: encode_transaction(tx.transaction()).into(),
            loaded: tx.loaded().clone(),
            nonce: checked.nonce,
            blockhash,
            inputs: Vec::new(),
            copied: Vec::new(),
            shared: Vec::new(),
        }
    }

    /// `before` must not have the transaction's writes yet.
    pub(crate) fn read_inputs(
        &mut self,
        before: &impl Source,
        tx: &TransactionView<'_>,
        writes: &[(Pubkey, AccountSharedData)],
    ) {
        let read = |address: Pubkey| Some((address, before.account(&address)?));
        let mut accounts = Vec::with_capacity(2 * tx.keys().count());
        for (address, (account, slot)) in tx.keys().copied().filter_map(read) {
            accounts.extend(data_address(&account).and_then(read));
            accounts.push((address, (account, slot)));
        }

        let lengths = accounts.iter().map(|(_, (account, _))| account.data().len());
        self.inputs.reserve_exact(accounts.len());
        self.copied
            .reserve_exact(lengths.clone().filter(|length| *length <= COPIED_BYTES_MAX).sum());
        self.shared
            .reserve_exact(lengths.filter(|length| *length > COPIED_BYTES_MAX).count());
        for (address, (account, written_slot)) in accounts {
            self.inputs.push(Input {
                address,
                owner: *account.owner(),
                lamports: account.lamports(),
                rent_epoch: account.rent_epoch(),
                written_slot,
                length: account.data().len() as u32,
                executable: account.executable(),
                is_changed: writes
                    .iter()
                    .any(|(written, after)| *written == address && *after != account),
            });
            if account.data().len() <= COPIED_BYTES_MAX {
                self.copied.extend_from_slice(account.data());
            } else {
                self.shared.push(account);
            }
        }
    }

    /// Its memory, without the large accounts that it shares with banks.
    #[must_use]
    pub fn own_bytes(&self) -> usize {
        let lists = size_of_val(&*self.inputs) + size_of_val(&*self.shared) + self.loaded.len() * size_of::<Pubkey>();
        size_of::<Self>() + self.transaction.len() + self.copied.len() + lists
    }

    /// The ledger slot of its bank.
    #[must_use]
    pub fn slot(&self) -> Slot {
        Slot::new(self.setting.slot)
    }

    /// The hash of its bank's parent.
    #[must_use]
    pub fn parent_hash(&self) -> Hash {
        self.setting.parent_hash
    }

    /// The ledger slot that had last stored one of its accounts. `None` if the account did not exist.
    #[must_use]
    pub fn written_slot(&self, address: &Pubkey) -> Option<Slot> {
        self.inputs
            .iter()
            .find(|input| input.address == *address)
            .map(|input| Slot::new(input.written_slot))
    }

    /// Whether it changed an account that existed before it.
    #[must_use]
    pub fn has_changed(&self, address: &Pubkey) -> bool {
        self.inputs
            .iter()
            .any(|input| input.address == *address && input.is_changed)
    }

    /// Copies out everything that is needed to repeat it.
    #[must_use]
    pub fn recording(&self) -> Recording {
        let setting = &self.setting;
        Recording {
            verdict: self.verdict.clone(),
            accounts: self.accounts(),
            sysvars: setting
                .sysvars
                .iter()
                .map(|sysvar| (sysvar.address, sysvar.data()))
                .collect_map(),
            transaction: self.transaction.to_vec(),
            loaded: self.loaded.clone(),
            nonce: self.nonce,
            blockhash: self.blockhash,
            slot: setting.svm_slot,
            epoch: setting.epoch,
            gates: setting.features.active.clone(),
            deployment_gates: setting.deployment_gates.clone(),
            rent: setting.rent.clone(),
            settings: setting.settings,
            stakes: setting
                .stakes
                .by_vote_account
                .iter()
                .map(|(key, vote)| (*key, vote.stake))
                .collect_map(),
        }
    }

    fn accounts(&self) -> BTreeMap<Pubkey, (Account, u64)> {
        let (mut copied, mut shared) = (self.copied.as_slice(), self.shared.iter());
        let mut accounts = BTreeMap::new();
        for &Input {
            address,
            owner,
            lamports,
            rent_epoch,
            written_slot,
            length,
            executable,
            ..
        } in &self.inputs
        {
            let data = match length as usize {
                length @ ..=COPIED_BYTES_MAX => copied.split_off(..length),
                _ => shared.next().map(|account| account.data()),
            };
            let data = data.expect("every input has its data").to_vec();
            accounts.insert(
                address,
                (
                    Account {
                        lamports,
                        data,
                        owner,
                        executable,
                        rent_epoch,
                    },
                    written_slot,
                ),
            );
        }
        accounts
    }
}
