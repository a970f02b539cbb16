//! Tells a caller why it is not served, in its own protocol. Clients take a closed connection for a restart, and try again for minutes.

use crate::Socket;
use axum::Router;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

/// How a login of Thrift's binary transport begins, and how it is refused.
const SASL_START: u8 = 1;
const SASL_BAD: u8 = 3;

const HINT: &str = "its owner can give each person a token with `firesteel-master init-security`, or give another account the owner's \
                    own rights with --trust-accounts";

#[derive(Debug, thiserror::Error)]
pub enum Stranger {
    #[error("this port serves only the account that has started it, and the caller has the user id {0}")]
    Account(u32),
    #[error(
        "this port serves only the account that has started it, and the caller is no process of this machine"
    )]
    Elsewhere,
    #[error(
        "this port serves only the account that has started it, and the system does not name the caller's: {0}"
    )]
    Unknown(io::Error),
}

impl Stranger {
    /// No request reaches a service. Returns when the caller has closed the connection.
    pub async fn refuse(self, socket: Socket) -> io::Result<()> {
        let message = firesteel_common::with_hint(self.to_string(), HINT);
        let mut socket = BufReader::new(socket);

        if socket.fill_buf().await?.first() == Some(&SASL_START) {
            let length = (message.len() as u32).to_be_bytes();
            socket.write_all(&[&[SASL_BAD], &length[..], message.as_bytes()].concat()).await?;
            socket.flush().await?;
            // Closing with unread bytes would reset the connection, and lose the answer.
            return tokio::io::copy(&mut socket, &mut tokio::io::sink()).await.map(drop);
        }

        let answer = async move |headers: HeaderMap| {
            let content_type = headers.get(header::CONTENT_TYPE);
            match content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
                true => tonic::Status::permission_denied(message).into_http(),
                false => (StatusCode::FORBIDDEN, message + "\n").into_response(),
            }
        };
        let service = TowerToHyperService::new(Router::<()>::new().fallback(answer));
        let server = auto::Builder::new(TokioExecutor::new());
        server.serve_connection(TokioIo::new(socket), service).await.map_err(io::Error::other)
    }
}
