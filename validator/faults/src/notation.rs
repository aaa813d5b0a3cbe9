//! How nodes, groups of nodes and lengths of time are written.

use crate::{Refusal, refuse};
use std::{fmt, str::FromStr, time::Duration};
use sundog_types::Pubkey;

/// The name by which `link` knows the receivers of the shred feed.
pub const FEED: &str = "feed";

const CLIENT_NAME_MAX: usize = 32;

/// A node: `2`, or `node-2` as `status` prints it.
pub fn node(text: &str) -> Result<usize, String> {
    let name = text.trim().to_ascii_lowercase();
    let number = name
        .strip_prefix("node")
        .map_or(name.as_str(), |number| number.trim_start_matches(['-', '_', ' ']));
    number
        .parse()
        .map_err(|_| format!("`{text}` is not a node; use its number or name, such as 2 or node-2"))
}

/// An account's address, in base58.
pub(crate) fn address(text: &str) -> Result<String, &'static str> {
    let address: Pubkey = text
        .trim()
        .parse()
        .map_err(|_| "expected an account's address in base58")?;
    Ok(address.to_string())
}

/// The name of a client that has a place in the network.
pub fn client(text: &str) -> Result<String, String> {
    let name = text.trim().to_ascii_lowercase();
    let is_word = name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    if !is_word || name.len() > CLIENT_NAME_MAX {
        return Err(format!(
            "a name starts with a letter, and has up to {CLIENT_NAME_MAX} letters, digits, `-` and `_`"
        ));
    }
    if name.starts_with("node") || name == "all" || name == FEED {
        return Err(format!(
            "`link` would not take `{name}` for a client; choose another name"
        ));
    }
    Ok(name)
}

/// Groups of nodes: `0,1 2`, with or without spaces after the commas, or `0,1 | 2`, as `status` prints them.
pub fn groups(words: &[String]) -> Result<Vec<Vec<usize>>, String> {
    let text = words.join(" ");
    let closed = text.split(',').map(str::trim).collect::<Vec<_>>().join(",");
    let groups = closed.split(|c: char| c.is_whitespace() || "|/;".contains(c));
    let group = |group: &str| {
        group
            .split(',')
            .filter(|part| !part.is_empty())
            .map(node)
            .collect::<Result<Vec<_>, _>>()
    };
    let groups = groups.map(group).collect::<Result<Vec<_>, _>>()?;
    Ok(groups.into_iter().filter(|group| !group.is_empty()).collect())
}

/// Things with commas between them.
pub fn listed(things: impl IntoIterator<Item = impl ToString>) -> String {
    things
        .into_iter()
        .map(|thing| thing.to_string())
        .collect::<Vec<_>>()
        .join(",")
}

/// A choice as it is typed.
pub fn word(choice: &impl clap::ValueEnum) -> String {
    choice
        .to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

/// Milliseconds, with or without a sign: `-300`, `+300ms` or `2s`.
pub fn millis(text: &str) -> Result<i32, String> {
    let text = text.trim().replace('−', "-");
    let digits = text.trim_start_matches(['+', '-']);
    let Ok(Span::Millis(ms)) = digits.parse().or_else(|_| format!("{digits}ms").parse()) else {
        return Err("expected milliseconds, such as 300 or 2s".to_owned());
    };
    Ok(if text.starts_with('-') {
        -ms.cast_signed()
    } else {
        ms.cast_signed()
    })
}

/// A length of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    Slots(u32),
    Millis(u32),
}

impl Span {
    /// How long it is with slots of this length.
    #[must_use]
    pub fn time(self, slot: Duration) -> Duration {
        match self {
            Self::Slots(slots) => slot * slots,
            Self::Millis(ms) => Duration::from_millis(ms.into()),
        }
    }

    /// How many slots of this length it takes, rounded up.
    #[must_use]
    pub fn slots(self, slot: Duration) -> u64 {
        self.time(slot).as_micros().div_ceil(slot.as_micros()) as u64
    }
}

impl FromStr for Span {
    type Err = Refusal;

    fn from_str(text: &str) -> Result<Self, Refusal> {
        let lower = text.to_lowercase().replace('_', "");
        let (number, unit) = lower.split_at(lower.find(char::is_alphabetic).unwrap_or(lower.len()));
        let number = number.trim().parse::<f64>().unwrap_or(f64::NAN);
        let (span, number): (fn(u32) -> Self, f64) = match unit.trim() {
            "slot" | "slots" if number.fract() == 0.0 => (Self::Slots, number),
            "ms" | "milliseconds" => (Self::Millis, number),
            "s" | "sec" | "second" | "seconds" => (Self::Millis, number * 1e3),
            "m" | "min" | "minute" | "minutes" => (Self::Millis, number * 6e4),
            "h" | "hour" | "hours" => (Self::Millis, number * 3.6e6),
            _ => (Self::Millis, f64::NAN),
        };
        if !(0.0..=1e9).contains(&number) {
            refuse!("`{text}` is not a duration; write it as 20 slots, 500ms, 1.5s or 2min, up to ten days");
        }
        Ok(span(number.round() as u32))
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Slots(1) => f.write_str("1 slot"),
            Self::Slots(slots) => write!(f, "{slots} slots"),
            Self::Millis(ms) if ms.is_multiple_of(1_000) => write!(f, "{} s", ms / 1_000),
            Self::Millis(ms) => write!(f, "{ms} ms"),
        }
    }
}

/// Lets a type stand in a file as the text that it prints and reads. The example is for those who forget the quotes.
#[macro_export]
macro_rules! in_words {
    ($type:ty, $example:literal) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Words;

                impl serde::de::Visitor<'_> for Words {
                    type Value = $type;

                    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(f, "a quoted string, such as {:?}", $example)
                    }

                    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<$type, E> {
                        text.parse().map_err(E::custom)
                    }
                }

                deserializer.deserialize_str(Words)
            }
        }
    };
}

in_words!(Span, "20 slots");

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn a_node_is_its_number_or_its_name() {
        for text in ["2", "node-2", "Node-2", "node2", "node 2", " 2 "] {
            assert_eq!(node(text), Ok(2), "{text}");
        }
        for text in ["", "node", "two", "-2", "2.0", "note-2", "2,1"] {
            assert!(node(text).is_err_and(|why| why.contains("as 2 or node-2")), "{text}");
        }
    }

    #[test]
    fn groups_are_parted_by_blanks_and_their_nodes_by_commas_however_they_are_spaced() {
        for text in [
            "0,1 2",
            "0, 1 2",
            "0 ,1 2",
            "0,1, 2,",
            "node-0,node-1 node-2",
            "0,1 | 2",
            "0,1/2",
            "0,1;2",
        ] {
            let expected = if text == "0,1, 2," {
                vec![vec![0, 1, 2]]
            } else {
                vec![vec![0, 1], vec![2]]
            };
            assert_eq!(groups(&words(text)), Ok(expected), "{text}");
        }
        assert_eq!(
            groups(&["0, 1 2".to_owned()]),
            Ok(vec![vec![0, 1], vec![2]]),
            "in quotes"
        );
        assert!(groups(&words("0,x 2")).is_err_and(|why| why.contains("`x` is not a node")));
    }

    #[test]
    fn a_length_of_time_needs_its_unit() {
        for text in ["1500ms", "1_500 ms", "1.5s", " 1.5\u{a0}Seconds "] {
            assert_eq!(text.parse(), Ok(Span::Millis(1_500)), "{text}");
        }
        assert_eq!("20slots".parse(), Ok(Span::Slots(20)));
        for text in ["", "20", "slots", "1.5 slots", "-1s", "1,5s", "inf s", "9999h"] {
            assert!(
                text.parse::<Span>().is_err_and(|why| why.0.contains("20 slots, 500ms")),
                "{text}"
            );
        }
        assert_eq!(["-300", "+2s", "−1ms"].map(millis), [Ok(-300), Ok(2_000), Ok(-1)]);
    }
}
