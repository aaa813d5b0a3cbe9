//! Judges a test under faults by what happened on the chain, against the same test's calm run.

use super::calls::{Call, Tally};
use crate::{
    attach::results::{Status, Test},
    report::findings::Verdict,
    trial::Trial,
    warnings::{short, wasted_tip},
};
use sundog_gateway::{
    Fact,
    effect::Effect,
    fault::Kind,
    journal::{Event, Record},
    origin::Role,
};

/// What went wrong in a test.
pub(crate) struct Judgment<'a> {
    pub verdict: Verdict,
    /// The request whose call site is at fault.
    pub request: &'a Event,
    pub detail: String,
}

/// Judges one test that passed in `calm`. `None` if nothing went wrong, or if no fault reached it.
pub(crate) fn judge<'a>(calm: &'a Trial, trial: &'a Trial, id: &str) -> Option<Judgment<'a>> {
    let calls_in = |trial| Call::by_test(trial).remove(id).unwrap_or_default();
    let case = Case { trial, test: trial.results.test(id)?, calls: calls_in(trial), calm_calls: calls_in(calm) };
    if let Some(judgment) = case.paid_twice() {
        return Some(judgment);
    }

    let (absent, mut judgments) = (Call::default(), Vec::new());
    for (index, call) in case.calls.iter().enumerate() {
        let faulted: Vec<&Event> = call.requests.iter().copied().filter(|event| event.fault.is_some()).collect();
        let Some(request) = faulted.last().copied() else { continue };
        let hit = Hit { case: &case, call, calm: case.calm_calls.get(index).unwrap_or(&absent), faulted, request };
        judgments.extend(hit.judge());
    }
    judgments.extend(case.wasted_tip());
    judgments.into_iter().min_by_key(|judgment| judgment.verdict).or_else(|| case.lost_stream())
}

/// One test in both runs.
struct Case<'a> {
    trial: &'a Trial,
    test: &'a Test,
    calls: Vec<Call<'a>>,
    calm_calls: Vec<Call<'a>>,
}

impl<'a> Case<'a> {
    fn paid_twice(&self) -> Option<Judgment<'a>> {
        // A test ends at its first failed assertion, so it is compared only with as many calls as it made.
        let sends = |call: &&Call<'_>| call.last_send().is_some();
        let made = self.calls.iter().filter(sends).count();
        let calm = Tally::by_name(self.calm_calls.iter().filter(sends).take(made));

        for (name, tally) in Tally::by_name(&self.calls) {
            let (count, repeats) = calm.get(name).map_or((0, 0), |calm| (calm.count, calm.repeats.len()));
            // A token account can be created only once, however often that is asked for.
            if tally.count <= count || tally.repeats.len() <= repeats || name == Effect::TOKEN_ACCOUNT_CREATION {
                continue;
            }
            let pair = tally.repeats.iter().find(|[first, _]| first.fault.is_some()).or(tally.repeats.last())?;
            let [first, second] = pair.map(|send| fate(&self.trial.record, send));
            let detail = format!("the same {name} was made twice: {first}, and {second}");
            return Some(Judgment { verdict: Verdict::PaidTwice, request: pair[0], detail });
        }
        None
    }

    fn wasted_tip(&self) -> Option<Judgment<'a>> {
        let mut requests = self.calls.iter().flat_map(|call| call.requests.iter().copied());
        let (request, detail) = requests.find_map(|send| Some((send, wasted_tip(&self.trial.record, send)?)))?;
        Some(Judgment { verdict: Verdict::WastedTip, request, detail })
    }

    /// A gRPC stream has no origin, so only the test's result speaks for it.
    fn lost_stream(&self) -> Option<Judgment<'a>> {
        let request = self.trial.record.events.iter().find(|event| kind_of(event) == Some(Kind::StreamDrop))?;
        let verdict = match self.test.status {
            Status::Passed | Status::Skipped => return None,
            Status::Running if self.trial.has_hung => Verdict::Hung,
            Status::Failed if self.test.is_assertion => Verdict::FailedOnValidData,
            Status::Running | Status::Failed => Verdict::TruthfulError,
        };
        Some(Judgment { verdict, request, detail: self.test_failure() })
    }

    fn test_failure(&self) -> String {
        match &self.test.error {
            Some(error) => format!("the test failed with: {}", first_line(error)),
            None if self.trial.has_hung => "the test never finished".to_owned(),
            None => "the test's process exited".to_owned(),
        }
    }

    /// Whether the test's own code made its last request, so that the product has given control back.
    fn has_test_code_gone_on(&self) -> bool {
        let mut origins = self.trial.record.events.iter().filter_map(|event| event.origin.as_deref());
        origins.rfind(|origin| origin.test.as_ref() == Some(&self.test.id)).is_some_and(|last| last.role == Role::Test)
    }

    fn has_new_failures(&self) -> bool {
        let failures = |calls: &[Call<'_>]| calls.iter().filter(|call| call.has_failed()).count();
        failures(&self.calls) > failures(&self.calm_calls)
    }
}

/// A call that met faults, beside the same call in the calm run.
struct Hit<'a, 'b> {
    case: &'b Case<'a>,
    call: &'b Call<'a>,
    calm: &'b Call<'a>,
    faulted: Vec<&'a Event>,
    /// The last of those.
    request: &'a Event,
}

impl<'a> Hit<'a, '_> {
    fn judge(&self) -> Option<Judgment<'a>> {
        let (verdict, detail) = if self.is_stuck() {
            let verdict = if kind_of(self.request) == Some(Kind::Hang) { Verdict::NoTimeout } else { Verdict::Hung };
            (
                verdict,
                format!(
                    "the call had not returned after {} s",
                    self.seconds_until(self.case.trial.record.ended.micros)
                ),
            )
        } else if self.reported_failure() {
            self.judge_failure()
        } else {
            self.judge_success()?
        };
        Some(Judgment { verdict, request: self.request, detail })
    }

    fn seconds_until(&self, micros: u64) -> u64 {
        micros.saturating_sub(self.request.began.micros) / 1_000_000
    }

    fn is_stuck(&self) -> bool {
        let is_waiting = self.case.trial.has_hung && self.case.test.status == Status::Running;
        is_waiting && self.call.result.is_none() && !self.case.has_test_code_gone_on()
    }

    fn reported_failure(&self) -> bool {
        if self.call.has_failed() {
            return !self.calm.has_failed();
        }
        if self.case.test.status == Status::Passed || self.case.trial.has_hung {
            return false;
        }

        // An error can also be returned in a form that only the test understands, such as an HTTP response.
        let is_error = self.request.is_unanswered || self.request.is_refused;
        let gave_up = is_error && self.call.requests.last().is_some_and(|last| last.began == self.request.began);
        let is_last_call = self.case.calls.last().is_some_and(|last| std::ptr::eq(last, self.call));
        let threw = self.call.result.is_none() && !self.case.test.is_assertion;
        is_last_call && !self.case.has_test_code_gone_on() && (gave_up || threw)
    }

    fn judge_failure(&self) -> (Verdict, String) {
        let error = self.call.result.and_then(|result| result.error.as_ref()).or(self.case.test.error.as_ref());
        let error = error.map_or("no message", String::as_str);
        let reported = format!("the call failed with: {}", first_line(error));

        if let Some(send) = self.unreported_landing(error) {
            (Verdict::FalseFailure, format!("{}, but {reported}", fate(&self.case.trial.record, send)))
        } else if self.faulted.iter().all(|event| is_valid_data(event)) {
            (Verdict::FailedOnValidData, reported)
        } else {
            (Verdict::TruthfulError, reported)
        }
    }

    /// The landed transaction that a failure denies.
    fn unreported_landing(&self, error: &str) -> Option<&'a Event> {
        let send = *self.call.landed.last()?;
        let signature = &send.transaction()?.signature;
        // With "the outcome is unknown" and the signature, the caller can find out.
        if error.contains(signature) && error.to_lowercase().contains("unknown") {
            return None;
        }

        // A call of several steps may truthfully fail after it saw the first ones land.
        let is_told = |(_, fact): (_, &Fact)| matches!(fact, Fact::Told { signature: told, .. } if told == signature);
        let mut facts = self.case.trial.record.facts().filter(|(event, _)| event.began < self.request.began);
        let is_earlier_step = self.call.landed.len() < self.calm.landed.len() && facts.any(is_told);
        (!is_earlier_step).then_some(send)
    }

    fn judge_success(&self) -> Option<(Verdict, String)> {
        let has_passed = self.case.test.status == Status::Passed;
        // A call that only submits has promised nothing, if the test or a later call notices the loss.
        let has_promised = self.call.checks_its_send() || has_passed && !self.case.has_new_failures();
        if let Some(name) = self.missing_effect().filter(|_| has_promised) {
            let what = match self.call.last_send() {
                Some(send) => fate(&self.case.trial.record, send),
                None => "it sent nothing".to_owned(),
            };
            return Some((Verdict::FalseSuccess, format!("the call succeeded without its {name}: {what}")));
        }

        if !has_passed {
            let verdict = if self.was_misled() { Verdict::FailedOnValidData } else { Verdict::TestFailed };
            return Some((verdict, self.case.test_failure()));
        }
        self.unlimited_wait()
    }

    /// An effect of the calm run that neither this call nor another one had.
    fn missing_effect(&self) -> Option<&'static str> {
        let lacks = |name, calls: &[Call<'_>], calm: &[Call<'_>]| {
            let count = |calls: &[Call<'_>]| Tally::by_name(calls).get(name).map_or(0, |tally| tally.count);
            count(calls) < count(calm)
        };
        let was_front_run = self.faulted.iter().any(|event| kind_of(event) == Some(Kind::FrontRun));
        for name in Tally::by_name([self.calm]).into_keys() {
            let is_done_by_stranger =
                was_front_run && [Effect::CREATION, Effect::TOKEN_ACCOUNT_CREATION].contains(&name);
            let (call, calm) = (std::slice::from_ref(self.call), std::slice::from_ref(self.calm));
            if !is_done_by_stranger && lacks(name, call, calm) && lacks(name, &self.case.calls, &self.case.calm_calls) {
                return Some(name);
            }
        }
        None
    }

    /// Whether the test failed because the product drew a wrong conclusion from what it was served.
    fn was_misled(&self) -> bool {
        let lost_notifications = |event: &&Event| matches!(kind_of(event), Some(Kind::Disconnect | Kind::Silence));
        if self.faulted.iter().all(lost_notifications) {
            return true;
        }
        // A getter only passes a response on, and a test that counts transactions does not expect strangers'.
        let is_getter = self.calm.requests.len() <= 1;
        let counts =
            self.case.test.error.as_ref().is_some_and(|error| error.contains("length") || error.contains("len("));
        let counts_strangers = counts && kind_of(self.request) == Some(Kind::Strangers);
        !is_getter && !counts_strangers && self.faulted.iter().all(|event| is_valid_data(event))
    }

    fn unlimited_wait(&self) -> Option<(Verdict, String)> {
        /// Longer than the usual timeout of 30 s, and shorter than the fault.
        const SECONDS_MIN: u64 = 33;
        let next = self.call.requests.iter().find(|event| event.began > self.request.began)?;
        let waited = self.seconds_until(next.began.micros);
        let is_unlimited = kind_of(self.request) == Some(Kind::Hang) && waited >= SECONDS_MIN;
        is_unlimited.then(|| (Verdict::NoTimeout, format!("the call waited {waited} s, until the connection closed")))
    }
}

fn kind_of(event: &Event) -> Option<Kind> {
    event.fault.as_ref().map(|fault| fault.kind)
}

/// Whether a fault showed the product something that a healthy cluster has, as opposed to an error or a loss.
fn is_valid_data(event: &Event) -> bool {
    match kind_of(event) {
        Some(Kind::Stale) => !event.is_refused || event.method == "getBlock",
        Some(Kind::Skip | Kind::Strangers) => true,
        // Anyone can derive a token account's address, but nobody guesses a new keypair's.
        Some(Kind::FrontRun) => {
            event.contents.effects.iter().any(|effect| effect.name == Effect::TOKEN_ACCOUNT_CREATION)
        }
        _ => false,
    }
}

/// What became of the transaction of a send.
fn fate(record: &Record, send: &Event) -> String {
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
