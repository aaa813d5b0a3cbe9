//! Checks a machine's invariants after an input, and names the input that violated one.

use std::{
    any::Any,
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};
use sundog_types::Machine;

/// One input to one node, with what it takes to find it again in a rerun.
#[derive(Clone, Copy)]
pub(crate) struct Delivery {
    pub(crate) seed: u64,
    pub(crate) node: usize,
    pub(crate) input: &'static str,
    /// The number of the event that brought the input, counted over the whole world.
    pub(crate) event: u64,
    pub(crate) virtual_us: u64,
}

impl Delivery {
    /// Checks the machine that has just handled this input.
    ///
    /// # Panics
    /// If one of its invariants is violated.
    pub(crate) fn check(&self, machine: &impl Machine) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| machine.check_invariants())) {
            self.report(&*panic);
        }
    }

    #[cold]
    fn report(&self, panic: &(dyn Any + Send)) -> ! {
        panic!("invariant violated {self}: {}", panic_message(panic));
    }
}

impl fmt::Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            seed,
            node,
            input,
            event,
            virtual_us,
        } = self;
        let time = Duration::from_micros(*virtual_us);
        write!(
            f,
            "with seed {seed} on node-{node} after {input} (event {event}, at {time:?})"
        )
    }
}

/// The text of a caught panic.
#[must_use]
pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default()
}

/// Defines a function that names an enum's variant, as in `Input::Frozen`. The compiler checks that none is missing.
macro_rules! input_names {
    ($function:ident, $input:ty: $($variant:ident)*) => {
        pub(crate) const fn $function(input: &$input) -> &'static str {
            type Input = $input;
            match input {
                $(Input::$variant { .. } => concat!("Input::", stringify!($variant)),)*
            }
        }
    };
}

input_names!(node_input, sundog_node::Input:
    Gossip Shred RepairResponse RepairRequest Transactions Submit Done Poh Durable Sync Snapshot Serves Stored Vote
    BundleMessages SubmitBundle Notice);
input_names!(tower_input, sundog_tower::Input:
    Frozen Dead Duplicate VoteSeen Epoch Announced Dumped OwnVote CaughtUp LedgerReplayed Saved);
input_names!(votor_input, sundog_votor::Input:
    Epoch Start Pause AbstainThrough Block Parent Vote Certificate Signed Saved);
input_names!(gossip_input, sundog_gossip::Input:
    Packet PublishVote PublishDuplicate Publish Completed Lowest Root Addresses Stakes);
input_names!(turbine_input, sundog_turbine::Input:
    Shred Synced RepairFrom RepairResponse RepairRequest Verified Recovered Broadcast Rebroadcast Stored Epoch Peers
    Root Tip Announced Wanted Forget RequestAncestorHashes Choose Fetch SlotTime);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Network, Play, engine::Engine};
    use sundog_types::Now;

    /// Adds up its inputs. The sum is corrupt while it is 3, and a timeout adds 1.
    #[derive(Default)]
    struct Adder {
        sum: u32,
        due: Option<Now>,
    }

    impl Machine for Adder {
        type Input = u32;
        type Effect = ();

        fn handle(&mut self, _: Now, input: u32, _: &mut Vec<()>) {
            self.sum += input;
        }

        fn handle_timeout(&mut self, _: Now, _: &mut Vec<()>) {
            self.sum += 1;
            self.due = None;
        }

        fn poll_timeout(&self) -> Option<Now> {
            self.due
        }

        fn check_invariants(&self) {
            assert!(self.sum != 3, "the sum is corrupt");
        }
    }

    struct Adders(Engine<u32>, [Adder; 2]);

    impl Play for Adders {
        type Machine = Adder;
        type Event = u32;

        fn engine(&mut self) -> &mut Engine<u32> {
            &mut self.0
        }

        fn machine(&mut self, host: usize) -> Option<&mut Adder> {
            self.1.get_mut(host)
        }

        fn happen(&mut self, host: usize, event: u32) {
            self.input(host, event);
        }

        fn carry_out(&mut self, _: usize, _: Vec<()>) {}
    }

    /// The report of a run in which node 1 gets these inputs, one each millisecond.
    fn violation(inputs: &[u32], due: Option<Now>) -> String {
        let engine = Engine::new(Now::default(), 7, Network::default(), Duration::ZERO);
        let mut world = Adders(engine, [Adder::default(), Adder { sum: 0, due }]);
        for (ms, input) in (1..).zip(inputs) {
            world.0.push(Duration::from_millis(ms), 1, *input);
        }
        let panic = catch_unwind(AssertUnwindSafe(|| world.run_for(Duration::from_secs(1)))).unwrap_err();
        panic_message(&*panic).to_owned()
    }

    #[test]
    fn a_corruption_is_caught_at_its_input_even_if_the_next_would_hide_it() {
        assert_eq!(
            violation(&[1, 2, 4], None),
            "invariant violated with seed 7 on node-1 after an input (event 2, at 2ms): the sum is corrupt"
        );
    }

    #[test]
    fn a_corruption_is_caught_at_the_timeout_that_caused_it() {
        assert_eq!(
            violation(
                &[2, 4],
                Some(Now {
                    mono_us: 1_500,
                    unix_ms: 1
                })
            ),
            "invariant violated with seed 7 on node-1 after a timeout (event 2, at 1.5ms): the sum is corrupt"
        );
    }
}
