//! Parquet: a directory for each range of slots, with a file for each table and the cursor. It gets its name when all of
//! that is on disk.

use crate::{
    ExportError,
    rows::{Cell, Cursor, Kind, Row, Rows, TABLES, Table},
    sink::{Opened, Sink},
};
use parquet::{
    basic::Compression,
    column::writer::ColumnWriter,
    data_type::ByteArray,
    file::{
        properties::WriterProperties,
        reader::{FileReader as _, SerializedFileReader},
        writer::SerializedFileWriter,
    },
    record::RowAccessor as _,
    schema::parser::parse_message_type,
};
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_types::compact::CompactSort;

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
    ExportError::Refused {
        what: "the file system",
        why: format!("{}: {error}", directory.display()),
    }
}

pub(crate) fn open(directory: &Path) -> Result<Opened, ExportError> {
    let open = || {
        if directory.is_file() {
            return Err(io::Error::other("it is a file; specify a directory"));
        }
        create_durably(directory)?;
        let lock = File::options()
            .create(true)
            .append(true)
            .open(directory.join(".lock"))?;
        lock.try_lock()
            .map_err(|_| io::Error::other("another export is writing there; stop it, or use another directory"))?;
        let files = Files {
            directory: directory.into(),
            held: Vec::new(),
            since: Instant::now(),
            _lock: lock,
        };
        Ok((Box::new(files) as Box<dyn Sink>, cursor(directory)?))
    };
    open().map_err(|error| refused(directory, &error))
}

/// Creates a directory so that it survives a power cut.
fn create_durably(directory: &Path) -> io::Result<()> {
    let directory = std::path::absolute(directory)?;
    let missing = directory.ancestors().take_while(|path| !path.exists()).count();
    fs::create_dir_all(&directory)?;
    // An existing one is flushed too, because an earlier run may have been killed just after a rename.
    for path in directory.ancestors().take(missing + 1) {
        File::open(path)?.sync_all()?;
    }
    Ok(())
}

/// The first slot, last slot and path of each range, in order. Other files, such as `.DS_Store`, are ignored.
fn ranges(directory: &Path) -> io::Result<Vec<(u64, u64, PathBuf)>> {
    let parse = |path: PathBuf| {
        let (first, last) = path.file_name()?.to_str()?.strip_prefix(RANGE)?.split_once('-')?;
        Some((first.parse().ok()?, last.parse().ok()?, path))
    };
    let mut ranges = Vec::new();
    for entry in fs::read_dir(directory)? {
        ranges.extend(parse(entry?.path()));
    }
    ranges.compact_sort();
    Ok(ranges)
}

fn cursor(directory: &Path) -> io::Result<Option<Cursor>> {
    let ranges = ranges(directory)?;
    let mut end = None;
    for (first, last, _) in &ranges {
        if first > last || end.replace(last) >= Some(first) {
            return Err(io::Error::other(format!(
                "its ranges overlap at slot {first}; export into a new directory"
            )));
        }
    }

    let Some((.., newest)) = ranges.last() else {
        return Ok(None);
    };
    let cursor = fs::read(newest.join(CURSOR)).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    cursor.map(Some).map_err(|error| {
        io::Error::other(format!(
            "cannot read {CURSOR} ({error}); remove {} to export it again",
            newest.display()
        ))
    })
}

#[yellowstone_grpc_proto::tonic::async_trait]
impl Sink for Files {
    async fn oldest(&mut self) -> Option<(u64, u64)> {
        let (slot, _, path) = ranges(&self.directory).ok()?.into_iter().next()?;
        let reader = SerializedFileReader::new(File::open(path.join("blocks.parquet")).ok()?).ok()?;
        let row = reader.get_row_iter(None).ok()?.next()?.ok()?;
        let column = row.get_column_iter().position(|(name, _)| name == "parent_slot")?;
        Some((slot, row.get_long(column).ok()?.cast_unsigned()))
    }

    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        self.held.extend(blocks);
        let is_full = self.held.iter().map(|block| block.bytes).sum::<usize>() >= HELD_BYTES_MAX;
        if is_full || self.since.elapsed() >= HELD_TIME_MAX {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> Result<(), ExportError> {
        self.since = Instant::now();
        write_range(&self.directory, &std::mem::take(&mut self.held)).map_err(|error| refused(&self.directory, &error))
    }
}

fn write_range(directory: &Path, blocks: &[Rows]) -> io::Result<()> {
    let Some((first, last)) = blocks.first().zip(blocks.last()) else {
        return Ok(());
    };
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
    fs::rename(
        unfinished,
        directory.join(format!("{RANGE}{:013}-{:013}", first.block.slot, last.block.slot)),
    )?;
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
    let schema = format!(
        "message {} {{ {} }}",
        table.name,
        table.columns.iter().map(column).collect::<String>()
    );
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
            let block = Rows::new(SubscribeUpdateBlock {
                slot,
                ..Default::default()
            });
            files
                .write(vec![Rows {
                    bytes: HELD_BYTES_MAX / 2,
                    ..block
                }])
                .await
                .expect("room");
        }
        assert!(open(directory.path()).is_err(), "one export at a time");
        drop(files);
        assert_eq!(
            open(directory.path()).expect("it is free").1.map(|cursor| cursor.slot),
            Some(4)
        );
        assert!(
            directory
                .path()
                .join("slots-0000000000001-0000000000002/blocks.parquet")
                .exists()
        );
    }

    fn write_slots(directory: &Path, slots: &[u64]) {
        let block = |&slot| {
            Rows::new(SubscribeUpdateBlock {
                slot,
                parent_slot: slot - 2,
                ..Default::default()
            })
        };
        write_range(directory, &slots.iter().map(block).collect::<Vec<_>>()).expect("room");
    }

    #[tokio::test]
    async fn ranges_are_ordered_by_number_and_other_files_are_ignored() {
        let directory = tempfile::tempdir().expect("a directory");
        for slot in [7, 9_999_999_999_999, 10_000_000_000_000] {
            write_slots(directory.path(), &[slot]);
        }
        for name in [".DS_Store", "._slots-1-2", "slots-9-9.zip", "slots-old"] {
            fs::write(directory.path().join(name), "").expect("room");
        }
        let (mut files, cursor) = open(directory.path()).expect("it opens");
        assert_eq!(cursor.map(|cursor| cursor.slot), Some(10_000_000_000_000));
        assert_eq!(files.oldest().await, Some((7, 5)));
    }

    #[test]
    fn a_directory_that_repeats_slots_is_not_continued() {
        for later in [[90, 95], [91, 40]] {
            let directory = tempfile::tempdir().expect("a directory");
            write_slots(directory.path(), &[5, 90]);
            write_slots(directory.path(), &later);
            assert!(open(directory.path()).is_err_and(|error| error.to_string().contains("overlap")));
        }
    }
}
