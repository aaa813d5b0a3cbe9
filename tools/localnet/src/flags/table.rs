//! Every option of a start, each described once.
//!
//! Clap knows how an option is spelled and parsed. This table knows the rest, and no command line parses while an option
//! lacks its row.

use std::fmt;

/// What an option's values are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value {
    /// Numbers or names, or nothing for a switch.
    Plain,
    /// Any of them may name an existing file.
    Path,
    /// A file that may not exist yet.
    NewPath,
    /// A built-in profile, or a file.
    Profile,
    /// A URL, which may hold an API key. It never reaches a message, a file or another command line.
    Secret,
    /// Something to fetch from `--url`.
    Cloned,
    /// The fewest and the most values of a test validator's flag that has no effect here, and the reason.
    Unused(usize, usize, &'static str),
}

/// What a later start in the same directory does with an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resume {
    /// The genesis has it, so only `--reset` changes it.
    Genesis,
    /// The same, but the genesis does not show it, so `plan.json` has its fingerprint.
    Fingerprint,
    /// A setting of the localnet, which stays until it gets a new value or is forgotten. A new option has this.
    Kept,
    /// The same for a setting of every node.
    KeptOnNodes,
    /// It stays until it gets a new value.
    Permanent,
    /// It lasts for one run, for this reason, and the next start names it as left out. Only an option that cannot change
    /// an app's result may have this.
    OneRun(&'static str),
    /// It only concerns the command that has it, and reaches no node.
    Command,
}

/// What `sundog test` does with an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnderTest {
    /// Each run's localnet gets it.
    Passed,
    /// The same, and the runner then leaves the slot time alone.
    SetsSlots,
    /// Every run has it anyway.
    Implied,
    /// The runner carries it out itself.
    Own,
    /// It makes no sense for a temporary cluster.
    Refused,
    /// It is left out with a notice. A port, for example, could not be shared by the clusters of a search.
    Dropped,
}

impl UnderTest {
    /// Whether a run's localnet gets the option.
    pub const fn is_passed(self) -> bool {
        matches!(self, Self::Passed | Self::SetsSlots)
    }
}

/// The description of an option.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The long name, without its dashes.
    pub name: &'static str,
    pub value: Value,
    pub resume: Resume,
    /// When `sundog test` is given the option.
    pub from_user: UnderTest,
    /// When a suite under `sundog test` starts a validator with it.
    pub from_suite: UnderTest,
    /// The environment variable that applies if the flag is absent.
    pub variable: Option<&'static str>,
}

macro_rules! flags {
    ($($flag:ident $name:literal $value:expr, $resume:expr, $user:ident, $suite:ident $(, $variable:literal)?;)*) => {
        /// An option of a start. It displays as its flag.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Flag { $($flag),* }

        impl Flag {
            /// Every option, in the table's order.
            pub fn all() -> impl Iterator<Item = Self> {
                [$(Self::$flag),*].into_iter()
            }

            /// The option's description.
            pub fn row(self) -> Row {
                use {Resume::*, Value::*};
                match self {
                    $(Self::$flag => Row {
                        name: $name,
                        value: $value,
                        resume: $resume,
                        from_user: UnderTest::$user,
                        from_suite: UnderTest::$suite,
                        variable: [$($variable)?].first().copied(),
                    },)*
                }
            }
        }
    };
}

const PORT: &str = "scripts expect the default ports";
const ADDRESS: &str = "a copied directory must not open the machine to its network";
const RECORDING: &str = "each new recording evicts an old one";

const ADDRESSES: &str =
    "the nodes advertise the address that they listen on; for other machines to join, pass it as --bind-address";
const AIRDROPS: &str = "every node serves airdrops over JSON-RPC, and limits no client";
const ALWAYS_ON: &str = "blockSubscribe and voteSubscribe are always on";
const BIGTABLE: &str = "each node stores blocks in its own ledger";
const INDEXES: &str = "accounts are always indexed by program, owner and mint";
const PUBSUB: &str = "docs/reference/compatibility.md lists the subscriptions and their limits";
const RULES: &str = "all nodes must follow the protocol's rules, or they would diverge";
const SCHEDULER: &str = "external schedulers are not supported";

flags! {
    // option, name, value, resume, under `sundog test` from the user and from a suite, variable
    Dir     "dir"     Plain,  Command, Refused, Own;
    Reset   "reset"   Plain,  Command, Implied, Own;
    Forget  "forget"  Plain,  Command, Refused, Passed;
    Seconds "seconds" Plain,  Command, Refused, Dropped;
    Wait    "wait"    Plain,  Command, Refused, Own;
    Awaited "awaited" Plain,  Command, Refused, Own;
    NoTui   "no-tui"  Plain,  Command, Implied, Own;
    Quiet   "quiet"   Plain,  Command, Implied, Own;
    Url     "url"     Secret, Command, Passed,  Passed;

    RpcPort              "rpc-port"               Plain, OneRun(PORT),      Own,     Own;
    WebsocketPort        "websocket-port"         Plain, OneRun(PORT),      Refused, Own;
    TpuQuicPort          "tpu-quic-port"          Plain, OneRun(PORT),      Passed,  Passed;
    GeyserPluginConfig   "geyser-plugin-config"   Path,  OneRun(PORT),      Passed,  Passed;
    GossipPort           "gossip-port"            Plain, OneRun(PORT),      Dropped, Dropped;
    DynamicPortRange     "dynamic-port-range"     Plain, OneRun(PORT),      Dropped, Dropped;
    FaucetPort           "faucet-port"            Plain, OneRun(PORT),      Dropped, Dropped;
    DashboardPort        "dashboard-port"         Plain, OneRun(PORT),      Refused, Dropped;
    DashboardBindAddress "dashboard-bind-address" Plain, OneRun(ADDRESS),   Refused, Dropped;
    BindAddress          "bind-address"           Plain, OneRun(ADDRESS),   Refused, Own,    "SUNDOG_BIND_ADDRESS";
    Record               "record"                 Plain, OneRun(RECORDING), Refused, Passed, "SUNDOG_RECORD_MIB";

    TpuRules             "tpu-rules"                                 Plain, Kept, Passed, Passed, "SUNDOG_TPU_RULES";
    StakedNodesOverrides "staked-nodes-overrides"                    Path,  Kept, Passed, Passed;
    TpuStreams           "tpu-max-streams-per-ms"                    Plain, Kept, Passed, Passed;
    TpuConnectionRate    "tpu-max-connections-per-ipaddr-per-minute" Plain, Kept, Passed, Passed;
    ShredReceiverAddress "shred-receiver-address"                    Plain, Kept, Passed, Passed;

    SharedMachine       "shared-machine"        Plain,   Kept,        Passed,  Passed,  "SUNDOG_SHARED_MACHINE";
    Watch               "watch"                 NewPath, Kept,        Refused, Dropped;
    LockCheatcodes      "lock-cheatcodes"       Plain,   Kept,        Passed,  Passed;
    Fork                "fork"                  Secret,  Kept,        Passed,  Passed;
    ForkCache           "fork-cache"            NewPath, Kept,        Passed,  Passed;
    Conditions          "conditions"            Profile, Kept,        Own,     Dropped;
    Faults              "faults"                Plain,   Kept,        Implied, Own;
    Fanout              "fanout"                Plain,   KeptOnNodes, Passed,  Passed,  "SUNDOG_TURBINE_FANOUT";
    Regions             "regions"               Plain,   KeptOnNodes, Passed,  Passed;
    LimitLedgerSize     "limit-ledger-size"     Plain,   KeptOnNodes, Passed,  Passed,  "SUNDOG_LIMIT_LEDGER_SIZE";
    LimitBlockstoreSize "limit-blockstore-size" Plain,   KeptOnNodes, Passed,  Passed;
    LedgerSlots         "ledger-slots"          Plain,   KeptOnNodes, Passed,  Passed,  "SUNDOG_LEDGER_SLOTS";
    LedgerMib           "ledger-mib"            Plain,   KeptOnNodes, Passed,  Passed,  "SUNDOG_LEDGER_MIB";
    Agave               "agave"                 Path,    Permanent,   Passed,  Passed;

    SlotMs            "slot-ms"            Plain, Genesis, SetsSlots, SetsSlots;
    Fast              "fast"               Plain, Genesis, SetsSlots, SetsSlots;
    TicksPerSlot      "ticks-per-slot"     Plain, Genesis, SetsSlots, SetsSlots;
    Like              "like"               Plain, Genesis, SetsSlots, SetsSlots;
    Validators        "validators"         Plain, Genesis, Passed,    Passed;
    Stakes            "stakes"             Plain, Genesis, Passed,    Passed;
    HashesPerTick     "hashes-per-tick"    Plain, Genesis, Passed,    Passed;
    SlotsPerEpoch     "slots-per-epoch"    Plain, Genesis, Passed,    Passed;
    Inflation         "inflation"          Plain, Genesis, Passed,    Passed;
    InflationFixed    "inflation-fixed"    Plain, Genesis, Passed,    Passed;
    LamportsPerByte   "lamports-per-byte"  Plain, Genesis, Passed,    Passed;
    GenesisHash       "genesis-hash"       Plain, Genesis, Passed,    Passed;
    Rules             "rules"              Plain, Genesis, Passed,    Passed;
    ActivateFeature   "activate-feature"   Plain, Genesis, Passed,    Passed;
    DeactivateFeature "deactivate-feature" Plain, Genesis, Passed,    Passed;
    Alpenglow         "alpenglow"          Plain, Genesis, Passed,    Passed;
    Rotor             "rotor"              Plain, Genesis, Passed,    Passed;

    Clock                       "clock"                         Plain, Genesis, Passed, Passed;
    ComputeUnitLimit            "compute-unit-limit"            Plain, Genesis, Passed, Passed;
    LogMessagesBytesLimit       "log-messages-bytes-limit"      Plain, Genesis, Passed, Passed;
    BlockhashBlocks             "blockhash-blocks"              Plain, Genesis, Passed, Passed;
    Instant                     "instant"                       Plain, Genesis, Passed, Passed;
    Cheatcodes                  "cheatcodes"                    Plain, Genesis, Passed, Passed;
    Reads                       "reads"                         Plain, Genesis, Passed, Passed;
    ConfirmSends                "confirm-sends"                 Plain, Genesis, Passed, Passed;
    PaceConfirmations           "pace-confirmations"            Plain, Genesis, Passed, Passed;
    SkipSignatureVerification   "skip-signature-verification"   Plain, Genesis, Passed, Passed;
    DisableInstructionProfiling "disable-instruction-profiling" Plain, Genesis, Passed, Passed;

    BpfProgram                  "bpf-program"                     Path,   Genesis,     Passed, Passed;
    UpgradeableProgram          "upgradeable-program"             Path,   Genesis,     Passed, Passed;
    Account                     "account"                         Path,   Genesis,     Passed, Passed;
    AccountDir                  "account-dir"                     Path,   Genesis,     Passed, Passed;
    Snapshot                    "snapshot"                        Path,   Genesis,     Passed, Passed;
    Airdrop                     "airdrop"                         Path,   Genesis,     Passed, Passed;
    Mint                        "mint"                            Path,   Genesis,     Passed, Passed;
    Config                      "config"                          Path,   Fingerprint, Passed, Passed;
    AirdropLamports             "airdrop-lamports"                Plain,  Genesis,     Passed, Passed;
    FaucetSol                   "faucet-sol"                      Plain,  Genesis,     Passed, Passed;
    Clone                       "clone"                           Cloned, Genesis,     Passed, Passed;
    CloneUpgradeableProgram     "clone-upgradeable-program"       Cloned, Genesis,     Passed, Passed;
    CloneWithData               "clone-with-data"                 Cloned, Genesis,     Passed, Passed;
    DeepCloneAddressLookupTable "deep-clone-address-lookup-table" Cloned, Genesis,     Passed, Passed;
    WarpSlot                    "warp-slot"                       Cloned, Genesis,     Passed, Passed;
    MaybeClone                  "maybe-clone"                     Cloned, Fingerprint, Passed, Passed;
    CloneFeatureSet             "clone-feature-set"               Cloned, Fingerprint, Passed, Passed;

    AccountIndex                "account-index"                        Unused(1, 99, INDEXES),  Command, Passed, Passed;
    AdvertisedIp                "advertised-ip"                        Unused(1, 1, ADDRESSES), Command, Passed, Passed;
    GossipHost                  "gossip-host"                          Unused(1, 1, ADDRESSES), Command, Passed, Passed;
    BigtableLedgerUpload        "enable-bigtable-ledger-upload"        Unused(0, 0, BIGTABLE),  Command, Passed, Passed;
    BigtableLedgerStorage       "enable-rpc-bigtable-ledger-storage"   Unused(0, 0, BIGTABLE),  Command, Passed, Passed;
    BigtableAppProfileId        "rpc-bigtable-app-profile-id"          Unused(1, 1, BIGTABLE),  Command, Passed, Passed;
    BigtableInstance            "rpc-bigtable-instance"                Unused(1, 1, BIGTABLE),  Command, Passed, Passed;
    SchedulerBindings           "enable-scheduler-bindings"            Unused(0, 0, SCHEDULER), Command, Passed, Passed;
    FaucetPerRequestSolCap      "faucet-per-request-sol-cap"           Unused(0, 1, AIRDROPS),  Command, Passed, Passed;
    FaucetPerTimeSolCap         "faucet-per-time-sol-cap"              Unused(0, 1, AIRDROPS),  Command, Passed, Passed;
    FaucetTimeSliceSecs         "faucet-time-slice-secs"               Unused(1, 1, AIRDROPS),  Command, Passed, Passed;
    Log                         "log"                                  Plain,                   Command, Dropped, Dropped;
    BlockSubscription           "rpc-pubsub-enable-block-subscription" Unused(0, 0, ALWAYS_ON), Command, Passed, Passed;
    VoteSubscription            "rpc-pubsub-enable-vote-subscription"  Unused(0, 0, ALWAYS_ON), Command, Passed, Passed;
    MaxActiveSubscriptions      "rpc-pubsub-max-active-subscriptions"  Unused(1, 1, PUBSUB),    Command, Passed, Passed;
    NotificationThreads         "rpc-pubsub-notification-threads"      Unused(1, 1, PUBSUB),    Command, Passed, Passed;
    QueueCapacityBytes          "rpc-pubsub-queue-capacity-bytes"      Unused(1, 1, PUBSUB),    Command, Passed, Passed;
    QueueCapacityItems          "rpc-pubsub-queue-capacity-items"      Unused(1, 1, PUBSUB),    Command, Passed, Passed;
    WorkerThreads               "rpc-pubsub-worker-threads"            Unused(1, 1, PUBSUB),    Command, Passed, Passed;
    TransactionAccountLockLimit "transaction-account-lock-limit"       Unused(1, 1, RULES),     Command, Passed, Passed;
}

impl Flag {
    /// Whether its value is a list with commas.
    pub(crate) const fn takes_list(self) -> bool {
        matches!(
            self,
            Self::Forget | Self::LockCheatcodes | Self::Regions | Self::ShredReceiverAddress
        )
    }

    /// The option with this long name, with or without its dashes.
    pub fn named(name: &str) -> Option<Self> {
        let name = name.trim_start_matches("--");
        Self::all().find(|flag| flag.row().name == name)
    }

    /// The option whose setting this one changes. Agave 4 only counts the ledger's limit differently.
    pub fn setting(self) -> Self {
        if self == Self::LimitBlockstoreSize {
            Self::LimitLedgerSize
        } else {
            self
        }
    }

    /// Whether `--forget` turns it off.
    pub(crate) fn can_be_forgotten(self) -> bool {
        matches!(self.row().resume, Resume::Kept | Resume::KeptOnNodes)
    }
}

impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--{}", self.row().name)
    }
}
