//! Parquet: a directory for each range of slots, with a file for each table and the cursor. It gets its name when all of
//! that is on disk.

use crate::{
    ExportError,
    rows::{Cell, Kind, Row, Rows, TABLES, Table},
    sink::{Cursor, Opened, Sink},
};
use parquet::{
    basic::Compression,
    column::writer::ColumnWriter,
    data_type::ByteArray,
    file::{properties::WriterProperties, writer::SerializedFileWriter},
    schema::parser::parse_message_type,
};
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// A range ends when its rows take so much memory, or after this time.
const HELD_BYTES_MAX: usize = 128 << 20;
const HELD_TIME_MAX: Duration = Duration::from_secs(60);
const RANGE: &str = "slots-";
const CURSOR: &str = "cursor.json";
const UNFINISHED: &str = ".unfinished";

struct Files {
    directory: PathBuf,
    held: Vec<Rows>,
    since: Instant,
    _lock: File,
}

fn refused(directory: &Path, error: &io::Error) -> ExportError {
    ExportError::Refused { what: "the file system", why: format!("{}: {error}", directory.display()) }
}

pub(crate) fn open(directory: &Path) -> Result<Opened, ExportError> {
    let open = || {
        if directory.is_file() {
            return Err(io::Error::other("it is a file; specify a directory"));
        }
        fs::create_dir_all(directory)?;
        let lock = File::create(directory.join(".lock"))?;
        lock.try_lock()
            .map_err(|_| io::Error::other("another export is writing there; stop it, or use another directory"))?;
        let files = Files { directory: directory.into(), held: Vec::new(), since: Instant::now(), _lock: lock };
        Ok((Box::new(files) as Box<dyn Sink>, cursor(directory)?))
    };
    open().map_err(|error| refused(directory, &error))
}

fn cursor(directory: &Path) -> io::Result<Option<Cursor>> {
    let mut newest = None;
    for entry in fs::read_dir(directory)? {
        newest = newest.max(entry?.file_name().into_string().ok().filter(|name| name.starts_with(RANGE)));
    }
    newest.map(|name| Ok(serde_json::from_slice(&fs::read(directory.join(name).join(CURSOR))?)?)).transpose()
}

#[yellowstone_grpc_proto::tonic::async_trait]
impl Sink for Files {
    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        self.held.extend(blocks);
        let is_full = self.held.iter().map(|block| block.bytes).sum::<usize>() >= HELD_BYTES_MAX;
        if is_full || self.since.elapsed() >= HELD_TIME_MAX { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), ExportError> {
        self.since = Instant::now();
        write_range(&self.directory, &std::mem::take(&mut self.held)).map_err(|error| refused(&self.directory, &error))
    }
}

fn write_range(directory: &Path, blocks: &[Rows]) -> io::Result<()> {
    let Some((first, last)) = blocks.first().zip(blocks.last()) else { return Ok(()) };
    let unfinished = directory.join(UNFINISHED);
    fs::create_dir_all(&unfinished)?;
    for (number, table) in TABLES.iter().enumerate() {
        let rows: Vec<&Row> = blocks.iter().flat_map(|block| &block.tables[number]).collect();
        let file = File::create(unfinished.join(table.name).with_extension("parquet"))?;
        write_table(file, table, &rows)?.sync_all()?;
    }
    let mut cursor = File::create(unfinished.join(CURSOR))?;
    cursor.write_all(&serde_json::to_vec(&last.block)?)?;
    cursor.sync_all()?;
    File::open(&unfinished)?.sync_all()?;
    fs::rename(unfinished, directory.join(format!("{RANGE}{:013}-{:013}", first.block.slot, last.block.slot)))?;
    File::open(directory)?.sync_all()
}

fn write_table(file: File, table: &Table, rows: &[&Row]) -> parquet::errors::Result<File> {
    let column = |(name, kind): &(&str, Kind)| match kind {
        Kind::Number => format!("OPTIONAL INT64 {name};"),
        Kind::Amount => format!("OPTIONAL INT64 {name} (UINT_64);"),
        Kind::Flag => format!("OPTIONAL BOOLEAN {name};"),
        Kind::Text | Kind::Json | Kind::Amounts => format!("OPTIONAL BYTE_ARRAY {name} (UTF8);"),
        Kind::Binary => format!("OPTIONAL BYTE_ARRAY {name};"),
    };
    let schema = format!("message {} {{ {} }}", table.name, table.columns.iter().map(column).collect::<String>());
    let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
    let mut writer = SerializedFileWriter::new(file, parse_message_type(&schema)?.into(), properties.into())?;
    let mut group = writer.next_row_group()?;
    for index in 0..table.columns.len() {
        let (mut numbers, mut flags, mut bytes, mut levels) =
            (Vec::new(), Vec::new(), Vec::<ByteArray>::new(), Vec::new());
        for cell in rows.iter().map(|row| &row[index]) {
            levels.push(i16::from(*cell != Cell::Null));
            match cell {
                Cell::Null => {}
                Cell::Number(number) => numbers.push(number.cast_signed()),
                Cell::Flag(flag) => flags.push(*flag),
                Cell::Text(text) | Cell::Json(text) => bytes.push(text.as_str().into()),
                Cell::Binary(data) => bytes.push(data.clone().into()),
            }
        }
        let mut column = group.next_column()?.expect("the schema has it");
        match column.untyped() {
            ColumnWriter::Int64ColumnWriter(typed) => typed.write_batch(&numbers, Some(&levels), None)?,
            ColumnWriter::BoolColumnWriter(typed) => typed.write_batch(&flags, Some(&levels), None)?,
            ColumnWriter::ByteArrayColumnWriter(typed) => typed.write_batch(&bytes, Some(&levels), None)?,
            _ => unreachable!("the schema has no other type"),
        };
        column.close()?;
    }
    group.close()?;
    writer.into_inner()
}

#[cfg(test)]
mod tests {
    use super::*;
    use yellowstone_grpc_proto::prelude::SubscribeUpdateBlock;

    #[tokio::test]
    async fn a_range_is_written_when_it_is_full_and_what_was_held_is_asked_for_again() {
        let directory = tempfile::tempdir().expect("a directory");
        let (mut files, _) = open(directory.path()).expect("it is empty");
        for slot in 1..=5 {
            let block = Rows::new(SubscribeUpdateBlock { slot, ..Default::default() });
            files.write(vec![Rows { bytes: HELD_BYTES_MAX / 2, ..block }]).await.expect("room");
        }
        assert!(open(directory.path()).is_err(), "one export at a time");
        drop(files);
        assert_eq!(open(directory.path()).expect("it is free").1.map(|cursor| cursor.slot), Some(4));
        assert!(directory.path().join("slots-0000000000001-0000000000002/blocks.parquet").exists());
    }
}
