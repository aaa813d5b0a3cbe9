//! The flags that start a localnet.

use super::{Flag, FlagLine, Persona, chain_settings, feature_choice, notation};
use crate::{
    genesis::accounts::{self, AccountArgs},
    ports,
    supervisor::agave,
};
use clap::{
    Arg, Args, Command,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use std::{net::IpAddr, path::PathBuf};
use sundog_console::{Layout, workspace};
use sundog_faults::Region;
use sundog_terminal::invocation::{Invocation, meant};

/// The options that start a localnet.
#[derive(Args, Clone)]
pub struct StartArgs {
    #[command(flatten)]
    pub given: FlagLine,
    /// The localnet's directory. Default: ./localnet.
    ///
    /// Under the name `solana-test-validator`, the default is ./test-ledger. Commands for a running localnet also look
    /// in the directories above. The test validator's --ledger means the same.
    #[arg(
        long,
        short = 'l',
        alias = "ledger",
        value_name = "DIR",
        global = true,
        display_order = 0
    )]
    pub dir: Option<PathBuf>,
    /// Number of validators, up to 64. Default: 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(crate) validators: Option<u16>,
    /// Validator stakes in whole SOL, such as 5,3,2. Default: 1000,600,400, then 100 for each additional validator,
    /// scaled up if the genesis has other stake.
    #[arg(long, value_name = "SOL", num_args = 1..)]
    pub(crate) stakes: Option<Vec<String>>,
    /// Erase the ledger and saves in DIR, and start over.
    #[arg(long, short)]
    pub reset: bool,
    /// Turn off flags that a resume would keep, such as fork,conditions. The ledger stays.
    #[arg(long, value_name = "NAME", value_parser = forgettable(), value_delimiter = ',')]
    pub(crate) forget: Vec<Flag>,
    /// JSON-RPC port of node-0, or 0 for a free one. Ports that you do not name move if they are busy, and cluster.json
    /// lists them.
    #[arg(long, value_name = "PORT", default_value_t = ports::RPC_PORT)]
    pub(crate) rpc_port: u16,
    /// WebSocket port of node-0. Default: its JSON-RPC port + 1, where clients look for it.
    #[arg(long, value_name = "PORT", conflicts_with = "agave")]
    pub(crate) websocket_port: Option<u16>,
    /// The UDP port on which node-0 takes transactions over QUIC, or 0 for a free one. `getClusterNodes` reports it.
    #[arg(long, value_name = "PORT", conflicts_with = "agave")]
    pub(crate) tpu_quic_port: Option<u16>,
    /// Serve node-0's gRPC at the address in this configuration file of the Yellowstone plugin. No plugin is loaded.
    #[arg(long, alias = "accountsdb-plugin-config", value_name = "FILE", num_args = 1..)]
    pub(crate) geyser_plugin_config: Vec<PathBuf>,
    /// Gossip port of node-0, or 0 for a free one. Default: 8000 if it is free and JSON-RPC is on 8899.
    #[arg(long, value_name = "PORT", overrides_with = "gossip_port")]
    pub(crate) gossip_port: Option<u16>,
    /// Take the ports between nodes from this range, such as 8000-8030. Each node needs 8.
    #[arg(long, value_name = "MIN-MAX", overrides_with = "dynamic_port_range")]
    pub(crate) dynamic_port_range: Option<String>,
    /// Also serve Agave's faucet protocol on this port. `requestAirdrop` works without it.
    #[arg(long, value_name = "PORT", overrides_with = "faucet_port")]
    pub(crate) faucet_port: Option<u16>,
    /// The dashboard's port, or 0 for a free one. Default: 8901 if it is free and JSON-RPC is on 8899.
    #[arg(long, value_name = "PORT")]
    pub(crate) dashboard_port: Option<u16>,
    /// The address that the dashboard listens on; 0.0.0.0 lets a container publish it. Its buttons still need the
    /// token. Default: 127.0.0.1.
    #[arg(long, value_name = "IP", value_parser = notation::host)]
    pub(crate) dashboard_bind_address: Option<IpAddr>,
    /// The address that every node listens on; 0.0.0.0 for all interfaces. Default: 127.0.0.1.
    #[arg(long, value_name = "IP", value_parser = notation::host)]
    pub(crate) bind_address: Option<IpAddr>,
    /// Slot duration, in milliseconds. Default: 400, or 200 with --like mainnet.
    #[arg(long, value_parser = clap::value_parser!(u64).range(20..=10_000), conflicts_with = "fast")]
    pub(crate) slot_ms: Option<u64>,
    /// Use 100 ms slots instead of 400 ms. Blocks are then finalized within seconds.
    #[arg(long)]
    pub(crate) fast: bool,
    /// Slot duration in ticks of 6.25 ms: 8 ticks are 50 ms. The minimum is 20 ms.
    #[arg(long, value_name = "TICKS", value_parser = clap::value_parser!(u64).range(2..=1_600), conflicts_with_all = ["fast", "slot_ms"])]
    pub(crate) ticks_per_slot: Option<u64>,
    /// Proof of History hashes per tick; 0 hashes once and sleeps. Slots stretch if a leader cannot hash that fast.
    /// Default: what 1/50 of a core manages, less with over eight validators, or 32 with --instant.
    #[arg(long, value_name = "HASHES", value_parser = notation::hashes_per_tick)]
    pub(crate) hashes_per_tick: Option<u64>,
    /// Slots per epoch, at least 32. The leader schedule runs out after a full epoch without progress, or 128 slots if
    /// epochs are shorter, so leaders slow down near its end. Default: 8,192, or 432,000 under the name
    /// `solana-test-validator`.
    #[arg(long, value_parser = crate::genesis::epoch_slots)]
    pub(crate) slots_per_epoch: Option<u64>,
    /// Inflation, paid to stakers and validators at the end of each epoch. Default: none, or Agave's 8% under the
    /// name `solana-test-validator`.
    #[arg(long, value_enum)]
    pub(crate) inflation: Option<crate::genesis::InflationKind>,
    /// A constant yearly inflation rate instead, such as 0.08 for 8%.
    #[arg(long, value_name = "RATE", value_parser = notation::inflation_rate)]
    #[arg(allow_negative_numbers = true, overrides_with = "inflation_fixed")]
    pub(crate) inflation_fixed: Option<f64>,
    /// Turbine fanout, for every node in the cluster. Default: 200, as in the protocol.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) fanout: Option<u16>,
    /// Number of data shreds that each node keeps; an empty block has 64. The oldest blocks are purged first, and the
    /// last 512 slots are always kept. With no value: 10,000. It replaces the default of --ledger-mib.
    #[arg(long, value_name = "SHREDS", num_args = 0..=1, default_missing_value = "10000", value_parser = notation::shreds)]
    pub(crate) limit_ledger_size: Option<u64>,
    /// The same limit in data and coding shreds together, as Agave 4 counts them.
    #[arg(long, value_name = "SHREDS", value_parser = notation::shreds, conflicts_with = "limit_ledger_size")]
    pub(crate) limit_blockstore_size: Option<u64>,
    /// Number of slots that each node keeps, at least 512. Default: $SUNDOG_LEDGER_SLOTS, or no limit.
    #[arg(long, value_name = "SLOTS", value_parser = clap::value_parser!(u64).range(512..))]
    pub(crate) ledger_slots: Option<u64>,
    /// Size of the blocks that each node keeps, before compression. Default: $SUNDOG_LEDGER_MIB, or 4,096.
    #[arg(long, value_name = "MIB")]
    pub(crate) ledger_mib: Option<u32>,
    /// Run the last N validators with Agave. PATH is the `agave-validator` binary or its directory. N defaults to 1.
    #[arg(long, value_name = "PATH[=N]", value_parser = agave::parse)]
    pub(crate) agave: Option<agave::Agave>,
    /// Place the nodes in these regions, in turn, and delay their packets by the distance. With no value: frankfurt,
    /// virginia, tokyo, amsterdam, california, singapore, london, sao-paulo and warsaw. Implies --faults.
    #[arg(long, value_name = "REGIONS", num_args = 0..=1, value_delimiter = ',', default_missing_value = ALL_REGIONS)]
    pub(crate) regions: Vec<Region>,
    /// Allow `partition`, `lag` and the other faults. The live view always allows them.
    #[arg(long)]
    pub(crate) faults: bool,
    /// Serve RPC as a flaky hosted provider does. PROFILE is calm, production, congested, outage, read-services, or a
    /// TOML file. A gateway takes --rpc-port, and the nodes get free ports. Implies --faults.
    #[arg(long, value_name = "PROFILE")]
    pub(crate) conditions: Option<String>,
    /// Replace programs and their IDLs when they are rebuilt. It watches the workspace's programs in DIR, by default
    /// target/deploy, and those of --bpf-program and --upgradeable-program. Implies --cheatcodes.
    #[arg(long, value_name = "DIR")]
    pub(crate) watch: Option<Option<PathBuf>>,
    /// Refuse these cheatcodes and `requestAirdrop` on every node, for clients that you do not trust. With no value: all.
    #[arg(long, value_name = "METHODS", num_args = 0..=1, value_delimiter = ',', default_missing_value = "all")]
    pub(crate) lock_cheatcodes: Vec<String>,
    /// Record each node's inputs for `sundog replay`, up to this many MiB for each of its last four runs. With no
    /// value: 256.
    #[arg(long, value_name = "MIB", num_args = 0..=1, default_missing_value = "256")]
    pub(crate) record: Option<u32>,
    /// Whether nodes wait for a slow leader, because they share one machine. With false, they skip it as separate hosts
    /// do. Default: true, or false with --like mainnet.
    #[arg(long, value_name = "BOOL")]
    pub(crate) shared_machine: Option<bool>,
    /// Exit after this many seconds, with success if every node became ready and none exited unexpectedly. Default: run
    /// until stopped.
    #[arg(long)]
    pub(crate) seconds: Option<u64>,
    /// How long `start` waits for all nodes to be ready. Default: 60. Without a command, it acts as `start`.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60", conflicts_with = "seconds")]
    pub wait: Option<u64>,
    /// Another process is waiting for this localnet and reads only its warnings and errors.
    #[arg(long, hide = true)]
    pub awaited: bool,
    /// Print plain lines instead of the live view. This is the default in a pipe, in CI and with TERM=dumb.
    #[arg(long)]
    pub(crate) no_tui: bool,
    /// Print only warnings and errors.
    #[arg(long, short)]
    pub quiet: bool,
    /// Print plain lines, and copy node 0's log to standard error.
    #[arg(long)]
    pub(crate) log: bool,
    /// The Solana CLI config file. Its wallet starts with 500,000,000 SOL unless --mint is set. Default:
    /// ~/.config/solana/cli/config.yml, falling back to the wallet ~/.config/solana/id.json.
    #[arg(long = "config", short = 'C', value_name = "FILE")]
    pub(crate) solana_settings: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) accounts: AccountArgs,
    #[command(flatten)]
    pub(crate) features: feature_choice::FeatureArgs,
    #[command(flatten)]
    pub(crate) settings: chain_settings::SettingsArgs,
    #[command(flatten)]
    pub(crate) fork: accounts::ForkArgs,
    #[command(flatten)]
    pub(crate) senders: super::senders::SenderArgs,
    #[command(flatten)]
    pub likeness: super::likeness::LikenessArgs,
    #[arg(skip = Persona::of_this_process())]
    pub persona: Persona,
    /// Whether the command begins a new chain by its nature, although the user did not pass `--reset`.
    #[arg(skip)]
    pub discards_chain: bool,
    /// The workspace that an earlier start watched, if `--watch` is kept from that start.
    #[arg(skip)]
    pub(crate) kept_workspace: Option<PathBuf>,
}

/// Every region, in an order that spreads a few nodes over the world.
const ALL_REGIONS: &str = "frankfurt,virginia,tokyo,amsterdam,california,singapore,london,sao-paulo,warsaw";

fn forgettable() -> impl TypedValueParser<Value = Flag> {
    let value = |flag: Flag| PossibleValue::new(flag.row().name).hide(flag.setting() != flag);
    let names = PossibleValuesParser::new(Flag::all().filter(|flag| flag.can_be_forgotten()).map(value));
    names.map(|name| Flag::named(&name).expect("the names come from the table").setting())
}

impl StartArgs {
    /// Every option with its argument, in the order of `--help`.
    pub fn arguments() -> Vec<(Flag, Arg)> {
        let mut arguments = Vec::new();
        for arg in Self::augment_args(Command::new("localnet")).get_arguments() {
            let flag = arg.get_long().and_then(Flag::named);
            arguments.push((
                flag.unwrap_or_else(|| panic!("`{}` needs a row in the table", arg.get_id())),
                arg.clone(),
            ));
        }
        arguments
    }

    /// The localnet's files. A start never searches for them, so that `--reset` cannot erase an enclosing project's.
    pub fn layout(&self) -> Layout {
        Layout::new(
            &self
                .dir
                .as_deref()
                .map_or_else(|| self.persona.default_dir().to_owned(), meant),
        )
    }

    /// How hints must name this localnet.
    pub fn invocation(&self) -> Invocation {
        Invocation::of_this_process().in_directory(self.dir.as_deref())
    }

    /// Whether it begins a new chain even if the directory has one.
    pub const fn starts_over(&self) -> bool {
        self.reset || self.discards_chain
    }

    /// The workspace whose programs `--watch` loads.
    pub(crate) fn workspace(&self) -> PathBuf {
        self.kept_workspace.clone().unwrap_or_else(workspace::root)
    }

    /// Takes over the options that a variable can set or a resume keeps, unless this line has them.
    pub(crate) fn fill_from(&mut self, other: Self) {
        self.bind_address = self.bind_address.or(other.bind_address);
        self.record = self.record.or(other.record);
        self.shared_machine = self.shared_machine.or(other.shared_machine);
        self.senders.fill_from(other.senders);
        self.conditions = self.conditions.take().or(other.conditions);
        self.faults |= other.faults;
        self.lock_cheatcodes.extend(other.lock_cheatcodes);
        self.watch = self.watch.take().or(other.watch);
        self.accounts.add_programs(other.accounts);
        self.fanout = self.fanout.or(other.fanout);
        self.limit_ledger_size = self.limit_ledger_size.or(other.limit_ledger_size);
        self.ledger_slots = self.ledger_slots.or(other.ledger_slots);
        self.ledger_mib = self.ledger_mib.or(other.ledger_mib);
        self.given.append(other.given);
    }

    /// Whether an earlier start's value of this flag still applies.
    pub(crate) fn keeps(&self, flag: Flag) -> bool {
        !self.forget.contains(&flag.setting())
    }

    pub(crate) const fn wants_cheatcodes(&self) -> bool {
        self.settings.cheatcodes || self.fork.fork.is_some() || self.watch.is_some()
    }
}
