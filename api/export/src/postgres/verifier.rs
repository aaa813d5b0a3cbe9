//! Verifies a server's certificate by libpq's rules, which accept more than the Web PKI: a trusted self-signed
//! certificate, and a host name that is only in the common name.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::{self, WebPkiSupportedAlgorithms, aws_lc_rs},
    pki_types::{CertificateDer, CertificateRevocationListDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use std::sync::Arc;
use x509_cert::{
    Certificate, TbsCertificate,
    der::{Decode as _, Encode as _, oid::db::rfc4519::CN},
    ext::pkix::SubjectAltName,
};

#[derive(Debug)]
pub(super) struct Verifier {
    roots: Vec<CertificateDer<'static>>,
    /// `None` if the connection is only encrypted, as with `sslmode=require`.
    chains: Option<Arc<WebPkiServerVerifier>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(super) fn new(
        roots: Option<Vec<CertificateDer<'static>>>,
        revoked: Vec<CertificateRevocationListDer<'static>>,
        checks_name: bool,
    ) -> Result<Self, String> {
        assert!(
            roots.is_some() || !checks_name,
            "a name means nothing without a trusted chain"
        );
        let provider = aws_lc_rs::default_provider();
        let algorithms = provider.signature_verification_algorithms;
        let chains = roots.clone().map(|roots| {
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(roots);
            WebPkiServerVerifier::builder_with_provider(store.into(), provider.into())
                .with_crls(revoked)
                .build()
        });
        let chains = chains
            .transpose()
            .map_err(|error| format!("{error}; check sslrootcert and sslcrl"))?;
        Ok(Self {
            roots: roots.unwrap_or_default(),
            chains,
            checks_name,
            algorithms,
        })
    }
}

fn parse(certificate: &CertificateDer<'_>) -> Result<TbsCertificate, Error> {
    Ok(Certificate::from_der(certificate)
        .map_err(|_| CertificateError::BadEncoding)?
        .tbs_certificate()
        .clone())
}

fn verify_name(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), Error> {
    let fields = parse(certificate)?;
    if !matches!(fields.get_extension::<SubjectAltName>(), Ok(None)) {
        return verify_server_name(&ParsedCertificate::try_from(certificate)?, name);
    }
    let common_name = fields.subject().iter().find(|attribute| attribute.oid == CN);
    let matches = common_name.is_some_and(|found| found.value.value().eq_ignore_ascii_case(name.to_str().as_bytes()));
    if matches {
        Ok(())
    } else {
        Err(CertificateError::NotValidForName.into())
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.roots.iter().any(|root| root == certificate) {
            let validity = *parse(certificate)?.validity();
            if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
                return Err(CertificateError::NotValidYet.into());
            }
            if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
                return Err(CertificateError::Expired.into());
            }
        } else if let Some(chains) = &self.chains {
            match chains.verify_server_cert(certificate, intermediates, name, ocsp, now) {
                // rustls checks the name last, so the chain is valid.
                Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. })) => {}
                verdict => return verdict,
            }
        }
        if self.checks_name {
            verify_name(certificate, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // rustls cannot parse the X.509 v1 certificates that `openssl x509 -req` makes.
        let key = parse(certificate)?
            .subject_public_key_info()
            .to_der()
            .map_err(|_| CertificateError::BadEncoding)?;
        crypto::verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
