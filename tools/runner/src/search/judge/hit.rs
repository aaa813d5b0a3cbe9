//! Judges one call by what it claimed, and by what became of the transactions that it sent or followed.

use super::{Case, Judgment, fate, first_line, kind_of};
use crate::{
    attach::results::{ONLY_TEST, Status},
    explain::fix,
    mentions::NOTIFICATION,
    report::{coverage::Site, findings::Verdict},
    search::{
        calls::Call,
        claim::{self, Affirmation, Change},
        story::{Duty, Follower, is_in_background, is_subscription},
    },
    warnings::short,
};
use sundog_gateway::{Commitment, Fact, effect::Effect, fault::Kind, journal::Event};

/// A call that a fault has reached, directly or through a transaction, beside the same call in the calm run.
pub(super) struct Hit<'a, 'b> {
    case: &'b Case<'a>,
    index: usize,
    call: &'b Call<'a>,
    calm: &'b Call<'a>,
    duty: Duty,
    /// Its requests that met faults, or else those of the calls that dealt with its transactions before.
    faulted: Vec<&'a Event>,
    /// The last of those.
    cause: &'a Event,
    /// Its own request that is blamed.
    request: &'a Event,
}

impl<'a, 'b> Hit<'a, 'b> {
    /// `None` if no fault has reached the call. `absent` stands for a call that the calm run did not make.
    pub(crate) fn of(case: &'b Case<'a>, index: usize, absent: &'b Call<'a>) -> Option<Self> {
        let Case { now, calm, .. } = case;
        let faults_of = |call: usize| now.calls[call].faulted.iter().copied();
        let mut faulted = Vec::from_iter(faults_of(index));
        let mut request = faulted.last().copied();
        if faulted.is_empty() && now.is_last_word(index) {
            faulted.extend(now.predecessors(index).into_iter().flat_map(faults_of));
            let mut mentions = now.followed_by(index).flat_map(|story| &story.mentions);
            request = mentions
                .find(|mention| mention.call == index)
                .map(|mention| mention.request);
        }
        let (cause, request) = (*faulted.last()?, request?);

        // A fault changes what a call does, but not what its caller expects of it.
        let counterpart = now.counterpart(index, calm);
        let duty = match (counterpart.map(|call| calm.duty(call)), now.duty(index)) {
            (Some(Duty::Submits(before)), Duty::Submits(follower)) => Duty::Submits(before.max(follower)),
            (usual, own) => usual.unwrap_or(own),
        };
        let calm = counterpart.map_or(absent, |call| &calm.calls[call]);
        Some(Self {
            case,
            index,
            call: &now.calls[index],
            calm,
            duty,
            faulted,
            cause,
            request,
        })
    }

    /// `None` if the call did nothing wrong, and the test has passed.
    pub(crate) fn judge(&self) -> Option<Judgment<'a>> {
        let mut is_quoted = false;
        let (verdict, detail) = if self.is_stuck() {
            let verdict = if self.kind() == Some(Kind::Hang) {
                Verdict::NoTimeout
            } else {
                Verdict::Hung
            };
            let seconds = self.seconds_until(self.case.trial.record.ended.micros);
            (verdict, format!("the call had not returned after {seconds} s"))
        } else if self.reported_failure() {
            is_quoted = self.unreported_landing().is_some();
            self.judge_failure()
        } else {
            self.judge_success()?
        };

        let (fix, is_shared) = (self.fix(verdict), self.is_shared(verdict));
        Some(Judgment {
            verdict,
            request: self.request,
            cause: self.cause,
            detail,
            fix,
            is_shared,
            is_quoted,
        })
    }

    fn kind(&self) -> Option<Kind> {
        kind_of(self.cause)
    }

    const fn has_met_fault(&self) -> bool {
        self.request.fault.is_some()
    }

    fn fix(&self, verdict: Verdict) -> Option<&'static str> {
        match (verdict, self.kind()?) {
            (Verdict::FalseSuccess, Kind::Fork)
            | (Verdict::FalseFailure, Kind::Stale | Kind::Silence | Kind::Disconnect) => None,
            (Verdict::FalseSuccess, Kind::FrontRun | Kind::FailOnChain) => Some(fix(self.cause, Kind::FailOnChain)),
            (Verdict::FalseSuccess, Kind::Stale) if self.faulted.len() > 1 => Some(
                "a lagging node's old state, such as an earlier nonce, can look like a change; check the signature",
            ),
            (Verdict::FalseSuccess, _) if self.broken_transaction().is_some() => {
                Some("report success only once getSignatureStatuses shows `confirmed` and no `err`")
            }
            (Verdict::FalseFailure, _) => {
                Some("after a send, an error leaves the outcome unknown; poll the signature until it lands or expires")
            }
            _ => None,
        }
    }

    fn is_shared(&self, verdict: Verdict) -> bool {
        let is_in_client = self
            .request
            .origin
            .as_ref()
            .is_some_and(|origin| origin.client.is_some());
        let is_clients_doing = match verdict {
            Verdict::FalseFailure => {
                self.call.result.is_none_or(|result| result.is_passed_on) && !is_valid_data(self.cause)
            }
            // One line has begun to deal with the transaction, and is still waiting for it.
            Verdict::Hung => {
                let first = self
                    .call
                    .last_send()
                    .or((self.duty == Duty::Awaits).then_some(self.request));
                first.zip(self.call.requests.last()).is_some_and(|(first, last)| {
                    last.transaction().is_none() && Site::of(first).line == Site::of(last).line
                })
            }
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
        let is_open = self.call.result.is_none() || is_lost_notification(self.request) && self.duty != Duty::Reads;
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
        let is_error = self.has_met_fault() && (self.request.is_unanswered || self.request.is_refused);
        let gave_up = is_error
            && self
                .call
                .requests
                .last()
                .is_some_and(|last| last.began == self.request.began);
        let is_last_call = self.index + 1 == self.case.now.calls.len();
        let threw = self.call.result.is_none() && !self.case.test.is_assertion;

        // A client's stray rejection also ends a test, although the call returns what it always does.
        if self.call.result.is_some() && self.change().is_none() && !self.case.test.is_assertion {
            return false;
        }
        is_last_call && !self.case.has_test_code_gone_on() && (gave_up || threw)
    }

    fn judge_failure(&self) -> (Verdict, String) {
        let error = self
            .call
            .result
            .and_then(|result| result.error.as_ref())
            .or(self.case.test.error.as_ref());
        let error = error.map_or("no message", String::as_str);
        let reported = format!("the call failed with: {}", first_line(error));

        if let Some(send) = self.unreported_landing() {
            let fate = fate(&self.case.trial.record, send);
            let (verdict, said) = self
                .judge_denial(send, error)
                .unwrap_or((Verdict::FalseFailure, reported));
            return (verdict, format!("{fate}, but {said}"));
        }

        let is_only_behind = self.is_getter() && self.kind() == Some(Kind::Stale);
        let is_valid = self.has_met_fault() && self.faulted.iter().all(|event| is_valid_data(event)) && !is_only_behind;
        (
            if is_valid {
                Verdict::FailedOnValidData
            } else {
                Verdict::TruthfulError
            },
            reported,
        )
    }

    /// A milder verdict, if the caller has the signature and the failure may have left the outcome open.
    fn judge_denial(&self, send: &Event, error: &str) -> Option<(Verdict, String)> {
        let signature = &send.transaction()?.signature;
        let missed_own_write = is_valid_data(self.cause) && self.was_told(signature, Commitment::Confirmed);
        if missed_own_write || self.call.result.is_some_and(claim::is_denial) {
            return None;
        }

        let quoted = first_line(&error.replace(signature, &short(signature)));
        if let Some((Change::Wording, how)) = self.change().filter(|_| !self.call.has_failed()) {
            return Some((Verdict::Unclear, how));
        }

        let is_from_caller = self.call.landed.is_empty();
        let unclear = (Verdict::Unclear, format!("the call failed with \"{quoted}\""));
        match self.call.result {
            Some(result) if is_from_caller && claim::is_bare_denial(result) => None,
            Some(result) if is_from_caller || result.signatures.contains(signature) => {
                Some(match claim::worded_denial(result, &quoted) {
                    Some(denial) => (Verdict::Unclear, format!("the call failed with {denial}")),
                    None => (
                        Verdict::TruthfulError,
                        format!("the call left its signature with the caller: {quoted}"),
                    ),
                })
            }
            _ => (is_from_caller || error.contains(signature)).then_some(unclear),
        }
    }

    /// Whether the app had seen a transaction reach a commitment before the fault.
    fn was_told(&self, wanted: &str, level: Commitment) -> bool {
        let mut facts = self
            .case
            .trial
            .record
            .facts()
            .filter(|(event, _)| event.began < self.cause.began);
        facts.any(|(_, fact)| matches!(fact, Fact::Told { signature, commitment, .. } if signature == wanted && *commitment >= level))
    }

    /// The landed transaction that a failure denies.
    fn unreported_landing(&self) -> Option<&'a Event> {
        let Some(send) = self.call.landed.last().copied() else {
            return self.denied_transaction();
        };

        // A call of several steps may truthfully fail after it saw the first ones land, or because one failed.
        let is_partial = self.call.landed.len() < self.calm.landed.len();
        let has_reason = self.was_told(&send.transaction()?.signature, Commitment::Processed)
            || self.kind() == Some(Kind::FailOnChain);
        (!(is_partial && has_reason)).then_some(send)
    }

    /// The transaction of another call that this one gave up on, although everything that it awaited has landed.
    fn denied_transaction(&self) -> Option<&'a Event> {
        let stories = &self.case.now;
        // A single lookup that finds nothing only says "not yet".
        let is_answered = |request: &Event| !request.is_unanswered && !is_subscription(request);
        let is_lookup = self.is_getter() && matches!(self.call.requests[..], [only] if is_answered(only));
        let has_all_landed = stories.followed_by(self.index).all(|story| story.has_succeeded);

        let is_denial = self.duty == Duty::Awaits && stories.is_last_word(self.index) && has_all_landed && !is_lookup;
        stories
            .followed_by(self.index)
            .next_back()
            .filter(|_| is_denial)
            .map(|story| story.send)
    }

    fn judge_success(&self) -> Option<(Verdict, String)> {
        let has_passed = self.case.test.status == Status::Passed;
        // An unknown runner keeps its timeouts, so it may have ended before the call did.
        if self.case.test.id == ONLY_TEST && self.call.result.is_none() && !has_passed {
            return Some((Verdict::TestFailed, self.case.test_failure()));
        }
        if let Some(name) = self.missing_effect().filter(|_| self.has_promised()) {
            return Some(self.judge_claim(name));
        }
        if !self.has_met_fault() {
            return None;
        }
        if has_passed {
            return self.unlimited_wait();
        }

        // A history rightly lists a stranger's transactions, and a list of deposits does not.
        let has_grown = self
            .call
            .result
            .zip(self.calm.result)
            .is_some_and(|(now, calm)| claim::has_longer_list(now, calm));
        let failure = self.case.test_failure();
        Some(match self.change() {
            _ if has_grown && self.kind() == Some(Kind::Strangers) => (
                Verdict::Unclear,
                format!("the call returned a longer list, and {failure}"),
            ),
            Some((Change::Wording | Change::Withdrawn, how))
                if !self.call.landed.is_empty() || self.denied_transaction().is_some() =>
            {
                (Verdict::Unclear, format!("its transaction landed, but {how}"))
            }
            _ if self.was_misled() => (Verdict::FailedOnValidData, failure),
            _ => (Verdict::TestFailed, failure),
        })
    }

    /// Whether the call's return says that its transactions took effect. What the test then notices changes no claim.
    fn has_promised(&self) -> bool {
        let went_unnoticed = self.case.test.status == Status::Passed && !self.case.has_new_failures();
        let Some(result) = self.call.result else {
            let has_last_word = !matches!(self.duty, Duty::Submits(Follower::Product) | Duty::Reads);
            return self.duty == Duty::Confirms || has_last_word && went_unnoticed;
        };

        let affirmation = claim::affirmation(result);
        match self.duty {
            Duty::Confirms => true,
            Duty::Awaits => !result.has_failed && (affirmation.is_some() || !self.only_listens()),
            Duty::Reads => affirmation.is_some() && !self.was_failure_reported(),
            Duty::Submits(_) if affirmation == Some(Affirmation::Landed) => true,
            // Its `ok` is about the submission, unless it has waited for the result in its own way.
            Duty::Submits(Follower::Product) => self.calm.checks_its_send() && !claim::is_receipt(result),
            Duty::Submits(Follower::Test) => affirmation.is_some(),
            // A signature alone claims nothing, unless its caller takes it for a payment. A later call may watch an account.
            Duty::Submits(Follower::Nobody) => {
                went_unnoticed || !claim::is_receipt(result) && !self.case.has_new_failures()
            }
        }
    }

    /// Whether the call returns before it hears of the transaction, and reports through a callback.
    fn only_listens(&self) -> bool {
        let mut requests = self.calm.requests.iter().filter(|request| !is_in_background(request));
        let Some(subscription) = requests.next_back() else {
            return true;
        };
        let Some(waited) = self.calm.result.and_then(|result| result.waited_micros) else {
            return false;
        };

        let is_its_news = |event: &&Event| event.method == NOTIFICATION && event.subject == subscription.subject;
        let notified = self
            .case
            .calm_record
            .events
            .iter()
            .find(is_its_news)
            .map(|event| event.began.micros);
        is_subscription(subscription) && notified.is_none_or(|at| subscription.began.micros + waited < at)
    }

    fn was_failure_reported(&self) -> bool {
        let Case { now, calm, .. } = self.case;
        now.predecessors(self.index).into_iter().any(|index| {
            let usual = now.counterpart(index, calm).and_then(|call| calm.calls[call].result);
            let change = now.calls[index]
                .result
                .zip(usual)
                .and_then(|(result, usual)| claim::change(result, usual));
            now.calls[index].has_failed() || change.is_some()
        })
    }

    /// A call returned without one of its effects. That claims success only if it returned what it does on success.
    fn judge_claim(&self, effect: &str) -> (Verdict, String) {
        let what = match self.broken_transaction() {
            Some(send) => fate(&self.case.trial.record, send),
            None => "it sent nothing".to_owned(),
        };
        let only_submits = matches!(self.duty, Duty::Submits(_));
        let reservation = self.call.result.filter(|_| only_submits).and_then(claim::reservation);

        match (self.change(), reservation) {
            (Some((Change::Withdrawn, how)), _) => (Verdict::TruthfulError, format!("{what}, and {how}")),
            (Some((_, how)), _) | (None, Some(how)) => (Verdict::Unclear, format!("{what}, and {how}")),
            (None, None) if only_submits && self.is_relay() => (
                Verdict::Unclear,
                format!("{what}, and the call only submitted it and returned its signature"),
            ),
            (None, None) => (
                Verdict::FalseSuccess,
                format!("the call succeeded without its {effect}: {what}"),
            ),
        }
    }

    /// Whether the call is a bare `sendTransaction`, whose caller is meant to confirm the signature.
    fn is_relay(&self) -> bool {
        self.is_getter() && self.call.result.is_some_and(claim::is_receipt)
    }

    /// The last of its own and its followed transactions that did not succeed, or else its last one.
    fn broken_transaction(&self) -> Option<&'a Event> {
        let mut stories = self
            .case
            .now
            .followed_by(self.index)
            .chain(self.case.now.sent_by(self.index));
        stories
            .rfind(|story| !story.has_succeeded)
            .map(|story| story.send)
            .or(self.call.last_send())
    }

    /// An effect that is missing from the call, or from the sender of a transaction that it followed in vain.
    fn missing_effect(&self) -> Option<&'static str> {
        let broken = self
            .case
            .now
            .followed_by(self.index)
            .filter(|story| !story.has_succeeded);
        let mut calls = [self.index].into_iter().chain(broken.map(|story| story.sender));
        calls.find_map(|call| self.case.missing_effect(call))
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
        let next = self
            .call
            .requests
            .iter()
            .find(|event| event.began > self.request.began)?;
        let waited = self.seconds_until(next.began.micros);
        let is_unlimited = self.kind() == Some(Kind::Hang) && waited >= SECONDS_MIN;
        is_unlimited.then(|| {
            (
                Verdict::NoTimeout,
                format!("the call waited {waited} s, until the connection closed"),
            )
        })
    }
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
        Some(Kind::FrontRun) => event
            .contents
            .effects
            .iter()
            .any(|effect| effect.name == Effect::TOKEN_ACCOUNT_CREATION),
        _ => false,
    }
}
