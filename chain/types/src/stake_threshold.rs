//! The shares of stake that consensus rules ask for.

use std::fmt;

/// A share of the total stake. It is displayed as its boundary, such as "two thirds" or "60 %".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StakeThreshold {
    OverOneThird,
    OverTwoThirds,
    AtLeastPercent(u8),
}

impl StakeThreshold {
    /// Whether `stake` out of `total` meets the threshold. Zero stake never does.
    #[must_use]
    pub fn is_met(self, stake: impl Into<u128>, total: impl Into<u128>) -> bool {
        let stake: u128 = stake.into();
        let total: u128 = total.into();
        match self {
            Self::OverOneThird => stake * 3 > total,
            Self::OverTwoThirds => stake * 3 > total * 2,
            Self::AtLeastPercent(percent) => stake > 0 && stake * 100 >= total * u128::from(percent),
        }
    }
}

impl fmt::Display for StakeThreshold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OverOneThird => f.write_str("a third"),
            Self::OverTwoThirds => f.write_str("two thirds"),
            Self::AtLeastPercent(percent) => write!(f, "{percent} %"),
        }
    }
}
