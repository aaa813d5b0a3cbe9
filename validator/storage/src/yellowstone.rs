//! Reads where the built-in gRPC server should listen from the configuration file of the Yellowstone plugin.

use crate::files::{self, FileError};
use serde_json::Value;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

/// What the files of `--geyser-plugin-config` ask for.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Plugins {
    /// Where to serve gRPC.
    pub grpc: Option<SocketAddr>,
    /// What differs from the plugins. Each continues a sentence that begins with the flag.
    pub notices: Vec<String>,
}

/// A file that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum PluginError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{0} is not valid JSON: {1}")]
    Syntax(PathBuf, String),
    #[error("{0} has no TCP address for gRPC; set `grpc.address` to one such as \"127.0.0.1:10000\"")]
    NoAddress(PathBuf),
}

impl Plugins {
    /// Reads the files. One that does not mention gRPC belongs to another plugin.
    ///
    /// # Errors
    /// If a file cannot be read, or is Yellowstone's and has no usable address.
    pub fn read(paths: &[PathBuf]) -> Result<Self, PluginError> {
        let mut plugins = Self::default();
        for path in paths {
            let text = files::read_text(path)?.text;
            match serde_json::from_str::<Value>(&text) {
                Ok(config) if config["grpc"].is_object() => plugins.add(path, &config["grpc"])?,
                Err(error) if text.contains("\"grpc\"") => {
                    return Err(PluginError::Syntax(path.clone(), error.to_string()));
                }
                _ => plugins.notify(
                    path,
                    "has no effect: Sundog loads no plugins, and only has Yellowstone gRPC built in",
                ),
            }
        }
        Ok(plugins)
    }

    fn add(&mut self, path: &Path, grpc: &Value) -> Result<(), PluginError> {
        // Older releases of the plugin have one address or a list of them, and newer ones have listeners.
        let listeners = Vec::from_iter(grpc["listen"].as_array().into_iter().flatten().chain([grpc]));
        let mut written = Vec::new();
        for address in listeners
            .iter()
            .map(|listener| &listener["address"])
            .filter(|address| !address.is_null())
        {
            written.extend(address.as_array().map_or(std::slice::from_ref(address), Vec::as_slice));
        }
        let first = written
            .iter()
            .find_map(|address| address.as_str()?.parse::<SocketAddr>().ok());
        let mut address = first.ok_or_else(|| PluginError::NoAddress(path.into()))?;

        if let Some(chosen) = self.grpc {
            self.notify(path, &format!("has no effect: gRPC has one address, {chosen}"));
            return Ok(());
        }

        // The file asks to keep strangers out, and only loopback can do that here.
        let has = |key: &str| listeners.iter().any(|listener| !listener[key].is_null());
        if ["x_token", "auth", "tls", "tls_config"].into_iter().any(has) {
            if !address.ip().is_loopback() {
                address.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            self.notify(
                path,
                &format!("asks for a token or TLS, which Sundog lacks, so gRPC is plain on {address} only"),
            );
        } else if written.len() > 1 {
            self.notify(
                path,
                &format!("has several addresses, and gRPC listens on {address} only"),
            );
        }
        self.grpc = Some(address);
        Ok(())
    }

    fn notify(&mut self, path: &Path, text: &str) {
        self.notices.push(format!(" {} {text}", path.display()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The address and the number of notices.
    fn read(texts: &[&str]) -> Result<(Option<String>, usize), String> {
        let directory = tempfile::tempdir().unwrap();
        let paths = Vec::from_iter((0..texts.len()).map(|index| directory.path().join(index.to_string())));
        paths
            .iter()
            .zip(texts)
            .for_each(|(path, text)| std::fs::write(path, text).unwrap());
        let plugins = Plugins::read(&paths).map_err(|error| error.to_string())?;
        Ok((plugins.grpc.map(|address| address.to_string()), plugins.notices.len()))
    }

    #[test]
    fn every_form_of_the_address_is_read() {
        for (grpc, address, notices) in [
            (r#"{"address": "0.0.0.0:10000", "x_token": null}"#, "0.0.0.0:10000", 0),
            (r#"{"listen": [{"address": "[::1]:9"}]}"#, "[::1]:9", 0),
            (
                r#"{"address": ["unix:///run/a.sock", {"path": "b.sock"}, "10.0.0.1:9"]}"#,
                "10.0.0.1:9",
                1,
            ),
        ] {
            assert_eq!(
                read(&[&format!("\u{feff}{{\"grpc\": {grpc}}}")]),
                Ok((Some(address.into()), notices))
            );
        }
    }

    #[test]
    fn a_protected_server_stays_on_loopback() {
        for grpc in [
            r#"{"address": "0.0.0.0:9", "x_token": "secret"}"#,
            r#"{"listen": [{"address": "0.0.0.0:9", "auth": {"type": "http"}}]}"#,
        ] {
            assert_eq!(
                read(&[&format!("{{\"grpc\": {grpc}}}")]),
                Ok((Some("127.0.0.1:9".into()), 1))
            );
        }
    }

    #[test]
    fn other_plugins_get_a_notice_and_a_broken_file_of_yellowstone_an_error() {
        let yellowstone = r#"{"grpc": {"address": "127.0.0.1:9"}}"#;
        assert_eq!(
            read(&["{libpath: 'postgres.so'}", yellowstone, yellowstone]),
            Ok((Some("127.0.0.1:9".into()), 2))
        );
        assert!(
            read(&[r#"{"grpc": {"address": "unix:///a"}}"#])
                .unwrap_err()
                .contains("no TCP address")
        );
        assert!(read(&[r#"{"grpc": {,}}"#]).unwrap_err().contains("line 1 column 11"));
    }
}
