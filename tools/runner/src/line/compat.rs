//! The reports of earlier releases hold only printed lines, which `sundog merge` reads back.

use super::Line;

impl From<String> for Line {
    fn from(printed: String) -> Self {
        for variant in [Self::Result, Self::Fix, Self::Repeat] {
            if let Some(text) = printed.strip_prefix(&variant(String::new()).to_string()) {
                return variant(text.to_owned());
            }
        }
        Self::Other(printed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_cause_is_read_and_written_back_unchanged() {
        let stored = ["test     fix it", "result   paid twice", "fix      retry", "repeat   sundog test"];
        let lines = stored.map(|line| Line::from(line.to_owned()));
        assert!(matches!(lines, [Line::Other(_), Line::Result(_), Line::Fix(_), Line::Repeat(_)]));
        assert_eq!(lines.map(String::from), stored);
    }
}
