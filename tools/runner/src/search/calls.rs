//! Groups a test's requests by the call into the product that made them.
//!
//! The *product* is the code under test. An *effect* is an instruction that changes state, such as a SOL transfer.

use crate::{attach::results::CallResult, trial::Trial};
use std::collections::{BTreeMap, BTreeSet};
use sundog_gateway::{effect::Effect, journal::Event};

/// One call from a test into the product.
#[derive(Default)]
pub(crate) struct Call<'a> {
    pub requests: Vec<&'a Event>,
    /// The requests that met a fault.
    pub faulted_requests: Vec<&'a Event>,
    /// The first send of each of its transactions that succeeded on the chain, apart from those that only pay a tip.
    pub landed: Vec<&'a Event>,
    /// `None` if it has not returned, or its result was not recorded.
    pub result: Option<&'a CallResult>,
}

impl<'a> Call<'a> {
    /// Each test's calls, in the order of their first requests.
    pub(crate) fn by_test(trial: &'a Trial) -> BTreeMap<&'a str, Vec<Self>> {
        let mut tests: BTreeMap<&str, Vec<Self>> = BTreeMap::new();
        let mut index_by_call = BTreeMap::new();
        let mut landed_signatures = BTreeSet::new();
        for event in &trial.record.events {
            let Some(origin) = event.origin.as_deref() else {
                continue;
            };
            let Some(test) = origin.product_test() else { continue };

            let calls = tests.entry(test).or_default();
            let index = *index_by_call.entry((test, &origin.call)).or_insert(calls.len());
            if index == calls.len() {
                let result = origin.call.as_ref().and_then(|id| trial.results.calls.get(id));
                calls.push(Self {
                    result,
                    ..Self::default()
                });
            }

            calls[index].requests.push(event);
            if event.fault.is_some() {
                calls[index].faulted_requests.push(event);
            }
            if let Some(transaction) = event.transaction()
                && trial
                    .record
                    .landed
                    .get(&transaction.signature)
                    .is_some_and(|landing| landing.succeeded)
                && !event.contents.is_only_tip()
                && landed_signatures.insert(&transaction.signature)
            {
                calls[index].landed.push(event);
            }
        }
        tests
    }

    /// Finds `calls[index]` among `others`, the calls of another run of the same test.
    ///
    /// Concurrent calls start in any order, so the nth call of a function is matched with that function's nth call.
    pub(crate) fn counterpart(calls: &[Self], index: usize, others: &[Call<'_>]) -> Option<usize> {
        let entry = calls[index].entry();
        let nth = calls[..index].iter().filter(|call| call.entry() == entry).count();
        let mut same_function = (0..others.len()).filter(|other| others[*other].entry() == entry);
        if let Some(other) = same_function.nth(nth) {
            return Some(other);
        }

        // A function is only known by the line of its first request, which changes if it takes another branch. The
        // call at the same position is then the best guess.
        if index < others.len() { Some(index) } else { None }
    }

    /// Identifies the function that the test called, by the line in it that led to the call's first request.
    pub(crate) fn entry(&self) -> Option<&'a str> {
        self.requests.first().copied()?.origin.as_deref()?.entry.as_deref()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.result.is_some_and(|result| result.has_failed)
    }

    /// Its last request that sends a transaction, apart from one that only pays a tip.
    pub(crate) fn last_send(&self) -> Option<&'a Event> {
        self.requests
            .iter()
            .copied()
            .rfind(|event| event.transaction().is_some() && !event.contents.is_only_tip())
    }

    /// Whether it looked at the chain after sending.
    pub(crate) fn checks_its_send(&self) -> bool {
        self.requests
            .iter()
            .skip_while(|event| event.transaction().is_none())
            .any(|event| event.transaction().is_none())
    }
}

/// The effects of one kind that some calls had.
#[derive(Default)]
pub(crate) struct EffectCounts<'a> {
    pub count: usize,
    /// Pairs of an earlier and a later send, which have an instruction with the same data or the same accounts.
    pub repeats: Vec<[&'a Event; 2]>,
}

impl<'a> EffectCounts<'a> {
    /// Counts the effects of the calls' landed transactions, by the name of their kind.
    pub(crate) fn by_name<'b>(calls: impl IntoIterator<Item = &'b Call<'a>>) -> BTreeMap<&'static str, Self>
    where
        'a: 'b,
    {
        let mut counts_by_name: BTreeMap<&str, Self> = BTreeMap::new();
        // The latest send with each hash. An effect has two: one of its instruction's data, and one of its accounts.
        let mut sends_by_hash: BTreeMap<u64, &Event> = BTreeMap::new();
        for send in calls.into_iter().flat_map(|call| &call.landed) {
            for Effect {
                name,
                data: data_hash,
                accounts: accounts_hash,
            } in &send.contents.effects
            {
                let counts = counts_by_name.entry(name).or_default();
                counts.count += 1;
                // A retry may have a new timestamp in its data, or a new reference among its accounts, so one
                // equal hash is enough.
                if let Some(first) = sends_by_hash.get(accounts_hash).or(sends_by_hash.get(data_hash)) {
                    counts.repeats.push([first, send]);
                }
            }

            // These are added afterwards, because equal instructions within one transaction are no repeat.
            for effect in &send.contents.effects {
                sends_by_hash.extend([(effect.data, *send), (effect.accounts, *send)]);
            }
        }
        counts_by_name
    }
}

/// Whether a test had as many effects of each kind in two runs.
pub(crate) fn have_same_effects(first: &Trial, second: &Trial, test: &str) -> bool {
    let [first, second] = [first, second].map(|trial| {
        let calls = Call::by_test(trial).remove(test).unwrap_or_default();
        let counts_by_name = EffectCounts::by_name(&calls).into_iter();
        counts_by_name
            .map(|(name, counts)| (name, counts.count))
            .collect::<Vec<_>>()
    });
    first == second
}
