//! Cheatcodes from the command line. They are the RPC calls that a test would make.

use crate::query::member;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::{
    cell::Cell,
    fs::File,
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_cheats::{ACCOUNT_BYTES_MAX, AccountChange, Cheat, Destination, TokenChange, to_hex, token};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::Cluster,
    nodes::{Nodes, none_awake},
};
use sundog_localnet::genesis::accounts::program;
use sundog_reports::queries::{features::GateState, query};
use sundog_rpc::error::METHOD_NOT_FOUND;
use sundog_runtime::genesis::check_program;
use sundog_scenario::Cheating;
use sundog_storage::{disk, files};
use sundog_terminal::{invocation::meant, progress, say, tell};
use sundog_types::Pubkey;

/// A node reports a halted cluster long before this.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Arguments of `sundog localnet export-snapshot`.
#[derive(Args)]
pub(crate) struct ExportArgs {
    /// The file to write.
    file: PathBuf,
    /// Also export programs.
    #[arg(long)]
    programs: bool,
}

/// Calls a cheatcode on the first running node that serves it. All nodes of a localnet do, but on other clusters only
/// those that have the faucet's key.
pub(super) fn request<T: DeserializeOwned>(layout: &Layout, method: &str, params: &Value) -> anyhow::Result<T> {
    let cluster = Cluster::read(&layout.cluster())?;
    ensure!(cluster.own_awake().next().is_some(), none_awake(&cluster));

    for node in cluster.own_awake() {
        match Client::with_timeout(&node.rpc, TIMEOUT)
            .as_app()
            .request(method, params)
        {
            Err(error) if cluster.console.is_some() && error.code() == Some(METHOD_NOT_FOUND) => {}
            result => return Ok(result?),
        }
    }
    bail!(
        "a node signs each cheat with the faucet's key, and no running node has it; restart one with \
         `sundog validator --faucet FILE`"
    )
}

/// Applies a cheat, and says so once it has had its effect.
pub(crate) fn run(layout: &Layout, cheating: &Cheating) -> anyhow::Result<()> {
    let mut cheating = cheating.clone();
    if let Cheating::WriteProgram { code, offset, .. } = &mut cheating {
        let bytes = read_code(code, *offset)?;
        if *offset == 0 {
            warn_unless_loadable(layout, &bytes);
        }
        *code = to_hex(&bytes);
    }
    let cheat = cheating.cheat()?;
    let (method, params) = call_of(cheat.clone())?;
    let result = progress::during("waiting for finality", || {
        request(layout, &format!("surfnet_{method}"), &params)
    })?;
    say(confirmation(&cheat, &result));
    Ok(())
}

/// Says what a cheat did. The clock's methods return the epoch info as their `result`.
fn confirmation(cheat: &Cheat, result: &Value) -> String {
    let clock = format!("slot {} (epoch {})", result["absoluteSlot"], result["epoch"]);
    match cheat {
        Cheat::SetAccount { address, change } if change.lamports == Some(0) => format!("removed account {address}"),
        Cheat::SetAccount { address, .. } => format!("updated account {address}"),
        Cheat::SetTokenAccount { owner, mint, .. } => format!("updated the token account of {owner} for mint {mint}"),
        Cheat::TimeTravel(_) => format!("moved the clock to {clock}"),
        Cheat::PauseClock => format!("paused the clock at {clock}"),
        Cheat::ResumeClock => format!("resumed the clock at {clock}"),
        Cheat::ResetAccount(address) => format!("reset account {address}"),
        Cheat::WriteProgram { program, bytes, .. } => format!("wrote {} bytes to program {program}", bytes.len()),
        Cheat::SetProgramAuthority {
            program,
            authority: Some(authority),
        } => {
            format!("set the upgrade authority of {program} to {authority}")
        }
        Cheat::SetProgramAuthority {
            program,
            authority: None,
        } => format!("made program {program} immutable"),
        _ => "applied the cheat".to_owned(),
    }
}

/// The code of `write-program`, from hex or a file. Only code at offset 0 has a header to check.
fn read_code(code: &str, offset: u64) -> anyhow::Result<Vec<u8>> {
    ensure!(!code.is_empty(), "the code is empty; pass a .so file, or bytes in hex");
    if let Ok(bytes) = sundog_cheats::from_hex(code) {
        return Ok(bytes);
    }
    let bytes = files::read_bytes(&meant(Path::new(code)), ACCOUNT_BYTES_MAX as u64)?;
    if (offset == 0 || bytes.is_empty())
        && let Err(why) = program::check(&bytes)
    {
        bail!("{code} is not a compiled Solana program: {why}");
    }
    Ok(bytes)
}

/// This is not an error, because the code may be the first of several chunks.
fn warn_unless_loadable(layout: &Layout, code: &[u8]) {
    let reports = Nodes::read(layout)
        .ok()
        .and_then(|nodes| query::features().ask(&nodes).ok())
        .unwrap_or_default();
    let was_requested = |gate: &Pubkey| {
        reports.iter().any(|report| {
            report
                .gate(&gate.to_string())
                .is_some_and(|gate| gate.state == GateState::Active)
        })
    };
    if let Ok(genesis) = files::read_genesis(&layout.genesis())
        && let Err(why) = check_program(code, &|gate| genesis.accounts.contains_key(gate) || was_requested(gate))
    {
        tell(format_args!(
            "warning: calls to this program will fail unless you write the rest with --offset: {why}"
        ));
    }
}

fn call_of(cheat: Cheat) -> anyhow::Result<(&'static str, Value)> {
    let text = |address: Option<Pubkey>| address.map(|address| address.to_string());
    Ok(match cheat {
        Cheat::SetAccount {
            address,
            change:
                AccountChange {
                    lamports,
                    data,
                    owner,
                    executable,
                    ..
                },
        } => {
            let data = data.as_deref().map(to_hex);
            let update = json!({"lamports": lamports, "data": data, "owner": text(owner), "executable": executable});
            ("setAccount", json!([address.to_string(), update]))
        }
        Cheat::SetTokenAccount {
            owner,
            mint,
            program,
            change,
        } => {
            let TokenChange {
                amount,
                state,
                delegate,
                delegated_amount,
                ..
            } = change;
            let state = state.map(|state| token::STATES[usize::from(state)]);
            let update = json!({"amount": amount, "state": state, "delegate": text(delegate.flatten()), "delegatedAmount": delegated_amount});
            (
                "setTokenAccount",
                json!([owner.to_string(), mint.to_string(), update, program.to_string()]),
            )
        }
        Cheat::TimeTravel(Destination::Timestamp(seconds)) => (
            "timeTravel",
            json!([{"absoluteTimestamp": seconds.saturating_mul(1_000)}]),
        ),
        Cheat::TimeTravel(Destination::Slot(slot)) => ("timeTravel", json!([{"absoluteSlot": slot}])),
        Cheat::TimeTravel(Destination::Epoch(epoch)) => ("timeTravel", json!([{"absoluteEpoch": epoch}])),
        Cheat::PauseClock => ("pauseClock", json!([])),
        Cheat::ResumeClock => ("resumeClock", json!([])),
        Cheat::ResetAccount(address) => ("resetAccount", json!([address.to_string()])),
        Cheat::WriteProgram {
            program,
            offset,
            bytes,
            authority,
        } => (
            "writeProgram",
            json!([program.to_string(), to_hex(&bytes), offset, text(authority)]),
        ),
        Cheat::SetProgramAuthority { program, authority } => {
            ("setProgramAuthority", json!([program.to_string(), text(authority)]))
        }
        _ => bail!("this cheat has no RPC method"),
    })
}

/// Writes the chain's accounts to a file for `--snapshot`.
pub(crate) fn export(layout: &Layout, args: &ExportArgs) -> anyhow::Result<()> {
    let client = Client::with_timeout(&member::any_rpc(layout)?, TIMEOUT).as_app();
    let path = meant(&args.file);
    let accounts = Cell::new(0);
    let download = |file: &mut File| {
        accounts.set(client.export_accounts(args.programs, file).map_err(io::Error::other)?);
        Ok(())
    };
    let written = progress::during("reading the accounts", || disk::replace(&path, &download));
    written.with_context(|| format!("cannot export to {}", args.file.display()))?;
    say(format_args!(
        "wrote {} accounts to {}; load them with --snapshot",
        accounts.get(),
        args.file.display()
    ));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_file_is_refused_as_a_program_but_any_bytes_can_patch_one() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, "notes").expect("room");
        let path = file.path().to_str().expect("UTF-8");
        assert!(read_code(path, 0).is_err_and(|why| why.to_string().contains("not a compiled Solana program")));
        assert_eq!(read_code(path, 8).expect("a chunk"), b"notes");
        assert_eq!(read_code("7f45", 0).expect("a chunk"), b"\x7fE");
        assert!(read_code("", 0).is_err());
    }
}
