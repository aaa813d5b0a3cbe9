//! Tells the NATS errors that stop an export from those that it waits out.

use crate::{ExportError, error::explained};
use async_nats::{
    ConnectError, ConnectErrorKind,
    jetstream::{
        self, ErrorCode,
        context::{PublishError, PublishErrorKind},
        stream::{Config, RetentionPolicy},
    },
};
use std::error::Error;

const WHAT: &str = "NATS JetStream";

pub(super) fn unavailable(error: impl Error + 'static) -> ExportError {
    ExportError::Unavailable {
        what: WHAT,
        why: explained(&error),
    }
}

pub(super) const fn refused(why: String) -> ExportError {
    ExportError::Refused { what: WHAT, why }
}

pub(super) fn from_connect(error: ConnectError) -> ExportError {
    match error.kind() {
        ConnectErrorKind::Authentication | ConnectErrorKind::AuthorizationViolation => refused(format!(
            "{}; check the credentials in the URL, and write a literal % as %25",
            error.kind()
        )),
        _ => unavailable(error),
    }
}

pub(super) fn from_publish(error: PublishError, stream: &Config) -> ExportError {
    let code = error
        .source()
        .and_then(|source| source.downcast_ref())
        .map(jetstream::Error::error_code);
    let why = explained(&error);
    // A full stream that consumers or time will drain is only backpressure.
    let drains = stream.retention != RetentionPolicy::Limits || !stream.max_age.is_zero();
    let remedy = match code {
        _ if error.kind() == PublishErrorKind::MaxPayloadExceeded => "raise the server's max_payload to 1 MB",
        Some(ErrorCode::STREAM_MESSAGE_EXCEEDS_MAXIMUM) => "raise the stream's max_msg_size to 1 MB",
        Some(ErrorCode::STREAM_SEALED) => "export into a stream that is not sealed",
        Some(ErrorCode::STREAM_STORE_FAILED) if !drains && why.contains("maximum") => {
            "purge the stream or raise its limits"
        }
        Some(ErrorCode::ACCOUNT_RESOURCES_EXCEEDED | ErrorCode::INSUFFICIENT_RESOURCES) if !drains => {
            "purge the stream or give JetStream more storage"
        }
        _ => return unavailable(error),
    };
    refused(format!("{why}; {remedy}"))
}
