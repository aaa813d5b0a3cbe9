//! The limits and fees of a transaction, and the checks before it is executed.

use super::{Checked, Features, TransactionView, engine::Budget};
use crate::rules::gates;
use solana_fee::{SignatureCounts, calculate_signature_fee};
use solana_fee_structure::FeeDetails;
use solana_message::VersionedMessage;
use solana_transaction_error::TransactionError;
use sundog_types::{Pubkey, cost::LAMPORTS_PER_SIGNATURE, transaction::Requested};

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

pub(super) fn budget(tx: &TransactionView<'_>, features: &Features) -> Result<Budget, TransactionError> {
    match tx.message() {
        VersionedMessage::V1(message) => {
            let requested = Requested::of(&message.config);
            let Requested {
                units,
                priority_fee,
                heap_bytes,
                loaded_bytes,
                ..
            } = requested;
            Ok(Budget {
                units,
                unit_price: requested.unit_price(),
                priority_fee,
                heap_bytes,
                loaded_bytes,
            })
        }
        message => features
            .engine
            .budget(message.static_account_keys(), message.instructions()),
    }
}

/// The signatures that a transaction pays for: its own, and those that it has precompiles check.
pub(super) fn signatures(tx: &TransactionView<'_>, features: &Features) -> SignatureCounts {
    let mut counts = SignatureCounts::from(tx);
    if counts.num_secp256r1_signatures > 0 && !features.has(&gates::enable_secp256r1_precompile::ID) {
        counts.num_secp256r1_signatures = 0;
    }
    counts
}

fn fees(tx: &TransactionView<'_>, budget: &Budget, features: &Features) -> FeeDetails {
    FeeDetails::new(
        calculate_signature_fee(signatures(tx, features), LAMPORTS_PER_SIGNATURE),
        budget.priority_fee,
    )
}

/// What a transaction requests and pays, assuming that its blockhash is not free of charge.
pub(crate) fn quote(tx: &TransactionView<'_>, features: &Features) -> Result<Quote, TransactionError> {
    let budget = budget(tx, features)?;
    let fees = fees(tx, &budget, features);
    Ok(Quote {
        compute_unit_limit: budget.units,
        compute_unit_price: budget.unit_price,
        heap_bytes: budget.heap_bytes,
        loaded_bytes_max: budget.loaded_bytes,
        base_fee: fees.transaction_fee(),
        priority_fee: fees.prioritization_fee(),
    })
}

/// Checks the compute budget instructions and computes the fee. `age` returns the nonce account, if the transaction
/// uses one, and the lamports per signature of its blockhash. `compute_unit_limit` replaces the requested limit
/// for execution, but not for the fee, as in Agave.
pub(crate) fn check(
    tx: &TransactionView<'_>,
    features: &Features,
    compute_unit_limit: Option<u32>,
    age: impl FnOnce() -> Result<(Option<Pubkey>, u64), TransactionError>,
) -> Result<Checked, TransactionError> {
    let mut budget = budget(tx, features)?;
    let (nonce, lamports_per_signature) = age()?;
    let fees = if features.is_free(lamports_per_signature) {
        FeeDetails::default()
    } else {
        fees(tx, &budget, features)
    };
    // Votes are exempt, or a low limit would halt the cluster.
    if let Some(units) = compute_unit_limit.filter(|_| !tx.is_costed_as_vote()) {
        budget.units = units;
    }
    Ok(Checked { nonce, budget, fees })
}
