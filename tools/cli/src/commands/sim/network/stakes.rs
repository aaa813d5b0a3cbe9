//! Reads `--stakes`.

use super::{
    latency::{self, LATITUDE, LONGITUDE},
    sheet::{Row, Sheet, key, scaled_number},
};
use anyhow::{Context as _, anyhow, bail, ensure};
use serde::{
    Deserialize, Deserializer,
    de::{Error as _, SeqAccess, Visitor},
};
use serde_json::Value;
use std::{cmp::Reverse, collections::BTreeMap, fmt};
use sundog_network::{Region, Validator};
use sundog_types::LAMPORTS_PER_SOL;

/// Ten times the largest cluster, which leaves room for unstaked vote accounts. A longer list is refused.
const ENTRIES_MAX: usize = 100_000;
const FORMATS: &str = "pass the output of `solana validators --output json`, getVoteAccounts or validators.app, or a CSV with a stake column";
const STAKE: &str = "activatedstake activestake stake stakelamports activatedstakelamports activestakelamports lamports \
                     stakesol activatedstakesol activestakesol sol";
const IDENTITY: &str = "identity identitypubkey nodepubkey account pubkey validator node";

/// A validator or vote account, in any of the formats.
#[derive(Default, Deserialize)]
#[serde(expecting = "a validator")]
struct Entry {
    #[serde(alias = "identityPubkey", alias = "nodePubkey", alias = "account")]
    identity: Option<String>,
    #[serde(
        default,
        alias = "activatedStake",
        alias = "active_stake",
        deserialize_with = "json_stake"
    )]
    stake: u128,
    delinquent: Option<bool>,
    is_active: Option<bool>,
    #[serde(default, deserialize_with = "json_degrees::<_, 90>")]
    latitude: Option<f64>,
    #[serde(default, deserialize_with = "json_degrees::<_, 180>")]
    longitude: Option<f64>,
    region: Option<String>,
    /// Where an error message says that it is.
    #[serde(skip)]
    place: String,
}

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a list of validators")]
struct Document {
    result: Option<Box<Document>>,
    error: Option<Value>,
    #[serde(alias = "current")]
    validators: Entries,
    delinquent: Entries,
}

/// A JSON list that fails as soon as it is too long.
#[derive(Default)]
struct Entries(Vec<Entry>);

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self::default())
    }
}

impl<'de> Visitor<'de> for Entries {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of validators")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some(entry) = list.next_element()? {
            if self.0.len() == ENTRIES_MAX {
                return Err(A::Error::custom(too_many_entries()));
            }
            self.0.push(entry);
        }
        Ok(self)
    }
}

fn too_many_entries() -> String {
    format!("the file is over the limit of {ENTRIES_MAX} entries; list only the staked validators of one epoch")
}

/// Returns the staked validators, largest first, and a summary of what was read.
pub(super) fn parse(text: &str, geography: &[Region]) -> anyhow::Result<(Vec<Validator>, String)> {
    let opens_json = |line: &str| matches!(line, "{" | "[") || line.starts_with("{\"") || line.starts_with("[{");
    let mut entries = match text.lines().take(ENTRIES_MAX).position(opens_json) {
        _ if text.trim_start().starts_with(['{', '[']) => from_json(text)?,
        Some(above) => bail!("line {above}: there is text before the JSON; remove it"),
        None => from_csv(text)?,
    };
    let listed = entries.len();
    ensure!(listed <= ENTRIES_MAX, too_many_entries());
    entries.retain(|entry| entry.stake > 0 && entry.is_active != Some(false));

    let mut total: u64 = 0;
    let mut by_identity = BTreeMap::new();
    for entry in &entries {
        let Some(stake) = u64::try_from(entry.stake)
            .ok()
            .filter(|stake| *stake <= u64::MAX - total)
        else {
            bail!(
                "{}: the total stake exceeds 2^64 lamports; check this stake and its unit",
                entry.place
            );
        };
        total += stake;

        let mut validator = Validator::new(0);
        validator.online = false;
        validator.region = entry.locate(geography).with_context(|| entry.place.clone())?;
        // A node can have several vote accounts.
        let node = by_identity
            .entry(entry.identity.as_ref().unwrap_or(&entry.place))
            .or_insert(validator);
        node.stake += stake;
        node.online |= entry.delinquent != Some(true);
    }

    let mut validators: Vec<Validator> = by_identity.into_values().collect();
    ensure!(
        validators.len() >= 2,
        "found fewer than two staked validators; {FORMATS}"
    );
    validators.sort_by_key(|validator| Reverse(validator.stake));

    let mut summary = format!("{} validators", validators.len());
    for (count, remark) in [
        (
            validators.iter().filter(|each| !each.online).count(),
            "delinquent (offline)",
        ),
        (
            validators.iter().filter(|each| each.region.is_none()).count(),
            "without a location (spread over the regions)",
        ),
        (listed - entries.len(), "more inactive or unstaked (ignored)"),
    ] {
        if count > 0 {
            summary += &format!(", {count} {remark}");
        }
    }
    Ok((validators, summary))
}

impl Entry {
    fn locate(&self, geography: &[Region]) -> anyhow::Result<Option<usize>> {
        // A matrix may have a row for each validator.
        if let Some(own) = geography
            .iter()
            .position(|region| Some(&region.name) == self.identity.as_ref())
        {
            return Ok(Some(own));
        }
        let name = self.region.as_deref().filter(|name| !name.is_empty());
        match (
            name.map(|name| latency::region_named(geography, name)),
            self.latitude.zip(self.longitude),
        ) {
            (None | Some(Err(_)), Some(place)) => latency::region_nearest(geography, place.into()).map(Some),
            (named, _) => named.transpose(),
        }
    }
}

fn from_json(text: &str) -> anyhow::Result<Vec<Entry>> {
    let parsed = if text.trim_start().starts_with('[') {
        serde_json::from_str(text).map(|validators| Document {
            validators,
            ..Document::default()
        })
    } else {
        serde_json::from_str(text)
    };
    let mut document = parsed.map_err(|error| {
        let message = error.to_string();
        let cause = message
            .rsplit_once(" at line ")
            .map_or(message.as_str(), |(cause, _)| cause);
        let remedy = if error.is_data() {
            ""
        } else {
            "; fix the JSON, or save the file again"
        };
        anyhow!("line {}, column {}: {cause}{remedy}", error.line(), error.column())
    })?;
    if let Some(error) = document.error {
        bail!("the file holds an error response, {error}; fetch the validators again");
    }

    let Document {
        validators: Entries(mut validators),
        delinquent: Entries(delinquent),
        ..
    } = document.result.take().map_or(document, |result| *result);
    validators.extend(delinquent.into_iter().map(|entry| Entry {
        delinquent: Some(true),
        ..entry
    }));
    for (entry, number) in validators.iter_mut().zip(1..) {
        entry.place = format!(
            "validator {}",
            entry.identity.clone().unwrap_or_else(|| number.to_string())
        );
    }
    Ok(validators)
}

/// A number, whether or not it is quoted.
fn json_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::Null => None,
        Value::String(text) => Some(text).filter(|text| !text.is_empty()),
        other => Some(other.to_string()),
    })
}

fn json_stake<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u128, D::Error> {
    let Some(text) = json_number(deserializer)? else {
        return Ok(0);
    };
    const BILLION: u128 = 10_u128.pow(9);
    let billionths = scaled_number(&text, Some('.'), 9).map_err(D::Error::custom)?;
    if !billionths.is_multiple_of(BILLION) || billionths / BILLION > u64::MAX.into() {
        return Err(D::Error::custom(format!(
            "the stake {text} is invalid; write whole lamports, below 2^64"
        )));
    }
    Ok(billionths / BILLION)
}

fn json_degrees<'de, D: Deserializer<'de>, const MAX: u8>(deserializer: D) -> Result<Option<f64>, D::Error> {
    json_number(deserializer)?
        .map(|text| latency::degrees(&text, MAX.into()).map_err(D::Error::custom))
        .transpose()
}

fn from_csv(text: &str) -> anyhow::Result<Vec<Entry>> {
    // Counting lines is much faster than parsing them. One is the header.
    let mut filled = text.lines().filter(|line| line.contains(char::is_alphanumeric));
    ensure!(filled.nth(ENTRIES_MAX + 1).is_none(), too_many_entries());

    let mut sheet = Sheet::parse(text)?;
    let header = take_header(&mut sheet.rows)?;
    let columns = Columns::new(&header, &sheet);

    let mut entries = Vec::new();
    let mut lines = BTreeMap::new();
    for row in &sheet.rows {
        let is_total = matches!(key(&row.cells[0]).as_str(), "total" | "totals" | "sum" | "grandtotal");
        if is_total || row.cells == header.cells {
            continue;
        }
        let place = format!("line {}", row.line);
        ensure!(
            row.cells.len() <= header.cells.len(),
            "{place}: the row has too many cells; quote values with commas"
        );
        let entry = columns.read(row).context(place.clone())?;
        if let Some(identity) = row.get(columns.identity)
            && let Some(first) = lines.insert((identity, row.get(columns.vote_account)), row.line)
        {
            bail!("{place}: {identity} is also on line {first}; list each validator once");
        }
        entries.push(Entry { place, ..entry });
    }

    // Only ratios matter, so the unit need not be known. Stakes were read as SOL, and are lamports if that overflows.
    if entries.iter().map(|entry| entry.stake).fold(0, u128::saturating_add) > u64::MAX.into() {
        entries
            .iter_mut()
            .for_each(|entry| entry.stake /= u128::from(LAMPORTS_PER_SOL));
    }
    Ok(entries)
}

/// Removes the header and any titles above it. Without a header, the columns are `stake` or `identity,stake[,region]`.
fn take_header(rows: &mut Vec<Row>) -> anyhow::Result<Row> {
    if let Some(index) = rows.iter().position(|row| row.column(STAKE).is_some()) {
        rows.drain(..index);
        return Ok(rows.remove(0));
    }
    let first = rows.first().with_context(|| format!("the file is empty; {FORMATS}"))?;
    let is_number = |cell: &str| scaled_number(cell, Some('.'), 0).is_ok();
    let names = match first.cells.as_slice() {
        [stake] if is_number(stake) => "stake",
        [identity, stake] | [identity, stake, _] if is_number(stake) && !is_number(identity) => "identity stake region",
        _ => bail!("line {}: no column is named stake; {FORMATS}", first.line),
    };
    Ok(Row {
        line: 0,
        cells: names.split(' ').map(str::to_owned).collect(),
    })
}

struct Columns {
    identity: Option<usize>,
    vote_account: Option<usize>,
    stake: Option<usize>,
    region: Option<usize>,
    latitude: Option<usize>,
    longitude: Option<usize>,
    delinquent: Option<usize>,
    is_active: Option<usize>,
    decimal_mark: Option<char>,
}

impl Columns {
    fn new(header: &Row, sheet: &Sheet) -> Self {
        Self {
            identity: header.column(IDENTITY),
            vote_account: header.column("voteaccount votepubkey voteaccountpubkey"),
            stake: header.column(STAKE),
            region: header.column("region hub location city"),
            latitude: header.column(LATITUDE),
            longitude: header.column(LONGITUDE),
            delinquent: header.column("delinquent offline"),
            is_active: header.column("isactive"),
            decimal_mark: header.column(STAKE).and_then(|column| sheet.decimal_mark(column)),
        }
    }

    fn read(&self, row: &Row) -> anyhow::Result<Entry> {
        let flag = |column| match row.get(column).map(str::to_lowercase).as_deref() {
            None => Ok(None),
            Some("true" | "yes" | "y" | "1") => Ok(Some(true)),
            Some("false" | "no" | "n" | "0") => Ok(Some(false)),
            Some(other) => Err(anyhow!("{other:?} is not a boolean; write true or false")),
        };
        let stake = row
            .get(self.stake)
            .context("the stake is missing; add it, or write 0")?;
        let place = latency::coordinates(row.get(self.latitude), row.get(self.longitude))?;
        Ok(Entry {
            identity: row.get(self.identity).map(str::to_owned),
            stake: scaled_number(stake.trim_end_matches("SOL"), self.decimal_mark, 9)?,
            delinquent: flag(self.delinquent)?,
            is_active: flag(self.is_active)?,
            latitude: place.map(|[latitude, _]| latitude),
            longitude: place.map(|[_, longitude]| longitude),
            region: row.get(self.region).map(str::to_owned),
            place: String::new(),
        })
    }
}
