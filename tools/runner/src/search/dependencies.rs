//! Which tests build on what earlier tests did.

use crate::{attach::results::Test, trial::Trial};
use std::collections::{BTreeMap, BTreeSet};
use sundog_gateway::Fact;

/// Says which earlier tests must also run when a run selects only some tests of the suite.
///
/// A test depends on the test that last wrote an account which it reads or writes. That is learned from the calm run,
/// which has no faults, and whose limits also bound these collections.
pub(super) struct Dependencies<'a> {
    /// Every test, in the order in which they started.
    tests: &'a [Test],
    /// For each test, the last other tests that wrote the accounts which it uses.
    writers: BTreeMap<&'a str, BTreeSet<&'a str>>,
    /// Tests that need earlier ones for a reason that the chain does not show.
    needs_all_earlier: BTreeSet<String>,
}

impl<'a> Dependencies<'a> {
    pub(crate) fn of(calm: &'a Trial) -> Self {
        let mut writers: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        let mut last_writers: BTreeMap<&String, &str> = BTreeMap::new();
        for (event, fact) in calm.record.facts() {
            let Some(test) = event.origin.as_ref().and_then(|origin| origin.test.as_deref()) else {
                continue;
            };
            let used = match fact {
                Fact::Read { address, .. } => std::slice::from_ref(address),
                Fact::Sent { transaction, .. } => &transaction.writes,
                _ => continue,
            };

            let earlier = used.iter().filter_map(|address| last_writers.get(address).copied());
            writers
                .entry(test)
                .or_default()
                .extend(earlier.filter(|writer| *writer != test));

            if let Fact::Sent { transaction, .. } = fact {
                // The first account is the fee payer, and sharing that does not tie tests together.
                let written = transaction.writes.iter().skip(1);
                last_writers.extend(written.map(|address| (address, test)));
            }
        }
        Self {
            tests: &calm.results.tests,
            writers,
            needs_all_earlier: BTreeSet::new(),
        }
    }

    /// Makes a test depend on every test before it.
    pub(crate) fn depend_on_all_earlier(&mut self, test: &str) {
        self.needs_all_earlier.insert(test.to_owned());
    }

    /// The tests that start before this one.
    pub(crate) fn earlier(&self, id: &str) -> &'a [Test] {
        let index = self.tests.iter().position(|test| test.id == id).unwrap_or(0);
        &self.tests[..index]
    }

    /// The tests that must run before this one.
    pub(crate) fn needed_by(&self, id: &str) -> BTreeSet<&'a str> {
        let mut needed = self.writers.get(id).cloned().unwrap_or_default();
        let mut needs_all = self.needs_all_earlier.contains(id);
        // Going backwards collects the dependencies of dependencies in one pass.
        for test in self.earlier(id).iter().rev().map(|test| test.id.as_str()) {
            if needs_all || needed.contains(test) {
                needed.insert(test);
                needed.extend(self.writers.get(test).into_iter().flatten());
                needs_all |= self.needs_all_earlier.contains(test);
            }
        }
        needed
    }
}
