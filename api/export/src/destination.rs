//! Where an export goes, as people write it.

use crate::{ExportError, postgres::conninfo};
use std::{path::PathBuf, str::FromStr};

/// Where an export goes. It has no `Debug`, since it may hold a password.
#[derive(Clone, PartialEq, Eq)]
pub enum Destination {
    /// A URL, or settings such as `host=localhost user=indexer`.
    Postgres(String),
    /// A URL.
    Nats(String),
    /// A directory for Parquet files.
    Directory(PathBuf),
}

impl FromStr for Destination {
    type Err = ExportError;

    fn from_str(text: &str) -> Result<Self, ExportError> {
        let text = text.trim();
        let wrong = |why: String| Err(ExportError::Destination(why));
        let postgres = |text: String| conninfo::parse(&text).map(|_| Self::Postgres(text)).or_else(wrong);
        let is_scheme = |scheme: &str| {
            scheme
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || letter == '+')
        };
        let Some((scheme, rest)) = text.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) else {
            return match text {
                "" => wrong("it is empty".to_owned()),
                _ if ["/", "./", "../"].iter().any(|start| text.starts_with(start)) => Ok(Self::Directory(text.into())),
                _ if looks_like_settings(text) => postgres(text.to_owned()),
                _ if looks_like_server(text) => wrong("it looks like a server address, but has no scheme".to_owned()),
                _ => Ok(Self::Directory(text.into())),
            };
        };
        let scheme = scheme.to_lowercase();
        let url = format!("{scheme}://{rest}");
        match scheme.as_str() {
            "postgres" | "postgresql" => postgres(url),
            // Part of the password would be taken for the host.
            "nats" | "tls"
                if rest
                    .rsplit_once('@')
                    .is_some_and(|(login, _)| login.contains(['/', '?', '#'])) =>
            {
                wrong("write /, ? and # in its credentials as %2F, %3F and %23".to_owned())
            }
            "nats" | "tls" => match url.parse::<async_nats::ServerAddr>() {
                Ok(_) => Ok(Self::Nats(url)),
                Err(error) => wrong(error.to_string()),
            },
            "file" if !rest.is_empty() => Ok(Self::Directory(rest.into())),
            _ => wrong(format!("`{scheme}` is not a supported scheme")),
        }
    }
}

/// Mistyped settings count too, or their password would become a directory name. `day=1` is still a directory.
fn looks_like_settings(text: &str) -> bool {
    text.to_lowercase().rsplit('=').skip(1).any(|before| {
        let is_separator = |letter: char| letter.is_whitespace() || ";,&?'\"".contains(letter);
        let name = before.trim_end().rsplit(is_separator).next().unwrap_or_default();
        conninfo::keyword(name).is_some() || name.ends_with("password") || name == "pwd"
    })
}

fn looks_like_server(text: &str) -> bool {
    let host = text.split('/').next().unwrap_or_default();
    let has_port = host
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let has_password = text.split_once(':').is_some_and(|(_, rest)| rest.contains('@'));
    has_port || has_password || host.contains('@') || text.contains("://")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_ways_to_name_a_destination_are_understood() {
        let (postgres, directory) = (
            |text: &str| Destination::Postgres(text.into()),
            |text: &str| Destination::Directory(text.into()),
        );
        for (text, meant) in [
            (" POSTGRES://Ann@db/chain\n", postgres("postgres://Ann@db/chain")),
            (
                "host=db user=ann password='a b'",
                postgres("host=db user=ann password='a b'"),
            ),
            (
                "password=a://b sslmode=verify-full",
                postgres("password=a://b sslmode=verify-full"),
            ),
            ("day=1/user=ann", directory("day=1/user=ann")),
            ("nats://localhost", Destination::Nats("nats://localhost".into())),
            ("file:///data/chain", directory("/data/chain")),
            ("my exports/day=1", directory("my exports/day=1")),
            ("./12:30", directory("./12:30")),
        ] {
            assert!(text.parse().ok() == Some(meant), "{text}");
        }
    }

    #[test]
    fn a_mistyped_server_does_not_become_a_directory_and_its_password_is_not_shown() {
        for text in [
            " ",
            "localhost:4222",
            "host=db pasword=secret",
            "host=db password=my secret=1",
            "host=db password='secret",
            "Server=db;Password=secret",
            "PGPASSWORD=secret",
            "postgres:/ann:secret@db",
            "jdbc:postgresql://db?password=secret",
            "ann:secret@db/chain",
            "mysql://ann:secret@db",
            "postgres://ann:secret@db:x",
            "nats://ann:secret@db:x",
            "nats://secret/token@db",
        ] {
            let error = text.parse::<Destination>().err().expect(text).to_string();
            assert!(
                error.contains("use postgres://") && !error.contains("secret"),
                "{error}"
            );
        }
    }
}
