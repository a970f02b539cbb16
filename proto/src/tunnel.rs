//! A connection inside a gRPC stream.

use crate::channel::CHUNK_BYTES;
use crate::v1::TunnelChunk;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tonic::Streaming;

/// Copies bytes in both directions until either side has ended, for whatever reason: the protocol inside tells its own ends apart.
pub async fn splice(
    socket: impl AsyncRead + AsyncWrite,
    mut inbound: Streaming<TunnelChunk>,
    outbound: mpsc::Sender<TunnelChunk>,
) {
    let (mut reader, mut writer) = tokio::io::split(socket);
    let receiving = async {
        while let Ok(Some(chunk)) = inbound.message().await
            && writer.write_all(&chunk.data).await.is_ok()
        {}
    };
    let sending = async {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(length @ 1..) = reader.read(&mut buffer).await
            && outbound
                .send(TunnelChunk { data: buffer[..length].to_vec(), ..TunnelChunk::default() })
                .await
                .is_ok()
        {}
    };
    tokio::select! {
        () = receiving => {}
        () = sending => {}
    }
}
