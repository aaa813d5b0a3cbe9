//! Lands the consecutive writes of a JSON-RPC batch in one block. Each call still succeeds or fails on its own.

use super::{applied, cheater};
use crate::{
    Chain, RpcError,
    cheater::{CheatError, Cheater},
};
use serde_json::Value;
use sundog_cheats::Cheat;

/// Whether a call means the same while earlier writes have not landed yet. A reset does not if it lists a program's
/// accounts, or if the next call may import the account again.
pub(crate) fn may_join(chain: &dyn Chain, method: &str, params: Option<&Value>) -> bool {
    let includes_owned = params.is_some_and(|params| params[1]["includeOwnedAccounts"] == true);
    let is_fork = chain.cheater().is_some_and(Cheater::forks);
    method != "surfnet_resetAccount" || !(includes_owned || is_fork)
}

/// Applies the cheats of each call, in order, and returns each call's result.
pub(crate) fn land(chain: &dyn Chain, calls: &[Vec<Cheat>]) -> Vec<Result<Value, RpcError>> {
    if calls.is_empty() {
        return Vec::new();
    }
    let outcomes = match cheater(chain) {
        Ok(cheater) => apply_each(calls, &mut |cheats| cheater.apply(cheats).map(drop)),
        Err(error) => return vec![Err(error); calls.len()],
    };
    let result = applied(chain);
    let respond = |outcome: Result<(), CheatError>| outcome.map_err(RpcError::from).and_then(|()| result.clone());
    outcomes.into_iter().map(respond).collect()
}

/// Applies the calls together. A refusal changes nothing, so they are then halved until it is clear which are at fault.
fn apply_each(
    calls: &[Vec<Cheat>],
    apply: &mut dyn FnMut(Vec<Cheat>) -> Result<(), CheatError>,
) -> Vec<Result<(), CheatError>> {
    match apply(calls.concat()) {
        Err(CheatError::Refused(_)) if calls.len() > 1 => {
            let (first, second) = calls.split_at(calls.len() / 2);
            let mut outcomes = apply_each(first, apply);
            outcomes.extend(apply_each(second, apply));
            outcomes
        }
        outcome => vec![outcome; calls.len()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_cheats::Refusal;
    use sundog_types::Pubkey;

    fn reset(number: u8) -> Cheat {
        Cheat::ResetAccount(Pubkey::new_from_array([number; 32]))
    }

    #[test]
    fn only_the_refused_calls_fail_and_the_others_land_in_order() {
        let calls = Vec::from_iter((0..100).map(|number| vec![reset(number)]));
        let mut blocks = Vec::new();
        let outcomes = apply_each(&calls, &mut |cheats| {
            if cheats.contains(&reset(70)) {
                return Err(Refusal::Supply.into());
            }
            blocks.push(cheats);
            Ok(())
        });

        assert!(
            outcomes
                .iter()
                .map(Result::is_err)
                .eq((0..100).map(|number| number == 70))
        );
        assert_eq!(blocks.concat(), Vec::from_iter((0..70).chain(71..100).map(reset)));
        assert!(blocks.len() <= 7);
    }

    #[test]
    fn a_halted_cluster_is_waited_for_once() {
        let mut attempts = 0;
        let outcomes = apply_each(&[vec![reset(1)], vec![reset(2)]], &mut |_| {
            attempts += 1;
            Err(CheatError::Failed("halted".to_owned()))
        });
        assert!(attempts == 1 && outcomes.iter().all(Result::is_err));
    }
}
