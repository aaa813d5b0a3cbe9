//! Decides which request gets which fault.
//!
//! A fault is tied to a request's *position*, its [`Trigger`]. A seed enables some kinds of fault and draws them at the
//! profile's rates. A short run would miss most of them that way, so three rules inject some early:
//! - An *opening* fault hits the first send of one of the run's first transactions.
//! - An *eager* fault hits the first request that it can affect, unless an opening fault does.
//! - An *urgent* fault is an eager one that takes priority over an opening fault.

use crate::{
    Profile, Trigger,
    fault::{Fault, Kind, SIGNATURE_SUBSCRIBE},
    origin::Origin,
    scope::Scope,
};
use std::{borrow::Cow, collections::BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// Every kind of random fault but `hang` is enabled in at least one of this many consecutive seeds.
const SEEDS_PER_CYCLE: u64 = 3;
/// A seed also enables each other kind, with a chance of one in this many.
const EXTRA_ONE_IN: u64 = 4;

/// The faults that a seed's first transactions get, one each.
const OPENINGS: [Kind; 7] = [
    Kind::LostResponse,
    Kind::Drop,
    Kind::Delay,
    Kind::Congestion,
    Kind::Disconnect,
    Kind::Fork,
    Kind::Skip,
];
/// The faults that hit the first request that suits them. Those that suit the fewest requests come first.
const EAGER: [Kind; 9] = [
    Kind::LostAuction,
    Kind::Unbundled,
    Kind::UnrootedTable,
    Kind::FrontRun,
    Kind::StreamDrop,
    Kind::Silence,
    Kind::GatewayTimeout,
    Kind::Strangers,
    Kind::Skip,
];
/// The faults that are eager only in the second cycle of seeds. They suit an app's very first request, so if they were
/// always eager, an app that never retries would not get any further in any seed.
const EAGER_IN_SECOND_CYCLE: [Kind; 7] = [
    Kind::Disconnect,
    Kind::Hang,
    Kind::RateLimit,
    Kind::Quota,
    Kind::BadGateway,
    Kind::Stale,
    Kind::Slow,
];

/// The faults of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    pub(crate) source: Source,
    pub(crate) scope: Scope,
    pub(crate) selection: Selection,
    /// Whether the app may ask for recent fees, so that congestion needs a history.
    pub(crate) reads_fees: bool,
}

/// How far a run may depart from [`Plan::fault_at`], which knows only a request's position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Selection {
    /// Each request gets exactly the fault of its position.
    Fixed,
    /// For a run without an end, such as a localnet's. A request draws only faults that can affect it.
    Endless,
    /// Like `Endless`, for a run that may be short. Each `eager` fault hits the first request that suits it, and `hang`
    /// happens at most once. An eager fault that is also `urgent` displaces an opening fault.
    Short { eager: Vec<Kind>, urgent: Vec<Kind> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// The first transactions get the `opening` faults, one each. All other faults are drawn at a profile's rates.
    Seeded {
        seed: u64,
        profile: Profile,
        opening: Vec<Kind>,
    },
    /// Only these faults happen.
    Exactly(Vec<Fault>),
}

impl Plan {
    pub const CALM: Self = Self::exactly(Vec::new());

    pub(crate) const fn of(source: Source) -> Self {
        Self {
            source,
            scope: Scope::Everything,
            selection: Selection::Fixed,
            reads_fees: true,
        }
    }

    /// These faults and no others.
    pub const fn exactly(faults: Vec<Fault>) -> Self {
        Self::of(Source::Exactly(faults))
    }

    /// The same faults, for fewer requests.
    #[must_use]
    pub fn within(self, scope: Scope) -> Self {
        Self { scope, ..self }
    }

    /// The same faults, with or without a fee history. An app that never asks for fees need not wait for one.
    #[must_use]
    pub fn with_fee_history(self, reads_fees: bool) -> Self {
        Self { reads_fees, ..self }
    }

    /// All of a profile's faults at once.
    pub const fn of_profile(profile: Profile) -> Self {
        let source = Source::Seeded {
            seed: 0,
            profile,
            opening: Vec::new(),
        };
        Self {
            source,
            scope: Scope::Everything,
            selection: Selection::Endless,
            reads_fees: true,
        }
    }

    /// The subset of a profile's faults that a seed enables. A bug that needs one fault often hides behind another, so
    /// subsets find more than all faults at once.
    pub fn of_seed(profile: &Profile, seed: u64) -> Self {
        let mut profile = profile.clone();
        profile.rates.retain(|kind, rate| rate.percent > 0 && kind.is_drawn());
        let kinds: Vec<Kind> = profile.rates.keys().copied().collect();
        let cycle_length = SEEDS_PER_CYCLE.min(kinds.len() as u64);
        let cycle_index = seed / SEEDS_PER_CYCLE;
        let has_other_kinds = kinds.len() > 1;

        // The seeds of a cycle share the kinds out in turn, and each seed adds some other kinds at random.
        let mut assigned = Vec::new();
        for (index, kind) in (0..).zip(kinds) {
            // A client without a timeout waits a hang out, which makes its run much longer. So `hang` gets its turn
            // only in every second cycle, and is never added at random.
            let is_rare = kind == Kind::Hang && has_other_kinds;
            let has_turn = index % cycle_length == seed % cycle_length;
            if has_turn && (!is_rare || cycle_index % 2 == 1) {
                assigned.push(kind);
            } else if is_rare || !draw(seed, kind, "enabled").is_multiple_of(EXTRA_ONE_IN) {
                profile.rates.remove(&kind);
            }
        }

        // At the profile's rates, a test with only a few requests would miss some faults in every default seed. So the
        // assigned kinds are injected early, and each cycle starts with a different opening.
        let assigned_among =
            |kinds: &[Kind]| -> Vec<Kind> { kinds.iter().copied().filter(|kind| assigned.contains(kind)).collect() };
        let mut opening = assigned_among(&OPENINGS);
        let rotation = cycle_index.checked_rem(opening.len() as u64).unwrap_or_default();
        opening.rotate_left(rotation as usize);

        let mut eager = assigned_among(&EAGER);
        let mut urgent = vec![Kind::UnrootedTable];
        let is_second_cycle = cycle_index == 1;
        if is_second_cycle {
            eager.extend(assigned_among(&EAGER_IN_SECOND_CYCLE));
            urgent.push(Kind::FrontRun);
        }
        Self {
            selection: Selection::Short { eager, urgent },
            ..Self::of(Source::Seeded { seed, profile, opening })
        }
    }

    /// The plan without the faults that are meant for other tests.
    pub(crate) fn for_origin(&self, origin: Option<&Origin>) -> Cow<'_, Self> {
        let (Scope::Tests(ids), Source::Exactly(faults)) = (&self.scope, &self.source) else {
            return Cow::Borrowed(self);
        };
        let test = origin.and_then(Origin::product_test).unwrap_or_default();
        let own = faults
            .iter()
            .zip(ids)
            .filter(|(_, id)| *id == test)
            .map(|(fault, _)| fault.clone());
        Cow::Owned(Self::exactly(own.collect()).within(Scope::Test(test.to_owned())))
    }

    pub const fn scope(&self) -> &Scope {
        &self.scope
    }

    /// The kinds of fault that can happen.
    pub fn kinds(&self) -> BTreeSet<Kind> {
        match &self.source {
            Source::Seeded { profile, .. } => profile
                .rates
                .iter()
                .filter(|(kind, rate)| rate.percent > 0 && kind.is_drawn())
                .map(|(kind, _)| *kind)
                .collect(),
            Source::Exactly(faults) => faults.iter().map(|fault| fault.kind).collect(),
        }
    }

    /// Whether its faults only exercise the timeouts of a test's product. Timeouts count seconds and faults count
    /// blocks, so short slots would let a product pass whose timeouts are too short.
    pub fn needs_mainnet_pace(&self) -> bool {
        let Source::Exactly(faults) = &self.source else {
            return false;
        };
        self.scope.counts_by_test() && !faults.is_empty() && faults.iter().all(|fault| fault.kind.is_lateness())
    }

    /// How many slots behind each lagging node must be.
    pub fn lags(&self) -> BTreeSet<u32> {
        match &self.source {
            Source::Seeded { profile, .. } => {
                let stale = profile.rates.get(&Kind::Stale).filter(|rate| rate.percent > 0);
                stale
                    .map(|rate| rate.lengths.iter().copied().collect())
                    .unwrap_or_default()
            }
            Source::Exactly(faults) => faults
                .iter()
                .filter(|fault| fault.kind == Kind::Stale)
                .map(|fault| fault.length)
                .collect(),
        }
    }

    /// The fault that is planned for a position.
    pub(crate) fn fault_at(&self, trigger: &Trigger) -> Option<Fault> {
        if let Source::Exactly(faults) = &self.source {
            // Asking a read service again does not help.
            let has_begun = |fault: &&Fault| {
                fault.kind == Kind::ReadService && fault.trigger.method == trigger.method && fault.trigger < *trigger
            };
            let exact = faults.iter().find(|fault| fault.trigger == *trigger);
            return exact.or_else(|| faults.iter().find(has_begun)).cloned();
        }
        let kind = self
            .opening_at(trigger)
            .or_else(|| self.drawn_at(trigger, |kind| kind.applies_to(trigger)))?;
        self.fault_of(kind, trigger)
    }

    /// Whether `send` is the first send of a transaction whose `signatureSubscribe` is going to get `silence` or
    /// `disconnect`. Always false for a seed, which decides that only once the app subscribes.
    pub(crate) fn loses_notification_of(&self, send: &Trigger) -> bool {
        let Source::Exactly(faults) = &self.source else {
            return false;
        };
        if !send.is_first_send() {
            return false;
        }

        faults.iter().any(|fault| {
            let trigger = &fault.trigger;
            // In a script, position 0.1 also stands for a first subscription that follows a transaction.
            let transaction = if self.scope == Scope::Everything {
                trigger.transaction.max(1)
            } else {
                trigger.transaction
            };
            matches!(fault.kind, Kind::Silence | Kind::Disconnect)
                && trigger.method == SIGNATURE_SUBSCRIBE
                && trigger.nth == 1
                && transaction == send.transaction
        })
    }

    /// The opening fault for a request, if it is the first send of one of the run's first transactions.
    pub(crate) fn opening_at(&self, trigger: &Trigger) -> Option<Kind> {
        let Source::Seeded { opening, .. } = &self.source else {
            return None;
        };
        let index = (trigger.transaction as usize).checked_sub(1)?;
        let kind = *opening.get(index)?;
        if trigger.is_first_send() || (trigger.is_first_bundle_send() && kind.applies_to(trigger)) {
            Some(kind)
        } else {
            None
        }
    }

    /// The kind that a request draws among those that suit it. If it draws several, the lowest draw wins.
    pub(crate) fn drawn_at(&self, trigger: &Trigger, suits: impl Fn(Kind) -> bool) -> Option<Kind> {
        let Source::Seeded { seed, profile, .. } = &self.source else {
            return None;
        };
        let position = trigger.to_string();
        let mut drawn = Vec::new();
        for (kind, rate) in &profile.rates {
            // These kinds change the chain. If every poll could draw them, a polling app would never see a healthy
            // cluster, so only a method's 1st, 2nd, 4th, 8th call and so on can.
            let is_throttled = matches!(kind, Kind::Skip | Kind::Strangers) && !trigger.nth.is_power_of_two();
            let number = draw(*seed, *kind, &position);
            if kind.is_drawn() && !is_throttled && number % 100 < u64::from(rate.percent) && suits(*kind) {
                drawn.push((number, *kind));
            }
        }
        drawn.into_iter().min().map(|(_, kind)| kind)
    }

    /// A fault with the length that the seed draws for it.
    pub(crate) fn fault_of(&self, kind: Kind, trigger: &Trigger) -> Option<Fault> {
        let Source::Seeded { profile, .. } = &self.source else {
            return None;
        };
        let length = self.choose(kind, &trigger.to_string(), &profile.rates.get(&kind)?.lengths);
        Some(Fault::new(kind, length.unwrap_or(0), trigger.clone()))
    }

    /// The seed's choice among some options.
    pub(crate) fn choose<T: Copy>(&self, kind: Kind, purpose: &str, options: &[T]) -> Option<T> {
        let Source::Seeded { seed, .. } = &self.source else {
            return None;
        };
        // `drawn_at` uses the last two digits of the same draw for the rate, so they must not bias this choice.
        let index = (draw(*seed, kind, purpose) / 100).checked_rem(options.len() as u64)?;
        Some(options[index as usize])
    }
}

/// A random number that depends only on its arguments, so that the order of requests does not change it.
fn draw(seed: u64, kind: Kind, purpose: &str) -> u64 {
    xxh3_64(format!("{seed} {} {purpose}", kind.name()).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn production() -> Profile {
        Profile::named("production").expect("built in")
    }

    #[test]
    fn three_consecutive_seeds_cover_every_random_fault_and_six_cover_hang_once() {
        let kinds: Vec<_> = (0..50).map(|seed| Plan::of_seed(&production(), seed).kinds()).collect();
        for three in kinds.windows(3) {
            let enabled: BTreeSet<_> = three.iter().flatten().copied().chain([Kind::Hang]).collect();
            let missing: Vec<_> = Kind::ALL.into_iter().filter(|kind| !enabled.contains(kind)).collect();
            assert_eq!(missing, [Kind::FailOnChain, Kind::ReadService]);
        }
        for six in kinds.windows(6) {
            assert_eq!(six.iter().filter(|kinds| kinds.contains(&Kind::Hang)).count(), 1);
        }
        assert!(kinds.iter().collect::<BTreeSet<_>>().len() > 35);
    }

    #[test]
    fn every_seed_enables_a_profiles_only_fault_at_its_rate() {
        let profile = Profile::parse("faults.drop.percent = 30").expect("valid");
        for seed in 0..3 {
            let plan = Plan::of_seed(&profile, seed);
            let dropped = (1..=1_000)
                .filter_map(|number| plan.fault_at(&Trigger::first_send(number)))
                .count();
            assert!((250..350).contains(&dropped), "{dropped}");
            assert_eq!(
                plan.fault_at(&Trigger {
                    transaction: 1,
                    method: "getSlot".into(),
                    nth: 1
                }),
                None
            );
        }
    }

    #[test]
    fn a_test_with_one_transaction_gets_a_different_fault_in_each_default_seed() {
        let met = |seed| {
            Plan::of_seed(&production(), seed)
                .fault_at(&Trigger::first_send(1))
                .expect("a fault")
                .kind
        };
        let expected = [
            Kind::Drop,
            Kind::LostResponse,
            Kind::Delay,
            Kind::Congestion,
            Kind::Disconnect,
            Kind::Fork,
        ];
        assert_eq!([0, 1, 2, 3, 4, 5].map(met), expected);
    }

    #[test]
    fn the_faults_of_a_seed_replay_as_a_list() {
        let plan = Plan::of_profile(production());
        let triggers: Vec<_> = (1..50).map(Trigger::first_send).collect();
        let faults: Vec<_> = triggers.iter().filter_map(|trigger| plan.fault_at(trigger)).collect();
        let list = Plan::exactly(
            faults
                .iter()
                .map(|fault| fault.to_string().parse().expect("valid"))
                .collect(),
        );
        assert!(faults.len() > 20);
        assert!(
            triggers
                .iter()
                .all(|trigger| list.fault_at(trigger) == plan.fault_at(trigger))
        );
    }

    #[test]
    fn tests_that_share_a_run_each_get_their_own_fault() {
        let faults = [Kind::Drop, Kind::Hang].map(|kind| Fault::new(kind, 0, Trigger::first_send(1)));
        let plan = Plan::exactly(faults.to_vec()).within(Scope::Tests(vec!["a".into(), "b".into()]));
        let met = |test: &str| {
            let origin = Origin {
                test: Some(test.to_owned()),
                ..Origin::default()
            };
            plan.for_origin(Some(&origin))
                .fault_at(&Trigger::first_send(1))
                .map(|fault| fault.kind)
        };
        assert_eq!(["a", "b", "c"].map(met), [Some(Kind::Drop), Some(Kind::Hang), None]);
    }
}
