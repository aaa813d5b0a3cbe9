//! Reads `--latency`, and finds a validator's region.

use super::sheet::{Row, Sheet, key, small_number};
use anyhow::{Context as _, bail, ensure};
use std::collections::BTreeSet;
use sundog_network::{Geography, Region, mainnet};

pub(super) const LATITUDE: &str = "latitude lat";
pub(super) const LONGITUDE: &str = "longitude lon lng long";
const ROUND_TRIP_MAX_MS: f64 = 10_000.0;
/// How many regions an error message lists.
const LISTED_MAX: usize = 12;
/// How many rows decide where the header and the names are.
const SAMPLE_ROWS: usize = 20;
const LAYOUT: &str = "a matrix names the same regions in its header and in one column";

/// Reads a matrix of round trips, and names the columns that it ignored. An empty cell takes the value of the opposite
/// direction.
pub(super) fn parse(text: &str) -> anyhow::Result<(Geography, Vec<String>)> {
    let mut rows = Sheet::parse(text)?.rows;
    let (titles, names) = find_names(&rows).with_context(|| format!("found no matrix; {LAYOUT}"))?;
    let mut header = rows.remove(titles);
    rows.drain(..titles);
    rows.retain(|row| row.cells != header.cells);
    for row in rows.iter_mut().chain([&mut header]) {
        row.cells.resize(row.cells.len().max(names + 1), String::new());
    }

    // Columns are crossed out as they are claimed, so that a region called LON is not taken for the longitude.
    header.cells[names].clear();
    let columns = claim_regions(&mut header, &rows, names)?;
    let place = header.column(LATITUDE).zip(header.column(LONGITUDE));
    if let Some((latitude, longitude)) = place {
        header.cells[latitude].clear();
        header.cells[longitude].clear();
    }
    let (latitude, longitude) = place.unzip();

    let mut geography = Geography::new();
    for (from, row) in rows.iter().enumerate() {
        let mut region = Region::default();
        region.name.clone_from(&row.cells[names]);
        region.coordinates =
            coordinates(row.get(latitude), row.get(longitude)).context(format!("line {}", row.line))?;
        for (to, other) in rows.iter().enumerate() {
            let cell = |row: &Row, column: usize| {
                Some(round_trip(row.get(Some(column))?).with_context(|| format!("line {}", row.line)))
            };
            region
                .round_trips_ms
                .push(match cell(row, columns[to]).or_else(|| cell(other, columns[from])) {
                    Some(ms) => ms?,
                    None if from == to => mainnet::LOCAL_ROUND_TRIP_MS,
                    None => {
                        bail!(
                            "line {}: no round trip between {} and {}; add it",
                            row.line,
                            region.name,
                            other.cells[names]
                        )
                    }
                });
        }
        geography.push(region);
    }
    inherit_from_hubs(&mut geography);
    let ignored = extra_columns(header, &geography)?;
    Ok((geography, ignored))
}

/// The header's row and the column of region names: the pair that has the most names in common.
fn find_names(rows: &[Row]) -> Option<(usize, usize)> {
    let keys_of = |row: &Row| Vec::from_iter(row.cells.iter().map(|cell| key(cell)));
    let titles = rows.iter().take_while(|row| row.cells.len() < 2).count();
    let keys: Vec<Vec<String>> = rows[titles..].iter().take(SAMPLE_ROWS).map(keys_of).collect();

    let (mut best, mut most) = (None, 0);
    for (index, header) in keys.iter().enumerate() {
        // The round trips of a symmetric matrix match each other too, so only the first row may have numbers as names.
        let is_name = |name: &&String| !name.is_empty() && (index == 0 || name.starts_with(char::is_alphabetic));
        let heads: BTreeSet<&String> = header.iter().filter(is_name).collect();
        for column in 0..=header.len() {
            let below: BTreeSet<&String> = keys[index + 1..].iter().filter_map(|row| row.get(column)).collect();
            let shared = below
                .intersection(&heads)
                .filter(|name| header.get(column) != Some(**name))
                .count();
            if shared > most {
                (best, most) = (Some((titles + index, column)), shared);
            }
        }
    }
    best.or((keys.len() > 1).then_some((titles, 0)))
}

/// Returns the column of each row's region, and clears its name in the header.
fn claim_regions(header: &mut Row, rows: &[Row], names: usize) -> anyhow::Result<Vec<usize>> {
    let keys: Vec<String> = header.cells.iter().map(|cell| key(cell)).collect();
    let mut columns = Vec::new();
    for Row { line, cells } in rows {
        let (name, wanted) = (&cells[names], key(&cells[names]));
        ensure!(
            !wanted.is_empty(),
            "line {line}: the row names no region; add its name, or remove it"
        );
        let Some(column) = keys.iter().position(|head| *head == wanted) else {
            bail!("line {line}: {name:?} has no column; {LAYOUT}");
        };
        ensure!(
            !keys[column + 1..].contains(&wanted),
            "line {}: {name} has a second column; remove one",
            header.line
        );
        ensure!(
            !columns.contains(&column),
            "line {line}: {name} has a second row; remove one"
        );
        ensure!(
            cells.len() <= keys.len(),
            "line {line}: the row is longer than the header; quote values with commas"
        );
        header.cells[column].clear();
        columns.push(column);
    }
    ensure!(!columns.is_empty(), "found no matrix; {LAYOUT}");
    Ok(columns)
}

/// The unclaimed columns. One that names a hub, or stands beside a lone region, is a region whose row is missing.
fn extra_columns(mut header: Row, geography: &[Region]) -> anyhow::Result<Vec<String>> {
    let hubs = mainnet::geography();
    header.cells.retain(|name| !name.is_empty());
    for name in &header.cells {
        let is_region = geography.len() < 2 || region_named(&hubs, name).is_ok();
        ensure!(!is_region, "line {}: {name:?} has no row; {LAYOUT}", header.line);
    }
    Ok(header.cells)
}

/// A region with a hub's name has its coordinates. Mainnet's shares apply only if every region is a hub.
fn inherit_from_hubs(geography: &mut Geography) {
    let hubs = mainnet::geography();
    let hub = |region: &Region| hubs.iter().find(|hub| key(&hub.name) == key(&region.name));
    let are_all_hubs = geography.iter().all(|region| hub(region).is_some());
    for region in geography {
        let hub = hub(region);
        region.coordinates = region.coordinates.or(hub.and_then(|hub| hub.coordinates));
        (region.node_weight, region.stake_weight) = hub
            .filter(|_| are_all_hubs)
            .map_or((1.0, 1.0), |hub| (hub.node_weight, hub.stake_weight));
    }
}

pub(super) fn round_trip(text: &str) -> anyhow::Result<f64> {
    let ms = small_number(text.trim_end_matches("ms")).filter(|ms| (0.0..=ROUND_TRIP_MAX_MS).contains(ms));
    ms.with_context(|| format!("{text:?} is not a round trip; write milliseconds from 0 to {ROUND_TRIP_MAX_MS}"))
}

pub(super) fn degrees(text: &str, max: f64) -> anyhow::Result<f64> {
    let degrees = small_number(text).filter(|degrees| degrees.abs() <= max);
    degrees.with_context(|| format!("{text:?} is not a coordinate; write degrees from -{max} to {max}"))
}

pub(super) fn coordinates(latitude: Option<&str>, longitude: Option<&str>) -> anyhow::Result<Option<[f64; 2]>> {
    let (Some(latitude), Some(longitude)) = (latitude, longitude) else {
        return Ok(None);
    };
    Ok(Some([degrees(latitude, 90.0)?, degrees(longitude, 180.0)?]))
}

pub(super) fn region_named(geography: &[Region], name: &str) -> anyhow::Result<usize> {
    let wanted = key(name);
    geography
        .iter()
        .position(|region| key(&region.name) == wanted)
        .with_context(|| {
            let known: Vec<&str> = geography
                .iter()
                .take(LISTED_MAX)
                .map(|region| region.name.as_str())
                .collect();
            let more = if geography.len() > LISTED_MAX { ", …" } else { "" };
            format!(
                "unknown region {name:?}; use one of {}{more}, or pass a --latency matrix that has it",
                known.join(", ")
            )
        })
}

pub(super) fn region_nearest(geography: &[Region], place: [f64; 2]) -> anyhow::Result<usize> {
    let [latitude, longitude] = place.map(f64::to_radians);
    let mut nearest = (f64::MIN, 0);
    for (index, Region { name, coordinates, .. }) in geography.iter().enumerate() {
        let Some([north, east]) = coordinates.map(|degrees| degrees.map(f64::to_radians)) else {
            bail!("validators have coordinates, but {name} has none; add latitude and longitude columns to --latency");
        };
        // The cosine of the great-circle distance.
        let closeness = latitude.sin() * north.sin() + latitude.cos() * north.cos() * (longitude - east).cos();
        if closeness > nearest.0 {
            nearest = (closeness, index);
        }
    }
    Ok(nearest.1)
}
