//! The limits and fees of a transaction, and the checks before it is executed.

use super::{Features, adapter::Lent};
use agave_feature_set::require_static_nonce_account;
use solana_compute_budget::compute_budget_limits::ComputeBudgetLimits;
use solana_compute_budget_instruction::instructions_processor::process_compute_budget_instructions;
use solana_fee::{FeeFeatures, calculate_fee_details};
use solana_fee_structure::FeeDetails;
use solana_svm::account_loader::CheckedTransactionDetails;
use solana_svm_transaction::svm_message::SVMMessage as _;
use solana_transaction::sanitized::SanitizedTransaction;
use solana_transaction_error::TransactionError;
use sundog_types::Pubkey;

/// The fee per signature, in lamports.
pub const LAMPORTS_PER_SIGNATURE: u64 = 5_000;

/// What the checks before execution found out about a transaction.
pub(crate) type Checked = CheckedTransactionDetails;

/// What a transaction requests and pays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quote {
    /// The most compute units it may use.
    pub compute_unit_limit: u32,
    /// The priority price per compute unit, in micro-lamports.
    pub compute_unit_price: u64,
    pub heap_bytes: u32,
    /// The most bytes of accounts it may load.
    pub loaded_bytes_max: u32,
    /// The fee for its signatures, in lamports.
    pub base_fee: u64,
    /// The fee for its priority, in lamports.
    pub priority_fee: u64,
}

pub(super) fn limits(
    transaction: &SanitizedTransaction,
    features: &Features,
) -> Result<ComputeBudgetLimits, TransactionError> {
    process_compute_budget_instructions(Lent::new(transaction).program_instructions_iter(), &features.set)
}

fn fees(tx: &SanitizedTransaction, limits: &ComputeBudgetLimits, features: &Features) -> FeeDetails {
    let priority = limits.get_prioritization_fee();
    let lent = Lent::new(tx);
    calculate_fee_details(&lent, false, LAMPORTS_PER_SIGNATURE, priority, FeeFeatures::from(&features.set))
}

/// What a transaction requests and pays, assuming that its blockhash is not free of charge.
pub(crate) fn quote(tx: &SanitizedTransaction, features: &Features) -> Result<Quote, TransactionError> {
    let limits = limits(tx, features)?;
    let fees = fees(tx, &limits, features);
    Ok(Quote {
        compute_unit_limit: limits.compute_unit_limit,
        compute_unit_price: limits.compute_unit_price,
        heap_bytes: limits.updated_heap_bytes,
        loaded_bytes_max: limits.loaded_accounts_bytes.get(),
        base_fee: fees.transaction_fee(),
        priority_fee: fees.prioritization_fee(),
    })
}

/// Checks the compute budget instructions and computes the fee. `age` returns the nonce account, if the transaction
/// uses one, and the lamports per signature of its blockhash. `compute_unit_limit` replaces the requested limit
/// for execution, but not for the fee, as in Agave.
pub(crate) fn check(
    tx: &SanitizedTransaction,
    features: &Features,
    compute_unit_limit: Option<u32>,
    age: impl FnOnce() -> Result<(Option<Pubkey>, u64), TransactionError>,
) -> Result<Checked, TransactionError> {
    let limits = limits(tx, features)?;
    let (nonce, lamports_per_signature) = age()?;
    let fees = if lamports_per_signature == 0 { FeeDetails::default() } else { fees(tx, &limits, features) };
    let bytes = limits.loaded_accounts_bytes;
    let mut limits = limits.get_compute_budget_and_limits(bytes, fees, features.deep_calls);
    // Votes are exempt, or a low limit would halt the cluster.
    if let Some(units) = compute_unit_limit.filter(|_| !tx.is_simple_vote_transaction()) {
        limits.budget.compute_unit_limit = units.into();
    }
    Ok(Checked::new(nonce, limits))
}

/// The nonce account that a transaction uses in place of a recent blockhash.
pub(crate) fn durable_nonce(tx: &SanitizedTransaction, features: &Features) -> Option<Pubkey> {
    let only_static = features.set.is_active(&require_static_nonce_account::ID);
    Lent::new(tx).get_durable_nonce(only_static).copied()
}
