//! Cheatcodes from the command line. They are the RPC calls that a test would make.

use crate::{Cluster, Layout};
use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use serde_json::{Value, json};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_cheats::{ACCOUNT_BYTES_MAX, AccountChange, Cheat, Destination, TokenChange, to_hex, token};
use sundog_net::client::Client;
use sundog_scenario::Cheating;
use sundog_storage::files;
use sundog_terminal::{invocation::meant, say};
use sundog_types::Pubkey;

/// A node reports a halted cluster long before this.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Arguments of `sundog localnet export-snapshot`.
#[derive(Args)]
pub struct ExportArgs {
    /// The file to write.
    file: PathBuf,
    /// Also export programs.
    #[arg(long)]
    programs: bool,
}

fn client(layout: &Layout) -> anyhow::Result<Client> {
    let cluster = Cluster::read(&layout.cluster())?;
    let node = cluster.own_awake().next().context("no node is running; `sundog localnet restart 0` starts one")?;
    Ok(Client::patient(&node.rpc, TIMEOUT))
}

/// Applies a cheat, and says so once it is finalized.
pub fn run(layout: &Layout, cheating: &Cheating) -> anyhow::Result<()> {
    let mut cheating = cheating.clone();
    if let Cheating::WriteProgram { code, .. } = &mut cheating
        && sundog_cheats::from_hex(&*code).is_err()
    {
        *code = to_hex(&files::read_bytes(&meant(Path::new(code)), ACCOUNT_BYTES_MAX as u64)?);
    }
    let (method, params) = call_of(cheating.cheat()?)?;
    let result = client(layout)?.call(&format!("surfnet_{method}"), &params)?;
    match result["absoluteSlot"].as_u64() {
        Some(slot) => say(format_args!("finalized; the Clock sysvar was at slot {slot}, in epoch {}", result["epoch"])),
        None => say("finalized"),
    }
    Ok(())
}

fn call_of(cheat: Cheat) -> anyhow::Result<(&'static str, Value)> {
    let text = |address: Option<Pubkey>| address.map(|address| address.to_string());
    Ok(match cheat {
        Cheat::SetAccount { address, change: AccountChange { lamports, data, owner, executable, .. } } => {
            let data = data.as_deref().map(to_hex);
            let update = json!({"lamports": lamports, "data": data, "owner": text(owner), "executable": executable});
            ("setAccount", json!([address.to_string(), update]))
        }
        Cheat::SetTokenAccount { owner, mint, program, change } => {
            let TokenChange { amount, state, delegate, delegated_amount, .. } = change;
            let state = state.map(|state| token::STATES[usize::from(state)]);
            let update = json!({"amount": amount, "state": state, "delegate": text(delegate.flatten()), "delegatedAmount": delegated_amount});
            ("setTokenAccount", json!([owner.to_string(), mint.to_string(), update, program.to_string()]))
        }
        Cheat::TimeTravel(Destination::Timestamp(seconds)) => {
            ("timeTravel", json!([{"absoluteTimestamp": seconds.saturating_mul(1_000)}]))
        }
        Cheat::TimeTravel(Destination::Slot(slot)) => ("timeTravel", json!([{"absoluteSlot": slot}])),
        Cheat::TimeTravel(Destination::Epoch(epoch)) => ("timeTravel", json!([{"absoluteEpoch": epoch}])),
        Cheat::PauseClock => ("pauseClock", json!([])),
        Cheat::ResumeClock => ("resumeClock", json!([])),
        Cheat::ResetAccount(address) => ("resetAccount", json!([address.to_string()])),
        Cheat::WriteProgram { program, offset, bytes, authority } => {
            ("writeProgram", json!([program.to_string(), to_hex(&bytes), offset, text(authority)]))
        }
        Cheat::SetProgramAuthority { program, authority } => {
            ("setProgramAuthority", json!([program.to_string(), text(authority)]))
        }
        _ => bail!("this cheat has no RPC method"),
    })
}

/// Writes the chain's accounts to a file for `--snapshot`.
pub fn export(layout: &Layout, args: &ExportArgs) -> anyhow::Result<()> {
    let filter = json!({"includeProgramAccounts": args.programs, "excludeSysvars": true, "excludeFeatureGates": true});
    let result = client(layout)?.call("surfnet_exportSnapshot", &json!([{"filter": filter}]))?;
    let accounts = result["value"].as_object().ok_or_else(|| anyhow!("the node returned no accounts"))?;
    files::write_json(&meant(&args.file), accounts)?;
    say(format_args!("wrote {} accounts to {}; load them with --snapshot", accounts.len(), args.file.display()));
    Ok(())
}
