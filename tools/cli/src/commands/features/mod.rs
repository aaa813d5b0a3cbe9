//! `sundog features`.

mod update;

use crate::query::{member, nodes::Target};
use anyhow::{Context as _, anyhow};
use clap::Args;
use serde::Serialize;
use std::path::PathBuf;
use sundog_console::{Layout, cluster::Cluster};
use sundog_reports::queries::{
    features::{FeatureReport, GateState, Moment, SlotTimeChange},
    query,
};
use sundog_runtime::{
    GenesisConfig, Rules,
    genesis::{MAINNET_LAMPORTS_PER_BYTE, MAINNET_RENT_DATE},
    rules::{KnownGate, MAINNET_DATE, Support, activation, gate_address, newer_gates},
};
use sundog_storage::files;
use sundog_terminal::{say, say_json, tell};

/// Arguments of `sundog features`.
#[derive(Args)]
#[command(after_help = "\
It shows the gates of the nearest running localnet, or else the defaults of a new chain.

Examples:
  sundog features
  sundog features sbpf enable_tx_v1
  sundog features --genesis localnet/genesis.bin
  sundog features --update-table chain/runtime/src/rules/gates.txt --url mainnet-beta
  sundog localnet --reset --activate-feature enable_big_mod_exp_syscall
  sundog localnet activate-feature enable_big_mod_exp_syscall --travel")]
pub(crate) struct FeaturesArgs {
    /// Show only these gates: addresses, names or parts of names.
    #[arg(value_name = "GATE")]
    wanted: Vec<String>,
    /// Show the defaults of a new chain under this Agave release: 4.4 or 3.1.
    #[arg(long, value_name = "VERSION", conflicts_with_all = ["genesis", "dir", "url"])]
    rules: Option<Rules>,
    /// Show what this genesis activates.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["dir", "url"])]
    genesis: Option<PathBuf>,
    /// Write the activation slots of the cluster at --url into the table in Sundog's source, and list what is new.
    #[arg(long, value_name = "FILE", requires = "url", conflicts_with_all = ["wanted", "json"])]
    update_table: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
struct Row {
    name: &'static str,
    address: String,
    active: bool,
    support: Support,
    /// The slot in which mainnet activated it.
    mainnet_slot: Option<u64>,
    /// What it changes, if Sundog does not support it.
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<&'static str>,
    /// Whether a running chain activates it with its next epoch.
    pending: bool,
    /// When a running chain activated it, or will.
    #[serde(skip_serializing_if = "Option::is_none")]
    activation: Option<Moment>,
    #[serde(skip_serializing_if = "Option::is_none")]
    slot_time: Option<SlotTimeChange>,
}

pub(crate) fn run(args: &FeaturesArgs) -> anyhow::Result<()> {
    if let (Some(table), Some(url)) = (&args.update_table, &args.target.url) {
        return update::run(table, url);
    }

    let genesis = args.genesis.as_deref().map(files::read_genesis).transpose()?;
    let running = args.running_chain()?;
    let rules = match (&running, &genesis) {
        (Some(report), _) => report.rules.parse()?,
        (None, Some(genesis)) => Rules::of(genesis),
        (None, None) => args.rules.unwrap_or_default(),
    };
    let mut rows = rows(rules, genesis.as_ref(), &args.wanted)?;
    running
        .iter()
        .for_each(|report| rows.iter_mut().for_each(|row| row.follow(report)));

    if args.target.json {
        let rent = serde_json::json!({ "lamports_per_byte": MAINNET_LAMPORTS_PER_BYTE, "date": MAINNET_RENT_DATE });
        say_json(
            &serde_json::json!({ "rules": rules, "mainnet_date": MAINNET_DATE, "mainnet_rent": rent, "features": rows }),
        );
        return Ok(());
    }
    say(format_args!(
        "{:44}  {:11}  {:>12}  name",
        "address", "state", "mainnet slot"
    ));
    for row in &rows {
        let state = match row.support {
            Support::Permanent => "permanent",
            Support::Unsupported => "unsupported",
            Support::Gated if row.active => "active",
            Support::Gated if row.pending => "pending",
            Support::Gated => "inactive",
        };
        let mainnet = row.mainnet_slot.map_or_else(|| "-".to_owned(), |slot| slot.to_string());
        say(format_args!(
            "{:44}  {state:11}  {mainnet:>12}  {}",
            row.address, row.name
        ));
    }
    for row in rows.iter().filter(|row| row.mainnet_slot.is_some()) {
        if let Some(effect) = row.effect {
            tell(format_args!(
                "mainnet has {}, which Sundog does not support: {effect}",
                row.name
            ));
        }
    }
    if let Some(report) = &running {
        let is_shown = |address: &str| rows.iter().any(|row| row.address == address);
        report
            .changes()
            .filter(|gate| is_shown(&gate.address))
            .for_each(|gate| tell(gate.sentence()));
    }
    let chain = running
        .map(|report| format!(" on the running chain, at slot {}", report.slot))
        .unwrap_or_default();
    tell(format_args!(
        "gates of Agave {rules}{chain}; mainnet as of {MAINNET_DATE}"
    ));
    tell(format_args!(
        "mainnet's rent is {MAINNET_LAMPORTS_PER_BYTE} lamports per byte as of {MAINNET_RENT_DATE}"
    ));
    Ok(())
}

impl FeaturesArgs {
    /// The gates of the cluster that the options name, or of a localnet that runs nearby.
    fn running_chain(&self) -> anyhow::Result<Option<FeatureReport>> {
        let is_named = self.target.dir.is_some() || self.target.url.is_some();
        let runs_nearby = || Cluster::read(&Layout::new(&member::directory(None)).cluster()).is_ok();
        if self.rules.is_some() || self.genesis.is_some() || !is_named && !runs_nearby() {
            return Ok(None);
        }

        let mut newest = None;
        let asked = self.target.show(|nodes| {
            newest = query::features()
                .ask(nodes)?
                .into_iter()
                .map(|reply| reply.facts)
                .max_by_key(|report| report.slot);
            Ok(())
        });
        match asked {
            // Scripts have always been able to list the defaults beside any localnet.
            Err(error) if !is_named => {
                tell(format_args!(
                    "warning: these are the defaults of a new chain, because {error}"
                ));
                Ok(None)
            }
            asked => asked
                .and(newest.context("no node has reported its feature gates"))
                .map(Some),
        }
    }
}

impl Row {
    /// Takes over the state that a running chain reports.
    fn follow(&mut self, report: &FeatureReport) {
        let Some(gate) = report.gate(&self.address) else { return };
        (self.active, self.pending) = (gate.state == GateState::Active, gate.state == GateState::Pending);
        (self.activation, self.slot_time) = (gate.activation, gate.slot_time);
    }
}

fn rows(rules: Rules, genesis: Option<&GenesisConfig>, wanted: &[String]) -> anyhow::Result<Vec<Row>> {
    let matches = |gate: &KnownGate, text: &str| gate.name.contains(text.trim()) || gate.id.to_string() == text.trim();

    // A later release's gate matters once mainnet has it.
    let newer = newer_gates()
        .iter()
        .filter(|gate| gate.mainnet_slot.is_some() && rules == Rules::default());
    let gates = Vec::from_iter(rules.gates().iter().chain(newer));
    if let Some(text) = wanted.iter().find(|text| !gates.iter().any(|gate| matches(gate, text))) {
        let elsewhere = format!("Agave {rules} has no feature gate `{text}`; --rules lists another release's gates");
        return Err(anyhow!(gate_address(text, rules).err().unwrap_or(elsewhere)));
    }
    let in_genesis = |gate: &KnownGate, genesis: &GenesisConfig| {
        gate.support == Support::Permanent || genesis.accounts.get(&gate.id).and_then(activation).is_some()
    };
    let row = |gate: &KnownGate| Row {
        name: gate.name,
        address: gate.id.to_string(),
        active: genesis.map_or(gate.is_default, |genesis| in_genesis(gate, genesis)),
        support: gate.support,
        mainnet_slot: gate.mainnet_slot,
        effect: gate.effect,
        pending: false,
        activation: None,
        slot_time: None,
    };
    let shown = gates
        .into_iter()
        .filter(|gate| wanted.is_empty() || wanted.iter().any(|text| matches(gate, text)));
    let mut rows: Vec<Row> = shown.map(row).collect();
    rows.sort_unstable_by_key(|row| row.name);
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(rules: Rules, text: &str) -> Result<Vec<(&'static str, bool)>, String> {
        let rows = rows(rules, None, &[text.to_owned()]).map_err(|error| error.to_string())?;
        Ok(rows.iter().map(|row| (row.name, row.active)).collect())
    }

    #[test]
    fn a_gate_is_found_by_address_or_by_part_of_its_name() {
        assert_eq!(
            found(Rules::V4_4, &Rules::MARKER.to_string()),
            Ok(vec![("validator_admission_ticket", true)])
        );
        assert_eq!(found(Rules::V4_4, "sha512"), Ok(vec![("enable_sha512_syscall", true)]));
        assert_eq!(
            found(Rules::V4_4, "floor"),
            Ok(vec![("loaderv3_programdata_size_floor", false)])
        );
        assert!(found(Rules::V3_1, "enable_tx_v1").is_err_and(|why| why.contains("--rules")));
        assert!(found(Rules::V4_4, "enable_txv1").is_err_and(|why| why.contains("did you mean enable_tx_v1?")));
    }
}
