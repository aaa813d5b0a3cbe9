"""Shrinks a failing plan. A run takes up to a minute, so the largest cuts come first and none is tried twice."""

from plan import Plan


def smaller_plans(plan):
    size = len(plan.steps)
    while size > 0:
        for start in range(0, len(plan.steps), size):
            yield Plan(plan.features, plan.steps[:start] + plan.steps[start + size :]).pruned()
        size //= 2

    for feature in sorted(plan.features):
        yield Plan(plan.features - {feature}, plan.steps).pruned()


def shrink(plan, fails):
    """Returns a failing plan from which no single step or feature can be removed."""
    tried = set()
    while True:
        for candidate in smaller_plans(plan):
            if candidate in tried:
                continue
            tried.add(candidate)
            if fails(candidate):
                plan = candidate
                break
        else:
            return plan
