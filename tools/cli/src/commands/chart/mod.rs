//! `sundog chart`: the steps that the Helm chart in `deploy/helm` runs in its pods. It is hidden, and changes with the chart.
//!
//! The hooks keep no state, and cannot reach the Kubernetes API. They compare the revision that is being applied with the
//! live ConfigMap and with the chain, so they work the same under Helm, Argo CD and `kubectl apply`.

mod election;
mod hooks;
mod leftover;
#[cfg(test)]
mod mock;
mod node;
mod quorum;
mod release;
mod stakes;

use clap::Subcommand;
use std::process::ExitCode;

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Derive a pod's keys, and wait until its node has a genesis or can fetch one.
    PrepareNode(node::NodeArgs),
    /// Before an upgrade changes any pod, lower stakes, and check that a rolling update keeps the quorum.
    Preflight(hooks::PreflightArgs),
    /// After an upgrade, delegate the stake that validators lack.
    Stake(hooks::HookArgs),
}

pub(crate) const EXAMPLES: &str = "Examples:
  sundog chart prepare-node --name sundog --pod sundog-validator-0 --pod-ip 10.244.0.5
  sundog chart preflight --name sundog --stakes 'validator-0 1000' --pod-template 5f1c
  sundog chart stake --name sundog --stakes 'validator-0 1000'";

/// Runs `sundog chart`.
pub(crate) fn run(command: &Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::PrepareNode(args) => return node::prepare(args),
        Command::Preflight(args) => hooks::preflight(args)?,
        Command::Stake(args) => hooks::stake(args)?,
    }
    Ok(ExitCode::SUCCESS)
}
