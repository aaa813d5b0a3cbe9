//! The settings that a localnet's genesis is made from.

use crate::{
    directory::node_files,
    flags::{chain_settings, feature_choice::FeatureChoice},
    genesis::{AuthorizedVoter, GenesisPlan, InflationKind, accounts::Brought, pace},
    spec::remembered::Remembered,
    supervisor::agave::Agave,
};
use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{collections::BTreeMap, fmt, time::Duration};
use sundog_console::{Layout, cluster::overview::History, control::Fingerprints, staking::StakedValidator};
use sundog_faults::Region;
use sundog_runtime::bank::bundle;
use sundog_storage::{files, unflushed};
use sundog_types::LAMPORTS_PER_SOL;

/// A plan has a few kilobytes.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// What each node of a new localnet keeps by default: two days of idle blocks, in under 2 GB of a laptop's disk.
pub(crate) const LEDGER_MIB: u32 = 4_096;
/// The default of a localnet whose plan records none. A lower one would purge blocks that it has stored.
const UNRECORDED_LEDGER_MIB: u32 = 32_768;

/// The settings that the genesis was made from, saved so that a later start knows whether they still match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The validators' stakes in SOL.
    pub stakes: Vec<u64>,
    /// The factor by which the default stakes were scaled up, so that the same flags continue the localnet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stake_scale: Option<u64>,
    pub slot_ms: u64,
    pub slots_per_epoch: u64,
    /// What `--hashes-per-tick` asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hashes_per_tick: Option<u64>,
    #[serde(default)]
    pub inflation: InflationKind,
    #[serde(flatten)]
    pub features: FeatureChoice,
    /// Children of a node in a Turbine tree. It is not part of the genesis: every node is told, and a later start may
    /// change it.
    #[serde(default)]
    pub fanout: Option<u16>,
    /// The regions that the nodes take in turn. A later start may change them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<Region>,
    /// The nodes that were added in a region of their own, with that region.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub added_in: Vec<(usize, Region)>,
    /// The most data shreds that a node keeps. A later start may change that, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_ledger_size: Option<u64>,
    /// The same in slots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger_slots: Option<u64>,
    /// The same in MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger_mib: Option<u32>,
    /// The size that applies without any of those flags. It is recorded, so that a new default never purges old blocks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_ledger_mib: Option<u32>,
    /// The validators that are Agave's. A later start may change that, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agave: Option<Agave>,
    /// The slots at which the cluster was restarted with a hard fork, which every node is told.
    #[serde(default)]
    pub hard_forks: Vec<u64>,
    /// The slots of the blocks that removed stake. One counts only while it is a hard fork, which a restore can undo.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub destakes: Vec<u64>,
    /// The flags that shaped the genesis, but cannot be read back from it.
    #[serde(default, skip_serializing_if = "Fingerprints::is_empty")]
    pub genesis_flags: Fingerprints,
    /// The genesis hash of the cluster that it forks, once that is known. It outlasts `--forget fork`, as the accounts do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forked_genesis_hash: Option<String>,
    /// The other flags of the last start. Earlier releases did not record them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remembered: Option<Remembered>,
    /// Whether the next start begins anew: no block was ever confirmed, or a reset was cut short.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub untried: bool,
}

/// The settings that the genesis depends on, as text for people.
impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stakes = self
            .stakes
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(",");
        write!(
            f,
            "stakes {stakes}, slots of {} ms, epochs of {}",
            self.slot_ms, self.slots_per_epoch
        )?;
        match self.inflation {
            InflationKind::None => {}
            InflationKind::Pico => f.write_str(", pico inflation")?,
            InflationKind::Full => f.write_str(", full inflation")?,
        }
        write!(f, ", {}", self.features)
    }
}

impl Plan {
    /// The plan in a directory, unless it is missing or is something else.
    pub fn read(layout: &Layout) -> Option<Self> {
        serde_json::from_slice(&files::read_bytes(&layout.plan(), FILE_BYTES_MAX).ok()?).ok()
    }

    /// The limits of each node's ledger. As in Agave, a limit on shreds is the only one, unless the user has set
    /// others too.
    pub(crate) fn history(&self) -> History {
        let default_mib = self.default_ledger_mib.unwrap_or(UNRECORDED_LEDGER_MIB);
        History {
            slots: self.ledger_slots,
            shreds: self.limit_ledger_size,
            mib: self
                .ledger_mib
                .or(self.limit_ledger_size.is_none().then_some(default_mib)),
        }
    }

    /// Where a node is, if the localnet has regions.
    pub(crate) fn region_of(&self, node: usize) -> Option<Region> {
        let in_turn = Region::in_turn(&self.regions, node)?;
        Some(
            self.added_in
                .iter()
                .find(|(added, _)| *added == node)
                .map_or(in_turn, |(_, region)| *region),
        )
    }

    pub(crate) fn total_stake(&self) -> u64 {
        self.stakes.iter().copied().fold(0, u64::saturating_add)
    }

    /// Whether both plans give the same genesis.
    pub(crate) fn has_genesis_of(&self, other: &Self) -> bool {
        let paces = |plan: &Self| (plan.slot_ms, plan.slots_per_epoch, plan.inflation);
        paces(self) == paces(other) && self.stakes == other.stakes && self.features == other.features
    }
}

/// Makes the genesis of a plan, with its keys. Saves the plan first, since it says what the other files belong to.
/// Those are flushed together while the nodes start, before the plan counts as tried.
pub(crate) fn make_genesis(layout: &Layout, plan: &Plan, mut brought: Brought) -> anyhow::Result<()> {
    files::write_json(&layout.plan(), plan)?;
    if !files::has_content(&layout.faucet()) {
        unflushed::write_keypair(&layout.faucet(), &Keypair::new())?;
    }
    let faucet = files::read_keypair(&layout.faucet())?;
    let mut founders = Vec::new();
    let mut stake_accounts = BTreeMap::new();
    for (node, stake) in plan.stakes.iter().enumerate() {
        node_files::claim_node(layout, node)?;
        let stake = stake.checked_mul(LAMPORTS_PER_SOL).context("a stake is too large")?;
        let founder = StakedValidator {
            identity: Keypair::new(),
            vote: Keypair::new(),
            stake,
        };
        unflushed::write_keypair(&layout.of_node(node, "identity.json"), &founder.identity)?;
        unflushed::write_keypair(&layout.of_node(node, "vote-account.json"), &founder.vote)?;
        let stake_account = Keypair::new();
        unflushed::write_keypair(&layout.of_node(node, "stake-account.json"), &stake_account)?;
        stake_accounts.insert(founder.vote.pubkey(), stake_account.pubkey());
        founders.push(founder);
    }
    for address in bundle::TIP_ACCOUNTS {
        brought.accounts.entry(address).or_insert_with(bundle::tip_account);
    }
    let slot = Duration::from_millis(plan.slot_ms);
    let measured = || {
        (!plan.features.takes_mainnet_hash_rate(slot))
            .then(|| pace::hashes_per_tick_among(plan.stakes.len(), slot / 64))
    };
    let genesis = GenesisPlan {
        founders,
        faucet: faucet.pubkey(),
        slot,
        slots_per_epoch: plan.slots_per_epoch,
        inflation: plan.inflation,
        features: plan.features.clone(),
        hashes_per_tick: match plan.hashes_per_tick {
            Some(0) => None,
            asked => asked
                .or(chain_settings::instant_hashes_per_tick(&brought))
                .or_else(measured),
        },
        brought,
    }
    .build_with_stakes(AuthorizedVoter::VoteAccount, |vote| stake_accounts[vote])?;
    Ok(unflushed::write_whole(&layout.genesis(), &genesis.encode())?)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::StartArgs;

    /// Parses a command line without its `sundog localnet`.
    pub(crate) fn parsed(line: &[&str]) -> Result<StartArgs, String> {
        sundog_terminal::invocation::parse(line).map_err(|error| error.to_string())
    }

    #[test]
    fn hashes_per_tick_reach_the_genesis_or_are_refused() {
        for (asked, expected) in [("12,500", Some(12_500)), ("0", None)] {
            let directory = tempfile::tempdir().unwrap();
            let layout = Layout::new(directory.path());
            make_genesis(&layout, &plan(&["--hashes-per-tick", asked], None), Brought::default()).unwrap();
            assert_eq!(
                files::read_genesis(&layout.genesis()).unwrap().hashes_per_tick(),
                expected
            );
        }
        assert!(
            ["1", "1000001", "many"]
                .iter()
                .all(|wrong| parsed(&["--hashes-per-tick", wrong]).is_err())
        );
        for other in ["--alpenglow", "--like=mainnet"] {
            assert!(
                Plan::of(&parsed(&["--hashes-per-tick=9", other]).unwrap(), None).is_err(),
                "{other}"
            );
        }
    }

    pub(crate) fn plan(line: &[&str], kept: Option<&Plan>) -> Plan {
        Plan::of(&parsed(line).unwrap_or_else(|error| panic!("{error}")), kept).expect("a plan")
    }

    #[test]
    fn a_fanout_is_kept_for_later_starts_until_another_is_given() {
        assert_eq!(plan(&[], None).fanout, None);
        let first = plan(&["--fanout", "2"], None);
        assert_eq!((first.fanout, plan(&[], Some(&first)).fanout), (Some(2), Some(2)));
        assert_eq!(plan(&["--fanout", "3"], Some(&first)).fanout, Some(3));
        assert!(parsed(&["--fanout", "0"]).is_err());
    }

    #[test]
    fn a_limit_for_the_ledger_has_the_references_default_and_is_kept() {
        assert_eq!(plan(&[], None).limit_ledger_size, None);
        let first = plan(&["--limit-ledger-size", "50_000"], None);
        assert_eq!(
            (first.limit_ledger_size, plan(&[], Some(&first)).limit_ledger_size),
            (Some(50_000), Some(50_000))
        );
        let usual = plan(&["--limit-ledger-size", "--fast"], Some(&first));
        assert_eq!((usual.limit_ledger_size, usual.slot_ms), (Some(10_000), 100));
        assert!(
            usual.has_genesis_of(&plan(&["--fast"], None)),
            "the genesis does not depend on it"
        );
        let refused = parsed(&["--limit-ledger-size", "10GB"]).err();
        assert!(
            refused
                .as_ref()
                .is_some_and(|why| why.contains("use a number such as 10000")),
            "{refused:?}"
        );
    }

    #[test]
    fn an_epoch_too_short_for_the_protocol_is_refused_with_what_to_give() {
        assert_eq!(plan(&["--slots-per-epoch", "32"], None).slots_per_epoch, 32);
        let gate = "htsptAwi2yRoZH83SKaUXykeZGtZHgxkS2QwW1pssR8";
        let without = plan(&["--deactivate-feature", "raise_account_cu_limit"], None);
        assert!(
            without
                .to_string()
                .ends_with(&format!("deactivated feature gates {gate}"))
        );
        assert_eq!(
            plan(&[], Some(&without)).features,
            without.features,
            "it stays as it was made"
        );
        assert!(!without.has_genesis_of(&plan(&[], None)));
        let paid = plan(&["--inflation", "full"], None);
        assert!(!paid.has_genesis_of(&plan(&[], None)) && paid.has_genesis_of(&plan(&[], Some(&paid))));
        let refused = parsed(&["--deactivate-feature", "raise_account_limit"]).err();
        assert!(refused.is_some_and(|why| why.contains("did you mean raise_account_cu_limit?")));
        for (given, says) in [
            ("31", "use 32 or more"),
            ("1000001", "use 1000000 or fewer"),
            ("x", "not a number"),
        ] {
            let refused = parsed(&["--slots-per-epoch", given]).err();
            assert!(
                refused.as_ref().is_some_and(|why| why.contains(says)),
                "{given}: {refused:?}"
            );
        }
    }

    #[test]
    fn a_plan_that_was_written_without_a_fanout_is_read() {
        let old = serde_json::json!({"stakes": [1_000, 600], "slot_ms": 100, "slots_per_epoch": 8_192});
        let kept: Plan = serde_json::from_value(old).expect("a plan");
        assert_eq!(
            plan(&[], Some(&kept)),
            Plan {
                remembered: Some(Remembered::default()),
                ..kept.clone()
            }
        );
    }
}
