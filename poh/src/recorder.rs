//! Paces the hash chain by the clock, and records transactions in it.

use crate::ports::{RecorderConfig, RecorderEffect, RecorderInput, Refusal};
use crate::{Chain, Step};
use std::time::Duration;
use sundog_types::{Effects, Hash, Machine, Now, Slot, TickHeight, metrics::Tally};

/// The most ticks made in one call: one slot of a usual cluster. A recorder that is further behind, for example after
/// skipped slots, asks to be called again at once.
pub(crate) const TICKS_PER_CALL_MAX: u64 = 64;

/// The most hashes made in one call: a few milliseconds of work. If more are due, the next timeout is due at once.
pub(crate) const HASHES_PER_CALL_MAX: u64 = 65_536;

/// The most mixins in one record: one for each transaction of the largest batch. A larger record is refused.
pub(crate) const MIXINS_PER_RECORD_MAX: usize = 64;

/// The recorder wakes whenever this many hashes are due, so that little work is left at a tick's deadline.
const HASHES_PER_WAKE: u64 = 4_096;

/// Counters of a recorder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metrics {
    pub ticks: u64,
    /// Ticks made more than one tick time after they were due.
    pub late_ticks: u64,
    /// Ticks made before they were due, to make room for records.
    pub early_ticks: u64,
    pub records: u64,
    /// Mixins in those records.
    pub mixins: u64,
    /// Records refused, by reason.
    pub refused: Tally<Refusal>,
}

/// The state of a recorder that has been started.
struct Run {
    generation: u64,
    chain: Chain,
    /// Height of the last tick made.
    height: TickHeight,
    /// Height of the last tick to make.
    until: TickHeight,
    /// Deadlines are measured from the tick at this height.
    origin_height: TickHeight,
    /// When the tick at `origin_height` was due.
    origin_time: Now,
}

/// Paces the chain: makes each tick when it is due, hashes evenly in between, and records on demand.
///
/// It combines Agave's `PohService`, which hashes and ticks, with `PohRecorder`, which accepts records for the working
/// bank. One owner does both, so the chain needs no lock.
pub struct Recorder {
    config: RecorderConfig,
    run: Option<Run>,
    metrics: Metrics,
}

impl Recorder {
    /// How long a validator defers ticks while nothing is recorded. Waking two threads for a tick costs more than its
    /// hashes.
    pub const IDLE_SLACK: Duration = Duration::from_millis(25);

    /// A recorder that sleeps until it is started.
    ///
    /// # Panics
    /// If the configuration breaks a rule that is documented on its fields.
    #[must_use]
    pub fn new(config: RecorderConfig) -> Self {
        assert!(config.ticks_per_slot > 0, "a slot has at least one tick");
        assert!(!config.tick.is_zero(), "a tick takes time");
        assert!(config.hashes_per_tick != Some(0) && config.hashes_per_tick != Some(1));
        Self {
            config,
            run: None,
            metrics: Metrics::default(),
        }
    }

    /// The recorder's counters.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Height of the last tick made, or `None` while the recorder sleeps.
    #[must_use]
    pub fn tick_height(&self) -> Option<TickHeight> {
        self.run.as_ref().map(|run| run.height)
    }

    /// Like [`Machine::poll_timeout`], but defers ticks by up to `slack`, so that one call makes several.
    ///
    /// The chain is unaffected, because a record first makes the ticks that are due. A slot's last tick is never
    /// deferred.
    #[must_use]
    pub fn poll_timeout_with_slack(&self, slack: Duration) -> Option<Now> {
        let without_slack = self.poll_timeout()?;
        let run = self.run.as_ref()?;
        let RecorderConfig {
            ticks_per_slot,
            tick,
            hashes_per_tick,
        } = self.config;

        let ticks_in_slack = u64::try_from(slack.as_nanos() / tick.as_nanos()).unwrap_or(u64::MAX);
        let ticks_per_wake = HASHES_PER_WAKE / hashes_per_tick.unwrap_or(1);
        let ticks = ticks_in_slack.min(ticks_per_wake);
        if ticks <= 1 {
            return Some(without_slack);
        }

        let slot_end = TickHeight::end_of(run.height.next().slot(ticks_per_slot), ticks_per_slot);
        let wake_height = run.height.saturating_add(ticks).min(slot_end).min(run.until);
        Some(run.tick_deadline(&self.config, wake_height))
    }

    /// Makes the hashes and ticks that are due, up to the limits for one call.
    fn catch_up(&mut self, now: Now, out: &mut Effects<RecorderEffect>) {
        let Some(run) = &mut self.run else { return };
        let mut hashes_left = HASHES_PER_CALL_MAX;
        for _ in 0..TICKS_PER_CALL_MAX {
            if run.height >= run.until {
                return;
            }

            // Spread the hashes over the tick, so that the position of a record in the chain reflects its time.
            let due = run.tick_deadline(&self.config, run.height.next());
            if let Some(hashes_per_tick) = self.config.hashes_per_tick {
                let done = hashes_per_tick - run.chain.remaining();
                let wanted = if now.reached(due) {
                    // The last hash is the tick itself.
                    run.chain.remaining() - 1
                } else {
                    run.hashes_due(&self.config, now).saturating_sub(done)
                };
                let made = wanted.min(hashes_left);
                hashes_left -= made;
                run.chain.advance(made);
                if made < wanted {
                    return;
                }
            }

            if !now.reached(due) {
                return;
            }
            run.tick(out);
            self.metrics.ticks += 1;
            if now.reached(due.after(self.config.tick)) {
                self.metrics.late_ticks += 1;
            }
        }
    }

    /// Ends `slot` early, by making its remaining ticks due now.
    fn finish(&mut self, now: Now, generation: u64, slot: Slot, out: &mut Effects<RecorderEffect>) {
        let slot_end = TickHeight::end_of(slot, self.config.ticks_per_slot);
        let Some(run) = &mut self.run else { return };
        if run.generation != generation || run.height >= slot_end {
            return;
        }

        // Every tick up to the origin is due at the origin's time. The ticks of skipped slots have already been made,
        // so this is at most one slot of work.
        run.origin_height = slot_end;
        run.origin_time = now;
        self.catch_up(now, out);
    }

    /// Mixes in all of the batches or none, because the leader commits or retries them together.
    fn record(
        &mut self,
        generation: u64,
        slot: Slot,
        mixins: &[Hash],
        out: &mut Effects<RecorderEffect>,
    ) -> Result<Vec<Step>, Refusal> {
        // After a reset, these transactions may have been executed on another fork.
        let run = self.run.as_mut().ok_or(Refusal::Asleep)?;
        if run.generation != generation {
            return Err(Refusal::OtherGeneration);
        }

        let records_per_tick = self.config.hashes_per_tick.unwrap_or(u64::MAX) - 1;
        if mixins.len() > MIXINS_PER_RECORD_MAX || mixins.len() as u64 > records_per_tick {
            return Err(Refusal::TooManyMixins);
        }

        // An entry belongs to the slot of the tick that follows it.
        let ticks_per_slot = self.config.ticks_per_slot;
        if run.height >= run.until || run.height.next().slot(ticks_per_slot) > slot {
            return Err(Refusal::SlotOver);
        }
        if run.height.next().slot(ticks_per_slot) < slot {
            return Err(Refusal::SlotNotBegun);
        }

        // If too few hashes are left, tick a little early rather than stall the leader, unless that would end the slot.
        if !run.chain.has_room(mixins.len()) {
            if run.height.next() >= TickHeight::end_of(slot, ticks_per_slot).min(run.until) {
                return Err(Refusal::SlotOver);
            }
            // Fewer plain hashes are left than the record has mixins, so this reaches the tick.
            run.chain.advance(MIXINS_PER_RECORD_MAX as u64);
            run.tick(out);
            self.metrics.ticks += 1;
            self.metrics.early_ticks += 1;
        }

        Ok(run.chain.record_batches(mixins).expect("there is room after a tick"))
    }
}

impl Run {
    /// When the tick at `height` is due.
    fn tick_deadline(&self, config: &RecorderConfig, height: TickHeight) -> Now {
        self.after_origin(self.tick_offset_ns(config, height))
    }

    /// When the first `hashes` of the next tick's `hashes_per_tick` are due.
    fn hash_deadline(&self, config: &RecorderConfig, hashes: u64, hashes_per_tick: u64) -> Now {
        let tick_ns = config.tick.as_nanos();
        let tick_start_ns = self.tick_offset_ns(config, self.height.next()).saturating_sub(tick_ns);
        let into_tick_ns = tick_ns * u128::from(hashes) / u128::from(hashes_per_tick);
        self.after_origin(tick_start_ns.saturating_add(into_tick_ns))
    }

    /// Every deadline is measured from the origin, so that a late tick does not delay the following ones.
    fn tick_offset_ns(&self, config: &RecorderConfig, height: TickHeight) -> u128 {
        let ticks = height.get().saturating_sub(self.origin_height.get());
        u128::from(ticks).saturating_mul(config.tick.as_nanos())
    }

    /// Rounds up, so that the work is due by the time the timer fires.
    fn after_origin(&self, due_ns: u128) -> Now {
        let due_us = u64::try_from(due_ns.div_ceil(1_000)).unwrap_or(u64::MAX);
        self.origin_time.after(Duration::from_micros(due_us))
    }

    /// How many hashes should have followed the last tick by `now`.
    fn hashes_due(&self, config: &RecorderConfig, now: Now) -> u64 {
        let last_tick_due = self.tick_deadline(config, self.height);
        let elapsed_ns = now.since(last_tick_due).as_nanos();
        let hashes_per_tick = u128::from(config.hashes_per_tick.unwrap_or(0));
        u64::try_from(elapsed_ns * hashes_per_tick / config.tick.as_nanos()).unwrap_or(u64::MAX)
    }

    /// Makes the next tick. All hashes before it must have been made.
    fn tick(&mut self, out: &mut Effects<RecorderEffect>) {
        let Step { num_hashes, hash } = self.chain.tick().expect("only the tick's hash was left");
        self.height = self.height.next();
        out.push(RecorderEffect::Tick {
            generation: self.generation,
            height: self.height,
            num_hashes,
            hash,
        });
    }
}

impl Machine for Recorder {
    type Input = RecorderInput;
    type Effect = RecorderEffect;

    fn handle(&mut self, now: Now, input: RecorderInput, out: &mut Effects<RecorderEffect>) {
        match input {
            RecorderInput::Sleep => self.run = None,
            RecorderInput::SetConfig(config) => {
                let metrics = std::mem::take(&mut self.metrics);
                *self = Self::new(config);
                self.metrics = metrics;
            }
            RecorderInput::Start {
                generation,
                tick_height,
                hash,
                since,
                until,
            } => {
                self.run = Some(Run {
                    generation,
                    chain: Chain::new(hash, self.config.hashes_per_tick),
                    height: tick_height,
                    until,
                    origin_height: tick_height,
                    origin_time: since,
                });
            }
            RecorderInput::Finish { generation, slot } => self.finish(now, generation, slot, out),
            RecorderInput::Record {
                generation,
                id,
                slot,
                mixins,
            } => {
                self.catch_up(now, out);
                match self.record(generation, slot, &mixins, out) {
                    Ok(steps) => {
                        self.metrics.records += 1;
                        self.metrics.mixins += steps.len() as u64;
                        let entries = steps.into_iter().map(|step| (step.num_hashes, step.hash)).collect();
                        out.push(RecorderEffect::Recorded {
                            generation,
                            id,
                            entries,
                        });
                    }
                    Err(why) => {
                        self.metrics.refused[why] += 1;
                        out.push(RecorderEffect::Refused { generation, id, why });
                    }
                }
            }
        }
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<RecorderEffect>) {
        self.catch_up(now, out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        let run = self.run.as_ref()?;
        if run.height >= run.until {
            return None;
        }

        let tick_due = run.tick_deadline(&self.config, run.height.next());
        let Some(hashes_per_tick) = self.config.hashes_per_tick else {
            return Some(tick_due);
        };

        let done = hashes_per_tick - run.chain.remaining();
        let wake_at_hash = (done + HASHES_PER_WAKE).min(hashes_per_tick);
        let hashes_due = run.hash_deadline(&self.config, wake_at_hash, hashes_per_tick);
        Some(tick_due.min(hashes_due))
    }

    fn check_invariants(&self) {
        let Some(run) = &self.run else { return };
        run.chain.check_invariants(self.config.hashes_per_tick);
        // A recorder may be started at or beyond its last tick, and then makes none.
        assert!(
            run.height <= run.until.max(run.origin_height),
            "poh: no tick may follow the last one requested"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{hash_budget, next_hash, verify_tick_hash_count};
    use sundog_types::entry::Entry;

    const TICK: Duration = Duration::from_micros(6_250);
    const T0: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 7,
    };

    fn recorder(hashes_per_tick: Option<u64>, until: u64) -> Recorder {
        let config = RecorderConfig {
            ticks_per_slot: 4,
            tick: TICK,
            hashes_per_tick,
        };
        let mut recorder = Recorder::new(config);
        recorder.handle(T0, start(1, until), &mut Vec::new());
        recorder
    }

    fn start(generation: u64, until: u64) -> RecorderInput {
        RecorderInput::Start {
            generation,
            tick_height: TickHeight::new(8),
            hash: Hash::default(),
            since: T0,
            until: TickHeight::new(until),
        }
    }

    fn record(generation: u64, slot: u64, mixins: usize) -> RecorderInput {
        RecorderInput::Record {
            generation,
            id: 5,
            slot: Slot::new(slot),
            mixins: vec![Hash::new_from_array([9; 32]); mixins],
        }
    }

    /// The effects in order: the height of each tick, and the number of entries of each record as a negative number.
    fn summarize(out: &[RecorderEffect]) -> Vec<i64> {
        out.iter()
            .map(|effect| match effect {
                RecorderEffect::Tick { height, .. } => i64::try_from(height.get()).unwrap(),
                RecorderEffect::Recorded { entries, .. } => -(entries.len() as i64),
                RecorderEffect::Refused { why, .. } => panic!("refused: {why:?}"),
            })
            .collect()
    }

    #[track_caller]
    fn check_refused(recorder: &mut Recorder, now: Now, input: RecorderInput, why: Refusal) {
        let mut out = Vec::new();
        recorder.handle(now, input, &mut out);
        let expected = RecorderEffect::Refused {
            generation: 1,
            id: 5,
            why,
        };
        assert_eq!(out.last(), Some(&expected));
        assert_eq!(recorder.metrics().refused[why], 1);
    }

    #[test]
    fn ticks_come_when_they_are_due_and_stop_at_the_end() {
        for hashes_per_tick in [None, Some(12), Some(62_500)] {
            let mut recorder = recorder(hashes_per_tick, 20);
            let mut ticks = Vec::new();
            while let Some(due) = recorder.poll_timeout() {
                let mut out = Vec::new();
                recorder.handle_timeout(due, &mut out);
                recorder.check_invariants();
                ticks.extend(summarize(&out).into_iter().map(|height| (height, due.since(T0))));
            }
            let expected: Vec<_> = (9..=20).zip(1u32..).map(|(height, i)| (height, TICK * i)).collect();
            assert_eq!(ticks, expected, "{hashes_per_tick:?}");
        }
    }

    #[test]
    fn late_ticks_are_made_at_once_but_a_bounded_number_per_call() {
        let mut recorder = recorder(None, 1_000);
        let late = T0.after(TICK * 100);
        let mut out = Vec::new();
        recorder.handle_timeout(late, &mut out);
        assert_eq!(summarize(&out), (9..9 + 64).collect::<Vec<_>>());
        assert!(recorder.poll_timeout().is_some_and(|due| late.reached(due)));
        out.clear();
        recorder.handle_timeout(late, &mut out);
        assert_eq!(summarize(&out), (73..=108).collect::<Vec<_>>());
        assert_eq!(recorder.poll_timeout(), Some(T0.after(TICK * 101)));
        assert_eq!(recorder.metrics().late_ticks, 99);
    }

    #[test]
    fn hashes_are_bounded_per_call() {
        let mut recorder = recorder(Some(1_000_000), 1_000);
        let late = T0.after(TICK * 2);
        let mut calls = 0;
        let mut out = Vec::new();
        while summarize(&out).is_empty() {
            recorder.handle_timeout(late, &mut out);
            calls += 1;
        }
        assert_eq!(calls, 1_000_000u64.div_ceil(HASHES_PER_CALL_MAX));
    }

    #[test]
    fn a_record_includes_the_hashes_that_were_due_before_it() {
        let mut recorder = recorder(Some(1_000), 20);
        let mut out = Vec::new();
        recorder.handle(T0.after(TICK / 2), record(1, 2, 1), &mut out);
        assert!(matches!(&out[0], RecorderEffect::Recorded { entries, .. } if entries[0].0 == 501));
    }

    #[test]
    fn recorded_entries_verify_and_early_ticks_keep_their_hash_count() {
        let mut recorder = recorder(Some(12), 12);
        let mut out = Vec::new();
        let mut now = T0;
        while recorder.poll_timeout().is_some() {
            now = now.after(TICK / 7);
            recorder.handle(now, record(1, 2, 5), &mut out);
            recorder.check_invariants();
        }

        let mut hash = Hash::default();
        let mut entries = Vec::new();
        for effect in &out {
            match effect {
                RecorderEffect::Tick {
                    num_hashes,
                    hash: after,
                    ..
                } => {
                    let tick = Entry {
                        num_hashes: *num_hashes,
                        ..Entry::default()
                    };
                    assert_eq!(next_hash(hash, &tick), *after);
                    entries.push(tick);
                    hash = *after;
                }
                RecorderEffect::Recorded { entries: recorded, .. } => {
                    for (num_hashes, after) in recorded {
                        let mut chain = Chain::new(hash, None);
                        chain.advance(num_hashes - 1);
                        let step = chain.record(&Hash::new_from_array([9; 32])).expect("room");
                        assert_eq!(step.hash, *after);
                        // Any transaction will do: only the hash counts are looked at below.
                        let transactions = vec![Default::default()];
                        entries.push(Entry {
                            num_hashes: *num_hashes,
                            hash: *after,
                            transactions,
                        });
                        hash = *after;
                    }
                }
                RecorderEffect::Refused { why, .. } => assert_eq!(*why, Refusal::SlotOver),
            }
        }

        assert_eq!(entries.iter().filter(|entry| entry.is_tick()).count(), 4);
        assert!(verify_tick_hash_count(&entries, Some(12), &mut 0));
        assert!(recorder.metrics().early_ticks > 0, "records crowded a tick out");
        let hashes: u64 = entries.iter().map(|entry| entry.num_hashes).sum();
        assert_eq!(hashes, hash_budget(4, Some(12)));
    }

    #[test]
    fn a_record_is_refused_outside_its_slot_or_generation() {
        check_refused(&mut recorder(None, 20), T0, record(1, 3, 1), Refusal::SlotNotBegun);
        check_refused(
            &mut recorder(None, 20),
            T0.after(TICK * 4),
            record(1, 2, 1),
            Refusal::SlotOver,
        );
        check_refused(
            &mut recorder(None, 10),
            T0.after(TICK * 2),
            record(1, 2, 1),
            Refusal::SlotOver,
        );

        let mut asleep = recorder(None, 20);
        asleep.handle(T0, RecorderInput::Sleep, &mut Vec::new());
        assert_eq!(asleep.poll_timeout(), None);
        check_refused(&mut asleep, T0, record(1, 2, 1), Refusal::Asleep);

        let mut restarted = recorder(None, 20);
        restarted.handle(T0, start(2, 20), &mut Vec::new());
        check_refused(&mut restarted, T0, record(1, 2, 1), Refusal::OtherGeneration);
    }

    #[test]
    fn a_record_with_too_many_mixins_is_refused() {
        let many = MIXINS_PER_RECORD_MAX + 1;
        check_refused(&mut recorder(None, 20), T0, record(1, 2, many), Refusal::TooManyMixins);
        check_refused(&mut recorder(Some(8), 20), T0, record(1, 2, 8), Refusal::TooManyMixins);
    }

    #[test]
    fn the_last_tick_of_a_slot_is_never_made_early() {
        let mut recorder = recorder(Some(4), 12);
        let mut out = Vec::new();
        recorder.handle(T0.after(TICK * 3), record(1, 2, 3), &mut out);
        check_refused(&mut recorder, T0.after(TICK * 3), record(1, 2, 3), Refusal::SlotOver);
        assert_eq!(recorder.tick_height(), Some(TickHeight::new(11)));
    }

    #[test]
    #[should_panic(expected = "no tick may follow the last one requested")]
    fn a_tick_beyond_the_end_violates_an_invariant() {
        let mut recorder = recorder(None, 10);
        recorder.handle_timeout(T0.after(TICK * 5), &mut Vec::new());
        recorder.run.as_mut().unwrap().tick(&mut Vec::new());
        recorder.check_invariants();
    }

    #[test]
    fn slack_saves_calls_but_changes_neither_the_chain_nor_the_end_of_a_slot() {
        let run = |slack| {
            let mut recorder = recorder(Some(12), 18);
            let mut called_at_tick = Vec::new();
            let mut out = Vec::new();
            while let Some(due) = recorder.poll_timeout_with_slack(slack) {
                called_at_tick.push(due.since(T0).as_micros() / TICK.as_micros());
                recorder.handle_timeout(due, &mut out);
            }
            (called_at_tick, out)
        };

        let (without_slack, chain) = run(Duration::ZERO);
        assert_eq!(without_slack, (1..=10).collect::<Vec<_>>());
        assert_eq!(run(3 * TICK), (vec![3, 4, 7, 8, 10], chain.clone()));
        assert_eq!(run(Duration::MAX), (vec![4, 8, 10], chain));
    }

    #[test]
    fn a_chain_with_many_hashes_per_tick_gets_no_slack() {
        let recorder = recorder(Some(62_500), 20);
        assert_eq!(recorder.poll_timeout_with_slack(Duration::MAX), recorder.poll_timeout());
    }
}
