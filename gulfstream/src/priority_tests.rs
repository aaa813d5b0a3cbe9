//! Compares the order of transactions with that of Agave's cost model and fee calculation.

use crate::price;
use agave_feature_set::FeatureSet;
use proptest::{collection::vec, option, prelude::*, sample::select};
use solana_compute_budget_interface::ComputeBudgetInstruction;
use solana_cost_model::cost_model::CostModel;
use solana_instruction::{AccountMeta, Instruction};
use solana_message::{Message, SimpleAddressLoader, VersionedMessage, v1};
use solana_runtime_transaction::{runtime_transaction::RuntimeTransaction, transaction_meta::TransactionMeta as _};
use solana_sdk_ids::{
    bpf_loader_upgradeable, ed25519_program, secp256k1_program, secp256r1_program, stake, system_program, vote,
};
use solana_transaction::{
    sanitized::{MessageHash, SanitizedTransaction},
    versioned::VersionedTransaction,
};
use std::sync::LazyLock;
use sundog_types::{Hash, Pubkey, Signature};

const PAYER: Pubkey = Pubkey::new_from_array([200; 32]);
const PROGRAMS: [Pubkey; 8] = [
    system_program::ID,
    vote::ID,
    stake::ID,
    bpf_loader_upgradeable::ID,
    ed25519_program::ID,
    secp256k1_program::ID,
    secp256r1_program::ID,
    Pubkey::new_from_array([201; 32]),
];

/// The number by which Agave's scheduler ranks a transaction.
fn agave_priority(transaction: &VersionedTransaction) -> u64 {
    static FEATURES: LazyLock<FeatureSet> = LazyLock::new(FeatureSet::all_enabled);
    let transaction = RuntimeTransaction::<SanitizedTransaction>::try_create(
        transaction.clone(),
        MessageHash::Compute,
        None,
        SimpleAddressLoader::Disabled,
        &[].into(),
    );
    let transaction = transaction.expect("it is well formed");
    let limits = transaction.transaction_configuration(&FEATURES).expect("valid limits");

    let cost = CostModel::calculate_cost_for_executed_transaction(
        &transaction,
        limits.compute_unit_limit.into(),
        limits.loaded_accounts_data_size_limit,
        &FEATURES,
    );
    let fees = solana_fee::calculate_fee_details(
        &transaction,
        5_000,
        limits.priority_fee_lamports,
        solana_fee::FeeFeatures {},
    );
    let reward = fees.prioritization_fee() + fees.transaction_fee() / 2;
    reward * 1_000_000 / (cost.sum() + 1)
}

fn unsigned(message: VersionedMessage) -> VersionedTransaction {
    VersionedTransaction {
        signatures: vec![Signature::default(); message.header().num_required_signatures.into()],
        message,
    }
}

fn legacy(instructions: &[Instruction]) -> VersionedTransaction {
    unsigned(VersionedMessage::Legacy(Message::new(instructions, Some(&PAYER))))
}

fn instruction() -> impl Strategy<Value = Instruction> {
    let account = (1..9_u8, any::<bool>(), any::<bool>()).prop_map(|(key, is_signer, is_writable)| AccountMeta {
        pubkey: Pubkey::new_from_array([key; 32]),
        is_signer,
        is_writable,
    });
    (select(&PROGRAMS[..]), vec(account, 0..4), vec(any::<u8>(), 0..60))
        .prop_map(|(program, accounts, data)| Instruction::new_with_bytes(program, &data, accounts))
}

proptest! {
    #[test]
    fn a_transaction_has_agaves_priority(
        mut instructions in vec(instruction(), 1..9),
        units in option::of(0..2_000_000_u32),
        bid in option::of(0..10_000_000_u64),
        loaded_bytes in option::of(1..80_u32 << 20),
    ) {
        let config = v1::TransactionConfig {
            priority_fee: bid,
            compute_unit_limit: units,
            loaded_accounts_data_size_limit: loaded_bytes,
            heap_size: None,
        };
        let message = v1::Message::try_compile_with_config(&PAYER, &instructions, Hash::default(), config);
        let version_1 = unsigned(VersionedMessage::V1(message.expect("few accounts")));
        prop_assert_eq!(price(&version_1).priority(), agave_priority(&version_1));

        instructions.extend(units.map(ComputeBudgetInstruction::set_compute_unit_limit));
        instructions.extend(bid.map(ComputeBudgetInstruction::set_compute_unit_price));
        instructions.extend(loaded_bytes.map(ComputeBudgetInstruction::set_loaded_accounts_data_size_limit));
        let legacy = legacy(&instructions);
        prop_assert_eq!(price(&legacy).priority(), agave_priority(&legacy));
    }
}
