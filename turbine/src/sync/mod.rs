//! Fetch finalized blocks in bulk from several peers at once: for a node that is far behind.
//!
//! # Design
//!
//! ```text
//!                        requests
//!  TCP <--> Connections <--------> Server <--> ledger
//!           handshake,  <--------> Downloader --> blocks, in order
//!           limits, bans responses  ^   ^
//!                                   |   +--> BlockVerifier <--> thread pool
//!  our chain's state -----------> Client --> RepairFrom, Progress, CaughtUp, Stranded
//! ```
//!
//! Agave has no counterpart: a node that is far behind repairs every shred, or restarts from a snapshot.
//!
//! Turbine and repair carry the newest blocks shred by shred. A node that was away for an hour needs a million shreds
//! that its peers have in order on their disks, so it requests them in bulk: over TCP, 100 slots at a time, from eight
//! peers in parallel. [`BulkSync`] is both sides. The **server** answers requests and never dials. The **client**
//! looks at the roots of three peers at the start, and again when the node hears that it is far behind. If they are
//! more than 64 slots ahead, it fetches until it is within 32 of them, and hangs up: Turbine and repair take over.
//!
//! **Handshake.** The transport authenticates the peer. Both sides send protocol, genesis hash, shred version, what
//! they hold and their role; then the side that dialed asks, and the other answers. A side that breaks a rule gets a
//! last frame with the [`Refusal`]'s name, and the link closes. Every refusal is counted by reason.
//!
//! **Fetching.** The slots up to the highest root are cut into ranges. Eight are in flight at a time, at most two at
//! one peer. The pool checks each response ([`RangeCheck`]): every shred is signed by the leader of its slot (one
//! signature for each FEC set, Merkle proofs for the rest), blocks are complete, sets chain to sets, and blocks chain
//! to blocks. Checked blocks are *released*, or handed to the node for replay, in order and at most
//! [`SyncConfig::window`] slots ahead of the last replayed one. The block right after the replayed one is always
//! released, however many slots between them are empty. Ranges of epochs whose leaders are not known yet wait:
//! replaying blocks makes the leaders known.
//!
//! **Malicious peers.** A signature shows who made a block, not that it was finalized. Therefore:
//! - A peer must have a block in the slot that it claims as its root, or it is dropped. That alone exposes every false
//!   claim that slots were skipped: some peer's root is beyond them, and the block there chains back.
//! - Where the blocks of two peers do not link, all peers are asked for the parent that the later block names, by its
//!   id. If any of them can show it, the later block's chain is real: what was released before is dropped together with
//!   the peer that served it, and fetched again from others. If none can, the later block and the peer that served it
//!   are dropped.
//! - A peer that serves a wrong or dead block, or is silent for five seconds, is dropped and banned for a time that
//!   doubles with each offense. One that only has no room for more links is banned for a fixed time. Peers are
//!   forgiven once blocks that they served are below the root.
//! - When nothing moves for 20 seconds, the peers with the highest claim are dropped, and the target falls to what the
//!   others claim. So an attacker can delay a node but never stop it, as long as it can reach one honest peer.
//!
//! **Parents without a known id.** Genesis has no shreds: the first block names 32 zero bytes
//! (protocol/turbine.md#fec-sets), or whatever its leader likes, so any chained root is accepted there. The same holds
//! for the first block after the node's own last one, if the node does not know that block's id. Under
//! Alpenglow, a leader that builds on a snapshot names zeros too, so those match any parent.
//!
//! **After a crash** the node continues from what it has replayed: nothing is kept except the ledger.
//!
//! # Invariants
//! - A block is released only if its leader signed all of it, and it builds on the block released before it.
//! - The bytes that peers can make this node hold are bounded: [`SyncConfig::bytes_max`], two blocks of the largest
//!   size, and a frame. No memory is ever allocated for a length that a peer merely claims.
//! - Without links, wanted blocks or a reason to look for peers, no timer is set: an idle node sleeps.

pub(crate) mod check;
mod client;
pub mod config;
mod connections;
mod context;
mod downloader;
mod links;
pub(crate) mod machine;
pub(crate) mod metrics;
mod peers;
pub mod ports;
pub(crate) mod progress;
mod ranges;
pub(crate) mod refusal;
mod requests;
mod server;
mod verifier;
mod wanted;
pub mod wire;

pub use check::{Fault, RangeCheck};
pub use config::{FRAME_BYTES_AIM, PEERS_MAX, SyncConfig, SyncConfigError};
pub use machine::BulkSync;
pub use metrics::Metrics;
pub use peers::MARKS_MAX;
pub use ports::{ChainState, Effect, Input, LinkId, Load, LoadTarget, Loaded};
pub use progress::Progress;
pub use refusal::Refusal;
pub use server::{LOADS_MAX, OPEN_PER_LINK};
pub use wanted::WANTED_MAX;
pub use wire::{Held, Hello, Message, PROTOCOL, PeerEntry, Role, StoredBlock};
