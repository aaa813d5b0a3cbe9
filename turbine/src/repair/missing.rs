//! Decides which shreds to request on each tick (protocol/turbine.md#repair-timing). Agave: `generate_repairs_for_slot`.
//!
//! An *orphan* is a slot that we need but have no shred of. Orphans come first, because nothing above them can be
//! replayed. Then come the *wanted* slots, which the node has asked for, and then all other incomplete slots, from the
//! root upward.
//!
//! A slot is repaired in *rounds*, each of which requests the shreds that are overdue by then. A slot is *late* once
//! the tip is so far past it that all of its shreds are overdue.

use super::pace::{Due, slot_retry_delay};
use super::{RepairService, wire::RepairType};
use crate::window::{WindowService, block::Block};
use crate::{context::Context, shredder::SET_LEN};
use std::time::Duration;
use sundog_types::{FecSetIndex, Now, Slot, machine::earliest};

// These bound the work of one tick.
const SLOTS_SCANNED_MAX: usize = 512;
const SLOTS_REPAIRED_MAX: usize = 64;
const SHREDS_PER_SLOT_MAX: usize = 2_048;
const ORPHAN_REQUESTS_MAX: usize = 8;

/// How soon we look again at a slot that is still arriving.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// When to repair a slot next. The delay grows while our requests bring no shreds.
#[derive(Clone, Copy)]
pub(super) struct Backoff {
    retry_at: Now,
    /// The rounds of requests so far.
    rounds: u32,
    /// The rounds since a shred last arrived.
    fruitless_rounds: u32,
}

impl RepairService {
    /// Sends one tick's requests, within the repair budget.
    pub(super) fn request_missing(&mut self, cx: &mut Context, window: &WindowService) {
        self.backoffs
            .retain(|slot, _| window.block(*slot).is_some_and(Block::is_incomplete));

        let orphan_requests = self.orphan_requests(cx, window);
        let mut budget = self.config.repair_budget.saturating_sub(orphan_requests.len());
        for repair_type in orphan_requests {
            self.send(cx.now, repair_type, &mut cx.effects);
        }

        let mut slots: Vec<Slot> = self
            .wanted
            .iter()
            .copied()
            .filter(|slot| *slot >= self.first_slot)
            .collect();
        slots.extend(window.incomplete_from(self.first_slot).take(SLOTS_SCANNED_MAX));

        // The first pass caps each slot, so that one huge block cannot starve the rest. The second spends what is left.
        for per_slot in [self.config.budget_per_slot(), self.config.repair_budget] {
            let mut slots_repaired = 0;
            for &slot in &slots {
                let repair_types = self.slot_requests(cx, slot, window, budget.min(per_slot));
                if !repair_types.is_empty() {
                    slots_repaired += 1;
                }
                budget -= repair_types.len();
                for repair_type in repair_types {
                    self.send(cx.now, repair_type, &mut cx.effects);
                }

                if budget == 0 || slots_repaired >= SLOTS_REPAIRED_MAX {
                    break;
                }
            }
        }

        if budget == 0 {
            self.metrics.repair_over_budget += 1;
        }
    }

    /// The requests for slots that we have no shred of.
    fn orphan_requests(&mut self, cx: &Context, window: &WindowService) -> Vec<RepairType> {
        let lowest = self.first_slot.max(window.root().next());
        let wanted = self
            .wanted
            .iter()
            .filter(|slot| **slot >= lowest && window.block(**slot).is_none());

        // A recent parent may still be on its way through Turbine.
        let config = &self.config;
        let is_overdue = |slot, since| config.is_late(slot, cx.tip) || cx.now.since(since) >= config.patience;
        let orphans = window
            .orphans()
            .range(self.first_slot..)
            .filter(|(slot, since)| is_overdue(**slot, **since));

        let mut repair_types = Vec::new();
        for &slot in wanted.chain(orphans.map(|(slot, _)| slot).take(SLOTS_SCANNED_MAX)) {
            let repair_type = RepairType::Orphan { slot };
            if !self.may_ask(cx.now, &repair_type) || repair_types.contains(&repair_type) {
                continue;
            }
            if repair_types.len() >= ORPHAN_REQUESTS_MAX.min(config.repair_budget) {
                self.metrics.repair_searches_over_budget += 1;
                break;
            }
            repair_types.push(repair_type);
        }
        repair_types
    }

    /// Returns up to `limit` requests for an incomplete slot, and schedules its next round.
    fn slot_requests(&mut self, cx: &Context, slot: Slot, window: &WindowService, limit: usize) -> Vec<RepairType> {
        let Some(block) = window.block(slot) else {
            return Vec::new();
        };
        if !block.is_incomplete() {
            return Vec::new();
        }
        let mut backoff = self.backoff(slot, block);

        // Turbine will bring no more of a late slot, so we keep asking for as long as shreds come back.
        let is_late = self.config.is_late(slot, cx.tip);
        let is_ready = cx.now.reached(backoff.retry_at) || (is_late && backoff.fruitless_rounds == 0);
        if !is_ready {
            return Vec::new();
        }

        let due = if is_late {
            Some(Due::All)
        } else {
            self.config.due(cx.now.since(block.first_shred_at()))
        };
        let overdue = match due {
            Some(due) => overdue_requests(slot, block, due, backoff.rounds),
            None => Vec::new(),
        };
        let mut allowed = overdue
            .into_iter()
            .filter(|repair_type| self.may_ask(cx.now, repair_type));
        let repair_types: Vec<RepairType> = allowed.by_ref().take(limit).collect();
        let has_more = allowed.next().is_some();

        if has_more {
            // The budget cut this round short, so the rest is due at once.
            backoff.retry_at = cx.now;
        } else if repair_types.is_empty() || due != Some(Due::All) {
            backoff.retry_at = cx.now.after(POLL_INTERVAL);
        } else {
            // We have requested all that is missing. The round counts as fruitless until a shred arrives.
            backoff.retry_at = cx.now.after(slot_retry_delay(backoff.fruitless_rounds));
            backoff.fruitless_rounds += 1;
        }
        if !repair_types.is_empty() {
            backoff.rounds = backoff.rounds.wrapping_add(1);
        }
        self.backoffs.insert(slot, backoff);
        repair_types
    }

    /// A slot's backoff. If we have not repaired the slot yet, its first round waits for Turbine to deliver.
    fn backoff(&self, slot: Slot, block: &Block) -> Backoff {
        let retry_at = block.first_shred_at().after(self.config.patience);
        self.backoffs.get(&slot).copied().unwrap_or(Backoff {
            retry_at,
            rounds: 0,
            fruitless_rounds: 0,
        })
    }

    /// A slot that was purged or evicted must not inherit its old backoff.
    pub(crate) fn on_new_block(&mut self, slot: Slot) {
        self.backoffs.remove(&slot);
    }

    /// A new shred shows that some peer has the slot, so we cut its backoff short.
    pub(crate) fn on_shred_inserted(&mut self, now: Now, slot: Slot, window: &WindowService) {
        let Some(backoff) = self.backoffs.get_mut(&slot) else {
            return;
        };
        let Some(block) = window.block(slot) else { return };

        let soon = now
            .after(POLL_INTERVAL)
            .max(block.first_shred_at().after(self.config.patience));
        backoff.retry_at = backoff.retry_at.min(soon);
        backoff.fruitless_rounds = 0;
    }

    /// When the next slot is due for a round, if we are only watching recent blocks arrive. Returns `None` if any tick
    /// may have work: a slot is absent or late, or a request can time out.
    pub(super) fn quiet_until(&self, tip: Slot, window: &WindowService) -> Option<Now> {
        let lacks_wanted = self.wanted.iter().any(|slot| window.block(*slot).is_none());
        if lacks_wanted || !window.orphans().is_empty() || !self.deadlines.is_empty() {
            return None;
        }

        let mut next = None;
        for slot in window.incomplete_from(self.first_slot).take(SLOTS_SCANNED_MAX) {
            if self.config.is_late(slot, tip) {
                return None;
            }
            next = earliest(next, Some(self.backoff(slot, window.block(slot)?).retry_at));
        }
        next
    }
}

/// The requests for the part of a block that is `due`. Each FEC set gets only as many as it needs to be recovered.
fn overdue_requests(slot: Slot, block: &Block, due: Due, round: u32) -> Vec<RepairType> {
    let mut repair_types = Vec::new();
    let end = block.unconsumed().end;
    for first in block.unconsumed().step_by(SET_LEN as usize) {
        let index = FecSetIndex::new(first);
        let is_due = match due {
            Due::All => true,
            Due::Ticks(due_ticks) => block
                .sent_by_tick(index)
                .is_some_and(|tick| u64::from(tick) <= due_ticks),
        };
        if !is_due || repair_types.len() >= SHREDS_PER_SLOT_MAX {
            break;
        }

        let set = block.fec_set(index);
        let needed = set.map_or(SET_LEN, |set| set.num_needed()) as usize;
        let mut gaps: Vec<u32> = (first..end.min(first + SET_LEN)).collect();
        gaps.retain(|index| set.is_none_or(|set| !set.has_leaf(index - first)));

        // Some shreds may have reached no peer at all, so each round asks for different ones.
        let already_tried = round as usize * needed % gaps.len().max(1);
        gaps.rotate_left(already_tried);
        repair_types.extend(gaps.into_iter().take(needed).map(|index| RepairType::Window {
            slot,
            index: index.into(),
        }));
    }
    repair_types.truncate(SHREDS_PER_SLOT_MAX);

    // Without the last shred we do not know how much is missing, so that request goes first.
    if due == Due::All && block.bounds().num_data_shreds().is_none() {
        let index = block.bounds().received().into();
        repair_types.insert(0, RepairType::Highest { slot, index });
    }
    repair_types
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::{cluster, signer};
    use crate::{ArrivalPath, TurbineConfig};

    #[test]
    fn backoff_is_reset_by_a_new_shred_and_removed_with_its_block() {
        let (mut cx, _, set) = cluster(2);
        let slot = set.data[0].slot();
        let mut window = WindowService::new(TurbineConfig::new(7));
        let mut repair = RepairService::new(signer(), TurbineConfig::new(7), [[0; 32]; 3]);
        window.insert(&mut cx, &set.data[0], ArrivalPath::Stored).unwrap();

        cx.now = cx.now.after(Duration::from_secs(1));
        repair.request_missing(&mut cx, &window);
        assert_eq!(repair.backoffs[&slot].retry_at, cx.now.after(slot_retry_delay(0)));

        repair.on_shred_inserted(cx.now, slot, &window);
        assert_eq!(repair.backoffs[&slot].retry_at, cx.now.after(POLL_INTERVAL));

        window.purge_slot(slot);
        repair.request_missing(&mut cx, &window);
        assert!(repair.backoffs.is_empty());
    }
}
