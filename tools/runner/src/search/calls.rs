//! Groups a test's requests by the call into the product that made them.

use crate::{attach::results::CallResult, trial::Trial};
use std::collections::{BTreeMap, BTreeSet};
use sundog_gateway::{effect::Effect, journal::Event};

/// One call from a test into the product.
#[derive(Default)]
pub(crate) struct Call<'a> {
    pub requests: Vec<&'a Event>,
    /// The requests that met a fault.
    pub faulted: Vec<&'a Event>,
    /// The first send of each of its transactions that succeeded on the chain, apart from separate tips.
    pub landed: Vec<&'a Event>,
    /// `None` if it has not returned, or the preload could not tell.
    pub result: Option<&'a CallResult>,
}

impl<'a> Call<'a> {
    /// Each test's calls, in the order of their first requests.
    pub(crate) fn by_test(trial: &'a Trial) -> BTreeMap<&'a str, Vec<Self>> {
        let mut tests: BTreeMap<&str, Vec<Self>> = BTreeMap::new();
        let mut indexes = BTreeMap::new();
        let mut signatures = BTreeSet::new();
        for event in &trial.record.events {
            let Some(origin) = event.origin.as_deref() else {
                continue;
            };
            let Some(test) = origin.product_test() else { continue };

            let calls = tests.entry(test).or_default();
            let index = *indexes.entry((test, &origin.call)).or_insert(calls.len());
            if index == calls.len() {
                let result = origin.call.as_ref().and_then(|id| trial.results.calls.get(id));
                calls.push(Self {
                    result,
                    ..Self::default()
                });
            }

            calls[index].requests.push(event);
            if event.fault.is_some() {
                calls[index].faulted.push(event);
            }
            if let Some(transaction) = event.transaction()
                && trial
                    .record
                    .landed
                    .get(&transaction.signature)
                    .is_some_and(|landing| landing.succeeded)
                && !event.contents.is_only_tip()
                && signatures.insert(&transaction.signature)
            {
                calls[index].landed.push(event);
            }
        }
        tests
    }

    /// The same call in another run of its test. Concurrent calls start in any order, so each function counts its own.
    pub(crate) fn counterpart(calls: &[Self], index: usize, others: &[Call<'_>]) -> Option<usize> {
        let entry = calls[index].entry();
        let earlier = calls[..index].iter().filter(|call| call.entry() == entry).count();
        let mut alike = (0..others.len()).filter(|other| others[*other].entry() == entry);
        match alike.nth(earlier) {
            None if index < others.len() => Some(index),
            found => found,
        }
    }

    /// The line of the function that the test called, from which its first request came.
    pub(crate) fn entry(&self) -> Option<&'a str> {
        self.requests.first().copied()?.origin.as_deref()?.entry.as_deref()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.result.is_some_and(|result| result.has_failed)
    }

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
    /// Pairs of sends, of which the second repeated the data or the accounts of the first.
    pub repeats: Vec<[&'a Event; 2]>,
}

impl<'a> EffectCounts<'a> {
    pub(crate) fn by_name<'b>(calls: impl IntoIterator<Item = &'b Call<'a>>) -> BTreeMap<&'static str, Self>
    where
        'a: 'b,
    {
        let mut counts_by_name: BTreeMap<&str, Self> = BTreeMap::new();
        let mut earlier: BTreeMap<u64, &Event> = BTreeMap::new();
        for send in calls.into_iter().flat_map(|call| &call.landed) {
            for Effect {
                name, data, accounts, ..
            } in &send.contents.effects
            {
                let counts = counts_by_name.entry(name).or_default();
                counts.count += 1;
                // A retry may have a new timestamp in its data, or a new reference among its accounts.
                if let Some(first) = earlier.get(accounts).or(earlier.get(data)) {
                    counts.repeats.push([first, send]);
                }
            }
            for effect in &send.contents.effects {
                earlier.extend([(effect.data, *send), (effect.accounts, *send)]);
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
