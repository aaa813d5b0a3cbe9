//! Every setting, each written once.

use super::{
    entrypoints::Entrypoint,
    env_name,
    remote::{HostPort, OperatorAddress},
};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use std::{
    any::Any,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
};
use sundog_gossip::PacketLimits;
use sundog_light::Checkpoint;
use sundog_node::SyncBounds;
use sundog_types::rate::Rate;

/// Connections of one server: a test suite that sends a thousand calls at once opens as many.
const CONNECTIONS_MAX: usize = 2_048;

/// A setting that limits gossip.
pub(crate) struct Limit {
    /// Its name in code.
    pub name: &'static str,
    /// The rate per second that it is set to.
    pub setting: fn(&Settings) -> Option<u32>,
    /// The rate that follows it.
    pub rate: fn(&mut PacketLimits) -> &mut Rate,
}

/// An address, or the first one of a host name; IPv4 comes first.
fn resolve(text: &str) -> Result<SocketAddr, String> {
    let found = std::net::ToSocketAddrs::to_socket_addrs(text.trim());
    let found = found.map_err(|error| format!("{error}; expected HOST:PORT, such as 127.0.0.1:8000"))?;
    found.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| "the host has no address".to_owned())
}

/// Defines a struct from rows of a help text, a name, a type, the name of a value in the help and, if there is one, a
/// default. From the name come the flag, the environment variable and the key in a file. A row of [`Settings`] with
/// `limits` sets the rate of this name in [`PacketLimits`], which also has its default.
macro_rules! settings {
    (@limits) => {};
    (@limits $($name:ident $limit:ident)+) => {
        /// The settings that limit how much gossip a node processes.
        pub(crate) const LIMITS: &[Limit] = &[$(
            Limit { name: stringify!($name), setting: |of| of.$name, rate: |of| &mut of.$limit },
        )+];
    };
    ($(#[$attribute:meta])* pub struct $table:ident; $(
        $(#[doc = $help:tt])+
        $(#[arg($($arg:tt)*)])?
        $name:ident: $type:ty as $value:literal $(limits $limit:ident)? $(= $default:expr)?;
    )*) => {
        $(#[$attribute])*
        #[derive(Args, Clone, Debug, Default, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
        pub struct $table {
            $(
                $(#[doc = $help])+
                #[arg(long, env = env_name(stringify!($name)), value_name = $value)]
                $(#[arg($($arg)*)])?
                pub $name: Option<$type>,
            )*
        }

        impl $table {
            /// The defaults. Keys without one are `None`.
            #[must_use]
            pub fn defaults() -> Self {
                Self {
                    $($($name: Some($default),)?)*
                    $($($name: Some(PacketLimits::default().$limit.per_second),)?)*
                    ..Self::default()
                }
            }

            /// These settings, and those of `below` for keys that are not set here.
            #[must_use]
            pub fn over(self, below: Self) -> Self {
                Self { $($name: self.$name.or(below.$name),)* }
            }

            /// The paths among the settings.
            pub fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
                let fields: [&mut dyn Any; _] = [$(&mut self.$name),*];
                fields.into_iter().flat_map(|field| {
                    if field.is::<Option<PathBuf>>() {
                        field.downcast_mut::<Option<PathBuf>>().into_iter().flatten().collect::<Vec<_>>()
                    } else {
                        field.downcast_mut::<Option<Vec<PathBuf>>>().into_iter().flatten().flatten().collect()
                    }
                })
            }

            $($(
                /// What holds: the value of this setting, or its default.
                #[must_use]
                pub fn $name(&self) -> $type {
                    self.$name.as_ref().map_or_else(|| $default, ToOwned::to_owned)
                }
            )?)*
        }

        settings!(@limits $($($name $limit)?)*);
    };
}

/// How a log is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum LogFormat {
    Text,
    Json,
}

/// Both tables, as one file holds them.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct AllSettings {
    pub base: Settings,
    pub extra: ExtraSettings,
    /// The entrypoints that are `HOST:PORT` with a host name. `base` has those that are IP addresses.
    pub entrypoint_names: Vec<String>,
}

impl AllSettings {
    /// Joins the two tables.
    #[must_use]
    pub const fn new(base: Settings, extra: ExtraSettings) -> Self {
        Self { base, extra, entrypoint_names: Vec::new() }
    }

    /// These settings, and those of `below` for keys that are not set here.
    #[must_use]
    pub fn over(self, below: Self) -> Self {
        let entrypoint_names =
            if self.base.entrypoints.is_some() { self.entrypoint_names } else { below.entrypoint_names };
        Self { base: self.base.over(below.base), extra: self.extra.over(below.extra), entrypoint_names }
    }

    /// Replaces the entrypoints, whether they are addresses or names.
    pub fn set_entrypoints(&mut self, entrypoints: impl IntoIterator<Item = Entrypoint>) {
        let addresses = self.base.entrypoints.insert(Vec::new());
        self.entrypoint_names.clear();
        for entrypoint in entrypoints {
            match entrypoint {
                Entrypoint::Address(address) => addresses.push(address),
                Entrypoint::Name(name) => self.entrypoint_names.push(name),
            }
        }
    }

    pub(crate) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.base.paths().chain(self.extra.paths())
    }
}

settings! {
    /// The table for new settings. [`Settings`] cannot gain a field, because released programs may list all of its fields.
    /// Its rows have no default, because `Settings::read` must accept what `--print-config` writes.
    #[non_exhaustive]
    pub struct ExtraSettings;

    /// Maximum number of peers to keep QUIC connections with, preferring entrypoints and then stake. The others get
    /// shreds and transactions over UDP. Clients, bulk sync and Alpenglow's votes do not count. Default: no limit.
    max_peers: usize as "COUNT";
    /// The format of the log: `text`, or `json` for one object on each line. Default: text.
    log_format: LogFormat as "FORMAT";
    /// Size in mebibytes at which the file of --log is rotated to FILE.1, replacing the previous one. 0 leaves rotation to
    /// another program, such as logrotate. Default: 32.
    log_mib: u32 as "MIB";
    /// Whether all validators of the cluster run on this machine. The node then waits for a slow leader, because the next
    /// one would be as slow. Otherwise it skips that leader, as on Solana. Default: false.
    shared_machine: bool as "BOOL";
    /// The address of a key whose `sundog console` may command this node over mutual TLS. Faults also need `faults`.
    /// Repeat the flag, or separate with commas. Default: none, and the operator port stays closed.
    #[arg(long = "operator", visible_alias = "operators", value_delimiter = ',')]
    operators: Vec<OperatorAddress> as "ADDRESS";
    /// Port for an operator's orders (TCP). Default: 8903, or a free port if that is busy.
    operator_port: u16 as "PORT";
    /// A faucet that signs this node's airdrops, so that it needs no `faucet` key: a console's --faucet-port, or
    /// `solana-faucet`.
    faucet_address: HostPort as "SERVER:PORT";
}

settings! {
    /// What one source sets: the flags and the environment, a file, or the defaults. The method with the
    /// name of a field gives the default where the field is `None`.
    pub struct Settings;

    /// The node's identity: a keypair file in Solana's JSON format, created by `sundog keygen`.
    identity: PathBuf as "FILE";
    /// The vote account, as a keypair file or an address. Without it, the node runs as a non-voting RPC node.
    vote_account: PathBuf as "FILE";
    /// Authorized voter keypair files. The vote account sets a voter for each epoch; the vote account keypair and the
    /// identity are also tried. Repeat the flag, or separate with commas.
    #[arg(long = "authorized-voter", visible_alias = "authorized-voters", value_delimiter = ',')]
    authorized_voters: Vec<PathBuf> as "FILE" = Vec::new();
    /// The ledger directory; created if it does not exist. It is permanently tied to one genesis.
    ledger: PathBuf as "DIR";
    /// The genesis file, created by `sundog genesis`. If omitted, it is fetched from the entrypoint's cluster.
    genesis: PathBuf as "FILE";
    /// Whether a node without a ledger starts from a recent snapshot instead of genesis. Default: true if a checkpoint
    /// is set, no genesis is set, or no peer still has the first blocks.
    fetch_snapshot: bool as "BOOL";
    /// Trusted hash of the stakes used to verify that snapshot, needed once the cluster is older than two epochs. Get
    /// it by running `sundog light checkpoint` against a node you trust.
    #[arg(long = "checkpoint", visible_alias = "checkpoints", value_delimiter = ',')]
    checkpoints: Vec<Checkpoint> as "EPOCH:HASH" = Vec::new();
    /// Slots between snapshots, which joining nodes of any client can fetch; snapshots are less frequent if there are
    /// many accounts and, with the default interval and ledger size, while the chain has only votes. 0 disables them.
    snapshot_interval_slots: u64 as "SLOTS" = 100;
    /// Keypair that funds `requestAirdrop`. Without it, airdrops are refused.
    faucet: PathBuf as "FILE";
    /// The address that all sockets bind to and that the node advertises.
    bind_address: IpAddr as "IP" = IpAddr::V4(Ipv4Addr::LOCALHOST);
    /// Gossip addresses of running nodes; the first node of a cluster has none. Repeat the flag, or separate with
    /// commas. A host name stands for all of its addresses, and is resolved again while the node runs.
    #[arg(long = "entrypoint", visible_alias = "entrypoints", value_delimiter = ',', value_parser = resolve)]
    entrypoints: Vec<SocketAddr> as "HOST:PORT" = Vec::new();
    /// Gossip port (UDP). For this and every other port, 0 lets the OS choose. A default port that is busy is replaced by
    /// a free one, except for 8899 and 8900.
    gossip_port: u16 as "PORT" = 8_000;
    /// TVU port for shreds over UDP.
    tvu_port: u16 as "PORT" = 8_001;
    /// TVU port for shreds over QUIC.
    tvu_quic_port: u16 as "PORT" = 8_005;
    /// TPU port for transactions over UDP, one per datagram, as sent by older clients.
    tpu_port: u16 as "PORT" = 8_007;
    /// TPU port for transactions over QUIC.
    tpu_quic_port: u16 as "PORT" = 8_003;
    /// TPU port for votes (UDP).
    tpu_vote_port: u16 as "PORT" = 8_006;
    /// Port for sending repair requests (UDP).
    repair_port: u16 as "PORT" = 8_002;
    /// Port for serving repair requests (UDP).
    serve_repair_port: u16 as "PORT" = 8_004;
    /// Port for JSON-RPC over HTTP.
    rpc_port: u16 as "PORT" = 8_899;
    /// Port for JSON-RPC over WebSocket. Default: the HTTP port plus one, as clients expect, and also 8900 if it is free.
    websocket_port: u16 as "PORT" = 8_900;
    /// Port for Prometheus metrics over HTTP.
    metrics_port: u16 as "PORT" = 8_902;
    /// Port for Yellowstone gRPC. If omitted, gRPC streaming is disabled.
    grpc_port: u16 as "PORT";
    /// Whether to use peers with private and loopback addresses.
    allow_private_addresses: bool as "BOOL" = true;
    /// Number of children per node in the Turbine tree, at least 1. All nodes in a cluster must use the same value, or
    /// they compute different trees and shreds are lost. Default: 200, the protocol's value.
    #[arg(long = "fanout", visible_alias = "turbine-fanout")]
    turbine_fanout: usize as "COUNT";
    /// Number of slots below the root to keep in the ledger; older blocks are purged.
    ledger_slots: u64 as "SLOTS" = 20_000;
    /// Maximum number of data shreds in the ledger (an empty block has 64). The oldest blocks are purged first, but
    /// never the last 512 slots or those since the oldest served root. It replaces the defaults of `ledger-slots`
    /// and `ledger-mib`.
    limit_ledger_size: u64 as "SHREDS";
    /// Maximum ledger size in mebibytes, counting blocks and account history before compression.
    ledger_mib: u32 as "MIB" = 32_768;
    /// Threads for signature verification, execution and erasure coding; 0 means one per core.
    workers: usize as "COUNT" = 0;
    /// Maximum concurrent JSON-RPC connections; at the limit, idle connections are evicted to admit new ones.
    rpc_connections_max: usize as "COUNT" = CONNECTIONS_MAX;
    /// Maximum concurrent WebSocket connections; at the limit, an idle one without a subscription is evicted.
    websockets_max: usize as "COUNT" = CONNECTIONS_MAX;
    /// Maximum bulk sync connections per IP address; further ones are refused. A localnet needs more, because its nodes
    /// share an address.
    sync_connections_per_address: usize as "COUNT" = SyncBounds::default().connections_per_address;
    /// Maximum size of a bulk sync message in bytes; a peer that announces a larger one is refused. All nodes in a
    /// cluster should use the same value.
    sync_frame_bytes_max: usize as "BYTES" = SyncBounds::default().frame_bytes_max;
    /// Maximum bulk sync messages per second per connection; a peer that sends more is refused.
    sync_messages_per_second: u32 as "COUNT" = SyncBounds::default().messages_per_second;
    /// Whether a voting node refuses to start without its tower file. Enable this once the node has voted.
    require_tower: bool as "BOOL" = false;
    /// Whether a node with a missing or stale tower file resumes voting once all known lockouts have expired. It may
    /// violate lockouts of votes that nobody saw. No other instance may be running.
    vote_without_tower: bool as "BOOL" = false;
    /// Whether to sync the tower and the last leader slot to disk before sending our votes and blocks. With `false`,
    /// they survive a process crash but not a machine crash, and a slow disk delays nothing; use it for nodes that
    /// share a machine.
    wait_for_disk: bool as "BOOL" = true;
    /// A slot at which the operators agreed to restart the cluster. Repeat the flag, or separate with commas. The
    /// ledger remembers past hard forks.
    #[arg(long = "hard-fork", visible_alias = "hard-forks", value_delimiter = ',')]
    hard_forks: Vec<u64> as "SLOT";
    /// Wait with this slot as the root until 80 % of the stake is in gossip with this node's shred version.
    wait_for_supermajority: u64 as "SLOT";
    /// The required bank hash at the `wait-for-supermajority` slot; the node refuses to start on a mismatch.
    expected_bank_hash: String as "HASH";
    /// How many slots the node can be behind the cluster's confirmed slot and still report `ok` to health checks.
    health_distance_slots: u64 as "SLOTS" = 32;
    /// The address to advertise if it differs from `bind-address`, for example behind NAT or when binding to all
    /// interfaces. Default: `bind-address`, or the address that an entrypoint sees.
    public_address: IpAddr as "IP";
    /// The required genesis hash; the node refuses to start on a mismatch.
    expected_genesis_hash: String as "HASH";
    /// The required shred version; the node refuses to start on a mismatch.
    expected_shred_version: u16 as "VERSION";
    /// Whether to ask an entrypoint to check this node's ports at startup, and refuse to start if one is unreachable.
    /// Default: true unless `bind-address` is loopback.
    port_check: bool as "BOOL";
    /// Whether to save known peers in the ledger directory and contact them if no entrypoint leads to them.
    known_peers: bool as "BOOL" = true;
    /// Whether to enable fault injection: rules from an operator, or JSON lines on standard input, can block, drop and
    /// delay packets between nodes, and make the node misbehave. For testing only, never in production.
    faults: bool as "BOOL" = false;
    /// The URL at which a localnet serves the accounts of its --fork. Needs a genesis with cheatcodes, and `faucet`.
    fork_source: String as "URL";
    /// Mebibytes of the node's inputs to record from each start, for `sundog replay`; 0 disables recording. A recording
    /// contains the node's private keys.
    record_mib: u32 as "MIB" = 0;
    /// Minimum number of values that gossip pull filters are sized for. A small value lets one datagram cover a small
    /// cluster. Under the 4.4 rules it rises to 65,536 beside other clients, which reject smaller filters.
    gossip_pull_items_min: usize as "COUNT" = 512;
    /// Maximum gossip packets verified per second, from all hosts; further ones are dropped.
    gossip_packets_per_second: u32 as "COUNT" limits of_all;
    /// Maximum gossip packets per second from one verified host (one that has passed a ping check).
    gossip_packets_per_peer: u32 as "COUNT" limits of_peer;
    /// Maximum gossip packets per second from one unverified host (one that has not passed a ping check).
    gossip_packets_per_stranger: u32 as "COUNT" limits of_stranger;
    /// Maximum gossip packets per second from all unverified hosts combined. A packet counts once per 132 bytes, since
    /// each 132 bytes can carry a signature to verify.
    gossip_packets_of_strangers: u32 as "COUNT" limits of_strangers;
    /// Maximum gossip pings answered per second for one host.
    gossip_pings_per_host: u32 as "COUNT" limits pings_of_host;
    /// Maximum gossip pings answered per second for all unverified hosts combined.
    gossip_pings_of_strangers: u32 as "COUNT" limits pings_of_strangers;
    /// Maximum gossip pings answered per second for all verified hosts combined.
    gossip_pings_of_peers: u32 as "COUNT" limits pings_of_peers;
    /// Maximum pull requests served per second for one node.
    gossip_pulls_per_peer: u32 as "COUNT" limits pulls_of_peer;
    /// Maximum prune messages applied per second from one node.
    gossip_prunes_per_peer: u32 as "COUNT" limits prunes_of_peer;
    /// Maximum pings per second triggered by contact infos of unknown nodes from one host.
    gossip_introductions_per_peer: u32 as "COUNT" limits introductions_of_peer;
    /// Maximum pings per second triggered by contact infos of unknown nodes from all unverified hosts combined.
    gossip_introductions_of_strangers: u32 as "COUNT" limits introductions_of_strangers;
    /// Maximum new gossip votes accepted per second from one origin.
    gossip_votes_per_origin: u32 as "COUNT" limits votes_of_origin;
    /// Maximum new EpochSlots values accepted per second from one origin.
    gossip_epoch_slots_per_origin: u32 as "COUNT" limits epoch_slots_of_origin;
    /// Maximum new duplicate proof chunks accepted per second from one origin.
    gossip_duplicates_per_origin: u32 as "COUNT" limits duplicates_of_origin;
    /// Maximum new gossip values of each other kind accepted per second from one origin.
    gossip_values_per_origin: u32 as "COUNT" limits others_of_origin;
}
