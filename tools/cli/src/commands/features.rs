//! `sundog features`.

use anyhow::anyhow;
use clap::Args;
use serde::Serialize;
use std::path::PathBuf;
use sundog_localnet::flags::feature_choice::gate_address;
use sundog_runtime::{
    GenesisConfig, Rules,
    genesis::{MAINNET_LAMPORTS_PER_BYTE, MAINNET_RENT_DATE},
    rules::{KnownGate, MAINNET_DATE, Support, activation},
};
use sundog_storage::files;
use sundog_terminal::{say, say_json, tell};

/// Arguments of `sundog features`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog features
  sundog features sbpf enable_tx_v1
  sundog features --genesis localnet/genesis.bin
  sundog localnet --reset --activate-feature enable_sha512_syscall")]
pub struct FeaturesArgs {
    /// Show only these gates: addresses, names or parts of names.
    #[arg(value_name = "GATE")]
    wanted: Vec<String>,
    /// The Agave release whose gates to list: 4.4 or 3.1.
    #[arg(long, value_name = "VERSION", default_value_t, conflicts_with = "genesis")]
    rules: Rules,
    /// Show what this genesis activates, instead of the defaults of a new one.
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Serialize)]
struct Row {
    name: &'static str,
    address: String,
    active: bool,
    support: Support,
    /// The slot in which mainnet activated it.
    mainnet_slot: Option<u64>,
}

pub fn run(args: &FeaturesArgs) -> anyhow::Result<()> {
    let genesis = args.genesis.as_deref().map(files::read_genesis).transpose()?;
    let rules = genesis.as_ref().map_or(args.rules, Rules::of);
    let rows = rows(rules, genesis.as_ref(), &args.wanted)?;
    if args.json {
        let rent = serde_json::json!({ "lamports_per_byte": MAINNET_LAMPORTS_PER_BYTE, "date": MAINNET_RENT_DATE });
        say_json(
            &serde_json::json!({ "rules": rules, "mainnet_date": MAINNET_DATE, "mainnet_rent": rent, "features": rows }),
        );
        return Ok(());
    }
    say(format_args!("{:44}  {:11}  {:>12}  name", "address", "state", "mainnet slot"));
    for row in &rows {
        let state = match row.support {
            Support::Permanent => "permanent",
            Support::Unsupported => "unsupported",
            Support::Gated if row.active => "active",
            Support::Gated => "inactive",
        };
        let mainnet = row.mainnet_slot.map_or_else(|| "-".to_owned(), |slot| slot.to_string());
        say(format_args!("{:44}  {state:11}  {mainnet:>12}  {}", row.address, row.name));
    }
    tell(format_args!("gates of Agave {rules}; mainnet as of {MAINNET_DATE}"));
    tell(format_args!("mainnet's rent is {MAINNET_LAMPORTS_PER_BYTE} lamports per byte as of {MAINNET_RENT_DATE}"));
    Ok(())
}

fn rows(rules: Rules, genesis: Option<&GenesisConfig>, wanted: &[String]) -> anyhow::Result<Vec<Row>> {
    let matches = |gate: &KnownGate, text: &str| gate.name.contains(text.trim()) || gate.id.to_string() == text.trim();
    if let Some(text) = wanted.iter().find(|text| !rules.gates().iter().any(|gate| matches(gate, text))) {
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
    };
    let shown = rules.gates().iter().filter(|gate| wanted.is_empty() || wanted.iter().any(|text| matches(gate, text)));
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
        assert_eq!(found(Rules::V4_4, &Rules::MARKER.to_string()), Ok(vec![("validator_admission_ticket", true)]));
        assert_eq!(found(Rules::V4_4, "sha512"), Ok(vec![("enable_sha512_syscall", false)]));
        assert!(found(Rules::V3_1, "enable_tx_v1").is_err_and(|why| why.contains("--rules")));
        assert!(found(Rules::V4_4, "enable_txv1").is_err_and(|why| why.contains("did you mean enable_tx_v1?")));
    }
}
