//! Suspends a read between two of its store calls, so that the simulated nodes can go on in the middle of it.
//!
//! A read runs on a thread of its own, because that is the only way to leave a call halfway. The simulator waits while
//! that thread runs, and the thread waits while the simulator does, so a seed still gives one order.

use bytes::Bytes;
use std::{
    cell::RefCell,
    collections::BTreeSet,
    panic,
    sync::{
        Arc,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::{self, JoinHandle},
};
use sundog_types::{
    Pubkey,
    store::{Batch, Space, Store, StoreError, Tenants},
};

thread_local! {
    /// Set on the thread of a read. The nodes' own store calls find nothing here.
    static GATE: RefCell<Option<Gate>> = const { RefCell::new(None) };
}

/// Where a read is suspended.
pub(super) struct Stops {
    /// A read passes a point before and after each store call. They count from 0.
    pub(super) points: BTreeSet<u32>,
    /// The accounts of programs have no points. The SVM lets one thread load a program while the others wait for it.
    pub(super) programs: Arc<BTreeSet<Pubkey>>,
}

struct Gate {
    stops: Stops,
    passed: u32,
    suspended: SyncSender<()>,
    resumed: Receiver<()>,
}

impl Gate {
    fn pass(&mut self, space: Space, key: &[u8]) {
        let is_program =
            space == Space::Accounts && Pubkey::try_from(key).is_ok_and(|key| self.stops.programs.contains(&key));
        if is_program {
            return;
        }

        let point = self.passed;
        self.passed += 1;
        if self.stops.points.contains(&point) && (self.suspended.send(()).is_err() || self.resumed.recv().is_err()) {
            // The node's process has died, and its reads end with it. Unlike `panic!`, this prints nothing.
            panic::resume_unwind(Box::new(()));
        }
    }
}

/// A store whose reads can be suspended.
struct Suspendable(Arc<dyn Store>);

/// Lets a [`Task`] be suspended at the reads of this store.
pub(super) fn suspendable(store: Arc<dyn Store>) -> Arc<dyn Store> {
    Arc::new(Suspendable(store))
}

fn gated<T>(space: Space, key: &[u8], read: impl FnOnce() -> T) -> T {
    let pass = || {
        GATE.with_borrow_mut(|gate| {
            if let Some(gate) = gate {
                gate.pass(space, key);
            }
        });
    };
    pass();
    let result = read();
    pass();
    result
}

type Rows = Result<Vec<(Bytes, Bytes)>, StoreError>;

// The trait's default `scan` reads page by page, so a scan has points all along.
impl Store for Suspendable {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        gated(space, key, || self.0.get(space, key))
    }

    fn range(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        gated(space, from, || self.0.range(space, from, to, limit))
    }

    fn range_back(&self, space: Space, from: &[u8], to: &[u8], limit: usize) -> Rows {
        gated(space, from, || self.0.range_back(space, from, to, limit))
    }

    fn commit(&self, batch: &Batch, durable: bool) -> Result<(), StoreError> {
        self.0.commit(batch, durable)
    }

    fn tenants(&self) -> &Tenants {
        self.0.tenants()
    }
}

/// A read that is suspended.
pub(super) struct Task<T> {
    thread: JoinHandle<T>,
    suspended: Receiver<()>,
    resume: SyncSender<()>,
}

/// How far a read has come.
pub(super) enum Progress<T> {
    Suspended(Task<T>),
    /// Its result, or its panic.
    Done(thread::Result<T>),
}

impl<T: Send + 'static> Task<T> {
    /// Runs a read up to its first stop.
    pub(super) fn start(stops: Stops, read: impl FnOnce() -> T + Send + 'static) -> Progress<T> {
        let (suspend, suspended) = sync_channel(1);
        let (resume, resumed) = sync_channel(1);
        let gate = Gate {
            stops,
            passed: 0,
            suspended: suspend,
            resumed,
        };

        // The gate is dropped when its thread ends, which is how `wait` learns of that.
        let thread = thread::spawn(move || {
            GATE.set(Some(gate));
            read()
        });
        let task = Self {
            thread,
            suspended,
            resume,
        };
        task.wait()
    }

    /// Runs it up to its next stop.
    pub(super) fn resume(self) -> Progress<T> {
        self.resume.send(()).expect("a suspended read waits for this");
        self.wait()
    }

    /// Ends it without a result.
    pub(super) fn abort(self) {
        drop(self.resume);
        drop(self.thread.join());
    }

    fn wait(self) -> Progress<T> {
        match self.suspended.recv() {
            Ok(()) => Progress::Suspended(self),
            Err(_) => Progress::Done(self.thread.join()),
        }
    }
}
