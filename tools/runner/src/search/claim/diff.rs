//! How a call's result differs from its result in the *calm run*, which has no faults.
//!
//! The product may name its fields in another language, so a field with an unknown name counts too, but only if a fault
//! changes it and a second calm run does not.

use super::{
    claims::{affirmation, is_caveat},
    field::{Field, Token, path_names},
    vocabulary::{names_bookkeeping, names_error_count, names_outcome, says_success},
};
use crate::attach::results::CallResult;
use std::collections::BTreeSet;

/// How a returned value differs from the calm run's, from the least telling way to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::search) enum Change {
    /// A small number has changed, which may count payments or failures.
    Count,
    /// A field was added or removed, or has another type or length.
    Structure,
    /// A label has changed, or a flag of unknown meaning has become false.
    Wording,
    /// The result has become null, or a flag that states success has become false.
    Withdrawn,
}

/// The most telling change, and a description that quotes it.
pub(in crate::search) fn change(result: &CallResult, calm: &CallResult) -> Option<(Change, String)> {
    let mut most_telling: Option<(Change, String)> = None;
    for path in changed_paths(result, calm) {
        let field = Field::at(result, path);
        let usual = Field::at(calm, path).token;
        if is_noise(field, usual) {
            continue;
        }

        if let Some(change) = classify_change(result, field, usual)
            && most_telling.as_ref().is_none_or(|(known, _)| change > *known)
        {
            most_telling = Some((change, format!("{field} instead of {usual}")));
        }
    }
    most_telling
}

/// Whether a field that was `usual` in the calm run is expected to change, because it is random or bookkeeping.
fn is_noise(field: Field<'_>, usual: Token<'_>) -> bool {
    // Any field counts once it is empty or casts doubt. A missing order id can be the way to say that nothing was paid.
    let is_empty = matches!(field.token, Token::Null | Token::Label(""));
    if is_empty || is_caveat(field) {
        return false;
    }
    usual == Token::Varying || names_bookkeeping(field.name())
}

/// Classifies one field of `result` that was `usual` in the calm run. Returns `None` if the change means nothing.
fn classify_change(result: &CallResult, field: Field<'_>, usual: Token<'_>) -> Option<Change> {
    use Token::{Digit, Flag, Label, Null, Number};
    match (usual, field.token) {
        (Flag(true), Flag(false)) if field.is_root() || says_success(field.name()) => Some(Change::Withdrawn),
        (_, Null) if field.is_root() => Some(Change::Withdrawn),
        (Flag(true), Flag(false)) | (_, Label(_)) => Some(Change::Wording),
        (Number, Digit(0)) => Some(Change::Count),
        // A slot or a duration can have any size.
        (Number, Digit(_)) | (Digit(_), Number) => None,
        // A fault makes a call try harder, so a count of its polls or retries grows.
        (Digit(before), Digit(after)) if after > before && !may_count_failures(result, field.name(), before) => None,
        (Digit(_), Digit(_)) => Some(Change::Count),
        _ => Some(Change::Structure),
    }
}

/// Whether a count that has grown from `usual` may count failures, and not the call's effort.
fn may_count_failures(result: &CallResult, name: &str, usual: u8) -> bool {
    if names_outcome(name) || names_error_count(name) {
        return true;
    }
    // Under any name, it may if it is zero when all goes well, and the result affirms no success.
    usual == 0 && affirmation(result).is_none()
}

/// The fields that differ, apart from those of a list whose items have only changed places.
fn changed_paths<'a>(result: &'a CallResult, calm: &'a CallResult) -> BTreeSet<&'a str> {
    if result.shape.is_empty() || calm.shape.is_empty() {
        return BTreeSet::new();
    }

    let paths = calm.shape.keys().chain(result.shape.keys()).map(String::as_str);
    paths
        .filter(|path| Field::at(result, path).token != Field::at(calm, path).token)
        .filter(|path| tokens_across_items(result, path) != tokens_across_items(calm, path))
        .collect()
}

/// The sorted tokens of one field in all items of a list: for `result.0.status`, also that of `result.1.status`.
fn tokens_across_items<'a>(result: &'a CallResult, path: &str) -> Vec<Token<'a>> {
    let mut tokens: Vec<_> = Field::all(result)
        .filter(|field| path_names(field.path).eq(path_names(path)))
        .map(|field| field.token)
        .collect();
    tokens.sort();
    tokens
}

/// Whether the result has a list where the calm run has a shorter one, or a value that is no list.
pub(in crate::search) fn has_longer_list(result: &CallResult, calm: &CallResult) -> bool {
    Field::all(calm).any(|usual| match (usual.token, Field::at(result, usual.path).token) {
        (Token::List(before), Token::List(after)) => after > before,
        (_, Token::List(_)) => true,
        _ => false,
    })
}

/// Whether the result has a label under an unknown name. Only a second calm run can tell if that label is random.
pub(in crate::search) fn has_unknown_label(calm: &CallResult) -> bool {
    let is_known = |name| names_outcome(name) || names_bookkeeping(name);
    Field::all(calm).any(|field| matches!(field.token, Token::Label(_)) && !is_known(field.name()))
}

/// Marks the strings and flags that differ in a second calm run, so that no verdict rests on them. A field that is
/// named like an outcome is never marked.
pub(in crate::search) fn mark_varying(calm: &mut CallResult, again: &CallResult) {
    let is_string_or_flag = |field: Field<'_>| matches!(field.token, Token::Label(_) | Token::Text | Token::Flag(_));
    let mut varying = Vec::new();
    for path in changed_paths(again, calm) {
        let first = Field::at(calm, path);
        let second = Field::at(again, path);
        if is_string_or_flag(first) && is_string_or_flag(second) && !names_outcome(first.name()) {
            varying.push(path.to_owned());
        }
    }

    for path in varying {
        calm.shape.insert(path, Token::Varying.to_string());
    }
}
