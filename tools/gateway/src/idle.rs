//! Skips the time in which a test only waits after its fault.
//!
//! The runner's preload asks when its process is idle. The gateway moves the chain forward, and tells the preload how far
//! to move the app's clock.

use crate::{fault::SEND, origin::Origin, pool::Pool};
use serde_json::Value;
use serde_json::json;
use std::{
    sync::{Mutex, OnceLock},
    time::{Duration, Instant},
};
use sundog_rpc::Commitment;
use sundog_types::{Pubkey, lock};

/// Followed by the milliseconds until the app's next timer. The response has the milliseconds that were skipped.
pub(crate) const PATH: &str = "/sundog/skip/";

/// Skips start short and grow, because a wait that has just begun usually ends by itself.
const STEP_MIN: Duration = Duration::from_millis(100);
const STEP_MAX: Duration = Duration::from_secs(2);
/// How long other tests must have been quiet. A skip would age their blockhashes.
const OTHERS_QUIET: Duration = Duration::from_millis(250);
/// The blocks after a blockhash's last one until that is finalized.
const FINALITY_BLOCKS: u64 = 40;
/// The most blocks that are made for one fault. Some chains' blockhashes last far longer.
const BLOCKS_MAX: u64 = 1_000;
/// A cheat on this account ends the open block of an instant chain.
const SCRATCH_ACCOUNT: Pubkey = Pubkey::new_from_array([0x5c; 32]);

#[derive(Default)]
pub(crate) struct Idle {
    /// Set if this run may skip time. It holds `None` if the chain cannot be moved.
    pub slot_time: OnceLock<Option<Duration>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    in_flight: usize,
    wait: Option<Wait>,
}

/// The test that met the latest fault.
struct Wait {
    test: String,
    /// Since the fault or the test's latest send.
    skipped: Duration,
    /// The block height beyond which the fault's transaction cannot change any more.
    horizon: Option<u64>,
    /// When another test last made a request.
    disturbed: Option<Instant>,
}

/// Counts a request as in flight until it is dropped.
pub(crate) struct InFlight<'a>(&'a Idle);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        lock(&self.0.state).in_flight -= 1;
    }
}

impl Idle {
    pub(crate) fn begin_request(&self) -> InFlight<'_> {
        lock(&self.state).in_flight += 1;
        InFlight(self)
    }

    pub(crate) fn note_call(&self, method: &str, origin: Option<&Origin>, has_fault: bool) {
        let Some(test) = origin.and_then(|origin| origin.test.as_ref()) else {
            return;
        };
        let wait = &mut lock(&self.state).wait;
        match wait {
            _ if has_fault => {
                *wait = Some(Wait {
                    test: test.clone(),
                    skipped: Duration::ZERO,
                    horizon: None,
                    disturbed: None,
                });
            }
            Some(wait) if wait.test != *test => wait.disturbed = Some(Instant::now()),
            Some(wait) if method == SEND => wait.skipped = Duration::ZERO,
            _ => {}
        }
    }

    /// Runs `action` on a test's wait, if its time may be skipped now.
    fn while_idle<T>(&self, test: &str, action: impl FnOnce(&mut Wait) -> T) -> Option<T> {
        let State { in_flight, wait } = &mut *lock(&self.state);
        let wait = wait.as_mut().filter(|wait| wait.test == test && *in_flight == 0)?;
        wait.disturbed
            .is_none_or(|at| at.elapsed() > OTHERS_QUIET)
            .then(|| action(wait))
    }
}

/// Moves the chain forward for an idle test, and returns how far the app's clock should jump.
pub(crate) fn skip(idle: &Idle, pool: &Pool, test: &str, wanted: Duration) -> Option<Duration> {
    let started = Instant::now();
    let slot_time = *idle.slot_time.get()?;
    let (so_far, horizon) = idle.while_idle(test, |wait| (wait.skipped, wait.horizon))?;
    let client = pool.client(pool.primary);
    let first = client.block_height(Commitment::Confirmed).ok()?;
    let last_valid = || {
        client
            .latest_blockhash()
            .ok()
            .map(|latest| latest.value.last_valid_block_height)
    };
    let horizon = horizon.or_else(|| Some(last_valid()?.min(first + BLOCKS_MAX) + FINALITY_BLOCKS))?;
    idle.while_idle(test, |wait| wait.horizon = Some(horizon))?;

    // Beyond the horizon every poll gets the same response, so the app may as well miss some.
    let longest = (so_far / 2).clamp(STEP_MIN, STEP_MAX);
    let step = if first > horizon { longest } else { wanted.min(longest) };
    if let Some(slot_time) = slot_time {
        // There is always one block, in which anything that is on its way can land.
        let blocks = horizon
            .saturating_sub(first)
            .min(step.div_duration_f64(slot_time) as u64)
            .max(1);
        let params = json!([SCRATCH_ACCOUNT.to_string(), {"lamports": 0}]);
        for _ in 0..blocks {
            idle.while_idle(test, |_| ())?;
            client.request::<Value>("surfnet_setAccount", &params).ok()?;
        }
    } else if first <= horizon {
        return None;
    }

    idle.while_idle(test, |wait| wait.skipped += step)?;
    Some(step.saturating_sub(started.elapsed()).max(Duration::from_millis(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_skipped_only_after_the_tests_own_fault_and_never_during_a_request() {
        let idle = Idle::default();
        let origin = Origin {
            test: Some("a".to_owned()),
            ..Origin::default()
        };
        let may_skip = |test| idle.while_idle(test, |_| ()).is_some();
        idle.note_call(SEND, Some(&origin), false);
        assert!(!may_skip("a"));

        let request = idle.begin_request();
        idle.note_call(SEND, Some(&origin), true);
        assert!(!may_skip("a"));

        drop(request);
        assert!(may_skip("a") && !may_skip("b"));
    }
}
