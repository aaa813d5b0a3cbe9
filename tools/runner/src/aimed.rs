//! Extra runs after a script's default seeds, with faults on its first send that a seed rarely or never picks.

use crate::trial::Trial;
use sundog_gateway::{
    Fact, Profile, Trigger,
    fault::{Fault, Kind},
    journal::Record,
};

pub(crate) fn faults(profile: &Profile, calm: &Record) -> Vec<Fault> {
    let first = calm
        .events
        .iter()
        .find(|event| event.transaction().is_some() && event.member.is_none());
    let Some(send) = first else { return Vec::new() };

    let trigger = Trigger {
        transaction: 1,
        method: send.method.clone(),
        nth: 1,
    };
    let kinds = [Kind::FailOnChain, Kind::Hang]
        .into_iter()
        .filter(|kind| profile.longest(*kind).is_some());
    kinds
        .map(|kind| Fault::new(kind, 0, trigger.clone()))
        .filter(Fault::is_valid)
        .collect()
}

/// Judges a script whose transaction failed on chain, and returns a note if it is excused.
///
/// It may rightly give up with an error, so its exit code counts only if it went on to look for the effect.
pub(crate) fn judge_failed_send(trial: &mut Trial) -> Option<String> {
    let record = &trial.record;
    if !matches!(
        record.faults()[..],
        [Fault {
            kind: Kind::FailOnChain,
            ..
        }]
    ) {
        return None;
    }

    let failed = record
        .events
        .iter()
        .find(|event| event.fault.is_some())?
        .transaction()?;
    let saw_landing = |fact: &Fact| matches!(fact, Fact::SawLanded { signature, .. } if *signature == failed.signature);
    let since_told: Vec<_> = record
        .facts()
        .map(|(_, fact)| fact)
        .skip_while(|fact| !saw_landing(fact))
        .collect();

    let mut has_sent_another = false;
    let mut has_looked = false;
    for fact in &since_told {
        match fact {
            Fact::Sent { transaction, .. } => has_sent_another |= transaction.signature != failed.signature,
            Fact::Read { address, .. } => has_looked |= failed.writes.contains(address),
            _ => {}
        }
    }

    if trial.failure.is_none() && !since_told.is_empty() && !has_sent_another {
        trial.failure = Some("false success: exit code 0, although its transaction failed".to_owned());
    } else if !has_looked && !trial.has_hung && trial.warnings.is_empty() {
        let why = trial.failure.take()?;
        return Some(format!("note: truthful error: {why} after its transaction failed"));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{read, record, saw_landed, sent};
    use std::path::Path;
    use sundog_gateway::Commitment::Confirmed;

    fn fails(afterwards: &[Fact], exit_code: u8) -> bool {
        let mut record = record(
            &[&[sent("a", true), saw_landed("a", 1, Confirmed)], afterwards].concat(),
            &[],
        );
        record.events[0].fault = "fail-on-chain@sendTransaction:1".parse().ok();
        let mut trial = Trial {
            record,
            failure: if exit_code > 0 { Some(String::new()) } else { None },
            ..Trial::default()
        };
        judge_failed_send(&mut trial);
        trial.failure.is_some()
    }

    #[test]
    fn a_script_may_give_up_or_sign_again_after_a_failed_transaction_but_not_carry_on() {
        assert!(!fails(&[], 1) && !fails(&[sent("b", true), read(2, Confirmed)], 0));
        assert!(fails(&[], 0) && fails(&[read(2, Confirmed)], 1));
    }

    #[test]
    fn a_script_that_sends_gets_a_failure_and_a_hang_on_its_first_send() {
        let profile = Profile::load("production", Path::new("")).expect("built in");
        let mut calm = record(&[sent("a", true)], &[]);
        calm.events[0].method = "sendTransaction".to_owned();
        let names: Vec<_> = faults(&profile, &calm).iter().map(Fault::to_string).collect();
        assert_eq!(names, ["fail-on-chain@sendTransaction:1", "hang@sendTransaction:1"]);
        assert_eq!(faults(&profile, &Record::default()), []);
    }
}
