//! An artifact's file. With a storage key it is [`MAGIC`] and then frames, of which the last is empty. A frame is its length as four
//! bytes, little-endian, and then a piece of the content, encrypted under the frame's number. Without a key it is the content.

use crate::consensus::Encryption;
use firesteel_proto::channel::CHUNK_BYTES;
use std::io::{self, ErrorKind};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

const MAGIC: &[u8] = b"firesteel artifact 1\0";

/// Whether an error of reading says that the file is not as it was written.
pub fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
}

#[derive(Debug)]
struct Frames {
    encryption: Encryption,
    number: u64,
}

impl Frames {
    fn next_place(&mut self) -> [u8; 8] {
        self.number += 1;
        self.number.to_le_bytes()
    }
}

#[derive(Debug)]
pub struct Content {
    file: File,
    /// `None` for a plain file, which may be from before there was a key.
    frames: Option<Frames>,
}

impl Content {
    pub(super) async fn open(mut file: File, encryption: &Encryption) -> io::Result<Self> {
        let mut head = Vec::new();
        if encryption.has_key() {
            (&mut file).take(MAGIC.len() as u64).read_to_end(&mut head).await?;
            if head != MAGIC {
                file.rewind().await?;
            }
        }
        Ok(Self {
            file,
            frames: (head == MAGIC).then(|| Frames { encryption: encryption.clone(), number: 0 }),
        })
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.frames.is_some()
    }

    /// A piece that fits a message; empty at the end.
    pub async fn next_chunk(&mut self) -> io::Result<Vec<u8>> {
        let Some(frames) = &mut self.frames else {
            let mut data = Vec::with_capacity(CHUNK_BYTES);
            (&mut self.file).take(CHUNK_BYTES as u64).read_to_end(&mut data).await?;
            return Ok(data);
        };

        let length = self.file.read_u32_le().await? as usize;
        if length > 2 * CHUNK_BYTES {
            return Err(ErrorKind::InvalidData.into());
        }
        let (mut sealed, place) = (vec![0; length], frames.next_place());
        self.file.read_exact(&mut sealed).await?;
        let opened = frames.encryption.open(&place, &sealed);
        Ok(opened.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?.into_owned())
    }

    /// Stops once it has more than `bytes_max`.
    pub async fn read_to_end(mut self, bytes_max: u64) -> io::Result<Vec<u8>> {
        let mut all = Vec::new();
        while all.len() as u64 <= bytes_max {
            match self.next_chunk().await? {
                chunk if chunk.is_empty() => break,
                chunk => all.extend(chunk),
            }
        }
        Ok(all)
    }
}

#[derive(Debug)]
pub(super) struct ContentWriter {
    file: File,
    frames: Option<Frames>,
}

impl ContentWriter {
    pub async fn begin(mut file: File, encryption: &Encryption) -> io::Result<Self> {
        if encryption.has_key() {
            file.write_all(MAGIC).await?;
        }
        Ok(Self {
            file,
            frames: encryption.has_key().then(|| Frames { encryption: encryption.clone(), number: 0 }),
        })
    }

    pub async fn write(&mut self, data: &[u8]) -> io::Result<()> {
        for piece in data.chunks(CHUNK_BYTES) {
            self.write_piece(piece).await?;
        }
        Ok(())
    }

    async fn write_piece(&mut self, piece: &[u8]) -> io::Result<()> {
        let Some(frames) = &mut self.frames else { return self.file.write_all(piece).await };
        let place = frames.next_place();
        let sealed = frames.encryption.seal(&place, piece.to_vec());
        self.file.write_all(&[&(sealed.len() as u32).to_le_bytes(), sealed.as_slice()].concat()).await
    }

    /// Makes it durable.
    pub async fn finish(&mut self) -> io::Result<()> {
        self.write_piece(&[]).await?;
        self.file.flush().await?;
        self.file.sync_all().await
    }
}
