//! Where we are in the leader schedule, and so whether to hold a transaction or forward it: Agave's `DecisionMaker`.
//!
//! Agave asks the PoH recorder for the current slot. Our recorder sleeps between our leader windows, so this part
//! estimates the slot from the last one that the node reported.

use crate::ForwardingPolicy;
use std::{sync::Arc, time::Duration};
use sundog_types::{Now, Pubkey, Slot};

/// If our slot is at most this far away, a forwarded transaction would reach the current leader too late to help.
const HOLD_ONLY_SLOTS: u64 = 1;

/// Agave relays to the leader that is this many slots ahead: its `FORWARD_TRANSACTIONS_TO_LEADER_AT_SLOT_OFFSET`.
const AGAVE_RELAY_SLOTS: u64 = 2;

/// The consecutive slots that a leader is drawn for.
const WINDOW_SLOTS: usize = 4;

/// The known part of the leader schedule, and our position in it.
pub(crate) struct UpcomingLeaders {
    me: Pubkey,
    pub(crate) slot_duration: Duration,
    pub(crate) policy: ForwardingPolicy,
    pub(crate) schedule: Arc<Vec<(Slot, Pubkey)>>,
    /// The slot of the block that we are producing.
    pub(crate) leading: Option<Slot>,
    current_slot: Slot,
    last_report: Option<(Slot, Now)>,
}

impl UpcomingLeaders {
    pub(crate) fn new(me: Pubkey, slot_duration: Duration, policy: ForwardingPolicy) -> Self {
        let schedule = Arc::default();
        Self {
            me,
            slot_duration,
            policy,
            schedule,
            leading: None,
            current_slot: Slot::ZERO,
            last_report: None,
        }
    }

    pub(crate) fn set_slot(&mut self, now: Now, slot: Slot) {
        self.last_report = Some((slot, now));
        self.current_slot = slot;
    }

    /// The slots that have passed keep their old duration.
    pub(crate) fn set_slot_duration(&mut self, now: Now, slot_duration: Duration) {
        if self.last_report.is_some() {
            self.advance(now);
            self.set_slot(now, self.current_slot);
        }
        self.slot_duration = slot_duration;
    }

    /// Advances the current slot by the clock, because a leader's window may end before the next report.
    pub(crate) fn advance(&mut self, now: Now) {
        if let Some((slot, reported_at)) = self.last_report {
            let elapsed_slots = now.since(reported_at).as_micros() / self.slot_duration.as_micros().max(1);
            self.current_slot = slot.saturating_add(u64::try_from(elapsed_slots).unwrap_or(u64::MAX));
        }
    }

    /// Whether we lead soon enough to keep a transaction for our own blocks.
    pub(crate) fn should_hold(&self) -> bool {
        let leads_within = |limit| self.slots_until_leader().is_some_and(|slots| slots < limit);
        self.leading.is_some() || self.policy.hold_slots.is_none_or(leads_within)
    }

    /// Whether another leader could execute a transaction before we can.
    pub(crate) fn should_forward(&self) -> bool {
        self.leading.is_none() && self.slots_until_leader().is_none_or(|slots| slots > HOLD_ONLY_SLOTS)
    }

    /// Whether to forward what did not fit into our block for `slot`. In the middle of our window, that would only make
    /// the next leader verify what we are about to execute.
    pub(crate) fn should_forward_after(&self, slot: Slot) -> bool {
        self.policy.forwards_mid_window || !self.schedule.contains(&(slot.next(), self.me))
    }

    /// The other validators that a transaction goes to.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Pubkey> {
        self.selected().into_iter().filter(|leader| *leader != self.me)
    }

    /// The only validator that Agave would relay a transaction to now, unless we are that validator.
    pub(crate) fn agave_relay_target(&self) -> Option<Pubkey> {
        let target_slot = self.slot().saturating_add(AGAVE_RELAY_SLOTS);
        let (_, leader) = self.schedule.iter().find(|(slot, _)| *slot == target_slot)?;
        if *leader == self.me { None } else { Some(*leader) }
    }

    /// Whether we are leading, or are one of the leaders that a transaction goes to.
    pub(crate) fn includes_us(&self) -> bool {
        self.leading.is_some() || self.selected().contains(&self.me)
    }

    /// The slot of the block that we are producing, or else the current one by the clock.
    pub(crate) fn slot(&self) -> Slot {
        self.leading.unwrap_or(self.current_slot)
    }

    /// The first suitable leader from `first_slot` on, and the last slot of its window.
    pub(crate) fn next_window(&self, first_slot: Slot, suits: impl Fn(&Pubkey) -> bool) -> Option<(Pubkey, Slot)> {
        let start = self
            .schedule
            .iter()
            .position(|(slot, leader)| *slot >= first_slot && suits(leader))?;
        let (_, leader) = self.schedule[start];
        let window = self.schedule[start..]
            .iter()
            .take(WINDOW_SLOTS)
            .take_while(|(_, next)| *next == leader);
        window.last().map(|(last_slot, _)| (leader, *last_slot))
    }

    fn selected(&self) -> Vec<Pubkey> {
        self.policy.select_leaders(self.upcoming().map(|(_, leader)| leader))
    }

    fn slots_until_leader(&self) -> Option<u64> {
        let (slot, _) = self.upcoming().find(|(_, leader)| *leader == self.me)?;
        Some(slot.get() - self.current_slot.get())
    }

    fn upcoming(&self) -> impl Iterator<Item = &(Slot, Pubkey)> {
        self.schedule.iter().filter(|(slot, _)| *slot >= self.current_slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT: Duration = Duration::from_millis(400);

    fn node(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    /// Node `n` leads the `n`th window, and we lead slots 24 to 27. Only slot 0 was reported.
    fn at_slot(slot: u32) -> UpcomingLeaders {
        let mut leaders = UpcomingLeaders::new(node(6), SLOT, ForwardingPolicy::NEXT_LEADERS);
        leaders.schedule = Arc::new(
            (0..40_u8)
                .map(|slot| (Slot::new(slot.into()), node(slot / 4)))
                .collect(),
        );
        leaders.set_slot(Now::default(), Slot::ZERO);
        leaders.advance(Now::default().after(SLOT * slot));
        leaders
    }

    #[test]
    fn we_start_holding_well_before_our_window_and_stop_forwarding_just_before_it() {
        assert!((0..40).filter(|slot| at_slot(*slot).should_hold()).eq(5..=27));
        assert!((0..40).filter(|slot| !at_slot(*slot).should_forward()).eq(23..=27));
    }

    #[test]
    fn we_count_toward_the_fanout_but_are_never_a_target() {
        assert!(at_slot(19).targets().eq([node(4), node(5)]));
        assert!(at_slot(20).targets().eq([node(5)]));
        assert_eq!([19, 20].map(|slot| at_slot(slot).includes_us()), [false, true]);
    }

    #[test]
    fn the_policy_decides_whether_leftovers_wait_for_the_end_of_our_window() {
        let mut leaders = at_slot(24);
        assert_eq!(
            [26, 27].map(|slot| leaders.should_forward_after(Slot::new(slot))),
            [false, true]
        );

        leaders.policy = ForwardingPolicy::ALL_LEADERS;
        assert!(leaders.should_forward_after(Slot::new(26)));
    }
}
