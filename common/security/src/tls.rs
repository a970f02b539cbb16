//! What TLS a port offers and what a caller expects. TLS 1.3 alone: both ends are ours, or a browser.

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{ClientConfig, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::{ServerConfig, WebPkiClientVerifier};
use rustls::time_provider::TimeProvider;
use rustls::version::TLS13;
use rustls::{AlertDescription, CertificateError, Error, RootCertStore};
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The provider that `ring` has: post-quantum algorithms would need another one, whose C code takes minutes of each first build.
#[expect(deprecated, reason = "there is none without the warning that needs no more than a C compiler")]
pub fn default_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

const GRPC: &[u8] = b"h2";
const WEB: &[u8] = b"http/1.1";

/// What cannot be made use of.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("not a certificate in PEM: {0}")]
    Pem(rustls::pki_types::pem::Error),
    #[error("no certificate in it")]
    Empty,
    #[error("certificate and key do not fit: {0}")]
    Tls(#[from] Error),
    #[error("not an authority's certificate: {0}")]
    Roots(#[from] rustls::server::VerifierBuilderError),
    #[error("cannot make a certificate: {0}")]
    Make(#[from] rcgen::Error),
    #[error("cannot derive a key")]
    Key,
}

/// The authorities whose certificates count.
#[derive(Debug, Clone)]
pub struct Roots(Arc<RootCertStore>);

impl Roots {
    pub fn from_pem(pem: &[u8]) -> Result<Self, TlsError> {
        let mut store = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(pem) {
            store.add(certificate.map_err(TlsError::Pem)?)?;
        }
        if store.is_empty() { Err(TlsError::Empty) } else { Ok(Self(Arc::new(store))) }
    }
}

/// A certificate and its key.
#[derive(Debug)]
pub struct Identity {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Identity {
    pub fn from_pem(certificate: &[u8], key: &[u8]) -> Result<Self, TlsError> {
        let chain = CertificateDer::pem_slice_iter(certificate).collect::<Result<Vec<_>, _>>();
        let chain = chain.map_err(TlsError::Pem)?;
        if chain.is_empty() {
            return Err(TlsError::Empty);
        }
        Ok(Self { chain, key: PrivateKeyDer::from_pem_slice(key).map_err(TlsError::Pem)? })
    }
}

/// The certificate of this process, as others look at it.
#[derive(Clone)]
pub struct OwnCertificate {
    chain: Arc<[CertificateDer<'static>]>,
    verifier: Arc<WebPkiServerVerifier>,
    name: ServerName<'static>,
}

impl OwnCertificate {
    /// `name`: what others expect in it.
    pub fn new(own: &Identity, roots: &Roots, name: &'static str) -> Result<Self, TlsError> {
        let verifier =
            WebPkiServerVerifier::builder_with_provider(roots.0.clone(), default_provider().into())
                .build()?;
        let name = ServerName::try_from(name).map_err(|_| TlsError::Key)?;
        Ok(Self { chain: own.chain.as_slice().into(), verifier, name })
    }

    /// Whether others will refuse it by then because it, or its authority's, has ended.
    pub fn ends_within(&self, time: Duration) -> bool {
        let Some((own, others)) = self.chain.split_first() else { return false };
        let then = Later(time).current_time().unwrap_or_else(UnixTime::now);
        let verified = self.verifier.verify_server_cert(own, others, &self.name, &[], then);
        matches!(
            verified,
            Err(Error::InvalidCertificate(
                CertificateError::Expired | CertificateError::ExpiredContext { .. }
            ))
        )
    }
}

impl fmt::Debug for OwnCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OwnCertificate({})", self.name.to_str())
    }
}

/// What a port shows, and what it expects of callers.
#[derive(Clone)]
pub struct ServerTls(Arc<ServerConfig>);

impl ServerTls {
    /// A gRPC port whose callers must have a certificate of `callers`.
    pub fn requiring(own: &Identity, callers: &Roots) -> Result<Self, TlsError> {
        Self::grpc(own, callers, true)
    }

    /// A gRPC port whose callers may have a certificate of `callers`; one of another authority is refused.
    pub fn asking(own: &Identity, callers: &Roots) -> Result<Self, TlsError> {
        Self::grpc(own, callers, false)
    }

    fn grpc(own: &Identity, callers: &Roots, required: bool) -> Result<Self, TlsError> {
        let verifier =
            WebPkiClientVerifier::builder_with_provider(callers.0.clone(), default_provider().into());
        let verifier = if required { verifier } else { verifier.allow_unauthenticated() };
        let mut config = ServerConfig::builder_with_provider(default_provider().into())
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(verifier.build()?)
            .with_single_cert(own.chain.clone(), own.key.clone_key())?;
        config.alpn_protocols = vec![GRPC.to_vec()];
        // Each connection is looked at anew: a certificate may have expired since the last.
        config.send_tls13_tickets = 0;
        Ok(Self(Arc::new(config)))
    }

    /// A port for browsers.
    pub fn web(own: &Identity) -> Result<Self, TlsError> {
        let mut config = ServerConfig::builder_with_provider(default_provider().into())
            .with_protocol_versions(&[&TLS13])?
            .with_no_client_auth()
            .with_single_cert(own.chain.clone(), own.key.clone_key())?;
        config.alpn_protocols = vec![WEB.to_vec()];
        Ok(Self(Arc::new(config)))
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        TlsAcceptor::from(self.0.clone())
    }
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ServerTls")
    }
}

/// Whom a caller expects, and what it shows.
#[derive(Clone)]
pub struct ClientTls {
    config: Arc<ClientConfig>,
    server: ServerName<'static>,
}

impl ClientTls {
    /// `server`: the name that the other side's certificate must hold.
    pub fn new(roots: &Roots, own: Option<&Identity>, server: &'static str) -> Result<Self, TlsError> {
        let builder = ClientConfig::builder_with_provider(default_provider().into())
            .with_protocol_versions(&[&TLS13])?
            .with_root_certificates(roots.0.clone());
        let mut config = match own {
            Some(own) => builder.with_client_auth_cert(own.chain.clone(), own.key.clone_key())?,
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![GRPC.to_vec()];
        let server = ServerName::try_from(server).map_err(|_| TlsError::Key)?;
        Ok(Self { config: Arc::new(config), server })
    }

    /// The same at a later time: it refuses certificates that end until then.
    pub fn later(&self, by: Duration) -> Self {
        let mut config = ClientConfig::clone(&self.config);
        config.time_provider = Arc::new(Later(by));
        Self { config: Arc::new(config), server: self.server.clone() }
    }

    /// The connection, once the server has taken it: a gRPC server speaks first, and until then it may still refuse the
    /// caller's certificate.
    pub async fn connect(&self, tcp: TcpStream) -> io::Result<BufReader<TlsStream<TcpStream>>> {
        let tls = TlsConnector::from(self.config.clone()).connect(self.server.clone(), tcp).await?;
        let mut tls = BufReader::new(tls);
        if tls.fill_buf().await?.is_empty() {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed"));
        }
        Ok(tls)
    }
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClientTls({})", self.server.to_str())
    }
}

#[derive(Debug)]
struct Later(Duration);

impl TimeProvider for Later {
    fn current_time(&self) -> Option<UnixTime> {
        let now = Duration::from_secs(UnixTime::now().as_secs());
        Some(UnixTime::since_unix_epoch(now + self.0))
    }
}

/// Why two sides do not come together, in words for whoever dials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refusal {
    pub reason: &'static str,
    pub hint: &'static str,
}

const RENEW: &str = "firesteel-master init-security DIR --renew makes new certificates; are the clocks of both machines right?";
/// The other side's certificate has ended.
pub const EXPIRED: Refusal = Refusal { reason: "its certificate has expired", hint: RENEW };
const ANOTHER: &str = "is --security-dir that of this cluster, and of the right role?";

/// What a failed handshake means; `None` if it was not TLS that failed.
pub fn refusal(error: &io::Error) -> Option<Refusal> {
    let error = error.get_ref()?.downcast_ref::<Error>()?;
    let (reason, hint) = match error {
        Error::InvalidMessage(_) => (
            "the port does not speak TLS",
            "the cluster has no security: leave --security-dir out, or give --security-dir none",
        ),
        Error::InvalidCertificate(why) => match why {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => return Some(EXPIRED),
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                ("its certificate does not count yet", "this machine's clock is behind: set it right")
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                ("its certificate is one for another role", ANOTHER)
            }
            _ => ("its certificate is of another authority", ANOTHER),
        },
        Error::AlertReceived(alert) => match alert {
            AlertDescription::CertificateExpired => ("it refuses our certificate, which has expired", RENEW),
            AlertDescription::CertificateRequired => {
                ("it requires a certificate, and none was shown", ANOTHER)
            }
            AlertDescription::NoApplicationProtocol => (
                "the port speaks another protocol",
                "the master's gRPC port is 7077 by default; 8080 is its web page, which is not the one to submit to",
            ),
            AlertDescription::ProtocolVersion => ("it does not speak TLS 1.3", "what listens there?"),
            _ => ("it refuses our certificate, which is of another authority", ANOTHER),
        },
        _ => return None,
    };
    Some(Refusal { reason, hint })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::authority::{Authority, Issued, MASTERS_NAME, Validity, WORKERS_NAME};
    use crate::listener::Listener;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// One connection over which the server says "hello" first, as gRPC servers do; why not, in words.
    pub(crate) async fn exchange(server: &ServerTls, client: &ClientTls) -> Result<bool, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut listener = Listener::new(listener, Some(server.clone()), crate::Accounts::All);
        let serving = tokio::spawn(async move {
            let (mut socket, _) = listener.accept().await;
            socket.write_all(b"hello").await.unwrap();
            socket.flush().await.unwrap();
            socket.caller().certified
        });
        let connected = client.connect(TcpStream::connect(address).await.unwrap()).await;
        match connected {
            Ok(mut tls) => {
                let mut said = [0; 5];
                tls.read_exact(&mut said).await.unwrap();
                assert_eq!(&said, b"hello");
                Ok(serving.await.unwrap())
            }
            Err(error) => {
                serving.abort();
                Err(refusal(&error).map_or_else(|| error.to_string(), |refusal| refusal.reason.to_owned()))
            }
        }
    }

    fn identity(issued: &Issued) -> Identity {
        Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap()
    }

    #[tokio::test]
    async fn roots_are_roles_and_times_count() {
        let masters = Authority::new("masters", Validity::days(9)).unwrap();
        let workers = Authority::new("workers", Validity::days(9)).unwrap();
        let roots = |authority: &Authority| Roots::from_pem(authority.certificate().as_bytes()).unwrap();
        let master = identity(&masters.issue(&[MASTERS_NAME], Validity::days(1)).unwrap());
        let worker = identity(&workers.issue(&[WORKERS_NAME], Validity::days(1)).unwrap());
        let client = |own| ClientTls::new(&roots(&masters), own, MASTERS_NAME).unwrap();

        let asking = ServerTls::asking(&master, &roots(&workers)).unwrap();
        assert_eq!(exchange(&asking, &client(Some(&worker))).await, Ok(true));
        assert_eq!(exchange(&asking, &client(None)).await, Ok(false));
        let wrong = exchange(&asking, &client(Some(&master))).await.unwrap_err();
        assert!(wrong.contains("refuses our certificate"), "{wrong}");
        let expired = identity(&workers.issue(&[WORKERS_NAME], Validity::expired()).unwrap());
        let late = exchange(&asking, &client(Some(&expired))).await.unwrap_err();
        assert!(late.contains("expired"), "{late}");

        let requiring = ServerTls::requiring(&master, &roots(&masters)).unwrap();
        assert_eq!(exchange(&requiring, &client(Some(&master))).await, Ok(true));
        let bare = exchange(&requiring, &client(None)).await.unwrap_err();
        assert!(bare.contains("requires a certificate"), "{bare}");
        let worker_there = exchange(&requiring, &client(Some(&worker))).await.unwrap_err();
        assert!(worker_there.contains("another authority"), "{worker_there}");

        // A day's certificate lasts for hours.
        let hours = |hours: u64| client(None).later(Duration::from_secs(hours * 3600));
        assert_eq!(exchange(&asking, &hours(12)).await, Ok(false));
        assert_eq!(exchange(&asking, &hours(36)).await, Err(EXPIRED.reason.to_owned()));

        let own = OwnCertificate::new(&master, &roots(&masters), MASTERS_NAME).unwrap();
        assert!(!own.ends_within(Duration::from_secs(12 * 3600)));
        assert!(own.ends_within(Duration::from_secs(36 * 3600)));

        // Servers are looked at in the same way.
        let stranger = ServerTls::asking(&worker, &roots(&workers)).unwrap();
        let refused = exchange(&stranger, &client(None)).await.unwrap_err();
        assert!(refused.contains("its certificate is of another authority"), "{refused}");
        let old = identity(&masters.issue(&[MASTERS_NAME], Validity::expired()).unwrap());
        let old = ServerTls::asking(&old, &roots(&workers)).unwrap();
        assert!(exchange(&old, &client(None)).await.unwrap_err().contains("has expired"));
        let other_role = identity(&masters.issue(&[WORKERS_NAME], Validity::days(1)).unwrap());
        let other_role = ServerTls::asking(&other_role, &roots(&workers)).unwrap();
        assert!(exchange(&other_role, &client(None)).await.unwrap_err().contains("another role"));
        let page = ServerTls::web(&master).unwrap();
        assert!(exchange(&page, &client(None)).await.unwrap_err().contains("another protocol"));
    }

    #[tokio::test]
    async fn a_port_without_tls_is_told_from_one_with() {
        let authority = Authority::new("masters", Validity::days(1)).unwrap();
        let client =
            ClientTls::new(&Roots::from_pem(authority.certificate().as_bytes()).unwrap(), None, MASTERS_NAME);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serving = tokio::spawn(async move {
            let (mut tcp, _) = listener.accept().await.unwrap();
            // An HTTP/2 server's settings.
            tcp.write_all(b"\0\0\0\x04\0\0\0\0\0").await.unwrap();
            let mut rest = Vec::new();
            let _ = tcp.read_to_end(&mut rest).await;
        });
        let error = client.unwrap().connect(TcpStream::connect(address).await.unwrap()).await.unwrap_err();
        assert_eq!(refusal(&error).unwrap().reason, "the port does not speak TLS");
        serving.await.unwrap();
    }
}
