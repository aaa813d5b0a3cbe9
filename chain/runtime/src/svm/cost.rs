//! What a transaction costs of its block (protocol/epochs.md#costs).

use super::{Features, adapter::Lent, fees};
use agave_feature_set::{
    ed25519_precompile_verify_strict, enable_secp256r1_precompile, raise_account_cu_limit, raise_block_limits_to_100m,
};
use solana_message::VersionedMessage;
use solana_sdk_ids::{system_program, vote};
use solana_svm_transaction::svm_message::SVMMessage;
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
    /// Whether it is a simple vote. All of these cost the same, and together they have a limit of their own.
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

    /// The cost of a simple vote, if the transaction is one.
    pub(crate) fn of_vote(transaction: &VersionedTransaction) -> Option<Self> {
        let VersionedMessage::Legacy(message) = &transaction.message else { return None };
        let [instruction] = message.instructions.as_slice() else { return None };
        let program = message.account_keys.get(usize::from(instruction.program_id_index))?;
        (transaction.signatures.len() < 3 && vote::check_id(program)).then_some(Self::VOTE)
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
        if transaction.is_simple_vote_transaction() {
            return Self::VOTE;
        }
        Self { programs: units, loaded_accounts: loading(loaded), ..Self::fixed(transaction, features) }
    }

    /// The most that a transaction can cost, as far as it sets limits itself.
    pub(crate) fn before(transaction: &SanitizedTransaction, features: &Features) -> Self {
        // With malformed limits it is refused, and costs nothing more.
        let limits = fees::limits(transaction, features).ok();
        let (units, loaded) =
            limits.map_or((0, 0), |limits| (limits.compute_unit_limit.into(), limits.loaded_accounts_bytes.get()));
        Self::after(transaction, features, units, loaded)
    }

    /// The parts that do not depend on how it is executed.
    fn fixed(transaction: &SanitizedTransaction, features: &Features) -> Self {
        let lent = Lent::new(transaction);
        let is_active = |gate| features.set.is_active(gate);
        let strict = is_active(&ed25519_precompile_verify_strict::ID);
        let secp256r1 = if is_active(&enable_secp256r1_precompile::ID) { SECP256R1_SIGNATURE } else { 0 };
        let data: usize = lent.instructions_iter().map(|instruction| instruction.data.len()).sum();
        Self {
            signatures: lent.num_transaction_signatures() * SIGNATURE
                + lent.num_secp256k1_signatures() * SECP256K1_SIGNATURE
                + lent.num_ed25519_signatures() * if strict { ED25519_SIGNATURE_STRICT } else { ED25519_SIGNATURE }
                + lent.num_secp256r1_signatures() * secp256r1,
            write_locks: lent.num_write_locks() * WRITE_LOCK,
            data: data as u64 / DATA_BYTES,
            allocated_bytes: allocated(&lent),
            ..Self::default()
        }
    }
}

fn loading(bytes: u32) -> u64 {
    u64::from(bytes).div_ceil(LOADED_PAGE_BYTES) * LOADED_PAGE
}

/// Bytes that the transaction's own instructions ask the system program for. If one of these must fail, so does the
/// transaction, and nothing is allocated.
fn allocated(lent: &Lent<'_>) -> u64 {
    let mut sum = 0;
    for (_, instruction) in lent.program_instructions_iter().filter(|(program, _)| system_program::check_id(program)) {
        match bincode::deserialize(instruction.data) {
            Ok(
                SystemInstruction::CreateAccount { space, .. }
                | SystemInstruction::CreateAccountWithSeed { space, .. }
                | SystemInstruction::Allocate { space }
                | SystemInstruction::AllocateWithSeed { space, .. },
            ) => {
                if space > MAX_PERMITTED_DATA_LENGTH {
                    return 0;
                }
                sum += space;
            }
            Ok(_) => {}
            Err(_) => return 0,
        }
    }
    sum.min(MAX_PERMITTED_ACCOUNTS_DATA_ALLOCATIONS_PER_TRANSACTION as u64)
}

/// What fits into a block, in compute units.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) block: u64,
    /// For all transactions that write the same account, and for one alone.
    pub(crate) account: u64,
    pub(crate) votes: u64,
}

impl Limits {
    pub(super) fn read(set: &agave_feature_set::FeatureSet) -> Self {
        let block = if set.is_active(&raise_block_limits_to_100m::ID) { 100_000_000 } else { 60_000_000 };
        let account = if set.is_active(&raise_account_cu_limit::ID) { block / 100 * 40 } else { 12_000_000 };
        Self { block, account, votes: 36_000_000 }
    }
}
