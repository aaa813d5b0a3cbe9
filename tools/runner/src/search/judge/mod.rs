//! Judges a test under faults by what happened on the chain, against the same test's calm run, which has no faults.
//!
//! `hit` reduces each call into the product that a fault has reached to what it claimed and what really happened, and
//! `table` has the verdict for that pair. The test gets its worst verdict.

mod hit;
#[cfg(test)]
pub(super) mod properties;
pub(crate) mod second_calm;
mod table;

use super::{
    activity::TestActivity,
    calls::{Call, EffectCounts},
    claim::{self, Change},
};
use crate::{
    attach::results::{Status, Test},
    report::findings::Verdict,
    trial::Trial,
    warnings::{short, wasted_tip},
};
use hit::FaultedCall;
use sundog_gateway::{
    effect::Effect,
    fault::Kind,
    journal::{Event, Record},
    origin::Role,
};

/// What went wrong in a test.
pub(crate) struct Judgment<'a> {
    pub verdict: Verdict,
    /// The request whose call site is to blame.
    pub request: &'a Event,
    /// The request that met the fault. It may belong to an earlier call.
    pub cause: &'a Event,
    pub detail: String,
    /// `None` if the usual fix for the fault applies.
    pub fix: Option<&'static str>,
    /// Whether the product only behaved as its stock client, such as web3.js, does.
    pub is_client_weakness: bool,
    /// Whether `detail` quotes what the product said about a transaction that landed.
    pub quotes_product: bool,
}

impl<'a> Judgment<'a> {
    const fn new(verdict: Verdict, request: &'a Event, detail: String) -> Self {
        let fix = match verdict {
            Verdict::PaidTwice => {
                Some("resend the same signed bytes; sign again only once a current node shows that they expired")
            }
            Verdict::WastedTip => Some("put the tip into the transaction that it pays for"),
            _ => None,
        };
        Self {
            verdict,
            request,
            cause: request,
            detail,
            fix,
            is_client_weakness: false,
            quotes_product: false,
        }
    }
}

/// Judges one test that passed in `calm`. `None` if nothing went wrong, or if no fault reached it.
pub(crate) fn judge<'a>(calm: &'a Trial, trial: &'a Trial, id: &str) -> Option<Judgment<'a>> {
    let test = trial.results.test(id)?;
    let case = Case {
        trial,
        test,
        faulted_run: TestActivity::of(trial, id),
        calm_run: TestActivity::of(calm, id),
        calm_record: &calm.record,
    };
    if let Some(judgment) = case.paid_twice() {
        return Some(judgment);
    }

    let absent = Call::default();
    let faulted_calls = (0..case.faulted_run.calls.len()).filter_map(|call| FaultedCall::of(&case, call, &absent));
    let judgments = faulted_calls.filter_map(|call| call.judge()).chain(case.wasted_tip());
    // Verdicts are ordered worst first.
    judgments
        .min_by_key(|judgment| judgment.verdict)
        .or_else(|| case.lost_stream())
}

/// One test, in the run with faults and in the calm run. `trial` and `test` are from the run with faults.
struct Case<'a> {
    trial: &'a Trial,
    test: &'a Test,
    faulted_run: TestActivity<'a>,
    calm_run: TestActivity<'a>,
    calm_record: &'a Record,
}

impl<'a> Case<'a> {
    /// Looks for a kind of effect that both landed more often and was repeated more often than in the calm run.
    fn paid_twice(&self) -> Option<Judgment<'a>> {
        // A test ends at its first failed assertion, so the calm run is cut to the same number of calls that send.
        let has_sent = |call: &&Call<'_>| call.last_send().is_some();
        let sending_calls = self.faulted_run.calls.iter().filter(has_sent).count();
        let calm_effects = EffectCounts::by_name(self.calm_run.calls.iter().filter(has_sent).take(sending_calls));

        for (name, counts) in EffectCounts::by_name(&self.faulted_run.calls) {
            // A token account can be created only once, however often that is asked for.
            if name == Effect::TOKEN_ACCOUNT_CREATION {
                continue;
            }
            let calm_count = calm_effects.get(name).map_or(0, |calm| calm.count);
            let calm_repeats = calm_effects.get(name).map_or(0, |calm| calm.repeats.len());
            if counts.count <= calm_count || counts.repeats.len() <= calm_repeats {
                continue;
            }

            let faulted_pair = counts.repeats.iter().find(|[first, _]| first.fault.is_some());
            let pair = faulted_pair.or(counts.repeats.last())?;
            let [first, second] = pair.map(|send| describe_landing(&self.trial.record, send));
            let detail = format!("the same {name} was made twice: {first}, and {second}");
            return Some(Judgment::new(Verdict::PaidTwice, pair[0], detail));
        }
        None
    }

    fn wasted_tip(&self) -> Option<Judgment<'a>> {
        for request in self.faulted_run.calls.iter().flat_map(|call| &call.requests) {
            if let Some(detail) = wasted_tip(&self.trial.record, request) {
                return Some(Judgment::new(Verdict::WastedTip, request, detail));
            }
        }
        None
    }

    /// Judges a dropped gRPC stream by the test's result alone, because a stream cannot be traced to a call.
    fn lost_stream(&self) -> Option<Judgment<'a>> {
        let request = self
            .trial
            .record
            .events
            .iter()
            .find(|event| fault_kind(event) == Some(Kind::StreamDrop))?;
        let verdict = match self.test.status {
            Status::Passed | Status::Skipped => return None,
            Status::Running if self.trial.has_hung => Verdict::Hung,
            Status::Failed if self.test.is_assertion => Verdict::FailedOnValidData,
            Status::Running | Status::Failed => Verdict::TruthfulError,
        };
        Some(Judgment::new(verdict, request, self.test_failure()))
    }

    fn test_failure(&self) -> String {
        match &self.test.error {
            Some(error) => format!("the test failed with: {}", first_line(error)),
            None if self.trial.has_hung => "the test never finished".to_owned(),
            None => "the test's process exited".to_owned(),
        }
    }

    /// Whether the test's last request came from its own code, which shows that the product had returned.
    fn has_test_code_resumed(&self) -> bool {
        let mut origins = self
            .trial
            .record
            .events
            .iter()
            .filter_map(|event| event.origin.as_deref());
        origins
            .rfind(|origin| origin.test.as_ref() == Some(&self.test.id))
            .is_some_and(|last| last.role == Role::Test)
    }

    /// Whether more calls failed than in the calm run, or a result differs in more than a count.
    fn has_new_failures(&self) -> bool {
        let failures = |calls: &[Call<'_>]| calls.iter().filter(|call| call.has_failed()).count();
        if failures(&self.faulted_run.calls) > failures(&self.calm_run.calls) {
            return true;
        }
        (0..self.faulted_run.calls.len()).any(|call| self.result_change(call) > Some(Change::Count))
    }

    /// How a call's result differs from that of the same call in the calm run.
    fn result_change(&self, call: usize) -> Option<Change> {
        let result = self.faulted_run.calls[call].result?;
        let counterpart = self.faulted_run.counterpart(call, &self.calm_run)?;
        let (change, _) = claim::change(result, self.calm_run.calls[counterpart].result?)?;
        Some(change)
    }

    /// The name of an effect that a call had in the calm run, and that neither it nor another call had under the fault.
    fn missing_effect(&self, index: usize) -> Option<&'static str> {
        let call = &self.faulted_run.calls[index];
        let calm_call = &self.calm_run.calls[self.faulted_run.counterpart(index, &self.calm_run)?];
        let was_front_run = call
            .requests
            .iter()
            .any(|event| fault_kind(event) == Some(Kind::FrontRun));

        EffectCounts::by_name([calm_call]).into_keys().find(|name| {
            let count = |calls: &[Call<'_>]| EffectCounts::by_name(calls).get(name).map_or(0, |counts| counts.count);
            let is_done_by_third_party =
                was_front_run && [Effect::CREATION, Effect::TOKEN_ACCOUNT_CREATION].contains(name);
            let is_missing_here = count(std::slice::from_ref(call)) < count(std::slice::from_ref(calm_call));
            !is_done_by_third_party && is_missing_here && count(&self.faulted_run.calls) < count(&self.calm_run.calls)
        })
    }
}

fn fault_kind(event: &Event) -> Option<Kind> {
    event.fault.as_ref().map(|fault| fault.kind)
}

/// Says whether the transaction of a send landed, failed or was lost.
fn describe_landing(record: &Record, send: &Event) -> String {
    let signature = send.transaction().map_or("", |transaction| &transaction.signature);
    match record.landed.get(signature) {
        Some(landing) if landing.succeeded => format!("{} landed in slot {}", short(signature), landing.slot),
        Some(landing) => format!("{} failed in slot {}", short(signature), landing.slot),
        None => format!("{} never landed", short(signature)),
    }
}

/// The start of an app's message, on one line and without terminal codes.
pub(crate) fn first_line(message: &str) -> String {
    const CHARS_MAX: usize = 120;
    let words: Vec<&str> = message.split_whitespace().collect();
    let text = crate::report::without_controls(&words.join(" "));
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
