//! Removes the transactions that a difference does not need.

use super::{
    corners::Corners,
    plan::Plan,
    replica::Difference,
    run::{ROLES, catching, compare},
};

/// The most plans that are tried. The smallest so far is returned then.
const TRIES_MAX: usize = 400;

/// A smaller plan in which the same node still gets the same aspect wrong, and its difference. `goes_on` is asked before
/// each run.
#[must_use]
pub fn shrink(plan: Plan, difference: Difference, goes_on: &dyn Fn() -> bool) -> (Plan, Difference) {
    let (role, aspect) = (difference.role, difference.aspect);
    let roles = role.map_or(ROLES.to_vec(), |role| vec![role]);
    shrink_with(plan, difference, goes_on, |smaller| {
        catching(|| compare(smaller, &roles, &mut Corners::default())).filter(|found| found.aspect == aspect)
    })
}

fn shrink_with(
    mut plan: Plan,
    mut difference: Difference,
    goes_on: &dyn Fn() -> bool,
    mut reproduce: impl FnMut(&Plan) -> Option<Difference>,
) -> (Plan, Difference) {
    let mut tries = 0..TRIES_MAX;
    let mut length = plan.transactions();
    loop {
        // Later blocks can matter too, since discarded work takes transactions from them.
        length = length.div_ceil(2).max(1);
        let before = plan.transactions();
        let mut end = before;
        while end > 0 && tries.next().is_some() && goes_on() {
            let start = end.saturating_sub(length);
            let smaller = without(&plan, start..end);
            if let Some(found) = reproduce(&smaller) {
                plan = smaller;
                difference = found;
            }
            end = start;
        }

        // A transaction may become needless only once another is gone.
        if end > 0 || (length == 1 && plan.transactions() == before) {
            return (plan, difference);
        }
    }
}

/// The plan without the transactions at these positions, and without the empty blocks at its end.
fn without(plan: &Plan, positions: std::ops::Range<usize>) -> Plan {
    let mut smaller = plan.clone();
    let mut is_kept = (0..).map(|position| !positions.contains(&position));
    for block in &mut smaller.blocks {
        block.steps.retain(|_| is_kept.next() == Some(true));
    }
    while smaller.blocks.pop_if(|block| block.steps.is_empty()).is_some() {}
    smaller
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::execution::Aspect;

    #[test]
    fn only_the_transactions_that_a_difference_needs_remain() {
        let numbers = |plan: &Plan| {
            let steps = plan.blocks.iter().flat_map(|block| &block.steps);
            Vec::from_iter(steps.map(|step| step.number))
        };
        let difference = Difference {
            role: None,
            aspect: Aspect::BankHash,
            slot: None,
            detail: String::new(),
        };
        let needed = [3, 400, 401, 700];
        let reproduce = |plan: &Plan| {
            let kept = numbers(plan);
            needed
                .iter()
                .all(|number| kept.contains(number))
                .then(|| difference.clone())
        };

        let plan = Plan::draw(0);
        let (interrupted, _) = shrink_with(plan.clone(), difference.clone(), &|| false, reproduce);
        assert_eq!(interrupted.transactions(), plan.transactions());
        let (shrunk, _) = shrink_with(plan, difference.clone(), &|| true, reproduce);
        assert_eq!(numbers(&shrunk), needed);
    }
}
