//! Decides which console's rules are in force, and until when.

use super::{Accepted, Refusal, Request};
use std::time::{Duration, Instant};
use sundog_faults::Rules;
use sundog_net::faults::Faults;

/// The longest that faults outlast their console. A longer lease is shortened.
const LEASE_MAX: Duration = Duration::from_secs(60);

pub(super) struct Lease {
    faults: Faults,
    /// `None` while no console has set a fault.
    holder: Option<Holder>,
}

#[derive(Clone, Copy)]
struct Holder {
    console: u64,
    until: Instant,
}

impl Holder {
    fn new(console: u64, lease_ms: u32, now: Instant) -> Self {
        Self {
            console,
            until: now + Duration::from_millis(lease_ms.into()).min(LEASE_MAX),
        }
    }
}

impl Lease {
    pub(super) const fn new(faults: Faults) -> Self {
        Self { faults, holder: None }
    }

    /// Carries out an operator's request.
    pub(super) fn handle(&mut self, now: Instant, request: &Request) -> Result<Accepted, Refusal> {
        self.expire(now);
        match *request {
            Request::Hello => {}
            Request::Apply {
                console,
                lease_ms,
                ref rules,
            } => self.apply(Holder::new(console, lease_ms, now), rules)?,
            Request::Renew { console, lease_ms } => {
                if self.holder.is_some_and(|holder| holder.console == console) {
                    self.holder = Some(Holder::new(console, lease_ms, now));
                }
            }
        }
        Ok(Accepted {
            order: self.faults.order(),
        })
    }

    fn apply(&mut self, holder: Holder, rules: &Rules) -> Result<(), Refusal> {
        let in_force = self.faults.order().ok_or(Refusal::FaultsOff)?;
        if self.holder.is_some_and(|other| other.console != holder.console) {
            return Err(Refusal::Held);
        }
        if rules.order <= in_force {
            return Err(Refusal::Replayed);
        }

        self.faults.set(rules).map_err(|_| Refusal::Invalid)?;
        tracing::info!(order = rules.order, "fault rules replaced by an operator");

        // Rules without faults release the lease, so that another console can take over.
        self.holder = if self.faults.are_active() { Some(holder) } else { None };
        Ok(())
    }

    /// Clears the rules if their lease is over. The empty rules get a new number, so a console that returns notices.
    pub(super) fn expire(&mut self, now: Instant) {
        if self.holder.is_none_or(|holder| now < holder.until) {
            return;
        }

        self.holder = None;
        let order = self.faults.order().unwrap_or_default().saturating_add(1);
        self.faults
            .set(&Rules {
                order,
                ..Rules::default()
            })
            .expect("a lease needs faults, and empty rules are valid");
        tracing::warn!("the faults have expired, because their console stopped renewing them");
    }
}
