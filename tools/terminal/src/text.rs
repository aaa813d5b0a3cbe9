//! Formats text for help pages and reports.

use textwrap::{Options, WordSplitter};

/// Fills lines of at most `columns` with the words of a text. A longer word gets a line of its own, so that it can be
/// copied. Every line but the first starts with `indent`.
pub fn wrapped(text: &str, columns: usize, indent: &str) -> Vec<String> {
    let words = Vec::from_iter(text.split_whitespace());
    if words.is_empty() {
        return Vec::new();
    }

    let options = Options::new(columns)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation)
        .subsequent_indent(indent);
    textwrap::wrap(&words.join(" "), options)
        .into_iter()
        .map(String::from)
        .collect()
}

/// Escapes text for an XML or HTML element, or for an attribute in double quotes. Control characters are left alone.
pub fn escape_xml(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_measured_in_columns_with_their_indent() {
        assert_eq!(wrapped("é é un-breakable\n a", 3, ""), ["é é", "un-breakable", "a"]);
        assert_eq!(wrapped("a b c d", 3, " "), ["a b", " c", " d"]);
        assert!(wrapped(" ", 3, "").is_empty());
    }
}
