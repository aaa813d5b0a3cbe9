//! The rule on an account's balance.

use std::cmp::Ordering;
use sundog_types::Pubkey;

const SOL_DECIMALS: usize = 9;
const LAMPORTS_PER_SOL: u64 = 1_000_000_000;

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
    pub fn read(address: Pubkey, words: &[&str]) -> Option<Self> {
        let (or_else, amount) = match words {
            ["at", "least", amount @ ..] => (Ordering::Greater, amount),
            ["at", "most", amount @ ..] => (Ordering::Less, amount),
            amount => (Ordering::Equal, amount),
        };
        let lamports = match amount {
            [number, "sol"] => sol_in_lamports(&number.replace('_', ""))?,
            [number, "lamports" | "lamport"] => number.replace('_', "").parse().ok()?,
            _ => return None,
        };
        Some(Self { address, lamports, or_else })
    }

    /// Whether a balance meets the rule.
    pub fn allows(&self, lamports: u64) -> bool {
        [Ordering::Equal, self.or_else].contains(&lamports.cmp(&self.lamports))
    }
}

/// Exact, unlike a float.
fn sol_in_lamports(number: &str) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || !is_digits(whole) || !is_digits(fraction) || fraction.len() > SOL_DECIMALS {
        return None;
    }
    format!("{whole}{fraction:0<SOL_DECIMALS$}").parse().ok()
}

/// A balance in SOL, with all of its digits.
pub(crate) fn in_sol(lamports: u64) -> String {
    let text = format!("{}.{:09}", lamports / LAMPORTS_PER_SOL, lamports % LAMPORTS_PER_SOL);
    format!("{} SOL", text.trim_end_matches('0').trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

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
        for text in
            ["5", "-1 sol", "1,5 sol", "0.0000000001 sol", "1.5 lamports", ". sol", "18446744074 sol", "1.+5 sol"]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn a_printed_balance_reads_back(lamports in prop_oneof![any::<u64>(), (0..100_u64).prop_map(|sol| sol * LAMPORTS_PER_SOL)]) {
            prop_assert_eq!(read(&in_sol(lamports).to_lowercase()).map(|balance| balance.lamports), Some(lamports));
        }
    }
}
