//! Whether a rolling update would halt the chain.
//!
//! A StatefulSet with parallel pod management replaces its pods from the highest number down. It waits for each new pod to
//! be ready, but ignores whether a lower one is down, and so does the disruption budget.

use super::{
    release::{PEER_TIMEOUT, POLL_EVERY, RPC_PORT, Release},
    stakes::Stakes,
};
use anyhow::bail;
use serde_json::json;
use std::time::{Duration, Instant};
use sundog_client::{Client, RequestError, VoteAccounts};
use sundog_rpc::Commitment;
use sundog_terminal::say;
use sundog_types::{ConsensusKind, LAMPORTS_PER_SOL};

/// A validator is down if none of its votes lands in this many slots. They span eight leader windows.
const VOTE_WITHIN_SLOTS: u64 = 32;
/// The chain has halted if it confirms nothing for this long.
const HALTED_AFTER: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Voting,
    /// The update waits until its new pod is ready, so it counts as voting after its turn.
    Down,
    /// It is ready but does not vote, so a new pod that is ready proves nothing.
    Abstaining,
}

#[derive(Clone, Copy, Debug)]
struct Validator {
    lamports: u64,
    state: State,
}

/// The chain's stake at one moment.
#[derive(Debug)]
struct Survey {
    consensus: ConsensusKind,
    /// The validators that the update replaces, by number.
    validators: Vec<Validator>,
    /// The lamports of other vote accounts that vote.
    outside_voting: u64,
    total: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Safe,
    /// All stake votes, but the quorum needs this validator. Waiting would not help.
    Pauses(usize),
    /// Stopping this validator would leave only these lamports voting.
    Halts {
        number: usize,
        voting: u64,
    },
}

/// Refuses a rolling update of `validators` that would take the quorum from a chain that has one.
pub(super) fn check(release: &Release, validators: &Stakes) -> anyhow::Result<()> {
    let mut vote_accounts = Vec::new();
    for (number, _) in validators.iter() {
        vote_accounts.push(release.vote_account(number)?.to_string());
    }
    let Some(mut survey) = watch(&release.validators_client(), &vote_accounts) else {
        say("the chain confirms no blocks, so the update has no quorum to lose, and may be its repair");
        return Ok(());
    };

    let pod = |number: usize| format!("{}-validator-{number}", release.name);
    let mut silent = Vec::new();
    for (number, validator) in survey.validators.iter_mut().enumerate() {
        if validator.state == State::Down {
            silent.push(pod(number));
            if is_ready(&release.host(&format!("validator-{number}"))) {
                validator.state = State::Abstaining;
            }
        }
    }

    match survey.verdict() {
        Verdict::Safe => say("the validators keep their quorum during the rolling update"),
        Verdict::Pauses(number) => say(format_args!("the chain will pause while {} restarts", pod(number))),
        Verdict::Halts { number, voting } => bail!(
            "a rolling update would halt the chain: while {} restarts, only {} of {} SOL would vote. No new vote has \
             landed from {}. Bring that stake back first, or set the value forceUpdate=true",
            pod(number),
            voting / LAMPORTS_PER_SOL,
            survey.total / LAMPORTS_PER_SOL,
            if silent.is_empty() {
                "a validator outside this release".to_owned()
            } else {
                silent.join(", ")
            }
        ),
    }
    Ok(())
}

/// Waits for new votes, because `getVoteAccounts` calls a validator current for 128 slots after it has died. Returns `None`
/// if the chain has halted, or no validator is ready.
fn watch(client: &Client, vote_accounts: &[String]) -> Option<Survey> {
    let mut window = None;
    let mut highest_confirmed = 0;
    let mut progressed_at = Instant::now();
    while progressed_at.elapsed() < HALTED_AFTER {
        // The Service may still lead to a pod that has just stopped, so a failed call is repeated.
        if let Ok((confirmed, survey)) = poll(client, vote_accounts, &mut window) {
            if survey.is_some() {
                return survey;
            }
            if confirmed > highest_confirmed {
                highest_confirmed = confirmed;
                progressed_at = Instant::now();
            }
        }
        std::thread::sleep(POLL_EVERY);
    }
    None
}

/// Returns the confirmed slot, and a survey once all stake has voted or has had the time to. The first call sets `start`.
fn poll(
    client: &Client,
    vote_accounts: &[String],
    start: &mut Option<u64>,
) -> Result<(u64, Option<Survey>), RequestError> {
    let start = *start.get_or_insert(client.ledger_slot(Commitment::Processed)?.get());
    let confirmed = client.ledger_slot(Commitment::Confirmed)?.get();
    let accounts = client.vote_accounts(Commitment::Confirmed, false)?;
    let is_alpenglow = !client.call("getAgGenesisCert", &json!([]))?.is_null();
    let consensus = if is_alpenglow {
        ConsensusKind::Alpenglow
    } else {
        ConsensusKind::Tower
    };

    let survey = Survey::of(&accounts, vote_accounts, start, consensus);
    if survey.voting() < survey.total && confirmed < start.saturating_add(VOTE_WITHIN_SLOTS) {
        return Ok((confirmed, None));
    }
    Ok((confirmed, Some(survey)))
}

fn is_ready(host: &str) -> bool {
    let url = format!("http://{host}:{RPC_PORT}/ready");
    Client::with_timeout(&url, PEER_TIMEOUT)
        .page(&url)
        .is_ok_and(|(status, _)| status == 200)
}

impl Survey {
    /// Only a vote for a slot after `start` counts.
    fn of(accounts: &VoteAccounts, vote_accounts: &[String], start: u64, consensus: ConsensusKind) -> Self {
        // A validator that the chain does not list has no stake yet.
        let validators = vec![
            Validator {
                lamports: 0,
                state: State::Voting
            };
            vote_accounts.len()
        ];
        let mut survey = Self {
            consensus,
            validators,
            outside_voting: 0,
            total: 0,
        };
        for account in accounts.all() {
            let lamports = account.activated_stake;
            let state = if account.last_vote > start {
                State::Voting
            } else {
                State::Down
            };
            survey.total += lamports;
            match vote_accounts.iter().position(|address| *address == account.vote_pubkey) {
                Some(number) => survey.validators[number] = Validator { lamports, state },
                None if state == State::Voting => survey.outside_voting += lamports,
                None => {}
            }
        }
        survey
    }

    fn voting(&self) -> u64 {
        let voting = self
            .validators
            .iter()
            .filter(|validator| validator.state == State::Voting);
        self.outside_voting + voting.map(|validator| validator.lamports).sum::<u64>()
    }

    /// Plays the update in the StatefulSet's order.
    fn verdict(&self) -> Verdict {
        let mut verdict = Verdict::Safe;
        let mut voting = self.voting();
        for (number, validator) in self.validators.iter().enumerate().rev() {
            match validator.state {
                State::Down => voting += validator.lamports,
                State::Abstaining => {}
                State::Voting => {
                    let remaining = voting - validator.lamports;
                    if self.consensus.quorum().is_met(remaining, self.total) {
                        continue;
                    }
                    if voting < self.total {
                        return Verdict::Halts {
                            number,
                            voting: remaining,
                        };
                    }
                    verdict = Verdict::Pauses(number);
                }
            }
        }
        verdict
    }
}

#[cfg(test)]
mod tests {
    use super::{super::mock, *};
    use State::{Abstaining, Down, Voting};
    use serde_json::Value;

    fn verdict(consensus: ConsensusKind, validators: &[(u64, State)]) -> Verdict {
        let validators: Vec<_> = validators
            .iter()
            .map(|&(lamports, state)| Validator { lamports, state })
            .collect();
        let total = validators.iter().map(|validator| validator.lamports).sum();
        Survey {
            consensus,
            validators,
            outside_voting: 0,
            total,
        }
        .verdict()
    }

    fn equal(states: &[State]) -> Verdict {
        verdict(
            ConsensusKind::Tower,
            &states.iter().map(|state| (1, *state)).collect::<Vec<_>>(),
        )
    }

    #[test]
    fn an_update_is_refused_if_it_would_stop_a_second_validator_of_four() {
        assert_eq!(equal(&[Voting; 4]), Verdict::Safe);
        assert_eq!(
            equal(&[Voting, Down, Voting, Voting]),
            Verdict::Halts { number: 3, voting: 2 }
        );
        assert_eq!(
            equal(&[Down, Voting, Voting, Voting, Voting, Voting, Voting]),
            Verdict::Safe
        );
    }

    #[test]
    fn an_update_may_repair_the_pod_at_which_the_last_one_stopped() {
        assert_eq!(equal(&[Voting, Voting, Voting, Down]), Verdict::Safe);
        assert_eq!(
            equal(&[Voting, Voting, Voting, Abstaining]),
            Verdict::Halts { number: 2, voting: 2 }
        );
    }

    #[test]
    fn a_healthy_cluster_that_needs_every_validator_can_still_be_updated() {
        assert_eq!(equal(&[Voting]), Verdict::Pauses(0));
        assert_eq!(equal(&[Voting; 3]), Verdict::Pauses(0));
    }

    #[test]
    fn the_quorum_is_weighed_by_stake_and_by_protocol() {
        let five = [(1, Down), (1, Voting), (1, Voting), (1, Voting), (1, Voting)];
        assert_eq!(
            verdict(ConsensusKind::Tower, &five),
            Verdict::Halts { number: 4, voting: 3 }
        );
        assert_eq!(verdict(ConsensusKind::Alpenglow, &five), Verdict::Safe);
        let small_one_down = [(1, Down), (9, Voting), (9, Voting), (9, Voting), (9, Voting)];
        assert_eq!(verdict(ConsensusKind::Tower, &small_one_down), Verdict::Safe);
    }

    #[test]
    fn a_validator_that_is_still_listed_as_current_is_down_without_a_new_vote() {
        let survey_at = |slot: u64| {
            let account = |name, last_vote| json!({"votePubkey": name, "activatedStake": 5, "lastVote": last_vote});
            let current = [account("dead", 100), account("alive", slot), account("outside", slot)];
            let url = mock::rpc(move |method| match method {
                "getSlot" => json!(slot),
                "getVoteAccounts" => json!({"current": current, "delinquent": []}),
                _ => Value::Null,
            });
            poll(&Client::new(&url), &["dead".into(), "alive".into()], &mut Some(100))
                .unwrap()
                .1
        };

        assert!(survey_at(131).is_none(), "its vote may still land");
        let survey = survey_at(132).unwrap();
        assert_eq!(
            survey
                .validators
                .iter()
                .map(|validator| validator.state)
                .collect::<Vec<_>>(),
            [Down, Voting]
        );
        assert_eq!((survey.voting(), survey.total), (10, 15));
    }
}
