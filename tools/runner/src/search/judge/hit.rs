//! Reduces a call that a fault has hit to what it claimed and what really happened, which decide its verdict.

use super::{
    Case, Judgment, describe_landing, fault_kind, first_line,
    table::{self, Claim, Reality},
};
use crate::{
    attach::results::{ONLY_TEST, Status},
    explain::fix,
    mentions::NOTIFICATION,
    report::{coverage::Site, findings::Verdict},
    search::{
        activity::{CallRole, Follower, is_in_background, is_subscription},
        calls::Call,
        claim::{self, Affirmation, Change},
    },
    warnings::short,
};
use sundog_gateway::{Commitment, Fact, effect::Effect, fault::Kind, journal::Event};

/// A call that waits this long has no timeout. It is longer than the usual timeout of 30 s, and shorter than a `hang`.
const NO_TIMEOUT_SECONDS: u64 = 33;

/// A call that a fault has reached, directly or through a transaction, paired with the same call in the calm run.
pub(super) struct FaultedCall<'a, 'b> {
    case: &'b Case<'a>,
    index: usize,
    call: &'b Call<'a>,
    calm: &'b Call<'a>,
    role: CallRole,
    /// The call's requests that met faults. If it has none, those of earlier calls that handled its transactions.
    faulted: Vec<&'a Event>,
    /// The last request in `faulted`.
    cause: &'a Event,
    /// The request of this call that a finding points to.
    request: &'a Event,
}

/// How a call ended, which decides the evidence to look at.
#[derive(Clone, Copy)]
enum CallEnd {
    Stuck,
    Failed,
    /// An unknown test runner keeps its own timeouts, so it may have exited before the call returned.
    Abandoned,
    Returned,
}

/// A call's claim, and the sentence about it in the report.
struct Statement {
    claim: Claim,
    detail: String,
}

impl Statement {
    const fn new(claim: Claim, detail: String) -> Self {
        Self { claim, detail }
    }
}

impl<'a, 'b> FaultedCall<'a, 'b> {
    /// Returns `None` if no fault has reached the call. `absent` stands for a call that the calm run did not make.
    pub(crate) fn of(case: &'b Case<'a>, index: usize, absent: &'b Call<'a>) -> Option<Self> {
        let Case { now, calm, .. } = case;
        let mut faulted = now.calls[index].faulted.clone();
        let mut request = faulted.last().copied();

        // A call that waits for another call's transaction inherits the faults that the transaction has met.
        if faulted.is_empty() && now.is_last_poll(index) {
            for earlier in now.predecessors(index) {
                faulted.extend(&now.calls[earlier].faulted);
            }
            let mut mentions = now.followed_by(index).flat_map(|transaction| &transaction.mentions);
            request = mentions
                .find(|mention| mention.call == index)
                .map(|mention| mention.request);
        }
        let cause = *faulted.last()?;
        let request = request?;

        // A fault changes what a call does, but not what its caller expects of it.
        let counterpart = now.counterpart(index, calm);
        let role = match (counterpart.map(|call| calm.role(call)), now.role(index)) {
            (Some(CallRole::Submits(before)), CallRole::Submits(follower)) => CallRole::Submits(before.max(follower)),
            (calm_role, role) => calm_role.unwrap_or(role),
        };

        Some(Self {
            case,
            index,
            call: &now.calls[index],
            calm: counterpart.map_or(absent, |call| &calm.calls[call]),
            role,
            faulted,
            cause,
            request,
        })
    }

    /// Returns `None` if there is nothing to report about the call.
    pub(crate) fn judge(&self) -> Option<Judgment<'a>> {
        let end = self.end();
        let reality = self.reality(end);
        let Statement { claim, detail } = self.statement(end, reality);
        let verdict = table::verdict(claim, reality)?;

        Some(Judgment {
            verdict,
            request: self.request,
            cause: self.cause,
            detail,
            fix: self.fix(verdict),
            is_shared: self.is_stock_client_weakness(verdict),
            is_quoted: matches!(reality, Reality::Landed(_)),
        })
    }

    fn fault_kind(&self) -> Option<Kind> {
        fault_kind(self.cause)
    }

    /// Whether the call met a fault itself, instead of inheriting one.
    const fn has_own_fault(&self) -> bool {
        self.request.fault.is_some()
    }

    fn has_test_passed(&self) -> bool {
        self.case.test.status == Status::Passed
    }

    /// How the call's result differs from the calm run's.
    fn change(&self) -> Option<(Change, String)> {
        claim::change(self.call.result?, self.calm.result?)
    }

    /// A getter only relays one response, even if it turns a missing account into an error.
    const fn is_getter(&self) -> bool {
        self.calm.requests.len() <= 1
    }

    fn seconds_until(&self, micros: u64) -> u64 {
        micros.saturating_sub(self.request.began.micros) / 1_000_000
    }
}

/// How the call ended.
impl FaultedCall<'_, '_> {
    fn end(&self) -> CallEnd {
        if self.is_stuck() {
            CallEnd::Stuck
        } else if self.has_reported_failure() {
            CallEnd::Failed
        } else if self.case.test.id == ONLY_TEST && self.call.result.is_none() && !self.has_test_passed() {
            CallEnd::Abandoned
        } else {
            CallEnd::Returned
        }
    }

    fn is_stuck(&self) -> bool {
        let has_test_hung = self.case.trial.has_hung && self.case.test.status == Status::Running;
        // A broken WebSocket outlasts its call, so it can hold up a later one.
        let has_broken_socket = is_lost_notification(self.request) && self.role != CallRole::Reads;
        let may_be_waiting = self.call.result.is_none() || has_broken_socket;
        has_test_hung && may_be_waiting && !self.case.has_test_code_resumed()
    }

    fn has_reported_failure(&self) -> bool {
        if self.call.has_failed() {
            return !self.calm.has_failed();
        }
        if self.has_test_passed() || self.case.trial.has_hung {
            return false;
        }

        // A client's unhandled rejection also ends a test, although the call returns what it always does.
        let is_assertion = self.case.test.is_assertion;
        if self.call.result.is_some() && self.change().is_none() && !is_assertion {
            return false;
        }

        // An error can also be returned in a form that only the test understands, such as an HTTP response.
        let got_error = self.has_own_fault() && (self.request.is_unanswered || self.request.is_refused);
        let is_last_request = self
            .call
            .requests
            .last()
            .is_some_and(|last| last.began == self.request.began);
        let gave_up = got_error && is_last_request;
        let threw = self.call.result.is_none() && !is_assertion;

        let is_last_call = self.index + 1 == self.case.now.calls.len();
        is_last_call && !self.case.has_test_code_resumed() && (gave_up || threw)
    }
}

/// What really happened.
impl<'a> FaultedCall<'a, '_> {
    fn reality(&self, end: CallEnd) -> Reality<'a> {
        match end {
            CallEnd::Stuck if self.fault_kind() == Some(Kind::Hang) => Reality::NoResponse,
            CallEnd::Stuck | CallEnd::Abandoned => Reality::Disrupted,
            CallEnd::Failed => self.reality_of_failure(),
            CallEnd::Returned => self.reality_of_return(),
        }
    }

    fn reality_of_failure(&self) -> Reality<'a> {
        if let Some(send) = self.unreported_landing() {
            return Reality::Landed(send);
        }

        let is_stale_getter = self.is_getter() && self.fault_kind() == Some(Kind::Stale);
        if self.has_own_fault() && self.saw_only_valid_data() && !is_stale_getter {
            Reality::ValidData
        } else {
            Reality::Disrupted
        }
    }

    fn reality_of_return(&self) -> Reality<'a> {
        if let Some(effect) = self.missing_effect()
            && self.does_return_imply_success()
        {
            return Reality::Missing(effect);
        }
        if !self.has_own_fault() {
            return Reality::Unharmed;
        }

        if self.has_test_passed() {
            if self.seconds_without_timeout().is_some() {
                Reality::NoResponse
            } else {
                Reality::Unharmed
            }
        } else if self.was_misled() {
            Reality::ValidData
        } else {
            Reality::Disrupted
        }
    }

    /// The send of a transaction that landed, although the call's failure suggests that it did not.
    fn unreported_landing(&self) -> Option<&'a Event> {
        let Some(send) = self.call.landed.last().copied() else {
            return self.awaited_landing();
        };

        // A call of several steps may truthfully fail after it saw the first ones land, or because one failed.
        let is_partial = self.call.landed.len() < self.calm.landed.len();
        let saw_it_land = self.saw_commitment(&send.transaction()?.signature, Commitment::Processed);
        let has_reason = saw_it_land || self.fault_kind() == Some(Kind::FailOnChain);
        if is_partial && has_reason {
            return None;
        }
        Some(send)
    }

    /// The send of the last transaction that this call awaited for another call, if all of those have landed.
    fn awaited_landing(&self) -> Option<&'a Event> {
        let now = &self.case.now;
        if self.role != CallRole::Awaits || !now.is_last_poll(self.index) {
            return None;
        }

        // A single lookup that finds nothing only says "not yet".
        if self.is_getter()
            && let [only] = self.call.requests[..]
            && !only.is_unanswered
            && !is_subscription(only)
        {
            return None;
        }

        if !now.followed_by(self.index).all(|transaction| transaction.has_succeeded) {
            return None;
        }
        Some(now.followed_by(self.index).next_back()?.send)
    }

    /// Whether the app had seen a transaction reach a commitment level before the fault.
    fn saw_commitment(&self, wanted: &str, level: Commitment) -> bool {
        for (event, fact) in self.case.trial.record.facts() {
            if event.began < self.cause.began
                && let Fact::SawLanded {
                    signature, commitment, ..
                } = fact
                && signature == wanted
                && *commitment >= level
            {
                return true;
            }
        }
        false
    }

    /// An effect that is missing from the call, or from the sender of an unsuccessful transaction that it followed.
    fn missing_effect(&self) -> Option<&'static str> {
        if let Some(effect) = self.case.missing_effect(self.index) {
            return Some(effect);
        }
        let followed = self.case.now.followed_by(self.index);
        followed
            .filter(|transaction| !transaction.has_succeeded)
            .find_map(|transaction| self.case.missing_effect(transaction.sender))
    }

    /// The send of the last transaction, sent or followed, that did not succeed. Otherwise the call's last send.
    fn unsuccessful_send(&self) -> Option<&'a Event> {
        let now = &self.case.now;
        let mut transactions = now.followed_by(self.index).chain(now.sent_by(self.index));
        match transactions.rfind(|transaction| !transaction.has_succeeded) {
            Some(transaction) => Some(transaction.send),
            None => self.call.last_send(),
        }
    }

    fn saw_only_valid_data(&self) -> bool {
        self.faulted.iter().all(|event| is_valid_data(event))
    }

    /// Whether the test failed because the product drew a wrong conclusion from what it was served.
    fn was_misled(&self) -> bool {
        if self.faulted.iter().all(|event| is_lost_notification(event)) {
            return true;
        }
        !self.is_getter() && self.saw_only_valid_data()
    }

    /// How long the call waited before its next request, if it waited out a `hang`.
    fn seconds_without_timeout(&self) -> Option<u64> {
        let next = self
            .call
            .requests
            .iter()
            .find(|event| event.began > self.request.began)?;
        let waited = self.seconds_until(next.began.micros);
        if self.fault_kind() == Some(Kind::Hang) && waited >= NO_TIMEOUT_SECONDS {
            Some(waited)
        } else {
            None
        }
    }
}

/// What the call claimed.
impl FaultedCall<'_, '_> {
    /// A result is read closely only where `reality` may contradict it.
    fn statement(&self, end: CallEnd, reality: Reality<'_>) -> Statement {
        match (end, reality) {
            (CallEnd::Stuck, _) => {
                let seconds = self.seconds_until(self.case.trial.record.ended.micros);
                Statement::new(Claim::Pending, format!("the call had not returned after {seconds} s"))
            }
            (CallEnd::Failed, Reality::Landed(send)) => {
                let landing = describe_landing(&self.case.trial.record, send);
                let Statement { claim, detail } = self.qualified_failure(send).unwrap_or_else(|| self.plain_failure());
                Statement::new(claim, format!("{landing}, but {detail}"))
            }
            (CallEnd::Failed, _) => self.plain_failure(),
            (CallEnd::Abandoned, _) => Statement::new(Claim::Nothing, self.case.test_failure()),
            (CallEnd::Returned, Reality::Missing(effect)) => self.result_without(effect),
            (CallEnd::Returned, Reality::ValidData | Reality::Disrupted) => self.result_in_failed_test(),
            (CallEnd::Returned, _) => {
                let detail = match self.seconds_without_timeout() {
                    Some(waited) => format!("the call waited {waited} s, until the connection closed"),
                    None => String::new(),
                };
                Statement::new(Claim::Nothing, detail)
            }
        }
    }

    /// The call's error message, or else the test's.
    fn error(&self) -> &str {
        let own = self.call.result.and_then(|result| result.error.as_deref());
        own.or(self.case.test.error.as_deref()).unwrap_or("no message")
    }

    fn plain_failure(&self) -> Statement {
        Statement::new(
            Claim::Failure,
            format!("the call failed with: {}", first_line(self.error())),
        )
    }

    /// Reads the failure of a call whose transaction landed. Returns `None` if it plainly denies the transaction.
    fn qualified_failure(&self, send: &Event) -> Option<Statement> {
        let signature = &send.transaction()?.signature;
        let missed_own_write = is_valid_data(self.cause) && self.saw_commitment(signature, Commitment::Confirmed);
        if missed_own_write || self.call.result.is_some_and(claim::is_denial) {
            return None;
        }
        if !self.call.has_failed()
            && let Some((Change::Wording, how)) = self.change()
        {
            return Some(Statement::new(Claim::Ambiguous, how));
        }

        let error = self.error();
        let quoted = first_line(&error.replace(signature, &short(signature)));
        // A call that only awaited the transaction got the signature from its caller.
        let is_signature_from_caller = self.call.landed.is_empty();
        if let Some(result) = self.call.result {
            if is_signature_from_caller && claim::is_bare_denial(result) {
                return None;
            }
            if is_signature_from_caller || result.signatures.contains(signature) {
                return Some(match claim::worded_denial(result, &quoted) {
                    Some(denial) => Statement::new(Claim::Ambiguous, format!("the call failed with {denial}")),
                    None => Statement::new(
                        Claim::InDoubt,
                        format!("the call left its signature with the caller: {quoted}"),
                    ),
                });
            }
        }

        if is_signature_from_caller || error.contains(signature) {
            return Some(Statement::new(
                Claim::Ambiguous,
                format!("the call failed with \"{quoted}\""),
            ));
        }
        None
    }

    /// Reads the result of a call that lacks an effect. It claims success only if it looks like the calm run's.
    fn result_without(&self, effect: &str) -> Statement {
        let what = match self.unsuccessful_send() {
            Some(send) => describe_landing(&self.case.trial.record, send),
            None => "it sent nothing".to_owned(),
        };

        if let Some((change, how)) = self.change() {
            let claim = if change == Change::Withdrawn {
                Claim::Failure
            } else {
                Claim::Ambiguous
            };
            return Statement::new(claim, format!("{what}, and {how}"));
        }

        if let CallRole::Submits(_) = self.role
            && let Some(result) = self.call.result
        {
            if let Some(caveat) = claim::caveat(result) {
                return Statement::new(Claim::Ambiguous, format!("{what}, and {caveat}"));
            }
            // The caller of a bare `sendTransaction` is meant to confirm the signature.
            if self.is_getter() && claim::is_receipt(result) {
                let detail = format!("{what}, and the call only submitted it and returned its signature");
                return Statement::new(Claim::Ambiguous, detail);
            }
        }

        Statement::new(
            Claim::Success,
            format!("the call succeeded without its {effect}: {what}"),
        )
    }

    /// Reads the result of a call that returned normally, in a test that then failed.
    fn result_in_failed_test(&self) -> Statement {
        let failure = self.case.test_failure();

        // A history rightly lists a third party's transactions, and a list of deposits does not.
        if self.fault_kind() == Some(Kind::Strangers)
            && let Some(result) = self.call.result
            && let Some(calm_result) = self.calm.result
            && claim::has_longer_list(result, calm_result)
        {
            return Statement::new(
                Claim::Ambiguous,
                format!("the call returned a longer list, and {failure}"),
            );
        }

        if let Some((Change::Wording | Change::Withdrawn, how)) = self.change()
            && (!self.call.landed.is_empty() || self.awaited_landing().is_some())
        {
            return Statement::new(Claim::Ambiguous, format!("its transaction landed, but {how}"));
        }

        Statement::new(Claim::Nothing, failure)
    }

    /// Whether the call's return says that its transactions took effect. A test that notices otherwise excuses nothing.
    fn does_return_imply_success(&self) -> bool {
        let went_unnoticed = self.has_test_passed() && !self.case.has_new_failures();
        let Some(result) = self.call.result else {
            return match self.role {
                CallRole::Confirms => true,
                CallRole::Awaits | CallRole::Submits(Follower::Test | Follower::Nobody) => went_unnoticed,
                CallRole::Reads | CallRole::Submits(Follower::Product) => false,
            };
        };

        let affirmation = claim::affirmation(result);
        match self.role {
            CallRole::Confirms => true,
            CallRole::Awaits => !result.has_failed && (affirmation.is_some() || !self.reports_by_callback()),
            CallRole::Reads => affirmation.is_some() && !self.was_failure_reported_earlier(),
            CallRole::Submits(_) if affirmation == Some(Affirmation::Landed) => true,
            // Its `ok` is about the submission, unless it has waited for the result in its own way.
            CallRole::Submits(Follower::Product) => self.calm.checks_its_send() && !claim::is_receipt(result),
            CallRole::Submits(Follower::Test) => affirmation.is_some(),
            // A signature alone claims nothing, unless the test takes it for a payment and passes.
            // A later call may still report the loss, by watching an account.
            CallRole::Submits(Follower::Nobody) => {
                went_unnoticed || (!claim::is_receipt(result) && !self.case.has_new_failures())
            }
        }
    }

    /// Whether the call returned in the calm run before it could have heard of the transaction.
    fn reports_by_callback(&self) -> bool {
        let Some(last_request) = self.calm.requests.iter().rfind(|request| !is_in_background(request)) else {
            return true;
        };
        let Some(waited) = self.calm.result.and_then(|result| result.waited_micros) else {
            return false;
        };
        if !is_subscription(last_request) {
            return false;
        }

        let mut events = self.case.calm_record.events.iter();
        let notification = events.find(|event| event.method == NOTIFICATION && event.subject == last_request.subject);
        notification.is_none_or(|notification| last_request.began.micros + waited < notification.began.micros)
    }

    /// Whether an earlier call that handled the same transactions failed, or returned something unusual.
    fn was_failure_reported_earlier(&self) -> bool {
        let mut predecessors = self.case.now.predecessors(self.index).into_iter();
        predecessors.any(|call| self.case.now.calls[call].has_failed() || self.case.result_change(call).is_some())
    }
}

/// What the report adds to a verdict.
impl FaultedCall<'_, '_> {
    /// Returns `None` if the usual fix for the fault applies.
    fn fix(&self, verdict: Verdict) -> Option<&'static str> {
        match (verdict, self.fault_kind()?) {
            (Verdict::FalseSuccess, Kind::Fork)
            | (Verdict::FalseFailure, Kind::Stale | Kind::Silence | Kind::Disconnect) => None,
            (Verdict::FalseSuccess, Kind::FrontRun | Kind::FailOnChain) => Some(fix(self.cause, Kind::FailOnChain)),
            (Verdict::FalseSuccess, Kind::Stale) if self.faulted.len() > 1 => Some(
                "a lagging node's old state, such as an earlier nonce, can look like a change; check the signature",
            ),
            (Verdict::FalseSuccess, _) if self.unsuccessful_send().is_some() => {
                Some("report success only once getSignatureStatuses shows `confirmed` and no `err`")
            }
            (Verdict::FalseFailure, _) => {
                Some("after a send, an error leaves the outcome unknown; poll the signature until it lands or expires")
            }
            _ => None,
        }
    }

    /// Whether the product only behaved as its stock client does.
    fn is_stock_client_weakness(&self, verdict: Verdict) -> bool {
        if self
            .request
            .origin
            .as_ref()
            .is_none_or(|origin| origin.client.is_none())
        {
            return false;
        }

        match verdict {
            Verdict::FalseFailure => {
                self.call.result.is_none_or(|result| result.is_passed_on) && !is_valid_data(self.cause)
            }
            Verdict::Hung => self.is_waiting_on_one_line(),
            _ => false,
        }
    }

    /// Whether the line that sent the transaction, or began to await it, is the one that is still waiting.
    fn is_waiting_on_one_line(&self) -> bool {
        let first = match self.call.last_send() {
            Some(send) => send,
            None if self.role == CallRole::Awaits => self.request,
            None => return false,
        };
        let Some(last) = self.call.requests.last() else {
            return false;
        };
        last.transaction().is_none() && Site::of(first).line == Site::of(last).line
    }
}

fn is_lost_notification(event: &Event) -> bool {
    matches!(fault_kind(event), Some(Kind::Disconnect | Kind::Silence))
}

/// Whether a fault showed the product something that a healthy cluster has, as opposed to an error or a loss.
fn is_valid_data(event: &Event) -> bool {
    match fault_kind(event) {
        Some(Kind::Stale) => !event.is_refused || event.method == "getBlock",
        Some(Kind::Skip | Kind::Strangers) => true,
        // Anyone can derive a token account's address, but nobody guesses a new keypair's.
        Some(Kind::FrontRun) => {
            let effects = &event.contents.effects;
            effects
                .iter()
                .any(|effect| effect.name == Effect::TOKEN_ACCOUNT_CREATION)
        }
        _ => false,
    }
}
