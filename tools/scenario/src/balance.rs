//! The rule on an account's balance.

use std::cmp::Ordering;
use sundog_types::{Pubkey, Sol};

/// What a balance must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Balance {
    pub address: Pubkey,
    lamports: u64,
    /// The side on which a balance may also lie. `Equal` allows neither.
    or_else: Ordering,
}

impl Balance {
    /// Reads what follows `is`, such as `at least 2.5 sol`.
    pub(crate) fn read(address: Pubkey, words: &[&str]) -> Option<Self> {
        let (or_else, amount) = match words {
            ["at", "least", amount @ ..] => (Ordering::Greater, amount),
            ["at", "most", amount @ ..] => (Ordering::Less, amount),
            amount => (Ordering::Equal, amount),
        };
        let lamports = match amount {
            [number, "sol"] => number.parse::<Sol>().ok()?.lamports(),
            [number, "lamports" | "lamport"] => number.replace('_', "").parse().ok()?,
            _ => return None,
        };
        Some(Self {
            address,
            lamports,
            or_else,
        })
    }

    /// Whether a balance meets the rule.
    pub(crate) fn allows(&self, lamports: u64) -> bool {
        [Ordering::Equal, self.or_else].contains(&lamports.cmp(&self.lamports))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<Balance> {
        Balance::read(Pubkey::default(), &Vec::from_iter(text.split(' ')))
    }

    #[test]
    fn a_bound_includes_its_amount() {
        let allowed =
            |text| [299_999_999, 300_000_000, 300_000_001].map(|lamports| read(text).unwrap().allows(lamports));
        assert_eq!(allowed("0.3 sol"), [false, true, false]);
        assert_eq!(allowed("at least 300_000_000 lamports"), [false, true, true]);
        assert_eq!(allowed("at most 0.300 sol"), [true, true, false]);
    }

    #[test]
    fn an_amount_that_is_unclear_or_inexact_is_refused() {
        for text in [
            "5",
            "-1 sol",
            "1,5 sol",
            "0.0000000001 sol",
            "1.5 lamports",
            ". sol",
            "18446744074 sol",
            "1.+5 sol",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
