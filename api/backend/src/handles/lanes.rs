//! The node's input queues, called lanes. Each kind of input has its own, so a flood of one kind cannot crowd out another.
//!
//! All lanes share one lock: the node takes from all of them at once, and a sender wakes it only when it sleeps. A lane
//! takes memory only for what is waiting in it. Six channels that reserve their full capacity would take 25 MB in an
//! idle node.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::{
    collections::VecDeque,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use sundog_gulfstream::Source;
use sundog_net::inbox::Inbox;
use sundog_node::Input;
use sundog_turbine::{Sender, filter::prehashed, sync};
use sundog_types::{
    Pubkey, lock,
    shred::{Parsed, Shred},
};
use tokio::sync::Semaphore;

sundog_types::reasons! {
    /// The kinds of input, by how much the cluster depends on them.
    pub enum Lane {
        /// Answers to the node's own effects, and Proof of History. Nothing here comes from the network, and nothing is
        /// dropped: senders wait for room.
        Consensus = "consensus",
        /// Votes that were sent directly to this node.
        Votes = "votes",
        /// Shreds and repair.
        Shreds = "shreds",
        /// Bulk sync. Nothing is dropped: the sender waits for room, and so does the peer.
        Sync = "sync",
        /// Gossip.
        Gossip = "gossip",
        /// Transactions and bundles.
        Transactions = "transactions",
    }
}

/// Room in the bulk sync lane is counted in units of 4 KiB, so that the lane is bounded in bytes and not only in
/// inputs.
const SYNC_UNIT_BYTES: usize = 4 << 10;
/// Room in the bulk sync lane: 64 MiB, a dozen ranges of blocks.
const SYNC_ROOM: usize = (64 << 20) / SYNC_UNIT_BYTES;

impl Lane {
    /// How many inputs can wait in the lane: about 100 ms of a busy node's traffic.
    const fn capacity(self) -> usize {
        match self {
            Self::Consensus => 65_536,
            Self::Shreds => 16_384,
            // Each input takes at least one unit, so the room runs out before the entries do.
            Self::Sync => SYNC_ROOM,
            Self::Votes | Self::Gossip | Self::Transactions => 4_096,
        }
    }

    /// The most inputs that the node takes from it at a time, so that no lane starves the ones behind it.
    const fn inputs_per_round(self) -> usize {
        match self {
            Self::Consensus => 256,
            Self::Shreds => 256,
            // A frame may hold megabytes to decode.
            Self::Sync => 8,
            Self::Votes => 64,
            Self::Gossip | Self::Transactions => 32,
        }
    }
}

/// Transactions arrive one at a time, thousands per second. Once the node has taken some, further ones do not wake it
/// for this long, so that it handles them in batches.
const BATCH_WINDOW: Duration = Duration::from_millis(2);

/// Fewer shreds are left for the node to hash. They would not fill the SIMD lanes, and the node skips those that it has
/// recovered meanwhile.
const PREHASHED_MIN: usize = 8;

/// The entries that an empty lane keeps allocated. It frees the rest after a burst.
const IDLE_CAPACITY: usize = 1_024;

/// The queued inputs, and which threads need waking.
#[derive(Default)]
struct Queues {
    lanes: [VecDeque<Input>; Lane::COUNT],
    /// The queued shreds whose Merkle roots a network thread has already computed, in the order of their lane.
    prehashed: VecDeque<Shred<Parsed>>,
    /// The same for the shreds that the node took last.
    prehashed_taken: Vec<Shred<Parsed>>,
    /// Whether the node sleeps until something arrives.
    node_sleeps: bool,
    /// Whether it has taken transactions since it last woke, so that it sleeps for [`BATCH_WINDOW`] at most.
    is_batching: bool,
    /// Threads that wait for room in the consensus lane.
    waiting_for_room: usize,
    /// Whether no sender is left, or the process is shutting down.
    is_closed: bool,
    /// Whether the node has ended and takes no more inputs.
    node_gone: bool,
    /// When the node last asked for input.
    taken_at: Option<Instant>,
}

impl Queues {
    /// Sets aside the Merkle roots of the shreds that the node is taking.
    fn take_prehashed(&mut self, inputs: &[Input]) {
        for input in inputs {
            let Input::Shred { bytes, .. } = input else { continue };
            let shred = self
                .prehashed
                .pop_front_if(|shred| prehashed::is_parsed_from(shred, bytes));
            self.prehashed_taken.extend(shred);
        }
        if self.prehashed.is_empty() {
            self.prehashed.shrink_to(IDLE_CAPACITY);
        }
    }
}

#[derive(Default)]
struct Shared {
    queues: Mutex<Queues>,
    arrived: Condvar,
    room: Condvar,
    dropped: [AtomicU64; Lane::COUNT],
    client_interval_ns: AtomicU64,
    /// Where the TPU's packets go in place of their lane, on a node that forks a cluster.
    diverted_tpu: OnceLock<flume::Sender<TpuBatch>>,
}

/// Packets of one kind that arrived together on the TPU.
pub struct TpuBatch {
    pub kind: PacketKind,
    pub source: Source,
    pub packets: Vec<Bytes>,
}

/// What a packet on the TPU holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketKind {
    Transaction,
    BundleMessage,
}

impl From<TpuBatch> for Input {
    fn from(TpuBatch { kind, source, packets }: TpuBatch) -> Self {
        match kind {
            PacketKind::Transaction => Self::Transactions { source, packets },
            PacketKind::BundleMessage => Self::BundleMessages {
                source,
                messages: packets,
            },
        }
    }
}

impl Shared {
    fn close(&self) {
        lock(&self.queues).is_closed = true;
        self.arrived.notify_one();
    }

    /// Adds an input to a lane that has room, and wakes the node if it sleeps.
    fn push(&self, mut queues: MutexGuard<'_, Queues>, lane: Lane, input: Input) {
        queues.lanes[lane as usize].push_back(input);
        self.wake(queues, lane);
    }

    fn wake(&self, mut queues: MutexGuard<'_, Queues>, lane: Lane) {
        let can_wait = queues.is_batching && lane == Lane::Transactions;
        let wake = !can_wait && std::mem::take(&mut queues.node_sleeps);
        drop(queues);
        if wake {
            self.arrived.notify_one();
        }
    }
}

/// Closes the lanes when the last sender is dropped.
struct Open(Arc<Shared>);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// The sending ends of the lanes.
#[derive(Clone)]
pub struct Lanes {
    open: Arc<Open>,
    sync_room: Arc<Semaphore>,
}

/// Room that an input takes in the bulk sync lane, capped at all the room there is.
fn sync_units(input: &sync::Input) -> u32 {
    let bytes = if let sync::Input::Frame { bytes, .. } = input {
        bytes.len()
    } else {
        0
    };
    u32::try_from((1 + bytes / SYNC_UNIT_BYTES).min(SYNC_ROOM)).expect("the room is far below 2^32")
}

impl Lanes {
    /// Empty lanes, and the node's end of them.
    #[must_use]
    pub fn new() -> (Self, Ends) {
        let shared = Arc::new(Shared::default());
        let sync_room = Arc::new(Semaphore::new(SYNC_ROOM));
        let ends = Ends {
            shared: Arc::clone(&shared),
            sync_room: Arc::clone(&sync_room),
        };
        (
            Self {
                open: Arc::new(Open(shared)),
                sync_room,
            },
            ends,
        )
    }

    fn shared(&self) -> &Shared {
        &self.open.0
    }

    /// Queues an input from the network. If the lane is full, it counts a drop and returns false.
    pub fn offer(&self, lane: Lane, input: Input) -> bool {
        let shared = self.shared();
        let queues = lock(&shared.queues);
        if queues.node_gone {
            return false;
        }
        if queues.lanes[lane as usize].len() >= lane.capacity() {
            drop(queues);
            shared.dropped[lane as usize].fetch_add(1, Ordering::Relaxed);
            return false;
        }

        shared.push(queues, lane, input);
        true
    }

    /// Queues a batch for the node, or for the caller of [`Self::divert_tpu`].
    fn offer_from_tpu(&self, batch: TpuBatch) {
        let shared = self.shared();
        let Some(diverted) = shared.diverted_tpu.get() else {
            self.offer(Lane::Transactions, batch.into());
            return;
        };
        if diverted.try_send(batch).is_err() {
            shared.dropped[Lane::Transactions as usize].fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Queues the result of one of the node's effects. That must not be lost, so this blocks until there is room.
    /// Returns false once the node has stopped.
    #[must_use]
    pub fn answer(&self, input: Input) -> bool {
        self.answer_all([input])
    }

    /// The same for a few answers, which wake the node once. Only the first has to fit.
    pub fn answer_all(&self, inputs: impl IntoIterator<Item = Input>) -> bool {
        let shared = self.shared();
        let mut queues = lock(&shared.queues);
        while !queues.node_gone && queues.lanes[Lane::Consensus as usize].len() >= Lane::Consensus.capacity() {
            queues.waiting_for_room += 1;
            queues = shared.room.wait(queues).unwrap_or_else(PoisonError::into_inner);
            queues.waiting_for_room -= 1;
        }
        if queues.node_gone {
            return false;
        }

        queues.lanes[Lane::Consensus as usize].extend(inputs);
        shared.wake(queues, Lane::Consensus);
        true
    }

    /// Sends the TPU's packets to the caller, which offers them to the node when they are ready. The queue has the
    /// capacity and the drop counter of their lane.
    ///
    /// # Panics
    /// On a second call.
    #[must_use]
    pub fn divert_tpu(&self) -> flume::Receiver<TpuBatch> {
        let (sender, receiver) = flume::bounded(Lane::Transactions.capacity());
        assert!(
            self.shared().diverted_tpu.set(sender).is_ok(),
            "the TPU is diverted only once"
        );
        receiver
    }

    /// Wakes the node for good: it no longer waits for input.
    pub fn close(&self) {
        self.shared().close();
    }

    /// How long ago the node last asked for input. It is zero until the node first does.
    #[must_use]
    pub(crate) fn unread_for(&self) -> Duration {
        lock(&self.shared().queues)
            .taken_at
            .map_or(Duration::ZERO, |at| at.elapsed())
    }

    /// Inputs dropped because the lane was full.
    #[must_use]
    pub fn dropped(&self, lane: Lane) -> u64 {
        self.shared().dropped[lane as usize].load(Ordering::Relaxed)
    }
}

impl Inbox for Lanes {
    fn shred(&self, from: Pubkey, bytes: Bytes) {
        self.offer(
            Lane::Shreds,
            Input::Shred {
                from: Sender::Peer(from),
                bytes,
            },
        );
    }

    fn shreds(&self, from: Pubkey, mut shreds: Vec<Bytes>) {
        let shared = self.shared();
        let mut hashed = if shreds.len() >= PREHASHED_MIN {
            prehashed::prehash(&shreds)
        } else {
            Vec::new()
        };
        let mut queues = lock(&shared.queues);
        if queues.node_gone {
            return;
        }

        let lane = &mut queues.lanes[Lane::Shreds as usize];
        let room = Lane::Shreds.capacity().saturating_sub(lane.len());
        if shreds.len() > room {
            shared.dropped[Lane::Shreds as usize].fetch_add((shreds.len() - room) as u64, Ordering::Relaxed);
            shreds.truncate(room);
            hashed.clear();
        }

        lane.extend(shreds.into_iter().map(|bytes| Input::Shred {
            from: Sender::Peer(from),
            bytes,
        }));
        queues.prehashed.extend(hashed);
        shared.wake(queues, Lane::Shreds);
    }

    fn vote(&self, from: Pubkey, bytes: Bytes) {
        self.offer(Lane::Votes, Input::Vote { from, bytes });
    }

    fn transactions(&self, source: Source, packets: Vec<Bytes>) {
        self.offer_from_tpu(TpuBatch {
            kind: PacketKind::Transaction,
            source,
            packets,
        });
    }

    fn bundle_messages(&self, source: Source, messages: Vec<Bytes>) {
        self.offer_from_tpu(TpuBatch {
            kind: PacketKind::BundleMessage,
            source,
            packets: messages,
        });
    }

    fn client_interval(&self) -> Duration {
        Duration::from_nanos(self.shared().client_interval_ns.load(Ordering::Relaxed))
    }

    fn sync(&self, input: sync::Input) -> BoxFuture<'_, bool> {
        Box::pin(async {
            let Ok(room) = self.sync_room.acquire_many(sync_units(&input)).await else {
                return false;
            };
            // The node returns the room when it takes the input.
            room.forget();
            self.offer(Lane::Sync, Input::Sync(input))
        })
    }
}

/// The node's end of the lanes.
pub struct Ends {
    shared: Arc<Shared>,
    sync_room: Arc<Semaphore>,
}

impl Drop for Ends {
    /// Wakes everybody who waits for room, since the node has ended.
    fn drop(&mut self) {
        self.sync_room.close();
        let mut queues = lock(&self.shared.queues);
        queues.node_gone = true;
        // Waiting inputs may hold sending ends, which take the lock when dropped. So they are dropped outside of it.
        let lanes = std::mem::take(&mut queues.lanes);
        drop(queues);
        drop(lanes);
        self.shared.room.notify_all();
    }
}

impl Ends {
    /// Sets the rate limit for clients' transactions, as the time between two of them.
    pub fn set_client_interval(&self, interval: Duration) {
        self.shared
            .client_interval_ns
            .store(interval.as_nanos() as u64, Ordering::Relaxed);
    }

    /// Takes the inputs that wait, most important first; if there are none, waits for at most `timeout`. False once
    /// nobody can send any more.
    pub fn take(&self, timeout: Duration, taken: &mut Vec<Input>) -> bool {
        let now = Instant::now();
        let mut queues = lock(&self.shared.queues);
        queues.taken_at = Some(now);
        queues.prehashed_taken.clear();
        self.take_ready(&mut queues, taken);
        if !taken.is_empty() {
            return true;
        }
        if queues.is_closed {
            return false;
        }

        queues.node_sleeps = true;
        let timeout = if queues.is_batching {
            timeout.min(BATCH_WINDOW)
        } else {
            timeout
        };
        (queues, _) = self
            .shared
            .arrived
            .wait_timeout(queues, timeout)
            .unwrap_or_else(PoisonError::into_inner);
        queues.node_sleeps = false;
        queues.is_batching = false;

        self.take_ready(&mut queues, taken);
        !(taken.is_empty() && queues.is_closed)
    }

    /// Whether no input waits for the node.
    pub fn is_empty(&self) -> bool {
        lock(&self.shared.queues).lanes.iter().all(VecDeque::is_empty)
    }

    /// How many inputs wait for the node.
    pub fn waiting(&self) -> usize {
        lock(&self.shared.queues).lanes.iter().map(VecDeque::len).sum()
    }

    /// Queues an answer from the node's own thread, which cannot wait for room because only it makes any.
    pub fn answer(&self, input: Input) {
        lock(&self.shared.queues).lanes[Lane::Consensus as usize].push_back(input);
    }

    /// Removes matching inputs from the consensus lane, and returns whether there were any.
    pub fn discard_answers(&self, is_unwanted: impl Fn(&Input) -> bool) -> bool {
        let mut queues = lock(&self.shared.queues);
        let lane = &mut queues.lanes[Lane::Consensus as usize];
        let (unwanted, kept): (VecDeque<_>, _) = lane.drain(..).partition(is_unwanted);
        *lane = kept;
        drop(queues);
        self.shared.room.notify_all();
        !unwanted.is_empty()
    }

    /// The shreds among the inputs last taken whose Merkle roots are known.
    pub fn prehashed(&self) -> Vec<Shred<Parsed>> {
        std::mem::take(&mut lock(&self.shared.queues).prehashed_taken)
    }

    fn take_ready(&self, queues: &mut Queues, taken: &mut Vec<Input>) {
        for lane in Lane::ALL.iter().copied() {
            let waiting = &mut queues.lanes[lane as usize];
            let before = taken.len();
            taken.extend(waiting.drain(..waiting.len().min(lane.inputs_per_round())));
            if waiting.is_empty() && waiting.capacity() > IDLE_CAPACITY {
                waiting.shrink_to(IDLE_CAPACITY);
            }

            queues.is_batching |= lane == Lane::Transactions && taken.len() > before;
            if lane == Lane::Shreds {
                queues.take_prehashed(&taken[before..]);
            }
            if lane == Lane::Sync {
                let units = |input: &Input| {
                    if let Input::Sync(input) = input {
                        sync_units(input)
                    } else {
                        0
                    }
                };
                self.sync_room
                    .add_permits(taken[before..].iter().map(|input| units(input) as usize).sum());
            }
        }

        if queues.waiting_for_room > 0 {
            self.shared.room.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Slot;

    fn transactions() -> Input {
        Input::Transactions {
            source: Source::Vote,
            packets: Vec::new(),
        }
    }

    #[test]
    fn merkle_roots_leave_with_their_shreds_and_a_full_lane_keeps_none() {
        let leader = sundog_types::sign::Identity::new(solana_keypair::Keypair::new());
        let mut shredder = sundog_turbine::Shredder::new(Slot::new(5), Slot::new(4), 1, Default::default()).unwrap();
        let set = shredder.shred(&[1; 5_000], 0, false, &leader).unwrap().swap_remove(0);
        let (lanes, ends) = Lanes::new();
        let (from, junk) = (Pubkey::default(), Bytes::from_static(b"not a shred"));
        let shreds = || set.data.iter().take(10).map(|shred| shred.payload().clone()).collect();
        lanes.shreds(from, vec![junk.clone(); Lane::Shreds.inputs_per_round() - 3]);
        lanes.shreds(from, shreds());
        for expected in [3, 7, 0] {
            assert!(ends.take(Duration::ZERO, &mut Vec::new()));
            assert_eq!(ends.prehashed().len(), expected);
        }
        lanes.shreds(from, vec![junk; Lane::Shreds.capacity() - 1]);
        lanes.shreds(from, shreds());
        assert_eq!(
            (
                lanes.dropped(Lane::Shreds),
                lock(&lanes.shared().queues).prehashed.len()
            ),
            (9, 0)
        );
    }

    #[test]
    fn a_full_lane_drops_and_counts() {
        let (lanes, _ends) = Lanes::new();
        for _ in 0..Lane::Transactions.capacity() {
            assert!(lanes.offer(Lane::Transactions, transactions()));
        }
        assert!(!lanes.offer(Lane::Transactions, transactions()));
        assert_eq!(lanes.dropped(Lane::Transactions), 1);
        for lane in [Lane::Votes, Lane::Shreds, Lane::Gossip] {
            assert!(lanes.offer(lane, transactions()), "other lanes have their own room");
        }
    }

    #[test]
    fn closing_ends_the_wait_without_an_input() {
        let (lanes, ends) = Lanes::new();
        let node = std::thread::spawn(move || {
            let mut taken = Vec::new();
            while ends.take(Duration::from_secs(3_600), &mut taken) {}
            taken.len()
        });
        lanes.close();
        assert_eq!(node.join().unwrap(), 0);
    }

    #[test]
    fn the_most_important_lane_is_taken_first() {
        let (lanes, ends) = Lanes::new();
        assert!(lanes.offer(Lane::Transactions, transactions()));
        assert!(lanes.answer(Input::Durable { id: 1 }));
        let mut taken = Vec::new();
        assert!(ends.take(Duration::ZERO, &mut taken));
        assert!(matches!(
            taken[..],
            [Input::Durable { id: 1 }, Input::Transactions { .. }]
        ));
    }

    #[tokio::test]
    async fn bulk_sync_waits_for_room_and_loses_nothing() {
        let (lanes, ends) = Lanes::new();
        let link = sync::LinkId::new(1);
        let frame = move |bytes| sync::Input::Frame { link, bytes };
        let megabyte = bytes::Bytes::from(vec![0; 1 << 20]);
        let sender = lanes.clone();
        let sending = tokio::spawn(async move {
            for _ in 0..200 {
                assert!(sender.sync(frame(megabyte.clone())).await);
            }
        });
        while lanes.sync_room.available_permits() > (1 << 20) / SYNC_UNIT_BYTES {
            tokio::task::yield_now().await;
        }
        assert!(
            lock(&lanes.shared().queues).lanes[Lane::Sync as usize].len() < 64,
            "64 MiB at most"
        );
        let (mut frames, mut taken) = (0, Vec::new());
        while frames < 200 {
            ends.take(Duration::ZERO, &mut taken);
            assert!(taken.len() <= Lane::Sync.inputs_per_round());
            frames += taken.drain(..).count();
            tokio::task::yield_now().await;
        }
        sending.await.expect("all are in");
        assert_eq!(
            (lanes.sync_room.available_permits(), lanes.dropped(Lane::Sync)),
            (SYNC_ROOM, 0)
        );
        drop(ends);
        assert!(!lanes.sync(sync::Input::Closed { link }).await, "the node has ended");
    }

    #[test]
    fn the_node_ends_when_nobody_can_send() {
        let (lanes, ends) = Lanes::new();
        drop(lanes);
        assert!(!ends.take(Duration::ZERO, &mut Vec::new()));
    }

    #[test]
    fn an_answer_waits_for_room_and_is_not_lost() {
        let (lanes, ends) = Lanes::new();
        for id in 0..Lane::Consensus.capacity() as u64 {
            assert!(lanes.answer(Input::Durable { id }));
        }
        let sender = lanes.clone();
        let waiting = std::thread::spawn(move || sender.answer(Input::Durable { id: u64::MAX }));
        while lock(&lanes.shared().queues).waiting_for_room == 0 {
            std::thread::yield_now();
        }
        let (mut taken, mut last) = (Vec::new(), 0);
        while last != u64::MAX {
            assert!(ends.take(Duration::from_secs(60), &mut taken));
            for input in taken.drain(..) {
                let Input::Durable { id } = input else {
                    panic!("nothing else was sent")
                };
                last = id;
            }
        }
        assert!(waiting.join().expect("it ends"));
        assert!(
            lock(&lanes.shared().queues)
                .lanes
                .iter()
                .all(|lane| lane.capacity() <= 2 * IDLE_CAPACITY)
        );
    }

    #[test]
    fn who_waits_for_room_is_told_when_the_node_ends() {
        let (lanes, ends) = Lanes::new();
        while lock(&lanes.shared().queues).lanes[Lane::Consensus as usize].len() < Lane::Consensus.capacity() {
            assert!(lanes.answer(Input::Durable { id: 1 }));
        }
        let sender = lanes.clone();
        let waiting = std::thread::spawn(move || sender.answer(Input::Durable { id: 2 }));
        while lock(&lanes.shared().queues).waiting_for_room == 0 {
            std::thread::yield_now();
        }
        drop(ends);
        assert!(!waiting.join().expect("it ends"));
        assert!(!lanes.offer(Lane::Votes, transactions()));
    }

    #[test]
    fn a_sleeping_node_is_woken() {
        let (lanes, ends) = Lanes::new();
        let node = std::thread::spawn(move || {
            let mut taken = Vec::new();
            while taken.is_empty() {
                assert!(ends.take(Duration::from_secs(600), &mut taken));
            }
            taken.len()
        });
        assert!(lanes.offer(Lane::Votes, transactions()));
        assert_eq!(node.join().expect("it ends"), 1);
    }

    #[test]
    fn a_node_that_has_just_taken_transactions_is_woken_by_a_vote_but_not_by_more_and_soon_looks_itself() {
        let (lanes, ends) = Lanes::new();
        let mut taken = Vec::new();
        assert!(lanes.offer(Lane::Transactions, transactions()) && ends.take(Duration::ZERO, &mut taken));
        lock(&lanes.shared().queues).node_sleeps = true;
        let sleeps_after = |lane| lanes.offer(lane, transactions()) && lock(&lanes.shared().queues).node_sleeps;
        assert_eq!([Lane::Transactions, Lane::Votes].map(sleeps_after), [true, false]);
        assert!(ends.take(Duration::ZERO, &mut taken) && taken.len() == 3);
        assert!(
            ends.take(Duration::MAX, &mut Vec::new()),
            "it returns though nothing comes"
        );
    }

    #[test]
    fn a_diverted_tpu_bypasses_its_lane_and_drops_what_does_not_fit() {
        let (lanes, ends) = Lanes::new();
        let diverted = lanes.divert_tpu();
        for _ in 0..=Lane::Transactions.capacity() {
            lanes.transactions(Source::Client(None), Vec::new());
        }
        assert!(ends.is_empty());
        assert_eq!(
            (diverted.len(), lanes.dropped(Lane::Transactions)),
            (Lane::Transactions.capacity(), 1)
        );
    }
}
