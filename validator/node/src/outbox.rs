//! Collects the effects of one of the node's parts. A part never calls another: the node routes these, in order.

use crate::{
    job::Job,
    ports::{Effect, Event},
    view::Counters,
};
use sundog_types::store::Batch;

/// An effect with its destination. `E` is the type of the part's own effects.
pub(crate) enum Routed<E> {
    /// Leaves the node unchanged.
    External(Effect),
    Gossip(sundog_gossip::Input),
    Turbine(sundog_turbine::Input),
    GulfStream(sundog_gulfstream::Input),
    Part(E),
}

pub(crate) struct Outbox<E> {
    pub(crate) effects: Vec<Routed<E>>,
    /// What to add to the node's counters. Most inputs add nothing.
    pub(crate) counted: Option<Box<Counters>>,
    /// Set if RPC clients should get a new view at once.
    pub(crate) is_view_stale: bool,
}

impl<E> Outbox<E> {
    pub(crate) const fn new() -> Self {
        Self {
            effects: Vec::new(),
            counted: None,
            is_view_stale: false,
        }
    }

    /// The effects of one call.
    pub(crate) fn of(call: impl FnOnce(&mut Self)) -> Self {
        let mut out = Self::new();
        call(&mut out);
        out
    }

    pub(crate) fn push(&mut self, effect: E) {
        self.effects.push(Routed::Part(effect));
    }

    pub(crate) fn external(&mut self, effect: Effect) {
        self.effects.push(Routed::External(effect));
    }

    pub(crate) fn event(&mut self, event: Event) {
        self.external(Effect::Event(event));
    }

    pub(crate) fn run(&mut self, job: Job) {
        self.external(Effect::Run(job));
    }

    pub(crate) fn write(&mut self, fill: impl FnOnce(&mut Batch)) {
        self.effects.extend(Effect::write(fill).map(Routed::External));
    }

    pub(crate) fn gossip(&mut self, input: sundog_gossip::Input) {
        self.effects.push(Routed::Gossip(input));
    }

    pub(crate) fn turbine(&mut self, input: sundog_turbine::Input) {
        self.effects.push(Routed::Turbine(input));
    }

    pub(crate) fn gulfstream(&mut self, input: sundog_gulfstream::Input) {
        self.effects.push(Routed::GulfStream(input));
    }

    pub(crate) fn counters(&mut self) -> &mut Counters {
        self.counted.get_or_insert_default()
    }
}
