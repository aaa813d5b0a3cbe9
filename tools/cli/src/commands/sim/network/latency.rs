//! Reads `--latency`, and finds a validator's region.

use super::sheet::{Row, Sheet, key, small_number};
use anyhow::{Context as _, bail, ensure};
use sundog_network::{Geography, Region, mainnet};

pub(super) const LATITUDE: &str = "latitude lat";
pub(super) const LONGITUDE: &str = "longitude lon lng long";
const ROUND_TRIP_MAX_MS: f64 = 10_000.0;
/// How many regions an error message lists.
const LISTED_MAX: usize = 12;
const LAYOUT: &str = "a matrix names the same regions in its first row and its first column";

/// Reads a matrix of round trips. An empty cell takes the value of the opposite direction.
pub(super) fn parse(text: &str) -> anyhow::Result<Geography> {
    let sheet = Sheet::parse(text)?;
    let titles = sheet.rows.iter().take_while(|row| row.cells.len() < 2).count();
    let Some((header, rows)) = sheet.rows[titles..].split_first().filter(|(_, rows)| !rows.is_empty()) else {
        bail!("found no matrix; {LAYOUT}");
    };
    let (latitude, longitude) = (header.column("latitude"), header.column("longitude"));
    let columns = region_columns(header, rows, [latitude, longitude])?;

    let mut geography = Geography::new();
    for (from, row) in rows.iter().enumerate() {
        let mut region = Region::default();
        region.name.clone_from(&row.cells[0]);
        region.coordinates =
            coordinates(row.get(latitude), row.get(longitude)).context(format!("line {}", row.line))?;
        for (to, other) in rows.iter().enumerate() {
            let cell = |row: &Row, column: usize| {
                Some(round_trip(row.get(Some(column))?).with_context(|| format!("line {}", row.line)))
            };
            region.round_trips_ms.push(match cell(row, columns[to]).or_else(|| cell(other, columns[from])) {
                Some(ms) => ms?,
                None if from == to => mainnet::LOCAL_ROUND_TRIP_MS,
                None => {
                    bail!("line {}: no round trip between {} and {}; add it", row.line, region.name, other.cells[0])
                }
            });
        }
        geography.push(region);
    }
    inherit_from_hubs(&mut geography);
    Ok(geography)
}

/// The column of each row's region.
fn region_columns(header: &Row, rows: &[Row], other_columns: [Option<usize>; 2]) -> anyhow::Result<Vec<usize>> {
    let keys: Vec<String> = header.cells.iter().map(|cell| key(cell)).collect();
    let mut columns = Vec::new();
    for Row { line, cells } in rows {
        let (name, wanted) = (&cells[0], key(&cells[0]));
        let Some(column) = (1..keys.len()).find(|column| keys[*column] == wanted) else {
            bail!("line {line}: {name:?} has no column; {LAYOUT}");
        };
        ensure!(!columns.contains(&column), "line {line}: {name} has a second row; remove one");
        ensure!(cells.len() <= keys.len(), "line {line}: the row is longer than the header; quote values with commas");
        columns.push(column);
    }
    for (column, name) in header.cells.iter().enumerate().skip(1) {
        let is_used = columns.contains(&column) || other_columns.contains(&Some(column));
        ensure!(is_used, "line {}: {name:?} has no row; {LAYOUT}", header.line);
    }
    Ok(columns)
}

/// A region with a hub's name has its coordinates. Mainnet's shares apply only if every region is a hub.
fn inherit_from_hubs(geography: &mut Geography) {
    let hubs = mainnet::geography();
    let hub = |region: &Region| hubs.iter().find(|hub| key(&hub.name) == key(&region.name));
    let are_all_hubs = geography.iter().all(|region| hub(region).is_some());
    for region in geography {
        let hub = hub(region);
        region.coordinates = region.coordinates.or(hub.and_then(|hub| hub.coordinates));
        (region.node_weight, region.stake_weight) =
            hub.filter(|_| are_all_hubs).map_or((1.0, 1.0), |hub| (hub.node_weight, hub.stake_weight));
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
    let (Some(latitude), Some(longitude)) = (latitude, longitude) else { return Ok(None) };
    Ok(Some([degrees(latitude, 90.0)?, degrees(longitude, 180.0)?]))
}

pub(super) fn region_named(geography: &[Region], name: &str) -> anyhow::Result<usize> {
    let wanted = key(name);
    geography.iter().position(|region| key(&region.name) == wanted).with_context(|| {
        let known: Vec<&str> = geography.iter().take(LISTED_MAX).map(|region| region.name.as_str()).collect();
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
