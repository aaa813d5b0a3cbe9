//! The repair encoding of pings and pongs, as methods.

use crate::{
    Pubkey, Signature,
    ping::{Ping, Pong},
    read::Reader,
    sign::{Sign, verify},
};
use bytes::Bytes;

const PING_TAG: u32 = 0;
const ANCESTOR_PING_TAG: u32 = 1;
const PONG_TAG: u32 = 7;

#[doc(hidden)]
impl Ping {
    /// Encodes the ping as a response to a shred request.
    pub fn encode_response(&self) -> Bytes {
        encode(PING_TAG, &self.from, &self.token, &self.signature)
    }

    /// Encodes the ping as a response to an ancestor hashes request.
    pub fn encode_ancestor_response(&self) -> Bytes {
        encode(ANCESTOR_PING_TAG, &self.from, &self.token, &self.signature)
    }

    /// Decodes a ping that responds to a shred request.
    pub fn decode_response(bytes: &[u8]) -> Option<Self> {
        decode(PING_TAG, bytes)
    }

    /// Decodes a ping that responds to an ancestor hashes request.
    pub fn decode_ancestor_response(bytes: &[u8]) -> Option<Self> {
        decode(ANCESTOR_PING_TAG, bytes)
    }

    /// Whether the sender signed the token.
    pub fn verify(&self) -> bool {
        verify(&self.from, &self.token, &self.signature)
    }
}

#[doc(hidden)]
impl Pong {
    /// The response to a ping.
    pub fn new(ping: &Ping, signer: &dyn Sign) -> Self {
        Self::answer(&ping.token, signer)
    }

    /// Encodes the pong as a repair packet.
    pub fn encode(&self) -> Bytes {
        encode(PONG_TAG, &self.from, self.hash.as_ref(), &self.signature)
    }

    /// Whether the sender signed the hash.
    pub fn verify(&self) -> bool {
        verify(&self.from, self.hash.as_ref(), &self.signature)
    }
}

fn encode(tag: u32, from: &Pubkey, body: &[u8], signature: &Signature) -> Bytes {
    [&tag.to_le_bytes(), from.as_ref(), body, signature.as_ref()].concat().into()
}

fn decode(tag: u32, bytes: &[u8]) -> Option<Ping> {
    let mut reader = Reader::new(bytes.strip_prefix(&tag.to_le_bytes())?);
    let ping = Ping { from: reader.pubkey().ok()?, token: reader.array().ok()?, signature: reader.signature().ok()? };
    reader.rest().is_empty().then_some(ping)
}
