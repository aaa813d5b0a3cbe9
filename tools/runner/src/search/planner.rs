//! Turns the calm run, which has no faults, into experiments.
//!
//! An *experiment* is one or two faults at a call site of the *product*, which is the code under test. Each site gets
//! every fault that applies to it. If the product recovers from a fault on a send, its recovery gets a second fault.

use super::{
    activity::{CallRole, Follower, TestActivity},
    calls::Call,
    experiment::{Experiment, LAG_MAX, Priority},
};
use crate::{attach::results::Status, report::coverage::Site, trial::Trial};
use std::collections::{BTreeMap, BTreeSet};
use sundog_gateway::{
    Fact, Profile,
    effect::Effect,
    fault::{Fault, Kind},
    journal::{Event, Record},
};

/// The most experiments of a search. No budget is long enough for more, and their sites are reported as untried.
const EXPERIMENTS_MAX: usize = 10_000;
/// The next run may be slower than the calm one by this many slots.
const LAG_MARGIN: u64 = 24;

/// A request of the product that a fault can hit, and what its call is doing at that time.
#[derive(Clone, Copy)]
struct Target<'a> {
    test: &'a str,
    request: &'a Event,
    /// The send of the transaction that its call is waiting for, whichever call made that send.
    pending_send: Option<&'a Event>,
    /// If it sends a transaction that a later call awaits, the line where that call enters the product.
    awaiter_entry: Option<&'a str>,
}

/// The lines of the product through which a test reaches a site.
type Caller = Vec<String>;

/// Experiments with the same key differ only in their test, or in the caller through which they reach the site.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ExperimentKey {
    site: Site,
    label: String,
    priority: Priority,
    has_durable_nonce: bool,
}

/// Plans each experiment once, however many tests reach its site.
pub(crate) struct Planner<'a> {
    profile: &'a Profile,
    can_fork: bool,
    /// For each key, the number of the experiment that was planned for each caller.
    callers: BTreeMap<ExperimentKey, BTreeMap<Caller, usize>>,
    /// The sites that the product reaches without any fault.
    calm_sites: BTreeSet<Site>,
    /// How many experiments have been planned, which is also the number of the next one.
    total: usize,
    /// The experiments that have not been handed out yet.
    planned: Vec<Experiment>,
}

impl<'a> Planner<'a> {
    pub(crate) const fn new(profile: &'a Profile, can_fork: bool) -> Self {
        Self {
            profile,
            can_fork,
            callers: BTreeMap::new(),
            calm_sites: BTreeSet::new(),
            total: 0,
            planned: Vec::new(),
        }
    }

    /// Plans for the tests that passed the calm run.
    pub(crate) fn plan(&mut self, calm: &Trial, is_wanted: impl Fn(&str) -> bool) -> Vec<Experiment> {
        let activities = TestActivity::by_test(calm);
        let writes = Writes::of(&calm.record);
        let mut tests: Vec<_> = calm
            .results
            .with_status(Status::Passed)
            .filter(|test| is_wanted(&test.id))
            .collect();
        // A site goes to the first test that reaches it: the one with the fewest calls that does not expect an error.
        // Their durations would make the choice, and so the result, differ between runs.
        let calls_of = |id: &str| activities.get(id).map_or(&[][..], |activity| &activity.calls);
        tests.sort_by_cached_key(|test| {
            let calls = calls_of(&test.id);
            (calls.iter().any(Call::has_failed), calls.len(), &test.id)
        });

        for (test, activity) in tests
            .iter()
            .filter_map(|test| activities.get_key_value(test.id.as_str()))
        {
            for call in 0..activity.calls.len() {
                self.plan_call(test, activity, call, &writes);
            }
        }
        for test in tests.iter().rev() {
            self.plan_streams(&test.id, calm);
        }

        // A test that expects an error is no substitute for one that does not.
        for experiment in &mut self.planned {
            experiment
                .alternatives
                .retain(|alternative| !calls_of(&alternative.test).iter().any(Call::has_failed));
        }
        std::mem::take(&mut self.planned)
    }

    /// Plans to drop the gRPC streams that opened while a test was running. A stream does not say which test opened it.
    fn plan_streams(&mut self, test: &str, calm: &Trial) {
        let is_only_test = calm.results.with_status(Status::Passed).count() == 1;
        let mut is_running = is_only_test;
        for request in &calm.record.events {
            if let Some(origin) = &request.origin {
                is_running = is_only_test || origin.test.as_deref() == Some(test);
            } else if is_running && request.method == "grpc" {
                let target = Target {
                    test,
                    request,
                    pending_send: None,
                    awaiter_entry: None,
                };
                self.plan_fault(target, Kind::StreamDrop, Priority::ChainCondition);
            }
        }
    }

    /// Plans the faults for one call's reads, and for the first send of each of its transactions that succeeded.
    fn plan_call(&mut self, test: &str, activity: &TestActivity<'_>, index: usize, writes: &Writes<'_>) {
        let role = activity.role(index);
        let mut pending_send = None;
        if role == CallRole::Awaits {
            pending_send = activity
                .followed_by(index)
                .next_back()
                .map(|transaction| transaction.send);
        }
        let mut landed = activity
            .sent_by(index)
            .filter(|transaction| transaction.has_succeeded)
            .peekable();

        for request in activity.calls[index].requests.iter().copied() {
            let target = Target {
                test,
                request,
                pending_send,
                awaiter_entry: None,
            };
            self.calm_sites.insert(Site::of(request));
            if request.transaction().is_none() {
                self.plan_read(target, writes);
            } else if let Some(transaction) = landed.next_if(|transaction| std::ptr::eq(transaction.send, request)) {
                let awaiter_entry = activity
                    .awaiter(transaction)
                    .and_then(|call| activity.calls[call].entry());
                let is_checked = matches!(role, CallRole::Confirms | CallRole::Submits(Follower::Product));
                let target = Target {
                    awaiter_entry,
                    ..target
                };
                self.plan_send(target, is_checked);
                // Only code that follows a transaction can be expected to notice its failure.
                if is_checked || !transaction.mentions.is_empty() {
                    let target = Target {
                        pending_send: None,
                        ..target
                    };
                    self.plan_fault(target, Kind::FailOnChain, Priority::FailedTransaction);
                }
                pending_send = Some(request);
            }
        }
    }

    /// `is_checked` says whether the product waits for the transaction's result, in this call or in a later one.
    fn plan_send(&mut self, target: Target<'_>, is_checked: bool) {
        self.plan_fault(target, Kind::GatewayTimeout, Priority::UnknownOutcome);
        for kind in [Kind::Drop, Kind::Unbundled, Kind::LostAuction] {
            self.plan_fault(target, kind, Priority::LostTransaction);
        }

        let contents = &target.request.contents;
        let creates = |name| contents.effects.iter().any(|effect| effect.name == name);
        let conditions = [
            (Kind::Delay, true),
            (
                Kind::FrontRun,
                creates(Effect::TOKEN_ACCOUNT_CREATION) || creates(Effect::CREATION),
            ),
            (Kind::UnrootedTable, contents.has_lookup_tables),
            // Only a product that waits for its transaction can be misled by these.
            (Kind::Fork, is_checked && self.can_fork),
            (Kind::Congestion, is_checked),
        ];
        for (kind, applies) in conditions {
            if applies {
                self.plan_fault(target, kind, Priority::ChainCondition);
            }
        }

        self.plan_fault(target, Kind::LostResponse, Priority::Transport);
        self.plan_fault(target, Kind::RateLimit, Priority::Transport);
        self.plan_fault(target, Kind::Stale, Priority::Transport);
        self.plan_fault(target, Kind::BadGateway, Priority::Variant);
        self.plan_variants(target);
    }

    fn plan_read(&mut self, target: Target<'_>, writes: &Writes<'_>) {
        let is_confirming = target.pending_send.is_some();
        let while_confirming_or = |priority| {
            if is_confirming {
                Priority::Confirmation
            } else {
                priority
            }
        };
        self.plan_fault(target, Kind::RateLimit, while_confirming_or(Priority::Transport));
        // web3.js retries after a rate limit by itself, so only another error reaches the code that waits.
        self.plan_fault(target, Kind::BadGateway, while_confirming_or(Priority::Variant));

        // A stale read is most promising if it can hide a write of the same test.
        let own_write = writes
            .last_seen_by(target.request, None)
            .filter(|write| write.test == target.test);
        let priority = if is_confirming {
            Priority::OwnWrite
        } else {
            Priority::ReadAfterWrite
        };
        if let Some(write) = own_write
            && let Some(stale) = self.fault(target.request, Kind::Stale)
        {
            self.plan_experiment(target, vec![write.hidden_by(stale)], priority, None);
        } else {
            self.plan_fault(target, Kind::Stale, Priority::Transport);
        }

        // To a call whose transaction was lost, an older state of its account can look like a change.
        if let Some(send) = target.pending_send
            && let Some(write) = writes.last_seen_by(target.request, Some(send))
            && let Some(drop) = self.fault(send, Kind::Drop)
            && let Some(stale) = self.fault(target.request, Kind::Stale)
        {
            let earlier_writer = if write.test == target.test {
                None
            } else {
                Some(write.test)
            };
            self.plan_experiment(
                target,
                vec![drop, write.hidden_by(stale)],
                Priority::FalseEvidence,
                earlier_writer,
            );
        }

        if target.request.read_refusal.is_some() {
            self.plan_fault(target, Kind::ReadService, Priority::OwnWrite);
        }
        self.plan_fault(target, Kind::Silence, Priority::LostNotification);
        for kind in [Kind::Strangers, Kind::Skip, Kind::Disconnect] {
            self.plan_fault(target, kind, Priority::ChainCondition);
        }
        self.plan_variants(target);
    }

    /// Plans the low-priority faults that apply to sends and reads alike.
    fn plan_variants(&mut self, target: Target<'_>) {
        for kind in [Kind::Quota, Kind::Slow] {
            self.plan_fault(target, kind, Priority::Variant);
        }
        self.plan_fault(target, Kind::Hang, Priority::Lengthy);
    }

    /// Plans a second fault for each request with which the product recovered from a fault on a send.
    pub(crate) fn plan_pairs(&mut self, first: &Experiment, trial: &Trial) -> Vec<Experiment> {
        let [fault] = first.faults.as_slice() else {
            return Vec::new();
        };
        if !matches!(fault.kind, Kind::GatewayTimeout | Kind::Drop | Kind::LostAuction) {
            return Vec::new();
        }

        let activity = TestActivity::of(trial, &first.test);
        for (index, call) in activity.calls.iter().enumerate() {
            let mut requests = call
                .requests
                .iter()
                .copied()
                .skip_while(|request| request.fault.is_none());
            let Some(send) = requests.next() else {
                continue;
            };

            // The recovery goes on in the calls that await this call's transactions.
            let awaiters = activity
                .sent_by(index)
                .filter_map(|transaction| activity.awaiter(transaction));
            let requests = requests.chain(awaiters.flat_map(|call| activity.calls[call].requests.iter().copied()));

            for request in requests.filter(|request| request.position.as_ref() != Some(&fault.trigger)) {
                // Code that only an error reaches is the least tested.
                let is_recovery = !self.calm_sites.contains(&Site::of(request));
                let priority = if is_recovery {
                    Priority::ChainCondition
                } else {
                    Priority::Variant
                };
                let target = Target {
                    test: &first.test,
                    request,
                    pending_send: Some(send),
                    awaiter_entry: None,
                };
                for kind in [Kind::Stale, Kind::RateLimit] {
                    if let Some(second) = self.fault(request, kind) {
                        self.plan_experiment(target, vec![fault.clone(), second], priority, None);
                    }
                }
            }
        }
        std::mem::take(&mut self.planned)
    }

    /// A fault on a request, if it applies and the profile has it. In a JSON-RPC batch, it hits only that request if it
    /// can.
    fn fault(&self, request: &Event, kind: Kind) -> Option<Fault> {
        let whole = Fault::new(kind, self.profile.longest(kind)?, request.position.clone()?);
        let mut member = whole.clone();
        member.member = request.member;
        [member, whole].into_iter().find(Fault::is_valid)
    }

    /// Plans an experiment with a single fault, if that applies to the target.
    fn plan_fault(&mut self, target: Target<'_>, kind: Kind, priority: Priority) {
        if let Some(fault) = self.fault(target.request, kind) {
            self.plan_experiment(target, vec![fault], priority, None);
        }
    }

    /// Plans an experiment. If the same caller already has it, this test becomes an alternative for that one.
    fn plan_experiment(
        &mut self,
        target: Target<'_>,
        faults: Vec<Fault>,
        priority: Priority,
        earlier_writer: Option<&str>,
    ) {
        if self.total == EXPERIMENTS_MAX {
            return;
        }

        let site = Site::of(target.request);
        let origin = target.request.origin.as_deref();
        let library = origin
            .and_then(|origin| origin.client.as_ref().or(origin.transport.as_ref()))
            .unwrap_or(&site.line)
            .clone();
        let follows_send = target.pending_send.is_some();
        let entry = origin.and_then(|origin| origin.entry.as_deref());
        let entries: Vec<String> = entry
            .into_iter()
            .chain(target.awaiter_entry)
            .map(str::to_owned)
            .collect();

        // Code that waits for a transaction may call one helper from several lines, and handle its errors on only some
        // of them. Each such line counts as another caller.
        let mut caller = entries.clone();
        if follows_send && let Some(origin) = origin {
            caller.extend(origin.via.clone());
        }

        let mut experiment = Experiment {
            priority,
            entries,
            site: site.clone(),
            test: target.test.to_owned(),
            earlier_writer: earlier_writer.map(str::to_owned),
            faults,
            library,
            follows_send,
            ..Experiment::default()
        };

        let has_durable_nonce = target.request.contents.has_durable_nonce
            || target.pending_send.is_some_and(|send| send.contents.has_durable_nonce);
        let key = ExperimentKey {
            site,
            label: experiment.label(),
            priority,
            has_durable_nonce,
        };
        let callers = self.callers.entry(key).or_default();
        if let Some(number) = callers.get(&caller) {
            // An experiment that has been handed out can no longer be changed.
            let handed_out = self.total - self.planned.len();
            if let Some(index) = number.checked_sub(handed_out) {
                self.planned[index].add_alternative(experiment);
            }
            return;
        }

        if !callers.is_empty() {
            let Some(lower) = priority_for_further_caller(priority) else {
                return;
            };
            experiment.priority = lower;
        }
        callers.insert(caller, self.total);
        self.total += 1;
        self.planned.push(experiment);
    }
}

/// The priority of an experiment that is already planned through another caller. `None` if it is not worth repeating.
///
/// Callers of a shared helper handle its errors in their own ways, which matters most around a send.
fn priority_for_further_caller(priority: Priority) -> Option<Priority> {
    match priority {
        _ if priority < Priority::OtherCaller => Some(Priority::OtherCaller),
        Priority::ChainCondition => Some(Priority::Transport),
        Priority::Transport => Some(Priority::Variant),
        _ => None,
    }
}

/// A run's landed transactions, by signature and by each account that they wrote.
struct Writes<'a>(BTreeMap<&'a str, Vec<LandedSend<'a>>>);

struct LandedSend<'a> {
    send: &'a Event,
    /// The slot in which its transaction landed.
    slot: u64,
}

/// A write that a read reflects.
#[derive(Clone, Copy)]
struct Write<'a> {
    test: &'a str,
    slots_ago: u64,
}

impl Write<'_> {
    /// Lengthens a stale read so that it reaches back before this write.
    fn hidden_by(self, mut stale: Fault) -> Fault {
        stale.length = stale.length.max((self.slots_ago + LAG_MARGIN) as u32);
        stale
    }
}

impl<'a> Writes<'a> {
    fn of(record: &'a Record) -> Self {
        let mut writes: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for event in &record.events {
            let Some(transaction) = event.transaction() else {
                continue;
            };
            let Some(landing) = record.landed.get(&transaction.signature) else {
                continue;
            };
            for subject in transaction.writes.iter().chain([&transaction.signature]) {
                writes.entry(subject).or_default().push(LandedSend {
                    send: event,
                    slot: landing.slot,
                });
            }
        }
        Self(writes)
    }

    /// The newest write that `read` saw, if the product made it and a lag can hide it. Only the writes that were sent
    /// before the request `before` count, which by default is the read itself.
    fn last_seen_by(&self, read: &Event, before: Option<&Event>) -> Option<Write<'a>> {
        for fact in &read.facts {
            let (subject, as_of) = match fact {
                Fact::Read { address, slot, .. } => (address, *slot),
                // A status poll expects to find nothing at first.
                Fact::SawLanded { signature, slot, .. } if read.method != "getSignatureStatuses" => {
                    (signature, read.began.slot.max(*slot))
                }
                _ => continue,
            };
            let Some(writes) = self.0.get(subject.as_str()) else {
                continue;
            };
            let earlier = writes.partition_point(|write| write.send.began < before.unwrap_or(read).began);
            if let Some(LandedSend { send, slot }) = writes[..earlier].iter().rfind(|write| write.slot <= as_of)
                && let Some(test) = send.origin.as_deref().and_then(|origin| origin.product_test())
                && as_of - slot + LAG_MARGIN <= u64::from(LAG_MAX)
            {
                return Some(Write {
                    test,
                    slots_ago: as_of - slot,
                });
            }
        }
        None
    }
}
