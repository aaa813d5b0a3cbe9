//! Live views: each page is drawn over the one before.

use std::io::{self, IsTerminal as _, Write};
use textwrap::{Options, WordSplitter};

/// A name at the left of a line may take one part in this many of it; otherwise the rest is not folded beside the name.
const HANG_SHARE: usize = 3;

/// The space that a page has.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    /// Number of lines, roughly.
    pub lines: usize,
    /// Characters in a line.
    pub columns: usize,
}

impl Room {
    /// No limit at all.
    pub const WHOLE: Self = Self {
        lines: usize::MAX,
        columns: usize::MAX,
    };
}

/// Where pages are drawn. On a terminal, each page replaces the one before and is no higher than the terminal, so that
/// nothing scrolls away; elsewhere pages follow each other in full.
#[derive(Clone, Copy, Debug)]
pub struct Screen {
    /// Lines and columns of the terminal; `None` if it is not one.
    size: Option<(usize, usize)>,
}

impl Screen {
    /// The screen of standard output, with its current size.
    pub fn now() -> Self {
        let size = || console::Term::stdout().size();
        let size = io::stdout().is_terminal().then(size);
        Self {
            size: size.map(|(lines, columns)| (lines.into(), columns.into())),
        }
    }

    /// A page for a view that is drawn once, which may be longer than the terminal.
    pub fn once(&self, page: impl Fn(Room) -> String) -> String {
        self.wrapped(&page(Room {
            lines: usize::MAX,
            columns: self.columns(),
        }))
        .join("\n")
    }

    /// Characters that fit in a line. The last column stays free: terminals differ in where the cursor is after writing
    /// to it.
    pub fn columns(&self) -> usize {
        self.size
            .map_or(usize::MAX, |(_, columns)| columns.saturating_sub(1).max(1))
    }

    /// A page that fits. `page` makes one with about the given number of lines, or fewer; lines that are too wide take
    /// several.
    pub fn fit(&self, page: impl Fn(Room) -> String) -> String {
        let mut lines = self.lines();
        loop {
            let page = page(Room {
                lines,
                columns: self.columns(),
            });
            let over = self.wrapped(&page).len().saturating_sub(self.lines());
            if over == 0 || over >= lines {
                return page;
            }
            lines -= over;
        }
    }

    pub fn draw(&self, page: &str, out: &mut impl Write) -> io::Result<()> {
        if self.size.is_none() {
            writeln!(out, "{}", page.trim_end())?;
            return out.flush();
        }
        let mut lines = self.wrapped(page);
        if lines.len() > self.lines() {
            lines.truncate(self.lines() - 1);
            lines.push("more lines than the terminal has".to_owned());
        }
        // Cursor to the top left, each line over the old one, then the rest of the screen is cleared: this way nothing
        // flickers.
        out.write_all(b"\x1b[H")?;
        for line in lines {
            writeln!(out, "{line}\x1b[K")?;
        }
        out.write_all(b"\x1b[J")?;
        out.flush()
    }

    /// Number of lines that it can show; the cursor stands below them.
    fn lines(&self) -> usize {
        self.size
            .map_or(usize::MAX, |(lines, _)| lines.saturating_sub(1).max(1))
    }

    fn wrapped(&self, page: &str) -> Vec<String> {
        page.trim_end()
            .lines()
            .flat_map(|line| folded(line, self.columns()))
            .collect()
    }
}

/// Splits a line between words into pieces of this width. Text beside a name at the left stays beside it.
pub fn folded(line: &str, width: usize) -> Vec<String> {
    let line = line.trim_end();
    let beside = beside(&Vec::from_iter(line.chars())).filter(|column| *column <= width / HANG_SHARE);
    let indent = " ".repeat(beside.unwrap_or_default());
    let options = Options::new(width)
        .word_splitter(WordSplitter::NoHyphenation)
        .subsequent_indent(&indent);
    textwrap::wrap(line, options).into_iter().map(String::from).collect()
}

/// The column where the text after a name and at least two spaces begins.
fn beside(line: &[char]) -> Option<usize> {
    let name = line.iter().position(|letter| *letter != ' ')?;
    let gap = name + line[name..].windows(2).position(|pair| pair == [' ', ' '])?;
    Some(gap + line[gap..].iter().position(|letter| *letter != ' ')?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(size: Option<(usize, usize)>, page: &str) -> String {
        let mut out = Vec::new();
        Screen { size }.draw(page, &mut out).expect("memory takes it");
        String::from_utf8(out).expect("text")
    }

    #[test]
    fn a_page_that_fits_is_drawn_over_the_last_one() {
        assert_eq!(
            drawn(Some((3, 80)), "one\ntwo\n\n"),
            "\x1b[Hone\x1b[K\ntwo\x1b[K\n\x1b[J"
        );
    }

    #[test]
    fn nothing_scrolls_and_a_line_that_is_too_wide_goes_on_in_the_next() {
        let text = drawn(
            Some((5, 34)),
            "one that is longer than a terminal of thirty-four\nb\nc\nd\n",
        );
        let expected = [
            "\x1b[Hone that is longer than a\x1b[K",
            "terminal of thirty-four\x1b[K",
            "b\x1b[K",
            "more lines than the terminal has\x1b[K",
            "\x1b[J",
        ];
        assert_eq!(text, expected.join("\n"));
    }

    #[test]
    fn a_line_is_folded_between_words_beside_its_name() {
        let check = |line: &str, width, expected: &[&str]| assert_eq!(folded(line, width), expected);
        check("short", 9, &["short"]);
        check("one two three", 9, &["one two", "three"]);
        check("one  two three four", 15, &["one  two three", "     four"]);
        check("a name that is long  two", 12, &["a name that", "is long  two"]);
        check("0123456789 x", 4, &["0123", "4567", "89 x"]);
        check("a  0123456789", 9, &["a  012345", "   6789"]);
        check("", 9, &[""]);
        check("any", usize::MAX, &["any"]);
    }

    #[test]
    fn where_there_is_no_terminal_pages_are_whole() {
        let long = "x".repeat(500) + &"\ny".repeat(100);
        assert_eq!(drawn(None, &long), long.clone() + "\n");
        assert_eq!(
            Screen { size: None }.fit(|room| room.lines.to_string()),
            usize::MAX.to_string()
        );
    }

    #[test]
    fn a_page_is_made_lower_until_it_fits_with_its_wide_lines() {
        let screen = Screen { size: Some((11, 9)) };
        // Every third line takes up two.
        let page = |room: Room| {
            (0..room.lines)
                .map(|n| if n % 3 == 0 { "0123456789\n" } else { "x\n" })
                .collect()
        };
        let fitting: String = screen.fit(page);
        let height = screen.wrapped(&fitting).len();
        assert!((8..=10).contains(&height), "{height}: {fitting}");
        // A page that cannot be made shorter is cut when it is drawn.
        let stubborn = screen.fit(|_| "x\n".repeat(30));
        assert_eq!(stubborn.lines().count(), 30);
    }
}
