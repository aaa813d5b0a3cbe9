//! Reduces a call that a fault has hit to what it claimed and what really happened, which decide its verdict.
//!
//! A *call* goes from a test into the product, which is the code under test. It is compared with the same call in the
//! *calm run*, which has no faults. A call *follows* a transaction if it asks about one that another call sent. An
//! *effect* is an instruction that changes state, such as a SOL transfer.

use super::{
    Case, Judgment, describe_landing, fault_kind, first_line,
    table::{self, Claim, Reality},
};
use crate::{
    attach::results::{CallResult, ONLY_TEST, Status},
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
    /// The index of `call` among the test's calls in the faulted run.
    index: usize,
    call: &'b Call<'a>,
    /// The same call in the calm run, or an empty one if the calm run did not make it.
    calm_call: &'b Call<'a>,
    role: CallRole,
    /// The call's requests that met faults. If it has none, those of earlier calls that handled its transactions.
    faulted_requests: Vec<&'a Event>,
    /// The last of `faulted_requests`.
    cause: &'a Event,
    /// The request of this call that a finding points to.
    request: &'a Event,
}

/// How a call ended, which decides the evidence to look at.
#[derive(Clone, Copy)]
enum CallEnd {
    /// The test ran out of time while it waited for the product.
    Stuck,
    /// The call threw or returned an error.
    Failed,
    /// An unknown test runner keeps its own timeouts, so it may have exited before the call returned.
    Abandoned,
    Returned,
}

/// What a failed call told its caller about a transaction that landed. Each text is for the report.
enum FailureKind {
    /// The caller must conclude that the transaction did not land.
    Denial,
    /// The call returned normally, but a word or a flag in its result differs from the calm run's.
    ChangedResult { change: String },
    /// The caller has the signature, but the product's own wording may deny the transaction.
    PossibleDenial { quote: String },
    /// The caller has the signature, and the error leaves the outcome open or comes from a dependency.
    OpenOutcome { quote: String },
    /// There is only a message to go by: the signature is in its text, or the call's result was not recorded.
    MessageOnly { quote: String },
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
        let Case {
            faulted_run, calm_run, ..
        } = case;
        let call = &faulted_run.calls[index];
        let mut faulted_requests = call.faulted_requests.clone();
        let mut request = faulted_requests.last().copied();

        // A call that waits for another call's transaction inherits the faults that the transaction has met.
        if faulted_requests.is_empty() && faulted_run.is_last_poll(index) {
            for earlier in faulted_run.predecessors(index) {
                faulted_requests.extend(&faulted_run.calls[earlier].faulted_requests);
            }
            let mut mentions = faulted_run
                .followed_by(index)
                .flat_map(|transaction| &transaction.mentions);
            request = mentions
                .find(|mention| mention.call == index)
                .map(|mention| mention.request);
        }
        let (Some(&cause), Some(request)) = (faulted_requests.last(), request) else {
            return None;
        };

        let calm_index = faulted_run.counterpart(index, calm_run);
        let calm_role = calm_index.map(|calm_index| calm_run.role(calm_index));
        Some(Self {
            case,
            index,
            call,
            calm_call: calm_index.map_or(absent, |calm_index| &calm_run.calls[calm_index]),
            role: expected_role(calm_role, faulted_run.role(index)),
            faulted_requests,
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
            is_client_weakness: self.is_stock_client_weakness(verdict),
            quotes_product: matches!(reality, Reality::Landed(_)),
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
        claim::change(self.call.result?, self.calm_call.result?)
    }

    /// Whether the call made at most one request in the calm run. Such a call only relays a response, even if it turns
    /// a missing account into an error.
    const fn is_single_request(&self) -> bool {
        self.calm_call.requests.len() <= 1
    }

    /// The seconds from the start of `request` to a time in the run.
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

    /// Whether the call failed, and did not in the calm run. If the call's result does not show that, it is inferred
    /// from how the test ended.
    fn has_reported_failure(&self) -> bool {
        if self.call.has_failed() {
            return !self.calm_call.has_failed();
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

        let is_last_call = self.index + 1 == self.case.faulted_run.calls.len();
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

        let only_relayed_stale_data = self.is_single_request() && self.fault_kind() == Some(Kind::Stale);
        if self.has_own_fault() && self.saw_only_valid_data() && !only_relayed_stale_data {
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
        let is_partial = self.call.landed.len() < self.calm_call.landed.len();
        let saw_it_land = self.saw_commitment(&send.transaction()?.signature, Commitment::Processed);
        let has_reason = saw_it_land || self.fault_kind() == Some(Kind::FailOnChain);
        if is_partial && has_reason {
            return None;
        }
        Some(send)
    }

    /// The send of the last transaction that this call awaited for another call, if all of those have landed.
    fn awaited_landing(&self) -> Option<&'a Event> {
        let run = &self.case.faulted_run;
        if self.role != CallRole::Awaits || !run.is_last_poll(self.index) {
            return None;
        }

        // A single lookup that finds nothing only says "not yet".
        if self.is_single_request()
            && let [only] = self.call.requests[..]
            && !only.is_unanswered
            && !is_subscription(only)
        {
            return None;
        }

        if !run.followed_by(self.index).all(|transaction| transaction.has_succeeded) {
            return None;
        }
        Some(run.followed_by(self.index).next_back()?.send)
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
        let followed = self.case.faulted_run.followed_by(self.index);
        followed
            .filter(|transaction| !transaction.has_succeeded)
            .find_map(|transaction| self.case.missing_effect(transaction.sender))
    }

    /// The send of the last transaction, sent or followed, that did not succeed. Otherwise the call's last send.
    fn unsuccessful_send(&self) -> Option<&'a Event> {
        let run = &self.case.faulted_run;
        let mut transactions = run.followed_by(self.index).chain(run.sent_by(self.index));
        match transactions.rfind(|transaction| !transaction.has_succeeded) {
            Some(transaction) => Some(transaction.send),
            None => self.call.last_send(),
        }
    }

    /// Whether each of the call's faults only showed it something that a healthy cluster also has.
    fn saw_only_valid_data(&self) -> bool {
        self.faulted_requests.iter().all(|event| is_valid_data(event))
    }

    /// Whether the test failed because the product drew a wrong conclusion from what it was served.
    fn was_misled(&self) -> bool {
        if self.faulted_requests.iter().all(|event| is_lost_notification(event)) {
            return true;
        }
        !self.is_single_request() && self.saw_only_valid_data()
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
    /// The call's result is only analyzed if `reality` may contradict it.
    fn statement(&self, end: CallEnd, reality: Reality<'_>) -> Statement {
        match (end, reality) {
            (CallEnd::Stuck, _) => {
                let seconds = self.seconds_until(self.case.trial.record.ended.micros);
                Statement::new(Claim::Pending, format!("the call had not returned after {seconds} s"))
            }
            (CallEnd::Failed, Reality::Landed(send)) => {
                let landing = describe_landing(&self.case.trial.record, send);
                let Statement { claim, detail } = self.failure_despite_landing(send);
                Statement::new(claim, format!("{landing}, but {detail}"))
            }
            (CallEnd::Failed, _) => self.plain_failure(),
            (CallEnd::Abandoned, _) => Statement::new(Claim::Nothing, self.case.test_failure()),
            (CallEnd::Returned, Reality::Missing(effect)) => self.result_without_effect(effect),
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

    /// Words the failure of a call whose transaction, sent by `send`, landed.
    fn failure_despite_landing(&self, send: &Event) -> Statement {
        match self.classify_failure(send) {
            FailureKind::Denial => self.plain_failure(),
            FailureKind::ChangedResult { change } => Statement::new(Claim::Ambiguous, change),
            FailureKind::PossibleDenial { quote } => {
                Statement::new(Claim::Ambiguous, format!("the call failed with {quote}"))
            }
            FailureKind::OpenOutcome { quote } => Statement::new(
                Claim::InDoubt,
                format!("the call left its signature with the caller: {quote}"),
            ),
            FailureKind::MessageOnly { quote } => {
                Statement::new(Claim::Ambiguous, format!("the call failed with \"{quote}\""))
            }
        }
    }

    fn classify_failure(&self, send: &Event) -> FailureKind {
        let Some(transaction) = send.transaction() else {
            return FailureKind::Denial;
        };
        let signature = &transaction.signature;

        // No wording excuses a failure on valid data after the app has seen its transaction confirmed.
        let missed_own_write = is_valid_data(self.cause) && self.saw_commitment(signature, Commitment::Confirmed);
        if missed_own_write || self.call.result.is_some_and(claim::is_typed_denial) {
            FailureKind::Denial
        } else if !self.call.has_failed()
            && let Some((Change::Wording, change)) = self.change()
        {
            FailureKind::ChangedResult { change }
        } else {
            self.classify_error(signature)
        }
    }

    /// An error denies the transaction unless the caller has its signature, and so can still look it up.
    fn classify_error(&self, signature: &str) -> FailureKind {
        let error = self.error();
        let quote = first_line(&error.replace(signature, &short(signature)));
        // A call that only awaited the transaction got the signature from its caller.
        let is_signature_from_caller = self.call.landed.is_empty();
        let has_signature_field = |result: &CallResult| result.signatures.iter().any(|field| field == signature);

        match self.call.result {
            Some(result) if is_signature_from_caller && claim::is_bare_denial(result) => FailureKind::Denial,
            Some(result) if is_signature_from_caller || has_signature_field(result) => {
                match claim::worded_denial(result, &quote) {
                    Some(denial) => FailureKind::PossibleDenial { quote: denial },
                    None => FailureKind::OpenOutcome { quote },
                }
            }
            _ if is_signature_from_caller || error.contains(signature) => FailureKind::MessageOnly { quote },
            _ => FailureKind::Denial,
        }
    }

    /// Reads the result of a call that lacks an effect. It claims success only if it looks like the calm run's.
    fn result_without_effect(&self, effect: &str) -> Statement {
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
            if self.is_single_request() && claim::is_receipt(result) {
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

        // A longer list is right for an account's history, which includes a third party's transactions, but wrong for a
        // list of deposits. We cannot tell which of them the call returns.
        if self.fault_kind() == Some(Kind::Strangers)
            && let Some(result) = self.call.result
            && let Some(calm_result) = self.calm_call.result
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

    /// Whether the call's return tells its caller that its transactions took effect.
    fn does_return_imply_success(&self) -> bool {
        if let Some(result) = self.call.result {
            return self.does_result_imply_success(result);
        }

        // The result was not recorded, so only the role and the rest of the test are left to go by.
        match self.role {
            CallRole::Confirms => true,
            CallRole::Awaits | CallRole::Submits(Follower::Test | Follower::Nobody) => self.did_test_go_as_usual(),
            CallRole::Reads | CallRole::Submits(Follower::Product) => false,
        }
    }

    /// Whether `result` claims success, given the call's role. A claim stands even if the test notices that it is
    /// false.
    fn does_result_imply_success(&self, result: &CallResult) -> bool {
        let affirmation = claim::affirmation(result);
        match self.role {
            // `pay()` sends and waits, so it claims success by returning at all.
            CallRole::Confirms => true,
            // `confirm(signature)` claims success by returning too. But `track(signature, callback)` returns before the
            // outcome is known, so it claims success only with a result such as `true`.
            CallRole::Awaits => !result.has_failed && (affirmation.is_some() || !self.reports_by_callback()),
            // `getReceipt(signature)` claims success with a result such as `paid: true`, unless an earlier call has
            // already reported the failure.
            CallRole::Reads => affirmation.is_some() && !self.was_failure_reported_earlier(),
            // `submit()` claims success with `paid: true`, whoever checks on the transaction later.
            CallRole::Submits(_) if affirmation == Some(Affirmation::Landed) => true,
            // If `confirm()` comes next, `ok: true` from `submit()` only means that the send worked. The exception is a
            // `submit()` that also looked at the chain after sending, and returned more than a signature.
            CallRole::Submits(Follower::Product) => self.calm_call.checks_its_send() && !claim::is_receipt(result),
            // If only the test's own code checks on the transaction, `ok: true` is the product's last word on it.
            CallRole::Submits(Follower::Test) => affirmation.is_some(),
            // If nobody checks, returning claims success, unless some call reports the loss, as a later
            // `waitForBalance()` does by throwing. A bare signature claims success only if the test also passes.
            CallRole::Submits(Follower::Nobody) => {
                self.did_test_go_as_usual() || (!claim::is_receipt(result) && !self.case.has_new_failures())
            }
        }
    }

    /// Whether the test passed, and none of its calls reported more trouble than in the calm run.
    fn did_test_go_as_usual(&self) -> bool {
        self.has_test_passed() && !self.case.has_new_failures()
    }

    /// Whether the call leaves the outcome to a callback. It does if, in the calm run, it made all its requests in the
    /// background, or subscribed to the signature and returned before the notification.
    fn reports_by_callback(&self) -> bool {
        let Some(last_request) = self
            .calm_call
            .requests
            .iter()
            .rfind(|request| !is_in_background(request))
        else {
            return true;
        };
        let Some(waited_micros) = self.calm_call.result.and_then(|result| result.waited_micros) else {
            return false;
        };
        if !is_subscription(last_request) {
            return false;
        }

        let mut events = self.case.calm_record.events.iter();
        let notification = events.find(|event| event.method == NOTIFICATION && event.subject == last_request.subject);
        notification.is_none_or(|notification| last_request.began.micros + waited_micros < notification.began.micros)
    }

    /// Whether an earlier call that handled the same transactions failed, or returned something unusual.
    fn was_failure_reported_earlier(&self) -> bool {
        let run = &self.case.faulted_run;
        let mut predecessors = run.predecessors(self.index).into_iter();
        predecessors.any(|call| run.calls[call].has_failed() || self.case.result_change(call).is_some())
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
            (Verdict::FalseSuccess, Kind::Stale) if self.faulted_requests.len() > 1 => Some(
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

    /// Whether the product only behaved as its stock client, such as web3.js, does: it let the client's error through,
    /// or it is stuck inside one of the client's functions.
    fn is_stock_client_weakness(&self, verdict: Verdict) -> bool {
        let origin = self.request.origin.as_ref();
        let uses_stock_client = origin.is_some_and(|origin| origin.client.is_some());
        if !uses_stock_client {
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

/// The role to judge a call by. A fault changes what a call does, but not what its caller expects of it, so the role in
/// the calm run takes precedence.
fn expected_role(calm_role: Option<CallRole>, faulted_role: CallRole) -> CallRole {
    match (calm_role, faulted_role) {
        // A check on the transaction counts if either run made it. The order is `Nobody < Test < Product`, so the
        // product's check wins over the test's.
        (Some(CallRole::Submits(calm_follower)), CallRole::Submits(faulted_follower)) => {
            CallRole::Submits(calm_follower.max(faulted_follower))
        }
        (Some(calm_role), _) => calm_role,
        (None, _) => faulted_role,
    }
}

fn is_lost_notification(event: &Event) -> bool {
    matches!(fault_kind(event), Some(Kind::Disconnect | Kind::Silence))
}

/// Whether a fault showed the product something that a healthy cluster has, as opposed to an error or a loss.
fn is_valid_data(event: &Event) -> bool {
    match fault_kind(event) {
        Some(Kind::Stale) => !event.is_refused || event.method == "getBlock",
        Some(Kind::Skip | Kind::Strangers | Kind::ReadService) => true,
        // A real third party can create a token account first, because its address is derived. It could not know the
        // address of a new keypair.
        Some(Kind::FrontRun) => {
            let effects = &event.contents.effects;
            effects
                .iter()
                .any(|effect| effect.name == Effect::TOKEN_ACCOUNT_CREATION)
        }
        _ => false,
    }
}
