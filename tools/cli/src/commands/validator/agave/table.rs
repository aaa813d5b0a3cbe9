//! What each flag of `agave-validator` does here: those of Agave 4.4, and those that it has dropped since 1.18.
//!
//! Flags that Sundog has under the same name, with the same meaning, need no row.

use self::{Choice::*, Effect::*, Values::*};

/// The words that follow a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Values {
    Zero,
    Optional,
    One,
    Many,
}

/// What a flag does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// It stands for this flag of ours, with its own value.
    Renamed(&'static str),
    /// It stands for this flag of ours, with this value.
    Sets(&'static str, &'static str),
    /// Its effect depends on the rest of the command line.
    Applied(Choice),
    /// It asks for what Sundog does anyway.
    Needless,
    /// It has no effect, for this reason.
    Unused(&'static str),
    /// It sets a capacity that Sundog chooses by itself, as the text says. Zero would close a service, so that is refused.
    Capacity(&'static str),
    /// It restricts something in a way that Sundog cannot. The text says so, and what to do.
    Refused(&'static str),
}

/// What an operator can choose with Agave's flags alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    BindHost,
    BlockstoreSize,
    ConnectionsPerPeer,
    Faucet,
    FullArchives,
    FullRpc,
    FullSnapshotInterval,
    GossipHost,
    IncrementalArchives,
    KnownValidator,
    LedgerSize,
    LogToStderr,
    NoGenesisFetch,
    NoVoteHistory,
    NoVoting,
    OnlyKnownRpc,
    PluginConfig,
    PortRange,
    PrivateRpc,
    RequireTower,
    RpcHost,
    Snapshots,
    StartedFile,
    TowerDirectory,
}

/// The row of a flag, given its name without dashes.
pub(super) fn find(name: &str) -> Option<(Effect, Values)> {
    let row = TABLE
        .iter()
        .find(|(.., names)| names.split(' ').any(|listed| listed == name));
    row.map(|(effect, values, _)| (*effect, *values))
}

const STORAGE: Effect = Unused("Sundog has another database, and keeps everything in the ledger directory");
const SNAPSHOTS: Effect = Unused("Sundog keeps its three newest full snapshots, and manages them by itself");
const THREADS: Effect = Unused("Sundog has one pool of threads, which --workers sizes");
const SCHEDULER: Effect = Unused("Sundog has its own scheduler and replay");
const TRANSPORT: Effect = Unused("Sundog chooses its transports and retries by itself");
pub(super) const ADVERTISED: Effect = Unused("Sundog advertises the ports that it binds, at --public-address");
const INDEXES: Effect = Unused("Sundog always indexes all accounts");
const PLUGINS: Effect = Unused("Sundog loads no plugins; --grpc-port serves Yellowstone gRPC");
const BIGTABLE: Effect = Unused("Sundog uploads nothing, and serves history from its own ledger only");
const DIAGNOSTICS: Effect = Unused("Sundog has other checks and diagnostics; see --metrics-port");

/// Each effect, with the flags that have it.
pub(super) const TABLE: &[(Effect, Values, &str)] = &[
    (Renamed("health-distance-slots"), One, "health-check-slot-distance"),
    (Renamed("public-address"), One, "advertised-ip"),
    (
        Renamed("snapshot-interval-slots"),
        One,
        "incremental-snapshot-interval-slots",
    ),
    (Renamed("tpu-peer"), One, "rpc-send-transaction-tpu-peer"),
    (Renamed("websockets-max"), One, "rpc-pubsub-max-connections"),
    (Sets("allow-private-addresses", "true"), Zero, "allow-private-addr"),
    (Sets("fetch-snapshot", "false"), Zero, "no-snapshot-fetch"),
    (Sets("port-check", "false"), Zero, "no-port-check"),
    (
        Sets("also-send-to-leaders", "true"),
        Zero,
        "rpc-send-transaction-also-leader",
    ),
    (Sets("snapshot-interval-slots", "0"), Zero, "no-snapshots"),
    (Sets("wait-for-vote", "false"), Zero, "no-wait-for-vote-to-start-leader"),
    (Applied(FullArchives), One, "full-snapshot-archive-path"),
    (Applied(IncrementalArchives), One, "incremental-snapshot-archive-path"),
    (Applied(Snapshots), One, "snapshots"),
    (Applied(BindHost), One, "bind-address"),
    (Applied(BlockstoreSize), Optional, "limit-blockstore-size"),
    (Applied(ConnectionsPerPeer), One, "tpu-max-connections-per-peer"),
    (Applied(Faucet), One, "rpc-faucet-address"),
    (Applied(FullRpc), Zero, "full-rpc-api"),
    (Applied(FullSnapshotInterval), One, "full-snapshot-interval-slots"),
    (Applied(GossipHost), One, "gossip-host"),
    (Applied(KnownValidator), Many, "known-validator trusted-validator"),
    (Applied(LedgerSize), Optional, "limit-ledger-size"),
    (Applied(LogToStderr), One, "log"),
    (Applied(NoGenesisFetch), Zero, "no-genesis-fetch"),
    (Applied(NoVoteHistory), Zero, "do-not-require-vote-history"),
    (Applied(NoVoting), Zero, "no-voting"),
    (Applied(OnlyKnownRpc), Zero, "only-known-rpc no-untrusted-rpc"),
    (
        Applied(PluginConfig),
        Many,
        "accountsdb-plugin-config geyser-plugin-config",
    ),
    (Applied(PortRange), One, "dynamic-port-range"),
    (Applied(PrivateRpc), Zero, "private-rpc"),
    (Applied(RequireTower), Optional, "require-tower"),
    (Applied(RpcHost), One, "rpc-bind-address"),
    (Applied(StartedFile), One, "init-complete-file"),
    (Applied(TowerDirectory), One, "tower"),
    (
        Refused("Sundog cannot limit gossip or repair to some validators; omit it, and use a firewall"),
        Many,
        "gossip-validator repair-validator",
    ),
    (
        Refused("Sundog always advertises its ports; omit it, and omit --vote-account to follow without voting"),
        Zero,
        "restricted-repair-only-mode",
    ),
    (
        Refused(
            "Sundog always serves every RPC method; omit it, and keep RPC local with `agave-validator --private-rpc`",
        ),
        Zero,
        "minimal-rpc-api",
    ),
    (
        Refused("Sundog's leaders cannot filter transactions; omit it"),
        Many,
        "filter-keys",
    ),
    (
        Refused("Sundog cannot hold its votes until a slot; omit it, and omit --vote-account until then"),
        One,
        "wait-to-vote-slot",
    ),
    (
        Refused("Sundog cannot halt at a slot; omit it"),
        One,
        "dev-halt-at-slot",
    ),
    (
        Refused("Sundog cannot agree on a restart over gossip; use --hard-fork and --wait-for-supermajority"),
        One,
        "wen-restart wen-restart-coordinator",
    ),
    (
        Refused("Sundog keeps its tower in the ledger directory only; omit it, and copy the tower file to fail over"),
        Many,
        "etcd-cacert-file etcd-cert-file etcd-domain-name etcd-endpoint etcd-key-file",
    ),
    (
        Needless,
        Zero,
        "disable-banking-trace enable-cpi-and-log-storage enable-extended-tx-metadata-storage enable-quic-servers \
         enable-rpc-transaction-history no-check-vote-account no-os-network-limits-test no-poh-speed-test no-xdp \
         rpc-pubsub-enable-block-subscription rpc-pubsub-enable-vote-subscription tpu-enable-udp tpu-use-quic",
    ),
    (
        Unused("Sundog sends no statistics anywhere, and serves its own at --metrics-port"),
        Zero,
        "no-os-cpu-stats-reporting no-os-disk-stats-reporting no-os-memory-stats-reporting \
         no-os-network-stats-reporting",
    ),
    (
        Unused("Sundog writes only full snapshots, but starts from an incremental archive if it finds one"),
        Zero,
        "no-incremental-snapshots",
    ),
    (
        Capacity("`getMultipleAccounts` takes up to 100 accounts"),
        One,
        "rpc-max-multiple-accounts",
    ),
    (
        Capacity("an RPC request may have up to 50 KiB"),
        One,
        "rpc-max-request-body-size",
    ),
    (
        Capacity("the genesis sets the limit for all nodes, which is 10,000 bytes by default"),
        One,
        "log-messages-bytes-limit",
    ),
    (
        Capacity("Sundog has its own limits"),
        One,
        "accounts-index-scan-results-limit-mb max-genesis-archive-unpacked-size rpc-pubsub-max-active-subscriptions \
         rpc-pubsub-max-fragment-size rpc-pubsub-max-in-buffer-capacity rpc-pubsub-max-out-buffer-capacity \
         rpc-pubsub-notification-threads rpc-pubsub-queue-capacity-bytes rpc-pubsub-queue-capacity-items",
    ),
    (
        STORAGE,
        Zero,
        "accounts-db-caching-enabled accounts-db-create-ancient-storage-packed accounts-db-index-hashing \
         accounts-db-mark-obsolete-accounts accounts-db-skip-shrink \
         accounts-db-snapshots-use-experimental-accumulator-hash accounts-db-test-hash-calculation \
         accounts-db-test-skip-rewrites accounts-db-verify-experimental-accumulator-hash accounts-db-verify-index \
         accounts-db-verify-refcounts disable-accounts-disk-index enable-accounts-disk-index enable-accountsdb-repl \
         no-accounts-db-experimental-accumulator-hash no-accounts-db-index-hashing no-accounts-db-snapshots-direct-io \
         no-rocksdb-compaction no-skip-initial-accounts-db-clean rpc-scan-and-fix-roots",
    ),
    (
        STORAGE,
        One,
        "accounts-db-access-storages-method accounts-db-ancient-append-vecs accounts-db-ancient-storage-ideal-size \
         accounts-db-cache-limit-mb accounts-db-hash-calculation-pubkey-bins accounts-db-max-ancient-storages \
         accounts-db-scan-filter-for-shrinking accounts-db-squash-storages-method accounts-db-write-cache-limit \
         accounts-hash-cache-path accounts-hash-interval-slots accounts-index-bins \
         accounts-index-initial-accounts-count accounts-index-limit accounts-index-memory-limit-mb \
         accounts-shrink-optimize-total-space accounts-shrink-ratio accountsdb-repl-bind-address accountsdb-repl-port \
         accountsdb-repl-threads rocksdb-compaction-interval-slots rocksdb-fifo-shred-storage-size \
         rocksdb-ledger-compression rocksdb-max-compaction-jitter-slots rocksdb-perf-sample-interval \
         rocksdb-shred-compaction tower-storage",
    ),
    (
        Unused("Sundog exits if its ledger is damaged; `sundog ledger repair` recovers it"),
        One,
        "wal-recovery-mode",
    ),
    (
        STORAGE,
        Many,
        "account-shrink-path accounts accounts-db-read-cache-limit accounts-db-read-cache-limit-mb accounts-index-path",
    ),
    (SNAPSHOTS, Zero, "incremental-snapshots"),
    (
        SNAPSHOTS,
        One,
        "maximum-full-snapshots-to-retain \
         maximum-incremental-snapshots-to-retain maximum-local-snapshot-age maximum-snapshot-download-abort \
         maximum-snapshots-to-retain minimal-snapshot-download-speed snapshot-archive-format snapshot-compression \
         snapshot-packager-niceness-adjustment snapshot-version snapshot-zstd-compression-level \
         use-snapshot-archives-at-startup",
    ),
    (THREADS, Zero, "cuda replay-slots-concurrently"),
    (
        THREADS,
        One,
        "accounts-db-background-threads accounts-db-clean-threads accounts-db-foreground-threads \
         accounts-db-hash-threads accounts-index-flush-threads block-production-num-workers \
         experimental-poh-pinned-cpu-core experimental-replay-arenas ip-echo-server-threads poh-hashes-per-batch \
         poh-pinned-cpu-core rayon-global-threads replay-forks-threads replay-transactions-threads \
         rocksdb-compaction-threads rocksdb-flush-threads rpc-blocking-threads rpc-niceness-adjustment \
         rpc-pubsub-worker-threads rpc-threads tpu-sigverify-threads tpu-transaction-forward-receive-threads \
         tpu-transaction-receive-threads tpu-vote-transaction-receive-threads tvu-bls-shred-sigverify-threads \
         tvu-receive-threads tvu-retransmit-threads tvu-shred-sigverify-threads unified-scheduler-handler-threads",
    ),
    (
        SCHEDULER,
        Zero,
        "delay-leader-block-for-pending-fork enable-scheduler-bindings no-delay-leader-block-for-pending-fork \
         process-ledger-before-services skip-poh-verify skip-startup-ledger-verification",
    ),
    (
        SCHEDULER,
        One,
        "block-production-method block-production-pacing-fill-time-millis block-verification-method \
         transaction-structure",
    ),
    (
        TRANSPORT,
        Zero,
        "experimental-retransmit-xdp-zero-copy use-connection-cache xdp-zero-copy",
    ),
    (
        Unused("Sundog always accepts transactions over QUIC"),
        Zero,
        "disable-quic-servers tpu-disable-quic",
    ),
    (
        TRANSPORT,
        One,
        "experimental-retransmit-xdp-cpu-cores experimental-retransmit-xdp-interface num-quic-endpoints \
         num-votor-endpoints rpc-send-batch-ms rpc-send-batch-size rpc-send-leader-count \
         rpc-send-transaction-retry-pool-max-size tpu-coalesce-ms tpu-connection-pool-size \
         tpu-vortexor-receiver-address vote-use-quic xdp-cpu-cores xdp-interface",
    ),
    (
        Unused("Sundog resends a transaction every five slots, and only the request's `maxRetries` sets a lower limit"),
        One,
        "rpc-send-default-max-retries rpc-send-retry-ms rpc-send-service-max-retries",
    ),
    (
        ADVERTISED,
        One,
        "public-rpc-address public-tpu-address public-tpu-forwards-address public-tvu-address tpu-host-addr \
         tvu-host-addr",
    ),
    (INDEXES, Many, "account-index"),
    (
        Unused("Sundog has no such index, so it also serves the scans that Agave would refuse for these keys"),
        Many,
        "account-index-exclude-key account-index-include-key",
    ),
    (PLUGINS, Zero, "geyser-plugin-always-enabled"),
    (
        BIGTABLE,
        Zero,
        "enable-bigtable-ledger-upload enable-rpc-bigtable-ledger-storage",
    ),
    (
        BIGTABLE,
        One,
        "rpc-bigtable-app-profile-id rpc-bigtable-instance-name rpc-bigtable-max-message-size rpc-bigtable-timeout",
    ),
    (
        DIAGNOSTICS,
        Zero,
        "partitioned-epoch-rewards-compare-calculation partitioned-epoch-rewards-force-enable-single-slot",
    ),
    (
        Unused("Sundog does not compare its accounts with the known validators'"),
        Zero,
        "halt-on-known-validators-accounts-hash-mismatch halt-on-trusted-validators-accounts-hash-mismatch",
    ),
    (
        Unused("preflight always fails while the node is unhealthy; a client can pass `skipPreflight`"),
        Zero,
        "skip-preflight-health-check",
    ),
    (
        Unused("Sundog does not ask another node about its vote account before it starts"),
        One,
        "check-vote-account",
    ),
    (DIAGNOSTICS, Optional, "enable-banking-trace"),
    (DIAGNOSTICS, One, "contact-debug-interval"),
    (DIAGNOSTICS, Many, "debug-key"),
    (
        Unused("Sundog prefers peers by their stake alone"),
        Many,
        "repair-whitelist",
    ),
    (
        Unused("Sundog sends its votes to up to 64 unstaked peers, which you cannot choose"),
        Many,
        "votor-peer-overrides",
    ),
    (
        Unused("Sundog reads keys from files only"),
        Zero,
        "skip-seed-phrase-validation",
    ),
    (
        Unused("Sundog has only the current RPC methods"),
        Zero,
        "enable-rpc-obsolete_v1_7",
    ),
];
