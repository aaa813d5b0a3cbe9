//! Malicious bulk sync servers. These faults exist only in the simulator, which rewrites the frames that a node sends.

use bytes::Bytes;
use sundog_turbine::sync::{Held, Message};

/// How a host misbehaves towards nodes that fetch blocks from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncFault {
    /// It accepts connections and never responds.
    Silent,
    /// It serves blocks with one wrong byte.
    Forges,
    /// It omits the last block of each response.
    CutsOff,
    /// It claims to be a thousand slots further than it is.
    Boasts,
}

impl SyncFault {
    /// The frame that is sent instead of this one, if any.
    pub(crate) fn tamper(self, frame: Bytes) -> Option<Bytes> {
        let Ok(mut message) = Message::decode(&frame) else {
            return Some(frame);
        };

        match (self, &mut message) {
            (Self::Silent, _) => return None,
            (Self::Forges, Message::Blocks { blocks, .. }) => {
                for shred in blocks.iter_mut().filter_map(|block| block.shreds.last_mut()) {
                    // This byte is past the headers, so the shred still parses but fails its signature check.
                    let mut bytes = shred.to_vec();
                    bytes[100] ^= 1;
                    *shred = bytes.into();
                }
            }
            (
                Self::CutsOff,
                Message::Blocks {
                    blocks, more: false, ..
                },
            ) => drop(blocks.pop()),
            (Self::Boasts, Message::Hello(hello)) => exaggerate(&mut hello.held),
            (Self::Boasts, Message::Ping(held) | Message::Pong(held)) => exaggerate(held),
            _ => return Some(frame),
        }
        Some(message.encode())
    }
}

fn exaggerate(held: &mut Held) {
    held.root = held.root.saturating_add(1_000);
    held.highest = held.highest.saturating_add(1_000);
}
