//! Which test and which line made a request, as the runner's preload reports it.

use axum::http::HeaderMap;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;

const HEADER: &str = "x-sundog-origin";
/// The member of a WebSocket message that carries the origin.
const MEMBER: &str = "sundog";
/// The longest origin. A request with a longer one counts as untagged.
const BYTES_MAX: usize = 8 * 1024;

/// The kind of code that made a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// The code under test.
    #[default]
    Product,
    /// A test's own set-up or assertion.
    Test,
    /// Product code that a hook or fixture called.
    Hook,
}

/// Where a request came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct Origin {
    /// The test's file, suites and name, joined by ` > `.
    pub test: Option<String>,
    pub role: Role,
    /// The innermost line of product code, as `file:line`.
    pub site: Option<String>,
    /// The line of product code that called the function with that line.
    pub via: Option<String>,
    /// The line where the test entered the product.
    pub entry: Option<String>,
    /// Shared by all requests of one call into the product.
    pub call: Option<String>,
    /// The function of a stock Solana client that the site called.
    pub client: Option<String>,
    /// The line that really made the request, if the runner has moved the site out of the product's own transport.
    pub transport: Option<String>,
    /// Whether its call had already returned, and left this to run in the background.
    #[serde(default)]
    pub has_returned: bool,
    /// Whether a socket's event sent it, so that the code which asked for it is only a guess.
    #[serde(default)]
    pub is_guess: bool,
}

impl Origin {
    pub(crate) fn take_from_headers(headers: &mut HeaderMap) -> Option<Arc<Self>> {
        let encoded = headers.remove(HEADER).filter(|value| value.len() <= BYTES_MAX)?;
        serde_json::from_slice(&BASE64_STANDARD.decode(encoded).ok()?)
            .ok()
            .map(Arc::new)
    }

    /// Splits a tagged WebSocket message into its origin and what the app wrote.
    pub(crate) fn split_message(text: &[u8]) -> Option<(Arc<Self>, String)> {
        let mut message: Value = serde_json::from_slice(text).ok()?;
        let origin: Self = serde_json::from_value(message.as_object_mut()?.remove(MEMBER)?).ok()?;
        if origin.bytes() > BYTES_MAX {
            return None;
        }
        Some((Arc::new(origin), message.to_string()))
    }

    /// The test, if the product made the request.
    pub fn product_test(&self) -> Option<&str> {
        if self.role == Role::Product {
            self.test.as_deref()
        } else {
            None
        }
    }

    /// Roughly how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        let texts = [
            &self.test,
            &self.site,
            &self.via,
            &self.entry,
            &self.call,
            &self.client,
            &self.transport,
        ];
        size_of::<Self>() + texts.into_iter().flatten().map(String::len).sum::<usize>()
    }
}

/// Whether `name` is a test's id, or its last parts.
pub fn names_test(name: &str, id: &str) -> bool {
    id.strip_suffix(name)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with(" > "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_or_long_origin_counts_as_untagged() {
        let read = |text: &[u8]| {
            let mut headers = HeaderMap::new();
            headers.insert(HEADER, BASE64_STANDARD.encode(text).parse().expect("a header"));
            Origin::take_from_headers(&mut headers)
        };
        let text = r#"{"test":"a.js > pays €1","role":"product","site":null}"#.as_bytes();
        assert_eq!(read(text).expect("valid").product_test(), Some("a.js > pays €1"));
        for length in 0..text.len() {
            assert_eq!(read(&text[..length]), None);
        }
        assert_eq!(read(&[text, &[b' '; BYTES_MAX]].concat()), None);
    }

    #[test]
    fn the_node_gets_a_message_without_its_origin() {
        let (origin, rest) = Origin::split_message(br#"{"id":1,"sundog":{"role":"hook"}}"#).expect("tagged");
        assert_eq!((origin.role, rest.as_str()), (Role::Hook, r#"{"id":1}"#));
        assert_eq!(Origin::split_message(br#"{"id":1}"#), None);
    }

    #[test]
    fn a_name_matches_only_whole_parts() {
        let matches = ["repays", "shop > repays", "a.js > shop > repays", "pays", "shop"];
        assert_eq!(
            matches.map(|name| names_test(name, "a.js > shop > repays")),
            [true, true, true, false, false]
        );
    }
}
