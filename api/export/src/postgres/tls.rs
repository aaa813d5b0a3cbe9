//! Turns libpq's `ssl*` settings into a rustls client.

use super::{
    settings::{Settings, read_text},
    verifier::Verifier,
};
use rustls::{
    ClientConfig,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};
use std::{path::Path, sync::Arc};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;

fn uses_system_roots(settings: &Settings) -> bool {
    settings.get("sslrootcert") == Some("system")
}

fn sslmode(settings: &Settings) -> &str {
    settings.get("sslmode").unwrap_or(if uses_system_roots(settings) {
        "verify-full"
    } else {
        "prefer"
    })
}

/// The ways to try a host, in order.
pub(super) fn attempts(settings: &Settings) -> Result<&'static [SslMode], String> {
    match sslmode(settings) {
        "verify-full" => Ok(&[SslMode::Require]),
        _ if uses_system_roots(settings) => Err("sslrootcert=system needs sslmode=verify-full".to_owned()),
        "require" | "verify-ca" => Ok(&[SslMode::Require]),
        "prefer" => Ok(&[SslMode::Prefer, SslMode::Disable]),
        "allow" => Ok(&[SslMode::Disable, SslMode::Prefer]),
        "disable" => Ok(&[SslMode::Disable]),
        _ => Err("sslmode must be disable, allow, prefer, require, verify-ca or verify-full".to_owned()),
    }
}

pub(super) fn connector(settings: &Settings) -> Result<MakeRustlsConnect, String> {
    let revoked = settings
        .file("sslcrl", ".postgresql/root.crl")
        .map(|path| read_pem(&path, "CRL"))
        .transpose()?;
    let verifier = Verifier::new(
        roots(settings)?,
        revoked.unwrap_or_default(),
        sslmode(settings) == "verify-full",
    )?;
    let minor = |keyword, default| {
        let name = settings.get(keyword).unwrap_or(default);
        let minor = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"]
            .iter()
            .position(|known| known.eq_ignore_ascii_case(name));
        minor.ok_or_else(|| format!("{keyword} must be TLSv1.2 or TLSv1.3"))
    };
    let allowed = minor("ssl_min_protocol_version", "TLSv1.2")?..=minor("ssl_max_protocol_version", "TLSv1.3")?;
    let versions = [(2, &TLS12), (3, &TLS13)]
        .into_iter()
        .filter(|(minor, _)| allowed.contains(minor));
    let builder = ClientConfig::builder_with_provider(aws_lc_rs::default_provider().into())
        .with_protocol_versions(&versions.map(|(_, version)| version).collect::<Vec<_>>())
        .map_err(|_| "the TLS protocol versions must include TLSv1.2 or TLSv1.3")?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match settings.file("sslcert", ".postgresql/postgresql.crt") {
        Some(certificate) => builder.with_client_cert_resolver(Arc::new(identity(&certificate, settings)?)),
        None => builder.with_no_client_auth(),
    };
    config.enable_sni = settings.get("sslsni") != Some("0");
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(MakeRustlsConnect::new(config))
}

/// The trusted certificates. libpq verifies the chain in every mode once it finds some.
fn roots(settings: &Settings) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
    if uses_system_roots(settings) {
        return Ok(Some(rustls_native_certs::load_native_certs().certs));
    }
    let is_required = sslmode(settings).starts_with("verify-");
    match settings.file("sslrootcert", ".postgresql/root.crt") {
        Some(path) if is_required || path.exists() => read_pem(&path, "certificate").map(Some),
        None if is_required => {
            Err("~/.postgresql/root.crt is missing; give sslrootcert=FILE or sslrootcert=system".into())
        }
        _ => Ok(None),
    }
}

fn identity(certificate: &Path, settings: &Settings) -> Result<SingleCertAndKey, String> {
    let path = settings
        .file("sslkey", ".postgresql/postgresql.key")
        .ok_or("sslcert has no key; give sslkey=FILE")?;
    let keys: Vec<PrivateKeyDer<'static>> = read_pem(&path, "unencrypted private key")?;
    let key = aws_lc_rs::sign::any_supported_type(&keys[0]).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(CertifiedKey::new(read_pem(certificate, "certificate")?, key).into())
}

/// Returns at least one item.
fn read_pem<T: PemObject>(path: &Path, what: &str) -> Result<Vec<T>, String> {
    let text = read_text(path).map_err(|error| format!("cannot read the PEM file {}: {error}", path.display()))?;
    let items = T::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<T>, _>>();
    items
        .ok()
        .filter(|items| !items.is_empty())
        .ok_or_else(|| format!("{} holds no {what} in PEM format", path.display()))
}
