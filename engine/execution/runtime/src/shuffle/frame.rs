//! How a partition's rows lie in a file or a message: frames, each of one batch and what an Arrow IPC stream puts before it,
//! with a checksum, so that damage on a disk or a network is an error and never other rows.

/// The payload's length and checksum, and the checksum of these, each in little endian.
pub const HEADER_BYTES: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header {
    pub length: u64,
    pub checksum: u32,
}

impl Header {
    pub fn of(payload: &[u8]) -> Self {
        Self { length: payload.len() as u64, checksum: crc32fast::hash(payload) }
    }

    pub fn encode(self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..8].copy_from_slice(&self.length.to_le_bytes());
        bytes[8..12].copy_from_slice(&self.checksum.to_le_bytes());
        let own = crc32fast::hash(&bytes[..12]);
        bytes[12..].copy_from_slice(&own.to_le_bytes());
        bytes
    }

    /// `None` if that is no header.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (length, rest) = bytes.split_first_chunk::<8>()?;
        let (checksum, rest) = rest.split_first_chunk::<4>()?;
        let own = rest.first_chunk::<4>()?;
        (crc32fast::hash(&bytes[..12]) == u32::from_le_bytes(*own))
            .then_some(Self { length: u64::from_le_bytes(*length), checksum: u32::from_le_bytes(*checksum) })
    }
}
