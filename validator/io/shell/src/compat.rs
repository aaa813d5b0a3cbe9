//! Released paths of modules that have moved, and released functions that have a successor.

use crate::recording::Writer;
use crate::run::threads::{driver::Driver, world::World};
use sundog_handles::lanes::Ends;
use sundog_node::{Effect, Node, Timing};

/// Runs a Tower BFT node until nobody can send it input any more, or its feed is closed. An Alpenglow node's first vote
/// sends a reason to [`World::stop`] instead.
pub fn run(node: Node, recording: Writer, ends: &Ends, world: &World, effects: Vec<Effect>) {
    Driver {
        world,
        votes: None,
        registry: None,
        failover: None,
        pause_file: None,
        entrypoints: None,
        timing: Timing::default(),
    }
    .run(node, recording, ends, effects);
}

/// The modules of [`crate::run`] that are now in other crates.
pub mod moved {
    pub use sundog_backend::{chain::evidence, history};
    pub use sundog_bootstrap::{joining, spy};
    pub use sundog_explorer::{explain, mechanisms, mechanisms::shreds};
    pub use sundog_handles::{feed, lanes, notes, shell};

    /// The node as the RPC sees it.
    pub mod chain {
        pub use {sundog_backend::NodeChain, sundog_handles::feed::events};
    }

    /// The node's gRPC streams.
    pub mod streams {
        pub use sundog_backend::{chain::streams::serve_within, follow, serve};
    }

    /// A transaction's path through a node.
    pub mod trace {
        pub use sundog_explorer::{failures::lasting_failures, trace::Trace};
    }
}

/// A validator's settings.
pub mod config {
    pub use sundog_config::{ConfigError, Settings, documented, documented_defaults, limits};
}

/// How a node with an empty ledger gets its first state.
pub mod bootstrap {
    pub use sundog_bootstrap::fetch;
}

/// Released paths of storage code.
pub mod disk {
    pub use crate::run::{storage_thread as storage, telemetry::written};
    pub use sundog_backend::history;
    pub use sundog_storage::{queued, rooted};

    /// The file of known peers, and the task that keeps it current.
    pub mod known_peers {
        pub use crate::run::peers::peer_keeper::Keeper;
        pub use sundog_storage::known_peers::*;
    }

    /// Taking and fetching snapshots.
    pub mod snapshots {
        pub use {crate::run::snapshot_taker as taker, sundog_bootstrap::fetch};
    }
}

/// Released paths of [`sundog_net`].
pub mod net {
    pub use sundog_net::{http, sockets, websocket};

    /// UDP sockets.
    pub mod udp {
        pub use sundog_net::udp::{Arrival, receive};

        /// The sockets that the node sends from.
        pub type Outgoing = sundog_net::udp::Outgoing<sundog_handles::shell::Shell>;
    }
}
