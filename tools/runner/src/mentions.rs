//! Which signatures a request names, and which call a subscription to one belongs to.
//!
//! An event's *origin* is the test, the call into the product and the line that made the request.

use std::{collections::BTreeMap, sync::Arc};
use sundog_gateway::{Fact, journal::Event, origin::Origin};

const HISTORY: &str = "getSignaturesForAddress";
const STATUS: &str = "getSignatureStatuses";
pub(crate) const NOTIFICATION: &str = "signatureNotification";

/// The signatures that a request asks about. `getSignaturesForAddress` only returns signatures, so it names none.
pub(crate) fn named_by(request: &Event) -> impl Iterator<Item = &str> {
    let facts = if request.method == HISTORY {
        &[]
    } else {
        &request.facts[..]
    };
    facts.iter().filter_map(|fact| match fact {
        Fact::Polled { signature } | Fact::NotFound { signature, .. } | Fact::SawLanded { signature, .. } => {
            Some(signature.as_str())
        }
        _ => None,
    })
}

/// Gives each subscription whose origin is a guess to the code that deals with its transaction.
///
/// A client with a shared WebSocket subscribes when the socket opens, which is outside any call. But it then asks for
/// the same signature's status over HTTP, where the origin is known.
pub(crate) fn attribute_subscriptions(events: &mut [Event]) {
    // The origin of each transaction's first send, by signature.
    let mut senders = BTreeMap::new();
    for event in events.iter().rev() {
        if let Some(sent) = event.transaction()
            && let Some(origin) = &event.origin
        {
            senders.insert(sent.signature.clone(), Arc::clone(origin));
        }
    }

    // We walk backwards, so this has the origin of each signature's next status request after the current event.
    let mut next_to_ask = BTreeMap::new();
    for event in events.iter_mut().rev() {
        for signature in named_by(event) {
            match (event.method.as_str(), &event.origin) {
                (STATUS, Some(origin)) => {
                    next_to_ask.insert(signature.to_owned(), Arc::clone(origin));
                }
                // Code that asks after the notification has not been waiting for it.
                (NOTIFICATION, _) => {
                    next_to_ask.remove(signature);
                }
                _ => {}
            }
        }
        let Some(guess) = event.origin.clone().filter(|origin| origin.is_guess) else {
            continue;
        };
        let Some(signature) = named_by(event).next() else {
            continue;
        };

        // If the guessed function of the guessed test sent this transaction, only the call can be wrong: concurrent
        // calls of one function each wait for their own transaction.
        let sender = senders
            .get(signature)
            .filter(|sender| sender.entry == guess.entry && sender.test == guess.test);
        let from_sender = sender.map(|sender| with_call(&guess, sender));
        let Some(owner) = from_sender.or_else(|| next_to_ask.get(signature).cloned()) else {
            continue;
        };

        // The gateway numbered the request within the guessed test, so its position means nothing in another test.
        if owner.product_test() != guess.product_test() {
            event.position = None;
        }
        event.origin = Some(owner);
    }
}

/// A copy of `origin` that belongs to the call of `other`.
fn with_call(origin: &Origin, other: &Origin) -> Arc<Origin> {
    let mut origin = origin.clone();
    origin.call.clone_from(&other.call);
    origin.into()
}
