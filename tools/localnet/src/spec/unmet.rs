//! Finds the options that an existing chain or a running localnet lacks, so that none is ignored in silence.

use crate::{
    FlagLine, StartArgs,
    flags::{
        Flag, chain_settings,
        environment::Environment,
        inflation,
        line::{absolute, fingerprint},
        table::Resume,
    },
    genesis::plan::Plan,
};
use anyhow::Context as _;
use solana_signer::Signer as _;
use sundog_console::{
    Layout,
    cluster::{Cluster, urls::Urls},
    control::{self, Fingerprints},
    events::{Code, Problem},
};
use sundog_runtime::genesis::{ChainSettings, GenesisConfig};
use sundog_storage::files;

/// Whether `control.json` records an option for a running localnet. Its URL already shows the RPC port.
fn is_recorded_for_run(flag: Flag) -> bool {
    matches!(flag.row().resume, Resume::Kept | Resume::OneRun(_)) && flag != Flag::RpcPort
}

fn given_for_run(given: &FlagLine) -> Fingerprints {
    // A kept flag has an absolute path, which a later `start` may spell as a relative one.
    let mut given = given.clone();
    given.resolve_paths();
    given.fingerprints(|flag| is_recorded_for_run(flag) || given.watches(flag))
}

/// What to record for a localnet that starts. The live view enables faults without the flag.
pub(super) fn run_fingerprints(args: &StartArgs, has_faults: bool) -> Fingerprints {
    let mut fingerprints = given_for_run(&args.given);
    let cache = args.fork.fork_cache.as_deref().map(absolute);
    for (flag, value) in [(Flag::Fork, &args.fork.fork), (Flag::ForkCache, &cache)] {
        if let Some(value) = value {
            fingerprints.insert(flag.to_string(), fingerprint(flag, &[value]));
        }
    }
    if has_faults {
        fingerprints.entry(Flag::Faults.to_string()).or_default();
    }
    fingerprints
}

/// The flags that were given with other values than the recorded ones.
fn changed(mut given: Fingerprints, recorded: &Fingerprints) -> impl Iterator<Item = String> {
    given.retain(|flag, values| recorded.get(flag) != Some(values));
    given.into_keys()
}

/// The flags that ask for accounts or settings that an existing genesis does not have.
pub(super) fn by_genesis(
    args: &StartArgs,
    layout: &Layout,
    plan: &Plan,
    genesis: &GenesisConfig,
) -> anyhow::Result<Vec<String>> {
    let faucet = files::read_keypair(&layout.faucet())?.pubkey();
    // Watched programs reach an existing chain too.
    let accounts = if args.watch.is_some() {
        &args.accounts.without_programs()
    } else {
        &args.accounts
    };
    let mut flags = accounts.unmet(genesis, &faucet)?;
    flags.extend(args.settings.unmet(ChainSettings::of(genesis)?));
    flags.extend(inflation::unmet(args, plan.inflation, &genesis.inflation));
    flags.extend(args.likeness.unmet(genesis));
    flags.extend(changed(
        args.given.fingerprints(|flag| flag.row().resume == Resume::Fingerprint),
        &plan.genesis_flags,
    ));
    if args
        .hashes_per_tick
        .is_some_and(|asked| asked != genesis.hashes_per_tick().unwrap_or(0))
    {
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
    let differs = |flag: &Flag| match flag {
        Flag::Validators => asked.stakes.len() != kept.stakes.len(),
        Flag::Stakes => asked.stakes != kept.stakes,
        Flag::Fast | Flag::SlotMs | Flag::TicksPerSlot => asked.slot_ms != kept.slot_ms,
        Flag::SlotsPerEpoch => asked.slots_per_epoch != kept.slots_per_epoch,
        Flag::Inflation => asked.inflation != kept.inflation,
        Flag::Agave => asked.agave != kept.agave,
        _ if flag.row().resume == Resume::KeptOnNodes => {
            asked.node_setting(flag.setting()) != kept.node_setting(flag.setting())
        }
        _ => asked.features.is_unmet_by(&kept.features, *flag),
    };
    Ok(args
        .given
        .flags()
        .filter(differs)
        .map(|flag| flag.to_string())
        .collect())
}

/// The flags that ask for something else than the localnet that is running.
fn by_running(args: &StartArgs, layout: &Layout, plan: &Plan, genesis: &GenesisConfig) -> anyhow::Result<Vec<String>> {
    let mut flags = by_plan(args, plan)?;
    flags.extend(by_genesis(args, layout, plan, genesis)?);
    let running = control::run_flags(layout)?;
    flags.extend(changed(given_for_run(&args.given), &running));
    flags.retain(|flag| flag != "--faults" || !running.contains_key(flag));
    if args.forget.iter().any(|flag| plan.remembers(*flag)) {
        flags.push("--forget".to_owned());
    }
    let urls = Urls::new(&Cluster::read(&layout.cluster())?);
    let has_port = urls.rpc.ends_with(&format!(":{}", args.rpc_port));
    if args.given.sets(Flag::RpcPort) && args.rpc_port != 0 && !has_port {
        flags.push("--rpc-port".to_owned());
    }
    Ok(flags)
}

/// Whether a flag can take effect only with a new genesis.
fn needs_reset(flag: Flag, genesis: &GenesisConfig) -> bool {
    let has_cheatcodes = genesis.accounts.contains_key(&sundog_cheats::PROGRAM);
    match flag {
        Flag::Fork | Flag::Watch => !has_cheatcodes,
        Flag::Agave => {
            has_cheatcodes
                || !ChainSettings::of(genesis).is_ok_and(|kept| chain_settings::check_agave_can_join(kept).is_ok())
        }
        _ => matches!(flag.row().resume, Resume::Genesis | Resume::Fingerprint),
    }
}

/// Fails if the localnet that is already running lacks any of these flags, and says how to apply them.
pub fn check_running(args: &StartArgs, environment: &Environment) -> anyhow::Result<()> {
    let args = &environment.complete(args.clone())?;
    let layout = &args.layout();
    let plan = Plan::read(layout).context("cannot read plan.json")?;
    let genesis = files::read_genesis(&layout.genesis())?;
    let flags = by_running(args, layout, &plan, &genesis)?;
    if flags.is_empty() {
        return Ok(());
    }

    let problem = Problem::new(Code::FlagIgnored)
        .text(format!("the localnet was already running ({plan}); ignored: "))
        .flags(&flags)
        .text("; to apply them, stop it with `sundog localnet stop`, and start it again with ");
    let erases = flags
        .iter()
        .filter_map(|name| Flag::named(name))
        .any(|flag| needs_reset(flag, &genesis));
    anyhow::bail!(if erases {
        problem.flag("--reset").text(", which erases the ledger")
    } else {
        problem.text("these flags")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{in_directory, prepare, pretend_running};

    const SOMEONE: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";

    fn args(directory: &tempfile::TempDir, line: &str) -> StartArgs {
        in_directory(directory.path(), &Vec::from_iter(line.split_whitespace())).expect(line)
    }

    /// The files of a localnet that was started with this line, and serves RPC on port 21300.
    fn running(line: &str) -> tempfile::TempDir {
        let directory = tempfile::tempdir().expect("a directory");
        pretend_running(&prepare(args(&directory, line), &|_| ()).expect(line).1);
        directory
    }

    fn refusal(running: &tempfile::TempDir, line: &str) -> String {
        let checked = check_running(
            &args(running, &format!("--wait --quiet {line}")),
            &Environment::default(),
        );
        checked.err().map(|error| format!("{error:#}")).unwrap_or_default()
    }

    #[test]
    fn wait_names_each_flag_that_the_running_localnet_lacks() {
        let running = running("");
        let lines = "--alpenglow|--validators 4|--stakes 5,3,2|--fast|--slot-ms 50|--ticks-per-slot 8|--slots-per-epoch 64|\
            --inflation full|--fanout 2|--limit-ledger-size|--limit-blockstore-size 9|--rules 3.1|--like mainnet|\
            --activate-feature enable_big_mod_exp_syscall|--deactivate-feature raise_account_cu_limit|--instant|--cheatcodes|\
            --clock solana|--compute-unit-limit 9|--airdrop KEY|--mint KEY|--faucet-sol 7|--warp-slot 9|--config a.yml|\
            --maybe-clone KEY -ul|--clone-feature-set -ul|--clone KEY -ul|--rpc-port 8899|--bind-address 0.0.0.0|--faults|\
            --record|--fork localhost|--websocket-port 21400|--tpu-quic-port 21500|--lamports-per-byte 5080|\
            --genesis-hash KEY|--inflation-fixed 0.1|--hashes-per-tick 999999";
        for line in lines.replace("KEY", SOMEONE).split('|') {
            let (flag, said) = (line.split(' ').next().expect("a flag"), refusal(&running, line));
            assert!(said.contains(&format!("ignored: {flag};")), "{line}: {said}");
        }
        assert!(refusal(&running, "--accountsdb-plugin-config a b").contains("ignored: --geyser-plugin-config;"));
        assert!(refusal(&running, &format!("--bpf-program {SOMEONE} absent.so")).contains("absent.so"));
    }

    #[test]
    fn wait_is_silent_about_flags_that_the_running_localnet_has() {
        let line = format!("--alpenglow --fast --stakes 5,3 --cheatcodes --faults --record 9 --airdrop {SOMEONE}");
        let running = running(&line);
        for line in [
            &line,
            "",
            "--validators 2 --slot-ms 100",
            "--rpc-port 0",
            "--rpc-port 21300",
        ] {
            assert_eq!(refusal(&running, line), "", "{line}");
        }
        assert!(refusal(&running, "--record 10 --faults --instant").contains("ignored: --instant, --record;"));
    }

    #[test]
    fn a_reset_is_advised_only_for_flags_that_need_a_new_genesis() {
        let (plain, cheats) = (running("--faults"), running("--cheatcodes"));
        for line in [
            "--conditions production",
            "--record",
            "--rpc-port 21500",
            "--fanout 2",
            "--forget faults",
        ] {
            assert!(refusal(&plain, line).ends_with("again with these flags"), "{line}");
        }
        for line in ["--conditions production --alpenglow", "--fork 127.0.0.1:9"] {
            assert!(refusal(&plain, line).contains("again with --reset"), "{line}");
        }
        assert!(refusal(&cheats, "--fork 127.0.0.1:9").ends_with("again with these flags"));
        assert_eq!(refusal(&cheats, "--forget faults"), "");
    }
}
