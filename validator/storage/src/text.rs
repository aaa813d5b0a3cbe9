//! Text files as people save them: UTF-8, or UTF-16 with a byte-order mark, and with Unix or Windows line endings.

use serde::de::DeserializeOwned;
use std::fmt;
use sundog_types::quote::quote;

/// The decoded content of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    /// The text, with `\n` between lines.
    pub text: String,
    /// Whether U+FFFD stands in it for bytes that could not be decoded. In a comment, they do no harm.
    pub is_lossy: bool,
}

/// A place in a text. Both numbers count from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pub line: usize,
    /// The character in it.
    pub column: usize,
}

impl Text {
    pub fn decode(bytes: &[u8]) -> Self {
        let (text, _, is_lossy) = encoding_rs::UTF_8.decode(bytes);
        Self {
            text: text.replace("\r\n", "\n"),
            is_lossy,
        }
    }

    /// The offsets in the text at which bytes could not be decoded.
    pub fn undecoded(&self) -> impl Iterator<Item = usize> {
        self.text
            .match_indices(char::REPLACEMENT_CHARACTER)
            .map(|(at, _)| at)
            .filter(|_| self.is_lossy)
    }

    /// Parses the text as TOML.
    ///
    /// # Errors
    /// With the place and the cause. The parser's own message would print the whole line, which may hold a secret.
    pub fn toml<T: DeserializeOwned>(&self) -> Result<T, String> {
        toml::from_str(&self.text).map_err(|error| {
            format!(
                "{}: {}",
                self.place(error.span().unwrap_or_default().start),
                quote(error.message())
            )
        })
    }

    /// The place of a byte in the text.
    pub fn place(&self, at: usize) -> Place {
        let before = self.text.get(..at).unwrap_or(&self.text);
        let line = before.rsplit('\n').next().unwrap_or_default();
        Place {
            line: before.matches('\n').count() + 1,
            column: line.chars().count() + 1,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &str = "key = \"Zürich €\"\n# 東京\n";

    #[test]
    fn every_usual_way_to_save_a_text_gives_the_same_text() {
        let marked = format!("\u{FEFF}{SAMPLE}");
        let saved = [
            SAMPLE.as_bytes().to_vec(),
            SAMPLE.replace('\n', "\r\n").into_bytes(),
            marked.as_bytes().to_vec(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for bytes in saved {
            assert_eq!(
                Text::decode(&bytes),
                Text {
                    text: SAMPLE.to_owned(),
                    is_lossy: false
                },
                "{bytes:02X?}"
            );
        }
    }

    #[test]
    fn bytes_of_another_encoding_are_found_at_their_place() {
        let windows_1252 = Text::decode(b"a = 1\r\n\r\nb = \"caf\xE9\"\r\n");
        let places = Vec::from_iter(windows_1252.undecoded().map(|at| windows_1252.place(at)));
        assert_eq!(places, [Place { line: 3, column: 9 }]);
        assert_eq!(
            Text::decode("\u{FFFD}".as_bytes()).undecoded().next(),
            None,
            "this one is in the file"
        );
    }

    #[test]
    fn a_place_counts_characters_and_not_bytes() {
        let text = Text::decode("é = 1\nüü x".as_bytes());
        assert_eq!(text.place(0), Place { line: 1, column: 1 });
        assert_eq!(
            text.place(text.text.find('x').expect("it is there")).to_string(),
            "line 2, column 4"
        );
        assert_eq!(text.place(1_000).line, 2, "what is behind the end is at the end");
    }
}
