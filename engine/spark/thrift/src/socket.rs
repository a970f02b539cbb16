//! The binary transport: calls in SASL's frames after a PLAIN login, or bare ones for `auth=NOSASL`.

use crate::calls::Client;
use crate::sessions::{Login, Sessions};
use crate::wire::{CALL_BYTES_MAX, Call, DecodeError};
use firesteel_security::{Listener, Socket};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

/// For a login, and for the rest of a call that has begun.
const READ_TIME_MAX: Duration = Duration::from_secs(60);
/// Of a client that has no session yet, and so may be anybody.
const STRANGERS_BYTES_MAX: usize = 1 << 20;

const SASL_START: u8 = 1;
const SASL_OK: u8 = 2;
const SASL_BAD: u8 = 3;
const SASL_COMPLETE: u8 = 5;
/// The first byte of a bare call.
const VERSION_MARK: u8 = 0x80;

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("{0}")]
    Login(&'static str),
    #[error("the client has been silent for {} s", READ_TIME_MAX.as_secs())]
    Silent(#[from] tokio::time::error::Elapsed),
}

pub async fn serve(mut listener: Listener, sessions: Arc<Sessions>) -> io::Result<()> {
    loop {
        let (socket, peer) = listener.accept().await;
        let mut client = Client::of_socket(Arc::clone(&sessions));
        tokio::spawn(async move {
            let mut connection = Connection { socket: BufReader::new(socket), is_framed: false };
            match connection.serve(&mut client).await {
                Ok(()) | Err(Refusal::Io(_)) => {}
                Err(refusal) => tracing::warn!(%peer, "closing the connection: {refusal}"),
            }
            client.close_sessions();
        });
    }
}

struct Connection {
    socket: BufReader<Socket>,
    is_framed: bool,
}

impl Connection {
    async fn serve(&mut self, client: &mut Client) -> Result<(), Refusal> {
        match timeout(READ_TIME_MAX, self.log_in(&client.sessions)).await? {
            Ok(login) => client.login = login,
            Err(Refusal::Login(reason)) => {
                self.send(&[SASL_BAD], reason.as_bytes()).await?;
                return Err(Refusal::Login(reason));
            }
            Err(other) => return Err(other),
        }

        loop {
            let bytes_max = if client.has_sessions() { CALL_BYTES_MAX } else { STRANGERS_BYTES_MAX };
            if client.has_sessions() && self.socket.fill_buf().await?.is_empty() {
                return Ok(());
            }
            let bytes = timeout(READ_TIME_MAX, self.next_call(bytes_max)).await??;
            let call = Call::decode(&bytes, bytes_max)?;
            // A client that goes away while it waits takes its statement with it.
            let reply = tokio::select! {
                reply = client.answer(&call) => reply,
                () = self.closed() => return Ok(()),
            };
            if self.is_framed {
                self.send(&[], &reply).await?;
            } else {
                self.socket.write_all(&reply).await?;
                self.socket.flush().await?;
            }
        }
    }

    async fn closed(&mut self) {
        if self.socket.fill_buf().await.is_ok_and(|bytes| !bytes.is_empty()) {
            std::future::pending().await
        }
    }

    /// Whether the password is a token shows when a session is opened. A client without SASL names both in that call.
    async fn log_in(&mut self, sessions: &Sessions) -> Result<Option<Login>, Refusal> {
        match self.socket.fill_buf().await?.first() {
            None => return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
            Some(&VERSION_MARK) => return Ok(None),
            Some(&SASL_START) => self.socket.consume(1),
            Some(_) => {
                return Err(Refusal::Login(
                    "this port takes Thrift's binary transport; check the client's transport and TLS",
                ));
            }
        }
        if self.frame(STRANGERS_BYTES_MAX).await? != b"PLAIN" {
            return Err(Refusal::Login(
                "only PLAIN is supported, not Kerberos: give your token as the password",
            ));
        }

        // Python marks its password as OK, and Java as COMPLETE.
        let is_answer = matches!(self.socket.read_u8().await?, SASL_OK | SASL_COMPLETE);
        let text = String::from_utf8(self.frame(STRANGERS_BYTES_MAX).await?).unwrap_or_default();
        let login = match text.split('\0').collect::<Vec<_>>()[..] {
            // Some clients repeat their own name as the one to act as.
            [acting_as, user, password] if is_answer => {
                sessions.login(user, password).acting_as((acting_as != user).then(|| acting_as.to_owned()))
            }
            _ => return Err(Refusal::Login("the PLAIN login has no user and password")),
        };
        self.send(&[SASL_COMPLETE], &[]).await?;
        self.is_framed = true;
        Ok(Some(login))
    }

    async fn next_call(&mut self, bytes_max: usize) -> Result<Vec<u8>, Refusal> {
        if self.is_framed {
            return self.frame(bytes_max).await;
        }
        let mut bytes = Vec::new();
        loop {
            let known = bytes.len();
            bytes.extend_from_slice(self.socket.fill_buf().await?);
            match Call::decode(&bytes, bytes_max).map(|call| call.length) {
                Ok(length) => {
                    self.socket.consume(length - known);
                    return Ok(bytes);
                }
                Err(DecodeError::Unfinished) if bytes.len() > known => {
                    self.socket.consume(bytes.len() - known)
                }
                Err(DecodeError::Unfinished) => {
                    return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Takes memory as the bytes arrive, and not as they are announced.
    async fn frame(&mut self, bytes_max: usize) -> Result<Vec<u8>, Refusal> {
        let length = self.socket.read_u32().await? as usize;
        if length > bytes_max {
            return Err(DecodeError::TooLarge.into());
        }
        let mut bytes = Vec::new();
        if (&mut self.socket).take(length as u64).read_to_end(&mut bytes).await? < length {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        Ok(bytes)
    }

    async fn send(&mut self, status: &[u8], payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        self.socket.write_all(&[status, &length.to_be_bytes(), payload].concat()).await?;
        self.socket.flush().await
    }
}
