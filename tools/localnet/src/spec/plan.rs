//! The plan that the options ask for.

use super::remembered::Remembered;
use crate::{
    StartArgs,
    flags::{Flag, Persona, feature_choice::FeatureChoice, inflation, notation, table::Resume, test_validator},
    genesis::{accounts::Brought, outside_stake, plan::Plan},
    supervisor::agave::Agave,
};
use anyhow::bail;
use std::time::Duration;
use sundog_console::events::{Code, Problem};
use sundog_faults::{Region, notation::listed};

/// Stakes of the first validators in SOL; further ones get the last value.
const STAKES: [u64; 4] = [1_000, 600, 400, 100];

/// Length of a tick of the public clusters.
const TICK_MICROS: u64 = 6_250;
/// The shortest slot.
const SLOT_MS_MIN: u64 = 20;

impl Plan {
    /// The plan that the options ask for. What they leave open is taken from `kept`.
    pub fn of(args: &StartArgs, kept: Option<&Self>) -> anyhow::Result<Self> {
        let stakes = stakes(args, kept)?;
        let agave = args.agave.clone().or_else(|| kept?.agave.clone());
        if let Some(Agave { nodes, .. }) = agave.as_ref().filter(|agave| agave.nodes > stakes.len()) {
            let why = format!(
                " asks for {nodes} nodes, but the localnet has {}; increase ",
                stakes.len()
            );
            bail!(Problem::invalid(Flag::Agave, why).flag(Flag::Validators).fixes_it());
        }
        if args.settings.instant && agave.is_some() {
            let cause = "Agave cannot follow instant slots; use --agave without ";
            bail!(Problem::new(Code::InvalidArgument).text(cause).flag(Flag::Instant));
        }

        let regions = regions(args, kept, agave.is_some())?;
        let kept_features = kept.map(|kept| &kept.features);
        let rules = match (args.features.rules, &args.agave) {
            (Some(rules), _) => rules,
            (None, Some(agave)) => agave.rules()?,
            (None, None) => kept_features.map(|kept| kept.rules).unwrap_or_default(),
        };
        let features = args.features.choice(rules, kept_features)?;

        // A slot has 64 ticks whatever its length, so that only its length depends on how many were asked for.
        let ticks = args
            .ticks_per_slot
            .map(|ticks| (ticks * TICK_MICROS / 1_000).max(SLOT_MS_MIN));
        let slot_ms = if args.fast { Some(100) } else { args.slot_ms.or(ticks) };
        let slot_ms = slot_ms.unwrap_or_else(|| kept.map_or(features.default_slot_ms(), |kept| kept.slot_ms));
        if args.hashes_per_tick.is_some_and(|hashes| hashes > 0) {
            check_hash_rate_is_free(&features, slot_ms)?;
        }

        // A block has as many coding shreds as data shreds.
        let data_shreds = args
            .limit_ledger_size
            .or(args.limit_blockstore_size.map(|shreds| shreds.div_ceil(2)));
        let unless_forgotten = |flag| kept.filter(|_| args.keeps(flag));
        let fingerprints = args.given.fingerprints(|flag| flag.row().resume == Resume::Fingerprint);
        Ok(Self {
            stakes,
            stake_scale: kept.and_then(|kept| kept.stake_scale),
            slot_ms,
            hashes_per_tick: args.hashes_per_tick.or_else(|| kept?.hashes_per_tick),
            slots_per_epoch: args
                .slots_per_epoch
                .unwrap_or_else(|| kept.map_or(default_slots_per_epoch(args), |kept| kept.slots_per_epoch)),
            inflation: args
                .inflation
                .or(kept.map(|kept| kept.inflation))
                .unwrap_or(inflation::default_kind(args)),
            features,
            fanout: args.fanout.or_else(|| unless_forgotten(Flag::Fanout)?.fanout),
            regions,
            added_in: unless_forgotten(Flag::Regions)
                .map(|kept| kept.added_in.clone())
                .unwrap_or_default(),
            limit_ledger_size: data_shreds.or_else(|| unless_forgotten(Flag::LimitLedgerSize)?.limit_ledger_size),
            ledger_slots: args
                .ledger_slots
                .or_else(|| unless_forgotten(Flag::LedgerSlots)?.ledger_slots),
            ledger_mib: args
                .ledger_mib
                .or_else(|| unless_forgotten(Flag::LedgerMib)?.ledger_mib),
            default_ledger_mib: kept.map_or(Some(crate::genesis::plan::LEDGER_MIB), |kept| kept.default_ledger_mib),
            agave,
            hard_forks: kept.map(|kept| kept.hard_forks.clone()).unwrap_or_default(),
            destakes: kept.map(|kept| kept.destakes.clone()).unwrap_or_default(),
            genesis_flags: kept.map_or(fingerprints, |kept| kept.genesis_flags.clone()),
            forked_genesis_hash: kept.and_then(|kept| kept.forked_genesis_hash.clone()),
            remembered: Some(Remembered::of(args, kept.and_then(|kept| kept.remembered.as_ref()))),
            untried: kept.is_none_or(|kept| kept.untried),
        })
    }

    /// Whether `--forget` has anything to turn off.
    pub(super) fn remembers(&self, flag: Flag) -> bool {
        self.node_setting(flag).is_some() || self.remembered.as_ref().is_some_and(|remembered| remembered.has(flag))
    }

    /// The value of an option that is kept on the nodes, if it is set.
    pub(super) fn node_setting(&self, flag: Flag) -> Option<String> {
        match flag {
            Flag::Fanout => self.fanout.map(|fanout| fanout.to_string()),
            Flag::Regions => (!self.regions.is_empty()).then(|| listed(&self.regions)),
            Flag::LimitLedgerSize => self.limit_ledger_size.map(|shreds| shreds.to_string()),
            Flag::LedgerSlots => self.ledger_slots.map(|slots| slots.to_string()),
            Flag::LedgerMib => self.ledger_mib.map(|mib| mib.to_string()),
            _ => None,
        }
    }
}

fn regions(args: &StartArgs, kept: Option<&Plan>, has_agave: bool) -> Result<Vec<Region>, Problem> {
    let kept = kept.filter(|_| args.regions.is_empty() && args.keeps(Flag::Regions));
    let regions = kept.map_or(&args.regions, |kept| &kept.regions);
    if has_agave && !regions.is_empty() {
        let why = " cannot delay what Agave's nodes send; leave it out, or pass `--forget regions`, to use ";
        return Err(Problem::invalid(Flag::Regions, why).flag(Flag::Agave));
    }
    Ok(regions.clone())
}

fn default_slots_per_epoch(args: &StartArgs) -> u64 {
    if args.persona == Persona::TestValidator {
        test_validator::SLOTS_PER_EPOCH
    } else {
        sundog_runtime::genesis::DEFAULT_SLOTS_PER_EPOCH
    }
}

fn stakes(args: &StartArgs, kept: Option<&Plan>) -> Result<Vec<u64>, Problem> {
    let given = args.stakes.as_deref().map(notation::stakes).transpose();
    let given = given.map_err(|why| Problem::invalid(Flag::Stakes, format!(": {why}")))?;
    let scale = kept.and_then(|kept| kept.stake_scale).unwrap_or(1);
    let default_stake = |node: usize| STAKES[node.min(STAKES.len() - 1)].saturating_mul(scale);

    match (given, args.validators) {
        (Some(stakes), Some(count)) if stakes.len() != usize::from(count) => {
            let why = format!(" {count} conflicts with the {} values of --stakes", stakes.len());
            Err(Problem::invalid(Flag::Validators, why).text("; pass only one of the two"))
        }
        (Some(stakes), _) if stakes.is_empty() => Err(Problem::invalid(
            Flag::Stakes,
            " is empty; pass a list such as 1000,600,400",
        )),
        (Some(stakes), _) => Ok(stakes),
        (None, Some(count)) => Ok((0..usize::from(count)).map(default_stake).collect()),
        (None, None) => Ok(kept.map_or_else(|| STAKES[..3].to_vec(), |kept| kept.stakes.clone())),
    }
}

/// Scales up the default stakes of a new localnet so that outside stake cannot halt it. Stakes that the user chose
/// are kept, with a warning if they are too small.
pub(crate) fn fit_stakes(plan: &mut Plan, args: &StartArgs, brought: &Brought, notify: &dyn Fn(&str)) {
    let outside = outside_stake::sol(brought, plan.slots_per_epoch);
    if args.stakes.is_none() {
        let default = plan.total_stake();
        let for_name = if args.persona == Persona::TestValidator {
            test_validator::STAKE_SOL.div_ceil(default)
        } else {
            1
        };
        let for_outside = outside_stake::scale(default * for_name, outside);
        let scale = for_name * for_outside;
        plan.stakes.iter_mut().for_each(|stake| *stake *= scale);
        plan.stake_scale = (scale > 1).then_some(scale);
        if for_outside > 1 {
            notify(&format!(
                "the genesis delegates {outside} SOL to validators that do not vote here, so the localnet's own \
                 stake is scaled up to {} SOL; --stakes overrides this",
                plan.total_stake()
            ));
        }
    }
    if let Some(warning) = outside_stake::warning(plan.total_stake(), outside) {
        notify(&warning);
    }
}

/// Refuses `--hashes-per-tick` on a chain that would override it.
fn check_hash_rate_is_free(features: &FeatureChoice, slot_ms: u64) -> anyhow::Result<()> {
    let why = if features.is_alpenglow() {
        " needs Tower BFT, because Alpenglow has no Proof of History clock; omit it or --alpenglow"
    } else if features.takes_mainnet_hash_rate(Duration::from_millis(slot_ms)) {
        " conflicts with the slot-time feature gates, which set the hash rate; omit it or --like mainnet"
    } else {
        return Ok(());
    };
    bail!(Problem::invalid("--hashes-per-tick", why))
}
