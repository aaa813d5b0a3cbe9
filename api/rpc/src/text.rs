//! JSON output, written in pieces that count against the budget until they are sent.

use crate::{
    budget::{Charge, Purse},
    error::RpcError,
};
use base64::{
    Engine as _,
    engine::{Simd, general_purpose::PAD},
};
use bytes::Bytes;
use serde::Serialize;
use std::{
    collections::VecDeque,
    io,
    sync::{Arc, LazyLock, Weak},
};
use sundog_types::Pubkey;

/// The longest piece, in bytes: long enough that writing one costs more than handing it over, short enough that memory
/// is freed soon after it is sent.
const PIECE_BYTES: usize = 64 << 10;
/// The memory that a text takes at first, in bytes: most answers are shorter.
const FIRST_BYTES: usize = 512;
/// How much a text grows by when it is written beyond the budget, in bytes.
const MUST_BYTES: usize = 4 << 10;
/// Shared texts of up to this many bytes are copied: a piece of their own would cost more.
const COPIED_BYTES: usize = 1 << 10;
/// The bytes that are encoded in base64 at a time. It is a multiple of three, so only the last part is padded.
const BASE64_PART_BYTES: usize = 768;

static BASE64: LazyLock<Simd> = LazyLock::new(|| Simd::standard(PAD));

/// A finished text.
#[derive(Clone, Debug, Default)]
pub struct Text {
    pieces: VecDeque<Bytes>,
    bytes: usize,
}

/// Texts are equal if their bytes are, however those are split into pieces.
impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        self.to_vec() == other.to_vec()
    }
}

impl Eq for Text {}

impl Text {
    /// Its length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.bytes
    }

    /// Whether it is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Takes out the next piece. Its share of the budget is freed once it is dropped.
    pub fn next_piece(&mut self) -> Option<Bytes> {
        let piece = self.pieces.pop_front()?;
        self.bytes -= piece.len();
        Some(piece)
    }

    /// Puts back the unsent part of the piece that was taken out last.
    pub fn put_back(&mut self, piece: Bytes) {
        self.bytes += piece.len();
        self.pieces.push_front(piece);
    }

    /// Adds a piece at the end.
    pub fn push(&mut self, piece: Bytes) {
        self.bytes += piece.len();
        self.pieces.push_back(piece);
    }

    /// Adds the pieces of another text at the end, without copying them.
    pub fn append(&mut self, other: &Self) {
        other.pieces.iter().for_each(|piece| self.push(piece.clone()));
    }

    /// All of it in one piece.
    #[must_use]
    pub fn to_vec(&self) -> Vec<u8> {
        self.pieces.iter().flat_map(|piece| piece.iter().copied()).collect()
    }
}

/// A piece and its charge against the budget.
struct Charged {
    bytes: Vec<u8>,
    _charge: Charge,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Writes a text for a reader; the text is charged to the reader's purse as it grows.
#[derive(Debug)]
pub(crate) struct Writer {
    purse: Arc<Purse>,
    /// Expires once nobody waits for the text any more.
    wanted: Weak<()>,
    done: Text,
    open: Vec<u8>,
    /// The memory that the next open piece takes at first, in bytes.
    first: usize,
    charge: Option<Charge>,
    refused: bool,
    /// Whether text is currently written even beyond the budget.
    must: bool,
}

impl Writer {
    /// An empty text for a reader who waits for as long as `wanted` lives.
    #[must_use]
    pub(crate) fn new(purse: &Arc<Purse>, wanted: Weak<()>) -> Self {
        let (purse, done, open) = (Arc::clone(purse), Text::default(), Vec::new());
        Self {
            purse,
            wanted,
            done,
            open,
            first: FIRST_BYTES,
            charge: None,
            refused: false,
            must: false,
        }
    }

    /// Whether somebody still waits for the text. Long work checks this from time to time, and stops if not.
    #[must_use]
    pub(crate) fn is_wanted(&self) -> bool {
        self.wanted.strong_count() > 0
    }

    /// Charges memory that is only needed while the text is written.
    ///
    /// # Errors
    /// If that would leave too little for others.
    pub(crate) fn borrow(&self, bytes: usize) -> Result<Charge, RpcError> {
        self.purse.take(bytes).ok_or_else(RpcError::over_budget)
    }

    /// Its length so far, in bytes.
    #[must_use]
    pub(crate) fn len(&self) -> usize {
        self.done.bytes + self.open.len()
    }

    /// Whether nothing has been written.
    #[must_use]
    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Adds text that is JSON already.
    ///
    /// # Errors
    /// If the text has become too long for the budget, or nobody waits for it any more.
    #[inline]
    pub(crate) fn raw(&mut self, text: &str) -> Result<(), RpcError> {
        io::Write::write_all(self, text.as_bytes()).map_err(|_| RpcError::over_budget())
    }

    /// Adds text that is JSON already, beyond the budget if need be: for refusals, which are short, and for the end of
    /// a list.
    pub(crate) fn must(&mut self, text: &str) {
        self.must = true;
        // It fails only if nobody waits any more.
        let _ = self.raw(text);
        self.must = false;
    }

    /// Adds a value.
    ///
    /// # Errors
    /// If the text has become too long for the budget, nobody waits for it any more, or the value has no JSON.
    pub(crate) fn json(&mut self, value: &(impl Serialize + ?Sized)) -> Result<(), RpcError> {
        serde_json::to_writer(&mut *self, value).map_err(|error| match self.refused {
            true => RpcError::over_budget(),
            false => RpcError::internal(format!("Internal error: {error}")),
        })
    }

    /// Adds bytes as a base64 string. Unlike serde, this does not search the result for characters to escape.
    ///
    /// # Errors
    /// Those of [`Self::raw`].
    pub(crate) fn base64(&mut self, bytes: &[u8]) -> Result<(), RpcError> {
        let mut encoded = [0; BASE64_PART_BYTES / 3 * 4];
        self.raw("\"")?;
        for part in bytes.chunks(BASE64_PART_BYTES) {
            let length = BASE64.encode_slice(part, &mut encoded).expect("a part fits");
            io::Write::write_all(self, &encoded[..length]).map_err(|_| RpcError::over_budget())?;
        }
        self.raw("\"")
    }

    /// Adds an address as a base58 string.
    ///
    /// # Errors
    /// Those of [`Self::raw`].
    pub(crate) fn address(&mut self, address: &Pubkey) -> Result<(), RpcError> {
        io::Write::write_fmt(self, format_args!("\"{address}\"")).map_err(|_| RpcError::over_budget())
    }

    /// Adds the fields of an object, without the braces around them.
    ///
    /// # Errors
    /// Those of [`Self::json`].
    pub(crate) fn fields(&mut self, value: &impl Serialize) -> Result<(), RpcError> {
        let text = serde_json::to_string(value).map_err(|e| RpcError::internal(format!("Internal error: {e}")))?;
        self.raw(text.trim_start_matches('{').strip_suffix('}').unwrap_or_default())
    }

    /// Adds a list; `write` adds each member.
    ///
    /// # Errors
    /// Those of `write` and [`Self::raw`].
    pub(crate) fn list<T>(
        &mut self,
        members: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Result<(), RpcError>,
    ) -> Result<(), RpcError> {
        self.raw("[")?;
        for (place, member) in members.into_iter().enumerate() {
            if place > 0 {
                self.raw(",")?;
            }
            write(self, member)?;
        }
        self.raw("]")
    }

    /// Adds a text that is shared with other readers, without copying it unless it is short.
    ///
    /// # Errors
    /// Those of [`Self::raw`].
    pub(crate) fn share(&mut self, text: &Text) -> Result<(), RpcError> {
        if text.len() <= COPIED_BYTES {
            let copied = text
                .pieces
                .iter()
                .try_for_each(|piece| io::Write::write_all(self, piece));
            return copied.map_err(|_| RpcError::over_budget());
        }
        self.seal();
        self.first = FIRST_BYTES;
        self.done.append(text);
        Ok(())
    }

    /// Removes everything after the first `len` bytes.
    pub(crate) fn rewind(&mut self, len: usize) {
        self.refused = false;
        if len >= self.done.bytes {
            self.open.truncate(len - self.done.bytes);
            return;
        }
        self.open.clear();
        while let Some(mut last) = self.done.pieces.pop_back() {
            let before = self.done.bytes - last.len();
            self.done.bytes = before;
            if before < len {
                last.truncate(len - before);
                self.done.push(last);
                return;
            }
        }
    }

    /// The finished text.
    #[must_use]
    pub(crate) fn finish(mut self) -> Text {
        self.seal();
        self.done
    }

    /// Finishes the open piece.
    fn seal(&mut self) {
        if let Some(charge) = self.charge.take().filter(|_| !self.open.is_empty()) {
            let bytes = std::mem::take(&mut self.open);
            self.done.push(Bytes::from_owner(Charged { bytes, _charge: charge }));
        }
        self.open = Vec::new();
    }

    #[cold]
    fn write_across_pieces(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let room = self.open.capacity() - self.open.len();
            if room == 0 {
                self.make_room()?;
                continue;
            }
            let (now, later) = bytes.split_at(room.min(bytes.len()));
            self.open.extend_from_slice(now);
            bytes = later;
        }
        Ok(())
    }

    /// Makes room for at least one byte more.
    fn make_room(&mut self) -> io::Result<()> {
        if self.must || self.open.len() >= PIECE_BYTES {
            self.seal();
            self.first = PIECE_BYTES;
        }
        let now = self.open.capacity();
        let wanted = if self.must {
            MUST_BYTES
        } else {
            (2 * now).clamp(self.first, PIECE_BYTES)
        };
        let mut charge = self.charge.take().unwrap_or_else(|| self.purse.nothing());
        if self.must {
            charge.overdraw(wanted);
        } else if !charge.grow(wanted - now) {
            self.refused = true;
        }
        self.charge = Some(charge);
        if self.refused || !self.is_wanted() {
            self.refused = true;
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        self.open.reserve_exact(wanted - self.open.len());
        Ok(())
    }
}

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    /// JSON is written a few bytes at a time, so the usual case is inlined.
    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        if bytes.len() > self.open.capacity() - self.open.len() {
            return self.write_across_pieces(bytes);
        }
        self.open.extend_from_slice(bytes);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::budget::Budget;

    fn writer(bytes: usize) -> (Arc<Budget>, Arc<()>, Writer) {
        let (budget, reader) = (Budget::new(bytes), Arc::new(()));
        let writer = Writer::new(&Purse::new(&budget), Arc::downgrade(&reader));
        (budget, reader, writer)
    }

    #[test]
    fn a_text_counts_until_its_last_piece_is_gone() {
        let (budget, _reader, mut writer) = writer(1 << 20);
        let long = "x".repeat(200_000);
        writer.json(&long).expect("there is room");
        let mut text = writer.finish();
        assert_eq!(text.len(), 200_002);
        assert!(
            (200_002..=4 * PIECE_BYTES).contains(&budget.taken()),
            "{}",
            budget.taken()
        );
        let all = text.clone();
        while let Some(piece) = text.next_piece() {
            assert!(piece.len() <= PIECE_BYTES);
        }
        assert_eq!(all.to_vec(), serde_json::to_vec(&long).expect("JSON"));
        drop(all);
        assert_eq!(budget.taken(), 0);
    }

    #[test]
    fn a_text_that_grows_too_long_is_refused_and_can_be_taken_back() {
        let (budget, _reader, mut writer) = writer(1 << 20);
        writer.raw("[").expect("there is room");
        let error = writer.json(&"x".repeat(1 << 20)).expect_err("too long");
        assert_eq!(error, RpcError::over_budget());
        writer.rewind(1);
        writer.raw("]").expect("there is room again");
        assert_eq!(writer.finish().to_vec(), b"[]");
        assert_eq!(budget.taken(), 0);
    }

    #[test]
    fn taking_back_leaves_exactly_what_was_before() {
        for keep in [
            0,
            1,
            500,
            PIECE_BYTES - 1,
            PIECE_BYTES,
            PIECE_BYTES + 1,
            2 * PIECE_BYTES + 7,
        ] {
            let (_budget, _reader, mut writer) = writer(1 << 20);
            let text: String = (0..keep).map(|n| char::from(b'a' + (n % 26) as u8)).collect();
            writer.raw(&text).expect("there is room");
            writer.raw(&"-".repeat(3 * PIECE_BYTES)).expect("there is room");
            writer.rewind(keep);
            assert_eq!(writer.len(), keep);
            writer.raw("end").expect("there is room");
            assert_eq!(writer.finish().to_vec(), (text + "end").into_bytes());
        }
    }

    #[test]
    fn nothing_is_written_for_a_reader_who_has_left() {
        let (_budget, reader, mut writer) = writer(1 << 20);
        writer.raw("a").expect("somebody waits");
        drop(reader);
        assert!(!writer.is_wanted());
        assert!(writer.json(&"x".repeat(PIECE_BYTES)).is_err());
    }
}
