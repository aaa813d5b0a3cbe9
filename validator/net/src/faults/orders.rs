//! Reads fault rules from the process that started the node, one line at a time.

use super::Faults;
use std::io::{self, BufRead, Read as _};
use sundog_faults::{Diversion, LINE_BYTES_MAX, Rules};

/// Applies each line of rules until the input ends. An invalid line is logged and changes nothing. After an oversized
/// line, the remaining input is discarded, but this still returns only at its end.
///
/// # Errors
/// If reading fails.
pub fn follow(faults: &Faults, mut orders: impl BufRead) -> io::Result<()> {
    loop {
        let mut line = Vec::new();
        let length = orders
            .by_ref()
            .take(LINE_BYTES_MAX as u64)
            .read_until(b'\n', &mut line)?;
        if length == 0 {
            return Ok(());
        }
        if length == LINE_BYTES_MAX && line.last() != Some(&b'\n') {
            tracing::error!("a line of fault rules is longer than {LINE_BYTES_MAX} bytes; no further rules are read");
            io::copy(&mut orders, &mut io::sink())?;
            return Ok(());
        }

        let line = String::from_utf8_lossy(&line);
        if line.trim().is_empty() {
            continue;
        }

        if let Some(diversion) = Diversion::read(&line) {
            if let Err(error) = faults.divert(diversion) {
                tracing::error!("a transaction was not diverted: {error}");
            }
            continue;
        }
        match Rules::read(line.trim_end()).and_then(|rules| faults.set(&rules)) {
            Ok(()) => tracing::info!(order = faults.order(), "fault rules replaced"),
            Err(error) => tracing::error!("fault rules were not applied: {error}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_rule_reader_skips_invalid_lines_and_stops_at_an_oversized_one() {
        let faults = Faults::on(&Rules::default()).expect("good rules");
        let line = |order| format!("{{\"order\":{order},\"peers\":[]}}\n");
        let text = [&line(1), "nonsense\n", "\n", &line(2)].concat();
        follow(&faults, text.as_bytes()).expect("read");
        assert_eq!(faults.order(), Some(2));
        let text = [&"x".repeat(LINE_BYTES_MAX + 1), "\n", &line(3)].concat();
        follow(&faults, text.as_bytes()).expect("read");
        assert_eq!(faults.order(), Some(2), "nothing after an endless line is an order");
        follow(&Faults::off(), line(4).as_bytes()).expect("read");
    }

    #[tokio::test]
    async fn diversions_queue_up_to_a_limit_and_are_taken_once() {
        let faults = Faults::on(&Rules::default()).expect("good rules");
        let line = format!("{{\"signature\":{:?},\"step\":\"lose\"}}\n", [7; 64]);
        follow(&faults, line.repeat(crate::faults::DIVERSIONS_MAX + 1).as_bytes()).expect("read");
        assert_eq!(
            [(); 2].map(|()| faults.take_diversions().len()),
            [crate::faults::DIVERSIONS_MAX, 0]
        );
    }
}
