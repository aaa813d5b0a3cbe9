//! What providers refuse once they serve reads from a separate service, as Agave 5 makes them (reference/conditions.md).

use crate::{
    Commitment,
    call::Call,
    fault::{SCAN, SERVICE_READS},
};
use serde_json::{Value, json};
use sundog_types::search::TOKEN_PROGRAMS;

/// Why a read service refuses a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadRefusal {
    /// It asks for `processed`.
    Processed,
    /// It scans a program for which the provider keeps no index. Every provider has one for the token programs.
    Unindexed,
}

impl ReadRefusal {
    pub(crate) fn of(call: &Call) -> Option<Self> {
        if !SERVICE_READS.contains(&call.method.as_str()) {
            return None;
        }
        if call.commitment() == Commitment::Processed {
            return Some(Self::Processed);
        }

        let program = call.param(0).as_str()?.parse().ok()?;
        (call.method == SCAN && !TOKEN_PROGRAMS.contains(&program)).then_some(Self::Unindexed)
    }

    /// What to change in the app.
    pub const fn fix(self) -> &'static str {
        match self {
            Self::Processed => "read at `confirmed`; a read service refuses `processed`",
            Self::Unindexed => "ask your provider to index the program, or fetch its accounts by address",
        }
    }

    /// The service's response to the call.
    pub(crate) fn response(self, call: &Call) -> Value {
        let error = match self {
            Self::Processed => json!({"code": -32602, "message": "Processed commitment level is not supported"}),
            Self::Unindexed => {
                let program = call.param(0).as_str().unwrap_or_default();
                let message =
                    format!("{program} excluded from account secondary indexes; this RPC method unavailable for key");
                json!({"code": -32010, "message": message})
            }
        };
        json!({"jsonrpc": "2.0", "error": error, "id": call.id})
    }
}
