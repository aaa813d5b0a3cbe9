//! When a new delegation lets its validator vote and lead.

use super::Registration;
use crate::genesis::outside_stake;
use std::{fmt, time::Duration};
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_runtime::GenesisConfig;

/// A wait that is worth a hint about shorter epochs.
const LONG_WAIT: Duration = Duration::from_secs(300);

/// The first slots of the epochs in which a validator begins to vote and to lead.
pub(super) struct Forecast {
    votes: u64,
    leads: u64,
    now: u64,
    slot_time: Duration,
}

impl Forecast {
    /// `None` while the stake is not delegated.
    pub(crate) fn fetch(
        client: &Client,
        registration: &Registration,
        genesis: &GenesisConfig,
    ) -> anyhow::Result<Option<Self>> {
        let stake = client.account(&registration.stake_account(), Commitment::Confirmed)?;
        let delegation = stake.as_ref().and_then(outside_stake::delegation);
        let Some(delegation) = delegation.filter(|stake| stake.deactivation_epoch == u64::MAX) else {
            return Ok(None);
        };

        // The stake is active in the next epoch, whose first block fixes the stakes of a later one.
        let schedule = &genesis.epoch_schedule;
        let active = schedule.get_first_slot_in_epoch(delegation.activation_epoch.saturating_add(1));
        let leads = schedule.get_first_slot_in_epoch(schedule.get_leader_schedule_epoch(active));
        // A vote transaction needs only stake, but a direct vote needs a rank in the epoch's stakes.
        let votes = if genesis.consensus().sends_votes_directly() {
            leads
        } else {
            active
        };
        Ok(Some(Self {
            votes,
            leads,
            now: client.ledger_slot(Commitment::Confirmed)?.get(),
            slot_time: genesis.slot_duration(),
        }))
    }

    pub(crate) const fn is_ahead(&self) -> bool {
        self.leads > self.now
    }

    pub(crate) fn is_distant(&self) -> bool {
        self.time_until(self.leads) > LONG_WAIT
    }

    fn time_until(&self, slot: u64) -> Duration {
        self.slot_time
            .saturating_mul(u32::try_from(slot.saturating_sub(self.now)).unwrap_or(u32::MAX))
    }

    fn start(&self, slot: u64) -> String {
        match self.time_until(slot).as_secs() {
            0 => format!("from slot {slot}"),
            seconds @ 1..120 => format!("from slot {slot} (in about {seconds} s)"),
            seconds => format!("from slot {slot} (in about {} minutes)", seconds.div_ceil(60)),
        }
    }
}

impl fmt::Display for Forecast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.votes == self.leads {
            write!(f, "votes and can lead {}", self.start(self.leads))
        } else {
            write!(
                f,
                "votes {}, and can lead {}",
                self.start(self.votes),
                self.start(self.leads)
            )
        }
    }
}
