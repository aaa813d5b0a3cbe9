//! Chooses the next change of stake, in an order that is safe to interrupt at any point.

use super::{
    StakedValidator,
    delegations::{Change, Delegations, STEP_MIN, Totals},
    voters::Voters,
};
use anyhow::Context as _;
use solana_address::Address;
use solana_signer::Signer as _;
use std::collections::BTreeSet;

/// What to do next.
pub(super) enum Step<'a> {
    Send(&'a StakedValidator, Change),
    /// This identity has had the part of its stake that a validator gets before it votes.
    AwaitVote(Address),
    Done,
}

impl Step<'_> {
    /// What the step waits for, if anything.
    pub(super) fn awaited(&self) -> Option<String> {
        match self {
            Self::AwaitVote(name) => Some(format!("{name} must vote before it gets the rest of its stake")),
            Self::Send(..) | Self::Done => None,
        }
    }
}

/// The vote accounts that are to have no stake of ours. Their operator stops them afterward.
pub(super) fn leaving(validators: &[StakedValidator]) -> Vec<Address> {
    validators
        .iter()
        .filter(|validator| validator.stake == 0)
        .map(|validator| validator.vote.pubkey())
        .collect()
}

/// `reached` collects the vote accounts that have had their stake. Rewards may add to it afterward.
///
/// # Errors
/// If the change would halt the chain, or is not the faucet's to make.
pub(super) fn next<'a>(
    validators: &'a [StakedValidator],
    voters: &Voters,
    delegations: &Delegations,
    reached: &mut BTreeSet<Address>,
) -> anyhow::Result<Step<'a>> {
    let wanted: Totals = validators
        .iter()
        .map(|validator| (validator.vote.pubkey(), validator.stake))
        .collect();
    let allowed = voters.allowed(&wanted, delegations);

    let mut additions = Vec::new();
    let mut removals = Vec::new();
    let mut unproven = None;
    for validator in validators {
        let (name, vote) = (validator.identity.pubkey(), validator.vote.pubkey());
        if reached.contains(&vote) {
            continue;
        }
        let change = delegations.next_change(&vote, allowed[&vote]);
        match change.with_context(|| format!("cannot remove stake from {name}"))? {
            Some(Change::Delegate { lamports }) => additions.push((validator, lamports)),
            Some(change) => removals.push((validator, change)),
            None if wanted[&vote] - allowed[&vote] >= STEP_MIN => unproven = unproven.or(Some(name)),
            None => {
                reached.insert(vote);
            }
        }
    }

    // Stake leaves only once those that replace it vote.
    let mut totals = delegations.totals();
    if let Some(&(validator, lamports)) = additions.first() {
        let vote = validator.vote.pubkey();
        if !voters.votes(&vote) {
            let total = totals.entry(vote).or_default();
            *total = total.saturating_add(lamports);
            voters.check_supermajority(&totals, &[])?;
        }
        return Ok(Step::Send(validator, Change::Delegate { lamports }));
    }
    if let Some(name) = unproven {
        return Ok(Step::AwaitVote(name));
    }

    // Silent validators lose their stake first. Otherwise they could hold a third of it until the next step.
    let Some(&(validator, change)) = removals
        .iter()
        .min_by_key(|(validator, _)| voters.votes(&validator.vote.pubkey()))
    else {
        return Ok(Step::Done);
    };
    for (vote, lamports) in wanted {
        totals.insert(vote, lamports.saturating_add(delegations.outside(&vote)));
    }
    voters.check_supermajority(&totals, &leaving(validators))?;
    Ok(Step::Send(validator, change))
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            delegations::{Owner, tests::delegations},
            voters::tests::{key, last_voted_for, totals},
        },
        *,
    };
    use sundog_types::LAMPORTS_PER_SOL;

    /// Four validators have 1,000 SOL each, and an outsider has delegated `outside_sol` to the last one. Returns the
    /// next step toward the `wanted` SOL, with validators by number.
    fn step(dead: Option<usize>, outside_sol: u64, wanted: &[(u8, u64)]) -> String {
        let mut last_votes = [101; 4];
        if let Some(dead) = dead {
            last_votes[dead] = 70;
        }
        let voters = last_voted_for(&last_votes).voting_after(100);
        let own = totals(&[1_000; 4])
            .into_iter()
            .map(|(vote, lamports)| (vote, Owner::Faucet, lamports));
        let delegations = delegations(own.chain([(key(3).pubkey(), Owner::Outsider, outside_sol * LAMPORTS_PER_SOL)]));

        let founder = |&(number, sol): &(u8, u64)| StakedValidator {
            identity: key(100 + number),
            vote: key(number),
            stake: sol * LAMPORTS_PER_SOL,
        };
        let validators: Vec<_> = wanted.iter().map(founder).collect();
        match next(&validators, &voters, &delegations, &mut BTreeSet::new()) {
            Ok(Step::Send(validator, change)) => format!("{change} {}", validator.vote.secret_bytes()[0]),
            Ok(Step::AwaitVote(_)) => "await a vote".to_owned(),
            Ok(Step::Done) => "done".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn a_validator_that_has_just_died_is_not_counted_on() {
        assert_eq!(step(None, 0, &[(3, 0)]), "deactivated 1000 SOL of 3");
        assert!(step(Some(1), 0, &[(3, 0)]).contains("1000 of the remaining 3000 SOL is with validators that do not"));
        assert_eq!(step(Some(1), 0, &[(1, 5_000)]), "await a vote");
    }

    #[test]
    fn a_dead_validator_loses_its_stake_before_a_live_one() {
        assert_eq!(step(Some(3), 0, &[(2, 0), (3, 0)]), "deactivated 1000 SOL of 3");
    }

    #[test]
    fn outside_stake_blocks_a_removal_only_if_stopping_the_validator_would_halt_the_chain() {
        assert_eq!(step(None, 9_000, &[(3, 1_000)]), "done");
        assert_eq!(step(None, 1_499, &[(3, 0)]), "deactivated 1000 SOL of 3");
        assert!(step(None, 1_500, &[(3, 0)]).contains("others have delegated 1500 SOL"));
    }

    #[test]
    fn a_newcomer_gets_nothing_if_even_the_minimum_would_halt_the_chain() {
        assert_eq!(step(Some(3), 498, &[(4, 100)]), "delegated 1 SOL to 4");
        assert!(step(Some(3), 499, &[(4, 100)]).contains("would halt the chain"));
    }
}
