//! Loads `--stakes` and `--latency`, each with a description for the report.

use super::{latency, stakes};
use anyhow::{Context as _, bail};
use std::path::Path;
use sundog_network::{Geography, Region, Validator, mainnet};
use sundog_storage::{
    files::{self, FileError},
    text::Text,
};
use sundog_terminal::{invocation::meant, tell};

/// The output of validators.app, the wordiest format, is a few megabytes.
const STAKES_MIB_MAX: u64 = 16;
/// A matrix may have a row and a column for each of a few thousand validators.
const MATRIX_MIB_MAX: u64 = 64;

/// The listed validators, largest first. `kept` holds the values of `--validators`.
pub(super) fn validators(path: &Path, kept: &[u16], geography: &[Region]) -> anyhow::Result<(Vec<Validator>, String)> {
    let name = path.display().to_string();
    let is_list = name.split(',').all(|stake| stake.trim().parse::<f64>().is_ok()) && !meant(path).exists();
    let text = if is_list {
        let rows = name
            .split(',')
            .enumerate()
            .map(|(node, stake)| format!("node-{node},{stake}"));
        Vec::from_iter(rows).join("\n")
    } else {
        read(path, STAKES_MIB_MAX)?
    };
    let (validators, summary) = stakes::parse(&text, geography).context(name.clone())?;

    let stake_of = |some: &[Validator]| some.iter().map(|validator| validator.stake).sum::<u64>() as f64;
    let mut parts = Vec::new();
    for count in kept
        .iter()
        .copied()
        .map(usize::from)
        .filter(|count| *count < validators.len())
    {
        let largest = &validators[..count];
        let percent = stake_of(largest) / stake_of(&validators) * 100.0;
        let delinquent = largest.iter().filter(|validator| !validator.online).count();
        parts.push(format!("{count} ({percent:.1}% of the stake, {delinquent} delinquent)"));
    }
    let selection = if parts.is_empty() {
        String::new()
    } else {
        format!("the largest {} of ", parts.join(" or "))
    };
    Ok((validators, format!("{name}: {selection}{summary}")))
}

pub(super) fn geography(path: Option<&Path>) -> anyhow::Result<(Geography, String)> {
    let Some(path) = path else {
        let source = format!(
            "{}, and {} ms within one",
            mainnet::LATENCY_CREDIT,
            mainnet::LOCAL_ROUND_TRIP_MS
        );
        return Ok((mainnet::geography(), source));
    };
    let name = path.display().to_string();
    if name.trim_end_matches("ms").parse::<f64>().is_ok() {
        let round_trip = latency::round_trip(&name).context("--latency")?;
        return Ok((
            mainnet::uniform_geography(round_trip),
            format!("every round trip takes {round_trip} ms"),
        ));
    }

    let (geography, ignored) = latency::parse(&read(path, MATRIX_MIB_MAX)?).context(name.clone())?;
    let mut source = format!("{name}: round trips between {} regions", geography.len());
    if !ignored.is_empty() {
        // One of them could be a region whose row was lost, which the user should learn before a long run.
        source += &format!("; ignored the columns that have no row: {}", ignored.join(", "));
        tell(&source);
    }
    Ok((geography, source))
}

fn read(path: &Path, mib_max: u64) -> anyhow::Result<String> {
    match files::read_bytes(&meant(path), mib_max << 20) {
        Err(FileError::Large { .. }) => {
            bail!(
                "{} is over the limit of {mib_max} MiB; check the path, or remove unused columns",
                path.display()
            )
        }
        bytes => Ok(Text::decode(&bytes?).text),
    }
}
