//! Checks that no node reports itself ready while it is far behind the cluster (tools/sim/README.md, "The stress search").

use crate::World;
use solana_signer::Signer as _;
use std::{collections::BTreeMap, time::Duration};
use sundog_node::View;
use sundog_types::{Now, health::Readiness};

/// Twice a node's health distance. The estimate of the cluster's slot trails it by a few leader windows.
const BEHIND_SLOTS: u64 = 64;
/// A node counts a silent peer as online for 15 s, and the peer's last values may reach it late.
const NOTICE_TIME: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct ReadinessWatch {
    /// Since when each host has been both far behind and ready.
    wrong_since: BTreeMap<usize, Now>,
    /// Whether a node was far behind, and said so.
    pub(super) has_admitted: bool,
    pub(super) complaint: Option<String>,
}

impl ReadinessWatch {
    pub(super) fn check(&mut self, world: &World) {
        let now = world.engine.now();
        let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
        let newest = views.map(|view| view.confirmed.slot()).max().unwrap_or_default();

        for (index, host) in world.hosts.iter().enumerate() {
            let Some(view) = &host.observed.view else { continue };
            let behind = newest.get() - view.confirmed.slot().get();
            // A process that does not run answers nobody.
            let is_running = host.is_up() && host.faults.pause.is_none();
            let is_behind = is_running && behind > BEHIND_SLOTS;
            self.has_admitted |= is_behind && !view.readiness.is_ready();
            let has_missed_rotation = !host.leads_without_vote && mistakes_rotation_for_halt(view, world);
            let is_excused = has_missed_rotation || mistakes_twin_for_halt(view, world);
            if !is_behind || !view.readiness.is_ready() || is_excused {
                self.wrong_since.remove(&index);
                continue;
            }

            let lasted = now.since(*self.wrong_since.entry(index).or_insert(now));
            if lasted > NOTICE_TIME && self.complaint.is_none() {
                let state = view.readiness.name();
                self.complaint = Some(format!(
                    "node-{index} is {behind} slots behind the confirmed slot {newest}, and has reported `{state}` for \
                     {lasted:.1?}"
                ));
            }
        }
    }
}

/// Whether a node reports a halt after it has missed a key rotation. It takes the temporary node for the validator, so
/// it sees exactly what it would if that validator had stopped voting and the cluster had halted.
fn mistakes_rotation_for_halt(view: &View, world: &World) -> bool {
    let has_missed_rotation = world.hosts.iter().any(|host| {
        let named = view.processed.validator_identity(&host.vote.pubkey());
        named.is_some_and(|named| named != host.identity.pubkey())
    });
    has_missed_rotation && matches!(view.readiness, Readiness::Halted { .. })
}

/// Whether a node reports a halt while a Byzantine validator runs on both sides of a partition. The node hears that
/// stake, so it sees exactly what it would if the other side were offline and the cluster had halted.
fn mistakes_twin_for_halt(view: &View, world: &World) -> bool {
    let has_twin = world.checkers.twins().any(|twin| world.hosts[twin].is_up());
    has_twin && matches!(view.readiness, Readiness::Halted { .. })
}
