//! Atomic writes that survive a kill but do not wait for the disk, so a power cut may leave the file empty.
//!
//! They suit files that every start rewrites, and batches that end with [`crate::disk::flush_trees`].

use crate::{
    disk::FileWriter,
    files::{FileError, keypair_json, pretty_json, replace},
};
use serde::Serialize;
use solana_keypair::Keypair;
use std::path::Path;

/// Replaces a file.
pub fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    replace(path, bytes, FileWriter::UNFLUSHED)
}

/// Replaces a file with JSON.
pub fn write_json(path: &Path, facts: &impl Serialize) -> Result<(), FileError> {
    write_whole(path, &pretty_json(facts))
}

/// Replaces a file with JSON that only its owner may read.
pub fn write_secret(path: &Path, facts: &impl Serialize) -> Result<(), FileError> {
    replace(path, &pretty_json(facts), FileWriter::UNFLUSHED.private())
}

/// Replaces a file with a keypair that only its owner may read.
pub fn write_keypair(path: &Path, keypair: &Keypair) -> Result<(), FileError> {
    replace(path, &keypair_json(keypair), FileWriter::UNFLUSHED.private())
}
