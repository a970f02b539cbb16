//! What the gateways for Thrift and Livy share: their port, and how clients of HTTP log in.

use crate::{Accounts, Identity, Listener, ServerTls, TlsError};
use axum::http::{HeaderMap, Uri, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use firesteel_common::{GatewayPort, Secret};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use tokio::net::TcpListener;

#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    #[error("cannot listen on {address}: {source}\nhint: --host and --port choose another address")]
    Bind { address: String, source: io::Error },
    #[error("cannot use {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("--tls-certificate and --tls-key: {0}")]
    Tls(#[from] TlsError),
}

pub struct GatewayListener {
    pub listener: Listener,
    /// `HOST:PORT`
    pub address: String,
}

impl GatewayListener {
    /// Listens, and writes the ready file.
    pub async fn open(port: &GatewayPort) -> Result<Self, GatewayError> {
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source| GatewayError::File { path, source }
        };
        let read = |path: &Path| std::fs::read(path).map_err(failed(path));
        let tls = match &port.tls {
            Some((certificate, key)) => {
                Some(ServerTls::web(&Identity::from_pem(&read(certificate)?, &read(key)?)?)?)
            }
            None => None,
        };

        let unbound = |source| GatewayError::Bind { address: format!("{}:{}", port.host, port.port), source };
        let tcp = TcpListener::bind((port.host.as_str(), port.port)).await.map_err(unbound)?;
        let address = tcp.local_addr().map_err(unbound)?.to_string();
        if let Some(path) = &port.ready_file {
            // A script may be reading it.
            let unfinished = path.with_extension("unfinished");
            let text = format!("{{\"address\": \"{address}\", \"pid\": {}}}\n", std::process::id());
            std::fs::write(&unfinished, text)
                .and_then(|()| std::fs::rename(&unfinished, path))
                .map_err(failed(path))?;
        }
        let accounts = port.trusted_accounts.as_deref().map_or(Accounts::All, Accounts::trusting);
        Ok(Self { listener: Listener::new(tcp, tls, accounts), address })
    }
}

/// HTTP's Basic authentication. The password is the user's token.
pub struct BasicLogin {
    pub user: String,
    pub password: Secret,
}

impl BasicLogin {
    pub fn of(headers: &HeaderMap) -> Option<Self> {
        let encoded = headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Basic ")?;
        let text = String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok()?;
        let (user, password) = text.split_once(':')?;
        Some(Self { user: user.to_owned(), password: Secret::new(password.trim()) })
    }
}

/// The proxy users that a request names as Hadoop's services take them: `?doAs=NAME`.
pub fn do_as(uri: &Uri) -> Vec<String> {
    let pairs = url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let named = pairs.filter(|(key, name)| key.eq_ignore_ascii_case("doAs") && !name.is_empty());
    named.map(|(_, name)| name.into_owned()).collect()
}

/// Any site can make a browser call a port on loopback. Browsers name the site, or carry its name as the host.
pub fn is_from_a_browser(headers: &HeaderMap, has_security: bool) -> bool {
    let host = headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok()?.parse::<axum::http::uri::Authority>().ok());
    let is_local = host.is_some_and(|host| {
        host.host() == "localhost" || host.host().trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
    });
    headers.contains_key(header::ORIGIN) || !(has_security || is_local)
}
