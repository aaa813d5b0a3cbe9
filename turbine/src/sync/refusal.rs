//! The reasons for refusing a link, by name.

use std::fmt;

sundog_types::reasons! {
    /// Why a node closes a link. The reason is sent to the other side in a last frame, and is counted.
    ///
    /// A reason's position in this list is its tag on the wire, so new ones go at the end.
    pub enum Refusal {
        /// The other side uses a different version of this protocol.
        OtherProtocol = "other_protocol",
        /// The other side is on a chain with a different genesis.
        OtherGenesis = "other_genesis",
        /// The other side is on a chain with a different shred version (protocol/turbine.md#shred-version).
        OtherShredVersion = "other_shred_version",
        /// A frame, or a response of several frames, is too long.
        FrameTooLarge = "frame_too_large",
        /// Too many messages in a second.
        TooManyMessages = "too_many_messages",
        /// Too many links from one address.
        TooManyConnections = "too_many_connections",
        /// The maximum number of links is open.
        LinksFull = "links_full",
        /// Bytes that are not a message, or a message with impossible fields.
        Malformed = "malformed",
        /// A message that is not allowed here: before the handshake, unsolicited, or for the other role.
        Unexpected = "unexpected",
        /// The handshake, a response or a keepalive timed out.
        Silent = "silent",
        /// A block that is not on the chain (forged, incomplete, unlinked or dead), or one that was claimed but not
        /// served.
        WrongBlock = "wrong_block",
        /// This node has more requests than it can serve at the moment; the other side may try again later.
        Busy = "busy",
        /// The other side is not the node that was dialed.
        NotIdentified = "not_identified",
    }
}

impl Refusal {
    /// The reason at this position in the list.
    #[must_use]
    pub(crate) fn from_tag(tag: u32) -> Option<Self> {
        Self::ALL.get(usize::try_from(tag).ok()?).copied()
    }

    /// Its position in the list.
    #[must_use]
    pub(crate) const fn tag(self) -> u32 {
        self as u32
    }

    /// Whether the two nodes can never work together with their current configuration.
    #[must_use]
    pub(crate) const fn is_final(self) -> bool {
        matches!(self, Self::OtherProtocol | Self::OtherGenesis | Self::OtherShredVersion)
    }

    /// Whether it only means that the other side has no room, not that anybody did something wrong.
    #[must_use]
    pub(crate) const fn is_lack_of_room(self) -> bool {
        matches!(self, Self::TooManyConnections | Self::LinksFull | Self::Busy)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
