//! The released calls, whose errors have no code and whose slots have no type.

use super::{CallError, Client, RequestError};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::time::Duration;

impl From<RequestError> for CallError {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::Unreachable(error) => error,
            RequestError::Refused { method, error } => Self::Refused { method, message: error.reason().to_owned() },
            RequestError::Empty { method, .. } => {
                Self::Refused { method, message: "the response has no result".to_owned() }
            }
            RequestError::Invalid { url, cause, .. } => Self::Unreachable { url, message: cause },
        }
    }
}

impl Client {
    /// The earlier name of `with_timeout`.
    #[doc(hidden)]
    #[must_use]
    pub fn patient(url: &str, timeout: Duration) -> Self {
        Self::with_timeout(url, timeout)
    }

    /// Calls a method.
    ///
    /// # Errors
    /// If the node does not answer, or refuses.
    pub fn call(&self, method: &str, params: &Value) -> Result<Value, CallError> {
        self.call_as(method, params)
    }

    /// Calls a method whose result has a known shape.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub fn call_as<T: DeserializeOwned>(&self, method: &str, params: &Value) -> Result<T, CallError> {
        Ok(self.request(method, params)?)
    }

    /// The slot at a commitment.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub fn slot(&self, commitment: &str) -> Result<u64, CallError> {
        Ok(self.call("getSlot", &json!([{"commitment": commitment}]))?.as_u64().unwrap_or_default())
    }
}
