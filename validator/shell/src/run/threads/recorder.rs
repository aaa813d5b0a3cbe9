//! The Proof of History thread: it hashes while the node leads, and sleeps otherwise.

use super::throttle::Throttle;
use crate::run::process::watch::ThreadGuard;
use flume::{Receiver, RecvTimeoutError, Sender, bounded};
use std::time::Duration;
use sundog_backend::handles::lanes::Lanes;
use sundog_net::faults::Faults;
use sundog_node::Input;
use sundog_os::clock::Clock;
use sundog_poh::{Recorder, RecorderInput};
use sundog_types::Machine as _;

/// Commands that may wait for the thread. The node has one record in flight at a time, and starts and stops the
/// recorder a few times a second.
const COMMANDS_MAX: usize = 1_024;
/// How long the thread waits for a command when no tick is due. It wakes at once when one comes, or when the node ends.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Starts the thread; it ends when the returned sender is dropped. Under `slow-cpu`, `faults` slows its hashing.
pub(crate) fn start(
    mut recorder: Recorder,
    clock: Clock,
    lanes: Lanes,
    guard: ThreadGuard,
    faults: Faults,
) -> std::io::Result<Sender<RecorderInput>> {
    let (sender, commands) = bounded(COMMANDS_MAX);
    std::thread::Builder::new().name("poh".into()).spawn(move || {
        run(&mut recorder, clock, &lanes, &commands, &Throttle::new(faults));
        drop(guard);
    })?;
    Ok(sender)
}

fn run(recorder: &mut Recorder, clock: Clock, lanes: &Lanes, commands: &Receiver<RecorderInput>, throttle: &Throttle) {
    let mut effects = Vec::new();
    // How long ticks may be deferred, so that an idle recorder wakes less often.
    let mut slack = Duration::ZERO;
    loop {
        let wait = match recorder.poll_timeout_with_slack(slack) {
            Some(due) => due.since(clock.now()),
            None => IDLE_TIMEOUT,
        };
        match commands.recv_timeout(wait) {
            Ok(command) => {
                throttle.run(|| recorder.handle(clock.now(), command, &mut effects));
                // A leader that has just recorded a batch takes the next one at the following tick.
                slack = Duration::ZERO;
            }
            Err(RecvTimeoutError::Timeout) => {
                throttle.run(|| recorder.handle_timeout(clock.now(), &mut effects));
                slack = Recorder::IDLE_SLACK;
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }

        if effects.is_empty() {
            continue;
        }
        let node_is_running = lanes.answer_all(effects.drain(..).map(Input::Poh));
        if !node_is_running {
            return;
        }
    }
}
