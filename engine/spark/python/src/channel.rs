//! Frames between an executor and a Python process: a letter, eight bytes of length, the content. The other end is
//! `firesteel/worker/channel.py`.

use arrow::array::RecordBatch;
use arrow::buffer::Buffer;
use arrow::error::ArrowError;
use arrow::ipc::reader::StreamDecoder;
use arrow::ipc::writer::StreamWriter;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// From Python, once: its process id, and the name of its directory in `/proc`.
pub const HELLO: u8 = b'H';
/// JSON: how a function is called and what it finds around it. The pickled function follows.
pub const DEFINE: u8 = b'D';
pub const COMMAND: u8 = b'C';
/// JSON: which function runs now, in which task. Groups and batches follow.
pub const RUN: u8 = b'R';
/// A group begins, perhaps with the number of its partition. Python repeats it before that group's answers.
pub const GROUP: u8 = b'G';
pub const BATCH: u8 = b'B';
pub const END: u8 = b'E';
/// From Python instead of the end, as JSON.
pub const RAISED: u8 = b'X';

const HEAD_BYTES: usize = 9;
/// More than Arrow's offsets reach is no batch.
const FRAME_BYTES_MAX: u64 = 1 << 32;

/// Frames that are sent together.
#[derive(Default)]
pub struct Frames(Vec<u8>);

impl Frames {
    pub fn put(&mut self, kind: u8, content: &[u8]) {
        self.0.push(kind);
        self.0.extend((content.len() as u64).to_le_bytes());
        self.0.extend_from_slice(content);
    }

    pub fn batch(&mut self, batch: &RecordBatch) -> Result<(), ArrowError> {
        self.put(BATCH, &[]);
        let begin = self.0.len();
        let mut writer = StreamWriter::try_new(&mut self.0, batch.schema_ref())?;
        writer.write(batch)?;
        writer.finish()?;
        let length = (self.0.len() - begin) as u64;
        self.0[begin - size_of::<u64>()..begin].copy_from_slice(&length.to_le_bytes());
        Ok(())
    }

    pub async fn send(&mut self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        to.write_all(&self.0).await?;
        self.0.clear();
        Ok(())
    }
}

pub async fn receive(from: &mut (impl AsyncRead + Unpin)) -> io::Result<(u8, Vec<u8>)> {
    let mut head = [0; HEAD_BYTES];
    from.read_exact(&mut head).await?;
    let [kind, length @ ..] = head;
    let length = u64::from_le_bytes(length);
    if length > FRAME_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut content = Vec::with_capacity(length as usize);
    while (content.len() as u64) < length {
        if (&mut *from).take(length - content.len() as u64).read_buf(&mut content).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok((kind, content))
}

/// Checks the arrays, too: a function may have built them from any bytes.
pub fn batch(content: Vec<u8>) -> Result<RecordBatch, ArrowError> {
    let batch = StreamDecoder::new().decode(&mut Buffer::from_vec(content))?;
    batch.ok_or_else(|| ArrowError::IpcError("a frame from Python has no rows".to_owned()))
}
