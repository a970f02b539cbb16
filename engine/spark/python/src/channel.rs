//! Frames between an executor and a Python process: a letter, eight bytes of length, the content. The other end is
//! `firesteel/worker/channel.py`.
//!
//! Head and content are each filled up to whole cache lines. AMD's processors copy fifteen times slower where source and target lie a few
//! bytes apart within their pages.

use crate::area::{AREA_BYTES, Area};
use crate::repeats::{Read, Written};
use crate::work::Language;
use arrow::array::RecordBatch;
use arrow::buffer::Buffer;
use arrow::error::ArrowError;
use arrow::ipc::reader::StreamDecoder;
use arrow::ipc::writer::StreamEncoder;
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::ops::Range;
use std::os::fd::AsFd;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

/// From Python, once: its process id, and the name of its directory in `/proc`.
pub const HELLO: u8 = b'H';
/// JSON: how a function is called and what it finds around it. The pickled function follows.
pub const DEFINE: u8 = b'D';
pub const COMMAND: u8 = b'C';
/// JSON: which function runs now, in which task. Groups and batches follow.
pub const RUN: u8 = b'R';
/// A group begins, perhaps with the number of its partition. Python repeats it before that group's answers.
pub const GROUP: u8 = b'G';
/// An Arrow stream begins: its schema, and a batch.
pub const FIRST_BATCH: u8 = b'F';
/// One more batch of that stream.
pub const BATCH: u8 = b'B';
/// From the worker before the end: what the function has added to accumulators, serialized.
pub const UPDATES: u8 = b'U';
pub const END: u8 = b'E';
/// From Python instead of the end, as JSON.
pub const RAISED: u8 = b'X';
/// No content follows: so many bytes of frames are in the shared area. Only all of a run, or all that is left of its answer, goes
/// there, so that the sides take turns.
const SHARED: u8 = b'S';

const LINE_BYTES: usize = 64;
const HEAD_BYTES: usize = LINE_BYTES;
/// More than Arrow's offsets reach is no batch.
const FRAME_BYTES_MAX: usize = 1 << 32;
/// A smaller buffer is cheaper to copy than to name.
const LARGE_BYTES: usize = 4 << 10;

fn head(kind: u8, length: usize) -> [u8; HEAD_BYTES] {
    let mut head = [0; HEAD_BYTES];
    head[0] = kind;
    head[1..9].copy_from_slice(&(length as u64).to_le_bytes());
    head
}

fn filled(length: usize) -> usize {
    length.next_multiple_of(LINE_BYTES)
}

fn kind_and_length(head: &[u8]) -> io::Result<(u8, usize)> {
    let length = head.get(1..9).and_then(|length| length.try_into().ok()).map(u64::from_le_bytes);
    let length = length.filter(|length| *length <= FRAME_BYTES_MAX as u64);
    length.map(|length| (head[0], length as usize)).ok_or(io::ErrorKind::InvalidData.into())
}

/// The frames of one run that are yet to be sent.
#[derive(Default)]
pub struct Frames {
    small: Vec<u8>,
    /// Arrow's own buffers, each with its place in `small`.
    large: Vec<(usize, Buffer)>,
    stream: Option<StreamEncoder>,
    written: Option<Written>,
}

impl Frames {
    pub fn put(&mut self, kind: u8, content: &[u8]) {
        self.small.extend_from_slice(&head(kind, content.len()));
        self.small.extend_from_slice(content);
        self.fill_up(content.len());
    }

    fn fill_up(&mut self, length: usize) {
        self.small.resize(self.small.len() + filled(length) - length, 0);
    }

    /// All batches of a run have one schema.
    pub fn batch(&mut self, batch: &RecordBatch) -> Result<(), ArrowError> {
        let (kind, stream) = match &mut self.stream {
            Some(stream) => (BATCH, stream),
            none => (FIRST_BATCH, none.insert(StreamEncoder::try_new(batch.schema_ref())?)),
        };
        let buffers = match self.written.as_ref().and_then(|written| written.again(batch)) {
            Some(buffers) => buffers,
            None => {
                let buffers = stream.encode(batch)?;
                self.written = (kind == BATCH).then(|| Written::of(batch, &buffers)).flatten();
                buffers
            }
        };
        let length = buffers.iter().map(Buffer::len).sum();
        self.small.extend_from_slice(&head(kind, length));
        for buffer in buffers {
            match buffer.len() {
                ..LARGE_BYTES => self.small.extend_from_slice(&buffer),
                _ => self.large.push((self.small.len(), buffer)),
            }
        }
        self.fill_up(length);
        Ok(())
    }

    fn pieces(&self) -> Vec<IoSlice<'_>> {
        let (mut pieces, mut done) = (Vec::with_capacity(2 * self.large.len() + 1), 0);
        for (place, buffer) in &self.large {
            pieces.extend([IoSlice::new(&self.small[done..*place]), IoSlice::new(buffer)]);
            done = *place;
        }
        pieces.push(IoSlice::new(&self.small[done..]));
        pieces.retain(|piece| !piece.is_empty());
        pieces
    }

    pub async fn send(&mut self, to: &mut OwnedWriteHalf) -> io::Result<()> {
        let mut left = &mut self.pieces()[..];
        while !left.is_empty() {
            match to.write_vectored(left).await? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                written => IoSlice::advance_slices(&mut left, written),
            }
        }
        self.small.clear();
        self.large.clear();
        Ok(())
    }
}

/// Python's frames.
pub struct Incoming {
    socket: BufReader<OwnedReadHalf>,
    area: Option<Area>,
    /// What is left of those in the area.
    unread: Range<usize>,
    stream: StreamDecoder,
    read: Option<Read>,
}

/// Both directions of a new worker's socket. Its first byte brings the area, where the machine allows one.
pub fn open(socket: UnixStream, language: Language) -> io::Result<(Incoming, OwnedWriteHalf)> {
    // Java cannot receive a descriptor.
    let area = (language == Language::Python).then(Area::new);
    let (area, file) = area
        .and_then(|area| area.inspect_err(|error| tracing::debug!("no shared memory: {error}")).ok())
        .unzip();
    let files: Vec<_> = file.iter().map(AsFd::as_fd).collect();
    let mut room = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut ancillary = SendAncillaryBuffer::new(&mut room);
    if !files.is_empty() {
        ancillary.push(SendAncillaryMessage::ScmRights(&files));
    }
    sendmsg(&socket, &[IoSlice::new(&[SHARED])], &mut ancillary, SendFlags::empty())?;
    let (from, to) = socket.into_split();
    Ok((
        Incoming {
            socket: BufReader::new(from),
            area,
            unread: 0..0,
            stream: StreamDecoder::new(),
            read: None,
        },
        to,
    ))
}

impl Incoming {
    /// Moves all frames of a run into the area, if they fit, and leaves the word that says so.
    pub fn share(&mut self, frames: &mut Frames) -> io::Result<()> {
        let (pieces, mut length) = (frames.pieces(), 0);
        let fits = pieces.iter().map(|piece| piece.len()).sum::<usize>() <= AREA_BYTES;
        let Some(area) = self.area.as_mut().filter(|_| fits) else { return Ok(()) };
        for piece in pieces {
            area.write(length, &piece)?;
            length += piece.len();
        }
        *frames = Frames { small: head(SHARED, length).to_vec(), ..Frames::default() };
        Ok(())
    }

    pub async fn receive(&mut self) -> io::Result<(u8, Vec<u8>)> {
        if self.unread.is_empty() {
            match receive_head(&mut self.socket).await? {
                (SHARED, length) => self.unread = 0..length,
                (kind, length) => return Ok((kind, receive_content(&mut self.socket, length).await?)),
            }
        }
        let area = self.area.as_ref().ok_or(io::ErrorKind::InvalidData)?;
        let (kind, length) = kind_and_length(&area.read_array::<HEAD_BYTES>(self.unread.start)?)?;
        let content = area.read(self.unread.start + HEAD_BYTES, length)?;
        self.unread.start += HEAD_BYTES + filled(length);
        Ok((kind, content))
    }

    /// Checks the arrays, too: a function may have built them from any bytes.
    pub fn batch(&mut self, kind: u8, content: Vec<u8>) -> Result<RecordBatch, ArrowError> {
        let message = Buffer::from_vec(content);
        if kind == FIRST_BATCH {
            (self.stream, self.read) = (StreamDecoder::new(), None);
        } else if let Some(batch) = self.read.as_ref().and_then(|read| read.again(&message)) {
            return batch;
        }
        let batch = self.stream.decode(&mut message.clone())?;
        let batch =
            batch.ok_or_else(|| ArrowError::IpcError("a frame from Python has no rows".to_owned()))?;
        self.read = (kind == BATCH).then(|| Read::of(&batch, &message)).flatten();
        Ok(batch)
    }
}

pub async fn receive_head(from: &mut (impl AsyncRead + Unpin)) -> io::Result<(u8, usize)> {
    let mut head = [0; HEAD_BYTES];
    from.read_exact(&mut head).await?;
    kind_and_length(&head)
}

pub async fn receive_content(from: &mut (impl AsyncRead + Unpin), length: usize) -> io::Result<Vec<u8>> {
    let mut content = Vec::with_capacity(filled(length));
    while content.len() < filled(length) {
        if (&mut *from).take((filled(length) - content.len()) as u64).read_buf(&mut content).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    content.truncate(length);
    Ok(content)
}
