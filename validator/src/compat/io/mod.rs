//! Released paths of what is now in the shell, networking, storage and platform crates.

#![allow(deprecated)]

mod adapters;
pub mod bucket;
pub mod metric_names;

pub use sundog_shell::log_to_stderr;

pub mod capped {
    pub use sundog_net::capped::{Capped, Connection};
}

pub mod chain {
    pub use sundog_shell::run::chain::{NodeChain, events};
}

pub mod client {
    pub use sundog_net::client::{CallError, Client};
}

pub mod clock {
    pub use sundog_platform::clock::Clock;
}

pub mod driver {
    pub use super::adapters::run;
    pub use sundog_shell::run::driver::{CHECKS_AT_ONCE, World};
}

pub mod faults {
    pub use sundog_net::faults::{
        Done, Fate, Faults, Flow, LINE_BYTES_MAX, PeerRules, QuicSocket, Rules, RulesError, Treatment, follow,
    };
}

pub mod feed {
    pub use sundog_shell::run::feed::{Feed, News};
}

pub mod files {
    pub use sundog_storage::files::{
        FileError, make_directory, read_genesis, read_keypair, write_json, write_keypair, write_whole,
    };
}

pub mod history {
    pub use sundog_shell::run::history::LedgerHistory;
}

pub mod http {
    pub use super::adapters::{serve, serve_websocket};
}

pub mod ip_echo {
    pub use sundog_net::ip_echo::{Answer, EchoError, PORTS_MAX, Ports, TIMEOUT, Unreached, ask, serve, unreachable};
}

pub mod joining {
    pub use sundog_shell::run::joining::{
        Chain, JoinError, check_expected, check_ports, compare_chains, public_address,
    };
}

pub mod known_peers {
    use std::{io, path::PathBuf};
    pub use sundog_shell::run::peer_keeper::Keeper;
    pub use sundog_storage::known_peers::{KNOWN_MAX, KnownPeers};

    /// Why the file of known peers is unusable.
    #[derive(Debug, thiserror::Error)]
    #[deprecated(note = "nothing returns it")]
    pub enum KnownPeersError {
        #[error("{path} cannot be read: {source}")]
        Read { path: PathBuf, source: io::Error },
        #[error("{path} is not a list of known peers: {why}")]
        Broken { path: PathBuf, why: String },
    }
}

pub mod lanes {
    pub use sundog_shell::run::lanes::{Ends, Lane, Lanes};

    /// The earlier name of `Lane::ALL`.
    pub const LANES: [Lane; 6] = Lane::ALL;
}

pub mod metrics {
    pub use sundog_shell::run::metrics::Sources;
    pub use sundog_shell::run::pages::serve;
}

pub mod pace {
    pub use sundog_localnet::compat::{hashes_per_second, hashes_per_tick};
}

pub mod port_claim {
    pub use sundog_net::port_claim::{PORTS, PortClaim};
}

pub mod pushes {
    pub use sundog_shell::run::pushes::{PushPage, PushedTo};
}

pub mod quic {
    pub use sundog_net::quic::{
        ALPN_TPU, ALPN_TURBINE, Acceptor, Closing, Dialer, Port, Protocol, QuicError, QuicLimits,
    };
}

pub mod recorder {
    pub use sundog_shell::run::recorder::start;
}

pub mod shreds {
    pub use sundog_shell::run::shreds::ArrivedBy as Way;
    pub use sundog_shell::run::shreds::{ShredArrival, ShredKind, ShredsError, SlotShreds};
}

pub mod signals {
    pub use super::adapters::{asked_to_end, wait};
}

pub mod sockets {
    pub use sundog_net::bound::Bound;
    pub use sundog_net::sockets::Sockets;
}

pub mod spy {
    pub use sundog_shell::run::spy::{Sighting, Spy, SpyError, is_local};
}

pub mod standing {
    pub use sundog_net::inbox::{PeerStake as Standing, PeerStakeOf as StandingOf};
    pub use sundog_shell::run::peer_stake::of_view;
}

pub mod storage {
    pub use super::adapters::start;
    pub use sundog_shell::run::storage_thread::Order;
}

pub mod store {
    pub use sundog_storage::store::{FjallStore, OpenError};
}

pub mod sync {
    pub use sundog_net::sync::{ALPN_SYNC, Fault, SyncLimits, SyncNet, SyncNetError, Tally};
}

pub mod tls {
    pub use sundog_net::tls::{Credentials, TlsError, hmac_sha256, identity_of, peer_identity, tcp_identity};
}

pub mod tower_file {
    pub use sundog_storage::tower_file::TowerFile;
}

pub mod traffic {
    pub use sundog_net::traffic::TrafficKind as Way;
    pub use sundog_net::traffic::{Ended, Refused, Traffic, Unsent};

    /// Every kind of traffic except Alpenglow's.
    pub const WAYS: [Way; 17] = *Way::ALL.first_chunk().expect("new kinds are appended");
}

pub mod udp {
    pub use super::adapters::receive;
    pub use sundog_shell::net::udp::{Arrival, Outgoing};
}

pub mod validator {
    pub use sundog_shell::run::validator::{Supervision, run};
}

pub mod watch {
    pub use sundog_shell::run::watch::Watch;
}

pub mod workers {
    pub use sundog_shell::run::workers::Workers;
}
