//! What a call's result claims, judging by its structure and by how it differs from the calm run's.

use crate::attach::results::CallResult;

/// The stock clients' errors that name a transaction, and state that it has not landed and never will.
const DENIALS: [&str; 3] =
    ["TransactionExpiredBlockheightExceededError", "TransactionExpiredNonceInvalidError", "SendTransactionError"];

/// How a returned value differs from the calm run's, from the least telling way to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// It may count payments, or only attempts.
    Count,
    /// A field has come or gone, or has another type or length.
    Structure,
    Wording,
    /// The result has become null, or one of its flags has become false.
    Withdrawn,
}

/// The most telling change, and a description that quotes it.
pub(super) fn change(result: &CallResult, calm: &CallResult) -> Option<(Change, String)> {
    if result.shape.is_empty() || calm.shape.is_empty() {
        return None;
    }

    let is_digit = |token: &str| token.parse::<u8>().is_ok();
    let mut most: Option<(Change, String)> = None;
    for path in calm.shape.keys().chain(result.shape.keys()) {
        let [now, before] = [result, calm].map(|each| each.shape.get(path).map_or("null", String::as_str));
        let change = match (before, now) {
            _ if before == now => continue,
            ("true", "false") => Change::Withdrawn,
            (_, "null") if path == "result" => Change::Withdrawn,
            _ if now.starts_with('\'') => Change::Wording,
            ("number", "0") => Change::Count,
            // A slot or a duration can have any size.
            ("number", other) | (other, "number") if is_digit(other) => continue,
            _ if is_digit(before) && is_digit(now) => Change::Count,
            _ => Change::Structure,
        };
        if most.as_ref().is_none_or(|(known, _)| change > *known) {
            most = Some((change, format!("{path} was {now} instead of {before}")));
        }
    }
    most
}

/// A label or a false flag, with which a call that only submits may be saying so.
pub(super) fn reservation(result: &CallResult) -> Option<String> {
    let (path, token) = result.shape.iter().find(|(_, token)| *token == "false" || token.starts_with('\''))?;
    Some(format!("{path} was {token}"))
}

/// Whether a result hands over a signature, without a flag that says more.
pub(super) fn is_receipt(result: &CallResult) -> bool {
    !result.signatures.is_empty() && result.shape.values().all(|token| token != "true")
}

pub(super) fn has_longer_list(result: &CallResult, calm: &CallResult) -> bool {
    let length = |of: &CallResult, path: &String| of.shape.get(path)?.strip_prefix("list of ")?.parse::<usize>().ok();
    calm.shape.keys().any(|path| length(result, path) > length(calm, path))
}

pub(super) fn is_denial(result: &CallResult) -> bool {
    result.error_type.as_deref().is_some_and(|name| DENIALS.contains(&name))
}
