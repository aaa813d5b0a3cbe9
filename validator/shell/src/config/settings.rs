//! Every setting, each written once.

use super::{env_name, limits::Limit};
use clap::Args;
use serde::{Deserialize, Serialize};
use std::{
    any::Any,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
};
use sundog_gossip::PacketLimits;
use sundog_light::Checkpoint;
use sundog_node::SyncBounds;

/// Connections of one server: a test suite that sends a thousand calls at once opens as many.
const CONNECTIONS_MAX: usize = 2_048;

/// An address, or the first one of a host name; IPv4 comes first.
fn resolve(text: &str) -> Result<SocketAddr, String> {
    let found = std::net::ToSocketAddrs::to_socket_addrs(text.trim());
    let found = found.map_err(|error| format!("{error}; give HOST:PORT, such as 127.0.0.1:8000"))?;
    found.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| "the host has no address".to_owned())
}

/// Defines [`Settings`] from rows of a help text, a name, a type, the name of a value in the help and, if there is one,
/// a default. From the name come the flag, the environment variable and the key in a file. A row with `limits` sets the
/// rate of this name in [`PacketLimits`], which also has its default.
macro_rules! settings {
    ($(
        $(#[doc = $help:tt])+
        $(#[arg($($arg:tt)*)])?
        $name:ident: $type:ty as $value:literal $(limits $limit:ident)? $(= $default:expr)?;
    )*) => {
        /// What one source sets: the flags and the environment, a file, or the defaults. The method with the
        /// name of a field gives the default where the field is `None`.
        #[derive(Args, Clone, Debug, Default, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
        pub struct Settings {
            $(
                $(#[doc = $help])+
                #[arg(long, env = env_name(stringify!($name)), value_name = $value)]
                $(#[arg($($arg)*)])?
                pub $name: Option<$type>,
            )*
        }

        impl Settings {
            /// The defaults. Keys without one are `None`.
            #[must_use]
            pub fn defaults() -> Self {
                let limits = PacketLimits::default();
                Self {
                    $($($name: Some($default),)?)*
                    $($($name: Some(limits.$limit.per_second),)?)*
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

        /// The settings that limit how much gossip a node processes.
        pub(crate) const LIMITS: &[Limit] = &[$($(
            Limit { name: stringify!($name), setting: |of| of.$name, rate: |of| &mut of.$limit },
        )?)*];
    };
}

settings! {
    /// The node's identity: a keypair file in Solana's JSON format, made by `sundog keygen`.
    identity: PathBuf as "FILE";
    /// The vote account: its keypair file, or its address. Without it the node follows and serves without voting.
    vote_account: PathBuf as "FILE";
    /// Keypair files that may sign votes. The vote account names a voter for each epoch; its own key and the identity are
    /// tried, too. Repeat, or separate by commas.
    #[arg(long = "authorized-voter", visible_alias = "authorized-voters", value_delimiter = ',')]
    authorized_voters: Vec<PathBuf> as "FILE" = Vec::new();
    /// The ledger directory; created if it does not exist. It belongs to one genesis for good.
    ledger: PathBuf as "DIR";
    /// The genesis, made by `sundog genesis`. Without it, it is fetched from a node of the cluster of an entrypoint.
    genesis: PathBuf as "FILE";
    /// Whether a node without a ledger starts from a recent state of its cluster, and not from genesis. Default: if a
    /// checkpoint is given, or no genesis, or if no peer has the first blocks any more.
    fetch_snapshot: bool as "BOOL";
    /// Stands for the stakes by which that state is checked, once the cluster is older than two epochs. `sundog light
    /// checkpoint` prints it for a node that you trust.
    #[arg(long = "checkpoint", visible_alias = "checkpoints", value_delimiter = ',')]
    checkpoints: Vec<Checkpoint> as "EPOCH:HASH" = Vec::new();
    /// A snapshot is taken after so many slots, for nodes of any client that join; less often if there are many
    /// accounts. 0 means never.
    snapshot_interval_slots: u64 as "SLOTS" = 100;
    /// Keypair that pays `requestAirdrop`. Without it airdrops are refused.
    faucet: PathBuf as "FILE";
    /// The address that every socket binds and that is advertised.
    bind_address: IpAddr as "IP" = IpAddr::V4(Ipv4Addr::LOCALHOST);
    /// Gossip addresses of running nodes; the first node of a cluster has none. Repeat, or separate by commas. Flags
    /// and the environment take host names, too.
    #[arg(long = "entrypoint", visible_alias = "entrypoints", value_delimiter = ',', value_parser = resolve)]
    entrypoints: Vec<SocketAddr> as "IP:PORT" = Vec::new();
    /// Port of gossip (UDP); 0 lets the system choose, here and for every port below.
    gossip_port: u16 as "PORT" = 8_000;
    /// Port of shreds over UDP.
    tvu_port: u16 as "PORT" = 8_001;
    /// Port of shreds over QUIC.
    tvu_quic_port: u16 as "PORT" = 8_005;
    /// Port of transactions over UDP, one in a datagram, as old clients send them.
    tpu_port: u16 as "PORT" = 8_007;
    /// Port of transactions over QUIC.
    tpu_quic_port: u16 as "PORT" = 8_003;
    /// Port of votes (UDP).
    tpu_vote_port: u16 as "PORT" = 8_006;
    /// Port from which this node asks for repair (UDP).
    repair_port: u16 as "PORT" = 8_002;
    /// Port on which this node answers repair requests (UDP).
    serve_repair_port: u16 as "PORT" = 8_004;
    /// Port of JSON-RPC over HTTP.
    rpc_port: u16 as "PORT" = 8_899;
    /// Port of JSON-RPC over WebSocket; clients look for it one above the HTTP port.
    websocket_port: u16 as "PORT" = 8_900;
    /// Port of Prometheus metrics over HTTP.
    metrics_port: u16 as "PORT" = 8_902;
    /// Port of Yellowstone gRPC. Without it no streams are served.
    grpc_port: u16 as "PORT";
    /// Whether private and loopback addresses of peers are used.
    allow_private_addresses: bool as "BOOL" = true;
    /// Children of a node in a Turbine tree, at least 1. All nodes of a cluster must agree on it, or the trees that they
    /// compute differ and shreds get lost on the way. Default: as the protocol says, 200.
    turbine_fanout: usize as "COUNT";
    /// Slots of blocks kept in the ledger below the root; older ones are removed.
    ledger_slots: u64 as "SLOTS" = 20_000;
    /// Data shreds kept in the ledger, an empty block having 64: the oldest blocks go before there are more, but never
    /// those of the last 512 slots, or since the oldest root that is served. Default: as many as `ledger-slots` allows.
    limit_ledger_size: u64 as "SHREDS";
    /// The same limit in mebibytes, for blocks and the history of accounts together, before compression.
    ledger_mib: u32 as "MIB" = 32_768;
    /// Threads for signature checks, execution and erasure coding; 0 means one per core.
    workers: usize as "COUNT" = 0;
    /// JSON-RPC connections served at a time; further ones are closed.
    rpc_connections_max: usize as "COUNT" = CONNECTIONS_MAX;
    /// WebSocket connections served at a time; further ones are closed.
    websockets_max: usize as "COUNT" = CONNECTIONS_MAX;
    /// Bulk sync connections that one address may open; further ones are refused. A localnet, whose nodes share an
    /// address, needs more.
    sync_connections_per_address: usize as "COUNT" = SyncBounds::default().connections_per_address;
    /// Bytes of a bulk sync message; a peer that announces a longer one is refused. All nodes of a cluster should agree.
    sync_frame_bytes_max: usize as "BYTES" = SyncBounds::default().frame_bytes_max;
    /// Bulk sync messages that a connection may bring in a second; a peer that sends more is refused.
    sync_messages_per_second: u32 as "COUNT" = SyncBounds::default().messages_per_second;
    /// Whether a voting node refuses to start without its tower file. Say so once it has voted.
    require_tower: bool as "BOOL" = false;
    /// Whether a node whose tower file is lost, or older than its votes on the chain, votes anyway once the lockouts
    /// that can be seen have run out. Votes that nobody saw may be contradicted; no other instance may run.
    vote_without_tower: bool as "BOOL" = false;
    /// Whether votes and own blocks wait until what they promise is on disk. With `false` that survives the death of the
    /// process and not that of the machine, and a slow disk holds nothing up: for nodes that share a machine.
    wait_for_disk: bool as "BOOL" = true;
    /// A slot at which the operators agreed to restart the cluster; may be given several times, or as a list. The ledger
    /// remembers those that it has gone through.
    #[arg(long = "hard-fork", visible_alias = "hard-forks", value_delimiter = ',')]
    hard_forks: Vec<u64> as "SLOT";
    /// Wait at this slot, as the root, until 80 % of the stake is in gossip with this node's shred version.
    wait_for_supermajority: u64 as "SLOT";
    /// The bank hash that the block waited at must have; the node does not start with another.
    expected_bank_hash: String as "HASH";
    /// How far behind the cluster's confirmed slot the node may be and still answer `ok` to health checks.
    health_distance_slots: u64 as "SLOTS" = 32;
    /// The address that others are told to reach this node by, where it is another than `bind-address`: behind a router, or
    /// when every address is bound. Default: `bind-address`, or what an entrypoint sees.
    public_address: IpAddr as "IP";
    /// The hash that the genesis must have; the node does not start with another.
    expected_genesis_hash: String as "HASH";
    /// The shred version that the genesis must give; the node does not start with another.
    expected_shred_version: u16 as "VERSION";
    /// Whether an entrypoint is asked at the start to try this node's ports. If one cannot be reached, it does not start.
    /// Default: unless `bind-address` is loopback.
    port_check: bool as "BOOL";
    /// Whether peers are remembered in the ledger directory, to be asked if no entrypoint leads to them.
    known_peers: bool as "BOOL" = true;
    /// Whether packets between nodes can be blocked, lost and delayed, and the node made to misbehave, by rules that
    /// come as JSON lines on standard input: to rehearse failures, never where it matters.
    faults: bool as "BOOL" = false;
    /// Mebibytes of the node's inputs that are kept from each start on, for `sundog replay`; 0 keeps none. A recording holds
    /// the node's keys.
    record_mib: u32 as "MIB" = 0;
    /// Pull filters of gossip are made for at least this many values. Firedancer refuses filters made for fewer than 65,536;
    /// a small value lets one datagram cover a small cluster.
    gossip_pull_items_min: usize as "COUNT" = 512;
    /// Gossip datagrams a second that are checked, from everybody; further ones are dropped.
    gossip_packets_per_second: u32 as "COUNT" limits of_all;
    /// Gossip datagrams a second from one host that has proven its address.
    gossip_packets_per_peer: u32 as "COUNT" limits of_peer;
    /// Gossip datagrams a second from one host that has not proven its address.
    gossip_packets_per_stranger: u32 as "COUNT" limits of_stranger;
    /// Gossip datagrams a second from all hosts together that have not proven their address. A datagram counts once for
    /// every 132 bytes, since each of these may bring a signature to check.
    gossip_packets_of_strangers: u32 as "COUNT" limits of_strangers;
    /// Gossip pings a second from one host that are answered.
    gossip_pings_per_host: u32 as "COUNT" limits pings_of_host;
    /// Gossip pings a second that are answered, from all hosts that have not proven their address.
    gossip_pings_of_strangers: u32 as "COUNT" limits pings_of_strangers;
    /// Gossip pings a second that are answered, from all hosts that have proven their address.
    gossip_pings_of_peers: u32 as "COUNT" limits pings_of_peers;
    /// Pull requests a second of one node that are answered.
    gossip_pulls_per_peer: u32 as "COUNT" limits pulls_of_peer;
    /// Prune messages a second of one node that are followed.
    gossip_prunes_per_peer: u32 as "COUNT" limits prunes_of_peer;
    /// Contact infos of unknown nodes a second, from one host, for which somebody is pinged.
    gossip_introductions_per_peer: u32 as "COUNT" limits introductions_of_peer;
    /// Contact infos of unknown nodes a second, from all hosts that have not proven their address, for which somebody is
    /// pinged.
    gossip_introductions_of_strangers: u32 as "COUNT" limits introductions_of_strangers;
    /// New votes a second of one node that gossip takes in.
    gossip_votes_per_origin: u32 as "COUNT" limits votes_of_origin;
    /// New epoch slots a second of one node that gossip takes in.
    gossip_epoch_slots_per_origin: u32 as "COUNT" limits epoch_slots_of_origin;
    /// New chunks of duplicate proofs a second of one node that gossip takes in.
    gossip_duplicates_per_origin: u32 as "COUNT" limits duplicates_of_origin;
    /// New values of each other kind a second of one node that gossip takes in.
    gossip_values_per_origin: u32 as "COUNT" limits others_of_origin;
}
