//! Lends transactions and accounts to the SVM.
//!
//! The SVM is that of Agave 3.1.12, and uses the types of older SDK crates. Addresses and hashes are the same types
//! there; messages, accounts, errors, fees and rent are not. Data of accounts is shared, not copied.

use crate::svm::TransactionView;
use solana_account::{Account, AccountSharedData, ReadableAccount};
use solana_fee_structure::FeeDetails;
use solana_message::compiled_instruction::CompiledInstruction;
use solana_rent::Rent;
use solana_svm_transaction::{
    svm_message::{SVMMessage as _, SVMStaticMessage as _},
    svm_transaction::SVMStaticTransaction as _,
};
use solana_transaction_error::TransactionError;
use sundog_types::{Hash, Pubkey, Signature};
use v3_account::ReadableAccount as _;
use v3_message::{AccountKeys, v0::LoadedAddresses};
use v3_svm_transaction::{
    instruction::SVMInstruction, message_address_table_lookup::SVMMessageAddressTableLookup, svm_message::SVMMessage,
    svm_transaction::SVMTransaction,
};

/// An account as the SVM takes it.
pub(super) fn lend(account: &AccountSharedData) -> v3_account::AccountSharedData {
    v3_account::AccountSharedData::create_from_existing_shared_data(
        account.lamports(),
        account.data_clone(),
        *account.owner(),
        account.executable(),
        account.rent_epoch(),
    )
}

/// An account that the SVM returns.
pub(super) fn take_back(account: &v3_account::AccountSharedData) -> AccountSharedData {
    let (lamports, owner, executable) = (account.lamports(), account.owner(), account.executable());
    if account.rent_epoch() == u64::MAX {
        return AccountSharedData::new_with_shared_data(lamports, account.data_clone(), owner, executable);
    }

    // Only a copy can keep another rent epoch.
    AccountSharedData::from(Account {
        lamports,
        data: account.data().to_vec(),
        owner: *owner,
        executable,
        rent_epoch: account.rent_epoch(),
    })
}

/// The rent parameters as the SVM takes them.
pub(super) fn lend_rent(rent: &Rent) -> v3_rent::Rent {
    let encoded = bincode::serialize(rent).expect("plain numbers always encode");
    bincode::deserialize(&encoded).expect("rent has three numbers in every version")
}

/// A fee as the SVM takes it.
pub(super) fn lend_fees(fees: FeeDetails) -> v3_fee_structure::FeeDetails {
    v3_fee_structure::FeeDetails::new(fees.transaction_fee(), fees.prioritization_fee())
}

/// An error that the SVM returns.
pub(super) fn error(error: v3_transaction_error::TransactionError) -> TransactionError {
    let encoded = bincode::serialize(&error).expect("an error always encodes");
    bincode::deserialize(&encoded).expect("later versions only append variants")
}

/// An instruction as the SVM reads it.
pub(super) fn instruction(instruction: &CompiledInstruction) -> SVMInstruction<'_> {
    SVMInstruction {
        program_id_index: instruction.program_id_index,
        accounts: &instruction.accounts,
        data: &instruction.data,
    }
}

/// A transaction as the SVM reads it.
#[derive(Debug)]
pub(super) struct Lent<'a> {
    transaction: &'a TransactionView<'a>,
    /// The addresses from its lookup tables, if it has any.
    loaded: Option<LoadedAddresses>,
}

impl<'a> Lent<'a> {
    pub(super) fn new(transaction: &'a TransactionView<'a>) -> Self {
        let loaded = (transaction.num_lookup_tables() > 0).then(|| {
            let loaded = transaction.loaded().clone();
            LoadedAddresses {
                writable: loaded.writable,
                readonly: loaded.readonly,
            }
        });
        Self { transaction, loaded }
    }
}

impl SVMMessage for Lent<'_> {
    fn num_transaction_signatures(&self) -> u64 {
        u64::from(self.transaction.message().header().num_required_signatures)
    }

    fn num_write_locks(&self) -> u64 {
        self.transaction.num_write_locks()
    }

    fn recent_blockhash(&self) -> &Hash {
        self.transaction.message().recent_blockhash()
    }

    fn num_instructions(&self) -> usize {
        self.transaction.message().instructions().len()
    }

    fn instructions_iter(&self) -> impl Iterator<Item = SVMInstruction<'_>> {
        self.transaction.message().instructions().iter().map(instruction)
    }

    fn program_instructions_iter(&self) -> impl Iterator<Item = (&Pubkey, SVMInstruction<'_>)> + Clone {
        let keys = self.static_account_keys();
        let instructions = self.transaction.instructions().iter();
        instructions.map(|called| (&keys[usize::from(called.program_id_index)], instruction(called)))
    }

    fn static_account_keys(&self) -> &[Pubkey] {
        self.transaction.message().static_account_keys()
    }

    fn account_keys(&self) -> AccountKeys<'_> {
        AccountKeys::new(self.static_account_keys(), self.loaded.as_ref())
    }

    fn fee_payer(&self) -> &Pubkey {
        self.transaction.fee_payer()
    }

    fn is_writable(&self, index: usize) -> bool {
        self.transaction.is_writable(index)
    }

    fn is_signer(&self, index: usize) -> bool {
        self.transaction.is_signer(index)
    }

    fn is_invoked(&self, index: usize) -> bool {
        self.transaction.is_invoked(index)
    }

    fn num_lookup_tables(&self) -> usize {
        self.transaction.num_lookup_tables()
    }

    fn message_address_table_lookups(&self) -> impl Iterator<Item = SVMMessageAddressTableLookup<'_>> {
        let lookups = self.transaction.message().address_table_lookups().unwrap_or_default();
        lookups.iter().map(|lookup| SVMMessageAddressTableLookup {
            account_key: &lookup.account_key,
            writable_indexes: &lookup.writable_indexes,
            readonly_indexes: &lookup.readonly_indexes,
        })
    }
}

impl SVMTransaction for Lent<'_> {
    fn signature(&self) -> &Signature {
        self.transaction.signature()
    }

    fn signatures(&self) -> &[Signature] {
        self.transaction.signatures()
    }
}
