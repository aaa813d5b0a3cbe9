//! Finds the flags that a command cannot apply, so that none is ignored in silence.

use super::{
    chain_settings,
    remembered::{self, RunSettings},
};
use crate::{
    Cluster, FlagLine, Layout, StartArgs,
    directory::urls::Urls,
    events::{self, Code, Problem},
    genesis::{accounts, plan::Plan},
    supervisor::control,
};
use anyhow::Context as _;
use clap::{ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use sha2::{Digest as _, Sha256};
use solana_signer::Signer as _;
use std::{collections::BTreeMap, path::Path};
use sundog_runtime::genesis::{ChainSettings, GenesisConfig};
use sundog_storage::files;

/// Flags that a running localnet cannot change. `control.json` records them.
const RUN_FLAGS: &[&str] = &[
    "--bind-address",
    "--faults",
    "--conditions",
    "--record",
    "--fork",
    "--fork-cache",
    "--websocket-port",
    "--tpu-quic-port",
];
/// The other flags that a stopped localnet can change without a new genesis.
const RESUME_FLAGS: &[&str] = &["--rpc-port", "--fanout", "--limit-ledger-size", "--limit-blockstore-size", "--forget"];
/// Flags whose effect cannot be read back from a genesis. `plan.json` records them.
const GENESIS_FLAGS: &[&str] = &["--maybe-clone", "--clone-feature-set", "--config"];
/// The flags that use `--url`.
const URL_FLAGS: &[&str] = &[
    "--clone",
    "--maybe-clone",
    "--clone-upgradeable-program",
    "--clone-with-data",
    "--deep-clone-address-lookup-table",
    "--clone-feature-set",
    "--warp-slot",
];

/// Flags by name, each with a hash of its values. The values are not kept, because a URL may contain a key.
pub type Flags = BTreeMap<String, String>;

/// A short hash of a flag's values, which is the same however a URL or path is spelled.
pub fn fingerprint(flag: &str, values: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut hasher = Sha256::new();
    for value in values {
        let value = value.as_ref();
        hasher.update(match flag {
            // A localnet in the background gets its URLs through the environment.
            "--fork" => accounts::resolved(value).unwrap_or_else(|_| value.to_owned()),
            "--fork-cache" => remembered::absolute(Path::new(value)),
            "--conditions" => remembered::profile_name(value),
            _ => value.to_owned(),
        });
        hasher.update([0]);
    }
    sundog_cheats::to_hex(&hasher.finalize()[..4])
}

/// The flags on the command line. It must be the first field of its struct, because clap consumes the values of each
/// field that it parses.
#[derive(Clone, Debug, Default)]
pub struct Given(Flags, FlagLine);

impl Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Flags::new();
        let command = StartArgs::augment_args(Command::new("localnet"));
        for arg in command.get_arguments() {
            let id = arg.get_id().as_str();
            let Some(name) = arg.get_long() else { continue };
            if matches.value_source(id) == Some(ValueSource::CommandLine) {
                let flag = format!("--{name}");
                let values = matches.get_raw(id).into_iter().flatten().map(|value| value.to_string_lossy());
                flags.insert(flag.clone(), fingerprint(&flag, values));
            }
        }
        Ok(Self(flags, FlagLine::of(&command, matches)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Given {
    pub const fn line(&self) -> &FlagLine {
        &self.1
    }

    pub fn has(&self, flag: &str) -> bool {
        self.0.contains_key(flag)
    }

    fn only(&self, names: &[&str]) -> Flags {
        let mut flags = self.0.clone();
        flags.retain(|flag, _| names.contains(&flag.as_str()));
        flags
    }

    /// Those of the named flags that were given with other values than the recorded ones.
    fn changed(&self, names: &[&str], recorded: &Flags) -> Vec<String> {
        let mut flags = self.only(names);
        flags.retain(|flag, values| recorded.get(flag) != Some(values));
        flags.into_keys().collect()
    }

    /// What to record in the plan of a new genesis.
    pub fn genesis_flags(&self) -> Flags {
        self.only(GENESIS_FLAGS)
    }

    /// What to record for a localnet that starts. The live view enables faults without the flag.
    pub fn run_flags(&self, run: &RunSettings, has_faults: bool) -> Flags {
        let mut flags = self.only(RUN_FLAGS);
        let cache = run.fork.fork_cache.as_deref().map(remembered::absolute);
        for (flag, value) in [("--fork", &run.fork.fork), ("--fork-cache", &cache), ("--conditions", &run.conditions)] {
            if let Some(value) = value {
                flags.insert(flag.to_owned(), fingerprint(flag, [value]));
            }
        }
        if has_faults {
            flags.entry("--faults".to_owned()).or_default();
        }
        flags
    }

    /// Emits and returns a warning about flags that were given to a command such as `status`.
    pub fn beside_command(&self) -> Option<String> {
        let flags =
            Vec::from_iter(self.0.keys().map(String::as_str).filter(|flag| !["--dir", "--no-tui"].contains(flag)));
        (!flags.is_empty()).then(|| {
            let problem = Problem::new(Code::FlagIgnored).text("ignored: ").flags(&flags);
            events::warning(&problem.text("; flags before a command only apply when the localnet starts"))
        })
    }

    /// Emits and returns a warning if nothing uses `--url`.
    pub fn unused_url(&self) -> Option<String> {
        (self.has("--url") && !URL_FLAGS.iter().any(|flag| self.has(flag))).then(|| {
            let problem = Problem::ignored("--url", " has no effect without --clone or a similar flag; ");
            events::warning(&problem.flag("--fork").fixes_it().text(" URL fetches accounts on demand"))
        })
    }
}

/// The flags that ask for accounts or settings that an existing genesis does not have.
pub fn by_genesis(
    args: &StartArgs,
    layout: &Layout,
    plan: &Plan,
    genesis: &GenesisConfig,
) -> anyhow::Result<Vec<String>> {
    let faucet = files::read_keypair(&layout.faucet())?.pubkey();
    let mut flags = args.accounts.unmet(genesis, &faucet)?;
    flags.extend(args.settings.unmet(ChainSettings::of(genesis)?));
    flags.extend(super::inflation::unmet(args, plan.inflation, &genesis.inflation));
    flags.extend(args.likeness.unmet(genesis));
    flags.extend(args.given.changed(GENESIS_FLAGS, &plan.genesis_flags));
    if args.hashes_per_tick.is_some_and(|asked| asked != genesis.hashes_per_tick().unwrap_or(0)) {
        flags.push("--hashes-per-tick".to_owned());
    }
    if args.settings.cheatcodes && !genesis.accounts.contains_key(&sundog_cheats::PROGRAM) {
        flags.push("--cheatcodes".to_owned());
    }
    Ok(flags)
}

/// The flags that ask for another plan.
fn by_plan(args: &StartArgs, kept: &Plan) -> anyhow::Result<Vec<String>> {
    let asked = Plan::of(args, Some(kept))?;
    let differences: [(&[&str], bool); 9] = [
        (&["--validators"], asked.stakes.len() != kept.stakes.len()),
        (&["--stakes"], asked.stakes != kept.stakes),
        (&["--fast", "--slot-ms", "--ticks-per-slot"], asked.slot_ms != kept.slot_ms),
        (&["--slots-per-epoch"], asked.slots_per_epoch != kept.slots_per_epoch),
        (&["--inflation"], asked.inflation != kept.inflation),
        (&["--fanout"], asked.fanout != kept.fanout),
        (&["--limit-ledger-size", "--limit-blockstore-size"], asked.limit_ledger_size != kept.limit_ledger_size),
        (&["--agave"], asked.agave != kept.agave),
        (&["--rules"], asked.features.rules != kept.features.rules),
    ];
    let differing = differences.into_iter().filter(|(_, differs)| *differs).flat_map(|(flags, _)| flags).copied();
    let differing = differing.chain(asked.features.flags_unmet_by(&kept.features));
    Ok(differing.filter(|flag| args.given.has(flag)).map(str::to_owned).collect())
}

/// The flags that ask for something else than the localnet that is running.
fn by_running(args: &StartArgs, layout: &Layout, plan: &Plan, genesis: &GenesisConfig) -> anyhow::Result<Vec<String>> {
    let mut flags = by_plan(args, plan)?;
    flags.extend(by_genesis(args, layout, plan, genesis)?);
    let running = control::run_flags(layout)?;
    flags.extend(args.given.changed(RUN_FLAGS, &running));
    flags.retain(|flag| flag != "--faults" || !running.contains_key(flag));
    if args.forget.iter().any(|flag| flag.is_set_in(plan)) {
        flags.push("--forget".to_owned());
    }
    let urls = Urls::read(layout, &Cluster::read(&layout.cluster())?);
    let has_port = urls.rpc.ends_with(&format!(":{}", args.rpc_port));
    if args.given.has("--rpc-port") && args.rpc_port != 0 && !has_port {
        flags.push("--rpc-port".to_owned());
    }
    Ok(flags)
}

/// Whether a flag can take effect only with a new genesis.
fn needs_reset(flag: &str, genesis: &GenesisConfig) -> bool {
    let has_cheatcodes = genesis.accounts.contains_key(&sundog_cheats::PROGRAM);
    match flag {
        "--fork" => !has_cheatcodes,
        "--agave" => {
            has_cheatcodes
                || !ChainSettings::of(genesis).is_ok_and(|kept| chain_settings::check_agave_can_join(kept).is_ok())
        }
        _ => !RUN_FLAGS.contains(&flag) && !RESUME_FLAGS.contains(&flag),
    }
}

/// Says which flags the running localnet lacks, and how to apply them. `None` if it has them all.
fn unmet_by_running(args: &StartArgs, layout: &Layout) -> anyhow::Result<Option<Problem>> {
    let text = std::fs::read(layout.plan()).context("cannot read plan.json")?;
    let plan: Plan = serde_json::from_slice(&text).context("cannot read plan.json")?;
    let genesis = files::read_genesis(&layout.genesis())?;
    let flags = by_running(args, layout, &plan, &genesis)?;
    if flags.is_empty() {
        return Ok(None);
    }

    let problem = Problem::new(Code::FlagIgnored)
        .text(format!("the localnet was already running ({plan}); ignored: "))
        .flags(&flags)
        .text("; to apply them, stop it with `sundog localnet stop`, and start it again with ");
    let erases = flags.iter().any(|flag| needs_reset(flag, &genesis));
    Ok(Some(if erases {
        problem.flag("--reset").text(", which erases the ledger")
    } else {
        problem.text("these flags")
    }))
}

/// Fails if the localnet that is already running lacks any of these flags.
pub fn check_running(args: &StartArgs, layout: &Layout) -> anyhow::Result<()> {
    match unmet_by_running(args, layout)? {
        Some(unmet) => anyhow::bail!(unmet),
        None => Ok(()),
    }
}

/// The warnings for `--wait` beside a localnet that is already running.
pub fn beside_running(args: &StartArgs, layout: &Layout) -> Vec<String> {
    let mut warnings = Vec::from_iter(args.without_effect.lines());
    warnings.extend(args.given.unused_url());
    let unmet = unmet_by_running(args, layout).unwrap_or_else(|error| {
        let text = format!("the localnet was already running; ignored: all flags ({error:#})");
        Some(Problem::new(Code::FlagIgnored).text(text))
    });
    warnings.extend(unmet.map(|unmet| format!("warning: {}", events::warning(&unmet))));
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ClusterNode, directory,
        genesis::{accounts::Console, plan::tests::parsed},
    };

    const SOMEONE: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";

    fn args(line: &str) -> StartArgs {
        parsed(&Vec::from_iter(line.split_whitespace())).expect(line)
    }

    /// The files of a localnet that was started with this line, and serves RPC on port 21300.
    fn running(line: &str) -> tempfile::TempDir {
        let directory = tempfile::tempdir().expect("a directory");
        let (layout, args) = (Layout::new(directory.path()), args(line));
        let (_, brought) = directory::asked(&args, &layout, &Default::default(), &Console::default()).expect(line);
        directory::prepare(&args, &layout, brought, &|_| ()).expect(line);
        control::listen(&layout, control::token(), None).expect("a port");
        let run = RunSettings::read(&args, &layout).expect(line);
        control::record_run_flags(&layout, args.given.run_flags(&run, args.faults)).expect("written");
        let node = ClusterNode { rpc: "http://127.0.0.1:21300".to_owned(), ..ClusterNode::default() };
        files::write_json(&layout.cluster(), &Cluster { nodes: vec![node], ..Cluster::default() }).expect("written");
        directory
    }

    fn warnings(running: &tempfile::TempDir, line: &str) -> String {
        beside_running(&args(&format!("--wait --quiet {line}")), &Layout::new(running.path())).join("\n")
    }

    #[test]
    fn wait_names_each_flag_that_the_running_localnet_lacks() {
        let running = running("");
        let lines = "--alpenglow|--validators 4|--stakes 5,3,2|--fast|--slot-ms 50|--ticks-per-slot 8|--slots-per-epoch 64|\
            --inflation full|--fanout 2|--limit-ledger-size|--limit-blockstore-size 9|--rules 3.1|--like mainnet|\
            --activate-feature enable_sha512_syscall|--deactivate-feature raise_account_cu_limit|--instant|--cheatcodes|\
            --clock solana|--compute-unit-limit 9|--airdrop KEY|--mint KEY|--faucet-sol 7|--warp-slot 9|--config a.yml|\
            --maybe-clone KEY -ul|--clone-feature-set -ul|--clone KEY -ul|--rpc-port 8899|--bind-address 0.0.0.0|--faults|\
            --record|--fork localhost|--websocket-port 21400|--tpu-quic-port 21500|--lamports-per-byte 5080|\
            --genesis-hash KEY|--inflation-fixed 0.1|--hashes-per-tick 999999";
        for line in lines.replace("KEY", SOMEONE).split('|') {
            let (flag, said) = (line.split(' ').next().expect("a flag"), warnings(&running, line));
            assert!(said.contains(&format!("ignored: {flag};")), "{line}: {said}");
        }
        assert!(warnings(&running, "--faucet-port 9900").contains("--faucet-port has no effect"));
        assert!(warnings(&running, "--url localhost").contains("--url has no effect"));
        assert!(warnings(&running, &format!("--bpf-program {SOMEONE} absent.so")).contains("absent.so"));
    }

    #[test]
    fn wait_is_silent_about_flags_that_the_running_localnet_has() {
        let line = format!("--alpenglow --fast --stakes 5,3 --cheatcodes --faults --record 9 --airdrop {SOMEONE}");
        let running = running(&line);
        for line in [&line, "", "--validators 2 --slot-ms 100", "--rpc-port 0", "--rpc-port 21300"] {
            assert_eq!(warnings(&running, line), "", "{line}");
        }
        assert!(warnings(&running, "--record 10 --faults --instant").contains("ignored: --instant, --record;"));
    }

    #[test]
    fn a_reset_is_advised_only_for_flags_that_need_a_new_genesis() {
        let (plain, cheats) = (running("--faults"), running("--cheatcodes"));
        for line in ["--conditions production", "--record", "--rpc-port 21500", "--fanout 2", "--forget faults"] {
            assert!(warnings(&plain, line).ends_with("again with these flags"), "{line}");
        }
        for line in ["--conditions production --alpenglow", "--fork 127.0.0.1:9"] {
            assert!(warnings(&plain, line).contains("again with --reset"), "{line}");
        }
        assert!(warnings(&cheats, "--fork 127.0.0.1:9").ends_with("again with these flags"));
        assert_eq!(warnings(&cheats, "--forget faults"), "");
    }

    /// A new flag must be compared with a running localnet too, or `--wait` would ignore it.
    #[test]
    fn every_flag_is_accounted_for() {
        let compared = "validators stakes fast slot-ms ticks-per-slot hashes-per-tick \
            slots-per-epoch inflation fanout limit-ledger-size \
            limit-blockstore-size agave rules like alpenglow activate-feature deactivate-feature rpc-port bpf-program \
            upgradeable-program account account-dir snapshot airdrop airdrop-lamports mint faucet-sol url clock instant \
            cheatcodes compute-unit-limit log-messages-bytes-limit blockhash-blocks reads confirm-sends \
            skip-signature-verification pace-confirmations disable-instruction-profiling lamports-per-byte \
            genesis-hash inflation-fixed";
        let about_this_command = "dir reset seconds wait no-tui quiet";
        let command = StartArgs::augment_args(Command::new("localnet"));
        for name in command.get_arguments().filter(|arg| !arg.is_hide_set()).filter_map(clap::Arg::get_long) {
            let is_listed =
                [RUN_FLAGS, RESUME_FLAGS, GENESIS_FLAGS, URL_FLAGS].concat().contains(&format!("--{name}").as_str());
            let is_known = compared.split(' ').chain(about_this_command.split(' ')).any(|known| known == name);
            assert!(is_listed || is_known, "--{name}: add it to RUN_FLAGS, or compare it in `by_plan` or `by_genesis`");
        }
    }
}
