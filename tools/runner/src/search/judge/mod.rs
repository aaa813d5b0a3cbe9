//! Judges a test under faults by what happened on the chain, against the same test's calm run.

#[cfg(test)]
pub(super) mod properties;
pub(crate) mod second_calm;

use super::{
    calls::{Call, Tally},
    claim::{self, Change},
};
use crate::{
    attach::results::{ONLY_TEST, Status, Test},
    explain::fix,
    report::{coverage::Site, findings::Verdict},
    trial::Trial,
    warnings::{short, wasted_tip},
};
use sundog_gateway::{
    Commitment, Fact,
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
    /// `None` if the usual fix for the fault applies.
    pub fix: Option<&'static str>,
    /// Whether the product only behaved as its stock client does.
    pub is_shared: bool,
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
        Self { verdict, request, detail, fix, is_shared: false }
    }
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
        let calm = Call::counterpart(&case.calls, index, &case.calm_calls).unwrap_or(&absent);
        let hit = Hit { case: &case, call, calm, faulted, request };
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
            return Some(Judgment::new(Verdict::PaidTwice, pair[0], detail));
        }
        None
    }

    fn wasted_tip(&self) -> Option<Judgment<'a>> {
        let mut requests = self.calls.iter().flat_map(|call| call.requests.iter().copied());
        let (request, detail) = requests.find_map(|send| Some((send, wasted_tip(&self.trial.record, send)?)))?;
        Some(Judgment::new(Verdict::WastedTip, request, detail))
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
        Some(Judgment::new(verdict, request, self.test_failure()))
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
        let mut changes = self.calls.iter().enumerate().filter_map(|(index, call)| {
            claim::change(call.result?, Call::counterpart(&self.calls, index, &self.calm_calls)?.result?)
        });
        failures(&self.calls) > failures(&self.calm_calls) || changes.any(|(change, _)| change > Change::Count)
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
        Some(Judgment {
            verdict,
            request: self.request,
            detail,
            fix: self.fix(verdict),
            is_shared: self.is_shared(verdict),
        })
    }

    fn fix(&self, verdict: Verdict) -> Option<&'static str> {
        match (verdict, kind_of(self.request)?) {
            (Verdict::FalseSuccess, Kind::Fork)
            | (Verdict::FalseFailure, Kind::Stale | Kind::Silence | Kind::Disconnect) => None,
            (Verdict::FalseSuccess, Kind::FrontRun | Kind::FailOnChain) => Some(fix(self.request, Kind::FailOnChain)),
            (Verdict::FalseSuccess, Kind::Stale) if self.faulted.len() > 1 => Some(
                "a lagging node's old state, such as an earlier nonce, can look like a change; check the signature",
            ),
            (Verdict::FalseSuccess, _) if self.call.last_send().is_some() => {
                Some("report success only once getSignatureStatuses shows `confirmed` and no `err`")
            }
            (Verdict::FalseFailure, _) => {
                Some("after a send, an error leaves the outcome unknown; poll the signature until it lands or expires")
            }
            _ => None,
        }
    }

    fn is_shared(&self, verdict: Verdict) -> bool {
        let is_in_client = self.request.origin.as_ref().is_some_and(|origin| origin.client.is_some());
        let is_clients_doing =
            match verdict {
                Verdict::FalseFailure => {
                    self.call.result.is_none_or(|result| result.is_passed_on) && !is_valid_data(self.request)
                }
                // One line has both sent the transaction and waited for it.
                Verdict::Hung => self.call.last_send().zip(self.call.requests.last()).is_some_and(|(send, last)| {
                    last.transaction().is_none() && Site::of(send).line == Site::of(last).line
                }),
                _ => false,
            };
        is_in_client && is_clients_doing
    }

    fn change(&self) -> Option<(Change, String)> {
        claim::change(self.call.result?, self.calm.result?)
    }

    /// A getter only passes a response on, even if it turns a missing account into an error.
    const fn is_getter(&self) -> bool {
        self.calm.requests.len() <= 1
    }

    fn seconds_until(&self, micros: u64) -> u64 {
        micros.saturating_sub(self.request.began.micros) / 1_000_000
    }

    fn is_stuck(&self) -> bool {
        let is_waiting = self.case.trial.has_hung && self.case.test.status == Status::Running;
        // A broken WebSocket outlasts its call, so it can hold up a later one.
        let is_open =
            self.call.result.is_none() || is_lost_notification(self.request) && self.call.last_send().is_some();
        is_waiting && is_open && !self.case.has_test_code_gone_on()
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

        if let Some(send) = self.unreported_landing() {
            let fate = fate(&self.case.trial.record, send);
            let (verdict, said) = self.judge_denial(send, error).unwrap_or((Verdict::FalseFailure, reported));
            return (verdict, format!("{fate}, but {said}"));
        }

        let is_only_behind = self.is_getter() && kind_of(self.request) == Some(Kind::Stale);
        let is_valid = self.faulted.iter().all(|event| is_valid_data(event)) && !is_only_behind;
        (if is_valid { Verdict::FailedOnValidData } else { Verdict::TruthfulError }, reported)
    }

    /// A milder verdict, if the failure may have left the outcome open.
    fn judge_denial(&self, send: &Event, error: &str) -> Option<(Verdict, String)> {
        let signature = &send.transaction()?.signature;
        let missed_own_write = is_valid_data(self.request) && self.was_told(signature, Commitment::Confirmed);
        if missed_own_write || self.call.result.is_some_and(claim::is_denial) {
            return None;
        }

        let quoted = first_line(&error.replace(signature, &short(signature)));
        let rewording = self.change().filter(|(change, _)| *change == Change::Wording && !self.call.has_failed());
        if let Some((_, rewording)) = rewording {
            Some((Verdict::Unclear, rewording))
        } else if let Some(result) = self.call.result.filter(|result| result.signatures.contains(signature)) {
            Some(match claim::signed_denial(result, &quoted) {
                Some(denial) => (Verdict::Unclear, format!("the call gave its signature and failed with {denial}")),
                None => (Verdict::TruthfulError, format!("the call handed over its signature with: {quoted}")),
            })
        } else {
            error.contains(signature).then(|| (Verdict::Unclear, format!("the call failed with \"{quoted}\"")))
        }
    }

    /// Whether the app had seen a transaction reach a commitment before the fault.
    fn was_told(&self, wanted: &str, level: Commitment) -> bool {
        let mut facts = self.case.trial.record.facts().filter(|(event, _)| event.began < self.request.began);
        facts.any(|(_, fact)| matches!(fact, Fact::Told { signature, commitment, .. } if signature == wanted && *commitment >= level))
    }

    /// The landed transaction that a failure denies.
    fn unreported_landing(&self) -> Option<&'a Event> {
        let send = *self.call.landed.last()?;

        // A call of several steps may truthfully fail after it saw the first ones land, or because one failed.
        let is_partial = self.call.landed.len() < self.calm.landed.len();
        let has_reason = self.was_told(&send.transaction()?.signature, Commitment::Processed)
            || kind_of(self.request) == Some(Kind::FailOnChain);
        (!(is_partial && has_reason)).then_some(send)
    }

    fn judge_success(&self) -> Option<(Verdict, String)> {
        let has_passed = self.case.test.status == Status::Passed;
        // A call that only submits has promised nothing, if the test or a later call notices the loss.
        let has_promised = self.call.checks_its_send() || has_passed && !self.case.has_new_failures();
        // An unknown runner keeps its timeouts, so it may have ended before the call did.
        if self.case.test.id == ONLY_TEST && self.call.result.is_none() && !has_passed {
            return Some((Verdict::TestFailed, self.case.test_failure()));
        }
        if let Some(name) = self.missing_effect().filter(|_| has_promised) {
            return Some(self.judge_claim(name, has_passed));
        }
        if has_passed {
            return self.unlimited_wait();
        }

        // A history rightly lists a stranger's transactions, and a list of deposits does not.
        let has_grown =
            self.call.result.zip(self.calm.result).is_some_and(|(now, calm)| claim::has_longer_list(now, calm));
        let failure = self.case.test_failure();
        Some(match self.change() {
            _ if has_grown && kind_of(self.request) == Some(Kind::Strangers) => {
                (Verdict::Unclear, format!("the call returned a longer list, and {failure}"))
            }
            Some((Change::Wording | Change::Withdrawn, how)) if !self.call.landed.is_empty() => {
                (Verdict::Unclear, format!("its transaction landed, but {how}"))
            }
            _ if self.was_misled() => (Verdict::FailedOnValidData, failure),
            _ => (Verdict::TestFailed, failure),
        })
    }

    /// A call returned without one of its effects. That claims success only if it returned what it does on success.
    fn judge_claim(&self, effect: &str, has_passed: bool) -> (Verdict, String) {
        let what = match self.call.last_send() {
            Some(send) => fate(&self.case.trial.record, send),
            None => "it sent nothing".to_owned(),
        };
        let reservation = self.call.result.filter(|_| !self.calm.checks_its_send()).and_then(claim::reservation);
        let change = self.change().filter(|(change, _)| *change > Change::Count || !has_passed);

        match (change, reservation) {
            (Some((Change::Withdrawn, how)), _) => (Verdict::TruthfulError, format!("{what}, and {how}")),
            (Some((_, how)), _) | (None, Some(how)) => (Verdict::Unclear, format!("{what}, and {how}")),
            (None, None) if self.is_relay() => {
                (Verdict::Unclear, format!("{what}, and the call only submitted it and returned its signature"))
            }
            (None, None) => (Verdict::FalseSuccess, format!("the call succeeded without its {effect}: {what}")),
        }
    }

    /// Whether the call is a bare `sendTransaction`, whose caller is meant to confirm the signature.
    fn is_relay(&self) -> bool {
        self.is_getter() && self.call.result.is_some_and(claim::is_receipt)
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
        if self.faulted.iter().all(|event| is_lost_notification(event)) {
            return true;
        }
        !self.is_getter() && self.faulted.iter().all(|event| is_valid_data(event))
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

fn is_lost_notification(event: &Event) -> bool {
    matches!(kind_of(event), Some(Kind::Disconnect | Kind::Silence))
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
