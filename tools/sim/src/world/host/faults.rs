//! What has been broken on purpose on one host: its node's behavior, its clocks, or its process.

use super::{clock::Clock, sync_fault::SyncFault};
use crate::world::event::Event;
use std::collections::BTreeSet;
use sundog_faults::{Fault, Flaw};
use sundog_node::{Input, Saboteur};
use sundog_types::Slot;

/// The datagrams that the kernel buffers for a paused process: a socket's usual 208 KB. Further ones are dropped.
const DATAGRAMS_MAX: usize = 160;

/// The faults of one host.
#[derive(Default)]
pub struct HostFaults {
    /// Makes the node misbehave, with the same code as on a localnet.
    pub(crate) saboteur: Saboteur,
    pub(crate) clock: Clock,
    /// Set while the process is paused.
    pub(crate) pause: Option<Pause>,
    /// The leader slots in which the node spoiled its block or equivocated, across restarts.
    pub(crate) byzantine_slots: BTreeSet<Slot>,
    /// How the node misbehaves as a bulk sync server.
    pub sync_fault: Option<SyncFault>,
}

impl HostFaults {
    /// Records the slot whose block the saboteur is tampering with. Returns it the first time only.
    pub(crate) fn record_byzantine_slot(&mut self) -> Option<Slot> {
        let slot = self.saboteur.tampered_slot()?;
        self.byzantine_slots.insert(slot).then_some(slot)
    }

    pub(crate) fn makes_invalid_blocks(&self) -> bool {
        // Bad coding shreds leave the block itself valid.
        let invalidates = |fault: &Fault| matches!(fault, Fault::Spoil { how } if *how != Flaw::Erasure);
        self.saboteur.node_faults().faults.iter().any(invalidates)
    }

    pub(crate) fn is_flooding(&self) -> bool {
        self.saboteur
            .node_faults()
            .faults
            .iter()
            .any(|fault| matches!(fault, Fault::Flood { .. }))
    }
}

/// The events that wait for a paused process.
#[derive(Default)]
pub(crate) struct Pause {
    pub(crate) waiting: Vec<Event>,
    /// Whether the user asked for it. Otherwise the machine is only too busy to run the process.
    pub(crate) is_deliberate: bool,
    datagrams: usize,
}

impl Pause {
    /// Keeps an event until the process resumes. Only datagrams can be lost: the other inputs come from the process
    /// itself, or over connections that retransmit.
    pub(crate) fn hold(&mut self, event: Event) {
        let is_datagram = matches!(&event, Event::Input(input) if is_datagram(input));
        if !is_datagram || self.datagrams < DATAGRAMS_MAX {
            self.datagrams += usize::from(is_datagram);
            self.waiting.push(event);
        }
    }
}

const fn is_datagram(input: &Input) -> bool {
    use Input::{BundleMessages, Gossip, RepairRequest, RepairResponse, Shred, Transactions};
    matches!(
        input,
        Gossip { .. }
            | Shred { .. }
            | RepairResponse { .. }
            | RepairRequest { .. }
            | Transactions { .. }
            | BundleMessages { .. }
    )
}
