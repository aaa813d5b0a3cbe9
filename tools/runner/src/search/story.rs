//! Follows each transaction through a test, from the call that sent it to the calls that asked about it.
//!
//! The planner and the judge both work from this record, so neither depends on how a product divides sending and
//! confirming between its functions.

use super::calls::Call;
use crate::{mentions::named_by, trial::Trial};
use std::collections::{BTreeMap, btree_map::Entry};
use sundog_gateway::{
    Fact, Stamp,
    journal::{Event, Record},
    origin::Role,
};

/// One transaction of the product.
pub(crate) struct Story<'a> {
    pub send: &'a Event,
    /// The index of the call that made that request.
    pub sender: usize,
    pub has_succeeded: bool,
    /// The product's other requests that name it, in order.
    pub mentions: Vec<Mention<'a>>,
    test: TestInterest,
}

/// What the test's own code did about a transaction.
#[derive(Clone, Copy, Default)]
struct TestInterest {
    has_asked: bool,
    /// When it first subscribed to the transaction's fate, or was told that.
    learned_at: Option<Stamp>,
}

#[derive(Clone, Copy)]
pub(crate) struct Mention<'a> {
    pub call: usize,
    pub request: &'a Event,
}

/// What a call's caller can rely on, once it has returned what it does on success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Duty {
    /// It sends, and checks on the result.
    Confirms,
    /// It sends, and leaves the rest to somebody else.
    Submits(Follower),
    /// It is the first to find out about another call's transaction.
    Awaits,
    /// It looks at the chain, or at a transaction that was already confirmed.
    Reads,
}

/// The code that checks on a transaction that a call has only submitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Follower {
    Nobody,
    Test,
    Product,
}

/// One test's calls and transactions. The run's record bounds them.
#[derive(Default)]
pub(crate) struct Stories<'a> {
    pub calls: Vec<Call<'a>>,
    /// In the order of their first sends.
    stories: Vec<Story<'a>>,
    /// For each call, the stories that it began or mentioned.
    by_call: Vec<Vec<usize>>,
}

impl<'a> Stories<'a> {
    /// Those of every test.
    pub(crate) fn by_test(trial: &'a Trial) -> BTreeMap<&'a str, Self> {
        let mut interests = BTreeMap::<&str, TestInterest>::new();
        for event in &trial.record.events {
            if event.origin.as_ref().is_some_and(|origin| origin.role != Role::Product) {
                for signature in named_by(event) {
                    let interest = interests.entry(signature).or_default();
                    interest.has_asked = true;
                    interest.learned_at = interest.learned_at.or(can_learn(event).then_some(event.began));
                }
            }
        }
        Call::by_test(trial)
            .into_iter()
            .map(|(test, calls)| (test, Self::new(calls, &trial.record, &interests)))
            .collect()
    }

    /// Those of one test.
    pub(crate) fn of(trial: &'a Trial, test: &str) -> Self {
        Self::by_test(trial).remove(test).unwrap_or_default()
    }

    fn new(calls: Vec<Call<'a>>, record: &Record, interests: &BTreeMap<&str, TestInterest>) -> Self {
        let mut requests = Vec::new();
        for (call, Call { requests: own, .. }) in calls.iter().enumerate() {
            requests.extend(own.iter().map(|request| Mention { call, request }));
        }
        requests.sort_by_key(|mention| mention.request.began);

        let (mut stories, mut by_call) = (Vec::<Story<'a>>::new(), vec![Vec::new(); calls.len()]);
        let mut by_signature = BTreeMap::<&str, usize>::new();
        for Mention { call, request } in requests.iter().copied() {
            let Some(sent) = request.transaction().filter(|_| !request.contents.is_only_tip()) else {
                continue;
            };
            let Entry::Vacant(entry) = by_signature.entry(&sent.signature) else {
                continue;
            };
            by_call[call].push(*entry.insert(stories.len()));
            stories.push(Story {
                send: request,
                sender: call,
                has_succeeded: record
                    .landed
                    .get(&sent.signature)
                    .is_some_and(|landing| landing.succeeded),
                mentions: Vec::new(),
                test: interests.get(sent.signature.as_str()).copied().unwrap_or_default(),
            });
        }

        for mention @ Mention { call, request } in requests {
            for index in named_by(request).filter_map(|signature| by_signature.get(signature)) {
                // A careful client subscribes before it sends. A lookup at that time is about an earlier attempt.
                if request.began >= stories[*index].send.began || is_subscription(request) {
                    stories[*index].mentions.push(mention);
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
            stories,
            by_call,
        }
    }

    /// The transactions that a call sent first.
    pub(crate) fn sent_by(&self, call: usize) -> impl DoubleEndedIterator<Item = &Story<'a>> {
        self.involving(call).filter(move |story| story.sender == call)
    }

    /// The transactions of other calls that it asked about.
    pub(crate) fn followed_by(&self, call: usize) -> impl DoubleEndedIterator<Item = &Story<'a>> {
        self.involving(call).filter(move |story| story.sender != call)
    }

    fn involving(&self, call: usize) -> impl DoubleEndedIterator<Item = &Story<'a>> {
        self.by_call[call].iter().map(|index| &self.stories[*index])
    }

    /// What a call has taken on.
    pub(crate) fn duty(&self, call: usize) -> Duty {
        let Some(story) = self.sent_by(call).next_back() else {
            let is_awaiting = self.followed_by(call).any(|story| self.is_awaited_by(story, call));
            return if is_awaiting { Duty::Awaits } else { Duty::Reads };
        };

        match self.awaiter(story) {
            Some(_) => Duty::Submits(Follower::Product),
            None if story.mentions.iter().any(|mention| mention.call == call) => Duty::Confirms,
            // It may watch an account instead of the signature.
            None if self.calls[call].checks_its_send() => Duty::Confirms,
            None if story.test.has_asked => Duty::Submits(Follower::Test),
            None => Duty::Submits(Follower::Nobody),
        }
    }

    /// The first call to find out about a transaction, unless that is its sender or the test's own code.
    pub(crate) fn awaiter(&self, story: &Story<'a>) -> Option<usize> {
        let first = story
            .mentions
            .iter()
            .find(|mention| can_learn(mention.request) || mention.call == story.sender)?;
        let is_ahead_of_test = story
            .test
            .learned_at
            .is_none_or(|learned| first.request.began < learned);
        (first.call != story.sender && is_ahead_of_test).then_some(first.call)
    }

    /// A test may poll through the product, so every call of the awaiting function counts.
    fn is_awaited_by(&self, story: &Story<'a>, call: usize) -> bool {
        self.awaiter(story)
            .is_some_and(|first| self.calls[first].entry() == self.calls[call].entry())
    }

    /// Whether a call is its function's last word on the transactions that it follows.
    pub(crate) fn is_last_word(&self, call: usize) -> bool {
        let is_repeat =
            |mention: &Mention<'_>| mention.call > call && self.calls[mention.call].entry() == self.calls[call].entry();
        self.followed_by(call)
            .all(|story| !story.mentions.iter().any(is_repeat))
    }

    /// The calls that dealt with a call's transactions before it did.
    pub(crate) fn predecessors(&self, call: usize) -> Vec<usize> {
        let mut calls = Vec::new();
        for story in self.followed_by(call) {
            calls.push(story.sender);
            calls.extend(
                story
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

    /// The same call in another run of the test. Polls differ in number, so a follower stands for its last one there.
    pub(crate) fn counterpart(&self, call: usize, other: &Stories<'_>) -> Option<usize> {
        let by_order = |call| Call::counterpart(&self.calls, call, &other.calls);
        let last_word = |story: &Story<'_>| {
            let mentions = other.sent_by(by_order(story.sender)?).flat_map(|story| &story.mentions);
            mentions
                .map(|mention| mention.call)
                .rfind(|index| other.calls[*index].entry() == self.calls[call].entry())
        };
        self.followed_by(call)
            .next()
            .and_then(last_word)
            .or_else(|| by_order(call))
    }
}

/// Whether a request was told of a transaction's fate, or subscribed to that, while its caller waited.
fn can_learn(request: &Event) -> bool {
    let is_told = request.facts.iter().any(|fact| matches!(fact, Fact::Told { .. }));
    (is_told || is_subscription(request)) && !is_in_background(request)
}

/// Whether a request's call had already returned.
pub(crate) fn is_in_background(request: &Event) -> bool {
    request.origin.as_ref().is_some_and(|origin| origin.has_returned)
}

/// Whether a request subscribes to a signature.
pub(crate) fn is_subscription(request: &Event) -> bool {
    request.method == "signatureSubscribe"
}
