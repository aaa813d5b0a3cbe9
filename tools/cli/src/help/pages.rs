//! What `-h` shows of the largest commands, and the examples of commands that bring none.

/// Subcommands and options that serve one task.
pub(crate) struct Group {
    pub heading: &'static str,
    /// These each get a row with their first sentence.
    pub rows: &'static str,
    /// These are only named, after a label.
    pub lists: &'static [(&'static str, &'static str)],
}

/// In a list, this stands for the subcommands that the page names nowhere else.
pub(crate) const REST: &str = "*";

impl Group {
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        let lists = self.lists.iter().map(|(_, names)| *names);
        lists
            .chain([self.rows])
            .flat_map(str::split_whitespace)
            .filter(|name| *name != REST)
    }
}

const fn rows(heading: &'static str, rows: &'static str) -> Group {
    Group {
        heading,
        rows,
        lists: &[],
    }
}

const fn lists(heading: &'static str, lists: &'static [(&'static str, &'static str)]) -> Group {
    Group {
        heading,
        rows: "",
        lists,
    }
}

/// The pages that are grouped by hand. What a page does not name is left to `--help`.
pub(crate) const GROUPED: &[(&str, &[Group])] = &[
    ("sundog", SUNDOG),
    ("sundog localnet", LOCALNET),
    ("sundog test", TEST),
    ("sundog validator", VALIDATOR),
    ("sundog genesis", GENESIS),
    ("sundog surfpool start", SURFPOOL),
    ("sundog ledger", LEDGER),
    ("sundog sim", SIM),
    ("sundog sim network", SIM_NETWORK),
    ("sundog scenario run", SCENARIO_RUN),
    ("sundog bench", BENCH),
];

pub(crate) const SUNDOG: &[Group] = &[
    rows(
        "Start a cluster and watch its mechanisms",
        "localnet status trace gulfstream poh turbine gossip tower forks monitor",
    ),
    rows("Rehearse failures", "scenario sim"),
    rows("Build and test an app", "airdrop explain test coverage compare anchor"),
    lists(
        "More",
        &[
            ("Index and verify", "export light"),
            ("Run validators", "validator console genesis keygen stake ledger"),
            ("Other", REST),
        ],
    ),
];

const LOCALNET: &[Group] = &[
    rows("Everyday commands", "start stop status airdrop dashboard logs"),
    Group {
        heading: "Options for starting",
        rows: "--instant --fast --validators --alpenglow --cheatcodes --fork --conditions --faults --reset --rpc-port --dir",
        lists: &[("Load at genesis", "--bpf-program --account --clone --snapshot")],
    },
    lists(
        "More commands",
        &[
            ("Nodes", "kill restart pause resume add set-identity client"),
            ("Faults", "partition link lag skip equivocate flood congest heal"),
            ("State", "save restore export-snapshot save-dashboard"),
            (
                "Cheatcodes",
                "set-account set-token-account write-program time-travel activate-feature",
            ),
        ],
    ),
];

/// The commands in `sundog localnet --help`.
pub(crate) const LOCALNET_COMMANDS: &[Group] = &[
    rows("Everyday commands", "start stop status airdrop dashboard logs"),
    rows("Nodes", "kill restart pause resume add set-identity client"),
    rows("Faults", REST),
    rows("State", "save restore save-dashboard"),
    rows(
        "Cheatcodes",
        "set-account set-token-account reset-account write-program set-program-authority time-travel pause-clock \
         resume-clock activate-feature export-snapshot",
    ),
];

const TEST: &[Group] = &[
    rows("What to run", "command --conditions --product --test --budget --inject"),
    rows("In CI", "--shard --report --strict --timeout"),
];

const VALIDATOR: &[Group] = &[
    rows("Keys and storage", "--identity --vote-account --ledger"),
    rows("Join a cluster", "--entrypoint --genesis --expected-genesis-hash"),
    rows("Serve", "--bind-address --gossip-port --rpc-port --grpc-port"),
    rows("Operate", "--config --log set-identity wait-for-restart-window"),
];

const GENESIS: &[Group] = &[
    rows("Validators and output", "--validator --faucet --out --force"),
    rows("Chain", "--slot-ms --slots-per-epoch --alpenglow"),
    rows("Programs and accounts", "--bpf-program --account --clone --url"),
];

const SURFPOOL: &[Group] = &[
    rows("Run", "--port --slot-time --daemon --ci"),
    rows("Fork a cluster", "--rpc-url --network --offline"),
    rows("Programs and accounts", "--no-deploy --airdrop --snapshot"),
];

const LEDGER: &[Group] = &[
    rows("Query running nodes", "shreds diff"),
    rows("Read a stopped node's ledger", "list block accounts verify"),
    rows("Fix a damaged ledger", "repair renew"),
];

const SIM: &[Group] = &[
    rows(
        "Run a cluster",
        "--seed --validators --slots --loss --alpenglow --save-dashboard",
    ),
    rows("Search for violations", "--chaos --seeds --whole"),
    rows("Measure a large cluster", "network turbine gossip"),
];

const SIM_NETWORK: &[Group] = &[
    rows(
        "Cluster",
        "--stakes --validators --alpenglow --compare --offline --slots",
    ),
    lists(
        "More options",
        &[
            ("Network", "--latency --loss --bandwidth --jitter-ms"),
            ("Blocks", "--slot-ms --fanout --erasure --block-size --replay-ms"),
            ("Results", "--json --csv --save-dashboard --shard --report"),
        ],
    ),
];

const SCENARIO_RUN: &[Group] = &[
    rows("What to run, and where", "scenarios command --on --seed --jobs"),
    rows("Consensus", "--alpenglow --compare"),
    rows("Results", "--report --json"),
];

const BENCH: &[Group] = &[
    rows("Measure a cluster", "tps growth join"),
    lists(
        "Measure a component",
        &[
            ("Proof of History", "poh verify"),
            ("Turbine", "shred recover merkle tree"),
            ("Execution", "sigverify execute block"),
            ("Other", REST),
        ],
    ),
    rows("Options", "--measure --json"),
];

/// Examples of subcommands that would be too many for their parent's help, or that scenario files share.
pub(crate) const EXAMPLES: &str = "\
sundog status
sundog status --json
sundog airdrop 0.5 ADDRESS
sundog airdrop 10 wallet.json
sundog localnet status --json
sundog localnet airdrop 10 ADDRESS
sundog localnet dashboard
sundog localnet save-dashboard incident.html --seconds 30
sundog localnet logs 2 -n 1000
sundog localnet save funded
sundog localnet restore funded
sundog localnet stop
sundog localnet stop 2 --for 10s
sundog localnet kill 2 --for 10s
sundog localnet pause 2 --for 20 slots
sundog localnet resume 2
sundog localnet lose 2 tower
sundog localnet restart 2
sundog localnet restart 2 --binary ./sundog-old --set ledger-slots=512
sundog localnet restart --rolling --binary ./sundog-new
sundog localnet restart --hard-fork
sundog localnet add
sundog localnet add --stake 100
sundog localnet add --set ledger-slots=512
sundog localnet heal
sundog localnet partition 0,1 2 --for 30s
sundog localnet equivocate 2 --to 1
sundog localnet spoil 2 ticks
sundog localnet skip 2 --for 30s
sundog localnet withhold 2 votes
sundog localnet flood transactions --rate 5000 --for 10s
sundog localnet congest ADDRESS --price 2000000 --for 30s
sundog localnet skew 2 +2000
sundog localnet slow-disk 2 500
sundog localnet slow-cpu 2 200 --for 30s
sundog localnet full-disk 2 --for 10s
sundog localnet corrupt 2
sundog localnet foreign 2
sundog localnet hang-up 0 --for 5s
sundog localnet truncate 2 25
sundog localnet diverge 2
sundog localnet forge 2
sundog localnet downgrade 2
sundog localnet set-account ADDRESS --lamports 1000000000
sundog localnet set-token-account OWNER MINT --amount 5000000
sundog localnet time-travel --epoch 10
sundog localnet activate-feature reduce_slot_time_to_200ms --travel
sundog localnet pause-clock
sundog localnet resume-clock
sundog localnet reset-account ADDRESS
sundog localnet write-program PROGRAM target/deploy/vault.so
sundog localnet set-program-authority PROGRAM ADDRESS
sundog localnet export-snapshot state.json
sundog surfpool stop
sundog scenario check mine.toml
sundog bench verify
sundog bench recover
sundog bench merkle
sundog bench tree
sundog bench sigverify
sundog bench block
sundog bench execute
sundog bench growth --accounts 100000
sundog bench join --slots 1000";
