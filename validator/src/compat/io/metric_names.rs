//! A view's metrics, passed to a callback. [`View::families`] returns them as values.

use std::fmt;
use sundog_node::View;
use sundog_types::metrics::Family;

/// A count with its labels.
pub type Labelled = (Vec<(&'static str, String)>, u64);

/// Receives a metric's name, help text and values.
pub type Take<'a> = dyn FnMut((&str, &str), Vec<Labelled>) -> fmt::Result + 'a;

/// Reports the counters of every protocol.
pub fn encode_machines(view: &View, take: &mut Take<'_>) -> fmt::Result {
    encode(view.families(), take)
}

/// Reports the counters of gossip.
pub fn gossip(view: &View, take: &mut Take<'_>) -> fmt::Result {
    encode(view.gossip.families(), take)
}

fn encode(families: Vec<Family>, take: &mut Take<'_>) -> fmt::Result {
    for family in families {
        let mut values = Vec::new();
        for value in family.values {
            let labels = value.labels.into_iter().map(|(name, label)| (name, label.to_owned()));
            values.push((labels.collect(), value.count));
        }
        take((family.name, family.help), values)?;
    }
    Ok(())
}
