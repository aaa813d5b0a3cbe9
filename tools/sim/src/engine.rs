//! What every world has, whatever its hosts are: virtual time, one queue of events, one network, a history, and machines
//! that these drive.
//!
//! A host is a full validator, or consensus, Turbine or gossip alone. A world holds its hosts, and says what an event
//! does to them and what becomes of what their machines ask for ([`Play`]); everything else about a run is here.

use crate::{Network, cuts::Cuts, invariants::Delivery, streams::Streams};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeMap, time::Duration, vec};
use sundog_types::{Effects, Hash, Machine, Now};

/// A world of hosts that each run a machine.
pub trait Play {
    /// What a host runs.
    type Machine: Machine;
    /// What can happen to a host, besides what it does by itself when its timer is due.
    type Event;

    /// The engine that this world runs on.
    fn engine(&mut self) -> &mut Engine<Self::Event>;

    /// The machine of a host, if it runs.
    fn machine(&mut self, host: usize) -> Option<&mut Self::Machine>;

    /// Lets an event happen to a host.
    fn happen(&mut self, host: usize, event: Self::Event);

    /// Carries out what a host's machine asks for.
    fn carry_out(&mut self, host: usize, effects: Effects<<Self::Machine as Machine>::Effect>);

    /// Names an input in the report of a violated invariant.
    fn input_name(_input: &<Self::Machine as Machine>::Input) -> &'static str {
        "an input"
    }

    /// Lets a test see an input before the machine does.
    #[cfg(test)]
    fn before_input(&mut self, _host: usize, _input: &<Self::Machine as Machine>::Input) {}

    /// Passes an input to a host's machine, and checks the machine's invariants.
    fn input(&mut self, host: usize, input: <Self::Machine as Machine>::Input) {
        #[cfg(test)]
        self.before_input(host, &input);
        let (now, mut effects) = (self.engine().now(), Vec::new());
        let delivery = self.engine().delivery(host, Self::input_name(&input));
        let Some(machine) = self.machine(host) else { return };
        machine.handle(now, input, &mut effects);
        delivery.check(machine);
        self.settle(host, effects);
    }

    /// Lets a host's machine do what is due.
    fn wake(&mut self, host: usize) {
        let (now, mut effects) = (self.engine().now(), Vec::new());
        let delivery = self.engine().delivery(host, "a timeout");
        let Some(machine) = self.machine(host) else { return };
        if machine.poll_timeout().is_some_and(|due| now.reached(due)) {
            machine.handle_timeout(now, &mut effects);
            delivery.check(machine);
        }
        self.settle(host, effects);
    }

    /// Carries out what a host's machine asks for, and sets its timer.
    fn settle(&mut self, host: usize, effects: Effects<<Self::Machine as Machine>::Effect>) {
        self.carry_out(host, effects);
        if let Some(due) = self.machine(host).and_then(|machine| machine.poll_timeout()) {
            self.engine().wake(host, due);
        }
    }

    /// Lets the next thing happen that is due by `end`. Returns whether there was one.
    fn step(&mut self, end: Now) -> bool {
        match self.engine().next(end) {
            Some((host, Some(event))) => self.happen(host, event),
            Some((host, None)) => self.wake(host),
            None => return false,
        }
        true
    }

    /// Runs the world for this long.
    fn run_for(&mut self, time: Duration) {
        let end = self.engine().now().after(time);
        while self.step(end) {}
    }

    /// Runs the world until `done` returns true, looked at every `step`, or until `limit` has passed. Returns whether
    /// `done` did.
    fn run_looking(&mut self, limit: Duration, step: Duration, done: impl Fn(&Self) -> bool) -> bool {
        let end = self.engine().now().after(limit);
        while !done(self) {
            let left = end.since(self.engine().now());
            if left.is_zero() {
                return false;
            }
            self.run_for(step.min(left));
        }
        true
    }
}

/// Virtual time, and what is still to happen.
pub struct Engine<E> {
    seed: u64,
    start: Now,
    now: Now,
    /// What happens to which host, by when, in microseconds after the start, and in the order in which it was added. A
    /// world of thousands of nodes adds millions of events, so these are buckets rather than a heap.
    buckets: BTreeMap<u64, Vec<Due<E>>>,
    /// The rest of the bucket that is being emptied.
    current: vec::IntoIter<Due<E>>,
    /// By host: when its timer is due, in microseconds after the start.
    timers: Vec<Option<u64>>,
    /// Everything happens at multiples of this time, in microseconds: fewer buckets make large worlds faster.
    grain_us: u64,
    /// Whether what happens at the same time happens host by host: a host's data is then more often in the CPU's
    /// cache when it is needed.
    pub(crate) by_host: bool,
    /// How datagrams are treated.
    pub(crate) network: Network,
    /// Which hosts reach each other.
    pub(crate) cuts: Cuts,
    /// The random numbers for delays and losses.
    pub(crate) streams: Streams,
    history: Sha256,
    delivered: u64,
}

/// A host, and what happens to it. `None` is its timer.
type Due<E> = (usize, Option<E>);

impl<E> Engine<E> {
    /// An engine at the start of time. What the network does to datagrams follows from the seed.
    pub(crate) fn new(start: Now, seed: u64, network: Network, grain: Duration) -> Self {
        Self {
            seed,
            start,
            now: start,
            buckets: BTreeMap::new(),
            current: vec::IntoIter::default(),
            timers: Vec::new(),
            grain_us: micros(grain),
            by_host: false,
            network,
            cuts: Cuts::default(),
            streams: Streams::new(seed),
            history: Sha256::new(),
            delivered: 0,
        }
    }

    /// The current virtual time.
    #[must_use]
    pub const fn now(&self) -> Now {
        self.now
    }

    /// Identifies an input that a node gets now.
    pub(crate) fn delivery(&self, node: usize, input: &'static str) -> Delivery {
        Delivery {
            seed: self.seed,
            node,
            input,
            event: self.delivered,
            virtual_us: self.passed_us(),
        }
    }

    /// Adds an event that happens to a host after this time.
    pub(crate) fn push(&mut self, after: Duration, host: usize, event: E) {
        self.buckets
            .entry(self.moment(after))
            .or_default()
            .push((host, Some(event)));
    }

    /// Sets a host's timer, unless it is set to an earlier time.
    fn wake(&mut self, host: usize, due: Now) {
        let at = self.moment(due.since(self.now).max(Duration::from_micros(self.grain_us)));
        let timer = self.timer(host);
        if timer.is_none_or(|earlier| at < earlier) {
            *timer = Some(at);
            self.buckets.entry(at).or_default().push((host, None));
        }
    }

    fn timer(&mut self, host: usize) -> &mut Option<u64> {
        if self.timers.len() <= host {
            self.timers.resize(host + 1, None);
        }
        &mut self.timers[host]
    }

    /// Forgets everything that is still to happen to a host.
    pub(crate) fn forget(&mut self, host: usize) {
        *self.timer(host) = None;
        let others = |due: &Due<E>| due.0 != host;
        self.current = std::mem::take(&mut self.current)
            .filter(others)
            .collect::<Vec<_>>()
            .into_iter();
        self.buckets.values_mut().for_each(|bucket| bucket.retain(others));
    }

    /// Makes some of a host's future events happen sooner. `wait` gets an event and the time left until it, and returns
    /// the new time for those that move.
    pub(crate) fn reschedule(&mut self, host: usize, wait: impl Fn(&E, Duration) -> Option<Duration>) {
        let passed_us = self.passed_us();
        let mut moved = Vec::new();
        for (at_us, bucket) in &mut self.buckets {
            let left = Duration::from_micros(at_us - passed_us);
            for (owner, event) in std::mem::take(bucket) {
                let new_wait = event
                    .as_ref()
                    .filter(|_| owner == host)
                    .and_then(|event| wait(event, left));
                match (new_wait, event) {
                    (Some(after), Some(event)) => moved.push((after, event)),
                    (_, event) => bucket.push((owner, event)),
                }
            }
        }

        for (after, event) in moved {
            self.push(after, host, event);
        }
    }

    /// Sends a datagram from one host to another: the event happens after a delay, unless the datagram is lost or a cut
    /// is in its way. Returns whether it will arrive.
    pub(crate) fn send(&mut self, from: usize, to: usize, event: E) -> bool {
        self.send_late(Duration::ZERO, from, to, event)
    }

    /// As [`Self::send`], but so much later.
    pub(crate) fn send_late(&mut self, late: Duration, from: usize, to: usize, event: E) -> bool {
        if !self.cuts.reaches(from, to) {
            return false;
        }
        let stream = self.streams.link(from, to);
        if self.network.loses(stream) {
            return false;
        }
        let delay = self.network.delay(stream);
        self.push(late + delay, to, event);
        true
    }

    /// Draws whether a link loses a datagram.
    pub(crate) fn loses(&mut self, from: usize, to: usize) -> bool {
        self.network.loses(self.streams.link(from, to))
    }

    /// Draws the delay of data on a transport that retransmits until it arrives.
    pub(crate) fn delay(&mut self, from: usize, to: usize) -> Duration {
        self.network.delay(self.streams.link(from, to))
    }

    /// Takes the next event or timer that is due by `end`, and lets time pass to it, or to `end` if there is none.
    fn next(&mut self, end: Now) -> Option<Due<E>> {
        loop {
            while let Some((host, event)) = self.current.next() {
                self.delivered += 1;
                let passed = self.passed_us();
                // The timer may have been set again since.
                if event.is_some() || self.timer(host).take_if(|at| *at == passed).is_some() {
                    return Some((host, event));
                }
            }
            let end_us = end.mono_us.saturating_sub(self.start.mono_us);
            let Some(next) = self.buckets.first_entry().filter(|next| *next.key() <= end_us) else {
                self.pass_to(end_us.max(self.passed_us()));
                return None;
            };
            let (at, mut bucket) = next.remove_entry();
            if self.by_host {
                bucket.sort_by_key(|(host, _)| *host);
            }
            self.pass_to(at);
            self.current = bucket.into_iter();
        }
    }

    /// When something happens after this time, in microseconds after the start.
    fn moment(&self, after: Duration) -> u64 {
        (self.passed_us() + micros(after)).next_multiple_of(self.grain_us.max(1))
    }

    fn passed_us(&self) -> u64 {
        self.now.mono_us - self.start.mono_us
    }

    fn pass_to(&mut self, at_us: u64) {
        self.now = self.start.after(Duration::from_micros(at_us));
    }

    /// Adds to the history, with the time: a seed always gives the same one.
    pub(crate) fn add_to_history<const N: usize>(&mut self, numbers: [u64; N], bytes: &[u8]) {
        self.history.update(self.now.mono_us.to_le_bytes());
        self.history.update(numbers.map(u64::to_le_bytes).as_flattened());
        self.history.update(bytes);
    }

    /// The running hash of everything that was added to the history so far.
    #[must_use]
    pub fn history(&self) -> Hash {
        Hash::new_from_array(self.history.clone().finalize().into())
    }

    /// How many events have happened, and timers been due.
    #[must_use]
    pub const fn delivered(&self) -> u64 {
        self.delivered
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Now = Now {
        mono_us: 5_000,
        unix_ms: 9_000,
    };

    fn engine(grain_ms: u64, loss_ppm: u32) -> Engine<u32> {
        Engine::new(
            START,
            1,
            Network {
                loss_ppm,
                ..Network::default()
            },
            Duration::from_millis(grain_ms),
        )
    }

    fn at(ms: u64) -> Now {
        START.after(Duration::from_millis(ms))
    }

    fn taken(engine: &mut Engine<u32>, end: Now) -> Vec<u32> {
        std::iter::from_fn(|| engine.next(end))
            .filter_map(|(_, event)| event)
            .collect()
    }

    #[test]
    fn events_happen_in_order_of_time_and_then_as_they_were_added() {
        let mut engine = engine(0, 0);
        for (ms, event) in [(7, 1), (3, 2), (7, 3), (0, 4)] {
            engine.push(Duration::from_millis(ms), 0, event);
        }
        assert_eq!((taken(&mut engine, at(5)), engine.now()), (vec![4, 2], at(5)));
        engine.push(Duration::from_millis(2), 0, 5);
        assert_eq!(engine.next(at(9)), Some((0, Some(1))));
        engine.push(Duration::ZERO, 0, 6);
        assert_eq!(
            (taken(&mut engine, at(9)), engine.now(), engine.delivered()),
            (vec![3, 5, 6], at(9), 6)
        );
    }

    #[test]
    fn events_in_one_time_grain_share_their_time_and_can_be_sorted_by_host() {
        let mut engine = engine(10, 0);
        engine.by_host = true;
        for (ms, host) in [(1, 9), (10, 3), (11, 1)] {
            engine.push(Duration::from_millis(ms), host, host as u32);
        }
        assert_eq!((engine.next(at(99)), engine.now()), (Some((3, Some(3))), at(10)));
        assert_eq!(taken(&mut engine, at(99)), [9, 1]);
    }

    #[test]
    fn a_timer_is_due_once_at_the_earliest_time_it_was_set_to() {
        let mut engine = engine(0, 0);
        for ms in [7, 3, 5] {
            engine.wake(2, at(ms));
        }
        assert_eq!((engine.next(at(9)), engine.now()), (Some((2, None)), at(3)));
        assert_eq!(engine.next(at(9)), None, "the later time no longer holds");
    }

    #[test]
    fn events_of_a_forgotten_host_are_not_delivered() {
        let mut engine = engine(0, 0);
        for host in [0, 1, 0, 1] {
            engine.push(Duration::ZERO, host, host as u32);
            engine.push(Duration::from_millis(1), host, host as u32 + 2);
        }
        engine.wake(1, at(1));
        assert_eq!(engine.next(at(9)), Some((0, Some(0))));
        engine.forget(1);
        assert_eq!(taken(&mut engine, at(9)), [0, 2, 2]);
    }

    #[test]
    fn cut_or_lost_packets_do_not_arrive() {
        let mut engine = engine(0, 500_000);
        engine.cuts.groups = [(0, 1), (1, 1), (2, 2)].into();
        assert!((0..100).all(|_| !engine.send(0, 2, 7)));
        let sent = (0..1_000).filter(|_| engine.send(0, 1, 7)).count();
        assert!((400..600).contains(&sent) && taken(&mut engine, at(1_000)).len() == sent);
    }
}
