//! `sundog chart preflight` and `sundog chart stake`, the hooks of an upgrade or rollback.

use super::{
    election::{self, CREATOR, Outcome},
    leftover::{self, STOP_PORT, TOKEN_LABEL},
    quorum,
    release::{POLL_EVERY, Release},
    stakes::{self, OnChain, Stakes},
};
use crate::commands::stake;
use anyhow::{Context as _, ensure};
use clap::Args;
use solana_stake_interface::state::StakeStateV2;
use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, TcpListener},
    time::{Duration, Instant},
};
use sundog_client::RequestError;
use sundog_rpc::Commitment;
use sundog_terminal::{invocation, say, tell};
use sundog_types::LAMPORTS_PER_SOL;

/// How long the last transaction of a stopped hook gets to land.
const IN_FLIGHT: Duration = Duration::from_secs(5);

#[derive(Args)]
pub(crate) struct HookArgs {
    #[command(flatten)]
    release: Release,
    /// The validators of the revision that is being applied, as lines of `validator-N SOL`.
    #[arg(long, value_name = "LINES")]
    stakes: Stakes,
    /// Fail if a change of stakes takes longer than this.
    #[arg(long, value_name = "SECONDS", default_value_t = 1_800)]
    timeout: u32,
}

#[derive(Args)]
pub(crate) struct PreflightArgs {
    #[command(flatten)]
    hook: HookArgs,
    /// The hash of the validators' pod template in that revision. A new one starts a rolling update.
    #[arg(long, value_name = "HASH")]
    pod_template: String,
    /// Allow a rolling update even if it halts the chain.
    #[arg(long)]
    force: bool,
}

pub(super) fn preflight(args: &PreflightArgs) -> anyhow::Result<()> {
    let HookArgs { release, stakes, .. } = &args.hook;
    // A rollback runs hooks that were rendered long ago, so the current values come from the live ConfigMap.
    let Some(current) = release.entry("stakes")? else {
        say("this release has no chain yet");
        return Ok(());
    };

    let changes = current.parse::<Stakes>()?.changes_before(stakes);
    if changes.is_empty() {
        say("no stake is being lowered");
    } else if is_awaiting_genesis(release)? {
        say("this release has no chain yet");
        return Ok(());
    } else {
        if leftover::stop(
            &format!("{}-stake:{STOP_PORT}", release.name),
            release.address(TOKEN_LABEL)?,
        ) {
            say("stopped the stake hook of an earlier upgrade");
            std::thread::sleep(IN_FLIGHT);
        }
        args.hook.set_stakes(&changes)?;
    }

    // This comes last, because the update will meet the stakes that remain.
    let restarts_validators = release.entry("pod-template")?.as_ref() != Some(&args.pod_template);
    if restarts_validators && !args.force {
        quorum::check(release, stakes)?;
    }
    Ok(())
}

pub(super) fn stake(args: &HookArgs) -> anyhow::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, STOP_PORT));
    let listener = listener.with_context(|| format!("cannot listen on port {STOP_PORT}"))?;
    leftover::listen(listener, args.release.address(TOKEN_LABEL)?, || {
        tell("error: a later upgrade has taken over");
        std::process::exit(1)
    })?;

    let unfinished = args.stakes.unfinished(&args.await_chain()?);
    if unfinished.is_empty() {
        say("every validator has its stake");
        return Ok(());
    }
    args.set_stakes(&unfinished)
}

/// Whether all other nodes are waiting for the first validator, as they are after it has failed to create the genesis.
fn is_awaiting_genesis(release: &Release) -> anyhow::Result<bool> {
    let reports = election::collect_reports(release, CREATOR)?;
    Ok(!reports.is_empty() && election::decide(CREATOR, &reports) == Outcome::Create)
}

impl HookArgs {
    fn set_stakes(&self, stakes: &Stakes) -> anyhow::Result<()> {
        let release = &self.release;
        for (number, lamports) in stakes.iter() {
            let identity = release.address(&format!("validator-{number}/identity"))?;
            let sol = lamports / LAMPORTS_PER_SOL;
            say(format_args!(
                "{}-validator-{number} ({identity}) is to have {sol} SOL of stake",
                release.name
            ));
        }

        let mut arguments = release.validator_arguments(stakes)?;
        arguments.push(format!("--url={}", release.validators_url()));
        arguments.push(format!("--faucet={}", release.key_file("faucet")?));
        arguments.push(format!("--timeout={}", self.timeout));
        stake::run(&invocation::parse(arguments)?)
    }

    /// Reads the validators' stakes, as soon as a node is ready.
    fn await_chain(&self) -> anyhow::Result<BTreeMap<usize, OnChain>> {
        let deadline = Instant::now() + Duration::from_secs(self.timeout.into());
        let mut has_said = false;
        loop {
            match self.read_chain() {
                Err(error) if error.is::<RequestError>() => {
                    ensure!(
                        Instant::now() < deadline,
                        "after {} s, {error}; check the validators' pods",
                        self.timeout
                    );
                    if !has_said {
                        say(format_args!("waiting for a validator that is ready: {error}"));
                        has_said = true;
                    }
                }
                outcome => return outcome,
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    fn read_chain(&self) -> anyhow::Result<BTreeMap<usize, OnChain>> {
        let client = self.release.validators_client();
        let size = Some(StakeStateV2::size_of());
        let accounts = client.program_accounts(&solana_sdk_ids::stake::ID, Commitment::Confirmed, size)?;
        let delegated = stakes::delegated_by(&self.release.address("faucet")?, &accounts);
        let voters = client.vote_accounts(Commitment::Confirmed, false)?;

        let mut chain = BTreeMap::new();
        for (number, _) in self.stakes.iter() {
            let vote = self.release.vote_account(number)?;
            let voter = voters.all().find(|voter| voter.vote_pubkey == vote.to_string());
            let active = voter.map_or(0, |voter| voter.activated_stake);
            chain.insert(
                number,
                OnChain {
                    delegated: delegated.get(&vote).copied().unwrap_or(0),
                    active,
                },
            );
        }
        Ok(chain)
    }
}
