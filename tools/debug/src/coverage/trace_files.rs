//! Writes register traces as LiteSVM does, for `anchor coverage` and `sbpf-coverage`, and reads those of LiteSVM.

use crate::{Workspace, project_files, steps::INSTRUCTION_BYTES};
use sha2::{Digest as _, Sha256};
use std::{
    cell::Cell,
    fs::{self, File},
    io::{self, BufReader, BufWriter, Read as _, Write as _},
    path::{Path, PathBuf},
    rc::Rc,
};
use sundog_runtime::bank::retained::{Invocation, Recording, Registers, Trace};

/// How much of the registers' hash names their files.
const STEM_BYTES: usize = 8;
const STEP_BYTES: usize = size_of::<Registers>();
/// A longer trace is refused. A transaction has 1.4 million compute units, but a test may raise that limit.
const STEPS_MAX: u64 = 1 << 26;

/// Traces an execution, and writes each invocation's files if there is a directory. Also returns a failure to write.
pub(super) fn trace(
    recording: &Rc<Recording>,
    directory: Option<PathBuf>,
) -> Result<(Trace, Option<io::Error>), String> {
    let failure = Rc::new(Cell::new(None));
    let (programs, reported) = (Rc::clone(recording), Rc::clone(&failure));
    let trace = recording.trace(move |_, invocation, steps| {
        let Some(directory) = directory.as_deref().filter(|_| !steps.is_empty()) else {
            return;
        };
        if let Err(error) = write(
            directory,
            programs.elf(&invocation.program).unwrap_or_default(),
            invocation,
            steps,
        ) {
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
    let instructions = Vec::from_iter(
        steps
            .iter()
            .map(|[.., pc]| code.get(*pc as usize).copied().unwrap_or_default()),
    );

    fs::create_dir_all(directory)?;
    write_whole(&stem, "insns", |file| file.write_all(instructions.as_flattened()))?;
    write_whole(&stem, "program_id", |file| write!(file, "{}", invocation.program))?;
    write_whole(&stem, "exec.sha256", |file| {
        write!(file, "{}", hex::encode(Sha256::digest(elf)))
    })?;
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

/// Hears of a build, and of the program counter at each step of one of its calls.
type Visit<'a> = dyn FnMut(&[u8], &[u32]) + 'a;

/// Visits each trace that one of the workspace's builds left in a directory.
///
/// # Errors
/// The last trace that could not be read. The others are still visited.
pub(super) fn read_all(directory: &Path, workspace: &Workspace, visit: &mut Visit<'_>) -> Result<(), String> {
    let unreadable = |path: &Path, error: io::Error| format!("cannot read {} ({error})", path.display());
    let mut builds = Vec::new();
    for file in workspace.candidates() {
        builds.push((hex::encode(Sha256::digest(project_files::read(&file))), file));
    }

    let mut result = Ok(());
    for entry in fs::read_dir(directory).map_err(|error| unreadable(directory, error))? {
        let file = entry.map_err(|error| unreadable(directory, error))?.path();
        if file.extension().is_some_and(|extension| extension == "regs")
            && let Err(error) = read(&file, &builds, visit)
        {
            result = Err(unreadable(&file, error));
        }
    }
    result
}

/// `builds` has the hash and the path of each build.
fn read(registers: &Path, builds: &[(String, PathBuf)], visit: &mut Visit<'_>) -> io::Result<()> {
    let hash = fs::read_to_string(registers.with_extension("exec.sha256"))
        .map_err(|error| io::Error::new(error.kind(), format!("its .exec.sha256 file: {error}")))?;
    let Some((_, build)) = builds.iter().find(|(known, _)| known == hash.trim()) else {
        return Ok(());
    };

    let file = File::open(registers)?;
    let steps = file.metadata()?.len().div_ceil(STEP_BYTES as u64);
    if steps > STEPS_MAX {
        return Err(io::Error::other(format!("it has more than {STEPS_MAX} steps")));
    }
    let mut file = BufReader::new(file);
    let mut counters = Vec::new();
    for _ in 0..steps {
        let mut step = [[0; 8]; STEP_BYTES / 8];
        file.read_exact(step.as_flattened_mut())?;
        let [.., counter] = step;
        counters.push(u32::try_from(u64::from_le_bytes(counter)).unwrap_or(u32::MAX));
    }
    visit(&fs::read(build)?, &counters);
    Ok(())
}
