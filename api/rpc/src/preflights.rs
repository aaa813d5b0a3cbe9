//! Runs the preflights of concurrent `sendTransaction` calls in batches.
//!
//! No call waits for a batch to fill. When its turn comes, it takes along some of those that are still queued. Each of
//! them later submits its own transaction in its own turn, so a client that disconnects before then sends nothing.

use crate::{chain::Chain, error::RpcError, methods::SendRequest, params::Params};
use serde_json::Value;
use std::{
    collections::VecDeque,
    fmt, mem,
    sync::{Arc, Mutex, Weak},
};
use sundog_types::lock;

/// A batch shares some of the work of verifying signatures.
const BATCH_MAX: usize = 8;
/// Calls that a batch can find. When full, the oldest is forgotten, and runs in its own turn.
const QUEUED_MAX: usize = 1_024;

/// A call that waits for its turn. A batch holds the lock while it works on the call.
pub(crate) struct QueuedSend(Mutex<State>);

#[derive(Default)]
struct State {
    params: Option<Value>,
    request: Option<Result<SendRequest, RpcError>>,
    is_read: bool,
}

impl fmt::Debug for QueuedSend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("QueuedSend")
    }
}

/// The calls that wait, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Preflights(Mutex<VecDeque<Weak<QueuedSend>>>);

impl Preflights {
    pub(crate) fn queue(&self, params: Option<Value>) -> Arc<QueuedSend> {
        let send = Arc::new(QueuedSend(Mutex::new(State {
            params,
            ..State::default()
        })));
        let mut queued = lock(&self.0);
        if queued.len() == QUEUED_MAX {
            queued.pop_front();
        }
        queued.push_back(Arc::downgrade(&send));
        send
    }

    /// Returns a call's request. Runs a batch first, unless the call was part of an earlier one.
    pub(crate) fn take(&self, chain: &dyn Chain, send: &Arc<QueuedSend>) -> Result<SendRequest, RpcError> {
        let failed = || RpcError::internal("preflight failed unexpectedly; see the node's log");
        let mut own = send.0.lock().map_err(|_| failed())?;
        if !own.is_read {
            let others = self.pop_others(send);
            // A call that is locked has its turn on another thread.
            let mut others: Vec<_> = others.iter().filter_map(|other| other.0.try_lock().ok()).collect();
            run_batch(
                chain,
                std::iter::once(&mut *own).chain(others.iter_mut().map(|other| &mut **other)),
            );
        }
        own.request.take().expect("a call is answered once")
    }

    fn pop_others(&self, own: &Arc<QueuedSend>) -> Vec<Arc<QueuedSend>> {
        let mut queued = lock(&self.0);
        let mut others = Vec::new();
        while others.len() + 1 < BATCH_MAX
            && let Some(other) = queued.pop_front()
        {
            others.extend(other.upgrade().filter(|other| !Arc::ptr_eq(other, own)));
        }
        others
    }
}

/// Reads the calls, then verifies and simulates those that want preflight on the same bank.
fn run_batch<'a>(chain: &dyn Chain, calls: impl Iterator<Item = &'a mut State>) {
    let mut batch: Vec<&mut SendRequest> = Vec::new();
    for call in calls.filter(|call| !call.is_read) {
        call.is_read = true;
        let request = Params::new(call.params.take()).and_then(|params| SendRequest::read(chain, params));
        if let Ok(request) = call.request.insert(request)
            && !request.config.skip_preflight
            && batch
                .first()
                .is_none_or(|first| first.bank.slot() == request.bank.slot())
        {
            batch.push(request);
        }
    }
    if batch.len() < 2 {
        return;
    }

    let transactions: Vec<_> = batch
        .iter_mut()
        .map(|request| mem::take(&mut request.decoded.transaction))
        .collect();
    let signed = &transactions[..chain.count_signed(&transactions)];
    // Without an answer, each call tries alone and reports its own error.
    let mut answers = batch[0].bank.would_succeed(signed).unwrap_or_default().into_iter();
    for (request, transaction) in batch.into_iter().zip(transactions) {
        request.decoded.transaction = transaction;
        request.would_succeed = answers.next().flatten();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_forgets_the_oldest_and_a_batch_skips_disconnected_clients() {
        let preflights = Preflights::default();
        let mut sends: Vec<_> = (0..=QUEUED_MAX).map(|_| preflights.queue(None)).collect();
        assert_eq!(preflights.0.lock().unwrap().len(), QUEUED_MAX);
        drop(sends.remove(2));
        let others = preflights.pop_others(&sends[1]);
        assert!(
            others
                .iter()
                .map(Arc::as_ptr)
                .eq(sends[2..=BATCH_MAX].iter().map(Arc::as_ptr))
        );
    }
}
