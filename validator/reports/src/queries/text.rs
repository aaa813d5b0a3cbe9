//! Formats the counts in a reply.

use std::fmt::Display;

/// A number with its noun, as in "1 seed", "2 seeds" and "2 crashes".
pub fn counted(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    let ending = match noun {
        _ if number == "1" => "",
        _ if noun.ends_with("ch") || noun.ends_with("sh") => "es",
        _ => "s",
    };
    format!("{number} {noun}{ending}")
}

/// A number with commas between its thousands.
#[must_use]
pub fn grouped(number: u64) -> String {
    if number < 1_000 {
        number.to_string()
    } else {
        format!("{},{:03}", grouped(number / 1_000), number % 1_000)
    }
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
}
