//! Cheatcodes from the command line. They are the RPC calls that a test would make.

use crate::{Cluster, Layout};
use anyhow::{Context as _, bail};
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_cheats::{ACCOUNT_BYTES_MAX, AccountChange, Cheat, Destination, TokenChange, to_hex, token};
use sundog_net::client::Client;
use sundog_scenario::Cheating;
use sundog_storage::files;
use sundog_terminal::{invocation::meant, progress, say};
use sundog_types::Pubkey;

/// A node reports a halted cluster long before this.
const TIMEOUT: Duration = Duration::from_secs(900);
/// The account data in one response of an export. With the largest account on top, it fits a node's memory budget.
const PAGE_BYTES: usize = 16 << 20;
/// How often an export of several pages is read before it gives up.
const READINGS_MAX: usize = 4;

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
    Ok(Client::patient(&node.rpc, TIMEOUT).as_app())
}

/// Applies a cheat, and says so once it has had its effect.
pub fn run(layout: &Layout, cheating: &Cheating) -> anyhow::Result<()> {
    let mut cheating = cheating.clone();
    if let Cheating::WriteProgram { code, .. } = &mut cheating
        && sundog_cheats::from_hex(&*code).is_err()
    {
        *code = to_hex(&files::read_bytes(&meant(Path::new(code)), ACCOUNT_BYTES_MAX as u64)?);
    }
    let (method, params) = call_of(cheating.cheat()?)?;
    let client = client(layout)?;
    let result = progress::during("waiting for finality", || client.call(&format!("surfnet_{method}"), &params))?;
    match result["absoluteSlot"].as_u64() {
        Some(slot) => say(format_args!("applied; the Clock sysvar was at slot {slot}, in epoch {}", result["epoch"])),
        None => say("applied"),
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
    let client = client(layout)?;
    let filter = json!({"includeProgramAccounts": args.programs, "excludeSysvars": true, "excludeFeatureGates": true});
    let spinner = progress::Spinner::start("reading the accounts");
    let accounts = settled(|after| {
        let config =
            json!({"filter": filter, "page": {"after": after.map(|key| key.to_string()), "bytes": PAGE_BYTES}});
        let page: Page = client.call_as("surfnet_exportSnapshot", &json!([config]))?;
        Ok(page.value)
    })?;
    files::write_json(&meant(&args.file), &accounts)?;
    drop(spinner);
    say(format_args!("wrote {} accounts to {}; load them with --snapshot", accounts.len(), args.file.display()));
    Ok(())
}

/// Accounts by address, in the JSON of a snapshot.
type Accounts = BTreeMap<String, Value>;

#[derive(Deserialize)]
struct Page {
    value: Accounts,
}

/// Reads all pages, and returns their accounts and how many pages had any.
fn read_pages(page: &mut impl FnMut(Option<Pubkey>) -> anyhow::Result<Accounts>) -> anyhow::Result<(Accounts, usize)> {
    let mut accounts = Accounts::new();
    let mut pages = 0;
    let mut after = None;
    loop {
        let found = page(after)?;
        let last = found.keys().filter_map(|key| key.parse().ok()).max();
        // A node of an older release ignores the page, and sends everything again.
        if last <= after {
            return Ok((accounts, pages));
        }
        after = last;
        pages += 1;
        accounts.extend(found);
    }
}

/// The accounts of one moment. Pages come from different blocks, so several count only once two readings agree.
fn settled(mut page: impl FnMut(Option<Pubkey>) -> anyhow::Result<Accounts>) -> anyhow::Result<Accounts> {
    let mut earlier = None;
    for _ in 0..READINGS_MAX {
        let (accounts, pages) = read_pages(&mut page)?;
        if pages <= 1 || earlier.as_ref() == Some(&accounts) {
            return Ok(accounts);
        }
        earlier = Some(accounts);
    }
    bail!("the accounts keep changing while they are exported; stop the programs that send transactions, and try again")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Exports two pages. Each request first moves a lamport between them, until `transfers` are made.
    fn export_during(transfers: u64) -> anyhow::Result<Vec<Value>> {
        let keys = [1, 2].map(|byte| Pubkey::new_from_array([byte; 32]));
        let mut moved = 0;
        let accounts = settled(|after| {
            moved = transfers.min(moved + 1);
            let next = keys.into_iter().zip([100 - moved, moved]).find(|(key, _)| Some(*key) > after);
            Ok(next.map(|(key, lamports)| (key.to_string(), json!(lamports))).into_iter().collect())
        })?;
        Ok(accounts.into_values().collect())
    }

    #[test]
    fn an_export_in_pages_shows_one_moment_or_fails() {
        assert_eq!(export_during(2).expect("the chain comes to rest"), [98, 2]);
        assert!(export_during(99).is_err_and(|why| why.to_string().contains("keep changing")));
    }
}
