//! The parts of a transaction's cost that depend on feature gates (protocol/banks.md#costs).

use super::{Features, TransactionView, fees};
use crate::rules::gates;
use solana_sdk_ids::system_program;
use solana_svm_transaction::svm_message::SVMStaticMessage as _;
use solana_system_interface::{
    MAX_PERMITTED_ACCOUNTS_DATA_ALLOCATIONS_PER_TRANSACTION, MAX_PERMITTED_DATA_LENGTH, instruction::SystemInstruction,
};
use sundog_types::cost::{Cost, ED25519_SIGNATURE, SECP256K1_SIGNATURE, SECP256R1_SIGNATURE};

/// The cost of an Ed25519 signature without the gate for strict verification.
const ED25519_SIGNATURE_LAX: u64 = 2_280;
/// The system program reads no more than this of an instruction.
const SYSTEM_INSTRUCTION_BYTES_MAX: usize = 1_232;

/// The fixed cost of a simple vote, unless votes are costed like other transactions.
fn of_votes(features: &Features) -> Option<Cost> {
    (!features.has(&gates::remove_simple_vote_from_cost_model::ID)).then_some(Cost::VOTE)
}

/// The cost of an executed transaction: what its programs used, and the bytes of accounts that it loaded.
pub(super) fn after(transaction: &TransactionView<'_>, features: &Features, units: u64, loaded: u32) -> Cost {
    if transaction.is_costed_as_vote()
        && let Some(vote) = of_votes(features)
    {
        return vote;
    }
    let counts = fees::signatures(transaction, features);
    let is_strict = counts.num_ed25519_signatures > 0 && features.has(&gates::ed25519_precompile_verify_strict::ID);
    let signers = counts.num_transaction_signatures as usize;
    let mut cost = Cost::of(
        signers,
        transaction.instructions(),
        transaction.num_write_locks(),
        units,
        loaded,
    );
    cost.signatures += counts.num_secp256k1_signatures * SECP256K1_SIGNATURE
        + counts.num_ed25519_signatures
            * if is_strict {
                ED25519_SIGNATURE
            } else {
                ED25519_SIGNATURE_LAX
            }
        + counts.num_secp256r1_signatures * SECP256R1_SIGNATURE;
    cost.allocated_bytes = allocated(transaction, features);
    cost
}

/// The most that a transaction can cost, as far as it sets limits itself.
pub(crate) fn before(transaction: &TransactionView<'_>, features: &Features) -> Cost {
    // With malformed limits it is refused, and costs nothing more.
    let budget = fees::budget(transaction, features);
    let (units, loaded) = budget.map_or((0, 0), |budget| (budget.units.into(), budget.loaded_bytes));
    after(transaction, features, units, loaded)
}

/// Bytes that the transaction's own instructions ask the system program for. If one of these must fail, so does the
/// transaction, and nothing is allocated.
fn allocated(transaction: &TransactionView<'_>, features: &Features) -> u64 {
    let instructions = transaction.program_instructions_iter();
    let mut sum = 0;
    for (_, instruction) in instructions.filter(|(program, _)| system_program::check_id(program)) {
        let data = &instruction.data[..instruction.data.len().min(SYSTEM_INSTRUCTION_BYTES_MAX)];
        let space = match bincode::deserialize(data) {
            Ok(
                SystemInstruction::CreateAccount { space, .. }
                | SystemInstruction::CreateAccountWithSeed { space, .. }
                | SystemInstruction::Allocate { space }
                | SystemInstruction::AllocateWithSeed { space, .. },
            ) => space,
            Ok(SystemInstruction::CreateAccountAllowPrefund { space, .. }) => {
                if features.has(&gates::create_account_allow_prefund::ID) {
                    space
                } else {
                    return 0;
                }
            }
            Ok(_) => 0,
            Err(_) => return 0,
        };
        if space > MAX_PERMITTED_DATA_LENGTH {
            return 0;
        }
        sum += space;
    }
    sum.min(MAX_PERMITTED_ACCOUNTS_DATA_ALLOCATIONS_PER_TRANSACTION as u64)
}
