//! What a transaction costs of its block (protocol/epochs.md#costs).

use super::fees;
use crate::rules::{Features, gates};
use solana_message::VersionedMessage;
use solana_sdk_ids::{system_program, vote};
use solana_system_interface::{
    MAX_PERMITTED_ACCOUNTS_DATA_ALLOCATIONS_PER_TRANSACTION, MAX_PERMITTED_DATA_LENGTH, instruction::SystemInstruction,
};
use solana_transaction::{sanitized::SanitizedTransaction, versioned::VersionedTransaction};

const SIGNATURE: u64 = 720;
const SECP256K1_SIGNATURE: u64 = 6_690;
const SECP256R1_SIGNATURE: u64 = 4_800;
const ED25519_SIGNATURE: u64 = 2_280;
/// The same with the gate for strict verification.
const ED25519_SIGNATURE_STRICT: u64 = 2_400;
const WRITE_LOCK: u64 = 300;
/// Bytes of instruction data for one unit.
const DATA_BYTES: u64 = 4;
/// Accounts are loaded in pages, at this price each.
const LOADED_PAGE_BYTES: u64 = 32 << 10;
const LOADED_PAGE: u64 = 8;
/// The system program reads no more than this of an instruction.
const SYSTEM_INSTRUCTION_BYTES_MAX: usize = 1_232;

/// What a transaction costs of its block, in compute units by part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Its signatures, and those that it has precompiles check.
    pub signatures: u64,
    /// The accounts that it asks to write.
    pub write_locks: u64,
    pub data: u64,
    /// What its programs use.
    pub programs: u64,
    /// The accounts that it loads.
    pub loaded_accounts: u64,
    /// Bytes that it allocates for new accounts. They have a limit of their own.
    pub allocated_bytes: u64,
    /// Whether it is a simple vote under the 3.1 rules, where all cost the same and share a limit of their own.
    pub is_vote: bool,
}

impl Cost {
    /// The cost of a simple vote, whatever it does.
    pub(crate) const VOTE: Self = Self {
        signatures: SIGNATURE,
        write_locks: 2 * WRITE_LOCK,
        data: 0,
        programs: 2_100,
        loaded_accounts: LOADED_PAGE,
        allocated_bytes: 0,
        is_vote: true,
    };

    /// The units that count.
    #[must_use]
    pub const fn units(&self) -> u64 {
        self.signatures + self.write_locks + self.data + self.programs + self.loaded_accounts
    }

    /// Whether a transaction is a simple vote.
    pub(crate) fn is_simple_vote(transaction: &VersionedTransaction) -> bool {
        let VersionedMessage::Legacy(message) = &transaction.message else { return false };
        let [instruction] = message.instructions.as_slice() else { return false };
        let program = message.account_keys.get(usize::from(instruction.program_id_index));
        transaction.signatures.len() < 3 && program.is_some_and(vote::check_id)
    }

    /// The fixed cost of a simple vote, unless votes are costed like other transactions.
    pub(crate) fn of_votes(features: &Features) -> Option<Self> {
        (!features.has(&gates::remove_simple_vote_from_cost_model::ID)).then_some(Self::VOTE)
    }

    /// The cost of a plain transfer.
    pub(crate) fn of_transfers(transaction: &VersionedTransaction, written: usize, units: u64, loaded: u32) -> Self {
        let data: usize = transaction.message.instructions().iter().map(|instruction| instruction.data.len()).sum();
        Self {
            signatures: SIGNATURE * transaction.signatures.len() as u64,
            write_locks: WRITE_LOCK * written as u64,
            data: data as u64 / DATA_BYTES,
            programs: units,
            loaded_accounts: loading(loaded),
            ..Self::default()
        }
    }

    /// The cost of an executed transaction: what its programs used, and the bytes of accounts that it loaded.
    pub(super) fn after(transaction: &SanitizedTransaction, features: &Features, units: u64, loaded: u32) -> Self {
        if let Some(vote) = transaction.is_simple_vote_transaction().then(|| Self::of_votes(features)).flatten() {
            return vote;
        }
        Self { programs: units, loaded_accounts: loading(loaded), ..Self::fixed(transaction, features) }
    }

    /// The most that a transaction can cost, as far as it sets limits itself.
    pub(crate) fn before(transaction: &SanitizedTransaction, features: &Features) -> Self {
        // With malformed limits it is refused, and costs nothing more.
        let budget = fees::budget(transaction, features);
        let (units, loaded) = budget.map_or((0, 0), |budget| (budget.units.into(), budget.loaded_bytes));
        Self::after(transaction, features, units, loaded)
    }

    /// The parts that do not depend on how it is executed.
    fn fixed(transaction: &SanitizedTransaction, features: &Features) -> Self {
        let message = transaction.message();
        let counts = fees::signatures(transaction, features);
        let is_strict = counts.num_ed25519_signatures > 0 && features.has(&gates::ed25519_precompile_verify_strict::ID);
        let data: usize = message.instructions().iter().map(|instruction| instruction.data.len()).sum();
        Self {
            signatures: counts.num_transaction_signatures * SIGNATURE
                + counts.num_secp256k1_signatures * SECP256K1_SIGNATURE
                + counts.num_ed25519_signatures * if is_strict { ED25519_SIGNATURE_STRICT } else { ED25519_SIGNATURE }
                + counts.num_secp256r1_signatures * SECP256R1_SIGNATURE,
            write_locks: message.num_write_locks() * WRITE_LOCK,
            data: data as u64 / DATA_BYTES,
            allocated_bytes: allocated(transaction, features),
            ..Self::default()
        }
    }
}

fn loading(bytes: u32) -> u64 {
    u64::from(bytes).div_ceil(LOADED_PAGE_BYTES) * LOADED_PAGE
}

/// Bytes that the transaction's own instructions ask the system program for. If one of these must fail, so does the
/// transaction, and nothing is allocated.
fn allocated(transaction: &SanitizedTransaction, features: &Features) -> u64 {
    let instructions = transaction.message().program_instructions_iter();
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
                if features.has(&gates::create_account_allow_prefund::ID) { space } else { return 0 }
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
