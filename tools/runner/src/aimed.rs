//! Extra runs after a script's default seeds, with faults on its first send that a seed rarely or never picks.
//!
//! A *script* is a command whose tests cannot be told apart, so that its exit code decides whether a run failed.

use crate::trial::Trial;
use sundog_gateway::{
    Fact, Profile, Transaction, Trigger,
    fault::{Fault, Kind},
    journal::{Event, Record},
};

/// The faults that get a run each. Seeds never draw `fail-on-chain`, and rarely draw `hang`.
const AIMED_KINDS: [Kind; 2] = [Kind::FailOnChain, Kind::Hang];

/// The aimed faults that the profile enables, placed on the script's first send. Empty if the calm run sent no
/// transaction outside a batch.
pub(crate) fn faults(profile: &Profile, calm: &Record) -> Vec<Fault> {
    let is_unbatched_send = |event: &&Event| event.transaction().is_some() && event.member.is_none();
    let Some(send) = calm.events.iter().find(is_unbatched_send) else {
        return Vec::new();
    };
    let first_send = Trigger {
        transaction: 1,
        method: send.method.clone(),
        nth: 1,
    };

    let is_enabled = |kind: &Kind| profile.longest(*kind).is_some();
    // Neither kind lasts for a number of blocks.
    let length = 0;
    AIMED_KINDS
        .into_iter()
        .filter(is_enabled)
        .map(|kind| Fault::new(kind, length, first_send.clone()))
        .filter(Fault::is_valid)
        .collect()
}

/// Corrects `trial.failure` if the run's only fault was `fail-on-chain`, after which an exit code means something else.
///
/// A script that exits with 0 has failed if it saw its transaction land and did not send another. A script that exits
/// with an error has passed if it simply gave up, in which case this returns a note for the user.
pub(crate) fn judge_failed_send(trial: &mut Trial) -> Option<String> {
    let failed = transaction_failed_on_chain(&trial.record)?;
    let reaction = Reaction::of(&trial.record, failed);

    if trial.failure.is_none() {
        if reaction.saw_landing && !reaction.sent_another {
            trial.failure = Some("false success: exit code 0, although its transaction failed".to_owned());
        }
        return None;
    }

    // A script that went on to look for the transaction's effect has missed the failure.
    if reaction.read_written_account || trial.has_hung || !trial.warnings.is_empty() {
        return None;
    }
    let excused = trial.failure.take();
    excused.map(|why| format!("note: truthful error: {why} after its transaction failed"))
}

/// The transaction that `fail-on-chain` hit, if that was the run's only fault.
fn transaction_failed_on_chain(record: &Record) -> Option<&Transaction> {
    let faults = record.faults();
    if faults.len() != 1 || faults[0].kind != Kind::FailOnChain {
        return None;
    }
    record.events.iter().find(|event| event.fault.is_some())?.transaction()
}

/// What a script did once it had learned that its failed transaction was in a block. All false if it never did.
#[derive(Default)]
struct Reaction {
    saw_landing: bool,
    sent_another: bool,
    /// Whether it read an account that the failed transaction would have written.
    read_written_account: bool,
}

impl Reaction {
    fn of(record: &Record, failed: &Transaction) -> Self {
        let mut reaction = Self::default();
        for (_, fact) in record.facts() {
            match fact {
                Fact::SawLanded { signature, .. } => reaction.saw_landing |= *signature == failed.signature,
                Fact::Sent { transaction, .. } if reaction.saw_landing => {
                    reaction.sent_another |= transaction.signature != failed.signature;
                }
                Fact::Read { address, .. } if reaction.saw_landing => {
                    reaction.read_written_account |= failed.writes.contains(address);
                }
                _ => {}
            }
        }
        reaction
    }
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
