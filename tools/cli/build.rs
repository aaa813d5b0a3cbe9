//! Lists the files of the scenario library, so that the program carries them.

use std::{
    env, fs,
    io::{self, Write as _},
    path::Path,
};

fn main() -> io::Result<()> {
    writeln!(io::stdout(), "cargo::rerun-if-changed=../scenario/library")?;
    let (library, mut rows) = (fs::canonicalize("../scenario/library")?, Vec::new());
    for set in ["agave", "apps", "faults", "halts", "outages"] {
        for file in fs::read_dir(library.join(set))? {
            let (name, path) = file.map(|file| (file.file_name(), file.path()))?;
            let name = name
                .to_str()
                .and_then(|name| name.strip_suffix(".toml"))
                .filter(|name| !name.starts_with("._"));
            rows.extend(name.map(|name| format!("(\"{set}/{name}\", include_str!({path:?})),")));
        }
    }
    rows.sort();
    fs::write(
        Path::new(&env::var_os("OUT_DIR").unwrap_or_default()).join("library.rs"),
        format!("&[{}]", rows.concat()),
    )
}
