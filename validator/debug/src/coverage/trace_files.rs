//! Writes register traces as LiteSVM does, for `anchor coverage` and `sbpf-coverage`.

use crate::steps::INSTRUCTION_BYTES;
use sha2::{Digest as _, Sha256};
use std::{
    cell::Cell,
    fs::{self, File},
    io::{self, BufWriter, Write as _},
    path::{Path, PathBuf},
    rc::Rc,
};
use sundog_runtime::bank::retained::{Invocation, Recording, Registers, Trace};

/// How much of the registers' hash names their files.
const STEM_BYTES: usize = 8;

/// Traces an execution, and writes each invocation's files if there is a directory. Also returns a failure to write.
pub(super) fn trace(
    recording: &Rc<Recording>,
    directory: Option<PathBuf>,
) -> Result<(Trace, Option<io::Error>), String> {
    let failure = Rc::new(Cell::new(None));
    let (programs, reported) = (Rc::clone(recording), Rc::clone(&failure));
    let trace = recording.trace(move |_, invocation, steps| {
        let Some(directory) = directory.as_deref().filter(|_| !steps.is_empty()) else { return };
        if let Err(error) = write(directory, programs.elf(&invocation.program).unwrap_or_default(), invocation, steps) {
            reported.set(Some(error));
        }
    });
    Ok((trace.map_err(|error| error.to_string())?, failure.take()))
}

fn write(directory: &Path, elf: &[u8], invocation: &Invocation, steps: &[Registers]) -> io::Result<()> {
    let mut hasher = Sha256::new();
    write_registers(&mut hasher, steps)?;
    let stem = directory.join(hex::encode(&hasher.finalize()[..STEM_BYTES]));

    let (code, _) = invocation.code.as_chunks::<INSTRUCTION_BYTES>();
    let instructions = Vec::from_iter(steps.iter().map(|[.., pc]| code.get(*pc as usize).copied().unwrap_or_default()));

    fs::create_dir_all(directory)?;
    write_whole(&stem, "insns", |file| file.write_all(instructions.as_flattened()))?;
    write_whole(&stem, "program_id", |file| write!(file, "{}", invocation.program))?;
    write_whole(&stem, "exec.sha256", |file| write!(file, "{}", hex::encode(Sha256::digest(elf))))?;
    // Readers look for this file, and expect the others beside it.
    write_whole(&stem, "regs", |file| write_registers(file, steps))
}

fn write_registers(output: &mut dyn io::Write, steps: &[Registers]) -> io::Result<()> {
    let mut output = BufWriter::new(output);
    for registers in steps {
        output.write_all(registers.map(u64::to_le_bytes).as_flattened())?;
    }
    output.flush()
}

/// A kill or a full disk never leaves a truncated file under the final name.
fn write_whole(stem: &Path, extension: &str, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let partial = stem.with_extension(format!("{}.partial", std::process::id()));
    let written =
        fill(&mut File::create(&partial)?).and_then(|()| fs::rename(&partial, stem.with_extension(extension)));
    written.inspect_err(|_| drop(fs::remove_file(&partial)))
}
