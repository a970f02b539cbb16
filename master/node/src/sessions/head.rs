//! The beginning of a call, read without taking it from whoever gets the call next.

use axum::body::{Body, BodyDataStream, Bytes};
use axum::extract::Request;
use futures::{StreamExt, TryStreamExt};
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, skip_field};
use std::time::Duration;
use tonic::Status;

/// So much of the first message is held; a plan may be a hundred times as long.
const HEAD_BYTES: usize = firesteel_common::ApplicationSpec::MAX_CONF_BYTES;
const TIMEOUT: Duration = Duration::from_secs(30);
/// Before each message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

pub struct Head(Bytes);

/// Returns the call as it came, too.
pub async fn read(request: Request) -> Result<(Head, Request), Status> {
    let (parts, body) = request.into_parts();
    let mut rest = body.into_data_stream();
    let late = |_| Status::deadline_exceeded("the call's first message has not come");
    let head = tokio::time::timeout(TIMEOUT, first_bytes(&mut rest)).await.map_err(late)??;
    if head.first() != Some(&0) {
        return Err(Status::unimplemented("compressed calls are not understood here"));
    }
    let body = Body::from_stream(futures::stream::iter([Ok(head.clone())]).chain(rest));
    Ok((Head(head), Request::from_parts(parts, body)))
}

async fn first_bytes(body: &mut BodyDataStream) -> Result<Bytes, Status> {
    let mut head = Vec::new();
    while announced(&head).is_none_or(|length| head.len() - PREFIX_BYTES < length.min(HEAD_BYTES)) {
        let piece = body.try_next().await.map_err(|error| Status::cancelled(error.to_string()))?;
        head.extend(piece.ok_or_else(|| Status::invalid_argument("the call ends within its first message"))?);
    }
    Ok(head.into())
}

/// The length of the message that `head` begins with.
fn announced(head: &[u8]) -> Option<usize> {
    Some(u32::from_be_bytes(head.get(1..PREFIX_BYTES)?.try_into().ok()?) as usize)
}

impl Head {
    /// The fields that it has whole: clients write them in the order of their numbers. Whether the rest makes sense is for the driver to say.
    pub fn fields<M: Message + Default>(&self) -> M {
        let message = self.0.get(PREFIX_BYTES..).unwrap_or_default();
        let message = &message[..message.len().min(announced(&self.0).unwrap_or(0))];
        let (mut rest, mut whole) = (message, 0);
        while let Ok((tag, kind)) = decode_key(&mut rest)
            && skip_field(kind, tag, &mut rest, DecodeContext::default()).is_ok()
        {
            whole = message.len() - rest.len();
        }
        M::decode(&message[..whole]).unwrap_or_default()
    }
}
