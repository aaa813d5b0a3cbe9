//! The words that we understand in a result. They answer three questions, in this order:
//!
//! 1. What does a name or a short value say about the outcome?
//! 2. What is a field about, judging by its name?
//! 3. Does an error leave the outcome open?

// 1. What a name or a short value says about the outcome.

/// The words for success that may mean no more than "the request went through".
const GENERIC_SUCCESS_WORDS: &str = "success successful succeeded ok done complete completed executed verified";
/// The words for success that mean that the transaction has landed.
const LANDED_WORDS: &str = "confirmed finalized final landed settled paid included";
/// The words that leave the outcome open.
const OPEN_WORDS: &str = "pending unconfirmed unknown uncertain unsettled submitted sent broadcast broadcasted queued \
    accepted processing progress flight waiting awaiting confirming may might";
const FAILURE_WORDS: &str =
    "fail failed failure expired dropped rejected declined canceled cancelled unpaid reverted timeout";

/// For example, `ok` or `paid`.
pub(super) fn says_success(text: &str) -> bool {
    says_generic_success(text) || has_word(text, LANDED_WORDS)
}

/// For example, `ok`, but not `paid`.
pub(super) fn says_generic_success(text: &str) -> bool {
    has_word(text, GENERIC_SUCCESS_WORDS)
}

/// For example, `pending`.
pub(super) fn says_open(text: &str) -> bool {
    has_word(text, OPEN_WORDS)
}

/// For example, `pending` or `expired`.
pub(super) fn says_doubt(text: &str) -> bool {
    says_open(text) || has_word(text, FAILURE_WORDS)
}

// 2. What a field is about, judging by its name.

/// The names of fields whose value is the outcome.
const STATUS_WORDS: &str = "status state outcome result stage phase estado statut stato zustand";
/// The words, besides those for an outcome, that the name of a field about the payment may have.
const PAYMENT_WORDS: &str = "is was has have been not yet still fully in on at for to of chain onchain network cluster \
    solana tx txs txn transaction transactions sig signature payment pay payout transfer send submit submission \
    confirm confirmation commitment settlement execution land deposit withdrawal refund charge purchase order swap \
    trade mint burn stake claim bundle airdrop all current last code text message";
/// The last words of names that identify a call or describe its effort.
const BOOKKEEPING_WORDS: &str = "id uuid order ref reference nonce attempt attempts retries retried tries polls \
    resends resent cached elapsed duration latency ms preflight confirmations";
/// The names of fields that explain a failure.
const REASON_WORDS: &str = "error err reason message cause code";
/// The names of fields that count failures.
const ERROR_COUNT_WORDS: &str = "error errors failures";

/// What a field is about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Topic {
    /// No word of the name points to anything but the payment, as in `status` or `isTxSent`.
    Payment,
    /// The outcome of something else, as in `kycStatus` or `emailSent`.
    OtherOutcome,
    /// Any other name, such as `kind`.
    Unknown,
}

impl Topic {
    pub(super) fn of(name: &str) -> Self {
        let fits_payment = |word: &String| names_outcome(word) || has_word(word, PAYMENT_WORDS);
        if words(name).iter().all(fits_payment) {
            Self::Payment
        } else if names_outcome(name) {
            Self::OtherOutcome
        } else {
            Self::Unknown
        }
    }
}

/// For example, `status` or `kycState`.
pub(super) fn names_status(name: &str) -> bool {
    has_word(name, STATUS_WORDS)
}

/// Whether a field is named like an outcome, of the payment or of anything else: `status`, `paid` or `emailSent`.
pub(super) fn names_outcome(name: &str) -> bool {
    names_status(name) || says_success(name) || says_doubt(name)
}

/// For example, `orderId` or `elapsedMs`.
pub(super) fn names_bookkeeping(name: &str) -> bool {
    words(name).last().is_some_and(|last| has_word(last, BOOKKEEPING_WORDS))
}

/// For example, `errorCode`.
pub(super) fn names_reason(name: &str) -> bool {
    has_word(name, REASON_WORDS)
}

/// For example, `errors`.
pub(super) fn names_error_count(name: &str) -> bool {
    has_word(name, ERROR_COUNT_WORDS)
}

// 3. Whether an error leaves the outcome open.

/// The stock clients' errors that name a transaction, and state that it has not landed and never will.
pub(super) const DENYING_ERROR_TYPES: [&str; 3] = [
    "TransactionExpiredBlockheightExceededError",
    "TransactionExpiredNonceInvalidError",
    "SendTransactionError",
];
/// The phrases with which an error message leaves the outcome open.
const OPEN_PHRASES: &str = "pending, unconfirmed, uncertain, unsettled, is unknown, outcome unknown, unknown outcome, \
    status unknown, may still, might still, may have, might have";
const NEGATIONS: &str = "not never no";

/// For example, "the transfer may still land".
pub(super) fn is_open_message(message: &str) -> bool {
    let sentence = format!(" {} ", words(message).join(" "));
    OPEN_PHRASES
        .split(", ")
        .any(|phrase| sentence.contains(&format!(" {phrase} ")))
}

/// For example, `sent`, but not `never sent`.
pub(super) fn is_open_label(label: &str) -> bool {
    says_open(label) && !has_word(label, NEGATIONS)
}

// How text is split into words.

pub(super) fn is_one_word(text: &str) -> bool {
    words(text).len() == 1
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
