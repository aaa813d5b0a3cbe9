//! The node as its connections see it: a destination for what they receive, and a lookup of their peers' stake.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use sundog_gulfstream::Source;
use sundog_turbine::sync;
use sundog_types::Pubkey;

/// Takes what connections receive.
pub trait Inbox: Send + Sync {
    /// Takes a shred, or drops it if too many wait.
    fn shred(&self, from: Pubkey, bytes: Bytes);

    /// Takes shreds of a staked peer that arrived together. It may hash them on the calling thread.
    fn shreds(&self, from: Pubkey, shreds: Vec<Bytes>) {
        for bytes in shreds {
            self.shred(from, bytes);
        }
    }

    /// An Alpenglow vote or certificate from an authenticated peer. By default it is dropped.
    fn vote(&self, _from: Pubkey, _bytes: Bytes) {}

    /// Takes transactions, or drops them if too many wait.
    fn transactions(&self, source: Source, packets: Vec<Bytes>);

    /// Takes offers and rejections of bundles, or drops them if too many wait.
    fn bundle_messages(&self, source: Source, messages: Vec<Bytes>);

    /// The minimum time per transaction, for all unstaked senders together. Its inverse is the rate at which the TPU reads them.
    fn client_interval(&self) -> std::time::Duration;

    /// Takes what bulk sync received, in the order of the calls, once there is room. False if the node has ended.
    fn sync(&self, input: sync::Input) -> BoxFuture<'_, bool>;
}

/// What is known about an identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerStake {
    /// Whether gossip knows it as a node.
    pub known: bool,
    /// The port of the TPU that gossip lists for it. A Sundog node forwards from that port.
    pub tpu_port: Option<u16>,
    /// The stake behind it, in lamports.
    pub stake: u64,
    /// The stake behind all identities, in lamports.
    pub total: u64,
}

/// Looks up an identity's stake.
pub type PeerStakeOf = dyn Fn(&Pubkey) -> PeerStake + Send + Sync;
