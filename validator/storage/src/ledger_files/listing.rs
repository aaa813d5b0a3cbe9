//! Lists a directory of the ledger.

use super::Problem;
use crate::files::is_mac_metadata;
use std::{fs, io, path::Path};

/// The names in a directory, without macOS metadata; none if it does not exist. A name that is not UTF-8 is an error.
pub(crate) fn entries(directory: &Path) -> Result<Vec<String>, Problem> {
    let failed = |source| Problem::Io {
        path: directory.into(),
        source,
    };
    let listing = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listing => listing.map_err(failed)?,
    };

    let mut names = Vec::new();
    for entry in listing {
        let name = entry.map_err(failed)?.file_name();
        if !is_mac_metadata(name.as_ref()) {
            names.push(
                name.into_string()
                    .map_err(|name| Problem::Stranger(directory.join(name)))?,
            );
        }
    }
    Ok(names)
}
