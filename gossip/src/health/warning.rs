//! The warnings that gossip logs for the operator, about problems that it can detect but not fix.

use super::clocks::ClockOff;
use std::{fmt, net::SocketAddr, time::Duration};
use sundog_types::Now;

/// The shortest time between two warnings of one kind. A lasting problem would otherwise flood the log.
pub(crate) const REPORT_EVERY: Duration = Duration::from_secs(60);

sundog_types::reasons! {
    /// A [`HealthWarning`] without its details. It labels the metric, and keys the rate limit.
    pub enum HealthWarningKind {
        /// Most peers disagree with our clock.
        Clock = "clock",
        /// Our clock was set back.
        ClockSetBack = "clock_set_back",
        /// We handle messages late, because the process was suspended or is short of CPU.
        Late = "late",
        /// An entrypoint or a staked node has another shred version.
        ShredVersion = "shred_version",
        /// No entrypoint responds.
        Entrypoints = "entrypoints",
    }
}

/// A problem that isolates this node. Its `Display` text gives the cause and the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthWarning {
    /// Most peers disagree with our clock.
    ClockOff(ClockOff),
    /// Our clock was far ahead, and has been corrected.
    ClockSetBack {
        /// How far our latest published wallclock is ahead of the corrected clock.
        by: Duration,
    },
    /// We handle messages late, because the process was suspended or is short of CPU.
    Late { by: Duration },
    /// An entrypoint or a staked node has another shred version, so it is on another chain.
    OtherShredVersion {
        /// Its gossip address.
        address: SocketAddr,
        theirs: u16,
        ours: u16,
    },
    /// No entrypoint responds, and no other node is known.
    EntrypointsSilent {
        /// How many entrypoints there are.
        entrypoints: usize,
        /// How long they have been silent.
        silent: Duration,
        /// How many peers from our previous run we are trying instead.
        known: usize,
    },
}

impl HealthWarning {
    /// The kind of this warning.
    #[must_use]
    pub const fn kind(&self) -> HealthWarningKind {
        match self {
            Self::ClockOff(_) => HealthWarningKind::Clock,
            Self::ClockSetBack { .. } => HealthWarningKind::ClockSetBack,
            Self::Late { .. } => HealthWarningKind::Late,
            Self::OtherShredVersion { .. } => HealthWarningKind::ShredVersion,
            Self::EntrypointsSilent { .. } => HealthWarningKind::Entrypoints,
        }
    }
}

impl fmt::Display for HealthWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClockOff(ClockOff { by_ms, agreeing, known }) => {
                // Round up, so that a skew just over the limit does not print as the limit itself.
                let tenths = by_ms.unsigned_abs().div_ceil(100);
                let direction = if *by_ms > 0 { "ahead of" } else { "behind" };
                write!(
                    f,
                    "this machine's clock is {}.{} s {direction} the clocks of {agreeing} of {known} peers, which \
                     reject its messages; sync it with NTP",
                    tenths / 10,
                    tenths % 10
                )
            }
            Self::ClockSetBack { by } => write!(
                f,
                "this machine's clock was set back by {} s; peers rejected this node's earlier values, so it is \
                 republishing them",
                by.as_secs()
            ),
            Self::Late { by } => write!(
                f,
                "this node is handling messages {} s late: its process was suspended, or the machine is overloaded; \
                 peers may consider it offline; give it more CPU time, or run fewer nodes; its clock is probably \
                 correct",
                by.as_secs()
            ),
            Self::OtherShredVersion { address, theirs, ours } => write!(
                f,
                "the node at {address} has shred version {theirs}, but this node has {ours}: most likely one of them \
                 missed a cluster restart with a hard fork; start the node on the old version with --hard-fork and the \
                 slot that the operators agreed on; if the genesis differs instead, give this node the genesis and \
                 settings of the cluster you want to join, or use another entrypoint"
            ),
            Self::EntrypointsSilent {
                entrypoints,
                silent,
                known,
            } => {
                let seconds = silent.as_secs();
                write!(
                    f,
                    "none of {entrypoints} entrypoints has responded for {seconds} s, and no peer is known; "
                )?;
                if *known > 0 {
                    write!(f, "trying {known} peers from an earlier run instead; ")?;
                }
                write!(
                    f,
                    "check their addresses, and that UDP packets get through in both directions"
                )
            }
        }
    }
}

/// Rate limits warnings, by remembering when each kind was last reported.
#[derive(Default)]
pub(crate) struct Reports([Option<Now>; HealthWarningKind::COUNT]);

impl Reports {
    /// Whether a warning of this kind may be logged now. If so, the next one has to wait for [`REPORT_EVERY`].
    pub(crate) fn allow(&mut self, now: Now, kind: HealthWarningKind) -> bool {
        let last_report = &mut self.0[kind as usize];
        if last_report.is_some_and(|at| now.since(at) < REPORT_EVERY) {
            return false;
        }

        *last_report = Some(now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_warning_is_reported_once_a_minute() {
        let mut reports = Reports::default();
        let at = |seconds: u64| Now {
            mono_us: seconds * 1_000_000,
            unix_ms: 0,
        };
        assert!(reports.allow(at(0), HealthWarningKind::Clock));
        assert!(!reports.allow(at(59), HealthWarningKind::Clock));
        assert!(reports.allow(at(59), HealthWarningKind::Entrypoints));
        assert!(reports.allow(at(60), HealthWarningKind::Clock));
    }

    #[test]
    fn the_text_says_which_way_the_clock_is_off() {
        let off = |by_ms| {
            HealthWarning::ClockOff(ClockOff {
                by_ms,
                agreeing: 3,
                known: 4,
            })
            .to_string()
        };
        assert!(
            off(21_250).contains("21.3 s ahead of the clocks of 3 of 4 peers"),
            "{}",
            off(21_250)
        );
        assert!(
            off(-15_001).contains("15.1 s behind the clocks of 3 of 4 peers"),
            "{}",
            off(-15_001)
        );
        assert!(off(i64::MIN).contains("NTP"));
    }
}
