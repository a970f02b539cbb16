//! Pages as a program gets them.

use firesteel_security::UserSecurity;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(10);

/// A request for a page.
#[derive(Debug, Clone, Copy)]
pub enum Ask<'a> {
    Get,
    /// A form's fields, as a browser would send them.
    Form(&'a str),
    /// A method, and JSON.
    Json(&'a str, &'a str),
}

/// The whole answer. `security`: the files of a person, for a page that has any.
pub fn ask(ui: &str, path: &str, what: Ask<'_>, security: Option<&Path>) -> Result<String, String> {
    let address = ui.split("://").nth(1).unwrap_or(ui).trim_end_matches('/');
    let tcp = TcpStream::connect(address).map_err(|e| e.to_string())?;
    tcp.set_read_timeout(Some(LIMIT)).map_err(|e| e.to_string())?;
    let mut request = match what {
        Ask::Get => format!("GET {path} HTTP/1.1\r\n"),
        Ask::Form(fields) => format!(
            "POST {path} HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n",
            fields.len()
        ),
        Ask::Json(method, body) => format!(
            "{method} {path} HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: {}\r\n",
            body.len()
        ),
    };
    request.push_str(&format!("Host: {address}\r\nConnection: close\r\n"));
    let body = if let Ask::Form(body) | Ask::Json(_, body) = what { body } else { "" };
    let Some(dir) = security else { return exchange(tcp, &format!("{request}\r\n{body}")) };
    let user = UserSecurity::load(dir).map_err(|e| e.to_string())?;
    let tls = browser([&user.authorities.masters, &user.authorities.workers]).map_err(|e| e.to_string())?;
    request.push_str(&format!("Authorization: Bearer {}\r\n", user.token.expose()));
    exchange(StreamOwned::new(tls, tcp), &format!("{request}\r\n{body}"))
}

fn exchange(mut stream: impl Read + Write, request: &str) -> Result<String, String> {
    stream.write_all(request.as_bytes()).map_err(|e| e.to_string())?;
    let mut answer = Vec::new();
    // A TLS connection that ends without a word has said all the same.
    let end = stream.read_to_end(&mut answer);
    match end {
        Err(error) if answer.is_empty() => Err(error.to_string()),
        _ => Ok(String::from_utf8_lossy(&answer).into_owned()),
    }
}

/// As a browser that trusts the masters' authority.
fn browser(authorities: [&str; 2]) -> Result<ClientConnection, Box<dyn std::error::Error>> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        roots.add(CertificateDer::from_pem_slice(authority.as_bytes())?)?;
    }
    let provider = firesteel_security::default_provider();
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(ClientConnection::new(Arc::new(config), ServerName::try_from("127.0.0.1")?)?)
}
