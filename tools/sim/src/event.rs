//! What happens to a machine, and what of that waits while it is halted.

use std::collections::VecDeque;
use sundog_node::Input;

/// Datagrams that the system buffers for a halted process: a socket's usual buffer of 208 KB. When it is full, new ones
/// are dropped.
const DATAGRAMS_MAX: usize = 160;

/// Something that happens to a machine.
pub enum Event {
    /// An input arrives at its node.
    Input(Input),
    /// Its tower file is replaced.
    TowerSaved { id: u64, bytes: Vec<u8> },
}

/// The events held back for a halted process.
#[derive(Default)]
pub(super) struct Pause {
    pub(super) waiting: VecDeque<Event>,
    datagrams: usize,
}

impl Pause {
    /// Holds an event back. Datagrams are lost if there are too many. All other inputs come from the process itself or
    /// over links that retransmit.
    pub(super) fn hold(&mut self, event: Event) {
        let is_datagram = matches!(
            event,
            Event::Input(
                Input::Gossip { .. }
                    | Input::Shred { .. }
                    | Input::RepairResponse { .. }
                    | Input::RepairRequest { .. }
                    | Input::Transactions { .. }
            )
        );
        if !is_datagram || self.datagrams < DATAGRAMS_MAX {
            self.datagrams += usize::from(is_datagram);
            self.waiting.push_back(event);
        }
    }
}
