//! Limits a plan to the product's requests, or to those of one test.
//!
//! The *product* is the code that the tests call. A request's *position* is a [`Trigger`], such as "the second
//! `getBalance` after the third transaction". Positions are counted both for the whole run and for each test.

use crate::{
    Trigger,
    fault::{SEND, SEND_BUNDLE, is_method_name},
    origin::{Origin, Role, names_test},
};
use std::collections::VecDeque;
use sundog_types::bounded::{BoundedMap, Evict};
use xxhash_rust::xxh3::xxh3_64;

/// Tests whose requests are counted at once. The one that has been quiet for longest is forgotten.
const TESTS_MAX: usize = 64;

/// The requests that can get a fault.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    #[default]
    Everything,
    /// The product's requests. Positions still count every request, so the same faults can be injected without a scope.
    Product,
    /// The product's requests in the test with this name. Positions count only those.
    Test(String),
    /// Like `Test`, for several tests. It has a test's id for each of the plan's faults, in the same order.
    Tests(Vec<String>),
}

impl Scope {
    /// Whether a request from this origin can get a fault.
    pub(crate) fn covers(&self, origin: Option<&Origin>) -> bool {
        match self {
            Self::Everything => true,
            Self::Product => !self.is_test_code(origin),
            Self::Test(name) => origin
                .and_then(Origin::product_test)
                .is_some_and(|id| names_test(name, id)),
            Self::Tests(ids) => origin
                .and_then(Origin::product_test)
                .is_some_and(|id| ids.iter().any(|own| own == id)),
        }
    }

    /// Whether the plan's positions are those within a test, and not within the run.
    pub(crate) const fn counts_by_test(&self) -> bool {
        matches!(self, Self::Test(_) | Self::Tests(_))
    }

    /// Whether a request counts as test code, whose effects every node must have before the product reads them. Under
    /// `Everything`, all requests count as the product's.
    pub(crate) fn is_test_code(&self, origin: Option<&Origin>) -> bool {
        *self != Self::Everything && origin.is_none_or(|origin| origin.role != Role::Product)
    }
}

/// A request's positions.
#[derive(Default)]
pub(crate) struct Position {
    /// Among the product's requests in its test.
    pub in_test: Option<Trigger>,
    /// The one that the plan's faults refer to. `None` outside the scope.
    pub in_scope: Option<Trigger>,
}

/// Counts requests for the whole run and for each test.
pub(crate) struct Positions {
    scope: Scope,
    run: Numbering,
    /// The most recently active test is first.
    tests: VecDeque<(String, Numbering)>,
}

impl Positions {
    pub(crate) fn new(scope: Scope) -> Self {
        Self {
            scope,
            run: Numbering::default(),
            tests: VecDeque::new(),
        }
    }

    /// Counts a request. `signature` is that of the transaction which it sends.
    pub(crate) fn next(&mut self, method: &str, signature: Option<&str>, origin: Option<&Origin>) -> Position {
        let in_run = self.run.next(method, signature);
        let in_test = self
            .of_test(origin)
            .and_then(|numbering| numbering.next(method, signature));
        let in_scope = if !self.scope.covers(origin) {
            None
        } else if self.scope.counts_by_test() {
            in_test.clone()
        } else {
            in_run
        };
        Position { in_test, in_scope }
    }

    /// Counts a request that cannot have an origin, and so belongs to the run under every scope.
    pub(crate) fn next_in_run(&mut self, method: &str) -> Option<Trigger> {
        self.run.next(method, None)
    }

    /// The position of the next new transaction from this origin, if that is in the scope.
    pub(crate) fn next_send(&mut self, origin: Option<&Origin>) -> Option<Trigger> {
        if !self.scope.covers(origin) {
            return None;
        }
        let numbering = if self.scope.counts_by_test() {
            self.of_test(origin)?
        } else {
            &mut self.run
        };
        Some(Trigger::first_send(numbering.transactions().saturating_add(1)))
    }

    /// The numbering of the test whose product made a request. That test becomes the most recently active one.
    fn of_test(&mut self, origin: Option<&Origin>) -> Option<&mut Numbering> {
        let id = origin?.product_test()?;
        let known = self
            .tests
            .iter()
            .position(|(test, _)| test == id)
            .and_then(|index| self.tests.remove(index));
        self.tests
            .push_front(known.unwrap_or_else(|| (id.to_owned(), Numbering::default())));
        self.tests.truncate(TESTS_MAX);
        Some(&mut self.tests[0].1)
    }
}

/// Signatures that are remembered. Beyond that, the resend of a forgotten one counts as a new transaction.
const SIGNATURES_MAX: usize = 65_536;

/// Methods that are counted between two transactions. Beyond that, a count may start over.
const METHODS_MAX: usize = 256;

/// Gives each request its position.
struct Numbering {
    transactions: u32,
    signatures: BoundedMap<u64, ()>,
    calls: BoundedMap<String, u32>,
}

impl Default for Numbering {
    fn default() -> Self {
        Self {
            transactions: 0,
            signatures: BoundedMap::new(SIGNATURES_MAX, Evict::Lowest),
            calls: BoundedMap::new(METHODS_MAX, Evict::Lowest),
        }
    }
}

impl Numbering {
    pub(crate) const fn transactions(&self) -> u32 {
        self.transactions
    }

    /// Counts a request. `signature` identifies the transaction or bundle which it sends. Malformed requests have no
    /// position.
    pub(crate) fn next(&mut self, method: &str, signature: Option<&str>) -> Option<Trigger> {
        if !is_method_name(method) || (matches!(method, SEND | SEND_BUNDLE) && signature.is_none()) {
            return None;
        }

        // A new transaction restarts the count of every method. A resend does not.
        let signature_hash = signature.map(|signature| xxh3_64(signature.as_bytes()));
        if let Some(hash) = signature_hash
            && !self.signatures.contains_key(&hash)
        {
            self.signatures.insert(hash, ());
            self.transactions = self.transactions.saturating_add(1);
            self.calls.clear();
        }

        let nth = self.calls.get(method).map_or(1, |count| count.saturating_add(1));
        self.calls.insert(method.to_owned(), nth);
        Some(Trigger {
            transaction: self.transactions,
            method: method.to_owned(),
            nth,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(test: &str, role: Role) -> Origin {
        Origin {
            test: Some(test.to_owned()),
            role,
            ..Origin::default()
        }
    }

    #[test]
    fn other_tests_and_test_code_do_not_shift_a_tests_positions() {
        let origins = [
            origin("a", Role::Product),
            origin("b", Role::Test),
            origin("b", Role::Hook),
            origin("b", Role::Product),
        ];
        let counted = |scope| {
            let mut positions = Positions::new(scope);
            origins
                .each_ref()
                .map(|origin| Some(positions.next("getSlot", None, Some(origin)).in_scope?.nth))
        };
        assert_eq!(counted(Scope::Everything), [1, 2, 3, 4].map(Some));
        assert_eq!(counted(Scope::Product), [Some(1), None, None, Some(4)]);
        assert_eq!(counted(Scope::Test("b".into())), [None, None, None, Some(1)]);
    }

    #[test]
    fn an_active_test_keeps_its_count_when_too_many_run() {
        let mut positions = Positions::new(Scope::Everything);
        for number in 1..=2 * TESTS_MAX as u32 {
            positions.next("getSlot", None, Some(&origin(&number.to_string(), Role::Product)));
            let position = positions.next("getSlot", None, Some(&origin("active", Role::Product)));
            assert_eq!(position.in_test.map(|trigger| trigger.nth), Some(number));
        }
        assert_eq!(positions.tests.len(), TESTS_MAX);
    }

    #[test]
    fn polls_and_resends_do_not_shift_later_requests() {
        let position_after = |polls: usize| {
            let mut numbering = Numbering::default();
            for _ in 0..polls {
                numbering.next(SEND, Some("a"));
                numbering.next("getBalance", None);
            }
            [
                numbering.next(SEND, Some("b")),
                numbering.next("getBalance", None),
                numbering.next(SEND, Some("a")),
            ]
            .map(|trigger| trigger.expect("numbered").to_string())
        };
        assert_eq!(
            position_after(1),
            ["sendTransaction:2", "getBalance:2.1", "sendTransaction:2.2"]
        );
        assert_eq!(position_after(9), position_after(1));
    }

    #[test]
    fn numbering_is_bounded_and_skips_malformed_requests() {
        let mut numbering = Numbering::default();
        assert_eq!(
            (numbering.next("rm -rf", None), numbering.next(SEND, None)),
            (None, None)
        );
        for number in 0..=SIGNATURES_MAX {
            numbering.next(SEND, Some(&number.to_string()));
        }
        for number in 0..=METHODS_MAX {
            numbering.next(&format!("method{number}"), None);
        }
        assert_eq!(
            (numbering.signatures.len(), numbering.calls.len()),
            (SIGNATURES_MAX, METHODS_MAX)
        );
    }
}
