//! Runs a seed.

use super::{
    corners::Corners,
    oracle,
    plan::Plan,
    replica::{self, Aspect, Difference, Role},
};
use crate::invariants::panic_message;
use serde::Serialize;
use std::panic::{self, AssertUnwindSafe};

pub(super) const ROLES: [Role; 3] = [Role::Leader, Role::Follower, Role::ForkedFollower];

/// What a seed reached and found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExecutionOutcome {
    pub seed: u64,
    pub blocks: usize,
    pub transactions: usize,
    pub difference: Option<Difference>,
    #[serde(skip)]
    pub corners: Corners,
}

/// Draws a seed's plan, and executes it in every role.
#[must_use]
pub fn run(seed: u64) -> ExecutionOutcome {
    let mut outcome = ExecutionOutcome {
        seed,
        blocks: 0,
        transactions: 0,
        difference: None,
        corners: Corners::default(),
    };
    let difference = catching(|| {
        let plan = Plan::draw(seed);
        outcome.blocks = plan.blocks.len();
        outcome.transactions = plan.transactions();
        compare(&plan, &ROLES, &mut outcome.corners)
    });
    ExecutionOutcome { difference, ..outcome }
}

pub(super) fn compare(plan: &Plan, roles: &[Role], corners: &mut Corners) -> Option<Difference> {
    let expected = oracle::expect(plan, corners);
    roles
        .iter()
        .find_map(|role| replica::play(plan, *role, &expected, corners))
}

/// Makes a panic a finding like any other.
pub(super) fn catching(search: impl FnOnce() -> Option<Difference>) -> Option<Difference> {
    panic::catch_unwind(AssertUnwindSafe(search)).unwrap_or_else(|panic| {
        Some(Difference {
            role: None,
            aspect: Aspect::Panic,
            slot: None,
            detail: format!("a panic: {}", panic_message(&*panic)),
        })
    })
}
