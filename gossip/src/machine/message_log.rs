//! The latest pushes, pulls and prunes that a node accepted, for `sundog gossip` and the dashboard.
//!
//! The receiver keeps the record, because only it knows that a message arrived and which values were new. The log
//! holds no payloads or text, and the protocol never reads it.
//!
//! The node hands its readers a clone of the log. To keep that cheap, messages are stored in immutable chunks that all
//! clones share, and only the unfinished chunk is copied on write.

use crate::drops::DropReason;
use crate::wire::value::{CrdsData, CrdsValue, Kind};
use std::{collections::VecDeque, net::SocketAddr, sync::Arc};
use sundog_types::Pubkey;

/// How many messages fill a chunk.
const CHUNK_MESSAGES: usize = 16;
/// How many chunks a history keeps: about half a minute of pushes among three nodes. The oldest is evicted.
/// A log usually takes 200 kB, and under 2 MB if every datagram is full.
const CHUNKS_MAX: usize = 32;

/// A message that the node accepted.
#[derive(Clone, Debug)]
pub struct Message {
    /// When it arrived, in milliseconds since the Unix epoch.
    pub at: u64,
    pub address: SocketAddr,
    /// `None` unless it is signed, or came from the verified address of the sender that it names.
    pub sender: Option<Pubkey>,
    pub body: Body,
}

/// What a message carried.
#[derive(Clone, Debug)]
pub enum Body {
    Push(Arc<[LoggedValue]>),
    /// Holds the number of values that we sent in response.
    PullRequest(usize),
    PullResponse(Arc<[LoggedValue]>),
    /// Holds the origins that the sender no longer wants from us.
    Prune(Arc<[Pubkey]>),
}

/// A value in a message, and whether it entered the table.
#[derive(Clone, Copy, Debug)]
pub struct LoggedValue {
    pub origin: Pubkey,
    pub kind: Kind,
    /// The slot that a vote is for.
    pub slot: Option<u64>,
    pub outcome: Result<(), DropReason>,
}

/// Each kind has its own history, so that pushes do not evict the rare prunes. A clone copies no message.
#[derive(Clone, Debug, Default)]
pub struct MessageLog {
    pub pushes: Arc<History>,
    pub pull_requests: Arc<History>,
    pub pull_responses: Arc<History>,
    pub prunes: Arc<History>,
}

/// The latest messages of one kind.
#[derive(Clone, Debug, Default)]
pub struct History {
    chunks: Arc<VecDeque<Arc<[Message]>>>,
    /// The unfinished chunk.
    newest: Vec<Message>,
    total: u64,
}

impl History {
    /// The messages, newest first.
    pub fn messages(&self) -> impl Iterator<Item = &Message> {
        self.chunks
            .iter()
            .flat_map(|chunk| chunk.iter())
            .chain(&self.newest)
            .rev()
    }

    /// How many have arrived, including those that were evicted.
    #[must_use]
    pub const fn total(&self) -> u64 {
        self.total
    }

    fn push(&mut self, message: Message) {
        self.total += 1;
        self.newest.push(message);

        if self.newest.len() == CHUNK_MESSAGES {
            let chunks = Arc::make_mut(&mut self.chunks);
            if chunks.len() == CHUNKS_MAX {
                chunks.pop_front();
            }
            chunks.push_back(self.newest.drain(..).collect());
        }
    }
}

/// Writes the log. It is off by default, because a simulation of gossip alone has thousands of nodes and no reader.
#[derive(Default)]
pub(super) struct Recorder {
    is_enabled: bool,
    log: MessageLog,
    /// The values of the message that is being handled.
    values: Vec<LoggedValue>,
}

impl Recorder {
    pub(super) const fn set_enabled(&mut self, is_enabled: bool) {
        self.is_enabled = is_enabled;
    }

    pub(super) const fn log(&self) -> &MessageLog {
        &self.log
    }

    /// Adds a value to the message that the next [`Self::record`] logs.
    pub(super) fn record_value(&mut self, value: &CrdsValue, outcome: Result<(), DropReason>) {
        if !self.is_enabled {
            return;
        }

        let label = value.label();
        let slot = match value.data() {
            CrdsData::Vote(_, vote) => vote.slot(),
            _ => None,
        };
        self.values.push(LoggedValue {
            origin: label.origin,
            kind: label.kind,
            slot,
            outcome,
        });
    }

    /// Logs a message. `body` builds its contents from the recorded values, and runs only if the log is enabled.
    pub(super) fn record(
        &mut self,
        at: u64,
        address: SocketAddr,
        sender: Option<Pubkey>,
        body: impl FnOnce(&[LoggedValue]) -> Body,
    ) {
        if !self.is_enabled {
            return;
        }
        let body = body(&self.values);
        self.values.clear();

        let history = match body {
            Body::Push(_) => &mut self.log.pushes,
            Body::PullRequest(_) => &mut self.log.pull_requests,
            Body::PullResponse(_) => &mut self.log.pull_responses,
            Body::Prune(_) => &mut self.log.prunes,
        };
        Arc::make_mut(history).push(Message {
            at,
            address,
            sender,
            body,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_evicts_only_its_own_kind_and_does_not_change_clones() {
        let address = SocketAddr::from(([127, 0, 0, 1], 8_000));
        let mut recorder = Recorder {
            is_enabled: true,
            ..Recorder::default()
        };
        recorder.record(0, address, None, |_| Body::Prune(Arc::default()));
        let copy = recorder.log.clone();

        let capacity = (CHUNKS_MAX * CHUNK_MESSAGES) as u64;
        for at in 0..3 * capacity {
            recorder.record(at, address, None, |values| Body::Push(values.into()));
        }

        let MessageLog { pushes, prunes, .. } = recorder.log;
        assert!(
            pushes
                .messages()
                .map(|message| message.at)
                .eq((2 * capacity..3 * capacity).rev())
        );
        assert_eq!(
            (pushes.total(), prunes.messages().count(), copy.pushes.total()),
            (3 * capacity, 1, 0)
        );
    }
}
