//! The inflation of a new localnet, where `solana-test-validator` has rates that `--inflation` does not name.

use crate::{StartArgs, flags::Persona, genesis::InflationKind};
use sundog_console::events::{self, Problem};
use sundog_runtime::genesis::Inflation;

/// Agave's default, which its test validator keeps.
const TEST_VALIDATOR: Inflation = Inflation {
    foundation: 0.05,
    foundation_term: 7.0,
    ..Inflation::FULL
};

const fn fixed(rate: f64) -> Inflation {
    Inflation {
        initial: rate,
        terminal: rate,
        ..Inflation::PICO
    }
}

/// What a new plan records without `--inflation`.
pub(crate) fn default_kind(args: &StartArgs) -> InflationKind {
    if args.persona == Persona::TestValidator && args.inflation_fixed.is_none() {
        InflationKind::Full
    } else {
        InflationKind::None
    }
}

/// The rates of a new genesis, unless they are those of the plan's kind.
pub(crate) fn custom_rates(args: &StartArgs, notify: &dyn Fn(&str)) -> Option<Inflation> {
    if args.inflation.is_none() {
        return args
            .inflation_fixed
            .map(fixed)
            .or((args.persona == Persona::TestValidator).then_some(TEST_VALIDATOR));
    }
    if args.inflation_fixed.is_some() {
        let why = " has no effect with --inflation; pass only one of the two";
        notify(&events::warning(&Problem::ignored("--inflation-fixed", why)));
    }
    None
}

/// The flag that asks for other rates than an existing genesis has, where its plan does not show the difference.
pub(crate) fn unmet(args: &StartArgs, planned: InflationKind, rates: &Inflation) -> Option<String> {
    if args.inflation == Some(planned) && planned.rates() != *rates {
        return Some("--inflation".to_owned());
    }
    args.inflation_fixed
        .filter(|rate| fixed(*rate) != *rates)
        .map(|_| "--inflation-fixed".to_owned())
}
