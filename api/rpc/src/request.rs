//! Parses the bytes of a body into calls, and builds replies from their results.

use crate::{error::PARSE_ERROR, error::RpcError, params::Params};
use serde_json::{Value, json};

/// The longest body that is parsed, in bytes (protocol/rpc.md#http).
pub const BODY_BYTES_MAX: usize = 50 * 1024;
/// The same for a body of cheatcodes, which may hold the largest account in hex.
pub const CHEAT_BODY_BYTES_MAX: usize = 2 * sundog_cheats::ACCOUNT_BYTES_MAX + BODY_BYTES_MAX;

/// Whether a body names `surfnet_registerIdl` and is no larger than such a call can be.
pub(crate) fn may_hold_idl(body: &[u8]) -> bool {
    const METHOD: &[u8] = b"\"surfnet_registerIdl\"";
    body.len() <= crate::idl::IDL_BYTES_MAX + BODY_BYTES_MAX && body.windows(METHOD.len()).any(|bytes| bytes == METHOD)
}

/// What a body asks for.
#[derive(Debug)]
pub enum Body {
    /// One call.
    Single(Call),
    /// Several calls, answered by a list.
    Batch(Vec<Call>),
}

/// One call of a body.
#[derive(Debug)]
pub enum Call {
    /// It has an id and wants an answer.
    Method {
        /// Copied into the answer.
        id: Value,
        /// The method's name.
        method: String,
        /// Its parameters; not parsed until the method is known.
        params: Option<Value>,
    },
    /// It has no id and gets no answer. None of Solana's methods makes sense without one.
    Notification,
    /// It is not a call.
    Invalid {
        /// Its id, if it had one.
        id: Value,
        /// What is wrong.
        error: RpcError,
    },
}

/// Reads a body.
///
/// # Errors
/// If it is too long, not JSON, or has something in the place of a call that can be none: one answer without an id for the
/// whole body.
pub fn parse(body: &[u8]) -> Result<Body, RpcError> {
    if body.len() > BODY_BYTES_MAX {
        return Err(RpcError::invalid_request(format!(
            "Request is longer than {BODY_BYTES_MAX} bytes"
        )));
    }
    parse_any_length(body)
}

pub(crate) fn parse_any_length(body: &[u8]) -> Result<Body, RpcError> {
    let parsed = match serde_json::from_slice(body) {
        Ok(Value::Array(calls)) => calls.into_iter().map(Call::new).collect::<Option<_>>().map(Body::Batch),
        Ok(value) => Call::new(value).map(Body::Single),
        Err(_) => None,
    };
    parsed.ok_or_else(|| RpcError::new(PARSE_ERROR, "Parse error"))
}

impl Call {
    pub(crate) fn is_cheat(&self) -> bool {
        matches!(self, Self::Method { method, .. } if crate::methods::cheats::is_cheatcode(method))
    }

    /// Whether it sends a transaction that needs no valid signatures.
    pub(crate) fn impersonates(&self) -> bool {
        let Self::Method {
            method,
            params: Some(params),
            ..
        } = self
        else {
            return false;
        };
        matches!(method.as_str(), "sendTransaction" | "sendBundle") && params[1]["skipSigVerify"] == true
    }

    /// The call that a value is. `None` if it has no fields, or an id that no call can have.
    fn new(value: Value) -> Option<Self> {
        let Value::Object(mut fields) = value else { return None };
        let is_method = fields.get("method").is_some_and(Value::is_string);
        let id = match fields.remove("id") {
            None if is_method => return Some(Self::Notification),
            None => Value::Null,
            Some(id @ (Value::Null | Value::Number(_) | Value::String(_))) => id,
            Some(_) => return None,
        };
        let invalid = |message| RpcError::invalid_request(message);
        Some(match fields.remove("method") {
            _ if is_method && fields.get("jsonrpc").and_then(Value::as_str) != Some("2.0") => Self::Invalid {
                id,
                error: invalid("Unsupported JSON-RPC protocol version"),
            },
            Some(Value::String(method)) => Self::Method {
                id,
                method,
                params: fields.remove("params"),
            },
            _ => Self::Invalid {
                id,
                error: invalid("Invalid request"),
            },
        })
    }

    /// Runs the call. Returns `None` if it wants no answer.
    pub fn answer(self, run: impl FnOnce(&str, Params) -> Result<Value, RpcError>) -> Option<Value> {
        match self {
            Self::Notification => None,
            Self::Invalid { id, error } => Some(reply(&id, Err(error))),
            Self::Method { id, method, params } => {
                let result = Params::new(params).and_then(|params| run(&method, params));
                Some(reply(&id, result))
            }
        }
    }
}

/// The answer to the call with this id.
#[must_use]
pub fn reply(id: &Value, result: Result<Value, RpcError>) -> Value {
    match result {
        Ok(result) => json!({ "jsonrpc": "2.0", "result": result, "id": id }),
        Err(error) => json!({ "jsonrpc": "2.0", "error": error.to_json(), "id": id }),
    }
}
