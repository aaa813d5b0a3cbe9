//! Completes a connection string as libpq does: from the service file, the environment and the password file.

use sundog_types::compact::CompactCollect;

use super::conninfo::{self, Conninfo, KEYWORDS};
use std::{
    env, fs, io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

/// Ignoring one of these would weaken the security that the user asked for.
const UNSUPPORTED: [&str; 4] = ["require_auth", "requirepeer", "sslcrldir", "sslpassword"];

/// The settings of a connection. They have no `Debug`, since they may hold a password.
pub(super) struct Settings(Conninfo);

impl Settings {
    pub(super) fn load(text: &str) -> Result<Self, String> {
        let given = conninfo::parse(text)?;
        let variables = KEYWORDS.iter().filter(|(_, variable)| !variable.is_empty());
        let mut all: Conninfo = variables
            .filter_map(|(keyword, name)| Some((*keyword, env::var(name).ok()?)))
            .collect_map();
        if let Some(name) = given
            .get("service")
            .or(all.get("service"))
            .filter(|name| !name.is_empty())
        {
            all.extend(service(name)?);
        }
        all.extend(given);
        all.retain(|_, value| !value.is_empty());
        if let Some(keyword) = UNSUPPORTED.iter().find(|keyword| all.contains_key(*keyword)) {
            return Err(format!(
                "`{keyword}` is not supported; remove it, or unset its PG variable"
            ));
        }
        if all.get("gssencmode").is_some_and(|mode| mode == "require") {
            return Err("gssencmode=require is not supported; use sslmode=verify-full".to_owned());
        }
        Ok(Self(all))
    }

    pub(super) fn get(&self, keyword: &str) -> Option<&str> {
        self.0.get(keyword).map(String::as_str)
    }

    /// The file that a setting names, or else the default one in the home directory if it exists.
    pub(super) fn file(&self, keyword: &str, default: &str) -> Option<PathBuf> {
        self.get(keyword).map(PathBuf::from).or_else(|| in_home(default))
    }

    /// The password for a host, port, database and user.
    pub(super) fn password(&self, login: [&str; 4]) -> Option<String> {
        if let Some(password) = self.get("password") {
            return Some(password.to_owned());
        }
        let path = self.file("passfile", ".pgpass")?;
        let text = fs::metadata(&path).and_then(|file| match file.permissions().mode() & 0o077 {
            0 => read_text(&path),
            _ => Err(io::Error::other("it has group or world access; run chmod 600 on it")),
        });
        let text = text.inspect_err(|error| tracing::warn!("ignoring the password file {}: {error}", path.display()));
        text.ok()?.lines().find_map(|line| password_in(line, login))
    }
}

fn in_home(name: &str) -> Option<PathBuf> {
    Some(env::home_dir()?.join(name)).filter(|path| path.exists())
}

/// The largest password, service or PEM file. A bundle of all public roots has about 200 KiB.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Reads a text file without its byte order mark.
pub(super) fn read_text(path: &Path) -> io::Result<String> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    if metadata.len() > FILE_BYTES_MAX {
        return Err(io::Error::other(format!(
            "it is larger than {} MiB",
            FILE_BYTES_MAX >> 20
        )));
    }
    Ok(encoding_rs::UTF_8.decode(&fs::read(path)?).0.into_owned())
}

/// The password in a line `host:port:database:user:password`, if the line matches.
fn password_in(line: &str, login: [&str; 4]) -> Option<String> {
    let mut letters = line.chars();
    let mut next_field = || {
        let is_wildcard = letters.as_str().starts_with("*:");
        let mut field = String::new();
        while let Some(letter) = letters.next().filter(|letter| *letter != ':') {
            field.push(if letter == '\\' {
                letters.next().unwrap_or(letter)
            } else {
                letter
            });
        }
        (is_wildcard, field)
    };
    let matches = login.iter().all(|wanted| {
        let (is_wildcard, field) = next_field();
        is_wildcard || field == *wanted
    });
    matches.then(|| next_field().1)
}

fn service(name: &str) -> Result<Conninfo, String> {
    let user = env::var_os("PGSERVICEFILE")
        .map(PathBuf::from)
        .or_else(|| in_home(".pg_service.conf"));
    let system = env::var_os("PGSYSCONFDIR").map(|directory| Path::new(&directory).join("pg_service.conf"));
    let header = format!("[{name}]");
    for path in user.into_iter().chain(system) {
        let text = read_text(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let mut lines = (1..).zip(text.lines().map(str::trim));
        if !lines.any(|(_, line)| line == header) {
            continue;
        }
        let setting = |(number, line): (usize, &str)| {
            line.split_once('=')
                .and_then(|(name, value)| Some((conninfo::keyword(name.trim())?, value.trim().to_owned())))
                .ok_or_else(|| format!("line {number} of {} is not a supported keyword=value", path.display()))
        };
        let section = lines.take_while(|(_, line)| !line.starts_with('['));
        return section
            .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
            .map(setting)
            .collect();
    }
    Err(format!(
        "the service {header} is not defined; add it to ~/.pg_service.conf, or set PGSERVICEFILE"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_file_has_wildcards_and_escapes() {
        let find = |line| password_in(line, ["::1", "5432", "chain", "ann"]);
        assert_eq!(find(r"\:\:1:*:chain:*:a\:b\\c:rest").as_deref(), Some(r"a:b\c"));
        for line in ["", "#*:*:*:*:a", "*:5433:*:*:a", r"\*:*:*:*:a", "*:*:*:anna:a"] {
            assert_eq!(find(line), None, "{line}");
        }
    }
}
