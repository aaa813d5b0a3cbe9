//! Where an export goes, as people write it.

use crate::ExportError;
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
        let Some((scheme, rest)) = text.split_once("://") else {
            let has_settings = text.parse::<tokio_postgres::Config>().is_ok();
            let host = text.split('/').next().unwrap_or_default();
            let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            return match text {
                "" => wrong("it is empty".to_owned()),
                _ if has_settings => Ok(Self::Postgres(text.to_owned())),
                _ if has_port || host.contains('@') => wrong("it looks like a server, but names no kind".to_owned()),
                _ => Ok(Self::Directory(text.into())),
            };
        };
        let scheme = scheme.to_lowercase();
        let url = format!("{scheme}://{rest}");
        match scheme.as_str() {
            "postgres" | "postgresql" => match url.parse::<tokio_postgres::Config>() {
                Ok(_) => Ok(Self::Postgres(url)),
                Err(error) => wrong(crate::error::explained(&error)),
            },
            "nats" | "tls" => match url.parse::<async_nats::ServerAddr>() {
                Ok(_) => Ok(Self::Nats(url)),
                Err(error) => wrong(error.to_string()),
            },
            "file" if !rest.is_empty() => Ok(Self::Directory(rest.into())),
            _ => wrong(format!("`{scheme}` is of no known kind")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_ways_to_name_a_destination_are_understood() {
        let (postgres, directory) =
            (|text: &str| Destination::Postgres(text.into()), |text: &str| Destination::Directory(text.into()));
        for (text, meant) in [
            (" POSTGRES://Ann@db/chain\n", postgres("postgres://Ann@db/chain")),
            ("host=db user=ann password='a b'", postgres("host=db user=ann password='a b'")),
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
            "ann:secret@db/chain",
            "mysql://ann:secret@db",
            "postgres://ann:secret@db:x",
            "nats://ann:secret@db:x",
        ] {
            let error = text.parse::<Destination>().err().expect(text).to_string();
            assert!(error.contains("give postgres://") && !error.contains("secret"), "{error}");
        }
    }
}
