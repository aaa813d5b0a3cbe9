//! What an app must have experienced for each kind of fault to count. A fault that did not affect it proves nothing.

use super::{Event, Fact, Landing, Record};
use crate::{
    Commitment,
    fault::{HISTORY, Kind, SIGNATURE_SUBSCRIBE},
};

impl Record {
    /// Whether the app really experienced the fault of one of this record's events. False if the event has none.
    pub fn was_fault_observed(&self, event: &Event) -> bool {
        let Some(fault) = &event.fault else { return false };
        let got_error = event.is_unanswered || event.is_refused;
        let landing = self.landing_of(event);

        match fault.kind {
            // The app got an error, or nothing.
            Kind::RateLimit | Kind::Quota | Kind::BadGateway | Kind::Hang | Kind::ReadService => got_error,
            // The app got an error, although its transaction landed.
            Kind::LostResponse | Kind::GatewayTimeout => got_error && landing.is_some(),
            // The app waited while the chain went on, or gave up.
            Kind::Slow => got_error || event.ended.slot > event.began.slot,
            // The lagging node responded. Only the planner knows whether the lag was meant to hide a write.
            Kind::Stale => !event.is_unanswered,

            // Only another send could land its transaction.
            Kind::Drop | Kind::LostAuction | Kind::Fork => landing.is_none() || self.was_resent(event),
            // The app's transaction was missing for much of the fault's length, unless the app sent it again.
            Kind::Delay | Kind::Unbundled => {
                let due = event.began.slot + u64::from(fault.length / 2);
                landing.is_none_or(|landing| landing.slot >= due) || self.was_resent(event)
            }
            // The app's transaction is in a block, with an error.
            Kind::FailOnChain => landing.is_some_and(|landing| !landing.succeeded),

            // The app was still waiting for its transaction when the WebSocket had stopped delivering.
            Kind::Silence | Kind::Disconnect if event.method == SIGNATURE_SUBSCRIBE => self.needed_notification(event),
            // The chain went on while its stream delivered nothing.
            Kind::Silence | Kind::Disconnect | Kind::StreamDrop => self.ended.slot > event.began.slot,

            // The history that the app got lists somebody else's transaction.
            Kind::Strangers if event.method == HISTORY => event.facts.iter().any(
                |fact| matches!(fact, Fact::SawLanded { signature, .. } if self.sends_of(signature).next().is_none()),
            ),
            // The chain had changed before its request was served. The detail names the account, leader or table.
            Kind::Strangers | Kind::Congestion | Kind::Skip | Kind::FrontRun | Kind::UnrootedTable => {
                event.detail.is_some()
            }
        }
    }

    fn landing_of(&self, send: &Event) -> Option<&Landing> {
        self.landed.get(&send.transaction()?.signature)
    }

    fn sends_of<'a>(&'a self, signature: &'a str) -> impl Iterator<Item = &'a Event> {
        self.events
            .iter()
            .filter(move |event| event.transaction().is_some_and(|sent| sent.signature == signature))
    }

    fn was_resent(&self, send: &Event) -> bool {
        send.transaction()
            .is_some_and(|sent| self.sends_of(&sent.signature).nth(1).is_some())
    }

    /// Whether a subscription's transaction landed, and the app's first check after subscribing did not show that.
    fn needed_notification(&self, subscription: &Event) -> bool {
        let Some(wanted) = &subscription.subject else {
            return false;
        };
        for (_, fact) in self.facts().filter(|(event, _)| event.began > subscription.began) {
            match fact {
                Fact::SawLanded {
                    signature, commitment, ..
                } if signature == wanted => {
                    return *commitment == Commitment::Processed;
                }
                Fact::Polled { signature } | Fact::NotFound { signature, .. } if signature == wanted => break,
                _ => {}
            }
        }
        // We follow only transactions that passed through the gateway, and assume that any other one landed.
        self.landed.contains_key(wanted) || self.sends_of(wanted).next().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Stamp, Transaction};

    fn sent() -> Fact {
        let transaction = Transaction {
            signature: "S".into(),
            intent: 0,
            writes: Vec::new(),
            lookups: Vec::new(),
        };
        Fact::Sent {
            transaction,
            is_acknowledged: true,
        }
    }

    fn told(signature: &str, commitment: Commitment) -> Fact {
        Fact::SawLanded {
            signature: signature.into(),
            slot: 1,
            commitment,
        }
    }

    /// One event for each fact. The first has the fault, and transaction S lands in the given slot.
    fn record(fault: &str, facts: &[Fact], landed: Option<u64>) -> Record {
        let mut record = Record::default();
        for (micros, fact) in (0..).zip(facts) {
            let began = Stamp { micros, slot: 0 };
            record.events.push(Event {
                began,
                facts: vec![fact.clone()],
                ..Event::default()
            });
        }
        let first = &mut record.events[0];
        first.fault = fault.parse().ok();
        first
            .method
            .clone_from(&first.fault.as_ref().expect("a fault").trigger.method);
        first.subject = Some("S".into());
        record
            .landed
            .extend(landed.map(|slot| ("S".to_owned(), Landing { slot, succeeded: true })));
        record
    }

    fn is_met(fault: &str, facts: &[Fact], landed: Option<u64>) -> bool {
        let record = record(fault, facts, landed);
        record.was_fault_observed(&record.events[0])
    }

    #[test]
    fn a_notification_is_lost_only_if_the_status_check_came_too_early_and_the_transaction_landed() {
        let asked = Fact::Polled { signature: "S".into() };
        let confirmed = told("S", Commitment::Confirmed);
        for fault in ["silence@signatureSubscribe:1.1", "disconnect-9@signatureSubscribe:1.1"] {
            let after = |later: &[Fact], landed| is_met(fault, &[&[asked.clone(), sent()], later].concat(), landed);
            assert!(!after(std::slice::from_ref(&confirmed), Some(1)));
            assert!(after(&[asked.clone(), confirmed.clone()], Some(1)));
            assert!(after(
                &[told("other", Commitment::Confirmed), told("S", Commitment::Processed)],
                Some(1)
            ));
            assert!(after(&[], Some(1)) && !after(&[], None));
        }
    }

    #[test]
    fn a_transaction_that_lands_at_once_by_itself_was_neither_lost_nor_delayed() {
        for kind in ["drop", "delay-60", "fork-24"] {
            let fault = format!("{kind}@sendTransaction:1");
            assert!(!is_met(&fault, &[sent()], Some(1)), "{kind}");
            assert!(
                is_met(&fault, &[sent()], None) && is_met(&fault, &[sent(), sent()], Some(1)),
                "{kind}"
            );
        }
        assert!(is_met("delay-60@sendTransaction:1", &[sent()], Some(60)));
    }

    #[test]
    fn an_error_hides_an_outcome_only_if_the_transaction_landed() {
        for landed in [None, Some(1)] {
            let mut record = record("gateway-timeout@sendTransaction:1", &[sent()], landed);
            record.events[0].is_unanswered = true;
            assert_eq!(record.was_fault_observed(&record.events[0]), landed.is_some());
        }
    }

    #[test]
    fn a_fault_that_left_no_trace_was_not_met() {
        for kind in "rate-limit hang slow-8 fail-on-chain front-run unrooted-table congestion-9 skip-4".split(' ') {
            assert!(
                !is_met(&format!("{kind}@sendTransaction:1"), &[sent()], Some(1)),
                "{kind}"
            );
        }
    }

    #[test]
    fn strangers_is_met_only_if_the_history_lists_a_third_party_transaction() {
        let listing = |signature| [told(signature, Commitment::Confirmed), sent()];
        let met = ["S", "spam"].map(|name| is_met("strangers@getSignaturesForAddress:0.1", &listing(name), Some(1)));
        assert_eq!(met, [false, true]);
    }
}
