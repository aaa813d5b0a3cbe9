//! Fits a seed's faults to the app's requests, so that none is spent on a request that it cannot affect.
//!
//! A request gets the first of these that can affect it: an urgent fault, an opening fault, an eager fault, `stale` on
//! a first lookup, or a fault drawn at the profile's rates. [`crate::plan`] defines those terms.

use crate::{
    Trigger,
    fault::{BATCH, Fault, GRPC, Kind},
    plan::{Plan, Selection, Source},
    scope::Scope,
};
use std::collections::BTreeSet;

/// How many subscription methods are remembered. A node has fewer, so only invalid ones can exceed this.
const STREAMS_MAX: usize = 32;

/// The properties of a request, other than its method, that decide which faults can affect it.
#[derive(Clone, Default)]
pub(crate) struct Target {
    /// Whether a WebSocket is open that a fault may break.
    pub has_socket: bool,
    pub creates_account: bool,
    /// Whether its transaction needs a table that is not rooted, and leaders would still take it.
    pub needs_unrooted_table: bool,
    /// Whether a read service would refuse one of its calls.
    pub has_refusable_read: bool,
    /// For each member of a batch, whether it is a send.
    pub member_is_send: Vec<bool>,
}

impl Target {
    fn suits(&self, kind: Kind, trigger: &Trigger) -> bool {
        match kind {
            Kind::LostResponse | Kind::GatewayTimeout | Kind::Drop if trigger.method == BATCH => {
                self.member_is_send.contains(&true)
            }
            _ if !kind.applies_to(trigger) => false,
            Kind::Disconnect | Kind::Silence => self.has_socket,
            Kind::FrontRun => self.creates_account,
            Kind::ReadService => self.has_refusable_read,
            Kind::UnrootedTable => self.needs_unrooted_table,
            _ => true,
        }
    }

    /// The members that a fault may hit. `None` stands for the whole request, which is hit half of the time.
    fn member_choices(&self, kind: Kind) -> Vec<Option<u32>> {
        let mut choices = Vec::new();
        for (member, is_send) in (1..).zip(&self.member_is_send) {
            if kind == Kind::Drop {
                // Only a send can be dropped, and never the whole batch.
                if *is_send {
                    choices.push(Some(member));
                }
            } else if kind.can_hit_member() && kind != Kind::ReadService {
                choices.extend([Some(member), None]);
            }
        }
        choices
    }
}

/// Whether a request is the best target for `stale`. A lag hides only recent data, and an app's first lookup asks for
/// the newest block or transaction, before faults slow the app down.
fn is_first_lookup(trigger: &Trigger) -> bool {
    trigger.nth == 1 && matches!(trigger.method.as_str(), "getBlock" | "getTransaction")
}

/// A kind of fault that the run has had. A skip means one thing to a sender and another to an indexer, so an eager
/// fault happens once on a first send and once on another request.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Selected {
    kind: Kind,
    is_on_first_send: bool,
}

impl Selected {
    fn at(kind: Kind, trigger: &Trigger) -> Self {
        Self {
            kind,
            is_on_first_send: trigger.is_first_send(),
        }
    }
}

/// Selects each request's fault, and remembers which faults the run has had.
#[derive(Default)]
pub(crate) struct FaultSelector {
    selected: BTreeSet<Selected>,
    /// The subscription methods that the app has called, and `grpc`.
    streams: BTreeSet<String>,
}

impl FaultSelector {
    /// The fault for a request, if any.
    pub(crate) fn select(&mut self, plan: &Plan, trigger: &Trigger, target: &Target) -> Option<Fault> {
        let fault = self.select_at(plan, trigger, target);
        if plan.scope != Scope::Everything {
            return fault;
        }
        let is_first_stream = self.note_stream(&trigger.method);
        if !is_first_stream {
            return fault;
        }

        // An app often connects while it sends, and either may win. So that a fault can be repeated, position 0.1 also
        // stands for a method's first subscription when that comes after a transaction.
        let first = Trigger {
            transaction: 0,
            ..trigger.clone()
        };
        if matches!(plan.source, Source::Exactly(_)) {
            return fault.or_else(|| plan.fault_at(&first));
        }
        if plan.selection == Selection::Fixed {
            return fault;
        }
        // Report a seed's fault at 0.1, where a repeated run will find it whichever request wins.
        fault.map(|fault| Fault {
            trigger: first,
            ..fault
        })
    }

    /// Notes a call, and returns whether it opens the first stream of its method.
    fn note_stream(&mut self, method: &str) -> bool {
        let is_stream = method == GRPC || method.ends_with("Subscribe");
        if !is_stream || self.streams.len() >= STREAMS_MAX {
            return false;
        }
        self.streams.insert(method.to_owned())
    }

    /// The fault for a request at exactly this position.
    fn select_at(&mut self, plan: &Plan, trigger: &Trigger, target: &Target) -> Option<Fault> {
        let planned = plan.fault_at(trigger);
        // A fee query starts the congestion of the next send, so congestion must depend on the position alone.
        let is_congestion = planned.as_ref().is_some_and(|fault| fault.kind == Kind::Congestion);
        if plan.selection == Selection::Fixed || is_congestion {
            return planned;
        }

        let kind = self.select_kind(plan, trigger, target)?;
        self.selected.insert(Selected::at(kind, trigger));

        let member = plan
            .choose(kind, &format!("{trigger} member"), &target.member_choices(kind))
            .flatten();
        let mut fault = Fault {
            member,
            ..plan.fault_of(kind, trigger)?
        };
        if kind == Kind::Stale && is_first_lookup(trigger) {
            // The longest lag is the most likely to hide the data.
            fault.length = plan.lags().pop_last()?;
        }
        Some(fault)
    }

    fn select_kind(&self, plan: &Plan, trigger: &Trigger, target: &Target) -> Option<Kind> {
        let suits = |kind| kind != Kind::Congestion && target.suits(kind, trigger);
        let Selection::Short { eager, urgent } = &plan.selection else {
            return plan.drawn_at(trigger, suits);
        };

        // A client without a timeout waits out every hang, so a run gets at most one.
        let has_hung = self.selected.iter().any(|selected| selected.kind == Kind::Hang);
        let suits = |kind| suits(kind) && !(kind == Kind::Hang && has_hung);

        let is_new = |kind| !self.selected.contains(&Selected::at(kind, trigger));
        let eager_kind = eager.iter().copied().find(|kind| is_new(*kind) && suits(*kind));
        if eager_kind.is_some_and(|kind| urgent.contains(&kind)) {
            return eager_kind;
        }
        if let Some(kind) = plan.opening_at(trigger)
            && suits(kind)
        {
            return Some(kind);
        }
        if eager_kind.is_some() {
            return eager_kind;
        }
        if is_first_lookup(trigger) && !plan.lags().is_empty() {
            return Some(Kind::Stale);
        }
        plan.drawn_at(trigger, suits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Profile, fault::SEND};

    /// The faults of an app that calls one method this often, in all default seeds.
    fn faults_of(method: &str, calls: u32, target: &Target) -> Vec<Fault> {
        let mut faults = Vec::new();
        for seed in 0..6 {
            let plan = Plan::of_seed(&Profile::named("production").expect("built in"), seed);
            let mut selector = FaultSelector::default();
            for nth in 1..=calls {
                let trigger = Trigger {
                    transaction: u32::from(method.starts_with("send")),
                    method: method.to_owned(),
                    nth,
                };
                faults.extend(selector.select(&plan, &trigger, target));
            }
        }
        assert!(faults.iter().all(Fault::is_valid), "{faults:?}");
        faults
    }

    #[test]
    fn an_app_with_a_single_request_gets_the_faults_that_suit_it() {
        let plain = Target::default;
        let cases = [
            (
                SEND,
                plain(),
                "drop lost-response delay congestion gateway-timeout fork",
            ),
            (
                SEND,
                Target {
                    creates_account: true,
                    has_socket: true,
                    ..plain()
                },
                "front-run drop lost-response delay congestion fork",
            ),
            (
                SEND,
                Target {
                    needs_unrooted_table: true,
                    ..plain()
                },
                "unrooted-table",
            ),
            ("sendBundle", plain(), "lost-auction unbundled delay lost-response"),
            ("getBalance", plain(), "hang rate-limit bad-gateway"),
            ("getSlot", plain(), "skip"),
            ("getBlock", plain(), "skip strangers"),
            ("getSignaturesForAddress", plain(), "strangers"),
            (
                "logsSubscribe",
                Target {
                    has_socket: true,
                    ..plain()
                },
                "strangers silence disconnect",
            ),
            ("grpc", plain(), "stream-drop"),
            (
                BATCH,
                Target {
                    member_is_send: vec![true],
                    ..plain()
                },
                "gateway-timeout",
            ),
        ];
        for (method, target, expected) in cases {
            let names: Vec<_> = faults_of(method, 1, &target)
                .iter()
                .map(|fault| fault.kind.name())
                .collect();
            assert!(
                expected.split(' ').all(|name| names.contains(&name)),
                "{method} met {names:?}"
            );
        }
    }

    #[test]
    fn a_fault_on_a_first_subscription_repeats_whether_or_not_a_send_overtakes_it() {
        let after = |transaction| Trigger {
            transaction,
            method: "accountSubscribe".to_owned(),
            nth: 1,
        };
        let target = Target {
            has_socket: true,
            ..Target::default()
        };
        let seeded = Plan::of_seed(&Profile::parse("faults.silence.percent = 1").expect("valid"), 0);
        let fault = FaultSelector::default()
            .select(&seeded, &after(1), &target)
            .expect("an eager fault");
        for sent in [0, 1] {
            let plan = Plan::exactly(vec![fault.clone()]);
            let mut selector = FaultSelector::default();
            assert_eq!(
                [sent, 2].map(|sent| selector.select(&plan, &after(sent), &target)),
                [Some(fault.clone()), None]
            );
        }
    }

    #[test]
    fn a_first_lookup_gets_the_longest_lag_in_the_first_cycle_of_seeds() {
        for method in ["getBlock", "getTransaction"] {
            let plan = Plan::of_seed(&Profile::named("production").expect("built in"), 2);
            let trigger = Trigger {
                transaction: 0,
                method: method.to_owned(),
                nth: 1,
            };
            let fault = FaultSelector::default().select(&plan, &trigger, &Target::default());
            assert_eq!(fault, Some(Fault::new(Kind::Stale, 24, trigger)));
        }
    }

    #[test]
    fn remembered_subscription_methods_are_bounded() {
        let mut selector = FaultSelector::default();
        let remembered = (0..99).filter(|number| selector.note_stream(&format!("{number}Subscribe")));
        assert_eq!(remembered.count(), STREAMS_MAX);
    }

    #[test]
    fn a_polling_app_gets_one_hang_and_few_skips() {
        let faults = faults_of("getSlot", 1_000, &Target::default());
        let count = |kind| faults.iter().filter(|fault| fault.kind == kind).count();
        assert_eq!(count(Kind::Hang), 1);
        assert!((2..12).contains(&count(Kind::Skip)), "{}", count(Kind::Skip));
    }

    #[test]
    fn a_batch_is_hit_as_a_whole_and_in_its_members_and_only_its_sends_are_dropped() {
        let target = Target {
            member_is_send: vec![false, true],
            ..Target::default()
        };
        let faults = faults_of(BATCH, 200, &target);
        let members_hit = |kind| -> BTreeSet<Option<u32>> {
            let of_kind = faults.iter().filter(|fault| fault.kind == kind);
            of_kind.map(|fault| fault.member).collect()
        };
        assert_eq!(members_hit(Kind::Drop), [Some(2)].into());
        assert_eq!(members_hit(Kind::Stale), [None, Some(1), Some(2)].into());
        assert_eq!(members_hit(Kind::LostResponse), [None].into());
    }
}
