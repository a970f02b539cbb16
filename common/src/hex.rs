//! Bytes as people compare them.

/// In lower case, two digits each.
pub fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}
