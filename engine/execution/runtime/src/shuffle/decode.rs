//! Frames that arrive in pieces.
//!
//! Each frame gets memory of its own, of just its size. A batch refers to the memory that it was decoded from: as a slice of a
//! piece it would keep the whole piece, and operators would count that.

use crate::shuffle::frame::{HEADER_BYTES, Header};
use arrow::array::RecordBatch;
use arrow::buffer::Buffer;
use arrow::error::ArrowError;
use arrow::ipc::reader::StreamDecoder;

/// The frame after the last batch: a continuation marker, and the length 0.
const END_OF_STREAM_BYTES: usize = 8;

/// Takes bytes, gives batches.
#[derive(Default)]
pub struct Decoder {
    decoder: StreamDecoder,
    pending: Buffer,
    header: Option<Header>,
    frame: Vec<u8>,
    begun: bool,
}

impl Decoder {
    /// More bytes; only once [`Self::next`] has said that it needs some.
    pub fn feed(&mut self, bytes: impl Into<Buffer>) {
        self.pending = bytes.into();
        self.begun = true;
    }

    /// The next batch, or `None` when more bytes are needed.
    pub fn next(&mut self) -> Result<Option<RecordBatch>, ArrowError> {
        while let Some(payload) = self.payload()? {
            let is_batch = payload.len() > END_OF_STREAM_BYTES;
            let mut payload = Buffer::from_vec(payload);
            while !payload.is_empty() {
                if let Some(batch) = self.decoder.decode(&mut payload)? {
                    return match payload.is_empty() {
                        true => Ok(Some(batch)),
                        false => Err(invalid("there is something after a frame's batch")),
                    };
                }
            }
            // Rows without columns, or of nothing but NULLs, have no body: the decoder hands them over when it sees what follows.
            if is_batch {
                let batch = self.decoder.decode(&mut Buffer::from_vec(vec![0_u8]))?;
                return batch.map(Some).ok_or_else(|| invalid("a frame without a batch"));
            }
        }
        Ok(None)
    }

    /// All bytes have been fed: did the stream end where streams end?
    pub fn finish(&mut self) -> Result<(), ArrowError> {
        if self.header.is_some() || !self.frame.is_empty() {
            return Err(invalid("it ends within a frame"));
        }
        if self.begun { self.decoder.finish() } else { Ok(()) }
    }

    /// The next frame's content, once it is all there.
    fn payload(&mut self) -> Result<Option<Vec<u8>>, ArrowError> {
        let header = match self.header {
            Some(header) => header,
            None => {
                if !self.take(HEADER_BYTES)? {
                    return Ok(None);
                }
                let header =
                    Header::decode(&self.frame).ok_or_else(|| invalid("a frame does not begin as one"))?;
                self.frame = Vec::new();
                *self.header.insert(header)
            }
        };
        let length = usize::try_from(header.length).map_err(|_| invalid("a frame is larger than memory"))?;
        if !self.take(length)? {
            return Ok(None);
        }
        self.header = None;
        let payload = std::mem::take(&mut self.frame);
        match crc32fast::hash(&payload) == header.checksum {
            true => Ok(Some(payload)),
            false => Err(invalid("a frame's checksum is wrong")),
        }
    }

    /// Lets the frame grow to so many bytes, if there are enough.
    fn take(&mut self, bytes: usize) -> Result<bool, ArrowError> {
        let missing = bytes.saturating_sub(self.frame.len());
        let here = missing.min(self.pending.len());
        if here > 0 {
            self.frame
                .try_reserve_exact(missing)
                .map_err(|_| invalid(&format!("no memory for a frame of {bytes} bytes")))?;
            self.frame.extend_from_slice(&self.pending[..here]);
            self.pending.advance(here);
        }
        Ok(here == missing)
    }
}

fn invalid(what: &str) -> ArrowError {
    ArrowError::IpcError(what.to_owned())
}
