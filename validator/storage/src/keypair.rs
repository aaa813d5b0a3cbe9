//! Keypairs in the forms that people have: Solana's JSON, the base58 of wallets, seeds. No error shows any part of a
//! secret.

use crate::text::Text;
use serde_json::Value;
use solana_keypair::Keypair;
use solana_signer::Signer as _;

/// Bytes of a seed, from which the rest is derived, and of a public key.
const SEED: usize = 32;
/// Bytes of a seed with its public key.
const PAIR: usize = 64;
/// The most characters that 64 bytes take in base58. Longer texts are not decoded, since that takes time quadratic in
/// their length.
const BASE58_MAX: usize = 88;
/// How many words a seed phrase has.
const PHRASE_WORDS: std::ops::RangeInclusive<usize> = 12..=24;
/// The remedy where nothing in the file can be saved.
const MAKE: &str = "use another file, or create a keypair with `sundog keygen`";

/// Why a text is not a keypair, and what to do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoKeypair {
    /// The file is empty.
    #[error("it is empty; {MAKE}")]
    Empty,
    /// It is binary, or text in an unknown encoding.
    #[error("it is not text: some of its bytes are not UTF-8; {MAKE}")]
    Binary,
    /// The list of numbers is cut off.
    #[error("its array of numbers is truncated; copy the whole file again")]
    CutOff,
    /// The list is not JSON.
    #[error("its array of numbers is not valid JSON; copy the file again, unmodified")]
    Malformed,
    /// An entry of the list, counted from 1, is not a byte.
    #[error("entry {0} of its array is not an integer from 0 to 255; copy the file again, unmodified")]
    NoByte(usize),
    /// The list has neither the length of a seed nor that of a pair.
    #[error("it has {0} numbers, but a keypair has 64 and a seed has 32; copy the whole file again")]
    Count(usize),
    /// The public key belongs to another secret.
    #[error(
        "its public key (the last 32 bytes) does not match its secret key (the first 32); copy the file again, or keep \
         only the first 32 if you know they are correct"
    )]
    Halves,
    /// It is 32 bytes in base58, which is a public key.
    #[error(
        "it is only a public key, and signing needs the secret key; use the keypair file, or the private key that the \
         wallet exports (64 bytes in base58)"
    )]
    Public,
    /// It is a seed phrase.
    #[error(
        "it is a seed phrase, from which different wallets derive different keys; export the private key from the \
         wallet, or write a keypair file with `solana-keygen recover`"
    )]
    Phrase,
    /// It has no known format.
    #[error("it is neither an array of 64 numbers, as written by Solana's tools, nor a private key in base58; {MAKE}")]
    Unknown,
}

/// Reads a keypair.
///
/// # Errors
/// If it is not a keypair; the error says what it is instead.
pub fn parse(bytes: &[u8]) -> Result<Keypair, NoKeypair> {
    let Text { text, is_lossy } = Text::decode(bytes);
    if is_lossy {
        return Err(NoKeypair::Binary);
    }
    let text = text.trim();
    let quoted = ['"', '\'']
        .into_iter()
        .find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    let text = quoted.unwrap_or(text).trim();
    if text.is_empty() {
        return Err(NoKeypair::Empty);
    }
    if text.starts_with('[') {
        from_bytes(&list(text)?)
    } else {
        from_base58(text)
    }
}

/// The parser's own messages are left out, because they quote the values.
fn list(text: &str) -> Result<Vec<u8>, NoKeypair> {
    let entries: Vec<Value> = serde_json::from_str(text).map_err(|error| {
        if error.is_eof() {
            NoKeypair::CutOff
        } else {
            NoKeypair::Malformed
        }
    })?;
    let byte = |entry: &Value| u8::try_from(entry.as_u64()?).ok();
    entries
        .iter()
        .zip(1..)
        .map(|(entry, number)| byte(entry).ok_or(NoKeypair::NoByte(number)))
        .collect()
}

fn from_bytes(bytes: &[u8]) -> Result<Keypair, NoKeypair> {
    let seed = bytes
        .first_chunk::<SEED>()
        .filter(|_| bytes.len() == SEED || bytes.len() == PAIR);
    let keypair = Keypair::new_from_array(*seed.ok_or(NoKeypair::Count(bytes.len()))?);
    if bytes.len() == PAIR && keypair.pubkey().as_ref() != &bytes[SEED..] {
        return Err(NoKeypair::Halves);
    }
    Ok(keypair)
}

fn from_base58(text: &str) -> Result<Keypair, NoKeypair> {
    let words = text
        .split_whitespace()
        .filter(|word| word.chars().all(char::is_alphabetic))
        .count();
    if words == text.split_whitespace().count() && PHRASE_WORDS.contains(&words) {
        return Err(NoKeypair::Phrase);
    }
    if text.len() > BASE58_MAX {
        return Err(NoKeypair::Unknown);
    }
    match bs58::decode(text).into_vec() {
        Ok(bytes) if bytes.len() == PAIR => from_bytes(&bytes),
        Ok(bytes) if bytes.len() == SEED => Err(NoKeypair::Public),
        _ => Err(NoKeypair::Unknown),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> Keypair {
        Keypair::new_from_array([5; 32])
    }

    fn numbers(bytes: &[u8]) -> String {
        serde_json::to_string(bytes).expect("numbers serialise")
    }

    #[test]
    fn every_way_in_which_a_key_is_kept_gives_the_same_key() {
        let json = numbers(&key().to_bytes());
        let base58 = key().to_base58_string();
        let wide: Vec<u8> = [0xFEFF]
            .into_iter()
            .chain(json.encode_utf16())
            .flat_map(u16::to_le_bytes)
            .collect();
        let kept = [
            json.clone().into_bytes(),
            format!("\u{FEFF}{json}\r\n").into_bytes(),
            wide,
            format!("[\n  {}\n]\n", json[1..json.len() - 1].replace(',', ",\r\n  ")).into_bytes(),
            numbers(&[5; 32]).into_bytes(),
            base58.clone().into_bytes(),
            format!("\"{base58}\"\n").into_bytes(),
            format!(" '{base58}' ").into_bytes(),
        ];
        for bytes in kept {
            let read = parse(&bytes).unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&bytes)));
            assert_eq!(read.pubkey(), key().pubkey());
        }
    }

    #[test]
    fn what_is_no_keypair_is_told_apart_and_has_a_remedy() {
        let pair = key().to_bytes();
        let mut mixed = pair;
        mixed[40] ^= 1;
        let json = numbers(&pair);
        let phrase = ["abandon"; 12].join(" ");
        let cases = [
            (String::new(), NoKeypair::Empty),
            (" \r\n".into(), NoKeypair::Empty),
            ("\"\"".into(), NoKeypair::Empty),
            (json[..json.len() / 2].into(), NoKeypair::CutOff),
            (json.replacen(",5", ",256", 1), NoKeypair::NoByte(2)),
            (json.replacen(",5", ",-5", 1), NoKeypair::NoByte(2)),
            (json.replacen(",5", ",", 1), NoKeypair::Malformed),
            (numbers(&pair[..63]), NoKeypair::Count(63)),
            ("[]".into(), NoKeypair::Count(0)),
            (numbers(&mixed), NoKeypair::Halves),
            (bs58::encode(mixed).into_string(), NoKeypair::Halves),
            (key().pubkey().to_string(), NoKeypair::Public),
            (phrase, NoKeypair::Phrase),
            ("{\"secret\": 5}".into(), NoKeypair::Unknown),
            ("-----BEGIN PRIVATE KEY-----".into(), NoKeypair::Unknown),
        ];
        for (text, expected) in cases {
            let error = parse(text.as_bytes()).expect_err(&text);
            assert_eq!(error, expected, "{text}");
            assert!(error.to_string().contains("; "), "`{error}` has no remedy");
        }
        assert_eq!(
            parse(&pair).expect_err("bytes").to_string().split(':').next(),
            Some("it is not text")
        );
    }
}
