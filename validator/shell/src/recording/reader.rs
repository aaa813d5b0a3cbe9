//! Reads the records of a recording in order.

use super::{
    format::{Record, codec, start::Start},
    header::{self, Build},
};
use anyhow::{Context as _, bail};
use bincode::Options as _;
use std::{
    fs::File,
    io::{self, BufReader},
    path::Path,
};
use sundog_types::store::Write;

/// The database rejects longer keys, and empty ones.
const KEY_BYTES_MAX: usize = u16::MAX as usize;

pub(super) struct Reader {
    /// The build that made the recording.
    pub(super) build: Build,
    records: BufReader<zstd::Decoder<'static, BufReader<File>>>,
}

impl Reader {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        let mut file = BufReader::new(File::open(path)?);
        let build = header::read(&mut file)?;
        Ok(Self {
            build,
            records: BufReader::new(zstd::Decoder::with_buffer(file)?),
        })
    }

    /// Hands each row of the starting ledger to `restore`, and returns the rest of what the node started from. `None` if
    /// the file ends first.
    pub(super) fn read_start(
        &mut self,
        mut restore: impl FnMut(Write) -> anyhow::Result<()>,
    ) -> anyhow::Result<Option<Box<Start>>> {
        loop {
            match self.read()? {
                Some(Record::Row(space, key, value)) if (1..=KEY_BYTES_MAX).contains(&key.len()) => {
                    restore(Write::Put(space.into(), key, value))?;
                }
                Some(Record::Start(start)) => return Ok(Some(start)),
                Some(Record::Full) => bail!("the ledger alone filled it; record with a higher limit"),
                Some(_) => bail!("it is damaged"),
                None => return Ok(None),
            }
        }
    }

    /// The next record. The file of a node that was killed, or still runs, may end anywhere.
    pub(super) fn read(&mut self) -> anyhow::Result<Option<Record>> {
        match codec().deserialize_from(&mut self.records).map_err(|error| *error) {
            Err(bincode::ErrorKind::Io(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            read => read.map(Some).context("it is damaged"),
        }
    }
}
