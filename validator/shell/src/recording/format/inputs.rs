//! A node's inputs, as a recording stores them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use sundog_gulfstream::bundles::Submission;
use sundog_node::{Done, Input as Live};
use sundog_turbine::sync::{Input as LinkEvent, LinkId};
use sundog_types::{Hash, Pubkey, Slot, TickHeight};

#[derive(Serialize, Deserialize)]
pub(crate) enum Input {
    /// The result of the job with this number.
    Done(u64),
    Poh(PohOutput),
    Gossip {
        from: SocketAddr,
        bytes: Bytes,
    },
    Shred {
        from: Sender,
        bytes: Bytes,
    },
    RepairResponse {
        from: SocketAddr,
        bytes: Bytes,
    },
    RepairRequest {
        from: SocketAddr,
        bytes: Bytes,
    },
    Transactions {
        source: Source,
        packets: Vec<Bytes>,
    },
    Submit {
        packet: Bytes,
        last_valid_block_height: Option<u64>,
        retries_max: Option<u64>,
    },
    Durable {
        id: u64,
    },
    Snapshot {
        slot: Slot,
        hash: Hash,
    },
    Serves {
        oldest: Slot,
    },
    Stored {
        shreds: Vec<Bytes>,
    },
    Opened {
        link: u64,
        peer: Pubkey,
        address: SocketAddr,
        dialed: bool,
    },
    DialFailed {
        peer: Pubkey,
        address: SocketAddr,
    },
    Frame {
        link: u64,
        bytes: Bytes,
    },
    Oversized {
        link: u64,
        bytes: u64,
    },
    Closed {
        link: u64,
    },
    Vote {
        from: Pubkey,
        bytes: Bytes,
    },
    /// Older recordings hold these messages among the packets of `Transactions`.
    BundleMessages {
        source: Source,
        messages: Vec<Bytes>,
    },
    /// Older recordings hold a bundle as an encoded offer in `Submit`.
    SubmitBundle(BundleSubmission),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct BundleSubmission {
    ticket: u64,
    tip_lamports: u64,
    packets: Vec<Bytes>,
    last_valid_block_height: Option<u64>,
}

impl From<Submission> for BundleSubmission {
    fn from(live: Submission) -> Self {
        Self {
            ticket: live.ticket,
            tip_lamports: live.tip_lamports,
            packets: live.packets,
            last_valid_block_height: live.last_valid_block_height,
        }
    }
}

impl From<BundleSubmission> for Submission {
    fn from(stored: BundleSubmission) -> Self {
        Self {
            ticket: stored.ticket,
            tip_lamports: stored.tip_lamports,
            packets: stored.packets,
            last_valid_block_height: stored.last_valid_block_height,
        }
    }
}

impl Input {
    /// `None` for an input that never comes from outside the node.
    pub(crate) fn of(input: &Live) -> Option<Self> {
        Some(match *input {
            Live::Done(Done::Numbered(job, _)) => Self::Done(job),
            Live::Done(_) | Live::Notice(_) => return None,
            Live::Poh(ref output) => Self::Poh(output.clone().into()),
            Live::Gossip { from, ref bytes } => Self::Gossip {
                from,
                bytes: bytes.clone(),
            },
            Live::Shred { from, ref bytes } => Self::Shred {
                from: from.into(),
                bytes: bytes.clone(),
            },
            Live::RepairResponse { from, ref bytes } => Self::RepairResponse {
                from,
                bytes: bytes.clone(),
            },
            Live::RepairRequest { from, ref bytes } => Self::RepairRequest {
                from,
                bytes: bytes.clone(),
            },
            Live::Transactions { source, ref packets } => Self::Transactions {
                source: source.into(),
                packets: packets.clone(),
            },
            Live::Submit {
                ref packet,
                last_valid_block_height,
                retries_max,
            } => Self::Submit {
                packet: packet.clone(),
                last_valid_block_height,
                retries_max,
            },
            Live::BundleMessages { source, ref messages } => Self::BundleMessages {
                source: source.into(),
                messages: messages.clone(),
            },
            Live::SubmitBundle(ref submission) => Self::SubmitBundle(submission.clone().into()),
            Live::Durable { id } => Self::Durable { id },
            Live::Snapshot { slot, hash } => Self::Snapshot { slot, hash },
            Live::Serves { oldest } => Self::Serves { oldest },
            Live::Stored { ref shreds } => Self::Stored { shreds: shreds.clone() },
            Live::Vote { from, ref bytes } => Self::Vote {
                from,
                bytes: bytes.clone(),
            },
            Live::Sync(ref event) => return Self::of_link(event),
        })
    }

    fn of_link(event: &LinkEvent) -> Option<Self> {
        Some(match *event {
            LinkEvent::Opened {
                link,
                peer,
                address,
                dialed,
            } => Self::Opened {
                link: link.get(),
                peer,
                address,
                dialed,
            },
            LinkEvent::DialFailed { peer, address } => Self::DialFailed { peer, address },
            LinkEvent::Frame { link, ref bytes } => Self::Frame {
                link: link.get(),
                bytes: bytes.clone(),
            },
            LinkEvent::Oversized { link, bytes } => Self::Oversized {
                link: link.get(),
                bytes,
            },
            LinkEvent::Closed { link } => Self::Closed { link: link.get() },
            _ => return None,
        })
    }

    /// `None` if it names a job for which `result_of` has no result.
    pub(crate) fn into_live(self, result_of: impl FnOnce(u64) -> Option<Done>) -> Option<Live> {
        Some(match self {
            Self::Done(job) => Live::Done(result_of(job)?),
            Self::Poh(output) => Live::Poh(output.into()),
            Self::Gossip { from, bytes } => Live::Gossip { from, bytes },
            Self::Shred { from, bytes } => Live::Shred {
                from: from.into(),
                bytes,
            },
            Self::RepairResponse { from, bytes } => Live::RepairResponse { from, bytes },
            Self::RepairRequest { from, bytes } => Live::RepairRequest { from, bytes },
            Self::Transactions { source, packets } => Live::Transactions {
                source: source.into(),
                packets,
            },
            Self::Submit {
                packet,
                last_valid_block_height,
                retries_max,
            } => Live::Submit {
                packet,
                last_valid_block_height,
                retries_max,
            },
            Self::BundleMessages { source, messages } => Live::BundleMessages {
                source: source.into(),
                messages,
            },
            Self::SubmitBundle(submission) => Live::SubmitBundle(submission.into()),
            Self::Durable { id } => Live::Durable { id },
            Self::Snapshot { slot, hash } => Live::Snapshot { slot, hash },
            Self::Serves { oldest } => Live::Serves { oldest },
            Self::Stored { shreds } => Live::Stored { shreds },
            Self::Vote { from, bytes } => Live::Vote { from, bytes },
            Self::Opened {
                link,
                peer,
                address,
                dialed,
            } => Live::Sync(LinkEvent::Opened {
                link: LinkId::new(link),
                peer,
                address,
                dialed,
            }),
            Self::DialFailed { peer, address } => Live::Sync(LinkEvent::DialFailed { peer, address }),
            Self::Frame { link, bytes } => Live::Sync(LinkEvent::Frame {
                link: LinkId::new(link),
                bytes,
            }),
            Self::Oversized { link, bytes } => Live::Sync(LinkEvent::Oversized {
                link: LinkId::new(link),
                bytes,
            }),
            Self::Closed { link } => Live::Sync(LinkEvent::Closed {
                link: LinkId::new(link),
            }),
        })
    }
}

mirror! {
    enum PohOutput for sundog_poh::RecorderEffect {
        Tick { generation: u64, height: TickHeight, num_hashes: u64, hash: Hash },
        Recorded { generation: u64, id: u64, entries: Vec<(u64, Hash)> },
        Refused { generation: u64, id: u64, why: Refusal },
    }
}

mirror! {
    #[derive(Clone, Copy)]
    enum Refusal for sundog_poh::Refusal {
        Asleep,
        OtherGeneration,
        SlotOver,
        SlotNotBegun,
        TooManyMixins,
    }
}

mirror! {
    enum Sender for sundog_turbine::Sender {
        Peer(identity: Pubkey),
        Address(address: SocketAddr),
    }
}

mirror! {
    #[derive(Clone, Copy)]
    enum Source for sundog_gulfstream::Source {
        Client(identity: Option<Pubkey>),
        Forwarded(identity: Pubkey),
        Vote,
        Staked { identity: Pubkey, port: Port },
    }
}

mirror! {
    #[derive(Clone, Copy)]
    enum Port for sundog_gulfstream::Port {
        Tpu,
        TpuForwards,
    }
}
