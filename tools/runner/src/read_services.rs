//! Lists the product's calls that a provider's read service would refuse. The calm run shows them all.

use crate::report::coverage::Site;
use std::collections::BTreeSet;
use sundog_gateway::{journal::Event, origin::Role};

/// A note about these requests, or nothing if a read service would answer all of the product's.
pub(crate) fn note(requests: &[Event]) -> Option<String> {
    let mut refused = BTreeSet::new();
    for request in requests {
        let is_product = request
            .origin
            .as_ref()
            .is_none_or(|origin| origin.role == Role::Product);
        if let Some(refusal) = request.read_refusal.filter(|_| is_product) {
            refused.insert((Site::of(request), refusal));
        }
    }
    if refused.is_empty() {
        return None;
    }

    let mut note =
        "note: these calls will fail once your provider moves reads to a separate service, as Agave 5 requires \
        (try `--conditions read-services`)"
            .to_owned();
    for (site, refusal) in refused {
        note += &format!("\n  {site}: {}", refusal.fix());
    }
    Some(note)
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_gateway::read_service::ReadRefusal;

    #[test]
    fn each_refused_call_is_listed_once_with_its_fix() {
        let request = |method: &str, read_refusal| Event {
            method: method.to_owned(),
            read_refusal,
            ..Event::default()
        };
        let answered = request("getSlot", None);
        let refused = request("getBalance", Some(ReadRefusal::Processed));
        assert_eq!(note(std::slice::from_ref(&answered)), None);

        let note = note(&[refused.clone(), answered, refused]).unwrap();
        let listed = Vec::from_iter(note.lines().skip(1));
        assert!(
            listed.len() == 1 && listed[0].contains("getBalance: read at `confirmed`"),
            "{note}"
        );
    }
}
