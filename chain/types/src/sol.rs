//! Amounts of SOL as people read and write them. No float is involved, because it would lose lamports of large amounts.

use std::{fmt, str::FromStr};

/// The lamports in one SOL.
pub const LAMPORTS_PER_SOL: u64 = 1_000_000_000;

/// Digits after the point.
const DECIMALS: usize = 9;

/// An amount of SOL, exact to the lamport.
///
/// It is parsed from `1000`, `1_000`, `1.5` or `.5`. It prints without a unit or trailing zeros, and `{:#}` prints all
/// nine decimals, as Agave does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sol {
    lamports: u64,
}

/// Why a text is not an amount of SOL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SolError {
    #[error("`{0}` is not an amount of SOL; use a number such as 1000 or 1.5")]
    NotANumber(String),
    #[error("`{0}` has a fraction of a lamport; use at most 9 decimal places")]
    TooPrecise(String),
    #[error("`{0}` is more SOL than a chain can hold; use less than 18000000000")]
    TooLarge(String),
}

impl Sol {
    /// The amount that these lamports make.
    #[must_use]
    pub const fn from_lamports(lamports: u64) -> Self {
        Self { lamports }
    }

    /// The amount in lamports.
    #[must_use]
    pub const fn lamports(self) -> u64 {
        self.lamports
    }

    /// The number of SOL, unless it has a fraction.
    #[must_use]
    pub fn whole(self) -> Option<u64> {
        self.lamports
            .is_multiple_of(LAMPORTS_PER_SOL)
            .then_some(self.lamports / LAMPORTS_PER_SOL)
    }
}

impl FromStr for Sol {
    type Err = SolError;

    fn from_str(text: &str) -> Result<Self, SolError> {
        let number = text.trim().replace('_', "");
        let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
        let digits = format!("{whole}{fraction:0<DECIMALS$}");
        if whole.is_empty() && fraction.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(SolError::NotANumber(text.to_owned()));
        }
        if fraction.len() > DECIMALS {
            return Err(SolError::TooPrecise(text.to_owned()));
        }
        digits
            .parse()
            .map(Self::from_lamports)
            .map_err(|_| SolError::TooLarge(text.to_owned()))
    }
}

impl fmt::Display for Sol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!(
            "{}.{:0DECIMALS$}",
            self.lamports / LAMPORTS_PER_SOL,
            self.lamports % LAMPORTS_PER_SOL
        );
        f.write_str(if f.alternate() {
            &text
        } else {
            text.trim_end_matches('0').trim_end_matches('.')
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn an_amount_is_exact_however_it_is_written() {
        for (text, lamports) in [
            ("1000", 1_000_000_000_000),
            ("1_000", 1_000_000_000_000),
            ("1.5", 1_500_000_000),
            (" .5\r\n", 500_000_000),
            ("2.", 2_000_000_000),
            ("0.000000001", 1),
            ("18446744073.709551615", u64::MAX),
        ] {
            assert_eq!(text.parse().map(Sol::lamports), Ok(lamports), "{text}");
        }
    }

    #[test]
    fn a_wrong_amount_is_refused_with_its_reason() {
        for text in ["", ".", ".5x", "x", "-1", "+1", "1.+5", "1e3", "1,5", "1.2.3"] {
            assert_eq!(text.parse::<Sol>(), Err(SolError::NotANumber(text.to_owned())));
        }
        assert!(matches!("0.0000000001".parse::<Sol>(), Err(SolError::TooPrecise(_))));
        assert!(matches!("18446744074".parse::<Sol>(), Err(SolError::TooLarge(_))));
    }

    #[test]
    fn only_the_alternate_form_has_trailing_zeros() {
        let amounts = [0, 1, 1_500_000_000, 20_000_000_000].map(Sol::from_lamports);
        assert_eq!(
            amounts.map(|amount| amount.to_string()),
            ["0", "0.000000001", "1.5", "20"]
        );
        assert_eq!(format!("{:#}", amounts[2]), "1.500000000");
    }

    proptest! {
        #[test]
        fn a_printed_amount_reads_back(lamports in any::<u64>()) {
            let amount = Sol::from_lamports(lamports);
            prop_assert_eq!(amount.to_string().parse(), Ok(amount));
        }
    }
}
