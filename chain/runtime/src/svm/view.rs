//! A sanitized transaction that borrows the decoded one.
//!
//! The SDK's `SanitizedTransaction` owns its message, and blocks keep the decoded transaction, so using it means a copy
//! of every transaction. The SVM only asks for a trait, which this view implements. A test compares the two.

use solana_message::{
    AccountKeys, AddressLoader, VersionedMessage, compiled_instruction::CompiledInstruction, v0::LoadedAddresses,
};
use solana_sdk_ids::{bpf_loader_upgradeable, vote};
use solana_svm_transaction::{
    instruction::SVMInstruction,
    message_address_table_lookup::SVMMessageAddressTableLookup,
    svm_message::{SVMMessage, SVMStaticMessage},
    svm_transaction::SVMStaticTransaction,
};
use solana_transaction::versioned::{TransactionVersion, VersionedTransaction};
use solana_transaction_error::TransactionError;
use sundog_types::{Hash, Pubkey, Signature};

/// Which accounts a transaction may lock under a bank's feature gates.
pub(crate) struct LockRules {
    /// The most accounts that a transaction may use.
    pub(super) accounts_max: usize,
    /// The active reserved keys in ascending order, for faster lookups.
    pub(super) reserved_keys: Vec<Pubkey>,
}

impl LockRules {
    /// Whether an account is reserved, so that no transaction may write it.
    pub(crate) fn is_reserved(&self, key: &Pubkey) -> bool {
        self.reserved_keys.binary_search(key).is_ok()
    }
}

/// A well-formed transaction with its lookup tables resolved and its account locks validated.
#[derive(Debug)]
pub(crate) struct TransactionView<'a> {
    transaction: &'a VersionedTransaction,
    loaded: LoadedAddresses,
    /// One bit for each account that it may write. No transaction locks more than 128.
    pub(super) writable: u128,
}

impl<'a> TransactionView<'a> {
    /// Sanitizes a transaction. `tables` resolves its lookups.
    pub(crate) fn new(
        transaction: &'a VersionedTransaction,
        tables: impl AddressLoader,
        rules: &LockRules,
    ) -> Result<Self, TransactionError> {
        transaction.sanitize().map_err(|_| TransactionError::SanitizeFailure)?;
        let loaded = match transaction.message.address_table_lookups() {
            Some(lookups) => tables.load_addresses(lookups)?,
            None => LoadedAddresses::default(),
        };
        let mut view = Self {
            transaction,
            loaded,
            writable: 0,
        };
        if view.has_duplicate_keys() {
            return Err(TransactionError::AccountLoadedTwice);
        }
        if view.account_keys().len() > rules.accounts_max {
            return Err(TransactionError::TooManyAccountLocks);
        }
        view.writable = view.writable_accounts(rules);
        Ok(view)
    }

    fn has_duplicate_keys(&self) -> bool {
        if self.loaded.is_empty() {
            // A packet holds so few keys that comparing all pairs is faster than sorting a copy.
            let keys = self.static_account_keys();
            return (1..keys.len()).any(|index| keys[..index].contains(&keys[index]));
        }
        let mut keys: Vec<&Pubkey> = self.keys().collect();
        keys.sort_unstable();
        keys.windows(2).any(|pair| pair[0] == pair[1])
    }

    /// The requested write locks, except those on reserved accounts. A program that is called is also read-only, unless
    /// the transaction could upgrade it.
    fn writable_accounts(&self, rules: &LockRules) -> u128 {
        let keys = self.account_keys();
        let may_upgrade = || keys.iter().any(bpf_loader_upgradeable::check_id);
        let mut writable = 0;
        for (index, key) in keys.iter().enumerate() {
            if self.requests_write(index) && !rules.is_reserved(key) && (!self.is_invoked(index) || may_upgrade()) {
                writable |= 1 << index;
            }
        }
        writable
    }

    fn requests_write(&self, index: usize) -> bool {
        let header = self.message().header();
        let signers = usize::from(header.num_required_signatures);
        let static_keys = self.static_account_keys().len();
        if index < signers {
            index < signers - usize::from(header.num_readonly_signed_accounts)
        } else if index < static_keys {
            index < static_keys - usize::from(header.num_readonly_unsigned_accounts)
        } else {
            index < static_keys + self.loaded.writable.len()
        }
    }

    pub(crate) const fn transaction(&self) -> &'a VersionedTransaction {
        self.transaction
    }

    pub(crate) const fn message(&self) -> &'a VersionedMessage {
        &self.transaction.message
    }

    pub(crate) fn instructions(&self) -> &'a [CompiledInstruction] {
        self.message().instructions()
    }

    /// The program of each instruction.
    pub(crate) fn programs(&self) -> impl Iterator<Item = &Pubkey> {
        self.program_instructions_iter().map(|(program, _)| program)
    }

    /// The addresses from its lookup tables.
    pub(crate) const fn loaded(&self) -> &LoadedAddresses {
        &self.loaded
    }

    /// Every account that it names or loads.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Pubkey> + Clone {
        self.static_account_keys()
            .iter()
            .chain(&self.loaded.writable)
            .chain(&self.loaded.readonly)
    }

    /// Whether it locks the account at this index for writing.
    pub(crate) const fn writes(&self, index: usize) -> bool {
        index < u128::BITS as usize && self.writable >> index & 1 == 1
    }

    /// The accounts that it locks for writing.
    pub(crate) fn written(&self) -> impl Iterator<Item = &Pubkey> + Clone {
        self.keys()
            .enumerate()
            .filter(|(index, _)| self.writes(*index))
            .map(|(_, key)| key)
    }

    /// Whether the cost model takes it for a vote. Like Agave, it accepts any instruction of the vote program, while
    /// [`sundog_types::vote::is_simple_vote`] accepts only those that vote.
    pub(crate) fn is_costed_as_vote(&self) -> bool {
        let VersionedMessage::Legacy(message) = self.message() else {
            return false;
        };
        let [instruction] = message.instructions.as_slice() else {
            return false;
        };
        let program = message.account_keys.get(usize::from(instruction.program_id_index));
        self.transaction.signatures.len() < 3 && program.is_some_and(vote::check_id)
    }
}

impl SVMStaticMessage for TransactionView<'_> {
    fn version(&self) -> TransactionVersion {
        self.transaction.version()
    }

    fn num_transaction_signatures(&self) -> u64 {
        self.message().header().num_required_signatures.into()
    }

    fn num_write_locks(&self) -> u64 {
        (0..self.account_keys().len())
            .filter(|index| self.requests_write(*index))
            .count() as u64
    }

    fn num_readonly_signed_static_accounts(&self) -> u8 {
        self.message().header().num_readonly_signed_accounts
    }

    fn num_readonly_unsigned_static_accounts(&self) -> u8 {
        self.message().header().num_readonly_unsigned_accounts
    }

    fn is_signer(&self, index: usize) -> bool {
        index < usize::from(self.message().header().num_required_signatures)
    }

    fn is_invoked(&self, index: usize) -> bool {
        self.instructions()
            .iter()
            .any(|called| usize::from(called.program_id_index) == index)
    }

    fn recent_blockhash(&self) -> &Hash {
        self.message().recent_blockhash()
    }

    fn num_instructions(&self) -> usize {
        self.instructions().len()
    }

    fn instructions_iter(&self) -> impl Iterator<Item = SVMInstruction<'_>> {
        self.instructions().iter().map(SVMInstruction::from)
    }

    fn program_instructions_iter(&self) -> impl Iterator<Item = (&Pubkey, SVMInstruction<'_>)> + Clone {
        let keys = self.static_account_keys();
        self.instructions()
            .iter()
            .map(|called| (&keys[usize::from(called.program_id_index)], called.into()))
    }

    fn static_account_keys(&self) -> &[Pubkey] {
        self.message().static_account_keys()
    }

    fn fee_payer(&self) -> &Pubkey {
        &self.static_account_keys()[0]
    }

    fn num_lookup_tables(&self) -> usize {
        self.message().address_table_lookups().map_or(0, <[_]>::len)
    }

    fn message_address_table_lookups(&self) -> impl Iterator<Item = SVMMessageAddressTableLookup<'_>> {
        self.message()
            .address_table_lookups()
            .unwrap_or_default()
            .iter()
            .map(SVMMessageAddressTableLookup::from)
    }
}

impl SVMMessage for TransactionView<'_> {
    fn account_keys(&self) -> AccountKeys<'_> {
        AccountKeys::new(self.static_account_keys(), Some(&self.loaded))
    }

    fn is_writable(&self, index: usize) -> bool {
        self.writes(index)
    }
}

impl SVMStaticTransaction for TransactionView<'_> {
    fn signature(&self) -> &Signature {
        &self.transaction.signatures[0]
    }

    fn signatures(&self) -> &[Signature] {
        &self.transaction.signatures
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::{Rules, gates};
    use crate::svm::Features;
    use proptest::{collection::vec, prelude::*, strategy::ValueTree as _, test_runner::TestRunner};
    use solana_message::{Message, MessageHeader, v0, v0::MessageAddressTableLookup, v1};
    use solana_sdk_ids::{ed25519_program, system_program, sysvar};
    use solana_svm_transaction::svm_transaction::SVMTransaction;
    use solana_transaction::{sanitized::SanitizedTransaction, versioned::sanitized::SanitizedVersionedTransaction};
    use solana_transaction_error::AddressLoaderError;
    use std::collections::BTreeSet;

    /// Low numbers are the accounts that the rules treat specially.
    fn key(number: u8) -> Pubkey {
        let special = [
            bpf_loader_upgradeable::ID,
            system_program::ID,
            sysvar::clock::ID,
            ed25519_program::ID,
        ];
        special
            .get(usize::from(number))
            .copied()
            .unwrap_or(Pubkey::new_from_array([number; 32]))
    }

    /// Every table holds `key(index)` at each index, except for one that does not exist.
    #[derive(Clone)]
    struct Tables;

    impl AddressLoader for Tables {
        fn load_addresses(self, lookups: &[MessageAddressTableLookup]) -> Result<LoadedAddresses, AddressLoaderError> {
            let mut loaded = LoadedAddresses::default();
            for lookup in lookups {
                if lookup.account_key == key(0) {
                    return Err(AddressLoaderError::LookupTableAccountNotFound);
                }
                loaded.writable.extend(lookup.writable_indexes.iter().copied().map(key));
                loaded.readonly.extend(lookup.readonly_indexes.iter().copied().map(key));
            }
            Ok(loaded)
        }
    }

    fn transaction() -> impl Strategy<Value = VersionedTransaction> {
        let number = || prop_oneof![1 => 0..4_u8, 5 => 4..100_u8];
        let header =
            (1..4_u8, 0..2_u8, 0..4_u8).prop_map(|(signers, readonly_signed, readonly_unsigned)| MessageHeader {
                num_required_signatures: signers,
                num_readonly_signed_accounts: readonly_signed,
                num_readonly_unsigned_accounts: readonly_unsigned,
            });
        let data = prop_oneof![Just(vec![4, 0, 0, 0]), vec(any::<u8>(), 0..3)];
        let instruction =
            (0..6_u8, vec(0..7_u8, 0..3), data).prop_map(|(program_id_index, accounts, data)| CompiledInstruction {
                program_id_index,
                accounts,
                data,
            });
        let many = (119..128_u8).prop_map(|count| (100..100 + count).collect());
        let lookup = (number(), prop_oneof![vec(number(), 0..3), many], vec(number(), 0..3)).prop_map(
            |(table, writable_indexes, readonly_indexes)| MessageAddressTableLookup {
                account_key: key(table),
                writable_indexes,
                readonly_indexes,
            },
        );
        let parts = (
            header,
            vec(number().prop_map(key), 2..9),
            vec(instruction, 0..3),
            vec(lookup, 0..3),
        );
        (parts, 0..3, prop::bool::weighted(0.03)).prop_map(|(parts, version, has_extra_signature)| {
            let (header, account_keys, instructions, address_table_lookups) = parts;
            let recent_blockhash = Hash::new_from_array([7; 32]);
            let message = match version {
                0 => v0::Message {
                    header,
                    account_keys,
                    recent_blockhash,
                    instructions,
                    address_table_lookups,
                },
                1 => {
                    let (config, lifetime_specifier) = (v1::TransactionConfig::empty(), recent_blockhash);
                    let message = v1::Message {
                        header,
                        config,
                        lifetime_specifier,
                        account_keys,
                        instructions,
                    };
                    return signed(VersionedMessage::V1(message), has_extra_signature);
                }
                _ => {
                    let message = Message {
                        header,
                        account_keys,
                        recent_blockhash,
                        instructions,
                    };
                    return signed(VersionedMessage::Legacy(message), has_extra_signature);
                }
            };
            signed(VersionedMessage::V0(message), has_extra_signature)
        })
    }

    fn signed(message: VersionedMessage, has_extra_signature: bool) -> VersionedTransaction {
        let count = message.header().num_required_signatures + u8::from(has_extra_signature);
        VersionedTransaction {
            signatures: (0..count).map(|byte| Signature::from([byte; 64])).collect(),
            message,
        }
    }

    fn by_the_sdk(
        transaction: &VersionedTransaction,
        features: &Features,
    ) -> Result<SanitizedTransaction, TransactionError> {
        let sanitized = SanitizedVersionedTransaction::try_from(transaction.clone())?;
        let reserved = features.engine.reserved().into_iter().collect();
        let sanitized = SanitizedTransaction::try_new(sanitized, Hash::default(), false, Tables, &reserved)?;
        SanitizedTransaction::validate_account_locks(sanitized.message(), features.locks.accounts_max)?;
        Ok(sanitized)
    }

    /// Everything that the SVM can ask of a transaction.
    fn describe(tx: &impl SVMTransaction) -> String {
        let flags = |index| {
            [
                tx.is_writable(index),
                tx.is_signer(index),
                tx.is_invoked(index),
                tx.is_instruction_account(index),
            ]
        };
        let keys: Vec<&[u8; 32]> = tx.account_keys().iter().map(Pubkey::as_array).collect();
        let accounts = (
            keys,
            (0..140).map(flags).collect::<Vec<_>>(),
            tx.static_account_keys().len(),
            tx.fee_payer(),
        );
        let counts = (
            tx.num_transaction_signatures(),
            tx.num_ed25519_signatures(),
            tx.num_write_locks(),
        );
        let lookups = (
            tx.num_lookup_tables(),
            tx.message_address_table_lookups().collect::<Vec<_>>(),
        );
        let instructions = (tx.num_instructions(), tx.instructions_iter().collect::<Vec<_>>());
        let programs: Vec<_> = tx.program_instructions_iter().collect();
        let rest = (
            tx.version(),
            tx.recent_blockhash(),
            tx.get_durable_nonce(),
            tx.signature(),
            tx.signatures(),
        );
        format!("{accounts:?} {counts:?} {lookups:?} {instructions:?} {programs:?} {rest:?}")
    }

    #[test]
    fn a_view_agrees_with_the_sdks_sanitized_transaction_and_refuses_the_same() {
        let features = Features::new(Rules::V4_4, [(gates::increase_tx_account_lock_limit::ID, 0)].into());
        let (strategy, mut runner) = (transaction(), TestRunner::deterministic());
        let mut outcomes = BTreeSet::new();
        for _ in 0..4_000 {
            let transaction = strategy.new_tree(&mut runner).unwrap().current();
            let view = TransactionView::new(&transaction, Tables, &features.locks).map(|view| describe(&view));
            assert_eq!(
                view,
                by_the_sdk(&transaction, &features).map(|sdk| describe(&sdk)),
                "{transaction:?}"
            );
            outcomes.insert(format!("{:?}", view.err()));
        }
        assert_eq!(outcomes.len(), 5, "success and each refusal occur: {outcomes:?}");
    }
}
