//! What one result says about the payment, read without the calm run's.
//!
//! An *affirmation* says that the payment went well, and a *caveat* casts doubt on it. A *denial* says that it has not
//! happened, in one of three ways:
//!
//! | denial | example |
//! |---|---|
//! | typed | the call throws `TransactionExpiredBlockheightExceededError` |
//! | bare | the call returns `{ ok: false }` |
//! | worded | the product throws `new Error("payment failed")` |

use super::{
    field::{Field, Token},
    vocabulary::{
        DENYING_ERROR_TYPES, Topic, is_one_word, is_open_label, is_open_message, names_bookkeeping, names_reason,
        names_status, says_doubt, says_generic_success, says_open, says_success,
    },
};
use crate::attach::results::CallResult;

/// How much a result says has gone well.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::search) enum Affirmation {
    /// Such as `true` or `ok: true`.
    Success,
    /// Such as `paid: true` or `status: 'confirmed'`.
    Landed,
}

/// The most that any field of the result affirms.
pub(in crate::search) fn affirmation(result: &CallResult) -> Option<Affirmation> {
    Field::all(result).filter_map(affirmation_of_field).max()
}

fn affirmation_of_field(field: Field<'_>) -> Option<Affirmation> {
    let name = field.name();
    // A flag speaks through its name, as in `paid: true`, and a label through its value, as in `status: 'paid'`.
    let said = match field.token {
        Token::Flag(true) if field.is_root() => return Some(Affirmation::Success),
        Token::Flag(true) => name,
        Token::Label(label) if is_one_word(label) => label,
        _ => return None,
    };
    if Topic::of(name) != Topic::Payment || names_bookkeeping(name) {
        return None;
    }

    if says_generic_success(said) {
        Some(Affirmation::Success)
    } else if says_success(said) {
        Some(Affirmation::Landed)
    } else {
        None
    }
}

/// Whether a result hands over a signature, without a field that affirms anything.
pub(in crate::search) fn is_receipt(result: &CallResult) -> bool {
    !result.signatures.is_empty() && affirmation(result).is_none()
}

/// Quotes the first caveat. With one, a call that only submits a transaction may be saying that it did no more.
pub(in crate::search) fn caveat(result: &CallResult) -> Option<String> {
    let field = Field::all(result).find(|field| is_caveat(*field))?;
    Some(field.to_string())
}

/// Whether a field casts doubt on the payment.
pub(super) fn is_caveat(field: Field<'_>) -> bool {
    let name = field.name();
    match (Topic::of(name), field.token) {
        // For example, `confirmed: false`.
        (Topic::Payment, Token::Flag(false)) => says_success(name) || names_status(name),
        // For example, `pending: true`.
        (Topic::Payment, Token::Flag(true)) => says_doubt(name),
        // For example, `status: 'pending'`.
        (Topic::Payment, Token::Label(status)) if names_status(name) => is_doubtful_status(name, status),
        // For example, `kind: 'submitted'`.
        (Topic::Payment | Topic::Unknown, Token::Label(label)) => says_doubt(label),
        // This includes `kycStatus: 'pending'`, which is the status of something else.
        _ => false,
    }
}

/// Every status casts doubt, unless it is one word that plainly means success.
fn is_doubtful_status(name: &str, status: &str) -> bool {
    // A postal address has a state too, such as 'CA'.
    if name == "state" && status.len() == "CA".len() && status == status.to_uppercase() {
        return false;
    }
    let is_plain_success = is_one_word(status) && says_success(status);
    !is_plain_success
}

/// Whether the call threw a stock client's error whose type states that the transaction will never land.
pub(in crate::search) fn is_typed_denial(result: &CallResult) -> bool {
    let error_type = result.error_type.as_deref();
    error_type.is_some_and(|name| DENYING_ERROR_TYPES.contains(&name))
}

/// Whether a returned failure is only a false flag, without a field that might qualify it.
pub(in crate::search) fn is_bare_denial(result: &CallResult) -> bool {
    let has_false_flag = Field::all(result).any(|field| field.token == Token::Flag(false));
    result.has_failed && has_false_flag && !Field::all(result).any(may_qualify_denial)
}

/// For example, `retryable: true`, `reason: 'timeout'` or `status: 'pending'` next to `ok: false`.
fn may_qualify_denial(field: Field<'_>) -> bool {
    match field.token {
        Token::Flag(true) => true,
        Token::Flag(false) | Token::Null => false,
        _ if field.is_root() => false,
        _ => names_reason(field.name()) || is_caveat(field),
    }
}

/// Quotes an error and its labels, if the product's own words may deny a transaction whose signature the caller has.
///
/// A denial can be worded in any way, so every error counts that does not expressly leave the outcome open.
pub(in crate::search) fn worded_denial(result: &CallResult, error: &str) -> Option<String> {
    // A dependency's error only says that a request failed, unless it is a typed denial.
    if result.is_passed_on {
        return None;
    }
    if is_open_message(error) || Field::all(result).any(leaves_outcome_open) {
        return None;
    }

    let labels: String = Field::all(result)
        .filter(|field| meaningful_label(*field).is_some())
        .map(|field| format!(", {field}"))
        .collect();
    Some(format!("\"{error}\"{labels}"))
}

/// For example, `pending: true` or `code: 'unconfirmed'`.
fn leaves_outcome_open(field: Field<'_>) -> bool {
    if field.token == Token::Flag(true) {
        says_open(field.name())
    } else {
        meaningful_label(field).is_some_and(is_open_label)
    }
}

/// The field's label, unless it is bookkeeping such as an id.
fn meaningful_label(field: Field<'_>) -> Option<&str> {
    match field.token {
        Token::Label(label) if !names_bookkeeping(field.name()) => Some(label),
        _ => None,
    }
}
