//! How addresses, sizes, stakes and rates are written on the command line.

use std::net::{IpAddr, Ipv4Addr};
use sundog_types::Sol;

/// An address of this machine.
pub(crate) fn host(text: &str) -> Result<IpAddr, String> {
    match text.trim() {
        "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
        other => other
            .parse()
            .map_err(|_| "it is not an IP address; use one such as 127.0.0.1 or 0.0.0.0".into()),
    }
}

/// A number of shreds, also as `10_000`.
pub(crate) fn shreds(text: &str) -> Result<u64, String> {
    let number = text.trim().replace('_', "").parse();
    number.map_err(|_| {
        "it is not a number of shreds; use a number such as 10000, which is also the default if you omit the value"
            .to_owned()
    })
}

/// Stakes in SOL: `1000,600`, with or without spaces, also as `1_000` or `1000 SOL`.
pub(crate) fn stakes(words: &[String]) -> Result<Vec<u64>, String> {
    let text = words.join(" ");
    let parts = text.split(|c: char| c.is_whitespace() || ",;".contains(c));
    let parts = parts.filter(|part| !part.is_empty() && !part.eq_ignore_ascii_case("sol"));
    parts.map(stake).collect()
}

fn stake(text: &str) -> Result<u64, String> {
    let amount = text.parse::<Sol>().map_err(|error| error.to_string())?;
    if amount.lamports() == 0 {
        return Err(
            "every validator needs at least 1 SOL; `sundog localnet add` adds an unstaked node. Write thousands as \
             1000 or 1_000"
                .to_owned(),
        );
    }
    amount.whole().ok_or_else(|| {
        format!(
            "`{text}` is not a whole number of SOL, which localnet stakes must be; only the ratio matters, so use 3,2 \
             instead of 1.5,1"
        )
    })
}

/// Parses `--hashes-per-tick`. The last hash of a tick cannot record transactions, so one is too few.
pub(crate) fn hashes_per_tick(text: &str) -> Result<u64, &'static str> {
    match text.trim().replace(['_', ','], "").parse() {
        Ok(hashes @ (0 | 2..=1_000_000)) => Ok(hashes),
        _ => Err("expected 2 to 1,000,000, or 0 to pace ticks by sleeping"),
    }
}

/// At this yearly rate, the default supply outgrows 64 bits of lamports in a day.
const RATE_MAX: f64 = 1_000.0;

/// Parses the value of `--inflation-fixed`.
pub(crate) fn inflation_rate(text: &str) -> Result<f64, String> {
    let rate = text.trim().parse().ok().filter(|rate| (0.0..=RATE_MAX).contains(rate));
    rate.ok_or_else(|| format!("expected a yearly rate from 0 to {RATE_MAX}, such as 0.08 for 8%"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn stakes_are_taken_as_people_write_them() {
        for text in [
            "1000,600",
            "1000, 600",
            "1000 600",
            "1_000;600",
            "1000 SOL, 600 sol",
            "1000.0,600,",
        ] {
            assert_eq!(stakes(&words(text)), Ok(vec![1_000, 600]), "{text}");
        }
        for (text, says) in [
            ("1.5,1", "use 3,2 instead of 1.5,1"),
            ("1,000", "Write thousands as 1000 or 1_000"),
            ("0", "`sundog localnet add`"),
            ("much", "`much` is not an amount of SOL"),
            ("-5", "`-5` is not an amount of SOL"),
            ("99999999999999999999", "more SOL than"),
        ] {
            assert!(
                stakes(&words(text)).is_err_and(|why| why.contains(says)),
                "{text}: {:?}",
                stakes(&words(text))
            );
        }
    }
}
