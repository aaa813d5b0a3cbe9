//! Released items of repair.

use crate::{
    DropReason,
    repair::wire::{Packet, REQUEST_BYTES_MIN},
};
use sundog_types::{Pubkey, Signature, sign::verify};

pub mod quota {}

pub mod serve {
    pub use crate::serve_repair::*;
}

/// The most pings whose signatures are verified in a second.
pub const PING_CHECKS_PER_SECOND: u64 = 500;

/// Why a repair request is refused.
#[derive(Clone, Copy, Debug, thiserror::Error, PartialEq, Eq)]
pub enum RequestFault {
    #[error("under {REQUEST_BYTES_MIN} bytes: nothing a node asks is so short")]
    TooShort,
    #[error("not a repair request: the tag must be 7 to 11 and the length exact")]
    Malformed,
    #[error("the recipient is another node: the sender should look up who uses this address now")]
    OtherRecipient,
    #[error("the sender is this node: it should not ask itself")]
    FromSelf,
    #[error("the timestamp is over 10 minutes off: the clocks of the two nodes should be set")]
    TimeSkew,
    #[error("the signature is not the sender's")]
    BadSignature,
}

impl From<RequestFault> for DropReason {
    fn from(fault: RequestFault) -> Self {
        match fault {
            RequestFault::TooShort => Self::RequestTooShort,
            RequestFault::Malformed => Self::RequestMalformed,
            RequestFault::OtherRecipient => Self::RequestOtherRecipient,
            RequestFault::FromSelf => Self::RequestFromSelf,
            RequestFault::TimeSkew => Self::RequestTimeSkew,
            RequestFault::BadSignature => Self::RequestBadSignature,
        }
    }
}

#[doc(hidden)]
impl Packet {
    /// Checks the header and the signature of a packet that was decoded from `bytes`.
    pub fn check(&self, bytes: &[u8], me: &Pubkey, unix_ms: u64) -> Result<(), RequestFault> {
        self.check_header(me, unix_ms).map_err(|why| match why {
            DropReason::RequestOtherRecipient => RequestFault::OtherRecipient,
            DropReason::RequestFromSelf => RequestFault::FromSelf,
            DropReason::RequestTimeSkew => RequestFault::TimeSkew,
            _ => RequestFault::Malformed,
        })?;

        let is_signed = match self {
            Self::Pong(pong) => pong.verify(),
            Self::Request(request, signature) => {
                let (tag, rest) = bytes.split_at_checked(size_of::<u32>()).unwrap_or_default();
                let body = rest.get(size_of::<Signature>()..).unwrap_or_default();
                verify(&request.sender, &[tag, body].concat(), signature)
            }
        };
        if is_signed { Ok(()) } else { Err(RequestFault::BadSignature) }
    }
}
