//! What a call's result claims, judging by its structure and by how it differs from the calm run's.
//!
//! A result is flattened into *paths*, such as `result.status`. Each has a *token* that stands for its value, such as
//! `true`, `number` or `list of 3`. A quoted token, such as `'paid'`, is a *label*.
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
const DONE_WORDS: &str = "success successful succeeded ok confirmed finalized final landed settled paid complete completed \
    done executed included verified";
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
/// What a message says if it leaves the outcome open. A denial can have any words, so only these clear a call.
const OPEN_PHRASES: &str = "pending, unconfirmed, uncertain, unsettled, is unknown, outcome unknown, unknown outcome, \
    status unknown, may still, might still, may have, might have";

/// Stands for the value of a field that differs between calm runs.
const VARIES: &str = "varying";
const ROOT: &str = "result";

/// How a returned value differs from the calm run's, from the least telling way to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// It may count payments or failures.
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
    let is_digit = |token: &str| token.parse::<u8>().is_ok();
    let mut most: Option<(Change, String)> = None;
    for path in changed_paths(result, calm) {
        let now = token(result, path);
        let before = token(calm, path);
        let is_noise = before == VARIES || is_bookkeeping(path);
        // A missing identifier or a plain word can still be the product's way to say that nothing was paid.
        if is_noise && !matches!(now, "null" | "''") && !is_caveat(path, now) {
            continue;
        }

        let change = match (before, now) {
            ("true", "false") if path == ROOT || has_word(name(path), DONE_WORDS) => Change::Withdrawn,
            (_, "null") if path == ROOT => Change::Withdrawn,
            ("true", "false") => Change::Wording,
            _ if is_label(now) => Change::Wording,
            ("number", "0") => Change::Count,
            // A slot or a duration can have any size.
            ("number", other) | (other, "number") if is_digit(other) => continue,
            _ if is_digit(before) && is_digit(now) && counts_effort(result, path, before, now) => continue,
            _ if is_digit(before) && is_digit(now) => Change::Count,
            _ => Change::Structure,
        };
        if most.as_ref().is_none_or(|(known, _)| change > *known) {
            most = Some((change, format!("{path} was {now} instead of {before}")));
        }
    }
    most
}

/// A fault makes a call try harder, so a number that has grown counts effort. One that was zero may count failures.
fn counts_effort(result: &CallResult, path: &str, before: &str, now: &str) -> bool {
    let is_about_failures = states_outcome(path) || has_word(name(path), "error errors failures");
    now > before && !is_about_failures && (before != "0" || affirmation(result).is_some())
}

/// The fields that differ, apart from those of a list whose items have only changed places.
fn changed_paths<'a>(result: &'a CallResult, calm: &'a CallResult) -> BTreeSet<&'a str> {
    if result.shape.is_empty() || calm.shape.is_empty() {
        return BTreeSet::new();
    }

    let in_every_item = |of: &'a CallResult, path: &str| {
        let fields = of.shape.iter().filter(|(other, _)| names(other).eq(names(path)));
        let mut tokens: Vec<_> = fields.map(|(_, token)| token).collect();
        tokens.sort();
        tokens
    };
    let paths = calm.shape.keys().chain(result.shape.keys()).map(String::as_str);
    paths
        .filter(|path| token(result, path) != token(calm, path))
        .filter(|path| in_every_item(result, path) != in_every_item(calm, path))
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

fn is_caveat(path: &str, token: &str) -> bool {
    let is_doubt = |text| has_word(text, OPEN_WORDS) || has_word(text, FAILURE_WORDS);
    let is_about_payment = is_about_payment(path);
    match token {
        "false" => is_about_payment && (has_word(name(path), DONE_WORDS) || has_word(name(path), STATUS_WORDS)),
        "true" => is_about_payment && is_doubt(name(path)),
        _ if !is_label(token) => false,
        _ if !is_about_payment => !states_outcome(path) && is_doubt(token),
        // An address has a state too, such as 'CA'.
        _ if token.len() == "'CA'".len() && token == token.to_uppercase() && name(path) == "state" => false,
        // Any other status counts, unless it is one word that plainly means success.
        _ if has_word(name(path), STATUS_WORDS) => words(token).len() != 1 || !has_word(token, DONE_WORDS),
        _ => is_doubt(token),
    }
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
            "true" => name(path),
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

/// Quotes a failure whose caller has the signature. Returns `None` if it leaves the outcome open or is a dependency's.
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
        .any(|(path, token)| token == "true" && has_word(name(path), OPEN_WORDS));
    let has_open_label = labels.iter().any(|(_, token)| is_open_label(token));
    let has_open_phrase = OPEN_PHRASES
        .split(", ")
        .any(|phrase| sentence.contains(&format!(" {phrase} ")));
    if has_open_flag || has_open_label || has_open_phrase {
        return None;
    }

    // A dependency's own error is about its request. Those that deny a transaction have their own types.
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
        _ => path != ROOT && (has_word(name(path), REASON_WORDS) || is_caveat(path, token)),
    };
    result.has_failed && result.shape.values().any(|token| token == "false") && !result.shape.iter().any(qualifies)
}

/// Whether a result hands over a signature, without a field that says more.
pub(super) fn is_receipt(result: &CallResult) -> bool {
    !result.signatures.is_empty() && affirmation(result).is_none()
}

pub(super) fn has_longer_list(result: &CallResult, calm: &CallResult) -> bool {
    let length = |of: &CallResult, path: &String| of.shape.get(path)?.strip_prefix("list of ")?.parse::<usize>().ok();
    calm.shape.keys().any(|path| length(result, path) > length(calm, path))
}

pub(super) fn is_denial(result: &CallResult) -> bool {
    result.error_type.as_deref().is_some_and(|name| DENIALS.contains(&name))
}

fn token<'a>(result: &'a CallResult, path: &str) -> &'a str {
    result.shape.get(path).map_or("null", String::as_str)
}

fn is_label(token: &str) -> bool {
    token.starts_with('\'')
}

/// The parts of a path, without the indexes of lists.
fn names(path: &str) -> impl Iterator<Item = &str> {
    path.split('.').filter(|part| part.parse::<usize>().is_err())
}

fn name(path: &str) -> &str {
    names(path).last().unwrap_or(path)
}

fn states_outcome(path: &str) -> bool {
    [STATUS_WORDS, DONE_WORDS, OPEN_WORDS, FAILURE_WORDS]
        .iter()
        .any(|known| has_word(name(path), known))
}

fn is_about_payment(path: &str) -> bool {
    words(name(path))
        .iter()
        .all(|word| states_outcome(word) || has_word(word, SUBJECT_WORDS))
}

fn is_bookkeeping(path: &str) -> bool {
    words(name(path))
        .last()
        .is_some_and(|last| has_word(last, BOOKKEEPING_WORDS))
}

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
