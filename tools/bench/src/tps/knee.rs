//! The search for the knee: the highest rate that a cluster bears.

use super::report::Report;
use serde::Serialize;
use sundog_types::compact::CompactSort;

/// The highest rate that can be asked for.
pub(super) const RATE_MAX: u32 = 200_000;
/// The most runs of a search.
pub(super) const RUNS_MAX: usize = 24;
/// The most rates that are held. The last one is under half of the knee.
const HOLDS_MAX: usize = 8;
/// The latency within which 99 of 100 transactions must be confirmed.
const LATENCY_MS_MAX: u64 = 1_000;

/// What a search found.
#[derive(Debug, Serialize)]
pub(super) struct Knee {
    /// The highest rate that was borne, to within a tenth; 0 if not even the first was.
    pub knee: u32,
    pub runs: Vec<Report>,
    /// How the cluster behaves at twice that rate.
    pub twice: Option<Report>,
    /// The highest rate that also lasted through a long run.
    pub sustained_knee: Option<u32>,
    pub holds: Vec<Report>,
}

impl Knee {
    /// Holds the knee, and then rates that are each a tenth lower, until one lasts.
    pub(super) fn confirm(&mut self, mut hold: impl FnMut(u32) -> anyhow::Result<Report>) -> anyhow::Result<()> {
        let mut rate = self.knee;
        while rate > 0 && self.sustained_knee.is_none() && self.holds.len() < HOLDS_MAX {
            let report = hold(rate)?;
            self.sustained_knee = strain(&report).is_none().then_some(rate);
            self.holds.push(report);
            rate = rate * 9 / 10;
        }
        Ok(())
    }
}

/// Why a run was too much for the cluster, if it was.
pub(super) fn strain(report: &Report) -> Option<&'static str> {
    let asked = u64::from(report.rate_asked) * report.seconds;
    let signs = [
        (report.slots_skipped > 0, "slots are skipped"),
        (report.latency_ms_p99 > LATENCY_MS_MAX, "p99 is over a second"),
        (
            report.confirmed as u64 * 100 < asked * 98,
            "over 2% are rejected, delayed or lost",
        ),
    ];
    signs.into_iter().find_map(|(is_seen, sign)| is_seen.then_some(sign))
}

/// Searches several times, and returns the search with the median knee.
pub(super) fn median(
    searches: u8,
    first: u32,
    mut run: impl FnMut(u32) -> anyhow::Result<Report>,
) -> anyhow::Result<Knee> {
    let mut found = (0..searches)
        .map(|_| find(first, &mut run))
        .collect::<anyhow::Result<Vec<_>>>()?;
    found.compact_sort_by_key(|search| search.knee);
    Ok(found.swap_remove((found.len() - 1) / 2))
}

/// Doubles the rate until it is too much, then narrows in.
fn find(first: u32, mut run: impl FnMut(u32) -> anyhow::Result<Report>) -> anyhow::Result<Knee> {
    let (mut knee, mut too_much, mut rate, mut runs) = (0, None, first, Vec::new());
    while runs.len() + 1 < RUNS_MAX {
        let report = run(rate)?;
        match strain(&report) {
            None => knee = rate,
            Some(_) => too_much = Some(rate),
        }
        runs.push(report);
        rate = too_much.map_or((2 * knee).min(RATE_MAX), |too_much| knee.midpoint(too_much));
        if knee == 0 || rate - knee <= knee / 20 {
            break;
        }
    }
    let twice = (knee > 0).then(|| run(2 * knee)).transpose()?;
    Ok(Knee {
        knee,
        runs,
        twice,
        sustained_knee: None,
        holds: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn search(limit: u32, beyond: fn(&mut Report)) -> Knee {
        let run = |rate| {
            let mut report = Report {
                rate_asked: rate,
                seconds: 1,
                confirmed: rate as usize,
                ..Report::default()
            };
            if rate > limit {
                beyond(&mut report);
            }
            Ok(report)
        };
        find(500, run).expect("no run fails")
    }

    #[test]
    fn the_knee_is_found_to_a_tenth_whatever_gives_way() {
        let signs: [fn(&mut Report); 3] = [
            |r| r.slots_skipped = 1,
            |r| r.latency_ms_p99 = 1_001,
            |r| r.confirmed /= 2,
        ];
        for (limit, sign) in [500, 4_321, 77_000].into_iter().zip(signs) {
            let Knee { knee, twice, .. } = search(limit, sign);
            assert!(knee <= limit && knee * 11 >= limit * 10, "{knee} for {limit}");
            assert_eq!(twice.map(|report| report.rate_asked), Some(2 * knee));
        }
    }

    #[test]
    fn a_knee_that_does_not_last_is_lowered_until_it_does() {
        for (lasting, expected) in [(1_000, (Some(1_000), 1)), (850, (Some(810), 3)), (0, (None, HOLDS_MAX))] {
            let mut found = search(1_000, |report| report.confirmed = 0);
            let hold = |rate| {
                Ok(Report {
                    slots_skipped: u64::from(rate > lasting),
                    ..Report::default()
                })
            };
            found.confirm(hold).expect("no run fails");
            assert_eq!((found.sustained_knee, found.holds.len()), expected);
        }
    }

    #[test]
    fn a_search_ends_if_nothing_or_everything_is_borne() {
        let nothing = search(0, |report| report.confirmed = 0);
        assert_eq!(
            (nothing.knee, nothing.runs.len(), nothing.twice.is_none()),
            (0, 1, true)
        );
        assert_eq!(search(u32::MAX, |_| {}).knee, RATE_MAX);
    }
}
