//! The flags that choose a new chain's rules and feature gates.

use super::Flag;
use crate::genesis::accounts::Brought;
use anyhow::{bail, ensure};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use solana_address::Address;
use std::{collections::BTreeSet, fmt, time::Duration};
use sundog_console::events::{self, Problem};
use sundog_runtime::{
    GenesisConfig, Rules,
    genesis::{ALPENGLOW_GATE, GenesisRules, MAINNET_LAMPORTS_PER_BYTE, MAINNET_RENT_DATE},
    rules::{MAINNET_DATE, Support, gate_address, slot_time_gates},
};
use sundog_types::ConsensusKind;

/// The slot time of a new chain, in milliseconds, by default and with `--like mainnet`.
const SLOT_MS: u64 = 400;
const MAINNET_SLOT_MS: u64 = 200;

/// A public cluster to imitate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Like {
    /// 200 ms slots with their block limits, and rent of 2,575 lamports per byte.
    #[value(alias = "mainnet-beta")]
    Mainnet,
}

/// Rules and feature gates of a new chain.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Rules and feature gates (all nodes)")]
pub struct FeatureArgs {
    /// The Agave release whose rules the chain follows: 4.4 with mainnet's feature gates, or 3.1 with all of its gates.
    /// Default: 4.4, or the release of --agave. Without this flag or --like, a fork has its source's gates.
    #[arg(long, value_name = "VERSION")]
    pub rules: Option<Rules>,
    /// Also use this cluster's slot time, rent and TPU rules. To match mainnet's consensus, add --alpenglow.
    #[arg(long, value_enum, value_name = "CLUSTER")]
    like: Option<Like>,
    /// Activate a feature gate at genesis, by name or address. `sundog features` lists them. Can be repeated.
    #[arg(long = "activate-feature", num_args = 1.., value_name = "GATE", value_parser = gate_text)]
    activated: Vec<String>,
    /// Deactivate a feature gate at genesis, by name or address. Can be repeated.
    #[arg(long = "deactivate-feature", num_args = 1.., value_name = "GATE", value_parser = gate_text)]
    deactivated: Vec<String>,
    /// Run Alpenglow instead of Tower BFT. Blocks are finalized within a slot, and have no vote transactions.
    #[arg(long)]
    alpenglow: bool,
    /// Refused by name.
    #[arg(long, hide = true)]
    rotor: bool,
}

/// What those flags chose. A localnet saves it in its plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureChoice {
    /// A plan without rules was written when there were only those of 3.1.
    #[serde(default = "first_rules")]
    pub rules: Rules,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    like: Option<Like>,
    /// Addresses, in base58.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    activated: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    deactivated: BTreeSet<String>,
}

const fn first_rules() -> Rules {
    Rules::V3_1
}

/// Checks a flag's value. Its address depends on the rules, which are not known yet.
fn gate_text(text: &str) -> Result<String, String> {
    gate_address(text, Rules::default()).map(|_| text.trim().to_owned())
}

/// The rent of a genesis, in lamports per byte.
pub(crate) fn rent_of(genesis: &GenesisConfig) -> u64 {
    genesis.rent.minimum_balance(1) - genesis.rent.minimum_balance(0)
}

fn addresses(texts: &BTreeSet<String>) -> impl Iterator<Item = Address> {
    texts.iter().filter_map(|text| text.parse().ok())
}

impl FeatureArgs {
    /// What the flags choose under these rules. What they leave open is taken from `kept`.
    pub fn choice(&self, rules: Rules, kept: Option<&FeatureChoice>) -> anyhow::Result<FeatureChoice> {
        ensure!(
            !self.rotor,
            "Rotor is not supported; omit --rotor, and Alpenglow uses Turbine, as in Agave 4.4"
        );
        ensure!(
            !self.alpenglow || rules != Rules::V3_1,
            Problem::invalid("--alpenglow", " needs the 4.4 rules; omit ")
                .flag("--alpenglow")
                .text(", or use --rules 4.4")
        );
        let resolved = |texts: &[String], kept: Option<&BTreeSet<String>>| match kept.filter(|_| texts.is_empty()) {
            Some(kept) => kept.clone(),
            None => texts
                .iter()
                .flat_map(|text| gate_address(text, rules))
                .map(|id| id.to_string())
                .collect(),
        };
        let mut choice = FeatureChoice {
            rules,
            like: self.like.or_else(|| kept?.like),
            activated: resolved(&self.activated, kept.map(|kept| &kept.activated)),
            deactivated: resolved(&self.deactivated, kept.map(|kept| &kept.deactivated)),
        };
        choice
            .activated
            .extend(self.alpenglow.then(|| ALPENGLOW_GATE.to_string()));
        ensure!(
            !choice.is_alpenglow() || !choice.deactivated.contains(&ALPENGLOW_GATE.to_string()),
            "the feature gate alpenglow is both activated and deactivated; pass only one of the two"
        );
        ensure!(
            self.like.is_none() || rules != Rules::V3_1,
            "--like needs the 4.4 rules; omit --like, or use --rules 4.4"
        );
        for text in &self.activated {
            let id = gate_address(text, rules).map_err(anyhow::Error::msg)?;
            match rules.gate(&id).map(|gate| gate.support) {
                None => {
                    bail!("--activate-feature {text}: Agave {rules} has no such feature gate; see `sundog features`")
                }
                Some(Support::Unsupported) => bail!("--activate-feature {text}: Sundog does not support it; omit it"),
                Some(_) if choice.deactivated.contains(&id.to_string()) => {
                    bail!("the feature gate {text} is both activated and deactivated; pass only one of the two");
                }
                Some(_) => {}
            }
        }
        Ok(choice)
    }

    /// Emits a warning for each deactivated gate that changes nothing, and returns the lines to print.
    pub fn without_effect(&self, rules: Rules) -> impl Iterator<Item = String> {
        self.deactivated.iter().filter_map(move |text| {
            let why = match rules.gate(&gate_address(text, rules).ok()?).map(|gate| gate.support) {
                None => "this version has no such feature gate".to_owned(),
                Some(Support::Permanent) => {
                    format!("Agave {rules} always behaves as if it were active; try --rules 3.1")
                }
                Some(_) => return None,
            };
            Some(events::warning(&Problem::ignored(
                "--deactivate-feature",
                format!(" {text} has no effect: {why}"),
            )))
        })
    }
}

impl FeatureChoice {
    /// The chain's consensus protocol.
    pub fn consensus(&self) -> ConsensusKind {
        if self.is_alpenglow() {
            ConsensusKind::Alpenglow
        } else {
            ConsensusKind::Tower
        }
    }

    /// Whether the chain runs Alpenglow instead of Tower BFT.
    #[must_use]
    pub(crate) fn is_alpenglow(&self) -> bool {
        self.activated.contains(&ALPENGLOW_GATE.to_string())
    }

    /// Whether an existing chain lacks what one of the given flags chose.
    pub(crate) fn is_unmet_by(&self, kept: &Self, flag: Flag) -> bool {
        match flag {
            Flag::Rules => self.rules != kept.rules,
            Flag::Like => self.like != kept.like,
            Flag::Alpenglow => !kept.is_alpenglow(),
            Flag::ActivateFeature => !self.activated.is_subset(&kept.activated),
            Flag::DeactivateFeature => !self.deactivated.is_subset(&kept.deactivated),
            _ => false,
        }
    }

    /// The slot time of a chain for which none is given, in milliseconds.
    pub const fn default_slot_ms(&self) -> u64 {
        if self.like.is_some() { MAINNET_SLOT_MS } else { SLOT_MS }
    }

    /// Whether the chain was created with `--like mainnet`.
    pub(crate) const fn is_like_mainnet(&self) -> bool {
        self.like.is_some()
    }

    /// The rent that `--like` asks for.
    pub(crate) fn lamports_per_byte(&self) -> Option<u64> {
        self.like.and(Some(MAINNET_LAMPORTS_PER_BYTE))
    }

    /// Says how recent the facts behind `--like` are.
    pub(crate) fn date_notice(&self) -> Option<String> {
        let rent = self.lamports_per_byte()?;
        Some(format!(
            "--like mainnet has mainnet's feature gates as of {MAINNET_DATE}, and its rent as of {MAINNET_RENT_DATE} \
             ({rent} lamports per byte)"
        ))
    }

    /// The same for an existing genesis, which may have another rent.
    pub fn date_notice_for(&self, genesis: &GenesisConfig) -> Option<String> {
        let (kept, current) = (rent_of(genesis), self.lamports_per_byte()?);
        if kept == current {
            return self.date_notice();
        }
        Some(format!(
            "this chain keeps its feature gates and its rent of {kept} lamports per byte; a new one with --like mainnet \
             has {current}, which is mainnet's rent as of {MAINNET_RENT_DATE}"
        ))
    }

    /// A notice if the chain imitates a cluster that runs another consensus protocol.
    pub fn consensus_notice(&self) -> Option<&'static str> {
        let notice = "--like mainnet keeps Tower BFT, but mainnet now runs Alpenglow; to match it, create the chain with \
            --alpenglow too";
        (self.like.is_some() && !self.is_alpenglow()).then_some(notice)
    }

    /// The rules and the deactivated gates of a genesis with this slot time. Flags win over a cloned feature set.
    pub(crate) fn for_genesis(&self, slot: Duration, brought: &Brought) -> (GenesisRules, BTreeSet<Address>) {
        let mut rules = GenesisRules::new(self.rules);
        rules.activated.extend(addresses(&self.activated));
        rules.lamports_per_byte = brought.lamports_per_byte.or(self.lamports_per_byte());
        if self.like.is_some() {
            // The gates would cut a longer slot time that the user asked for.
            rules.activated.extend(
                slot_time_gates()
                    .filter(|(_, time)| slot <= *time)
                    .map(|(gate, _)| gate),
            );
        }
        let inactive_there = brought.deactivated.difference(&rules.activated).copied();
        let deactivated = addresses(&self.deactivated).chain(inactive_there).collect();
        rules.activated.extend(&brought.activated);
        (rules, deactivated)
    }

    /// Whether a slot-time gate will apply. It would raise the hash rate to mainnet's, which takes a whole core, so such
    /// a chain is paced by sleeping unless the user says otherwise.
    pub fn takes_mainnet_hash_rate(&self, slot: Duration) -> bool {
        let (rules, deactivated) = self.for_genesis(slot, &Brought::default());
        slot_time_gates().any(|(gate, time)| time <= slot && rules.activates(&gate, &deactivated))
    }
}

impl fmt::Display for FeatureChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "rules {}{}",
            self.rules,
            if self.like.is_some() { " like mainnet" } else { "" }
        )?;
        let mut activated = self.activated.clone();
        if activated.remove(&ALPENGLOW_GATE.to_string()) {
            f.write_str(" with Alpenglow")?;
        }
        for (state, gates) in [("activated", &activated), ("deactivated", &self.deactivated)] {
            if !gates.is_empty() {
                write!(
                    f,
                    ", {state} feature gates {}",
                    Vec::from_iter(gates.iter().cloned()).join(", ")
                )?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choice(line: &[&str]) -> Result<FeatureChoice, String> {
        let args: FeatureArgs = sundog_terminal::invocation::parse(line).map_err(|error| error.to_string())?;
        args.choice(args.rules.unwrap_or_default(), None)
            .map_err(|error| error.to_string())
    }

    fn activates(line: &[&str], slot_ms: u64, name: &str) -> bool {
        let choice = choice(line).expect("a choice");
        let (rules, deactivated) = choice.for_genesis(Duration::from_millis(slot_ms), &Brought::default());
        rules.activates(&gate_address(name, choice.rules).expect("a gate"), &deactivated)
    }

    #[test]
    fn gates_are_switched_by_the_name_that_they_have_under_the_chosen_rules() {
        let moved = "account_data_direct_mapping";
        assert_ne!(gate_address(moved, Rules::V3_1), gate_address(moved, Rules::V4_4));
        assert!(activates(&[], 400, moved) && !activates(&["--deactivate-feature", moved], 400, moved));
        assert!(activates(&["--rules", "3.1"], 400, moved));
        assert!(!activates(
            &["--rules", "3.1", "--deactivate-feature", moved],
            400,
            moved
        ));
        assert!(activates(
            &["--deactivate-feature", "validator_admission_ticket"],
            400,
            "validator_admission_ticket"
        ));
    }

    #[test]
    fn like_mainnet_never_cuts_the_slot_time_that_was_asked_for() {
        let like = ["--like", "mainnet"];
        assert!(
            activates(&like, 200, "reduce_slot_time_to_200ms") && !activates(&[], 200, "reduce_slot_time_to_200ms")
        );
        assert!(
            activates(&like, 300, "reduce_slot_time_to_300ms") && !activates(&like, 300, "reduce_slot_time_to_250ms")
        );
        let sleeps = |ms| {
            choice(&like)
                .expect("a choice")
                .takes_mainnet_hash_rate(Duration::from_millis(ms))
        };
        assert_eq!([100, 200, 400].map(sleeps), [false, true, false]);
    }

    #[test]
    fn what_cannot_be_honored_is_refused_by_name() {
        let sha = "enable_sha512_syscall";
        for (line, said) in [
            (
                &["--activate-feature", "block_revenue_sharing"][..],
                "block_revenue_sharing: Sundog does not support",
            ),
            (
                &["--activate-feature", "enable_sha512_sycall"],
                "did you mean enable_sha512_syscall?",
            ),
            (&["--activate-feature", sha, "--rules", "3.1"], "Agave 3.1 has no such"),
            (
                &["--activate-feature", sha, "--deactivate-feature", sha],
                "both activated and deactivated",
            ),
            (&["--like", "mainnet", "--rules", "3.1"], "--like needs"),
            (&["--rules", "4.2"], "3.1 and 4.4"),
            (&["--alpenglow", "--rotor"], "Rotor is not supported"),
            (
                &["--alpenglow", "--deactivate-feature", "alpenglow"],
                "both activated and deactivated",
            ),
            (
                &["--activate-feature", "alpenglow_fast_leader_handover"],
                "does not support it",
            ),
        ] {
            assert!(
                choice(line).is_err_and(|why| why.contains(said)),
                "{line:?}: {:?}",
                choice(line)
            );
        }
    }

    #[test]
    fn a_plan_from_before_there_were_rules_has_those_of_3_1() {
        assert_eq!(
            serde_json::from_str::<FeatureChoice>("{}").expect("a choice").rules,
            Rules::V3_1
        );
    }
}
