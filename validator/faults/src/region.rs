//! The regions that host most of mainnet's validators, and the round trips between them.

use crate::{Refusal, in_words, status};
use std::{fmt, str::FromStr};

/// A place where a node can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Region {
    Frankfurt,
    Amsterdam,
    London,
    Warsaw,
    Virginia,
    California,
    Tokyo,
    Singapore,
    SaoPaulo,
}

/// From each region to the regions before it.
const ROUND_TRIPS_MS: [&[u32]; Region::ALL.len()] = [
    &[],
    &[17],
    &[17, 12],
    &[23, 23, 30],
    &[95, 85, 80, 102],
    &[157, 153, 147, 169, 74],
    &[235, 232, 228, 247, 171, 108],
    &[169, 171, 169, 185, 237, 172, 74],
    &[198, 187, 182, 204, 120, 172, 265, 338],
];

impl Region {
    /// Every region, in the order of the table.
    pub const ALL: [Self; 9] = [
        Self::Frankfurt,
        Self::Amsterdam,
        Self::London,
        Self::Warsaw,
        Self::Virginia,
        Self::California,
        Self::Tokyo,
        Self::Singapore,
        Self::SaoPaulo,
    ];
    /// The source of the round trips.
    pub const CREDIT: &str = "median round trips between nine Azure regions, June 2026 (Microsoft, CC BY 4.0)";
    /// The assumed round trip within a region.
    pub const LOCAL_ROUND_TRIP_MS: u32 = 2;

    /// Its name for people. It displays as the word that commands and files use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Frankfurt => "Frankfurt",
            Self::Amsterdam => "Amsterdam",
            Self::London => "London",
            Self::Warsaw => "Warsaw",
            Self::Virginia => "Virginia",
            Self::California => "California",
            Self::Tokyo => "Tokyo",
            Self::Singapore => "Singapore",
            Self::SaoPaulo => "São Paulo",
        }
    }

    /// The time that a packet takes to another region and back.
    #[must_use]
    pub fn round_trip_ms(self, other: Self) -> u32 {
        let (one, other) = (self as usize, other as usize);
        ROUND_TRIPS_MS[one.max(other)]
            .get(one.min(other))
            .copied()
            .unwrap_or(Self::LOCAL_ROUND_TRIP_MS)
    }

    /// The time that a packet takes to another region. One direction gets the extra millisecond of an odd round trip.
    #[must_use]
    pub fn delay_ms(self, to: Self) -> u32 {
        (self.round_trip_ms(to) + u32::from((self as usize) < (to as usize))) / 2
    }

    /// The region of a node, if nodes take these regions in turn. `None` if there are none.
    #[must_use]
    pub fn in_turn(regions: &[Self], node: usize) -> Option<Self> {
        node.checked_rem(regions.len()).map(|index| regions[index])
    }

    /// The nodes' regions as the dashboard shows them.
    #[must_use]
    pub fn shown(by_node: &[Self]) -> Vec<status::Location> {
        let location = |region: &Self| status::Location {
            region: region.name().to_owned(),
            round_trips_ms: by_node.iter().map(|other| region.round_trip_ms(*other)).collect(),
        };
        by_node.iter().map(location).collect()
    }
}

/// A name in lowercase ASCII, with hyphens between its words.
fn word(name: &str) -> String {
    name.trim().to_lowercase().replace('ã', "a").replace([' ', '_'], "-")
}

impl fmt::Display for Region {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&word(self.name()))
    }
}

impl FromStr for Region {
    type Err = Refusal;

    fn from_str(text: &str) -> Result<Self, Refusal> {
        let wanted = word(text);
        Self::ALL
            .into_iter()
            .find(|region| region.to_string() == wanted)
            .ok_or_else(|| {
                let known = Self::ALL.map(|region| region.to_string()).join(", ");
                Refusal(format!(
                    "`{}` is not a region; use one of {known}",
                    sundog_types::quote::quote(text)
                ))
            })
    }
}

in_words!(Region, "tokyo");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_two_directions_add_up_to_the_round_trip() {
        for one in Region::ALL {
            for other in Region::ALL {
                assert_eq!(one.delay_ms(other) + other.delay_ms(one), one.round_trip_ms(other));
            }
        }
        assert_eq!(Region::Tokyo.round_trip_ms(Region::Frankfurt), 235);
        assert_eq!(Region::Tokyo.round_trip_ms(Region::Tokyo), 2);
    }

    #[test]
    fn a_region_is_read_by_its_name_or_its_word() {
        for region in Region::ALL {
            assert_eq!(
                (region.name().parse(), region.to_string().parse()),
                (Ok(region), Ok(region))
            );
        }
        assert_eq!("SAO_PAULO".parse(), Ok(Region::SaoPaulo));
        assert!(
            "paris"
                .parse::<Region>()
                .is_err_and(|why| why.0.contains("use one of frankfurt, amsterdam"))
        );
    }

    #[test]
    fn nodes_take_the_regions_in_turn() {
        let regions = [Region::London, Region::Tokyo];
        assert_eq!(
            [0, 1, 2].map(|node| Region::in_turn(&regions, node)),
            [0, 1, 0].map(|index| Some(regions[index]))
        );
        assert_eq!(Region::in_turn(&[], 0), None);
    }
}
