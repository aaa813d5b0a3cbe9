//! The commands that handle bulk data. A cost includes the command's own CPU time, and that of the nodes.

use super::{Case, Session};
use crate::api::{meter::Cost, sender, target::NotServed, workload::slot_of};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use std::{fs, path::Path, process::Stdio, sync::Arc, time::Instant};
use sundog_client::Client;
use sundog_console::cluster::Cluster;
use sundog_localnet::OwnLocalnet;
use sundog_os::{kernel::children, usage};
use sundog_rpc::Commitment;
use sundog_runtime::{Bank, RootedAccounts, snapshot::Import};
use sundog_storage::{files, snapshots, store::FjallStore};

const PER_ACCOUNT: &str = "per 1,000 accounts";
const PER_TRANSACTION: &str = "per 1,000 transactions";
const SNAPSHOT: &str = "accounts.json";
/// The files of `--account-dir`.
const ACCOUNT_FILES: u64 = 5_000;

pub(super) fn cases() -> Vec<Case> {
    let server = |name: &str, is_nats: bool| {
        Case::new(name, PER_TRANSACTION, move |session, _| {
            let mut destinations = session.destinations.iter();
            let destination = destinations.find(|url| url.starts_with("nats://") == is_nats);
            export(session, &destination.cloned().ok_or(NotServed)?)
        })
    };
    vec![
        Case::new("localnet export-snapshot", PER_ACCOUNT, |session, _| {
            let cost = export_snapshot(session)?;
            Ok(per_account(session, cost))
        }),
        Case::new("localnet from a snapshot", PER_ACCOUNT, start_from_snapshot),
        Case::new("localnet from account files", "per 1,000 files", start_from_files),
        Case::new("export to Parquet", PER_TRANSACTION, |session, _| {
            export(session, "parquet")
        }),
        server("export to PostgreSQL", false),
        server("export to NATS", true),
        Case::new("light prove", "", |session, _| {
            let to = session.workload.address("proven", 0);
            let signed = session.workload.sender.transfer(&session.target.client, &to)?;
            sender::land(&session.target.client, &signed)?;
            let signature = signed.signatures[0].to_string();
            Ok(run(session, &["light", "prove", &signature, "--dir=."])?.0)
        }),
        Case::new("localnet save", PER_ACCOUNT, |session, _| order(session, "save")),
        Case::new("localnet restore", PER_ACCOUNT, |session, _| {
            order(session, "save")?;
            order(session, "restore")
        }),
        Case::new("localnet, resumed", PER_ACCOUNT, |session, _| {
            session.target.localnet()?.stop();
            let cost = resume(session)?;
            Ok(per_account(session, cost))
        }),
        Case::new("ledger verify", PER_ACCOUNT, |session, _| {
            while_stopped(session, &|session, ledger| {
                Ok(run(session, &["ledger", "verify", &ledger.to_string_lossy()])?.0)
            })
        }),
        Case::new("Agave's snapshot, written and read", PER_ACCOUNT, |session, _| {
            // No command does only this, so it runs in this process.
            if !session.target.is_this_build() {
                return Err(NotServed.into());
            }
            while_stopped(session, &archive)
        }),
    ]
}

fn per_account(session: &Session, cost: Cost) -> Cost {
    cost.per(1_000, session.workload.accounts as usize)
}

/// Runs the target's binary in the directory of its localnet. Returns the cost and the output.
fn run(session: &mut Session, words: &[&str]) -> anyhow::Result<(Cost, Vec<u8>)> {
    let localnet = session.target.localnet()?;
    let mut command = localnet.program();
    command
        .args(words)
        .current_dir(&localnet.layout.dir)
        .stdin(Stdio::null());

    let before = children::cpu_seconds();
    let mut stdout = Vec::new();
    let mut cost = session.meter.once(&mut || {
        let output = command.output()?;
        ensure!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
        stdout = output.stdout;
        Ok(())
    })?;
    let own_ms = (children::cpu_seconds() - before) * 1e3;
    cost.cpu_ms = Some(cost.cpu_ms.unwrap_or(0.0) + own_ms);
    Ok((cost, stdout))
}

fn export_snapshot(session: &mut Session) -> anyhow::Result<Cost> {
    let (cost, _) = run(session, &["localnet", "--dir=.", "export-snapshot", SNAPSHOT])?;
    let text = fs::read_to_string(session.target.directory()?.join(SNAPSHOT))?;
    let accounts = text.matches("\"lamports\"").count() as u64;
    ensure!(
        accounts >= session.workload.accounts,
        "the file has only {accounts} accounts"
    );
    Ok(cost)
}

fn start_from_snapshot(session: &mut Session, _: &str) -> anyhow::Result<Cost> {
    let file = session.target.directory()?.join(SNAPSHOT);
    if !file.exists() {
        export_snapshot(session)?;
    }
    let cost = start_another(session, "--snapshot", &file)?;
    Ok(per_account(session, cost))
}

fn start_from_files(session: &mut Session, _: &str) -> anyhow::Result<Cost> {
    let directory = session.target.directory()?.join("accounts");
    files::make_directory(&directory)?;
    let config = json!({"commitment": "confirmed", "encoding": "base64"});
    let first = session.workload.token_account(0).to_string();
    let account = session.call("getAccountInfo", &json!([first, config]))?["value"].take();
    for number in 0..ACCOUNT_FILES {
        let address = session.workload.token_account(number).to_string();
        let text = json!({"pubkey": address, "account": account}).to_string();
        fs::write(directory.join(format!("{address}.json")), text)?;
    }
    Ok(start_another(session, "--account-dir", &directory)?.per(1_000, ACCOUNT_FILES as usize))
}

/// Starts a second localnet with the workload's token accounts. The cost is all that its processes use until it is ready.
fn start_another(session: &mut Session, flag: &str, path: &Path) -> anyhow::Result<Cost> {
    let mut localnet = OwnLocalnet::new(None)?;
    localnet.binary.clone_from(&session.target.localnet()?.binary);
    let (cluster, cost) = start(
        &mut localnet,
        &["--validators=1", "--instant", flag, &path.to_string_lossy()],
    )?;
    has_workload(session, &Client::new(&cluster.nodes[0].rpc))?;
    Ok(cost)
}

fn start(localnet: &mut OwnLocalnet, flags: &[&str]) -> anyhow::Result<(Cluster, Cost)> {
    let started = Instant::now();
    let cluster = localnet.start(flags)?;
    let pids = cluster.nodes.iter().map(|node| node.pid).chain([localnet.pid()]);
    let used = pids.map(|pid| usage::cpu_seconds(pid?)).sum();
    Ok((cluster, Cost::once(used, started.elapsed())))
}

fn has_workload(session: &Session, client: &Client) -> anyhow::Result<()> {
    let account = client.account(&session.workload.token_account(7), Commitment::Confirmed)?;
    ensure!(account.is_some(), "an account is missing after the start");
    Ok(())
}

/// Exports the blocks that created the wallets, and the first half of the history, which is finalized.
fn export(session: &mut Session, destination: &str) -> anyhow::Result<Cost> {
    session.target.localnet()?;
    let Session { workload, target, .. } = session;
    let middle = &workload.history[workload.history.len() / 2];
    let from = format!("--from-slot={}", workload.busy_slot);
    let to = format!("--to-slot={}", slot_of(&target.client, middle)?);
    let (cost, output) = run(session, &["export", destination, &from, &to, "--dir=.", "--json"])?;

    let exported: Value = serde_json::from_slice(&output)?;
    let transactions = exported["transactions"].as_u64().unwrap_or(0) as usize;
    ensure!(
        transactions > session.workload.history.len() / 2,
        "only {transactions} transactions were exported"
    );
    Ok(cost.per(1_000, transactions))
}

/// Saves or restores the localnet, which may replace its nodes' processes.
fn order(session: &mut Session, verb: &str) -> anyhow::Result<Cost> {
    let supervisor = session
        .target
        .localnet()?
        .pid()
        .context("the localnet is not running")?;
    let before = usage::cpu_seconds(supervisor);
    let earlier_nodes = session.target.pids.clone();
    let (mut cost, _) = run(session, &["localnet", "--dir=.", verb, "bench"])?;

    let cluster = Cluster::read(&session.target.localnet()?.layout.cluster())?;
    follow(session, &cluster)?;
    let new_nodes = session.target.pids.iter().filter(|pid| !earlier_nodes.contains(pid));
    let in_new_nodes: f64 = new_nodes.filter_map(|pid| usage::cpu_seconds(*pid)).sum();
    let in_supervisor = usage::cpu_seconds(supervisor).unwrap_or(0.0) - before.unwrap_or(0.0);
    cost.cpu_ms = cost.cpu_ms.map(|ms| ms + (in_new_nodes + in_supervisor) * 1e3);
    Ok(per_account(session, cost))
}

fn resume(session: &mut Session) -> anyhow::Result<Cost> {
    let (cluster, cost) = start(session.target.localnet()?, &[])?;
    follow(session, &cluster)?;
    Ok(cost)
}

fn follow(session: &mut Session, cluster: &Cluster) -> anyhow::Result<()> {
    session.target.follow(cluster);
    session.meter.pids.clone_from(&session.target.pids);
    has_workload(session, &session.target.client)
}

/// Measures work on the first node's ledger, which needs that node to be stopped.
fn while_stopped(
    session: &mut Session,
    work: &dyn Fn(&mut Session, &Path) -> anyhow::Result<Cost>,
) -> anyhow::Result<Cost> {
    let localnet = session.target.localnet()?;
    let ledger = localnet.layout.of_node(0, "ledger");
    localnet.stop();
    let cost = work(session, &ledger);
    resume(session)?;
    Ok(per_account(session, cost?))
}

/// Packs a ledger's root into an archive, and imports that into a new ledger.
fn archive(session: &mut Session, ledger: &Path) -> anyhow::Result<Cost> {
    let directory = session.target.directory()?.join("archive");
    let genesis = files::read_genesis(&session.target.localnet()?.layout.genesis())?;
    let bank = Bank::restore(Arc::new(RootedAccounts::new(Arc::new(FjallStore::open(ledger)?))))?;
    let store = Arc::new(FjallStore::open_left_to_system(&directory.join("ledger"))?);

    let started = Instant::now();
    let before = usage::cpu_seconds(std::process::id());
    let name = snapshots::write(&bank, &directory)?;
    let mut import = Import::of_genesis(store, &genesis);
    snapshots::archive::unpack(fs::File::open(directory.join(name.to_string()))?, &mut import)?;
    ensure!(import.finish()?.bank.hash() == bank.hash(), "the imported bank differs");

    let used = usage::cpu_seconds(std::process::id()).zip(before);
    Ok(Cost::once(
        used.map(|(after, before)| after - before),
        started.elapsed(),
    ))
}
