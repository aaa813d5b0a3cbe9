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
    net::{IpAddr, Ipv4Addr},
    ops::Range,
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

/// Defines [`Settings`] from rows of a help text, a name, a type, the name of a value in the help and, if there is one, a
/// default. From the name come the flag, the environment variable and the key in a file. A row with `limits` sets the
/// rate of this name in [`PacketLimits`], which also has its default.
macro_rules! settings {
    (
        $(
            $(#[doc = $help:tt])+
            $(#[arg($($arg:tt)*)])?
            $name:ident: $type:ty as $value:literal $(limits $limit:ident)? $(= $default:expr)?;
        )*
        @unnamed
        $($(#[doc = $about:tt])+ $unnamed:ident: $unnamed_type:ty $(= $unnamed_default:expr)?;)*
    ) => {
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
            $(
                $(#[doc = $about])+
                #[arg(skip)]
                #[serde(skip)]
                pub $unnamed: Option<$unnamed_type>,
            )*
        }

        impl Settings {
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
                Self { $($name: self.$name.or(below.$name),)* $($unnamed: self.$unnamed.or(below.$unnamed),)* }
            }

            /// The paths that a file can have.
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

            $($(getter!($name: $type = $default);)?)*
            $($(getter!($unnamed: $unnamed_type = $unnamed_default);)?)*
        }

        /// The settings that limit how much gossip a node processes.
        pub(crate) const LIMITS: &[Limit] = &[$($(
            Limit { name: stringify!($name), setting: |of| of.$name, rate: |of| &mut of.$limit },
        )?)*];
    };
}

macro_rules! getter {
    ($name:ident: $type:ty = $default:expr) => {
        /// What holds: the value of this setting, or its default.
        #[must_use]
        pub fn $name(&self) -> $type {
            self.$name.as_ref().map_or_else(|| $default, ToOwned::to_owned)
        }
    };
}

/// How a log is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    Text,
    Json,
}

/// Whose rules a TPU follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum TpuMode {
    Open,
    Agave,
}

settings! {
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
    #[arg(long = "entrypoint", visible_alias = "entrypoints", value_delimiter = ',')]
    entrypoints: Vec<Entrypoint> as "HOST:PORT" = Vec::new();
    /// Gossip port (UDP). For this and every other port, 0 lets the OS choose. A default port that is busy is replaced by
    /// a free one, except for 8899 and 8900.
    gossip_port: u16 as "PORT" = 8_000;
    /// TVU port for shreds over UDP.
    tvu_port: u16 as "PORT" = 8_001;
    /// TVU port for shreds over QUIC.
    tvu_quic_port: u16 as "PORT" = 8_005;
    /// TPU port for transactions over UDP, one per datagram, as sent by older clients. Under Agave's rules, it takes
    /// forwarded transactions over QUIC instead.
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
    /// Port for JSON-RPC over WebSocket. Default: the HTTP port plus one, as clients expect.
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
    /// Whether to send shreds over plain UDP, as Agave does, instead of QUIC. UDP does not slow down for a full link.
    /// Default: false.
    shreds_over_udp: bool as "BOOL" = false;
    /// Number of slots below the root to keep in the ledger; older blocks are purged. Default: no limit.
    ledger_slots: u64 as "SLOTS";
    /// Maximum number of data shreds in the ledger (an empty block has 64). The oldest blocks are purged first, but
    /// never the last 512 slots or those since the oldest served root. It replaces the default of `ledger-mib`.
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
    /// Whether a node that has just started skips its leader slots until one of its votes has landed, under Tower BFT.
    /// Set it to `false` on a node that only fills the slots of a validator's old identity.
    wait_for_vote: bool as "BOOL" = true;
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
    /// Default: true unless `bind-address` is loopback or the entrypoint is on this machine.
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
    /// Maximum number of peers to keep QUIC connections with, preferring entrypoints and then stake. The others get
    /// shreds and transactions over UDP. Clients, bulk sync and Alpenglow's votes do not count. Default: no limit.
    max_peers: usize as "COUNT";
    /// How the TPU treats senders. `open` relays everybody's transactions to the leaders. `agave` has Agave's rules: only
    /// QUIC, quotas by stake, and no relaying without `staked-nodes-overrides`. Default: open, or agave under the name
    /// `agave-validator`.
    tpu_rules: TpuMode as "RULES";
    /// A YAML file that gives stake to senders on the TPU: `staked_map_id: {ADDRESS: LAMPORTS}`. Under Agave's rules, it
    /// also makes the node relay the transactions of staked senders.
    staked_nodes_overrides: PathBuf as "FILE";
    /// QUIC TPUs that get the transactions of this node's JSON-RPC clients in place of the leaders, such as a validator
    /// that lends this node stake. Repeat the flag, or separate with commas. Default: none.
    #[arg(long = "tpu-peer", visible_alias = "tpu-peers", value_delimiter = ',')]
    tpu_peers: Vec<String> as "HOST:PORT" = Vec::new();
    /// Whether those transactions go to the leaders as well as to `tpu-peers`.
    also_send_to_leaders: bool as "BOOL" = false;
    /// The TPU's capacity under Agave's rules, in streams per millisecond. The quotas shrink as the load nears it, which
    /// takes a value of about 5 on a laptop. Default: 500.
    tpu_max_streams_per_ms: u64 as "COUNT";
    /// New TPU connections per minute from one IP address, under Agave's rules. Ten times as many may come at once.
    /// Default: 8.
    tpu_max_connections_per_ipaddr_per_minute: u32 as "COUNT";
    /// TPU connections of one staked identity, under Agave's rules. Default: 16.
    tpu_max_connections_per_staked_peer: usize as "COUNT";
    /// TPU connections of one unstaked IP address, under Agave's rules. Default: 8.
    tpu_max_connections_per_unstaked_peer: usize as "COUNT";
    /// TPU connections of all staked senders, under Agave's rules. Default: 2000.
    tpu_max_staked_connections: usize as "COUNT";
    /// TPU connections of all unstaked senders, under Agave's rules; 0 refuses them. Default: 3000.
    tpu_max_unstaked_connections: usize as "COUNT";
    /// Connections of all staked senders to the forwards port, under Agave's rules. Default: 5000.
    tpu_max_fwd_staked_connections: usize as "COUNT";
    /// Connections of all unstaked senders to the forwards port, under Agave's rules. Default: 0, which refuses them.
    tpu_max_fwd_unstaked_connections: usize as "COUNT";
    /// UDP addresses that get a copy of every shred of this node's own blocks. Repeat the flag, or separate with commas.
    /// With it on every leader, a reader gets the whole chain.
    #[arg(long = "shred-receiver-address", visible_alias = "shred-receiver-addresses", value_delimiter = ',')]
    shred_receiver_addresses: Vec<String> as "HOST:PORT" = Vec::new();
    /// UDP addresses that get a copy of every shred that this node receives through Turbine from other leaders.
    #[arg(long = "shred-retransmit-receiver-address", visible_alias = "shred-retransmit-receiver-addresses", value_delimiter = ',')]
    shred_retransmit_receiver_addresses: Vec<String> as "HOST:PORT" = Vec::new();
    /// Refuse these cheatcodes and `requestAirdrop` for as long as the node runs. `all` names every one.
    #[arg(value_delimiter = ',')]
    lock_cheatcodes: Vec<String> as "METHODS" = Vec::new();
    /// The format of the log: `text`, or `json` for one object on each line. Default: text.
    log_format: LogFormat as "FORMAT" = LogFormat::Text;
    /// Size in mebibytes at which the file of --log is rotated to FILE.1, or to the next number if another program has
    /// written that. 0 leaves rotation to such a program. Default: 32, or 0 under the name `agave-validator`.
    log_mib: u32 as "MIB";
    /// Whether all validators of the cluster run on this machine. They then share a clock, which stops while one of them is
    /// slow. They must run as one user, and in one container if any. Otherwise a slow leader is skipped, as on Solana.
    /// Default: false.
    shared_machine: bool as "BOOL" = false;
    /// The address of a key whose `sundog console` may command this node over mutual TLS. Faults also need `faults`.
    /// Repeat the flag, or separate with commas. Default: none, and the operator port stays closed.
    #[arg(long = "operator", visible_alias = "operators", value_delimiter = ',')]
    operators: Vec<OperatorAddress> as "ADDRESS" = Vec::new();
    /// Port for an operator's orders (TCP). Default: 8903, or a free port if that is busy.
    operator_port: u16 as "PORT";
    /// A faucet that signs this node's airdrops, so that it needs no `faucet` key: a console's --faucet-port, or
    /// `solana-faucet`.
    faucet_address: HostPort as "SERVER:PORT";

    // Only Agave's flags set the rest, so they have no flag, variable or key of their own.
    @unnamed
    /// Where to look for snapshot archives, besides the ledger directory.
    archive_directories: Vec<PathBuf> = Vec::new();
    /// Where the node's own archives appear as well, for Agave's scripts.
    exported_archives: PathBuf;
    /// A file to create once the node serves clients.
    started_file: PathBuf;
    /// Whether to refuse to start without a tower file if the vote account has voted.
    requires_tower_once_voted: bool = false;
    /// Whether to leave the JSON-RPC and WebSocket addresses out of gossip.
    hides_rpc: bool = false;
    /// Where JSON-RPC and its WebSockets listen, instead of `bind-address`.
    rpc_bind_address: IpAddr;
    /// Where the metrics listen, instead of `bind-address`.
    metrics_bind_address: IpAddr;
    /// Where gRPC listens, instead of JSON-RPC's address.
    grpc_bind_address: IpAddr;
    /// The ports that peer sockets without a fixed port must use.
    port_range: Range<u16>;
    /// The ports that they use without such a range, if their default port is busy.
    fallback_port_range: Range<u16>;
}
