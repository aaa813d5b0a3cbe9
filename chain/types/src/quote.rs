//! Makes text from a user's file or from a server safe to put into a message, which terminals interpret and CI logs keep.

use solana_keypair::Keypair;
use solana_signature::Signature;

/// A quotation is cut after this many characters.
const CHARS_MAX: usize = 400;
/// The same for a line of a whole message. None of ours is nearly as long.
const LINE_CHARS_MAX: usize = 1_500;
/// The rest of a text is not even searched for secrets. It is far enough that none of it can be shown.
const SCANNED_BYTES_MAX: usize = 64 << 10;
/// A keypair file has 64 numbers and a seed has 32. A list this long may be what is left of either.
const KEY_NUMBERS_MIN: usize = 16;
const MASK: &str = "***";

/// Quotes foreign text as one short line, without control characters, secret keys, or the credentials in URLs.
#[must_use]
pub fn quote(text: &str) -> String {
    quote_without(text, &[])
}

/// The same, and also masks these secrets, such as an API key that a server may repeat.
#[must_use]
pub fn quote_without(text: &str, secrets: &[String]) -> String {
    let mut text = text[..text.floor_char_boundary(SCANNED_BYTES_MAX)].to_owned();
    // One secret may contain another.
    let mut secrets = Vec::from_iter(secrets.iter().filter(|secret| !secret.is_empty()));
    while let Some(longest) = (0..secrets.len()).max_by_key(|index| secrets[*index].len()) {
        text = text.replace(secrets.swap_remove(longest), MASK);
    }

    let text = mask_keys(&printable(&text));
    shortened(
        &Vec::from_iter(text.trim().split(' ').map(mask_url)).join(" "),
        CHARS_MAX,
    )
}

/// Cleans a whole message, which keeps its lines and URLs. Libraries put foreign text into their errors without asking.
#[must_use]
pub fn scrub(message: &str) -> String {
    let message = mask_keys(&printable_lines(message));
    Vec::from_iter(message.split('\n').map(|line| shortened(line, LINE_CHARS_MAX))).join("\n")
}

/// Replaces each control character with a space, so that the text is one line and cannot steer a terminal.
#[must_use]
pub fn printable(text: &str) -> String {
    text.replace(is_unprintable, " ")
}

/// The same for a text that keeps its newlines and tabs.
#[must_use]
pub fn printable_lines(text: &str) -> String {
    text.replace(|letter| is_unprintable(letter) && !matches!(letter, '\n' | '\t'), " ")
}

/// XML forbids the two noncharacters, like most control characters.
fn is_unprintable(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{fffe}' | '\u{ffff}')
}

fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

fn mask_keys(text: &str) -> String {
    let is_keypair = |word: &str| {
        // A signature has the same length, but its second half is not the public key of its first.
        word.parse::<Signature>()
            .is_ok_and(|bytes| Keypair::try_from(bytes.as_ref()).is_ok())
    };
    let is_key_list =
        |list: &str| list.split(',').filter(|item| item.trim().parse::<u8>().is_ok()).count() >= KEY_NUMBERS_MIN;

    let text = mask_runs(text, |letter| letter.is_ascii_alphanumeric(), is_keypair);
    mask_runs(
        &text,
        |letter| letter.is_ascii_digit() || matches!(letter, ',' | ' '),
        is_key_list,
    )
}

/// Masks each longest run of the given letters that is a secret. A list of numbers counts only inside brackets, since
/// our own messages list nodes and slots.
fn mask_runs(text: &str, is_part: impl Fn(char) -> bool, is_secret: impl Fn(&str) -> bool) -> String {
    let mut masked = String::with_capacity(text.len());
    for piece in text.split_inclusive(|letter| !is_part(letter)) {
        let run = piece.trim_end_matches(|letter| !is_part(letter));
        let may_be_secret = !run.contains(',') || masked.ends_with('[');
        masked.push_str(if may_be_secret && is_secret(run) { MASK } else { run });
        masked.push_str(&piece[run.len()..]);
    }
    masked
}

/// Keeps only the scheme and host of a URL. Providers put their keys into the user, the path or the query, whereas a
/// link to this machine, such as the dashboard's, is only useful whole.
fn mask_url(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else {
        return word.to_owned();
    };
    let url = rest.trim_end_matches(['"', '\'', '`', ')', ',', ';', '.']);
    let authority = url.split(['/', '?', '#']).next().unwrap_or_default();
    let is_local = authority.starts_with("127.0.0.1:") && !url.contains('?');
    if !url.contains('@') && (is_local || url.len() <= authority.len() + 1) {
        return word.to_owned();
    }

    // An unescaped slash in a password would leave the user where the host belongs.
    let shown = if url.contains('@') {
        MASK.to_owned()
    } else {
        format!("{authority}/{MASK}")
    };
    format!("{scheme}://{shown}{}", &rest[url.len()..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use solana_signer::Signer as _;

    #[test]
    fn a_secret_key_is_masked_in_each_form_and_a_signature_is_not() {
        let keypair = Keypair::new_from_array([7; 32]);
        let (numbers, base58) = (format!("{:?}", keypair.to_bytes()), keypair.to_base58_string());
        for clean in [quote, scrub] {
            assert_eq!(clean(&format!("found {numbers} at 1")), "found [***] at 1");
            assert_eq!(clean(&numbers.replace(' ', "")[..60]), "[***");
            assert_eq!(
                clean(&format!("string \"{base58}\", expected")),
                "string \"***\", expected"
            );

            let public = format!("{} of {} [1, 2]", keypair.sign_message(b""), keypair.pubkey());
            assert_eq!(clean(&public), public);
        }
        let nodes = format!("nodes {}", &numbers[1..90]);
        assert_eq!(scrub(&nodes), nodes);
    }

    #[test]
    fn control_characters_become_spaces() {
        let text = "a\x1b[2J\0\u{ffff}é\n\tb";
        assert_eq!(
            [printable(text), printable_lines(text)],
            ["a [2J  é  b", "a [2J  é\n\tb"]
        );
    }

    #[test]
    fn a_url_keeps_only_its_host() {
        for (text, quoted) in [
            (
                "\"https://rpc.example/v2/KEY\", expected",
                "\"https://rpc.example/***\", expected",
            ),
            ("wss://rpc.example?api-key=KEY", "wss://rpc.example/***"),
            ("postgres://me:pass/word@db/name", "postgres://***"),
            (
                "see http://127.0.0.1:8902/tx/1 or https://example.com/.",
                "see http://127.0.0.1:8902/tx/1 or https://example.com/.",
            ),
        ] {
            assert_eq!(quote(text), quoted);
        }
    }

    #[test]
    fn a_secret_that_contains_another_is_masked_whole() {
        assert_eq!(
            quote_without("bad abcdef!", &["abc".into(), String::new(), "abcdef".into()]),
            "bad ***!"
        );
    }

    proptest! {
        #[test]
        fn any_text_becomes_one_short_line(text in any::<String>(), times in 1..5_000_usize) {
            let quoted = quote(&format!("{text}\x1b\n").repeat(times));
            prop_assert!(quoted.chars().count() <= CHARS_MAX + 1 && !quoted.contains(char::is_control));
        }
    }
}
