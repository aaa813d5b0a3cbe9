//! What an operator should know: problems that gossip notices and cannot fix.

use crate::clocks::ClockOff;
use std::{fmt, net::SocketAddr, time::Duration};
use sundog_types::Now;

#[doc(hidden)]
pub use self::{REPORT_EVERY as TELL_EVERY, Reports as Told};

/// Each kind of trouble is reported at most this often.
pub const REPORT_EVERY: Duration = Duration::from_secs(60);

sundog_types::reasons! {
    /// Kinds of trouble.
    pub enum TroubleKind {
        /// This machine's clock is off.
        Clock = "clock",
        /// This machine's clock was set back.
        ClockSetBack = "clock_set_back",
        /// This machine receives messages late.
        Late = "late",
        /// A node that matters to us is on another chain.
        ShredVersion = "shred_version",
        /// No entrypoint answers.
        Entrypoints = "entrypoints",
    }
}

/// Something that isolates this node. Its text says what happened and what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// This machine's clock is off.
    ClockOff(ClockOff),
    /// This machine's clock was far ahead, and has been corrected.
    ClockSetBack {
        /// How far the latest wallclock that this node published is ahead of the corrected clock.
        by: Duration,
    },
    /// This machine receives messages late.
    Late { by: Duration },
    /// An entrypoint, or a node with stake on our chain, announces another chain.
    OtherShredVersion {
        /// Its gossip address.
        address: SocketAddr,
        theirs: u16,
        ours: u16,
    },
    /// No entrypoint answers, and no other node is known.
    EntrypointsSilent {
        /// How many entrypoints there are.
        entrypoints: usize,
        /// How long they have been silent.
        silent: Duration,
        /// How many peers of an earlier run are asked instead.
        known: usize,
    },
}

impl Trouble {
    /// The kind of this trouble.
    #[must_use]
    pub const fn kind(&self) -> TroubleKind {
        match self {
            Self::ClockOff(_) => TroubleKind::Clock,
            Self::ClockSetBack { .. } => TroubleKind::ClockSetBack,
            Self::Late { .. } => TroubleKind::Late,
            Self::OtherShredVersion { .. } => TroubleKind::ShredVersion,
            Self::EntrypointsSilent { .. } => TroubleKind::Entrypoints,
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClockOff(ClockOff { by_ms, agreeing, known }) => {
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
            Self::EntrypointsSilent { entrypoints, silent, known } => {
                let seconds = silent.as_secs();
                write!(f, "none of {entrypoints} entrypoints has responded for {seconds} s, and no peer is known; ")?;
                if *known > 0 {
                    write!(f, "trying {known} peers from an earlier run instead; ")?;
                }
                write!(f, "check their addresses, and that UDP packets get through in both directions")
            }
        }
    }
}

/// When each kind was last reported.
#[derive(Default)]
pub struct Reports([Option<Now>; TroubleKind::COUNT]);

impl Reports {
    /// Whether a trouble of this kind may be reported now. If so, that counts as a report.
    pub fn allow(&mut self, now: Now, kind: TroubleKind) -> bool {
        let last = &mut self.0[kind as usize];
        let due = last.is_none_or(|at| now.since(at) >= REPORT_EVERY);
        if due {
            *last = Some(now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trouble_is_told_once_a_minute_each_kind_for_itself() {
        let mut reports = Reports::default();
        let at = |seconds: u64| Now { mono_us: seconds * 1_000_000, unix_ms: 0 };
        assert!(reports.allow(at(0), TroubleKind::Clock));
        assert!(!reports.allow(at(59), TroubleKind::Clock));
        assert!(reports.allow(at(59), TroubleKind::Entrypoints));
        assert!(reports.allow(at(60), TroubleKind::Clock));
    }

    #[test]
    fn the_text_says_which_way_the_clock_is_off() {
        let off = |by_ms| Trouble::ClockOff(ClockOff { by_ms, agreeing: 3, known: 4 }).to_string();
        assert!(off(21_250).contains("21.3 s ahead of the clocks of 3 of 4 peers"), "{}", off(21_250));
        assert!(off(-15_001).contains("15.1 s behind the clocks of 3 of 4 peers"), "{}", off(-15_001));
        assert!(off(i64::MIN).contains("NTP"));
    }
}
