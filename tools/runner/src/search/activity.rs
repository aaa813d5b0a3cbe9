//! Follows each transaction through a test, from the call that sent it to the calls that asked about it.
//!
//! The planner and the judge both work from this record, so neither depends on how a product divides sending and
//! confirming between its functions.
//!
//! A *call* goes from a test into the *product*, which is the code under test, and is known by its index in the test. A
//! request *mentions* a transaction if it names its signature. A call *follows* a transaction if it mentions one that
//! another call sent, and *awaits* it if it is also the first to find out what became of it.

use super::calls::Call;
use crate::{mentions::named_by, trial::Trial};
use std::collections::{BTreeMap, btree_map::Entry};
use sundog_gateway::{
    Fact, Stamp,
    journal::{Event, Record},
    origin::Role,
};

/// One transaction of the product.
pub(crate) struct TrackedTransaction<'a> {
    /// The request that first sent it.
    pub send: &'a Event,
    /// The index of the call that made that request.
    pub sender: usize,
    pub has_succeeded: bool,
    /// The product's other requests that name it, in order.
    pub mentions: Vec<Mention<'a>>,
    test_interest: TestInterest,
}

/// Whether the test's own code checked on a transaction.
#[derive(Clone, Copy, Default)]
struct TestInterest {
    has_asked: bool,
    /// When it first subscribed to the transaction's status, or received that.
    learned_at: Option<Stamp>,
}

/// A request that names a transaction, and the index of the call that made it.
#[derive(Clone, Copy)]
pub(crate) struct Mention<'a> {
    pub call: usize,
    pub request: &'a Event,
}

/// What a call's caller can rely on, once it has returned what it does on success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallRole {
    /// It sends, and checks on the result, as a `pay()` would.
    Confirms,
    /// It sends, and leaves the rest to other code, as a `submit()` would.
    Submits(Follower),
    /// It is the first to find out about another call's transaction, as a `confirm(signature)` would.
    Awaits,
    /// It looks at the chain, or at a transaction that was already confirmed.
    Reads,
}

/// The code that checks on a transaction that a call has only submitted.
///
/// The order matters: if two runs disagree, the judge takes the later variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Follower {
    Nobody,
    /// The test's own code.
    Test,
    /// Another call into the product.
    Product,
}

/// One test's calls and transactions in one run. The limits of the run's record bound these collections.
#[derive(Default)]
pub(crate) struct TestActivity<'a> {
    pub calls: Vec<Call<'a>>,
    /// In the order of their first sends.
    transactions: Vec<TrackedTransaction<'a>>,
    /// For each call, the indexes of the transactions that it sent or mentioned.
    by_call: Vec<Vec<usize>>,
}

impl<'a> TestActivity<'a> {
    /// The activity of every test.
    pub(crate) fn by_test(trial: &'a Trial) -> BTreeMap<&'a str, Self> {
        let mut interests = BTreeMap::<&str, TestInterest>::new();
        for event in &trial.record.events {
            if event.origin.as_ref().is_some_and(|origin| origin.role != Role::Product) {
                for signature in named_by(event) {
                    let interest = interests.entry(signature).or_default();
                    interest.has_asked = true;
                    if interest.learned_at.is_none() && can_learn_outcome(event) {
                        interest.learned_at = Some(event.began);
                    }
                }
            }
        }
        Call::by_test(trial)
            .into_iter()
            .map(|(test, calls)| (test, Self::new(calls, &trial.record, &interests)))
            .collect()
    }

    /// The activity of one test.
    pub(crate) fn of(trial: &'a Trial, test: &str) -> Self {
        Self::by_test(trial).remove(test).unwrap_or_default()
    }

    /// `interests` has the test code's interest in each signature.
    fn new(calls: Vec<Call<'a>>, record: &Record, interests: &BTreeMap<&str, TestInterest>) -> Self {
        let mut requests = Vec::new();
        for (call, Call { requests: own, .. }) in calls.iter().enumerate() {
            requests.extend(own.iter().map(|request| Mention { call, request }));
        }
        requests.sort_by_key(|mention| mention.request.began);

        // A transaction belongs to the call that sent it first. A separate tip is not tracked.
        let mut transactions: Vec<TrackedTransaction<'a>> = Vec::new();
        let mut by_call = vec![Vec::new(); calls.len()];
        let mut by_signature = BTreeMap::<&str, usize>::new();
        for Mention { call, request } in requests.iter().copied() {
            let Some(sent) = request.transaction() else {
                continue;
            };
            if request.contents.is_only_tip() {
                continue;
            }
            let Entry::Vacant(entry) = by_signature.entry(&sent.signature) else {
                continue;
            };
            by_call[call].push(*entry.insert(transactions.len()));
            transactions.push(TrackedTransaction {
                send: request,
                sender: call,
                has_succeeded: record
                    .landed
                    .get(&sent.signature)
                    .is_some_and(|landing| landing.succeeded),
                mentions: Vec::new(),
                test_interest: interests.get(sent.signature.as_str()).copied().unwrap_or_default(),
            });
        }

        for mention @ Mention { call, request } in requests {
            for index in named_by(request).filter_map(|signature| by_signature.get(signature)) {
                // A careful client subscribes before it sends. A lookup at that time is about an earlier attempt.
                if request.began >= transactions[*index].send.began || is_subscription(request) {
                    transactions[*index].mentions.push(mention);
                    by_call[call].push(*index);
                }
            }
        }

        for indexes in &mut by_call {
            indexes.sort_unstable();
            indexes.dedup();
        }
        Self {
            calls,
            transactions,
            by_call,
        }
    }

    /// The transactions that a call sent first.
    pub(crate) fn sent_by(&self, call: usize) -> impl DoubleEndedIterator<Item = &TrackedTransaction<'a>> {
        self.involving(call)
            .filter(move |transaction| transaction.sender == call)
    }

    /// The transactions that a call asked about, and another call sent.
    pub(crate) fn followed_by(&self, call: usize) -> impl DoubleEndedIterator<Item = &TrackedTransaction<'a>> {
        self.involving(call)
            .filter(move |transaction| transaction.sender != call)
    }

    fn involving(&self, call: usize) -> impl DoubleEndedIterator<Item = &TrackedTransaction<'a>> {
        self.by_call[call].iter().map(|index| &self.transactions[*index])
    }

    /// Classifies a call by the last transaction that it sent, or else by those that it followed.
    pub(crate) fn role(&self, call: usize) -> CallRole {
        let Some(transaction) = self.sent_by(call).next_back() else {
            let is_awaiting = self
                .followed_by(call)
                .any(|transaction| self.is_awaited_by(transaction, call));
            return if is_awaiting { CallRole::Awaits } else { CallRole::Reads };
        };

        if self.awaiter(transaction).is_some() {
            return CallRole::Submits(Follower::Product);
        }

        // A call that never names the signature may still watch an account.
        let has_asked = transaction.mentions.iter().any(|mention| mention.call == call);
        if has_asked || self.calls[call].checks_its_send() {
            CallRole::Confirms
        } else if transaction.test_interest.has_asked {
            CallRole::Submits(Follower::Test)
        } else {
            CallRole::Submits(Follower::Nobody)
        }
    }

    /// The first call to find out about a transaction, unless that is its sender or the test's own code.
    pub(crate) fn awaiter(&self, transaction: &TrackedTransaction<'a>) -> Option<usize> {
        let first = transaction
            .mentions
            .iter()
            .find(|mention| can_learn_outcome(mention.request) || mention.call == transaction.sender)?;
        let is_ahead_of_test = transaction
            .test_interest
            .learned_at
            .is_none_or(|learned| first.request.began < learned);
        if first.call == transaction.sender || !is_ahead_of_test {
            return None;
        }
        Some(first.call)
    }

    /// Whether `call` is to the same function as the transaction's awaiter. A test may poll by calling that function
    /// again and again, so each of those calls counts.
    fn is_awaited_by(&self, transaction: &TrackedTransaction<'a>, call: usize) -> bool {
        self.awaiter(transaction)
            .is_some_and(|first| self.calls[first].entry() == self.calls[call].entry())
    }

    /// Whether no later call of the same function asks about the transactions that this call follows.
    pub(crate) fn is_last_poll(&self, call: usize) -> bool {
        let is_repeat =
            |mention: &Mention<'_>| mention.call > call && self.calls[mention.call].entry() == self.calls[call].entry();
        self.followed_by(call)
            .all(|transaction| !transaction.mentions.iter().any(is_repeat))
    }

    /// The calls that dealt with a call's transactions before it did.
    pub(crate) fn predecessors(&self, call: usize) -> Vec<usize> {
        let mut calls = Vec::new();
        for transaction in self.followed_by(call) {
            calls.push(transaction.sender);
            calls.extend(
                transaction
                    .mentions
                    .iter()
                    .map(|mention| mention.call)
                    .filter(|other| *other < call),
            );
        }
        calls.sort_unstable();
        calls.dedup();
        calls
    }

    /// The same call in another run of the test.
    pub(crate) fn counterpart(&self, call: usize, other: &TestActivity<'_>) -> Option<usize> {
        // The number of polls varies between runs, so a poll is matched with its function's last poll there.
        if let Some(followed) = self.followed_by(call).next()
            && let Some(sender) = Call::counterpart(&self.calls, followed.sender, &other.calls)
        {
            let mut mentions = other.sent_by(sender).flat_map(|transaction| &transaction.mentions);
            let entry = self.calls[call].entry();
            if let Some(last_poll) = mentions.rfind(|mention| other.calls[mention.call].entry() == entry) {
                return Some(last_poll.call);
            }
        }
        Call::counterpart(&self.calls, call, &other.calls)
    }
}

/// Whether a request received a transaction's status, or subscribed to it, while its caller waited.
fn can_learn_outcome(request: &Event) -> bool {
    let saw_landing = request.facts.iter().any(|fact| matches!(fact, Fact::SawLanded { .. }));
    (saw_landing || is_subscription(request)) && !is_in_background(request)
}

/// Whether a request's call had already returned.
pub(crate) fn is_in_background(request: &Event) -> bool {
    request.origin.as_ref().is_some_and(|origin| origin.has_returned)
}

/// Whether a request subscribes to a signature.
pub(crate) fn is_subscription(request: &Event) -> bool {
    request.method == "signatureSubscribe"
}
