//! Names the fee payer and the amount behind an error that keeps a transaction out of a block.

use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use sundog_runtime::Bank;

/// Whether an error says that the fee payer cannot pay.
pub(crate) const fn is_about_payer(error: &TransactionError) -> bool {
    matches!(
        error,
        TransactionError::AccountNotFound
            | TransactionError::InsufficientFundsForFee
            | TransactionError::InsufficientFundsForRent { account_index: 0 }
            | TransactionError::InvalidAccountForFee
    )
}

/// The error's text with the fee payer and what it lacks. `None` if the error has another cause, or if the payer's
/// balance in this bank does not account for it.
#[must_use]
pub fn fee_payer_problem(bank: &Bank, transaction: &VersionedTransaction, error: &TransactionError) -> Option<String> {
    if !is_about_payer(error) {
        return None;
    }

    let payer = transaction.message.static_account_keys().first()?;
    let quote = bank.quote(&transaction.message).ok()?;
    let fee = quote.base_fee.saturating_add(quote.priority_fee);
    let detail = match error {
        TransactionError::AccountNotFound => format!("has no lamports, and the fee is {fee}"),
        TransactionError::InvalidAccountForFee => "is not a plain system account or a nonce account".to_owned(),
        TransactionError::InsufficientFundsForFee => {
            let balance = bank.balance(payer);
            if balance == 0 || balance >= fee {
                return None;
            }
            let missing = fee - balance;
            format!("has {balance} lamports, and the fee is {fee} ({missing} missing)")
        }
        // `InsufficientFundsForRent`: the fee would leave a balance that is neither zero nor rent-exempt.
        _ => {
            let balance = bank.balance(payer);
            let minimum = bank.rent_minimum(0);
            let left = balance.checked_sub(fee).filter(|left| (1..minimum).contains(left))?;
            format!(
                "would keep {left} lamports after the fee, and needs {minimum} ({} missing)",
                minimum - left
            )
        }
    };
    Some(format!(
        "{}: the fee payer {payer} {detail}",
        error.to_string().trim_end_matches('.')
    ))
}
