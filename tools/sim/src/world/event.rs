//! The events in the queue of a world of full validators.

use sundog_node::Input;
use xxhash_rust::xxh3::xxh3_64;

/// Something that happens to a host.
pub enum Event {
    /// An input arrives at its node.
    Input(Input),
    /// The write with this `id` becomes durable, and replaces the tower file.
    TowerSaved { id: u64, bytes: Vec<u8> },
    /// Its full link to another host has room for more shreds.
    LinkReady { to: usize },
}

/// What an input adds to the history hash: its bytes if it came from outside the node, and otherwise just its kind.
pub(super) fn history_hash(input: &Input) -> u64 {
    let bytes: &[u8] = match input {
        Input::Gossip { bytes, .. }
        | Input::Shred { bytes, .. }
        | Input::RepairResponse { bytes, .. }
        | Input::RepairRequest { bytes, .. }
        | Input::Vote { bytes, .. }
        | Input::Sync(sundog_turbine::sync::Input::Frame { bytes, .. }) => bytes,
        Input::Transactions { packets, .. } | Input::BundleMessages { messages: packets, .. } => {
            packets.first().map_or(&[], |packet| packet)
        }
        Input::Submit { packet, .. } => packet,
        Input::SubmitBundle(bundle) => &bundle.to_offer().encode(),
        Input::Durable { .. } => b"durable",
        Input::Snapshot { .. } | Input::Serves { .. } => b"snapshot",
        Input::Poh(_) => b"poh",
        Input::Done(_) => b"done",
        Input::Stored { .. } => b"stored",
        Input::Sync(_) => b"sync",
        Input::Notice(_) => b"notice",
    };
    // SHA-256 over every packet would take an eighth of a run.
    xxh3_64(bytes)
}
