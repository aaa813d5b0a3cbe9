//! Fits a seed's faults to the app's requests, so that none is spent on a request that it cannot affect.

use crate::{
    Trigger,
    fault::{BATCH, Fault, GRPC, Kind},
    plan::{Dealing, Plan, Source},
    scope::Scope,
};
use std::collections::BTreeSet;

/// Subscription methods whose first call is recognized. A node has fewer, so further ones are not remembered.
const STREAMS_MAX: usize = 32;

/// What a request offers to faults, beyond its method.
#[derive(Clone, Default)]
pub(crate) struct Target {
    /// Whether a WebSocket is open that a fault may break.
    pub has_socket: bool,
    pub creates_account: bool,
    /// Whether its transaction needs a table that is not rooted, and leaders would still take it.
    pub needs_unrooted_table: bool,
    /// For each member of a batch, whether it is a send.
    pub members: Vec<bool>,
}

impl Target {
    fn suits(&self, kind: Kind, trigger: &Trigger) -> bool {
        match kind {
            Kind::LostResponse | Kind::GatewayTimeout | Kind::Drop if trigger.method == BATCH => {
                self.members.contains(&true)
            }
            _ if !kind.applies_to(trigger) => false,
            Kind::Disconnect | Kind::Silence => self.has_socket,
            Kind::FrontRun => self.creates_account,
            Kind::UnrootedTable => self.needs_unrooted_table,
            _ => true,
        }
    }

    /// The members that a fault may hit. `None` stands for the whole request, which is hit half of the time.
    fn places(&self, kind: Kind) -> Vec<Option<u32>> {
        let mut places = Vec::new();
        for (member, is_send) in (1..).zip(&self.members) {
            if kind == Kind::Drop {
                places.extend(is_send.then_some(Some(member)));
            } else if kind.can_hit_member() {
                places.extend([Some(member), None]);
            }
        }
        places
    }
}

/// A lag hides only what is new. An app's first lookup is of the newest block or transaction, before faults slow it down.
fn is_first_lookup(trigger: &Trigger) -> bool {
    trigger.nth == 1 && matches!(trigger.method.as_str(), "getBlock" | "getTransaction")
}

/// Remembers which faults a run has had.
#[derive(Default)]
pub(crate) struct Dealer {
    /// Each kind, and whether it hit a first send. A skip means one thing to a sender and another to an indexer, so
    /// the one does not use up the other's debut.
    dealt: BTreeSet<(Kind, bool)>,
    /// The subscription methods that the app has called, and `grpc`.
    streams: BTreeSet<String>,
}

impl Dealer {
    /// The fault that a request meets.
    pub(crate) fn deal(&mut self, plan: &Plan, trigger: &Trigger, target: &Target) -> Option<Fault> {
        let fault = self.deal_at(plan, trigger, target);
        if plan.scope != Scope::Everything || !self.is_first_stream(&trigger.method) {
            return fault;
        }

        // An app often connects while it sends, and either may win. So that a fault can be repeated, position 0.1 also
        // stands for a method's first subscription when that comes after a transaction.
        let first = Trigger {
            transaction: 0,
            ..trigger.clone()
        };
        match (&plan.source, &plan.dealing) {
            (Source::Exactly(_), _) => fault.or_else(|| plan.fault_at(&first)),
            (_, Dealing::Fixed) => fault,
            _ => Some(Fault {
                trigger: first,
                ..fault?
            }),
        }
    }

    fn is_first_stream(&mut self, method: &str) -> bool {
        let is_stream = method == GRPC || method.ends_with("Subscribe");
        is_stream && self.streams.len() < STREAMS_MAX && self.streams.insert(method.to_owned())
    }

    fn deal_at(&mut self, plan: &Plan, trigger: &Trigger, target: &Target) -> Option<Fault> {
        let planned = plan.fault_at(trigger);
        // A fee query starts the congestion of the next send, so that must depend on the position alone.
        if plan.dealing == Dealing::Fixed || planned.as_ref().is_some_and(|fault| fault.kind == Kind::Congestion) {
            return planned;
        }

        let kind = self.pick(plan, trigger, target)?;
        self.dealt.insert((kind, trigger.is_first_send()));
        let member = plan
            .choose(kind, &format!("{trigger} member"), &target.places(kind))
            .flatten();
        let mut fault = Fault {
            member,
            ..plan.fault_of(kind, trigger)?
        };
        if kind == Kind::Stale && is_first_lookup(trigger) {
            fault.length = plan.lags().pop_last()?;
        }
        Some(fault)
    }

    fn pick(&self, plan: &Plan, trigger: &Trigger, target: &Target) -> Option<Kind> {
        let suits = |kind| kind != Kind::Congestion && target.suits(kind, trigger);
        let Dealing::Short { debuts, urgent } = &plan.dealing else {
            return plan.drawn_at(trigger, suits);
        };
        let has_hung = self.dealt.iter().any(|(kind, _)| *kind == Kind::Hang);
        let suits = |kind| suits(kind) && !(kind == Kind::Hang && has_hung);

        let is_new = |kind| !self.dealt.contains(&(kind, trigger.is_first_send()));
        let debut = debuts.iter().copied().find(|kind| is_new(*kind) && suits(*kind));
        if debut.is_some_and(|kind| urgent.contains(&kind)) {
            return debut;
        }
        let opening = plan.opening_at(trigger).filter(|kind| suits(*kind));
        let stale = (is_first_lookup(trigger) && !plan.lags().is_empty()).then_some(Kind::Stale);
        opening.or(debut).or(stale).or_else(|| plan.drawn_at(trigger, suits))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Profile, fault::SEND};

    /// The faults of an app that calls one method this often, in all default seeds.
    fn met(method: &str, calls: u32, target: &Target) -> Vec<Fault> {
        let mut faults = Vec::new();
        for seed in 0..6 {
            let plan = Plan::of_seed(&Profile::named("production").expect("built in"), seed);
            let mut dealer = Dealer::default();
            for nth in 1..=calls {
                let trigger = Trigger {
                    transaction: u32::from(method.starts_with("send")),
                    method: method.to_owned(),
                    nth,
                };
                faults.extend(dealer.deal(&plan, &trigger, target));
            }
        }
        assert!(faults.iter().all(Fault::is_valid), "{faults:?}");
        faults
    }

    #[test]
    fn an_app_with_a_single_request_meets_the_faults_that_suit_it() {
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
                    members: vec![true],
                    ..plain()
                },
                "gateway-timeout",
            ),
        ];
        for (method, target, expected) in cases {
            let names = Vec::from_iter(met(method, 1, &target).iter().map(|fault| fault.kind.name()));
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
        let fault = Dealer::default().deal(&seeded, &after(1), &target).expect("its debut");
        for sent in [0, 1] {
            let (plan, mut dealer) = (Plan::exactly(vec![fault.clone()]), Dealer::default());
            assert_eq!(
                [sent, 2].map(|sent| dealer.deal(&plan, &after(sent), &target)),
                [Some(fault.clone()), None]
            );
        }
    }

    #[test]
    fn a_first_lookup_meets_the_longest_lag_in_the_first_cycle_of_seeds() {
        for method in ["getBlock", "getTransaction"] {
            let plan = Plan::of_seed(&Profile::named("production").expect("built in"), 2);
            let trigger = Trigger {
                transaction: 0,
                method: method.to_owned(),
                nth: 1,
            };
            let fault = Dealer::default().deal(&plan, &trigger, &Target::default());
            assert_eq!(fault, Some(Fault::new(Kind::Stale, 24, trigger)));
        }
    }

    #[test]
    fn made_up_subscription_methods_are_not_all_remembered() {
        let mut dealer = Dealer::default();
        assert_eq!(
            (0..99)
                .filter(|number| dealer.is_first_stream(&format!("{number}Subscribe")))
                .count(),
            STREAMS_MAX
        );
    }

    #[test]
    fn a_polling_app_meets_one_hang_and_few_skips() {
        let faults = met("getSlot", 1_000, &Target::default());
        let count = |kind| faults.iter().filter(|fault| fault.kind == kind).count();
        assert_eq!(count(Kind::Hang), 1);
        assert!((2..12).contains(&count(Kind::Skip)), "{}", count(Kind::Skip));
    }

    #[test]
    fn a_batch_is_hit_as_a_whole_and_in_its_members_and_only_its_sends_are_dropped() {
        let faults = met(
            BATCH,
            200,
            &Target {
                members: vec![false, true],
                ..Target::default()
            },
        );
        let places = |kind| {
            BTreeSet::from_iter(
                faults
                    .iter()
                    .filter(|fault| fault.kind == kind)
                    .map(|fault| fault.member),
            )
        };
        assert_eq!(places(Kind::Drop), [Some(2)].into());
        assert_eq!(places(Kind::Stale), [None, Some(1), Some(2)].into());
        assert_eq!(places(Kind::LostResponse), [None].into());
    }
}
