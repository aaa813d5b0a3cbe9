//! Skips the time in which a test only waits after its fault.
//!
//! The runner's preload asks when its process is idle. The gateway moves the chain forward, and tells the preload how
//! far to move the app's clock.
//!
//! Only an *instant chain*, which has `--instant` and `--cheatcodes`, can be moved forward. On any other chain, the
//! app's clock jumps only beyond the *horizon*: the block height at which the fault's transaction has either landed or
//! expired for good.

use crate::{fault::SEND, origin::Origin, pool::Pool};
use serde_json::{Value, json};
use std::{
    sync::{Mutex, OnceLock},
    time::{Duration, Instant},
};
use sundog_rpc::Commitment;
use sundog_types::{Pubkey, lock};

/// The path at which the preload asks for a skip, followed by the milliseconds until the app's next timer. The response
/// has the milliseconds that were skipped.
pub(crate) const PATH: &str = "/sundog/skip/";

/// Skips start short and grow, because a wait that has just begun usually ends by itself.
const STEP_MIN: Duration = Duration::from_millis(100);
const STEP_MAX: Duration = Duration::from_secs(2);
/// How long other tests must have been quiet. A skip would age their blockhashes.
const OTHERS_QUIET: Duration = Duration::from_millis(250);
/// How many blocks it takes to finalize the last block in which a blockhash is valid.
const FINALITY_BLOCKS: u64 = 40;
/// The most blocks that are made for one fault. Some chains' blockhashes last far longer.
const BLOCKS_MAX: u64 = 1_000;
/// A cheat on this account ends the open block of an instant chain.
const SCRATCH_ACCOUNT: Pubkey = Pubkey::new_from_array([0x5c; 32]);

#[derive(Default)]
pub(crate) struct Idle {
    /// Unset if this run may not skip time. Otherwise it has the slot time of an instant chain, or `None` for another
    /// chain.
    pub slot_time: OnceLock<Option<Duration>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    in_flight: usize,
    wait: Option<Wait>,
}

/// The wait of the test that got the latest fault.
struct Wait {
    test: String,
    /// The time skipped since the fault or the test's latest send.
    skipped: Duration,
    /// The block height beyond which the fault's transaction cannot change any more.
    horizon: Option<u64>,
    /// When another test last made a request.
    other_request_at: Option<Instant>,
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

    /// Notes a test's call. A fault starts a new wait for that test, and a send restarts its skips at the shortest
    /// step.
    pub(crate) fn note_call(&self, method: &str, origin: Option<&Origin>, has_fault: bool) {
        let Some(test) = origin.and_then(|origin| origin.test.as_ref()) else {
            return;
        };
        let wait = &mut lock(&self.state).wait;
        if has_fault {
            *wait = Some(Wait {
                test: test.clone(),
                skipped: Duration::ZERO,
                horizon: None,
                other_request_at: None,
            });
            return;
        }

        let Some(wait) = wait else { return };
        if wait.test != *test {
            wait.other_request_at = Some(Instant::now());
        } else if method == SEND {
            wait.skipped = Duration::ZERO;
        }
    }

    fn is_idle(&self, test: &str) -> bool {
        self.while_idle(test, |_| ()).is_some()
    }

    /// Runs `action` on a test's wait. `None` unless that test got the latest fault, no request is in flight, and the
    /// other tests are quiet.
    fn while_idle<T>(&self, test: &str, action: impl FnOnce(&mut Wait) -> T) -> Option<T> {
        let State { in_flight, wait } = &mut *lock(&self.state);
        let wait = wait.as_mut()?;
        if wait.test != test || *in_flight > 0 {
            return None;
        }
        if wait.other_request_at.is_some_and(|at| at.elapsed() <= OTHERS_QUIET) {
            return None;
        }
        Some(action(wait))
    }
}

/// Moves the chain forward for an idle test, and returns how far the app's clock should jump.
pub(crate) fn skip(idle: &Idle, pool: &Pool, test: &str, wanted: Duration) -> Option<Duration> {
    let started = Instant::now();
    let slot_time = *idle.slot_time.get()?;
    let (skipped, horizon) = idle.while_idle(test, |wait| (wait.skipped, wait.horizon))?;

    let client = pool.client(pool.primary);
    let height = client.block_height(Commitment::Confirmed).ok()?;
    let horizon = match horizon {
        Some(horizon) => horizon,
        None => {
            let last_valid = client.latest_blockhash().ok()?.value.last_valid_block_height;
            last_valid.min(height + BLOCKS_MAX) + FINALITY_BLOCKS
        }
    };
    idle.while_idle(test, |wait| wait.horizon = Some(horizon))?;

    // Beyond the horizon every poll gets the same response, so the app may as well miss some.
    let longest = (skipped / 2).clamp(STEP_MIN, STEP_MAX);
    let step = if height > horizon { longest } else { wanted.min(longest) };

    if let Some(slot_time) = slot_time {
        // Produce at least one block, so that any transaction in flight can land.
        let step_blocks = step.div_duration_f64(slot_time) as u64;
        let blocks = horizon.saturating_sub(height).min(step_blocks).max(1);
        let params = json!([SCRATCH_ACCOUNT.to_string(), {"lamports": 0}]);
        for _ in 0..blocks {
            if !idle.is_idle(test) {
                return None;
            }
            client.request::<Value>("surfnet_setAccount", &params).ok()?;
        }
    } else if height <= horizon {
        // This chain cannot be moved forward, so the app must wait in real time until its transaction has expired.
        return None;
    }

    idle.while_idle(test, |wait| wait.skipped += step)?;
    // The app's clock kept running while we made the blocks.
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
