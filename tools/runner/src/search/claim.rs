//! What a call's result claims, judging by its structure and by how it differs from the calm run's.
//!
//! The *calm run* has no faults. A result is flattened into *paths*, such as `result.status`. Each has a *token* that
//! stands for its value, such as `true`, `null` or `list of 3`. The numbers 0 to 9 stand for themselves, and any other
//! is `number`. A short string of words is a *label*, such as `'paid'`, and any other string is `text`.
//!
//! A field's name says whether it states the outcome, is bookkeeping, or is unknown. The product may name its fields in
//! another language, so an unknown field counts too, but only if a fault changes it and a second calm run does not.

use crate::attach::results::CallResult;
use std::collections::BTreeSet;

/// The stock clients' errors that name a transaction, and state that it has not landed and never will.
const DENIALS: [&str; 3] = [
    "TransactionExpiredBlockheightExceededError",
    "TransactionExpiredNonceInvalidError",
    "SendTransactionError",
];

/// The names of fields whose label is the outcome.
const STATUS_WORDS: &str = "status state outcome result stage phase estado statut stato zustand";
/// The words that say that something has succeeded.
const DONE_WORDS: &str = "success successful succeeded ok confirmed finalized final landed settled paid complete completed \
    done executed included verified";
/// The words that leave the outcome open.
const OPEN_WORDS: &str = "pending unconfirmed unknown uncertain unsettled submitted sent broadcast broadcasted queued \
    accepted processing progress flight waiting awaiting confirming may might";
const FAILURE_WORDS: &str =
    "fail failed failure expired dropped rejected declined canceled cancelled unpaid reverted timeout";
/// The other words in the name of a field that is about the payment, as `isTxSent` is and `emailSent` is not.
const SUBJECT_WORDS: &str = "is was has have been not yet still fully in on at for to of chain onchain network cluster \
    solana tx txs txn transaction transactions sig signature payment pay payout transfer send submit submission confirm \
    confirmation commitment settlement execution land deposit withdrawal refund charge purchase order swap trade mint \
    burn stake claim bundle airdrop all current last code text message";
/// The last words of names that identify a call or describe its effort.
const BOOKKEEPING_WORDS: &str = "id uuid order ref reference nonce attempt attempts retries retried tries polls resends \
    resent cached elapsed duration latency ms preflight confirmations";
/// The words for success that may mean no more than "the request went through".
const GENERIC_WORDS: &str = "success successful succeeded ok done complete completed executed verified";
/// The names of fields that explain a failure.
const REASON_WORDS: &str = "error err reason message cause code";
/// The phrases with which an error message leaves the outcome open. A denial can be worded in any way, so a message
/// without one of these may be a denial.
const OPEN_PHRASES: &str = "pending, unconfirmed, uncertain, unsettled, is unknown, outcome unknown, unknown outcome, \
    status unknown, may still, might still, may have, might have";

/// Stands for the value of a field that differs between calm runs.
const VARIES: &str = "varying";
/// The path of the returned value itself.
const ROOT: &str = "result";

/// How a returned value differs from the calm run's, from the least telling way to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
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
pub(super) fn change(result: &CallResult, calm: &CallResult) -> Option<(Change, String)> {
    let mut most_telling: Option<(Change, String)> = None;
    for path in changed_paths(result, calm) {
        let actual = token(result, path);
        let usual = token(calm, path);
        // A random or bookkeeping field is ignored, unless it is now empty or expresses doubt. A missing order id, for
        // example, can be the product's way to say that nothing was paid.
        let is_noise = usual == VARIES || is_bookkeeping(path);
        if is_noise && !matches!(actual, "null" | "''") && !is_caveat(path, actual) {
            continue;
        }

        if let Some(change) = classify_change(result, path, usual, actual)
            && most_telling.as_ref().is_none_or(|(known, _)| change > *known)
        {
            most_telling = Some((change, format!("{path} was {actual} instead of {usual}")));
        }
    }
    most_telling
}

/// Classifies one field of `result` that was `usual` in the calm run. Returns `None` if the change means nothing.
fn classify_change(result: &CallResult, path: &str, usual: &str, actual: &str) -> Option<Change> {
    let is_digit = |token: &str| token.parse::<u8>().is_ok();
    match (usual, actual) {
        ("true", "false") if path == ROOT || has_word(field_name(path), DONE_WORDS) => Some(Change::Withdrawn),
        (_, "null") if path == ROOT => Some(Change::Withdrawn),
        ("true", "false") => Some(Change::Wording),
        _ if is_label(actual) => Some(Change::Wording),
        ("number", "0") => Some(Change::Count),
        // A slot or a duration can have any size.
        ("number", other) | (other, "number") if is_digit(other) => None,
        _ if is_digit(usual) && is_digit(actual) => {
            if counts_effort(result, path, usual, actual) {
                None
            } else {
                Some(Change::Count)
            }
        }
        _ => Some(Change::Structure),
    }
}

/// Whether a digit that has changed counts the call's effort, such as its polls. A fault makes a call try harder, so a
/// digit that has grown does. The exceptions may count failures: one that is named like an outcome or an error, and one
/// that was zero, in a result that affirms no success.
fn counts_effort(result: &CallResult, path: &str, usual: &str, actual: &str) -> bool {
    let is_about_failures = states_outcome(path) || has_word(field_name(path), "error errors failures");
    actual > usual && !is_about_failures && (usual != "0" || affirmation(result).is_some())
}

/// The fields that differ, apart from those of a list whose items have only changed places.
fn changed_paths<'a>(result: &'a CallResult, calm: &'a CallResult) -> BTreeSet<&'a str> {
    if result.shape.is_empty() || calm.shape.is_empty() {
        return BTreeSet::new();
    }

    let tokens_across_items = |of: &'a CallResult, path: &str| {
        let fields = of
            .shape
            .iter()
            .filter(|(other, _)| path_names(other).eq(path_names(path)));
        let mut tokens: Vec<_> = fields.map(|(_, token)| token).collect();
        tokens.sort();
        tokens
    };
    let paths = calm.shape.keys().chain(result.shape.keys()).map(String::as_str);
    paths
        .filter(|path| token(result, path) != token(calm, path))
        .filter(|path| tokens_across_items(result, path) != tokens_across_items(calm, path))
        .collect()
}

/// Whether only a second calm run can tell if one of its labels is random.
pub(super) fn has_unknown_label(calm: &CallResult) -> bool {
    calm.shape
        .iter()
        .any(|(path, token)| is_label(token) && !states_outcome(path) && !is_bookkeeping(path))
}

/// Marks the labels and flags that differ in another calm run, so that no verdict rests on them.
pub(super) fn mark_varying(calm: &mut CallResult, again: &CallResult) {
    let is_scalar = |token: &str| is_label(token) || matches!(token, "text" | "true" | "false");
    let mut paths = changed_paths(again, calm);
    paths.retain(|path| !states_outcome(path) && is_scalar(token(calm, path)) && is_scalar(token(again, path)));
    let paths: Vec<String> = paths.into_iter().map(str::to_owned).collect();
    for path in paths {
        calm.shape.insert(path, VARIES.to_owned());
    }
}

/// A field with which a call that only submits may be saying so, such as `status: 'pending'` or `confirmed: false`.
pub(super) fn caveat(result: &CallResult) -> Option<String> {
    let (path, token) = result.shape.iter().find(|(path, token)| is_caveat(path, token))?;
    Some(format!("{path} was {token}"))
}

/// Whether a field casts doubt on the payment.
fn is_caveat(path: &str, token: &str) -> bool {
    let field = field_name(path);
    match token {
        // For example, `confirmed: false`.
        "false" => is_about_payment(path) && (has_word(field, DONE_WORDS) || has_word(field, STATUS_WORDS)),
        // For example, `pending: true`.
        "true" => is_about_payment(path) && expresses_doubt(field),
        _ => is_label(token) && is_doubtful_label(path, token),
    }
}

fn is_doubtful_label(path: &str, label: &str) -> bool {
    // `kind: 'submitted'` counts, but `kycStatus: 'pending'` is the status of something else.
    if !is_about_payment(path) {
        return !states_outcome(path) && expresses_doubt(label);
    }

    // A postal address has a state too, such as 'CA'.
    if field_name(path) == "state" && label.len() == "'CA'".len() && label == label.to_uppercase() {
        return false;
    }

    // Any other status counts, unless it is one word that plainly means success.
    if has_word(field_name(path), STATUS_WORDS) {
        return words(label).len() != 1 || !has_word(label, DONE_WORDS);
    }
    expresses_doubt(label)
}

fn expresses_doubt(text: &str) -> bool {
    has_word(text, OPEN_WORDS) || has_word(text, FAILURE_WORDS)
}

/// How much a result says has gone well.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Affirmation {
    /// Such as `true` or `ok: true`.
    Success,
    /// Such as `paid: true` or `status: 'confirmed'`.
    Landed,
}

/// The most that any of its fields says about the payment.
pub(super) fn affirmation(result: &CallResult) -> Option<Affirmation> {
    let of_field = |(path, token): (&String, &String)| {
        let said = match token.as_str() {
            "true" if path == ROOT => return Some(Affirmation::Success),
            "true" => field_name(path),
            label if is_label(label) && words(label).len() == 1 => label,
            _ => return None,
        };
        let is_done = is_about_payment(path) && !is_bookkeeping(path) && has_word(said, DONE_WORDS);
        if !is_done {
            None
        } else if has_word(said, GENERIC_WORDS) {
            Some(Affirmation::Success)
        } else {
            Some(Affirmation::Landed)
        }
    };
    result.shape.iter().filter_map(of_field).max()
}

/// Quotes an error and its labels, if the product's own words may deny a transaction whose signature the caller has.
/// Returns `None` if they leave the outcome open, or if the error is a dependency's.
pub(super) fn worded_denial(result: &CallResult, error: &str) -> Option<String> {
    let labels: Vec<_> = result
        .shape
        .iter()
        .filter(|(path, token)| is_label(token) && !is_bookkeeping(path))
        .collect();

    let is_open_label = |token| has_word(token, OPEN_WORDS) && !has_word(token, "not never no");
    let sentence = format!(" {} ", words(error).join(" "));
    let has_open_flag = result
        .shape
        .iter()
        .any(|(path, token)| token == "true" && has_word(field_name(path), OPEN_WORDS));
    let has_open_label = labels.iter().any(|(_, token)| is_open_label(token));
    let has_open_phrase = OPEN_PHRASES
        .split(", ")
        .any(|phrase| sentence.contains(&format!(" {phrase} ")));
    if has_open_flag || has_open_label || has_open_phrase {
        return None;
    }

    // A dependency's error only says that a request failed. The ones that deny a transaction are in `DENIALS`.
    if result.is_passed_on {
        return None;
    }

    let fields: String = labels
        .iter()
        .map(|(path, token)| format!(", {path} was {token}"))
        .collect();
    Some(format!("\"{error}\"{fields}"))
}

/// Whether a returned failure is only a flag, such as `false` or `ok: false`, without a word that might qualify it.
pub(super) fn is_bare_denial(result: &CallResult) -> bool {
    let qualifies = |(path, token): (&String, &String)| match token.as_str() {
        "true" => true,
        "null" | "false" => false,
        _ => path != ROOT && (has_word(field_name(path), REASON_WORDS) || is_caveat(path, token)),
    };
    result.has_failed && result.shape.values().any(|token| token == "false") && !result.shape.iter().any(qualifies)
}

/// Whether a result hands over a signature, without a field that says more.
pub(super) fn is_receipt(result: &CallResult) -> bool {
    !result.signatures.is_empty() && affirmation(result).is_none()
}

/// Whether any list in the result is longer than in the calm run.
pub(super) fn has_longer_list(result: &CallResult, calm: &CallResult) -> bool {
    let length = |of: &CallResult, path: &String| of.shape.get(path)?.strip_prefix("list of ")?.parse::<usize>().ok();
    calm.shape.keys().any(|path| length(result, path) > length(calm, path))
}

/// Whether the call threw one of the [`DENIALS`].
pub(super) fn is_denial(result: &CallResult) -> bool {
    result.error_type.as_deref().is_some_and(|name| DENIALS.contains(&name))
}

/// The token at a path. A missing field counts as `null`.
fn token<'a>(result: &'a CallResult, path: &str) -> &'a str {
    result.shape.get(path).map_or("null", String::as_str)
}

fn is_label(token: &str) -> bool {
    token.starts_with('\'')
}

/// The parts of a path, without the indexes of lists.
fn path_names(path: &str) -> impl Iterator<Item = &str> {
    path.split('.').filter(|part| part.parse::<usize>().is_err())
}

/// The field's own name, such as `status` in `result.items.0.status`.
fn field_name(path: &str) -> &str {
    path_names(path).last().unwrap_or(path)
}

/// Whether a field is named like an outcome, of the payment or of anything else.
fn states_outcome(path: &str) -> bool {
    [STATUS_WORDS, DONE_WORDS, OPEN_WORDS, FAILURE_WORDS]
        .iter()
        .any(|known| has_word(field_name(path), known))
}

/// Whether a field's name has no word that points to something other than the payment.
fn is_about_payment(path: &str) -> bool {
    words(field_name(path))
        .iter()
        .all(|word| states_outcome(word) || has_word(word, SUBJECT_WORDS))
}

fn is_bookkeeping(path: &str) -> bool {
    words(field_name(path))
        .last()
        .is_some_and(|last| has_word(last, BOOKKEEPING_WORDS))
}

/// Whether `text` has any of the space-separated words in `known`.
fn has_word(text: &str, known: &str) -> bool {
    words(text)
        .iter()
        .any(|word| known.split(' ').any(|candidate| candidate == word))
}

/// The words of a sentence, or of a name in camel or snake case, in lowercase.
fn words(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for letter in text.chars() {
        if follows_lowercase && letter.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphanumeric() { letter } else { ' ' });
        follows_lowercase = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}
