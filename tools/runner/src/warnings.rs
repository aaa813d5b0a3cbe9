//! Finds mistakes that need no assertion, by comparing what the app was told with the chain.
//!
//! An app that recovers by itself gets no warning: one that reads again after a stale response, keeps polling a
//! processed transaction, or catches up after a reconnect.

use std::collections::BTreeMap;
use sundog_gateway::{
    Commitment, Fact, Landing, Stamp, Transaction,
    fault::Kind,
    journal::{Event, Record},
};

/// The most warnings of one run. Later ones are left out.
const WARNINGS_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    LandedTwice,
    GaveUp,
    StaleRead,
    RolledBack,
    MissedNotification,
    WastedTip,
}

impl Mistake {
    const fn name(self) -> &'static str {
        match self {
            Self::LandedTwice => "landed twice",
            Self::GaveUp => "gave up early",
            Self::StaleRead => "stale read",
            Self::RolledBack => "rolled back",
            Self::MissedNotification => "missed notification",
            Self::WastedTip => "wasted tip",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Warning {
    pub mistake: Mistake,
    pub detail: String,
    /// When the request began whose fault most likely led to it.
    pub cause: Stamp,
}

impl Warning {
    const fn new(mistake: Mistake, detail: String, cause: Stamp) -> Self {
        Self { mistake, detail, cause }
    }
}

impl std::fmt::Display for Warning {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.mistake.name(), self.detail)
    }
}

/// The start of an address or a signature.
pub(crate) fn short(text: &str) -> String {
    format!("{}…", text.chars().take(8).collect::<String>())
}

/// A response or notification that showed the app a transaction or an account as of some slot.
#[derive(Clone, Copy)]
struct Observation<'a> {
    event: &'a Event,
    slot: u64,
    commitment: Commitment,
}

/// The time in which the app had no subscription to an account, after a fault had dropped it.
struct Gap {
    dropped: Stamp,
    /// `None` if the app never subscribed again.
    resubscribed: Option<Stamp>,
}

/// Everything about one of the app's transactions.
struct History<'a> {
    /// Its position among the app's transactions, from 1.
    number: usize,
    transaction: &'a Transaction,
    first_send: &'a Event,
    landing: Option<Landing>,
    /// When the app became unsure of the outcome: at its first status request, or at a send without acknowledgment.
    in_doubt_since: Option<Stamp>,
    /// Each time that the app learned that it is in a block.
    sightings: Vec<Observation<'a>>,
    /// Each `getTransaction` that returned null for it, with the commitment that was asked for.
    not_found: Vec<(&'a Event, Commitment)>,
    /// When the app last asked about it or was notified of it. The default stamp if that never happened.
    last_asked: Stamp,
}

impl History<'_> {
    fn name(&self) -> String {
        format!("transaction {} ({})", self.number, short(&self.transaction.signature))
    }

    fn test(&self) -> Option<&str> {
        self.first_send.origin.as_ref()?.test.as_deref()
    }

    /// Whether the app knew, by the time `by`, that the transaction had reached this commitment level.
    fn was_known(&self, by: Stamp, level: Commitment) -> bool {
        self.sightings
            .iter()
            .any(|sighting| sighting.event.ended.micros <= by.micros && sighting.commitment >= level)
    }
}

/// Everything about one address.
#[derive(Default)]
struct Account<'a> {
    reads: Vec<Observation<'a>>,
    notified_slots: Vec<u64>,
    /// The last read or notification.
    last_seen: Option<Observation<'a>>,
    gaps: Vec<Gap>,
}

/// A run's record, indexed by transaction and by account.
struct Analysis<'a> {
    record: &'a Record,
    /// Whether the run had no fault.
    is_calm: bool,
    /// In the order of their first sends.
    histories: Vec<History<'a>>,
    accounts: BTreeMap<&'a str, Account<'a>>,
}

/// The warnings of a run. An incomplete record has none, since a missing event would look like a mistake.
pub(crate) fn find(record: &Record) -> Vec<Warning> {
    if !record.is_complete {
        return Vec::new();
    }
    let analysis = Analysis::of(record);
    let mut warnings = Vec::new();
    for history in &analysis.histories {
        let send = history.first_send;
        let outcome = if send.contents.is_only_tip() {
            wasted_tip(record, send).map(|detail| Warning::new(Mistake::WastedTip, detail, send.began))
        } else {
            analysis.landed_twice(history).or_else(|| analysis.gave_up(history))
        };
        let found = [
            outcome,
            analysis.stale_read(history).or_else(|| stale_lookup(history)),
            analysis.rolled_back(history),
            analysis.missed_notification(history),
        ];
        warnings.extend(found.into_iter().flatten());
        if warnings.len() >= WARNINGS_MAX {
            break;
        }
    }
    warnings.truncate(WARNINGS_MAX);
    warnings
}

/// Describes a separate tip that landed without the other transactions of its bundle.
pub(crate) fn wasted_tip(record: &Record, tip: &Event) -> Option<String> {
    let landing_of = |send: &Event| record.landed.get(&send.transaction()?.signature);
    let landing = landing_of(tip)?;
    if !landing.succeeded || !tip.contents.is_only_tip() {
        return None;
    }

    // The transactions of one bundle are events with the same start time.
    let start = record.events.partition_point(|event| event.began < tip.began);
    let mut bundle = record.events[start..]
        .iter()
        .take_while(|event| event.began == tip.began)
        .peekable();
    // Without this fault, the same tip may have paid for another bundle.
    if bundle.peek()?.fault.as_ref()?.kind != Kind::Unbundled {
        return None;
    }
    let missing = bundle.find(|event| event.is_bundled_with(tip) && landing_of(event) != Some(landing))?;

    let tip = short(&tip.transaction()?.signature);
    let missing = short(&missing.transaction()?.signature);
    Some(format!(
        "the tip {tip} landed in slot {} without {missing}, which it was meant to pay for",
        landing.slot
    ))
}

impl<'a> Analysis<'a> {
    fn of(record: &'a Record) -> Self {
        let mut analysis = Self {
            record,
            is_calm: record.faults().is_empty(),
            histories: Vec::new(),
            accounts: BTreeMap::new(),
        };
        let mut positions: BTreeMap<&str, usize> = BTreeMap::new();
        for (event, fact) in record.facts() {
            if let Fact::Sent { transaction, .. } = fact
                && !positions.contains_key(transaction.signature.as_str())
            {
                positions.insert(&transaction.signature, analysis.histories.len());
                analysis.histories.push(History {
                    number: positions.len(),
                    transaction,
                    first_send: event,
                    landing: record.landed.get(&transaction.signature).copied(),
                    in_doubt_since: None,
                    sightings: Vec::new(),
                    not_found: Vec::new(),
                    last_asked: Stamp::default(),
                });
            }
        }

        // This is a second pass because an app may subscribe to a signature before it sends the transaction.
        for (event, fact) in record.facts() {
            let signature = match fact {
                Fact::Sent { transaction, .. } => &transaction.signature,
                Fact::Polled { signature } | Fact::NotFound { signature, .. } | Fact::SawLanded { signature, .. } => {
                    signature
                }
                _ => {
                    analysis.note_account(event, fact);
                    continue;
                }
            };
            let Some(position) = positions.get(signature.as_str()) else {
                continue;
            };
            let history = &mut analysis.histories[*position];
            match fact {
                Fact::Sent { is_acknowledged, .. } => {
                    // Until the app asks for the status, only its latest send decides whether it is in doubt.
                    let has_asked = history.last_asked != Stamp::default();
                    if !has_asked {
                        history.in_doubt_since = if *is_acknowledged { None } else { Some(event.ended) };
                    }
                    continue;
                }
                Fact::SawLanded { slot, commitment, .. } => history.sightings.push(Observation {
                    event,
                    slot: *slot,
                    commitment: *commitment,
                }),
                Fact::NotFound { commitment, .. } => history.not_found.push((event, *commitment)),
                _ => {}
            }
            history.in_doubt_since.get_or_insert(event.ended);
            history.last_asked = event.began;
        }
        analysis.share_within_bundles();
        analysis
    }

    /// Counts a sighting of one transaction of a bundle for the others too, because an app may confirm a bundle by any
    /// one of its signatures.
    fn share_within_bundles(&mut self) {
        let landed_together = |first: &History<'_>, second: &History<'_>| {
            first.first_send.is_bundled_with(second.first_send) && first.landing == second.landing
        };
        for bundle in self.histories.chunk_by_mut(landed_together) {
            let sightings = bundle
                .iter()
                .map(|history| &history.sightings)
                .find(|sightings| !sightings.is_empty())
                .cloned();
            for history in bundle.iter_mut().filter(|history| history.sightings.is_empty()) {
                history.sightings = sightings.clone().unwrap_or_default();
            }
        }
    }

    fn note_account(&mut self, event: &'a Event, fact: &'a Fact) {
        match fact {
            Fact::Read {
                address,
                slot,
                commitment,
            } => {
                let account = self.accounts.entry(address).or_default();
                let read = Observation {
                    event,
                    slot: *slot,
                    commitment: *commitment,
                };
                account.reads.push(read);
                account.last_seen = Some(read);
            }
            Fact::Notified {
                address,
                slot,
                commitment,
            } => {
                let account = self.accounts.entry(address).or_default();
                account.notified_slots.push(*slot);
                account.last_seen = Some(Observation {
                    event,
                    slot: *slot,
                    commitment: *commitment,
                });
            }
            Fact::Unsubscribed { address } => self.accounts.entry(address).or_default().gaps.push(Gap {
                dropped: event.began,
                resubscribed: None,
            }),
            Fact::Subscribed { address } => {
                for gap in &mut self.accounts.entry(address).or_default().gaps {
                    gap.resubscribed.get_or_insert(event.began);
                }
            }
            _ => {}
        }
    }

    /// The accounts that a transaction writes, and that the app has read or subscribed to.
    fn written(&self, history: &History<'a>) -> Vec<(&'a str, &Account<'a>)> {
        let known = |address: &'a String| Some((address.as_str(), self.accounts.get(address.as_str())?));
        history.transaction.writes.iter().filter_map(known).collect()
    }

    /// Warns if the app signed the same instructions again while `first` was in doubt, and both transactions succeeded.
    fn landed_twice(&self, first: &History<'a>) -> Option<Warning> {
        let landing = first.landing.filter(|landing| landing.succeeded)?;
        let in_doubt_since = first.in_doubt_since?;

        // Without a fault, an app that follows an accepted transaction to its end has not given up on it.
        let is_accepted = matches!(
            first.first_send.facts[..],
            [Fact::Sent {
                is_acknowledged: true,
                ..
            }]
        );
        let is_followed = is_accepted && first.was_known(self.record.ended, Commitment::Confirmed);
        if is_followed && self.is_calm {
            return None;
        }

        // Numbers count from 1, so this starts at the next transaction.
        for second in &self.histories[first.number..] {
            let sent = second.first_send.began;
            // Once the app knows the outcome, a further transaction is deliberate.
            if first.was_known(sent, Commitment::Processed) || self.saw_nonce_advance(first, sent) {
                return None;
            }
            let is_retry = second.transaction.intent == first.transaction.intent
                && second.test() == first.test()
                && in_doubt_since.micros <= sent.micros;
            if is_retry
                && let Some(again) = second.landing
                && again.succeeded
            {
                let first_name = first.name();
                let second_name = second.name();
                let detail = format!(
                    "{first_name} was signed again as {second_name}; they landed in slots {} and {}",
                    landing.slot, again.slot
                );
                return Some(Warning::new(Mistake::LandedTwice, detail, first.first_send.began));
            }
        }
        None
    }

    /// Whether the app had read an account that shows the outcome of a durable transaction, as nonce users do.
    fn saw_nonce_advance(&self, history: &History<'a>, by: Stamp) -> bool {
        if !history.first_send.contents.has_durable_nonce {
            return false;
        }
        let Some(landing) = history.landing else {
            return false;
        };
        let mut reads = self
            .written(history)
            .into_iter()
            .flat_map(|(_, account)| &account.reads);
        reads.any(|read| read.slot >= landing.slot && read.event.ended.micros <= by.micros)
    }

    /// Warns if the app was in doubt about a transaction that landed, and never learned of that.
    fn gave_up(&self, history: &History<'a>) -> Option<Warning> {
        let is_unknown = history.sightings.is_empty() && !self.saw_nonce_advance(history, self.record.ended);
        if history.in_doubt_since.is_none() || !is_unknown {
            return None;
        }

        let landing = history.landing?;
        let detail = format!(
            "the app stopped waiting for {}, which landed in slot {}",
            history.name(),
            landing.slot
        );
        Some(Warning::new(Mistake::GaveUp, detail, history.first_send.began))
    }

    /// Warns if the app knew that a transaction was confirmed, and then read one of its accounts as of an earlier slot.
    fn stale_read(&self, history: &History<'a>) -> Option<Warning> {
        let landed_slot = history.landing?.slot;
        for (address, account) in self.written(history) {
            for (index, read) in account.reads.iter().enumerate() {
                let Observation {
                    event,
                    slot,
                    commitment,
                } = *read;
                if slot >= landed_slot || !history.was_known(event.began, Commitment::Confirmed.max(commitment)) {
                    continue;
                }

                // A fresh read makes up for it, unless the app has acted on the stale one by then.
                let next_send = self
                    .histories
                    .iter()
                    .map(|next| next.first_send.began)
                    .find(|sent| *sent > event.began);
                let was_corrected = account.reads[index..]
                    .iter()
                    .any(|later| later.slot >= landed_slot && next_send.is_none_or(|sent| later.event.began < sent));
                if !was_corrected {
                    let detail = format!(
                        "{} returned {} as of slot {slot}, but {} had written it in slot {landed_slot}",
                        event.method,
                        short(address),
                        history.name()
                    );
                    return Some(Warning::new(Mistake::StaleRead, detail, event.began));
                }
            }
        }
        None
    }

    /// Warns if the app last saw a transaction, or an account that it writes, in a block that was abandoned.
    fn rolled_back(&self, history: &History<'a>) -> Option<Warning> {
        let is_abandoned = |slot: &u64| self.record.abandoned.contains(slot);
        let fate = match history.landing {
            Some(landing) => format!("it landed again in slot {}", landing.slot),
            None => "it did not land again".to_owned(),
        };

        if let Some(Observation {
            event,
            slot,
            commitment: Commitment::Processed,
        }) = history.sightings.last()
            && is_abandoned(slot)
            && event.began >= history.last_asked
        {
            let detail = format!(
                "{} was last seen processed in slot {slot}, which was abandoned; {fate}",
                history.name()
            );
            return Some(Warning::new(Mistake::RolledBack, detail, history.first_send.began));
        }

        for (address, account) in self.written(history) {
            if let Some(Observation {
                event,
                slot,
                commitment: Commitment::Processed,
            }) = &account.last_seen
                && is_abandoned(slot)
                && event.began > history.first_send.began
                && history.landing.is_none_or(|landing| landing.slot > *slot)
            {
                let detail = format!(
                    "{} was last seen in slot {slot}, which was abandoned, after {} was sent; {fate}",
                    short(address),
                    history.name()
                );
                return Some(Warning::new(Mistake::RolledBack, detail, history.first_send.began));
            }
        }
        None
    }

    /// Warns if a transaction changed an account while the app's subscription to it was down, and the app never caught
    /// up.
    fn missed_notification(&self, history: &History<'a>) -> Option<Warning> {
        let landed_slot = history.landing?.slot;
        // Only an account's history counts as catching up. Apps confirm their own transactions by status, which tells
        // their listeners nothing.
        let was_listed = history
            .sightings
            .iter()
            .any(|sighting| sighting.event.method == "getSignaturesForAddress");
        for (address, account) in self.written(history) {
            let covers_landing = |gap: &&Gap| {
                let end = gap.resubscribed.unwrap_or(self.record.ended);
                (gap.dropped.slot..=end.slot).contains(&landed_slot)
            };
            let Some(Gap { dropped, .. }) = account.gaps.iter().find(covers_landing) else {
                continue;
            };
            let caught_up = was_listed || account.reads.iter().any(|read| read.slot >= landed_slot);
            if !caught_up && !account.notified_slots.contains(&landed_slot) {
                let detail = format!(
                    "{} changed {} in slot {landed_slot} while the WebSocket was down, and the app never caught up",
                    history.name(),
                    short(address)
                );
                let faulted = self
                    .record
                    .events
                    .iter()
                    .rfind(|event| event.began <= *dropped && event.fault.is_some());
                let cause = faulted.map_or(*dropped, |event| event.began);
                return Some(Warning::new(Mistake::MissedNotification, detail, cause));
            }
        }
        None
    }
}

/// A `getTransaction` that did not find a transaction which the app had already seen, and was not repeated.
fn stale_lookup(history: &History<'_>) -> Option<Warning> {
    let (event, commitment) = history.not_found.last()?;
    let was_repeated = history
        .sightings
        .iter()
        .any(|later| later.event.began > event.began && later.event.method == event.method);
    if was_repeated || !history.was_known(event.began, *commitment) {
        return None;
    }
    let detail = format!(
        "getTransaction did not find {}, which was {}",
        history.name(),
        commitment.name()
    );
    Some(Warning::new(Mistake::StaleRead, detail, event.began))
}

#[cfg(test)]
mod tests {
    use super::{Commitment::*, Mistake::*, *};
    use crate::samples::{polled, read, record, saw_landed, sent};

    #[track_caller]
    fn check(facts: &[Fact], landed: &[(&str, u64)], expected: &[Mistake]) {
        let mut record = record(facts, landed);
        record.abandoned.insert(13);
        assert_eq!(
            find(&record).iter().map(|warning| warning.mistake).collect::<Vec<_>>(),
            expected
        );
        record.is_complete = false;
        assert_eq!(find(&record), []);
    }

    #[test]
    fn signing_again_in_doubt_is_reported_and_a_second_payment_is_not() {
        let both = [("a", 5), ("b", 6)];
        check(
            &[
                sent("a", true),
                polled("a"),
                sent("b", true),
                saw_landed("b", 6, Confirmed),
            ],
            &both,
            &[LandedTwice],
        );
        check(
            &[sent("a", false), sent("b", true), saw_landed("a", 5, Confirmed)],
            &both,
            &[LandedTwice],
        );
        check(
            &[
                sent("a", true),
                polled("a"),
                saw_landed("a", 5, Confirmed),
                sent("b", true),
            ],
            &both,
            &[],
        );
        check(&[sent("a", true), sent("b", true)], &both, &[]);
        check(
            &[
                sent("a", true),
                polled("a"),
                sent("b", true),
                saw_landed("a", 5, Confirmed),
            ],
            &both,
            &[],
        );
        check(
            &[
                sent("a", true),
                polled("a"),
                sent("b", true),
                saw_landed("b", 6, Confirmed),
            ],
            &both[1..],
            &[],
        );
    }

    #[test]
    fn equal_payments_with_a_durable_nonce_are_settled_by_reading_the_accounts() {
        let facts = [
            sent("a", false),
            read(5, Confirmed),
            sent("b", false),
            read(6, Confirmed),
        ];
        let mut record = record(&facts, &[("a", 5), ("b", 6)]);
        assert_eq!(find(&record).len(), 2);
        for event in &mut record.events {
            event.contents.has_durable_nonce = true;
        }
        assert_eq!(find(&record), []);
    }

    #[test]
    fn giving_up_is_reported_only_if_the_transaction_landed() {
        check(&[sent("a", true), polled("a")], &[("a", 5)], &[GaveUp]);
        check(&[sent("a", false)], &[("a", 5)], &[GaveUp]);
        check(&[sent("a", false), sent("a", true)], &[("a", 5)], &[]);
        check(&[sent("a", true), polled("a")], &[], &[]);
    }

    #[test]
    fn a_stale_read_of_a_known_write_is_reported_unless_it_is_repeated_in_time() {
        let start = [sent("a", true), saw_landed("a", 5, Confirmed)];
        let then = |more: &[Fact], expected| check(&[&start, more].concat(), &[("a", 5)], expected);
        then(&[read(4, Confirmed)], &[StaleRead]);
        then(&[read(4, Confirmed), sent("b", true), read(5, Confirmed)], &[StaleRead]);
        then(&[read(4, Confirmed), read(5, Confirmed)], &[]);
        then(&[read(4, Finalized)], &[]);
        then(
            &[Fact::NotFound {
                signature: "a".into(),
                commitment: Confirmed,
            }],
            &[StaleRead],
        );
        then(
            &[
                Fact::NotFound {
                    signature: "a".into(),
                    commitment: Confirmed,
                },
                saw_landed("a", 5, Confirmed),
            ],
            &[],
        );
        check(
            &[sent("a", true), read(4, Confirmed), saw_landed("a", 5, Confirmed)],
            &[("a", 5)],
            &[],
        );
    }

    #[test]
    fn data_from_an_abandoned_slot_is_reported_unless_the_app_looked_again() {
        check(&[sent("a", true), saw_landed("a", 13, Processed)], &[], &[RolledBack]);
        check(&[sent("a", true), read(13, Processed)], &[], &[RolledBack]);
        check(
            &[sent("a", true), saw_landed("a", 13, Processed), polled("a")],
            &[],
            &[],
        );
        check(&[sent("a", true), saw_landed("a", 12, Processed)], &[("a", 12)], &[]);
        check(&[sent("a", true), read(13, Processed)], &[("a", 12)], &[]);
        let notified = |slot| Fact::Notified {
            address: "shop".into(),
            slot,
            commitment: Processed,
        };
        check(&[sent("a", true), notified(13)], &[], &[RolledBack]);
        check(&[sent("a", true), notified(13), notified(14)], &[], &[]);
    }

    #[test]
    fn a_change_between_subscriptions_is_reported_unless_the_app_catches_up() {
        let address = || "shop".to_owned();
        let gap = [
            Fact::Unsubscribed { address: address() },
            sent("a", true),
            Fact::Subscribed { address: address() },
        ];
        check(&gap, &[("a", 2)], &[MissedNotification]);
        check(&gap, &[("a", 4)], &[]);
        check(&[&gap[..], &[read(3, Confirmed)]].concat(), &[("a", 2)], &[]);
        check(
            &[
                &gap[..],
                &[Fact::Notified {
                    address: address(),
                    slot: 2,
                    commitment: Confirmed,
                }],
            ]
            .concat(),
            &[("a", 2)],
            &[],
        );
    }

    #[test]
    fn warnings_are_bounded() {
        let names: Vec<String> = (0..2 * WARNINGS_MAX).map(|number| number.to_string()).collect();
        let facts: Vec<Fact> = names.iter().map(|name| sent(name, false)).collect();
        let landed: Vec<_> = names.iter().map(|name| (name.as_str(), 1)).collect();
        assert_eq!(find(&record(&facts, &landed)).len(), WARNINGS_MAX);
    }

    #[test]
    fn one_signature_confirms_a_bundle_and_a_tip_that_lands_without_it_is_wasted() {
        let facts = [
            sent("a", true),
            sent("tip", true),
            polled("a"),
            saw_landed("tip", 9, Commitment::Confirmed),
        ];
        for (landed, expected) in [
            (&[("a", 9), ("tip", 9)][..], None),
            (&[("tip", 9)], Some(Mistake::WastedTip)),
        ] {
            let mut record = record(&facts, landed);
            crate::samples::bundle_with_tip(&mut record.events[..2]);
            record.events[0].fault = "unbundled-4@sendBundle:1".parse().ok();
            assert_eq!(find(&record).first().map(|warning| warning.mistake), expected);
        }
    }
}
