//! Tells an overloaded node from one whose clock is fast.
//!
//! A process that is suspended or starved of CPU handles every message late. All wallclocks then look old, exactly as
//! if its own clock were ahead. The monotonic clock settles the question, so we *probe*: we ping a few peers and time
//! the first pong. Only a quick round trip lets us blame our clock.

use std::time::Duration;
use sundog_types::{Now, ping::NodeAddress};

/// How many peers a probe pings. One pong is enough, and the others cover packet loss.
pub(crate) const PROBE_PEERS_MAX: usize = 3;

/// The time between probes. It is long, so that a late pong is not mistaken for a quick response to the next probe.
const PROBE_INTERVAL: Duration = Duration::from_secs(15);

/// The shortest delay that counts as late. It is well below the 15 s at which peers drop our values.
const LATE_THRESHOLD: Duration = Duration::from_secs(2);

/// How long we count as late after a delay. By then, we have worked off the backlog.
const LATE_TTL: Duration = Duration::from_secs(30);

/// How long we count as prompt after a quick pong.
const PROMPT_TTL: Duration = Duration::from_secs(20);

/// Whether this node handles messages as they arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reception {
    /// A recent probe came back quickly.
    Prompt,
    /// We were recently delayed by this much.
    Late(Duration),
    /// There is no recent evidence either way.
    Unknown,
}

/// The latest probe, and the evidence for a [`Reception`].
#[derive(Debug, Default)]
pub(crate) struct Promptness {
    /// The peers of the latest probe, until one of them responds.
    probed: Vec<NodeAddress>,
    probed_at: Option<Now>,
    last_quick_pong: Option<Now>,
    /// When we were last late, and by how much.
    last_delay: Option<(Now, Duration)>,
}

impl Promptness {
    /// The current verdict. A recent delay outweighs a quick pong.
    #[must_use]
    pub(crate) fn reception(&self, now: Now) -> Reception {
        if let Some(delay) = self.recent_delay(now) {
            return Reception::Late(delay);
        }

        let is_prompt = self.last_quick_pong.is_some_and(|at| now.since(at) < PROMPT_TTL);
        if is_prompt {
            Reception::Prompt
        } else {
            Reception::Unknown
        }
    }

    /// Records how late a timer fired, or how long a probe took.
    pub(crate) fn note(&mut self, now: Now, delay: Duration) {
        if delay >= LATE_THRESHOLD {
            // Delays shrink as a backlog drains, but the operator needs to see the longest.
            let longest = self.recent_delay(now).unwrap_or_default().max(delay);
            self.last_delay = Some((now, longest));
            self.last_quick_pong = None;
        }
    }

    /// Whether it is time for another probe.
    #[must_use]
    pub(crate) fn is_ping_due(&self, now: Now) -> bool {
        self.probed_at.is_none_or(|at| now.since(at) >= PROBE_INTERVAL)
    }

    /// Starts timing a probe of these peers.
    pub(crate) fn note_pings(&mut self, now: Now, peers: Vec<NodeAddress>) {
        self.probed_at = Some(now);
        self.probed = peers;
    }

    /// Records a peer's pong. Returns whether it changed the verdict from unknown to prompt.
    pub(crate) fn note_pong(&mut self, now: Now, peer: &NodeAddress) -> bool {
        let Some(probed_at) = self.probed_at else { return false };
        if !self.probed.contains(peer) {
            return false;
        }
        self.probed.clear();

        self.note(now, now.since(probed_at));
        if self.recent_delay(now).is_some() {
            return false;
        }

        let was_unknown = self.reception(now) == Reception::Unknown;
        self.last_quick_pong = Some(now);
        was_unknown
    }

    fn recent_delay(&self, now: Now) -> Option<Duration> {
        let (at, delay) = self.last_delay?;
        if now.since(at) < LATE_TTL { Some(delay) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Now = Now {
        mono_us: 0,
        unix_ms: 1_760_000_000_000,
    };

    fn at(ms: u64) -> Now {
        START.after(Duration::from_millis(ms))
    }

    fn peer(number: u16) -> NodeAddress {
        (
            sundog_types::Pubkey::new_from_array([1; 32]),
            ([127, 0, 0, 1], number).into(),
        )
    }

    #[test]
    fn a_quick_pong_shows_promptness_and_a_slow_one_lateness_for_a_while() {
        let mut prompt = Promptness::default();
        assert!(prompt.is_ping_due(at(0)) && prompt.reception(at(0)) == Reception::Unknown);
        prompt.note_pings(at(0), vec![peer(1), peer(2)]);
        assert!(
            !prompt.is_ping_due(at(100)) && !prompt.note_pong(at(100), &peer(3)),
            "it was not pinged"
        );
        assert!(prompt.note_pong(at(200), &peer(2)));
        assert_eq!(
            (prompt.reception(at(20_199)), prompt.reception(at(20_200))),
            (Reception::Prompt, Reception::Unknown)
        );
        assert!(
            !prompt.note_pong(at(25_000), &peer(1)),
            "one answer is enough: the others are not waited for"
        );
        assert!(prompt.is_ping_due(at(30_000)));
        prompt.note_pings(at(30_000), vec![peer(1)]);
        assert!(!prompt.note_pong(at(37_000), &peer(1)));
        let late = Reception::Late(Duration::from_secs(7));
        assert_eq!(
            (prompt.reception(at(66_999)), prompt.reception(at(67_000))),
            (late, Reception::Unknown)
        );
    }

    #[test]
    fn a_suspended_process_stays_late_despite_a_quick_pong() {
        let mut prompt = Promptness::default();
        prompt.note_pings(at(0), vec![peer(1)]);
        assert!(prompt.note_pong(at(10), &peer(1)));
        prompt.note(at(1_000), at(1_000).since(at(900)));
        assert_eq!(prompt.reception(at(1_000)), Reception::Prompt);
        prompt.note(at(131_000), at(131_000).since(at(1_000)));
        prompt.note(at(135_000), at(135_000).since(at(132_000)));
        prompt.note_pings(at(135_000), vec![peer(1)]);
        assert!(!prompt.note_pong(at(135_010), &peer(1)));
        assert_eq!(prompt.reception(at(135_010)), Reception::Late(Duration::from_secs(130)));
        assert_eq!(prompt.reception(at(165_000)), Reception::Unknown);
    }
}
