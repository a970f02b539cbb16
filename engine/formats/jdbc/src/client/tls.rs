//! TLS for PostgreSQL, with the meanings of libpq's `sslmode`.

use crate::Endpoint;
use crate::endpoint::TlsMode;
use crate::error::{Result, invalid, other};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use std::sync::Arc;

pub fn config(endpoint: &Endpoint) -> Result<ClientConfig> {
    let provider = Arc::new(firesteel_security::default_provider());
    let trusted = match (&endpoint.root_certificates, endpoint.tls) {
        (_, TlsMode::Disable | TlsMode::Prefer) | (None, TlsMode::Require) => None,
        (Some(pem), _) => Some(certificates(pem, "sslrootcert")?),
        (None, _) => Some(rustls_native_certs::load_native_certs().certs),
    };
    let (checks_name, algorithms) =
        (endpoint.tls == TlsMode::VerifyFull, provider.signature_verification_algorithms);
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().map_err(other)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(Verifier {
        trusted,
        checks_name,
        algorithms,
    }));
    let Some((certificate, key)) = &endpoint.client_identity else {
        return Ok(builder.with_no_client_auth());
    };
    let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes());
    let key = key.map_err(|_| invalid("sslkey has to name a PEM file with a key that has no passphrase"))?;
    builder
        .with_client_auth_cert(certificates(certificate, "sslcert")?, key)
        .map_err(|error| invalid(format!("sslcert and sslkey cannot be used: {error}")))
}

fn certificates(pem: &str, option: &str) -> Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
    found
        .ok()
        .filter(|found| !found.is_empty())
        .ok_or_else(|| invalid(format!("{option} has no certificate in PEM")))
}

#[derive(Debug)]
struct Verifier {
    /// `None`: the mode asks for encryption alone.
    trusted: Option<Vec<CertificateDer<'static>>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(trusted) = &self.trusted else { return Ok(ServerCertVerified::assertion()) };
        let parsed = ParsedCertificate::try_from(own)?;
        // A self-signed certificate is its own root.
        if !trusted.iter().any(|root| root.as_ref() == own.as_ref()) {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(trusted.iter().cloned());
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        if self.checks_name {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match self.trusted {
            Some(_) => verify_tls12_signature(message, certificate, signature, &self.algorithms),
            None => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        // The key of an unchecked certificate proves nothing, and old servers have ones that cannot be parsed.
        match self.trusted {
            Some(_) => verify_tls13_signature(message, certificate, signature, &self.algorithms),
            None => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
