//! How a slot's cost grows with the number of validators.

use super::{counters::Counters, floor::Floor};
use crate::yardstick::Yardstick;
use anyhow::ensure;
use serde::Serialize;
use std::{
    fmt,
    path::PathBuf,
    time::{Duration, Instant},
};
use sundog_console::cluster::Cluster;
use sundog_localnet::OwnLocalnet;
use sundog_terminal::tell;

/// The clusters to measure, one after another.
pub(super) struct Sweep {
    pub sizes: Vec<usize>,
    pub slot_ms: u64,
    pub is_alpenglow: bool,
    /// The `agave-validator` that half of each cluster runs.
    pub agave: Option<PathBuf>,
    pub warm_up: Duration,
    pub duration: Duration,
}

/// One cluster. Its figures are for each block, and those of cost for each Sundog node.
#[derive(Serialize)]
struct Row {
    validators: usize,
    blocks: u64,
    /// How many blocks it would have made at full pace.
    slots: u64,
    cpu_us: f64,
    /// How long one ed25519-dalek verification took during its run.
    verification_us: f64,
    fec_sets: f64,
    allocations: Option<f64>,
    /// Payloads of all protocols between nodes.
    received_bytes: f64,
    agave_cpu_us: Option<f64>,
}

/// The result of a sweep.
#[derive(Serialize)]
pub(super) struct Report {
    sizes: Vec<Row>,
    /// What one more validator costs each node for each block, in verifications. `None` with only one size.
    slope: Option<f64>,
    agave_slope: Option<f64>,
    /// `None` under Alpenglow.
    floor: Option<Floor>,
}

impl Sweep {
    pub(super) fn run(&self) -> anyhow::Result<Report> {
        let mut sizes = Vec::new();
        for &validators in &self.sizes {
            tell(format_args!("measuring {validators} validators"));
            sizes.push(self.measure(validators)?);
        }

        let slope_of = |cpu_us: fn(&Row) -> Option<f64>| {
            let points = sizes
                .iter()
                .filter_map(|row| Some((row.validators as f64, cpu_us(row)? / row.verification_us)));
            slope(&Vec::from_iter(points))
        };
        let (slope, agave_slope) = (slope_of(|row| Some(row.cpu_us)), slope_of(|row| row.agave_cpu_us));
        Ok(Report {
            sizes,
            slope,
            agave_slope,
            floor: (!self.is_alpenglow).then(Floor::measure),
        })
    }

    fn measure(&self, validators: usize) -> anyhow::Result<Row> {
        let mut flags = vec![
            format!("--slot-ms={}", self.slot_ms),
            format!("--stakes={}", vec!["1000"; validators].join(",")),
        ];
        // Each node leads less often in a larger cluster, so its share of the hashing would fall and hide what grows.
        flags.push("--hashes-per-tick=0".to_owned());
        flags.extend(self.is_alpenglow.then(|| "--alpenglow".to_owned()));
        flags.extend(
            self.agave
                .iter()
                .map(|path| format!("--agave={}={}", path.display(), validators / 2)),
        );
        let mut localnet = OwnLocalnet::new(None)?;
        let cluster = localnet.start(&Vec::from_iter(flags.iter().map(String::as_str)))?;
        std::thread::sleep(self.warm_up);

        let (ours, theirs) = cluster.nodes.into_iter().partition(|node| node.client.is_none());
        let [ours, theirs] = [ours, theirs].map(|nodes| Cluster {
            nodes,
            ..Cluster::default()
        });
        let read = || {
            anyhow::Ok((
                Instant::now(),
                Counters::read(&localnet.layout, &ours)?,
                Counters::read(&localnet.layout, &theirs)?,
            ))
        };
        let (began, before, agave_before) = read()?;
        let yardstick = Yardstick::start();
        std::thread::sleep(self.duration);
        let (ended, after, agave_after) = read()?;

        let blocks = after.blocks.saturating_sub(before.blocks);
        ensure!(
            blocks > 0,
            "{validators} validators produced no block; pass a longer --slot-ms"
        );
        let each = |before: u64, after: u64| after.saturating_sub(before) as f64 / blocks as f64;
        // A leader does not verify its own sets.
        let follower_share = (validators - 1) as f64 / validators as f64;
        Ok(Row {
            validators,
            blocks: blocks / after.nodes,
            slots: (ended - began).as_millis() as u64 / self.slot_ms,
            cpu_us: after.cpu_us_per_block(&before).unwrap_or_default(),
            verification_us: yardstick.finish(),
            fec_sets: each(before.verified_sets, after.verified_sets) / follower_share,
            allocations: before
                .allocations
                .zip(after.allocations)
                .map(|(before, after)| each(before, after)),
            received_bytes: each(before.received_bytes, after.received_bytes),
            agave_cpu_us: agave_after.cpu_us_per_block(&agave_before),
        })
    }
}

/// The slope of the least-squares line. `None` unless two points differ in `x`.
fn slope(points: &[(f64, f64)]) -> Option<f64> {
    let count = points.len() as f64;
    let (mean_x, mean_y) = points.iter().fold((0.0, 0.0), |(sum_x, sum_y), (x, y)| {
        (sum_x + x / count, sum_y + y / count)
    });
    let covariance: f64 = points.iter().map(|(x, y)| (x - mean_x) * (y - mean_y)).sum();
    let variance: f64 = points.iter().map(|(x, _)| (x - mean_x).powi(2)).sum();
    points
        .iter()
        .any(|(x, _)| *x != points[0].0)
        .then(|| covariance / variance)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("per slot and node:\nvalidators    blocks  CPU µs  verifications  FEC sets  allocations  kB in")?;
        if self.sizes.iter().any(|row| row.agave_cpu_us.is_some()) {
            f.write_str("  Agave CPU µs")?;
        }
        for row in &self.sizes {
            let Row {
                validators,
                cpu_us,
                fec_sets,
                ..
            } = row;
            let blocks = format!("{} of {}", row.blocks, row.slots);
            let (verifications, kilobytes) = (cpu_us / row.verification_us, row.received_bytes / 1e3);
            let allocations = row
                .allocations
                .map_or_else(|| "-".to_owned(), |count| format!("{count:.0}"));
            write!(
                f,
                "\n{validators:>10}{blocks:>10}{cpu_us:>8.0}{verifications:>15.0}{fec_sets:>10.1}{allocations:>13}{kilobytes:>7.0}"
            )?;
            if let Some(agave_cpu_us) = row.agave_cpu_us {
                write!(f, "{agave_cpu_us:>14.0}")?;
            }
        }

        for (client, slope) in [("a node", self.slope), ("an Agave node", self.agave_slope)] {
            if let Some(slope) = slope {
                write!(
                    f,
                    "\none more validator costs {client} {slope:.1} verifications per slot"
                )?;
            }
        }
        if let Some((floor, row)) = self.floor.as_ref().zip(self.sizes.last()) {
            let [total, signatures, lattice] =
                [floor.total_us(), floor.signatures_us, floor.lattice_us].map(|us| us / row.verification_us);
            write!(
                f,
                "\nits floor is {total:.1}: {signatures:.1} for two signatures, and {lattice:.1} for the bank hash"
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slope_fits_all_sizes_and_needs_two_different_ones() {
        assert_eq!(
            slope(&[(4.0, 100.0), (8.0, 150.0), (8.0, 130.0), (12.0, 180.0)]),
            Some(10.0)
        );
        assert_eq!(
            [
                slope(&[]),
                slope(&[(4.0, 1.0)]),
                slope(&[(5.0, 1.0), (5.0, 2.0), (5.0, 3.0)])
            ],
            [None; 3]
        );
    }
}
