//! How often each fault happens, and for how long. These are stress settings, not measurements of mainnet.

use crate::fault::Kind;
use anyhow::{Context as _, anyhow, bail, ensure};
use serde::Deserialize;
use std::{collections::BTreeMap, path::Path};
use sundog_storage::files;
use sundog_storage::text::Text;
use sundog_types::quote::quote;

/// The highest rate. Below 100, an app that keeps trying always gets through.
const PERCENT_MAX: u32 = 90;
/// The most lengths of one fault. Each length of `stale` takes a node.
const LENGTHS_MAX: usize = 4;

/// The built-in profiles other than `calm`, which has no faults.
const STRESSED: [&str; 3] = ["production", "congested", "outage"];

/// The built-in profile in which every read goes to a read service, and nothing else goes wrong.
const READ_SERVICES: &str = "read-services";

/// A percentage and the lengths to choose from.
type Cell = (u32, &'static [u32]);

/// Each fault's rate in the profiles of [`STRESSED`]. The guide has the same table.
const RATES: [(Kind, [Cell; 3]); 23] = [
    (Kind::RateLimit, [(8, &[]), (15, &[]), (10, &[])]),
    (Kind::BadGateway, [(4, &[]), (4, &[]), (30, &[])]),
    (Kind::Slow, [(5, &[8]), (15, &[8, 20]), (15, &[40])]),
    (Kind::LostResponse, [(25, &[]), (25, &[]), (40, &[])]),
    (Kind::Stale, [(30, &[12, 24]), (30, &[12, 24]), (40, &[24, 200])]),
    (Kind::Disconnect, [(30, &[20]), (30, &[20]), (50, &[80])]),
    (Kind::Drop, [(20, &[]), (50, &[]), (40, &[])]),
    (Kind::Delay, [(25, &[60]), (40, &[60, 120]), (25, &[120])]),
    (Kind::Congestion, [(20, &[170]), (70, &[340]), (0, &[170])]),
    (Kind::Skip, [(15, &[16]), (15, &[16]), (50, &[48])]),
    (Kind::Fork, [(30, &[24]), (15, &[24]), (40, &[48])]),
    (Kind::GatewayTimeout, [(10, &[]), (15, &[]), (30, &[])]),
    (Kind::Hang, [(1, &[]), (1, &[]), (5, &[])]),
    (Kind::Silence, [(10, &[]), (10, &[]), (30, &[])]),
    (Kind::StreamDrop, [(30, &[]), (30, &[]), (50, &[])]),
    (Kind::Strangers, [(10, &[]), (20, &[]), (10, &[])]),
    (Kind::FrontRun, [(30, &[]), (50, &[]), (30, &[])]),
    (Kind::UnrootedTable, [(50, &[]), (50, &[]), (50, &[])]),
    (Kind::Quota, [(2, &[]), (4, &[]), (4, &[])]),
    (Kind::LostAuction, [(30, &[]), (60, &[]), (30, &[])]),
    (Kind::Unbundled, [(15, &[24]), (15, &[24]), (30, &[48])]),
    (Kind::FailOnChain, [(5, &[]), (5, &[]), (5, &[])]),
    (Kind::ReadService, [(0, &[]), (0, &[]), (0, &[])]),
];

/// How often one kind of fault happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rate {
    /// The chance that a request gets the fault, if the fault applies to it.
    pub percent: u32,
    /// Each fault has one of these. Empty for kinds without a length.
    pub lengths: Vec<u32>,
}

/// The rates of all faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    pub(crate) rates: BTreeMap<Kind, Rate>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProfileFile {
    base: Option<String>,
    #[serde(default)]
    faults: BTreeMap<Kind, RateChange>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RateChange {
    percent: Option<u32>,
    lengths: Option<Vec<u32>>,
}

impl Profile {
    /// The built-in profile with this name, or else the file at `path`.
    pub fn load(name: &str, path: &Path) -> anyhow::Result<Self> {
        if let Some(profile) = Self::named(name) {
            return Ok(profile);
        }
        ensure!(
            path.exists(),
            "there is no profile `{name}`; use calm, {}, {READ_SERVICES}, or a TOML file",
            STRESSED.join(", ")
        );
        Self::parse(&files::read_text(path)?.text).with_context(|| format!("{name} is not a valid profile"))
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        if name == READ_SERVICES {
            let mut profile = Self::named("calm")?;
            profile.rates.get_mut(&Kind::ReadService)?.percent = 100;
            return Some(profile);
        }

        let is_calm = name == "calm";
        // A file that builds on `calm` gets the lengths of `production`.
        let column = if is_calm {
            0
        } else {
            STRESSED.iter().position(|known| *known == name)?
        };
        let mut rates = BTreeMap::new();
        for (kind, columns) in RATES {
            let (percent, lengths) = columns[column];
            let rate = Rate {
                percent: if is_calm { 0 } else { percent },
                lengths: lengths.to_vec(),
            };
            rates.insert(kind, rate);
        }
        Some(Self { rates })
    }

    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        let file: ProfileFile = Text::decode(text.as_bytes()).toml().map_err(|why| anyhow!(why))?;
        let base = file.base.as_deref().unwrap_or("calm");
        let Some(mut profile) = Self::named(base) else {
            bail!("there is no base `{}`; use calm, {}", quote(base), STRESSED.join(", "));
        };

        for (kind, change) in file.faults {
            let name = kind.name();
            let rate = profile.rates.get_mut(&kind).expect("a profile has every kind");
            if let Some(percent) = change.percent {
                // A read service always refuses, and the way through is another call.
                ensure!(
                    percent <= PERCENT_MAX || (kind, percent) == (Kind::ReadService, 100),
                    "`{name}` at {percent}% leaves no way through; use {PERCENT_MAX} or less"
                );
                rate.percent = percent;
            }
            if let Some(lengths) = change.lengths {
                for length in &lengths {
                    kind.check_length(*length).map_err(|why| anyhow!(why))?;
                }
                ensure!(
                    (1..=LENGTHS_MAX).contains(&lengths.len()),
                    "`{name}` takes 1 to {LENGTHS_MAX} lengths"
                );
                ensure!(
                    rate.percent > 0,
                    "`{name}` has lengths but never happens; set its percent"
                );
                rate.lengths = lengths;
            }
        }
        Ok(profile)
    }

    /// The longest length of a kind of fault, or 0 if it has none. `None` if that fault never happens.
    pub fn longest(&self, kind: Kind) -> Option<u32> {
        let rate = self.rates.get(&kind).filter(|rate| rate.percent > 0)?;
        Some(rate.lengths.iter().copied().max().unwrap_or_default())
    }

    /// Whether no fault ever happens.
    pub fn is_calm(&self) -> bool {
        self.rates.values().all(|rate| rate.percent == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_changes_its_base() {
        let text = "base = 'outage'\n[faults]\ndrop = { percent = 0 }\nstale = { lengths = [5] }";
        let profile = Profile::parse(text).expect("valid");
        assert_eq!(profile.rates[&Kind::Drop].percent, 0);
        assert_eq!(
            profile.rates[&Kind::Stale],
            Rate {
                percent: 40,
                lengths: vec![5]
            }
        );
        assert_eq!(profile.rates[&Kind::BadGateway].percent, 30);
        assert!(Profile::parse("").expect("valid").is_calm());
    }

    #[test]
    fn a_wrong_file_is_refused_with_a_remedy() {
        let cases = [
            ("base = 'mainnet'", "use calm, production"),
            ("drop = 5", "expected `base` or `faults`"),
            ("faults.lose.percent = 5", "rate-limit"),
            ("faults.drop.percent = 100", "use 90 or less"),
            ("faults.drop = { percent = 5, lengths = [3] }", "has no length"),
            ("faults.stale = { percent = 5, lengths = [] }", "1 to 4 lengths"),
            ("faults.stale.lengths = [3]", "set its percent"),
        ];
        for (text, expected) in cases {
            let error = Profile::parse(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn the_guide_documents_every_rate() {
        let guide = include_str!("../../../docs/reference/conditions.md");
        for (kind, columns) in RATES {
            let mut cells = String::new();
            for (percent, lengths) in columns {
                let lengths: Vec<String> = lengths.iter().map(u32::to_string).collect();
                let shown = percent > 0 && !lengths.is_empty();
                let lengths = if shown {
                    format!(" ({})", lengths.join(", "))
                } else {
                    String::new()
                };
                cells += &format!(" {percent}%{lengths} |");
            }
            let start = format!("| `{}` |", kind.name());
            assert!(
                guide
                    .lines()
                    .any(|line| line.starts_with(&start) && line.ends_with(&cells)),
                "{start} …{cells}"
            );
        }
    }
}
