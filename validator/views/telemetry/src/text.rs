//! Formats text for reports: plurals, word wrapping and XML escapes.

pub use sundog_queries::text::counted;

/// Splits a text between words into lines of at most `columns` characters. A longer word gets a line of its own.
pub fn wrapped(text: &str, columns: usize) -> Vec<String> {
    wrapped_with_indent(text, columns, "")
}

/// Like [`wrapped`], and starts every line but the first with `indent`.
pub fn wrapped_with_indent(text: &str, columns: usize, indent: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < columns => *line += &format!(" {word}"),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Escapes text for an XML or HTML element, or for an attribute in double quotes. Control characters are left alone.
pub fn escape_xml(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        let phrases = [(1, "seed"), (0, "seed"), (11, "path"), (1, "crash"), (2, "switch")];
        let phrases = phrases.map(|(number, noun)| counted(number, noun));
        assert_eq!(phrases, ["1 seed", "0 seeds", "11 paths", "1 crash", "2 switches"]);
    }

    #[test]
    fn lines_are_measured_in_characters_with_their_indent() {
        assert_eq!(wrapped("é é unbreakable a", 3), ["é é", "unbreakable", "a"]);
        assert_eq!(wrapped_with_indent("a b c d", 3, " "), ["a b", " c", " d"]);
    }
}
