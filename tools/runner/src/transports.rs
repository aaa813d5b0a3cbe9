//! Moves call sites out of a product's own HTTP transport, where all of its requests would share one line.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_gateway::{journal::Record, origin::Role};

/// The product's transport lines: those that send more than one RPC method without a known client library. The calm
/// run's record bounds their number.
#[derive(Clone)]
pub(crate) struct Transports(BTreeSet<String>);

impl Transports {
    pub(crate) fn of(calm: &Record) -> Self {
        let mut first_method_by_line = BTreeMap::new();
        let mut lines = BTreeSet::new();
        for event in &calm.events {
            if let Some(origin) = event.origin.as_deref()
                && origin.role != Role::Test
                && origin.client.is_none()
                && let Some(line) = &origin.site
                && *first_method_by_line.entry(line).or_insert(&event.method) != &event.method
            {
                lines.insert(line.clone());
            }
        }
        Self(lines)
    }

    /// Changes the call site of each request from a transport line to the product function that the test called.
    pub(crate) fn lift_sites(&self, record: &mut Record) {
        for origin in record.events.iter_mut().filter_map(|event| event.origin.as_mut()) {
            let is_transport = origin.site.as_ref().is_some_and(|line| self.0.contains(line));
            if is_transport && origin.entry.is_some() {
                let origin = Arc::make_mut(origin);
                origin.transport = std::mem::replace(&mut origin.site, origin.entry.clone());
            }
        }
    }
}
