//! The table of `sundog bench network`.

use super::{Cell, On, client::Measurement};
use serde::Serialize;
use std::fmt;
use sundog_faults::notation::word;

pub(super) const HEADER: &str = " delay  loss  Mbit/s  on    p50 ms  vs quic  p90 ms   skipped  repairs  unconfirmed";

/// One run.
#[derive(Serialize)]
pub(super) struct Row {
    #[serde(flatten)]
    pub cell: Cell,
    pub on: On,
    #[serde(flatten)]
    pub measurement: Measurement,
    /// By how much its median exceeds that of the real nodes over QUIC.
    pub percent_off_quic: Option<f64>,
}

/// Compares the runs of one cell with the one over QUIC.
pub(super) fn compare(rows: &mut [Row]) {
    let over_quic = rows.iter().find(|row| row.on == On::Quic);
    let Some(quic_ms) = over_quic.and_then(|row| row.measurement.latency_ms_p50) else {
        return;
    };
    for row in rows.iter_mut().filter(|row| row.on != On::Quic) {
        row.percent_off_quic = row
            .measurement
            .latency_ms_p50
            .map(|ms| 100.0 * (ms as f64 / quic_ms as f64 - 1.0));
    }
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Cell {
            delay_ms,
            loss_percent,
            bandwidth_mbit,
        } = self.cell;
        write!(
            f,
            "{delay_ms:>3} ms{loss_percent:>4} %{:>8}  {:<4}",
            or_dash(bandwidth_mbit),
            word(&self.on)
        )?;

        let Measurement {
            unconfirmed,
            slots,
            slots_skipped,
            repair_requests,
            ..
        } = self.measurement;
        let [p50, p90] = [self.measurement.latency_ms_p50, self.measurement.latency_ms_p90].map(or_dash);
        let off = self
            .percent_off_quic
            .map(|percent| format!("{percent:+.0} %"))
            .unwrap_or_default();
        let skipped = format!("{slots_skipped} of {slots}");
        write!(
            f,
            "{p50:>8}{off:>9}{p90:>8}{skipped:>10}{repair_requests:>9}{unconfirmed:>13}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_compared_with_quic_unless_too_little_was_confirmed() {
        let cell = Cell {
            delay_ms: 150,
            loss_percent: 15,
            bandwidth_mbit: None,
        };
        let row = |on, latency_ms_p50| {
            let measurement = Measurement {
                latency_ms_p50,
                slots: 40,
                slots_skipped: 1,
                ..Measurement::default()
            };
            Row {
                cell,
                on,
                measurement,
                percent_off_quic: None,
            }
        };
        let mut rows = [row(On::Quic, Some(800)), row(On::Udp, None), row(On::Sim, Some(720))];
        compare(&mut rows);

        assert_eq!(
            rows.each_ref().map(|row| row.percent_off_quic.map(f64::round)),
            [None, None, Some(-10.0)]
        );
        let line = "150 ms  15 %       -  sim      720    -10 %       -   1 of 40        0            0";
        assert_eq!((rows[2].to_string(), HEADER.len()), (line.to_owned(), line.len()));
    }
}
