//! Text as people save it: UTF-8 or UTF-16, with or without a byte-order mark, with any line endings.
//!
//! Other encodings do not say which they are. Their plain letters and digits are read correctly. The rest is kept as
//! [`Text::unread`], for callers that know whether it matters.

use std::fmt;

/// How many bytes are shown of those that are not text.
const SHOWN: usize = 8;

/// A text, and the parts of it that could not be read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Text {
    /// The text, with `\n` between lines. U+FFFD stands for what could not be read.
    pub text: String,
    /// What could not be read, in the order of the text.
    pub unread: Vec<Unread>,
}

/// Bytes that are not text in the file's encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unread {
    /// Where its U+FFFD begins in the text.
    pub at: usize,
    pub bytes: Vec<u8>,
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
        let (text, unread) = match bytes {
            [0xEF, 0xBB, 0xBF, rest @ ..] => utf8(rest),
            [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes),
            [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes),
            // The files of this program begin with an ASCII character, so in UTF-16 the other half of the first
            // character is zero.
            [1..=u8::MAX, 0, ..] => utf16(bytes, u16::from_le_bytes),
            [0, 1..=u8::MAX, ..] => utf16(bytes, u16::from_be_bytes),
            _ => utf8(bytes),
        };
        Self { text, unread }.with_plain_ends()
    }

    /// Turns all line endings into `\n`, and removes what old editors and fixed lengths leave after the last line.
    fn with_plain_ends(mut self) -> Self {
        let end = self.text.trim_end_matches(|letter: char| matches!(letter, '\0' | '\x1A') || letter.is_whitespace());
        let ends_with_line = self.text[end.len()..].contains(['\n', '\r']);
        let mut text = String::with_capacity(end.len() + 1);
        let mut unread = self.unread.drain(..).peekable();
        let mut kept = Vec::new();
        let mut letters = end.char_indices().peekable();
        while let Some((at, letter)) = letters.next() {
            if let Some(here) = unread.next_if(|unread| unread.at == at) {
                kept.push(Unread { at: text.len(), ..here });
            }
            match letter {
                '\r' if letters.peek().is_some_and(|(_, next)| *next == '\n') => {}
                '\r' => text.push('\n'),
                letter => text.push(letter),
            }
        }
        if ends_with_line {
            text.push('\n');
        }
        Self { text, unread: kept }
    }

    /// The place of a byte in the text.
    pub fn place(&self, at: usize) -> Place {
        let before = self.text.get(..at).unwrap_or(&self.text);
        let line = before.rsplit('\n').next().unwrap_or_default();
        Place { line: before.matches('\n').count() + 1, column: line.chars().count() + 1 }
    }
}

fn utf8(bytes: &[u8]) -> (String, Vec<Unread>) {
    let (mut text, mut unread) = (String::with_capacity(bytes.len()), Vec::new());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        if !chunk.invalid().is_empty() {
            unread.push(Unread { at: text.len(), bytes: chunk.invalid().to_vec() });
            text.push(char::REPLACEMENT_CHARACTER);
        }
    }
    (text, unread)
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> (String, Vec<Unread>) {
    let (units, rest) = bytes.as_chunks::<2>();
    let (mut text, mut unread) = (String::with_capacity(units.len()), Vec::new());
    for letter in char::decode_utf16(units.iter().map(|bytes| unit(*bytes))) {
        if let Err(lone) = &letter {
            unread.push(Unread { at: text.len(), bytes: lone.unpaired_surrogate().to_be_bytes().to_vec() });
        }
        text.push(letter.unwrap_or(char::REPLACEMENT_CHARACTER));
    }
    // Half a character is left over if another program has appended a line ending of one byte.
    if rest.iter().any(|byte| !matches!(byte, 0 | b'\n')) {
        unread.push(Unread { at: text.len(), bytes: rest.to_vec() });
        text.push(char::REPLACEMENT_CHARACTER);
    }
    (text, unread)
}

impl fmt::Display for Unread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.bytes.len() == 1 { "the byte" } else { "the bytes" })?;
        self.bytes.iter().take(SHOWN).try_for_each(|byte| write!(f, " {byte:02X}"))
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

    fn plain(text: &str) -> Text {
        Text { text: text.into(), unread: Vec::new() }
    }

    /// The text in UTF-16, after a byte-order mark if one is wanted.
    fn wide(text: &str, marked: bool, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        let mark = marked.then_some(0xFEFF);
        mark.into_iter().chain(text.encode_utf16()).flat_map(bytes).collect()
    }

    #[test]
    fn every_way_to_save_a_text_gives_the_same_text() {
        let saved = [
            SAMPLE.as_bytes().to_vec(),
            [b"\xEF\xBB\xBF", SAMPLE.as_bytes()].concat(),
            wide(SAMPLE, true, u16::to_le_bytes),
            wide(SAMPLE, true, u16::to_be_bytes),
            wide(SAMPLE, false, u16::to_le_bytes),
            wide(SAMPLE, false, u16::to_be_bytes),
            SAMPLE.replace('\n', "\r\n").into_bytes(),
            SAMPLE.replace('\n', "\r").into_bytes(),
            (SAMPLE.to_owned() + "\0\0\0").into_bytes(),
            (SAMPLE.to_owned() + "  \n\n\x1A").into_bytes(),
        ];
        for bytes in saved {
            assert_eq!(Text::decode(&bytes), plain(SAMPLE), "{bytes:02X?}");
        }
        assert_eq!(Text::decode(b""), plain(""));
        assert_eq!(Text::decode(b"no line end"), plain("no line end"));
    }

    #[test]
    fn what_is_in_another_encoding_is_marked_at_its_place() {
        // Windows-1252, with line ends of two bytes before it.
        let text = Text::decode(b"a = 1\r\n\r\nb = \"caf\xE9\"\r\n");
        assert_eq!(text.text, "a = 1\n\nb = \"caf\u{FFFD}\"\n");
        let unread = &text.unread[0];
        assert_eq!((text.unread.len(), unread.to_string().as_str()), (1, "the byte E9"));
        assert_eq!(text.place(unread.at), Place { line: 3, column: 9 });
        // The first half of a pair in UTF-16, alone.
        let lone = Text::decode(b"\xFF\xFEa\0\x00\xD8b\0");
        assert_eq!((lone.text.as_str(), lone.unread[0].to_string().as_str()), ("a\u{FFFD}b", "the bytes D8 00"));
        assert_eq!(Text::decode(b"\xFF\xFEa\0b").unread.len(), 1, "half a character");
    }

    #[test]
    fn a_place_counts_characters_and_not_bytes() {
        let text = plain("é = 1\nüü x");
        assert_eq!(text.place(0), Place { line: 1, column: 1 });
        assert_eq!(text.place(text.text.find('x').expect("it is there")).to_string(), "line 2, column 4");
        assert_eq!(text.place(1_000).line, 2, "what is behind the end is at the end");
    }
}
