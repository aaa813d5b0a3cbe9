//! Measures how long the disk takes, and reports slow answers in the log and the metrics, even while the wait is under
//! way.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_types::lock;

/// From this duration on, the disk counts as slow. A healthy one answers within a few hundredths of a second.
pub const SLOW: Duration = Duration::from_secs(1);
/// How long a slow answer is remembered.
const REMEMBERED: Duration = Duration::from_secs(60);
/// How many slow answers are remembered: no more than this fit into that time.
const ANSWERS_MAX: usize = 60;
/// How often a wait that is under way is checked.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// What is known about a node's disk. Only one thread at a time waits for it.
#[derive(Clone, Debug, Default)]
pub struct Disk(Arc<Mutex<Waits>>);

#[derive(Debug, Default)]
struct Waits {
    since: Option<Instant>,
    /// Whether the wait under way has been logged.
    reported: bool,
    /// When slow answers came, and how long they took.
    slow: VecDeque<(Instant, Duration)>,
    /// Slow answers so far.
    count: u64,
}

impl Disk {
    /// Runs work that waits for the disk, and measures how long it takes.
    pub fn wait<T>(&self, work: impl FnOnce() -> T) -> T {
        self.begins(Instant::now());
        let done = work();
        if let Some(took) = self.ends(Instant::now()) {
            tracing::warn!(ms = took.as_millis(), "the disk was slow, and has caught up");
        }
        done
    }

    /// The longest that the disk took within the last minute, including a wait under way; zero if it was never slow.
    pub fn slowest(&self) -> Duration {
        lock(&self.0).slowest(Instant::now())
    }

    /// How often the disk was slow.
    pub fn slow_answers(&self) -> u64 {
        lock(&self.0).count
    }

    /// Logs long waits while they are under way, until the runtime ends. `meanwhile` says what they mean for the node.
    pub async fn report(self, meanwhile: &'static str) {
        let mut look = tokio::time::interval(LOOK_EVERY);
        loop {
            look.tick().await;
            if let Some(waited) = lock(&self.0).news(Instant::now()) {
                tracing::warn!(ms = waited.as_millis(), "the disk is slow: {meanwhile}");
            }
        }
    }

    fn begins(&self, now: Instant) {
        let mut waits = lock(&self.0);
        waits.since = Some(now);
        waits.reported = false;
    }

    /// How long it took, if it was slow.
    fn ends(&self, now: Instant) -> Option<Duration> {
        let mut waits = lock(&self.0);
        let took = now.saturating_duration_since(waits.since.take()?);
        if took < SLOW {
            return None;
        }
        waits.count += 1;
        if waits.slow.len() == ANSWERS_MAX {
            waits.slow.pop_front();
        }
        waits.slow.push_back((now, took));
        Some(took)
    }
}

impl Waits {
    fn slowest(&self, now: Instant) -> Duration {
        let recent = self
            .slow
            .iter()
            .filter(|(at, _)| now.saturating_duration_since(*at) < REMEMBERED);
        let ended = recent.map(|(_, took)| *took).max().unwrap_or_default();
        let under_way = self
            .since
            .map(|since| now.saturating_duration_since(since))
            .filter(|waited| *waited >= SLOW);
        ended.max(under_way.unwrap_or_default())
    }

    /// How long the wait under way has taken, if it is slow and has not been logged yet.
    fn news(&mut self, now: Instant) -> Option<Duration> {
        let waited = now.saturating_duration_since(self.since?);
        let is_news = waited >= SLOW && !self.reported;
        self.reported |= is_news;
        is_news.then_some(waited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_slow_answer_is_told_once_while_it_is_waited_for_and_remembered_for_a_minute() {
        let (disk, start) = (Disk::default(), Instant::now());
        disk.begins(start);
        let reported = |at| lock(&disk.0).news(start + at);
        assert_eq!(
            [ms(900), ms(1_100), ms(1_300)].map(reported),
            [None, Some(ms(1_100)), None]
        );
        assert_eq!(lock(&disk.0).slowest(start + ms(7_000)), ms(7_000), "it is not over");
        assert_eq!(disk.ends(start + ms(10_000)), Some(ms(10_000)));
        let slowest = |at| lock(&disk.0).slowest(start + at);
        assert_eq!(
            [ms(11_000), ms(69_000), ms(71_000)].map(slowest),
            [ms(10_000), ms(10_000), ms(0)]
        );
        assert_eq!(disk.slow_answers(), 1);
    }

    #[test]
    fn a_quick_disk_is_no_news_and_many_slow_answers_take_no_more_room() {
        let (disk, start) = (Disk::default(), Instant::now());
        disk.begins(start);
        assert_eq!(
            (disk.ends(start + ms(999)), lock(&disk.0).slowest(start + ms(1_000))),
            (None, ms(0))
        );
        assert_eq!(lock(&disk.0).news(start + ms(9_000)), None, "nothing is waited for");
        for _ in 0..100 {
            disk.begins(start);
            assert!(disk.ends(start + SLOW).is_some());
        }
        assert_eq!(disk.slow_answers(), 100);
        assert_eq!(lock(&disk.0).slow.len(), ANSWERS_MAX);
        assert_eq!(disk.wait(|| 7), 7);
    }
}
