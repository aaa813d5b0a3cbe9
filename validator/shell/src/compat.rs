//! Released paths of modules that have moved, and released functions that have a successor.

use crate::{
    recording::Writer,
    run::{
        driver::{Driver, World},
        feed::Feed,
        lanes::Ends,
    },
};
use std::sync::Arc;
use sundog_node::{Effect, Node, View};

pub(crate) const NO_VOTE_PORT: &str = "`driver::run` has no port for Alpenglow's votes; use `validator::run`";

/// Runs a Tower BFT node until nobody can send it input any more, or its feed is closed. An Alpenglow node's first vote
/// sends a reason to [`World::stop`] instead.
pub fn run(node: Node, recording: Writer, ends: &Ends, world: &World, effects: Vec<Effect>) {
    Driver { world, votes: None, failover: None }.run(node, recording, ends, effects);
}

/// Released paths of storage code.
pub mod disk {
    pub use crate::run::{api::history, storage_thread as storage, telemetry::written};
    pub use sundog_storage::{queued, rooted};

    /// The file of known peers, and the task that keeps it current.
    pub mod known_peers {
        pub use crate::run::peers::peer_keeper::Keeper;
        pub use sundog_storage::known_peers::*;
    }

    /// Taking and fetching snapshots.
    pub mod snapshots {
        pub use crate::{bootstrap::fetch, run::snapshot_taker as taker};
    }
}

/// Released paths of [`sundog_net`].
pub mod net {
    pub use sundog_net::{http, sockets, websocket};

    /// UDP sockets.
    pub mod udp {
        pub use sundog_net::udp::{Arrival, receive};

        /// The sockets that the node sends from.
        pub type Outgoing = sundog_net::udp::Outgoing<crate::run::process::shell::Shell>;
    }
}

#[doc(hidden)]
impl Feed {
    /// Announces a new view. Subscribers read it from the shell.
    pub fn view(&self, _view: &Arc<View>) {
        self.moved();
    }
}
