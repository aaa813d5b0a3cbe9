//! The released, exhaustive forms of types that have since grown. They know the original eleven faults.

#![allow(deprecated)]

use crate::{Control, Fact, Landing, Listeners, Node, Output, Profile, Stamp, Trigger, fault, journal, plan, server};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

macro_rules! kinds {
    ($($name:ident)*) => {
        /// See [`fault::Kind`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[deprecated(note = "use `fault::Kind`")]
        pub enum Kind { $($name),* }

        impl Kind {
            pub const ALL: [Self; 11] = [$(Self::$name),*];

            const fn current(self) -> fault::Kind {
                match self { $(Self::$name => fault::Kind::$name),* }
            }
        }
    };
}
kinds!(RateLimit LostResponse Stale Drop BadGateway Delay Congestion Disconnect Fork Slow Skip);

impl Kind {
    pub const fn name(self) -> &'static str {
        self.current().name()
    }

    fn of(kind: fault::Kind) -> Option<Self> {
        Self::ALL.into_iter().find(|released| released.current() == kind)
    }
}

/// See [`fault::Fault`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated(note = "use `fault::Fault`")]
pub struct Fault {
    pub kind: Kind,
    pub length: u32,
    pub trigger: Trigger,
}

impl Fault {
    fn current(&self) -> fault::Fault {
        fault::Fault::new(self.kind.current(), self.length, self.trigger.clone())
    }

    fn of(fault: fault::Fault) -> Option<Self> {
        let kind = Kind::of(fault.kind).filter(|_| fault.member.is_none())?;
        Some(Self { kind, length: fault.length, trigger: fault.trigger })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().fmt(f)
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::of(text.parse()?).ok_or_else(|| format!("parse `{text}` as a `fault::Fault`"))
    }
}

/// See [`plan::Plan`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated(note = "use `plan::Plan`")]
pub enum Plan {
    Seeded { seed: u64, profile: Profile, opening: Vec<Kind> },
    Exactly(Vec<Fault>),
}

fn with_released_faults(profile: &Profile) -> Profile {
    let mut profile = profile.clone();
    profile.rates.retain(|kind, _| Kind::of(*kind).is_some());
    profile
}

impl Plan {
    pub const CALM: Self = Self::Exactly(Vec::new());

    pub const fn of_profile(profile: Profile) -> Self {
        Self::Seeded { seed: 0, profile, opening: Vec::new() }
    }

    pub fn of_seed(profile: &Profile, seed: u64) -> Self {
        match plan::Plan::of_seed(&with_released_faults(profile), seed).source {
            plan::Source::Seeded { profile, opening, .. } => {
                Self::Seeded { seed, profile, opening: opening.into_iter().filter_map(Kind::of).collect() }
            }
            plan::Source::Exactly(_) => unreachable!("a seed gives a seeded plan"),
        }
    }

    pub fn kinds(&self) -> BTreeSet<Kind> {
        plan::Plan::from(self).kinds().into_iter().filter_map(Kind::of).collect()
    }

    pub fn lags(&self) -> BTreeSet<u32> {
        plan::Plan::from(self).lags()
    }

    pub fn fault_at(&self, trigger: &Trigger) -> Option<Fault> {
        Fault::of(plan::Plan::from(self).fault_at(trigger)?)
    }
}

impl From<&Plan> for plan::Plan {
    fn from(plan: &Plan) -> Self {
        match plan {
            Plan::Exactly(faults) => Self::exactly(faults.iter().map(Fault::current).collect()),
            Plan::Seeded { seed, profile, opening } => {
                let opening = opening.iter().map(|kind| kind.current()).collect();
                Self::of(plan::Source::Seeded { seed: *seed, profile: with_released_faults(profile), opening })
            }
        }
    }
}

/// See [`journal::Event`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[deprecated(note = "use `journal::Event`")]
pub struct Event {
    pub began: Stamp,
    pub ended: Stamp,
    pub method: String,
    pub subject: Option<String>,
    pub node: Option<usize>,
    pub fault: Option<Fault>,
    pub response: String,
    pub detail: Option<String>,
    pub facts: Vec<Fact>,
}

/// See [`journal::Record`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[deprecated(note = "use `journal::Record`")]
pub struct Record {
    pub events: Vec<Event>,
    pub ended: Stamp,
    pub landed: BTreeMap<String, Landing>,
    pub abandoned: BTreeSet<u64>,
    pub is_complete: bool,
}

impl Record {
    pub fn faults(&self) -> Vec<Fault> {
        self.events.iter().filter_map(|event| event.fault.clone()).collect()
    }

    pub fn facts(&self) -> impl Iterator<Item = (&Event, &Fact)> {
        self.events.iter().flat_map(|event| event.facts.iter().map(move |fact| (event, fact)))
    }
}

/// See [`server::Gateway`].
#[deprecated(note = "use `server::Gateway`")]
pub struct Gateway(Option<server::Gateway>);

impl Drop for Gateway {
    fn drop(&mut self) {
        drop(self.0.take());
    }
}

impl From<server::Gateway> for Gateway {
    fn from(gateway: server::Gateway) -> Self {
        Self(Some(gateway))
    }
}

impl Gateway {
    pub fn start(
        listeners: Listeners,
        nodes: Vec<Node>,
        control: Box<dyn Control>,
        plan: Plan,
        output: Output,
    ) -> anyhow::Result<Self> {
        server::Gateway::start(listeners, nodes, control, (&plan).into(), output).map(Self::from)
    }

    pub fn can_fork(&self) -> bool {
        self.0.as_ref().is_some_and(server::Gateway::can_fork)
    }

    pub fn finish(mut self) -> Record {
        let gateway = self.0.take().expect("only `finish` and `drop` take it");
        let journal::Record { events: current, ended, landed, abandoned, is_complete, .. } = gateway.finish();
        let mut events = Vec::new();
        for journal::Event { began, ended, method, subject, node, fault, response, detail, facts, .. } in current {
            let fault = fault.and_then(Fault::of);
            events.push(Event { began, ended, method, subject, node, fault, response, detail, facts });
        }
        Record { events, ended, landed, abandoned, is_complete }
    }
}
